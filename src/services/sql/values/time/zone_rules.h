/* When a zone has which offset: the transitions of a TZif file (RFC 8536), and a POSIX rule such as
 * "CET-1CEST,M3.5.0,M10.5.0/3" for all time after them. Pure.
 *
 * Times are seconds since 1970 in UTC, and offsets are seconds east of it. */
#ifndef OTTLA_SERVICES_SQL_VALUES_TIME_ZONE_RULES_H
#define OTTLA_SERVICES_SQL_VALUES_TIME_ZONE_RULES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct sql_offset {
    int32_t seconds; /* less than a week */
    bool is_dst;
    char abbreviation[32];
};

/* When in each year daylight saving time begins, or ends. */
struct sql_yearly_change {
    /* 'M': the weekday `day` in a week of a month; 'J': a day from 1, without leap days; 0: a day from 0 */
    char form;
    int month, week, day;
    int32_t seconds; /* on the clock before the change */
};

struct sql_zone_rules {
    int transitions_n;
    int64_t *times;   /* ascending */
    uint8_t *indexes; /* which offset begins at each */
    struct sql_offset *offsets;

    struct sql_offset standard, daylight; /* after the last transition */
    bool has_daylight;
    struct sql_yearly_change begin, end;
};

/* The time in which one offset holds. */
struct sql_period {
    const struct sql_offset *offset;
    int64_t end; /* the first second after it; INT64_MAX: none */
};

/* 0, OE_MALFORMED or OE_NOMEM. Files with leap seconds count as malformed. */
int sql_zone_rules_read(const uint8_t *bytes, size_t n, struct sql_zone_rules *rules);
/* false: it is no POSIX rule. Allocates nothing. */
bool sql_zone_rules_parse(const char *text, struct sql_zone_rules *rules);
void sql_zone_rules_free(struct sql_zone_rules *rules);

struct sql_period sql_zone_rules_period(const struct sql_zone_rules *rules, int64_t time);
/* What an abbreviation, in any case, last meant at that time, or else first meant. NULL: it was never
 * used. */
const struct sql_offset *sql_zone_rules_meaning(const struct sql_zone_rules *rules, const char *abbreviation,
                                                int64_t time);

#endif
