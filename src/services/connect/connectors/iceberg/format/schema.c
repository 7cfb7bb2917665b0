/* A schema between its JSON and its tree (field.h). A table is refused if DuckDB cannot write files that all
 * readers accept for it: one with a required field, a fixed, or a map whose keys are not strings. */
#include "services/connect/connectors/iceberg/format/schema.h"

#include "base/match.h"
#include "base/mem.h"
#include "services/connect/connectors/iceberg/format/field.h"
#include "services/connect/connectors/parquet/values.h"

/* A doc with this prefix marks a field's strings as JSON. */
#define JSON_DOC "JSON text"

enum { ID_MAX = 2000000000, FIELDS_MAX = 2 * PARQUET_FIELDS_MAX };

/* The members of JSON that describe a field, by what it is in. */
static const struct role {
    const char *type, *id, *required;
} member_role = {"type", "id", "required"}, element_role = {"element", "element-id", "element-required"},
  key_role = {"key", "key-id"}, value_role = {"value", "value-id", "value-required"};

/* ---- the sink's own columns ---- */

static const struct own_field {
    const char *name;
    enum iceberg_type type;
    int children_n;
    const struct own_field *children;
} header_fields[] = {{"key", ICEBERG_STRING}, {"value", ICEBERG_BINARY}},
  header = {"element", ICEBERG_STRUCT, 2, header_fields};

static const struct own_field own_columns[OWN_COLUMNS] = {
    [OWN_PARTITION] = {ICEBERG_PARTITION_COLUMN, ICEBERG_INT},
    [OWN_OFFSET] = {ICEBERG_OFFSET_COLUMN, ICEBERG_LONG},
    [OWN_TIMESTAMP] = {ICEBERG_TIMESTAMP_COLUMN, ICEBERG_TIMESTAMPTZ},
    [OWN_KEY] = {ICEBERG_KEY_COLUMN, ICEBERG_BINARY},
    [OWN_HEADERS] = {"_kafka_headers", ICEBERG_LIST, 1, &header},
    [OWN_JSON] = {"_json", ICEBERG_JSON},
};

/* Finds or adds it. NULL: another field is in its way. */
static struct iceberg_field *ensure_field(struct iceberg_schema *schema, struct iceberg_field *parent,
                                          const struct own_field *own) {
    struct iceberg_field *field = iceberg_field_find(parent, kstr_of(own->name));
    if (!field) {
        field = iceberg_field_create(kstr_of(own->name), own->type, ++schema->last_id);
        bool clashes = iceberg_field_clashes(parent, field);
        iceberg_field_attach(parent, field, parent->children.n);
        if (clashes) return NULL;
    }

    if (own->type == ICEBERG_JSON && field->type == ICEBERG_STRING) field->type = ICEBERG_JSON;
    if (field->type != own->type && (own->type != ICEBERG_INT || field->type != ICEBERG_LONG)) return NULL;
    for (int i = 0; i < own->children_n; i++)
        if (!ensure_field(schema, field, &own->children[i])) return NULL;
    field->is_own = true;
    return field;
}

static int ensure_own_columns(struct iceberg_schema *schema, struct connect_error *error) {
    for (int i = 0; i < OWN_COLUMNS; i++) {
        schema->own[i] = ensure_field(schema, schema->root, &own_columns[i]);
        if (!schema->own[i])
            return connect_fail(error, OE_INVALID,
                                "The sink needs the column %s for itself, but the table has it with another "
                                "type or spelling. Rename that column.",
                                own_columns[i].name);
    }
    return 0;
}

/* ---- reading ---- */

static bool read_decimal(const char *text, struct iceberg_field *field) {
    if (strncmp(text, "decimal(", strlen("decimal(")) != 0) return false;

    char *end;
    long precision = strtol(text + strlen("decimal("), &end, 10);
    long scale = *end == ',' ? strtol(end + 1, &end, 10) : -1;
    field->precision = (int32_t)precision;
    field->scale = (int32_t)scale;
    return !strcmp(end, ")") && precision > 0 && precision <= PARQUET_DECIMAL_DIGITS && scale >= 0 &&
           scale <= precision;
}

static bool read_type(const struct jvalue *type, struct iceberg_field *field) {
    const char *name = jvalue_text(jvalue_get(type, "type") ?: type) ?: "";
    for (field->type = 0; field->type < ICEBERG_TYPES; field->type++)
        if (field->type == ICEBERG_DECIMAL ? read_decimal(name, field)
                                           : !strcmp(name, iceberg_type_names[field->type].iceberg))
            return true;
    return false;
}

