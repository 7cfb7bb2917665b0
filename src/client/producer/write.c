/* One write of a producer. The records are sorted into a queue for each partition, and go out in rounds:
 *
 *   cut batches -> send up to five requests to each leader -> read the responses -> settle each queue
 *
 * A queue's window holds its batches from the oldest one without a result on. These rules keep records
 * unique and in order:
 *
 *   1. A batch that may be stored is sent again only unchanged, with the same sequence. The window has five
 *      places, because a leader recognizes a producer's last five batches.
 *   2. Batches follow each other only after the leader has acknowledged one in this write. A leader that does
 *      not know the producer accepts any sequence, so it would store a batch whose predecessor it rejected.
 *      Without a producer id they never do.
 *   3. When the oldest batch is known not to be stored, neither are those behind it. Then the window is
 *      rewound: its records are cut into new batches.
 *   4. New batches reuse the sequences of rewound ones only if each request with those was answered.
 *      Otherwise one may still arrive, and a new epoch fences it.
 *   5. A rejection speaks only of its own attempt. If an earlier one may have stored the batch, its records
 *      fail with the error of that one, and are not cut into new batches. But if the next batch is out of
 *      sequence, the leader does not have this one. */
#include "api/produce.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "client/pipeline.h"
#include "client/producer/append.h"
#include "client/producer/state.h"
#include "kafka/record/murmur2.h"
#include "kafka/wire/kerr.h"

enum {
    REQUEST_BYTES = 1 << 20, /* a request with one batch may be larger */
    REQUEST_BATCHES = 256,
    RECORD_OVERHEAD = 64, /* bytes, at most */
    HEADER_OVERHEAD = 10,
    PRODUCE_WITH_ADDED_PARTITIONS = 11, /* in a transaction, later versions mean KIP-890 */
    RETRY_PAUSE_MS = 100,
    METADATA_WAIT_MS = 3000, /* between two attempts */
    PENDING = INT16_MIN,     /* in place of an error: there is no result yet */
};

struct batch {
    struct producer_record **records;
    int records_n;
    size_t bytes; /* at most */
    int32_t sequence;
    bool needs_fence; /* rule 4: an attempt has failed with a retriable error */
    int16_t doubt;    /* rule 5: the error of an attempt that may have stored it, or may yet; 0: none */

    /* this round's attempt */
    int request; /* its place in the leader's pipeline; -1: not sent */
    int16_t error;
    struct kstr message;
    const struct produce_response_partition_produce_response *response; /* NULL: none */
};

struct queue {
    int32_t partition;
    struct producer_record **next, **end; /* those that are in no batch yet */
    size_t batch_bytes;                   /* shrinks when the topic takes only smaller batches */
    bool is_acknowledged;                 /* rule 2 */
    /* With tolerates_refusals, a record that is too large alone is tried again compressed. NULL: none. */
    const struct producer_record *compressed;
    struct batch window[PIPELINE_DEPTH];
    int window_n;

    /* why its leader's connection has failed, and in how many rounds in a row */
    int connection_error, connection_failures;
    int32_t failing_leader;
    bool has_reconnected; /* since the last round without a failure */
};

/* The requests of one round to one broker. */
struct leader {
    struct pipeline pipeline;
    struct produce_response responses[PIPELINE_DEPTH];
};

struct job {
    struct producer *producer;
    const struct producer_write *write;
    struct producer_topic *topic;
    struct queue *queues; /* those with work left, by partition */
    int queues_n;
    int64_t retry_until_ms;
    bool must_retry; /* after this round */
};

bool producer_error_is_invalid_record(int16_t error) {
    /* Before Kafka 2.4, a record without a key for a compacted topic was "corrupt". */
    return error == KERR_INVALID_RECORD || error == KERR_INVALID_TIMESTAMP || error == KERR_CORRUPT_MESSAGE ||
           error == KERR_INVALID_TOPIC_EXCEPTION;
}

/* A broker may send any code, even the one that means PENDING here. */
static int16_t error_from_wire(int16_t error) { return error == PENDING ? KERR_UNKNOWN_SERVER_ERROR : error; }

