/* A producer's topics, its producer id and its transactions. write.c sends the records.
 *
 * Transactions use the protocol from before KIP-890, which every broker speaks: the producer adds each
 * partition to the transaction before it writes there. */
#include "client/producer/producer.h"

#include "api/add_offsets_to_txn.h"
#include "api/add_partitions_to_txn.h"
#include "api/end_txn.h"
#include "api/init_producer_id.h"
#include "api/txn_offset_commit.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "client/node_access.h"
#include "client/producer/state.h"
#include "kafka/record/murmur2.h"
#include "kafka/wire/kerr.h"

enum {
    TOPICS_MAX = 1000,                /* that are remembered */
    METADATA_MAX_AGE_MS = 5 * 60000,  /* as metadata.max.age.ms */
    OPTIONAL_ID_WAIT_MS = 3000,       /* for a producer id, if the records can go without one */
    OPTIONAL_ID_RETRY_MS = 60000,     /* until the cluster is asked again after it has given none */
    RESPONSE_MEMORY = 64 << 20,       /* bytes */
    FLUSH_PAUSE_MS = 2,               /* the end of a durable transaction takes only a few flushes */
    ADD_PARTITIONS_FROM_CLIENTS = 3,  /* later versions are for brokers */
    COMMIT_WITH_ADDED_OFFSETS = 4,    /* later versions mean KIP-890 */
    END_TXN_WITHOUT_EPOCH_CHANGE = 4, /* later versions mean KIP-890 */
};

struct producer *producer_create(struct client *client, const struct producer_options *options) {
    ASSERT(!options->transactional_id || !options->allows_duplicates);
    struct producer *p = xcalloc(1, sizeof *p);
    p->client = client;
    p->options = *options;
    if (options->transactional_id) p->options.transactional_id = xstrdup(options->transactional_id);
    p->id = NO_PRODUCER_ID;
    p->epoch = NO_PRODUCER_EPOCH;
    p->needs_id = true;
    return p;
}

static void free_topic(struct producer_topic *topic) {
    free(topic->name);
    vec_free(&topic->partitions);
}

static void forget_topics(struct producer *p) {
    vec_each (topic, &p->topics) free_topic(topic);
    vec_free(&p->topics);
}

void producer_destroy(struct producer *p) {
    if (!p) return;
    forget_topics(p);
    free(p->group);
    free((char *)p->options.transactional_id);
    free(p);
}

static void destroy_attached(void *producer) { producer_destroy(producer); }

struct producer *producer_of_client(struct client *client) {
    struct client_attachment *attachment = client_attachment(client);
    if (!attachment->state) {
        attachment->state = producer_create(client, &(struct producer_options){.allows_duplicates = true});
        attachment->destroy = destroy_attached;
    }
    return attachment->state;
}

int16_t producer_call(struct producer *p, const struct client_call *call) {
    int err = client_do(p->client, call);
    if (!err) return call->error ? call->error(call->response) : 0;
    if (client_refusal(p->client)) return client_refusal(p->client);
    return err == OE_UNSUPPORTED ? KERR_UNSUPPORTED_VERSION : KERR_NETWORK_EXCEPTION;
}

/* ---- topics ---- */

struct producer_topic *producer_find_topic(struct producer *p, struct kstr name) {
    vec_each (topic, &p->topics) {
        if (kstr_is(name, topic->name)) return topic;
    }

    /* Forgotten sequences would begin at 0 again, which only a new producer id allows. */
    if (p->topics.n >= TOPICS_MAX && !p->options.transactional_id) {
        forget_topics(p);
        p->needs_id = true;
    }

    char *copy = xcalloc((size_t)name.len + 1, 1);
    memcpy(copy, name.s, (size_t)name.len);
    vec_push(&p->topics, (struct producer_topic){.name = copy});
    return &p->topics.at[p->topics.n - 1];
}

/* A transactional producer may forget only between transactions. It keeps the topics that it has written to
 * within the age of their metadata, since it may serve more than TOPICS_MAX in turn. */
static void forget_unused_topics(struct producer *p) {
    ASSERT(p->transaction == TRANSACTION_NONE);
    if (p->topics.n < TOPICS_MAX || p->topics.n < 2 * p->topics_kept) return;

    int64_t now_ms = clock_mono_ms();
    p->topics_kept = 0;
    vec_each (topic, &p->topics) {
        if (topic->expires_ms > now_ms)
            p->topics.at[p->topics_kept++] = *topic;
        else
            free_topic(topic);
    }

    /* With a new epoch, sequences begin at 0 again. */
    p->needs_id |= p->topics_kept < p->topics.n;
    p->topics.n = p->topics_kept;
}

