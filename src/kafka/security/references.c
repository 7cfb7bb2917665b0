/* kafka/config/providers.h reads the values, one reference at a time. It judges a path by its text, which
 * will do for a server's own file. Here users write the path, so the file that it really leads to is
 * judged. */
#include "kafka/security/references.h"

#include "base/err.h"
#include "base/io/fs/real_path.h"
#include "base/java/regex.h"
#include "kafka/config/providers.h"
#include "kafka/config/text.h"
#include "kafka/security/allowed.h"

#define PACKAGE "org.apache.kafka.common.config.provider."
#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.-"

enum { VALUE_MAX = 64 << 10, SENTENCE_MAX = 8 << 10, SHOWN_MAX = 400 };

enum provider_kind { FROM_FILE, FROM_DIRECTORY, FROM_ENVIRONMENT, PROVIDER_KINDS };

static const char *const classes[PROVIDER_KINDS] = {
    PACKAGE "FileConfigProvider", PACKAGE "DirectoryConfigProvider", PACKAGE "EnvVarConfigProvider"};

struct provider {
    const char *name;
    enum provider_kind kind;
    struct allowed_paths paths;
    const char *pattern; /* matches the environment variables that are allowed */
};

struct references {
    const struct config_outside *outside;
    const char *prefix;
    struct config_pair *settings; /* the providers' keys, with the prefix */
    int settings_n;
    struct provider *providers;
    int providers_n;
};

/* ---- the server's keys ---- */

static void copy_settings(struct references *references, const struct config_layer *all,
                          struct arena *arena) {
    const char *family = text_format(arena, "%sconfig.providers", references->prefix);
    references->settings = text_alloc(arena, ((size_t)all->n + 1) * sizeof *references->settings);

    for (const struct config_pair *pair = all->pairs; pair < all->pairs + all->n; pair++)
        if (pair->value && !strncmp(pair->name, family, strlen(family)))
            references->settings[references->settings_n++] =
                (struct config_pair){text_copy(arena, pair->name), text_trim(arena, pair->value)};
}

/* NULL: it is not set, or empty. */
static const char *get_setting(const struct references *references, const char *key) {
    for (int i = references->settings_n - 1; i >= 0; i--) {
        const struct config_pair *setting = &references->settings[i];
        if (!strcmp(setting->name, key)) return *setting->value ? setting->value : NULL;
    }
    return NULL;
}

static const char *parameter_key(const struct references *references, const struct provider *provider,
                                 const char *name, struct arena *arena) {
    return text_format(arena, "%sconfig.providers.%s.param.%s", references->prefix, provider->name, name);
}

static const char *limit_key(const struct references *references, const struct provider *provider,
                             struct arena *arena) {
    const char *name = provider->kind == FROM_ENVIRONMENT ? "allowlist.pattern" : "allowed.paths";
    return parameter_key(references, provider, name, arena);
}

static enum provider_kind kind_of(const char *class_name) {
    int kind = 0;
    for (; class_name && kind < PROVIDER_KINDS; kind++)
        if (!strcmp(class_name, classes[kind]) || !strcmp(class_name, classes[kind] + strlen(PACKAGE))) break;
    return class_name ? (enum provider_kind)kind : PROVIDER_KINDS;
}

static int check_pattern(const char *key, const char *pattern, struct strbuf *error) {
    struct regex *regex;
    char why[REGEX_WHY] = "it is too long";

    if (regex_compile(pattern, strlen(pattern), &regex, why)) {
        strbuf_addf(error, "%s: %s", key, why);
        return OE_INVALID;
    }
    regex_free(regex);
    return 0;
}

static int parse_provider(const struct references *references, struct provider *provider, struct arena *arena,
                          struct strbuf *error) {
    const char *class_key =
        text_format(arena, "%sconfig.providers.%s.class", references->prefix, provider->name);
    provider->kind = kind_of(get_setting(references, class_key));
    if (provider->kind == PROVIDER_KINDS) {
        strbuf_addf(error, "%s must be FileConfigProvider, DirectoryConfigProvider or EnvVarConfigProvider",
                    class_key);
        return OE_INVALID;
    }

    const char *key = limit_key(references, provider, arena), *limit = get_setting(references, key);
    if (!limit) {
        strbuf_addf(error, "%s must be set: it limits what references may read", key);
        return OE_INVALID;
    }

    if (provider->kind != FROM_ENVIRONMENT)
        return allowed_paths_parse(&provider->paths, key, limit, arena, error);
    provider->pattern = limit;
    return check_pattern(key, limit, error);
}

