/* DescribeDelegationToken, from the image: the sender's own tokens, those that the sender may renew, and
 * those that an ACL allows (DelegationTokenManager.filterToken). */
#include "node/server/handlers/handlers.h"

#include "api/describe_delegation_token.h"
#include "kafka/config/config.h"
#include "node/cluster/image/image.h"
#include "node/cluster/image/token.h"
#include "node/server/network/security/access.h"
#include "node/server/network/security/principal.h"

#define TOKEN struct describe_delegation_token_response_described_delegation_token
#define RENEWER struct describe_delegation_token_response_described_delegation_token_renewer

static bool is_principal(const char *text, struct kstr type, struct kstr name) {
    struct kstr its_type, its_name;
    token_principal(text, &its_type, &its_name);
    return kstr_equal(its_type, type) && kstr_equal(its_name, name);
}

/* Owns it, has asked for it, or may renew it. */
static bool has_part(const struct delegation_token *t, struct kstr type, struct kstr name) {
    bool has = is_principal(t->owner, type, name) || is_principal(t->requester, type, name);
    for (int32_t i = 0; !has && i < t->renewers_n; i++) has = is_principal(t->renewers[i], type, name);
    return has;
}

static bool is_wanted(const struct describe_delegation_token_request *in, const struct delegation_token *t) {
    bool wanted = in->owners_n < 0;
    for (int32_t i = 0; !wanted && i < in->owners_n; i++)
        wanted = has_part(t, in->owners[i].principal_type, in->owners[i].principal_name);
    return wanted;
}

static bool is_visible(struct request *r, const struct delegation_token *t) {
    struct principal who = request_principal(r);
    return has_part(t, who.type, who.name) ||
           access_allowed_found(r, ACL_DESCRIBE, ACL_DELEGATION_TOKEN, kstr_of(t->id)) ||
           access_allowed_found(r, ACL_DESCRIBE_TOKENS, ACL_USER, kstr_of(t->owner));
}

/* False: no memory. */
static bool describe(struct request *r, const struct delegation_token *t, TOKEN *to) {
    uint8_t *hmac = request_array(r, TOKEN_HMAC, 1);
    RENEWER *renewers = request_array(r, (size_t)t->renewers_n, sizeof *renewers);
    if (!hmac || !renewers) return false;
    token_hmac(config_string(r->node->config, CFG_DELEGATION_TOKEN_SECRET_KEY), t->id, hmac);
    for (int32_t i = 0; i < t->renewers_n; i++)
        token_principal(t->renewers[i], &renewers[i].principal_type, &renewers[i].principal_name);
    *to = (TOKEN){.issue_timestamp = t->issued_ms,
                  .expiry_timestamp = t->expires_ms,
                  .max_timestamp = t->max_ms,
                  .token_id = kstr_of(t->id),
                  .hmac = {hmac, TOKEN_HMAC},
                  .renewers = renewers,
                  .renewers_n = t->renewers_n};
    token_principal(t->owner, &to->principal_type, &to->principal_name);
    token_principal(t->requester, &to->token_requester_principal_type, &to->token_requester_principal_name);
    return true;
}

static bool collect(struct request *r, const struct describe_delegation_token_request *in,
                    struct describe_delegation_token_response *out) {
    const struct image *image = request_image(r);
    out->tokens = request_array(r, image->tokens.count, sizeof *out->tokens);
    if (!out->tokens) return false;
    pmap_each (const struct delegation_token, t, &image->tokens)
        if (is_wanted(in, t) && is_visible(r, t) && !describe(r, t, &out->tokens[out->tokens_n++]))
            return false;
    return true;
}

static int16_t check(const struct request *r) {
    const char *secret = config_string(r->node->config, CFG_DELEGATION_TOKEN_SECRET_KEY);
    if (r->handler->listener == API_CONTROLLER) return KERR_UNKNOWN_SERVER_ERROR; /* as the reference */
    if (!tokens_allowed(r)) return KERR_DELEGATION_TOKEN_REQUEST_NOT_ALLOWED;
    return secret && *secret ? 0 : KERR_DELEGATION_TOKEN_AUTH_DISABLED;
}

void handle_describe_delegation_token(struct request *r, const struct describe_delegation_token_request *in) {
    struct describe_delegation_token_response *out = request_alloc(r, sizeof *out);
    describe_delegation_token_response_init(out);
    out->error_code = check(r);
    if (!out->error_code && in->owners_n != 0 && !collect(r, in, out))
        request_fail(r, "DescribeDelegationToken: too many tokens");
    else
        request_finish(r, out);
}
