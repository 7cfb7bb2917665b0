/* Which broker is avoided, and for how long: rules of src/node/replication.md. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include "api/report_delays.h"
#include "node/cluster/image/ranking.h"

#include "world.h"

enum { FIRST = 2, LAST = 7, SECOND_MS = 1000, FOUND_S = 14 };

/* What each broker reports of itself, every second. */
static struct {
    bool is_slow, is_busy, is_exempt, hands_over;
    int32_t usual_ms; /* of a write, while it is not slow */
} brokers[LAST + 1];

static void add_ranking_broker(struct world *w, int32_t id, const char *rack) {
    struct broker_registration_request r = registration(w, id, 1, -1);
    typeof(r.features) listed = arena_calloc(&w->arena, (size_t)r.features_n + 1, sizeof *listed);
    memcpy(listed, r.features, (size_t)r.features_n * sizeof *listed);
    listed[r.features_n++] = (typeof(*listed)){KSTR(RANKING_FEATURE), 0, 1};
    r.features = listed;
    r.rack = kstr_of(rack);
    assert_int_equal(try_register(w, &r), 0);
    beat(w, id, 0);
}

/* Two brokers in each of three racks, and a partition on 2, 4 and 6. Broker 1 does not report, and is
 * fenced. */
static struct world *with_brokers(void **state) {
    static const char *const racks[] = {[FIRST] = "a", "a", "b", "b", "c", "c"};
    struct world *w = *state;
    memset(brokers, 0, sizeof brokers);
    fence(w, 1);
    for (int32_t id = FIRST; id <= LAST; id++) add_ranking_broker(w, id, racks[id]);
    TOPIC_ON(w, 2, 4, 6);
    return w;
}

static void report(struct world *w, int32_t id) {
    struct report_delays_request_delay delay = {id, SLOW_WRITES,
                                                brokers[id].is_slow ? 200 : brokers[id].usual_ms, 0};
    struct report_delays_request q = {.broker_id = id,
                                      .broker_epoch = image_broker(w->image, id)->epoch,
                                      .is_exempt = brokers[id].is_exempt,
                                      .is_busy = brokers[id].is_busy,
                                      .delays = &delay,
                                      .delays_n = delay.delay_ms > 0};
    struct report_delays_response a;
    controller_report_delays(w->c, &w->x, &q, &a, &w->records);
    assert_int_equal(a.error_code, 0);
    brokers[id].hands_over = a.hands_over;
}

/* Returns how often the leader has changed. */
static int live(struct world *w, int seconds) {
    int32_t epoch = p0(w)->leader_epoch;
    while (seconds--) {
        for (int32_t id = 1; id <= LAST; id++) {
            if (image_broker(w->image, id)->fenced) continue;
            beat(w, id, 0);
            if (id >= FIRST) report(w, id);
        }
        for (int32_t records = pass(w, SECOND_MS); records > 0;) records = pass(w, 0);
    }
    return p0(w)->leader_epoch - epoch;
}

static enum slow_state state_of(struct world *w, int32_t id) { return image_slow_mark(w->image, id).state; }

static void a_slow_broker_is_warned_avoided_and_returns(void **state) {
    struct world *w = with_brokers(state);
    brokers[2].is_slow = true;
    while (!brokers[2].hands_over) assert_int_equal(live(w, 1), 0);
    assert_int_equal(live(w, FOUND_S), 1);
    assert_partition(w, 4, "2,4,6", "");
    assert_int_equal(image_slow_mark(w->image, 2).evidence.delay_ms, 200);

    assert_int_equal(live(w, 3600), 0);
    brokers[2].is_slow = false;
    assert_int_equal(live(w, 20), 0);
    assert_int_equal(state_of(w, 2), SLOW_RECOVERING);
    assert_int_equal(live(w, 15), 1);
    assert_true(p0(w)->leader == 2 && !image_has_slow_marks(w->image));
    assert_false(brokers[2].hands_over);
}

static void short_spells_move_nothing(void **state) {
    struct world *w = with_brokers(state);
    for (int i = 0; i < 100; i++) {
        brokers[2].is_slow = i % 2;
        assert_int_equal(live(w, 6), 0);
    }
}

static void a_few_bad_seconds_do_not_undo_a_recovery(void **state) {
    struct world *w = with_brokers(state);
    brokers[2].is_slow = true;
    assert_int_equal(live(w, FOUND_S), 1);

    for (int i = 0; i < 2; i++) {
        brokers[2].is_slow = false;
        live(w, 20);
        brokers[2].is_slow = true;
        live(w, 3);
    }
    assert_int_equal(state_of(w, 2), SLOW_NOT);
}

