#include "cli/time_options.h"

#include <stdio.h>

#include "base/io/clock.h"
#include "base/io/local_zone.h"
#include "base/time/date.h"
#include "base/time/duration.h"
#include "base/time/parse.h"

static int64_t refuse(struct cli *c, const char *option, const char *why, int64_t standard) {
    if (!c->failed) c->failed = cli_wrong_usage("--%s %s: %s", option, cli_get(c, option), why);
    return standard;
}

/* Seconds since 1970, 20260131 and a forgotten unit all lie in 1970; microseconds lie after the year 9999.
 * Tests give their records such times on purpose, so they are not refused. */
static void warn_of_other_unit(const char *option, const char *text) {
    int64_t ms;
    if (cli_parse_number(text, 1, INT64_MAX, &ms)) return;
    int year = calendar_date_of(ms / CALENDAR_DAY_MS).year;
    if (year > 1970 && year <= 9999) return;

    char date[DATE_TEXT];
    fprintf(stderr,
            "ottla: --%s %s means %s, because a number counts milliseconds since 1970; "
            "for another time write 2026-01-31T12:00:00Z, or an age such as 30d\n",
            option, text, date_utc(ms, date));
}

int64_t cli_time(struct cli *c, const char *option, int64_t standard) {
    const char *text = cli_get(c, option);
    if (!text) return standard;

    int64_t ms;
    const char *wrong = time_parse(text, clock_wall_ms(), local_zone_offset, &ms);
    if (wrong) return refuse(c, option, wrong, standard);

    char date[DATE_TEXT];
    if (time_occurs_twice(text, local_zone_offset))
        fprintf(stderr,
                "ottla: --%s %s occurs twice, because the clocks go back then; it is taken as %s. "
                "For the other one, add its offset, such as +01:00\n",
                option, text, date_utc(ms, date));
    warn_of_other_unit(option, text);
    return ms;
}

int64_t cli_time_from_1970(struct cli *c, const char *option, int64_t standard) {
    return cli_has(c, option) ? time_from_1970(cli_time(c, option, standard)) : standard;
}

int64_t cli_duration_ms(struct cli *c, const char *option, int64_t min_ms, int64_t max_ms, int64_t standard) {
    const char *text = cli_get(c, option);
    if (!text) return standard;

    int64_t ms;
    const char *wrong = duration_parse(kstr_of(text), &ms);
    if (wrong) return refuse(c, option, wrong, standard);
    if (ms >= min_ms && ms <= max_ms) return ms;

    char given[DURATION_EXACT_TEXT], least[DURATION_EXACT_TEXT], most[DURATION_EXACT_TEXT], why[128];
    snprintf(why, sizeof why, "that is %s; it must be from %s to %s", duration_exact(ms, given),
             duration_exact(min_ms, least), duration_exact(max_ms, most));
    return refuse(c, option, why, standard);
}
