/* Debezium's EventRouter: a row that is inserted into an outbox table becomes an event. Its columns give the
 * topic, the key, the value and the header `id`. Deletes and tombstones only clean up the table, and are
 * dropped. */
#include <strings.h>

#include "base/log.h"
#include "services/connect/data/json.h"
#include "services/connect/transforms/debezium.h"

enum placement { IN_HEADER, IN_ENVELOPE, IN_PARTITION, PLACEMENTS };
enum on_update { UPDATE_WARNS, UPDATE_LOGS_ERROR, UPDATE_FAILS };

struct extra_column {
    const char *name, *alias;
    enum placement placement;
};

struct outbox {
    struct transform base;
    const char *id, *key, *payload, *route; /* names of columns */
    const char *timestamp, *version;        /* the same, or NULL */

    struct extra_column *extras;
    int extras_n;
    bool has_envelope, ignores_missing;

    enum on_update on_update;
    bool makes_tombstones, expands_json;
    struct json_expansion expansion;
};

static const struct connect_key outbox_keys[] = {
    {"route.by.field", CONNECT_KEY_STRING, CONNECT_IMPORTANT, "aggregatetype",
     "The column that chooses the topic."},
    {"route.topic.regex", CONNECT_KEY_STRING, 0, "(?<routedByValue>.*)",
     "A pattern for the whole text of that column."},
    {"route.topic.replacement", CONNECT_KEY_STRING, CONNECT_IMPORTANT, "outbox.event.${routedByValue}",
     "The topic, with the pattern's groups."},
    {"route.tombstone.on.empty.payload", CONNECT_KEY_BOOLEAN, 0, "false",
     "A null or blank payload gives a tombstone."},
    {"table.field.event.id", CONNECT_KEY_STRING, 0, "id", "The column for the header id."},
    {"table.field.event.key", CONNECT_KEY_STRING, 0, "aggregateid", "The column for the key."},
    {"table.field.event.payload", CONNECT_KEY_STRING, 0, "payload", "The column for the value."},
    {"table.field.event.timestamp", CONNECT_KEY_STRING, 0, NULL,
     "A column of the type timestamp for the record's time. Without it, that is the envelope's ts_ms."},
    {"table.field.event.schema.version", CONNECT_KEY_STRING, 0, NULL,
     "A column of the type integer for the version of the value's schema, if columns are placed in an "
     "envelope."},
    {"table.fields.additional.placement", CONNECT_KEY_LIST, CONNECT_IMPORTANT, NULL,
     "Further columns, as COLUMN:PLACE or COLUMN:PLACE:NAME. The places are header, envelope and partition."},
    {"table.field.additional.missing", CONNECT_KEY_STRING, 0, "error",
     "What happens if such a column is missing.", "error,ignore"},
    {"table.op.invalid.behavior", CONNECT_KEY_STRING, 0, "warn",
     "An update is dropped with a warning or an error in the log, or it is a bad record.",
     "warn,error,fatal"},
    {"table.expand.json.payload", CONNECT_KEY_BOOLEAN, CONNECT_IMPORTANT, "false",
     "A payload that is JSON in a string becomes a struct."},
    {"table.json.payload.null.behavior", CONNECT_KEY_STRING, 0, "ignore",
     "Whether a member that is null is left out of that struct.", "ignore,optional_bytes"},
    {"table.json.payload.empty.array.behavior", CONNECT_KEY_STRING, 0, "ignore",
     "Whether a member that is an empty array is left out of that struct.", "ignore,optional_string"},
    {"table.field.event.type", CONNECT_KEY_STRING, CONNECT_IGNORED, "type",
     "Debezium does not use it either."},
    {"table.fields.additional.error.on.missing", CONNECT_KEY_BOOLEAN, 0, "true",
     "false is the older way to say table.field.additional.missing=ignore."},
    CONNECT_OLD_NAME("table.field.event.payload.id", "table.field.event.key"),
    CONNECT_OLD_NAME("debezium.op.invalid.behavior", "table.op.invalid.behavior"),
    CONNECT_OLD_NAME("debezium.expand.json.payload", "table.expand.json.payload"),
    CONNECT_UNUSED_PREFIX("tracing.",
                          "ottla creates no spans, like Debezium without OpenTelemetry installed."),
    {0},
};

