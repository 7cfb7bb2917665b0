/* See tiered_topics.h. */
#include "node/cluster/controller/tiered_topics.h"

#include <string.h>

#include "kafka/config/remote.h"
#include "kafka/wire/tier_finding.h"
#include "records/metadata.h"

enum { DECISION_KEPT_MS = 14 * 24 * 60 * 60 * 1000, FORGOTTEN_AT_ONCE = 1000 };

static bool tiers_mirrors(const struct broker *b) {
    for (int32_t k = 0; k < b->features_n; k++)
        if (!strcmp(b->features[k].name, TIERED_MIRRORS_FEATURE)) return true;
    return false;
}

struct api_error tiered_topics_check_mirrors(const struct image *image, struct arena *arena) {
    for (int32_t k = 0; k < image_brokers_n(image); k++) {
        const struct broker *b = image_broker_at(image, k);
        if (tiers_mirrors(b)) continue;
        return api_error_printf(arena, KERR_INVALID_CONFIG,
                                "A mirror cannot have " TIERING_KEY "=true while broker %d runs an older "
                                "ottla. Upgrade it first, or unregister it if it is gone.",
                                b->id);
    }
    return API_OK;
}

/* ---- decisions ---- */

static void write_decisions(const char *key, struct kstr value, struct record_list *records) {
    record_add_config(records, 0, &(struct config_record){CONFIG_BROKER, KSTR(""), kstr_of(key), value});
}

static void note_decisions(const struct controller *c, const struct controller_context *x,
                           const struct uuid *topic_id, unsigned decided, struct record_list *records) {
    char key[DECISIONS_KEY_MAX], value[DECISIONS_VALUE_MAX];
    if (!decided) return;

    /* The times rise even if the clock is set back. */
    struct remote_decisions decisions = image_decisions(c->image, topic_id);
    for (int i = 0; i < REMOTE_DECISIONS; i++)
        if (decided & 1u << i)
            decisions.at_ms[i] = x->now_ms > decisions.at_ms[i] ? x->now_ms : decisions.at_ms[i] + 1;
    write_decisions(decisions_key(topic_id, key), kstr_of(decisions_print(&decisions, value)), records);
}

static const struct topic *find_topic(const struct controller *c, const char *name) {
    return image_topic_by_name(c->image, name, strlen(name));
}

void tiered_topics_note_change(const struct controller *c, const struct controller_context *x,
                               enum config_resource type, const char *resource,
                               const struct config_set *after, struct record_list *records) {
    const struct topic *topic = type == CONFIG_TOPIC ? find_topic(c, resource) : NULL;
    bool sets_defaults = type == CONFIG_BROKER && find_topic(c, "__remote_log_metadata");
    if (!topic && !sets_defaults) return;

    const struct config_set *before = image_configs(c->image, type, resource, strlen(resource));
    note_decisions(c, x, topic ? &topic->id : &(struct uuid){0}, decisions_in_change(type, before, after),
                   records);
}

void tiered_topics_note_deletion(const struct controller *c, const struct controller_context *x,
                                 const struct topic *topic, struct record_list *records) {
    const struct config_set *keys =
        image_configs(c->image, CONFIG_TOPIC, topic->name, (size_t)topic->name_len);
    note_decisions(c, x, &topic->id, decisions_in_deletion(keys), records);
}

void tiered_topics_forget_decisions(const struct controller *c, const struct controller_context *x,
                                    struct record_list *records) {
    const struct config_set *defaults = image_configs(c->image, CONFIG_BROKER, "", 0);

    for (int32_t k = 0, forgotten = 0; defaults && k < defaults->n && forgotten < FORGOTTEN_AT_ONCE; k++) {
        const struct config_entry *entry = &defaults->entries[k];
        if (!config_key_has_decisions(kstr_of(entry->name))) continue;

        struct remote_decisions decisions = decisions_parse(entry->value);
        bool is_recent = false;
        for (int i = 0; i < REMOTE_DECISIONS; i++)
            is_recent |= decisions.at_ms[i] > x->now_ms - DECISION_KEPT_MS;
        if (is_recent) continue;

        write_decisions(entry->name, KSTR_NULL, records);
        forgotten++;
    }
}

/* ---- a topic that is created from the store ---- */

static struct api_error refuse_recovery(const struct controller_context *x, const char *why) {
    return api_error_printf(x->arena, KERR_INVALID_CONFIG, RECOVERY_KEY " %s.", why);
}

struct api_error tiered_topics_choose_topic_id(struct controller *c, const struct controller_context *x,
                                               const struct config_set *keys,
                                               const struct record_list *records, struct uuid *id) {
    char name[STORED_NAME_MAX];
    const char *folder = config_set_get(keys, RECOVERY_KEY);
    if (!folder) {
        *id = uuid_random(&c->random);
        return API_OK;
    }

    /* It hands out the records of any former topic, whose ACLs are forgotten too. */
    if (!context_may(x, ACL_ALTER, ACL_CLUSTER, KSTR(ACL_CLUSTER_NAME)))
        return (struct api_error){KERR_CLUSTER_AUTHORIZATION_FAILED,
                                  RECOVERY_KEY " needs ALTER on the cluster."};
    if (!stored_topic_parse(kstr_of(folder), name, id) || directory_is_reserved(id))
        return refuse_recovery(x, "expects the topic's folder in the store: NAME-TOPICID");
    if (!config_is_true(config_set_get(keys, TIERING_KEY)))
        return refuse_recovery(x, "needs " TIERING_KEY "=true");

    /* The image does not show the ids that the request's earlier topics have got. */
    if (records->n) return refuse_recovery(x, "needs a request that creates no other topic");
    if (image_topic_by_id(c->image, id)) return refuse_recovery(x, "names a topic that exists");
    if (image_decisions(c->image, id).at_ms[DECIDED_OFF])
        return refuse_recovery(x, "names a topic that was deleted, and its objects with it");
    return API_OK;
}
