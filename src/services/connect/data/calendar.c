/* The arithmetic counts years from March, so that a leap day is the last of its year. */
#include "services/connect/data/calendar.h"

#include <inttypes.h>

enum { DAYS_IN_400_YEARS = 146097, DAYS_BEFORE_1970 = 719468 /* from 0000-03-01 */, DAY_SECONDS = 86400 };

static int64_t days_before_year(int64_t year_of_cycle) {
    return year_of_cycle * 365 + year_of_cycle / 4 - year_of_cycle / 100 + year_of_cycle / 400;
}

/* Five months from March have 153 days, and then the pattern repeats. */
static int days_before_month(int from_march) { return (153 * from_march + 2) / 5; }

struct connect_date connect_date_of(int64_t days) {
    int64_t cycle = connect_floor_divide(days + DAYS_BEFORE_1970, DAYS_IN_400_YEARS);
    int64_t day_of_cycle = connect_floor_rest(days + DAYS_BEFORE_1970, DAYS_IN_400_YEARS);

    int64_t year = day_of_cycle / 365;
    if (days_before_year(year) > day_of_cycle) year--;

    int day_of_year = (int)(day_of_cycle - days_before_year(year)), from_march = (5 * day_of_year + 2) / 153;
    return (struct connect_date){cycle * 400 + year + (from_march >= 10), (from_march + 2) % 12 + 1,
                                 day_of_year - days_before_month(from_march) + 1};
}

int64_t connect_date_days(struct connect_date date) {
    int64_t year = date.year - (date.month <= 2);

    return connect_floor_divide(year, 400) * DAYS_IN_400_YEARS +
           days_before_year(connect_floor_rest(year, 400)) + days_before_month((date.month + 9) % 12) +
           date.day - 1 - DAYS_BEFORE_1970;
}

static void print_date(int64_t days, struct strbuf *out) {
    struct connect_date date = connect_date_of(days);

    if (date.year >= 0 && date.year <= 9999)
        strbuf_addf(out, "%04" PRId64 "-%02d-%02d", date.year, date.month, date.day);
    else
        strbuf_addf(out, "%+05" PRId64 "-%02d-%02d", date.year, date.month, date.day);
}

static void print_time(int64_t ticks, int64_t per_second, int digits, struct strbuf *out) {
    int seconds = (int)(ticks / per_second);

    strbuf_addf(out, "%02d:%02d:%02d.%0*" PRId64, seconds / 3600, seconds / 60 % 60, seconds % 60, digits,
                ticks % per_second);
}

bool connect_time_print(const struct connect_schema *schema, int64_t value, struct strbuf *out) {
    if (!schema || !connect_type_is_integer(schema->type)) return false;

    int64_t per_second = 1;
    for (int i = 0; i < schema->scale; i++) per_second *= 10;
    int64_t per_day = per_second * DAY_SECONDS;

    switch (schema->logical) {
    case CONNECT_AS_DATE:
    case CONNECT_AS_DEBEZIUM_DATE: print_date(value, out); return true;
    case CONNECT_AS_TIME:
    case CONNECT_AS_DEBEZIUM_TIME:
        if (value < 0 || value > per_day) return false;
        print_time(value, per_second, schema->scale, out);
        return true;
    case CONNECT_AS_TIMESTAMP:
    case CONNECT_AS_DEBEZIUM_TIMESTAMP:
        print_date(connect_floor_divide(value, per_day), out);
        strbuf_add(out, "T", 1);
        print_time(connect_floor_rest(value, per_day), per_second, schema->scale, out);
        if (schema->logical == CONNECT_AS_TIMESTAMP) strbuf_add(out, "Z", 1);
        return true;
    default: return false;
    }
}
