#include "services/connect/connectors/parquet/flat_lines.h"

#include "base/container_of.h"
#include "base/hex.h"
#include "base/io/fs/file.h"
#include "base/json/value.h"
#include "base/mem.h"
#include "base/vec.h"
#include "services/sql/engine/engine.h"
#include "services/sql/tables/cell.h"

enum { READ_BYTES = 192 << 10 }; /* so that the lines and their values stay in the processor's cache */

struct line_reader {
    const struct flat_lines *lines;
    struct sql_relation relation;
    struct sql_scan scan;

    /* By the scan's columns. */
    int columns_n;
    struct sql_picker picker;
    struct sql_cell_form *forms;
    int *slots; /* a column's place among the tokens */
    struct sql_token *tokens;
    struct arena arena;

    VEC(struct sql_value) items; /* the list that is being read */

    struct file *file;
    int64_t file_offset;
    struct strbuf buffer; /* padded */
    size_t next, end;     /* in it: the whole lines that are left */
};

static int fail_file(int err, struct sql_error *error) {
    return sql_fail(error, "58030", "could not read the temporary file with the rows: %s", oerr_text(err));
}

/* Reads until the buffer has a whole line, or the file ends. */
static int fill_buffer(struct line_reader *reader, struct sql_error *error) {
    struct strbuf *buffer = &reader->buffer;
    buffer->len -= reader->end;
    if (buffer->len) memmove(buffer->s, buffer->s + reader->end, buffer->len);
    reader->next = reader->end = 0;

    while (!reader->end) {
        char *room = strbuf_reserve(buffer, READ_BYTES + SQL_PADDING);
        if (!room) return sql_fail_memory(error);

        int64_t n = file_pread(reader->file, room, READ_BYTES, reader->file_offset);
        if (n < 0) return fail_file((int)n, error);
        if (!n) return buffer->len ? fail_file(OE_CORRUPT, error) : 0;
        reader->file_offset += n;
        buffer->len += (size_t)n;
        memset(room + n, 0, SQL_PADDING);

        const char *last = memrchr(room, '\n', (size_t)n);
        if (last) reader->end = (size_t)(last + 1 - buffer->s);
    }
    return 0;
}

/* sql_cell_read would replace a NUL, which Parquet can hold. */
static int read_string(const struct sql_token *token, struct arena *arena, struct sql_value *out) {
    *out = (struct sql_value){.text = {token->text + 1, token->len - 2}};
    if (!token->is_irregular || !memchr(token->text, '\\', (size_t)token->len)) return 0;

    struct jvalue string;
    int err = jvalue_parse(token->text, (size_t)token->len, arena, &string, NULL);
    if (!err) out->text = (struct kstr){string.text, (int32_t)string.len};
    return err;
}

/* ---- headers: their token is known to be valid JSON ---- */

static bool skip_text(const char **at, const char *end, struct kstr text) {
    if (end - *at < text.len || memcmp(*at, text.s, (size_t)text.len) != 0) return false;
    *at += text.len;
    return true;
}

/* *at is behind a string's opening quote, and moves behind its closing one. */
static struct sql_token take_string(const char **at, const char *end) {
    const char *start = *at, *quote = memchr(start, '"', (size_t)(end - start));
    ASSERT(quote);

    const char *escape = memchr(start, '\\', (size_t)(quote - start));
    if (escape)
        for (quote = escape; *quote != '"';) quote += *quote == '\\' ? 2 : 1;
    *at = quote + 1;
    return (struct sql_token){start - 1, (int32_t)(quote - start) + 2, SQL_TOKEN_STRING, escape != NULL};
}

/* Reverses parquet_write_bytes. */
static int read_bytes(const struct sql_token *token, struct arena *arena, struct sql_value *out) {
    *out = (struct sql_value){.text = {token->text + 1, token->len - 2}};
    if (!token->is_irregular) return 0;

    const char *at = out->text.s, *end = at + out->text.len;
    char *bytes = arena_alloc(arena, (size_t)out->text.len), *to = bytes;
    if (!bytes) return OE_NOMEM;

    while (at < end) {
        if (*at != '\\') {
            *to++ = *at++;
            continue;
        }
        if (!skip_text(&at, end, KSTR("\\\\x")) || end - at < 2 || hex_value(at[0]) < 0 ||
            hex_value(at[1]) < 0)
            return OE_CORRUPT;
        *to++ = (char)(hex_value(at[0]) << 4 | hex_value(at[1]));
        at += 2;
    }
    out->text = (struct kstr){bytes, (int32_t)(to - bytes)};
    return 0;
}

static int read_headers(struct line_reader *reader, const struct sql_token *token, bool wants_keys,
                        struct arena *arena, struct sql_value *out) {
    *out = (struct sql_value){.array = {NULL, 0}};
    if (token->kind == SQL_TOKEN_NULL) return 0;

    const char *at = token->text, *end = at + token->len;
    if (!skip_text(&at, end, KSTR("["))) return OE_CORRUPT;
    reader->items.n = 0;
    do {
        if (!skip_text(&at, end, KSTR("{\"key\":\""))) return OE_CORRUPT;
        struct sql_token key = take_string(&at, end), value = {0};
        if (skip_text(&at, end, KSTR(",\"value\":\""))) value = take_string(&at, end);
        if (!skip_text(&at, end, KSTR("}"))) return OE_CORRUPT;

        struct sql_value item = SQL_NULL;
        int err = 0;
        if (wants_keys)
            err = read_string(&key, arena, &item);
        else if (value.text)
            err = read_bytes(&value, arena, &item);
        if (err) return err;
        vec_push(&reader->items, item);
    } while (skip_text(&at, end, KSTR(",")));

    size_t size = (size_t)reader->items.n * sizeof *reader->items.at;
    struct sql_value *items = arena_alloc(arena, size);
    if (!items) return OE_NOMEM;
    out->array.items = memcpy(items, reader->items.at, size);
    out->array.n = reader->items.n;
    return 0;
}