static struct producer_partition *partition_of(const struct job *job, const struct queue *queue) {
    return &job->topic->partitions.at[queue->partition];
}

static bool is_transactional(const struct job *job) { return job->producer->options.transactional_id; }

static bool has_time_to_retry(const struct job *job) {
    return clock_mono_ms() + RETRY_PAUSE_MS <= job->retry_until_ms;
}

static void fail_record(struct producer_record *record, int16_t error, struct kstr message) {
    if (record->error != PENDING) return;
    record->error = error;
    record->message = message;
}

static void fail_batch(struct batch *batch) {
    for (int i = 0; i < batch->records_n; i++) fail_record(batch->records[i], batch->error, batch->message);
}

/* ---- windows ---- */

size_t producer_record_bytes(const struct producer_record *record) {
    size_t bytes = RECORD_OVERHEAD;
    if (record->key.len > 0) bytes += (size_t)record->key.len;
    if (record->value.len > 0) bytes += (size_t)record->value.len;

    for (int32_t i = 0; i < record->headers_n; i++) {
        bytes += HEADER_OVERHEAD + (size_t)record->headers[i].key_len;
        if (record->headers[i].value_len > 0) bytes += (size_t)record->headers[i].value_len;
    }
    return bytes;
}

/* Puts the window's records without a result back at the front of the queue. */
static void rewind_window(struct queue *queue) {
    while (queue->window_n > 0) {
        const struct batch *batch = &queue->window[--queue->window_n];
        for (int i = batch->records_n - 1; i >= 0; i--)
            if (batch->records[i]->error == PENDING) *--queue->next = batch->records[i];
    }
}

static void fail_queue(struct job *job, struct queue *queue, int16_t error, struct kstr message) {
    if (queue->window_n > 0) partition_of(job, queue)->has_gap = true;
    rewind_window(queue);
    while (queue->next < queue->end) fail_record(*queue->next++, error, message);
}

/* Lets the sequence begin again at 0. false: only the cluster can give a new epoch or id. */
static bool raise_epoch(struct job *job, struct queue *queue) {
    struct producer_partition *partition = partition_of(job, queue);
    if (is_transactional(job)) return false;
    if (partition->epoch == INT16_MAX) {
        job->producer->needs_id = true;
        return false;
    }

    partition->epoch++;
    partition->sequence = 0;
    partition->has_gap = false;
    queue->is_acknowledged = false;
    /* Early enough that the next write has a new id before this one is used up. */
    if (partition->epoch > INT16_MAX / 2) job->producer->needs_id = true;
    return true;
}

static void fill_window(struct job *job, struct queue *queue) {
    struct producer_partition *partition = partition_of(job, queue);
    bool has_id = job->producer->id != NO_PRODUCER_ID;

    if (has_id && partition->has_gap) {
        if (queue->window_n > 0) return; /* rule 1: these keep their epoch until they have a result */
        if (!raise_epoch(job, queue)) fail_queue(job, queue, KERR_OUT_OF_ORDER_SEQUENCE_NUMBER, KSTR_NULL);
    }

    int places = has_id && queue->is_acknowledged ? PIPELINE_DEPTH : 1;
    while (queue->window_n < places && queue->next < queue->end) {
        struct batch *batch = &queue->window[queue->window_n++];
        *batch = (struct batch){.records = queue->next, .sequence = partition->sequence, .error = PENDING};

        for (; queue->next < queue->end; queue->next++) {
            size_t bytes = producer_record_bytes(*queue->next);
            if (batch->records_n > 0 && batch->bytes + bytes > queue->batch_bytes) break;
            batch->bytes += bytes;
            batch->records_n++;
        }
        partition->sequence = sequence_add(partition->sequence, batch->records_n);
    }
}

/* ---- sending ---- */

