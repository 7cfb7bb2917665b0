/* The text and binary forms of date, time, timestamp, timestamptz and interval (values/forms.h). Texts are
 * those of DateStyle ISO and IntervalStyle postgres. Binary forms count from the year 2000. */
#include "services/sql/values/forms.h"

#include <stdlib.h>

#include "base/bytes.h"
#include "services/sql/values/time/input.h"

#define US_TO_2000 (SQL_DAYS_TO_2000 * SQL_DAY_US)

enum { TEXT_MAX = 128 }; /* bytes; the longest interval has 68 */

static int binary_size(uint32_t type) {
    if (type == SQL_DATE) return 4;
    return type == SQL_INTERVAL ? 16 : 8;
}

/* ---- input ---- */

int sql_fail_input(struct sql_error *error, enum sql_input_fault fault, uint32_t type, struct kstr text) {
    const char *label = type == SQL_TIMESTAMPTZ ? "timestamp" : sql_type_by_oid(type)->name;

    switch (fault) {
    case SQL_INPUT_FIELD:
        if (type == SQL_INTERVAL)
            return sql_fail(error, "22015", "interval field value out of range: \"%.*s\"", text.len, text.s);
        return sql_fail(error, "22008", "date/time field value out of range: \"%.*s\"", text.len, text.s);
    case SQL_INPUT_OFFSET:
        return sql_fail(error, "22009", "time zone displacement out of range: \"%.*s\"", text.len, text.s);
    case SQL_INPUT_RANGE:
        return sql_fail(error, "22008", "%s out of range: \"%.*s\"", label, text.len, text.s);
    case SQL_INPUT_ZONE:
        return sql_fail(error, "22023", "time zone in \"%.*s\" not recognized", text.len, text.s);
    default:
        if (type == SQL_TIMESTAMPTZ) label = "timestamp with time zone";
        return sql_fail(error, "22007", "invalid input syntax for type %s: \"%.*s\"", label, text.len,
                        text.s);
    }
}

static int read_binary_date(int32_t days, struct sql_value *out, struct sql_error *error) {
    if (days == INT32_MAX || days == INT32_MIN) {
        out->integer = days > 0 ? SQL_DATE_INFINITY : -SQL_DATE_INFINITY;
        return 0;
    }
    out->integer = (int64_t)days + SQL_DAYS_TO_2000;
    return sql_date_in_range(out->integer) ? 0 : sql_fail_time_range(error, "date");
}

static int read_binary_timestamp(int64_t us, struct sql_value *out, struct sql_error *error) {
    if (us == INT64_MAX || us == INT64_MIN) {
        out->integer = us > 0 ? SQL_TIMESTAMP_INFINITY : -SQL_TIMESTAMP_INFINITY;
        return 0;
    }
    if (__builtin_add_overflow(us, US_TO_2000, &out->integer) || !sql_timestamp_in_range(out->integer))
        return sql_fail_time_range(error, "timestamp");
    return 0;
}

static int read_binary(uint32_t type, struct kstr bytes, struct sql_value *out, struct sql_error *error) {
    if (bytes.len < binary_size(type)) return sql_fail(error, "08P01", "insufficient data left in message");
    if (bytes.len > binary_size(type)) return sql_fail(error, "22P03", "incorrect binary data format");

    switch (type) {
    case SQL_DATE: return read_binary_date(get_i32(bytes.s), out, error);
    case SQL_TIME:
        out->integer = get_i64(bytes.s);
        return out->integer >= 0 && out->integer <= SQL_DAY_US ? 0 : sql_fail_time_range(error, "time");
    case SQL_INTERVAL:
        out->interval = (struct sql_interval){get_i32(bytes.s + 12), get_i32(bytes.s + 8), get_i64(bytes.s)};
        return 0;
    default: return read_binary_timestamp(get_i64(bytes.s), out, error);
    }
}

static int read_text(struct sql_type type, struct kstr text, const struct sql_context *context,
                     struct sql_value *out, struct sql_error *error) {
    enum sql_input_fault fault =
        type.oid == SQL_INTERVAL
            ? sql_parse_interval(text, sql_interval_fields(type.modifier), &out->interval)
            : sql_parse_datetime(type.oid, text, context, &out->integer);
    return fault ? sql_fail_input(error, fault, type.oid, text) : 0;
}

int sql_time_read(struct sql_type type, enum sql_format format, struct kstr bytes,
                  const struct sql_context *context, struct sql_value *out, struct sql_error *error) {
    *out = (struct sql_value){0};
    int err = format == SQL_FORMAT_BINARY ? read_binary(type.oid, bytes, out, error)
                                          : read_text(type, bytes, context, out, error);
    return err ? err : sql_time_apply_modifier(type, out, error);
}

/* ---- output ---- */

/* These write at `at`, and return where they have ended. Results have millions of rows, so none uses
 * printf. */

static char *print_text(char *at, const char *text) {
    while (*text) *at++ = *text++;
    return at;
}

