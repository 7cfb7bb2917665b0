/* StreamsGroupTopologyDescriptionUpdate (KIP-1331). Apache Kafka hands descriptions to a Java plug-in, and
 * has none by default. ottla answers as such a broker does. Its heartbeats never ask for a description. */
#include "node/server/handlers/handlers.h"

#include "api/streams_group_topology_description_update.h"
#include "node/server/coordination/group_protocols.h"
#include "node/server/network/security/access.h"

void handle_streams_group_topology_description_update(
    struct request *r, const struct streams_group_topology_description_update_request *in) {
    if (!group_protocol_enabled(r, "streams", STREAMS_VERSION))
        request_reject(r, KERR_UNSUPPORTED_VERSION, NULL);
    else if (!access_allowed(r, ACL_READ, ACL_GROUP, in->group_id))
        request_reject(r, KERR_GROUP_AUTHORIZATION_FAILED, NULL);
    else
        request_reject(r, KERR_UNSUPPORTED_VERSION,
                       "The broker has no streams group topology description plugin configured.");
}
