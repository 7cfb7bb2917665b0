#include "services/sql/wire/reply.h"

#include <stdio.h>

#include "base/bytes.h"
#include "base/utf8.h"

enum { VERSION_3_0 = 3 << 16 };

/* ---- pieces ---- */

static void add_u16(struct strbuf *out, int number) {
    char bytes[2];
    put_u16(bytes, (uint16_t)number);
    strbuf_add(out, bytes, sizeof bytes);
}

void sql_reply_add_u32(struct strbuf *out, uint32_t number) {
    char bytes[4];
    put_u32(bytes, number);
    strbuf_add(out, bytes, sizeof bytes);
}

void sql_reply_add_text(struct strbuf *out, const char *text) { strbuf_add(out, text, strlen(text) + 1); }

size_t sql_reply_begin(struct strbuf *out, char kind) {
    size_t start = out->len;
    char header[SQL_HEADER_BYTES] = {kind};
    strbuf_add(out, header, sizeof header);
    return start;
}

void sql_reply_end(struct strbuf *out, size_t start) {
    if (strbuf_ok(out)) put_u32(out->s + start + 1, (uint32_t)(out->len - start - 1));
}

void sql_reply_bytes(struct strbuf *out, char kind, struct kstr body) {
    size_t start = sql_reply_begin(out, kind);
    strbuf_add(out, body.s, (size_t)body.len);
    sql_reply_end(out, start);
}

/* ---- the start-up ---- */

void sql_reply_authentication(struct strbuf *out, enum sql_authentication step, struct kstr data) {
    size_t start = sql_reply_begin(out, SQL_REPLY_AUTHENTICATION);
    sql_reply_add_u32(out, step);
    strbuf_add(out, data.s, (size_t)data.len);
    sql_reply_end(out, start);
}

void sql_reply_negotiate_version(struct strbuf *out, const struct sql_startup *startup) {
    size_t start = sql_reply_begin(out, SQL_REPLY_NEGOTIATE_VERSION);
    sql_reply_add_u32(out, VERSION_3_0);
    sql_reply_add_u32(out, (uint32_t)startup->extensions_n);
    for (int i = 0; i < startup->extensions_n; i++) sql_reply_add_text(out, startup->extensions[i]);
    sql_reply_end(out, start);
}

void sql_reply_backend_key(struct strbuf *out, struct sql_cancel_key key) {
    size_t start = sql_reply_begin(out, SQL_REPLY_BACKEND_KEY);
    sql_reply_add_u32(out, key.process_id);
    sql_reply_add_u32(out, key.secret);
    sql_reply_end(out, start);
}

void sql_reply_parameter_status(struct strbuf *out, const char *name, const char *value) {
    size_t start = sql_reply_begin(out, SQL_REPLY_PARAMETER_STATUS);
    sql_reply_add_text(out, name);
    sql_reply_add_text(out, value);
    sql_reply_end(out, start);
}

/* ---- errors ---- */

/* A message may quote bytes of a record, and drivers fail on an error that is not UTF-8. */
static void add_field(struct strbuf *out, char letter, const char *text) {
    if (!*text) return;
    strbuf_add(out, &letter, 1);

    for (size_t left = strlen(text); left;) {
        size_t n = (unsigned char)*text < 0x80 ? 1 : utf8_sequence((const unsigned char *)text, left);
        if (n) {
            strbuf_add(out, text, n);
        } else {
            strbuf_adds(out, "?");
            n = 1;
        }
        text += n;
        left -= n;
    }
    strbuf_add(out, "", 1);
}

/* Clients count characters, from 1. */
static void add_position(struct strbuf *out, const char *text, int32_t location) {
    int position = 1;
    for (int32_t i = 0; i < location && text[i]; i++) position += ((unsigned char)text[i] & 0xc0) != 0x80;

    char digits[16];
    snprintf(digits, sizeof digits, "%d", position);
    add_field(out, 'P', digits);
}

void sql_reply_error(struct strbuf *out, const char *severity, const struct sql_error *error,
                     const char *text) {
    bool is_error = !strcmp(severity, "ERROR") || !strcmp(severity, "FATAL");
    size_t start = sql_reply_begin(out, is_error ? SQL_REPLY_ERROR : SQL_REPLY_NOTICE);

    add_field(out, 'S', severity);
    add_field(out, 'V', severity);
    add_field(out, 'C', error->state);
    add_field(out, 'M', *error->message ? error->message : "missing error text");
    add_field(out, 'D', error->detail);
    add_field(out, 'H', error->hint);
    /* pgjdbc and asyncpg prepare a statement again only if the error names this routine of PostgreSQL's. */
    if (error->kind == SQL_ERROR_STALE_PLAN) add_field(out, 'R', "RevalidateCachedQuery");
    if (text && error->location >= 0) add_position(out, text, error->location);

    strbuf_add(out, "", 1);
    sql_reply_end(out, start);
}

/* ---- results ---- */

void sql_reply_parameter_description(struct strbuf *out, const uint32_t *types, int n) {
    size_t start = sql_reply_begin(out, SQL_REPLY_PARAMETER_DESCRIPTION);
    add_u16(out, n);
    for (int i = 0; i < n; i++) sql_reply_add_u32(out, types[i]);
    sql_reply_end(out, start);
}

static enum sql_format format_of(const struct sql_description *rows, int column) {
    return rows->formats ? rows->formats[column] : SQL_FORMAT_TEXT;
}

void sql_reply_description(struct strbuf *out, const struct sql_description *rows) {
    if (rows->columns_n < 0) {
        sql_reply_empty(out, SQL_REPLY_NO_DATA);
        return;
    }

    size_t start = sql_reply_begin(out, SQL_REPLY_ROW_DESCRIPTION);
    add_u16(out, rows->columns_n);
    for (int i = 0; i < rows->columns_n; i++) {
        const struct sql_result_column *column = &rows->columns[i];
        const struct sql_type_info *type = sql_type_by_oid(column->type.oid);

        sql_reply_add_text(out, column->name);
        sql_reply_add_u32(out, column->relation);
        add_u16(out, column->relation ? column->number : 0);
        sql_reply_add_u32(out, column->type.oid);
        add_u16(out, type ? type->length : -1);
        sql_reply_add_u32(out, (uint32_t)column->type.modifier);
        add_u16(out, format_of(rows, i) == SQL_FORMAT_BINARY);
    }
    sql_reply_end(out, start);
}

void sql_reply_row(struct strbuf *out, const struct sql_description *rows, const struct sql_value *values,
                   const struct sql_context *context) {
    size_t start = sql_reply_begin(out, SQL_REPLY_DATA_ROW);
    add_u16(out, rows->columns_n);

    for (int i = 0; i < rows->columns_n; i++) {
        sql_reply_add_u32(out, UINT32_MAX); /* the length of NULL */
        if (values[i].is_null) continue;

        size_t value_at = out->len;
        sql_value_write(rows->columns[i].type.oid, format_of(rows, i), &values[i], context, out);
        if (strbuf_ok(out)) put_u32(out->s + value_at - 4, (uint32_t)(out->len - value_at));
    }
    sql_reply_end(out, start);
}

void sql_reply_copy(struct strbuf *out, bool to_client, enum sql_format format, int columns_n) {
    size_t start = sql_reply_begin(out, to_client ? SQL_REPLY_COPY_OUT : SQL_REPLY_COPY_IN);
    uint8_t code = format == SQL_FORMAT_BINARY;

    strbuf_add(out, &code, 1);
    add_u16(out, columns_n);
    for (int i = 0; i < columns_n; i++) add_u16(out, code);
    sql_reply_end(out, start);
}
