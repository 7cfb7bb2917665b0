/* ottla bench produce|consume|e2e: measures throughput and latency of any Kafka-compatible broker with
 * librdkafka, in one process.
 *
 * produce: sends records as fast as possible, or at --rate. The latency is the time from the call to the
 * broker's acknowledgement. consume: reads a topic from its start to its end. e2e: each record contains the
 * time at which it was sent. The latency is the time until the consumer, which polls in the same loop, has
 * it. Both run on one thread and so use one clock; at moderate rates the loop itself adds less than 10 us.
 *
 * Without TOPIC, a topic is created for the run and deleted afterwards. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "api/create_topics.h"
#include "api/delete_topics.h"
#include "base/io/clock.h"
#include "base/io/clock_correction.h"
#include "base/mem.h"
#include "base/random.h"
#include "cli/admin.h"
#include "cli/output.h"
#include "cli/records/histogram.h"
#include "cli/records/kafka.h"
#include "kafka/wire/kerr.h"
#include "cli/records/limits.h"
#include "cli/names.h"

enum {
    STAMP = 8,
    RANDOM_POOL = 1 << 20,
    POLL_EVERY = 64,
    SHORT_MS = 1,
    IDLE_MS = 5000,
    DRAIN_MS = 10000,
    NS_PER_S = 1000000000
};

struct bench {
    struct cli *c;
    rd_kafka_t *producer, *consumer;
    const char *topic;
    char *own_topic; /* created here, to be deleted */
    int64_t count, size, rate, warmup;
    int partitions, timeout_ms;
    uint8_t *pool;            /* random bytes; each payload is a part of them */
    struct histogram latency; /* microseconds */
    int64_t sent, acked, failed, received, bytes;
    int64_t started_ns, ended_ns;
    rd_kafka_resp_err_t error; /* the first error */
    bool exceeds_own_limit;    /* librdkafka did not take a record of this size */
    struct progress progress;
};

/* ---- the topic ---- */

static int create_topic(struct bench *b, struct admin *a) {
    struct create_topics_request q;
    struct create_topics_response r;
    struct create_topics_request_creatable_topic t;
    create_topics_request_init(&q);
    create_topics_request_creatable_topic_init(&t);
    b->own_topic = xasprintf("ottla-bench-%d-%lld", (int)getpid(), (long long)clock_wall_ms());
    t.name = kstr_of(b->own_topic);
    t.num_partitions = b->partitions;
    t.replication_factor = -1;
    q.topics = &t;
    q.topics_n = 1;
    q.timeout_ms = b->timeout_ms;
    int status = admin_call(a, &(struct client_call){.key = API_CREATE_TOPICS,
                                                     .target = CLIENT_CONTROLLER,
                                                     .request = &q,
                                                     .response = &r,
                                                     .arena = &a->arena});
    if (!status && (r.topics_n != 1 || r.topics[0].error_code))
        status = admin_refused(b->own_topic, r.topics_n ? r.topics[0].error_code : KERR_UNKNOWN_SERVER_ERROR,
                               r.topics_n ? r.topics[0].error_message : KSTR_NULL);
    b->topic = b->own_topic;
    return status;
}

static void delete_topic(struct bench *b, struct admin *a) {
    struct delete_topics_request q;
    struct delete_topics_response r;
    struct delete_topics_request_delete_topic_state t;
    delete_topics_request_init(&q);
    delete_topics_request_delete_topic_state_init(&t);
    struct kstr name = kstr_of(b->own_topic);
    t.name = name;
    q.topics = &t;
    q.topic_names = &name;
    q.topics_n = q.topic_names_n = 1;
    q.timeout_ms = b->timeout_ms;
    admin_call(a, &(struct client_call){.key = API_DELETE_TOPICS,
                                        .target = CLIENT_CONTROLLER,
                                        .request = &q,
                                        .response = &r,
                                        .arena = &a->arena});
}

/* ---- producing ---- */

