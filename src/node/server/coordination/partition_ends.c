/* A job reads the partitions that this node leads. Each other leader gets one request, which names each
 * partition once. The answers arrive on the peers' loop and are written into `ends`. Whichever ends last
 * resumes the request. */
#include "node/server/coordination/partition_ends.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "api/list_offsets.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "kafka/config/config.h"
#include "kafka/wire/kerr.h"
#include "node/cluster/image/image.h"
#include "node/replica/read_lock.h"
#include "node/replica/replica.h"
#include "node/server/coordination/coordinators.h"
#include "node/server/network/peers.h"
#include "node/server/network/error_map.h"
#include "node/server/network/net.h"
#include "node/server/node.h"
#include "node/server/disk_jobs.h"
#include "node/server/partitions/lookup.h"
#include "node/storage/log.h"

enum { LATEST = -1, CONSUMER = -1 };

struct finding {
    struct disk_job job; /* first */
    struct partition_end *ends;
    int32_t n;
    struct request *request;
    void (*finish)(struct request *r);
    _Atomic int32_t left;
};

/* What is asked of one leader: ends[0 … n). */
struct question {
    struct peer_call call;
    struct list_offsets_request in;
    struct finding *all;
    struct partition_end **ends;
    int32_t n;
};

static void settle(struct finding *f) {
    if (atomic_fetch_sub(&f->left, 1) == 1) request_resume(f->request, f->finish);
}

/* ---- of this node ---- */

static void hold_replica(struct request *r, struct partition_end *e) {
    struct replica *p = lookup_by_id(r->node, &e->id, e->partition, &e->error);
    if (p) e->replica = replica_ref(p);
    if (e->error == KERR_UNKNOWN_TOPIC_ID) e->error = KERR_LEADER_NOT_AVAILABLE;
}

static void read_ends_here(struct disk_job *job) {
    const struct finding *f = (struct finding *)job;
    for (struct partition_end *e = f->ends; e < f->ends + f->n; e++) {
        struct replica *p = e->replica;
        if (!p) continue;

        replica_lock_to_read(p);
        bool leads = replica_leads(p);
        int err = leads ? replica_open_for_end(p, clock_wall_ms()) : 0;
        e->error = leads ? kerr_of_storage(err) : KERR_LEADER_NOT_AVAILABLE;
        if (!e->error) e->offset = log_high_watermark(p->log);
        log_unlock(p->log);
        replica_unref(p);
    }
}

static void on_read_here(struct disk_job *job) { settle((struct finding *)job); }

/* ---- of other leaders ---- */

static int by_place(const void *a, const void *b) {
    const struct partition_end *x = *(struct partition_end *const *)a, *y = *(struct partition_end *const *)b;
    if (x->leader != y->leader) return x->leader < y->leader ? -1 : 1;
    if (x->topic.len != y->topic.len) return x->topic.len < y->topic.len ? -1 : 1;
    int order = memcmp(x->topic.s, y->topic.s, (size_t)x->topic.len);
    return order ? order : (x->partition > y->partition) - (x->partition < y->partition);
}

static void store_partition_end(const struct question *q, struct kstr topic,
                                const struct list_offsets_response_list_offsets_partition_response *p) {
    struct partition_end key = {.topic = topic, .partition = p->partition_index, .leader = q->call.broker};
    const struct partition_end *wanted = &key;
    struct partition_end **e = bsearch(&wanted, q->ends, (size_t)q->n, sizeof *e, by_place);
    if (!e) return;
    while (e > q->ends && !by_place(e - 1, &wanted)) e--;
    for (; e < q->ends + q->n && !by_place(e, &wanted); e++) {
        (*e)->error = p->error_code;
        (*e)->offset = p->offset;
    }
}

static int16_t error_of(int err) {
    switch (err) {
    case 0: return KERR_UNKNOWN_TOPIC_OR_PARTITION; /* what the answer does not name */
    case OE_NOTFOUND: return KERR_LEADER_NOT_AVAILABLE;
    case OE_CLOSED: return KERR_NETWORK_EXCEPTION;
    case OE_TIMEOUT: return KERR_REQUEST_TIMED_OUT;
    default: return KERR_UNKNOWN_SERVER_ERROR;
    }
}

