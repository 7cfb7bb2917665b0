/* DigestLogs, a request of ottla's own, by which `ottla log scrub` and repairs compare replicas.
 *
 * Without `partitions`, the answer lists this node's replicas of all partitions that have several, with the
 * committed offsets that each has on its disk. With them, it has their digests (storage/cleaner/digest.h) in
 * the same order; startOffset is then also above whatever was deleted while the log was read.
 *
 * A digest can confirm a guess of a record, and takes as much reading as a scrub. So the request needs Alter
 * or ClusterAction on the cluster, and keeps to ottla.scrub.max.bytes.per.second. The work is done by a
 * series of short jobs, and ends when the client goes. */
#include "node/server/handlers/handlers.h"

#include <stdlib.h>

#include "api/digest_logs.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/worker.h"
#include "kafka/config/config.h"
#include "node/cluster/image/image.h"
#include "node/quota/pace.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/server/network/error_map.h"
#include "node/server/network/security/access.h"
#include "node/server/node.h"
#include "node/server/partitions/partitions.h"
#include "node/storage/cleaner/digest.h"
#include "node/storage/repair/damage.h"
#include "node/storage/log.h"

enum { PARTITIONS_MOST = 1024, JOB_MS = 100 };

struct digest_logs {
    struct job job; /* first */
    struct request *request;
    const struct digest_logs_request *in;
    struct digest_logs_response out;
    struct replica **replicas; /* one reference for each of out.replicas; NULL: this node has none */
    int32_t next;
    struct digesting *digesting; /* the digest in progress for replicas[next]; NULL: not begun */
    struct pace pace;
    bool no_memory;
};

/* ---- a worker ---- */

static int16_t describe_replica(struct replica *p, struct digest_logs_response_replica *out) {
    if (replica_recovers(p)) return KERR_REPLICA_NOT_AVAILABLE;

    log_lock(p->log);
    int err = p->deleted ? OE_NOTFOUND : replica_open(p, clock_wall_ms());
    if (!err && log_lacks_files(p->log)) err = OE_NOT_LEADER; /* nobody may be rebuilt on its word */
    if (!err) {
        out->compacted = log_config(p->log)->cleanup_compact;
        out->bytes = log_size(p->log);
        out->start_offset = log_local_start_offset(p->log);
        out->high_watermark = log_high_watermark(p->log);
        out->is_unchecked = log_needs_check(p->log) && p->replicas_n > 1;
    }
    log_unlock(p->log);

    if (err == OE_NOT_LEADER) return KERR_CORRUPT_MESSAGE; /* it is incomplete */
    return err == OE_NOTFOUND ? KERR_REPLICA_NOT_AVAILABLE : kerr_of_storage(err);
}

static int16_t code_of(int err) {
    switch (err) {
    case OE_RANGE:
    case OE_AGAIN: return KERR_OFFSET_OUT_OF_RANGE;
    case OE_CORRUPT: return KERR_CORRUPT_MESSAGE;
    default: return kerr_of_storage(err);
    }
}

static void take_digest(struct digest_logs *x, const struct log_digest *digest,
                        struct digest_logs_response_replica *out) {
    out->digests = request_array(x->request, DIGEST_PARTS, sizeof *out->digests);
    x->no_memory |= !out->digests;
    for (; out->digests && out->digests_n < DIGEST_PARTS; out->digests_n++)
        out->digests[out->digests_n] = (int64_t)digest->parts[out->digests_n];

    if (digest->start > out->start_offset) out->start_offset = digest->start;
    out->has_gaps = digest->has_gaps;
    out->overtaken = digest->overtaken;
}

/* One step for the next replica. True: its answer is complete. */
static bool advance(struct digest_logs *x) {
    struct replica *p = x->replicas[x->next];
    struct digest_logs_response_replica *out = &x->out.replicas[x->next];
    if (!p) return true;

    if (!x->digesting) {
        out->error_code = describe_replica(p, out);
        if (out->error_code || x->in->partitions_n < 0) return true;

        const struct digest_logs_request_partition *asked = &x->in->partitions[x->next];
        if (asked->from_offset < 0 || asked->to_offset <= asked->from_offset) return true;
        x->digesting = digest_begin(p->log, &(struct digest_request){asked->from_offset, asked->to_offset,
                                                                     asked->by_key, DIGEST_MAP_BYTES});
    }

    struct log_digest digest;
    int64_t bytes = 0;
    int more = digest_step(x->digesting, &bytes, &digest);
    pace_take(&x->pace, bytes, clock_mono_ms());
    if (more > 0) return false;

    digest_end(x->digesting);
    x->digesting = NULL;
    out->error_code = code_of(more);
    if (!more) take_digest(x, &digest, out);
    return true;
}

