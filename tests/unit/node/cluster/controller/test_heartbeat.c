/* How the controller sees the life of brokers: rules of src/node/replication.md. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include "api/assign_replicas_to_dirs.h"

#include "world.h"

enum { SESSION_MS = 9000, DOUBT_MS = 101 };

static const struct broker *broker(struct world *w, int32_t id) { return image_broker(w->image, id); }

/* A worker finds that the broker's port is closed. */
static void lose(struct world *w, int32_t id, int64_t epoch) {
    controller_cut(w->c, id, epoch);
    controller_lost(w->c, &w->x, id, epoch, &w->records);
}

/* */
static void who_has_caught_up_is_unfenced(void **state) {
    struct world *w = *state;
    register_broker(w, 2, 1, -1);
    struct broker_heartbeat_response a = beat(w, 2, IS_BEHIND);
    assert_true(a.is_fenced && !a.is_caught_up && !a.should_shut_down);
    a = beat(w, 2, WANTS_FENCE);
    assert_true(a.is_fenced && a.is_caught_up);
    a = beat(w, 2, 0);
    assert_true(!a.is_fenced && a.is_caught_up);
    assert_false(broker(w, 2)->fenced);
    int64_t offset = w->image->offset;
    assert_false(beat(w, 2, 0).is_fenced);
    assert_int_equal(w->image->offset, offset); /* a heartbeat is no record */
    a = beat(w, 2, WANTS_FENCE);
    assert_true(a.is_fenced);
    assert_true(broker(w, 2)->fenced);
}

/* */
static void an_incarnation_keeps_its_epoch(void **state) {
    struct world *w = *state;
    int64_t epoch = register_broker(w, 2, 1, -1);
    struct broker_registration_request r = registration(w, 2, 1, -1);
    r.rack = KSTR("north");
    assert_int_equal(try_register(w, &r), 0);
    assert_int_equal(broker(w, 2)->epoch, epoch);
    assert_string_equal(broker(w, 2)->rack, "north");
    assert_true(broker(w, 2)->registered > epoch); /* and it must catch up with that */
    lose(w, 2, epoch);
    assert_true(register_broker(w, 2, 2, epoch) > epoch);
}

/* */
static void one_incarnation_at_a_time(void **state) {
    struct world *w = *state;
    add_brokers(w, 2, 3);
    struct broker_registration_request other = registration(w, 2, 2, -1);
    assert_int_equal(try_register(w, &other), KERR_DUPLICATE_BROKER_REGISTRATION);
    w->x.mono_ms += SESSION_MS;
    assert_int_equal(try_register(w, &other), KERR_DUPLICATE_BROKER_REGISTRATION);
    w->x.mono_ms++;
    assert_int_equal(try_register(w, &other), 0);
    /* The connection of broker 2 has ended, and another broker registers with the same address. It may have
     * taken the port, so the controller asks who answers there. */
    beat(w, 2, 0);
    int64_t epoch = broker(w, 2)->epoch;
    struct broker_registration_request same = registration(w, 2, 3, -1), elsewhere = same;
    struct broker_registration_request_listener moved = same.listeners[0];
    moved.port++;
    elsewhere.listeners = &moved;
    controller_cut(w->c, 2, epoch);
    assert_false(controller_doubts_former(w->c, &w->x, &elsewhere));
    assert_int_equal(try_register(w, &elsewhere), KERR_DUPLICATE_BROKER_REGISTRATION);
    assert_true(controller_doubts_former(w->c, &w->x, &same));
    assert_int_equal(try_register(w, &same),
                     KERR_DUPLICATE_BROKER_REGISTRATION); /* the former process answers */
    w->x.former_silent = true;
    beat(w, 2, 0);
    assert_false(controller_doubts_former(w->c, &w->x, &same));
    assert_int_equal(try_register(w, &same), KERR_DUPLICATE_BROKER_REGISTRATION);
    controller_cut(w->c, 2, epoch);
    assert_int_equal(try_register(w, &same), 0);
    /* Do not wait for a broker whose process has ended, or that was allowed to stop. */
    beat(w, 3, 0);
    other = registration(w, 3, 2, -1);
    assert_int_equal(try_register(w, &other), KERR_DUPLICATE_BROKER_REGISTRATION);
    lose(w, 3, broker(w, 3)->epoch - 1);
    assert_int_equal(w->records.n, 0);
    assert_int_equal(try_register(w, &other), KERR_DUPLICATE_BROKER_REGISTRATION);
    controller_cut(w->c, 3, broker(w, 3)->epoch);
    beat(w, 3, 0); /* its heartbeat counts more than a closed port */
    controller_lost(w->c, &w->x, 3, broker(w, 3)->epoch, &w->records);
    assert_int_equal(w->records.n, 0);
    lose(w, 3, broker(w, 3)->epoch);
    assert_int_equal(commit(w), 1);
    assert_true(broker(w, 3)->fenced);
    assert_int_equal(try_register(w, &other), 0);
    assert_false(beat(w, 3, 0).is_fenced);
    assert_true(beat(w, 3, WANTS_SHUTDOWN).should_shut_down);
    register_broker(w, 3, 3, broker(w, 3)->epoch);
}

