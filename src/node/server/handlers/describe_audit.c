/* DescribeAudit, a request of ottla's own: the newest entries of this node's audit log from fromMs to toMs
 * that contain all `words`, in any case. It needs DESCRIBE on the cluster.
 *
 *   entries      up to `limit` from each of the node's files; those of one file come newest first
 *   moreMs       the time of the newest entry that was left out; -1: none was
 *   keptSinceMs  wanted entries before this time may have been deleted; -1: none were
 *
 * controllerId names a node that is only a controller (node/server/control/pure_controllers.h). The work is
 * done on a worker, because it waits for the disk or for that node. */
#include "node/server/handlers/handlers.h"

#include "base/io/worker.h"
#include "kafka/wire/audit.h"
#include "node/server/control/pure_controllers.h"
#include "node/server/network/access.h"
#include "node/server/observe/audit/search.h"

struct describe {
    struct job job;
    struct request *request;
    const struct image *image;
    const struct describe_audit_request *in;
    struct describe_audit_response out;
};

static int16_t find_entries(struct describe *d) {
    struct request *r = d->request;
    if (d->in->controller_id < 0)
        return audit_search(r->node->audit_log, d->in, &r->arena, &d->out) ? KERR_KAFKA_STORAGE_ERROR : 0;

    struct describe_audit_request own = *d->in;
    own.controller_id = -1;
    return pure_controller_ask(r, d->image, &(struct passed_request){d->in->controller_id, &own, &d->out});
}

static void finish(struct request *r) {
    struct describe *d = r->state;
    d->out.controllers = pure_controllers_list(r, d->image, &d->out.controllers_n);
    request_finish_or_fail(r, d->out.controllers ? &d->out : NULL, "the answer is too large for its memory");
}

static void work(struct job *job) { /* a worker */
    struct describe *d = (struct describe *)job;

    int16_t code = find_entries(d);
    if (code) {
        describe_audit_response_init(&d->out);
        d->out.error_code = code;
    }
    request_resume(d->request, finish);
}

static int16_t check_request(struct request *r, const struct describe_audit_request *in) {
    bool is_on_broker = r->handler->listener == API_BROKER;
    bool is_passed_on =
        !is_on_broker && access_allowed_quietly(r, ACL_CLUSTER_ACTION, ACL_CLUSTER, KSTR(ACL_CLUSTER_NAME));
    if (!is_passed_on && !access_cluster(r, ACL_DESCRIBE)) return KERR_CLUSTER_AUTHORIZATION_FAILED;

    if (in->limit < 1 || in->limit > AUDIT_LIMIT_MAX || in->words_n > AUDIT_WORDS_MAX)
        return KERR_INVALID_REQUEST;
    return is_on_broker || in->controller_id < 0 ? KERR_NONE : KERR_INVALID_REQUEST;
}

void handle_describe_audit(struct request *r, const struct describe_audit_request *in) {
    int16_t code = check_request(r, in);
    if (code) {
        request_reject(r, code, NULL);
        return;
    }

    struct describe *d = request_alloc(r, sizeof *d);
    *d = (struct describe){
        .job = {.work = work, .lane = r->node->audit_log}, .request = r, .image = request_image(r), .in = in};
    describe_audit_response_init(&d->out);
    r->state = d;
    workers_submit(r->node->workers, &d->job);
}
