/* DescribeLinks, a request of ottla's own (kafka/link/verbs.h). */
#include "node/server/handlers/handlers.h"

#include "api/describe_links.h"
#include "node/server/links/links.h"
#include "node/server/network/security/access.h"

void handle_describe_links(struct request *r, const struct describe_links_request *in) {
    struct kstr cluster = KSTR(ACL_CLUSTER_NAME);
    bool from_broker = in->own_only && access_allowed_quietly(r, ACL_CLUSTER_ACTION, ACL_CLUSTER, cluster);

    /* The console and the alerts ask for any user, so a denial is not worth an entry in the log. */
    if (from_broker || access_allowed_quietly(r, ACL_DESCRIBE, ACL_CLUSTER, cluster))
        links_describe(r, in);
    else
        request_reject(r, KERR_CLUSTER_AUTHORIZATION_FAILED,
                       "Describing links needs DESCRIBE on the cluster.");
}