/* On success, *bytes lives in the builder. The caller frees that in any case. */
static int encode_batch(const struct job *job, const struct queue *queue, const struct batch *batch,
                        struct batch_builder *builder, struct krecords *bytes) {
    struct batch_options options = BATCH_OPTIONS_NONE;
    options.compression = job->write->compression;
    if (batch->records[0] == queue->compressed && !options.compression)
        options.compression = COMPRESSION_GZIP;
    if (job->producer->id != NO_PRODUCER_ID) {
        options.producer_id = job->producer->id;
        options.producer_epoch = partition_of(job, queue)->epoch;
        options.base_sequence = batch->sequence;
        options.transactional = is_transactional(job);
    }

    uint8_t *start = NULL;
    size_t size = 0;
    int err = 0;
    batch_builder_init(builder, &options, batch->bytes + BATCH_HEADER);
    for (int i = 0; i < batch->records_n && !err; i++)
        err = producer_encode_record(builder, batch->records[i]);
    if (!err) err = batch_builder_finish(builder, NULL, &start, &size);
    *bytes = (struct krecords){.p = start, .len = (int32_t)size};
    return err;
}

static struct batch *first_unsent(struct queue *queue) {
    for (int i = 0; i < queue->window_n; i++)
        if (queue->window[i].error == PENDING && queue->window[i].request < 0) return &queue->window[i];
    return NULL;
}

/* Sends the next batch of as many of the leader's partitions as fit. false: there is none. */
static bool send_request(struct job *job, struct leader *leader) {
    struct produce_request_partition_produce_data partitions[REQUEST_BATCHES];
    struct batch_builder builders[REQUEST_BATCHES];
    size_t bytes = 0;
    int n = 0;

    for (int i = 0; i < job->queues_n && n < REQUEST_BATCHES; i++) {
        struct queue *queue = &job->queues[i];
        struct batch *batch = first_unsent(queue);
        if (!batch || partition_of(job, queue)->leader != leader->pipeline.node) continue;
        if (n > 0 && bytes + batch->bytes > REQUEST_BYTES) continue;

        if (encode_batch(job, queue, batch, &builders[n], &partitions[n].records)) {
            batch_builder_free(&builders[n]);
            batch->error = KERR_MESSAGE_TOO_LARGE;
            continue;
        }
        partitions[n++].index = queue->partition;
        batch->request = leader->pipeline.sent;
        bytes += batch->bytes;
    }
    if (n == 0) return false;

    const char *transactional_id = job->producer->options.transactional_id;
    struct produce_request_topic_produce_data topic = {
        .name = job->write->topic, .partition_data = partitions, .partition_data_n = n};
    struct produce_request request = {.transactional_id =
                                          transactional_id ? kstr_of(transactional_id) : KSTR_NULL,
                                      .acks = -1,
                                      .timeout_ms = job->write->request_timeout_ms,
                                      .topic_data = &topic,
                                      .topic_data_n = 1,
                                      .is_durable = job->write->is_durable};
    pipeline_send(&leader->pipeline, API_PRODUCE,
                  transactional_id ? PRODUCE_WITH_ADDED_PARTITIONS : PRODUCE_BY_NAME, &request,
                  &leader->responses[leader->pipeline.sent]);

    for (int i = 0; i < n; i++) batch_builder_free(&builders[i]);
    return true;
}

/* Copies the outcome of its request into a batch. */
static void read_outcome(const struct leader *leader, int32_t partition, struct batch *batch) {
    if (batch->request >= leader->pipeline.received) {
        batch->error = KERR_NETWORK_EXCEPTION;
        if (leader->pipeline.why) batch->message = kstr_of(leader->pipeline.why);
        return;
    }

    const struct produce_response *response = &leader->responses[batch->request];
    batch->error = KERR_UNKNOWN_SERVER_ERROR;
    for (int32_t i = 0; response->responses_n == 1 && i < response->responses->partition_responses_n; i++) {
        if (response->responses->partition_responses[i].index != partition) continue;
        batch->response = &response->responses->partition_responses[i];
        batch->error = error_from_wire(batch->response->error_code);
        batch->message = batch->response->error_message;
    }

    /* A leader may say so of a retry whose offset it has forgotten. */
    if (batch->error == KERR_DUPLICATE_SEQUENCE_NUMBER) {
        batch->error = 0;
        batch->response = NULL;
    }
}

/* Has this round's attempt gone unanswered, by the leader or by its followers? */
static bool is_unanswered(const struct leader *leader, const struct batch *batch) {
    if (batch->request >= leader->pipeline.received) return batch->request < leader->pipeline.written;
    return batch->error == KERR_REQUEST_TIMED_OUT || batch->error == KERR_NOT_ENOUGH_REPLICAS_AFTER_APPEND;
}

