/* A record is one of these:
 *
 *   a tombstone      no value; it deletes the row with its key
 *   an envelope      Debezium's change event: `op` says what happened, and `after` is the row
 *   a flat record    any other struct or JSON object; it is the row
 *
 * A name that PostgreSQL would cut is refused, because two such names could become one. */
#include "services/connect/connectors/postgres/sink/change.h"

#include <stdio.h>

#include "base/hashmap.h"
#include "base/log.h"
#include "services/connect/connectors/postgres/hints.h"
#include "services/connect/connectors/postgres/sink/scan.h"
#include "services/connect/connectors/postgres/sink/text.h"
#include "services/connect/data/value.h"

/* What is being read. */
struct reading {
    struct pgsink_change *change;
    const struct pgsink_settings *settings;
    const struct connect_record *record;
    struct connect_error *error;
    bool has_exact_values, has_units;
};

void pgsink_change_init(struct pgsink_change *change) {
    *change = (struct pgsink_change){0};
    strbuf_init(&change->table, 1024);
}

void pgsink_change_free(struct pgsink_change *change) {
    strbuf_free(&change->table);
    vec_free(&change->fields);
}

static bool has_fields(const struct connect_data *data) {
    return data->value.type == CONNECT_STRUCT || data->value.type == CONNECT_MAP;
}

/* ---- names ---- */

/* Appends a part. Without quote.identifiers it gets small letters, as a name without quotes does in SQL. */
static int extend_name(const struct reading *reading, struct pgsink_name *name, struct kstr part) {
    if (part.len > PGSINK_NAME_MAX - name->len)
        return connect_fail(reading->error, OE_MALFORMED,
                            "The name %.*s%.*s is longer than the %d bytes that PostgreSQL allows.",
                            name->len, name->text, part.len < 200 ? part.len : 200, part.s, PGSINK_NAME_MAX);

    for (int32_t i = 0; i < part.len; i++) {
        char c = part.s[i];
        if (!c) return connect_fail(reading->error, OE_MALFORMED, "A name holds a NUL character.");
        if (c >= 'A' && c <= 'Z' && !reading->settings->keeps_case) c = (char)(c - 'A' + 'a');
        name->text[name->len++] = c;
    }
    name->text[name->len] = 0;
    return 0;
}

static int extend_table_name(const struct reading *reading, struct pgsink_name *name, struct kstr part) {
    reading->change->spelling = hash_bytes(part.s, (size_t)part.len, reading->change->spelling);
    return extend_name(reading, name, part);
}

static int extend_name_by_variable(const struct reading *reading, struct pgsink_name *name,
                                   struct kstr variable) {
    if (kstr_is(variable, "topic")) {
        int32_t begin = name->len;
        int rc = extend_table_name(reading, name, kstr_of(reading->record->topic));
        for (int32_t i = begin; i < name->len && !reading->settings->keeps_dots; i++)
            if (name->text[i] == '.') name->text[i] = '_';
        return rc;
    }

    int32_t prefix = KSTR("source.").len;
    struct kstr field = {variable.s + prefix, variable.len - prefix};
    struct connect_data source, part;
    if (!reading->change->is_envelope ||
        !connect_data_member(&reading->record->value, KSTR("source"), &source) ||
        !connect_data_member(&source, field, &part) || part.value.type != CONNECT_STRING)
        return connect_fail(reading->error, OE_MALFORMED,
                            "collection.name.format needs a change event with the text %.*s.", variable.len,
                            variable.s);
    return extend_table_name(reading, name, part.value.text);
}

static int add_name_part(const struct reading *reading, const struct pgsink_name *name) {
    if (!name->len) return connect_fail(reading->error, OE_MALFORMED, "The name of the table is empty.");
    postgres_add_name(&reading->change->table, pgsink_name_text(name));
    return 0;
}

/* The format has been checked: each ${ has its }. */
static int add_table_name(const struct reading *reading, struct kstr format) {
    struct pgsink_name name = {0};
    for (const char *at = format.s, *end = at + format.len; at < end;) {
        int rc;
        if (at[0] == '$' && at[1] == '{') {
            struct kstr variable = {at + 2, (int32_t)strcspn(at + 2, "}")};
            rc = extend_name_by_variable(reading, &name, variable);
            at = variable.s + variable.len + 1;
        } else {
            rc = extend_name(reading, &name, (struct kstr){at++, 1});
        }
        if (rc) return rc;
    }

    return add_name_part(reading, &name);
}

