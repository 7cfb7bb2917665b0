/* kafka-replica-verification: org.apache.kafka.tools.ReplicaVerificationTool. It repeatedly reads every
 * replica of the topics from the offset up to which all were equal, as a consumer that may read from
 * followers. It compares the batches up to the high watermark. It ends after a signal, or with status 1 if
 * offsets differ. */
#include <stdio.h>

#include "api/fetch.h"
#include "base/io/clock.h"
#include "base/java/regex.h"
#include "cli/kafka_tools/dispatch.h"
#include "cli/kafka_tools/perf.h"
#include "cli/kafka_tools/topics.h"
#include "cli/records/kafka.h"
#include "client/admin/offsets.h"
#include "client/fetch/fetch.h"
#include "kafka/record/batch.h"
#include "kafka/wire/kerr.h"

enum { CALL_MS = 60000, DEBUGGING_CONSUMER = -2, NAMES_VERSION = 12, ROUND_MAX = 1 << 30 };

/* What one replica has returned in a round. */
struct replica {
    int32_t broker;
    int64_t watermark;
    const uint8_t *at; /* the current position in the batches */
    int32_t left;
};

struct part {
    struct kstr topic;
    int32_t partition, replicas_n;
    struct replica *replicas;
    int64_t offset; /* all replicas are equal up to here */
};

struct verification {
    struct tool_run *r;
    struct part *parts; /* in the order of Java's hash map */
    int32_t n;
    const int32_t *brokers;
    int brokers_n;
    int64_t max_lag, reported_ms, interval_ms;
    const struct part *behind; /* the partition with the largest lag */
    struct arena round;
};

/* ---- what to compare ---- */

static bool start_offsets(struct verification *v, const struct metadata_response *m) {
    int n;
    struct tool_run *r = v->r;
    struct offset_at *q = offsets_of_topics(&r->admin, m, tool_number(r, "time", -1), &n);
    if (!q) return tool_fail(r, "too many partitions");
    if (!tool_done(r, offsets_ask(&r->admin, q, n, false))) return false;
    for (int32_t i = 0; i < v->n; i++)
        for (int k = 0; k < n; k++)
            if (q[k].partition == v->parts[i].partition && kstr_equal(q[k].topic, v->parts[i].topic))
                v->parts[i].offset = q[k].offset;
    return true;
}

/* The partitions of the matching topics, sorted. */
static bool choose(struct verification *v, struct metadata_response *m) {
    const char *include = tool_get(v->r, "topics-include");
    struct regex *pattern = tool_topic_pattern(v->r, include ? include : ".*");
    int32_t most = 0, kept = 0;
    if (!pattern) return false;
    for (int32_t t = 0; t < m->topics_n; t++)
        if (regex_matches(pattern, m->topics[t].name.s, (size_t)m->topics[t].name.len)) {
            m->topics[kept++] = m->topics[t];
            most += m->topics[t].partitions_n;
        }
    regex_free(pattern);
    m->topics_n = kept;
    if (!most) return tool_fail(v->r, "No topics found.");

    v->parts = tool_array(v->r, most, sizeof *v->parts);
    for (int32_t t = 0; t < m->topics_n; t++)
        for (int32_t i = 0; i < m->topics[t].partitions_n; i++) {
            const struct metadata_response_metadata_response_partition *p = &m->topics[t].partitions[i];
            struct replica *replicas = tool_array(v->r, p->replica_nodes_n, sizeof *replicas);
            for (int32_t k = 0; k < p->replica_nodes_n; k++) replicas[k].broker = p->replica_nodes[k];
            v->parts[v->n++] =
                (struct part){m->topics[t].name, p->partition_index, p->replica_nodes_n, replicas};
        }
    tool_sort_partitions(v->r, v->parts, v->n);
    return start_offsets(v, m);
}

/* ---- one round ---- */

static struct replica *find(struct verification *v, struct kstr topic, int32_t partition, int32_t broker) {
    for (int32_t i = 0; i < v->n; i++)
        for (int32_t k = 0; v->parts[i].partition == partition && kstr_equal(v->parts[i].topic, topic) &&
                            k < v->parts[i].replicas_n;
             k++)
            if (v->parts[i].replicas[k].broker == broker) return &v->parts[i].replicas[k];
    return NULL;
}

