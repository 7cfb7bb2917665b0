#include "kafka/record/own_topics.h"

#include <string.h>

static bool begins_with(const char *name, int32_t len, const char *prefix) {
    return len >= (int32_t)strlen(prefix) && !memcmp(name, prefix, strlen(prefix));
}

static bool is_named(const char *name, int32_t len, const char *wanted) {
    return len == (int32_t)strlen(wanted) && begins_with(name, len, wanted);
}

bool topic_is_own(const char *name, int32_t len) {
    return is_named(name, len, "_schemas") || begins_with(name, len, "__ottla_");
}

bool topic_is_guarded(const char *name, int32_t len) {
    return topic_is_own(name, len) || is_named(name, len, "__remote_log_metadata");
}

const char *internal_topic_holds(const char *name, int32_t len) {
    static const struct {
        const char *name, *holds;
    } topics[] = {
        {"_schemas", "all schemas, without which records that name them by id cannot be read"},
        {"__ottla_alerts", "the rules and silences of alerts, and what was sent to each receiver"},
        {"__ottla_queries", "the definitions of all continuous queries"},
        {"__ottla_backups", "the time and the place of the last backup"},
        {"__ottla_replays", "the list of the dead letters that have been replayed"},
        {"__remote_log_metadata",
         "the list of all tiered segments, without which their records cannot be read"},
        {"__consumer_offsets", "the committed offsets of all groups"},
        {"__transaction_state", "the state of all transactions"},
        {"__share_group_state", "the progress of all share groups"},
    };

    for (size_t i = 0; i < sizeof topics / sizeof *topics; i++)
        if (is_named(name, len, topics[i].name)) return topics[i].holds;
    return topic_is_own(name, len) ? "the state of one of ottla's services" : NULL;
}
