#include "services/sql/tables/cluster.h"

#include <stdlib.h>

#include "base/io/clock.h"
#include "base/mem.h"
#include "client/admin/admin.h"
#include "kafka/wire/acl.h"
#include "kafka/wire/kerr.h"

enum {
    CALL_MS = 10000, /* for one request, so that a silent leader leaves time to find the next */
    PAUSE_MS = 50,
    IDLE_CLIENTS = 256, /* one for each thread of a scan */
    RESPONSE_MAX = 256 << 20,
    TOPIC_NAME_MAX = 249,
};

typedef struct metadata_response_metadata_response_topic described_topic;

void sql_cluster_init(struct sql_cluster *cluster, const struct client_options *options) {
    *cluster = (struct sql_cluster){.options = *options};
    cluster->options.max_response = RESPONSE_MAX;

    struct client_options pooled = cluster->options;
    if (pooled.timeout_ms > CALL_MS) pooled.timeout_ms = CALL_MS;
    client_pool_init(&cluster->pool, &pooled, IDLE_CLIENTS);
}

void sql_cluster_free(struct sql_cluster *cluster) { client_pool_free(&cluster->pool); }

/* ---- errors ---- */

/* An unreachable cluster is not of the class 08, because drivers take that for the end of their
 * connection. */
const char *sql_state_of_code(int16_t code) {
    switch (code) {
    case KERR_TOPIC_AUTHORIZATION_FAILED:
    case KERR_GROUP_AUTHORIZATION_FAILED:
    case KERR_CLUSTER_AUTHORIZATION_FAILED:
    case KERR_TRANSACTIONAL_ID_AUTHORIZATION_FAILED: return "42501";
    case KERR_MESSAGE_TOO_LARGE:
    case KERR_RECORD_LIST_TOO_LARGE: return "54000";
    case KERR_INVALID_RECORD:
    case KERR_INVALID_TIMESTAMP: return "23514";
    case KERR_ILLEGAL_GENERATION:
    case KERR_UNKNOWN_MEMBER_ID:
    case KERR_REBALANCE_IN_PROGRESS:
    case KERR_PRODUCER_FENCED:
    case KERR_INVALID_PRODUCER_EPOCH: return "55000";
    default: return client_retriable(code) ? "58030" : "58000";
    }
}

int sql_fail_client(const struct pooled_client *pooled, struct sql_error *error) {
    int16_t code = pooled->why.code;
    if (pooled->why.err) code = client_refusal(pooled->admin.client) ?: KERR_NETWORK_EXCEPTION;
    return sql_fail(error, sql_state_of_code(code), "could not ask the cluster: %s", pooled->failure);
}

int sql_fail_topic(struct sql_error *error, int16_t code, const char *topic, const struct client *client) {
    if (code == KERR_TOPIC_AUTHORIZATION_FAILED)
        return sql_fail(error, "42501", "permission denied for table %s", topic);
    if (code == KERR_NETWORK_EXCEPTION)
        return sql_fail(error, sql_state_of_code(code), "could not reach topic \"%s\": %s", topic,
                        client_why(client));
    return sql_fail(error, sql_state_of_code(code), "topic \"%s\": %s (%s)", topic, admin_code_text(code),
                    kerr_name(code));
}

int sql_check_cancelled(const atomic_bool *is_cancelled, struct sql_error *error) {
    if (!is_cancelled || !atomic_load_explicit(is_cancelled, memory_order_relaxed)) return 0;
    return sql_fail(error, "57014", "canceling statement due to user request");
}

/* ---- topics ---- */

/* The answer lies in the client's arena. 0 or Kafka's error code. */
static int16_t describe_topic(struct pooled_client *pooled, const char *name, const described_topic **out) {
    struct metadata_request_metadata_request_topic topic = {.name = kstr_of(name)};
    struct metadata_request request = {
        .topics = &topic, .topics_n = 1, .include_topic_authorized_operations = true};
    struct metadata_response response;

    if (admin_ask(&pooled->admin, API_METADATA, &request, &response)) return KERR_NETWORK_EXCEPTION;
    if (response.topics_n != 1) return KERR_UNKNOWN_SERVER_ERROR;
    *out = response.topics;
    return response.topics->error_code;
}

static int32_t leader_of(const described_topic *topic, int32_t partition) {
    if (partition < topic->partitions_n && topic->partitions[partition].partition_index == partition)
        return topic->partitions[partition].leader_id;

    for (int32_t i = 0; i < topic->partitions_n; i++)
        if (topic->partitions[i].partition_index == partition) return topic->partitions[i].leader_id;
    return -1;
}

