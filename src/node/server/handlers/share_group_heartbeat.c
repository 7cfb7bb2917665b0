/* ShareGroupHeartbeat: KafkaApis.handleShareGroupHeartbeat. Share partitions that need a state are
 * initialized at the share coordinator after the answer. */
#include "node/server/handlers/handlers.h"

#include "api/share_group_heartbeat.h"
#include "base/java/jstring.h"
#include "kafka/features/version.h"
#include "node/cluster/image/image.h"
#include "node/coordinator/group/share/share_answer.h"
#include "node/server/coordination/coord_call.h"
#include "node/server/coordination/group_protocols.h"
#include "node/server/coordination/share_init.h"

enum { MEMBER_ID_MAX = 36 };

static void finish(struct request *r) {
    const struct group_share_heartbeat *a = coord_call_response(r);
    if (!a) return;
    if (a->initialize) share_inits_begin(coordinators_share_inits(r->node->coordinators), a->initialize);
    request_finish(r, &a->response);
}

void handle_share_group_heartbeat(struct request *r, const struct share_group_heartbeat_request *in) {
    int64_t length = jstring_length(in->member_id.s, (size_t)in->member_id.len);
    if (image_feature(request_image(r), SHARE_VERSION) < 1)
        request_reject(r, KERR_UNSUPPORTED_VERSION, NULL);
    else if (!access_allowed(r, ACL_READ, ACL_GROUP, in->group_id))
        request_reject(r, KERR_GROUP_AUTHORIZATION_FAILED, NULL);
    else if (!length || length > MEMBER_ID_MAX)
        request_reject(r, KERR_INVALID_REQUEST, NULL);
    else if (!member_sees(r, in->subscribed_topic_names, in->subscribed_topic_names_n))
        request_reject(r, KERR_TOPIC_AUTHORIZATION_FAILED, NULL);
    else
        coord_call_one(r, COORDINATOR_GROUP, GROUP_API_SHARE_HEARTBEAT, in, NULL, finish);
}