/* ---- configuring ---- */

static int read_extras(struct outbox *outbox, const struct connect_config *config) {
    static const char key[] = "table.fields.additional.placement";
    static const char places[PLACEMENTS][10] = {"header", "envelope", "partition"};
    struct transform *transform = &outbox->base;
    struct name_list items, parts;

    int err = transform_read_list(transform, config, key, false, &items);
    if (err) return err;
    outbox->extras = arena_calloc(&transform->settings, (size_t)items.n, sizeof *outbox->extras);
    if (!outbox->extras) return transform_refuse(transform, key, "The list is too long.");

    for (int i = 0; i < items.n; i++) {
        err = transform_split_item(transform, key, items.at[i], &parts);
        if (err) return err;

        enum placement place = parts.n == 2 || parts.n == 3 ? IN_HEADER : PLACEMENTS;
        while (place < PLACEMENTS && strcasecmp(parts.at[1], places[place]) != 0) place++;
        if (place == PLACEMENTS)
            return transform_refuse(transform, key,
                                    "'%s' is not COLUMN:PLACE[:NAME], with header, envelope or partition.",
                                    items.at[i]);

        outbox->extras[outbox->extras_n++] =
            (struct extra_column){parts.at[0], parts.at[parts.n == 3 ? 2 : 0], place};
        outbox->has_envelope |= place == IN_ENVELOPE;
    }
    return 0;
}

static int outbox_configure(struct transform *transform, const struct connect_config *config) {
    struct outbox *outbox = (struct outbox *)transform;

    outbox->id = connect_config_text(config, "table.field.event.id");
    outbox->key = connect_config_text(config, "table.field.event.key");
    outbox->payload = connect_config_text(config, "table.field.event.payload");
    outbox->route = connect_config_text(config, "route.by.field");
    outbox->timestamp = connect_config_text(config, "table.field.event.timestamp");
    outbox->version = connect_config_text(config, "table.field.event.schema.version");

    outbox->ignores_missing = connect_config_choice(config, "table.field.additional.missing") == 1 ||
                              !connect_config_bool(config, "table.fields.additional.error.on.missing");
    outbox->on_update = (enum on_update)connect_config_choice(config, "table.op.invalid.behavior");
    outbox->makes_tombstones = connect_config_bool(config, "route.tombstone.on.empty.payload");
    outbox->expands_json = connect_config_bool(config, "table.expand.json.payload");
    outbox->expansion = (struct json_expansion){
        .pool = transform->pool,
        .keeps_nulls = connect_config_choice(config, "table.json.payload.null.behavior") == 1,
        .keeps_empty_arrays = connect_config_choice(config, "table.json.payload.empty.array.behavior") == 1,
    };

    int err = read_extras(outbox, config);
    return err ? err
               : transform_read_route(transform, config, "route.topic.regex", "route.topic.replacement");
}

/* ---- columns ---- */

/* type CONNECT_NULL: any. */
static int find_column(struct outbox *outbox, const struct connect_data *row, const char *name,
                       enum connect_type type, struct connect_data *out) {
    *out = transform_member(&outbox->base, row, name);

    if (!out->schema)
        return connect_fail(outbox->base.error, OE_MALFORMED, "The outbox has no column '%s'.", name);
    if (type && out->schema->type != type)
        return connect_fail(outbox->base.error, OE_MALFORMED, "The column '%s' is %s, and must be %s.", name,
                            connect_type_name(out->schema->type), connect_type_name(type));
    return 0;
}

static int set_timestamp(struct outbox *outbox, const struct connect_data *row,
                         struct connect_record *record) {
    struct connect_data time = transform_member(&outbox->base, &record->value, "ts_ms");
    record->timestamp = time.value.type == CONNECT_INT64 ? time.value.integer : -1;
    if (!outbox->timestamp) return 0;

    int err = find_column(outbox, row, outbox->timestamp, CONNECT_INT64, &time);
    if (err || time.value.type == CONNECT_NULL) return err;

    enum connect_logical logical = time.schema->logical;
    if ((logical != CONNECT_AS_DEBEZIUM_TIMESTAMP && logical != CONNECT_AS_TIMESTAMP) ||
        time.value.integer < 0)
        return connect_fail(outbox->base.error, OE_MALFORMED,
                            "The column '%s' must be a timestamp from 1970 on.", outbox->timestamp);

    record->timestamp = time.value.integer;
    for (int digits = time.schema->scale; digits > 3; digits--) record->timestamp /= 10;
    return 0;
}

