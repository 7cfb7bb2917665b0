/* CreateAcls: decided by the active controller (node/cluster/controller/acls.c). Without an authorizer
 * SECURITY_DISABLED for each (AclApis). */
#include "node/server/handlers/handlers.h"

#include "api/create_acls.h"
#include "node/server/control/ask_controller.h"
#include "node/server/network/refusal.h"
#include "node/server/network/security/access.h"

void handle_create_acls(struct request *r, const struct create_acls_request *in) {
    for (int32_t i = 0; i < in->creations_n; i++) {
        const struct create_acls_request_acl_creation *c = &in->creations[i];
        if (c->resource_type == ACL_UNKNOWN || c->resource_pattern_type == ACL_UNKNOWN ||
            c->operation == ACL_UNKNOWN || c->permission_type == ACL_UNKNOWN) {
            request_fail(r, "CreateAcls with an UNKNOWN element");
            return;
        }
    }
    if (access_on(r->node)) {
        ask_controller(r, in);
        return;
    }
    const void *out =
        refusal(API_CREATE_ACLS, in, KERR_SECURITY_DISABLED, "No Authorizer is configured.", &r->arena);
    request_finish_or_fail(r, out, "CreateAcls: too many creations");
}