static void acknowledge_batch(struct batch *batch) {
    for (int i = 0; i < batch->records_n; i++) {
        batch->records[i]->error = 0;
        if (batch->response) batch->records[i]->offset = batch->response->base_offset + i;
    }
}

static void doubt_batch(struct batch *batch) {
    batch->needs_fence = true;
    for (int i = 0; i < batch->records_n; i++) batch->records[i]->is_in_doubt = true;
}

struct leaders {
    VEC_OF(struct leader);
};

static struct leader *find_leader(struct leaders *leaders, int32_t node) {
    vec_each (leader, leaders) {
        if (leader->pipeline.node == node) return leader;
    }
    return NULL;
}

static void note_connection(struct queue *queue, const struct pipeline *pipeline) {
    if (!pipeline->err || pipeline->node != queue->failing_leader) queue->connection_failures = 0;
    if (pipeline->err)
        queue->connection_failures++;
    else
        queue->has_reconnected = false;
    queue->connection_error = pipeline->err;
    queue->failing_leader = pipeline->node;
}

/* Sends what the windows hold. Batches for which the pipelines have no room stay PENDING. */
static void exchange_batches(struct job *job) {
    struct leaders leaders = {0};

    for (int i = 0; i < job->queues_n; i++) {
        struct queue *queue = &job->queues[i];
        int32_t node = partition_of(job, queue)->leader;

        for (struct batch *batch = queue->window; batch < queue->window + queue->window_n; batch++) {
            batch->request = -1;
            if (!batch->error) continue; /* acknowledged before an older one */
            batch->error = node < 0 ? KERR_LEADER_NOT_AVAILABLE : PENDING;
            batch->message = KSTR_NULL;
            batch->response = NULL;
        }
        if (node >= 0 && !find_leader(&leaders, node))
            vec_push(&leaders,
                     (struct leader){.pipeline = {job->producer->client, node, job->write->request_timeout_ms,
                                                  job->write->arena}});
    }

    vec_each (leader, &leaders) {
        while (leader->pipeline.sent < PIPELINE_DEPTH && send_request(job, leader)) continue;
    }
    vec_each (leader, &leaders) pipeline_finish(&leader->pipeline);

    for (int i = 0; i < job->queues_n; i++) {
        struct queue *queue = &job->queues[i];
        const struct leader *leader = find_leader(&leaders, partition_of(job, queue)->leader);
        if (leader) note_connection(queue, &leader->pipeline);

        for (struct batch *batch = queue->window; batch < queue->window + queue->window_n; batch++) {
            /* Without this, each few batches for a silent leader would wait out a timeout of their own. */
            if (batch->error == PENDING && batch->request < 0 && leader->pipeline.err)
                batch->request = PIPELINE_DEPTH;
            if (batch->request < 0) continue;

            read_outcome(leader, queue->partition, batch);
            if (!batch->error) acknowledge_batch(batch);
            if (client_retriable(batch->error) && !producer_error_is_invalid_record(batch->error))
                doubt_batch(batch);
            if (is_unanswered(leader, batch)) batch->doubt = batch->error;
        }
    }
    vec_free(&leaders);
}

/* ---- settling ---- */

static bool is_worth_retrying(const struct job *job, int16_t error) {
    switch (error) {
    case KERR_NETWORK_EXCEPTION:
    case KERR_NOT_LEADER_OR_FOLLOWER:
    case KERR_LEADER_NOT_AVAILABLE:
    case KERR_UNKNOWN_TOPIC_OR_PARTITION:
    case KERR_FENCED_LEADER_EPOCH: return true;
    default:
        return !job->write->fails_fast && client_retriable(error) && !producer_error_is_invalid_record(error);
    }
}

