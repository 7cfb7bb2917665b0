/* Debezium's ExtractNewRecordState: the row in place of the envelope of its change.
 *
 *   delete.tombstone.handling.mode   a delete becomes                       the tombstone after it
 *   drop                             nothing                                is dropped
 *   tombstone                        null, with the row's schema            is dropped
 *   delete-to-tombstone              null                                   is dropped
 *   rewrite                          the old row, with __deleted = "true"   is dropped
 *   rewrite-with-tombstone           the same                               stays
 *
 * Older versions had a key for each of the two columns. They apply if one of them is set, and this key is
 * not. */
#include "services/connect/transforms/debezium.h"

enum delete_mode {
    DELETES_DROP,
    DELETES_TOMBSTONE,
    DELETES_REWRITE,
    DELETES_REWRITE_WITH_TOMBSTONE,
    DELETES_TO_TOMBSTONE
};

/* A part of the envelope that becomes a field or a header. */
struct addition {
    const char *within; /* "source", or NULL for the envelope itself */
    const char *field, *new_name;
};

struct additions {
    struct addition *at;
    int n;
};

struct new_record_state {
    struct transform base;
    enum delete_mode mode;
    bool keeps_tombstones, has_warned_of_delete;
    const char *route_field; /* "": none */
    struct additions fields, headers;
    const struct connect_schema *envelope; /* the envelope schema of the current record */
};

#define MODE_KEY "delete.tombstone.handling.mode"

static const struct connect_key new_record_state_keys[] = {
    {MODE_KEY, CONNECT_KEY_STRING, CONNECT_IMPORTANT, "tombstone",
     "What becomes of a delete and of its tombstone. The rewrite modes keep the old row, with the field "
     "__deleted.",
     "drop,tombstone,rewrite,rewrite-with-tombstone,delete-to-tombstone"},
    {"add.fields", CONNECT_KEY_LIST, CONNECT_IMPORTANT, "",
     "Parts of the envelope that become fields, such as op,table,source.ts_ms,lsn:position."},
    {"add.fields.prefix", CONNECT_KEY_STRING, 0, "__", "What the names of those fields begin with."},
    {"add.headers", CONNECT_KEY_LIST, 0, "", "Parts of the envelope that become headers."},
    {"add.headers.prefix", CONNECT_KEY_STRING, 0, "__", "What the names of those headers begin with."},
    {"route.by.field", CONNECT_KEY_STRING, 0, "",
     "A column whose text becomes the topic, unless it is blank."},
    TRANSFORM_DEFAULTS_KEY,
    {"drop.fields.header.name", CONNECT_KEY_STRING, CONNECT_UNSUPPORTED, NULL,
     "ReplaceField drops fields by name."},
    {"drop.fields.from.key", CONNECT_KEY_BOOLEAN, CONNECT_IGNORED, "false",
     "It belongs to drop.fields.header.name."},
    {"drop.fields.keep.schema.compatible", CONNECT_KEY_BOOLEAN, CONNECT_IGNORED, "true",
     "It belongs to drop.fields.header.name."},
    {"drop.tombstones", CONNECT_KEY_BOOLEAN, 0, "true",
     "The older way to say whether the tombstone after a delete is dropped."},
    {"delete.handling.mode", CONNECT_KEY_STRING, 0, "drop",
     "The older way to say what becomes of a delete. With none, its value becomes null.",
     "drop,none,rewrite"},
    CONNECT_LACKING("add.source.fields", NULL, "Use add.fields."),
    CONNECT_LACKING("operation.header", "false", "Use add.headers=op."),
    {0},
};

/* ---- configuring ---- */

static const char *usual_place(const char *field) {
    if (!strcmp(field, "op") || !strcmp(field, "ts_ms") || !strcmp(field, "ts_us") || !strcmp(field, "ts_ns"))
        return NULL;
    if (!strcmp(field, "id") || !strcmp(field, "total_order") || !strcmp(field, "data_collection_order"))
        return "transaction";
    return "source";
}

/* The parts are [STRUCT.]FIELD, and perhaps a new name. false: the arena is full. */
static bool make_addition(struct arena *arena, const struct name_list *parts, const char *prefix,
                          struct addition *out) {
    const char *path = parts->at[0], *dot = strchr(path, '.');

    *out = (struct addition){usual_place(path), path};
    if (dot) *out = (struct addition){arena_strndup(arena, path, (size_t)(dot - path)), dot + 1};
    if (dot && !out->within) return false;

    if (dot && parts->n == 1)
        out->new_name = arena_printf(arena, "%s%s_%s", prefix, out->within, out->field);
    else
        out->new_name = arena_printf(arena, "%s%s", prefix, parts->at[parts->n - 1]);
    return out->new_name != NULL;
}

