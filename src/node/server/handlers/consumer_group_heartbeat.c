/* ConsumerGroupHeartbeat (KIP-848). The handler checks the protocol and the client's rights; the group's
 * coordinator (node/coordinator/group) does the rest. KafkaApis.handleConsumerGroupHeartbeat. */
#include "node/server/handlers/handlers.h"

#include "api/consumer_group_heartbeat.h"
#include "node/server/coordination/coord_call.h"
#include "node/server/coordination/group_protocols.h"
#include "node/server/network/connection.h"
#include "node/server/network/quirks.h"

/* quirks.h describes this bug of some clients, and both ways around it. */
static bool forgets_to_join(const struct request *r) {
    return r->conn && (r->conn->quirks & QUIRK_FORGETS_TO_JOIN);
}

static int16_t check_heartbeat(struct request *r, const struct consumer_group_heartbeat_request *in) {
    if (!group_protocol_enabled(r, "consumer", GROUP_VERSION)) return KERR_UNSUPPORTED_VERSION;
    if (!access_allowed(r, ACL_READ, ACL_GROUP, in->group_id)) return KERR_GROUP_AUTHORIZATION_FAILED;
    if (!member_sees(r, in->subscribed_topic_names, in->subscribed_topic_names_n))
        return KERR_TOPIC_AUTHORIZATION_FAILED;

    /* The coordinator would call this join invalid, and the client would give up. This error makes it start
     * over. */
    bool joins_without_settings = in->member_epoch == 0 && in->rebalance_timeout_ms == -1;
    if (joins_without_settings && forgets_to_join(r)) return KERR_UNKNOWN_MEMBER_ID;
    return KERR_NONE;
}

static void on_coordinator_response(struct request *r) {
    const struct consumer_group_heartbeat_response *out = coord_call_response(r);
    if (!out) return; /* no memory: the request has failed */

    if (out->assignment && forgets_to_join(r))
        quirk_finish_later(r, out);
    else
        request_finish(r, out);
}

void handle_consumer_group_heartbeat(struct request *r, const struct consumer_group_heartbeat_request *in) {
    int16_t error = check_heartbeat(r, in);
    if (error)
        request_reject(r, error, NULL);
    else
        coord_call_one(r, COORDINATOR_GROUP, GROUP_API_CONSUMER_HEARTBEAT, in, NULL, on_coordinator_response);
}
