/* The statuses are read first. A connector or topic is created before any record about it, so one that is
 * missing afterwards has been deleted. A task that uses the topic again writes its note again. */
#include "services/connect/runtime/leftovers.h"

#include "base/io/clock.h"
#include "base/mem.h"
#include "base/sort.h"
#include "client/consumer/uplink.h"
#include "kafka/wire/kerr.h"
#include "services/connect/store/configs.h"
#include "services/connect/store/statuses.h"
#include "services/connect/store/warnings.h"

enum {
    NEW_TOPIC_MS = 60000, /* the broker that is asked may not know a younger topic yet */
    TOPICS_A_REQUEST = 1000,
};

/* Its texts are from malloc. */
struct candidate {
    char *key, *connector;
    char *topic; /* NULL: the record stays as long as its connector */
    bool is_left_over;
};

struct candidates {
    VEC_OF(struct candidate);
};

static void list_candidates(const struct state_table *statuses, struct candidates *out) {
    int64_t now_ms = clock_mono_ms();
    hashmap_each (const struct state_entry, entry, &statuses->entries) {
        struct kstr topic = KSTR_NULL;
        const char *connector =
            connect_warnings_connector(entry) ?: connect_statuses_topic_user(entry, &topic);
        if (!connector) continue;

        bool is_old_topic = topic.len > 0 && now_ms - entry->written_ms > NEW_TOPIC_MS;
        vec_push(out, (struct candidate){xstrdup(entry->key.s), xstrdup(connector),
                                         is_old_topic ? xstrndup(topic.s, (size_t)topic.len) : NULL});
    }
}

static int mark_deleted_connectors(struct state_table *configs, struct admin *admin, struct candidates *all,
                                   struct connect_error *error) {
    if (connect_store_lock(configs, admin, 0, error)) return OE_AGAIN;

    /* An open transaction may hide a connector. */
    if (configs->exists && configs->is_complete)
        vec_each (one, all) one->is_left_over = !connect_configs_has(configs, one->connector);
    state_table_unlock(configs);
    return 0;
}

/* A topic that cannot be asked about stays until the next time. n: at most TOPICS_A_REQUEST. */
static void mark_deleted_topics(struct admin *admin, struct candidate *some, int n) {
    struct kstr names[TOPICS_A_REQUEST];
    int32_t names_n = 0;
    for (int i = 0; i < n; i++)
        if (some[i].topic && !some[i].is_left_over) names[names_n++] = kstr_of(some[i].topic);

    struct metadata_response metadata;
    if (!names_n || ask_topics(admin, names, names_n, &metadata)) return;
    sort_by(metadata.topics, metadata.topics_n, name);

    for (int i = 0; i < n; i++) {
        if (!some[i].topic) continue;
        const struct metadata_response_metadata_response_topic *topic =
            sorted_find(metadata.topics, metadata.topics_n, name, kstr_of(some[i].topic));
        some[i].is_left_over |= topic && topic->error_code == KERR_UNKNOWN_TOPIC_OR_PARTITION;
    }
}

int connect_leftovers_delete(struct connect_store *store, struct admin *admin, struct connect_error *error) {
    struct candidates all = {0};
    if (connect_store_lock(&store->statuses, admin, 0, error)) return OE_AGAIN;
    list_candidates(&store->statuses, &all);
    state_table_unlock(&store->statuses);

    int err = all.n ? mark_deleted_connectors(&store->configs, admin, &all, error) : 0;
    for (int i = 0; !err && i < all.n; i += TOPICS_A_REQUEST)
        mark_deleted_topics(admin, all.at + i, all.n - i < TOPICS_A_REQUEST ? all.n - i : TOPICS_A_REQUEST);

    struct state_batch tombstones = {0};
    vec_each (one, &all) {
        if (one->is_left_over) state_batch_add(&tombstones, xstrdup(one->key), NULL, NULL);
        free(one->key);
        free(one->connector);
        free(one->topic);
    }
    vec_free(&all);

    if (tombstones.list.n) err = connect_store_write(&store->statuses, admin, &tombstones, error);
    state_batch_free(&tombstones);
    return err;
}
