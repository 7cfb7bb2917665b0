/* kafka-e2e-latency: org.apache.kafka.tools.EndToEndLatency, with librdkafka. It sends a record, and waits
 * until it is acknowledged and read before it sends the next one. */
#include <stdio.h>
#include <stdlib.h>

#include "api/create_topics.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "base/random.h"
#include "base/sort.h"
#include "cli/kafka_tools/console.h"
#include "cli/kafka_tools/dispatch.h"
#include "cli/records/kafka.h"
#include "kafka/wire/kerr.h"

enum { CALL_MS = 60000, POLL_MS = 60000, FLUSH_MS = 1000, NS_PER_MS = 1000000, NAMED = 5 };

static const char *const required[NAMED] = {"bootstrap-server", "topic", "num-records", "producer-acks",
                                            "record-size"};

/* The record that is sent each time, and must be read back unchanged. */
struct sample {
    char *key, *value, *header_key, *header_value; /* header_value NULL: null */
    size_t key_len, value_len, header_value_len;
    int headers;
};

struct latency {
    struct tool_run *r;
    rd_kafka_t *producer, *consumer;
    struct random random;
    struct sample sample;
    rd_kafka_resp_err_t failed; /* the result of the last delivery */
};

/* ---- the topic ---- */

static bool create_topic(struct tool_run *r, const char *topic) {
    struct create_topics_request q;
    struct create_topics_response a;
    struct create_topics_request_creatable_topic t;
    create_topics_request_init(&q);
    create_topics_request_creatable_topic_init(&t);
    printf("Topic \"%s\" does not exist. Will create topic with 1 partition(s) and replication factor = 1\n",
           topic);
    t.name = kstr_of(topic);
    t.num_partitions = t.replication_factor = 1;
    q.topics = &t;
    q.topics_n = 1;
    q.timeout_ms = CALL_MS;
    if (tool_ask_controller_once(r, API_CREATE_TOPICS, &q, &a) &&
        (a.topics_n != 1 || tool_check(r, a.topics[0].error_code, a.topics[0].error_message)))
        return true;
    printf("Creation of topic %s failed\n", topic);
    return false;
}

/* Finds the topic's partitions; creates the topic if it does not exist. */
static bool partitions_of(struct tool_run *r, const char *topic, int32_t *n) {
    struct metadata_response m;
    char *names[] = {(char *)topic};
    int64_t deadline = clock_mono_ms() + CALL_MS;
    bool created = false;
    for (;; clock_sleep_ms(50)) {
        if (admin_metadata(&r->admin, names, 1, &m)) return tool_fail(r, "no metadata");
        int16_t code = m.topics_n == 1 ? m.topics[0].error_code : KERR_UNKNOWN_TOPIC_OR_PARTITION;
        *n = code ? 0 : m.topics[0].partitions_n;
        if (*n) return true;
        if (code == KERR_UNKNOWN_TOPIC_OR_PARTITION && !created) {
            if (!create_topic(r, topic)) return false;
            created = true;
        } else if (clock_mono_ms() > deadline ||
                   (code && code != KERR_UNKNOWN_TOPIC_OR_PARTITION && !client_retriable(code)))
            return tool_check(r, code ? code : KERR_REQUEST_TIMED_OUT, KSTR_NULL);
    }
}

/* Assigns all partitions, each from its current end on. */
static bool assign(struct latency *l, const char *topic, int32_t n) {
    rd_kafka_topic_partition_list_t *list = rdk()->topic_partition_list_new(n);
    rd_kafka_resp_err_t err = RD_KAFKA_RESP_ERR_NO_ERROR;
    for (int32_t i = 0; i < n && !err; i++) {
        int64_t low, high;
        err = rdk()->query_watermark_offsets(l->consumer, topic, i, &low, &high, CALL_MS);
        rdk()->topic_partition_list_add(list, topic, i)->offset = high;
    }
    if (!err) err = rdk()->assign(l->consumer, list);
    rdk()->topic_partition_list_destroy(list);
    return !err || tool_fail(l->r, "%s", rdk()->err2str(err));
}

