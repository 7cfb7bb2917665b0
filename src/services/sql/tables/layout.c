#include "services/sql/tables/layout.h"

#include <stdio.h>
#include <strings.h>

#include "base/charset.h"
#include "data/formats/framing.h"

enum { SUBJECT_MAX = 300, RECORD_NAME_MAX = 64 << 10, UINT64_DIGITS = 20 };

static const struct sql_column own_columns[SQL_OWN_COLUMNS] = {
    {"_partition", {SQL_INT4, -1}}, {"_offset", {SQL_INT8, -1}}, {"_timestamp", {SQL_TIMESTAMPTZ, -1}},
    {"_key", {SQL_TEXT, -1}},       {"_value", {SQL_TEXT, -1}},  {"_headers", {SQL_JSONB, -1}},
};

static const uint32_t types[OUTLINE_KINDS] = {
    [OUTLINE_NESTED] = SQL_JSONB,
    [OUTLINE_BOOLEAN] = SQL_BOOL,
    [OUTLINE_INT16] = SQL_INT2,
    [OUTLINE_INT32] = SQL_INT4,
    [OUTLINE_INT64] = SQL_INT8,
    [OUTLINE_UINT64] = SQL_NUMERIC,
    [OUTLINE_FLOAT] = SQL_FLOAT4,
    [OUTLINE_DOUBLE] = SQL_FLOAT8,
    [OUTLINE_DECIMAL] = SQL_NUMERIC,
    [OUTLINE_STRING] = SQL_TEXT,
    [OUTLINE_UUID] = SQL_UUID,
    [OUTLINE_LATIN1_BYTES] = SQL_BYTEA,
    [OUTLINE_BASE64_BYTES] = SQL_BYTEA,
    [OUTLINE_DATE] = SQL_DATE,
    [OUTLINE_TIME] = SQL_TIME,
    [OUTLINE_TIMESTAMP] = SQL_TIMESTAMPTZ,
    [OUTLINE_LOCAL_TIMESTAMP] = SQL_TIMESTAMP,
    [OUTLINE_DURATION] = SQL_INTERVAL,
    [OUTLINE_DATE_MESSAGE] = SQL_DATE,
    [OUTLINE_DECIMAL_MESSAGE] = SQL_NUMERIC,
};

static struct sql_type numeric_type(int32_t precision, int32_t scale) {
    return (struct sql_type){SQL_NUMERIC, (precision << 16 | scale) + 4}; /* as PostgreSQL packs it */
}

static struct sql_type type_of_field(const struct schema_field *field) {
    if (field->kind == OUTLINE_UINT64) return numeric_type(UINT64_DIGITS, 0);
    if (field->kind == OUTLINE_DECIMAL && field->precision)
        return numeric_type(field->precision, field->scale);
    return sql_type_of(types[field->kind]);
}

/* ---- columns ---- */

struct building {
    struct sql_layout *layout;
    struct arena *arena;
    struct sql_picker taken; /* the names of the columns */
};

static bool begin_columns(struct building *building, int fields_n) {
    struct sql_layout *layout = building->layout;
    layout->columns =
        arena_calloc(building->arena, (size_t)fields_n + SQL_OWN_COLUMNS, sizeof *layout->columns);
    layout->fields = arena_calloc(building->arena, (size_t)fields_n, sizeof *layout->fields);
    return layout->columns && layout->fields && sql_picker_init(&building->taken, fields_n, building->arena);
}

