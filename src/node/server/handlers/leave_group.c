/* LeaveGroup: KafkaApis.handleLeaveGroupRequest. */
#include "node/server/handlers/handlers.h"

#include "api/leave_group.h"
#include "node/server/coordination/coord_call.h"

void handle_leave_group(struct request *r, const struct leave_group_request *in) {
    group_call_member(r, GROUP_API_LEAVE, in, NULL);
}
