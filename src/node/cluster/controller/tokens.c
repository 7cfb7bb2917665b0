/* CreateDelegationToken, RenewDelegationToken, ExpireDelegationToken, and tokens whose time is over
 * (DelegationTokenControlManager). The server decides whether a client may ask at all. */
#include "node/cluster/controller/controller.h"

#include <string.h>

#include "api/create_delegation_token.h"
#include "api/expire_delegation_token.h"
#include "api/renew_delegation_token.h"
#include "base/log.h"
#include "kafka/features/version.h"
#include "node/cluster/controller/state.h"
#include "node/cluster/image/scram.h"
#include "node/cluster/image/token.h"
#include "records/metadata.h"

static int16_t check_enabled(const struct controller *c) {
    if (!c->tokens.secret_key) return KERR_DELEGATION_TOKEN_AUTH_DISABLED;
    return c->image->metadata_version < MV_3_6_IV2 ? KERR_UNSUPPORTED_VERSION : 0;
}

static int64_t later(int64_t now, int64_t ms) { return now > INT64_MAX - ms ? INT64_MAX : now + ms; }
static int64_t earlier_of(int64_t a, int64_t b) { return a < b ? a : b; }

/* The time that a client requests, but at most ms. 0 and less: it requests none. */
static int64_t at_most(int64_t ms, int64_t requested_ms) {
    return requested_ms > 0 ? earlier_of(ms, requested_ms) : ms;
}

static bool is_over(const struct delegation_token *t, int64_t now) {
    return t->max_ms < now || t->expires_ms < now;
}

/* "User:alice", with a NUL if the name has one; null: no memory. */
static struct kstr text_of(struct arena *a, struct kstr type, struct kstr name) {
    size_t n = type.len > 0 ? (size_t)type.len : 0, m = name.len > 0 ? (size_t)name.len : 0;
    char *text = arena_alloc(a, n + m + 1);
    if (!text) return KSTR_NULL;
    if (n) memcpy(text, type.s, n);
    text[n] = ':';
    if (m) memcpy(text + n + 1, name.s, m);
    return (struct kstr){text, (int32_t)(n + m + 1)};
}

/* ---- new ones ---- */

/* Names end with a NUL in an image, so that one with a NUL inside would become somebody else's. */
static int16_t check_text(struct kstr s) {
    if (s.len < 0) return KERR_UNKNOWN_SERVER_ERROR;
    return memchr(s.s, 0, (size_t)s.len) ? KERR_INVALID_REQUEST : 0;
}

static int16_t read_renewers(struct arena *a, const struct create_delegation_token_request *in,
                             struct delegation_token_record *rec) {
    int16_t error = 0;
    rec->renewers = arena_calloc(a, (size_t)in->renewers_n, sizeof *rec->renewers);
    if (!rec->renewers) return KERR_UNKNOWN_SERVER_ERROR;
    for (; !error && rec->renewers_n < in->renewers_n; rec->renewers_n++) {
        const struct create_delegation_token_request_creatable_renewers *r = &in->renewers[rec->renewers_n];
        struct kstr text = text_of(a, r->principal_type, r->principal_name);
        rec->renewers[rec->renewers_n] = text;
        error = kstr_is(r->principal_type, "User") ? check_text(text) : KERR_INVALID_PRINCIPAL_TYPE;
    }
    return error;
}

/* Its tokens have gone with it (scram.c), and a new one would outlive that. A controller that has restarted
 * has forgotten whom it barred, but a user who has logged in by SCRAM once had a credential. */
static bool is_just_deleted(const struct controller *c, const struct controller_context *x,
                            struct kstr user) {
    bool had_credential = token_index_is_barred(&c->tokens, user, x->now_ms) ||
                          (x->sender_by_scram && kstr_equal(user, x->sender_name));
    return had_credential && !image_scram(c->image, SCRAM_SHA_256, user.s, (size_t)user.len) &&
           !image_scram(c->image, SCRAM_SHA_512, user.s, (size_t)user.len);
}

static int16_t fill(struct controller *c, const struct controller_context *x,
                    const struct create_delegation_token_request *in,
                    const struct create_delegation_token_response *out, struct delegation_token_record *rec) {
    if (is_just_deleted(c, x, out->principal_name) ||
        is_just_deleted(c, x, out->token_requester_principal_name))
        return KERR_DELEGATION_TOKEN_AUTHORIZATION_FAILED;

    struct uuid id = uuid_random(&c->random);
    char *text = arena_alloc(x->arena, UUID_TEXT);
    int16_t error = text ? read_renewers(x->arena, in, rec) : KERR_UNKNOWN_SERVER_ERROR;
    if (error) return error;
    rec->token_id = kstr_of(uuid_format(&id, text));
    rec->owner = text_of(x->arena, out->principal_type, out->principal_name);
    rec->requester =
        text_of(x->arena, out->token_requester_principal_type, out->token_requester_principal_name);
    rec->issue_timestamp = x->now_ms;
    rec->max_timestamp = later(x->now_ms, at_most(c->config.token_lifetime_ms, in->max_lifetime_ms));
    rec->expiration_timestamp = earlier_of(rec->max_timestamp, later(x->now_ms, c->config.token_renewal_ms));
    error = check_text(rec->owner);
    return error ? error : check_text(rec->requester);
}