int16_t producer_update_topic(struct producer *p, struct producer_topic *topic,
                              const struct metadata_response *response) {
    /* Another cluster at the same address may have given this producer's id to somebody else, whose batches
     * ours would be taken to repeat. */
    if (response->cluster_id.len > 0) {
        uint32_t cluster = murmur2(response->cluster_id.s, (size_t)response->cluster_id.len);
        if (cluster != p->cluster && !p->options.transactional_id) p->needs_id = true;
        p->cluster = cluster;
    }

    const struct metadata_response_metadata_response_topic *metadata = response->topics;
    topic->expires_ms = 0;
    if (response->topics_n != 1) return KERR_UNKNOWN_SERVER_ERROR;
    if (metadata->error_code && metadata->error_code != KERR_LEADER_NOT_AVAILABLE)
        return metadata->error_code;

    /* So may a cluster that was formatted again with the same id. All of its topics have new ids. */
    if (!uuid_equal(&topic->id, &metadata->topic_id) && !p->options.transactional_id) p->needs_id = true;
    topic->id = metadata->topic_id;

    topic->partitions_n = metadata->partitions_n;
    while (topic->partitions.n < topic->partitions_n)
        vec_push(&topic->partitions, (struct producer_partition){.epoch = p->epoch});
    vec_each (partition, &topic->partitions) partition->leader = -1;

    for (int32_t i = 0; i < metadata->partitions_n; i++) {
        int32_t index = metadata->partitions[i].partition_index;
        if (index >= 0 && index < topic->partitions_n)
            topic->partitions.at[index].leader = metadata->partitions[i].leader_id;
    }
    if (topic->partitions_n > 0) topic->expires_ms = clock_mono_ms() + METADATA_MAX_AGE_MS;
    return 0;
}

int16_t producer_refresh_topic(struct producer *p, struct producer_topic *topic, int timeout_ms) {
    struct metadata_request_metadata_request_topic name = {.name = kstr_of(topic->name)};
    struct metadata_request request = {.topics = &name, .topics_n = 1};
    struct metadata_response response;
    struct arena arena;

    arena_init(&arena, RESPONSE_MEMORY);
    int16_t code = producer_call(p, &(struct client_call){.key = API_METADATA,
                                                          .request = &request,
                                                          .response = &response,
                                                          .timeout_ms = timeout_ms,
                                                          .arena = &arena});
    if (!code) code = producer_update_topic(p, topic, &response);
    arena_free(&arena);
    return code;
}

/* ---- the producer id ---- */

int16_t producer_as_retriable(int16_t code) {
    return code == KERR_CONCURRENT_TRANSACTIONS ? KERR_COORDINATOR_LOAD_IN_PROGRESS : code;
}

/* Asks the coordinator of the group in call.name, or else that of the transaction, or any broker if there are
 * no transactions. Only the numbers in the response outlive the call. */
static int16_t call_coordinator(struct producer *p, struct client_call call) {
    struct arena arena;
    arena_init(&arena, RESPONSE_MEMORY);
    call.arena = &arena;
    if (p->is_flushing) call.first_pause_ms = FLUSH_PAUSE_MS;
    if (call.name) {
        call.target = CLIENT_GROUP;
    } else if (p->options.transactional_id) {
        call.target = CLIENT_TRANSACTION;
        call.name = p->options.transactional_id;
    }

    uint64_t unanswered = client_unanswered(p->client);
    int16_t code = producer_call(p, &call);
    arena_free(&arena);

    /* Requests do not name their transaction, so one that arrives late would act on the next: a commit would
     * commit a part of it (KIP-890). A new epoch keeps it out. */
    if (client_unanswered(p->client) != unanswered) p->needs_id = true;
    return code;
}

static void set_id(struct producer *p, int64_t id, int16_t epoch) {
    p->id = id;
    p->epoch = epoch;
    vec_each (topic, &p->topics) {
        vec_each (partition, &topic->partitions) {
            *partition = (struct producer_partition){.leader = partition->leader, .epoch = epoch};
        }
    }
}

bool producer_is_idempotent(const struct producer *p) { return p->id != NO_PRODUCER_ID; }

void producer_drop_id(struct producer *p) {
    set_id(p, NO_PRODUCER_ID, NO_PRODUCER_EPOCH);
    p->needs_id = true;
    p->ask_id_ms = clock_mono_ms() + OPTIONAL_ID_RETRY_MS;
}

static int16_t init_error(const void *response) {
    return producer_as_retriable(((const struct init_producer_id_response *)response)->error_code);
}