/* */
static void old_epochs_are_refused(void **state) {
    struct world *w = *state;
    struct broker_heartbeat_request q;
    struct broker_heartbeat_response a;
    add_broker(w, 2);
    broker_heartbeat_request_init(&q);
    q.broker_id = 2;
    q.broker_epoch = broker(w, 2)->epoch - 1;
    controller_heartbeat(w->c, &w->x, &q, &a, &w->records);
    assert_int_equal(a.error_code, KERR_STALE_BROKER_EPOCH);
    q.broker_id = 7;
    controller_heartbeat(w->c, &w->x, &q, &a, &w->records);
    assert_int_equal(a.error_code, KERR_STALE_BROKER_EPOCH);
    assert_int_equal(w->records.n, 0);
}

/* */
static void silence_ends_a_session(void **state) {
    struct world *w = *state;
    assert_int_equal(controller_due_ms(w->c),
                     INT64_MAX); /* nothing is due for the broker in the controller's own process */
    add_brokers(w, 2, 4);
    TOPIC_ON(w, 2, 3, 1);
    w->x.mono_ms += 1000;
    beat(w, 4, 0);
    assert_int_equal(controller_due_ms(w->c), w->x.mono_ms + SESSION_MS - 1000 + 1);
    assert_int_equal(pass(w, SESSION_MS - 1000), 0);
    assert_int_equal(pass(w, 1), 0);
    assert_int_equal(pass(w, DOUBT_MS), 2); /* the partition, then the broker: one at a time */
    assert_true(broker(w, 2)->fenced && !broker(w, 3)->fenced);
    assert_partition(w, 3, "3,1", "");
    assert_true(controller_due_ms(w->c) <= w->x.mono_ms);
    assert_int_equal(pass(w, 0), 2);
    assert_true(broker(w, 3)->fenced && !broker(w, 4)->fenced);
    assert_partition(w, 1, "1", "");
    assert_int_equal(pass(w, 0), 0);
    assert_int_equal(pass(w, 1000), 0);
    assert_int_equal(pass(w, DOUBT_MS), 1);
    assert_true(broker(w, 4)->fenced);
    assert_false(beat(w, 4, 0).is_fenced); /* it was only slow */
}

/* a controller that was stopped for a while has heard from nobody. It first reads the heartbeats that
 * were sent meanwhile. */
static void a_controller_that_was_stopped_hears_first(void **state) {
    struct world *w = *state;
    add_brokers(w, 2, 4);
    assert_int_equal(pass(w, 10 * SESSION_MS), 0);
    beat(w, 2, 0);
    beat(w, 4, 0);
    assert_true(controller_due_ms(w->c) <= w->x.mono_ms + DOUBT_MS);
    assert_int_equal(pass(w, DOUBT_MS), 1);
    assert_true(broker(w, 3)->fenced);
    assert_int_equal(pass(w, DOUBT_MS), 0);
}

/* a change of the controller fences nobody. */
static void a_new_controller_gives_time(void **state) {
    struct world *w = *state;
    add_broker(w, 2);
    w->x.mono_ms += SESSION_MS;
    controller_resign(w->c);
    assert_null(controller_image(w->c));
    assert_int_equal(controller_due_ms(w->c), INT64_MAX);
    controller_claim(w->c, &w->x, w->image, false, NULL, &w->records);
    assert_int_equal(w->records.n, 0);
    assert_int_equal(pass(w, SESSION_MS), 0);
    struct broker_registration_request elsewhere = registration(w, 2, 2, -1);
    elsewhere.listeners[0].port++;
    assert_int_equal(try_register(w, &elsewhere), KERR_DUPLICATE_BROKER_REGISTRATION);
    beat(w, 1, 0);
    assert_int_equal(pass(w, 1), 0);
    assert_int_equal(pass(w, DOUBT_MS), 1);
    assert_true(broker(w, 2)->fenced);
}

