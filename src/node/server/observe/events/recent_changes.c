/* Each kind of change has a ring of its own, so that deleting many topics hides no change of a setting. */
#include "node/server/observe/events/recent_changes.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/arena.h"
#include "base/io/thread.h"
#include "base/mem.h"
#include "kafka/config/def.h"
#include "kafka/config/repair.h"
#include "kafka/config/slow_mark.h"
#include "kafka/link/state.h"
#include "node/cluster/image/delta.h"
#include "node/cluster/image/remote_decisions.h"

enum { RING = 128, TEXTS = 7, TEXTS_BYTES_MAX = 2048, VALUE_MAX = 100, NUMBER_TEXT = 32, ACL_TEXT = 700 };

struct recent_changes {
    struct mutex lock;
    struct recent_change *rings[CHANGE_KINDS][RING]; /* each is followed by its texts; NULL: free */
    unsigned added[CHANGE_KINDS];
};

struct recent_changes *recent_changes_create(void) {
    struct recent_changes *all = xcalloc(1, sizeof *all);
    mutex_init(&all->lock);
    return all;
}

void recent_changes_free(struct recent_changes *all) {
    if (!all) return;

    for (int kind = 0; kind < CHANGE_KINDS; kind++)
        for (int i = 0; i < RING; i++) free(all->rings[kind][i]);
    mutex_destroy(&all->lock);
    free(all);
}

/* Returns the size of the change's texts. Unless `to` is NULL, they are moved there. */
static size_t move_texts(struct recent_change *c, char *to) {
    const char **texts[TEXTS] = {&c->resource, &c->key,    &c->before, &c->after,
                                 &c->user,     &c->client, &c->host};
    size_t total = 0;

    for (int i = 0; i < TEXTS; i++) {
        if (!*texts[i]) continue;

        size_t size = strlen(*texts[i]) + 1;
        if (to) *texts[i] = memcpy(to + total, *texts[i], size);
        total += size;
    }
    return total;
}

/* ---- from the metadata ---- */

struct applying {
    struct recent_changes *all;
    int64_t now_ms;
};

static void add_change(const struct applying *to, struct recent_change change) {
    change.at_ms = to->now_ms;
    if (!change.resource) change.resource = "";
    if (!change.key) change.key = "";
    size_t size = move_texts(&change, NULL);
    if (size > TEXTS_BYTES_MAX) return;

    struct recent_change *copy = xmalloc(sizeof *copy + size);
    *copy = change;
    move_texts(copy, (char *)(copy + 1));

    struct recent_changes *all = to->all;
    mutex_lock(&all->lock);
    struct recent_change **slot = &all->rings[change.kind][all->added[change.kind]++ % RING];
    free(*slot);
    *slot = copy;
    mutex_unlock(&all->lock);
}

/* Numbers, words and lists of them. A URL may hold a password. */
static bool is_plain_value(const char *value) {
    static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-,:";
    return !value || (strlen(value) <= VALUE_MAX && !value[strspn(value, plain)]);
}

/* "listener.name.public.max.connections" is max.connections. */
static const char *without_listener(const char *key) {
    static const char prefix[] = "listener.name.";
    const char *dot = strncmp(key, prefix, strlen(prefix)) ? NULL : strchr(key + strlen(prefix), '.');
    return dot ? dot + 1 : key;
}

static void add_setting(const struct applying *to, enum recent_change_kind kind,
                        const struct config_change *c, const char *key) {
    const char *before = c->before ? config_set_get(c->before, key) : NULL;
    const char *after = c->after ? config_set_get(c->after, key) : NULL;
    if (before && after && !strcmp(before, after)) return;
    if (link_key_is_reserved(kstr_of(key)) || config_key_has_decisions(kstr_of(key)) ||
        slow_broker_of(kstr_of(key)) >= 0)
        return; /* ottla's own state */

    /* Only brokers have passwords, and a key that is not known may be one. */
    const struct config_def *def = config_broker_def(without_listener(key));
    bool is_secret = kind == CHANGE_BROKER_SETTING && (!def || config_sensitive(def));

    struct recent_change change = {.kind = kind, .resource = c->resource, .key = key};
    if (!is_secret && is_plain_value(before) && is_plain_value(after)) {
        change.has_values = true;
        change.before = before;
        change.after = after;
    }
    add_change(to, change);
}

