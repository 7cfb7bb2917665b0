/* One pass finds the columns, and writes each row for them. A row that brings nothing new is not parsed, and
 * is copied as it is. A second pass is needed only if a column becomes JSON text after it has had values.
 *
 * DuckDB could guess types too, but it takes strings for dates, rounds numbers, and fails a file for one
 * row. */
#include "services/connect/connectors/objects/parquet_infer.h"

#include "base/hashmap.h"
#include "base/io/clock.h"
#include "base/io/objects/store.h"
#include "base/json/value.h"
#include "base/match.h"
#include "services/connect/data/json.h"
#include "services/sql/tables/members.h"

#define WHOLE_COLUMN "_json"
#define PLAIN_MARK "=" /* begins a line whose rest is the value itself */

enum {
    VALUE_MAX = 8 << 20, /* bytes; the tree of a longer one could take too much memory */
    WRITE_BYTES = 256 << 10,
    ROW_ARENA_INLINE = 16 << 10,
    CELLS_BASE_BYTES = 64 << 20,
};

/* What a column has had, as bits. */
enum {
    HAS_BOOLEAN = 1,
    HAS_INTEGER = 2,
    HAS_WIDE_INTEGER = 4,
    HAS_REAL = 8,
    HAS_STRING = 16,
    HAS_OTHER = 32
};

struct column {
    struct kstr name; /* with a NUL after it */
    unsigned kinds;
    bool is_text;       /* JSON as text */
    bool has_backslash; /* so its name is not spelled like that in JSON */
    uint64_t last_row;  /* the number of the last row that has had it */
};

struct inference {
    const struct output_format *format;
    struct arena *arena; /* for the columns */
    VEC(struct column *) columns;
    struct hashmap by_name;
    int columns_max;
    bool has_whole_values;

    struct file *file;
    int64_t file_bytes;
    struct strbuf rows; /* those that are not in the file yet */
    struct strbuf text;
    size_t longest_line;
    uint64_t rows_read;
    bool keeps_text;     /* the first pass has found no column */
    bool has_stale_rows; /* they were written for a type that their column has lost */
};

struct row {
    struct inference *inference;
    struct arena *arena;
    struct sql_token quoted; /* its value, as a string in the line; null: a tombstone, or plain */
    struct kstr text;        /* the value's JSON, padded; NULL: a tombstone */
    struct jvalue value;     /* null if it has not been parsed */

    /* While its members are compared with the columns. */
    int members;
    bool is_usual;
};

bool parquet_infer_write_plain(const struct output_format *format, const struct connect_record *record,
                               struct strbuf *out) {
    const struct connect_value *value = &record->value.value;
    if (format->has_envelope || value->type != CONNECT_JSON || value->text.len > VALUE_MAX) return false;

    struct connect_error ignored;
    strbuf_adds(out, PLAIN_MARK);
    out->failed |= connect_json_write(&record->value, CONNECT_JSON_READABLE, out, &ignored) != 0;
    return true;
}

/* ---- reading ---- */

static void find_value(void *context, struct kstr name, const struct sql_token *value) {
    struct row *row = context;
    if (kstr_is(name, "value")) row->quoted = *value;
}

/* Each quote has a backslash. Usually there is no other, and then it is enough to drop them all. */
static size_t unescape_value(const struct sql_token *quoted, char *out) {
    const char *text = quoted->text + 1;
    size_t n = (size_t)quoted->len - 2, len = 0, quotes = 0;
#pragma GCC unroll 8
    for (size_t i = 0; i < n; i++) {
        char c = text[i];
        out[len] = c;
        len += c != '\\';
        quotes += c == '"';
    }
    return len + quotes == n ? len : sql_token_unescape(quoted, out);
}

static int read_row(struct kstr line, struct row *row) {
    if (line.s[0] == *PLAIN_MARK) {
        row->text = (struct kstr){line.s + 1, line.len - 1};
        return 0;
    }

    const int32_t head = sizeof "{\"value\":" - 1;
    if (row->inference->format->has_envelope)
        sql_members_each_raw(line.s, (size_t)line.len, find_value, row);
    else if (line.len > head)
        row->quoted = (struct sql_token){line.s + head, line.len - head - 1, SQL_TOKEN_STRING};
    if (row->quoted.kind != SQL_TOKEN_STRING) return 0;

    /* The string is UTF-8, so it does not grow. */
    ASSERT(row->quoted.text[0] == '"');
    char *text = arena_alloc(row->arena, (size_t)row->quoted.len + SQL_PADDING);
    if (!text) return OE_NOMEM;
    row->text = (struct kstr){text, (int32_t)unescape_value(&row->quoted, text)};
    memset(text + row->text.len, 0, SQL_PADDING);
    return 0;
}

