/* InspectReplica, a request of ottla's own: what this broker's log of one partition holds
 * (kafka/wire/log_summary.h). That needs Describe on the cluster.
 *
 * acceptLoss first makes what is left of a log that lacks records the whole log, so that it can be elected
 * . A damaged log is intact a moment later, when its repair has given up what no running replica has.
 * This needs Alter on the cluster, as an unclean election does. It is refused with ELECTION_NOT_NEEDED while
 * another replica leads, from which the log would be rebuilt, and leaderEpoch must be the partition's.
 *
 * controllerRanks says that an unclean election of the partition is sure to take the best replica.
 *
 * The work is done on a worker, because it may wait for the disk. */
#include "node/server/handlers/handlers.h"

#include "api/inspect_replica.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/worker.h"
#include "node/cluster/image/reports.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/server/control/broker_life.h"
#include "node/server/control/control.h"
#include "node/server/network/security/access.h"
#include "node/server/network/security/audited.h"
#include "node/server/partitions/partitions.h"
#include "node/server/partitions/replica_summary.h"
#include "node/server/repair/repairer.h"
#include "node/storage/log.h"
#include "node/storage/repair/loss.h"

struct inspection {
    struct job job; /* first */
    struct request *request;
    const struct inspect_replica_request *in;
    struct inspect_replica_response out;
    struct replica *replica; /* a reference while the job runs */
    struct log_summary summary;
    bool has_accepted;
};

static void finish(struct request *r) {
    struct inspection *s = r->state;
    if (s->has_accepted) {
        struct changes *c = request_changes(r, AUDIT_METADATA);
        changes_add(c, "loss.accept", s->in->topic);
        changes_detail(c, "partition %d: broker %d continues at offset %lld", s->in->partition_index,
                       r->node->id, (long long)s->summary.end_offset);
        changes_end(c, CHANGES_MADE);
    }

    log_summary_to_response(&s->summary, &s->out);
    request_finish(r, &s->out);
}

/* With the log's lock held; the log is open. Returns the error code for the response. */
static int16_t accept_loss(struct inspection *s) {
    struct replica *p = s->replica;
    if (!log_may_lack_records(p->log)) return KERR_NONE; /* it was repaired, or the request is repeated */
    if (p->leader != NO_LEADER && !p->leads) return KERR_ELECTION_NOT_NEEDED;
    if (s->in->leader_epoch != p->leader_epoch)
        return s->in->leader_epoch < p->leader_epoch ? KERR_FENCED_LEADER_EPOCH : KERR_UNKNOWN_LEADER_EPOCH;

    int err = log_accept_loss(p->log, clock_wall_ms());
    if (err) return err == OE_EXISTS ? KERR_DUPLICATE_RESOURCE : KERR_KAFKA_STORAGE_ERROR;
    s->has_accepted = true;
    replica_repaired(p, clock_wall_ms());
    return KERR_NONE;
}

static void inspect(struct job *j) { /* on a worker */
    struct inspection *s = (struct inspection *)j;
    struct replica *p = s->replica;

    log_lock(p->log);
    if (!p->deleted) replica_open(p, clock_wall_ms()); /* the summary shows a failure */
    if (s->in->accept_loss && !p->deleted && log_is_open(p->log)) s->out.error_code = accept_loss(s);
    s->summary = replica_summary(p);
    log_unlock(p->log);

    /* The repairer ends a repair that was waiting, and names the replica's directory again. */
    if (s->has_accepted) repairer_wake(s->request->node->partitions->repairer);
    replica_unref(p);
    request_resume(s->request, finish);
}

static bool is_allowed(struct request *r, const struct inspect_replica_request *in) {
    const struct kstr cluster = KSTR(ACL_CLUSTER_NAME);
    if (in->accept_loss) return access_allowed(r, ACL_ALTER, ACL_CLUSTER, cluster);

    /* Health asks for any user, who has then done nothing that is worth an entry in the log. */
    return access_allowed_quietly(r, ACL_DESCRIBE, ACL_CLUSTER, cluster);
}

/* A broker does not know the voters here, so every controller that was ever registered counts. */
static bool controller_ranks(const struct image *image, const struct inspect_replica_request *in) {
    const struct partition *p =
        image_partition(image, in->topic.s, (size_t)in->topic.len, in->partition_index);
    for (int32_t i = 0; i < image_controllers_n(image); i++)
        if (!controller_node_takes_reports(image_controller_at(image, i))) return false;
    return p && image_controllers_n(image) > 0 && image_replicas_report(image, p);
}

void handle_inspect_replica(struct request *r, const struct inspect_replica_request *in) {
    struct inspection *s = request_alloc(r, sizeof *s);
    *s = (struct inspection){.request = r, .in = in, .summary.state = SUMMARY_UNAVAILABLE};
    inspect_replica_response_init(&s->out);
    r->state = s;
    if (!is_allowed(r, in)) {
        s->out.error_code = KERR_CLUSTER_AUTHORIZATION_FAILED;
        finish(r);
        return;
    }

    /* Its log may be intact, but it is not going to lead. */
    if (broker_life_is_leaving(r->node->control->life)) {
        s->out.error_code = KERR_BROKER_NOT_AVAILABLE;
        finish(r);
        return;
    }

    s->out.controller_ranks = controller_ranks(request_image(r), in);

    enum replica_missing why;
    struct replica *p = replicas_find(r->node->partitions->replicas, in->topic.s, (size_t)in->topic.len,
                                      in->partition_index, &why);
    if (!p && why != NO_LOG_HERE) s->out.error_code = KERR_UNKNOWN_TOPIC_OR_PARTITION;
    bool is_usable = !replica_is_unavailable(p), recovers = is_usable && replica_recovers(p);
    if (recovers) s->summary.state = SUMMARY_RECOVERING;
    if (!is_usable || recovers) {
        finish(r);
        return;
    }

    request_keep_host(r);
    s->replica = replica_ref(p);
    s->job = (struct job){.work = inspect, .lane = log_dir(p->log)};
    workers_submit(r->node->workers, &s->job);
}
