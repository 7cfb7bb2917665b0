/* An array's text is {a,"b c",NULL}; a vector's is 1 2 3. The binary form of both has these 32-bit numbers:
 * the dimensions, whether there are nulls, the items' type, each dimension's length and first index, and
 * before each item its size, or -1. */
#include "services/sql/values/array.h"

#include "base/bytes.h"
#include "services/sql/values/scalar.h"

enum { DIMENSIONS_MAX = 6 };

struct reader {
    struct kstr bytes;
    int32_t at;
    struct sql_type item_type;
    struct sql_value *items;
    int32_t n;

    const struct sql_context *context;
    struct arena *arena;
    struct sql_error *error;
};

static bool is_vector(uint32_t type) { return type == SQL_INT2VECTOR || type == SQL_OIDVECTOR; }

static int refuse_dimensions(struct reader *reader) {
    return sql_fail(reader->error, "0A000", "arrays of more than one dimension are not supported");
}

static int refuse_bounds(struct reader *reader) {
    return sql_fail(reader->error, "0A000", "arrays with bounds of their own are not supported");
}

static int make_room(struct reader *reader, int32_t items) {
    reader->items = arena_calloc(reader->arena, (size_t)items + 1, sizeof *reader->items);
    return reader->items ? 0 : sql_fail_memory(reader->error);
}

static int read_item(struct reader *reader, enum sql_format format, struct kstr bytes,
                     struct sql_value *out) {
    return sql_value_read(reader->item_type, format, bytes, reader->context, reader->arena, out,
                          reader->error);
}

/* ---- reading texts ---- */

/* 0 at the end. */
static char peek(const struct reader *reader) {
    return reader->at < reader->bytes.len ? reader->bytes.s[reader->at] : 0;
}

static void skip_spaces(struct reader *reader) {
    while (sql_is_space(peek(reader))) reader->at++;
}

static bool skip_character(struct reader *reader, char c) {
    skip_spaces(reader);
    if (peek(reader) != c) return false;
    reader->at++;
    return true;
}

static int fail_literal(struct reader *reader) {
    return sql_fail(reader->error, "22P02", "malformed array literal: \"%.*s\"", reader->bytes.len,
                    reader->bytes.len ? reader->bytes.s : "");
}

/* Copies the next item to `to`, without its quotes and backslashes. false: it is malformed. */
static bool unquote_item(struct reader *reader, char *to, struct sql_value *item) {
    bool is_quoted = skip_character(reader, '"'), has_escapes = false;
    int32_t n = 0, kept = 0; /* spaces after `kept` only separate */

    for (;; reader->at++) {
        char c = peek(reader);
        if (is_quoted ? c == '"' : c == ',' || c == '}') break;
        if (!is_quoted && (c == '"' || c == '{')) return false;

        bool is_escaped = c == '\\';
        reader->at += is_escaped;
        has_escapes |= is_escaped;
        if (!peek(reader)) return false;

        to[n++] = peek(reader);
        if (is_quoted || is_escaped || !sql_is_space(c)) kept = n;
    }
    reader->at += is_quoted;

    item->text = (struct kstr){to, kept};
    item->is_null = !is_quoted && !has_escapes && sql_is_word(item->text, "null");
    return is_quoted || kept > 0;
}

/* Leaves each item as its text. */
static int split_literal(struct reader *reader) {
    if (skip_character(reader, '[')) {
        bool has_bounds = memchr(reader->bytes.s, '=', (size_t)reader->bytes.len);
        return has_bounds ? refuse_bounds(reader) : fail_literal(reader);
    }
    if (!skip_character(reader, '{')) return fail_literal(reader);
    if (skip_character(reader, '{')) return refuse_dimensions(reader);

    int32_t commas = 0;
    for (int32_t i = 0; i < reader->bytes.len; i++) commas += reader->bytes.s[i] == ',';
    char *texts = arena_alloc(reader->arena, (size_t)reader->bytes.len);
    if (!texts || make_room(reader, commas + 1)) return sql_fail_memory(reader->error);

    if (!skip_character(reader, '}')) {
        do {
            struct sql_value *item = &reader->items[reader->n++];
            if (!unquote_item(reader, texts, item)) return fail_literal(reader);
            texts += item->text.len;
        } while (skip_character(reader, ','));
        if (!skip_character(reader, '}')) return fail_literal(reader);
    }

    skip_spaces(reader);
    return peek(reader) ? fail_literal(reader) : 0;
}

