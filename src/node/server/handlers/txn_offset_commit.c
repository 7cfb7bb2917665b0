/* TxnOffsetCommit: offsets of a group that become visible when the transaction commits. First the transaction
 * coordinator verifies, or adds, the partition of __consumer_offsets; then the group coordinator writes.
 * KafkaApis.handleTxnOffsetCommitRequest, CoordinatorRuntime.scheduleTransactionalWriteOperation. */
#include "node/server/handlers/handlers.h"

#include "api/txn_offset_commit.h"
#include "base/container_of.h"
#include "base/err.h"
#include "node/cluster/image/image.h"
#include "node/replica/replica.h"
#include "node/server/coordination/coord_call.h"
#include "node/server/coordination/verification.h"
#include "node/server/network/error_map.h"
#include "node/server/network/net.h"
#include "node/server/network/security/access.h"
#include "node/server/node.h"
#include "node/server/disk_jobs.h"
#include "node/server/partitions/lookup.h"
#include "node/storage/log.h"

enum {
    FIRST_VERSION_WITH_IDS = 6,
    FIRST_VERSION_THAT_ADDS = 5,
    FIRST_VERSION_WITH_ABORTABLE = 4,
    FIRST_VERSION_WITH_LOADING = 2, /* older producers end when a coordinator loads */
    NO_BASE_SEQUENCE = -1,
};

struct commit {
    struct group_txn_offset_commit to_group; /* what exists */
    struct txn_offset_commit_response out;   /* in the order of the request; refused ones have their error */
    const struct txn_offset_commit_request *in;
    struct verification_call call;

    /* The job that gets the guard from the log of the group's offsets. */
    struct disk_job job;
    struct replica *replica; /* a reference */
    int64_t now_ms;
    uint64_t guard;
    int guard_error; /* an oerr */
};

/* Returns the error for all partitions of the topic, or 0 and the topic. */
static int16_t find_topic(struct request *r,
                          const struct txn_offset_commit_request_txn_offset_commit_request_topic *in,
                          const struct topic **topic) {
    const struct image *image = request_image(r);
    bool by_id = r->version >= FIRST_VERSION_WITH_IDS;
    *topic = by_id ? image_topic_by_id(image, &in->topic_id)
                   : image_topic_by_name(image, in->name.s ? in->name.s : "", (size_t)in->name.len);
    if (by_id && !*topic) return KERR_UNKNOWN_TOPIC_ID;

    struct kstr name = *topic ? (struct kstr){(*topic)->name, (*topic)->name_len} : in->name;
    if (!access_allowed(r, ACL_READ, ACL_TOPIC, name)) return KERR_TOPIC_AUTHORIZATION_FAILED;
    return *topic ? KERR_NONE : KERR_UNKNOWN_TOPIC_OR_PARTITION;
}

/* One topic: what exists and may be read goes to the group, the rest gets its error. */
static bool take_topic(struct request *r, struct commit *c,
                       const struct txn_offset_commit_request_txn_offset_commit_request_topic *in) {
    const struct topic *t;
    int16_t error = find_topic(r, in, &t);

    struct offset_commit_request *q = &c->to_group.commit;
    struct offset_commit_request_offset_commit_request_topic *to = &q->topics[q->topics_n];
    struct txn_offset_commit_response_txn_offset_commit_response_topic *o = &c->out.topics[c->out.topics_n++];
    size_t n = (size_t)in->partitions_n;
    o->name = in->name;
    o->topic_id = in->topic_id;
    o->partitions = request_array(r, n + 1, sizeof *o->partitions);
    if (!error) {
        to->name = (struct kstr){t->name, t->name_len};
        to->topic_id = t->id;
    }
    to->partitions = request_array(r, n + 1, sizeof *to->partitions);
    if (!o->partitions || !to->partitions) return false;
    o->partitions_n = in->partitions_n;
    for (int32_t i = 0; i < in->partitions_n; i++) {
        const struct txn_offset_commit_request_txn_offset_commit_request_partition *p = &in->partitions[i];
        o->partitions[i].partition_index = p->partition_index;
        if (error || !topic_partition(t, p->partition_index)) {
            o->partitions[i].error_code = error ?: KERR_UNKNOWN_TOPIC_OR_PARTITION;
            continue;
        }
        to->partitions[to->partitions_n++] = (struct offset_commit_request_offset_commit_request_partition){
            .partition_index = p->partition_index,
            .committed_offset = p->committed_offset,
            .committed_leader_epoch = p->committed_leader_epoch,
            .committed_metadata = p->committed_metadata,
        };
    }
    q->topics_n += to->partitions_n > 0;
    return true;
}

static bool build_group_commit(struct request *r, struct commit *c) {
    const struct txn_offset_commit_request *in = c->in;
    struct offset_commit_request *q = &c->to_group.commit;
    offset_commit_request_init(q);
    q->group_id = in->group_id;
    q->generation_id_or_member_epoch = in->generation_id_or_member_epoch;
    q->member_id = in->member_id;
    q->group_instance_id = in->group_instance_id;
    q->retention_time_ms = -1;
    q->topics = request_array(r, (size_t)in->topics_n + 1, sizeof *q->topics);
    c->to_group.producer_id = in->producer_id;
    c->to_group.producer_epoch = in->producer_epoch;
    c->out.topics = request_array(r, (size_t)in->topics_n + 1, sizeof *c->out.topics);
    bool ok = q->topics && c->out.topics;
    for (int32_t i = 0; ok && i < in->topics_n; i++) ok = take_topic(r, c, &in->topics[i]);
    return ok;
}

