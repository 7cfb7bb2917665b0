/* See remote_decisions.h. */
#include "node/cluster/image/remote_decisions.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "kafka/config/remote.h"
#include "kafka/config/slow_mark.h"
#include "kafka/config/topic_name.h"
#include "kafka/link/state.h"
#include "kafka/wire/tier_finding.h"

enum { PREFIX_LEN = sizeof DECISIONS_KEY_PREFIX - 1, ID_LEN = UUID_TEXT - 1 };
enum { OF_MS = 1 << DECIDED_RETENTION_MS, OF_BYTES = 1 << DECIDED_RETENTION_BYTES };

static const struct {
    const char *of_topic, *of_brokers;
    unsigned decides;
} retention_keys[] = {
    {"retention.ms", "log.retention.ms", OF_MS},
    {"retention.bytes", "log.retention.bytes", OF_BYTES},
    {"cleanup.policy", "log.cleanup.policy", OF_MS | OF_BYTES},
};

bool config_key_has_decisions(struct kstr key) {
    return key.len >= PREFIX_LEN && !memcmp(key.s, DECISIONS_KEY_PREFIX, PREFIX_LEN);
}

bool config_key_is_reserved(struct kstr key) {
    return link_key_is_reserved(key) || config_key_has_decisions(key) || kstr_is(key, RECOVERY_KEY) ||
           slow_broker_of(key) >= 0;
}

/* ---- decisions ---- */

char *decisions_key(const struct uuid *topic_id, char key[DECISIONS_KEY_MAX]) {
    char id[UUID_TEXT];
    snprintf(key, DECISIONS_KEY_MAX, DECISIONS_KEY_PREFIX "%s", uuid_format(topic_id, id));
    return key;
}

char *decisions_print(const struct remote_decisions *decisions, char value[DECISIONS_VALUE_MAX]) {
    const int64_t *ms = decisions->at_ms;
    snprintf(value, DECISIONS_VALUE_MAX, "%" PRId64 ",%" PRId64 ",%" PRId64 ",%" PRId64, ms[0], ms[1], ms[2],
             ms[3]);
    return value;
}

struct remote_decisions decisions_parse(const char *value) {
    struct remote_decisions decisions;
    int64_t *ms = decisions.at_ms;
    int found = value ? sscanf(value, "%18" SCNd64 ",%18" SCNd64 ",%18" SCNd64 ",%18" SCNd64, &ms[0], &ms[1],
                               &ms[2], &ms[3])
                      : 0;
    return found == REMOTE_DECISIONS ? decisions : (struct remote_decisions){0};
}

struct remote_decisions image_decisions(const struct image *image, const struct uuid *topic_id) {
    char key[DECISIONS_KEY_MAX];
    return decisions_parse(image_config(image, CONFIG_BROKER, "", decisions_key(topic_id, key)));
}

static bool has_changed(const struct config_set *before, const struct config_set *after, const char *key) {
    const char *was = config_set_get(before, key), *is = config_set_get(after, key);
    return was && is ? strcmp(was, is) != 0 : was != is;
}

unsigned decisions_in_change(enum config_resource type, const struct config_set *before,
                             const struct config_set *after) {
    if (type == CONFIG_TOPIC) {
        bool was_tiered = config_is_true(config_set_get(before, TIERING_KEY));
        bool is_tiered = config_is_true(config_set_get(after, TIERING_KEY));
        if (was_tiered != is_tiered) return 1u << (is_tiered ? DECIDED_ON : DECIDED_OFF);
        if (!is_tiered) return 0;
    }

    unsigned decided = 0;
    for (size_t i = 0; i < sizeof retention_keys / sizeof *retention_keys; i++) {
        const char *key = type == CONFIG_TOPIC ? retention_keys[i].of_topic : retention_keys[i].of_brokers;
        if (has_changed(before, after, key)) decided |= retention_keys[i].decides;
    }
    return decided;
}

/* A topic whose tiering is off may still have objects. */
unsigned decisions_in_deletion(const struct config_set *keys) {
    bool may_have_objects = config_is_true(config_set_get(keys, TIERING_KEY)) ||
                            config_is_true(config_set_get(keys, "remote.log.delete.on.disable"));
    return may_have_objects ? 1u << DECIDED_OFF : 0;
}

/* ---- topics that were created again from the store ---- */

bool stored_topic_parse(struct kstr folder, char name[STORED_NAME_MAX], struct uuid *topic_id) {
    char id[UUID_TEXT] = "";
    int32_t name_len = folder.len - ID_LEN - 1;
    if (name_len <= 0 || name_len >= STORED_NAME_MAX || folder.s[name_len] != '-') return false;
    if (!topic_name_valid(folder.s, (size_t)name_len)) return false;

    memcpy(id, folder.s + name_len + 1, ID_LEN);
    snprintf(name, STORED_NAME_MAX, "%.*s", name_len, folder.s);
    return !uuid_parse(id, topic_id);
}

bool image_stored_name(const struct image *image, const char *topic, const struct uuid *topic_id,
                       char name[STORED_NAME_MAX]) {
    struct uuid id;
    struct kstr folder = kstr_of(image_config(image, CONFIG_TOPIC, topic, RECOVERY_KEY));
    if (stored_topic_parse(folder, name, &id) && uuid_equal(&id, topic_id)) return true;

    snprintf(name, STORED_NAME_MAX, "%s", topic);
    return false;
}
