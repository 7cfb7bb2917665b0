/* kafka-producer-perf-test: org.apache.kafka.tools.ProducerPerformance, on librdkafka. */
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/io/clock.h"
#include "base/mem.h"
#include "base/random.h"
#include "base/sort.h"
#include "base/uuid.h"
#include "base/vec.h"
#include "cli/input.h"
#include "cli/kafka_tools/dispatch.h"
#include "cli/kafka_tools/perf.h"

enum { SAMPLES = 500000, FLUSH_MS = 1000, PAYLOADS_MAX = 256 << 20, TRANSACTION_MS = 3000 };

/* Statistics of all records, or of those after the warm-up. Times are in milliseconds; the latencies are a
 * sample. */
struct stats {
    bool steady, quiet;
    int64_t start_ms, interval_ms, sampling, iteration;
    int64_t count, bytes, latency_sum;
    int32_t *latencies, samples, latency_max;
    int64_t window_start_ms, window_count, window_bytes, window_latency_sum;
    int32_t window_latency_max;
};

struct line {
    const uint8_t *s; /* points into `payloads` */
    size_t n;
};

struct perf {
    struct tool_run *r;
    int64_t records, warmup, size;
    struct stats all, steady;
    bool has_steady;
    uint8_t *payloads; /* the content of --payload-file */
    VEC(struct line) lines;
    char *payload; /* with --record-size */
    struct random random;
    bool transactional;
    int64_t transaction_ms;
};

/* ---- statistics ---- */

static void stats_start(struct stats *s, int64_t records, int64_t interval_ms, bool steady) {
    *s = (struct stats){.steady = steady, .interval_ms = interval_ms, .start_ms = clock_wall_ms()};
    s->window_start_ms = s->start_ms;
    s->sampling = records / (records < SAMPLES ? records : SAMPLES);
    s->latencies = xcalloc((size_t)(records / s->sampling) + 1, sizeof *s->latencies);
}

static void print_window(const struct stats *s) {
    double elapsed = (double)(clock_wall_ms() - s->window_start_ms), n = (double)s->window_count;
    printf("%lld records sent, %.1f records/sec (%.2f MB/sec), %.1f ms avg latency, %.1f ms max latency.\n",
           (long long)s->window_count, 1000 * n / elapsed, 1000 * (double)s->window_bytes / elapsed / PERF_MB,
           (double)s->window_latency_sum / n, (double)s->window_latency_max);
    fflush(stdout);
}

static void record(struct stats *s, int32_t latency, int64_t bytes, int64_t now) {
    s->count++;
    s->bytes += bytes;
    s->latency_sum += latency;
    if (latency > s->latency_max) s->latency_max = latency;
    s->window_count++;
    s->window_bytes += bytes;
    s->window_latency_sum += latency;
    if (latency > s->window_latency_max) s->window_latency_max = latency;
    if (s->iteration++ % s->sampling == 0) s->latencies[s->samples++] = latency;
    if (now - s->window_start_ms < s->interval_ms) return;
    if (s->steady && s->count == s->window_count) puts("In steady state.");
    if (!s->quiet) print_window(s);
    s->window_start_ms = clock_wall_ms();
    s->window_count = s->window_bytes = s->window_latency_sum = 0;
    s->window_latency_max = 0;
}

static int percentile(const struct stats *s, double p) { return s->latencies[(int)(p * s->samples)]; }

/* Formats a quotient as Java does: NaN where C prints nan. */
static const char *ratio(char text[40], double v, int digits) {
    if (isfinite(v))
        snprintf(text, 40, "%.*f", digits, v);
    else
        snprintf(text, 40, isnan(v) ? "NaN" : "Infinity");
    return text;
}

