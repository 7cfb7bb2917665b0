/* Idempotent producers with acks=all that batch as Java's does. A broker gets a request as soon as one of its
 * partitions has a batch that is full or has lingered, and that request takes a batch of each of its
 * partitions that has any. After an error, a partition's batches are sent again from the oldest on.
 *
 * A value ends with the time at which its record was due. */
#include "api/init_producer_id.h"
#include "api/keys.h"
#include "api/produce.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "base/random.h"
#include "base/vec.h"
#include "bench/traffic/traffic.h"
#include "kafka/record/batch.h"
#include "kafka/wire/kerr.h"

/* Java's defaults. */
enum { IN_FLIGHT_MAX = 5, REQUEST_BYTES_MAX = 1 << 20, BUFFER_BYTES = 32 << 20, TIMEOUT_MS = 30000 };
enum { PRODUCE_VERSION = 12, RECORD_OVERHEAD = 12, START_TRIES = 600 };

struct batch {
    struct batch *next;
    struct batch_builder builder;
    int64_t first_due;
    uint8_t *bytes; /* NULL while it takes records */
    size_t size;
};

/* A partition's batches that are not acknowledged yet. */
struct queue {
    struct batch *oldest, *unsent, *newest;
    int32_t next_sequence;
    int in_flight, broker; /* all its requests in flight are with that broker */
    bool has_failed;       /* their responses are ignored, and nothing is sent until they have come */
    bool is_listed;        /* in `waiting` */
};

struct sender {
    struct producer *producer;
    int broker;
    struct exchange_connection connection;
};

struct producer {
    struct traffic *traffic;
    struct random random;
    int64_t id, buffered; /* bytes of values */
    uint8_t *value;
    int sticky_partition, sticky_bytes;

    struct queue *queues; /* by partition */
    VEC(int) waiting;     /* the partitions that may have unsent batches */
    int64_t next_work, leaders_version;
    struct sender senders[BROKERS_MAX];
    struct produce_request_partition_produce_data *request_partitions;
};

/* ---- records ---- */

void record_latencies(struct histogram *latency, const uint8_t *batch, int64_t now) {
    const uint8_t *record = batch + BATCH_HEADER, *end = batch + batch_size(batch);
    for (int32_t i = 0; i < batch_count(batch); i++) {
        int32_t length = 0;
        record += get_varint(record, end, &length);
        if (length <= (int)sizeof now || length > end - record) fail("a batch has a record that is not ours");
        record += length;
        histogram_add(latency, now - get_i64(record - 1 - sizeof now)); /* the last byte counts the headers */
    }
}

static void list_as_waiting(struct producer *producer, int partition) {
    struct queue *queue = &producer->queues[partition];
    if (!queue->is_listed) vec_push(&producer->waiting, partition);
    queue->is_listed = true;
}

static void close_batch(struct batch *batch) {
    if (!batch->bytes && batch_builder_finish(&batch->builder, NULL, &batch->bytes, &batch->size))
        fail("a batch cannot be built");
}

static void open_batch(struct producer *producer, int partition, int64_t due) {
    const struct traffic_options *options = &producer->traffic->options;
    struct queue *queue = &producer->queues[partition];
    struct batch_options header = BATCH_OPTIONS_NONE;
    header.producer_id = producer->id;
    header.producer_epoch = 0;
    header.base_sequence = queue->next_sequence;

    struct batch *batch = xcalloc(1, sizeof *batch);
    batch->first_due = due;
    batch_builder_init(&batch->builder, &header, REQUEST_BYTES_MAX);
    if (!options->has_keys) strbuf_reserve(&batch->builder.buf, (size_t)options->batch_bytes);

    if (queue->oldest)
        queue->newest->next = batch;
    else
        queue->oldest = batch;
    queue->newest = batch;
    if (!queue->unsent) queue->unsent = batch;
    list_as_waiting(producer, partition);

    int64_t lingered = due + options->linger_ms * MILLISECOND;
    if (lingered < producer->next_work) producer->next_work = lingered;
}

static int choose_partition(struct producer *producer) {
    const struct traffic_options *options = &producer->traffic->options;
    int bytes = options->record_bytes + RECORD_OVERHEAD;

    producer->sticky_bytes += bytes;
    if (options->has_keys || producer->sticky_bytes > options->batch_bytes - BATCH_HEADER) {
        int partition = (int)random_below(&producer->random, (uint64_t)options->partitions);
        int other = producer->traffic->is_skewed
                        ? (int)random_below(&producer->random, (uint64_t)options->partitions)
                        : 0;
        producer->sticky_partition = partition > other ? partition : other;
        producer->sticky_bytes = bytes;
    }
    return producer->sticky_partition;
}

