/* Which failures last, when they end, and which change is blamed. Times are made up, in seconds. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include <stdio.h>

#include "base/arena.h"
#include "kafka/wire/acl.h"
#include "node/server/observe/events/suspect_change.h"

#define SECONDS(n) ((int64_t)(n)*1000)

static struct symptoms *symptoms;
static struct arena arena;

static int begin(void **state) {
    symptoms = symptoms_create(1);
    arena_init(&arena, 64 << 20);
    return 0;
}

static int end(void **state) {
    symptoms_free(symptoms);
    arena_free(&arena);
    return 0;
}

static struct occurrence occurrence_at(enum symptom_kind kind, int second) {
    struct occurrence o = {kind, ACTIVITY_WRITE, event_new(EVENTS_REFUSAL, "MESSAGE_TOO_LARGE"),
                           SECONDS(second)};
    o.event.resource_type = ACL_TOPIC;
    o.event.resource = KSTR("orders");
    o.event.host = KSTR("10.0.0.7");
    return o;
}

static void refuse(int first, int last, int step) {
    for (int second = first; second <= last; second += step) {
        struct occurrence o = occurrence_at(SYMPTOM_REFUSED, second);
        symptoms_note(symptoms, &o);
    }
}

static const struct symptom *lasting_at(int second) {
    int32_t n;
    const struct symptom *all = symptoms_read(symptoms, SECONDS(second), &arena, &n);
    for (int32_t i = 0; i < n; i++)
        if (streak_lasts(&all[i].streak, SECONDS(second))) return &all[i];
    return NULL;
}

static void steady_refusals_last_and_end_soon(void **state) {
    refuse(0, 9, 1);
    assert_null(lasting_at(9));
    refuse(10, 11, 1);
    assert_non_null(lasting_at(11));

    refuse(12, 100, 1);
    assert_non_null(lasting_at(103));
    assert_null(lasting_at(105));

    refuse(110, 110, 1); /* a stray does not bring it back */
    assert_null(lasting_at(110));
}

static void two_bursts_do_not_last(void **state) {
    refuse(0, 3, 1);
    refuse(40, 43, 1);
    assert_null(lasting_at(43));
}

static void a_slow_client_is_seen_between_its_attempts(void **state) {
    refuse(0, 20, 10);
    assert_non_null(lasting_at(50));
    assert_null(lasting_at(56));
}

static void short_lived_clients_add_up(void **state) {
    char id[16];
    for (int second = 0; second <= 12; second++) {
        struct occurrence o = occurrence_at(SYMPTOM_REFUSED, second);
        o.event.client = (struct kstr){id, snprintf(id, sizeof id, "job-%d", second)};
        symptoms_note(symptoms, &o);
    }
    assert_string_equal(lasting_at(12)->clients[0].id, "job-12");
}

static void moving_leaders_do_not_last_but_one_wrong_leader_does(void **state) {
    for (int second = 0; second <= 90; second++) {
        struct occurrence o = occurrence_at(SYMPTOM_RETRIED, second);
        o.event.partition = second < 60 ? second : 60;
        symptoms_note(symptoms, &o);
        if (second < 60) assert_null(lasting_at(second));
    }
    assert_non_null(lasting_at(90));
}

static void a_throttle_lasts_only_while_its_client_waits(void **state) {
    struct occurrence o = occurrence_at(SYMPTOM_THROTTLED, 0);
    o.event.amount = SECONDS(300);
    uint64_t key = symptoms_note(symptoms, &o);
    assert_null(lasting_at(20));

    symptoms_prolong(symptoms, key, SECONDS(20));
    assert_non_null(lasting_at(20));
    assert_null(lasting_at(30));
}

static void a_throttle_lasts_between_the_connections_of_a_client_that_comes_back(void **state) {
    for (int second = 0; second <= 15; second += 15) {
        struct occurrence o = occurrence_at(SYMPTOM_THROTTLED, second);
        o.event.amount = SECONDS(300);
        symptoms_note(symptoms, &o);
    }
    assert_non_null(lasting_at(70));
    assert_null(lasting_at(80));
}

static void a_flood_of_strays_hides_nothing(void **state) {
    char name[16];
    refuse(0, 12, 1);
    for (int i = 0; i < 10 * SYMPTOMS_OF_ACTIVITY; i++) {
        struct occurrence o = occurrence_at(SYMPTOM_REFUSED, 13);
        o.event.resource = (struct kstr){name, snprintf(name, sizeof name, "t%d", i)};
        symptoms_note(symptoms, &o);
    }

    int32_t n;
    symptoms_read(symptoms, SECONDS(13), &arena, &n);
    assert_int_equal(n, SYMPTOMS_OF_ACTIVITY);
    assert_string_equal(lasting_at(13)->resource, "orders");
}