/* ---- one record ---- */

static void fill(struct latency *l, char *to, size_t n) {
    memset(to, (int)('A' + random_below(&l->random, 26)), n);
}

static void on_delivery(rd_kafka_t *rk, const rd_kafka_message_t *m, void *opaque) {
    ((struct latency *)opaque)->failed = m->err;
}

static bool send_one(struct latency *l, const char *topic) {
    struct sample *s = &l->sample;
    rd_kafka_headers_t *headers = s->headers ? rdk()->headers_new((size_t)s->headers) : NULL;
    for (int i = 0; i < s->headers; i++)
        rdk()->header_add(headers, s->header_key, -1, s->header_value, (ssize_t)s->header_value_len);
    rd_kafka_vu_t v[] = {{.vtype = RD_KAFKA_VTYPE_TOPIC, .u.cstr = topic},
                         {.vtype = RD_KAFKA_VTYPE_MSGFLAGS, .u.i = RD_KAFKA_MSG_F_COPY},
                         {.vtype = RD_KAFKA_VTYPE_KEY, .u.mem = {s->key, s->key_len}},
                         {.vtype = RD_KAFKA_VTYPE_VALUE, .u.mem = {s->value, s->value_len}},
                         {.vtype = RD_KAFKA_VTYPE_HEADERS, .u.headers = headers}};
    if (!console_send(l->r, l->producer, v, headers ? 5 : 4)) return false;
    while (rdk()->flush(l->producer, FLUSH_MS) == RD_KAFKA_RESP_ERR__TIMED_OUT) continue;
    return !l->failed || tool_fail(l->r, "%s", rdk()->err2str(l->failed));
}

static bool same(const void *a, size_t a_len, const void *b, size_t b_len) {
    return a_len == b_len && (!a_len || !memcmp(a, b, a_len));
}

static bool validate(struct latency *l, const rd_kafka_message_t *m) {
    struct sample *s = &l->sample;
    rd_kafka_headers_t *headers;
    const char *name;
    const void *value;
    size_t n;
    int count = 0;
    if (!same(m->payload, m->len, s->value, s->value_len))
        return tool_fail(l->r, "The message value read [%.*s] did not match the message value sent [%.*s]",
                         (int)m->len, (char *)m->payload, (int)s->value_len, s->value);
    if (!same(m->key, m->key_len, s->key, s->key_len))
        return tool_fail(l->r, "The message key read [%.*s] did not match the message key sent [%.*s]",
                         (int)m->key_len, (char *)m->key, (int)s->key_len, s->key);
    if (rdk()->message_headers(m, &headers)) headers = NULL;
    for (; headers && !rdk()->header_get_all(headers, (size_t)count, &name, &value, &n); count++)
        if (strcmp(name, s->header_key) != 0 || !same(value, n, s->header_value, s->header_value_len))
            return tool_fail(l->r, "The message header read [%s] did not match the message header sent [%s]",
                             name, s->header_key);
    return count == s->headers || tool_fail(l->r, "Header count mismatch between sent and received messages");
}

static bool one(struct latency *l, const char *topic, int64_t *ns) {
    struct sample *s = &l->sample;
    fill(l, s->key, s->key_len);
    fill(l, s->value, s->value_len);
    fill(l, s->header_key, strlen(s->header_key));
    if (s->header_value) fill(l, s->header_value, s->header_value_len);
    int64_t begin = clock_mono_ns();
    if (!send_one(l, topic)) return false;
    rd_kafka_message_t *m = rdk()->consumer_poll(l->consumer, POLL_MS);
    *ns = clock_mono_ns() - begin;
    if (!m) return tool_fail(l->r, "poll() timed out before finding a result (timeout:[%dms])", POLL_MS);
    bool ok = !kafka_is_damage(m, l->r->why, sizeof l->r->why) &&
              (m->err ? tool_fail(l->r, "%s", rdk()->message_errstr(m)) : validate(l, m));
    rdk()->message_destroy(m);
    return ok;
}

