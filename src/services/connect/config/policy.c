#include "services/connect/config/policy.h"

#include <stdlib.h>

#include "base/mem.h"
#include "kafka/config/text.h"
#include "services/connect/config/allowed.h"
#include "services/connect/config/providers.h"

static const char own_prefix[] = "ottla.connect.";

bool connect_policy_has_key(const char *name) {
    static const char *const families[] = {"config.providers", "key.converter", "value.converter",
                                           "header.converter"};

    for (size_t i = 0; i < sizeof families / sizeof *families; i++) {
        const char *rest = connect_name_after(name, families[i]);
        if (rest && (!*rest || *rest == '.')) return true;
    }
    return !strcmp(name, "allowed.paths") || !strcmp(name, "allowed.hosts");
}

static void copy_own_settings(struct connect_policy *policy, const struct config_layer *all) {
    struct connect_setting *own = text_alloc(&policy->arena, ((size_t)all->n + 1) * sizeof *own);

    for (int32_t i = 0; i < all->n; i++) {
        const char *name = connect_name_after(all->pairs[i].name, own_prefix);
        if (!name || !connect_policy_has_key(name)) continue;
        own[policy->settings_n++] = (struct connect_setting){text_copy(&policy->arena, name),
                                                             text_trim(&policy->arena, all->pairs[i].value)};
    }
    policy->settings = own;
}

int connect_policy_open(const struct config_layer *settings, const struct config_outside *outside,
                        struct connect_policy **out, struct strbuf *error) {
    struct connect_policy *policy = xcalloc(1, sizeof *policy);
    struct arena *arena = &policy->arena;

    arena_init(arena, SIZE_MAX);
    copy_own_settings(policy, settings);

    struct connect_guards *guards = text_alloc(arena, sizeof *guards);
    const char *paths = connect_settings_get(policy->settings, policy->settings_n, "allowed.paths");
    const char *hosts = connect_settings_get(policy->settings, policy->settings_n, "allowed.hosts");
    policy->guards = guards;

    int err = allowed_paths_parse(&guards->paths, "ottla.connect.allowed.paths", paths, arena, error);
    if (!err) err = allowed_hosts_parse(&guards->hosts, hosts, arena, error);
    if (!err)
        err = connect_providers_parse(policy->settings, policy->settings_n, outside, arena,
                                      &policy->providers, error);

    *out = err ? NULL : policy;
    if (err) connect_policy_close(policy);
    return err;
}

void connect_policy_close(struct connect_policy *policy) {
    if (!policy) return;
    arena_free(&policy->arena);
    free(policy);
}
