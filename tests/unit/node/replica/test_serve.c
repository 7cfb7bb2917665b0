/* Other services of a leader: consumers in other racks (KIP-392), throttled followers (KIP-73), producers
 * whose time is over. Node 1 leads, 2 and 3 follow. */
#include "world.h"

static const int32_t all[] = {1, 2, 3};

static void begin(struct world *w) {
    create_partition(w, 3);
    follow_leader(w, 2);
    follow_leader(w, 3);
}

/* ---- the closest replica ---- */

static bool is_near(void *near, int32_t broker) { return ((const bool *)near)[broker]; }

static void consumers_read_in_their_rack(void **state) { /* */
    struct world *w = *state;
    bool leader[] = {[1] = true, [2] = true, [3] = false}, second[] = {[2] = true, [3] = false},
         both[] = {[2] = true, [3] = true}, nobody[] = {[3] = false};
    begin(w);
    append_some(w, 1, 3);
    catch_up(w);
    const struct replica *p = replica_at(w, 1);
    assert_int_equal(leading_closest(p, 0, is_near, leader), -1);
    assert_int_equal(leading_closest(p, 0, is_near, nobody), -1);
    assert_int_equal(leading_closest(p, 0, is_near, second), 2);
    assert_int_equal(leading_closest(p, 0, is_near, both),
                     3); /* both are equally far, so everybody gets the same one */
    assert_int_equal(leading_closest(p, 4, is_near, both), -1);
    append_some(w, 1, 1);
    fetch_by(w, 2, NULL);
    fetch_by(w, 2, NULL);
    assert_int_equal(leading_closest(p, 0, is_near, both), 2); /* the one with the longer log */
    assert_int_equal(leading_closest(p, 4, is_near, both), 2);
    change_partition(w, -2, (const int32_t[]){1, 3}, 2);
    assert_int_equal(leading_closest(p, 0, is_near, second), -1); /* not in sync */
}

/* ---- throttled replicas ---- */

static void who_is_not_in_sync_is_held_back(void **state) {
    struct world *w = *state;
    struct serve_answer a;
    begin(w);
    change_partition(w, -2, all, 2);
    append_some(w, 1, 2);
    atomic_store(&replica_at(w, 1)->throttled, THROTTLED_AS_LEADER);
    replicas_throttle(w->peers[0].rs, 1, INT64_MAX);
    assert_true(fetch_by(w, 3, &a));
    assert_true(a.slice.len > 0); /* the rate had room */
    append_some(w, 1, 1);
    assert_true(fetch_by(w, 3, &a));
    assert_true(a.more && !a.error);
    assert_int_equal(a.slice.len, 0);
    assert_true(fetch_by(w, 2, &a));
    assert_true(a.slice.len > 0); /* otherwise it would leave the ISR */
    w->now_ms += 3600000;
    assert_true(fetch_by(w, 3, &a));
    assert_true(a.slice.len > 0);
}

static void a_throttled_follower_asks_later(void **state) {
    struct world *w = *state;
    struct fetch_response_partition_data r;
    begin(w);
    struct peer *p = &w->peers[2];
    fetch_response_partition_data_init(&r);
    r.high_watermark = 10; /* it is behind */
    r.log_start_offset = 0;
    replicas_throttle(p->rs, INT64_MAX, 1);
    pace_take(&p->rs->fetched, 1000, loop_now(w->control));
    follow_take(p->follow, &r);
    assert_int_equal(p->follow->state, FOLLOW_FETCHES); /* others use up the rate, and it is not throttled */
    atomic_store(&p->follow->replica->throttled, THROTTLED_AS_FOLLOWER);
    follow_take(p->follow, &r);
    assert_int_equal(p->follow->state, FOLLOW_WAITS);
    follow_timer(&p->follow->timer); /* it checks now and then whether the rate has changed */
    assert_int_equal(p->follow->state, FOLLOW_WAITS);
    replicas_throttle(p->rs, INT64_MAX, 1 << 20);
    follow_timer(&p->follow->timer);
    assert_int_equal(p->follow->state, FOLLOW_FETCHES);
}

/* ---- acks=all ---- */

struct wait {
    struct commit_waiter w;
    int told;
};

static void on_committed(struct commit_waiter *c, int err) { ((struct wait *)c)->told++; }

static void begin_wait(struct world *w, struct wait *to) {
    struct replica *p = replica_at(w, 1);
    *to = (struct wait){.w.committed = on_committed};
    assert_int_equal(append_to(w, 1, &to->w.offset), KERR_NONE);
    log_lock(p->log);
    replica_await(p, &to->w);
    log_unlock(p->log);
}

/* The time limit may be reached just when the last follower acknowledges. Only one of them may answer. */
static void whose_time_is_over_is_told_nothing(void **state) {
    struct world *w = *state;
    struct wait late, in_time;
    begin(w);
    struct replica *p = replica_at(w, 1);
    begin_wait(w, &late);
    begin_wait(w, &in_time);
    log_lock(p->log);
    assert_true(replica_forget(p, &late.w));
    log_unlock(p->log);
    catch_up(w);
    assert_int_equal(late.told, 0);
    assert_int_equal(in_time.told, 1);
    log_lock(p->log);
    assert_false(replica_forget(p, &in_time.w));
    assert_false(replica_forget(p, &late.w));
    log_unlock(p->log);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(consumers_read_in_their_rack),
        TEST(who_is_not_in_sync_is_held_back),
        TEST(a_throttled_follower_asks_later),
        TEST(whose_time_is_over_is_told_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
