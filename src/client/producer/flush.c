/* Asks the brokers to put a durable producer's transaction on their disks (FlushTransaction, R-309). On one
 * node that is one request. If no log needs it, or the brokers do not offer it, the producer asks again only
 * after a while, or for a partition that it has not asked about. */
#include "api/flush_transaction.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "client/producer/state.h"
#include "kafka/wire/kerr.h"

enum {
    NEEDLESS_MS = 10000,  /* for which the answer holds that nothing needs a flush */
    OTHER_NODE_MS = 3000, /* for a request that may fail */
    RESPONSE_MEMORY = 64 << 20,
};

struct flush {
    struct producer *producer;
    struct flush_transaction_request request;
    VEC(struct flush_transaction_request_partition) partitions;
    /* for each of those; NULL once its leader has answered */
    VEC(struct producer_partition *) waiting;
    bool has_state, has_group, is_needed;
};

static int16_t flush_error(const void *response) {
    return producer_as_retriable(((const struct flush_transaction_response *)response)->error_code);
}

/* A broker that does not offer the request is no error. */
static int16_t ask_broker(struct flush *flush, struct client_call call) {
    struct flush_transaction_response response;
    struct arena arena;
    arena_init(&arena, RESPONSE_MEMORY);
    call.key = API_FLUSH_TRANSACTION;
    call.request = &flush->request;
    call.response = &response;
    call.arena = &arena;
    call.error = flush_error;

    int16_t code = producer_call(flush->producer, &call);
    bool is_offered = code != KERR_UNSUPPORTED_VERSION;
    if (!is_offered) flush_transaction_response_init(&response);
    if (!is_offered || !code) {
        flush->is_needed |= response.is_needed;
        flush->has_state |= response.has_state || (!is_offered && call.target == CLIENT_TRANSACTION);
        flush->has_group |= response.has_group || (!is_offered && call.target == CLIENT_GROUP);
        for (int32_t i = 0; i < response.has_partitions_n; i++) {
            int32_t index = response.has_partitions[i];
            if (index >= 0 && index < flush->waiting.n) flush->waiting.at[index] = NULL;
        }
    }
    vec_each (partition, &flush->waiting)
        if (!is_offered && call.target == CLIENT_NODE && *partition && (*partition)->leader == call.node)
            *partition = NULL;

    arena_free(&arena);
    return is_offered ? code : 0;
}

static int16_t ask_coordinator(struct flush *flush, const char *group) {
    struct producer *p = flush->producer;
    flush->request = (struct flush_transaction_request){kstr_of(p->options.transactional_id),
                                                        p->id,
                                                        p->epoch,
                                                        group ? kstr_of(group) : KSTR_NULL,
                                                        flush->partitions.at,
                                                        flush->partitions.n};
    int16_t code = ask_broker(
        flush, (struct client_call){.target = CLIENT_TRANSACTION, .name = p->options.transactional_id});
    return code || flush->has_state ? code : KERR_NOT_COORDINATOR;
}

int16_t producer_flush_epoch(struct producer *p) {
    struct flush flush = {p};
    int16_t code = ask_coordinator(&flush, NULL);
    p->is_flushing = flush.is_needed;
    if (code || !flush.is_needed) return code;

    /* A broker that is down must not stop the producer. What it has open cannot be committed by mistake,
     * since the flush before a commit would be refused. */
    const int32_t *known;
    int n = 0;
    int32_t coordinator = client_coordinator(p->client);
    if (client_nodes(p->client, &known, &n) || n < 2) return 0;

    int32_t *nodes = memcpy(xcalloc((size_t)n, sizeof *nodes), known, (size_t)n * sizeof *nodes);
    for (int i = 0; i < n; i++)
        if (nodes[i] != coordinator)
            ask_broker(&flush, (struct client_call){
                                   .target = CLIENT_NODE, .node = nodes[i], .timeout_ms = OTHER_NODE_MS});
    free(nodes);
    return 0;
}

/* Returns whether the transaction has a partition that has not been found needless. */
static bool list_partitions(struct flush *flush) {
    bool has_new = false;
    vec_each (topic, &flush->producer->topics) {
        for (int32_t i = 0; i < topic->partitions.n; i++) {
            struct producer_partition *partition = &topic->partitions.at[i];
            if (!partition->is_in_transaction) continue;

            has_new |= partition->needless_until_ms <= clock_mono_ms();
            vec_push(&flush->waiting, partition);
            vec_push(&flush->partitions, (struct flush_transaction_request_partition){
                                             kstr_of(topic->name), i, partition->first_offset,
                                             partition->first_sequence, partition->sequence});
        }
    }
    return has_new;
}

static int16_t ask_leaders(struct flush *flush) {
    struct producer *p = flush->producer;
    for (int i = 0; i < flush->waiting.n; i++) {
        const struct producer_partition *partition = flush->waiting.at[i];
        if (!partition) continue;

        int16_t code = 0;
        if (partition->leader >= 0)
            code = ask_broker(flush, (struct client_call){.target = CLIENT_NODE, .node = partition->leader});
        if (!flush->waiting.at[i]) continue;

        /* The next attempt finds the new leader. */
        vec_each (topic, &p->topics)
            if (kstr_is(flush->partitions.at[i].topic, topic->name) &&
                producer_refresh_topic(p, topic, OTHER_NODE_MS) == KERR_UNKNOWN_TOPIC_OR_PARTITION)
                return KERR_INVALID_TXN_STATE;
        return code ?: KERR_NOT_LEADER_OR_FOLLOWER;
    }
    return 0;
}

int16_t producer_flush_transaction(struct producer *p) {
    struct flush flush = {p};
    int16_t code = 0;
    bool has_new = list_partitions(&flush);

    if (has_new || p->needless_until_ms <= clock_mono_ms()) {
        code = ask_coordinator(&flush, p->group);
        if (!code && p->group && !flush.has_group)
            code = ask_broker(&flush, (struct client_call){.target = CLIENT_GROUP, .name = p->group});
        if (!code && p->group && !flush.has_group) code = KERR_NOT_COORDINATOR;
        if (!code) code = ask_leaders(&flush);

        p->is_flushing = flush.is_needed;
        p->needless_until_ms = code || flush.is_needed ? 0 : clock_mono_ms() + NEEDLESS_MS;
        vec_each (topic, &p->topics)
            vec_each (partition, &topic->partitions)
                if (partition->is_in_transaction) partition->needless_until_ms = p->needless_until_ms;
    }

    vec_free(&flush.partitions);
    vec_free(&flush.waiting);
    return code;
}