int16_t producer_ensure_id(struct producer *p) {
    if (!p->needs_id || clock_mono_ms() < p->ask_id_ms) return 0;

    struct init_producer_id_request request;
    struct init_producer_id_response response;
    init_producer_id_request_init(&request);
    request.transactional_id = KSTR_NULL;
    if (p->options.transactional_id) {
        request.transactional_id = kstr_of(p->options.transactional_id);
        request.transaction_timeout_ms = p->options.transaction_timeout_ms;
        /* With these, a producer that has been fenced cannot fence its successor in turn. */
        request.producer_id = p->id;
        request.producer_epoch = p->epoch;
    }

    int16_t code = call_coordinator(
        p, (struct client_call){.key = API_INIT_PRODUCER_ID,
                                .request = &request,
                                .response = &response,
                                .timeout_ms = p->options.allows_duplicates ? OPTIONAL_ID_WAIT_MS : 0,
                                .error = init_error});
    if (code && !p->options.allows_duplicates) return code;

    if (code) {
        producer_drop_id(p);
        return 0;
    }

    set_id(p, response.producer_id, response.producer_epoch);
    if (p->options.is_durable) code = producer_flush_epoch(p);
    p->needs_id = code != 0;
    return code;
}

/* ---- transactions ---- */

int16_t producer_begin(struct producer *p) {
    if (!p->options.transactional_id || p->transaction != TRANSACTION_NONE) return KERR_INVALID_TXN_STATE;

    forget_unused_topics(p);
    int16_t code = producer_ensure_id(p);
    if (!code) p->transaction = TRANSACTION_OPEN;
    return code;
}

/* If one partition is refused, the others say OPERATION_NOT_ATTEMPTED. */
static int16_t add_partitions_error(const void *response) {
    const struct add_partitions_to_txn_response *r = response;
    if (r->results_by_topic_v3_and_below_n != 1) return KERR_UNKNOWN_SERVER_ERROR;

    int16_t code = 0;
    for (int32_t i = 0; i < r->results_by_topic_v3_and_below->results_by_partition_n; i++) {
        int16_t own = r->results_by_topic_v3_and_below->results_by_partition[i].partition_error_code;
        if (own && (!code || code == KERR_OPERATION_NOT_ATTEMPTED)) code = own;
    }
    return producer_as_retriable(code);
}

int16_t producer_add_to_transaction(struct producer *p, struct producer_topic *topic, int32_t *partitions,
                                    int32_t n) {
    struct add_partitions_to_txn_request_add_partitions_to_txn_topic added = {kstr_of(topic->name),
                                                                              partitions, n};
    struct add_partitions_to_txn_request request = {.v3_and_below_transactional_id =
                                                        kstr_of(p->options.transactional_id),
                                                    .v3_and_below_producer_id = p->id,
                                                    .v3_and_below_producer_epoch = p->epoch,
                                                    .v3_and_below_topics = &added,
                                                    .v3_and_below_topics_n = 1};
    struct add_partitions_to_txn_response response;

    int16_t code = call_coordinator(p, (struct client_call){.key = API_ADD_PARTITIONS_TO_TXN,
                                                            .at_most = ADD_PARTITIONS_FROM_CLIENTS,
                                                            .request = &request,
                                                            .response = &response,
                                                            .error = add_partitions_error});
    if (!code || client_retriable(code)) p->may_have_begun = true;
    if (code) return code;

    for (int32_t i = 0; i < n; i++) {
        struct producer_partition *partition = &topic->partitions.at[partitions[i]];
        partition->is_in_transaction = true;
        partition->first_sequence = partition->sequence;
        partition->first_offset = -1;
    }
    return 0;
}

static int16_t add_offsets_error(const void *response) {
    return producer_as_retriable(((const struct add_offsets_to_txn_response *)response)->error_code);
}

static int16_t add_group_to_transaction(struct producer *p, const char *group) {
    struct add_offsets_to_txn_request request = {kstr_of(p->options.transactional_id), p->id, p->epoch,
                                                 kstr_of(group)};
    struct add_offsets_to_txn_response response;

    int16_t code = call_coordinator(p, (struct client_call){.key = API_ADD_OFFSETS_TO_TXN,
                                                            .request = &request,
                                                            .response = &response,
                                                            .error = add_offsets_error});
    if (!code || client_retriable(code)) p->may_have_begun = true;
    return code;
}

static int16_t offsets_error(const void *response) {
    const struct txn_offset_commit_response *r = response;
    for (int32_t t = 0; t < r->topics_n; t++) {
        for (int32_t i = 0; i < r->topics[t].partitions_n; i++)
            if (r->topics[t].partitions[i].error_code)
                return producer_as_retriable(r->topics[t].partitions[i].error_code);
    }
    return 0;
}