/* Confluent's sink puts the topic into the format first. The result is [[DATABASE.]SCHEMA.]TABLE. */
static int add_split_table_name(const struct reading *reading, struct kstr format) {
    char whole[4 * PGSINK_NAME_MAX] = ""; /* if it is cut, one of three parts is too long anyway */
    size_t len = 0;
    for (const char *at = format.s; at < format.s + format.len && len < sizeof whole;) {
        struct kstr part =
            take_prefix(&at, "${topic}") ? kstr_of(reading->record->topic) : (struct kstr){at++, 1};
        len += (size_t)snprintf(whole + len, sizeof whole - len, "%.*s", part.len, part.s);
    }

    const char *rest = whole;
    int dots = 0;
    for (const char *c = whole; *c; c++) dots += *c == '.';
    if (dots > 2 || (dots == 2 && !kstr_is(take_until(&rest, "."), reading->settings->target.database)))
        return connect_fail(reading->error, OE_INVALID,
                            "The name %s is read as DATABASE.SCHEMA.TABLE, and is not in this database. Set "
                            "table.name.format, or shorten the topic with the transformation RegexRouter.",
                            whole);
    if (dots == 2) rest++;
    reading->change->names_schema = dots > 0;

    for (;; strbuf_adds(&reading->change->table, ".")) {
        struct pgsink_name name = {0};
        int rc = extend_name(reading, &name, take_until(&rest, "."));
        if (!rc) rc = add_name_part(reading, &name);
        if (rc || !take_prefix(&rest, ".")) return rc;
    }
}

static int read_table_name(const struct reading *reading) {
    strbuf_reset(&reading->change->table);
    if (reading->settings->splits_topic && strchr(reading->record->topic, '.'))
        return add_split_table_name(reading, reading->settings->table_format);

    reading->change->names_schema = reading->settings->schema_format.len > 0;
    if (reading->change->names_schema) {
        int rc = add_table_name(reading, reading->settings->schema_format);
        if (rc) return rc;
        strbuf_adds(&reading->change->table, ".");
    }

    int rc = add_table_name(reading, reading->settings->table_format);
    if (!rc && !strbuf_ok(&reading->change->table)) return connect_fail_size(reading->error);
    return rc;
}

/* ---- fields ---- */

static struct kstr field_after(const struct connect_header *header, struct kstr prefix) {
    const struct kstr name = header->name;
    if (name.len < prefix.len || memcmp(name.s, prefix.s, (size_t)prefix.len) != 0 ||
        header->data.value.type != CONNECT_STRING)
        return KSTR_NULL;
    return (struct kstr){name.s + prefix.len, name.len - prefix.len};
}

struct kstr pgsink_field_of_header(const struct connect_header *header) {
    return field_after(header, KSTR(POSTGRES_EXACT_HEADER));
}

static bool has_hints(const struct connect_record *record, struct kstr prefix) {
    for (int i = 0; i < record->headers_n; i++)
        if (field_after(&record->headers[i], prefix).s) return true;
    return false;
}

/* The value of the header with this prefix and the field's name, or "". */
static struct kstr find_hint(const struct connect_record *record, struct kstr prefix, struct kstr field) {
    for (int i = 0; field.len > 0 && i < record->headers_n; i++) {
        const struct connect_header *header = &record->headers[i];
        if (header->name.len == prefix.len + field.len && kstr_equal(field_after(header, prefix), field))
            return header->data.value.text;
    }
    return KSTR("");
}

static int add_field(const struct reading *reading, struct kstr name, struct connect_data data, bool is_key) {
    struct pgsink_change *change = reading->change;
    if (change->fields.n == 2 * PGSINK_COLUMNS_MAX)
        return connect_fail(reading->error, OE_MALFORMED,
                            "The record has more fields than a table can have.");

    struct kstr exact = KSTR("");
    if (reading->has_exact_values && !is_key)
        exact = find_hint(reading->record, KSTR(POSTGRES_EXACT_HEADER), name);
    struct pgsink_unit unit = {0};
    if (reading->has_units && (!is_key || reading->settings->follows_key_hints)) {
        struct kstr header = find_hint(reading->record, KSTR(POSTGRES_UNIT_HEADER), name);
        unit = pgsink_unit_read(postgres_unit_read(header, &data.value));
    }

    /* Debezium adds this where it has had to change a name, if it is told to propagate columns' types. */
    const char *source_name = connect_schema_parameter(data.schema, "__debezium.source.column.name");
    if (source_name) name = kstr_of(source_name);
    if (name.len <= 0) return connect_fail(reading->error, OE_MALFORMED, "A field has no name.");

    vec_reserve(&change->fields, 1);
    struct pgsink_field *field = &change->fields.at[change->fields.n++];
    field->column.len = 0;
    field->data = data;
    field->is_key = is_key;
    field->exact = exact;
    field->unit = unit;
    return extend_name(reading, &field->column, name);
}

