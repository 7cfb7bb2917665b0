/* A line is an object with a member for each cell that is not null, under its field's label. Whatever DuckDB
 * would refuse or change is found here, where it costs one cell and not a whole file.
 *
 * Plain JSON is walked once, and most of its tokens are copied as they are. The others are parsed, and then
 * written like any other value. */
#include "services/connect/connectors/iceberg/rows/row.h"

#include "services/connect/connectors/iceberg/rows/cell.h"
#include "services/connect/connectors/iceberg/rows/evolution.h"
#include "services/connect/connectors/output/format.h"
#include "services/connect/connectors/parquet/values.h"
#include "services/connect/connectors/postgres/placeholder.h"
#include "services/connect/data/json.h"
#include "services/sql/tables/members.h"

enum {
    ARENA_INLINE = 8 << 10,
    NAME_SHOWN = 100, /* bytes */
    /* DuckDB's memory grows with the cells in lists and maps, even null ones, but its limit grows only with
     * the size of the lines. So an item is padded with blanks to this many bytes per field. */
    ITEM_FIELD_BYTES = 8,
    ITEM_FIELDS_MAX = 2 << 20, /* in one row */
};

struct row_writer {
    struct iceberg_schema *schema;
    struct iceberg_row *row;
    struct strbuf *out;
    struct arena arena;
    int64_t item_fields;
    int misfits;    /* so far, including those that are tried */
    bool is_trying; /* a sibling has the value, so a misfit loses nothing */
    bool has_placeholder;
    bool has_escapes; /* plain JSON has a backslash somewhere */
};

struct struct_writer {
    struct row_writer *writer;
    struct iceberg_field *field;
    uint64_t number;
    int next; /* the child that probably comes next */
};

/* ---- misfits ---- */

static void note_misfit(struct row_writer *writer, struct kstr name, const char *why, const char *type) {
    struct iceberg_row *row = writer->row;
    writer->misfits++;
    if (row->is_misfit || writer->is_trying) return;
    row->is_misfit = true;

    struct strbuf shown = {.limit = SIZE_MAX};
    json_quote(&shown, name.s, name.len < NAME_SHOWN ? (size_t)name.len : NAME_SHOWN, ESCAPES_DEFAULT);
    connect_fail(row->misfit, 0, "The field %s %s%s.", strbuf_str(&shown), why, type);
    strbuf_free(&shown);
}

static bool has_placeholder(const struct iceberg_row *row, const struct connect_value *value) {
    if (postgres_is_placeholder(row->placeholder, value)) return true;

    for (int32_t i = 0; connect_type_has_items(value->type) && i < value->n; i++)
        if (has_placeholder(row, &value->items[i])) return true;
    return false;
}

/* ---- structs ---- */

static void write_value(struct row_writer *writer, struct iceberg_field *field,
                        const struct connect_data *data);

static struct struct_writer begin_struct(struct row_writer *writer, struct iceberg_field *field) {
    return (struct struct_writer){writer, field, ++writer->schema->structs_written};
}

/* The brace takes the place of the first label's comma. */
static void end_struct(struct strbuf *out, size_t start) {
    while (start < out->len && out->s[start] == ' ') start++;
    if (start < out->len)
        out->s[start] = '{';
    else
        strbuf_add(out, "{", 1);
    strbuf_add(out, "}", 1);
}

static struct iceberg_field *find_member(struct struct_writer *members, struct kstr name) {
    if (members->next < members->field->children.n) {
        struct iceberg_field *field = members->field->children.at[members->next++];
        if (kstr_equal(name, (struct kstr){field->name.s, (int32_t)field->name.len})) return field;
    }

    struct iceberg_spelling room;
    return iceberg_field_find(members->field,
                              iceberg_field_spell(members->writer->schema, members->field, name, &room));
}

static void begin_cell(const struct struct_writer *members, struct iceberg_field *field) {
    field->struct_number = members->number;
    field->cell_start = field->cell_end = members->writer->out->len;
}

static void write_label(struct iceberg_field *field, struct strbuf *out) {
    field->has_cells = true;
    strbuf_add(out, field->label.s, field->label.len);
}

/* For a few bytes, a call of memcpy takes longer than the copy. Returns the end of what it has written. */
static inline char *copy_short(char *to, const char *from, size_t len) {
    if (len > 16) return mempcpy(to, from, len);

    if (len >= 8) {
        memcpy(to, from, 8);
        memcpy(to + len - 8, from + len - 8, 8);
    } else if (len >= 4) {
        memcpy(to, from, 4);
        memcpy(to + len - 4, from + len - 4, 4);
    } else if (len) {
        to[0] = from[0];
        to[len / 2] = from[len / 2];
        to[len - 1] = from[len - 1];
    }
    return to + len;
}