/* ---- rows ---- */

static int read_row(struct line_reader *reader, struct sql_rows *rows, struct sql_error *error) {
    const char *line = reader->buffer.s + reader->next;
    const char *line_end = memchr(line, '\n', reader->end - reader->next);
    ASSERT(line_end);
    size_t len = (size_t)(line_end - line);
    reader->next += len + 1;

    memset(reader->tokens, 0, (size_t)reader->columns_n * sizeof *reader->tokens);
    if (!sql_members_pick(line, len, &reader->picker, reader->tokens)) return fail_file(OE_CORRUPT, error);

    for (int i = 0; i < reader->columns_n; i++) {
        const struct sql_token *token = &reader->tokens[reader->slots[i]];
        struct sql_value *value = &rows->columns[i][rows->n];
        uint32_t type = reader->forms[i].type;

        int err;
        if (type == SQL_TEXT && token->kind == SQL_TOKEN_STRING)
            err = read_string(token, rows->arena, value);
        else if (type == FLAT_HEADER_KEYS || type == FLAT_HEADER_VALUES)
            err = read_headers(reader, token, type == FLAT_HEADER_KEYS, rows->arena, value);
        else
            err = sql_cell_read(token, &reader->forms[i], rows->arena, value, error);
        if (err) return fail_file(err, error);
    }
    rows->n++;
    return 0;
}

/* ---- the source ---- */

static int open_lines(const struct sql_relation *relation, const struct sql_scan_request *request,
                      struct sql_scan **out, struct sql_error *error) {
    struct line_reader *reader = container_of((struct sql_relation *)relation, struct line_reader, relation);
    int n = reader->columns_n = request->columns_n;
    ASSERT(!reader->file_offset && !reader->file);

    reader->forms = arena_calloc(&reader->arena, (size_t)n, sizeof *reader->forms);
    reader->tokens = arena_calloc(&reader->arena, (size_t)n, sizeof *reader->tokens);
    reader->slots = arena_calloc(&reader->arena, (size_t)n, sizeof *reader->slots);
    if (!reader->forms || !reader->slots || !reader->tokens ||
        !sql_picker_init(&reader->picker, n, &reader->arena))
        return sql_fail_memory(error);

    for (int i = 0; i < n; i++) {
        const struct flat_member *member = &reader->lines->members[request->columns[i]];
        reader->forms[i] = (struct sql_cell_form){member->type, member->type == SQL_FLOAT8 ? OUTLINE_DOUBLE
                                                                                           : OUTLINE_NESTED};
        reader->slots[i] = sql_picker_add(&reader->picker, kstr_of(member->name), i);
    }

    int err = fs_open(fs_real(), reader->lines->path, FS_READ, &reader->file);
    *out = &reader->scan;
    return err ? fail_file(err, error) : 0;
}

static int read_lines(struct sql_scan *scan, int part, struct sql_rows *rows, struct sql_error *error) {
    struct line_reader *reader = container_of(scan, struct line_reader, scan);
    int err = reader->next == reader->end ? fill_buffer(reader, error) : 0;
    while (!err && reader->next < reader->end && rows->n < SQL_ROWS_MAX) err = read_row(reader, rows, error);
    return err;
}

static void close_lines(struct sql_scan *scan) {
    file_unref(container_of(scan, struct line_reader, scan)->file);
}

int flat_lines_query(struct sql_engine *engine, const struct flat_lines *lines, const char *statement,
                     struct strbuf *result, struct sql_error *error) {
    static const struct sql_source source = {open_lines, read_lines, close_lines};
    static const struct sql_result_column text = {.type = {.oid = SQL_TEXT}};
    static const struct sql_context context;

    struct sql_column *columns = xcalloc((size_t)lines->members_n, sizeof *columns);
    for (int i = 0; i < lines->members_n; i++)
        columns[i] = (struct sql_column){lines->members[i].name, sql_type_of(lines->members[i].type)};
    struct line_reader reader = {lines,
                                 {.columns = columns, .columns_n = lines->members_n, .source = &source},
                                 {.parts = 1},
                                 .buffer.limit = INT32_MAX};
    arena_init(&reader.arena, SIZE_MAX);

    const struct sql_plan_scan scan = {&reader.relation};
    const struct sql_plan plan = {statement, &text, 1, .scans = &scan, .scans_n = 1};
    struct sql_query *query = NULL;
    int err = sql_query_begin(engine, &(struct sql_execution){&plan, NULL, &context}, &query, error);
    while (!err) {
        const struct sql_value *row;
        err = sql_query_next(query, &row, error);
        if (err || !row) break;
        if (!row->is_null) strbuf_add(result, row->text.s, (size_t)row->text.len);
    }
    if (!err && !strbuf_ok(result)) err = sql_fail_memory(error);

    sql_query_end(query);
    arena_free(&reader.arena);
    vec_free(&reader.items);
    strbuf_free(&reader.buffer);
    free(columns);
    return err;
}