static void on_delivery(rd_kafka_t *rk, const rd_kafka_message_t *m, void *opaque) {
    struct bench *b = opaque;
    if (m->err) {
        b->failed++;
        if (!b->error) b->error = m->err;
        return;
    }
    b->acked++;
    b->bytes += (int64_t)m->len;
    b->ended_ns = clock_mono_ns();
    if (!b->consumer && b->acked > b->warmup)
        histogram_add(&b->latency, (b->ended_ns - (int64_t)(intptr_t)m->_private) / 1000);
}

static void show(struct bench *b, int64_t done) {
    if (!progress_due(&b->progress)) return;
    double s = (double)(clock_mono_ns() - b->started_ns) / NS_PER_S;
    progress_show(&b->progress, "%lld of %lld records, %.0f a second", (long long)done, (long long)b->count,
                  (double)done / s);
}

static int set_linger(struct bench *b, rd_kafka_conf_t *conf) {
    /* librdkafka takes a number itself, also one with a fraction. */
    const char *text = cli_get(b->c, "linger-ms");
    if (!text || (*text && !text[strspn(text, "0123456789.")]))
        return kafka_option(b->c, conf, "linger-ms", "linger.ms", b->consumer ? "0" : NULL);

    char ms[24];
    snprintf(ms, sizeof ms, "%lld", (long long)cli_number(b->c, "linger-ms", 0, INT32_MAX, 0));
    return b->c->failed ?: kafka_set(conf, "linger.ms", ms);
}

static int start_producer(struct bench *b) {
    rd_kafka_conf_t *conf;
    int status = kafka_conf(b->c, &conf);
    if (status) return status;
    rdk()->conf_set_opaque(conf, b);
    rdk()->conf_set_dr_msg_cb(conf, on_delivery);
    status = kafka_option(b->c, conf, "compression", "compression.codec", NULL);
    if (!status) status = kafka_option(b->c, conf, "acks", "acks", NULL);
    if (!status) status = set_linger(b, conf);
    if (!status) status = kafka_default(b->c, conf, "queue.buffering.max.messages", "500000");
    if (!status) status = kafka_default(b->c, conf, "socket.nagle.disable", "true");
    if (status) {
        rdk()->conf_destroy(conf);
        return status;
    }
    b->producer = kafka_create(RD_KAFKA_PRODUCER, conf);
    return b->producer ? 0 : CLI_FAILED;
}

/* The first call is the cheaper one, but stamps the record by this machine's clock. */
static rd_kafka_resp_err_t enqueue(struct bench *b, rd_kafka_topic_t *t, uint8_t *payload, int64_t now_ns) {
    void *ticket = (void *)(intptr_t)now_ns;
    if (!clock_correction_ms()) {
        int failed = rdk()->produce(t, RD_KAFKA_PARTITION_UA, RD_KAFKA_MSG_F_COPY, payload, (size_t)b->size,
                                    NULL, 0, ticket);
        return failed ? rdk()->last_error() : RD_KAFKA_RESP_ERR_NO_ERROR;
    }

    rd_kafka_vu_t fields[] = {
        {.vtype = RD_KAFKA_VTYPE_RKT, .u.rkt = t},
        {.vtype = RD_KAFKA_VTYPE_MSGFLAGS, .u.i = RD_KAFKA_MSG_F_COPY},
        {.vtype = RD_KAFKA_VTYPE_VALUE, .u.mem = {payload, (size_t)b->size}},
        {.vtype = RD_KAFKA_VTYPE_TIMESTAMP, .u.i64 = clock_wall_ms()},
        {.vtype = RD_KAFKA_VTYPE_OPAQUE, .u.ptr = ticket},
    };
    rd_kafka_error_t *error = rdk()->produceva(b->producer, fields, sizeof fields / sizeof *fields);
    if (!error) return RD_KAFKA_RESP_ERR_NO_ERROR;

    rd_kafka_resp_err_t code = rdk()->error_code(error);
    rdk()->error_destroy(error);
    return code;
}

