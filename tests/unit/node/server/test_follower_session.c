/* Fetch sessions of followers (KIP-227): which partitions are checked, and to which session a request
 * belongs. Broker 2 follows a partition of node 1. */
#include "../replica/world.h"

#include "api/fetch.h"
#include "node/server/node.h"
#include "node/server/partitions/fetch/follower_session.h"
#include "node/server/partitions/partitions.h"

enum { BROKER = 2, BROKER_EPOCH = 5, PARTITIONS_MAX = 10, VERY_MANY = 200000 };

struct fixture {
    struct world *w;
    struct partitions partitions;
    struct node node; /* only the parts that sessions use */
    struct follower_sessions *sessions;
    struct follower_session *held; /* as by a connection */
    int64_t broker_epoch;
    int16_t error; /* the last request's error */
    bool full;
};

static int begin(void **state) {
    struct fixture *f = xcalloc(1, sizeof *f);
    setup((void **)&f->w);
    create_partition(f->w, 2);
    mutex_init(&f->node.image_lock);
    f->partitions.replicas = f->w->peers[0].rs;
    f->node.partitions = &f->partitions;
    f->sessions = follower_sessions_create(&f->node, PARTITIONS_MAX, 7);
    f->broker_epoch = BROKER_EPOCH;
    *state = f;
    return 0;
}

static int end(void **state) {
    struct fixture *f = *state;
    follower_session_unref(f->held);
    follower_sessions_destroy(f->sessions);
    mutex_destroy(&f->node.image_lock);
    teardown((void **)&f->w);
    free(f);
    return 0;
}

/* Sends a request with this session and epoch. It contains n partitions of the topic, and removes `forgets`
 * from the session. */
static struct follower_session *ask(struct fixture *f, int32_t id, int32_t epoch, int32_t n,
                                    int32_t forgets) {
    static struct fetch_request_fetch_partition partitions[VERY_MANY];
    static int32_t less[VERY_MANY];
    struct fetch_request_fetch_topic topic;
    struct fetch_request_forgotten_topic forgotten = {
        .topic_id = topic_id, .partitions = less, .partitions_n = forgets};
    struct fetch_request in;
    fetch_request_init(&in);
    fetch_request_fetch_topic_init(&topic);
    for (int32_t i = 0; i < n; i++) {
        fetch_request_fetch_partition_init(&partitions[i]);
        partitions[i].partition = i;
    }
    for (int32_t i = 0; i < forgets; i++) less[i] = forgets - 1 - i;
    topic.topic_id = topic_id;
    topic.partitions = partitions;
    topic.partitions_n = n;
    in.session_id = id;
    in.session_epoch = epoch;
    in.replica_state.replica_epoch = f->broker_epoch;
    in.topics = &topic;
    in.topics_n = n > 0;
    in.forgotten_topics_data = &forgotten;
    in.forgotten_topics_data_n = 1;
    return follower_session_begin(f->sessions, &f->held, &in, BROKER, f->broker_epoch, f->w->now_ms, &f->full,
                                  &f->error);
}

/* Answers; returns how many partitions were checked. */
static int32_t answer(struct follower_session *s) {
    int32_t n = 0;
    follower_session_gather(s);
    for (struct followed *x = s->active; x; x = x->next_active) {
        x->found.error = KERR_NONE;
        x->found.high_watermark = x->found.log_start = 0;
        n++;
    }
    follower_session_settle(s, true);
    follower_session_end(s);
    return n;
}

/* Sends and answers the first request; returns the session's id. */
static int32_t make(struct fixture *f, int32_t n) {
    struct follower_session *s = ask(f, 0, 0, n, 0);
    assert_non_null(s);
    assert_true(f->full);
    int32_t id = s->id;
    assert_int_equal(answer(s), n);
    return id;
}