static char *print_number(char *at, int64_t number, int width) {
    int digits = 1;
    for (int64_t rest = number / 10; rest; rest /= 10) digits++;
    if (digits < width) digits = width;

    for (int i = digits - 1; i >= 0; i--, number /= 10) at[i] = (char)('0' + number % 10);
    return at + digits;
}

static char *print_field(char *at, char separator, int number) {
    at[0] = separator;
    at[1] = (char)('0' + number / 10);
    at[2] = (char)('0' + number % 10);
    return at + 3;
}

/* Without a sign. */
static char *print_clock(char *at, int64_t us) {
    struct sql_clock clock = sql_clock_of(us);

    at = print_number(at, llabs(clock.hour), 2);
    at = print_field(at, ':', abs(clock.minute));
    at = print_field(at, ':', abs(clock.second));
    if (!clock.us) return at;

    *at++ = '.';
    at = print_number(at, abs(clock.us), 6);
    while (at[-1] == '0') at--;
    return at;
}

static char *print_offset(char *at, int32_t seconds) {
    int size = abs(seconds);

    *at++ = seconds < 0 ? '-' : '+';
    at = print_number(at, size / 3600, 2);
    if (size % 3600) at = print_field(at, ':', size / 60 % 60);
    if (size % 60) at = print_field(at, ':', size % 60);
    return at;
}

static char *print_date_or_timestamp(char *at, uint32_t type, int64_t value,
                                     const struct sql_context *context) {
    if (type == SQL_DATE ? !sql_date_is_finite(value) : !sql_timestamp_is_finite(value))
        return print_text(at, value > 0 ? "infinity" : "-infinity");

    int32_t offset =
        type == SQL_TIMESTAMPTZ ? sql_zone_offset(sql_session_zone(context).zone, value)->seconds : 0;
    int64_t time = floor_mod(value, SQL_DAY_US) + offset * SQL_SECOND_US;
    int64_t days = type == SQL_DATE ? value : floor_div(value, SQL_DAY_US) + floor_div(time, SQL_DAY_US);
    struct date date = calendar_date_of(days);

    at = print_number(at, date.year > 0 ? date.year : 1 - date.year, 4);
    at = print_field(at, '-', date.month);
    at = print_field(at, '-', date.day);
    if (type != SQL_DATE) {
        *at++ = ' ';
        at = print_clock(at, floor_mod(time, SQL_DAY_US));
    }
    if (type == SQL_TIMESTAMPTZ) at = print_offset(at, offset);
    return date.year > 0 ? at : print_text(at, " BC");
}

/* A positive part has a sign only after a negative one. previous: the part before; 0: there is none. */
static char *print_sign(char *at, int64_t part, int64_t previous) {
    if (previous) *at++ = ' ';
    if (part < 0 || previous < 0) *at++ = part < 0 ? '-' : '+';
    return at;
}

static char *print_interval(char *at, struct sql_interval interval) {
    static const char *const units[3] = {" year", " mon", " day"};
    const int64_t parts[3] = {interval.months / 12, interval.months % 12, interval.days};
    int64_t previous = 0;

    for (int i = 0; i < 3; i++) {
        if (!parts[i]) continue;

        at = print_sign(at, parts[i], previous);
        at = print_number(at, llabs(parts[i]), 1);
        at = print_text(at, units[i]);
        if (parts[i] != 1) *at++ = 's';
        previous = parts[i];
    }
    if (previous && !interval.us) return at;
    return print_clock(print_sign(at, interval.us, previous), interval.us);
}

static void write_binary(char *at, uint32_t type, const struct sql_value *value) {
    if (type == SQL_INTERVAL) {
        put_i64(at, value->interval.us);
        put_i32(at + 8, value->interval.days);
        put_i32(at + 12, value->interval.months);
    } else if (type == SQL_TIME) {
        put_i64(at, value->integer);
    } else if (type == SQL_DATE && sql_date_is_finite(value->integer)) {
        put_u32(at, (uint32_t)(value->integer - SQL_DAYS_TO_2000));
    } else if (type == SQL_DATE) {
        put_i32(at, value->integer > 0 ? INT32_MAX : INT32_MIN);
    } else if (sql_timestamp_is_finite(value->integer)) {
        put_u64(at, (uint64_t)value->integer - US_TO_2000);
    } else {
        put_i64(at, value->integer > 0 ? INT64_MAX : INT64_MIN);
    }
}

void sql_time_write(uint32_t type, enum sql_format format, const struct sql_value *value,
                    const struct sql_context *context, struct strbuf *out) {
    char text[TEXT_MAX];
    const char *end = text + binary_size(type);

    if (format == SQL_FORMAT_BINARY)
        write_binary(text, type, value);
    else if (type == SQL_INTERVAL)
        end = print_interval(text, value->interval);
    else if (type == SQL_TIME)
        end = print_clock(text, value->integer);
    else
        end = print_date_or_timestamp(text, type, value->integer, context);
    strbuf_add(out, text, (size_t)(end - text));
}
