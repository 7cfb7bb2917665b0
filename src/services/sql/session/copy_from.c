/* COPY FROM STDIN. The client cuts its data anywhere, so it is read as a stream of bytes. In the text formats
 * a row is first collected as a line, and then split into its fields.
 *
 * A column that has no type yet becomes numbers or booleans if all its fields are, and otherwise text. That
 * is known only at the end, so the rows of such a COPY are held until then. */
#include <ctype.h>
#include <inttypes.h>

#include "base/bytes.h"
#include "services/sql/session/copy.h"
#include "services/sql/session/select.h"
#include "services/sql/tables/tables.h"
#include "services/sql/values/json/untyped.h"
#include "services/sql/values/scalar.h"

enum { END = -1, HELD_MAX = 512 << 20 };
enum line_end { UNSEEN, NEWLINE, RETURN, RETURN_NEWLINE };

/* What the fields of an untyped column have been. */
enum { SEEN_NUMBER = 1, SEEN_BOOLEAN = 2, SEEN_TEXT = 4 };

struct held_row {
    struct held_row *next;
    int64_t line_number;
    struct kstr fields[];
};

struct copy_reader {
    struct sql_copy *copy;
    struct sql_error *error;
    struct kstr rest; /* the unread part of the client's last message */
    bool is_at_end, has_failed;

    enum line_end line_end; /* that of the first line; all must have it */
    int64_t line_number;
    int column; /* that an error is about; -1: none */
    struct strbuf line;
    struct arena arena;  /* memory for one row */
    struct kstr *fields; /* each may be null */
    struct sql_value *values;

    uint8_t *seen; /* by column; NULL: all columns have types, and no rows are held */
    struct held_row *held, **held_end;
    struct arena held_arena;
};

static int fail_format(struct copy_reader *reader, const char *message) {
    return reader->has_failed ? OE_INVALID : sql_fail(reader->error, "22P04", "%s", message);
}

/* ---- bytes; after a failure the data seems to end ---- */

static bool has_more(struct copy_reader *reader) {
    struct sql_session *session = reader->copy->portal->session;

    while (reader->rest.len <= 0 && !reader->is_at_end) {
        reader->has_failed = sql_session_check_cancel(session, reader->error) ||
                             session->receiver->copy_read(session->receiver, &reader->rest, reader->error);
        reader->is_at_end = reader->has_failed || reader->rest.len < 0;
    }
    return !reader->is_at_end;
}

static int peek_byte(struct copy_reader *reader) { return has_more(reader) ? (uint8_t)*reader->rest.s : END; }

static void skip_bytes(struct copy_reader *reader, int32_t n) {
    reader->rest.s += n;
    reader->rest.len -= n;
}

/* Appends the next bytes to the line. false: the data ends before. */
static bool take_bytes(struct copy_reader *reader, int32_t n) {
    while (n && has_more(reader)) {
        int32_t some = n < reader->rest.len ? n : reader->rest.len;
        strbuf_add(&reader->line, reader->rest.s, (size_t)some);
        skip_bytes(reader, some);
        n -= some;
    }
    return !n;
}

static int check_line_size(struct copy_reader *reader) {
    if (strbuf_ok(&reader->line)) return 0;
    return sql_fail(reader->error, "54000", "a row of COPY can have at most %d MB", SQL_COPY_ROW_MAX >> 20);
}

/* ---- lines ---- */

static int take_line_end(struct copy_reader *reader) {
    enum line_end seen = peek_byte(reader) == '\n' ? NEWLINE : RETURN;
    skip_bytes(reader, 1);
    if (seen == RETURN && reader->line_end != RETURN && peek_byte(reader) == '\n') {
        skip_bytes(reader, 1);
        seen = RETURN_NEWLINE;
    }

    if (!reader->line_end) reader->line_end = seen;
    if (seen == reader->line_end) return 0;
    return sql_fail(reader->error, "22P04", "%s %s found in data",
                    reader->copy->is_csv ? "unquoted" : "literal",
                    seen == NEWLINE ? "newline" : "carriage return");
}

