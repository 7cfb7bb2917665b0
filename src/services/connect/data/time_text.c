#include "services/connect/data/time_text.h"

#include <inttypes.h>

#include "base/time/calendar.h"

static void print_date(int64_t days, struct strbuf *out) {
    struct date date = calendar_date_of(days);

    if (date.year >= 0 && date.year <= 9999)
        strbuf_addf(out, "%04d-%02d-%02d", date.year, date.month, date.day);
    else
        strbuf_addf(out, "%+05d-%02d-%02d", date.year, date.month, date.day);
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
    int64_t per_day = per_second * CALENDAR_DAY_SECONDS;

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
        print_date(floor_div(value, per_day), out);
        strbuf_add(out, "T", 1);
        print_time(floor_mod(value, per_day), per_second, schema->scale, out);
        if (schema->logical == CONNECT_AS_TIMESTAMP) strbuf_add(out, "Z", 1);
        return true;
    default: return false;
    }
}
