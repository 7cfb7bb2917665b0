/* Heartbeat of a member of a classic group: KafkaApis.handleHeartbeatRequest. */
#include "node/server/handlers/handlers.h"

#include "api/heartbeat.h"
#include "node/server/coordination/coord_call.h"

void handle_heartbeat(struct request *r, const struct heartbeat_request *in) {
    group_call_member(r, GROUP_API_HEARTBEAT, in, NULL);
}
