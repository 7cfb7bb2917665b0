#include "base/log.h"
#include "node/cluster/controller/letter_rights.h"

#include <string.h>

static bool copies_records(const struct config_set *set) {
    /* A valid value is true or false, in any case, and may have blanks around it. */
    return !strcasestr(config_set_get(set, "errors.deadletterqueue.copy.record.enable") ?: "false", "false");
}

static const char *letter_topic(const struct config_set *set) {
    return config_set_get(set, "errors.deadletterqueue.topic.name") ?: "";
}

/* With Alter a user can grant itself anything. With ClusterAction it is a broker, as in a link's
 * promotion. */
static bool is_administrator(const struct controller_context *x) {
    return context_may_quietly(x, ACL_ALTER, ACL_CLUSTER, KSTR(ACL_CLUSTER_NAME)) ||
           context_may_quietly(x, ACL_CLUSTER_ACTION, ACL_CLUSTER, KSTR(ACL_CLUSTER_NAME));
}

/* Also those that do not exist yet. The empty name stands for all that no rule names, and PREFIX? for those
 * below a prefix. ottla's own topics do not count, since no general right covers them. */
static bool may_read_all_topics(const struct image *image, const struct controller_context *x) {
    if (!context_may_quietly(x, ACL_READ, ACL_TOPIC, KSTR(""))) return false;

    pmap_each (const struct acl, acl, &image->acls) {
        if (acl->resource_type != ACL_TOPIC) continue;

        const char *name = acl->resource;
        if (acl->pattern_type == ACL_PREFIXED) name = arena_printf(x->arena, "%s?", name);
        if (!name) return false;
        if (*name == '*' || context_is_own(x, ACL_READ, ACL_TOPIC, kstr_of(name))) continue;
        if (!context_may_quietly(x, ACL_READ, ACL_TOPIC, kstr_of(name))) return false;
    }
    return true;
}

struct api_error letter_rights_check(const struct image *image, const struct controller_context *x,
                                     const struct config_set *before, const struct config_set *after) {
    bool has_new_topic = *letter_topic(after) && strcmp(letter_topic(after), letter_topic(before)) != 0;
    bool exposes_records = copies_records(after) && (has_new_topic || !copies_records(before));
    if (!exposes_records || is_administrator(x) || may_read_all_topics(image, x)) return API_OK;

    return (struct api_error){KERR_POLICY_VIOLATION,
                              "With errors.deadletterqueue.copy.record.enable=true, dead letters show the "
                              "records of any topic that the "
                              "group reads. To switch that on, or to change their topic meanwhile, you need "
                              "Read on all topics or Alter "
                              "on the cluster. Ask an administrator to make this change."};
}

static bool diverts_invalid_records(const struct config_set *set) {
    return strstr(config_set_get(set, "ottla.invalid.records") ?: "", "dead-letter");
}

void letter_rights_warn(const struct controller_context *x, struct kstr topic,
                        const struct config_set *before, const struct config_set *after) {
    if (!diverts_invalid_records(after) || diverts_invalid_records(before)) return;

    const char *letters = arena_printf(x->arena, "%.*s.dlq", topic.len, topic.s);
    if (!letters || context_may_quietly(x, ACL_WRITE, ACL_TOPIC, kstr_of(letters))) return;
    LOG_LIMITED(
        LOG_WARN, "controller",
        "%.*s:%.*s may not write to %s, but asks for the invalid records of %.*s to go there. Brokers "
        "create and write that topic with their own rights, so use its name for nothing else",
        x->sender_type.len, x->sender_type.s, x->sender_name.len, x->sender_name.s, letters, topic.len,
        topic.s);
}