static int parse_row(struct row *row) {
    if (row->text.len > VALUE_MAX) return 0;

    struct jvalue_rules rules = {.unique_names = true, .tells_nomem = true};
    int err = jvalue_parse_with(row->text.s, (size_t)row->text.len, rules, row->arena, &row->value, NULL);
    if (err) row->value = (struct jvalue){J_NULL};
    return err == OE_NOMEM ? err : 0;
}

/* ---- columns ---- */

/* Rows that have all their columns are within this limit, because a member takes at least six bytes. */
static int count_affordable_columns(const struct range_object *object) {
    size_t rows = object->records < PARQUET_GROUP_ROWS ? (size_t)object->records : PARQUET_GROUP_ROWS;
    size_t columns =
        (CELLS_BASE_BYTES + object->content.len / 6 * PARQUET_CELL_BYTES) / (PARQUET_CELL_BYTES * (rows + 1));
    return columns < PARQUET_FIELDS_MAX ? (int)columns : PARQUET_FIELDS_MAX;
}

static unsigned kind_of_number(const struct jvalue *number, struct arena *arena) {
    const int64_t exact_in_double = INT64_C(1) << 53;
    struct connect_value value;
    struct connect_error ignored;

    if (connect_json_read_tree(number, arena, &value, &ignored)) return HAS_OTHER;
    if (value.type != CONNECT_INT64) return value.type == CONNECT_FLOAT64 ? HAS_REAL : HAS_OTHER;
    return value.integer > exact_in_double || value.integer < -exact_in_double ? HAS_WIDE_INTEGER
                                                                               : HAS_INTEGER;
}

static unsigned kind_of(const struct jvalue *value, struct arena *arena) {
    switch (value->kind) {
    case J_NULL: return 0;
    case J_FALSE:
    case J_TRUE: return HAS_BOOLEAN;
    case J_NUMBER: return kind_of_number(value, arena);
    case J_STRING: return parquet_is_utf8(jvalue_kstr(value)) ? HAS_STRING : HAS_OTHER;
    default: return HAS_OTHER;
    }
}

/* NULL: JSON as text. */
static const struct connect_schema *schema_of(const struct column *column) {
    unsigned kinds = column->kinds;

    if (!(kinds & ~(unsigned)HAS_STRING)) return connect_schema_plain(CONNECT_STRING, true);
    if (kinds == HAS_BOOLEAN) return connect_schema_plain(CONNECT_BOOLEAN, true);
    if (!(kinds & ~(unsigned)(HAS_INTEGER | HAS_WIDE_INTEGER)))
        return connect_schema_plain(CONNECT_INT64, true);
    if (!(kinds & ~(unsigned)(HAS_INTEGER | HAS_REAL))) return connect_schema_plain(CONNECT_FLOAT64, true);
    return NULL;
}

static struct column *find_column(const struct inference *inference, const struct jvalue *name) {
    return hashmap_get(&inference->by_name, name->text, name->len);
}

static bool may_add_column(const struct inference *inference, struct kstr name) {
    if (inference->columns.n >= inference->columns_max || kstr_is_ignoring_case(name, WHOLE_COLUMN))
        return false;
    if (!parquet_is_name(name)) return false;

    for (int i = 0; i < inference->columns.n; i++)
        if (kstr_is_ignoring_case(name, inference->columns.at[i]->name.s)) return false;
    return true;
}

/* NULL: there is no memory. */
static struct column *add_column(struct inference *inference, struct kstr name) {
    struct column *column = arena_calloc(inference->arena, 1, sizeof *column);
    if (column) column->name = kstr_of(arena_strndup(inference->arena, name.s, (size_t)name.len));
    if (!column || !column->name.s) return NULL;

    column->has_backslash = strchr(column->name.s, '\\');
    vec_push(&inference->columns, column);
    hashmap_put(&inference->by_name, column->name.s, (size_t)name.len, column);
    return column;
}