static void go_on(struct request *r);

static void work(struct job *j) {
    struct digest_logs *x = (struct digest_logs *)j;
    int64_t until_ms = clock_mono_ms() + JOB_MS;

    for (int64_t now_ms; x->next < x->out.replicas_n && (now_ms = clock_mono_ms()) < until_ms;) {
        int64_t wait_ms = pace_wait_ms(&x->pace, now_ms);
        if (wait_ms)
            clock_sleep_ms(wait_ms < JOB_MS ? (int)wait_ms : JOB_MS);
        else if (advance(x))
            x->next++;
    }
    request_resume(x->request, go_on);
}

/* ---- the request's loop ---- */

static void go_on(struct request *r) {
    struct digest_logs *x = r->state;
    if (r->conn && !x->no_memory && x->next < x->out.replicas_n) {
        workers_submit(r->node->workers, &x->job);
        return;
    }

    if (x->digesting) digest_end(x->digesting);
    for (int32_t i = 0; i < x->out.replicas_n; i++)
        if (x->replicas[i]) replica_unref(x->replicas[i]);
    request_finish_or_fail(r, x->no_memory ? NULL : &x->out,
                           "the response exceeds the memory limit for one request");
}

static bool make_room(struct digest_logs *x, size_t count) {
    x->replicas = request_array(x->request, count + 1, sizeof *x->replicas);
    x->out.replicas = request_array(x->request, count + 1, sizeof *x->out.replicas);
    x->no_memory = !x->replicas || !x->out.replicas;
    return !x->no_memory;
}

/* p and topic may be NULL. Names point into the request's image. */
static void add_replica(struct digest_logs *x, struct replica *p, const struct topic *topic,
                        const struct uuid *id, int32_t index) {
    x->replicas[x->out.replicas_n] = p ? replica_ref(p) : NULL;

    struct digest_logs_response_replica *out = &x->out.replicas[x->out.replicas_n++];
    digest_logs_response_replica_init(out);
    out->topic = topic ? (struct kstr){topic->name, topic->name_len} : KSTR("");
    out->topic_id = *id;
    out->partition_index = index;
    if (!p) out->error_code = KERR_REPLICA_NOT_AVAILABLE;
}

static void add_asked(struct digest_logs *x, const struct image *image) {
    if (!make_room(x, (size_t)x->in->partitions_n)) return;

    for (int32_t i = 0; i < x->in->partitions_n; i++) {
        const struct digest_logs_request_partition *asked = &x->in->partitions[i];
        enum replica_missing why;
        struct replica *p = replicas_find_by_id(x->request->node->partitions->replicas, &asked->topic_id,
                                                asked->partition_index, &why);
        add_replica(x, p, image_topic_by_id(image, &asked->topic_id), &asked->topic_id,
                    asked->partition_index);
    }
}

static void add_all(struct request *r) { /* a job */
    struct digest_logs *x = r->state;
    const struct image *image = request_image(r);
    size_t count;
    struct replica **all = replicas_all(x->request->node->partitions->replicas, &count);
    bool has_room = make_room(x, count);

    for (size_t i = 0; i < count; i++) {
        const struct topic *topic = image_topic_by_id(image, &all[i]->topic->id);
        const struct partition *partition = topic ? topic_partition(topic, all[i]->index) : NULL;
        if (has_room && partition && partition->replicas_n > 1)
            add_replica(x, all[i], topic, &topic->id, all[i]->index);
        replica_unref(all[i]);
    }
    free(all);
}

void handle_digest_logs(struct request *r, const struct digest_logs_request *in) {
    struct digest_logs *x = r->state = request_alloc(r, sizeof *x);
    *x = (struct digest_logs){.job = {.work = work, .lane = r->node->partitions}, .request = r, .in = in};
    digest_logs_response_init(&x->out);

    struct config *config = node_config(r->node);
    pace_set(&x->pace, config_scrub_max_rate(config));
    config_unref(config);

    bool is_broker = access_allowed_quietly(r, ACL_CLUSTER_ACTION, ACL_CLUSTER, KSTR(ACL_CLUSTER_NAME));
    bool is_allowed = is_broker || access_cluster(r, ACL_ALTER);
    if (is_allowed && in->partitions_n < 0) {
        request_run_job(r, NULL, add_all, go_on);
        return;
    }

    if (!is_allowed)
        x->out.error_code = KERR_CLUSTER_AUTHORIZATION_FAILED;
    else if (in->partitions_n > PARTITIONS_MOST)
        x->out.error_code = KERR_INVALID_REQUEST;
    else
        add_asked(x, request_image(r));
    go_on(r);
}
