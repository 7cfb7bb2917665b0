#include "services/host/oidc/grant.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/thread.h"
#include "base/json/member.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/secret.h"
#include "client/bearer.h"
#include "kafka/security/jwt.h"

enum {
    RETRY_MS = 2000,             /* after the provider has not answered */
    UNKNOWN_LIFE_S = 5 * 60,     /* assumed lifetime of a token for which the provider states none */
    LIFE_MAX_S = 30 * 24 * 3600, /* as the longest session */
    WHY_MAX = 2000,
};

struct oidc_grant {
    struct oidc_provider *provider;
    const struct oidc_endpoints *endpoints;
    char *subject, *name;
    char *first_token;
    char *logout_hint; /* the first ID token, or NULL */

    /* Held during a refresh, because providers end a login whose refresh token is used twice. */
    struct mutex lock;
    char *refresh_token; /* NULL: there is none, or it was refused */
    bool omits_scope;    /* the provider accepts a refresh only without the scopes */
    int64_t retry_ms;
    /* When the cluster's token is due for refresh, and when it expires; monotonic. Read without the lock. */
    _Atomic int64_t due_ms, expires_ms;
};

/* Picks the cluster's token from the provider's answer. NULL: see *why. */
static const char *choose_token(const struct oidc_provider *provider, const struct jvalue *tokens,
                                struct strbuf *why) {
    const char *name = oidc_provider_settings(provider)->uses_id_token ? "id_token" : "access_token";
    const char *token = jvalue_text_at(tokens, name);
    if (token && bearer_is_token(token)) return token;

    strbuf_addf(why, "the identity provider has sent no usable %s", name);
    return NULL;
}

static void schedule_refresh(struct oidc_grant *grant, const char *token, const struct jvalue *tokens,
                             struct arena *arena) {
    int64_t life_s = UNKNOWN_LIFE_S, expiry_s;
    jvalue_integer(jvalue_get(tokens, "expires_in"), 1, LIFE_MAX_S, &life_s);
    int64_t life_ms = life_s * 1000;

    /* The cluster goes by the token itself. */
    if (jvalue_integer(jvalue_get(jwt_read_claims(token, arena), "exp"), 0, INT64_MAX / 2000, &expiry_s))
        life_ms = expiry_s * 1000 - clock_wall_ms();

    int64_t expires_ms = clock_mono_ms() + life_ms;
    atomic_store(&grant->expires_ms, expires_ms);
    atomic_store(&grant->due_ms, expires_ms - life_ms / 4);
}

static const char *choose_name(const struct jvalue *claims) {
    static const char *const names[] = {"preferred_username", "email", "name"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        const char *name = jvalue_text_at(claims, names[i]);
        if (name && *name) return name;
    }
    return jvalue_text_at(claims, "sub");
}

/* Entra ID and Okta give a refresh token only for the scope offline_access. Google refuses that scope, and
 * with Keycloak it would let a session outlive its logout there. So the operator has to choose. */
static void warn_of_short_session(const struct oidc_grant *grant) {
    const char *advice = grant->endpoints->knows_offline_access
                             ? "Allow refresh tokens for the client, and add offline_access to " CONFIG_OIDC
                               "scopes"
                             : "For Google, set " CONFIG_OIDC "parameters=access_type=offline&prompt=consent";
    LOG_LIMITED(LOG_WARN, "web",
                "the identity provider has sent no refresh token, so the session of %s ends when its token "
                "expires. %s",
                grant->name, advice);
}

