#include "kafka/link/copied_configs.h"

static const struct {
    const char *name;
    enum config_copying how;
} copied[] = {
    {"cleanup.policy", CONFIG_COPIED_IN_FORCE},
    {"compression.gzip.level", CONFIG_COPIED_IF_SET},
    {"compression.lz4.level", CONFIG_COPIED_IF_SET},
    {"compression.type", CONFIG_COPIED_IN_FORCE},
    {"compression.zstd.level", CONFIG_COPIED_IF_SET},
    {"confluent.key.schema.validation", CONFIG_COPIED_IF_SET},
    {"confluent.key.subject.name.strategy", CONFIG_COPIED_IF_SET},
    {"confluent.value.schema.validation", CONFIG_COPIED_IF_SET},
    {"confluent.value.subject.name.strategy", CONFIG_COPIED_IF_SET},
    {"delete.retention.ms", CONFIG_COPIED_IN_FORCE},
    {"errors.deadletterqueue.group.enable", CONFIG_COPIED_IF_SET},
    {"file.delete.delay.ms", CONFIG_COPIED_OR_KEPT},
    {"flush.messages", CONFIG_COPIED_OR_KEPT},
    {"flush.ms", CONFIG_COPIED_OR_KEPT},
    {"index.interval.bytes", CONFIG_COPIED_OR_KEPT},
    {"max.compaction.lag.ms", CONFIG_COPIED_IN_FORCE},
    {"max.decompressed.message.bytes", CONFIG_COPIED_IF_SET},
    {"max.message.bytes", CONFIG_COPIED_IN_FORCE},
    {"message.timestamp.after.max.ms", CONFIG_COPIED_IN_FORCE},
    {"message.timestamp.before.max.ms", CONFIG_COPIED_IN_FORCE},
    {"message.timestamp.type", CONFIG_COPIED_IN_FORCE},
    {"min.cleanable.dirty.ratio", CONFIG_COPIED_IF_SET},
    {"min.compaction.lag.ms", CONFIG_COPIED_IN_FORCE},
    {"min.insync.replicas", CONFIG_COPIED_OR_KEPT},
    {"ottla.invalid.records", CONFIG_COPIED_IF_SET},
    {"ottla.key.validation", CONFIG_COPIED_IF_SET},
    {"ottla.value.validation", CONFIG_COPIED_IF_SET},
    {"preallocate", CONFIG_COPIED_OR_KEPT},
    {"redpanda.key.schema.id.validation", CONFIG_COPIED_IF_SET},
    {"redpanda.key.subject.name.strategy", CONFIG_COPIED_IF_SET},
    {"redpanda.value.schema.id.validation", CONFIG_COPIED_IF_SET},
    {"redpanda.value.subject.name.strategy", CONFIG_COPIED_IF_SET},
    {"retention.bytes", CONFIG_COPIED_IN_FORCE},
    {"retention.ms", CONFIG_COPIED_IN_FORCE},
    {"segment.bytes", CONFIG_COPIED_IF_SET},
    {"segment.index.bytes", CONFIG_COPIED_OR_KEPT},
    {"segment.jitter.ms", CONFIG_COPIED_IF_SET},
    {"segment.ms", CONFIG_COPIED_IF_SET},
    {"unclean.leader.election.enable", CONFIG_COPIED_OR_KEPT},
};

enum { COPIED = sizeof copied / sizeof *copied };

enum config_copying config_copying_of(struct kstr name) {
    for (int i = 0; i < COPIED; i++)
        if (kstr_is(name, copied[i].name)) return copied[i].how;
    return CONFIG_NOT_COPIED;
}

const char *copied_config_name(int index) { return index < COPIED ? copied[index].name : NULL; }

void common_defaults_add(struct common_defaults *all, struct kstr *settings, int32_t n) {
    if (n <= 0) {
        all->lacks_a_broker = true;
        return;
    }
    if (!all->settings) {
        all->settings = settings;
        all->settings_n = n;
        return;
    }

    int32_t kept = 0;
    for (int32_t i = 0; i < all->settings_n; i++) {
        bool is_shared = false;
        for (int32_t k = 0; k < n; k++) is_shared |= kstr_equal(all->settings[i], settings[k]);
        if (is_shared) all->settings[kept++] = all->settings[i];
    }
    all->settings_n = kept;
}

bool common_defaults_need_pin(const struct common_defaults *all, const char *name, struct kstr value,
                              bool did_without) {
    int32_t len = (int32_t)strlen(name);
    for (int32_t i = 0; i < all->settings_n; i++) {
        struct kstr setting = all->settings[i];
        if (setting.len > len && !memcmp(setting.s, name, (size_t)len) && setting.s[len] == '=' &&
            kstr_equal((struct kstr){setting.s + len + 1, setting.len - len - 1}, value))
            return all->lacks_a_broker && !did_without;
    }
    return true;
}