bool producers_add(struct traffic *t, int64_t due) {
    struct producer *producer = &t->producers[t->produced % t->options.producers];
    size_t value_bytes = (size_t)t->options.record_bytes;
    if (producer->buffered >= BUFFER_BYTES) return false;

    int partition = choose_partition(producer);
    struct queue *queue = &producer->queues[partition];
    if (!queue->oldest || queue->newest->bytes) open_batch(producer, partition, due);

    struct batch *batch = queue->newest;
    int64_t timestamp = batch->builder.count ? batch->builder.base_timestamp : clock_wall_ms();
    put_i64(producer->value + value_bytes - sizeof due, due);
    if (batch_builder_add(&batch->builder, timestamp, NULL, 0, producer->value, value_bytes))
        fail("a record does not fit into a request");
    queue->next_sequence = sequence_add(queue->next_sequence, 1);
    producer->buffered += (int64_t)value_bytes;
    t->produced++;

    if (batch->builder.buf.len + value_bytes + RECORD_OVERHEAD > (size_t)t->options.batch_bytes) {
        close_batch(batch);
        producer->next_work = 0;
    }
    return true;
}

/* ---- responses ---- */

static void send_again(struct producer *producer, int partition) {
    struct queue *queue = &producer->queues[partition];
    queue->in_flight = 0;
    queue->has_failed = false;
    queue->unsent = queue->oldest;
    list_as_waiting(producer, partition);
    producer->traffic->retries++;
}

static void acknowledge_oldest(struct producer *producer, struct queue *queue, int64_t now) {
    struct traffic *t = producer->traffic;
    struct batch *batch = queue->oldest;
    ASSERT(batch && batch != queue->unsent);

    record_latencies(&t->acknowledged_latency, batch->bytes, now);
    t->acknowledged += batch->builder.count;
    producer->buffered -= (int64_t)batch->builder.count * t->options.record_bytes;
    queue->oldest = batch->next;
    batch_builder_free(&batch->builder);
    free(batch);
}

static void on_response(struct exchange_connection *connection, const struct asked *asked, const void *answer,
                        int64_t now) {
    struct sender *sender = connection->owner;
    struct producer *producer = sender->producer;
    const struct produce_response *response = answer;
    if (response->responses_n != 1) fail("a Produce response has %d topics", response->responses_n);

    for (int i = 0; i < response->responses->partition_responses_n; i++) {
        const struct produce_response_partition_produce_response *result =
            &response->responses->partition_responses[i];
        struct queue *queue = &producer->queues[result->index];
        int16_t error = result->error_code;
        queue->in_flight--;

        if (error && !queue->has_failed) {
            if (!client_retriable(error))
                fail("Produce to partition %d: %s", result->index, kerr_name(error));
            leaders_note_error(producer->traffic, result->index, sender->broker,
                               result->current_leader.leader_id, result->current_leader.leader_epoch);
            queue->has_failed = true;
        }

        if (!queue->has_failed)
            acknowledge_oldest(producer, queue, now);
        else if (!queue->in_flight)
            send_again(producer, result->index);
    }
    if (producer->waiting.n) producer->next_work = 0;
}

static void on_close(struct exchange_connection *connection) {
    struct sender *sender = connection->owner;
    struct producer *producer = sender->producer;

    leaders_note_closed(producer->traffic, sender->broker);
    for (int i = 0; i < producer->traffic->options.partitions; i++)
        if (producer->queues[i].in_flight && producer->queues[i].broker == sender->broker)
            send_again(producer, i);
    producer->next_work = 0;
}

/* ---- requests ---- */

/* The broker that can take the partition's next batch now, or NO_LEADER. */
static int find_receiver(const struct producer *producer, int partition) {
    const struct queue *queue = &producer->queues[partition];
    int broker = producer->traffic->leaders.broker[partition];

    if (!queue->unsent || queue->has_failed || broker == NO_LEADER) return NO_LEADER;
    if (queue->in_flight && queue->broker != broker) return NO_LEADER;
    return producer->senders[broker].connection.in_flight < IN_FLIGHT_MAX ? broker : NO_LEADER;
}