int oidc_grant_create(struct oidc_provider *provider, const struct jvalue *tokens, const char *nonce,
                      struct oidc_grant **out, struct strbuf *why) {
    const char *token = choose_token(provider, tokens, why), *id_token = jvalue_text_at(tokens, "id_token");
    if (!token) return OE_INVALID;
    if (!id_token) {
        strbuf_adds(why, "the identity provider has sent no id_token");
        return OE_INVALID;
    }

    struct arena arena;
    const struct jvalue *claims;
    arena_init(&arena, SIZE_MAX); /* the tokens are bounded */
    int err = oidc_provider_verify(provider, id_token, &arena, &claims, why);
    if (err) goto out;
    if (!kstr_is(jvalue_kstr(jvalue_get(claims, "nonce")), nonce)) {
        strbuf_adds(why, "the ID token belongs to another login: its nonce differs");
        err = OE_INVALID;
        goto out;
    }

    struct oidc_grant *grant = *out = xcalloc(1, sizeof *grant);
    mutex_init(&grant->lock);
    grant->provider = provider;
    grant->endpoints = oidc_provider_discover(provider, why); /* known by now */
    grant->subject = xstrdup(jvalue_text_at(claims, "sub"));
    grant->name = xstrdup(choose_name(claims));
    grant->first_token = secret_copy(token);
    grant->refresh_token = secret_copy(jvalue_text_at(tokens, "refresh_token"));
    schedule_refresh(grant, token, tokens, &arena);
    if (!grant->refresh_token) warn_of_short_session(grant);

    /* A cluster that accepts this client's audience accepts the ID token, too. That must then stay out of the
     * browser's history. */
    if (!oidc_provider_is_audience(provider, jwt_read_claims(token, &arena)))
        grant->logout_hint = secret_copy(id_token);

out:
    arena_free(&arena);
    return err;
}

void oidc_grant_free(struct oidc_grant *grant) {
    if (!grant) return;
    secret_free(grant->first_token);
    secret_free(grant->logout_hint);
    secret_free(grant->refresh_token);
    free(grant->subject);
    free(grant->name);
    mutex_destroy(&grant->lock);
    free(grant);
}

const char *oidc_grant_name(const struct oidc_grant *grant) { return grant->name; }

const char *oidc_grant_first_token(const struct oidc_grant *grant) { return grant->first_token; }

void oidc_grant_explain_refusal(const struct oidc_grant *grant, struct strbuf *why) {
    struct arena arena;
    arena_init(&arena, SIZE_MAX); /* the token is bounded */
    const struct jvalue *claims = jwt_read_claims(grant->first_token, &arena);
    const struct jvalue *audiences = jvalue_get(claims, "aud");
    const char *audience = jvalue_text(jvalue_count(audiences) ? jvalue_item(audiences, 0) : audiences);
    const char *issuer = jvalue_text_at(claims, "iss");

    strbuf_addf(why, ". The cluster does not accept the provider's %s token, ",
                oidc_provider_settings(grant->provider)->uses_id_token ? "ID" : "access");
    if (claims)
        strbuf_addf(why,
                    "whose issuer is %.300s and whose audience is %.300s. The node's log says why. Check its "
                    "sasl.oauthbearer settings, and " CONFIG_OIDC "scopes and " CONFIG_OIDC "token",
                    issuer ? issuer : "missing", audience ? audience : "missing");
    else
        strbuf_adds(why,
                    "which is not a JWT. Set " CONFIG_OIDC
                    "token=id, or ask for a token for the cluster in " CONFIG_OIDC "scopes or parameters");
    arena_free(&arena);
}

/* ---- refreshing ---- */

bool oidc_grant_is_due(const struct oidc_grant *grant) {
    return clock_mono_ms() >= atomic_load(&grant->due_ms);
}

static bool has_expired(const struct oidc_grant *grant) {
    return clock_mono_ms() >= atomic_load(&grant->expires_ms);
}

/* With the lock. */
static void replace_refresh_token(struct oidc_grant *grant, const char *token) {
    secret_free(grant->refresh_token);
    grant->refresh_token = secret_copy(token);
}

/* OpenID Connect Core 1.0, 12.2: a refresh need not bring an ID token, but one must be of the same person.
 * It comes straight from the provider, so its signature need not be checked (3.1.3.7), and Entra ID's
 * documents promise none. */
static int check_same_person(const struct oidc_grant *grant, const char *id_token, struct arena *arena,
                             struct strbuf *why) {
    if (!id_token) return 0;

    const char *subject = jvalue_text_at(jwt_read_claims(id_token, arena), "sub");
    if (subject && !strcmp(subject, grant->subject)) return 0;

    strbuf_adds(why, "the new ID token names another subject");
    return OE_INVALID;
}

/* With the lock. Errors: those of provider.h. */
static int request_refresh(const struct oidc_grant *grant, bool names_scope, struct arena *arena,
                           const struct jvalue **tokens, struct strbuf *why) {
    struct strbuf form;
    strbuf_init(&form, OIDC_TEXT_MAX);
    strbuf_adds(&form, "grant_type=refresh_token");
    oidc_add_parameter(&form, "refresh_token", grant->refresh_token);
    if (names_scope) oidc_add_parameter(&form, "scope", oidc_provider_settings(grant->provider)->scopes);

    return oidc_provider_request_tokens(grant->provider, &form, arena, tokens, why);
}