static void a_flood_that_lasts_leaves_room_for_another_client(void **state) {
    char name[16];
    for (int second = 0; second <= 60; second++) {
        if (second >= 40) refuse(second, second, 1);

        for (int i = 0; i < 2 * SYMPTOMS_OF_ACTIVITY; i++) {
            struct occurrence o = occurrence_at(SYMPTOM_REFUSED, second);
            o.event.host = KSTR("10.0.0.8");
            o.event.resource = (struct kstr){name, snprintf(name, sizeof name, "t%d", i)};
            symptoms_note(symptoms, &o);
        }
    }

    int32_t n;
    int64_t count = 0;
    const struct symptom *all = symptoms_read(symptoms, SECONDS(60), &arena, &n);
    for (int32_t i = 0; i < n; i++)
        if (!strcmp(all[i].resource, "orders")) count = all[i].count;
    assert_int_equal(count, 21);
}

static void clients_that_each_learn_of_a_new_leader_do_not_last(void **state) {
    char id[16];
    for (int second = 0; second <= 200; second++) {
        struct occurrence o = occurrence_at(SYMPTOM_RETRIED, second);
        o.event.cause = "NOT_LEADER_OR_FOLLOWER";
        o.event.client = (struct kstr){id, snprintf(id, sizeof id, "till-%d", second)};
        symptoms_note(symptoms, &o);
        assert_null(lasting_at(second));
    }
}

static void a_retriable_error_every_half_minute_lasts(void **state) {
    struct occurrence o;
    for (int second = 0; second <= 90; second += 30) {
        assert_null(lasting_at(second));
        o = occurrence_at(SYMPTOM_RETRIED, second);
        symptoms_note(symptoms, &o);
    }
    assert_non_null(lasting_at(119));
    assert_null(lasting_at(160));

    symptoms_end(symptoms, &o);
    assert_null(lasting_at(119));
}

static void waits_every_half_minute_last_only_if_they_are_long(void **state) {
    for (int second = 30; second <= 420; second += 30) {
        assert_null(lasting_at(second - 10));
        struct occurrence o = occurrence_at(SYMPTOM_SLOW, second);
        o.event.amount = SECONDS(second <= 300 ? 2 : 8);
        symptoms_note(symptoms, &o);
    }
    assert_non_null(lasting_at(440));
    assert_null(lasting_at(490));
}

static void an_application_that_retries_and_crashes_is_seen_while_it_is_down(void **state) {
    for (int start = 0; start <= 120; start += 40) refuse(start, start + 12, 1);
    assert_non_null(lasting_at(159));
}

static void the_change_that_fits_is_blamed(void **state) {
    const struct recent_change changes[] = {
        {CHANGE_TOPIC_SETTING, SECONDS(90), "orders", "max.message.bytes"},
        {CHANGE_TOPIC_SETTING, SECONDS(95), "orders", "retention.ms"},
        {CHANGE_TOPIC_SETTING, SECONDS(99), "other", "max.message.bytes"},
        {CHANGE_TOPIC_SETTING, SECONDS(120), "orders", "max.message.bytes"}, /* the repair */
    };
    bool explains;
    refuse(100, 120, 1);

    assert_ptr_equal(suspect_change(lasting_at(121), changes, 4, &explains), &changes[0]);
    assert_true(explains);
    assert_ptr_equal(suspect_change(lasting_at(121), changes + 1, 3, &explains), &changes[1]);
    assert_false(explains);
    assert_null(suspect_change(lasting_at(121), changes + 2, 2, &explains));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(steady_refusals_last_and_end_soon, begin, end),
        cmocka_unit_test_setup_teardown(two_bursts_do_not_last, begin, end),
        cmocka_unit_test_setup_teardown(a_slow_client_is_seen_between_its_attempts, begin, end),
        cmocka_unit_test_setup_teardown(short_lived_clients_add_up, begin, end),
        cmocka_unit_test_setup_teardown(moving_leaders_do_not_last_but_one_wrong_leader_does, begin, end),
        cmocka_unit_test_setup_teardown(a_throttle_lasts_only_while_its_client_waits, begin, end),
        cmocka_unit_test_setup_teardown(a_throttle_lasts_between_the_connections_of_a_client_that_comes_back,
                                        begin, end),
        cmocka_unit_test_setup_teardown(a_flood_of_strays_hides_nothing, begin, end),
        cmocka_unit_test_setup_teardown(a_flood_that_lasts_leaves_room_for_another_client, begin, end),
        cmocka_unit_test_setup_teardown(clients_that_each_learn_of_a_new_leader_do_not_last, begin, end),
        cmocka_unit_test_setup_teardown(a_retriable_error_every_half_minute_lasts, begin, end),
        cmocka_unit_test_setup_teardown(waits_every_half_minute_last_only_if_they_are_long, begin, end),
        cmocka_unit_test_setup_teardown(an_application_that_retries_and_crashes_is_seen_while_it_is_down,
                                        begin, end),
        cmocka_unit_test_setup_teardown(the_change_that_fits_is_blamed, begin, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
