/* The survey's step for continuous queries. It reads their topic, so it needs no SQL listener.
 * services/sql/continuous/definitions.h describes the records. */
#include "base/io/clock.h"
#include "base/json/value.h"
#include "client/fetch/replay.h"
#include "services/alerts/book.h"
#include "services/alerts/survey.h"

#define QUERIES_TOPIC "__ottla_queries"

enum {
    KEY_MAX = 64,
    TREE_MAX = 4 << 20,
    RETRY_LASTS_MS = 2 * 60 * 1000, /* as in the table ottla.queries */
};

struct query {
    bool should_run; /* it exists, and is not paused */
    int64_t revision;
    bool is_failing, is_final;
};

struct reading {
    struct admin *admin;
    struct hashmap queries; /* id → struct query, both in the asker's arena */
    bool is_partial;
};

/* Adds it if it is new. NULL: the arena is full. */
static struct query *query_of(struct reading *r, const char *id) {
    struct query *query = hashmap_get(&r->queries, id, strlen(id));
    if (query) return query;

    char *key = arena_strndup(&r->admin->arena, id, strlen(id));
    query = key ? arena_calloc(&r->admin->arena, 1, sizeof *query) : NULL;
    if (query) hashmap_put(&r->queries, key, strlen(key), query);
    r->is_partial |= !query;
    return query;
}

static void apply_record(void *ctx, const struct record *record) {
    char key[KEY_MAX] = "";
    if (record->key_len <= 0 || record->key_len >= KEY_MAX) return;
    memcpy(key, record->key, (size_t)record->key_len);

    const char *defined = key_after(key, "query/"), *id = defined ? defined : key_after(key, "failure/");
    struct query *query = id ? query_of(ctx, id) : NULL;
    if (!query) return;

    /* A record that cannot be read counts as a tombstone. */
    struct arena tree;
    struct jvalue value;
    int64_t revision = 0;
    arena_init(&tree, TREE_MAX);
    bool exists =
        record->value &&
        !jvalue_parse((const char *)record->value, (size_t)record->value_len, &tree, &value, NULL) &&
        jvalue_integer(jvalue_get(&value, "revision"), INT64_MIN, INT64_MAX, &revision);

    if (defined) {
        *query = (struct query){exists && !jvalue_is(jvalue_get(&value, "paused"), J_TRUE), revision};
    } else {
        bool is_recent = record->timestamp >= clock_wall_ms() - RETRY_LASTS_MS;
        query->is_final = exists && jvalue_is(jvalue_get(&value, "final"), J_TRUE);
        query->is_failing = exists && revision == query->revision && (query->is_final || is_recent);
    }
    arena_free(&tree);
}

static void forget_queries(void *ctx, int64_t offset) { hashmap_free(&((struct reading *)ctx)->queries); }

static bool check_fetch(void *ctx, const struct admin_fetch *fetch) {
    return !((struct reading *)ctx)->is_partial;
}

void survey_queries(const struct surveyor *s, struct admin *a, struct survey *out) {
    const struct topic_past *topic = hashmap_get(&s->topics, QUERIES_TOPIC, strlen(QUERIES_TOPIC));
    out->queries.is_known = !topic;
    bool leader_answers = topic && topic->partitions.n && topic->partitions.at[0].end >= 0;
    if (!leader_answers || topic->partitions.at[0].leader < 0) return;

    struct reading reading = {a};
    struct replay replay = {.fetch = {.topic = KSTR(QUERIES_TOPIC),
                                      .leader = topic->partitions.at[0].leader,
                                      .each = apply_record,
                                      .ctx = &reading},
                            .restart = forget_queries,
                            .fetched = check_fetch};
    hashmap_init(&reading.queries, s->topics.seed);
    out->queries.is_known = !replay_to_end(a, &replay) && !reading.is_partial;

    const struct hashmap_entry *entry;
    for (size_t i = 0; out->queries.is_known && (entry = hashmap_next(&reading.queries, &i));) {
        const struct query *query = entry->value;
        if (!query->should_run || !query->is_failing) continue;
        out->queries.failed += query->is_final;
        out->queries.retrying += !query->is_final;
    }
    hashmap_free(&reading.queries);
}