static int learn_row(struct inference *inference, const struct row *row) {
    if (row->value.kind != J_OBJECT) inference->has_whole_values = true;

    const struct jmember *member;
    for (size_t i = 0; (member = jvalue_member_at(&row->value, i)); i++) {
        struct column *column = find_column(inference, &member->name);
        if (!column && !may_add_column(inference, jvalue_kstr(&member->name))) {
            inference->has_whole_values = true;
            return 0;
        }

        if (!column) column = add_column(inference, jvalue_kstr(&member->name));
        if (!column) return OE_NOMEM;

        bool has_typed_values = column->kinds && !column->is_text;
        column->kinds |= kind_of(&member->value, row->arena);
        column->is_text = !schema_of(column);
        inference->has_stale_rows |= has_typed_values && column->is_text;
    }
    return 0;
}

/* NULL: there is no memory. */
static const struct connect_schema *make_schema(const struct inference *inference) {
    int n = inference->columns.n;
    struct connect_schema *schema = arena_calloc(inference->arena, 1, sizeof *schema);
    struct connect_field *fields = arena_calloc(inference->arena, (size_t)n + 1, sizeof *fields);
    if (!schema || !fields) return NULL;

    for (int i = 0; i < n; i++)
        fields[i] =
            (struct connect_field){inference->columns.at[i]->name.s, schema_of(inference->columns.at[i])};
    if (inference->has_whole_values) fields[n++] = (struct connect_field){WHOLE_COLUMN};
    *schema = (struct connect_schema){CONNECT_STRUCT, .fields = fields, .fields_n = n};
    return schema;
}

static void check_member(void *context, struct kstr name, const struct sql_token *value) {
    static const unsigned kinds[] = {[CONNECT_BOOLEAN] = HAS_BOOLEAN,
                                     [CONNECT_INT64] = HAS_INTEGER,
                                     [CONNECT_FLOAT64] = HAS_REAL,
                                     [CONNECT_STRING] = HAS_STRING,
                                     [CONNECT_JSON] = HAS_OTHER};
    struct row *row = context;
    const struct inference *inference = row->inference;
    if (!row->is_usual) return;

    /* The members are usually in the order of the columns. */
    struct column *column =
        row->members < inference->columns.n ? inference->columns.at[row->members++] : NULL;
    if (!column || !kstr_equal(column->name, name))
        column = hashmap_get(&inference->by_name, name.s, (size_t)name.len);

    unsigned kind = kinds[parquet_token_type(value)];
    row->is_usual = column && !column->has_backslash && column->last_row != inference->rows_read &&
                    (!kind || (!column->is_text && column->kinds & kind));
    if (column) column->last_row = inference->rows_read;
}

/* Can DuckDB read the value as it is, into the columns as they are? */
static bool is_usual(struct row *row) {
    row->is_usual = true;
    return row->text.len <= VALUE_MAX &&
           sql_members_each_raw(row->text.s, (size_t)row->text.len, check_member, row) && row->is_usual;
}

/* ---- writing ---- */

static void write_name(const struct jvalue *name, bool is_first, struct strbuf *out) {
    if (!is_first) strbuf_adds(out, ",");
    json_quote(out, name->text, name->len, ESCAPES_DEFAULT);
    strbuf_adds(out, ":");
}

static void write_cell(struct inference *inference, const struct jmember *member) {
    if (member->value.kind == J_NULL || !find_column(inference, &member->name)->is_text) {
        jvalue_print(&member->value, JPRINT_AS_WRITTEN, &inference->rows);
        return;
    }

    struct strbuf *text = &inference->text;
    strbuf_reset(text);
    jvalue_print(&member->value, JPRINT_AS_WRITTEN, text);
    json_quote(&inference->rows, strbuf_str(text), text->len, ESCAPES_DEFAULT);
    inference->rows.failed |= text->failed;
}

static bool has_all_columns(const struct inference *inference, const struct jvalue *value) {
    for (uint32_t i = 0; value->kind == J_OBJECT && i < value->len; i++)
        if (!find_column(inference, &value->members[i].name)) return false;
    return value->kind == J_OBJECT;
}