static void print_total(struct stats *s) {
    double elapsed = (double)(clock_wall_ms() - s->start_ms), n = (double)s->count;
    char average[40], rate[40], mb[40];
    sort_values(s->latencies, s->samples);
    printf("%lld%s records sent, %s records/sec (%s MB/sec), %s ms avg latency, %.2f ms max latency, %d ms "
           "50th, %d ms 95th, %d ms 99th, %d ms 99.9th.\n",
           (long long)s->count, s->steady ? " steady state" : "", ratio(rate, 1000 * n / elapsed, 6),
           ratio(mb, 1000 * (double)s->bytes / elapsed / PERF_MB, 2),
           ratio(average, (double)s->latency_sum / n, 2), (double)s->latency_max, percentile(s, 0.5),
           percentile(s, 0.95), percentile(s, 0.99), percentile(s, 0.999));
}

/* ---- payloads ---- */

/* Splits the file at the delimiters. Unlike in the tool, --payload-delimiter is text, not a pattern. */
static bool read_payloads(struct perf *p) {
    const char *path = tool_get(p->r, "payload-file"), *given = tool_get(p->r, "payload-delimiter");
    const char *delimiter = given && *given && strcmp(given, "\\n") != 0 ? given : "\n";
    size_t n = 0, between = strlen(delimiter);
    if (!path) return true;
    printf("Reading payloads from: %s\n", tool_absolute(p->r, path));
    if (input_read_text(path, PAYLOADS_MAX, &p->payloads, &n) || !n)
        return tool_fail(p->r, "File does not exist or empty file provided.");
    for (const uint8_t *at = p->payloads, *end = at + n, *stop; at < end; at = stop + between) {
        stop = memmem(at, (size_t)(end - at), delimiter, between);
        if (!stop) stop = end;
        vec_push(&p->lines, (struct line){at, (size_t)(stop - at)});
        if (stop == end) break;
    }
    printf("Number of records read: %d\n", p->lines.n);
    return true;
}

/* Payload number i, which is valid until the next call. */
static const void *payload(struct perf *p, int64_t i, size_t *n, char number[24]) {
    if (p->lines.n) {
        const struct line *line = &p->lines.at[random_u64(&p->random) % (uint64_t)p->lines.n];
        *n = line->n;
        return line->s;
    }
    if (p->payload) {
        for (int64_t k = 0; k < p->size; k++) p->payload[k] = (char)('A' + random_u64(&p->random) % 26);
        *n = (size_t)p->size;
        return p->payload;
    }
    *n = (size_t)snprintf(number, 24, "%lld", (long long)i);
    return number;
}

/* ---- sending ---- */

/* The record's opaque value says when it was sent, in ms since the start, and whether the warm-up was
 * over. */
static void on_delivery(rd_kafka_t *rk, const rd_kafka_message_t *m, void *opaque) {
    struct perf *p = opaque;
    int64_t now = clock_wall_ms(), sent = p->all.start_ms + ((int64_t)(intptr_t)m->_private >> 1);
    if (m->err) {
        fprintf(stderr, "%s\n", rdk()->err2str(m->err));
        return;
    }
    record(&p->all, (int32_t)(now - sent), (int64_t)m->len, now);
    if ((intptr_t)m->_private & 1) record(&p->steady, (int32_t)(now - sent), (int64_t)m->len, now);
}

static bool done(struct perf *p, rd_kafka_error_t *error) {
    bool ok = !error || tool_fail(p->r, "%s", rdk()->error_string(error));
    rdk()->error_destroy(error);
    return ok;
}

static bool send_one(struct perf *p, rd_kafka_t *rk, int64_t i, int64_t now) {
    char number[24];
    size_t n;
    const void *bytes = payload(p, i, &n, number);
    if (p->warmup && i == p->warmup) {
        stats_start(&p->steady, p->records - p->warmup, p->all.interval_ms, true);
        p->has_steady = p->all.quiet = true;
    }
    rd_kafka_vu_t v[] = {{.vtype = RD_KAFKA_VTYPE_TOPIC, .u.cstr = tool_get(p->r, "topic")},
                         {.vtype = RD_KAFKA_VTYPE_MSGFLAGS, .u.i = RD_KAFKA_MSG_F_COPY},
                         {.vtype = RD_KAFKA_VTYPE_VALUE, .u.mem = {(void *)bytes, n}},
                         {.vtype = RD_KAFKA_VTYPE_OPAQUE,
                          .u.ptr = (void *)(intptr_t)((now - p->all.start_ms) << 1 | p->has_steady)}};
    return console_send(p->r, rk, v, 4);
}

