/* kafka-consumer-perf-test: org.apache.kafka.tools.ConsumerPerformance, with librdkafka. The time for
 * joining the group begins at the start, or when the last partition was revoked, and ends with the next
 * assignment. */
#include <stdio.h>

#include "base/io/clock.h"
#include "base/random.h"
#include "cli/kafka_tools/dispatch.h"
#include "cli/kafka_tools/perf.h"
#include "cli/records/kafka.h"

enum { POLL_MS = 100 };

struct perf {
    struct tool_run *r;
    struct perf_options o;
    struct perf_read read;
    int32_t assigned; /* partitions */
    int64_t join_start_ms, join_ms, join_round_ms;
};

static void on_assigned(void *ctx, const rd_kafka_topic_partition_list_t *list) {
    struct perf *p = ctx;
    if (!p->assigned) {
        int64_t took = clock_wall_ms() - p->join_start_ms;
        p->join_ms += took;
        p->join_round_ms += took;
    }
    p->assigned += list->cnt;
}

static void on_revoked(void *ctx, const rd_kafka_topic_partition_list_t *list) {
    struct perf *p = ctx;
    p->assigned -= list->cnt;
    if (p->assigned <= 0) p->join_start_ms = clock_wall_ms();
}

static void print_progress(struct perf *p, int64_t now) {
    char text[100];
    const struct perf_read *d = &p->read;
    double ms = (double)(now - d->last_ms), mb = (double)(d->bytes - d->last_bytes) / PERF_MB,
           records = (double)(d->records - d->last_records);
    int64_t fetch = now - d->last_ms - p->join_round_ms;
    printf("%s, 0, %.4f, %.4f, %lld, %.4f, %lld, %lld, %.4f, %.4f\n", perf_date(p->o.date_format, now, text),
           (double)d->bytes / PERF_MB, 1000 * mb / ms, (long long)d->records, records / ms * 1000,
           (long long)p->join_round_ms, (long long)fetch, fetch > 0 ? 1000 * mb / (double)fetch : 0,
           fetch > 0 ? 1000 * records / (double)fetch : 0);
    fflush(stdout);
}

static void count_record(struct perf *p, const rd_kafka_message_t *m, int64_t now) {
    struct perf_read *d = &p->read;
    d->records++;
    d->bytes += (int64_t)(m->key_len + m->len);
    if (now - d->last_ms < p->o.interval_ms) return;
    if (p->o.details) print_progress(p, now);
    p->join_round_ms = 0;
    d->last_ms = now;
    d->last_records = d->records;
    d->last_bytes = d->bytes;
}

/* false: a batch is damaged; r->why. */
static bool consume(struct perf *p, struct console_topics *t) {
    int64_t now = clock_wall_ms(), last = now;
    p->read.last_ms = now;
    while (p->read.records < p->o.records && now - last <= p->o.timeout_ms && !kafka_interrupted()) {
        rd_kafka_message_t *m = console_poll(t, POLL_MS);
        now = clock_wall_ms();
        if (m && !m->err) {
            last = now;
            count_record(p, m, now);
        }
        bool is_damage = m && kafka_is_damage(m, p->r->why, sizeof p->r->why);
        if (m) rdk()->message_destroy(m);
        if (is_damage) return false;
    }
    perf_warn(&p->o, p->read.records);
    return true;
}

static void print_total(const struct perf *p, int64_t end) {
    char from[100], to[100];
    const struct perf_read *d = &p->read;
    double mb = (double)d->bytes / PERF_MB, n = (double)d->records,
           seconds = (double)(end - d->start_ms) / 1000;
    int64_t fetch = end - d->start_ms - p->join_ms;
    printf("%s, %s, %.4f, %.4f, %lld, %.4f, %lld, %lld, %.4f, %.4f\n",
           perf_date(p->o.date_format, d->start_ms, from), perf_date(p->o.date_format, end, to), mb,
           mb / seconds, (long long)d->records, n / seconds, (long long)p->join_ms, (long long)fetch,
           mb / ((double)fetch / 1000), n / ((double)fetch / 1000));
}

static bool configure(struct tool_run *r, rd_kafka_conf_t *conf) {
    struct random random;
    const char *group = tool_get(r, "group"), *fetch = tool_get(r, "fetch-size"),
               *buffer = tool_get(r, "socket-buffer-size");
    random_seed(&random, clock_entropy());
    if (!group)
        group = arena_printf(&r->admin.arena, "perf-consumer-%u", (unsigned)random_below(&random, 100000));
    return console_set(r, conf, "client.id", "perf-consumer-client") &&
           console_set(r, conf, "log_level", "0") &&
           console_set(r, conf, "isolation.level", "read_uncommitted") &&
           console_set(r, conf, "queued.min.messages", "2000000") &&
           console_configure(r, conf, NULL, "consumer.config") &&
           console_set(r, conf, "bootstrap.servers", tool_get(r, "bootstrap-server")) &&
           console_set(r, conf, "group.id", group) &&
           console_set(r, conf, "socket.receive.buffer.bytes", buffer ? buffer : "2097152") &&
           console_set(r, conf, "max.partition.fetch.bytes", fetch ? fetch : "1048576") &&
           console_set(r, conf, "auto.offset.reset", tool_has(r, "from-latest") ? "latest" : "earliest");
}

static bool check(struct tool_run *r) {
    if (!tool_required(r, "bootstrap-server")) return false;
    if (tool_has(r, "topic") == tool_has(r, "include"))
        return tool_usage(r, "Exactly one of the following arguments is required: [topic], [include]");
    return perf_check(r);
}

static bool run(struct tool_run *r) {
    struct perf p = {.r = r};
    struct console_rebalance callbacks = {on_assigned, on_revoked, &p};
    bool ok = check(r), right = ok && perf_options(r, &p.o);
    if (!ok) return false;
    if (!tool_has(r, "hide-header"))
        printf("%s, data.consumed.in.MB, MB.sec, data.consumed.in.nMsg, nMsg.sec, rebalance.time.ms, "
               "fetch.time.ms, fetch.MB.sec, fetch.nMsg.sec\n",
               p.o.details ? "time, threadId" : "start.time, end.time");
    if (!right) return false;
    rd_kafka_conf_t *conf = rdk()->conf_new();
    console_rebalances(conf, &callbacks);
    rd_kafka_t *rk = console_open(r, RD_KAFKA_CONSUMER, conf, configure(r, conf));
    if (!rk) return false;
    kafka_catch_signals();
    p.read.start_ms = p.join_start_ms = clock_wall_ms();
    struct console_topics topics;
    ok = console_subscribe(r, &topics, rk, tool_get(r, "topic"), tool_get(r, "include"));
    if (ok) ok = consume(&p, &topics);
    console_unsubscribe(&topics);
    if (ok && !p.o.details) print_total(&p, clock_wall_ms());
    fflush(stdout);
    kafka_close_consumer(rk);
    kafka_destroy_consumer(rk);
    return ok;
}

static const struct tool_option options[] = {
    PERF_CONSUMER_OPTIONS,
    {"include", TOOL_TEXT, "regex", "topics by a regular expression"},
    {"from-latest", TOOL_FLAG, NULL, "start with new records"},
    {0},
};
static const struct tool tool = {"kafka-consumer-perf-test",
                                 "This tool is used to verify the consumer performance.", options};

int kafka_consumer_perf_main(int argc, char **argv) { return tool_main(&tool, argc, argv, run); }
