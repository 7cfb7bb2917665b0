/* DeleteAcls: decided by the active controller (node/cluster/controller/acls.c). Without an authorizer
 * SECURITY_DISABLED for each filter (AclApis). */
#include "node/server/handlers/handlers.h"

#include "api/delete_acls.h"
#include "node/server/control/ask_controller.h"
#include "node/server/network/refusal.h"
#include "node/server/network/security/access.h"

void handle_delete_acls(struct request *r, const struct delete_acls_request *in) {
    for (int32_t i = 0; i < in->filters_n; i++) {
        const struct delete_acls_request_delete_acls_filter *f = &in->filters[i];
        if (f->resource_type_filter == ACL_UNKNOWN || f->pattern_type_filter == ACL_UNKNOWN ||
            f->operation == ACL_UNKNOWN || f->permission_type == ACL_UNKNOWN) {
            request_fail(r, "DeleteAcls with an UNKNOWN element");
            return;
        }
    }
    if (access_on(r->node)) {
        ask_controller(r, in);
        return;
    }
    const void *out =
        refusal(API_DELETE_ACLS, in, KERR_SECURITY_DISABLED, "No Authorizer is configured.", &r->arena);
    request_finish_or_fail(r, out, "DeleteAcls: too many filters");
}
