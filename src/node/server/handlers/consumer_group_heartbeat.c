/* ConsumerGroupHeartbeat: KafkaApis.handleConsumerGroupHeartbeat. */
#include "node/server/handlers/handlers.h"

#include "api/consumer_group_heartbeat.h"
#include "node/server/coordination/coord_call.h"
#include "node/server/coordination/group_protocols.h"
#include "node/server/network/connection.h"
#include "node/server/network/quirks.h"

static void finish(struct request *r) {
    const struct consumer_group_heartbeat_response *out = coord_call_response(r);
    if (!out) return;
    if (r->conn && r->conn->quirks & QUIRK_FORGETS_TO_JOIN && out->assignment)
        quirk_finish_later(r, out);
    else
        request_finish(r, out);
}

static void refuse(struct request *r, int16_t error) {
    struct consumer_group_heartbeat_response *out = request_alloc(r, sizeof *out);
    consumer_group_heartbeat_response_init(out);
    out->error_code = error;
    request_finish(r, out);
}

void handle_consumer_group_heartbeat(struct request *r, const struct consumer_group_heartbeat_request *in) {
    if (!group_protocol_enabled(r, "consumer", GROUP_VERSION))
        refuse(r, KERR_UNSUPPORTED_VERSION);
    else if (!access_allowed(r, ACL_READ, ACL_GROUP, in->group_id))
        refuse(r, KERR_GROUP_AUTHORIZATION_FAILED);
    else if (!member_sees(r, in->subscribed_topic_names, in->subscribed_topic_names_n))
        refuse(r, KERR_TOPIC_AUTHORIZATION_FAILED);
    else if (r->conn && r->conn->quirks & QUIRK_FORGETS_TO_JOIN && !in->member_epoch &&
             in->rebalance_timeout_ms == -1)
        refuse(r, KERR_UNKNOWN_MEMBER_ID);
    else
        group_call_one(r, GROUP_API_CONSUMER_HEARTBEAT, in, finish);
}
