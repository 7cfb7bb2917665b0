/* DeleteRecords: moves the log start offset; -1 means the high watermark.
 * KafkaApis.handleDeleteRecordsRequest, ReplicaManager.deleteRecords, DelayedDeleteRecords. The next round of
 * retention deletes the segments that are entirely below it.
 *
 * The answer waits until the log starts of all live replicas have passed the offset, which their
 * fetches report, or until its time is over (server/partitions/commit_wait). It also waits while tiering
 * might bring the records back (server/tiering/stamp.c). */
#include "node/server/handlers/handlers.h"

#include "api/delete_records.h"
#include "base/err.h"
#include "node/cluster/image/remote_decisions.h"
#include "node/replica/leader.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/replica/role.h"
#include "node/replica/store_check.h"
#include "node/server/network/error_map.h"
#include "node/server/network/net.h"
#include "node/server/network/security/access.h"
#include "node/server/network/security/audited.h"
#include "node/server/partitions/commit_wait.h"
#include "node/server/partitions/housekeeping.h"
#include "node/server/partitions/lookup.h"
#include "node/server/partitions/partitions.h"
#include "node/storage/log.h"

enum { HIGH_WATERMARK = -1, NO_LOW_WATERMARK = -1 };

/* One wait of a partition: for its followers, or for its store. */
struct deletion_slot {
    struct awaited wait;
    struct delete_records_response_delete_records_partition_result *answer;
};

struct deletion {
    struct request *request;
    const struct image *image;
    struct delete_records_response out;
    struct commit_wait wait;
    struct changes *changes;
    struct kstr topic; /* whose turn it is */
};

static void read_low_watermarks(struct request *r) { /* a job */
    const struct deletion *d = r->state;
    for (const struct awaited *a = d->wait.awaited; a; a = a->next) {
        const struct deletion_slot *s = (const struct deletion_slot *)a;
        log_lock(a->replica->log);
        if (!s->answer->error_code) s->answer->low_watermark = leading_low_watermark(a->replica);
        log_unlock(a->replica->log);
    }
}

static void send_response(struct request *r) {
    struct deletion *d = r->state;
    commit_wait_end(&d->wait);
    request_finish(r, &d->out);
}

static void finish(struct request *r) {
    const struct deletion *d = r->state;
    if (d->wait.awaited)
        request_run_job(r, NULL, read_low_watermarks, send_response);
    else
        send_response(r);
}

static void on_settled(struct awaited *a, int err) { /* any thread */
    const struct deletion_slot *s = (const struct deletion_slot *)a;
    if (err) s->answer->error_code = kerr_of_commit(err);
    if (err && err != OE_TIMEOUT) s->answer->low_watermark = NO_LOW_WATERMARK;
}

/* With the log's lock held. */
static void begin_wait(struct deletion *d, struct replica *p, int64_t offset,
                       void (*await)(struct replica *, struct commit_waiter *),
                       struct delete_records_response_delete_records_partition_result *o) {
    struct deletion_slot *s = request_alloc(d->request, sizeof *s);
    *s = (struct deletion_slot){.wait = {.in_replica.offset = offset, .settled = on_settled}, .answer = o};
    commit_wait_begin(&d->wait, &s->wait, p, await);
}

/* With the log's lock held. */
static int16_t delete_below(struct deletion *d, struct replica *p, int64_t offset,
                            struct delete_records_response_delete_records_partition_result *o) {
    if (!replica_leads(p)) return replica_refusal(p);
    if (replica_is_read_only(p)) return KERR_POLICY_VIOLATION;
    int err = replica_open(p, loop_wall(d->request->net->loop));
    if (err) return kerr_of_storage(err);
    if (!log_config(p->log)->cleanup_delete && log_config(p->log)->cleanup_compact)
        return KERR_POLICY_VIOLATION;
    if (offset == HIGH_WATERMARK) offset = log_high_watermark(p->log);
    if (offset < 0 || offset > log_high_watermark(p->log)) return KERR_OFFSET_OUT_OF_RANGE;

    /* It is noted here, because the records are gone even if the followers do not answer in time. */
    int64_t start = log_start_offset(p->log);
    if (offset > start) {
        err = log_delete_records(p->log, offset);
        if (err) return kerr_of_storage(err);
        changes_add(d->changes, "records.delete", d->topic);
        changes_detail(d->changes, "partition %d: offsets %lld to %lld", o->partition_index, (long long)start,
                       (long long)offset - 1);
    }

    replica_wake(p);
    int64_t tiered_ms = image_decisions(d->image, &p->topic->id).at_ms[DECIDED_ON];
    o->low_watermark = leading_low_watermark(p);
    if (o->low_watermark < offset) begin_wait(d, p, offset, leading_await_low, o);
    if (replica_may_restore_below(p, tiered_ms, offset)) begin_wait(d, p, offset, replica_await_stamp, o);
    return 0;
}

static void answer(struct deletion *d, struct kstr topic, bool may_delete,
                   const struct delete_records_request_delete_records_partition *asked,
                   struct delete_records_response_delete_records_partition_result *o) {
    delete_records_response_delete_records_partition_result_init(o);
    o->partition_index = asked->partition_index;
    o->low_watermark = NO_LOW_WATERMARK;
    if (!may_delete) {
        o->error_code = KERR_TOPIC_AUTHORIZATION_FAILED;
        return;
    }
    struct replica *p = lookup_hold(d->request->node, topic, asked->partition_index, &o->error_code);
    if (!p) return;

    if (p->topic->internal) {
        o->error_code = KERR_INVALID_TOPIC_EXCEPTION;
    } else {
        log_lock(p->log);
        d->topic = topic;
        int16_t error = delete_below(d, p, asked->offset, o);
        if (error) o->error_code = error; /* else it may be that of the waiting */
        log_unlock(p->log);
    }
    replica_unref(p);
}

static void delete_all(struct request *r) { /* a job */
    const struct delete_records_request *in = r->in;
    struct deletion *d = r->state;
    struct delete_records_response *out = &d->out;

    out->topics = request_array(r, (size_t)in->topics_n, sizeof *out->topics);
    for (int32_t t = 0; out->topics && t < in->topics_n; t++) {
        const struct delete_records_request_delete_records_topic *asked = &in->topics[t];
        struct delete_records_response_delete_records_topic_result *o = &out->topics[out->topics_n++];
        delete_records_response_delete_records_topic_result_init(o);
        o->name = asked->name;
        o->partitions = request_array(r, (size_t)asked->partitions_n, sizeof *o->partitions);
        bool may = access_allowed(r, ACL_DELETE, ACL_TOPIC, asked->name);
        for (int32_t i = 0; o->partitions && i < asked->partitions_n; i++)
            answer(d, asked->name, may, &asked->partitions[i], &o->partitions[o->partitions_n++]);
    }
}

static void on_deleted(struct request *r) {
    const struct delete_records_request *in = r->in;
    struct deletion *d = r->state;

    changes_end(d->changes, CHANGES_MADE);
    housekeeping_wake(r->node->partitions->housekeeping);
    commit_wait_limit(&d->wait, in->timeout_ms);
    commit_wait_settle(&d->wait);
}

void handle_delete_records(struct request *r, const struct delete_records_request *in) {
    struct deletion *d = r->state = request_alloc(r, sizeof *d);
    delete_records_response_init(&d->out);
    d->request = r;
    d->image = request_image(r);
    d->changes = request_changes(r, AUDIT_OFFSETS);

    commit_wait_init(&d->wait, r, WAIT_DELETE_RECORDS, finish);
    request_run_job(r, NULL, delete_all, on_deleted);
}