/* The broker registered, but got no response because the controller was gone. Then the controller in its own
 * process took over. */
static void who_is_here_needs_no_heartbeats(void **state) {
    struct world *w = *state;
    struct broker_registration_request again = registration(w, 1, 0, -1);
    again.incarnation_id = broker(w, 1)->incarnation;
    controller_resign(w->c);
    controller_claim(w->c, &w->x, w->image, false, NULL, &w->records);
    assert_int_equal(try_register(w, &again), 0);
    assert_false(broker(w, 1)->fenced);
    assert_int_equal(pass(w, SESSION_MS + 1), 0);
    assert_false(broker(w, 1)->fenced);
}

/* */
static void who_stops_hands_over_first(void **state) {
    struct world *w = *state;
    add_brokers(w, 2, 3);
    TOPIC_ON(w, 2, 3, 1);
    struct broker_heartbeat_response a = beat(w, 2, WANTS_SHUTDOWN);
    assert_true(!a.should_shut_down && !a.is_fenced);
    assert_true(broker(w, 2)->in_controlled_shutdown && !broker(w, 2)->fenced);
    assert_partition(w, 3, "3,1", "");
    assert_int_equal(ASK_ISR(w, 3, 1, 2).error_code, KERR_INELIGIBLE_REPLICA);
    a = beat(w, 2, WANTS_SHUTDOWN); /* 3 does not yet know that it leads */
    assert_false(a.should_shut_down);
    beat(w, 3, 0);
    a = beat(w, 2, WANTS_SHUTDOWN);
    assert_true(a.should_shut_down && a.is_fenced);
    assert_true(broker(w, 2)->fenced);
    assert_true(beat(w, 2, WANTS_SHUTDOWN).should_shut_down);               /* if it did not get the answer */
    assert_true(beat(w, 3, WANTS_SHUTDOWN | WANTS_FENCE).should_shut_down); /* it does not want to wait */
    assert_partition(w, 1, "1", "");
}

/* A broker that was stopped will come back: it gets new replicas, but is not in sync. */
static void a_stopped_broker_has_its_place(void **state) {
    struct world *w = *state;
    struct create_topics_request_creatable_topic t;
    struct create_topics_request r;
    struct create_topics_response a;
    add_broker(w, 2);
    assert_true(beat(w, 2, WANTS_SHUTDOWN).should_shut_down);
    create_topics_request_creatable_topic_init(&t);
    create_topics_request_init(&r);
    t.name = KSTR("t");
    t.num_partitions = 1;
    t.replication_factor = 2;
    r.topics = &t;
    r.topics_n = 1;
    controller_create_topics(w->c, &w->x, &r, &a, &w->records);
    assert_int_equal(a.topics[0].error_code, 0);
    commit(w);
    assert_int_equal(p0(w)->replicas_n, 2);
    assert_partition(w, 1, "1", "");
}

static void a_shutdown_survives_the_controller(void **state) {
    struct world *w = *state;
    add_brokers(w, 2, 3);
    TOPIC_ON(w, 2, 3);
    assert_false(beat(w, 2, WANTS_SHUTDOWN).should_shut_down);
    controller_claim(w->c, &w->x, w->image, false, NULL, &w->records);
    assert_true(beat(w, 2, WANTS_SHUTDOWN).should_shut_down); /* it no longer leads anything */
    assert_partition(w, 3, "3", "");
}

/* */
static void after_a_crash_it_is_in_sync_with_nothing(void **state) {
    struct world *w = *state;
    add_brokers(w, 2, 3);
    TOPIC_ON(w, 2, 3, 1);
    configure(w, CONFIG_TOPIC, "t", "min.insync.replicas", "3");
    fence(w, 3);
    assert_partition(w, 2, "2,1", "3");
    int64_t epoch = broker(w, 3)->epoch;
    w->x.mono_ms += SESSION_MS + 1;
    register_broker(w, 3, 2, epoch); /* after a clean stop it still has everything */
    assert_partition(w, 2, "2,1", "3");
    register_broker(w, 3, 3, epoch); /* the epoch that it remembers is not its last one */
    assert_partition(w, 2, "2,1", "");
    register_broker(w, 2, 2, -1);
    assert_partition(w, 1, "1", "");
}

