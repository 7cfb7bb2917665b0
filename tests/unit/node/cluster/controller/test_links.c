/* AlterMirrors: the life of a link and its mirrors, and that a driver or copier that is late changes nothing.
 * tests/copies has the same with whole nodes. */
#include "world.h"

#include "api/alter_mirrors.h"
#include "api/create_acls.h"
#include "base/strbuf.h"
#include "kafka/link/losses.h"
#include "kafka/link/operations.h"
#include "kafka/wire/acl.h"
#include "node/cluster/image/links.h"

enum { BATCH = 10 }; /* records */

typedef struct alter_mirrors_request_topic topic_request;

static const struct uuid first_id = {{1, [15] = 1}}, second_id = {{2, [15] = 2}};

/* A new controller knows only the image. Its batches are small. */
static void elect_controller(struct world *w) {
    struct controller_config config = world_config();
    config.max_partitions_per_batch = BATCH;
    controller_free(w->c);
    w->c = controller_new(&config);

    struct record_list none;
    record_list_init(&none);
    controller_claim(w->c, &w->x, w->image, false, &none, &w->records);
    commit(w);
}

/* Broker 1 runs ottla. */
static int setup_ottla(void **state) {
    setup(state);
    struct world *w = *state;
    elect_controller(w);

    struct broker_registration_request r = registration(w, 1, 2, -1);
    struct broker_registration_request_feature *known =
        arena_calloc(&w->arena, (size_t)r.features_n + 1, sizeof *known);
    memcpy(known, r.features, (size_t)r.features_n * sizeof *known);
    known[r.features_n++] = (struct broker_registration_request_feature){KSTR(LINKS_FEATURE), 0, 1};
    r.features = known;
    assert_int_equal(try_register(w, &r), 0);
    assert_false(beat(w, 1, 0).is_fenced);
    return 0;
}

#define OTTLA_STORY(f) cmocka_unit_test_setup_teardown(f, setup_ottla, teardown)

/* ---- requests ---- */

static struct alter_mirrors_request request(enum mirrors_operation operation, const struct uuid *id) {
    struct alter_mirrors_request q;
    alter_mirrors_request_init(&q);
    q.operation = (int8_t)operation;
    q.link = KSTR("dr");
    q.link_id = *id;
    q.topics_n = -1;
    return q;
}

struct outcome {
    int16_t error; /* the request's error, or else that of its first topic */
    int32_t records;
    bool more;
    struct uuid freeze_id; /* taken from the request's first topic */
};

static struct outcome decide(struct world *w, const struct alter_mirrors_request *q) {
    struct alter_mirrors_response a;
    controller_alter_mirrors(w->c, &w->x, q, &a, &w->records);

    struct outcome got = {a.error_code, commit(w), a.more};
    if (!got.error && a.topics_n > 0) got.error = a.topics[0].error_code;
    if (a.topics_n > 0) got.freeze_id = a.topics[0].freeze_id;
    return got;
}

#define assert_changes(outcome_)                                                                             \
    do {                                                                                                     \
        struct outcome got_ = (outcome_);                                                                    \
        assert_int_equal(got_.error, 0);                                                                     \
        assert_int_not_equal(got_.records, 0);                                                               \
    } while (0)
#define assert_changes_nothing(outcome_, error_)                                                             \
    do {                                                                                                     \
        struct outcome got_ = (outcome_);                                                                    \
        assert_int_equal(got_.error, error_);                                                                \
        assert_int_equal(got_.records, 0);                                                                   \
    } while (0)

static struct outcome put_link(struct world *w, enum mirrors_operation operation, struct link_config link,
                               bool replace) {
    struct strbuf value;
    strbuf_init(&value, 4 * LINK_VALUE_MAX);
    link_config_print(&link, &value);

    struct alter_mirrors_request q = request(operation, &link.id);
    q.value = kstr_of(strbuf_str(&value));
    q.replace = replace;
    struct outcome got = decide(w, &q);
    strbuf_free(&value);
    return got;
}

static struct outcome create_link(struct world *w, const struct uuid *id, bool replace) {
    return put_link(w, MIRRORS_CREATE_LINK, (struct link_config){.id = *id, .source_cluster_id = "other"},
                    replace);
}

