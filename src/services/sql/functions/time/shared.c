#include "services/sql/functions/time/shared.h"

#include <stdlib.h>

int sql_date_to_timestamp(int64_t days, struct sql_zone_spec zone, int64_t *us, struct sql_error *error) {
    if (!sql_date_is_finite(days)) {
        *us = days > 0 ? SQL_TIMESTAMP_INFINITY : -SQL_TIMESTAMP_INFINITY;
        return 0;
    }
    return sql_timestamp_of(zone, days, 0, us) ? 0
                                               : sql_fail(error, "22008", "date out of range for timestamp");
}

/* A day that the new month does not have becomes its last. */
static int64_t add_months(int64_t days, int32_t months) {
    struct date date = calendar_date_of(days);
    int64_t total = date.year * INT64_C(12) + date.month - 1 + months;

    date.year = (int)floor_div(total, 12);
    date.month = (int)floor_mod(total, 12) + 1;
    if (date.day > calendar_month_length(date.year, date.month))
        date.day = calendar_month_length(date.year, date.month);
    return calendar_days_of(date);
}

static bool move_in_calendar(int64_t *us, int32_t months, int32_t days, struct sql_zone_spec zone) {
    int64_t local = sql_to_local(zone, *us);
    int64_t day = floor_div(local, SQL_DAY_US);

    if (months) day = add_months(day, months);
    return sql_timestamp_of(zone, day + days, floor_mod(local, SQL_DAY_US), us);
}

int sql_timestamp_add(int64_t *us, struct sql_interval interval, struct sql_zone_spec zone,
                      struct sql_error *error) {
    if (!sql_timestamp_is_finite(*us)) return 0;

    /* Two steps, since the first may end in a gap, and so move the clock. */
    bool fits = sql_timestamp_in_range(*us);
    if (fits && interval.months) fits = move_in_calendar(us, interval.months, 0, zone);
    if (fits && interval.days) fits = move_in_calendar(us, 0, interval.days, zone);
    if (fits) fits = !__builtin_add_overflow(*us, interval.us, us) && sql_timestamp_in_range(*us);
    return fits ? 0 : sql_fail_time_range(error, "timestamp");
}

/* ---- units ---- */

struct kept_unit {
    char name[16];
    int32_t length;
    enum sql_unit unit;
};

enum sql_unit sql_unit_of_call(struct sql_call *call, struct kstr name) {
    struct kept_unit *kept = call->kept;
    if (kept && kstr_equal(name, (struct kstr){kept->name, kept->length})) return kept->unit;

    enum sql_unit unit = sql_unit_find(name);
    if (unit == SQL_UNIT_NONE || name.len > (int32_t)sizeof kept->name) return unit;
    if (!kept && !(kept = malloc(sizeof *kept))) return unit;

    *kept = (struct kept_unit){.length = name.len, .unit = unit};
    memcpy(kept->name, name.s, (size_t)name.len);
    call->kept = kept;
    call->free_kept = free;
    return unit;
}

int sql_fail_unit(struct sql_call *call, struct kstr name, bool is_known, uint32_t type) {
    return sql_fail(call->error, is_known ? "0A000" : "22023", "unit \"%.*s\" not %s for type %s", name.len,
                    name.s, is_known ? "supported" : "recognized", sql_type_label(type));
}