/* Appends the bytes that mean nothing for where a line ends. */
static void take_plain_bytes(struct copy_reader *reader) {
    const struct sql_copy *copy = reader->copy;
    int32_t n = 0;
    for (; n < reader->rest.len; n++) {
        char c = reader->rest.s[n];
        if (c == '\n' || c == '\r' || c == '\\' || c == copy->quote || c == copy->escape) break;
    }
    take_bytes(reader, n);
}

/* Reads a line without its end. *is_last: the data ends with it, and if it is empty it is no row. */
static int read_line(struct copy_reader *reader, bool *is_last) {
    const struct sql_copy *copy = reader->copy;
    bool is_quoted = false;

    for (int c; (c = peek_byte(reader)) != END; take_plain_bytes(reader)) {
        if (check_line_size(reader)) return OE_INVALID;
        if (!is_quoted && (c == '\n' || c == '\r')) {
            *is_last = copy->is_csv && reader->line.len == 2 && !memcmp(reader->line.s, "\\.", 2);
            if (*is_last) strbuf_reset(&reader->line);
            return take_line_end(reader);
        }
        take_bytes(reader, 1);

        int next = peek_byte(reader);
        if (copy->is_csv) {
            if (is_quoted && c == copy->escape && (next == copy->quote || next == copy->escape))
                take_bytes(reader, 1);
            else if (c == copy->quote)
                is_quoted = !is_quoted;
        } else if (c == '\\' && next != '.') {
            take_bytes(reader, 1);
        } else if (c == '\\' && !check_line_size(reader)) {
            reader->line.len--;
            skip_bytes(reader, 1);
            *is_last = true;
            next = peek_byte(reader);
            return next == '\n' || next == '\r' ? take_line_end(reader)
                                                : fail_format(reader, "end-of-copy marker corrupt");
        }
    }

    *is_last = true;
    return reader->has_failed ? OE_INVALID : 0;
}

/* ---- the fields of a line ---- */

/* The part of a line that is still to be split, and where the next field's bytes go. */
struct splitter {
    const char *at, *end;
    char *out;
};

static int digit_value(const struct splitter *splitter, int base) {
    int c = splitter->at < splitter->end ? tolower((uint8_t)*splitter->at) : 0;
    int value = isdigit(c) ? c - '0' : c - 'a' + 10;
    return isxdigit(c) && value < base ? value : -1;
}

/* After a backslash. */
static char read_escape(struct splitter *splitter) {
    static const char letters[] = "bfnrtv", meanings[] = "\b\f\n\r\t\v";

    int base = 8, digits = 3;
    if (digit_value(splitter, 8) < 0) {
        char c = *splitter->at++;
        const char *letter = memchr(letters, c, sizeof letters - 1);
        if (letter) return meanings[letter - letters];
        if (c != 'x' || digit_value(splitter, 16) < 0) return c;
        base = 16;
        digits = 2;
    }

    int value = 0;
    for (; digits && digit_value(splitter, base) >= 0; digits--, splitter->at++)
        value = value * base + digit_value(splitter, base);
    return (char)value;
}

static void split_text_field(const struct sql_copy *copy, struct splitter *splitter) {
    while (splitter->at < splitter->end && *splitter->at != copy->delimiter) {
        char c = *splitter->at++;
        if (c != '\\')
            *splitter->out++ = c;
        else if (splitter->at < splitter->end)
            *splitter->out++ = read_escape(splitter);
    }
}

/* false: a quote is not closed. */
static bool split_csv_field(const struct sql_copy *copy, struct splitter *splitter) {
    bool is_quoted = false;

    while (splitter->at < splitter->end && (is_quoted || *splitter->at != copy->delimiter)) {
        char c = *splitter->at++;
        bool escapes = is_quoted && c == copy->escape && splitter->at < splitter->end &&
                       (*splitter->at == copy->quote || *splitter->at == copy->escape);
        if (escapes)
            *splitter->out++ = *splitter->at++;
        else if (c == copy->quote)
            is_quoted = !is_quoted;
        else
            *splitter->out++ = c;
    }
    return !is_quoted;
}