static int split_vector(struct reader *reader) {
    if (make_room(reader, reader->bytes.len / 2 + 1)) return OE_INVALID;

    for (skip_spaces(reader); peek(reader); skip_spaces(reader)) {
        int32_t begin = reader->at;
        while (peek(reader) && !sql_is_space(peek(reader))) reader->at++;
        reader->items[reader->n++].text = (struct kstr){reader->bytes.s + begin, reader->at - begin};
    }
    return 0;
}

static int read_text(struct reader *reader, uint32_t type) {
    int err = is_vector(type) ? split_vector(reader) : split_literal(reader);
    for (int32_t i = 0; !err && i < reader->n; i++) {
        struct sql_value *item = &reader->items[i];
        if (!item->is_null) err = read_item(reader, SQL_FORMAT_TEXT, item->text, item);
    }
    return err;
}

/* ---- reading the binary form ---- */

static int fail_binary(struct reader *reader, const char *message) {
    return sql_fail(reader->error, "22P03", "%s", message);
}

static int read_number(struct reader *reader, int32_t *out) {
    *out = 0;
    if (reader->bytes.len - reader->at < 4)
        return sql_fail(reader->error, "08P01", "insufficient data left in message");

    *out = get_i32(reader->bytes.s + reader->at);
    reader->at += 4;
    return 0;
}

static int read_header(struct reader *reader, uint32_t type, int32_t *length) {
    int32_t dimensions, flags, item_type, first;
    if (read_number(reader, &dimensions) || read_number(reader, &flags) || read_number(reader, &item_type))
        return OE_INVALID;

    if (dimensions < 0 || dimensions > DIMENSIONS_MAX)
        return fail_binary(reader, "invalid number of dimensions");
    if (flags != 0 && flags != 1) return fail_binary(reader, "invalid array flags");
    if ((uint32_t)item_type != reader->item_type.oid)
        return sql_fail(reader->error, "42804",
                        "binary data has array element type %u (%s) instead of expected %u (%s)",
                        (uint32_t)item_type, sql_type_label((uint32_t)item_type), reader->item_type.oid,
                        sql_type_label(reader->item_type.oid));
    if (dimensions > 1) return refuse_dimensions(reader);
    if (dimensions == 0) return 0;

    if (read_number(reader, length) || read_number(reader, &first)) return OE_INVALID;
    if (*length < 0 || *length > (reader->bytes.len - reader->at) / 4)
        return fail_binary(reader, "insufficient data left in message");
    return *length && first != !is_vector(type) ? refuse_bounds(reader) : 0;
}

static int read_binary(struct reader *reader, uint32_t type) {
    int32_t length = 0;
    if (read_header(reader, type, &length) || make_room(reader, length)) return OE_INVALID;

    while (reader->n < length) {
        struct sql_value *item = &reader->items[reader->n++];
        int32_t size;
        if (read_number(reader, &size)) return OE_INVALID;

        item->is_null = size == -1 && !is_vector(type);
        if (item->is_null) continue;
        if (size < 0 || size > reader->bytes.len - reader->at)
            return fail_binary(reader, "insufficient data left in message");
        if (read_item(reader, SQL_FORMAT_BINARY, (struct kstr){reader->bytes.s + reader->at, size}, item))
            return OE_INVALID;
        reader->at += size;
    }
    return sql_check_size(reader->bytes, reader->at, reader->error);
}

int sql_array_read(struct sql_type type, enum sql_format format, struct kstr bytes,
                   const struct sql_context *context, struct arena *arena, struct sql_value *out,
                   struct sql_error *error) {
    struct reader reader = {
        .bytes = bytes,
        .item_type = {sql_type_by_oid(type.oid)->element, type.modifier},
        .context = context,
        .arena = arena,
        .error = error,
    };
    int err = format == SQL_FORMAT_TEXT ? read_text(&reader, type.oid) : read_binary(&reader, type.oid);

    out->array.items = reader.items;
    out->array.n = reader.n;
    return err;
}

/* ---- writing ---- */

