#include "services/sql/tables/cluster.h"

#include <stdlib.h>

#include "base/mem.h"
#include "base/sort.h"
#include "kafka/wire/acl.h"
#include "kafka/security/own_names.h"
#include "kafka/wire/kerr.h"

enum {
    CALL_MS = 10000,    /* for one request, so that a silent leader leaves time to find the next */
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
    if (code == KERR_TOPIC_AUTHORIZATION_FAILED) {
        int err = sql_fail(error, "42501", "permission denied for table %s", topic);
        sql_add_detail(
            error, "The cluster's ACLs refuse it. SELECT needs Read on the topic, and INSERT needs Write.");
        if (!own_name_find(ACL_TOPIC, kstr_of(topic), NULL)) return err;
        return sql_add_hint(error,
                            "It takes an ACL that names this topic, because ottla's services rely on it.");
    }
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

/* ---- leaders ---- */

static bool is_hopeless(void *is_cancelled, const struct leaders *leaders) {
    if (leaders->lookup_error == KERR_UNKNOWN_TOPIC_OR_PARTITION) return true;
    return is_cancelled && atomic_load((const atomic_bool *)is_cancelled);
}

struct leaders sql_leaders(const struct sql_cluster *cluster, struct pooled_client *pooled,
                           const atomic_bool *is_cancelled, struct leader *at, int n) {
    return (struct leaders){&pooled->admin,
                            at,
                            n,
                            .retry_ms = cluster->options.timeout_ms,
                            .gives_up = is_hopeless,
                            .ctx = (void *)is_cancelled};
}

int sql_fail_at_leader(const struct leaders *leaders, int16_t code, struct sql_error *error) {
    const char *topic = leaders->at->topic.s;
    if (leaders->lookup_error == KERR_UNKNOWN_TOPIC_OR_PARTITION)
        return sql_fail(error, "42P01", "topic \"%s\" has been deleted", topic);
    if (sql_check_cancelled(leaders->ctx, error)) return OE_INVALID;
    return sql_fail_topic(error, code, topic, leaders->admin->client);
}

int sql_topic_ask_offsets(struct sql_retry *retry, struct offset_at *queries, int n,
                          struct sql_error *error) {
    struct leader *at = xcalloc((size_t)n + 1, sizeof *at);
    for (int i = 0; i < n; i++) {
        at[i] = leader_unknown(kstr_of(retry->topic->name), retry->topic->id, queries[i].partition);
        at[i].node = queries[i].leader;
    }

    struct pooled_client *pooled = pooled_client_take(&retry->cluster->pool);
    struct leaders leaders = sql_leaders(retry->cluster, pooled, retry->is_cancelled, at, n);
    int16_t code = leaders_ask_offsets(&leaders, queries, !retry->counts_uncommitted);
    int err = code ? sql_fail_at_leader(&leaders, code, error) : 0;
    pooled_client_return(pooled);
    free(at);
    return err;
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

/* The ends first, so that they are as near to the statement's start as can be. */
static int ask_extent(struct leaders *leaders, struct sql_topic *topic, struct sql_error *error) {
    int n = topic->partitions_n;
    struct offset_at *queries = xcalloc((size_t)n + 1, sizeof *queries);
    for (int i = 0; i < n; i++) queries[i].timestamp = OFFSET_LATEST;

    int16_t code = leaders_ask_offsets(leaders, queries, true);
    for (int i = 0; i < n; i++) {
        topic->partitions[i].end = queries[i].offset;
        queries[i].timestamp = OFFSET_EARLIEST;
    }

    if (!code) code = leaders_ask_offsets(leaders, queries, true);
    for (int i = 0; i < n; i++) {
        struct sql_partition *partition = &topic->partitions[i];
        partition->start = queries[i].offset;
        if (partition->end < partition->start) partition->end = partition->start;
    }
    free(queries);
    return code ? sql_fail_at_leader(leaders, code, error) : 0;
}

/* NULL: the arena is full. */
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
    topic->leaders = arena_calloc(arena, (size_t)topic->partitions_n, sizeof *topic->leaders);
    if (!topic->name || !topic->partitions || !topic->leaders) return NULL;

    sort_by(described->partitions, described->partitions_n, partition_index);
    for (int i = 0; i < topic->partitions_n; i++) {
        bool is_listed = described->partitions[i].partition_index == i;
        topic->leaders[i] = is_listed
                                ? leader_described(kstr_of(topic->name), described, &described->partitions[i])
                                : leader_unknown(kstr_of(topic->name), topic->id, i);
    }
    return topic;
}

static bool is_topic_name(const char *name) {
    size_t length = strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-");
    return length > 0 && length <= TOPIC_NAME_MAX && !name[length];
}

/* As one broker has it, without offsets. *out NULL: there is no such topic. */
static int look_up_topic(struct pooled_client *pooled, const char *name, struct arena *arena,
                         struct sql_topic **out, struct sql_error *error) {
    const described_topic *described = NULL;
    int16_t code = describe_topic(pooled, name, &described);
    *out = NULL;
    if (code == KERR_UNKNOWN_TOPIC_OR_PARTITION || code == KERR_INVALID_TOPIC_EXCEPTION) return 0;
    if (code) return sql_fail_topic(error, code, name, pooled->admin.client);

    *out = copy_topic(described, name, arena);
    return *out ? 0 : sql_fail_memory(error);
}

static int find_topic(struct sql_cluster *cluster, struct pooled_client *pooled, const char *name,
                      struct arena *arena, struct sql_topic **out, struct sql_error *error) {
    struct leaders leaders;
    for (bool is_first = true;; is_first = false) {
        int err = look_up_topic(pooled, name, arena, out, error);
        if (err || !*out) return err;

        /* A broker with old news may lack partitions too. The next lookup goes to another one. */
        leaders = sql_leaders(cluster, pooled, cluster->is_cancelled, (*out)->leaders, (*out)->partitions_n);
        if (!leaders_confirm(&leaders) || !is_first) break;
    }
    if (ask_extent(&leaders, *out, error)) return OE_INVALID;

    const struct leader *doubted = leaders_first_unconfirmed(&leaders);
    if (!doubted) return 0;
    (*out)->warning = arena_printf(arena, "the newest rows may be missing: " LEADER_UNCONFIRMED,
                                   LEADER_UNCONFIRMED_ARGS(doubted));
    return (*out)->warning ? 0 : sql_fail_memory(error);
}

int sql_topic_find(struct sql_cluster *cluster, const char *name, struct arena *arena, struct sql_topic **out,
                   struct sql_error *error) {
    *out = NULL;
    if (!is_topic_name(name)) return 0;

    struct pooled_client *pooled = pooled_client_take(&cluster->pool);
    int err = find_topic(cluster, pooled, name, arena, out, error);
    pooled_client_return(pooled);
    if (err) *out = NULL;
    return err;
}