/* A topic with all that any operation needs. */
static topic_request topic(struct world *w, const char *name, int32_t partitions, int32_t source_epoch) {
    const struct alter_mirrors_request_epoch epoch = {0, source_epoch};
    const struct alter_mirrors_request_config config = {KSTR("retention.ms"),
                                                        kstr_of(arena_printf(&w->arena, "%d", source_epoch))};
    topic_request t;
    alter_mirrors_request_topic_init(&t);
    t.name = kstr_of(name);
    t.partition_count = partitions;
    t.reason = MIRROR_SOURCE_TRUNCATED;
    t.epochs = arena_memdup(&w->arena, &epoch, sizeof epoch);
    t.configs = arena_memdup(&w->arena, &config, sizeof config);
    t.epochs_n = t.configs_n = 1;
    return t;
}

static struct outcome on_topic(struct world *w, enum mirrors_operation operation, const struct uuid *id,
                               topic_request t) {
    struct alter_mirrors_request q = request(operation, id);
    q.topics = &t;
    q.topics_n = 1;
    return decide(w, &q);
}

static struct outcome on_link(struct world *w, enum mirrors_operation operation, const struct uuid *id) {
    struct alter_mirrors_request q = request(operation, id);
    return decide(w, &q);
}

static struct link_config link_now(struct world *w) {
    struct link_config link;
    assert_int_equal(image_link(w->image, KSTR("dr"), &w->arena, &link), 0);
    return link;
}

static struct mirror_config mirror_now(struct world *w, const char *name) {
    return image_mirror(w->image, image_topic_by_name(w->image, name, strlen(name)));
}

/* The link `first_id` with the mirror "t". */
static void start(struct world *w) {
    assert_changes(create_link(w, &first_id, false));
    assert_changes(on_topic(w, MIRRORS_CREATE, &first_id, topic(w, "t", 1, 0)));
}

/* Everything that a driver or a copier may send about "t" is refused. */
static void assert_powerless(struct world *w, const struct uuid *id, int16_t error) {
    static const enum mirrors_operation operations[] = {
        MIRRORS_ADD_PARTITIONS, MIRRORS_SET_CONFIGS, MIRRORS_RAISE_EPOCHS, MIRRORS_STOP,
        MIRRORS_REWIND,         MIRRORS_FOLLOW,      MIRRORS_DELETE,       MIRRORS_COUNT_LOSSES,
    };
    for (size_t i = 0; i < sizeof operations / sizeof *operations; i++)
        assert_changes_nothing(on_topic(w, operations[i], id, topic(w, "t", 3, 5 * ERA_EPOCHS)), error);
}

/* ---- stories ---- */

static void a_link_is_created_once(void **state) {
    struct world *w = *state;
    struct link_config to_itself = {.id = first_id, .source_cluster_id = "cluster"};
    assert_changes_nothing(put_link(w, MIRRORS_CREATE_LINK, to_itself, false), KERR_INVALID_REQUEST);

    start(w);
    assert_changes_nothing(create_link(w, &first_id, false), 0);
    assert_changes_nothing(on_topic(w, MIRRORS_CREATE, &first_id, topic(w, "t", 1, 0)), 0);
    assert_changes_nothing(create_link(w, &second_id, false), KERR_DUPLICATE_RESOURCE);
    assert_changes_nothing(create_link(w, &second_id, true), KERR_DUPLICATE_RESOURCE);
}

static void the_largest_link_can_still_end(void **state) {
    struct world *w = *state;
    char *properties = arena_calloc(&w->arena, LINK_VALUE_MAX + 1, 1);
    memset(properties, '#', LINK_VALUE_MAX);

    struct link_config link = {.id = first_id, .properties = properties};
    while (put_link(w, MIRRORS_CREATE_LINK, link, false).error == KERR_INVALID_CONFIG) link.properties++;

    w->x.now_ms = INT64_MAX / 2; /* as many digits as a time can have */
    assert_changes(on_link(w, MIRRORS_END, &first_id));
    assert_int_equal(link_now(w).state, LINK_ENDED);
}

