/* DescribeCluster: the brokers that clients of this listener can reach (with fenced ones on request, from
 * version 2); on a listener of controllers, the controllers (KIP-919). KafkaApis.handleDescribeCluster,
 * ControllerApis.handleDescribeCluster, AuthHelper.computeDescribeClusterResponse. */
#include "node/server/handlers/handlers.h"

#include <string.h>

#include "api/describe_cluster.h"
#include "kafka/features/version.h"
#include "node/cluster/image/image.h"
#include "node/server/network/security/rights.h"

enum endpoint_type { ENDPOINT_BROKER = 1, ENDPOINT_CONTROLLER = 2 };

static const char *type_name(int8_t type) { return type == ENDPOINT_BROKER ? "BROKER" : "CONTROLLER"; }

static void reject_endpoint_type(struct request *r, int8_t asked, int8_t own,
                                 struct describe_cluster_response *out) {
    bool known = asked == ENDPOINT_BROKER || asked == ENDPOINT_CONTROLLER;
    out->error_code = r->version == 0 ? KERR_INVALID_REQUEST
                      : known         ? KERR_MISMATCHED_ENDPOINT_TYPE
                                      : KERR_UNSUPPORTED_ENDPOINT_TYPE;
    out->error_message = kstr_of(
        known ? arena_printf(
                    &r->arena,
                    "The request was sent to an endpoint of type %s, but we wanted an endpoint of type %s",
                    type_name(own), type_name(asked))
              : arena_printf(&r->arena, "Unsupported endpoint type %d", asked));
}

static void list_brokers(struct request *r, bool fenced_too, struct describe_cluster_response *out) {
    const struct image *image = request_image(r);
    int32_t n = image_brokers_n(image);
    out->brokers = request_array(r, (size_t)n, sizeof *out->brokers);
    for (int32_t i = 0; out->brokers && i < n; i++) {
        const struct broker *b = image_broker_at(image, i);
        const struct endpoint *e = broker_endpoint(b, request_listener(r));
        if (!e || (b->fenced && !fenced_too)) continue;
        struct describe_cluster_response_describe_cluster_broker *o = &out->brokers[out->brokers_n++];
        *o = (struct describe_cluster_response_describe_cluster_broker){.broker_id = b->id,
                                                                        .host = kstr_of(e->host),
                                                                        .port = e->port,
                                                                        .rack = kstr_of(b->rack),
                                                                        .is_fenced = b->fenced};
        if (!b->fenced && (out->controller_id < 0 || b->id == r->node->id)) out->controller_id = b->id;
    }
}

static void list_controllers(struct request *r, struct describe_cluster_response *out) {
    const struct image *image = request_image(r);
    int32_t n = image_controllers_n(image), leader = r->node->controller_id;
    out->brokers = request_array(r, (size_t)n, sizeof *out->brokers);
    for (int32_t i = 0; out->brokers && i < n; i++) {
        const struct controller_node *c = image_controller_at(image, i);
        for (int32_t k = 0; k < c->endpoints_n; k++) {
            if (strcmp(c->endpoints[k].listener, request_listener(r)) != 0) continue;
            out->brokers[out->brokers_n++] = (struct describe_cluster_response_describe_cluster_broker){
                .broker_id = c->id,
                .host = kstr_of(c->endpoints[k].host),
                .port = c->endpoints[k].port,
                .rack = KSTR_NULL};
            if (c->id == leader) out->controller_id = leader;
            break;
        }
    }
}

void handle_describe_cluster(struct request *r, const struct describe_cluster_request *in) {
    struct describe_cluster_response *out = request_alloc(r, sizeof *out);
    bool controllers = r->handler->listener == API_CONTROLLER;
    int8_t own = controllers ? ENDPOINT_CONTROLLER : ENDPOINT_BROKER;
    describe_cluster_response_init(out);
    if (controllers && request_image(r)->metadata_version < MV_3_7_IV0) {
        out->error_code = KERR_UNSUPPORTED_VERSION;
        out->error_message =
            KSTR("Direct-to-controller communication is not supported with the current MetadataVersion.");
    } else if (in->endpoint_type != own) {
        reject_endpoint_type(r, in->endpoint_type, own, out);
    } else {
        if (in->include_cluster_authorized_operations)
            out->cluster_authorized_operations = rights_cluster_operations(r);
        out->endpoint_type = own;
        out->cluster_id = kstr_of(r->node->cluster_id);
        if (controllers)
            list_controllers(r, out);
        else
            list_brokers(r, in->include_fenced_brokers, out);
    }
    request_finish(r, out);
}