static bool may_try_again(const struct job *job, const struct queue *queue, int16_t error) {
    if (error != KERR_NETWORK_EXCEPTION) return has_time_to_retry(job);

    /* Waiting does not fix an unknown host or a refused login. Only another leader may. */
    int err = queue->connection_error;
    bool is_permanent = err == OE_NOTFOUND || err == OE_INVALID || err == OE_UNSUPPORTED;
    if (is_permanent && queue->connection_failures > 1) return false;

    /* A kept connection may have been closed long ago, so it is opened again even if the time is over. */
    return has_time_to_retry(job) || (err == OE_CLOSED && !queue->has_reconnected);
}

/* Fails the records that the leader has named. false: it has named none, or one that is not there. */
static bool fail_named_records(struct batch *batch) {
    const struct produce_response_partition_produce_response *response = batch->response;
    if (!response || response->record_errors_n <= 0) return false;

    for (int32_t i = 0; i < response->record_errors_n; i++) {
        int32_t index = response->record_errors[i].batch_index;
        if (index < 0 || index >= batch->records_n) return false;

        struct kstr message = response->record_errors[i].batch_index_error_message;
        fail_record(batch->records[index], batch->error, message.len > 0 ? message : batch->message);
    }
    return true;
}

/* The leader has stored nothing of the oldest batch, because of what is in it: rules 3 and 4. */
static void rewind_rejected(struct job *job, struct queue *queue) {
    struct producer_partition *partition = partition_of(job, queue);
    partition->sequence = queue->window[0].sequence;
    for (int i = 0; i < queue->window_n; i++)
        if (queue->window[i].needs_fence || !queue->window[i].error) partition->has_gap = true;
    rewind_window(queue);
}

/* Fails the oldest batch for good. Returns as settle_failure does. */
static bool give_up_batch(struct job *job, struct queue *queue) {
    struct batch *batch = &queue->window[0];
    partition_of(job, queue)->has_gap = true;

    if (is_transactional(job)) {
        fail_queue(job, queue, batch->error, batch->message); /* the transaction is lost anyway */
        return false;
    }
    fail_batch(batch);
    return true;
}

/* Rule 5. A producer without an id allows duplicates. */
static bool is_oldest_in_doubt(const struct job *job, const struct queue *queue) {
    if (!queue->window[0].doubt || job->producer->id == NO_PRODUCER_ID) return false;
    return queue->window_n == 1 || queue->window[1].error != KERR_OUT_OF_ORDER_SEQUENCE_NUMBER;
}

/* Decides about the oldest batch, which has failed. true: it has its result, and leaves the window. */
static bool settle_failure(struct job *job, struct queue *queue) {
    struct batch *batch = &queue->window[0];
    /* A topic's segments may be smaller than its max.message.bytes. */
    if (job->write->tolerates_refusals && batch->error == KERR_RECORD_LIST_TOO_LARGE)
        batch->error = KERR_MESSAGE_TOO_LARGE;
    int16_t error = batch->error;

    if (is_worth_retrying(job, error)) {
        if (may_try_again(job, queue, error))
            job->must_retry = true;
        else
            fail_queue(job, queue, error, batch->message);
        queue->has_reconnected = true;
        return false;
    }

    bool is_refused = error == KERR_MESSAGE_TOO_LARGE || producer_error_is_invalid_record(error);
    bool names_records = batch->response && batch->response->record_errors_n > 0;
    /* An earlier batch is missing, or the leader has forgotten the producer. At 0 it can be neither. */
    bool is_out_of_sequence = error == KERR_OUT_OF_ORDER_SEQUENCE_NUMBER || error == KERR_UNKNOWN_PRODUCER_ID;

    if (is_oldest_in_doubt(job, queue) && (is_refused || names_records || is_out_of_sequence)) {
        batch->error = batch->doubt;
        batch->message = KSTR("an attempt has gone unanswered, and the next one was rejected");
        return give_up_batch(job, queue);
    }

    if (error == KERR_MESSAGE_TOO_LARGE && batch->records_n > 1 && !job->write->keeps_batches_whole) {
        queue->batch_bytes = batch->bytes / 2;
        rewind_rejected(job, queue);
        return false;
    }

    if (error == KERR_MESSAGE_TOO_LARGE && job->write->tolerates_refusals &&
        batch->records[0] != queue->compressed) {
        queue->compressed = batch->records[0];
        rewind_rejected(job, queue);
        return false;
    }

    bool has_named_records = fail_named_records(batch);
    if (has_named_records || is_refused) {
        if (!has_named_records || job->write->keeps_batches_whole) fail_batch(batch);
        rewind_rejected(job, queue);
        return false;
    }

    if (is_out_of_sequence && batch->sequence > 0 && !is_transactional(job)) {
        partition_of(job, queue)->has_gap = true;
        rewind_window(queue);
        return false;
    }
    return give_up_batch(job, queue);
}