/* false: the arena is full. */
static bool add_column(struct building *building, const struct schema_field *field, struct sql_type type) {
    struct kstr name = field->name;
    if (!name.len || name.len > SQL_MEMBER_NAME_MAX || memchr(name.s, 0, (size_t)name.len)) return true;
    if (name.len > SQL_NAME_BYTES) {
        name.len = SQL_NAME_BYTES;
        while (((uint8_t)name.s[name.len] & 0xC0) == 0x80) name.len--;
    }
    if (!charset_is_utf8(name.s, (size_t)name.len)) return true;

    const char *suffix = "";
    for (int i = 0; i < SQL_OWN_COLUMNS; i++)
        if (kstr_is(name, own_columns[i].name)) suffix = "_";
    const char *column = arena_printf(building->arena, "%.*s%s", name.len, name.s, suffix);
    if (!column) return false;

    struct sql_layout *layout = building->layout;
    if (sql_picker_add(&building->taken, kstr_of(column), layout->fields_n) != layout->fields_n) return true;
    layout->columns[layout->fields_n] = (struct sql_column){column, type};
    layout->fields[layout->fields_n++] = *field;
    return true;
}

static bool add_sampled_columns(struct building *building, const struct sql_sample *sample) {
    struct sql_fields merged = {0};
    const struct sql_fields *fields = &sample->fields;
    if (sample->uncommitted.n) {
        sql_fields_merge(&merged, &sample->fields);
        sql_fields_merge(&merged, &sample->uncommitted);
        fields = &merged;
    }

    bool ok = begin_columns(building, fields->n);
    for (int i = 0; i < fields->n && ok; i++) {
        const struct sql_field *field = fields->at[i];
        const char *name = arena_strndup(building->arena, field->name, strlen(field->name));
        struct sql_column *column = &building->layout->columns[building->layout->fields_n];
        ok = name && add_column(building, &(struct schema_field){kstr_of(name)},
                                sql_type_of(field->type ?: SQL_TEXT));
        column->is_guessed = true;
        column->is_untyped = !field->type;
        column->holds_times = field->holds_times;

        bool is_number = sql_type_by_oid(field->type ?: SQL_TEXT)->category == 'N';
        column->is_mixed = is_number && field->counts[SQL_KIND_STRING];
        column->is_fixed_number = is_number && field->fixed;
    }
    sql_fields_clear(&merged);
    return ok;
}

/* SQL folds a name without quotes to lower case, so the column userid also stands for the field userId. */
static const char *find_declared_field(const struct sql_declared_columns *declared, const char *column,
                                       const struct sql_fields *sampled) {
    for (int i = 0; i < declared->n; i++) {
        const char *other = declared->columns[i].name;
        if (other != column && !strcasecmp(other, column)) return column;
    }

    const char *found = NULL;
    for (int i = 0; i < sampled->n; i++) {
        const char *name = sampled->at[i]->name;
        if (!strcmp(name, column)) return column;
        if (!found && !strcasecmp(name, column)) found = name;
    }
    return found ?: column;
}

static bool add_declared_columns(struct building *building, const struct sql_declared_columns *declared,
                                 const struct sql_sample *sample) {
    struct sql_layout *layout = building->layout;
    layout->is_declared = true;
    if (!begin_columns(building, declared->n)) return false;

    for (int i = 0; i < declared->n; i++) {
        const struct sql_column *column = &declared->columns[i];
        int index = layout->fields_n;
        if (!add_column(building, &(struct schema_field){kstr_of(column->name)}, column->type)) return false;
        if (index == layout->fields_n) continue;

        const char *field = find_declared_field(declared, column->name, &sample->fields);
        layout->fields[index].name = kstr_of(arena_strndup(building->arena, field, strlen(field)));
        if (!layout->fields[index].name.s) return false;
    }
    return true;
}

static bool add_schema_columns(struct building *building) {
    struct sql_subject *value = &building->layout->value;
    struct schema_outline outline;
    if (schema_outline(value->schema, &value->message, SQL_FIELDS_MAX, building->arena, &outline))
        return false;
    value->is_string = outline.is_string;

    bool ok = begin_columns(building, outline.fields_n);
    for (int i = 0; i < outline.fields_n && ok; i++)
        ok = add_column(building, &outline.fields[i], type_of_field(&outline.fields[i]));
    return ok;
}

/* ---- schemas ---- */