/* written: with its quotes, which make it text. */
static uint8_t classify_field(struct kstr written) {
    if (sql_text_is_number(written)) return SEEN_NUMBER;
    return kstr_is(written, "true") || kstr_is(written, "false") ? SEEN_BOOLEAN : SEEN_TEXT;
}

static int split_line(struct copy_reader *reader) {
    const struct sql_copy *copy = reader->copy;
    const char *line = strbuf_str(&reader->line);
    struct splitter splitter = {line, line + reader->line.len,
                                arena_alloc(&reader->arena, reader->line.len + 1)};
    if (!splitter.out) return sql_fail_memory(reader->error);

    for (int i = 0; i < copy->columns_n; i++) {
        if (i && splitter.at++ == splitter.end)
            return sql_fail(reader->error, "22P04", "missing data for column \"%s\"", copy->columns[i].name);

        struct splitter before = splitter;
        if (!copy->is_csv)
            split_text_field(copy, &splitter);
        else if (!split_csv_field(copy, &splitter))
            return fail_format(reader, "unterminated CSV quoted field");

        /* A null is recognized by how it is written, before quotes and escapes are taken away. */
        struct kstr written = {before.at, (int32_t)(splitter.at - before.at)};
        struct kstr field = {before.out, (int32_t)(splitter.out - before.out)};
        bool is_null = kstr_equal(written, copy->null)
                           ? !(copy->forced[i] & SQL_FORCE_NOT_NULL)
                           : copy->forced[i] & SQL_FORCE_NULL && kstr_equal(field, copy->null);
        reader->fields[i] = is_null ? KSTR_NULL : field;
        bool is_header = copy->header && reader->line_number == 1;
        if (reader->seen && !is_null && !is_header) reader->seen[i] |= classify_field(written);
        if (sql_check_encoding(reader->fields[i], reader->error)) return OE_INVALID;
    }
    return splitter.at < splitter.end ? fail_format(reader, "extra data after last expected column") : 0;
}

static int match_header(struct copy_reader *reader) {
    const struct sql_copy *copy = reader->copy;
    if (split_line(reader)) return OE_INVALID;

    for (int i = 0; i < copy->columns_n; i++) {
        struct kstr got = reader->fields[i].len < 0 ? copy->null : reader->fields[i];
        if (reader->fields[i].len < 0 || !kstr_is(got, copy->columns[i].name))
            return sql_fail(reader->error, "22P04",
                            "column name mismatch in header line field %d: got \"%.*s\", expected \"%s\"",
                            i + 1, got.len, got.s, copy->columns[i].name);
    }
    return 0;
}

/* *has_row: the reader's fields have one. */
static int read_text_row(struct copy_reader *reader, bool *has_row, bool *is_last) {
    const struct sql_copy *copy = reader->copy;
    if (read_line(reader, is_last) || check_line_size(reader)) return OE_INVALID;

    if (copy->header && reader->line_number == 1)
        return copy->header == SQL_COPY_HEADER_MATCH ? match_header(reader) : 0;
    *has_row = !*is_last || reader->line.len;
    return *has_row ? split_line(reader) : 0;
}

/* ---- the binary format ---- */

/* The bytes lie in the line, until the next call. NULL after an error. */
static const char *read_exactly(struct copy_reader *reader, int32_t n) {
    strbuf_reset(&reader->line);
    if (n > SQL_COPY_ROW_MAX) reader->line.failed = true;
    if (strbuf_ok(&reader->line) && !take_bytes(reader, n)) {
        fail_format(reader, "unexpected EOF in COPY data");
        return NULL;
    }
    return check_line_size(reader) ? NULL : strbuf_str(&reader->line);
}

static int read_binary_header(struct copy_reader *reader) {
    enum { SIGNATURE = sizeof SQL_COPY_SIGNATURE };
    const char *header = read_exactly(reader, SIGNATURE + 8);
    if (!header || memcmp(header, SQL_COPY_SIGNATURE, SIGNATURE))
        return fail_format(reader, "COPY file signature not recognized");
    if (get_u32(header + SIGNATURE) >> 16)
        return fail_format(reader, "unrecognized critical flags in COPY file header");

    int32_t extensions = get_i32(header + SIGNATURE + 4);
    if (extensions < 0) return fail_format(reader, "invalid COPY file header (missing length)");
    return read_exactly(reader, extensions) ? 0 : OE_INVALID;
}