static int refuse_field(const struct iceberg_field *field, const char *why, struct connect_error *error) {
    return connect_fail(error, OE_INVALID, "The sink cannot write to a table whose field '%s' %s.",
                        iceberg_field_named(field)->name.s, why);
}

static int read_children(struct iceberg_schema *schema, struct iceberg_field *field,
                         const struct jvalue *type, struct connect_error *error);

static int read_field(struct iceberg_schema *schema, struct iceberg_field *parent, const struct jvalue *json,
                      const struct role *role, struct connect_error *error) {
    struct kstr name = role == &member_role ? jvalue_kstr(jvalue_get(json, "name")) : kstr_of(role->type);
    int64_t id;
    if (!parquet_is_name(name) || !jvalue_integer(jvalue_get(json, role->id), 0, schema->last_id, &id))
        return connect_fail(error, OE_INVALID, "The table's schema has a field without a valid name or id.");
    if (schema->root->size > FIELDS_MAX)
        return connect_fail(error, OE_INVALID, "The table has more than %d fields. Drop some.", FIELDS_MAX);

    const struct jvalue *type = jvalue_get(json, role->type);
    struct iceberg_field *field = iceberg_field_create(name, ICEBERG_STRUCT, (int32_t)id);
    bool is_known = read_type(type, field), clashes = iceberg_field_clashes(parent, field);
    field->json = json;
    iceberg_field_attach(parent, field, parent->children.n);

    if (!is_known || (role == &key_role && field->type != ICEBERG_STRING))
        return refuse_field(
            field, "has an unsupported type, such as fixed or a map whose keys are not strings. Drop it",
            error);
    if (clashes) return refuse_field(field, "could be confused with the name of another. Rename it", error);
    if (role->required && jvalue_is(jvalue_get(json, role->required), J_TRUE))
        return refuse_field(field, "is required, or has required items. Make it optional", error);

    if (role == &member_role) strbuf_adds(&field->doc, jvalue_text(jvalue_get(json, "doc")) ?: "");
    const char *doc = strbuf_str(&iceberg_field_named(field)->doc);
    if (field->type == ICEBERG_STRING && role != &key_role && !strncmp(doc, JSON_DOC, strlen(JSON_DOC)))
        field->type = ICEBERG_JSON;
    return read_children(schema, field, type, error);
}

static int read_children(struct iceberg_schema *schema, struct iceberg_field *field,
                         const struct jvalue *type, struct connect_error *error) {
    if (field->type == ICEBERG_LIST) return read_field(schema, field, type, &element_role, error);
    if (field->type == ICEBERG_MAP)
        return read_field(schema, field, type, &key_role, error)
                   ?: read_field(schema, field, type, &value_role, error);
    if (field->type != ICEBERG_STRUCT) return 0;

    const struct jvalue *fields = jvalue_get(type, "fields");
    if (field->parent && !jvalue_count(fields))
        return refuse_field(field, "is an empty struct. Drop it", error);
    for (uint32_t i = 0; i < jvalue_count(fields); i++)
        if (read_field(schema, field, &fields->items[i], &member_role, error)) return OE_INVALID;
    return 0;
}

static struct iceberg_schema *create_empty(int32_t last_id) {
    struct iceberg_schema *schema = xcalloc(1, sizeof *schema);
    schema->root = iceberg_field_create(KSTR(""), ICEBERG_STRUCT, -1);
    schema->last_id = schema->parsed_last_id = last_id;
    schema->adoptions = 1; /* no field has been taken in it */
    arena_init(&schema->arena, SIZE_MAX);
    return schema;
}

struct iceberg_schema *iceberg_schema_create(void) {
    struct iceberg_schema *schema = create_empty(0);
    struct connect_error error;
    int err = ensure_own_columns(schema, &error);
    ASSERT(!err);
    return schema;
}

int iceberg_schema_parse(const struct jvalue *json, int32_t last_id, struct iceberg_schema **out,
                         struct connect_error *error) {
    struct iceberg_schema *schema = create_empty(last_id);
    struct strbuf text;
    strbuf_init(&text, SIZE_MAX);
    if (json) jvalue_print(json, JPRINT_AS_WRITTEN, &text);
    schema->root->json = jvalue_load(text.s, text.len, (struct jvalue_rules){0}, &schema->arena, NULL);
    strbuf_free(&text);

    int err = 0;
    if (!jvalue_is(jvalue_get(schema->root->json, "fields"), J_ARRAY) || last_id < 0 || last_id > ID_MAX)
        err = connect_fail(error, OE_INVALID, "The table's schema is not valid.");
    if (!err) err = read_children(schema, schema->root, schema->root->json, error);
    if (!err) err = ensure_own_columns(schema, error);

    if (err) iceberg_schema_free(schema);
    *out = err ? NULL : schema;
    return err;
}