/* Hands record number n to librdkafka. False: its queue is full. */
static bool send_one(struct bench *b, rd_kafka_topic_t *t, int64_t n) {
    uint8_t stamped[STAMP] = {0};
    uint8_t *payload = b->pool + (uint64_t)n * 64 % RANDOM_POOL;
    int64_t now = clock_mono_ns();
    if (b->consumer) { /* overwrites the pool for a moment */
        memcpy(stamped, payload, STAMP);
        memcpy(payload, &now, STAMP);
    }
    rd_kafka_resp_err_t failed = enqueue(b, t, payload, now);
    if (b->consumer) memcpy(payload, stamped, STAMP);
    if (!failed) {
        b->sent++;
        return true;
    }
    if (failed == RD_KAFKA_RESP_ERR__QUEUE_FULL) return false;
    b->failed++;
    b->sent++;
    if (!b->error) b->error = failed;
    b->exceeds_own_limit |= failed == RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE;
    return true;
}

static bool is_due(const struct bench *b) {
    return !b->rate ||
           clock_mono_ns() - b->started_ns >= (int64_t)((double)b->sent / (double)b->rate * NS_PER_S);
}

/* How many whole milliseconds remain until the next record must be sent. */
static int until_due_ms(const struct bench *b) {
    if (b->sent == b->count) return SHORT_MS;
    int64_t due = b->started_ns + (int64_t)((double)b->sent / (double)b->rate * NS_PER_S);
    int64_t left = (due - clock_mono_ns()) / 1000000;
    return left < 0 ? 0 : left > SHORT_MS ? SHORT_MS : (int)left;
}

static void produce_all(struct bench *b) {
    rd_kafka_topic_t *t = rdk()->topic_new(b->producer, b->topic, NULL);
    b->started_ns = clock_mono_ns();
    while (b->sent < b->count && !kafka_interrupted()) {
        if (!is_due(b))
            rdk()->poll(b->producer, SHORT_MS);
        else if (!send_one(b, t, b->sent))
            rdk()->poll(b->producer, SHORT_MS);
        if (b->sent % POLL_EVERY == 0) rdk()->poll(b->producer, 0);
        show(b, b->acked);
    }
    while (b->acked + b->failed < b->sent && !kafka_interrupted()) {
        rdk()->poll(b->producer, SHORT_MS);
        show(b, b->acked);
    }
    rdk()->topic_destroy(t);
}

/* ---- consuming ---- */

static int start_consumer(struct bench *b, int64_t from) {
    rd_kafka_conf_t *conf;
    int status = kafka_conf(b->c, &conf);
    if (status) return status;
    status = kafka_set(conf, "group.id", "ottla-bench");
    if (!status) status = kafka_set(conf, "enable.auto.commit", "false");
    if (!status) status = kafka_set(conf, "enable.partition.eof", "true");
    if (!status) status = kafka_set(conf, "auto.offset.reset", "earliest");
    if (!status) status = kafka_read_ahead(b->c, conf);
    if (!status) status = kafka_default(b->c, conf, "socket.nagle.disable", "true");
    if (!status && from != RD_KAFKA_OFFSET_BEGINNING)
        status = kafka_default(b->c, conf, "fetch.wait.max.ms", "100");
    if (status) {
        rdk()->conf_destroy(conf);
        return status;
    }
    b->consumer = kafka_create(RD_KAFKA_CONSUMER, conf);
    if (!b->consumer) return CLI_FAILED;
    rdk()->poll_set_consumer(b->consumer);
    b->partitions = kafka_partitions(b->c, b->consumer, b->topic, b->timeout_ms, true);
    if (b->partitions < 0) return CLI_FAILED;
    rd_kafka_topic_partition_list_t *list = rdk()->topic_partition_list_new(b->partitions);
    for (int32_t p = 0; p < b->partitions; p++)
        rdk()->topic_partition_list_add(list, b->topic, p)->offset = from;
    rd_kafka_resp_err_t err = rdk()->assign(b->consumer, list);
    rdk()->topic_partition_list_destroy(list);
    return err ? cli_fail("cannot read '%s': %s", b->topic, rdk()->err2str(err)) : 0;
}

