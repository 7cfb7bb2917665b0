/* The calendar against the C library's, and what the table of tests/cli/typed_times.py cannot reach. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdlib.h>
#include <time.h>

#include "base/io/local_zone.h"
#include "base/time/calendar.h"
#include "base/time/date.h"
#include "base/time/duration.h"
#include "base/time/parse.h"

static void check_day(int64_t days) {
    struct tm tm;
    assert_non_null(gmtime_r(&(time_t){days * CALENDAR_DAY_SECONDS}, &tm));
    struct date date = calendar_date_of(days), wanted = {tm.tm_year + 1900, tm.tm_mon + 1, tm.tm_mday};

    assert_memory_equal(&date, &wanted, sizeof date);
    assert_int_equal(calendar_days_of(date), days);
    assert_int_equal(calendar_weekday(days), tm.tm_wday);
    assert_int_equal(calendar_day_of_year(date), tm.tm_yday + 1);
    assert_true(calendar_has(date));

    date.day++;
    assert_int_equal(calendar_has(date), calendar_date_of(days + 1).day != 1);
}

static void the_calendar_agrees_with_libc(void **state) {
    for (int64_t days = -30000; days < 120000; days++) check_day(days); /* a whole cycle of 400 years */
    for (int64_t days = INT64_MIN / CALENDAR_DAY_MS; days < INT64_MAX / CALENDAR_DAY_MS; days += 99999989)
        check_day(days);
}

static void times_are_printed_in_utc(void **state) {
    char text[DATE_TEXT];
    assert_string_equal(date_utc(1769860800123, text), "2026-01-31T12:00:00.123Z");
    assert_string_equal(date_utc(-1, text), "1969-12-31T23:59:59.999Z");
    assert_string_equal(date_utc(INT64_MAX, text), "292278994-08-17T07:12:55.807Z");
    assert_string_equal(date_utc(INT64_MIN, text), "-292275055-05-16T16:47:04.192Z");
}

static void check_local(const char *zone, const char *text, const char *utc) {
    char printed[DATE_TEXT];
    int64_t ms;
    setenv("TZ", zone, 1);
    tzset();

    assert_null(time_parse(text, 0, local_zone_offset, &ms));
    assert_string_equal(date_utc(ms, printed), utc);
}

static void a_date_is_its_first_moment(void **state) {
    /* Havana skips midnight in March, and has it twice in November. */
    static const char havana[] = "CST5CDT,M3.2.0/0,M11.1.0/1";
    check_local(havana, "2024-03-10", "2024-03-10T05:00:00.000Z");
    check_local(havana, "2024-11-03", "2024-11-03T04:00:00.000Z");
    check_local("CET-1", "1970-01-01", "1969-12-31T23:00:00.000Z");
}

static void a_repeated_time_is_the_one_that_mktime_takes(void **state) {
    check_local("CET-1CEST,M3.5.0,M10.5.0/3", "2024-10-27 02:30", "2024-10-27T01:30:00.000Z");
    check_local("EST5EDT,M3.2.0,M11.1.0", "2024-11-03 01:30", "2024-11-03T05:30:00.000Z");
}

static void a_refusal_changes_nothing(void **state) {
    static const char *const wrong[] = {"",    " ", "ago", "5 ago", "-1", "2024-01-31T12:00", "2024-02-30Z",
                                        "1h x"};
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        int64_t ms = 7;
        assert_non_null(time_parse(wrong[i], 0, NULL, &ms));
        assert_int_equal(ms, 7);
    }
}

static void durations_are_exact(void **state) {
    static const int64_t all[] = {0, 1, 90000, 5400000, 1209600000, INT64_MAX};
    for (size_t i = 0; i < sizeof all / sizeof *all; i++) {
        char text[DURATION_EXACT_TEXT];
        int64_t ms;
        assert_null(duration_parse(kstr_of(duration_exact(all[i], text)), &ms));
        assert_int_equal(ms, all[i]);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_calendar_agrees_with_libc),
        cmocka_unit_test(times_are_printed_in_utc),
        cmocka_unit_test(a_date_is_its_first_moment),
        cmocka_unit_test(a_refusal_changes_nothing),
        cmocka_unit_test(durations_are_exact),
        cmocka_unit_test(a_repeated_time_is_the_one_that_mktime_takes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
