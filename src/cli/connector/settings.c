#include "cli/connector/settings.h"

#include <errno.h>
#include <stdlib.h>

#include "base/charset.h"
#include "cli/input.h"
#include "kafka/config/properties.h"

enum { FILE_MAX = 1 << 20, ERROR_MAX = 4096 };

/* ---- files ---- */

static const char *shown_path(const char *path) { return strcmp(path, "-") != 0 ? path : "standard input"; }

static int read_file(struct connect_api *api, const char *path, struct kstr *out) {
    uint8_t *bytes;
    size_t len;
    if (input_read_text(path, FILE_MAX, &bytes, &len))
        return cli_fail("%s cannot be read: %s", shown_path(path), strerror(errno));

    *out = (struct kstr){arena_strndup(&api->arena, (const char *)bytes, len), (int32_t)len};
    explicit_bzero(bytes, len);
    free(bytes);
    return out->s ? 0 : cli_fail("out of memory");
}

static int parse_json(struct connect_api *api, const char *path, struct kstr text,
                      const struct jvalue **out) {
    char why[JVALUE_WHY];
    *out = jvalue_load(text.s, (size_t)text.len, (struct jvalue_rules){0}, &api->arena, why);
    if (!*out) return cli_fail("%s is not JSON: %s", shown_path(path), why);
    return jvalue_is(*out, J_OBJECT) ? 0 : cli_fail("%s is not a JSON object", shown_path(path));
}

int connector_read_json(struct connect_api *api, const char *path, const struct jvalue **out) {
    struct kstr text = {0};
    int status = read_file(api, path, &text);
    return status ? status : parse_json(api, path, text, out);
}

static int set_key(struct connect_api *api, struct connector_settings *settings, struct kstr key,
                   const char *value) {
    const char *kept_key = arena_strndup(&api->arena, key.s, (size_t)key.len);
    const char *kept_value = arena_strndup(&api->arena, value, strlen(value));
    if (!kept_key || !kept_value) return cli_fail("out of memory");
    if (!charset_is_utf8(key.s, (size_t)key.len) || !charset_is_utf8(value, strlen(value)))
        return cli_wrong_usage("%s: it is not UTF-8", kept_key);

    settings->config = jvalue_with(settings->config, kept_key, jvalue_string(kept_value), &api->arena);
    return settings->config ? 0 : cli_fail("out of memory");
}

static int parse_properties(struct connect_api *api, struct kstr text, struct connector_settings *settings) {
    enum { KEYS_MAX = 1000 };
    const char *path = shown_path(settings->file);
    struct properties properties;
    struct strbuf error;
    int status = 0;

    strbuf_init(&error, ERROR_MAX);
    if (properties_parse(&properties, text.s, (size_t)text.len, path, &error))
        status = cli_fail("%s", strbuf_str(&error));
    else if (!properties.n || properties.n > KEYS_MAX)
        status = cli_fail("%s has %d keys, so it is not a connector's configuration", path, properties.n);
    if (!status) input_warn_of_traps(&properties);

    for (int32_t i = 0; !status && i < properties.n; i++)
        status = set_key(api, settings, kstr_of(properties.items[i].name), properties.items[i].value);
    properties_free(&properties);
    strbuf_free(&error);
    return status;
}

/* JSON with a comment on top is not valid, but as properties it would fail for a wrong reason. */
static bool looks_like_json(const char *text) {
    text += strspn(text, " \t\r\n");
    if (*text == '[') return true;

    for (;; text += strspn(text, " \t\r\n")) {
        const char *block_end = strncmp(text, "/*", 2) ? NULL : strstr(text + 2, "*/");
        if (block_end)
            text = block_end + 2;
        else if (*text == '#' || !strncmp(text, "//", 2))
            text += strcspn(text, "\r\n");
        else
            return *text == '{';
    }
}

static int read_settings_file(struct connect_api *api, struct connector_settings *settings) {
    struct kstr text = KSTR("");
    int status = read_file(api, settings->file, &text);
    if (status) return status;

    if (!looks_like_json(text.s)) return parse_properties(api, text, settings);

    status = parse_json(api, settings->file, text, &settings->config);
    const struct jvalue *inner = status ? NULL : jvalue_get(settings->config, "config");
    if (!jvalue_is(inner, J_OBJECT)) return status;

    settings->request = settings->config;
    settings->config = inner;
    const char *name = jvalue_text(jvalue_get(settings->request, "name"));
    return name && !jvalue_get(inner, "name") ? set_key(api, settings, KSTR("name"), name) : 0;
}

/* ---- arguments ---- */

static bool looks_like_file(const char *word) {
    const char *ending = strrchr(word, '.') ?: "";
    return !strcmp(word, "-") || strchr(word, '/') || !strcmp(ending, ".json") ||
           !strcmp(ending, ".properties");
}

/* Takes NAME and FILE, and returns how many arguments they are. */
static int read_name_and_file(const struct cli *c, bool begins_with_name,
                              struct connector_settings *settings) {
    int at = 0;
    if (begins_with_name || (!strchr(c->args[0], '=') && !looks_like_file(c->args[0])))
        settings->name = c->args[at++];
    if (at < c->args_n && !strchr(c->args[at], '=')) settings->file = c->args[at++];
    return at;
}

int connector_settings_read(struct connect_api *api, bool begins_with_name, struct connector_settings *out) {
    static const struct jvalue no_keys = {J_OBJECT};
    const struct cli *c = api->c;
    *out = (struct connector_settings){.config = &no_keys};

    int at = read_name_and_file(c, begins_with_name, out);
    int status = out->file ? read_settings_file(api, out) : 0;

    /* The message leaves out the word, which may be half of a password with a blank. */
    for (; !status && at < c->args_n; at++) {
        const char *word = c->args[at], *equals = strchr(word, '=');
        if (!equals || equals == word) return cli_wrong_usage("argument %d: expected KEY=VALUE", at + 1);
        status = set_key(api, out, (struct kstr){word, (int32_t)(equals - word)}, equals + 1);
    }

    if (!status && !out->name) out->name = jvalue_text(jvalue_get(out->config, "name"));
    return status;
}