static int16_t send_offsets(struct producer *p, const struct producer_offsets *offsets) {
    struct txn_offset_commit_request request = {.transactional_id = kstr_of(p->options.transactional_id),
                                                .group_id = kstr_of(offsets->group),
                                                .producer_id = p->id,
                                                .producer_epoch = p->epoch,
                                                .generation_id_or_member_epoch = offsets->generation,
                                                .member_id = kstr_of(offsets->member),
                                                .group_instance_id = KSTR_NULL};
    struct txn_offset_commit_response response;
    struct txn_offset_commit_request_txn_offset_commit_request_partition *partitions =
        xcalloc((size_t)offsets->n, sizeof *partitions);
    request.topics = xcalloc((size_t)offsets->n, sizeof *request.topics);

    for (int i = 0; i < offsets->n; i++) {
        const struct producer_offset *one = &offsets->at[i];
        if (i == 0 || !kstr_equal(one->topic, offsets->at[i - 1].topic))
            request.topics[request.topics_n++] =
                (typeof(*request.topics)){.name = one->topic, .partitions = &partitions[i]};
        request.topics[request.topics_n - 1].partitions_n++;
        partitions[i] = (typeof(*partitions)){.partition_index = one->partition,
                                              .committed_offset = one->offset,
                                              .committed_leader_epoch = -1,
                                              .committed_metadata = one->metadata};
    }

    int16_t code = call_coordinator(p, (struct client_call){.key = API_TXN_OFFSET_COMMIT,
                                                            .at_most = COMMIT_WITH_ADDED_OFFSETS,
                                                            .name = offsets->group,
                                                            .request = &request,
                                                            .response = &response,
                                                            .error = offsets_error});
    free(request.topics);
    free(partitions);
    return code;
}

int16_t producer_commit_offsets(struct producer *p, const struct producer_offsets *offsets) {
    if (p->transaction != TRANSACTION_OPEN) return KERR_INVALID_TXN_STATE;
    if (offsets->n == 0) return p->transaction_error;

    free(p->group);
    p->group = xstrdup(offsets->group);
    if (!p->transaction_error) p->transaction_error = add_group_to_transaction(p, offsets->group);
    if (!p->transaction_error) p->transaction_error = send_offsets(p, offsets);
    return p->transaction_error;
}

static int16_t end_error(const void *response) {
    return producer_as_retriable(((const struct end_txn_response *)response)->error_code);
}

static int16_t end_transaction(struct producer *p, bool commits) {
    struct end_txn_request request = {kstr_of(p->options.transactional_id), p->id, p->epoch, commits};
    struct end_txn_response response;

    p->transaction = TRANSACTION_ENDING;
    if (p->may_have_begun) {
        int16_t code = call_coordinator(p, (struct client_call){.key = API_END_TXN,
                                                                .at_most = END_TXN_WITHOUT_EPOCH_CHANGE,
                                                                .request = &request,
                                                                .response = &response,
                                                                .error = end_error});
        /* The request that failed may have been the first, and never have reached the coordinator. */
        bool has_not_begun = code == KERR_INVALID_TXN_STATE && p->transaction_error;
        if (code && !has_not_begun) return code;
    }

    /* A failed batch may still be on its way. A new epoch keeps it out of the next transaction. */
    if (p->transaction_error) p->needs_id = true;
    /* An abort is not flushed. Its markers, if sent again after a power cut, must not reach the next one. */
    if (!commits && p->may_have_begun && p->is_flushing) p->needs_id = true;
    free(p->group);
    p->group = NULL;
    p->transaction = TRANSACTION_NONE;
    p->may_have_begun = false;
    p->transaction_error = 0;
    vec_each (topic, &p->topics) {
        vec_each (partition, &topic->partitions) partition->is_in_transaction = false;
    }
    return 0;
}

int16_t producer_commit(struct producer *p) {
    if (p->transaction == TRANSACTION_NONE) return KERR_INVALID_TXN_STATE;
    if (p->transaction_error) return p->transaction_error;

    bool must_flush = p->options.is_durable && p->may_have_begun && p->transaction == TRANSACTION_OPEN;
    int16_t code = must_flush ? producer_flush_transaction(p) : 0;
    return code ? code : end_transaction(p, true);
}

int16_t producer_abort(struct producer *p) {
    return p->transaction == TRANSACTION_NONE ? KERR_INVALID_TXN_STATE : end_transaction(p, false);
}

int16_t producer_transact(struct producer **p, struct producer_transaction *transaction,
                          const struct producer_offsets *offsets) {
    int16_t code = producer_begin(*p);
    if (!code) code = transaction->write(transaction->ctx, *p);
    if (!code && offsets) code = producer_commit_offsets(*p, offsets);
    if (!code && transaction->is_cancelled(transaction->ctx)) code = KERR_OPERATION_NOT_ATTEMPTED;

    transaction->is_in_doubt = false;
    if (code) {
        producer_abort(*p);
    } else {
        code = producer_commit(*p);
        transaction->is_in_doubt = client_retriable(code);
    }
    if (!code) return 0;

    producer_destroy(*p);
    *p = NULL;
    return code;
}