/* A schema that cannot be parsed, such as one of another format, counts as none. */
static void find_subject(const struct registry *registry, const char *name, struct sql_subject *subject) {
    const struct registry_version *newest = registry_version(registry, name, VERSION_LATEST, false);
    struct schema *schema;
    struct schema_problem why;
    if (newest && !registry_parse(registry, newest, &schema, &why))
        *subject = (struct sql_subject){schema, newest->id, {.count = 1}};
}

/* A file of Protobuf has several messages. The table is of the one that the sampled record has. */
static void choose_message(const struct registry *registry, const struct registry_version *written,
                           const struct sql_sample *sample, struct sql_subject *value) {
    struct schema *writer;
    struct schema_problem why;
    if (value->schema->type != SCHEMA_PROTOBUF || registry_parse(registry, written, &writer, &why)) return;

    struct message_indexes message;
    struct schema_data data;
    struct strbuf name;
    strbuf_init(&name, RECORD_NAME_MAX);
    if (!framing_read(writer, sample->framed, sample->framed_len, &message, &data, &why) &&
        schema_name(writer, &message, &name) &&
        schema_find_message(value->schema, strbuf_str(&name), &message))
        value->message = message;
    strbuf_free(&name);
    schema_release(writer);
}

/* Adds the id if its schema is Avro's "string", and not, say, a union with one. */
static bool add_key_id(struct sql_layout *layout, const struct registry *registry,
                       const struct registry_version *version, struct arena *arena) {
    for (int i = 0; i < layout->key_ids_n; i++)
        if (layout->key_ids[i] == version->id) return true;

    struct schema *schema;
    struct schema_problem why;
    if (layout->key_ids_n == SQL_KEY_IDS_MAX || registry_parse(registry, version, &schema, &why))
        return false;
    layout->key_ids[layout->key_ids_n++] = version->id;

    struct schema_outline outline;
    struct schema_data probe = {&layout->key.message, (const uint8_t *)"\"k\"", 3, .plain = true};
    struct strbuf bytes;
    strbuf_init(&bytes, RECORD_NAME_MAX);
    bool is_string = schema->type == SCHEMA_AVRO && !schema_outline(schema, NULL, 0, arena, &outline) &&
                     outline.is_string && !schema_encode(schema, &probe, &bytes, &why) &&
                     !strcmp(strbuf_str(&bytes), "\2k");
    strbuf_free(&bytes);
    schema_release(schema);
    return is_string;
}

/* Those of the subject, and any others that the sample has seen. */
static void find_key_ids(struct sql_layout *layout, const struct sql_sample *sample, struct arena *arena) {
    char name[SUBJECT_MAX];
    snprintf(name, sizeof name, "%s-key", sample->topic);
    const struct registry_version *const *versions;
    size_t n = registry_versions(layout->registry, name, &versions);

    bool ok = sample->key_ids_n < SQL_SAMPLED_KEY_IDS;
    for (size_t i = 0; i < n && ok; i++) ok = add_key_id(layout, layout->registry, versions[i], arena);
    for (int i = 0; i < sample->key_ids_n && ok; i++) {
        const struct registry_version *version = registry_by_id(layout->registry, sample->key_ids[i], name);
        ok = !version || add_key_id(layout, layout->registry, version, arena);
    }
    if (!ok) layout->key_ids_n = 0;
}

static bool has_value_beginning_with(const struct sql_bound *bound, const char *characters) {
    for (int i = 0; i < bound->values_n; i++) {
        struct kstr text = bound->values[i].text;
        if (text.len > 0 && strchr(characters, text.s[0])) return true;
    }
    return false;
}

