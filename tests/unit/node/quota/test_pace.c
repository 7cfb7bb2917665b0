/* A rate shared by many. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include "node/quota/pace.h"

enum { NOW = 100000 };

static void a_second_may_come_at_once(void **state) {
    struct pace p = {0};
    int64_t now = NOW;
    pace_set(&p, 1000);
    assert_int_equal(pace_wait_ms(&p, now), 0);
    pace_take(&p, 1000, now);
    assert_int_equal(pace_wait_ms(&p, now), 0);
    pace_take(&p, 500, now);
    assert_int_equal(pace_wait_ms(&p, now), 500);
    assert_int_equal(pace_wait_ms(&p, now + 499), 1);
    assert_int_equal(pace_wait_ms(&p, now + 500), 0);
    now += 60000; /* unused time is not saved up */
    pace_take(&p, 2000, now);
    assert_int_equal(pace_wait_ms(&p, now), 1000);
    pace_set(&p, INT64_MAX);
    assert_int_equal(pace_wait_ms(&p, now), 0);
}

static void another_rate_counts_at_once(void **state) {
    struct pace p = {0};
    pace_set(&p, 10);
    pace_take(&p, 1 << 20, NOW); /* more than a day */
    pace_set(&p, 10);
    assert_true(pace_wait_ms(&p, NOW + 3600000) > 0);
    pace_set(&p, 10 << 20);
    assert_int_equal(pace_wait_ms(&p, NOW + 3600000), 0);
}

static void who_need_not_wait_keeps_others_for_seconds(void **state) {
    struct pace p = {0};
    pace_set(&p, 1000);
    for (int i = 0; i < 100; i++) pace_take_freely(&p, 1 << 20, NOW + i);
    assert_true(pace_wait_ms(&p, NOW + 100) > 0);
    assert_int_equal(pace_wait_ms(&p, NOW + 100 + 10000), 0);
    pace_take(&p, 60000, NOW);
    pace_take_freely(&p, 1000, NOW); /* nor does it shorten the wait */
    assert_true(pace_wait_ms(&p, NOW + 30000) > 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_second_may_come_at_once),
        cmocka_unit_test(another_rate_counts_at_once),
        cmocka_unit_test(who_need_not_wait_keeps_others_for_seconds),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