int references_parse(const struct config_layer *settings, const char *prefix,
                     const struct config_outside *outside, struct arena *arena, const struct references **out,
                     struct strbuf *error) {
    struct references *references = text_alloc(arena, sizeof *references);
    *references = (struct references){.outside = outside, .prefix = text_copy(arena, prefix)};
    copy_settings(references, settings, arena);
    *out = references;

    const char *text = get_setting(references, text_format(arena, "%sconfig.providers", prefix));
    struct config_list names = text_entries(arena, text ? text : "");
    references->providers = text_alloc(arena, ((size_t)names.n + 1) * sizeof *references->providers);
    references->providers_n = names.n;

    int err = 0;
    for (int i = 0; i < names.n && !err; i++) {
        references->providers[i] = (struct provider){.name = names.items[i]};
        err = parse_provider(references, &references->providers[i], arena, error);
    }
    return err;
}

/* ---- references ---- */

struct kstr reference_find(const char *text) {
    for (const char *at = strstr(text, "${"); at; at = strstr(at + 2, "${")) {
        size_t name_len = strspn(at + 2, NAME_CHARACTERS);
        if (!name_len || at[2 + name_len] != ':') continue;

        const char *end = strchr(at, '}');
        return end ? (struct kstr){at, (int32_t)(end + 1 - at)} : KSTR_NULL;
    }
    return KSTR_NULL;
}

static const struct provider *find_provider(const struct references *references, struct kstr reference) {
    struct kstr name = {reference.s + 2, (int32_t)strcspn(reference.s + 2, ":")};
    for (int i = 0; i < references->providers_n; i++)
        if (kstr_is(name, references->providers[i].name)) return &references->providers[i];
    return NULL;
}

/* argument: "PATH:KEY". */
static bool may_read_file(const struct provider *provider, const char *argument, struct arena *arena) {
    char real[REAL_PATH_MAX];
    char *path = text_copy(arena, argument), *colon = strchr(path, ':');
    if (!colon) return false;

    *colon = provider->kind == FROM_DIRECTORY ? '/' : 0;
    return !real_path_of(path, real) && allowed_paths_judge(&provider->paths, real) == PATH_ALLOWED;
}

/* NULL: the provider does not have it, or may not give it. */
static const char *read_value(const struct references *references, const struct provider *provider,
                              const char *argument, struct arena *arena) {
    const char *variable = text_format(arena, "${p:%s}", argument);
    const struct config_pair pairs[] = {
        {"config.providers", "p"},
        {"config.providers.p.class", classes[provider->kind]},
        {"config.providers.p.param.allowlist.pattern", provider->pattern ? provider->pattern : ""},
        {"value", variable},
    };
    struct config_layer layer = {pairs, sizeof pairs / sizeof *pairs};
    struct strbuf ignored;

    strbuf_init(&ignored, SENTENCE_MAX);
    int err = providers_resolve(references->outside, arena, &layer, &ignored);
    strbuf_free(&ignored);

    const char *value = err ? variable : config_layer_get(layer, "value");
    return strcmp(value, variable) ? value : NULL;
}

int reference_resolve(const struct references *references, struct kstr reference, struct arena *arena,
                      const char **value, struct strbuf *error) {
    const struct provider *provider = find_provider(references, reference);
    if (!provider) {
        strbuf_addf(error,
                    "The value uses a config provider that is not listed in %sconfig.providers, in the "
                    "server's configuration",
                    references->prefix);
        return OE_INVALID;
    }

    const char *begin = reference.s + 2 + strlen(provider->name) + 1, *end = reference.s + reference.len - 1;
    const char *argument = text_copy_n(arena, begin, (size_t)(end - begin));
    bool is_allowed = provider->kind == FROM_ENVIRONMENT || may_read_file(provider, argument, arena);
    *value = is_allowed ? read_value(references, provider, argument, arena) : NULL;
    if (*value && strlen(*value) <= VALUE_MAX) return 0;

    strbuf_addf(error, "%.*s", reference.len < SHOWN_MAX ? reference.len : SHOWN_MAX, reference.s);
    if (!is_allowed)
        strbuf_addf(error, " does not name a path and a key beneath %s",
                    limit_key(references, provider, arena));
    else if (*value)
        strbuf_addf(error, " has more than %d bytes", VALUE_MAX);
    else if (provider->kind == FROM_ENVIRONMENT)
        strbuf_addf(error, " is not set, or does not match %s", limit_key(references, provider, arena));
    else
        strbuf_adds(error, ": the file cannot be read, or lacks that key");
    return OE_INVALID;
}

const char *reference_parameter(const struct references *references, struct kstr reference, const char *name,
                                struct arena *arena, const char **key) {
    *key = parameter_key(references, find_provider(references, reference), name, arena);
    return get_setting(references, *key);
}