/* ---- the run ---- */

/* Prints "12.5": one to six digits after the point. */
static void print_progress(int64_t i, int64_t ns) {
    char text[40];
    int n = snprintf(text, sizeof text, "%.6f", (double)ns / NS_PER_MS);
    while (text[n - 1] == '0' && text[n - 2] != '.') text[--n] = 0;
    printf("%lld\t%s\n", (long long)i, text);
    fflush(stdout);
}

static bool loop(struct latency *l, const char *topic, int64_t n) {
    int64_t *ms = xcalloc((size_t)n, sizeof *ms), ns;
    double total = 0;
    bool ok = true;
    for (int64_t i = 0; i < n && ok; i++) {
        if (!(ok = one(l, topic, &ns))) break;
        if (i % 1000 == 0) print_progress(i, ns);
        total += (double)ns;
        ms[i] = ns / NS_PER_MS;
    }
    if (ok) {
        sort_values(ms, n);
        printf("Avg latency: %.4f ms\nPercentiles: 50th = %d, 99th = %d, 99.9th = %d\n",
               total / (double)n / NS_PER_MS, (int)ms[(int64_t)((double)n * 0.5)],
               (int)ms[(int64_t)((double)n * 0.99)], (int)ms[(int64_t)((double)n * 0.999)]);
    }
    free(ms);
    return ok;
}

/* Creates the producer or the consumer. Both get the same properties, and each skips those that it does not
 * know. */
static rd_kafka_t *create(struct latency *l, rd_kafka_type_t type) {
    struct tool_run *r = l->r;
    rd_kafka_conf_t *conf = rdk()->conf_new();
    const char *group = arena_printf(&r->admin.arena, "test-group-%lld", (long long)clock_wall_ms());
    bool ok = console_set(r, conf, "log_level", "0") && console_configure(r, conf, NULL, NULL) &&
              console_set(r, conf, "bootstrap.servers", tool_get(r, "bootstrap-server"));
    if (ok && type == RD_KAFKA_PRODUCER) {
        rdk()->conf_set_dr_msg_cb(conf, on_delivery);
        rdk()->conf_set_opaque(conf, l);
        ok = console_set(r, conf, "linger.ms", "0") &&
             console_set(r, conf, "acks", tool_get(r, "producer-acks"));
    } else if (ok)
        ok = console_set(r, conf, "group.id", group) && console_set(r, conf, "enable.auto.commit", "false");
    return console_open(r, type, conf, ok);
}

static void make_sample(struct latency *l) {
    struct tool_run *r = l->r;
    struct sample *s = &l->sample;
    int64_t header = tool_number(r, "record-header-size", 0);
    s->key_len = (size_t)tool_number(r, "record-key-size", 0);
    s->value_len = (size_t)tool_number(r, "record-size", 0);
    s->header_value_len = header < 0 ? 0 : (size_t)header;
    s->headers = (int)tool_number(r, "num-headers", 0);
    s->key = xcalloc(s->key_len + 1, 1);
    s->value = xcalloc(s->value_len + 1, 1);
    s->header_key = xcalloc((size_t)tool_number(r, "record-header-key-size", 0) + 1, 1);
    memset(s->header_key, 'A', (size_t)tool_number(r, "record-header-key-size", 0));
    s->header_value = header < 0 ? NULL : xcalloc((size_t)header + 1, 1);
}