static int read_additions(struct transform *transform, const struct connect_config *config, const char *key,
                          const char *prefix_key, struct additions *out) {
    struct name_list items, parts;
    int err = transform_read_list(transform, config, key, false, &items);
    if (err) return err;

    *out = (struct additions){arena_calloc(&transform->settings, (size_t)items.n, sizeof *out->at), items.n};
    for (int i = 0; i < items.n; i++) {
        err = transform_split_item(transform, key, items.at[i], &parts);
        if (err) return err;
        if (parts.n > 2)
            return transform_refuse(transform, key, "'%s' is not FIELD or FIELD:NAME.", items.at[i]);
        if (!out->at || !make_addition(&transform->settings, &parts, connect_config_text(config, prefix_key),
                                       &out->at[i]))
            return transform_refuse(transform, key, "The list is too long.");
    }
    return 0;
}

static bool rewrites(const struct new_record_state *state) {
    return state->mode == DELETES_REWRITE || state->mode == DELETES_REWRITE_WITH_TOMBSTONE;
}

static void read_delete_mode(struct new_record_state *state, const struct connect_config *config) {
    static const char *const old_keys[] = {"delete.handling.mode", "drop.tombstones"};
    static const enum delete_mode old_modes[] = {DELETES_DROP, DELETES_TOMBSTONE, DELETES_REWRITE};

    state->mode = (enum delete_mode)connect_config_choice(config, MODE_KEY);
    state->keeps_tombstones = state->mode == DELETES_REWRITE_WITH_TOMBSTONE;

    for (size_t i = 0; i < sizeof old_keys / sizeof *old_keys; i++) {
        if (!connect_config_has(config, old_keys[i])) continue;

        if (connect_config_has(config, MODE_KEY)) {
            transform_warn(&state->base, old_keys[i], "It has no effect, because " MODE_KEY " is also set.");
        } else {
            state->mode = old_modes[connect_config_choice(config, "delete.handling.mode")];
            state->keeps_tombstones = !connect_config_bool(config, "drop.tombstones");
        }
    }
}

static int new_record_state_configure(struct transform *transform, const struct connect_config *config) {
    struct new_record_state *state = (struct new_record_state *)transform;

    read_delete_mode(state, config);
    state->route_field = connect_config_text(config, "route.by.field");

    /* In the original, only the step that adds __deleted puts in defaults. */
    transform->uses_defaults &= rewrites(state);

    int err = read_additions(transform, config, "add.fields", "add.fields.prefix", &state->fields);
    return err ? err
               : read_additions(transform, config, "add.headers", "add.headers.prefix", &state->headers);
}

/* ---- parts of the envelope ---- */

/* A struct's field, also if the struct is null. Without a schema if there is no such field. */
static struct connect_data field_of(const struct connect_data *data, const char *name) {
    int at = connect_schema_find_field(data->schema, kstr_of(name));

    if (at < 0) return (struct connect_data){0};
    if (data->value.type == CONNECT_NULL) return (struct connect_data){data->schema->fields[at].schema};
    return connect_data_item(data, at);
}

/* What is not in its struct is looked for in the envelope itself. */
static struct connect_data find_addition(const struct connect_data *envelope,
                                         const struct addition *addition) {
    struct connect_data found = {0};

    if (addition->within) {
        struct connect_data within = field_of(envelope, addition->within);
        found = field_of(&within, addition->field);
    }
    return found.schema ? found : field_of(envelope, addition->field);
}

static const struct connect_schema *schema_for_addition(struct transform *transform,
                                                        const struct connect_schema *old) {
    struct connect_schema draft = *old;

    draft.is_optional = true;
    draft.default_value = NULL;
    return connect_schema_keep(transform->pool, &draft);
}

static int add_headers(struct new_record_state *state, struct connect_record *record) {
    for (int i = 0; i < state->headers.n; i++) {
        const struct addition *addition = &state->headers.at[i];
        struct connect_data data = {0};

        if (record->value.value.type != CONNECT_NULL)
            data = find_addition(&record->value, addition);
        else if (!strcmp(addition->field, "op"))
            data =
                (struct connect_data){connect_schema_plain(CONNECT_STRING, false), connect_string(KSTR("d"))};
        if (!data.schema) continue;

        if (record->value.value.type != CONNECT_NULL)
            data.schema = schema_for_addition(&state->base, data.schema);
        if (!data.schema) return connect_fail_size(state->base.error);

        int err = transform_add_header(&state->base, record, addition->new_name, data);
        if (err) return err;
    }
    return 0;
}

