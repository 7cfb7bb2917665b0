#include "services/connect/config/key.h"

#include <stdlib.h>
#include <strings.h>

#include "base/assert.h"
#include "base/split.h"

const char *connect_settings_get(const struct connect_setting *settings, int n, const char *name) {
    for (int i = n - 1; i >= 0; i--)
        if (!strcmp(settings[i].name, name)) return settings[i].value;
    return NULL;
}

const char *connect_name_after(const char *name, const char *prefix) {
    size_t len = strlen(prefix);
    return strncmp(name, prefix, len) ? NULL : name + len;
}

const struct connect_key *connect_key_find(const struct connect_key *keys, const char *name) {
    const struct connect_key *best = NULL;

    for (const struct connect_key *key = keys; key && key->name; key++) {
        if (!strcmp(key->name, name)) return key;
        if (!(key->flags & CONNECT_PREFIX) || !connect_name_after(name, key->name)) continue;
        if (!best || strlen(key->name) > strlen(best->name)) best = key;
    }
    return best;
}

int connect_key_choice(const struct connect_key *key, const char *value) {
    size_t len = strlen(value);
    int index = 0;

    for (const char *choice = key->choices; choice && *choice; index++) {
        size_t choice_len = strcspn(choice, ",");
        if (choice_len == len && !strncasecmp(choice, value, len)) return index;
        choice += choice_len + (choice[choice_len] == ',');
    }
    return -1;
}

bool connect_config_has(const struct connect_config *config, const char *name) {
    return connect_settings_get(config->settings, config->settings_n, name) != NULL;
}

const char *connect_config_text(const struct connect_config *config, const char *name) {
    const struct connect_key *key = connect_key_find(config->keys, name);
    ASSERT(key);

    const char *value = connect_settings_get(config->settings, config->settings_n, name);
    return value ? value : key->default_value;
}

int64_t connect_config_number(const struct connect_config *config, const char *name) {
    const char *value = connect_config_text(config, name);
    return value ? strtoll(value, NULL, 10) : 0;
}

bool connect_config_bool(const struct connect_config *config, const char *name) {
    const char *value = connect_config_text(config, name);
    return value && !strcasecmp(value, "true");
}

int connect_config_choice(const struct connect_config *config, const char *name) {
    const char *value = connect_config_text(config, name);
    return value ? connect_key_choice(connect_key_find(config->keys, name), value) : -1;
}

int connect_config_list(const struct connect_config *config, const char *name, struct arena *arena,
                        const char ***items) {
    const char *text = connect_config_text(config, name);
    if (!text) text = "";

    size_t most = 1;
    for (const char *p = text; *p; p++) most += *p == ',';
    const char **list = arena_calloc(arena, most, sizeof *list);
    if (!list) return -1;

    /* Empty items are left out, so a comma at the end does no harm. */
    int n = 0;
    for (struct kstr rest = kstr_of(text); rest.len;) {
        struct kstr item = kstr_trim(kstr_take_until(&rest, ','));
        if (!item.len) continue;
        list[n] = arena_strndup(arena, item.s, (size_t)item.len);
        if (!list[n++]) return -1;
    }
    *items = list;
    return n;
}