/* Most cells take this way, so it asks for room only once. */
static inline void write_cell_text(struct iceberg_field *field, const char *text, size_t len,
                                   struct strbuf *out) {
    size_t label_len = field->label.len;
    char *room = strbuf_reserve(out, label_len + len);
    if (!room) return;

    field->has_cells = true;
    out->len += label_len + len;
    *copy_short(copy_short(room, field->label.s, label_len), text, len) = '\0';
}

static void write_cell_integer(struct iceberg_field *field, int64_t number, struct strbuf *out) {
    char room[INT64_TEXT], *end = room + sizeof room;
    const char *digits = print_int_before(end, number);
    write_cell_text(field, digits, (size_t)(end - digits), out);
}

/* For a value without a schema. field: the one with this name, or NULL. */
static void write_member(const struct struct_writer *members, struct iceberg_field *field, struct kstr name,
                         const struct connect_data *data) {
    struct row_writer *writer = members->writer;
    bool is_null = data->value.type == CONNECT_NULL;
    const char *why = "has a reserved name";
    if (!field && !is_null)
        field = iceberg_evolve_member(writer->schema, members->field, name, &data->value, &why);
    if (!field || field->is_own) {
        if (!is_null) note_misfit(writer, name, why, "");
        return;
    }

    if (field->struct_number == members->number) {
        for (size_t i = field->cell_start; i < field->cell_end; i++) writer->out->s[i] = ' ';
        field->cell_end = field->cell_start;
        note_misfit(writer, name, "occurs twice", "");
        return;
    }

    begin_cell(members, field);
    if (is_null) return;
    int misfits = writer->misfits;
    write_label(field, writer->out);
    write_value(writer, field, data);
    field->cell_end = writer->out->len;

    /* An upsert has replaced a value with null. After a change of the field's type, all of them do that. */
    if (writer->misfits == misfits || !writer->row->placeholder || iceberg_type_is_nested(field->type))
        return;
    struct iceberg_field *sibling = iceberg_evolve_sibling(writer->schema, field, &data->value);
    if (sibling) write_member(members, sibling, name, data);
}

static bool parse_json(struct row_writer *writer, struct kstr text, struct connect_value *out) {
    struct jvalue json;
    struct connect_error ignored;
    return !jvalue_parse_with(text.s, (size_t)text.len, (struct jvalue_rules){.unique_names = true},
                              &writer->arena, &json, NULL) &&
           !connect_json_read_tree(&json, &writer->arena, out, &ignored);
}

/* Makes a value of checked JSON. It parses only a scalar, unless the field takes JSON. field may be NULL. */
static struct connect_data open_json(struct row_writer *writer, const struct iceberg_field *field,
                                     struct kstr text) {
    struct connect_data data = {.value = {CONNECT_JSON, .text = text}};
    if (*text.s != '{' && *text.s != '[' && (!field || field->type != ICEBERG_JSON))
        writer->out->failed |= !parse_json(writer, text, &data.value);
    return data;
}

/* An Avro union counts as its branch, and one of Protobuf's wrappers as its value. */
static struct connect_data unwrap_data(const struct connect_data *data) {
    const struct connect_schema *schema = data->schema;
    bool is_wrapper = schema->fields_n == 1 && !strcmp(schema->fields[0].name, "value");
    if (data->value.type == CONNECT_STRUCT && (is_wrapper || connect_schema_is(schema, CONNECT_AVRO_UNION)))
        for (int32_t i = 0; i < data->value.n; i++)
            if (data->value.items[i].type != CONNECT_NULL) return connect_data_item(data, i);
    return *data;
}

/* Leaves the cell out unless the whole value fits. */
static void try_cell(struct row_writer *writer, struct iceberg_field *field, struct connect_data data) {
    const struct row_writer before = *writer;
    size_t start = writer->out->len;
    writer->is_trying = true;
    write_label(field, writer->out);
    write_value(writer, field, &data);

    if (writer->misfits > before.misfits) writer->out->len = start;
    writer->misfits = before.misfits;
    writer->is_trying = before.is_trying;
}

static void write_link(struct row_writer *writer, const struct iceberg_link *link,
                       struct connect_value value) {
    const struct connect_data data = {link->source, value};
    if (!link->column) {
        note_misfit(writer, kstr_of(link->name), link->why, "");
    } else if (link->is_secondary) {
        try_cell(writer, link->column, unwrap_data(&data));
    } else {
        write_label(link->column, writer->out);
        write_value(writer, link->column, &data);
    }
}

