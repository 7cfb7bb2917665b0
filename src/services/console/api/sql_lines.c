#include "services/console/api/sql_lines.h"

#include <stdio.h>

#include "base/bytes.h"
#include "base/number.h"
#include "services/sql/tables/tables.h"
#include "services/sql/wire/reply.h"

enum { ATTEMPTS_MAX = 8 };

/* ---- the fields of a message; each is taken from the front of *rest ---- */

/* NULL: there are fewer bytes. Then *rest is null, and all later calls fail, too. */
static const char *take_bytes(struct kstr *rest, int32_t n) {
    const char *bytes = n >= 0 && n <= rest->len ? rest->s : NULL;
    *rest = bytes ? (struct kstr){bytes + n, rest->len - n} : KSTR_NULL;
    return bytes;
}

static uint16_t take_u16(struct kstr *rest) {
    const char *bytes = take_bytes(rest, 2);
    return bytes ? get_u16(bytes) : 0;
}

static uint32_t take_u32(struct kstr *rest) {
    const char *bytes = take_bytes(rest, 4);
    return bytes ? get_u32(bytes) : 0;
}

static const char *take_text(struct kstr *rest) {
    size_t len = rest->len > 0 ? strnlen(rest->s, (size_t)rest->len) : 0;
    const char *text = take_bytes(rest, (int32_t)len + 1);
    return text ? text : "";
}

/* Returns a field of an ErrorResponse or a NoticeResponse. "": it has none with this letter. */
static const char *find_field(struct kstr body, char letter) {
    for (const char *field; *(field = take_text(&body));)
        if (*field == letter) return field + 1;
    return "";
}

/* ---- lines ---- */

static void end_line(struct json *out, char bracket) {
    json_close(out, bracket);
    strbuf_adds(&out->out, "\n");
    out->comma = false;
}

static void add_columns(struct kstr body, struct json *out) {
    json_open(out, '{');
    json_open_member(out, "columns", '[');

    for (int left = take_u16(&body); left && body.len > 0; left--) {
        const char *name = take_text(&body);
        uint32_t table = take_u32(&body);
        take_u16(&body); /* its number in the table */
        const struct sql_type_info *type = sql_type_by_oid(take_u32(&body));
        take_bytes(&body, 2 + 4 + 2); /* length, modifier and format */

        json_open(out, '{');
        json_text(out, "name", name);
        json_text(out, "type", type ? type->name : "unknown");
        json_int(out, "table", table);
        json_close(out, '}');
    }

    json_close(out, ']');
    end_line(out, '}');
}

static void add_row(struct kstr body, struct json *out) {
    json_open(out, '[');
    for (int left = take_u16(&body); left && body.len > 0; left--) {
        int32_t len = (int32_t)take_u32(&body);
        const char *text = len == -1 ? NULL : take_bytes(&body, len);
        json_str(out, NULL, text ? (struct kstr){text, len} : KSTR_NULL);
    }
    end_line(out, ']');
}

static void add_report(const char *kind, struct kstr body, struct json *out) {
    static const struct {
        char letter;
        const char *name;
    } fields[] = {{'V', "severity"}, {'C', "state"}, {'M', "message"}, {'D', "detail"}, {'H', "hint"}};

    json_open(out, '{');
    json_open_member(out, kind, '{');
    for (size_t i = 0; i < sizeof fields / sizeof *fields; i++) {
        const char *text = find_field(body, fields[i].letter);
        if (*text) json_text(out, fields[i].name, text);
    }

    int64_t position;
    if (!number_parse(kstr_of(find_field(body, 'P')), 1, INT32_MAX, &position))
        json_int(out, "position", position);
    json_close(out, '}');
    end_line(out, '}');
}

enum sql_lines_state sql_lines_fail(struct json *out, const char *state, const char *message) {
    json_open(out, '{');
    json_open_member(out, "error", '{');
    json_text(out, "severity", "ERROR");
    json_text(out, "state", state);
    json_text(out, "message", message);
    json_close(out, '}');
    end_line(out, '}');
    return SQL_LINES_ENDED;
}

/* ---- messages ---- */

/* Only this backend knows that a column is wider than its sample, so a new request would fail again. */
static enum sql_lines_state on_error(struct sql_lines *lines, struct kstr body, struct json *out) {
    lines->must_repeat =
        !strcmp(find_field(body, 'C'), SQL_STATE_WIDENED) && ++lines->attempts < ATTEMPTS_MAX;
    if (lines->must_repeat) return SQL_LINES_GO_ON;

    add_report("error", body, out);
    return SQL_LINES_ENDED;
}

/* Only this message says that the statement's rows are committed. */
static enum sql_lines_state on_ready(struct sql_lines *lines, struct json *out) {
    if (!lines->has_started || lines->must_repeat) {
        *lines = (struct sql_lines){.limit = lines->limit, .attempts = lines->attempts, .has_started = true};
        return SQL_LINES_READY;
    }

    json_open(out, '{');
    json_text(out, "end", lines->tag);
    json_bool(out, "more", lines->rows > lines->limit);
    end_line(out, '}');
    return SQL_LINES_ENDED;
}

enum sql_lines_state sql_lines_add(struct sql_lines *lines, char kind, struct kstr body, struct json *out) {
    switch (kind) {
    case SQL_REPLY_ROW_DESCRIPTION: add_columns(body, out); break;
    case SQL_REPLY_DATA_ROW:
        if (++lines->rows <= lines->limit) add_row(body, out);
        break;
    case SQL_REPLY_NOTICE: add_report("notice", body, out); break;
    case SQL_REPLY_COMMAND_COMPLETE: snprintf(lines->tag, sizeof lines->tag, "%s", take_text(&body)); break;
    case SQL_REPLY_COPY_IN:
    case SQL_REPLY_COPY_OUT:
        return sql_lines_fail(out, "0A000", "COPY needs a client of PostgreSQL's protocol, such as psql");
    case SQL_REPLY_ERROR: return on_error(lines, body, out);
    case SQL_REPLY_READY: return on_ready(lines, out);
    default: break;
    }
    return SQL_LINES_GO_ON;
}