/* ---- the row ---- */

/* The source of __deleted is -1, and that of the i-th addition -2 - i. */
static int plan_row(struct transform *transform, const struct connect_schema *old, struct plan_draft *draft) {
    const struct new_record_state *state = (struct new_record_state *)transform;

    plan_add_old_fields(draft, old);
    if (rewrites(state)) plan_add_field(draft, "__deleted", connect_schema_plain(CONNECT_STRING, true), -1);

    for (int i = 0; i < state->fields.n; i++) {
        const struct addition *addition = &state->fields.at[i];
        struct connect_data found = find_addition(&(struct connect_data){state->envelope}, addition);
        if (found.schema)
            plan_add_field(draft, addition->new_name, schema_for_addition(transform, found.schema), -2 - i);
    }
    return 0;
}

static int replace_by_row(struct new_record_state *state, struct connect_record *record,
                          struct connect_data row, bool is_delete) {
    const struct connect_data envelope = record->value;
    const struct transform_plan *plan;

    state->envelope = envelope.schema;
    int err = transform_find_plan(&state->base, row.schema, (uintptr_t)envelope.schema, plan_row, &plan);
    if (err) return err;

    record->value = row;
    struct connect_value *fields = transform_follow_plan(&state->base, plan, &record->value);
    if (!fields) return OE_MALFORMED;

    for (int i = row.value.n; i < plan->schema->fields_n; i++) {
        if (plan->sources[i] == -1)
            fields[i] = connect_string(is_delete ? KSTR("true") : KSTR("false"));
        else
            fields[i] = find_addition(&envelope, &state->fields.at[-2 - plan->sources[i]]).value;
    }
    return 0;
}

static int route_by_column(struct new_record_state *state, struct connect_record *record,
                           const struct connect_data *row) {
    struct connect_data column = field_of(row, state->route_field);

    if (!column.schema || column.schema->type != CONNECT_STRING)
        return connect_fail(state->base.error, OE_MALFORMED,
                            "route.by.field: the row has no text column '%s'.", state->route_field);
    if (column.value.type == CONNECT_NULL) return 0;

    struct kstr topic = column.value.text;
    for (int32_t i = 0; i < topic.len; i++)
        if ((uint8_t)topic.s[i] > ' ') return transform_set_topic(&state->base, record, topic);
    return 0;
}

static void warn_of_dropped_delete(struct new_record_state *state) {
    if (state->mode != DELETES_DROP || state->keeps_tombstones || state->has_warned_of_delete) return;

    state->has_warned_of_delete = true;
    state->base.task->warn(state->base.task,
                           "ExtractNewRecordState drops deletes, so their rows stay in the table. To apply "
                           "them, set its " MODE_KEY " to tombstone.");
}

static int new_record_state_apply(struct transform *transform, struct connect_record *record) {
    struct new_record_state *state = (struct new_record_state *)transform;
    bool is_tombstone = record->value.value.type == CONNECT_NULL;
    if (!is_tombstone && !debezium_is_envelope(&record->value)) return 0;

    int err = add_headers(state, record);
    if (err || is_tombstone) {
        transform->is_dropped = !err && !state->keeps_tombstones;
        return err;
    }

    struct connect_data before = field_of(&record->value, "before"),
                        after = field_of(&record->value, "after");
    bool is_delete = after.value.type == CONNECT_NULL;
    struct connect_data row = is_delete ? before : after;
    if (!after.schema || !row.schema || row.schema->type != CONNECT_STRUCT)
        return connect_fail(transform->error, OE_MALFORMED,
                            "The envelope lacks the struct 'before' or 'after'.");

    /* A truncate has neither row. A sink that needs it gets its envelope. */
    if (transform->task->pipeline.needs_deletes) {
        if (row.value.type == CONNECT_NULL) return 0;
        if (is_delete) warn_of_dropped_delete(state);
    }
    transform->is_dropped = row.value.type == CONNECT_NULL || (is_delete && state->mode == DELETES_DROP);
    if (transform->is_dropped) return 0;

    if (*state->route_field) err = route_by_column(state, record, &row);
    if (err) return err;
    if (!is_delete || rewrites(state)) return replace_by_row(state, record, row, is_delete);

    record->value = (struct connect_data){state->mode == DELETES_TOMBSTONE ? after.schema : NULL};
    return 0;
}

TRANSFORM(new_record_state, "io.debezium.transforms.ExtractNewRecordState", "Keeps the row of a change");
