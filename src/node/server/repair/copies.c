#include "node/server/repair/copies.h"

#include <stdio.h>
#include <stdlib.h>

#include "api/describe_transactions.h"
#include "api/digest_logs.h"
#include "api/fetch.h"
#include "api/list_transactions.h"
#include "base/arena.h"
#include "base/id_list.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "base/vec.h"
#include "client/connection.h"
#include "kafka/wire/kerr.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/server/network/network.h"
#include "node/server/node.h"
#include "node/server/partitions/fetch/fetch_read.h"
#include "node/storage/cleaner/digest.h"

enum {
    CONNECT_MS = 2000,
    FETCH_MS = 10000,
    GIVE_UP_MS = 50,
    RESPONSE_MAX = 1 << 30, /* a batch may be as large as the topic allows */
    LAST_VERSION = 14       /* that has a replica id for those who are not followers */
};

struct peer {
    struct peer *next;
    int32_t id;
    struct client_connection connection; /* not open: it has failed */
};

struct copies {
    struct node *node;
    const struct image *image;
    struct peer *peers;
    struct arena arena; /* holds the last response */
    const char *why;
};

struct copies *copies_open(struct node *n, const struct image *image) {
    struct copies *c = xcalloc(1, sizeof *c);
    c->node = n;
    c->image = image;
    arena_init(&c->arena, 2 * (size_t)RESPONSE_MAX);
    return c;
}

void copies_close(struct copies *c) {
    for (struct peer *p; (p = c->peers); free(p)) {
        c->peers = p->next;
        client_connection_close(&p->connection);
    }
    arena_free(&c->arena);
    free(c);
}

const char *copies_why(const struct copies *c) { return c->why; }

static struct client_connection *connection_to(struct copies *c, int32_t id) {
    struct peer *p = c->peers;
    while (p && p->id != id) p = p->next;
    if (p) return &p->connection;

    p = xcalloc(1, sizeof *p);
    p->id = id;
    p->next = c->peers;
    c->peers = p;
    client_connection_init(&p->connection, "repair", RESPONSE_MAX, c->node->network->to_brokers);

    const struct broker *b = image_broker(c->image, id);
    const char *listener = config_listeners(c->node->config)->inter_broker_name;
    const struct endpoint *at = b && !b->fenced ? broker_endpoint(b, listener) : NULL;
    if (!at) {
        snprintf(p->connection.why, sizeof p->connection.why, "it is not running");
        return &p->connection;
    }
    struct client_address address = {.port = at->port};
    snprintf(address.host, sizeof address.host, "%s", at->host);
    if (client_connection_open(&p->connection, &address, clock_mono_ms() + CONNECT_MS))
        client_connection_close(&p->connection);
    return &p->connection;
}

static enum copy_answer read_answer(struct copies *c, const struct fetch_response *response,
                                    struct repair_copy *copy) {
    c->why = kerr_name(response->error_code);
    if (response->error_code) return COPY_UNKNOWN;
    c->why = "a quota holds its answer back";
    if (response->responses_n != 1 || response->responses[0].partitions_n != 1) return COPY_UNKNOWN;

    const struct fetch_response_partition_data *data = response->responses[0].partitions;
    c->why = kerr_name(data->error_code);
    switch (data->error_code) {
    case KERR_NONE: break;
    case KERR_CORRUPT_MESSAGE: return COPY_NONE;
    case KERR_OFFSET_OUT_OF_RANGE: return COPY_OUT_OF_RANGE;
    default: return COPY_UNKNOWN;
    }
    if (data->records.len <= 0) return COPY_NONE;
    *copy = (struct repair_copy){
        .bytes = data->records.p, .len = (size_t)data->records.len, .high_watermark = data->high_watermark};
    return COPY_GIVEN;
}