static bool may_blame_scope(const struct jvalue *refusal) {
    struct kstr code = jvalue_kstr(jvalue_get(refusal, "error"));
    return kstr_is(code, "invalid_scope") || kstr_is(code, "invalid_request");
}

/* With the lock. Errors: those of provider.h. */
static int exchange_refresh_token(struct oidc_grant *grant, struct bearer *bearer, struct arena *arena,
                                  struct strbuf *why) {
    /* Entra ID needs the scopes, to know whom the token is for. A provider that has granted only some of them
     * refuses the whole list (RFC 6749, 6), and without a list it renews what it has granted. */
    const struct jvalue *tokens;
    int err = request_refresh(grant, !grant->omits_scope, arena, &tokens, why);
    if (err == OE_INVALID && !grant->omits_scope && may_blame_scope(tokens)) {
        strbuf_reset(why);
        err = request_refresh(grant, false, arena, &tokens, why);
        grant->omits_scope = !err;
    }
    if (err) return err;

    /* The old one is spent, even if the rest fails. */
    const char *next = jvalue_text_at(tokens, "refresh_token");
    if (next) replace_refresh_token(grant, next);

    err = check_same_person(grant, jvalue_text_at(tokens, "id_token"), arena, why);
    if (err) return err;
    const char *token = choose_token(grant->provider, tokens, why);
    if (!token) return OE_MALFORMED;

    bearer_replace_token(bearer, token);
    schedule_refresh(grant, token, tokens, arena);
    return 0;
}

/* With the lock. true: the bearer has a new token. */
static bool try_refresh(struct oidc_grant *grant, struct bearer *bearer) {
    struct arena arena;
    struct strbuf why;
    secret_arena_init(&arena);
    strbuf_init(&why, WHY_MAX);

    int err = exchange_refresh_token(grant, bearer, &arena, &why);
    if (err == OE_INVALID) {
        LOG_INFO("web", "the login of %s has ended: %s", grant->name, strbuf_str(&why));
        replace_refresh_token(grant, NULL);
        atomic_store(&grant->expires_ms, 0);
    } else if (err) {
        LOG_LIMITED(LOG_WARN, "web", "the token of %s cannot be refreshed: %s", grant->name,
                    strbuf_str(&why));
        grant->retry_ms = clock_mono_ms() + RETRY_MS;
    }

    strbuf_free(&why);
    secret_arena_free(&arena);
    return !err;
}

int oidc_grant_refresh(struct oidc_grant *grant, struct bearer *bearer, bool *is_replaced) {
    *is_replaced = false;

    /* While one request refreshes, the others continue with the old token if they can. */
    if (has_expired(grant))
        mutex_lock(&grant->lock);
    else if (!mutex_trylock(&grant->lock))
        return 0;

    if (oidc_grant_is_due(grant) && grant->refresh_token && clock_mono_ms() >= grant->retry_ms)
        *is_replaced = try_refresh(grant, bearer);
    mutex_unlock(&grant->lock);
    return has_expired(grant) ? OE_INVALID : 0;
}

/* ---- logging out ---- */

void oidc_grant_add_logout_url(const struct oidc_grant *grant, struct strbuf *url) {
    const struct oidc_settings *settings = oidc_provider_settings(grant->provider);
    if (!settings->logs_out_at_provider || !grant->endpoints->end_session) return;

    oidc_provider_begin_url(grant->provider, grant->endpoints->end_session, url);
    oidc_add_parameter(url, "post_logout_redirect_uri", settings->redirect_url);
    if (grant->logout_hint) {
        oidc_add_parameter(url, "id_token_hint", grant->logout_hint);
        return;
    }

    /* Okta requires the hint. The browser should not end on its error page. */
    if (!oidc_provider_rejects(grant->provider, strbuf_str(url))) return;
    strbuf_reset(url);
    LOG_LIMITED(LOG_WARN, "web",
                "%s stays logged in at the identity provider, which refuses a logout without the ID token. "
                "The cluster accepts that token, so it is kept from the browser. Give the cluster an "
                "audience of its own, or set " CONFIG_OIDC "logout=console",
                grant->name);
}