static void store_fetched(struct verification *v, const struct fetch_response *a, int32_t broker) {
    for (int32_t t = 0; t < a->responses_n; t++)
        for (int32_t i = 0; i < a->responses[t].partitions_n; i++) {
            const struct fetch_response_partition_data *p = &a->responses[t].partitions[i];
            struct replica *to = find(v, a->responses[t].topic, p->partition_index, broker);
            if (!to) continue;
            to->watermark = p->high_watermark;
            to->at = p->records.p;
            to->left = p->error_code || p->records.len < 0 ? 0 : p->records.len;
        }
}

/* Fetches from one broker. If it does not answer, its replicas have nothing this time. */
static bool fetch(struct verification *v, int32_t broker) {
    struct fetch_request q;
    struct fetch_response a;
    struct tool_run *r = v->r;
    fetch_request_init(&q);
    q.replica_id = DEBUGGING_CONSUMER;
    q.max_wait_ms = (int32_t)tool_number(r, "max-wait-ms", 1000);
    q.min_bytes = 1;
    q.topics = arena_calloc(&v->round, (size_t)v->n, sizeof *q.topics);
    struct fetch_request_fetch_partition *parts = arena_calloc(&v->round, (size_t)v->n, sizeof *parts);
    if (!q.topics || !parts) return tool_fail(r, "too many partitions");
    for (int32_t i = 0; i < v->n; i++) {
        if (!find(v, v->parts[i].topic, v->parts[i].partition, broker)) continue;
        fetch_request_fetch_partition_init(&parts[i]);
        parts[i].partition = v->parts[i].partition;
        parts[i].fetch_offset = v->parts[i].offset;
        parts[i].partition_max_bytes = (int32_t)tool_number(r, "fetch-size", 1 << 20);
        fetch_request_fetch_topic_init(&q.topics[q.topics_n]);
        q.topics[q.topics_n].topic = v->parts[i].topic;
        q.topics[q.topics_n].partitions = &parts[i];
        q.topics[q.topics_n++].partitions_n = 1;
    }
    if (q.topics_n && !client_do(r->admin.client, &(struct client_call){.key = API_FETCH,
                                                                        .at_most = NAMES_VERSION,
                                                                        .target = CLIENT_NODE,
                                                                        .node = broker,
                                                                        .request = &q,
                                                                        .response = &a,
                                                                        .arena = &v->round}))
        store_fetched(v, &a, broker);
    return true;
}

static void say_time(void) {
    char text[100];
    printf("%s: ", perf_date("yyyy-MM-dd HH:mm:ss,SSS", clock_wall_ms(), text));
}

/* Compares the next batch of every replica. *more: all had one below the high watermark. */
static bool compare_batch(struct verification *v, struct part *p, bool *more) {
    const struct replica *first = NULL;
    const uint8_t *batch = NULL;
    for (int32_t i = 0; i < p->replicas_n; i++) {
        struct replica *one = &p->replicas[i];
        int64_t size = one->left >= BATCH_PREFIX ? batch_peek(one->at, (size_t)one->left) : 0;
        if (size < 0 || (size && size <= one->left && batch_check(one->at, (size_t)size)))
            return tool_fail(v->r, ADMIN_DAMAGED " on broker %d", admin_cstr(&v->r->admin, p->topic),
                             p->partition, (long long)p->offset, one->broker);
        if (!size || size > one->left || batch_last_offset(one->at) >= one->watermark) {
            *more = false;
            continue;
        }
        if (!first) {
            first = one;
            batch = one->at;
        } else if (batch_last_offset(batch) != batch_last_offset(one->at)) {
            say_time();
            printf("partition %.*s-%d: replica %d's offset %lld doesn't match replica %d's offset %lld\n",
                   p->topic.len, p->topic.s, p->partition, first->broker, (long long)batch_last_offset(batch),
                   one->broker, (long long)batch_last_offset(one->at));
            v->r->status = 1;
            return false;
        } else if (batch_crc(batch) != batch_crc(one->at)) {
            say_time();
            printf(
                "partition %.*s-%d has unmatched checksum at offset %lld; replica %d's checksum %u; replica "
                "%d's checksum %u\n",
                p->topic.len, p->topic.s, p->partition, (long long)batch_last_offset(batch), first->broker,
                batch_crc(batch), one->broker, batch_crc(one->at));
        }
        one->at += size;
        one->left -= (int32_t)size;
    }
    if (*more && batch) p->offset = batch_last_offset(batch) + 1;
    return true;
}

