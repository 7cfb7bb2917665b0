/* TimestampConverter. A logical type says in which unit a number is read; only a plain number is read in
 * unix.precision, and is cut to ms as in Java. Without a schema, Java makes an object of a Date, a Time or a
 * Timestamp that no converter can write. Here that is its text in ISO 8601. */
#include "base/time/calendar.h"
#include "services/connect/data/time_text.h"
#include "services/connect/transforms/date_format.h"
#include "services/connect/transforms/transform.h"

/* As among the choices of their keys. */
enum time_target { TO_STRING, TO_UNIX, TO_DATE, TO_TIME, TO_TIMESTAMP };
enum unix_precision { IN_SECONDS, IN_MILLISECONDS, IN_MICROSECONDS, IN_NANOSECONDS };

struct timestamp_converter {
    struct transform base;
    const char *field; /* "": the whole */
    enum time_target target;
    enum unix_precision precision;
    struct date_format format;                   /* without parts if none is set */
    const struct connect_schema *new_schemas[2]; /* by whether the old one is optional */
};

static const struct connect_key timestamp_converter_keys[] = {
    {"target.type", CONNECT_KEY_STRING, CONNECT_REQUIRED, NULL, "What the time becomes.",
     "string,unix,Date,Time,Timestamp"},
    {"field", CONNECT_KEY_STRING, CONNECT_IMPORTANT, "",
     "The field that has the time. Without it, the whole is one."},
    {"format", CONNECT_KEY_STRING, CONNECT_IMPORTANT, "",
     "How a string is read or written: a pattern of Java's SimpleDateFormat, in UTC."},
    {"unix.precision", CONNECT_KEY_STRING, 0, "milliseconds", "The unit of a number that is read or written.",
     "seconds,milliseconds,microseconds,nanoseconds"},
    TRANSFORM_DEFAULTS_KEY,
    {0},
};

static const struct connect_schema *schema_for_target(struct connect_schemas *pool, enum time_target target) {
    switch (target) {
    case TO_STRING: return connect_schema_plain(CONNECT_STRING, false);
    case TO_UNIX: return connect_schema_plain(CONNECT_INT64, false);
    case TO_DATE: return connect_schema_logical(pool, CONNECT_AS_DATE, 0);
    case TO_TIME: return connect_schema_logical(pool, CONNECT_AS_TIME, 0);
    default: return connect_schema_logical(pool, CONNECT_AS_TIMESTAMP, 0);
    }
}

static int timestamp_converter_configure(struct transform *transform, const struct connect_config *config) {
    struct timestamp_converter *converter = (struct timestamp_converter *)transform;

    converter->field = connect_config_text(config, "field");
    converter->target = (enum time_target)connect_config_choice(config, "target.type");
    converter->precision = (enum unix_precision)connect_config_choice(config, "unix.precision");

    const char *wrong =
        date_format_compile(connect_config_text(config, "format"), &transform->settings, &converter->format);
    if (wrong) return transform_refuse(transform, "format", "%s", wrong);
    if (converter->target == TO_STRING && !converter->format.parts_n)
        return transform_refuse(transform, "format",
                                "target.type=string needs a format, such as yyyy-MM-dd.");

    converter->new_schemas[0] = schema_for_target(transform->pool, converter->target);
    converter->new_schemas[1] = connect_schema_optional(transform->pool, converter->new_schemas[0], true);
    return converter->new_schemas[1]
               ? 0
               : transform_refuse(transform, "target.type", "The task has too many schemas.");
}

/* ---- one time ---- */

static int fail_range(struct timestamp_converter *converter) {
    return connect_fail(converter->base.error, OE_MALFORMED,
                        "The time is out of the range of its new type. Check unix.precision.");
}

static int rescale(struct timestamp_converter *converter, enum unix_precision from, enum unix_precision to,
                   int64_t *number) {
    for (; from > to; from--) *number /= 1000;
    for (; from < to; from++)
        if (__builtin_mul_overflow(*number, 1000, number)) return fail_range(converter);
    return 0;
}