/* What was not refused gets `error`, or what the group says: it has the rest in the same order. */
static void answer(struct request *r, struct commit *c, int16_t error,
                   const struct offset_commit_response *from) {
    int32_t topic = 0;
    for (int32_t t = 0; t < c->out.topics_n; t++) {
        struct txn_offset_commit_response_txn_offset_commit_response_topic *o = &c->out.topics[t];
        int32_t at = 0;
        for (int32_t i = 0; i < o->partitions_n; i++) {
            int16_t *code = &o->partitions[i].error_code;
            if (!*code) *code = from ? from->topics[topic].partitions[at++].error_code : error;
            if (*code == KERR_COORDINATOR_LOAD_IN_PROGRESS && r->version < FIRST_VERSION_WITH_LOADING)
                *code = KERR_COORDINATOR_NOT_AVAILABLE;
        }
        topic += at > 0;
    }
    request_finish(r, &c->out);
}

static void finish(struct request *r) {
    struct commit *c = ((struct coord_call *)r->state)->context;
    const struct offset_commit_response *from = coord_call_response(r);
    if (from) answer(r, c, KERR_NONE, from);
}

static void write_offsets(struct request *r, struct commit *c) {
    struct coord_call *call = coord_call_begin(r, COORDINATOR_GROUP, 1);
    if (!call) {
        request_fail(r, "out of memory");
        return;
    }
    call->context = c;
    call->ops[0].api = GROUP_API_TXN_OFFSET_COMMIT;
    call->ops[0].request = &c->to_group;
    call->ops[0].guard = c->guard;
    coord_call_send(call, finish);
}

static int16_t for_client(int16_t error) {
    return group_error_for_client(GROUP_API_TXN_OFFSET_COMMIT, error);
}

static struct kstr offsets_topic(const struct request *r) {
    return coordinators_topic(r->node->coordinators, COORDINATOR_GROUP);
}

static int32_t offsets_partition(const struct request *r, const struct commit *c) {
    return coord_partition_of(coordinators_get(r->node->coordinators, COORDINATOR_GROUP), c->in->group_id);
}

static void on_verified(struct verification_call *v) {
    struct commit *c = v->owner;
    struct request *r = v->request;
    int16_t error = verification_error(v, offsets_topic(r), offsets_partition(r, c));
    verification_free(v);

    if (error)
        answer(r, c, for_client(error), NULL);
    else
        write_offsets(r, c);
}

static enum verification_kind kind_of(int16_t version) {
    if (version >= FIRST_VERSION_THAT_ADDS) return VERIFY_ADD;
    return version >= FIRST_VERSION_WITH_ABORTABLE ? VERIFY_ONLY : VERIFY_OLD;
}

static void get_guard(struct disk_job *job) {
    struct commit *c = container_of(job, struct commit, job);
    struct replica *p = c->replica;

    log_lock(p->log);
    int err = !replica_leads(p) ? OE_NOT_LEADER : replica_open(p, c->now_ms);
    if (!err)
        err = log_verification_begin(p->log, c->in->producer_id, c->in->producer_epoch, NO_BASE_SEQUENCE,
                                     c->call.kind == VERIFY_ADD, c->now_ms, &c->guard);
    log_unlock(p->log);

    replica_unref(p);
    c->guard_error = err;
}

/* Returns an error code, or 0: `done` follows. */
static int16_t submit_guard_job(struct commit *c, void (*done)(struct disk_job *job)) {
    struct request *r = c->call.request;
    int16_t error;
    struct replica *p = lookup_by_name(r->node, offsets_topic(r), offsets_partition(r, c), &error);
    if (!p) return error;

    c->replica = replica_ref(p);
    c->now_ms = loop_wall(r->net->loop);
    c->job = (struct disk_job){.work = get_guard, .done = done};
    disk_job_submit_short(r->node, r->net->loop, &c->job, log_dir(p->log), 0);
    return KERR_NONE;
}

static void on_guard_renewed(struct disk_job *job) {
    verification_repeat(&container_of(job, struct commit, job)->call);
}

/* What goes wrong here, the append says. */
static void renew_guard(struct verification_call *v) {
    if (submit_guard_job(v->owner, on_guard_renewed)) verification_repeat(v);
}

static void on_guard(struct disk_job *job) {
    struct commit *c = container_of(job, struct commit, job);
    struct request *r = c->call.request;
    int err = c->guard_error;

    if (err) {
        answer(r, c, for_client(err == OE_INVALID ? KERR_INVALID_PRODUCER_EPOCH : kerr_of_commit(err)), NULL);
    } else if (!c->guard) {
        write_offsets(r, c);
    } else {
        c->call.owner = c;
        c->call.again = renew_guard;
        verification_add(&c->call, offsets_topic(r), offsets_partition(r, c));
        verification_send(&c->call, on_verified);
    }
}

static void verify(struct request *r, struct commit *c) {
    verification_init(&c->call, r, kind_of(r->version), c->in->transactional_id, c->in->producer_id,
                      c->in->producer_epoch);
    if (c->call.kind != VERIFY_ADD && !verification_enabled(r->node)) {
        write_offsets(r, c);
        return;
    }

    int16_t error = submit_guard_job(c, on_guard);
    if (error) answer(r, c, for_client(error), NULL);
}

void handle_txn_offset_commit(struct request *r, const struct txn_offset_commit_request *in) {
    struct commit *c = request_alloc(r, sizeof *c);
    txn_offset_commit_response_init(&c->out);
    c->in = in;
    if (!build_group_commit(r, c))
        request_fail(r, "out of memory");
    else if (!c->to_group.commit.topics_n)
        request_finish(r, &c->out);
    else if (in->group_id.len <= 0)
        answer(r, c, KERR_INVALID_GROUP_ID, NULL);
    else
        verify(r, c);
}