/* values: the fields of the struct that the links were made for. */
static void write_links(struct row_writer *writer, struct iceberg_field *field,
                        const struct connect_value *values) {
    struct strbuf *out = writer->out;
    vec_each (link, &field->links) {
        if (link->source) {
            struct connect_value value = values[link->field];
            if (link->member >= 0 && value.type != CONNECT_NULL) value = value.items[link->member];
            if (value.type != CONNECT_NULL) write_link(writer, link, value);
            continue;
        }

        /* A oneof is null if none of its fields is set. */
        size_t before = out->len;
        write_label(link->column, out);
        size_t start = out->len;
        write_links(writer, link->column, values);
        if (out->len > start)
            end_struct(out, start);
        else
            out->len = before;
    }
}

/* false, and nothing is appended: the value has no fields. */
static bool write_members(struct row_writer *writer, struct iceberg_field *field,
                          const struct connect_data *data) {
    const struct connect_schema *source = data->schema;
    if (!iceberg_has_fields(data)) return false;
    if (source) {
        /* A column of another type may have a struct with the links of an earlier schema. */
        if (field->linked != writer->schema->adoptions) return false;
        if (data->value.type != CONNECT_STRUCT || data->value.n != source->fields_n) return false;
        write_links(writer, field, data->value.items);
        return true;
    }

    struct struct_writer members = begin_struct(writer, field);
    for (int32_t i = 0; i < data->value.n; i += 2) {
        struct kstr name = data->value.items[i].text;
        struct connect_data item = connect_data_item(data, i + 1);
        write_member(&members, find_member(&members, name), name, &item);
    }
    return true;
}

/* ---- lists and maps ---- */

static bool write_item(struct row_writer *writer, struct iceberg_field *field,
                       const struct connect_data *data) {
    struct strbuf *out = writer->out;
    size_t start = out->len;
    write_value(writer, field, data);

    size_t end = start + (size_t)(field->size - 1) * ITEM_FIELD_BYTES;
    if (out->len < end) strbuf_addf(out, "%*s", (int)(end - out->len), "");
    if (!field->items_written++) field->first_size = field->size;
    writer->item_fields += field->size;
    return writer->item_fields <= ITEM_FIELDS_MAX;
}

static bool write_list(struct row_writer *writer, struct iceberg_field *element,
                       const struct connect_data *data) {
    bool has_pairs = data->value.type == CONNECT_MAP && parquet_kind_of(data->schema) == PARQUET_PAIRS;
    if (!has_pairs && data->value.type != CONNECT_ARRAY) return false;

    struct connect_field parts[] = {{"key", .label = KSTR(",\"key\":")},
                                    {"value", .label = KSTR(",\"value\":")}};
    const struct connect_schema pair = {CONNECT_STRUCT, .fields = parts, .fields_n = 2};
    if (has_pairs) {
        parts[0].schema = data->schema->keys;
        parts[1].schema = data->schema->items;
    }

    strbuf_adds(writer->out, "[");
    for (int32_t i = 0; i < data->value.n; i += has_pairs ? 2 : 1) {
        struct connect_data item = connect_data_item(data, i);
        if (has_pairs)
            item = (struct connect_data){&pair, {CONNECT_STRUCT, .items = &data->value.items[i], .n = 2}};
        if (i) strbuf_adds(writer->out, ",");
        if (!write_item(writer, element, &item)) return false;
    }
    strbuf_adds(writer->out, "]");
    return true;
}

static bool write_map(struct row_writer *writer, const struct iceberg_field *map,
                      const struct connect_data *data) {
    struct connect_error ignored;
    if (data->value.type != CONNECT_MAP || parquet_check_map_keys(&data->value, &ignored)) return false;

    strbuf_adds(writer->out, "{");
    for (int32_t i = 0; i < data->value.n; i++) {
        struct connect_data item = connect_data_item(data, i);
        if (i) strbuf_adds(writer->out, i % 2 ? ":" : ",");
        if (!write_item(writer, map->children.at[i % 2], &item)) return false;
    }
    strbuf_adds(writer->out, "}");
    return true;
}

/* ---- values ---- */

static bool write_nested(struct row_writer *writer, struct iceberg_field *field, struct connect_data data) {
    if (data.value.type == CONNECT_JSON && !parse_json(writer, data.value.text, &data.value)) return false;
    if (field->type == ICEBERG_LIST) return write_list(writer, field->children.at[0], &data);
    if (field->type == ICEBERG_MAP) return write_map(writer, field, &data);

    size_t start = writer->out->len;
    if (!write_members(writer, field, &data)) return false;
    end_struct(writer->out, start);
    return true;
}

