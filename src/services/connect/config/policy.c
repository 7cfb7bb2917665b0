#include "services/connect/config/policy.h"

#include <stdlib.h>

#include "base/io/objects/cloud.h"
#include "base/io/objects/s3.h"
#include "base/mem.h"
#include "client/state/topics.h"
#include "kafka/config/own.h"
#include "kafka/config/text.h"
#include "kafka/security/own_names.h"
#include "kafka/security/references.h"

_Static_assert((int)CONNECT_SECRET_TOPICS == 3 + (int)STATE_TOPICS - 1,
               "three chosen names, and all but _schemas");

static const char own_prefix[] = "ottla.connect.";

static bool is_policy_key(const char *name) {
    static const char *const families[] = {"key.converter", "value.converter", "header.converter"};

    for (size_t i = 0; i < sizeof families / sizeof *families; i++) {
        const char *rest = connect_name_after(name, families[i]);
        if (rest && (!*rest || *rest == '.')) return true;
    }
    return !strcmp(name, "allowed.paths") || !strcmp(name, "allowed.hosts") ||
           !strcmp(name, "allowed.buckets");
}

static void copy_own_settings(struct connect_policy *policy, const struct config_layer *all) {
    struct connect_setting *own = text_alloc(&policy->arena, ((size_t)all->n + 1) * sizeof *own);

    for (int32_t i = 0; i < all->n; i++) {
        const char *name = connect_name_after(all->pairs[i].name, own_prefix);
        if (!name || !is_policy_key(name)) continue;
        own[policy->settings_n++] = (struct connect_setting){text_copy(&policy->arena, name),
                                                             text_trim(&policy->arena, all->pairs[i].value)};
    }
    policy->settings = own;
}

/* The runtime checks these keys. */
static const char *copy_topic_name(const struct config_layer *all, const char *key, const char *otherwise,
                                   struct arena *arena) {
    for (int32_t i = all->n - 1; i >= 0; i--)
        if (all->pairs[i].value && !strcmp(all->pairs[i].name, key))
            return text_copy(arena, all->pairs[i].value);
    return otherwise;
}

static void copy_topic_names(struct connect_policy *policy, const struct config_layer *all) {
    struct arena *arena = &policy->arena;
    const char *usual = own_default(OWN_CONNECT_CONFIG_STORAGE_TOPIC);

    policy->secret_topics[0] =
        kstr_of(copy_topic_name(all, "ottla.connect.config.storage.topic", usual, arena));
    policy->secret_topics[1] = kstr_of(usual);
    policy->offsets_topic = copy_topic_name(all, "ottla.connect.offset.storage.topic", "", arena);
    policy->statuses_topic = copy_topic_name(all, "ottla.connect.status.storage.topic", "", arena);

    int n = CONNECT_UNREADABLE_TOPICS;
    policy->secret_topics[n++] = kstr_of(policy->offsets_topic);
    policy->secret_topics[n++] = kstr_of(policy->statuses_topic);
    for (enum state_topic_id id = 0; id < STATE_TOPICS; id++)
        if (id != STATE_SCHEMAS && id != STATE_CONNECT_CONFIGS)
            policy->secret_topics[n++] = kstr_of(state_topics[id].name);
}

static int parse_buckets(struct connect_policy *policy, struct config_list *buckets, struct strbuf *error) {
    const char *text = connect_settings_get(policy->settings, policy->settings_n, "allowed.buckets");
    *buckets = text_list(&policy->arena, text ?: "");

    for (int32_t i = 0; i < buckets->n; i++) {
        enum cloud cloud;
        const char *item = cloud_after_scheme(buckets->items[i], &cloud) ?: buckets->items[i];
        const char *bucket = text_copy_n(&policy->arena, item, strcspn(item, "/"));
        if (!strcmp(item, "*")) continue;
        if (s3_is_valid_name(bucket) && object_name_is_valid(item) && !strchr(item, '*')) continue;

        strbuf_addf(error,
                    "ottla.connect.allowed.buckets: expected BUCKET, BUCKET/PREFIX or *, without s3:// or a "
                    "slash at the end, or the same after azure:// or gs://, but found '%.200s'",
                    buckets->items[i]);
        return OE_INVALID;
    }
    return 0;
}

int connect_policy_open(const struct config_layer *settings, const struct config_outside *outside,
                        struct connect_policy **out, struct strbuf *error) {
    struct connect_policy *policy = xcalloc(1, sizeof *policy);
    struct arena *arena = &policy->arena;

    arena_init(arena, SIZE_MAX);
    copy_own_settings(policy, settings);
    copy_topic_names(policy, settings);

    struct connect_guards *guards = text_alloc(arena, 2 * sizeof *guards);
    const char *paths = connect_settings_get(policy->settings, policy->settings_n, "allowed.paths");
    const char *hosts = connect_settings_get(policy->settings, policy->settings_n, "allowed.hosts");
    guards[0] = (struct connect_guards){.may_show_responses = hosts != NULL};
    if (!hosts) hosts = own_default(OWN_CONNECT_ALLOWED_HOSTS);
    policy->guards = &guards[0];
    policy->secret_host_guards = &guards[1];

    int err = allowed_paths_parse(&guards->paths, "ottla.connect.allowed.paths", paths, arena, error);
    if (!err) err = allowed_hosts_parse(&guards->hosts, "ottla.connect.allowed.hosts", hosts, arena, error);
    if (!err) err = parse_buckets(policy, &guards->buckets, error);
    if (!err) err = references_parse(settings, own_prefix, outside, arena, &policy->references, error);

    guards[1] = guards[0];
    guards[1].is_host_secret = true;

    *out = err ? NULL : policy;
    if (err) connect_policy_close(policy);
    return err;
}

void connect_policy_close(struct connect_policy *policy) {
    if (!policy) return;
    arena_free(&policy->arena);
    free(policy);
}

bool connect_policy_may_read(const struct connect_policy *policy, const char *topic) {
    for (int i = 0; i < CONNECT_UNREADABLE_TOPICS; i++)
        if (kstr_is(policy->secret_topics[i], topic)) return false;
    return true;
}

bool connect_policy_may_write(const struct connect_policy *policy, const char *topic) {
    if (internal_topic_holds(topic, (int32_t)strlen(topic)) || !strcmp(topic, "__cluster_metadata"))
        return false;
    return connect_policy_may_read(policy, topic) && strcmp(topic, policy->offsets_topic) != 0 &&
           strcmp(topic, policy->statuses_topic) != 0;
}