static void settle_queue(struct job *job, struct queue *queue) {
    while (queue->window_n > 0 && queue->window[0].error != PENDING) {
        if (!queue->window[0].error) {
            struct producer_partition *partition = partition_of(job, queue);
            int64_t offset = queue->window[0].records[0]->offset; /* -1: the leader has forgotten it */
            if (partition->first_offset < 0) partition->first_offset = offset < 0 ? 0 : offset;
            queue->is_acknowledged = true;
        } else if (!settle_failure(job, queue)) {
            return;
        }
        memmove(queue->window, queue->window + 1, (size_t)--queue->window_n * sizeof *queue->window);
    }
}

/* Has a leader refused a batch only for having a producer id? */
static bool is_id_refused(const struct job *job) {
    if (!job->producer->options.allows_duplicates || job->producer->id == NO_PRODUCER_ID) return false;

    for (int i = 0; i < job->queues_n; i++) {
        int16_t error = job->queues[i].window_n > 0 ? job->queues[i].window[0].error : 0;
        if (error == KERR_CLUSTER_AUTHORIZATION_FAILED || error == KERR_UNSUPPORTED_FOR_MESSAGE_FORMAT)
            return true;
    }
    return false;
}

/* Waits a moment, and looks the leaders up. If the topic is gone, so is the reason to retry. */
static void prepare_retry(struct job *job) {
    clock_sleep_ms(RETRY_PAUSE_MS);
    int16_t error = error_from_wire(producer_refresh_topic(job->producer, job->topic, METADATA_WAIT_MS));
    if (!error || error == KERR_NETWORK_EXCEPTION) return;

    for (int i = 0; i < job->queues_n; i++) fail_queue(job, &job->queues[i], error, KSTR_NULL);
}

static void run_round(struct job *job) {
    for (int i = 0; i < job->queues_n; i++) fill_window(job, &job->queues[i]);
    exchange_batches(job);

    if (is_id_refused(job)) {
        producer_drop_id(job->producer);
        for (int i = 0; i < job->queues_n; i++) rewind_window(&job->queues[i]);
    }

    job->must_retry = false;
    for (int i = 0; i < job->queues_n; i++) settle_queue(job, &job->queues[i]);
    if (job->must_retry) prepare_retry(job);

    int kept = 0;
    for (int i = 0; i < job->queues_n; i++) {
        const struct queue *queue = &job->queues[i];
        if (queue->window_n > 0 || queue->next < queue->end) job->queues[kept++] = *queue;
    }
    job->queues_n = kept;
}

/* ---- preparing ---- */

/* Makes sure that the topic's partitions are known. A topic that is being created has none at first. */
static int16_t find_partitions(struct job *job) {
    struct producer_topic *topic = job->topic;
    int16_t error = 0;

    if (job->write->metadata)
        error = producer_update_topic(job->producer, topic, job->write->metadata);
    else if (clock_mono_ms() >= topic->expires_ms)
        error = producer_refresh_topic(job->producer, topic, job->write->request_timeout_ms);

    while (!error && topic->partitions_n <= 0) {
        if (!has_time_to_retry(job)) return KERR_LEADER_NOT_AVAILABLE;
        clock_sleep_ms(RETRY_PAUSE_MS);
        error = producer_refresh_topic(job->producer, topic, METADATA_WAIT_MS);
    }
    return error;
}

static int compare_by_partition(const void *a, const void *b) {
    const struct producer_record *x = *(struct producer_record *const *)a;
    const struct producer_record *y = *(struct producer_record *const *)b;
    if (x->partition != y->partition) return x->partition < y->partition ? -1 : 1;
    return (x > y) - (x < y); /* the order in which they came */
}