static bool check(struct tool_run *r) {
    const char *acks = tool_get(r, "producer-acks");
    if (!tool_required(r, "bootstrap-server topic num-records producer-acks record-size")) return false;
    if (strcmp(acks, "1") != 0 && strcmp(acks, "all") != 0)
        return tool_usage(r, "Invalid value for --producer-acks. Latency testing requires synchronous "
                             "acknowledgement. Please use '1' or 'all'.");
    if (tool_number(r, "num-records", 1) <= 0)
        return tool_usage(r, "Value for --num-records must be a positive integer.");
    if (tool_number(r, "record-header-size", 0) < -1)
        return tool_usage(r, "Value for --record-header-size must be a non-negative integer or -1 for null "
                             "header value.");
    static const char *const sizes[] = {"record-size", "record-key-size", "record-header-key-size",
                                        "num-headers"};
    for (int i = 0; i < 4; i++)
        if (tool_number(r, sizes[i], 0) < 0)
            return tool_usage(r, "Value for --%s must be a non-negative integer.", sizes[i]);
    return true;
}

static bool run(struct tool_run *r) {
    struct latency l = {.r = r};
    const char *topic = tool_get(r, "topic");
    int32_t n;
    if (!check(r) || !tool_connect(r, tool_get(r, "bootstrap-server"), CALL_MS) ||
        !partitions_of(r, topic, &n))
        return false;
    random_seed(&l.random, 0);
    make_sample(&l);
    l.consumer = create(&l, RD_KAFKA_CONSUMER);
    if (l.consumer) l.producer = create(&l, RD_KAFKA_PRODUCER);
    bool ok = l.producer && assign(&l, topic, n) && loop(&l, topic, tool_number(r, "num-records", 0));
    if (l.producer) rdk()->destroy(l.producer);
    kafka_close_consumer(l.consumer);
    kafka_destroy_consumer(l.consumer);
    free(l.sample.key);
    free(l.sample.value);
    free(l.sample.header_key);
    free(l.sample.header_value);
    return ok;
}

static const struct tool_option options[] = {
    TOOL_CONNECTION,
    {"topic", TOOL_TEXT, "topic", "the topic; created if it does not exist"},
    {"num-records", TOOL_INT, "number", "how many records"},
    {"producer-acks", TOOL_TEXT, "acks", "1 or all"},
    {"record-size", TOOL_INT, "bytes", "bytes of a value"},
    {"record-key-size", TOOL_INT, "bytes", "bytes of a key"},
    {"record-header-key-size", TOOL_INT, "bytes", "bytes of a header's key"},
    {"record-header-size", TOOL_INT, "bytes", "bytes of a header's value; -1: null"},
    {"num-headers", TOOL_INT, "number", "headers of a record"},
    {0},
};
static const struct tool tool = {
    "kafka-e2e-latency",
    "This tool measures end-to-end latency in Kafka by sending messages and timing their reception.",
    options};

/* Do the arguments contain any of the required options? */
static bool is_named(int argc, char **argv) {
    for (int i = 1; i < argc; i++)
        for (int k = 0; k < NAMED; k++)
            if (!strncmp(argv[i], "--", 2) && !strcmp(argv[i] + 2, required[k])) return true;
    return false;
}

int kafka_e2e_latency_main(int argc, char **argv) {
    char names[NAMED + 1][32], *named[2 * (NAMED + 1) + 1] = {argv[0]};
    if (argc == 1 || is_named(argc, argv)) return tool_main(&tool, argc, argv, run);
    if (argc != 6 && argc != 7) {
        fprintf(stderr,
                "Invalid number of arguments. Expected 5 or 6 positional arguments, but got %d. Usage: "
                "bootstrap-server topic num-records producer-acks record-size [optional] command-config\n",
                argc - 1);
        return 1;
    }
    puts("WARNING: Positional argument usage is deprecated and will be removed in Apache Kafka 5.0. Please "
         "use named arguments instead: --bootstrap-server, --topic, --num-records, --producer-acks, "
         "--record-size, --command-config");
    for (int i = 0; i < argc - 1; i++) {
        snprintf(names[i], sizeof names[i], "--%s", i < NAMED ? required[i] : "command-config");
        named[2 * i + 1] = names[i];
        named[2 * i + 2] = argv[i + 1];
    }
    return tool_main(&tool, 2 * (argc - 1) + 1, named, run);
}