static void a_topic_of_the_cluster_is_left_alone(void **state) {
    struct world *w = *state;
    TOPIC_ON(w, 1);
    assert_changes(create_link(w, &first_id, false));

    assert_changes_nothing(on_topic(w, MIRRORS_CREATE, &first_id, topic(w, "t", 1, 0)),
                           KERR_TOPIC_ALREADY_EXISTS);
    assert_changes_nothing(on_topic(w, MIRRORS_END, &first_id, topic(w, "t", 1, 0)), KERR_POLICY_VIOLATION);
    assert_powerless(w, &first_id, KERR_POLICY_VIOLATION);
    assert_changes_nothing(on_topic(w, MIRRORS_CREATE, &first_id, topic(w, "__consumer_offsets", 1, 0)),
                           KERR_INVALID_TOPIC_EXCEPTION);
}

static void epochs_only_rise_and_end_in_an_unused_era(void **state) {
    struct world *w = *state;
    start(w);

    assert_changes(on_topic(w, MIRRORS_RAISE_EPOCHS, &first_id, topic(w, "t", 1, 9)));
    assert_int_equal(p0(w)->leader_epoch, 9 + ERA_HEADROOM);
    assert_changes_nothing(on_topic(w, MIRRORS_RAISE_EPOCHS, &first_id, topic(w, "t", 1, 10)), 0);
    assert_changes_nothing(on_topic(w, MIRRORS_RAISE_EPOCHS, &first_id, topic(w, "t", 1, INT32_MAX)),
                           KERR_INVALID_REQUEST);
    assert_partition(w, 1, "1", "");

    assert_changes(on_topic(w, MIRRORS_END, &first_id, topic(w, "t", 1, 2 * ERA_EPOCHS + 1)));
    assert_int_equal(p0(w)->leader_epoch, 3 * ERA_EPOCHS);
    assert_changes_nothing(on_topic(w, MIRRORS_END, &first_id, topic(w, "t", 1, 0)), 0);
}

static void a_driver_that_is_late_for_a_failover_changes_nothing(void **state) {
    struct world *w = *state;
    start(w);
    struct link_config seen = link_now(w);

    assert_changes(on_link(w, MIRRORS_END, &first_id));
    assert_int_equal(mirror_now(w, "t").state, MIRROR_ENDED);
    assert_changes_nothing(on_link(w, MIRRORS_END, &first_id), 0);

    assert_powerless(w, &first_id, KERR_POLICY_VIOLATION);
    assert_changes_nothing(on_topic(w, MIRRORS_CREATE, &first_id, topic(w, "new", 1, 0)),
                           KERR_POLICY_VIOLATION);
    assert_changes_nothing(on_topic(w, MIRRORS_ADOPT, &first_id, topic(w, "t", 1, 0)), KERR_POLICY_VIOLATION);
    assert_changes_nothing(on_link(w, MIRRORS_SET_ACLS, &first_id), KERR_POLICY_VIOLATION);

    seen.brokers = "new:9092";
    assert_changes_nothing(put_link(w, MIRRORS_CHANGE_LINK, seen, false), KERR_INVALID_UPDATE_VERSION);
    seen.revision = link_now(w).revision;
    assert_changes_nothing(put_link(w, MIRRORS_CHANGE_LINK, seen, false), KERR_POLICY_VIOLATION);
}

static void a_topic_that_was_promoted_alone_is_out_of_reach(void **state) {
    struct world *w = *state;
    start(w);
    assert_changes(on_topic(w, MIRRORS_END, &first_id, topic(w, "t", 1, 0)));

    assert_int_equal(link_now(w).state, LINK_RUNNING);
    assert_powerless(w, &first_id, KERR_POLICY_VIOLATION);
    assert_changes_nothing(on_topic(w, MIRRORS_CREATE, &first_id, topic(w, "t", 1, 0)),
                           KERR_TOPIC_ALREADY_EXISTS);
}

static void the_driver_of_an_earlier_link_of_that_name_changes_nothing(void **state) {
    struct world *w = *state;
    assert_changes(create_link(w, &second_id, false));
    assert_changes(on_link(w, MIRRORS_DELETE_LINK, &second_id));
    start(w);

    assert_powerless(w, &second_id, KERR_RESOURCE_NOT_FOUND);
    assert_changes_nothing(on_link(w, MIRRORS_END, &second_id), KERR_RESOURCE_NOT_FOUND);
    assert_changes_nothing(on_link(w, MIRRORS_DELETE_LINK, &second_id), 0);
}

