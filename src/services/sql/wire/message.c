/* The cursor remembers the first error, and gives zeros and empty texts from then on. So each parser reads
 * its fields in a row, and checks once at the end. */
#include "services/sql/wire/message.h"

#include <strings.h>

#include "base/bytes.h"
#include "base/utf8.h"

/* What stands in the place of a version. */
enum { CANCEL_REQUEST = 80877102, SSL_REQUEST = 80877103, GSS_REQUEST = 80877104 };
enum { MAJOR_VERSION = 3 };

struct cursor {
    const char *at;
    size_t left;
    struct arena *arena;
    struct sql_error *error;
    int err;
};

/* ---- fields ---- */

static struct cursor open_cursor(struct kstr body, struct arena *arena, struct sql_error *error) {
    return (struct cursor){.at = body.s, .left = (size_t)body.len, .arena = arena, .error = error};
}

static void reject(struct cursor *c, const char *why) {
    if (!c->err) c->err = sql_fail(c->error, "08P01", "%s", why);
}

static int close_cursor(struct cursor *c) {
    if (c->left) reject(c, "invalid message format");
    return c->err;
}

/* NULL after an error. */
static const char *take_bytes(struct cursor *c, size_t n) {
    if (n > c->left) reject(c, "insufficient data left in message");
    if (c->err) return NULL;

    const char *bytes = c->at;
    c->at += n;
    c->left -= n;
    return bytes;
}

static uint16_t take_u16(struct cursor *c) {
    const char *bytes = take_bytes(c, 2);
    return bytes ? get_u16(bytes) : 0;
}

static uint32_t take_u32(struct cursor *c) {
    const char *bytes = take_bytes(c, 4);
    return bytes ? get_u32(bytes) : 0;
}

/* A length, which is -1 for null, and so many bytes. */
static struct kstr take_sized(struct cursor *c) {
    int32_t len = (int32_t)take_u32(c);
    const char *bytes = len == -1 ? NULL : take_bytes(c, (uint32_t)len);
    return bytes ? (struct kstr){bytes, len} : KSTR_NULL;
}

/* The bytes before the next NUL. */
static struct kstr take_terminated(struct cursor *c) {
    const char *end = c->left ? memchr(c->at, 0, c->left) : NULL;
    if (!end) reject(c, "invalid string in message");
    if (!end || c->err) return KSTR("");

    struct kstr text = {c->at, (int32_t)(end - c->at)};
    take_bytes(c, (size_t)text.len + 1);
    return text;
}

/* NULL after an error. */
static void *allocate(struct cursor *c, size_t count, size_t size) {
    if (c->err) return NULL;
    void *memory = arena_calloc(c->arena, count + 1, size);
    if (!memory) c->err = sql_fail_memory(c->error);
    return memory;
}

static void check_utf8(struct cursor *c, struct kstr text) {
    const unsigned char *at = (const unsigned char *)text.s, *end = at + text.len;
    while (at < end && !c->err) {
        size_t n = *at < 0x80 ? 1 : utf8_sequence(at, (size_t)(end - at));
        if (!n)
            c->err = sql_fail(c->error, "22021", "invalid byte sequence for encoding \"UTF8\": 0x%02x", *at);
        at += n;
    }
}

static const char *take_text(struct cursor *c) {
    struct kstr text = take_terminated(c);
    check_utf8(c, text);

    char *copy = allocate(c, (size_t)text.len, 1);
    if (!copy) return "";
    memcpy(copy, text.s, (size_t)text.len);
    return copy;
}

/* ---- the start-up ---- */

static bool is_false(const char *text) {
    return !strcasecmp(text, "false") || !strcasecmp(text, "off") || !strcasecmp(text, "no") ||
           !strcmp(text, "0");
}

static void add_parameter(struct cursor *c, struct sql_setting given, struct sql_startup *out) {
    if (!strcmp(given.name, "user")) {
        out->user = given.value;
    } else if (!strcmp(given.name, "database")) {
        out->database = given.value;
    } else if (!strncmp(given.name, "_pq_.", 5)) {
        out->extensions[out->extensions_n++] = given.name;
    } else if (!strcmp(given.name, "replication")) {
        if (!is_false(given.value)) c->err = sql_fail(c->error, "0A000", "replication is not supported");
    } else {
        out->settings[out->settings_n++] = given;
    }
}

static int read_parameters(struct cursor *c, struct sql_startup *out) {
    size_t most = c->left / 3; /* each has at least a letter and two NULs */
    out->settings = allocate(c, most, sizeof *out->settings);
    out->extensions = allocate(c, most, sizeof *out->extensions);
    if (!out->settings || !out->extensions) return OE_INVALID;

    for (const char *name; *(name = take_text(c));) {
        const char *value = take_text(c);
        if (!c->err) add_parameter(c, (struct sql_setting){name, value}, out);
    }
    if (close_cursor(c)) return OE_INVALID;

    if (!*out->user)
        return sql_fail(c->error, "28000", "no PostgreSQL user name specified in startup packet");
    if (!*out->database) out->database = out->user;
    return 0;
}

