/* See share_settings.h. Computed for each use, so a change of the group's configuration applies at once. */
#include "node/server/share_fetch/share_settings.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/arena.h"
#include "base/java/jstring.h"
#include "base/mem.h"
#include "kafka/config/config.h"
#include "kafka/config/group_config.h"
#include "kafka/config/topic_config.h"
#include "kafka/config/topic_name.h"
#include "node/cluster/image/image.h"
#include "node/server/control/topic_settings.h"
#include "node/server/node.h"

enum { MEMBER_ID_MAX = 36 }; /* UTF-16 units */
enum { ERROR_MAX = 1024 };

static enum share_start start_of(enum share_reset r) {
    switch (r) {
    case SHARE_RESET_LATEST: return SHARE_START_LATEST;
    case SHARE_RESET_EARLIEST: return SHARE_START_EARLIEST;
    case SHARE_RESET_BY_DURATION: return SHARE_START_BY_DURATION;
    }
    return SHARE_START_LATEST;
}

/* The value of a key without a broker's default. One that cannot be parsed counts as not set. */
static struct config_value value_of(const struct config_set *set, const struct config_def *def,
                                    struct arena *arena) {
    const char *raw = NULL;
    for (int32_t i = 0; set && i < set->n; i++)
        if (!strcmp(set->entries[i].name, def->name)) raw = set->entries[i].value;

    struct config_value value;
    struct strbuf error;
    strbuf_init(&error, ERROR_MAX);
    if (config_value_parse(def, raw, arena, &value, &error))
        config_value_parse(def, NULL, arena, &value, &error);
    strbuf_free(&error);
    return value;
}

static void read_policy(const struct image *image, const struct config_set *set,
                        struct share_policy *policy) {
    struct arena arena;
    arena_init(&arena, SIZE_MAX);

    const char *topic = value_of(set, group_config_def(GCFG_ERRORS_DEADLETTERQUEUE_TOPIC_NAME), &arena).s;
    policy->dead_letters = topic[0] && share_dead_letters_enabled(image);

    struct config_list waits = value_of(set, group_config_def(GCFG_OTTLA_SHARE_BACKOFF_MS), &arena).list;
    for (int32_t i = 0; i < waits.n && i < SHARE_BACKOFFS_MAX; i++)
        policy->backoff_ms[policy->backoff_n++] = (int32_t)strtol(waits.items[i], NULL, 10);
    arena_free(&arena);
}

void share_settings_get(struct node *n, const struct image *image, struct kstr group,
                        struct share_settings *s) {
    const struct config_set *set =
        group.len > 0 ? image_configs(image, CONFIG_GROUP, group.s, (size_t)group.len) : NULL;
    int32_t count = set ? set->n : 0;
    struct config_pair *pairs = count ? xcalloc((size_t)count, sizeof *pairs) : NULL;
    struct config *config = node_config(n);
    struct group_config g;
    for (int32_t i = 0; i < count; i++)
        pairs[i] = (struct config_pair){set->entries[i].name, set->entries[i].value};
    group_config_resolve(config, pairs, count, &g);
    config_unref(config);
    free(pairs);
    *s = (struct share_settings){
        .limits = {.max_record_locks = g.share_partition_max_record_locks,
                   .delivery_count_limit = g.share_delivery_count_limit,
                   .lock_duration_ms = g.share_record_lock_duration,
                   .renew = g.share_renew_acknowledge},
        .read_committed = g.share_read_committed,
        .start = start_of(g.share_reset),
        .start_duration_ms = g.share_reset_duration,
        .metadata_offset = image->offset,
    };
    if (set) read_policy(image, set, &s->policy);
}

static void block_letters(struct letter_settings *s, enum letter_obstacle obstacle, const char *problem) {
    s->obstacle = obstacle;
    s->problem = problem;
}

/* The broker writes letters with its own rights, so the topic has to agree. */
static void check_letter_topic(const struct config *config, const struct image *image,
                               struct letter_settings *s, struct arena *arena) {
    const char *prefix = config_string(config, CFG_ERRORS_DEADLETTERQUEUE_TOPIC_NAME_PREFIX);
    size_t len = strlen(s->topic);
    const struct config_set *set = image_configs(image, CONFIG_TOPIC, s->topic, len);

    if (!topic_name_valid(s->topic, len) || !strncmp(s->topic, "__", 2)) {
        block_letters(s, LETTERS_FAIL, "its name is not valid");
    } else if (prefix && strncmp(s->topic, prefix, strlen(prefix)) != 0) {
        block_letters(s, LETTERS_FAIL,
                      "its name does not begin with the cluster's errors.deadletterqueue.topic.name.prefix");
    } else if (!image_topic_by_name(image, s->topic, len)) {
        /* A group must not take the name of a service's topic, such as _schemas. */
        s->creates_topic =
            config_bool(config, CFG_ERRORS_DEADLETTERQUEUE_AUTO_CREATE_TOPICS_ENABLE) && s->topic[0] != '_';
        if (!s->creates_topic) block_letters(s, LETTERS_NEED_TOPIC, "it does not exist");
    } else if (!value_of(set, topic_config_def(TCFG_ERRORS_DEADLETTERQUEUE_GROUP_ENABLE), arena).b) {
        block_letters(s, LETTERS_NEED_CONSENT, "it does not have errors.deadletterqueue.group.enable=true");
    }
}

void share_letter_settings_get(struct node *n, const struct image *image, struct kstr group,
                               struct letter_settings *s) {
    const struct config_set *set = image_configs(image, CONFIG_GROUP, group.s, (size_t)group.len);
    struct config *config = node_config(n);
    struct arena arena;
    arena_init(&arena, SIZE_MAX);

    *s = (struct letter_settings){
        .copies = value_of(set, group_config_def(GCFG_ERRORS_DEADLETTERQUEUE_COPY_RECORD_ENABLE), &arena).b};
    snprintf(s->topic, sizeof s->topic, "%s",
             value_of(set, group_config_def(GCFG_ERRORS_DEADLETTERQUEUE_TOPIC_NAME), &arena).s);
    if (s->topic[0]) {
        struct log_config *log = topic_settings(config, image, s->topic);
        check_letter_topic(config, image, s, &arena);
        if (!s->obstacle && !s->creates_topic && log->cleanup_compact)
            block_letters(s, LETTERS_FAIL, "compaction would erase them; set its cleanup.policy=delete");

        s->max_bytes =
            log->max_message_bytes < log->segment_bytes ? log->max_message_bytes : log->segment_bytes;
        s->max_decompressed_bytes = log->max_decompressed_message_bytes;
        free(log);
    }

    arena_free(&arena);
    config_unref(config);
}

bool share_dead_letters_enabled(const struct image *image) {
    return image_feature(image, "share.version") >= 2;
}

bool share_groups_enabled(const struct image *image) { return image_feature(image, "share.version") >= 1; }

bool share_member_id_valid(struct kstr id) {
    return id.len > 0 && jstring_length(id.s, (size_t)id.len) <= MEMBER_ID_MAX;
}
