/* ListGroups: the groups that this node coordinates and the client may see.
 * KafkaApis.handleListGroupsRequest. */
#include "node/server/handlers/handlers.h"

#include "api/list_groups.h"
#include "node/server/coordination/coord_call.h"
#include "node/server/network/network.h"
#include "node/server/network/security/access.h"
#include "node/server/node.h"
#include "node/server/observe/clients/exporter_watch.h"

static void finish(struct request *r) {
    struct list_groups_response *out = coord_call_response(r);
    int32_t n = 0;
    if (!out) return;
    if (!access_allowed_quietly(r, ACL_DESCRIBE, ACL_CLUSTER, KSTR(ACL_CLUSTER_NAME))) {
        for (int32_t i = 0; i < out->groups_n; i++)
            if (access_allowed_quietly(r, ACL_DESCRIBE, ACL_GROUP, out->groups[i].group_id))
                out->groups[n++] = out->groups[i];
        out->groups_n = n;
    }
    request_finish(r, out);
}

void handle_list_groups(struct request *r, const struct list_groups_request *in) {
    exporter_watch_request(r->node->network->exporter_watch, r);
    coord_call_one(r, COORDINATOR_GROUP, GROUP_API_LIST, in, NULL, finish);
}