/* Handles at most one message. Returns how many partitions have reached their end (0 or 1). */
static int poll_message(struct bench *b, int wait_ms, bool stamped) {
    rd_kafka_message_t *m = rdk()->consumer_poll(b->consumer, wait_ms);
    int ends = 0;
    int64_t sent;
    if (!m) return 0;
    if (m->err == RD_KAFKA_RESP_ERR__PARTITION_EOF) {
        ends = 1;
    } else if (m->err) {
        char damage[KAFKA_WHY];
        if (!b->error && kafka_is_damage(m, damage, sizeof damage)) cli_fail("%s", damage);
        if (!b->error) b->error = m->err;
    } else {
        b->ended_ns = clock_mono_ns();
        if (b->received++ == 0 && !stamped) b->started_ns = b->started_ns ? b->started_ns : b->ended_ns;
        if (!stamped) b->bytes += (int64_t)(m->len + m->key_len);
        if (stamped && m->len >= STAMP && b->received > b->warmup) {
            memcpy(&sent, m->payload, STAMP);
            histogram_add(&b->latency, (b->ended_ns - sent) / 1000);
        }
    }
    rdk()->message_destroy(m);
    return ends;
}

static void consume_all(struct bench *b) {
    int ends = 0;
    int64_t idle = clock_mono_ms() + IDLE_MS;
    b->started_ns = clock_mono_ns();
    while (ends < b->partitions && b->received < b->count && !kafka_interrupted()) {
        int64_t before = b->received;
        ends += poll_message(b, SHORT_MS * 100, false);
        if (b->received != before) idle = clock_mono_ms() + IDLE_MS;
        if (b->error && clock_mono_ms() > idle) break;
        show(b, b->received);
    }
}

/* Sends at the given rate, and polls in between. */
static void both(struct bench *b) {
    rd_kafka_topic_t *t = rdk()->topic_new(b->producer, b->topic, NULL);
    int64_t deadline = INT64_MAX;
    for (int ends = 0; ends < b->partitions && !kafka_interrupted();) ends += poll_message(b, SHORT_MS, true);
    b->started_ns = clock_mono_ns();
    while (b->received + b->failed < b->count && clock_mono_ms() < deadline && !kafka_interrupted()) {
        if (b->sent < b->count && is_due(b)) send_one(b, t, b->sent);
        if (b->sent == b->count && deadline == INT64_MAX) deadline = clock_mono_ms() + DRAIN_MS;
        rdk()->poll(b->producer, 0);
        poll_message(b, until_due_ms(b), true);
        show(b, b->received);
    }
    rdk()->topic_destroy(t);
}

/* ---- results ---- */

static void latency_json(const struct bench *b, struct json *j) {
    static const struct {
        const char *name;
        double part;
    } points[] = {{"p50", .5}, {"p90", .9}, {"p95", .95}, {"p99", .99}, {"p99.9", .999}, {"max", 1}};
    json_open_member(j, "latencyMs", '{');
    json_double(j, "mean", b->latency.count ? (double)b->latency.sum / (double)b->latency.count / 1000 : 0);
    for (size_t i = 0; i < sizeof points / sizeof *points; i++)
        json_double(j, points[i].name, (double)histogram_at(&b->latency, points[i].part) / 1000);
    json_close(j, '}');
}