static bool run_all(struct perf *p, rd_kafka_t *rk) {
    int64_t begun_ms = 0, interval = tool_number(p->r, "reporting-interval", 5000);
    bool in_transaction = false;
    if (p->transactional && !done(p, rdk()->init_transactions(rk, -1))) return false;
    if (p->warmup)
        printf(
            "Warmup first %lld records. Steady state results will print after the complete test summary.\n",
            (long long)p->warmup);
    stats_start(&p->all, p->records, interval, false);
    struct perf_pace pace = {tool_real(p->r, "throughput", -1), p->all.start_ms};
    for (int64_t i = 0; i < p->records; i++) {
        perf_wait(&pace, rk, i);
        int64_t now = clock_wall_ms();
        if (p->transactional && !in_transaction) {
            if (!done(p, rdk()->begin_transaction(rk))) return false;
            in_transaction = true;
            begun_ms = now;
        }
        if (!send_one(p, rk, i, now)) return false;
        if (p->transactional && p->transaction_ms <= now - begun_ms) {
            if (!done(p, rdk()->commit_transaction(rk, -1))) return false;
            in_transaction = false;
        }
    }
    if (in_transaction && !done(p, rdk()->commit_transaction(rk, -1))) return false;
    while (rdk()->flush(rk, FLUSH_MS) == RD_KAFKA_RESP_ERR__TIMED_OUT) continue;
    return true;
}

/* ---- the tool ---- */

static bool configure(struct perf *p, rd_kafka_conf_t *conf) {
    static const char *const properties[] = {"command-property", "producer-props"};
    const char *id = tool_get(p->r, "transactional-id"), *text,
               *bootstrap = tool_get(p->r, "bootstrap-server");
    char was[300];
    size_t n = sizeof was;
    for (int i = 0; i < 2; i++)
        for (int at = 0; (text = tool_next(p->r, properties[i], &at));)
            if (!strchr(text, '=') || !strchr(text, '=')[1])
                return tool_fail(p->r, "Invalid property: %s", text);
    rdk()->conf_set_dr_msg_cb(conf, on_delivery);
    rdk()->conf_set_opaque(conf, p);
    bool ok = console_set(p->r, conf, "client.id", "perf-producer-client") &&
              console_set(p->r, conf, "log_level", "0") && console_set(p->r, conf, "acks", "all") &&
              console_configure(p->r, conf, "producer-props", "producer.config");
    if (ok && bootstrap) ok = console_set(p->r, conf, "bootstrap.servers", bootstrap);
    if (!ok) return false;
    bool given = rdk()->conf_get(conf, "transactional.id", was, &n) == RD_KAFKA_CONF_OK && *was;
    p->transactional = id || given || tool_has(p->r, "transaction-duration-ms");
    p->transaction_ms = tool_number(p->r, "transaction-duration-ms", TRANSACTION_MS);
    if (!p->transactional || (given && !id)) return true;
    if (!id) {
        struct random random;
        char text_of[UUID_TEXT];
        random_seed(&random, clock_entropy());
        struct uuid uuid = uuid_random(&random);
        id = arena_printf(&p->r->admin.arena, "performance-producer-%s", uuid_format(&uuid, text_of));
    }
    return console_set(p->r, conf, "transactional.id", id);
}