enum copy_answer copies_fetch(struct copies *c, int32_t broker, const struct replica *p, int64_t offset,
                              int32_t max_bytes, struct repair_copy *copy) {
    struct client_connection *connection = connection_to(c, broker);
    c->why = connection->why;
    int version =
        client_connection_is_open(connection) ? client_version(connection, API_FETCH, LAST_VERSION) : -1;
    if (version < 0) return COPY_UNKNOWN;

    struct fetch_request_fetch_partition partition;
    fetch_request_fetch_partition_init(&partition);
    partition.partition = p->index;
    partition.fetch_offset = offset;
    partition.partition_max_bytes = max_bytes;

    struct fetch_request_fetch_topic topic = {.topic = {p->topic->name, p->topic->name_len},
                                              .topic_id = p->topic->id,
                                              .partitions = &partition,
                                              .partitions_n = 1};
    struct fetch_request request;
    fetch_request_init(&request);
    request.replica_id = FETCH_FOR_REPAIR;
    request.topics = &topic;
    request.topics_n = 1;

    struct fetch_response response;
    arena_reset(&c->arena);
    if (client_exchange(connection, API_FETCH, (int16_t)version, &request, &response, &c->arena,
                        clock_mono_ms() + FETCH_MS))
        return COPY_UNKNOWN;
    return read_answer(c, &response, copy);
}

/* ---- digests ---- */

static struct digest_logs_request_partition partition_of(const struct replica *p) {
    return (struct digest_logs_request_partition){.topic_id = p->topic->id, .partition_index = p->index};
}

/* NULL: there is no usable answer. It lives until the arena is reset. gives_up may be NULL. */
static const struct digest_logs_response_replica *ask_digest(struct copies *c,
                                                             struct client_connection *connection,
                                                             struct digest_logs_request_partition *asked,
                                                             int64_t wait_ms, const _Atomic bool *gives_up) {
    struct digest_logs_request request = {.partitions = asked, .partitions_n = 1};
    int64_t deadline_ms = clock_mono_ms() + wait_ms;
    if (!client_connection_is_open(connection)) return NULL;
    if (client_send(connection, API_DIGEST_LOGS, 0, &request, deadline_ms)) return NULL;

    while (gives_up && clock_mono_ms() < deadline_ms && !client_await_response(connection, GIVE_UP_MS)) {
        if (!*gives_up) continue;
        client_connection_close(connection); /* that ends the broker's work */
        return NULL;
    }

    struct digest_logs_response response;
    arena_reset(&c->arena);
    if (client_receive(connection, &response, &c->arena, deadline_ms)) return NULL;
    bool is_usable = !response.error_code && response.replicas_n == 1 && !response.replicas->error_code;
    return is_usable ? response.replicas : NULL;
}

enum copy_answer copies_describe(struct copies *c, int32_t broker, const struct replica *p,
                                 struct copy_extent *extent) {
    struct client_connection *connection = connection_to(c, broker);
    if (client_connection_is_open(connection) && client_version(connection, API_DIGEST_LOGS, 0) < 0)
        return COPY_NONE;

    struct digest_logs_request_partition asked = partition_of(p);
    const struct digest_logs_response_replica *answer = ask_digest(c, connection, &asked, FETCH_MS, NULL);
    if (!answer) return COPY_UNKNOWN;

    *extent = (struct copy_extent){answer->start_offset, answer->high_watermark, answer->bytes,
                                   answer->is_unchecked};
    return COPY_GIVEN;
}

enum copy_answer copies_digest(struct copies *c, int32_t broker, const struct replica *p,
                               const struct digest_request *request, int64_t bytes,
                               const _Atomic bool *gives_up, struct log_digest *digest) {
    struct digest_logs_request_partition asked = partition_of(p);
    asked.from_offset = request->from;
    asked.to_offset = request->to;
    asked.by_key = request->by_key;

    int64_t wait_ms = FETCH_MS + bytes / DIGEST_SLOWEST_BYTES_PER_MS;
    const struct digest_logs_response_replica *answer =
        ask_digest(c, connection_to(c, broker), &asked, wait_ms, gives_up);
    if (!answer || answer->digests_n != DIGEST_PARTS) return COPY_UNKNOWN;

    *digest = (struct log_digest){
        .start = answer->start_offset, .has_gaps = answer->has_gaps, .overtaken = answer->overtaken};
    for (int i = 0; i < DIGEST_PARTS; i++) digest->parts[i] = (uint64_t)answer->digests[i];
    return COPY_GIVEN;
}

/* ---- transactions ---- */