/* Judges by the schema's text, because a registry can have too many schemas to parse for one lookup. */
static bool may_show_value(const struct registry_schema *schema, const struct sql_bound *bound) {
    enum schema_type type = registry_type(schema->type);
    const char *text = schema->text;
    const char *members = type == SCHEMA_AVRO ? "\"fields\"" : "\"properties\"";

    if (type == SCHEMA_PROTOBUF || (text[0] == '{' && strstr(text, members)))
        return has_value_beginning_with(bound, "{[");
    if (!strcmp(text, "\"int\"") || !strcmp(text, "\"long\""))
        return has_value_beginning_with(bound, "-0123456789");
    return true;
}

bool sql_layout_add_unseen_key_ids(struct sql_layout *layout, const struct sql_bound *bound,
                                   struct arena *arena) {
    size_t subjects_n;
    const char **subjects = registry_names(layout->registry, NAMES_SUBJECTS, NULL, &subjects_n);
    bool has_all = true;

    for (size_t i = 0; i < subjects_n; i++) {
        const struct registry_version *const *versions;
        size_t n = registry_versions(layout->registry, subjects[i], &versions);
        for (size_t k = 0; k < n; k++) {
            int known_n = layout->key_ids_n;
            if (!may_show_value(versions[k]->schema, bound)) continue;
            if (add_key_id(layout, layout->registry, versions[k], arena)) continue;

            layout->key_ids_n = known_n;
            has_all = false;
        }
    }
    free(subjects);
    return has_all;
}

static void find_schemas(struct sql_layout *layout, const struct sql_sample *sample,
                         const struct registry *registry) {
    char name[SUBJECT_MAX];
    snprintf(name, sizeof name, "%s-key", sample->topic);
    find_subject(registry, name, &layout->key);
    snprintf(name, sizeof name, "%s-value", sample->topic);
    find_subject(registry, name, &layout->value);

    int32_t id;
    if (!framing_id(sample->framed, sample->framed_len, &id)) return;
    const struct registry_version *written = registry_by_id(registry, id, name);
    if (!written) return;

    if (!layout->value.schema && !sample->fields.n) find_subject(registry, written->subject, &layout->value);
    if (layout->value.schema) choose_message(registry, written, sample, &layout->value);
}

int sql_layout_build(struct sql_layout *layout, const struct sql_sample *sample,
                     const struct sql_declared_columns *declared, struct registry *registry,
                     const struct sql_error *registry_error, struct arena *arena, struct sql_error *error) {
    *layout = (struct sql_layout){0};
    if (registry) find_schemas(layout, sample, registry);
    if (layout->key.schema || layout->value.schema) layout->registry = registry_hold(registry);

    if (registry_error) {
        layout->registry_error = arena_memdup(arena, registry_error, sizeof *registry_error);
        if (!layout->registry_error) return sql_fail_memory(error);
        layout->hides_key_schema = !layout->key.schema && sample->key_ids_n;
        layout->hides_value_schema = !layout->value.schema && sql_sample_names_schema(sample);
        layout->has_plain_values = sample->has_value && !sql_sample_names_schema(sample);
    }

    struct schema_outline key = {0};
    if (layout->key.schema && schema_outline(layout->key.schema, NULL, 0, arena, &key))
        return sql_fail_memory(error);
    layout->key.is_string = key.is_string;
    if (key.is_string) find_key_ids(layout, sample, arena);

    layout->has_envelopes = sample->fields.has_envelopes || sample->uncommitted.has_envelopes;
    layout->has_only_envelopes =
        layout->has_envelopes && !sample->fields.has_bare_objects && !layout->value.schema;

    struct building building = {layout, arena};
    bool ok;
    if (layout->value.schema)
        ok = add_schema_columns(&building);
    else if (declared)
        ok = add_declared_columns(&building, declared, sample);
    else
        ok = add_sampled_columns(&building, sample);
    if (!ok) return sql_fail_memory(error);
    memcpy(layout->columns + layout->fields_n, own_columns, sizeof own_columns);
    return 0;
}

void sql_layout_free(struct sql_layout *layout) {
    schema_release(layout->key.schema);
    schema_release(layout->value.schema);
    registry_release(layout->registry);
}
