/* kafka-share-consumer-perf-test: org.apache.kafka.tools.ShareConsumerPerformance, with ottla's own client.
 * The consumers of --threads take turns on one thread. */
#include <stdio.h>
#include <stdlib.h>

#include "base/io/clock.h"
#include "base/mem.h"
#include "cli/kafka_tools/dispatch.h"
#include "cli/kafka_tools/perf.h"
#include "cli/kafka_tools/share_tool.h"
#include "cli/records/kafka.h"

enum { POLL_MS = 100 };

struct perf {
    struct tool_run *r;
    struct perf_options o;
    struct share_consumer *consumers;
    struct client **clients;
    struct perf_read *reads; /* one for each consumer */
    int n;
    int64_t start_ms, records, bytes; /* for all consumers together */
};

static void print_progress(const struct perf *p, const struct perf_read *d, int64_t now, int index) {
    char from[100], to[100];
    double ms = (double)(now - d->last_ms);
    printf("%s, %s, %.4f, %.4f, %.4f, %lld, %lld for share consumer %d\n",
           perf_date(p->o.date_format, d->last_ms, from), perf_date(p->o.date_format, now, to),
           (double)d->bytes / PERF_MB, 1000 * (double)(d->bytes - d->last_bytes) / PERF_MB / ms,
           (double)(d->records - d->last_records) / ms * 1000, (long long)d->records,
           (long long)(now - d->last_ms), index);
    fflush(stdout);
}

static void count_record(struct perf *p, const struct record *m, int64_t now, int index) {
    struct perf_read *d = &p->reads[index];
    int64_t bytes = (m->key ? m->key_len : 0) + (m->value ? m->value_len : 0);
    d->records++;
    d->bytes += bytes;
    p->records++;
    p->bytes += bytes;
    if (now - d->last_ms < p->o.interval_ms) return;
    if (p->o.details) print_progress(p, d, now, index + 1);
    d->last_ms = now;
    d->last_records = d->records;
    d->last_bytes = d->bytes;
}

static bool consume(struct perf *p) {
    int64_t now = clock_wall_ms(), last = now;
    while (p->records < p->o.records && now - last <= p->o.timeout_ms && !kafka_interrupted())
        for (int i = 0; i < p->n; i++) {
            struct share_consumer *c = &p->consumers[i];
            if (share_commit(c) || share_poll(c, POLL_MS / p->n + 1) < 0)
                return tool_fail(p->r, "%s", c->why);
            now = clock_wall_ms();
            if (c->records.n) last = now;
            for (int k = 0; k < c->records.n; k++) {
                *c->records.at[k].decision = SHARE_ACCEPT;
                count_record(p, &c->records.at[k].record, now, i);
            }
        }
    return true;
}

/* "start, end, MB, MB.sec, nMsg.sec, nMsg, ms" */
static void print_total(const struct perf *p, int64_t records, int64_t bytes, int64_t end) {
    char from[100], to[100];
    double seconds = (double)(end - p->start_ms) / 1000, mb = (double)bytes / PERF_MB;
    printf("%s, %s, %.4f, %.4f, %.4f, %lld, %lld\n", perf_date(p->o.date_format, p->start_ms, from),
           perf_date(p->o.date_format, end, to), mb, mb / seconds, (double)records / seconds,
           (long long)records, (long long)(end - p->start_ms));
}

static bool measure(struct perf *p) {
    p->start_ms = clock_wall_ms();
    for (int i = 0; i < p->n; i++) p->reads[i].last_ms = p->start_ms;
    if (!consume(p)) return false;
    int64_t end = clock_wall_ms();
    for (int i = 0; tool_has(p->r, "show-consumer-stats") && i < p->n; i++) {
        printf("Share consumer %d having client id perf-share-consumer-client", i + 1);
        if (p->n > 1) printf("-%d", i + 1);
        fputs(" consumption metrics- ", stdout);
        print_total(p, p->reads[i].records, p->reads[i].bytes, end);
    }
    perf_warn(&p->o, p->records);
    for (int i = 0; i < p->n; i++)
        if (share_commit(&p->consumers[i])) return tool_fail(p->r, "%s", p->consumers[i].why);
    print_total(p, p->records, p->bytes, end);
    return true;
}

static bool open_all(struct perf *p, const char *group) {
    int most = p->n;
    p->consumers = xcalloc((size_t)most + 1, sizeof *p->consumers);
    p->clients = xcalloc((size_t)most + 1, sizeof *p->clients);
    p->reads = xcalloc((size_t)most + 1, sizeof *p->reads);
    for (p->n = 0; p->n < most; p->n++) {
        if (!share_tool_open(p->r, &p->consumers[p->n], group)) return false;
        p->consumers[p->n].max_bytes = (int)tool_number(p->r, "fetch-size", 1 << 20);
        p->clients[p->n] = p->r->admin.client; /* each has its own connections */
        p->r->admin.client = NULL;
    }
    return true;
}

static bool run(struct tool_run *r) {
    struct perf p = {.r = r, .n = (int)tool_number(r, "threads", 1)};
    const char *group = tool_get(r, "group");
    if (!tool_required(r, "topic bootstrap-server") || !perf_check(r)) return false;
    bool right = perf_options(r, &p.o);
    if (!tool_has(r, "hide-header"))
        puts("start.time, end.time, data.consumed.in.MB, MB.sec, nMsg.sec, data.consumed.in.nMsg, "
             "fetch.time.ms");
    if (!right) return false;
    kafka_catch_signals();
    bool ok = open_all(&p, group ? group : "perf-share-consumer") && measure(&p);
    for (int i = 0; i < p.n; i++) {
        share_close(&p.consumers[i]);
        client_destroy(p.clients[i]);
    }
    free(p.consumers);
    free(p.clients);
    free(p.reads);
    return ok;
}

static const struct tool_option options[] = {
    PERF_CONSUMER_OPTIONS,
    {"threads", TOOL_INT, "number", "how many consumers"},
    {"show-consumer-stats", TOOL_FLAG, NULL, "a line for each consumer"},
    {0},
};
static const struct tool tool = {"kafka-share-consumer-perf-test",
                                 "This tool is used to verify the share consumer performance.", options};

int kafka_share_consumer_perf_main(int argc, char **argv) { return tool_main(&tool, argc, argv, run); }