static bool is_field_wanted(const struct reading *reading, struct kstr name) {
    const struct pgsink_settings *settings = reading->settings;
    if (!settings->listed_fields.n) return true;

    for (int i = 0; i < settings->listed_fields.n; i++) {
        const char *entry = settings->listed_fields.at[i], *colon = strchr(entry, ':');
        if (colon && !kstr_is((struct kstr){entry, (int32_t)(colon - entry)}, reading->record->topic))
            continue;
        if (kstr_is(name, colon ? colon + 1 : entry)) return !settings->excludes_listed_fields;
    }
    return settings->excludes_listed_fields;
}

static bool is_among(const struct pgsink_names *names, struct kstr name) {
    for (int i = 0; i < names->n; i++)
        if (kstr_is(name, names->at[i])) return true;
    return false;
}

static bool is_key_field(const struct reading *reading, struct kstr name) {
    const struct pgsink_settings *settings = reading->settings;
    if (settings->key_fields.n) return is_among(&settings->key_fields, name);
    return !settings->filters_key_fields || is_field_wanted(reading, name);
}

/* Adds the fields of a struct or a map, in their order. */
static int add_fields(const struct reading *reading, const struct connect_data *row, bool is_key) {
    for (int32_t i = 0; i < row->value.n; i += row->value.type == CONNECT_MAP ? 2 : 1) {
        struct kstr name = KSTR_NULL;
        if (row->value.type == CONNECT_STRUCT)
            name = kstr_of(row->schema->fields[i].name);
        else if (row->value.items[i].type == CONNECT_STRING)
            name = row->value.items[i].text;
        struct connect_data data = connect_data_item(row, row->value.type == CONNECT_MAP ? i + 1 : i);

        bool is_wanted = is_key ? is_key_field(reading, name) : is_field_wanted(reading, name);
        int rc = is_wanted ? add_field(reading, name, data, is_key) : 0;
        if (rc) return rc;
    }
    return 0;
}

/* ---- the key ---- */

/* A part of a key would name other rows too, so each of primary.key.fields must be there. */
static int add_key_fields(const struct reading *reading, const struct connect_data *holder,
                          const char *part) {
    const struct pgsink_names *names = &reading->settings->key_fields;
    for (int i = 0; i < names->n; i++) {
        struct connect_data member;
        if (!connect_data_member(holder, kstr_of(names->at[i]), &member))
            return connect_fail(reading->error, OE_MALFORMED, "The record's %s lacks the field %s of %s.",
                                part, names->at[i], reading->settings->vendor->key_fields);
    }
    return add_fields(reading, holder, true);
}

static int add_record_key(const struct reading *reading) {
    const struct connect_data *key = &reading->record->key;
    if (key->value.type == CONNECT_NULL)
        return connect_fail(reading->error, OE_MALFORMED, "The record has no key, which %s=record_key needs.",
                            reading->settings->vendor->key_mode);
    if (has_fields(key)) return add_key_fields(reading, key, "key");

    if (reading->settings->key_fields.n != 1)
        return connect_fail(reading->error, OE_MALFORMED,
                            "The record's key has no fields, so %s must name one column for it.",
                            reading->settings->vendor->key_fields);
    return add_field(reading, kstr_of(reading->settings->key_fields.at[0]), *key, true);
}

static int add_origin(const struct reading *reading) {
    const struct connect_origin *origin = &reading->record->origin;
    const struct connect_value parts[] = {
        {CONNECT_STRING, .text = kstr_of(origin->topic)},
        {CONNECT_INT32, .integer = origin->partition},
        {CONNECT_INT64, .integer = origin->offset},
    };

    int rc = 0;
    for (size_t i = 0; !rc && i < sizeof parts / sizeof *parts; i++) {
        struct connect_data data = {connect_schema_plain(parts[i].type, false), parts[i]};
        rc = add_field(reading, kstr_of(reading->settings->origin_columns[i]), data, true);
    }
    return rc;
}