static void add_settings(const struct applying *to, enum recent_change_kind kind,
                         const struct config_change *c) {
    for (int32_t i = 0; c->after && i < c->after->n; i++) add_setting(to, kind, c, c->after->entries[i].name);

    for (int32_t i = 0; c->before && i < c->before->n; i++) {
        const char *key = c->before->entries[i].name;
        if (!c->after || !config_set_get(c->after, key)) add_setting(to, kind, c, key);
    }
}

/* NULL: it is not set. */
static const char *format_quota(const struct quota_entity *entity, const char *key, char text[NUMBER_TEXT]) {
    for (int32_t i = 0; entity && i < entity->values_n; i++) {
        if (strcmp(entity->values[i].key, key) != 0) continue;

        snprintf(text, NUMBER_TEXT, "%.15g", entity->values[i].value);
        return text;
    }
    return NULL;
}

static void add_quota(const struct applying *to, const struct quota_entity *before,
                      const struct quota_entity *after, const char *key) {
    char was[NUMBER_TEXT], is[NUMBER_TEXT];
    struct recent_change change = {.kind = CHANGE_QUOTA,
                                   .key = key,
                                   .has_values = true,
                                   .before = format_quota(before, key, was),
                                   .after = format_quota(after, key, is)};
    if (change.before && change.after && !strcmp(was, is)) return;

    const struct quota_entity *entity = after ?: before;
    for (const struct quota_part *part = entity->parts; part < entity->parts + entity->parts_n; part++) {
        if (!strcmp(part->type, "user")) change.user = part->name ?: "";
        if (!strcmp(part->type, "client-id")) change.client = part->name ?: "";
        if (!strcmp(part->type, "ip")) change.host = part->name ?: "";
    }
    add_change(to, change);
}

/* A deleted quota matters too, because a lower default may then apply. */
static void on_quotas_changed(void *to, void *old_entity, void *new_entity) {
    const struct quota_entity *before = old_entity, *after = new_entity;
    char text[NUMBER_TEXT];

    for (int32_t i = 0; after && i < after->values_n; i++) add_quota(to, before, after, after->values[i].key);
    for (int32_t i = 0; before && i < before->values_n; i++)
        if (!format_quota(after, before->values[i].key, text))
            add_quota(to, before, after, before->values[i].key);
}

static void on_acl_changed(void *to, void *before, void *after) {
    if (before && after) return; /* the same ACL, from a snapshot */

    struct acl_rule rule = image_acl_rule(after ?: before);
    char text[ACL_TEXT];
    snprintf(text, sizeof text, "%s %s on %s %s%s for %s", acl_permission_name(rule.permission),
             acl_operation_name(rule.operation), acl_resource_name(rule.type), rule.resource,
             rule.pattern == ACL_PREFIXED ? "*" : "", rule.principal);

    add_change(to, (struct recent_change){.kind = after ? CHANGE_ACL_CREATED : CHANGE_ACL_DELETED,
                                          .resource = rule.resource,
                                          .key = text,
                                          .user = rule.principal,
                                          .resource_type = rule.type,
                                          .is_prefix = rule.pattern == ACL_PREFIXED,
                                          .denies = rule.permission == ACL_DENY});
}

static void on_credential_changed(void *to, void *old_credential, void *new_credential) {
    const struct scram_credential *before = old_credential, *after = new_credential;
    if (!before) return;

    bool is_same = after && after->stored_key_len == before->stored_key_len &&
                   !memcmp(after->stored_key, before->stored_key, (size_t)after->stored_key_len);
    if (!is_same)
        add_change(to, (struct recent_change){.kind = after ? CHANGE_PASSWORD : CHANGE_USER_DELETED,
                                              .resource = before->user});
}

