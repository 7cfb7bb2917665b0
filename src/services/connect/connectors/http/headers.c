#include "services/connect/connectors/http/headers.h"

#include <stdlib.h>
#include <strings.h>

#include "base/assert.h"
#include "base/base64.h"
#include "base/secret.h"
#include "base/split.h"

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789!#$%&'*+-.^_`|~"

enum { SHORTEST_SECRET = 8 }; /* what is shorter stands in a text by chance */

static bool is_name(const char *name) { return *name && !name[strspn(name, NAME_CHARACTERS)]; }

bool sink_header_is_value(struct kstr value) {
    for (int32_t i = 0; i < value.len; i++)
        if ((unsigned char)value.s[i] < ' ' || value.s[i] == '\x7f') return false;
    return value.len > 0;
}

bool sink_headers_has(const struct sink_headers *headers, const char *name) {
    for (int i = 0; i < headers->n; i++)
        if (!strcasecmp(headers->at[i].name, name)) return true;
    return false;
}

/* These decide where a request goes, where it ends, or which records it has. */
static const char *find_reserved_header(const char *name) {
    static const char *const reserved[] = {"Host",   "Content-Length", "Transfer-Encoding", "Connection",
                                           "Expect", "Upgrade",        "Idempotency-Key"};
    for (size_t i = 0; i < sizeof reserved / sizeof *reserved; i++)
        if (!strcasecmp(name, reserved[i])) return reserved[i];
    return NULL;
}

/* Many servers let these replace a request's method, path or sender. A producer could then use the
 * connector's login for other requests than the configured one. */
static bool overrides_request(const char *name) {
    static const char *const prefixes[] = {
        "X-HTTP-Method", "X-Method-Override", "X-Original-URL", "X-Original-URI",
        "X-Rewrite-URL", "X-Forwarded-",      "Forwarded",      "Proxy-"};
    for (size_t i = 0; i < sizeof prefixes / sizeof *prefixes; i++)
        if (!strncasecmp(name, prefixes[i], strlen(prefixes[i]))) return true;
    return false;
}

bool sink_header_is_allowed(const char *name) {
    /* A configured key would be the same for all records, but a record's own lets the server drop repeats. */
    if (!strcasecmp(name, "Idempotency-Key")) return true;
    return is_name(name) && !find_reserved_header(name) && !overrides_request(name);
}

/* Cuts the line in two. */
static int add_header(struct sink_headers *headers, char *line, struct connect_error *error) {
    char *colon = strchr(line, ':');
    if (colon) *colon = 0;
    const char *name = str_strip(line, " \t\r\n"), *value = colon ? str_strip(colon + 1, " \t\r\n") : "";

    if (!is_name(name) || !sink_header_is_value(kstr_of(value)))
        return connect_fail(error, OE_INVALID, "Header number %d is not 'Name: value' in one line.",
                            headers->n + 1);
    if (find_reserved_header(name))
        return connect_fail(error, OE_INVALID, "The header %s cannot be set.", find_reserved_header(name));
    if (headers->n == HTTP_SINK_HEADERS)
        return connect_fail(error, OE_INVALID, "There may be at most %d headers.", HTTP_SINK_HEADERS);

    headers->at[headers->n++] = (struct http_header){name, value};
    return 0;
}

int sink_headers_parse(struct sink_headers *headers, const char *text, const char *separator,
                       struct connect_error *error) {
    ASSERT(!headers->n);
    headers->texts = secret_copy(text);

    for (char *line = headers->texts, *next; line; line = next) {
        next = *separator ? strstr(line, separator) : NULL;
        if (next) {
            *next = 0;
            next += strlen(separator);
        }
        if (*str_strip(line, " \t\r\n") && add_header(headers, line, error)) return OE_INVALID;
    }
    return 0;
}

/* Frees the value. */
static void set_authorization(struct sink_headers *headers, struct strbuf *value) {
    if (!strbuf_ok(value)) abort();
    secret_free(headers->authorization);
    headers->authorization = secret_copy(value->s);
    wipe_strbuf(value);

    int i = 0;
    while (i < headers->n && strcasecmp(headers->at[i].name, "Authorization") != 0) i++;
    if (i == headers->n) headers->n++;
    headers->at[i] = (struct http_header){"Authorization", headers->authorization};
}

void sink_headers_set_basic(struct sink_headers *headers, const char *user, const char *password) {
    struct strbuf login, value;
    strbuf_init(&login, SIZE_MAX);
    strbuf_addf(&login, "%s:%s", user, password);
    if (!strbuf_ok(&login)) abort();

    strbuf_init(&value, SIZE_MAX);
    strbuf_adds(&value, "Basic ");
    base64_add(&value, login.s, login.len);
    wipe_strbuf(&login);
    set_authorization(headers, &value);
}

void sink_headers_set_bearer(struct sink_headers *headers, struct kstr token) {
    ASSERT(sink_header_is_value(token));
    struct strbuf value;
    strbuf_init(&value, SIZE_MAX);
    strbuf_addf(&value, "Bearer %.*s", token.len, token.s);
    set_authorization(headers, &value);
}

void sink_headers_default_type(struct sink_headers *headers, const char *content_type) {
    if (!sink_headers_has(headers, "Content-Type"))
        headers->at[headers->n++] = (struct http_header){"Content-Type", content_type};
}

void sink_headers_redact(const struct sink_headers *headers, const char *text, struct strbuf *out) {
    struct kstr secrets[sizeof headers->at / sizeof *headers->at];
    int n = 0;
    for (const struct http_header *header = headers->at; header < headers->at + headers->n; header++) {
        if (!strcasecmp(header->name, "Content-Type") || !strcasecmp(header->name, "Accept")) continue;

        /* A token may come back without its scheme, such as "Bearer". */
        const char *blank = strcasecmp(header->name, "Authorization") ? NULL : strchr(header->value, ' ');
        secrets[n] = kstr_of(blank ? blank + 1 : header->value);
        if (secrets[n].len >= SHORTEST_SECRET) n++;
    }

    const char *copied = text;
    while (n && *text) {
        int i = 0;
        while (i < n && strncmp(text, secrets[i].s, (size_t)secrets[i].len) != 0) i++;
        if (i == n) {
            text++;
            continue;
        }

        strbuf_add(out, copied, (size_t)(text - copied));
        strbuf_adds(out, "[hidden]");
        text += secrets[i].len;
        copied = text;
    }
    strbuf_adds(out, copied);
}

void sink_headers_free(struct sink_headers *headers) {
    secret_free(headers->texts);
    secret_free(headers->authorization);
}