int sql_startup_parse(struct kstr body, struct arena *arena, struct sql_startup *out,
                      struct sql_error *error) {
    struct cursor c = open_cursor(body, arena, error);
    *out = (struct sql_startup){.user = "", .database = ""};

    uint32_t version = take_u32(&c);
    if (c.err) return c.err;

    switch (version) {
    case SSL_REQUEST: out->kind = SQL_STARTUP_SSL; return close_cursor(&c);
    case GSS_REQUEST: out->kind = SQL_STARTUP_GSS; return close_cursor(&c);
    case CANCEL_REQUEST:
        out->kind = SQL_STARTUP_CANCEL;
        out->key.process_id = take_u32(&c);
        out->key.secret = take_u32(&c);
        return close_cursor(&c);
    default: break;
    }

    out->minor_version = (int)(version & 0xffff);
    if (version >> 16 != MAJOR_VERSION)
        return sql_fail(error, "0A000", "unsupported frontend protocol %u.%d: server supports 3.0 to 3.0",
                        version >> 16, out->minor_version);
    return read_parameters(&c, out);
}

/* ---- the login ---- */

int sql_password_parse(struct kstr body, struct kstr *password, struct sql_error *error) {
    struct cursor c = open_cursor(body, NULL, error);
    *password = take_terminated(&c);
    return close_cursor(&c);
}

int sql_sasl_parse(struct kstr body, struct kstr *mechanism, struct kstr *response, struct sql_error *error) {
    struct cursor c = open_cursor(body, NULL, error);
    *mechanism = take_terminated(&c);
    *response = take_sized(&c);
    return close_cursor(&c);
}

/* ---- the session ---- */

static void read_parse(struct cursor *c, struct sql_message *out) {
    out->name = take_text(c);
    out->text = take_text(c);
    out->types_n = take_u16(c);

    uint32_t *types = allocate(c, (size_t)out->types_n, sizeof *types);
    for (int i = 0; types && i < out->types_n; i++) types[i] = take_u32(c);
    out->types = types;
}

static const enum sql_format *read_formats(struct cursor *c, int *n) {
    *n = take_u16(c);
    enum sql_format *formats = allocate(c, (size_t)*n, sizeof *formats);

    for (int i = 0; formats && i < *n && !c->err; i++) {
        uint16_t code = take_u16(c);
        if (code > 1) c->err = sql_fail(c->error, "22023", "unsupported format code: %d", (int16_t)code);
        formats[i] = code ? SQL_FORMAT_BINARY : SQL_FORMAT_TEXT;
    }
    return formats;
}

static void read_bind(struct cursor *c, struct sql_binding *out) {
    out->portal = take_text(c);
    out->statement = take_text(c);
    out->parameter_formats = read_formats(c, &out->parameter_formats_n);

    out->parameters_n = take_u16(c);
    struct kstr *parameters = allocate(c, (size_t)out->parameters_n, sizeof *parameters);
    for (int i = 0; parameters && i < out->parameters_n; i++) parameters[i] = take_sized(c);
    out->parameters = parameters;

    out->result_formats = read_formats(c, &out->result_formats_n);
}

/* Reads what a Describe or a Close message refers to. */
static void read_target(struct cursor *c, const char *what, struct sql_message *out) {
    const char *type = take_bytes(c, 1);
    if (type && *type != 'S' && *type != 'P')
        c->err = sql_fail(c->error, "08P01", "invalid %s message subtype %d", what, (unsigned char)*type);

    out->is_portal = type && *type == 'P';
    out->name = take_text(c);
}

static void read_execute(struct cursor *c, struct sql_message *out) {
    out->name = take_text(c);
    out->rows_max = (int32_t)take_u32(c);
    if (out->rows_max < 0) out->rows_max = 0;
}

bool sql_message_is_known(char kind) { return kind && strchr("BCDEFHPQSXcdf", kind); }

int sql_message_fail_length(struct sql_error *error) {
    return sql_fail(error, "54000", "a message of the client is longer than %d MiB", SQL_MESSAGE_MAX >> 20);
}

int sql_message_parse(char kind, struct kstr body, struct arena *arena, struct sql_message *out,
                      struct sql_error *error) {
    struct cursor c = open_cursor(body, arena, error);
    *out = (struct sql_message){0};

    switch (kind) {
    case SQL_MESSAGE_QUERY:
    case SQL_MESSAGE_COPY_FAIL: out->text = take_text(&c); break;
    case SQL_MESSAGE_PARSE: read_parse(&c, out); break;
    case SQL_MESSAGE_BIND: read_bind(&c, &out->binding); break;
    case SQL_MESSAGE_DESCRIBE: read_target(&c, "DESCRIBE", out); break;
    case SQL_MESSAGE_CLOSE: read_target(&c, "CLOSE", out); break;
    case SQL_MESSAGE_EXECUTE: read_execute(&c, out); break;
    case SQL_MESSAGE_COPY_DATA:
    case SQL_MESSAGE_FUNCTION_CALL: return 0; /* their bodies are not looked into */
    default: break;
    }
    return close_cursor(&c);
}