static int results(struct bench *b, const char *what, int64_t done) {
    double s = b->ended_ns ? (double)(b->ended_ns - b->started_ns) / NS_PER_S : 0;
    double per_second = s > 0 ? (double)done / s : 0, mib = s > 0 ? (double)b->bytes / s / (1 << 20) : 0;
    const struct histogram *h = &b->latency;
    progress_end(&b->progress);
    if (b->c->json) {
        struct json j;
        json_init(&j);
        json_open(&j, '{');
        json_text(&j, "bench", what);
        json_text(&j, "bootstrap", admin_bootstrap(b->c));
        json_int(&j, "records", done);
        json_int(&j, "failed", b->failed);
        json_int(&j, "bytes", b->bytes);
        json_double(&j, "seconds", s);
        json_double(&j, "recordsPerSecond", per_second);
        json_double(&j, "mibPerSecond", mib);
        if (h->count) latency_json(b, &j);
        json_close(&j, '}');
        json_print(&j);
    } else {
        printf("%s: %lld records in %.2f s, %.0f a second, %.1f MiB/s\n", what, (long long)done, s,
               per_second, mib);
        if (h->count)
            printf("latency ms: p50 %.2f  p90 %.2f  p95 %.2f  p99 %.2f  p99.9 %.2f  max %.2f\n",
                   (double)histogram_at(h, .5) / 1000, (double)histogram_at(h, .9) / 1000,
                   (double)histogram_at(h, .95) / 1000, (double)histogram_at(h, .99) / 1000,
                   (double)histogram_at(h, .999) / 1000, (double)h->max / 1000);
    }

    struct limit_text limit = {0};
    if (b->failed)
        return cli_fail("%lld records failed: %s", (long long)b->failed,
                        b->exceeds_own_limit ? limit_of_own_size(&limit, b->c)
                                             : limit_of_delivery(&limit, b->c, b->topic, b->error));
    if (done == 0)
        return cli_fail("no records%s%s", b->error ? ": " : "", b->error ? rdk()->err2str(b->error) : "");
    return CLI_DONE;
}

/* ---- commands ---- */

static int begin(struct bench *b, struct cli *c, struct admin *a, int64_t count) {
    memset(b, 0, sizeof *b);
    b->c = c;
    b->topic = c->args_n ? c->args[0] : NULL;
    b->count = cli_number(c, "count", 1, INT64_MAX, count);
    b->size = cli_size(c, "size", STAMP, RANDOM_POOL, 100);
    b->rate = cli_number(c, "rate", 1, 100000000, 0);
    b->partitions = (int)cli_number(c, "partitions", 1, 100000, 1);
    b->timeout_ms = (int)cli_number(c, "timeout-ms", 1, 3600000, 30000);
    b->warmup = b->count / 20;
    int status = admin_begin(c, a);
    if (status) return status;
    const int32_t *nodes;
    int n;
    status = admin_done(a, client_nodes(a->client, &nodes, &n));
    if (status) return status;
    cli_name_note(a, NAME_TOPIC, b->topic);

    struct random r;
    random_seed(&r, 1);
    b->pool = xmalloc(2 * RANDOM_POOL);
    random_bytes(&r, b->pool, 2 * RANDOM_POOL);
    for (int i = 0; i < 2 * RANDOM_POOL; i += 2)
        b->pool[i] = 'a' + (i >> 1) % 16; /* so that it can be compressed */
    kafka_catch_signals();
    progress_init(&b->progress);
    return b->topic ? 0 : create_topic(b, a);
}

static int end(struct bench *b, struct admin *a, int status) {
    progress_end(&b->progress);
    kafka_close_consumer(b->consumer);
    kafka_destroy_consumer(b->consumer);
    if (b->producer) rdk()->destroy(b->producer);
    if (b->own_topic && !cli_has(b->c, "keep")) delete_topic(b, a);
    if (b->own_topic && cli_has(b->c, "keep")) fprintf(stderr, "kept topic %s\n", b->own_topic);
    admin_end(a);
    free(b->own_topic);
    free(b->pool);
    return status;
}

static int bench_produce(struct cli *c) {
    struct bench b;
    struct admin a;
    int status = begin(&b, c, &a, 1000000);
    if (!status) status = start_producer(&b);
    if (!status && kafka_partitions(c, b.producer, b.topic, b.timeout_ms, true) < 0) status = CLI_FAILED;
    if (!status) {
        produce_all(&b);
        status = results(&b, "produce", b.acked);
    }
    return end(&b, &a, status);
}

