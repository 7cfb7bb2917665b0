/* WakeFetch, a request of ottla's own. With the first one on a connection, a follower promises to
 * send another whenever it has something to ask while its fetch waits. In return, its idle fetches may wait
 * for idleWaitMs. A later one has done its work by arriving: it has ended the wait of the fetch before it
 * (server/partitions/follower_fetch). */
#include "node/server/handlers/handlers.h"

#include "api/wake_fetch.h"
#include "kafka/config/config.h"
#include "node/server/network/connection.h"
#include "node/server/network/security/access.h"
#include "node/server/node.h"

/* A follower's lag counts from its last fetch, so an idle wait uses up some of replica.lag.time.max.ms. */
enum { WAITS_PER_LAG = 4 };

void handle_wake_fetch(struct request *r, const struct wake_fetch_request *in) {
    if (!access_cluster(r, ACL_CLUSTER_ACTION)) {
        request_reject(r, KERR_CLUSTER_AUTHORIZATION_FAILED, NULL);
        return;
    }

    int64_t most_ms = config_int(r->node->config, CFG_REPLICA_LAG_TIME_MAX_MS) / WAITS_PER_LAG;
    if (r->conn) {
        r->conn->wakes_fetches = true;
        r->conn->idle_wait_ms = in->idle_wait_ms < most_ms ? in->idle_wait_ms : (int32_t)most_ms;
    }

    struct wake_fetch_response *out = request_alloc(r, sizeof *out);
    wake_fetch_response_init(out);
    request_finish(r, out);
}