static int read_time(struct timestamp_converter *converter, const struct connect_data *data,
                     struct connect_time *time) {
    const struct connect_value *value = &data->value;
    struct connect_error *error = converter->base.error;

    if (connect_time_of(data, time)) return 0;
    if (value->type == CONNECT_INT64) {
        time->ms = value->integer;
        return rescale(converter, converter->precision, IN_MILLISECONDS, &time->ms);
    }

    if (value->type != CONNECT_STRING)
        return connect_fail(error, OE_MALFORMED,
                            "%s is no time. It must be a string, an INT64 or one of Kafka's times.",
                            connect_type_name(value->type));
    if (!converter->format.parts_n)
        return connect_fail(error, OE_MALFORMED, "Set the format to read a string.");
    if (!converter->format.can_parse)
        return connect_fail(error, OE_MALFORMED,
                            "A format with Y, w, W or F cannot be read. The year is yyyy.");
    if (!date_format_parse(&converter->format, value->text, &time->ms))
        return connect_fail(error, OE_MALFORMED, "The string is no valid time in the format.");
    return 0;
}

static int write_unix(struct timestamp_converter *converter, struct connect_time time,
                      struct connect_value *out) {
    int64_t whole = time.ms, extra = time.extra_nanos;

    int err = rescale(converter, IN_MILLISECONDS, converter->precision, &whole);
    if (!err) err = rescale(converter, IN_NANOSECONDS, converter->precision, &extra);
    if (err) return err;

    *out = (struct connect_value){CONNECT_INT64};
    return __builtin_add_overflow(whole, extra, &out->integer) ? fail_range(converter) : 0;
}

static int convert_time(struct timestamp_converter *converter, struct connect_data data,
                        struct connect_value *out) {
    struct transform *transform = &converter->base;
    const struct connect_schema *schema = converter->new_schemas[0];
    struct connect_time time = {0};

    *out = (struct connect_value){0};
    if (data.value.type == CONNECT_NULL) return 0;

    int err = read_time(converter, &data, &time);
    if (err) return err;
    if (converter->target == TO_UNIX) return write_unix(converter, time, out);

    struct connect_value value = {schema->type, time.extra_nanos, .integer = time.ms};
    if (converter->target == TO_DATE)
        value = connect_integer(schema->type, floor_div(time.ms, CALENDAR_DAY_MS));
    if (converter->target == TO_TIME) value.integer = floor_mod(time.ms, CALENDAR_DAY_MS);

    if (converter->target != TO_STRING && data.schema) {
        *out = value;
        return connect_integer_fits(schema->type, value.integer) ? 0 : fail_range(converter);
    }

    strbuf_reset(&transform->text);
    if (converter->target == TO_STRING)
        date_format_print_exact(&converter->format, time.ms, time.extra_nanos, &transform->text);
    else
        connect_time_print(schema, value.integer, &transform->text);
    out->type = CONNECT_STRING;
    return transform_take_text(transform, &out->text);
}

/* ---- a record ---- */

static int plan_conversion(struct transform *transform, const struct connect_schema *old,
                           struct plan_draft *draft) {
    const struct timestamp_converter *converter = (struct timestamp_converter *)transform;

    draft->schema.is_optional = old->is_optional;
    for (int i = 0; i < old->fields_n; i++) {
        const struct connect_field *field = &old->fields[i];

        if (strcmp(field->name, converter->field) != 0)
            plan_add_field(draft, field->name, field->schema, i);
        else
            plan_add_field(draft, field->name, converter->new_schemas[field->schema->is_optional], -1);
    }
    return 0;
}

static int timestamp_converter_apply(struct transform *transform, struct connect_record *record) {
    struct timestamp_converter *converter = (struct timestamp_converter *)transform;
    struct connect_data *data = transform_operand(transform, record);
    const struct connect_data old = *data;
    bool is_null = old.value.type == CONNECT_NULL;

    if (!*converter->field) {
        if (old.schema) data->schema = converter->new_schemas[old.schema->is_optional];
        return convert_time(converter, old, &data->value);
    }
    if (is_null && (!old.schema || old.schema->type != CONNECT_STRUCT)) return 0;

    struct connect_value time;
    int err = is_null ? 0 : transform_need_fields(transform, data);
    if (err) return err;
    err = convert_time(converter, transform_member(transform, &old, converter->field), &time);
    if (err) return connect_fail_within(transform->error, err, converter->field);
    if (!old.schema) return transform_put_entry(transform, &data->value, converter->field, time);

    const struct transform_plan *plan;
    err = transform_find_plan(transform, old.schema, 0, plan_conversion, &plan);
    if (err) return err;
    if (is_null) {
        data->schema = plan->schema;
        return 0;
    }

    struct connect_value *fields = transform_follow_plan(transform, plan, data);
    if (!fields) return OE_MALFORMED;
    for (int i = 0; i < old.value.n; i++)
        if (plan->sources[i] < 0) fields[i] = time;
    return 0;
}

TRANSFORM_PAIR(timestamp_converter, KAFKA_TRANSFORMS "TimestampConverter", "Converts a time");