static int add_headers(const struct reading *reading) {
    const struct pgsink_names *names = &reading->settings->key_fields;
    for (int i = 0; i < reading->record->headers_n; i++) {
        const struct connect_header *header = &reading->record->headers[i];
        int rc = !names->n || is_among(names, header->name)
                     ? add_field(reading, header->name, header->data, true)
                     : 0;
        if (rc) return rc;
    }

    if (reading->change->fields.n < names->n)
        return connect_fail(reading->error, OE_MALFORMED, "The record lacks a header of primary.key.fields.");
    return 0;
}

static int add_key(const struct reading *reading, const struct connect_data *row) {
    int rc = 0;
    switch (reading->settings->key_mode) {
    case PGSINK_KEY_NONE: return 0;
    case PGSINK_KEY_KAFKA: rc = add_origin(reading); break;
    case PGSINK_KEY_RECORD_KEY: rc = add_record_key(reading); break;
    case PGSINK_KEY_RECORD_VALUE: rc = add_key_fields(reading, row, "value"); break;
    case PGSINK_KEY_RECORD_HEADER: rc = add_headers(reading); break;
    }

    if (!rc && !reading->change->fields.n)
        return connect_fail(reading->error, OE_MALFORMED,
                            "The record has nothing where %s looks for its key.",
                            reading->settings->vendor->key_mode);
    return rc;
}

/* ---- the action ---- */

static bool has_member(const struct connect_data *data, const char *name) {
    struct connect_data member;
    return connect_data_member(data, kstr_of(name), &member);
}

/* An application's own record may well have a field `op`, so that alone does not tell. */
static bool is_envelope(const struct connect_data *value, struct kstr op) {
    const char *name = value->schema ? value->schema->name : NULL;
    const char *last_dot = name ? strrchr(name, '.') : NULL;
    if (last_dot && !strcmp(last_dot, ".Envelope")) return true;
    if (name || op.len != 1) return false;

    return has_member(value, "after") || has_member(value, "before") ||
           (op.s[0] == 't' && has_member(value, "source"));
}

/* Null: it has none. */
static struct kstr find_op(const struct connect_data *value) {
    struct connect_data member;
    bool has_op = connect_data_member(value, KSTR("op"), &member) && member.value.type == CONNECT_STRING;
    return has_op ? member.value.text : KSTR_NULL;
}

bool pgsink_record_may_be_update(const struct connect_record *record) {
    struct kstr op = find_op(&record->value);
    if (is_envelope(&record->value, op)) return kstr_is(op, "u");

    for (int i = 0; i < record->headers_n; i++)
        if (kstr_is(record->headers[i].name, "__debezium.oldkey")) return false;
    return true;
}

/* Sets the action, and for a write the row. */
static int read_action(const struct reading *reading, struct connect_data *row) {
    struct pgsink_change *change = reading->change;
    const struct connect_data *value = &reading->record->value;
    if (value->value.type == CONNECT_NULL) {
        change->action = PGSINK_DELETE;
        return 0;
    }
    if (!has_fields(value))
        return connect_fail(
            reading->error, OE_MALFORMED,
            "The record's value is neither a struct nor a JSON object. Check value.converter.");

    struct kstr op = find_op(value);
    change->is_envelope = is_envelope(value, op);
    change->action = PGSINK_WRITE;

    if (!change->is_envelope)
        *row = *value;
    else if (kstr_is(op, "d"))
        change->action = PGSINK_DELETE;
    else if (kstr_is(op, "t"))
        change->action = PGSINK_TRUNCATE;
    else if (!connect_data_member(value, KSTR("after"), row) || !has_fields(row))
        return connect_fail(reading->error, OE_MALFORMED, "The change event has no row in its field after.");
    return 0;
}

static bool format_needs_source(struct kstr format) {
    return format.len && memmem(format.s, (size_t)format.len, "${source.", strlen("${source."));
}

static bool is_action_wanted(const struct reading *reading) {
    const struct pgsink_settings *settings = reading->settings;
    const struct pgsink_change *change = reading->change;
    if (change->action == PGSINK_TRUNCATE) return settings->applies_truncates;
    if (change->action != PGSINK_DELETE) return true;

    /* A tombstone has no source to name its table. It follows a delete event, which has. */
    if (!change->is_envelope &&
        (format_needs_source(settings->schema_format) || format_needs_source(settings->table_format)))
        return false;
    return settings->applies_deletes;
}