static bool verify_part(struct verification *v, struct part *p) {
    int64_t watermark = -1;
    for (int32_t i = 0; i < p->replicas_n; i++)
        if (p->replicas[i].watermark > watermark) watermark = p->replicas[i].watermark;
    for (bool more = p->replicas_n > 0; more;)
        if (!compare_batch(v, p, &more)) return false;
    if (watermark - p->offset > v->max_lag) {
        v->max_lag = watermark - p->offset;
        v->behind = p;
    }
    return true;
}

static void report(struct verification *v) {
    int64_t now = clock_wall_ms();
    if (now - v->reported_ms <= v->interval_ms) return;
    say_time();
    if (v->behind)
        printf("max lag is %lld for partition %.*s-%d at offset %lld among %d partitions\n",
               (long long)v->max_lag, v->behind->topic.len, v->behind->topic.s, v->behind->partition,
               (long long)v->behind->offset, v->n);
    else
        printf("max lag is %lld for partition null at offset -1 among %d partitions\n", (long long)v->max_lag,
               v->n);
    fflush(stdout);
    v->reported_ms = now;
}

static bool verify(struct verification *v) {
    v->reported_ms = clock_wall_ms();
    say_time();
    puts("verification process is started");
    fflush(stdout);
    while (!kafka_interrupted()) {
        arena_reset(&v->round);
        v->max_lag = -1;
        v->behind = NULL;
        for (int32_t i = 0; i < v->n; i++)
            for (int32_t k = 0; k < v->parts[i].replicas_n; k++) {
                v->parts[i].replicas[k].left = 0;
                v->parts[i].replicas[k].watermark = -1;
            }
        for (int i = 0; i < v->brokers_n; i++)
            if (!fetch(v, v->brokers[i])) return false;
        for (int32_t i = 0; i < v->n; i++)
            if (!verify_part(v, &v->parts[i])) return false;
        report(v);
    }
    return true;
}

static bool run(struct tool_run *r) {
    struct verification v = {.r = r, .interval_ms = tool_number(r, "report-interval-ms", 30000)};
    struct metadata_response m;
    fputs("This tool is deprecated and may be removed in a future major release.\n", stderr);
    if (!tool_required(r, "broker-list") || !tool_connect(r, tool_get(r, "broker-list"), CALL_MS) ||
        !topics_all(r, &m) || !choose(&v, &m))
        return false;
    if (!tool_done(r, admin_try_nodes(&r->admin, &v.brokers, &v.brokers_n))) return false;

    arena_init(&v.round, ROUND_MAX);
    kafka_catch_signals();
    bool ok = verify(&v);
    arena_free(&v.round);
    return ok;
}

static const struct tool_option options[] = {
    {"broker-list", TOOL_TEXT, "host:port,...", "the cluster's address"},
    {"fetch-size", TOOL_INT, "bytes", "bytes of a partition at once"},
    {"max-wait-ms", TOOL_INT, "ms", "how long a broker waits for data"},
    {"topics-include", TOOL_TEXT, "regex", "topics by a regular expression"},
    {"time", TOOL_LONG, "timestamp", "where to start: a timestamp, -1 (latest) or -2 (earliest)"},
    {"report-interval-ms", TOOL_LONG, "ms", "between reports"},
    {0},
};
static const struct tool tool = {"kafka-replica-verification",
                                 "Validate that all replicas for a set of topics have the same data.",
                                 options};

int kafka_replica_verification_main(int argc, char **argv) { return tool_main(&tool, argc, argv, run); }
