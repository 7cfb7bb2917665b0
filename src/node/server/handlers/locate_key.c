/* LocateKey, a request of ottla's own: in which ranges of offsets may a key be? The client fetches those, so
 * quotas, transactions and the high watermark apply as to any consumer, and this node decompresses nothing.
 *
 * For each partition the request has the offsets [fromOffset, toOffset). The answer has the part of them that
 * was searched, which begins at the end that newestFirst names; the client asks again for the rest. Within
 * that part, the key is nowhere but in `ranges`. Those that are not `indexed` are there because the index
 * does not cover them (yet): the first request for a partition is what makes it get one. Below cleanOffset
 * the log has been compacted.
 *
 * It needs Read on the topic (security/rights.c). The search runs on workers, in the lane of each partition's
 * disk. */
#include "node/server/handlers/handlers.h"

#include "api/locate_key.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "node/replica/replica.h"
#include "node/server/network/error_map.h"
#include "node/server/network/network.h"
#include "node/server/node.h"
#include "node/server/partitions/key_indexer.h"
#include "node/server/partitions/lookup.h"
#include "node/server/partitions/partitions.h"
#include "node/storage/keys/key_index.h"
#include "node/storage/log.h"

enum {
    PARTITIONS_MOST = 1024,
    SEGMENTS = 1024, /* the budget for all partitions together; each gets at least one */
};

struct locating {
    struct job job; /* first */
    struct request *request;
    const struct locate_key_request *in;
    struct locate_key_response out;
    struct replica **replicas; /* references; NULL: the partition has its answer */
    int32_t next;
};

static int16_t open_as_leader(struct replica *p) {
    log_lock(p->log);
    int16_t code = replica_check_leader(p, -1);
    if (!code) code = kerr_of_storage(replica_open(p, clock_wall_ms()));
    if (!code && replica_has_unchecked_keys(p)) code = KERR_NOT_LEADER_OR_FOLLOWER;
    log_unlock(p->log);
    return code;
}

static int16_t search(struct locating *x, struct replica *p, const struct locate_key_request_partition *asked,
                      struct locate_key_response_partition *o) {
    struct key_search s = {.key = x->in->key.p,
                           .key_len = (size_t)x->in->key.len,
                           .newest_first = x->in->newest_first,
                           .segments = SEGMENTS / x->in->partitions_n,
                           .from = asked->from_offset,
                           .to = asked->to_offset};
    int16_t code = open_as_leader(p);
    if (code) return code;
    int err = key_index_search(p->log, &s);
    if (!err) key_indexer_want(x->request->node->partitions->key_indexer, p);
    if (!err && !(o->ranges = request_array(x->request, (size_t)s.ranges.n, sizeof *o->ranges)))
        err = OE_AGAIN;
    for (const struct key_range *r = s.ranges.at; !err && o->ranges_n < s.ranges.n; r++)
        o->ranges[o->ranges_n++] = (struct locate_key_response_range){
            .from_offset = r->from, .to_offset = r->to, .bytes = r->bytes, .indexed = r->indexed};
    vec_free(&s.ranges);
    if (err) return err == OE_AGAIN ? KERR_NOT_LEADER_OR_FOLLOWER : kerr_of_storage(err);
    o->from_offset = s.from;
    o->to_offset = s.to;
    o->clean_offset = s.clean_offset;
    return KERR_NONE;
}

static void finish(struct request *r) { request_finish(r, &((struct locating *)r->state)->out); }

/* Searches partitions until one is on another disk; the job then moves to that disk's lane. */
static void work(struct job *j) {
    struct locating *x = (struct locating *)j;
    for (; x->next < x->in->partitions_n; x->next++) {
        struct replica *p = x->replicas[x->next];
        struct locate_key_response_partition *o = &x->out.partitions[x->next];
        if (!p) continue;
        if (log_dir(p->log) != j->lane) {
            j->lane = log_dir(p->log);
            workers_submit(x->request->node->disk_readers, j);
            return;
        }
        o->error_code = search(x, p, &x->in->partitions[x->next], o);
        replica_unref(p);
    }
    request_resume(x->request, finish);
}

/* A search holds the log's lock for a moment, so a request gets one for each partition. */
static bool is_searched(const struct locating *x, int32_t before, const struct replica *p) {
    for (int32_t i = 0; i < before; i++)
        if (x->replicas[i] == p) return true;
    return false;
}

void handle_locate_key(struct request *r, const struct locate_key_request *in) {
    struct locating *x = r->state = request_alloc(r, sizeof *x);
    *x = (struct locating){.job.work = work, .request = r, .in = in};
    locate_key_response_init(&x->out);
    if (in->partitions_n > PARTITIONS_MOST) {
        x->out.error_code = KERR_INVALID_REQUEST;
        finish(r);
        return;
    }
    x->replicas = request_array(r, (size_t)in->partitions_n, sizeof *x->replicas);
    x->out.partitions = request_array(r, (size_t)in->partitions_n, sizeof *x->out.partitions);
    if (!x->replicas || !x->out.partitions) {
        request_fail(r, "the request exceeds the memory limit");
        return;
    }
    for (int32_t i = 0; i < in->partitions_n; i++) {
        const struct locate_key_request_partition *asked = &in->partitions[i];
        struct locate_key_response_partition *o = &x->out.partitions[x->out.partitions_n++];
        locate_key_response_partition_init(o);
        o->partition_index = asked->partition_index;
        struct replica *p = lookup_by_name(r->node, in->topic, asked->partition_index, &o->error_code);
        if (p && (asked->from_offset < 0 || asked->to_offset < asked->from_offset || is_searched(x, i, p)))
            o->error_code = KERR_INVALID_REQUEST;
        else if (p)
            x->replicas[i] = replica_ref(p);
    }
    work(&x->job); /* it has no lane yet, so it searches nothing here */
}