int sql_retry_prepare(struct sql_retry *retry, struct pooled_client *pooled, int16_t code,
                      struct offset_at *partitions, int n, struct sql_error *error) {
    const struct sql_topic *topic = retry->topic;
    int64_t now = clock_mono_ms();
    bool is_first = !retry->until_ms;
    if (is_first) retry->until_ms = now + retry->cluster->options.timeout_ms;

    if (!client_retriable(code) || now >= retry->until_ms)
        return sql_fail_topic(error, code, topic->name, pooled->admin.client);
    if (sql_check_cancelled(retry->is_cancelled, error)) return OE_INVALID;
    if (!is_first) clock_sleep_ms(PAUSE_MS);

    const described_topic *described = NULL;
    arena_reset(&pooled->admin.arena);
    code = describe_topic(pooled, topic->name, &described);
    if (code == KERR_UNKNOWN_TOPIC_OR_PARTITION || (!code && !uuid_equal(&described->topic_id, &topic->id)))
        return sql_fail(error, "42P01", "topic \"%s\" has been deleted", topic->name);

    for (int i = 0; i < n && !code; i++) partitions[i].leader = leader_of(described, partitions[i].partition);
    return 0;
}

int sql_topic_ask_offsets(struct sql_retry *retry, struct offset_at *queries, int n,
                          struct sql_error *error) {
    struct pooled_client *pooled = pooled_client_take(&retry->cluster->pool);
    int err = 0;

    while (!err) {
        int16_t code =
            offsets_ask(&pooled->admin, queries, n, !retry->counts_uncommitted) ? KERR_NETWORK_EXCEPTION : 0;
        for (int i = 0; i < n && !code; i++) code = queries[i].error;
        if (!code) break;
        err = sql_retry_prepare(retry, pooled, code, queries, n, error);
    }
    pooled_client_return(pooled);
    return err;
}

/* The ends first, so that they are as near to the statement's start as can be. */
static int ask_extent(struct sql_cluster *cluster, struct sql_topic *topic, struct sql_error *error) {
    struct sql_retry retry = {cluster, topic, cluster->is_cancelled};
    int n = topic->partitions_n;
    struct offset_at *queries = xcalloc((size_t)n + 1, sizeof *queries);
    for (int i = 0; i < n; i++)
        queries[i] = (struct offset_at){kstr_of(topic->name), i, topic->partitions[i].leader, OFFSET_LATEST};

    int err = sql_topic_ask_offsets(&retry, queries, n, error);
    for (int i = 0; i < n; i++) {
        topic->partitions[i].end = queries[i].offset;
        queries[i].timestamp = OFFSET_EARLIEST;
    }

    if (!err) err = sql_topic_ask_offsets(&retry, queries, n, error);
    for (int i = 0; i < n; i++) {
        struct sql_partition *partition = &topic->partitions[i];
        partition->leader = queries[i].leader;
        partition->start = queries[i].offset;
        if (partition->end < partition->start) partition->end = partition->start;
    }
    free(queries);
    return err;
}

static struct sql_topic *copy_topic(const described_topic *described, const char *name, struct arena *arena) {
    struct sql_topic *topic = arena_calloc(arena, 1, sizeof *topic);
    if (!topic) return NULL;

    /* INT32_MIN: the broker is too old to tell, and will refuse the first fetch. */
    int32_t rights = described->topic_authorized_operations;
    topic->may_read = rights == INT32_MIN || (rights & 1 << ACL_READ);
    topic->id = described->topic_id;
    topic->name = arena_strndup(arena, name, strlen(name));
    topic->partitions_n = described->partitions_n;
    topic->partitions = arena_calloc(arena, (size_t)topic->partitions_n, sizeof *topic->partitions);
    if (!topic->name || !topic->partitions) return NULL;

    for (int i = 0; i < topic->partitions_n; i++) topic->partitions[i].leader = leader_of(described, i);
    return topic;
}

static bool is_topic_name(const char *name) {
    size_t length = strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-");
    return length > 0 && length <= TOPIC_NAME_MAX && !name[length];
}

int sql_topic_find(struct sql_cluster *cluster, const char *name, struct arena *arena, struct sql_topic **out,
                   struct sql_error *error) {
    *out = NULL;
    if (!is_topic_name(name)) return 0;

    struct pooled_client *pooled = pooled_client_take(&cluster->pool);
    const described_topic *described = NULL;
    struct sql_topic *topic = NULL;
    int16_t code = describe_topic(pooled, name, &described);
    int err = 0;

    if (!code) {
        topic = copy_topic(described, name, arena);
        if (!topic) err = sql_fail_memory(error);
    } else if (code != KERR_UNKNOWN_TOPIC_OR_PARTITION && code != KERR_INVALID_TOPIC_EXCEPTION) {
        err = sql_fail_topic(error, code, name, pooled->admin.client);
    }
    pooled_client_return(pooled);

    if (topic) err = ask_extent(cluster, topic, error);
    if (!err) *out = topic;
    return err;
}
