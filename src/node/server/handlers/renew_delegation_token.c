/* RenewDelegationToken: decided by the active controller (node/cluster/controller/tokens.c). */
#include "node/server/handlers/handlers.h"

#include "api/renew_delegation_token.h"
#include "node/server/control/ask_controller.h"
#include "node/server/network/security/principal.h"

void handle_renew_delegation_token(struct request *r, const struct renew_delegation_token_request *in) {
    if (tokens_allowed(r)) {
        ask_controller(r, in);
        return;
    }
    struct renew_delegation_token_response *out = request_alloc(r, sizeof *out);
    renew_delegation_token_response_init(out);
    out->error_code = KERR_DELEGATION_TOKEN_REQUEST_NOT_ALLOWED;
    out->expiry_timestamp_ms = -1;
    request_finish(r, out);
}