static void a_driver_that_is_late_does_not_undo_a_pause(void **state) {
    struct world *w = *state;
    start(w);
    struct link_config seen = link_now(w), paused = seen;
    paused.state = LINK_PAUSED;
    assert_changes(put_link(w, MIRRORS_CHANGE_LINK, paused, false));
    assert_changes_nothing(put_link(w, MIRRORS_CHANGE_LINK, paused, false), 0);

    seen.brokers = "new:9092";
    assert_changes_nothing(put_link(w, MIRRORS_CHANGE_LINK, seen, false), KERR_INVALID_UPDATE_VERSION);
    assert_changes_nothing(on_topic(w, MIRRORS_CREATE, &first_id, topic(w, "new", 1, 0)),
                           KERR_POLICY_VIOLATION);
}

static void a_copier_that_is_late_does_not_stop_a_resumed_mirror(void **state) {
    struct world *w = *state;
    start(w);
    topic_request seen = topic(w, "t", 1, 0);
    seen.revision = mirror_now(w, "t").revision;
    assert_changes_nothing(on_topic(w, MIRRORS_REWIND, &first_id, seen), KERR_POLICY_VIOLATION);
    assert_changes(on_topic(w, MIRRORS_STOP, &first_id, seen));

    seen.reason = MIRROR_SOURCE_DELETED;
    assert_changes_nothing(on_topic(w, MIRRORS_STOP, &first_id, seen), 0);
    assert_int_equal(mirror_now(w, "t").reason, MIRROR_SOURCE_TRUNCATED);

    int32_t epoch = p0(w)->leader_epoch;
    assert_changes(on_topic(w, MIRRORS_REWIND, &first_id, topic(w, "t", 1, 0)));
    assert_int_equal(p0(w)->leader_epoch, epoch + 1);
    assert_changes_nothing(on_topic(w, MIRRORS_STOP, &first_id, seen), KERR_INVALID_UPDATE_VERSION);

    /* Nor does one that knew an earlier mirror of this name. */
    topic_request earlier = topic(w, "t", 1, 0);
    earlier.topic_id = second_id;
    assert_changes_nothing(on_topic(w, MIRRORS_STOP, &first_id, earlier), KERR_INVALID_UPDATE_VERSION);
}

static void a_large_failover_takes_several_batches(void **state) {
    struct world *w = *state;
    start(w);
    topic_request large = topic(w, "large", 2 * BATCH + 1, 0);
    while (on_topic(w, MIRRORS_CREATE, &first_id, large).more) continue;
    assert_int_equal(image_topic_by_name(w->image, "large", 5)->partitions_n, 2 * BATCH + 1);

    struct alter_mirrors_request q = request(MIRRORS_END, &first_id);
    q.next_producer_id = 123456;
    assert_true(decide(w, &q).more);
    assert_true(w->image->next_producer_id >= 123456);
    assert_int_equal(link_now(w).state, LINK_ENDING);
    assert_int_equal(mirror_now(w, "large").state, MIRROR_ENDED);
    assert_int_equal(image_partition(w->image, "large", 5, 2 * BATCH)->leader_epoch, ERA_EPOCHS);

    assert_changes_nothing(on_topic(w, MIRRORS_CREATE, &first_id, topic(w, "new", 1, 0)),
                           KERR_POLICY_VIOLATION);
    assert_changes_nothing(on_link(w, MIRRORS_DELETE_LINK, &first_id), KERR_POLICY_VIOLATION);

    assert_false(decide(w, &q).more);
    assert_int_equal(link_now(w).state, LINK_ENDED);
    assert_int_equal(p0(w)->leader_epoch, ERA_EPOCHS);
    assert_int_equal(image_partition(w->image, "large", 5, 0)->leader_epoch, ERA_EPOCHS);
}

static struct outcome lose(struct world *w, int32_t partition, int64_t from, int64_t to) {
    topic_request t = topic(w, "t", 1, 0);
    t.losses = &(struct alter_mirrors_request_loss){partition, from, to};
    t.losses_n = 1;
    return on_topic(w, MIRRORS_COUNT_LOSSES, &first_id, t);
}

static int64_t lost_now(struct world *w) {
    struct losses losses;
    losses_parse(image_config(w->image, CONFIG_TOPIC, "t", LOSSES_KEY), &losses);
    return losses_total(&losses);
}