static void only_where_something_happened_is_looked_at(void **state) {
    struct fixture *f = *state;
    int32_t id = make(f, 1);
    assert_int_not_equal(id, 0);
    assert_int_equal(answer(ask(f, id, 1, 0, 0)), 0);
    assert_false(f->full);
    append_some(f->w, 1, 1);
    assert_int_equal(answer(ask(f, id, 2, 0, 0)), 1);
    assert_int_equal(answer(ask(f, id, 3, 0, 0)), 0);
    assert_int_equal(answer(ask(f, id, 4, 1, 0)), 1); /* the request names it, so its offset has changed */
}

static void a_log_start_that_was_not_taken_is_told_again(void **state) {
    struct fixture *f = *state;
    int32_t id = make(f, 1);

    /* The requests name a lower start than the answers. */
    for (int32_t epoch = 1; epoch <= 2; epoch++) {
        struct follower_session *s = ask(f, id, epoch, 1, 0);
        follower_session_gather(s);
        s->active->found.log_start = 5;
        assert_int_not_equal(s->active->said_start, 5);
        follower_session_settle(s, true);
        follower_session_end(s);
    }
}

static void a_session_has_one_request_at_a_time(void **state) {
    struct fixture *f = *state;
    int32_t id = make(f, 1);
    assert_null(ask(f, id, 2, 0, 0));
    assert_int_equal(f->error, KERR_INVALID_FETCH_SESSION_EPOCH);
    assert_null(ask(f, id ^ 1, 1, 0, 0));
    assert_int_equal(f->error, KERR_FETCH_SESSION_ID_NOT_FOUND);
    struct follower_session *s = ask(f, id, 1, 0, 0);
    assert_null(ask(f, id, 2, 0, 0));
    assert_int_equal(f->error, KERR_INVALID_FETCH_SESSION_EPOCH);
    answer(s);
    answer(ask(f, id, 2, 0, 0));
}

/* also if a running broker has registered again. */
static void another_life_of_the_broker_begins_anew(void **state) {
    struct fixture *f = *state;
    int32_t before = make(f, 1);
    f->broker_epoch++;
    assert_null(ask(f, before, 1, 0, 0));
    assert_int_equal(f->error, KERR_FETCH_SESSION_ID_NOT_FOUND);
    int32_t id = make(f, 1);
    assert_int_equal(follower_sessions_view(f->sessions).sessions, 1);
    answer(ask(f, id, 1, 0, 0));
}

static void a_session_without_partitions_ends(void **state) {
    struct fixture *f = *state;
    int32_t id = make(f, 1);
    assert_int_equal(answer(ask(f, id, 1, 0, 1)), 0);
    assert_null(ask(f, id, 2, 0, 0));
    assert_int_equal(f->error, KERR_FETCH_SESSION_ID_NOT_FOUND);
    assert_int_equal(follower_sessions_view(f->sessions).partitions, 0);
}

static void without_room_each_request_names_all(void **state) {
    struct fixture *f = *state;
    assert_int_equal(make(f, PARTITIONS_MAX + 1), 0);
    assert_int_equal(follower_sessions_view(f->sessions).sessions, 0);
    assert_int_not_equal(make(f, PARTITIONS_MAX), 0);
}

/* Partitions can be removed one by one or with their session. That must take linear time; quadratic time
 * would be minutes. */
static void very_many_partitions_are_let_go(void **state) {
    struct fixture *f = *state;
    struct follower_session *s = ask(f, 0, 0, VERY_MANY, VERY_MANY - 1);
    assert_int_equal(s->n, 1);
    assert_int_equal(answer(s), 1);
    s = ask(f, 0, 0, VERY_MANY, 0);
    assert_int_equal(s->n, VERY_MANY);
    follower_session_settle(s, false); /* the follower disconnected while its fetch was waiting */
    follower_session_end(s);
    assert_int_equal(follower_sessions_view(f->sessions).sessions, 1);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, begin, end)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(only_where_something_happened_is_looked_at),
        TEST(a_session_has_one_request_at_a_time),
        TEST(a_log_start_that_was_not_taken_is_told_again),
        TEST(another_life_of_the_broker_begins_anew),
        TEST(a_session_without_partitions_ends),
        TEST(without_room_each_request_names_all),
        TEST(very_many_partitions_are_let_go),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