static void send_request(struct producer *producer, int broker, int64_t now) {
    struct traffic *t = producer->traffic;
    struct sender *sender = &producer->senders[broker];
    if (sender->connection.state == EXCHANGE_CLOSED)
        exchange_connect_to(&t->exchange, &sender->connection, t->leaders.ports[broker], sender, on_response,
                            on_close);
    if (sender->connection.state == EXCHANGE_CLOSED) return;

    struct produce_request_topic_produce_data topic = {.name = kstr_of(t->options.topic),
                                                       .partition_data = producer->request_partitions};
    size_t bytes = 0;
    for (int i = 0; i < producer->waiting.n && bytes < REQUEST_BYTES_MAX; i++) {
        int partition = producer->waiting.at[i];
        if (find_receiver(producer, partition) != broker) continue;

        struct queue *queue = &producer->queues[partition];
        struct batch *batch = queue->unsent;
        close_batch(batch);
        topic.partition_data[topic.partition_data_n++] = (struct produce_request_partition_produce_data){
            .index = partition, .records = {.p = batch->bytes, .len = (int32_t)batch->size}};
        bytes += batch->size;
        queue->unsent = batch->next;
        queue->broker = broker;
        queue->in_flight++;
    }

    struct produce_request request;
    produce_request_init(&request);
    request.acks = -1;
    request.timeout_ms = TIMEOUT_MS;
    request.topic_data = &topic;
    request.topic_data_n = 1;
    exchange_send(&sender->connection, API_PRODUCE, PRODUCE_VERSION, &request, now);
}

/* Returns a broker that has a batch to take, or else NO_LEADER, and then sets next_work. */
static int find_ready_broker(struct producer *producer, int64_t now) {
    int64_t linger = producer->traffic->options.linger_ms * MILLISECOND;
    int ready = NO_LEADER, kept = 0;
    producer->next_work = INT64_MAX;

    vec_each (partition, &producer->waiting) {
        struct queue *queue = &producer->queues[*partition];
        queue->is_listed = queue->unsent != NULL;
        if (!queue->is_listed) continue;
        producer->waiting.at[kept++] = *partition;

        int broker = find_receiver(producer, *partition);
        if (broker == NO_LEADER) continue;
        int64_t ready_at = queue->unsent->bytes ? now : queue->unsent->first_due + linger;
        if (ready_at <= now && ready == NO_LEADER) ready = broker;
        if (ready_at < producer->next_work) producer->next_work = ready_at;
    }
    producer->waiting.n = kept;
    return ready;
}

int64_t producers_work(struct traffic *t, int64_t now) {
    int64_t next = INT64_MAX;
    for (struct producer *producer = t->producers; producer < t->producers + t->options.producers;
         producer++) {
        if (now >= producer->next_work || producer->leaders_version != t->leaders.version) {
            producer->leaders_version = t->leaders.version;
            for (int broker; (broker = find_ready_broker(producer, now)) != NO_LEADER;)
                send_request(producer, broker, now);
        }
        if (producer->next_work < next) next = producer->next_work;
    }
    return next;
}

/* ---- the start ---- */

static int64_t get_producer_id(struct traffic *t) {
    struct init_producer_id_request request;
    struct init_producer_id_response response = {.error_code = KERR_UNKNOWN_SERVER_ERROR};
    struct arena arena;
    init_producer_id_request_init(&request);
    request.transactional_id = KSTR_NULL;
    arena_init(&arena, REQUEST_BYTES_MAX);

    struct client_call call = {.key = API_INIT_PRODUCER_ID,
                               .target = CLIENT_ANY,
                               .request = &request,
                               .response = &response,
                               .arena = &arena};
    for (int tries = 0; response.error_code; tries++) {
        if (tries == START_TRIES) fail("InitProducerId: %s", kerr_name(response.error_code));
        if (tries) clock_sleep_ms(100);
        if (client_do(t->target.client, &call)) fail("InitProducerId: %s", client_why(t->target.client));
    }
    arena_free(&arena);
    return response.producer_id;
}

void producers_start(struct traffic *t) {
    size_t partitions = (size_t)t->options.partitions;
    t->producers = xcalloc((size_t)t->options.producers, sizeof *t->producers);

    for (int i = 0; i < t->options.producers; i++) {
        struct producer *producer = &t->producers[i];
        producer->traffic = t;
        producer->id = t->producer_ids[i] = get_producer_id(t);
        producer->queues = xcalloc(partitions, sizeof *producer->queues);
        producer->request_partitions = xcalloc(partitions, sizeof *producer->request_partitions);
        for (int broker = 0; broker < BROKERS_MAX; broker++)
            producer->senders[broker] = (struct sender){.producer = producer, .broker = broker};

        random_seed(&producer->random, (uint64_t)i);
        producer->value = xmalloc((size_t)t->options.record_bytes);
        random_bytes(&producer->random, producer->value, (size_t)t->options.record_bytes);
        producer->sticky_bytes = t->options.batch_bytes;
    }
}