/* a broker that was unregistered in between may have lost everything. */
static void who_was_unregistered_is_not_eligible(void **state) {
    struct world *w = *state;
    add_broker(w, 2);
    TOPIC_ON(w, 2, 1);
    configure(w, CONFIG_TOPIC, "t", "min.insync.replicas", "2");
    int64_t epoch = broker(w, 2)->epoch;
    assert_int_equal(controller_unregister_broker(w->c, 2, &w->records), 0);
    commit(w);
    assert_partition(w, 1, "1", "2");
    register_broker(w, 2, 1, epoch);
    assert_partition(w, 1, "1", "");
}

/* */
static void a_directory_belongs_to_one_broker(void **state) {
    struct world *w = *state;
    struct broker_registration_request r = registration(w, 2, 1, -1);
    struct uuid dirs[2] = {dir_id(1), dir_id(2)};
    r.log_dirs = dirs;
    r.log_dirs_n = 2;
    assert_int_equal(try_register(w, &r), KERR_INVALID_REGISTRATION);
    dirs[0] = dirs[1];
    assert_int_equal(try_register(w, &r), KERR_INVALID_REGISTRATION);
    dirs[0] = directory_lost;
    assert_int_equal(try_register(w, &r), KERR_INVALID_REGISTRATION);
    r.log_dirs_n = 0;
    assert_int_equal(try_register(w, &r), KERR_INVALID_REGISTRATION);
    dirs[0] = dir_id(3);
    r.log_dirs_n = 2;
    assert_int_equal(try_register(w, &r), 0);
    r.cluster_id = KSTR("another");
    assert_int_equal(try_register(w, &r), KERR_INCONSISTENT_CLUSTER_ID);
}

/* */
static void features_must_be_supported(void **state) {
    struct world *w = *state;
    struct broker_registration_request r = registration(w, 2, 1, -1);
    for (int32_t i = 0; i < r.features_n; i++) {
        struct broker_registration_request_feature *f = &r.features[i], was = *f;
        bool finalized = kstr_is(f->name, METADATA_VERSION) || kstr_is(f->name, ELR_VERSION);
        f->max_supported_version = 0;
        f->min_supported_version = 0;
        assert_int_equal(try_register(w, &r), finalized ? KERR_UNSUPPORTED_VERSION : 0);
        *f = was;
    }
    w->x.kraft_version = 1;
    assert_int_equal(try_register(w, &r), 0);
    assert_true(kstr_is(r.features[r.features_n - 1].name, KRAFT_VERSION));
    r.features_n--;
    assert_int_equal(try_register(w, &r), KERR_UNSUPPORTED_VERSION);
    w->x.kraft_version = 0;
    assert_int_equal(try_register(w, &r), 0);
    r.features++; /* without metadata.version */
    r.features_n--;
    assert_int_equal(try_register(w, &r), KERR_INVALID_REGISTRATION);
}

/* ---- directories ---- */

static struct broker_heartbeat_response beat_without(struct world *w, int32_t id, struct uuid *gone,
                                                     int32_t n) {
    struct broker_heartbeat_request q;
    struct broker_heartbeat_response a;
    broker_heartbeat_request_init(&q);
    q.broker_id = id;
    q.broker_epoch = broker(w, id)->epoch;
    q.current_metadata_offset = w->image->offset;
    q.offline_log_dirs = gone;
    q.offline_log_dirs_n = n;
    controller_heartbeat(w->c, &w->x, &q, &a, &w->records);
    assert_int_equal(a.error_code, 0);
    commit(w);
    return a;
}

static void put_into(struct world *w, int32_t id, struct uuid dir) {
    struct assign_replicas_to_dirs_request_partition_data p = {0};
    struct assign_replicas_to_dirs_request_topic_data t = {image_topic_by_name(w->image, "t", 1)->id, &p, 1};
    struct assign_replicas_to_dirs_request_directory_data d = {dir, &t, 1};
    struct assign_replicas_to_dirs_request r = {id, broker(w, id)->epoch, &d, 1};
    struct assign_replicas_to_dirs_response a;
    controller_assign_replicas_to_dirs(w->c, &w->x, &r, &a, &w->records);
    assert_int_equal(a.directories[0].topics[0].partitions[0].error_code, 0);
    commit(w);
}