static bool check(struct tool_run *r, struct perf *p) {
    static const char old[] = "Option --%s has been deprecated and will be removed in a future version. "
                              "Use --%s instead.\n";
    int payloads = tool_count(r, "record-size payload-file payload-monotonic");
    *p = (struct perf){.r = r,
                       .records = tool_number(r, "num-records", 0),
                       .warmup = tool_number(r, "warmup-records", 0),
                       .size = tool_number(r, "record-size", 0)};
    if (!tool_required(r, "topic num-records throughput")) return false;
    if (payloads != 1)
        return tool_usage(r, "one of --record-size, --payload-file or --payload-monotonic is needed");
    if (p->warmup < 0) p->warmup = 0;
    if (p->records <= 0) return tool_usage(r, "--num-records should be greater than zero.");
    if (p->warmup >= p->records)
        return tool_usage(r,
                          "The value for --warmup-records must be strictly fewer than the number of records "
                          "in the test, --num-records.");
    if (tool_has(r, "record-size") && p->size <= 0)
        return tool_usage(r, "--record-size should be greater than zero.");
    if (!tool_has(r, "bootstrap-server") && !tool_has(r, "command-property") &&
        !tool_has(r, "producer-props") && !tool_has(r, "producer.config") && !tool_has(r, "command-config"))
        return tool_usage(r, "At least one of --bootstrap-server, --command-property, --producer-props, "
                             "--producer.config or --command-config must be specified.");
    if (tool_has(r, "command-property") && tool_has(r, "producer-props"))
        return tool_usage(r, "--command-property and --producer-props cannot be specified together.");
    if (tool_has(r, "command-config") && tool_has(r, "producer.config"))
        return tool_usage(r, "--command-config and --producer.config cannot be specified together.");
    if (tool_number(r, "transaction-duration-ms", 1) <= 0)
        return tool_usage(r, "--transaction-duration-ms should be greater than zero.");
    if (tool_number(r, "reporting-interval", 1) <= 0)
        return tool_usage(r, "--reporting-interval should be greater than zero.");
    random_seed(&p->random, 0);
    if (tool_has(r, "record-size")) p->payload = xmalloc((size_t)p->size);
    if (!read_payloads(p)) return false;
    if (tool_has(r, "producer-props")) printf(old, "producer-props", "command-property");
    if (tool_has(r, "producer.config")) printf(old, "producer.config", "command-config");
    return true;
}

static bool measure(struct perf *p) {
    rd_kafka_conf_t *conf = rdk()->conf_new();
    rd_kafka_t *rk = console_open(p->r, RD_KAFKA_PRODUCER, conf, configure(p, conf));
    if (!rk) return false;
    bool ok = run_all(p, rk);
    rdk()->destroy(rk);
    if (ok) print_total(&p->all);
    if (ok && p->has_steady) print_total(&p->steady);
    return ok;
}

static bool run(struct tool_run *r) {
    struct perf p;
    bool ok = check(r, &p) && measure(&p);
    vec_free(&p.lines);
    free(p.payloads);
    free(p.payload);
    free(p.all.latencies);
    free(p.steady.latencies);
    return ok;
}

static const struct tool_option options[] = {
    {"bootstrap-server", TOOL_TEXT, "host:port,...", "the cluster's address"},
    {"topic", TOOL_TEXT, "topic", "the topic"},
    {"num-records", TOOL_LONG, "number", "how many records"},
    {"record-size", TOOL_INT, "bytes", "bytes of each record"},
    {"payload-file", TOOL_TEXT, "file", "a text file with a record on each line"},
    {"payload-monotonic", TOOL_FLAG, NULL, "the records are 0, 1, 2"},
    {"payload-delimiter", TOOL_TEXT, "text", "what separates the records of the file"},
    {"throughput", TOOL_DOUBLE, "number", "at most this many records per second; -1: unlimited"},
    {"producer-props", TOOL_SOME, "key=value", "the old name of --command-property"},
    {"command-property", TOOL_SOME, "key=value", "properties of the producer"},
    {"producer.config", TOOL_TEXT, "file", "the old name of --command-config"},
    {"command-config", TOOL_TEXT, "file", "properties of the producer"},
    {"print-metrics", TOOL_FLAG, NULL, "accepted; there are none"},
    {"transactional-id", TOOL_TEXT, "id", "in transactions of this id"},
    {"transaction-duration-ms", TOOL_LONG, "ms", "in transactions that last this long"},
    {"warmup-records", TOOL_LONG, "number", "the first records, which the last line leaves out"},
    {"reporting-interval", TOOL_LONG, "ms", "between lines of progress"},
    {0},
};
static const struct tool tool = {"kafka-producer-perf-test",
                                 "This tool is used to verify the producer performance.", options,
                                 .argparse = true};

int kafka_producer_perf_main(int argc, char **argv) { return tool_main(&tool, argc, argv, run); }