static bool topic_stays(const struct image_delta *delta, const char *name) {
    return image_topic_by_name(delta->before, name, strlen(name)) &&
           image_topic_by_name(delta->after, name, strlen(name));
}

void recent_changes_apply(struct recent_changes *all, const struct image_delta *delta, int32_t broker,
                          int64_t now_ms) {
    struct applying to = {all, now_ms};
    char id[NUMBER_TEXT];
    snprintf(id, sizeof id, "%d", broker);

    for (int32_t i = 0; i < delta->configs_n; i++) {
        const struct config_change *c = &delta->configs[i];
        if (c->type == CONFIG_TOPIC && topic_stays(delta, c->resource))
            add_settings(&to, CHANGE_TOPIC_SETTING, c);
        if (c->type == CONFIG_GROUP) add_settings(&to, CHANGE_GROUP_SETTING, c);
        if (c->type == CONFIG_BROKER && (!*c->resource || !strcmp(c->resource, id)))
            add_settings(&to, CHANGE_BROKER_SETTING, c);
    }

    for (int32_t i = 0; i < delta->topics_n; i++) {
        const struct topic_change *c = &delta->topics[i];
        if (c->before && !c->after)
            add_change(&to, (struct recent_change){.kind = CHANGE_TOPIC_DELETED,
                                                   .resource = c->before->name,
                                                   .topic_id = c->id});
    }

    pmap_diff(&delta->before->quotas, &delta->after->quotas, on_quotas_changed, &to);
    pmap_diff(&delta->before->acls, &delta->after->acls, on_acl_changed, &to);
    pmap_diff(&delta->before->scram, &delta->after->scram, on_credential_changed, &to);
}

/* ---- reading ---- */

struct recent_change *recent_changes_read(struct recent_changes *all, struct arena *arena, int32_t *n) {
    struct recent_change *copies = arena_alloc(arena, sizeof *copies * CHANGE_KINDS * RING);
    bool fits = copies;
    *n = 0;

    mutex_lock(&all->lock);
    for (int kind = 0; kind < CHANGE_KINDS; kind++)
        for (int i = 0; fits && i < RING && all->rings[kind][i]; i++) {
            struct recent_change *copy = &copies[(*n)++];
            *copy = *all->rings[kind][i];
            char *texts = arena_alloc(arena, move_texts(copy, NULL));
            move_texts(copy, texts);
            fits = texts;
        }
    mutex_unlock(&all->lock);
    return fits ? copies : NULL;
}

struct kstr recent_changes_deleted_topic(struct recent_changes *all, const struct uuid *id,
                                         char name[SYMPTOM_NAME]) {
    struct recent_change *const *ring = all->rings[CHANGE_TOPIC_DELETED];
    name[0] = 0;

    mutex_lock(&all->lock);
    for (int i = 0; i < RING && ring[i]; i++)
        if (uuid_equal(&ring[i]->topic_id, id)) snprintf(name, SYMPTOM_NAME, "%s", ring[i]->resource);
    mutex_unlock(&all->lock);
    return kstr_of(name);
}

static bool ring_has(struct recent_change *const *ring, struct kstr resource, int64_t since_ms) {
    for (int i = 0; i < RING && ring[i]; i++)
        if (ring[i]->at_ms >= since_ms && kstr_is(resource, ring[i]->resource)) return true;
    return false;
}

bool recent_changes_have_topic(struct recent_changes *all, struct kstr topic, int64_t since_ms) {
    mutex_lock(&all->lock);
    bool found = ring_has(all->rings[CHANGE_TOPIC_DELETED], topic, since_ms);
    mutex_unlock(&all->lock);
    return found;
}

bool recent_changes_have_user(struct recent_changes *all, struct kstr user, int64_t since_ms) {
    mutex_lock(&all->lock);
    bool found = ring_has(all->rings[CHANGE_PASSWORD], user, since_ms) ||
                 ring_has(all->rings[CHANGE_USER_DELETED], user, since_ms);
    mutex_unlock(&all->lock);
    return found;
}