static void write_value(struct row_writer *writer, struct iceberg_field *field,
                        const struct connect_data *data) {
    struct strbuf *out = writer->out;
    size_t start = out->len;
    int64_t item_fields = writer->item_fields;

    if (data->value.type != CONNECT_NULL) {
        struct connect_data cell = *data;
        if (connect_json_is_free(data)) cell = open_json(writer, field, cell.value.text);

        enum iceberg_fit fit = ICEBERG_MISFIT;
        if (!iceberg_type_is_nested(field->type))
            fit = iceberg_cell_write(field, &cell, out);
        else if (write_nested(writer, field, cell))
            fit = ICEBERG_FITS;
        if (fit == ICEBERG_FITS) return;

        note_misfit(writer, kstr_of(iceberg_field_named(field)->name.s),
                    fit == ICEBERG_CUT
                        ? "has digits beyond the microsecond, which its cell lacks in the type "
                        : "has a value that does not fit the type ",
                    iceberg_type_names[field->type].iceberg);
        if (fit == ICEBERG_CUT) return;
        out->len = start;
        writer->item_fields = item_fields;
    }
    strbuf_adds(out, "null");
}

/* ---- plain JSON ---- */

static bool takes_token(const struct iceberg_field *field, const struct sql_token *token) {
    switch (parquet_token_type(token)) {
    case CONNECT_STRING: return field->type == ICEBERG_STRING;
    case CONNECT_INT64: return field->type == ICEBERG_LONG || field->type == ICEBERG_DOUBLE;
    case CONNECT_FLOAT64: return field->type == ICEBERG_DOUBLE;
    case CONNECT_BOOLEAN: return field->type == ICEBERG_BOOLEAN;
    default: return false;
    }
}

static bool token_has_placeholder(struct row_writer *writer, const struct sql_token *token) {
    const struct postgres_placeholder *placeholder = writer->row->placeholder;
    if (token->len < placeholder->text.len && token->len < placeholder->uuid.len) return false;

    struct connect_value value = connect_string((struct kstr){token->text + 1, token->len - 2});
    bool is_plain = token->kind == SQL_TOKEN_STRING && !token->is_irregular;
    return (is_plain || parse_json(writer, (struct kstr){token->text, token->len}, &value)) &&
           has_placeholder(writer->row, &value);
}

static void write_token(void *context, struct kstr name, const struct sql_token *token) {
    struct struct_writer *members = context;
    struct row_writer *writer = members->writer;
    struct strbuf *out = writer->out;
    if (writer->row->placeholder && token_has_placeholder(writer, token)) writer->has_placeholder = true;
    if (writer->has_placeholder) return;

    if (writer->has_escapes && memchr(name.s, '\\', (size_t)name.len)) {
        struct connect_value unescaped = {0};
        out->failed |= !parse_json(writer, (struct kstr){name.s - 1, name.len + 2}, &unescaped);
        name = unescaped.text;
    }

    struct iceberg_field *field = find_member(members, name);
    if (field && !field->is_own && field->struct_number != members->number && takes_token(field, token)) {
        begin_cell(members, field);
        write_cell_text(field, token->text, (size_t)token->len, out);
        field->cell_end = out->len;
        return;
    }

    struct connect_data data = {0};
    if (token->kind != SQL_TOKEN_NULL)
        data = open_json(writer, field, (struct kstr){token->text, token->len});
    write_member(members, field, name, &data);
}

/* ---- rows ---- */

static void write_value_columns(struct row_writer *writer, const struct connect_data *data) {
    if (data->value.type == CONNECT_NULL) return;
    if (data->schema) iceberg_evolve(writer->schema, data->schema);
    if (write_members(writer, writer->schema->root, data)) return;

    if (data->schema && !iceberg_has_fields(data)) {
        write_links(writer, writer->schema->root, &data->value);
        return;
    }

    struct struct_writer members = begin_struct(writer, writer->schema->root);
    if (data->value.type == CONNECT_JSON && data->value.text.s[0] == '{') {
        size_t len = (size_t)data->value.text.len;
        const char *padded = sql_copy_padded(&writer->arena, data->value.text.s, len);
        writer->has_escapes = memchr(data->value.text.s, '\\', len);
        if (!padded || !sql_members_each_raw(padded, len, write_token, &members)) writer->out->failed = true;
    } else {
        struct kstr name = KSTR(ICEBERG_VALUE_COLUMN);
        write_member(&members, find_member(&members, name), name, &(struct connect_data){NULL, data->value});
    }
}