/* */
static void a_lost_directory_loses_its_replicas(void **state) {
    struct world *w = *state;
    struct uuid dirs[] = {dir_id(20), dir_id(21)};
    struct broker_registration_request r = registration(w, 2, 1, -1);
    r.log_dirs = dirs;
    r.log_dirs_n = 2;
    assert_int_equal(try_register(w, &r), 0);
    assert_false(beat(w, 2, 0).is_fenced);
    TOPIC_ON(w, 2, 1);
    assert_true(uuid_equal(&partition_directories(p0(w))[0], &directory_unassigned));
    put_into(w, 2, dirs[1]);
    int32_t epoch = p0(w)->leader_epoch;
    assert_false(beat_without(w, 2, dirs, 1).is_fenced); /* it has no replicas there */
    assert_partition(w, 2, "2,1", "");
    assert_int_equal(p0(w)->leader_epoch, epoch);
    assert_int_equal(broker(w, 2)->dirs_n, 1);
    int64_t offset = w->image->offset;
    beat_without(w, 2, dirs, 1);
    assert_int_equal(w->image->offset, offset);         /* already known */
    assert_true(beat_without(w, 2, dirs, 2).is_fenced); /* no disk is left */
    assert_partition(w, 1, "1", "");
    assert_true(beat_without(w, 2, dirs, 2).is_fenced);
}

/* the leader may not know yet that the directory is lost. */
static void a_lost_directory_is_not_taken_back(void **state) {
    struct world *w = *state;
    struct uuid dirs[] = {dir_id(20), dir_id(21)};
    struct broker_registration_request r = registration(w, 2, 1, -1);
    r.log_dirs = dirs;
    r.log_dirs_n = 2;
    assert_int_equal(try_register(w, &r), 0);
    beat(w, 2, 0);
    TOPIC_ON(w, 1, 2);
    put_into(w, 2, dirs[1]);
    assert_false(beat_without(w, 2, dirs + 1, 1).is_fenced);
    assert_partition(w, 1, "1", "");
    struct alter_partition_request_partition_data proposed = {
        .new_isr = (int32_t[]){1, 2}, .new_isr_n = 2, .partition_epoch = p0(w)->partition_epoch};
    struct alter_partition_request_topic_data t = {image_topic_by_name(w->image, "t", 1)->id, &proposed, 1};
    struct alter_partition_request q = {1, broker(w, 1)->epoch, &t, 1};
    struct alter_partition_response a;
    controller_alter_partition(w->c, &w->x, 2, &q, &a, &w->records);
    assert_int_equal(a.topics[0].partitions[0].error_code, KERR_INELIGIBLE_REPLICA);
    assert_int_equal(w->records.n, 0);
}

/* a broker is not elected for a replica that the same heartbeat reports as lost. */
static void a_fenced_broker_says_first_what_it_has_lost(void **state) {
    struct world *w = *state;
    struct uuid dirs[] = {dir_id(20), dir_id(21)};
    struct broker_registration_request r = registration(w, 2, 1, -1);
    r.log_dirs = dirs;
    r.log_dirs_n = 2;
    assert_int_equal(try_register(w, &r), 0);
    assert_false(beat(w, 2, 0).is_fenced);
    TOPIC_ON(w, 2);
    put_into(w, 2, dirs[0]);
    fence(w, 2);
    assert_partition(w, NO_LEADER, "", "2");
    assert_true(beat_without(w, 2, dirs, 1).is_fenced);
    assert_false(beat_without(w, 2, dirs, 1).is_fenced);
    assert_partition(w, NO_LEADER, "", "2");
}

