#include "services/connect/connectors/http/url.h"

#include <stdlib.h>

#include "base/io/net/http_client.h"
#include "base/prefix.h"
#include "services/connect/connectors/output/confluent.h"
#include "services/connect/connectors/output/format.h"
#include "services/connect/data/json.h"

#define TOPIC_VARIABLE "${topic}"
#define KEY_VARIABLE "${key}"

enum { URL_KEY_MAX = 2048 }; /* bytes of a record's key or field in a URL */

int http_sink_check_url(const char *url, bool has_fields, struct connect_error *error) {
    const char *slashes = strstr(url, "://"), *authority = slashes ? slashes + 3 : url;
    size_t len = strcspn(authority, "/?#");
    if (memchr(authority, '@', len))
        return connect_fail(error, OE_INVALID, "Put the login into connection.user and connection.password.");
    if (memchr(authority, '$', len))
        return connect_fail(error, OE_INVALID, "Only the path and the query may have variables.");

    for (const char *at = url; (at = strstr(at, "${")); at++) {
        if (!has_fields && !str_begins_with(at, TOPIC_VARIABLE) && !str_begins_with(at, KEY_VARIABLE))
            return connect_fail(error, OE_INVALID, "The only variables are ${topic} and ${key}.");
        if (!strchr(at, '}')) return connect_fail(error, OE_INVALID, "A variable lacks its closing brace.");
        if (at[2] == '}') return connect_fail(error, OE_INVALID, "A variable needs a name, as in ${key}.");
    }

    int port;
    char *host = len ? url_host(url, &port) : NULL;
    if (!host) return connect_fail(error, OE_INVALID, "Give a URL such as https://example.com/events.");
    free(host);
    return 0;
}

/* A server would take "." or ".." for a step to another path, however it is encoded. */
static int write_variable(const char *name, struct kstr text, struct strbuf *out,
                          struct connect_error *error) {
    if (text.len <= 0 || kstr_is(text, ".") || kstr_is(text, ".."))
        return connect_fail(error, OE_MALFORMED,
                            "The URL needs the record's %s, which is null, empty or dots.", name);
    url_add_encoded(out, text.s, (size_t)text.len, "");
    return 0;
}

static int write_data(const char *name, const struct connect_data *data, struct strbuf *out,
                      struct connect_error *error) {
    struct strbuf text;
    strbuf_init(&text, URL_KEY_MAX);

    /* A string that has come as JSON would have its quotes. */
    struct arena arena;
    struct connect_data plain = *data;
    arena_init(&arena, 64 * (size_t)URL_KEY_MAX);
    int err = data->value.type == CONNECT_JSON
                  ? connect_json_read(data->value.text, &arena, &plain.value, error)
                  : 0;

    if (!err && plain.value.type != CONNECT_NULL) err = output_write_text(&plain, &text, error);
    if (!err) err = write_variable(name, (struct kstr){text.s, (int32_t)text.len}, out, error);
    arena_free(&arena);
    strbuf_free(&text);
    return err;
}

static int write_part(struct kstr name, const struct connect_record *record, struct strbuf *out,
                      struct connect_error *error) {
    if (kstr_is(name, "topic")) return write_variable("topic", kstr_of(record->topic), out, error);
    if (kstr_is(name, "key")) return write_data("key", &record->key, out, error);

    struct connect_data field;
    if (output_find_field(&record->value, name, &field)) return write_data("field", &field, out, error);
    return connect_fail(error, OE_MALFORMED, "The record lacks a field that http.api.url names.");
}

int http_sink_write_url(const char *url, const struct connect_record *record, struct strbuf *out,
                        struct connect_error *error) {
    for (const char *variable; (variable = strstr(url, "${"));) {
        strbuf_add(out, url, (size_t)(variable - url));

        const char *name = variable + 2, *end = strchr(name, '}');
        int err = write_part((struct kstr){name, (int32_t)(end - name)}, record, out, error);
        if (err) return err;
        url = end + 1;
    }
    strbuf_adds(out, url);
    return strbuf_ok(out) ? 0 : connect_fail_size(error);
}
