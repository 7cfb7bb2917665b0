/* MeasureLags, a request of ottla's own: a group coordinator asks the leader of partitions how far readers at
 * some offsets are behind (node/server/coordination/lags.h). The lags are in the order of the positions. A
 * timestamp is that of the next batch to read. It runs on a worker, because that batch may be on the disk. */
#include "node/server/handlers/handlers.h"

#include "api/measure_lags.h"
#include "base/io/worker.h"
#include "node/cluster/image/image.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/server/coordination/lags.h"
#include "node/server/network/security/access.h"
#include "node/server/partitions/partitions.h"

struct measuring {
    struct job job;
    struct request *request;
    const struct image *image;
    const struct measure_lags_request *in;
    struct measure_lags_response out;
};

static void finish(struct request *r) { request_finish(r, &((struct measuring *)r->state)->out); }

static void work(struct job *j) { /* a worker */
    struct measuring *m = (struct measuring *)j;
    struct replicas *all = m->request->node->partitions->replicas;
    int lock_timeout_ms = LAG_LOCK_TIMEOUT_MS;
    for (int32_t i = 0; i < m->out.lags_n; i++) {
        const struct measure_lags_request_position *at = &m->in->positions[i];
        const struct topic *t = image_topic_by_id(m->image, &at->topic_id);
        struct replica *p = t ? replicas_get(all, t->name, (size_t)t->name_len, at->partition_index) : NULL;
        measure_lags_response_lag_init(&m->out.lags[i]);
        if (!p) continue;
        lag_in_replica(p, at->offset, NULL, &lock_timeout_ms, &m->out.lags[i]);
        replica_unref(p);
    }
    request_resume(m->request, finish);
}

void handle_measure_lags(struct request *r, const struct measure_lags_request *in) {
    static const char lane = 0;
    struct measuring *m = request_alloc(r, sizeof *m);
    measure_lags_response_init(&m->out);
    if (!access_cluster(r, ACL_CLUSTER_ACTION)) {
        m->out.error_code = KERR_CLUSTER_AUTHORIZATION_FAILED;
        request_finish(r, &m->out);
        return;
    }
    m->out.lags = request_array(r, (size_t)in->positions_n, sizeof *m->out.lags);
    if (!m->out.lags) {
        request_fail(r, "the request exceeds the memory limit");
        return;
    }
    m->out.lags_n = in->positions_n;
    m->request = r;
    m->image = request_image(r);
    m->in = in;
    m->job = (struct job){.work = work, .lane = &lane};
    r->state = m;
    workers_submit(r->node->workers, &m->job);
}
