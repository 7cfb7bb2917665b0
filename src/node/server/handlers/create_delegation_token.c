/* CreateDelegationToken: decided by the active controller (node/cluster/controller/tokens.c). For another
 * owner it takes a right. Source: KafkaApis, ControllerApis. */
#include "node/server/handlers/handlers.h"

#include "api/create_delegation_token.h"
#include "node/server/control/ask_controller.h"
#include "node/server/network/security/access.h"
#include "node/server/network/security/principal.h"

static bool may_own(struct request *r, struct principal self, struct principal owner) {
    if (kstr_equal(owner.type, self.type) && kstr_equal(owner.name, self.name)) return true;
    const char *text = arena_printf(&r->arena, "%.*s:%.*s", (int)owner.type.len, owner.type.s,
                                    (int)owner.name.len, owner.name.s);
    return text && access_allowed(r, ACL_CREATE_TOKENS, ACL_USER, kstr_of(text));
}

static bool are_users(const struct create_delegation_token_request *in) {
    for (int32_t i = 0; i < in->renewers_n; i++)
        if (!kstr_is(in->renewers[i].principal_type, "User")) return false;
    return true;
}

static int16_t check(struct request *r, const struct create_delegation_token_request *in,
                     struct principal self, struct principal owner) {
    if (!tokens_allowed(r)) return KERR_DELEGATION_TOKEN_REQUEST_NOT_ALLOWED;
    if (!may_own(r, self, owner)) return KERR_DELEGATION_TOKEN_AUTHORIZATION_FAILED;
    /* the controller looks at them when it knows that there are tokens */
    return r->handler->listener == API_CONTROLLER || are_users(in) ? 0 : KERR_INVALID_PRINCIPAL_TYPE;
}

void handle_create_delegation_token(struct request *r, const struct create_delegation_token_request *in) {
    struct principal self = request_principal(r), owner = self;
    if (in->owner_principal_name.len > 0)
        owner = (struct principal){in->owner_principal_type, in->owner_principal_name, false};
    bool typeless = owner.type.len < 0; /* a name without a type: the reference fails on it */
    if (typeless) self = owner = (struct principal){KSTR("User"), KSTR("ANONYMOUS"), false};
    int16_t error = typeless ? KERR_UNKNOWN_SERVER_ERROR : check(r, in, self, owner);
    if (!error) {
        ask_controller(r, in);
        return;
    }
    struct create_delegation_token_response *out = request_alloc(r, sizeof *out);
    create_delegation_token_response_init(out);
    out->error_code = error;
    out->principal_type = owner.type;
    out->principal_name = owner.name;
    out->token_requester_principal_type = self.type;
    out->token_requester_principal_name = self.name;
    out->issue_timestamp_ms = out->expiry_timestamp_ms = out->max_timestamp_ms = -1;
    out->token_id = KSTR("");
    request_finish(r, out);
}