/* Version 0, which every broker with KRaft has. The response lives until the arena is reset. */
static bool exchange(struct copies *c, int32_t broker, int16_t key, const void *request, void *response) {
    struct client_connection *connection = connection_to(c, broker);
    c->why = connection->why;
    return client_connection_is_open(connection) &&
           !client_exchange(connection, key, 0, request, response, &c->arena, clock_mono_ms() + FETCH_MS);
}

static enum txn_report judge_transaction(const struct describe_transactions_response_transaction_state *txn,
                                         const struct replica *p, int16_t epoch) {
    if (txn->producer_epoch < epoch) return TXN_IN_DOUBT; /* the coordinator has lost records itself */
    if (kstr_is(txn->transaction_state, "CompleteCommit")) return TXN_ENDED;

    /* An abort should be in the log's index. If this one is ours after all, a commit would be wrong. */
    if (!kstr_is(txn->transaction_state, "Ongoing") && !kstr_is(txn->transaction_state, "PrepareCommit"))
        return TXN_IN_DOUBT;

    /* These partitions still wait for a marker. The producer's next transaction looks just like the one
     * before the hole, even with a higher epoch: fencing raises that first. */
    struct kstr name = {p->topic->name, p->topic->name_len};
    for (int32_t i = 0; i < txn->topics_n; i++)
        if (kstr_equal(txn->topics[i].topic, name) &&
            id_list_has(txn->topics[i].partitions, txn->topics[i].partitions_n, p->index))
            return TXN_IN_DOUBT;
    return TXN_ENDED;
}

/* True: this broker coordinates the producer, and *report is its answer. Otherwise *report changes only if
 * the broker cannot say. */
static bool ask_broker(struct copies *c, int32_t broker, const struct replica *p, int64_t producer_id,
                       int16_t epoch, enum txn_report *report) {
    struct list_transactions_request list = {.producer_id_filters = &producer_id,
                                             .producer_id_filters_n = 1,
                                             .duration_filter = -1,
                                             .transactional_id_pattern = KSTR_NULL};
    struct list_transactions_response listed;
    arena_reset(&c->arena);
    bool answers = exchange(c, broker, API_LIST_TRANSACTIONS, &list, &listed);
    if (answers) c->why = kerr_name(listed.error_code);

    /* A single node need not be able to reach its own advertised address, and waiting would not change
     * that. */
    const struct broker *self = broker == c->node->id ? image_broker(c->image, broker) : NULL;
    if (!answers && self && !self->fenced) return false;

    if (!answers || listed.error_code) *report = TXN_NO_ANSWER;
    if (!answers || listed.error_code || listed.transaction_states_n != 1) return false;

    struct describe_transactions_request describe = {
        .transactional_ids = &listed.transaction_states[0].transactional_id, .transactional_ids_n = 1};
    struct describe_transactions_response described;
    *report = TXN_NO_ANSWER;
    if (!exchange(c, broker, API_DESCRIBE_TRANSACTIONS, &describe, &described)) return false;

    c->why = "the transaction has just changed";
    const struct describe_transactions_response_transaction_state *txn = described.transaction_states;
    if (described.transaction_states_n != 1 || txn->error_code || txn->producer_id != producer_id)
        return false;
    *report = judge_transaction(txn, p, epoch);
    return true;
}

/* The log has only the producer's id, not the name that leads to its coordinator. So all of them are
 * asked. */
enum txn_report copies_ask_coordinator(struct copies *c, const struct replica *p, int64_t producer_id,
                                       int16_t epoch) {
    struct kstr name = KSTR("__transaction_state");
    const struct topic *states = image_topic_by_name(c->image, name.s, (size_t)name.len);
    enum txn_report report = TXN_IN_DOUBT;
    VEC(int32_t) asked = {0};

    const struct partition *shard;
    for (int32_t i = 0; states && (shard = topic_partition(states, i)); i++) {
        if (id_list_has(asked.at, asked.n, shard->leader)) continue;
        vec_push(&asked, shard->leader); /* NO_LEADER counts as a broker that is not running */
        if (ask_broker(c, shard->leader, p, producer_id, epoch, &report)) break;
    }
    vec_free(&asked);
    return report;
}
