/* MirrorCommits, a request of ottla's own: the driver of a link brings the source's commits to their
 * coordinator (node/server/links/coordinator.c). Only brokers send it. */
#include "node/server/handlers/handlers.h"

#include "node/server/links/links.h"
#include "node/server/network/security/access.h"

void handle_mirror_commits(struct request *r, const struct mirror_commits_request *in) {
    if (access_cluster(r, ACL_CLUSTER_ACTION))
        links_take_commits(r, in);
    else
        request_reject(r, KERR_CLUSTER_AUTHORIZATION_FAILED, NULL);
}