/* Puts `escape` before each byte of `special` in what was appended since `begin`. */
static void escape_tail(struct strbuf *out, size_t begin, const char special[2], char escape) {
    size_t more = 0;
    for (size_t i = begin; i < out->len; i++) more += out->s[i] == special[0] || out->s[i] == special[1];
    if (!more || !strbuf_reserve(out, more)) return;

    size_t from = out->len;
    out->len += more;
    out->s[out->len] = 0;
    for (size_t to = out->len; to > from;) {
        char c = out->s[--from];
        out->s[--to] = c;
        if (c == special[0] || c == special[1]) out->s[--to] = escape;
    }
}

static bool needs_quotes(struct kstr text) {
    for (int32_t i = 0; i < text.len; i++)
        if (sql_is_space(text.s[i]) || strchr("{},\"\\", text.s[i])) return true;
    return text.len == 0 || sql_is_word(text, "null");
}

/* Writes the item after a quote, and takes that away again if it is not needed. */
static void write_quoted(uint32_t type, const struct sql_value *item, const struct sql_context *context,
                         struct strbuf *out) {
    strbuf_adds(out, "\"");
    size_t begin = out->len;
    sql_value_write(type, SQL_FORMAT_TEXT, item, context, out);
    if (!strbuf_ok(out)) return;

    struct kstr text = {out->s + begin, (int32_t)(out->len - begin)};
    if (needs_quotes(text)) {
        escape_tail(out, begin, "\"\\", '\\');
        strbuf_adds(out, "\"");
    } else {
        memmove(out->s + begin - 1, text.s, (size_t)text.len);
        out->s[--out->len] = 0;
    }
}

static void write_text(uint32_t type, const struct sql_value *value, const struct sql_context *context,
                       struct strbuf *out) {
    uint32_t item_type = sql_type_by_oid(type)->element;

    if (!is_vector(type)) strbuf_adds(out, "{");
    for (int32_t i = 0; i < value->array.n && strbuf_ok(out); i++) {
        if (i) strbuf_adds(out, is_vector(type) ? " " : ",");
        if (value->array.items[i].is_null)
            strbuf_adds(out, "NULL");
        else
            write_quoted(item_type, &value->array.items[i], context, out);
    }
    if (!is_vector(type)) strbuf_adds(out, "}");
}

static void write_number(int32_t number, struct strbuf *out) {
    char bytes[4];
    put_i32(bytes, number);
    strbuf_add(out, bytes, sizeof bytes);
}

static void write_binary(uint32_t type, const struct sql_value *value, const struct sql_context *context,
                         struct strbuf *out) {
    uint32_t item_type = sql_type_by_oid(type)->element;
    bool has_dimension = value->array.n > 0 || is_vector(type), has_null = false;
    for (int32_t i = 0; i < value->array.n; i++) has_null |= value->array.items[i].is_null;

    write_number(has_dimension, out);
    write_number(has_null, out);
    write_number((int32_t)item_type, out);
    if (has_dimension) {
        write_number(value->array.n, out);
        write_number(!is_vector(type), out);
    }

    for (int32_t i = 0; i < value->array.n; i++) {
        write_number(-1, out);
        if (value->array.items[i].is_null) continue;

        size_t begin = out->len;
        sql_value_write(item_type, SQL_FORMAT_BINARY, &value->array.items[i], context, out);
        if (!strbuf_ok(out)) return;
        put_i32(out->s + begin - 4, (int32_t)(out->len - begin));
    }
}

void sql_array_write(uint32_t type, enum sql_format format, const struct sql_value *value,
                     const struct sql_context *context, struct strbuf *out) {
    if (format == SQL_FORMAT_TEXT)
        write_text(type, value, context, out);
    else
        write_binary(type, value, context, out);
}

/* An item is 1, its key and 0; a null is 2, and so comes last. In the key, 0 and 1 become 1 0 and 1 1, which
 * keeps their order and puts the end of a key before all that could follow. */
int sql_array_sort_key(uint32_t type, const struct sql_value *value, struct arena *arena, struct strbuf *out,
                       struct sql_error *error) {
    uint32_t item_type = sql_type_by_oid(type)->element;

    for (int32_t i = 0; i < value->array.n; i++) {
        const struct sql_value *item = &value->array.items[i];
        strbuf_adds(out, item->is_null ? "\2" : "\1");
        if (item->is_null) continue;

        size_t begin = out->len;
        if (sql_value_sort_key(item_type, item, arena, out, error)) return OE_INVALID;
        escape_tail(out, begin, "\0\1", '\1');
        strbuf_add(out, "", 1);
    }
    return 0;
}