/* the replica starts over in another directory, and must not be elected while it is empty. */
static void a_replica_whose_directory_was_taken_out_is_not_eligible(void **state) {
    struct world *w = *state;
    struct uuid dirs[] = {dir_id(20), dir_id(21)};
    struct broker_registration_request r = registration(w, 2, 1, -1);
    r.log_dirs = dirs;
    r.log_dirs_n = 2;
    assert_int_equal(try_register(w, &r), 0);
    assert_false(beat(w, 2, 0).is_fenced);
    TOPIC_ON(w, 1, 2);
    configure(w, CONFIG_TOPIC, "t", "min.insync.replicas", "2");
    put_into(w, 2, dirs[1]);
    assert_true(beat(w, 2, WANTS_SHUTDOWN | WANTS_FENCE).should_shut_down);
    for (uint8_t n = 2; n > 0; n--) {
        r = registration(w, 2, 10 + n, broker(w, 2)->epoch);
        r.log_dirs = dirs;
        r.log_dirs_n = n;
        assert_int_equal(try_register(w, &r), 0);
        assert_partition(w, 1, "1", n == 2 ? "2" : "");
        assert_true(beat(w, 2, WANTS_SHUTDOWN | WANTS_FENCE).should_shut_down);
    }
}

static void cordoned_directories_are_told(void **state) {
    struct world *w = *state;
    struct broker_heartbeat_request q;
    struct broker_heartbeat_response a;
    struct uuid dir = dir_id(2);
    add_broker(w, 2);
    broker_heartbeat_request_init(&q);
    q.broker_id = 2;
    q.broker_epoch = broker(w, 2)->epoch;
    q.current_metadata_offset = w->image->offset;
    q.cordoned_log_dirs = &dir;
    q.cordoned_log_dirs_n = 1;
    controller_heartbeat(w->c, &w->x, &q, &a, &w->records);
    assert_int_equal(commit(w), 1);
    assert_int_equal(broker(w, 2)->cordoned_n, 1);
    q.cordoned_log_dirs_n = -1; /* the heartbeat does not mention them */
    controller_heartbeat(w->c, &w->x, &q, &a, &w->records);
    assert_int_equal(commit(w), 0);
}

/* The controller of an idle cluster writes a record now and then; that of a single node writes none. */
static void an_idle_cluster_says_that_it_lives(void **state) {
    struct world *w = *state;
    struct controller_config config = world_config();
    config.max_idle_ms = 500;
    controller_free(w->c);
    w->c = controller_new(&config);
    controller_claim(w->c, &w->x, w->image, false, NULL, &w->records);
    assert_int_equal(pass(w, 500), 0);
    add_broker(w, 2);
    assert_int_equal(pass(w, 500), 1);
    assert_int_equal(controller_due_ms(w->c), w->x.mono_ms + 500);
    assert_int_equal(pass(w, 499), 0);
    assert_int_equal(pass(w, 1), 1);
}

/* */
static void brokers_that_end_together_are_fenced_together(void **state) {
    struct world *w = *state;
    add_brokers(w, 2, 6);
    configure(w, CONFIG_BROKER, "", "min.insync.replicas", "2");
    TOPIC_ON(w, 4, 5, 6);

    for (int32_t id = 2; id <= 6; id++) {
        lose(w, id, broker(w, id)->epoch);
        assert_int_equal(commit(w), id <= 3); /* the first two wait for nothing */
        assert_int_equal(pass(w, 50), 0);
    }
    assert_int_equal(controller_due_ms(w->c), w->x.mono_ms + 50);
    assert_int_equal(pass(w, 50), 4); /* the partition once, and three brokers */
    assert_partition(w, NO_LEADER, "", "4,5,6");
    assert_true(broker(w, 4)->fenced && broker(w, 5)->fenced && broker(w, 6)->fenced);

    /* Whichever returns first leads. */
    register_broker(w, 6, 2, broker(w, 6)->epoch);
    beat(w, 6, 0);
    assert_partition(w, 6, "6", "4,5");

    /* After a quiet time, the next loss is a single one again. */
    w->x.mono_ms += 1000;
    lose(w, 6, broker(w, 6)->epoch);
    assert_int_equal(commit(w), 2);
}

/* */
static void a_failover_within_a_fencing_leaves_no_partition_without_a_leader(void **state) {
    struct world *w = *state;
    add_brokers(w, 2, 5);
    TOPIC_ON(w, 4, 5);
    for (int32_t id = 2; id <= 5; id++) {
        lose(w, id, broker(w, id)->epoch);
        commit(w);
    }

    w->x.mono_ms += 100;
    controller_tick(w->c, &w->x, &w->records);
    record_list_truncate(&w->records, 1); /* the partition's change, without those of the brokers */
    commit(w);
    assert_partition(w, NO_LEADER, "", "4");

    controller_claim(w->c, &w->x, w->image, false, NULL, &w->records);
    assert_int_equal(pass(w, 0), 1);
    assert_partition(w, 4, "4", "");
}