static int read_binary_field(struct copy_reader *reader, struct kstr *field) {
    const char *bytes = read_exactly(reader, 4);
    if (!bytes) return OE_INVALID;

    *field = (struct kstr){NULL, get_i32(bytes)};
    if (field->len < 0) return field->len == -1 ? 0 : fail_format(reader, "invalid field size");
    bytes = read_exactly(reader, field->len);
    if (!bytes) return OE_INVALID;

    field->s = arena_strndup(&reader->arena, bytes, (size_t)field->len);
    return field->s ? 0 : sql_fail_memory(reader->error);
}

static int read_binary_row(struct copy_reader *reader, bool *has_row, bool *is_last) {
    *is_last = !has_more(reader);
    if (*is_last) return reader->has_failed ? OE_INVALID : 0;

    const char *bytes = read_exactly(reader, 2);
    if (!bytes) return OE_INVALID;
    int count = get_i16(bytes);
    *is_last = count == -1;
    if (*is_last) return has_more(reader) ? fail_format(reader, "received copy data after EOF marker") : 0;
    if (count != reader->copy->columns_n)
        return sql_fail(reader->error, "22P04", "row field count is %d, expected %d", count,
                        reader->copy->columns_n);

    for (int i = 0; i < count; i++)
        if (read_binary_field(reader, &reader->fields[i])) return OE_INVALID;
    *has_row = true;
    return 0;
}

/* ---- rows ---- */

/* A guessed column of numbers is written as json, which keeps each field's digits. The binary format has
 * types of its own. */
static int choose_types(const struct copy_reader *reader, struct sql_target *target) {
    if (reader->copy->format == SQL_FORMAT_BINARY) return 0;

    for (int i = 0; i < target->n; i++) {
        struct sql_column *column = &target->columns[i];
        uint8_t seen = column->is_untyped && reader->seen ? reader->seen[i] : 0;
        if (seen == SEEN_BOOLEAN)
            column->type = sql_type_of(SQL_BOOL);
        else if (seen == SEEN_NUMBER ||
                 (column->is_guessed && sql_type_by_oid(column->type.oid)->category == 'N'))
            column->type = sql_type_of(SQL_JSON);
    }
    return sql_target_apply_types(target, &reader->copy->portal->arena, reader->error);
}

static int read_value(struct copy_reader *reader, const struct sql_column *column, struct kstr field,
                      struct sql_value *out) {
    const struct sql_copy *copy = reader->copy;
    *out = SQL_NULL;
    if (field.len < 0) return 0;

    if (column->is_guessed && column->type.oid == SQL_JSON)
        return sql_json_of_number_text(field, &reader->arena, out, reader->error);
    return sql_value_read(column->type, copy->format, field, &copy->portal->select->context, &reader->arena,
                          out, reader->error);
}

static int insert_row(struct copy_reader *reader, const struct sql_target *target) {
    struct sql_copy *copy = reader->copy;
    const struct sql_context *context = &copy->portal->select->context;

    for (int i = 0; i < copy->columns_n; i++) {
        reader->column = i;
        if (read_value(reader, &target->columns[i], reader->fields[i], &reader->values[i])) return OE_INVALID;
    }
    reader->column = -1;

    copy->rows++;
    return sql_tables_insert(copy->portal->session->tables, target->relation, target->indexes, reader->values,
                             target->n, context, reader->error);
}

static int hold_row(struct copy_reader *reader) {
    size_t n = (size_t)reader->copy->columns_n;
    struct held_row *row =
        arena_alloc(&reader->held_arena, sizeof *row + n * sizeof *row->fields + reader->line.len);
    if (!row) {
        sql_fail(reader->error, "54000", "COPY into new columns cannot read more than %d MB", HELD_MAX >> 20);
        return sql_add_hint(reader->error, "Copy the rows in several statements.");
    }

    *row = (struct held_row){.line_number = reader->line_number};
    char *bytes = (char *)&row->fields[n];
    for (size_t i = 0; i < n; i++) {
        struct kstr field = row->fields[i] = reader->fields[i];
        if (field.len < 0) continue;

        row->fields[i].s = memcpy(bytes, field.s, (size_t)field.len);
        bytes += field.len;
    }
    *reader->held_end = row;
    reader->held_end = &row->next;
    return 0;
}