static void a_loss_is_counted_once(void **state) {
    struct world *w = *state;
    start(w);
    assert_changes(lose(w, 0, 10, 30));
    assert_changes_nothing(lose(w, 0, 10, 30), 0);
    assert_changes(lose(w, 0, 10, 35));
    assert_changes_nothing(lose(w, 1, 0, 5), KERR_UNKNOWN_TOPIC_OR_PARTITION);
    assert_int_equal(lost_now(w), 25);
    assert_int_equal(mirror_now(w, "t").revision, 0);

    assert_changes(on_topic(w, MIRRORS_STOP, &first_id, topic(w, "t", 1, 0)));
    assert_changes(on_topic(w, MIRRORS_REWIND, &first_id, topic(w, "t", 1, 0)));
    assert_changes(lose(w, 0, 10, 15));
    assert_int_equal(lost_now(w), 30);
}

static void the_losses_of_many_partitions_fit_one_value(void **state) {
    enum { PARTITIONS = 3 * LOSSES_MAX };
    struct losses losses = {0};
    struct strbuf text;
    for (int32_t i = 0; i < PARTITIONS; i++) losses_add(&losses, INT32_MAX - i, INT64_MAX - 2, INT64_MAX);
    assert_int_equal(losses_total(&losses), 2 * PARTITIONS);

    for (int i = 0; i < losses.n; i++) losses.at[i].offsets = INT64_MAX;
    strbuf_init(&text, LINK_VALUE_MAX);
    losses_print(&losses, &text);
    assert_true(strbuf_ok(&text));
    losses_parse(strbuf_str(&text), &losses);
    assert_int_equal(losses.n, LOSSES_MAX);
    assert_int_equal(losses_total(&losses), INT64_MAX);
    strbuf_free(&text);
}

static void a_deleted_link_leaves_no_key(void **state) {
    struct world *w = *state;
    start(w);
    assert_changes(lose(w, 0, 10, 30));
    assert_changes(on_link(w, MIRRORS_END, &first_id));
    assert_changes(on_link(w, MIRRORS_DELETE_LINK, &first_id));

    int32_t links_n;
    image_link_entries(w->image, &links_n);
    assert_int_equal(links_n, 0);
    assert_int_equal(mirror_now(w, "t").state, MIRROR_NONE);
    assert_null(image_config(w->image, CONFIG_TOPIC, "t", LOSSES_KEY));
}

static void a_source_is_held_and_released_or_adopted(void **state) {
    struct world *w = *state;
    TOPIC_ON(w, 1);

    assert_changes(on_topic(w, MIRRORS_MAKE_READ_ONLY, &first_id, topic(w, "t", 1, -1)));
    assert_int_equal(p0(w)->leader_epoch, 1);
    assert_changes(on_link(w, MIRRORS_MAKE_WRITABLE, &first_id));
    assert_int_equal(mirror_now(w, "t").state, MIRROR_NONE);

    assert_changes(create_link(w, &second_id, false));
    assert_changes_nothing(on_topic(w, MIRRORS_ADOPT, &second_id, topic(w, "t", 1, -1)),
                           KERR_POLICY_VIOLATION);
    assert_changes(on_topic(w, MIRRORS_MAKE_READ_ONLY, &first_id, topic(w, "t", 1, -1)));
    assert_changes(on_topic(w, MIRRORS_ADOPT, &second_id, topic(w, "t", 1, ERA_EPOCHS)));
    assert_int_equal(mirror_now(w, "t").state, MIRROR_REWINDING);
    assert_int_equal(era_of(p0(w)->leader_epoch), 1);

    /* A reversal that gives up late must not make the new mirror writable. */
    assert_changes_nothing(on_link(w, MIRRORS_MAKE_WRITABLE, &first_id), 0);
    assert_changes_nothing(on_topic(w, MIRRORS_MAKE_WRITABLE, &first_id, topic(w, "t", 1, -1)),
                           KERR_POLICY_VIOLATION);
}

/* ---- several tries of a reversal ---- */

static struct outcome freeze(struct world *w, const struct uuid *try) {
    return on_topic(w, MIRRORS_MAKE_READ_ONLY, try, topic(w, "t", 1, -1));
}

static struct outcome undo(struct world *w, const struct uuid *try) {
    struct alter_mirrors_request q = request(MIRRORS_MAKE_WRITABLE, try);
    q.replace = true;
    return decide(w, &q);
}