/* Gives each record a partition, and each partition with records a queue. */
static int16_t build_queues(struct job *job) {
    const struct producer_write *write = job->write;
    int32_t partitions_n = job->topic->partitions_n;
    int most_queues = write->records_n < partitions_n ? write->records_n : partitions_n;
    struct producer_record **sorted =
        arena_calloc(write->arena, (size_t)write->records_n, sizeof(struct producer_record *));
    job->queues = arena_calloc(write->arena, (size_t)most_queues, sizeof *job->queues);
    if (!sorted || !job->queues) return KERR_RECORD_LIST_TOO_LARGE;

    int32_t sticky = (int32_t)(clock_entropy() % (uint32_t)partitions_n); /* for all records without a key */
    int n = 0;
    for (struct producer_record *r = write->records; r < write->records + write->records_n; r++) {
        if (r->partition < 0)
            r->partition =
                r->key.len < 0 ? sticky : murmur2_partition(r->key.p, (size_t)r->key.len, partitions_n);
        if (r->partition < partitions_n)
            sorted[n++] = r;
        else
            fail_record(r, KERR_UNKNOWN_TOPIC_OR_PARTITION, KSTR("there is no such partition"));
    }
    qsort(sorted, (size_t)n, sizeof(struct producer_record *), compare_by_partition);

    for (int i = 0; i < n; i++) {
        if (i == 0 || sorted[i]->partition != sorted[i - 1]->partition)
            job->queues[job->queues_n++] =
                (struct queue){.partition = sorted[i]->partition,
                               .next = &sorted[i],
                               .batch_bytes = write->batch_bytes ?: PRODUCER_BATCH_BYTES};
        job->queues[job->queues_n - 1].end = &sorted[i + 1];
    }
    return 0;
}

static int16_t join_transaction(struct job *job) {
    VEC(int32_t) added = {0};
    for (int i = 0; i < job->queues_n; i++)
        if (!partition_of(job, &job->queues[i])->is_in_transaction)
            vec_push(&added, job->queues[i].partition);

    int16_t error = 0;
    if (added.n > 0) error = producer_add_to_transaction(job->producer, job->topic, added.at, added.n);
    vec_free(&added);
    return error;
}

/* An error is that of all records that have no result yet. */
static int16_t run_job(struct job *job) {
    struct producer *p = job->producer;
    if (is_transactional(job) && p->transaction != TRANSACTION_OPEN) return KERR_INVALID_TXN_STATE;
    if (p->transaction_error) return p->transaction_error;

    job->topic = producer_find_topic(p, job->write->topic);
    int16_t error = find_partitions(job);
    if (!error) error = build_queues(job);
    if (!error && job->queues_n > 0)
        error = is_transactional(job) ? join_transaction(job) : producer_ensure_id(p);

    while (!error && job->queues_n > 0) run_round(job);
    return error;
}

static bool is_tolerated(const struct producer_write *write, const struct producer_record *record) {
    bool is_refused = record->error == KERR_MESSAGE_TOO_LARGE || record->error == KERR_INVALID_RECORD;
    return write->tolerates_refusals && is_refused && !record->is_in_doubt;
}

int16_t producer_write(struct producer *p, const struct producer_write *write) {
    struct job job = {.producer = p, .write = write, .retry_until_ms = clock_mono_ms() + write->retry_ms};
    if (write->records_n == 0) return 0;

    for (int i = 0; i < write->records_n; i++) {
        write->records[i].error = PENDING;
        write->records[i].offset = -1;
        write->records[i].message = KSTR_NULL;
        write->records[i].is_in_doubt = false;
    }

    int16_t error = run_job(&job), first_error = 0;
    for (int i = 0; i < write->records_n; i++) {
        ASSERT(error || write->records[i].error != PENDING);
        fail_record(&write->records[i], error, KSTR_NULL);
        if (!first_error && !is_tolerated(write, &write->records[i])) first_error = write->records[i].error;
    }

    /* The cause may be a new leader or a new partition. */
    if (first_error && job.topic) job.topic->expires_ms = 0;
    if (p->transaction == TRANSACTION_OPEN && !p->transaction_error) p->transaction_error = first_error;
    return first_error;
}