static int insert_held_rows(struct copy_reader *reader, const struct sql_target *target) {
    for (struct held_row *row = reader->held; row; row = row->next) {
        arena_reset(&reader->arena);
        reader->line_number = row->line_number;
        reader->fields = row->fields;
        if (sql_session_check_cancel(reader->copy->portal->session, reader->error) ||
            insert_row(reader, target))
            return OE_INVALID;
    }
    return 0;
}

static int read_all(struct copy_reader *reader, const struct sql_target *target) {
    bool is_binary = reader->copy->format == SQL_FORMAT_BINARY;
    if (is_binary && read_binary_header(reader)) return OE_INVALID;

    for (bool is_last = false; !is_last;) {
        bool has_row = false;
        reader->line_number++;
        strbuf_reset(&reader->line);
        arena_reset(&reader->arena);

        int rc = is_binary ? read_binary_row(reader, &has_row, &is_last)
                           : read_text_row(reader, &has_row, &is_last);
        if (rc || reader->has_failed) return OE_INVALID;
        if (has_row && (reader->seen ? hold_row(reader) : insert_row(reader, target))) return OE_INVALID;
    }

    /* What follows the marker \. is ignored, but the client may still fail the COPY. */
    while (has_more(reader)) skip_bytes(reader, reader->rest.len);
    return reader->has_failed ? OE_INVALID : 0;
}

static int copy_rows(struct copy_reader *reader, struct sql_target *target) {
    bool has_untyped = false;
    for (int i = 0; i < target->n; i++) has_untyped |= target->columns[i].is_untyped;
    if (!has_untyped || reader->copy->format == SQL_FORMAT_BINARY)
        return choose_types(reader, target) ?: read_all(reader, target);

    arena_init(&reader->held_arena, HELD_MAX);
    reader->held_end = &reader->held;
    reader->seen = arena_calloc(&reader->held_arena, (size_t)target->n, sizeof *reader->seen);
    int rc = reader->seen ? read_all(reader, target) : sql_fail_memory(reader->error);
    if (!rc) rc = choose_types(reader, target);
    if (!rc) rc = insert_held_rows(reader, target);
    arena_free(&reader->held_arena);
    return rc;
}

static void tell_place(const struct copy_reader *reader, const struct sql_target *target) {
    if (*reader->error->detail || reader->has_failed) return;

    bool has_column = reader->column >= 0;
    sql_add_detail(reader->error, "COPY %s, line %" PRId64 "%s%s", target->relation->name,
                   reader->line_number, has_column ? ", column " : "",
                   has_column ? target->columns[reader->column].name : "");
}

int sql_copy_from_client(struct sql_copy *copy, struct sql_target *target, struct sql_error *error) {
    struct sql_receiver *receiver = copy->portal->session->receiver;
    struct copy_reader reader = {.copy = copy, .error = error, .column = -1};
    reader.fields = arena_calloc(&copy->portal->arena, (size_t)target->n, sizeof *reader.fields);
    reader.values = arena_calloc(&copy->portal->arena, (size_t)target->n, sizeof *reader.values);
    if (!reader.fields || !reader.values) return sql_fail_memory(error);
    if (receiver->copy_begin(receiver, false, copy->format, copy->columns_n, error)) return OE_INVALID;

    uint64_t memory[1024]; /* most rows need no more */
    arena_init_with(&reader.arena, memory, sizeof memory, (size_t)2 * SQL_COPY_ROW_MAX);
    strbuf_init(&reader.line, SQL_COPY_ROW_MAX);
    int rc = copy_rows(&reader, target);
    if (rc) tell_place(&reader, target);

    strbuf_free(&reader.line);
    arena_free(&reader.arena);
    return rc;
}