/* */
static void losses_are_not_gathered_forever(void **state) {
    struct world *w = *state;
    add_brokers(w, 2, 40);
    TOPIC_ON(w, 5, 4, 6);
    for (int32_t id = 2; id <= 26; id++) {
        assert_false(broker(w, 4)->fenced);
        lose(w, id, broker(w, id)->epoch);
        commit(w);
        pass(w, 90);
    }
    assert_true(broker(w, 4)->fenced && broker(w, 26)->fenced);
    assert_partition(w, NO_LEADER, "", "5"); /* min.insync.replicas is 1 */

    /* A broker that was taken for lost is fenced even if it speaks again: it may have left some ISRs. */
    lose(w, 40, broker(w, 40)->epoch);
    assert_int_equal(commit(w), 0);
    assert_true(beat(w, 40, 0).is_fenced);
    assert_false(beat(w, 40, 0).is_fenced);
    assert_int_equal(pass(w, 100), 0);
}

enum { LARGE = 1000 };

/* Brokers 2, 3 and 4 share LARGE partitions, and their connections end. */
static void cut_three_large_brokers(struct world *w) {
    add_brokers(w, 2, 4);
    configure(w, CONFIG_BROKER, "", "min.insync.replicas", "2");
    TOPIC_ON(w, 2, 3, 4);
    for (int i = 1; i < LARGE; i++) {
        char name[16];
        snprintf(name, sizeof name, "t%d", i);
        topic_on(w, name, (const int32_t[]){2, 3, 4}, 3);
    }
    for (int32_t id = 2; id <= 4; id++) controller_cut(w->c, id, broker(w, id)->epoch);
}

/* Its next process has the same port, and has lost no records. */
static int16_t try_restart(struct world *w, int32_t id) {
    struct broker_registration_request r = registration(w, id, 2, broker(w, id)->epoch);
    w->x.former_silent = true;
    return try_register(w, &r);
}

/* */
static void large_brokers_that_restart_together_are_fenced_together(void **state) {
    struct world *w = *state;
    cut_three_large_brokers(w);
    for (int32_t id = 2; id <= 4; id++) {
        assert_int_equal(pass(w, 500), 0);
        assert_int_equal(try_restart(w, id), KERR_DUPLICATE_BROKER_REGISTRATION);
    }
    assert_int_equal(pass(w, 0), LARGE + 3); /* the last one ends the wait */
    assert_partition(w, NO_LEADER, "", "2,3,4");

    int64_t offset = w->image->offset;
    for (int32_t id = 2; id <= 4; id++) assert_int_equal(try_restart(w, id), 0);
    assert_int_equal(w->image->offset, offset + 3);
}

/* */
static void large_brokers_that_fall_silent_together_are_fenced_together(void **state) {
    struct world *w = *state;
    cut_three_large_brokers(w);
    assert_int_equal(pass(w, SESSION_MS + 1), 0);
    assert_int_equal(pass(w, DOUBT_MS), 0);
    assert_int_equal(pass(w, 0), LARGE + 3);
    assert_partition(w, NO_LEADER, "", "2,3,4");
}

/* */
static void a_restart_waits_for_others_at_most_two_seconds(void **state) {
    struct world *w = *state;
    cut_three_large_brokers(w);
    assert_int_equal(try_restart(w, 2), KERR_DUPLICATE_BROKER_REGISTRATION);
    assert_int_equal(pass(w, 1999), 0);
    assert_int_equal(pass(w, 1), LARGE + 1);
    assert_partition(w, 3, "3,4", "");
    assert_int_equal(try_restart(w, 2), 0);

    assert_int_equal(try_restart(w, 3), 0); /* two are no wave */
}

/* */
static void a_stall_does_not_count_against_brokers(void **state) {
    struct world *w = *state;
    add_broker(w, 2);
    w->x.mono_ms += 20000;
    controller_stalled(w->c, 19000, w->x.mono_ms);
    assert_int_equal(pass(w, 0), 0);
    assert_int_equal(pass(w, SESSION_MS - 1000), 0);

    assert_int_equal(pass(w, 1), 0);
    assert_int_equal(pass(w, DOUBT_MS), 1);
}