static int bench_consume(struct cli *c) {
    struct bench b;
    struct admin a;
    int status = begin(&b, c, &a, c->args_n ? INT64_MAX : 1000000);
    if (!status && b.own_topic) { /* produce records to read */
        status = start_producer(&b);
        if (!status && kafka_partitions(c, b.producer, b.topic, b.timeout_ms, true) < 0) status = CLI_FAILED;
        if (!status) produce_all(&b);
        memset(&b.latency, 0, sizeof b.latency);
        b.bytes = 0;
    }
    if (!status) status = start_consumer(&b, RD_KAFKA_OFFSET_BEGINNING);
    if (!status) {
        consume_all(&b);
        status = results(&b, "consume", b.received);
    }
    return end(&b, &a, status);
}

static int bench_e2e(struct cli *c) {
    struct bench b;
    struct admin a;
    int status = begin(&b, c, &a, 10000);
    if (!b.rate) b.rate = 1000;
    if (!status) status = start_consumer(&b, RD_KAFKA_OFFSET_END);
    if (!status) status = start_producer(&b);
    if (!status && kafka_partitions(c, b.producer, b.topic, b.timeout_ms, true) < 0) status = CLI_FAILED;
    if (!status) {
        both(&b);
        status = results(&b, "e2e", b.received);
    }
    return end(&b, &a, status);
}

#define COMMON                                                                                               \
    {'n', "count", "N", "the number of records"},                                                            \
        {'s', "size", "BYTES", "the size of each record's value; accepts k and m (default: 100)"},           \
        {'p', "partitions", "N", "partitions of the topic created for the run (default: 1)"}, {              \
        0, "keep", NULL, "do not delete that topic afterwards"                                               \
    }
#define SENDING                                                                                              \
    {'r', "rate", "N", "records per second (default: unlimited for produce, 1000 for e2e)"},                 \
        {'a', "acks", "ACKS", "which acknowledgements to wait for (default: all)", "0 1 all"},               \
        {'z', "compression", "CODEC", "the compression codec (default: none)", KAFKA_COMPRESSIONS}, {        \
        'l', "linger-ms", "MS", "how long to collect a batch (default: 5 for produce, 0 for e2e)"            \
    }

static const struct cli_option sending_options[] = {COMMON, SENDING, {0}};
static const struct cli_option reading_options[] = {COMMON, {0}};
static const struct cli_example produce_examples[] = {
    {"ottla bench produce", "a million records of 100 bytes into a temporary topic"},
    {"ottla bench produce -n 5000000 -s 1k -z lz4 -p 8 -a 1", "larger, compressed, eight partitions"},
    {"ottla bench produce orders -r 20000 --json", "into your topic at a steady rate"},
    {0},
};
static const struct cli_example consume_examples[] = {
    {"ottla bench consume", "fill a topic, then read it"},
    {"ottla bench consume orders", "read your topic from start to end"},
    {0},
};
static const struct cli_example e2e_examples[] = {
    {"ottla bench e2e", "10,000 records at 1,000 a second: send to receive"},
    {"ottla bench e2e -r 5000 -n 100000 -a 1 --json", "faster, as JSON"},
    {0},
};
static const struct cli_command commands[] = {
    {"produce", "[TOPIC]", "measure how fast records are written", bench_produce, NULL, sending_options,
     produce_examples, .flags = CLI_CLIENT | CLI_JSON | CLI_LIBRDKAFKA, .hint = HINT_TOPIC, .most = 1},
    {"consume", "[TOPIC]", "measure how fast records are read", bench_consume, NULL, reading_options,
     consume_examples, .flags = CLI_CLIENT | CLI_JSON | CLI_LIBRDKAFKA, .hint = HINT_TOPIC, .most = 1},
    {"e2e", "[TOPIC]", "measure the latency from producer to consumer", bench_e2e, NULL, sending_options,
     e2e_examples, .flags = CLI_CLIENT | CLI_JSON | CLI_LIBRDKAFKA, .hint = HINT_TOPIC, .most = 1},
    {0},
};
const struct cli_command cli_bench_command = {
    "bench", .summary = "measure the throughput and latency of a Kafka-compatible broker",
    .commands = commands};