static struct outcome release_as_operator(struct world *w) {
    return on_link(w, MIRRORS_MAKE_WRITABLE, &(struct uuid){0});
}

static topic_request in_freeze(struct world *w, struct uuid freeze_id) {
    topic_request t = topic(w, "t", 1, -1);
    t.freeze_id = freeze_id;
    return t;
}

/* Plays every order of five requests of two tries, so each may also come late or twice. */
static void no_try_releases_a_source_that_another_drains(void **state) {
    enum { STEPS = 5, BITS_OF_STEP = 2 };
    const struct uuid *tries[] = {&first_id, &second_id};
    struct world *w = *state;
    TOPIC_ON(w, 1);

    for (unsigned order = 0; order < 1U << (STEPS * BITS_OF_STEP); order++) {
        bool drains[2] = {false, false};
        for (int step = 0; step < STEPS; step++) {
            unsigned bits = order >> (step * BITS_OF_STEP), who = bits & 1;
            drains[who] = bits & 2;
            if (drains[who])
                assert_int_equal(freeze(w, tries[who]).error, 0);
            else
                undo(w, tries[who]);

            if ((drains[0] || drains[1]) && mirror_now(w, "t").state != MIRROR_READ_ONLY)
                fail_msg("step %d of order %u releases the source", step, order);
        }
        release_as_operator(w);
        assert_int_equal(mirror_now(w, "t").state, MIRROR_NONE);
    }
}

static void a_freeze_stays_shared_under_a_new_controller(void **state) {
    struct world *w = *state;
    TOPIC_ON(w, 1);
    struct uuid freeze_id = freeze(w, &first_id).freeze_id;
    assert_changes(freeze(w, &second_id));

    elect_controller(w);
    assert_changes_nothing(undo(w, &first_id), KERR_POLICY_VIOLATION);
    assert_changes_nothing(undo(w, &second_id), KERR_POLICY_VIOLATION);
    assert_changes(create_link(w, &first_id, false));
    assert_changes(on_topic(w, MIRRORS_ADOPT, &first_id, in_freeze(w, freeze_id)));
}

static void a_try_that_is_alone_can_undo_its_freeze(void **state) {
    struct world *w = *state;
    TOPIC_ON(w, 1);
    assert_changes(freeze(w, &first_id));
    assert_changes(freeze(w, &second_id));
    assert_changes(release_as_operator(w));

    assert_changes(freeze(w, &first_id));
    assert_changes_nothing(freeze(w, &first_id), 0);
    assert_changes(undo(w, &first_id));
    assert_int_equal(mirror_now(w, "t").state, MIRROR_NONE);
}

static void a_try_whose_freeze_is_over_cannot_go_on(void **state) {
    struct world *w = *state;
    TOPIC_ON(w, 1);
    assert_changes(create_link(w, &first_id, false));

    /* The next freeze is another try's, or comes from a late copy of the same request. */
    for (int is_own = 0; is_own < 2; is_own++) {
        topic_request stale = in_freeze(w, freeze(w, &first_id).freeze_id);
        assert_changes(release_as_operator(w));
        assert_changes_nothing(on_topic(w, MIRRORS_MAKE_READ_ONLY, &first_id, stale), KERR_POLICY_VIOLATION);

        assert_changes(freeze(w, is_own ? &first_id : &second_id));
        assert_changes_nothing(on_topic(w, MIRRORS_MAKE_READ_ONLY, &first_id, stale), KERR_POLICY_VIOLATION);
        assert_changes_nothing(on_topic(w, MIRRORS_ADOPT, &first_id, stale), KERR_POLICY_VIOLATION);
    }
}

/* ---- rewinds, Apache Kafka, ACLs ---- */

static void a_rewound_mirror_follows_in_a_new_epoch(void **state) { /* */
    struct world *w = *state;
    w->x.now_ms = 1000; /* a rewind is known by its time, and 0 stands for none */
    start(w);

    for (int is_interrupted = 0; is_interrupted < 2; is_interrupted++) {
        assert_changes(on_topic(w, MIRRORS_STOP, &first_id, topic(w, "t", 1, -1)));
        assert_changes(on_topic(w, MIRRORS_REWIND, &first_id, topic(w, "t", 1, -1)));
        if (is_interrupted) assert_changes(on_topic(w, MIRRORS_STOP, &first_id, topic(w, "t", 1, -1)));
        int32_t before = p0(w)->leader_epoch;

        assert_changes(on_topic(w, MIRRORS_FOLLOW, &first_id, topic(w, "t", 1, -1)));
        assert_int_equal(p0(w)->leader_epoch, before + 1);
    }
}