int pgsink_change_read(struct pgsink_change *change, const struct pgsink_settings *settings,
                       const struct connect_record *record, struct connect_error *error) {
    const struct reading reading = {change,
                                    settings,
                                    record,
                                    error,
                                    settings->follows_hints && has_hints(record, KSTR(POSTGRES_EXACT_HEADER)),
                                    settings->follows_hints && has_hints(record, KSTR(POSTGRES_UNIT_HEADER))};
    change->record = record;
    change->action = PGSINK_NOTHING;
    change->is_envelope = change->is_skipped_truncate = false;
    change->spelling = 0;
    change->fields.n = 0;

    const struct connect_schema *schema = record->value.schema;
    if (schema && schema->name && strstr(schema->name, ".SchemaChangeValue")) {
        LOG_LIMITED(LOG_WARN, "connect", "the topic %s holds schema changes, which are no rows: skipped",
                    record->origin.topic);
        return 0;
    }

    struct connect_data row = {0};
    int rc = read_action(&reading, &row);
    if (rc) return rc;
    if (!is_action_wanted(&reading)) {
        change->is_skipped_truncate = change->action == PGSINK_TRUNCATE;
        change->action = PGSINK_NOTHING;
        return 0;
    }

    rc = read_table_name(&reading);
    if (!rc && change->action != PGSINK_TRUNCATE) rc = add_key(&reading, &row);
    if (!rc && change->action == PGSINK_WRITE) rc = add_fields(&reading, &row, false);
    return rc;
}

/* ---- two changes ---- */

static bool are_equal(const struct connect_value *a, const struct connect_value *b) {
    if (a->type != b->type) return false;

    switch (a->type) {
    case CONNECT_NULL: return true;
    case CONNECT_BOOLEAN: return a->boolean == b->boolean;
    case CONNECT_INT8:
    case CONNECT_INT16:
    case CONNECT_INT32:
    case CONNECT_INT64: return a->integer == b->integer;
    case CONNECT_FLOAT32:
    case CONNECT_FLOAT64: return a->real == b->real;
    case CONNECT_ARRAY:
    case CONNECT_MAP:
    case CONNECT_STRUCT: break;
    default: return kstr_equal(a->text, b->text);
    }

    if (a->n != b->n) return false;
    for (int32_t i = 0; i < a->n; i++)
        if (!are_equal(&a->items[i], &b->items[i])) return false;
    return true;
}

/* The value that the change has for the column of another's field, or NULL. */
static const struct connect_value *find_value(const struct pgsink_change *change,
                                              const struct pgsink_field *other) {
    for (int i = 0; i < change->fields.n; i++) {
        const struct pgsink_field *field = &change->fields.at[i];
        if (field->is_key == other->is_key && !strcmp(field->column.text, other->column.text))
            return &field->data.value;
    }
    return NULL;
}

static bool has_all_values(const struct pgsink_change *later, const struct pgsink_change *earlier,
                           const struct postgres_placeholder *placeholder) {
    for (int i = 0; i < earlier->fields.n; i++) {
        const struct pgsink_field *field = &earlier->fields.at[i];
        if (!field->is_key && later->action == PGSINK_DELETE) continue;

        const struct connect_value *value = find_value(later, field);
        if (!value || postgres_is_placeholder(placeholder, value)) return false;
        if (field->is_key && !are_equal(value, &field->data.value)) return false;
    }
    return true;
}

bool pgsink_change_replaces(const struct pgsink_change *later, const struct pgsink_change *earlier,
                            const struct pgsink_settings *settings) {
    if (later->action == PGSINK_NOTHING) return false;
    if (strcmp(strbuf_str(&later->table), strbuf_str(&earlier->table)) != 0) return false;
    if (later->action == PGSINK_TRUNCATE) return true;

    struct arena arena;
    arena_init(&arena, CONNECT_TEXT_MAX);
    const struct postgres_placeholder *placeholder =
        postgres_placeholder_of(later->record, &settings->encoding.placeholder, &arena);
    bool replaces = placeholder && has_all_values(later, earlier, placeholder);
    arena_free(&arena);
    return replaces;
}