static int write_headers(const struct connect_record *record, struct strbuf *out,
                         struct connect_error *error) {
    struct strbuf text = {.limit = OUTPUT_RECORD_MAX};
    int err = 0;

    strbuf_add(out, "[", 1);
    for (int i = 0; !err && i < record->headers_n; i++) {
        const struct connect_header *header = &record->headers[i];
        strbuf_adds(out, i ? ",{\"key\":" : "{\"key\":");
        json_quote(out, header->name.s, header->name.len > 0 ? (size_t)header->name.len : 0, ESCAPES_DEFAULT);

        const struct connect_data *data = &header->data;
        if (data->value.type != CONNECT_NULL) {
            /* Most are their own text, and need no copy. */
            struct kstr bytes = data->value.text;
            bool is_logical = data->schema && data->schema->logical;
            if (data->value.type != CONNECT_STRING && (data->value.type != CONNECT_BYTES || is_logical)) {
                strbuf_reset(&text);
                err = output_write_text(data, &text, error);
                bytes = (struct kstr){text.s, (int32_t)text.len};
            }
            strbuf_adds(out, ",\"value\":");
            parquet_write_bytes(bytes, out);
        }
        strbuf_adds(out, "}");
    }
    strbuf_add(out, "]", 1);
    strbuf_free(&text);
    return err;
}

static int write_own_columns(struct iceberg_field *const *own, const struct iceberg_row *row,
                             struct strbuf *out, struct connect_error *error) {
    const struct connect_record *record = row->record;
    write_cell_integer(own[OWN_PARTITION], record->origin.partition, out);
    write_cell_integer(own[OWN_OFFSET], record->origin.offset, out);
    if (record->timestamp >= 0) write_cell_integer(own[OWN_TIMESTAMP], record->timestamp * 1000, out);

    if (row->key.len >= 0) {
        const struct connect_data key = {
            .value = {CONNECT_BYTES, .text = {(const char *)row->key.p, row->key.len}}};
        write_label(own[OWN_KEY], out);
        iceberg_cell_write(own[OWN_KEY], &key, out);
    }
    if (row->is_misfit) {
        write_label(own[OWN_JSON], out);
        if (!iceberg_cell_write(own[OWN_JSON], &record->value, out))
            return connect_fail(error, OE_MALFORMED, "The value is too large, or does not match its schema.");
    }

    if (!record->headers_n) return 0;
    write_label(own[OWN_HEADERS], out);
    return write_headers(record, out, error);
}

static int write_line(struct iceberg_schema *schema, struct iceberg_row *row, struct strbuf *out,
                      struct connect_error *error) {
    const struct connect_data *value = &row->record->value;
    row->is_misfit = false;
    if (parquet_check_timestamp(row->record, error)) return OE_MALFORMED;

    uint64_t memory[ARENA_INLINE / sizeof(uint64_t)];
    struct row_writer writer = {schema, row, out,
                                .has_placeholder = row->placeholder && has_placeholder(row, &value->value)};
    size_t start = out->len;
    arena_init_with(&writer.arena, memory, sizeof memory, CONNECT_TEXT_MAX);
    if (!writer.has_placeholder) write_value_columns(&writer, value);
    arena_free(&writer.arena);

    if (writer.has_placeholder)
        return connect_fail(error, OE_MALFORMED,
                            "The record has PostgreSQL's placeholder for a large value that has not changed, "
                            "which would overwrite that value. Give the source table, and each of its "
                            "partitions, REPLICA IDENTITY FULL, "
                            "and update its rows or take a snapshot. Then set errors.tolerance=all until the "
                            "sink has passed the older records.");
    if (write_own_columns(schema->own, row, out, error)) return OE_MALFORMED;

    end_struct(out, start);
    strbuf_add(out, "\n", 1);
    return 0;
}

int iceberg_row_write(struct iceberg_schema *schema, struct iceberg_row *row, struct strbuf *out,
                      struct connect_error *error) {
    size_t start = out->len, limit = out->limit;
    if (limit - start > OUTPUT_RECORD_MAX) out->limit = start + OUTPUT_RECORD_MAX;
    int err = write_line(schema, row, out, error);
    out->limit = limit;
    if (strbuf_ok(out)) return err;

    /* The record is to blame only if the buffer has room for the longest line. */
    out->len = start;
    out->failed = false;
    strbuf_reserve(out, OUTPUT_RECORD_MAX);
    return connect_fail_size(error);
}