void controller_create_token(struct controller *c, const struct controller_context *x,
                             const struct create_delegation_token_request *request,
                             struct create_delegation_token_response *response, struct record_list *records) {
    bool own = request->owner_principal_name.len <= 0;
    struct delegation_token_record rec = {0};
    create_delegation_token_response_init(response);
    response->principal_type = own ? x->sender_type : request->owner_principal_type;
    response->principal_name = own ? x->sender_name : request->owner_principal_name;
    response->token_requester_principal_type = x->sender_type;
    response->token_requester_principal_name = x->sender_name;
    response->error_code = check_enabled(c);
    if (!response->error_code) response->error_code = fill(c, x, request, response, &rec);
    uint8_t *hmac = response->error_code ? NULL : arena_alloc(x->arena, TOKEN_HMAC);
    if (!response->error_code && !hmac) response->error_code = KERR_UNKNOWN_SERVER_ERROR;
    if (response->error_code) return;
    token_hmac(c->tokens.secret_key, rec.token_id.s, hmac);
    response->hmac = (struct kbytes){hmac, TOKEN_HMAC};
    response->token_id = rec.token_id;
    response->issue_timestamp_ms = rec.issue_timestamp;
    response->expiry_timestamp_ms = rec.expiration_timestamp;
    response->max_timestamp_ms = rec.max_timestamp;
    record_add_delegation_token(records, 0, &rec);
}

/* ---- those that are there ---- */

/* The owner and the renewers may, not who has asked for the token. */
static bool may_renew(const struct delegation_token *t, struct kstr who) {
    bool may = kstr_is(who, t->owner);
    for (int32_t i = 0; !may && i < t->renewers_n; i++) may = kstr_is(who, t->renewers[i]);
    return may;
}

static int16_t find(const struct controller *c, struct kbytes hmac, const struct delegation_token **t) {
    int16_t error = check_enabled(c);
    if (error) return error;
    *t = token_index_find(&c->tokens, hmac);
    return *t ? 0 : KERR_DELEGATION_TOKEN_NOT_FOUND;
}

static int16_t check_renewer(const struct controller_context *x, const struct delegation_token *t) {
    struct kstr who = text_of(x->arena, x->sender_type, x->sender_name);
    return may_renew(t, who) ? 0 : KERR_DELEGATION_TOKEN_OWNER_MISMATCH;
}

void controller_renew_token(struct controller *c, const struct controller_context *x,
                            const struct renew_delegation_token_request *request,
                            struct renew_delegation_token_response *response, struct record_list *records) {
    const struct delegation_token *t;
    renew_delegation_token_response_init(response);
    response->error_code = find(c, request->hmac, &t);
    if (response->error_code) return;
    response->error_code = is_over(t, x->now_ms) ? KERR_DELEGATION_TOKEN_EXPIRED : check_renewer(x, t);
    if (response->error_code) return;
    int64_t ms = at_most(c->config.token_renewal_ms, request->renew_period_ms);
    response->expiry_timestamp_ms = earlier_of(t->max_ms, later(x->now_ms, ms));
    token_add_record(records, t, response->expiry_timestamp_ms);
}

static void remove_token(const struct delegation_token *t, struct record_list *records) {
    struct remove_delegation_token_record rec = {kstr_of(t->id)};
    record_add_remove_delegation_token(records, 0, &rec);
}

void controller_expire_token(struct controller *c, const struct controller_context *x,
                             const struct expire_delegation_token_request *request,
                             struct expire_delegation_token_response *response, struct record_list *records) {
    const struct delegation_token *t;
    expire_delegation_token_response_init(response);
    response->error_code = find(c, request->hmac, &t);
    if (!response->error_code) response->error_code = check_renewer(x, t);
    if (response->error_code) return;
    if (request->expiry_time_period_ms < 0) { /* at once */
        /* A token still holds in the millisecond of its expiry, and the client may read the answer in this
         * one. Kafka answers with the present time, but it takes longer to answer. */
        response->expiry_timestamp_ms = x->now_ms - 1;
        remove_token(t, records);
    } else if (is_over(t, x->now_ms)) {
        response->error_code = KERR_DELEGATION_TOKEN_EXPIRED;
    } else {
        response->expiry_timestamp_ms =
            earlier_of(t->max_ms, later(x->now_ms, request->expiry_time_period_ms));
        token_add_record(records, t, response->expiry_timestamp_ms);
    }
}

/* ---- time ---- */

int32_t tokens_add_expired(struct controller *c, const struct controller_context *x,
                           struct record_list *records) {
    int32_t n = 0;
    pmap_each (const struct delegation_token, t, &c->image->tokens) {
        if (!is_over(t, x->now_ms)) continue;
        LOG_INFO("control", "the delegation token %s of %s has expired", t->id, t->owner);
        remove_token(t, records);
        if (++n == MAX_EXPIRED) break;
    }
    return n;
}