static bool is_skipped(const struct outbox *outbox, const struct connect_data *row,
                       const struct extra_column *extra) {
    return outbox->ignores_missing && connect_schema_find_field(row->schema, kstr_of(extra->name)) < 0;
}

static int place_extras(struct outbox *outbox, const struct connect_data *row,
                        struct connect_record *record) {
    int err = 0;

    record->partition = -1;
    for (int i = 0; i < outbox->extras_n && !err; i++) {
        const struct extra_column *extra = &outbox->extras[i];
        bool is_partition = extra->placement == IN_PARTITION;
        struct connect_data column;
        if (extra->placement == IN_ENVELOPE || is_skipped(outbox, row, extra)) continue;

        err = find_column(outbox, row, extra->name, is_partition ? CONNECT_INT32 : CONNECT_NULL, &column);
        if (!err && !is_partition) err = transform_add_header(&outbox->base, record, extra->alias, column);
        if (err || !is_partition || column.value.type == CONNECT_NULL) continue;

        record->partition = (int32_t)column.value.integer;
        if (record->partition < 0)
            return connect_fail(outbox->base.error, OE_MALFORMED, "The partition in '%s' is negative.",
                                extra->name);
    }
    return err;
}

/* ---- the value ---- */

/* "shop.public.outbox.Value" becomes "shop.public.outbox.ROUTE.Value". NULL: the arena is full. */
static const char *name_envelope(struct arena *arena, const char *row_name, const char *route) {
    if (!row_name) return route;

    const char *dot = strrchr(row_name, '.'), *last = dot ? dot + 1 : row_name;
    return arena_printf(arena, "%.*s%s.%s", (int)(last - row_name), row_name, route, last);
}

/* Puts the payload into a struct, beside the columns that are placed there. */
static int wrap_payload(struct outbox *outbox, const struct connect_data *row, const char *route,
                        struct connect_data *data) {
    struct transform *transform = &outbox->base;
    struct connect_data column = {0};
    int err = outbox->version ? find_column(outbox, row, outbox->version, CONNECT_INT32, &column) : 0;
    if (err) return err;

    size_t most = (size_t)outbox->extras_n + 1;
    struct connect_field *fields = arena_calloc(transform->arena, most, sizeof *fields);
    struct connect_value *values = arena_calloc(transform->arena, most, sizeof *values);
    struct connect_schema draft = {CONNECT_STRUCT,
                                   .name = name_envelope(transform->arena, row->schema->name, route),
                                   .fields = fields, .fields_n = 1};
    if (!fields || !values || !draft.name) return connect_fail_size(transform->error);
    if (column.value.type != CONNECT_NULL) draft.version = (int32_t)column.value.integer;

    fields[0] = (struct connect_field){"payload", data->schema};
    values[0] = data->value;
    for (int i = 0; i < outbox->extras_n; i++) {
        const struct extra_column *extra = &outbox->extras[i];
        if (extra->placement != IN_ENVELOPE || is_skipped(outbox, row, extra)) continue;

        err = find_column(outbox, row, extra->name, CONNECT_NULL, &column);
        if (err) return err;
        fields[draft.fields_n] = (struct connect_field){extra->alias, column.schema};
        values[draft.fields_n++] = column.value;
    }

    data->value = (struct connect_value){CONNECT_STRUCT, .items = values, .n = draft.fields_n};
    return connect_schema_finish(transform->pool, &draft, &data->schema, transform->error);
}

static bool is_blank(const struct connect_value *value) {
    if (value->type != CONNECT_STRING) return value->type == CONNECT_NULL;

    for (int32_t i = 0; i < value->text.len; i++)
        if ((uint8_t)value->text.s[i] > ' ') return false;
    return true;
}

