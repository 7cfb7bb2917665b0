#include "services/connect/data/time_text.h"

#include <inttypes.h>

#include "base/assert.h"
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

static void print_extra_nanos(int32_t nanos, struct strbuf *out) {
    if (nanos % 1000)
        strbuf_addf(out, "%06d", nanos);
    else if (nanos)
        strbuf_addf(out, "%03d", nanos / 1000);
}

bool connect_time_print_exact(const struct connect_data *data, struct strbuf *out) {
    const struct connect_schema *schema = data->schema;
    int64_t value = data->value.integer;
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
        print_extra_nanos(data->value.extra_nanos, out);
        return true;
    case CONNECT_AS_TIMESTAMP:
    case CONNECT_AS_DEBEZIUM_TIMESTAMP:
        print_date(floor_div(value, per_day), out);
        strbuf_add(out, "T", 1);
        print_time(floor_mod(value, per_day), per_second, schema->scale, out);
        print_extra_nanos(data->value.extra_nanos, out);
        if (schema->logical == CONNECT_AS_TIMESTAMP) strbuf_add(out, "Z", 1);
        return true;
    default: return false;
    }
}

bool connect_time_print(const struct connect_schema *schema, int64_t value, struct strbuf *out) {
    return connect_time_print_exact(&(struct connect_data){schema, {CONNECT_INT64, .integer = value}}, out);
}

/* count: in units of 10^-digits seconds. */
static struct connect_time split_count(int64_t count, int digits) {
    ASSERT(digits == 3 || digits == 6 || digits == 9);

    int64_t per_ms = 1;
    for (int i = 3; i < digits; i++) per_ms *= 10;
    return (struct connect_time){floor_div(count, per_ms),
                                 (int32_t)(floor_mod(count, per_ms) * (1000000 / per_ms))};
}

bool connect_time_of(const struct connect_data *data, struct connect_time *out) {
    if (!data->schema || !connect_type_is_integer(data->value.type)) return false;

    switch (data->schema->logical) {
    case CONNECT_AS_DATE:
    case CONNECT_AS_DEBEZIUM_DATE:
        *out = (struct connect_time){data->value.integer * CALENDAR_DAY_MS};
        return true;
    case CONNECT_AS_TIME:
    case CONNECT_AS_TIMESTAMP:
    case CONNECT_AS_DEBEZIUM_TIME:
    case CONNECT_AS_DEBEZIUM_TIMESTAMP:
        *out = split_count(data->value.integer, data->schema->scale);
        if (data->schema->scale == 3) out->extra_nanos = data->value.extra_nanos;
        return true;
    default: return false;
    }
}
