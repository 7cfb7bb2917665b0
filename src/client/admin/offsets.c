#include "client/admin/offsets.h"

#include <stdlib.h>

#include "api/list_offsets.h"
#include "base/err.h"
#include "client/admin/send.h"
#include "kafka/wire/kerr.h"

enum { TIMEOUT_MS = 2000 /* for a leader that may be down, or cut off from its followers */ };

/* What "latest" means. Followers can also report the end of the log. */
enum latest { HIGH_WATERMARK, LAST_STABLE, LOG_END };
enum { CONSUMER = -1, DEBUGGING_CONSUMER = -2 };

static int by_leader(const void *x, const void *y) {
    const struct offset_at *a = *(struct offset_at *const *)x, *b = *(struct offset_at *const *)y;
    if (a->leader != b->leader) return a->leader < b->leader ? -1 : 1;
    int n = kstr_compare(a->topic, b->topic);
    return n ? n : (a->partition > b->partition) - (a->partition < b->partition);
}

/* Makes one request of the queries for one leader, sorted by topic. */
static int fill(struct admin *a, struct list_offsets_request *r, struct offset_at *const *q, int n) {
    r->topics = arena_calloc(&a->arena, (size_t)n, sizeof *r->topics);
    struct list_offsets_request_list_offsets_partition *p = arena_calloc(&a->arena, (size_t)n, sizeof *p);
    if (!r->topics || !p) return OE_LIMIT;
    struct list_offsets_request_list_offsets_topic *t = NULL;
    for (int i = 0; i < n; i++, p++) {
        if (!t || !kstr_equal(t->name, q[i]->topic)) {
            t = &r->topics[r->topics_n++];
            *t = (struct list_offsets_request_list_offsets_topic){.name = q[i]->topic, .partitions = p};
        }
        list_offsets_request_list_offsets_partition_init(p);
        p->partition_index = q[i]->partition;
        p->timestamp = q[i]->timestamp;
        t->partitions_n++;
    }
    return 0;
}

static void keep(const struct list_offsets_response *r, struct offset_at *const *q, int n) {
    for (int i = 0; i < n; i++) q[i]->error = KERR_UNKNOWN_SERVER_ERROR;
    for (int32_t t = 0; t < r->topics_n; t++)
        for (int32_t j = 0; j < r->topics[t].partitions_n; j++) {
            const struct list_offsets_response_list_offsets_partition_response *p =
                &r->topics[t].partitions[j];
            struct offset_at key = {.topic = r->topics[t].name,
                                    .partition = p->partition_index,
                                    .leader = q[0]->leader},
                             *k = &key;
            struct offset_at *const *found = bsearch(&k, q, (size_t)n, sizeof(struct offset_at *), by_leader);
            if (!found) continue;
            (*found)->error = p->error_code;
            (*found)->offset = p->offset;
        }
}

/* 0, or an error of client_do. */
static int ask_leader(struct admin *a, struct offset_at **q, int n, enum latest latest, int timeout_ms) {
    struct list_offsets_request request;
    struct list_offsets_response response;
    list_offsets_request_init(&request);
    request.replica_id = latest == LOG_END ? DEBUGGING_CONSUMER : CONSUMER;
    request.isolation_level = latest == LAST_STABLE;
    request.timeout_ms = timeout_ms - timeout_ms / 4; /* for remote storage; its answer must still arrive */
    int err = fill(a, &request, q, n);
    if (!err) err = admin_send_node(a, q[0]->leader, timeout_ms, API_LIST_OFFSETS, &request, &response);
    if (!err) keep(&response, q, n);
    return err;
}

/* Has the leader answered that remote storage takes longer? */
static bool waits_for_store(struct offset_at *const *q, int n) {
    for (int i = 0; i < n; i++)
        if (q[i]->error == KERR_REQUEST_TIMED_OUT) return true;
    return false;
}

static int ask_within(struct admin *a, struct offset_at *q, int n, enum latest latest, bool all_must_answer,
                      int timeout_ms) {
    struct offset_at **sorted = arena_calloc(&a->arena, (size_t)n + 1, sizeof *sorted);
    int err = 0;
    if (!sorted) return OE_LIMIT;
    for (int i = 0; i < n; i++) {
        sorted[i] = &q[i];
        q[i].offset = -1;
        q[i].error = KERR_LEADER_NOT_AVAILABLE;
    }
    qsort(sorted, (size_t)n, sizeof(struct offset_at *), by_leader);
    for (int i = 0, end; i < n && !err; i = end) {
        for (end = i; end < n && sorted[end]->leader == sorted[i]->leader;) end++;
        if (sorted[i]->leader >= 0) err = ask_leader(a, sorted + i, end - i, latest, timeout_ms);
        if (!err && timeout_ms < a->timeout_ms && waits_for_store(sorted + i, end - i))
            err = ask_leader(a, sorted + i, end - i, latest, a->timeout_ms);
        if (err != OE_LIMIT && !all_must_answer) err = 0;
    }
    return err;
}

static int ask(struct admin *a, struct offset_at *q, int n, enum latest latest, bool all_must_answer) {
    int timeout_ms = all_must_answer || a->timeout_ms < TIMEOUT_MS ? a->timeout_ms : TIMEOUT_MS;
    return ask_within(a, q, n, latest, all_must_answer, timeout_ms);
}

void offsets_try_within(struct admin *a, struct offset_at *q, int n, bool committed, int timeout_ms) {
    int err = ask_within(a, q, n, committed ? LAST_STABLE : HIGH_WATERMARK, false, timeout_ms);
    for (int i = 0; i < n; i++) {
        if (err)
            q[i].error = KERR_UNKNOWN_SERVER_ERROR;
        else if (q[i].error == KERR_LEADER_NOT_AVAILABLE && q[i].leader >= 0)
            q[i].error = KERR_NETWORK_EXCEPTION;
    }
}

int offsets_ask(struct admin *a, struct offset_at *q, int n, bool committed) {
    int err = ask(a, q, n, committed ? LAST_STABLE : HIGH_WATERMARK, true);
    return err == OE_LIMIT ? admin_fail(a, "too many partitions") : admin_done(a, err);
}

int offsets_try(struct admin *a, struct offset_at *q, int n) {
    return ask(a, q, n, HIGH_WATERMARK, false) ? admin_fail(a, "too many partitions") : 0;
}

int offsets_try_stable(struct admin *a, struct offset_at *q, int n) {
    return ask(a, q, n, LAST_STABLE, false) ? admin_fail(a, "too many partitions") : 0;
}

int offsets_try_written(struct admin *a, struct offset_at *q, int n) {
    return ask(a, q, n, LOG_END, false) ? admin_fail(a, "too many partitions") : 0;
}

struct offset_at *offsets_of_topics(struct admin *a, const struct metadata_response *r, int64_t timestamp,
                                    int *n) {
    size_t count = 0;
    for (int32_t t = 0; t < r->topics_n; t++) count += (size_t)r->topics[t].partitions_n;
    struct offset_at *q = arena_calloc(&a->arena, count + 1, sizeof *q);
    *n = 0;
    for (int32_t t = 0; q && t < r->topics_n; t++)
        for (int32_t i = 0; i < r->topics[t].partitions_n; i++) {
            const struct metadata_response_metadata_response_partition *p = &r->topics[t].partitions[i];
            q[(*n)++] = (struct offset_at){.topic = r->topics[t].name,
                                           .partition = p->partition_index,
                                           .leader = p->leader_id,
                                           .timestamp = timestamp};
        }
    return q;
}