static void expand_payload(struct outbox *outbox, struct connect_data *value) {
    struct connect_task *task = outbox->base.task;
    struct json_expansion *expansion = &outbox->expansion, before = *expansion;
    expansion->arena = outbox->base.arena;
    if (!debezium_expand_json(expansion, outbox->payload, value))
        LOG_LIMITED(LOG_WARN, "connect",
                    "an outbox's payload stays a string: no schema describes it as JSON");

    if (expansion->has_twins && !before.has_twins)
        task->warn(task, CONNECT_JSON_TWINS_WARNING, "an outbox's payload");
    if (expansion->has_rounded_number && !before.has_rounded_number)
        task->warn(task, "An outbox's payload has a number with more digits than a double holds, so it is "
                         "rounded. Send such numbers as strings, or set table.expand.json.payload=false.");
}

/* record->topic is the text of the routing column. */
static int set_value(struct outbox *outbox, const struct connect_data *row, struct connect_record *record) {
    struct connect_data *value = &record->value;
    int err = find_column(outbox, row, outbox->payload, CONNECT_NULL, value);
    if (err) return err;

    if (outbox->makes_tombstones && is_blank(&value->value)) {
        *value = (struct connect_data){0};
        return 0;
    }

    if (outbox->expands_json && value->value.type == CONNECT_STRING) expand_payload(outbox, value);
    return outbox->has_envelope ? wrap_payload(outbox, row, record->topic, value) : 0;
}

/* ---- a record ---- */

static int make_event(struct outbox *outbox, const struct connect_data *row, struct connect_record *record) {
    struct transform *transform = &outbox->base;
    struct connect_data id = {0}, route;

    int err = find_column(outbox, row, outbox->route, CONNECT_STRING, &route);
    if (err) return err;
    if (route.value.type == CONNECT_NULL)
        return connect_fail(transform->error, OE_MALFORMED, "The column '%s' is null, so there is no topic.",
                            outbox->route);

    err = transform_set_topic(transform, record, route.value.text);
    if (!err) err = find_column(outbox, row, outbox->id, CONNECT_NULL, &id);
    if (!err) err = transform_add_header(transform, record, "id", id);
    if (!err) err = find_column(outbox, row, outbox->key, CONNECT_NULL, &record->key);
    if (!err) err = place_extras(outbox, row, record);
    if (!err) err = set_timestamp(outbox, row, record);
    if (!err) err = set_value(outbox, row, record);
    return err ? err : transform_route_topic(transform, record);
}

static int outbox_apply(struct transform *transform, struct connect_record *record) {
    struct outbox *outbox = (struct outbox *)transform;

    transform->is_dropped = record->value.value.type == CONNECT_NULL;
    if (!debezium_is_envelope(&record->value)) return 0;

    struct connect_value op = transform_member(transform, &record->value, "op").value;
    bool is_update = op.type == CONNECT_STRING && kstr_is(op.text, "u");
    if (is_update && outbox->on_update == UPDATE_FAILS)
        return connect_fail(transform->error, OE_MALFORMED,
                            "A row of the outbox was updated. Only inserts are events.");
    if (is_update && outbox->on_update == UPDATE_WARNS)
        LOG_LIMITED(LOG_WARN, "connect", "an update of the outbox %s is dropped", record->topic);
    if (is_update && outbox->on_update == UPDATE_LOGS_ERROR)
        LOG_LIMITED(LOG_ERROR, "connect", "an update of the outbox %s is dropped", record->topic);

    /* A truncate cleans up, as a delete does. */
    struct connect_data row = transform_member(transform, &record->value, "after");
    transform->is_dropped = is_update || (row.schema && row.value.type == CONNECT_NULL);
    if (transform->is_dropped) return 0;

    if (row.value.type != CONNECT_STRUCT)
        return connect_fail(transform->error, OE_MALFORMED, "The envelope lacks the struct 'after'.");
    return make_event(outbox, &row, record);
}

TRANSFORM(outbox, "io.debezium.transforms.outbox.EventRouter", "Makes events of the rows of an outbox table");
