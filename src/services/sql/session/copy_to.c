/* COPY TO STDOUT. Each row is one message; the header of the binary format goes with the first. */
#include "base/bytes.h"
#include "services/sql/session/copy.h"

struct copy_writer {
    struct sql_copy *copy;
    struct strbuf line, field;
};

/* ---- fields ---- */

static void add_escaped(const struct sql_copy *copy, struct kstr text, struct strbuf *out) {
    static const char special[] = "\b\f\n\r\t\v\\", letters[] = "bfnrtv\\";

    int32_t done = 0;
    for (int32_t i = 0; i < text.len; i++) {
        char c = text.s[i];
        if ((uint8_t)c >= ' ' && c != '\\' && c != copy->delimiter) continue;

        const char *found = memchr(special, c, sizeof special - 1);
        if (!found && c != copy->delimiter) continue;
        strbuf_add(out, text.s + done, (size_t)(i - done));
        strbuf_add(out, (char[]){'\\', found ? letters[found - special] : c}, 2);
        done = i + 1;
    }
    strbuf_add(out, text.s + done, (size_t)(text.len - done));
}

static bool needs_quotes(const struct sql_copy *copy, struct kstr text) {
    /* Without them it would be read as a null, or as the end of the data. */
    if (kstr_equal(text, copy->null) || (copy->columns_n == 1 && kstr_is(text, "\\."))) return true;

    for (int32_t i = 0; i < text.len; i++) {
        char c = text.s[i];
        if (c == copy->delimiter || c == copy->quote || c == '\n' || c == '\r') return true;
    }
    return false;
}

static void add_quoted(const struct sql_copy *copy, struct kstr text, struct strbuf *out) {
    strbuf_add(out, &copy->quote, 1);

    int32_t done = 0;
    for (int32_t i = 0; i < text.len; i++) {
        if (text.s[i] != copy->quote && text.s[i] != copy->escape) continue;
        strbuf_add(out, text.s + done, (size_t)(i - done));
        strbuf_add(out, &copy->escape, 1);
        done = i;
    }
    strbuf_add(out, text.s + done, (size_t)(text.len - done));
    strbuf_add(out, &copy->quote, 1);
}

static void add_text(const struct sql_copy *copy, struct kstr text, bool is_forced, struct strbuf *out) {
    if (!copy->is_csv)
        add_escaped(copy, text, out);
    else if (is_forced || needs_quotes(copy, text))
        add_quoted(copy, text, out);
    else
        strbuf_add(out, text.s, (size_t)text.len);
}

/* size: 2 or 4 bytes. */
static void add_integer(struct strbuf *out, int32_t value, size_t size) {
    uint8_t bytes[4];
    put_i32(bytes, value);
    strbuf_add(out, bytes + sizeof bytes - size, size);
}

/* ---- rows ---- */

static int send_line(struct copy_writer *writer, struct sql_error *error) {
    struct sql_receiver *receiver = writer->copy->portal->session->receiver;
    if (writer->copy->format == SQL_FORMAT_TEXT) strbuf_add(&writer->line, "\n", 1);
    if (!strbuf_ok(&writer->line)) return sql_fail_memory(error);

    int rc = receiver->copy_write(receiver,
                                  (struct kstr){strbuf_str(&writer->line), (int32_t)writer->line.len}, error);
    strbuf_reset(&writer->line);
    return rc;
}

static int write_header(struct copy_writer *writer, struct sql_error *error) {
    const struct sql_copy *copy = writer->copy;
    if (copy->format == SQL_FORMAT_BINARY) {
        strbuf_add(&writer->line, SQL_COPY_SIGNATURE, sizeof SQL_COPY_SIGNATURE);
        add_integer(&writer->line, 0, 4); /* flags */
        add_integer(&writer->line, 0, 4); /* bytes of extensions */
    }
    if (!copy->header) return 0;

    for (int i = 0; i < copy->columns_n; i++) {
        if (i) strbuf_add(&writer->line, &copy->delimiter, 1);
        add_text(copy, kstr_of(copy->columns[i].name), false, &writer->line);
    }
    return send_line(writer, error);
}

static int write_row(struct copy_writer *writer, const struct sql_value *row, struct sql_error *error) {
    const struct sql_copy *copy = writer->copy;
    struct sql_context context = sql_portal_context(copy->portal);
    struct strbuf *line = &writer->line, *field = &writer->field;
    bool is_binary = copy->format == SQL_FORMAT_BINARY;

    if (is_binary) add_integer(line, copy->columns_n, 2);
    for (int i = 0; i < copy->columns_n; i++) {
        strbuf_reset(field);
        if (!row[i].is_null)
            sql_value_write(copy->columns[i].type.oid, copy->format, &row[i], &context, field);
        if (!strbuf_ok(field)) return sql_fail_memory(error);
        struct kstr bytes = {strbuf_str(field), (int32_t)field->len};

        if (is_binary) {
            add_integer(line, row[i].is_null ? -1 : bytes.len, 4);
            strbuf_add(line, bytes.s, field->len);
            continue;
        }
        if (i) strbuf_add(line, &copy->delimiter, 1);
        if (row[i].is_null)
            strbuf_add(line, copy->null.s, (size_t)copy->null.len);
        else
            add_text(copy, bytes, copy->forced[i] & SQL_FORCE_QUOTE, line);
    }
    return send_line(writer, error);
}

static int write_all(struct copy_writer *writer, struct sql_error *error) {
    struct sql_copy *copy = writer->copy;
    if (write_header(writer, error)) return OE_INVALID;

    for (;; copy->rows++) {
        const struct sql_value *row;
        if (sql_portal_next(copy->portal->inner, &row, error)) return OE_INVALID;
        if (!row) break;
        if (write_row(writer, row, error)) return OE_INVALID;
    }

    if (copy->format == SQL_FORMAT_TEXT) return 0;
    add_integer(&writer->line, -1, 2);
    return send_line(writer, error);
}

int sql_copy_to_client(struct sql_copy *copy, struct sql_error *error) {
    struct sql_receiver *receiver = copy->portal->session->receiver;
    if (receiver->copy_begin(receiver, true, copy->format, copy->columns_n, error)) return OE_INVALID;

    struct copy_writer writer = {.copy = copy};
    strbuf_init(&writer.line, SQL_COPY_ROW_MAX);
    strbuf_init(&writer.field, SQL_COPY_ROW_MAX);
    int rc = write_all(&writer, error);
    strbuf_free(&writer.line);
    strbuf_free(&writer.field);

    if (!rc) receiver->copy_end(receiver);
    return rc;
}