static void on_answer(struct peer_call *c, int err, const void *response) { /* peers' loop */
    struct question *q = (struct question *)c;
    const struct list_offsets_response *out = response;
    for (int32_t i = 0; i < q->n; i++) q->ends[i]->error = error_of(err);
    for (int32_t t = 0; !err && t < out->topics_n; t++)
        for (int32_t i = 0; i < out->topics[t].partitions_n; i++)
            store_partition_end(q, out->topics[t].name, &out->topics[t].partitions[i]);
    settle(q->all);
}

static bool fill(struct request *r, struct question *q) {
    struct list_offsets_request_list_offsets_partition *p = request_array(r, (size_t)q->n, sizeof *p);
    struct list_offsets_request_list_offsets_topic *t = request_array(r, (size_t)q->n, sizeof *t);
    if (!p || !t) return false;
    list_offsets_request_init(&q->in);
    q->in.replica_id = CONSUMER;
    q->in.topics = t--;
    for (int32_t i = 0; i < q->n; i++) {
        const struct partition_end *e = q->ends[i];
        if (i && !by_place(&q->ends[i - 1], &q->ends[i])) continue;
        if (!i || !kstr_equal(t->name, e->topic)) {
            *++t = (struct list_offsets_request_list_offsets_topic){.name = e->topic, .partitions = p};
            q->in.topics_n++;
        }
        *p++ = (struct list_offsets_request_list_offsets_partition){
            .partition_index = e->partition, .current_leader_epoch = -1, .timestamp = LATEST};
        t->partitions_n++;
    }
    return true;
}

static void send_list_offsets(struct finding *f, struct partition_end **ends, int32_t n) {
    struct request *r = f->request;
    struct question *q = request_alloc(r, sizeof *q);
    *q = (struct question){.all = f, .ends = ends, .n = n};
    if (!fill(r, q)) {
        for (int32_t i = 0; i < n; i++) ends[i]->error = KERR_UNKNOWN_SERVER_ERROR;
        return;
    }
    q->call = (struct peer_call){
        .broker = ends[0]->leader,
        .key = API_LIST_OFFSETS,
        .request = &q->in,
        .deadline_ms = loop_now(r->net->loop) + config_int(r->node->config, CFG_REQUEST_TIMEOUT_MS),
        .done = on_answer,
    };
    atomic_fetch_add(&f->left, 1);
    peers_send(coordinators_peers(r->node->coordinators), &q->call);
}

void partition_ends_find(struct request *r, struct partition_end *ends, int32_t n,
                         void (*finish)(struct request *r)) {
    struct partition_end **others = request_array(r, (size_t)n, sizeof(struct partition_end *));
    struct finding *f = request_alloc(r, sizeof *f);
    int32_t others_n = 0;
    *f = (struct finding){{.work = read_ends_here, .done = on_read_here}, ends, n, r, finish, .left = 1};

    for (int32_t i = 0; i < n; i++) {
        const struct topic *t = image_topic_by_id(request_image(r), &ends[i].id);
        const struct partition *p = t ? topic_partition(t, ends[i].partition) : NULL;
        ends[i].leader = p ? p->leader : NO_LEADER;
        ends[i].replica = NULL;
        ends[i].error = others ? KERR_LEADER_NOT_AVAILABLE : KERR_UNKNOWN_SERVER_ERROR;
        if (ends[i].leader == r->node->id)
            hold_replica(r, &ends[i]);
        else if (ends[i].leader != NO_LEADER && others)
            others[others_n++] = &ends[i];
    }
    if (others_n) qsort(others, (size_t)others_n, sizeof *others, by_place);
    for (int32_t at = 0, end; at < others_n; at = end) {
        for (end = at + 1; end < others_n && others[end]->leader == others[at]->leader;) end++;
        send_list_offsets(f, others + at, end - at);
    }
    disk_job_submit(r->node, r->net->loop, &f->job, r->handler);
}
