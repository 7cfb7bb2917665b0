/* Times as people type and paste them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdlib.h>
#include <time.h>

#include "client/text/times.h"

static const int64_t noon = 1769860800000, hour = 3600000; /* 2026-01-31T12:00:00Z */

static int64_t parsed(const char *text) {
    int64_t ms = 0;
    if (times_parse(text, noon, &ms)) fail_msg("'%s' is refused", text);
    return ms;
}

static void zones_and_fractions(void **state) {
    static const char *const at_noon[] = {
        "2026-01-31T12:00:00Z",      " 2026-01-31t12:00z\r\n", "2026-01-31 12:00:00 UTC", "2026-01-31 13:00",
        "2026-01-31 14:00:00 +0200", "2026-01-31T11:00:00-01", "2026-1-31T17:30+05:30",   "1769860800000"};
    for (size_t i = 0; i < sizeof at_noon / sizeof *at_noon; i++) assert_int_equal(parsed(at_noon[i]), noon);

    assert_int_equal(parsed("2026-01-31 13:00:00,123"), noon + 123);
    assert_int_equal(parsed("2026-01-31"), noon - 13 * hour);
    assert_int_equal(parsed("2000-02-29Z"), 951782400000);
}

static void times_ago(void **state) {
    assert_int_equal(parsed("2h"), noon - 2 * hour);
    assert_int_equal(parsed("2h ago"), noon - 2 * hour);
    assert_int_equal(parsed("1h 60 minutes ago"), noon - 2 * hour);
    assert_int_equal(parsed("1w"), noon - 168 * hour);
}

static void nothing_is_bent_into_another_time(void **state) {
    static const char *const wrong[] = {"2026-02-29",
                                        "2100-02-29",
                                        "2026-04-31T00:00Z",
                                        "26-01-31",
                                        "2026-13-01",
                                        "",
                                        "5 ago",
                                        "3M",
                                        "2026-01-31T12:00:00.-1",
                                        "2026-01-31 ago",
                                        "2026-01-31 12:00 CET",
                                        "-1",
                                        "2026-01-31T12:00+01:00Z"};
    int64_t ms;
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        if (!times_parse(wrong[i], noon, &ms)) fail_msg("'%s' is taken", wrong[i]);
}

static void no_record_is_older_than_1970(void **state) {
    int64_t ms = -1;
    assert_int_equal(parsed("1970-01-01"), -hour);
    assert_int_equal(times_parse_since("1970-01-01", noon, &ms), 0);
    assert_int_equal(ms, 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(zones_and_fractions),
        cmocka_unit_test(times_ago),
        cmocka_unit_test(nothing_is_bent_into_another_time),
        cmocka_unit_test(no_record_is_older_than_1970),
    };
    setenv("TZ", "CET-1", 1);
    tzset();
    return cmocka_run_group_tests(tests, NULL, NULL);
}