void iceberg_schema_free(struct iceberg_schema *schema) {
    if (!schema) return;
    iceberg_field_remove(schema->root);
    vec_free(&schema->news);
    arena_free(&schema->arena);
    free(schema);
}

bool iceberg_schema_has_changed(const struct iceberg_schema *schema) {
    return schema->has_altered || schema->last_id != schema->parsed_last_id;
}

int32_t iceberg_schema_last_id(const struct iceberg_schema *schema) { return schema->last_id; }

int32_t iceberg_schema_column_id(const struct iceberg_schema *schema, const char *name) {
    const struct iceberg_field *field = iceberg_field_find(schema->root, kstr_of(name));
    return field ? field->id : -1;
}

/* ---- writing ---- */

void iceberg_write_other_members(const struct jvalue *parsed, const char *const *written, struct json *json) {
    const struct jmember *member;
    for (size_t i = 0; (member = jvalue_member_at(parsed, i)); i++)
        if (!names_have(written, kstr_of(member->name.text)))
            json_value(json, member->name.text, &member->value);
}

static bool holds_json(const struct iceberg_field *field) {
    while (field->type == ICEBERG_LIST || field->type == ICEBERG_MAP)
        field = field->children.at[field->children.n - 1];
    return field->type == ICEBERG_JSON;
}

static void write_doc(const struct iceberg_field *field, struct json *json) {
    const char *mark = !field->json && holds_json(field) ? JSON_DOC : "";
    char *doc = xasprintf("%s%s%s", mark, *mark && field->doc.len ? " " : "", strbuf_str(&field->doc));
    if (*doc) json_text(json, "doc", doc);
    free(doc);
}

/* A struct cannot be empty, and a list or a map needs its item. */
static bool is_withheld(const struct iceberg_field *field) {
    if (!iceberg_type_is_nested(field->type)) return field->is_withheld;
    if (field->type != ICEBERG_STRUCT) return is_withheld(field->children.at[field->children.n - 1]);

    for (int i = 0; i < field->children.n; i++)
        if (!is_withheld(field->children.at[i])) return false;
    return true;
}

static void write_field(const struct iceberg_field *field, const struct role *role, struct json *json);

static void write_nested_type(const struct iceberg_field *field, struct json *json) {
    json_text(json, "type", iceberg_type_names[field->type].iceberg);
    if (field->type == ICEBERG_LIST) write_field(field->children.at[0], &element_role, json);
    if (field->type == ICEBERG_MAP) {
        write_field(field->children.at[0], &key_role, json);
        write_field(field->children.at[1], &value_role, json);
    }
    if (field->type != ICEBERG_STRUCT) return;

    json_open_member(json, "fields", '[');
    for (int i = 0; i < field->children.n; i++) {
        const struct iceberg_field *child = field->children.at[i];
        if (is_withheld(child)) continue;

        json_open(json, '{');
        json_text(json, "name", child->name.s);
        write_field(child, &member_role, json);
        write_doc(child, json);
        iceberg_write_other_members(child->json,
                                    (const char *[]){"name", "id", "required", "type", "doc", NULL}, json);
        json_close(json, '}');
    }
    json_close(json, ']');
}

static void write_field(const struct iceberg_field *field, const struct role *role, struct json *json) {
    json_int(json, role->id, field->id);
    if (role->required) json_bool(json, role->required, false);

    if (iceberg_type_is_nested(field->type)) {
        json_open_member(json, role->type, '{');
        write_nested_type(field, json);
        json_close(json, '}');
    } else if (field->type == ICEBERG_DECIMAL) {
        strbuf_addf(json_begin_value(json, role->type), "\"decimal(%d, %d)\"", field->precision,
                    field->scale);
    } else {
        json_text(json, role->type, iceberg_type_names[field->type].iceberg);
    }
}

void iceberg_schema_write(const struct iceberg_schema *schema, int32_t schema_id, struct json *json) {
    json_open(json, '{');
    json_int(json, "schema-id", schema_id);
    write_nested_type(schema->root, json);
    iceberg_write_other_members(schema->root->json, (const char *[]){"schema-id", "type", "fields", NULL},
                                json);
    json_close(json, '}');
}
