/* AlterLink, a request of ottla's own: a user's verbs for a link (kafka/link/verbs.h). */
#include "node/server/handlers/handlers.h"

#include "node/server/links/links.h"
#include "node/server/network/security/access.h"
#include "node/server/network/security/audited.h"

void handle_alter_link(struct request *r, const struct alter_link_request *in) {
    request_audit(r, in);

    if (access_cluster(r, ACL_ALTER))
        links_alter(r, in);
    else
        request_reject(r, KERR_CLUSTER_AUTHORIZATION_FAILED, "Changing a link needs ALTER on the cluster.");
}