static void each_relapse_doubles_the_wait(void **state) {
    struct world *w = with_brokers(state);
    int changes = 0;
    for (int i = 0; i < 50; i++) {
        brokers[2].is_slow = true;
        changes += live(w, 20);
        brokers[2].is_slow = false;
        changes += live(w, 50);
        assert_int_not_equal(state_of(w, 2), SLOW_AVOIDED); /* it is in sync within a minute, every time */
    }
    assert_int_equal(changes, 3);
}

static void nobody_is_avoided_without_standing_out(void **state) {
    struct world *w = with_brokers(state);
    brokers[2].is_slow = brokers[4].is_slow = true;
    assert_int_equal(live(w, 120), 0);

    brokers[4].is_slow = false;
    brokers[2].is_busy = true;
    assert_int_equal(live(w, 120), 0);

    brokers[2].is_busy = false;
    beat(w, 1, 0); /* it might be slow too, and would not say so */
    assert_int_equal(live(w, 120), 0);
    fence(w, 1);
    assert_int_equal(live(w, FOUND_S), 1);
}

static void a_delay_that_all_have_is_usual(void **state) {
    struct world *w = with_brokers(state);
    for (int32_t id = FIRST; id <= LAST; id++) brokers[id].usual_ms = id == 2 ? 40 : 15;
    assert_int_equal(live(w, 600), 0);

    brokers[2].is_slow = true;
    assert_int_equal(live(w, FOUND_S), 1);
    brokers[2].is_slow = false;
    assert_int_equal(live(w, 35), 1);
}

static void restless_peers_shield_nobody(void **state) {
    struct world *w = with_brokers(state);
    brokers[2].is_slow = true;
    for (int second = 0; second < FOUND_S; second++) {
        brokers[4].usual_ms = second % 2 ? 20 : 0;
        brokers[6].usual_ms = second % 2 ? 0 : 20;
        live(w, 1);
    }
    assert_int_equal(state_of(w, 2), SLOW_AVOIDED);
}

static void one_rack_at_a_time(void **state) {
    struct world *w = with_brokers(state);
    brokers[2].is_slow = brokers[3].is_slow = true;
    live(w, FOUND_S);
    brokers[4].is_slow = true;
    live(w, 120);
    assert_true(state_of(w, 2) == SLOW_AVOIDED && state_of(w, 3) == SLOW_AVOIDED &&
                state_of(w, 4) == SLOW_NOT);

    brokers[2].is_slow = brokers[3].is_slow = false;
    live(w, 25);
    assert_true(state_of(w, 2) == SLOW_NOT && state_of(w, 3) == SLOW_NOT && state_of(w, 4) == SLOW_AVOIDED);
}

static void it_leads_as_a_last_resort(void **state) {
    struct world *w = with_brokers(state);
    brokers[2].is_slow = true;
    live(w, FOUND_S);
    fence(w, 4);
    fence(w, 6);
    assert_int_equal(p0(w)->leader, 2);
}

static void a_mark_outlasts_its_controller_but_not_its_broker(void **state) {
    struct world *w = with_brokers(state);
    brokers[2].is_slow = true;
    live(w, FOUND_S);
    controller_claim(w->c, &w->x, w->image, false, NULL, &w->records);
    assert_int_equal(live(w, 120), 0);

    fence(w, 2);
    live(w, 2);
    assert_false(image_has_slow_marks(w->image));
}

static void the_setting_ends_it_at_once(void **state) {
    struct world *w = with_brokers(state);
    brokers[2].is_slow = true;
    live(w, FOUND_S);
    brokers[2].is_exempt = true;
    assert_int_equal(live(w, 2), 1);
    assert_int_equal(live(w, 120), 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        STORY(a_slow_broker_is_warned_avoided_and_returns),
        STORY(short_spells_move_nothing),
        STORY(a_few_bad_seconds_do_not_undo_a_recovery),
        STORY(each_relapse_doubles_the_wait),
        STORY(nobody_is_avoided_without_standing_out),
        STORY(a_delay_that_all_have_is_usual),
        STORY(restless_peers_shield_nobody),
        STORY(one_rack_at_a_time),
        STORY(it_leads_as_a_last_resort),
        STORY(a_mark_outlasts_its_controller_but_not_its_broker),
        STORY(the_setting_ends_it_at_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