/* */
static void a_heartbeat_counts_before_its_turn(void **state) {
    struct world *w = *state;
    add_brokers(w, 2, 3);
    w->x.mono_ms += SESSION_MS;
    controller_heard(w->c, 2, broker(w, 2)->epoch, w->x.mono_ms);
    controller_heard(w->c, 3, broker(w, 3)->epoch - 1, w->x.mono_ms);

    for (int i = 0; i < 3; i++) pass(w, DOUBT_MS);
    assert_false(broker(w, 2)->fenced);
    assert_true(broker(w, 3)->fenced);
}

/* Broker 4 may have lost its disk, so it must not be the last replica in sync. */
static void a_shutdown_hands_nothing_to_a_broker_that_has_ended(void **state) {
    struct world *w = *state;
    add_brokers(w, 2, 5);
    TOPIC_ON(w, 5, 4);
    for (int32_t id = 2; id <= 4; id++) {
        lose(w, id, broker(w, id)->epoch);
        commit(w);
    }

    assert_false(beat(w, 5, WANTS_SHUTDOWN).should_shut_down);
    assert_partition(w, 5, "5,4", "");
    pass(w, 100);
    assert_partition(w, 5, "5", "");
    beat(w, 5, WANTS_SHUTDOWN);
    assert_true(broker(w, 5)->in_controlled_shutdown);
}

/* It takes several ticks, and a topic may be deleted in between. */
static void many_leaders_return_in_turns(void **state) {
    struct world *w = *state;
    struct uuid id = {{9}}, dirs[] = {dir_id(1), dir_id(2)};
    int32_t replicas[] = {1, 2};
    add_broker(w, 2);
    record_add_topic(&w->records, 0, &(struct topic_record){KSTR("many"), id});
    for (int32_t i = 0; i < 3500; i++) {
        struct partition_record p;
        partition_record_init(&p);
        p.topic_id = id;
        p.partition_id = i;
        p.replicas = p.isr = replicas;
        p.directories = dirs;
        p.replicas_n = p.isr_n = p.directories_n = p.leader = 2;
        record_add_partition(&w->records, 2, &p);
    }
    commit(w);

    struct controller_config config = world_config();
    config.balance_check_ms = 1000;
    controller_free(w->c);
    w->c = controller_new(&config);
    controller_claim(w->c, &w->x, w->image, false, NULL, &w->records);

    assert_int_equal(pass(w, 1000), 1000);
    assert_int_equal(pass(w, 10), 1000);
    record_add_remove_topic(&w->records, 0, &(struct remove_topic_record){id});
    commit(w);
    assert_int_equal(pass(w, 10), 0);
    assert_true(controller_due_ms(w->c) > w->x.mono_ms + 1000);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        STORY(who_has_caught_up_is_unfenced),
        STORY(an_incarnation_keeps_its_epoch),
        STORY(one_incarnation_at_a_time),
        STORY(old_epochs_are_refused),
        STORY(silence_ends_a_session),
        STORY(a_controller_that_was_stopped_hears_first),
        STORY(a_new_controller_gives_time),
        STORY(who_is_here_needs_no_heartbeats),
        STORY(who_stops_hands_over_first),
        STORY(a_stopped_broker_has_its_place),
        STORY(a_shutdown_survives_the_controller),
        STORY(after_a_crash_it_is_in_sync_with_nothing),
        STORY(who_was_unregistered_is_not_eligible),
        STORY(a_directory_belongs_to_one_broker),
        STORY(features_must_be_supported),
        STORY(a_lost_directory_loses_its_replicas),
        STORY(a_lost_directory_is_not_taken_back),
        STORY(a_fenced_broker_says_first_what_it_has_lost),
        STORY(a_replica_whose_directory_was_taken_out_is_not_eligible),
        STORY(cordoned_directories_are_told),
        STORY(an_idle_cluster_says_that_it_lives),
        STORY(brokers_that_end_together_are_fenced_together),
        STORY(a_failover_within_a_fencing_leaves_no_partition_without_a_leader),
        STORY(losses_are_not_gathered_forever),
        STORY(large_brokers_that_restart_together_are_fenced_together),
        STORY(large_brokers_that_fall_silent_together_are_fenced_together),
        STORY(a_restart_waits_for_others_at_most_two_seconds),
        STORY(a_stall_does_not_count_against_brokers),
        STORY(a_heartbeat_counts_before_its_turn),
        STORY(a_shutdown_hands_nothing_to_a_broker_that_has_ended),
        STORY(many_leaders_return_in_turns),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