static void write_struct(struct inference *inference, const struct row *row) {
    struct strbuf *out = &inference->rows;
    strbuf_adds(out, "{");

    if (has_all_columns(inference, &row->value)) {
        for (uint32_t i = 0; i < row->value.len; i++) {
            write_name(&row->value.members[i].name, !i, out);
            write_cell(inference, &row->value.members[i]);
        }
    } else {
        strbuf_adds(out, inference->keeps_text ? "\"value\":" : "\"" WHOLE_COLUMN "\":");
        json_quote(out, row->text.s, (size_t)row->text.len, ESCAPES_DEFAULT);
    }
    strbuf_adds(out, "}");
}

static int write_row(struct inference *inference, struct kstr line, struct row *row) {
    struct strbuf *out = &inference->rows;
    bool has_envelope = inference->format->has_envelope;
    if (!row->text.s || (inference->keeps_text && has_envelope)) {
        strbuf_add(out, line.s, (size_t)line.len);
        return 0;
    }

    if (has_envelope) strbuf_add(out, line.s, (size_t)(row->quoted.text - line.s));
    if (inference->keeps_text) {
        write_struct(inference, row); /* unparsed, so it is written whole */
    } else if (is_usual(row)) {
        strbuf_add(out, row->text.s, (size_t)row->text.len);
    } else {
        if (parse_row(row) || learn_row(inference, row)) return OE_NOMEM;
        write_struct(inference, row);
    }
    if (!has_envelope) return 0;

    const char *after = row->quoted.text + row->quoted.len;
    strbuf_add(out, after, (size_t)(line.s + line.len - after));
    return 0;
}

/* ---- the whole ---- */

static int write_rows(struct inference *inference, struct strbuf *lines, const atomic_bool *is_stopping) {
    char *last = strbuf_reserve(lines, SQL_PADDING);
    if (!last) return OE_NOMEM;
    memset(last, 0, SQL_PADDING);

    uint64_t memory[ROW_ARENA_INLINE / sizeof(uint64_t)];
    struct arena arena;
    struct strbuf *out = &inference->rows;
    arena_init_with(&arena, memory, sizeof memory, SIZE_MAX);
    inference->file_bytes = 0;

    int err = 0;
    for (const char *at = lines->s, *end; !err && at < last; at = end + 1) {
        end = memchr(at, '\n', (size_t)(last - at));
        struct kstr line = {at, (int32_t)(end - at)};
        struct row row = {inference, &arena};
        size_t start = out->len;
        inference->rows_read++;

        err = atomic_load(is_stopping) ? OE_CLOSED : read_row(line, &row);
        if (!err) err = write_row(inference, line, &row);
        strbuf_add(out, "\n", 1);
        if (!err && !strbuf_ok(out)) err = OE_NOMEM;

        if (out->len - start > inference->longest_line) inference->longest_line = out->len - start;
        arena_reset(&arena);
        if (err || (out->len < WRITE_BYTES && end + 1 < last)) continue;

        err = file_pwrite(inference->file, out->s, out->len, inference->file_bytes);
        inference->file_bytes += (int64_t)out->len;
        strbuf_reset(out);
    }
    arena_free(&arena);
    return err;
}

int parquet_infer_columns(struct range_object *object, const struct output_format *format,
                          const atomic_bool *is_stopping, struct arena *arena,
                          const struct connect_schema **schema, struct file *file) {
    struct inference inference = {format, arena, .columns_max = count_affordable_columns(object),
                                  .file = file};
    hashmap_init(&inference.by_name, clock_entropy());
    strbuf_init(&inference.rows, OBJECT_SIZE_MAX);
    strbuf_init(&inference.text, OBJECT_SIZE_MAX);

    int err = write_rows(&inference, &object->content, is_stopping);
    inference.keeps_text = !inference.columns.n;
    if (!err && (inference.has_stale_rows || inference.keeps_text))
        err = write_rows(&inference, &object->content, is_stopping);
    if (!err) err = file_truncate(file, inference.file_bytes);
    object->longest_line = inference.longest_line;
    if (!err && inference.columns.n) {
        *schema = make_schema(&inference);
        if (!*schema) err = OE_NOMEM;
    }

    strbuf_free(&inference.text);
    strbuf_free(&inference.rows);
    hashmap_free(&inference.by_name);
    vec_free(&inference.columns);
    return err;
}
