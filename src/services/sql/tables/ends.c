#include "services/sql/tables/ends.h"

#include "base/hashmap.h"
#include "base/io/clock.h"
#include "base/mem.h"

enum {
    UNKNOWN = -1,
    LEADER_TIMEOUT_MS = 2000, /* short, because the transaction may never read a silent leader's topics */
};

struct topic_ends {
    char *name;
    struct uuid id;
    bool is_late; /* an end was unknown, and has been taken from the topic's first use */
    int partitions_n;
    struct sql_partition partitions[]; /* a start is unknown until the first use */
};

struct sql_ends {
    struct hashmap topics; /* by name */
};

static void add_topics(struct sql_ends *ends, const struct metadata_response *metadata) {
    for (int32_t t = 0; t < metadata->topics_n; t++) {
        struct kstr name = metadata->topics[t].name;
        int n = metadata->topics[t].partitions_n;
        if (name.len <= 0 || n <= 0 || hashmap_get(&ends->topics, name.s, (size_t)name.len)) continue;

        struct topic_ends *topic = xcalloc(1, sizeof *topic + (size_t)n * sizeof *topic->partitions);
        topic->name = xstrndup(name.s, (size_t)name.len);
        topic->id = metadata->topics[t].topic_id;
        topic->partitions_n = n;
        for (int i = 0; i < n; i++) topic->partitions[i] = (struct sql_partition){UNKNOWN, UNKNOWN};
        hashmap_put(&ends->topics, topic->name, strlen(topic->name), topic);
    }
}

static int ask_for_ends(struct pooled_client *pooled, struct sql_ends **out, struct sql_error *error) {
    struct metadata_response metadata;
    leaders_avoid_cut_off_broker(&pooled->admin); /* which would name replaced leaders, and lack new topics */
    if (admin_metadata(&pooled->admin, NULL, 0, &metadata)) return sql_fail_client(pooled, error);

    int n;
    struct offset_at *asked = offsets_of_topics(&pooled->admin, &metadata, OFFSET_LATEST, &n);
    if (!asked) return sql_fail_memory(error);
    offsets_try_within(&pooled->admin, asked, n, true, LEADER_TIMEOUT_MS);

    struct sql_ends *ends = *out = xmalloc(sizeof *ends);
    hashmap_init(&ends->topics, clock_entropy());
    add_topics(ends, &metadata);
    for (const struct offset_at *end = asked; end < asked + n; end++) {
        if (end->error || end->topic.len <= 0 || end->partition < 0) continue;

        struct topic_ends *topic = hashmap_get(&ends->topics, end->topic.s, (size_t)end->topic.len);
        if (topic && end->partition < topic->partitions_n)
            topic->partitions[end->partition].end = end->offset;
    }
    return 0;
}

int sql_ends_take(struct sql_cluster *cluster, struct sql_ends **out, struct sql_error *error) {
    struct pooled_client *pooled = pooled_client_take(&cluster->pool);
    int err = ask_for_ends(pooled, out, error);
    pooled_client_return(pooled);
    return err;
}

void sql_ends_free(struct sql_ends *ends) {
    if (!ends) return;

    hashmap_each (struct topic_ends, topic, &ends->topics) free(topic->name);
    hashmap_free_with_values(&ends->topics);
    free(ends);
}

static int fail_changed(const struct sql_topic *topic, const char *how, struct sql_error *error) {
    sql_fail(error, "40001", "could not serialize access: topic \"%s\" has been %s", topic->name, how);
    return sql_add_hint(error, "Run the transaction again.");
}

int sql_ends_apply(struct sql_ends *ends, struct sql_topic *topic, struct sql_error *error) {
    struct topic_ends *then = hashmap_get(&ends->topics, topic->name, strlen(topic->name));
    if (then && !uuid_equal(&then->id, &topic->id))
        return fail_changed(topic, "deleted and created again", error);

    for (int i = 0; i < topic->partitions_n; i++) {
        struct sql_partition *now = &topic->partitions[i];
        if (!then || i >= then->partitions_n) {
            now->end = now->start;
            continue;
        }

        struct sql_partition *kept = &then->partitions[i];
        if (kept->end < 0) {
            kept->end = now->end;
            then->is_late = true;
        }
        if (kept->end > now->end) return fail_changed(topic, "truncated", error);

        /* The start is kept too, so that a scan fails if retention has deleted rows that an earlier one
         * saw. */
        if (kept->start < 0) kept->start = now->start < kept->end ? now->start : kept->end;
        *now = *kept;
    }

    if (then && then->is_late && !topic->warning)
        topic->warning =
            "some rows may be newer than the transaction, because a partition did not answer at first";
    return 0;
}