static void links_and_apache_kafka_exclude_each_other(void **state) {
    struct world *w = *state;
    start(w);
    struct broker_registration_request kafka = registration(w, 2, 1, -1);
    assert_int_equal(try_register(w, &kafka), KERR_UNSUPPORTED_VERSION);

    assert_changes(on_link(w, MIRRORS_END, &first_id));
    assert_int_equal(try_register(w, &kafka), 0);

    /* It is fenced, but may come back at any time. */
    assert_changes_nothing(create_link(w, &second_id, true), KERR_POLICY_VIOLATION);
    assert_changes_nothing(on_topic(w, MIRRORS_MAKE_READ_ONLY, &second_id, topic(w, "t", 1, -1)),
                           KERR_POLICY_VIOLATION);
}

static void a_link_removes_only_the_acls_that_it_has_copied(void **state) {
    struct world *w = *state;
    start(w);
    struct create_acls_request_acl_creation own = {ACL_TOPIC, KSTR("t"), ACL_LITERAL, KSTR("User:own"),
                                                   KSTR("*"), ACL_READ,  ACL_ALLOW};
    struct create_acls_response created;
    controller_create_acls(w->c, &w->x, &(struct create_acls_request){&own, 1}, &created, &w->records);
    commit(w);

    struct alter_mirrors_request_acl copied[] = {
        {ACL_TOPIC, KSTR("t"), ACL_LITERAL, KSTR("User:own"), KSTR("*"), ACL_READ, ACL_ALLOW},
        {ACL_TOPIC, KSTR("t"), ACL_LITERAL, KSTR("User:copied"), KSTR("*"), ACL_READ, ACL_ALLOW},
    };
    struct alter_mirrors_request q = request(MIRRORS_SET_ACLS, &first_id);
    q.acls = copied;
    q.acls_n = 2;
    assert_int_equal(decide(w, &q).records, 1);
    assert_changes_nothing(decide(w, &q), 0);

    q.acls_n = 0;
    assert_int_equal(decide(w, &q).records, 1);
    assert_int_equal(w->image->acls.count, 1);
    controller_create_acls(w->c, &w->x, &(struct create_acls_request){&own, 1}, &created, &w->records);
    assert_int_equal(commit(w), 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        OTTLA_STORY(a_link_is_created_once),
        OTTLA_STORY(the_largest_link_can_still_end),
        OTTLA_STORY(a_topic_of_the_cluster_is_left_alone),
        OTTLA_STORY(epochs_only_rise_and_end_in_an_unused_era),
        OTTLA_STORY(a_driver_that_is_late_for_a_failover_changes_nothing),
        OTTLA_STORY(a_topic_that_was_promoted_alone_is_out_of_reach),
        OTTLA_STORY(the_driver_of_an_earlier_link_of_that_name_changes_nothing),
        OTTLA_STORY(a_driver_that_is_late_does_not_undo_a_pause),
        OTTLA_STORY(a_copier_that_is_late_does_not_stop_a_resumed_mirror),
        OTTLA_STORY(a_large_failover_takes_several_batches),
        OTTLA_STORY(a_loss_is_counted_once),
        cmocka_unit_test(the_losses_of_many_partitions_fit_one_value),
        OTTLA_STORY(a_deleted_link_leaves_no_key),
        OTTLA_STORY(a_source_is_held_and_released_or_adopted),
        OTTLA_STORY(no_try_releases_a_source_that_another_drains),
        OTTLA_STORY(a_freeze_stays_shared_under_a_new_controller),
        OTTLA_STORY(a_try_that_is_alone_can_undo_its_freeze),
        OTTLA_STORY(a_try_whose_freeze_is_over_cannot_go_on),
        OTTLA_STORY(a_rewound_mirror_follows_in_a_new_epoch),
        OTTLA_STORY(links_and_apache_kafka_exclude_each_other),
        OTTLA_STORY(a_link_removes_only_the_acls_that_it_has_copied),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
