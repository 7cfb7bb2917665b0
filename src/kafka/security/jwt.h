/* Bearer tokens (JWT, RFC 7519): is it signed by a key that the identity provider has published, is it for
 * us, and whom does it name? Pure; the clock is an argument. Source: BrokerJwtValidator with jose4j's rules,
 * OAuthBearerUnsecuredValidatorCallbackHandler. */
#ifndef OTTLA_KAFKA_SECURITY_JWT_H
#define OTTLA_KAFKA_SECURITY_JWT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/strbuf.h"
#include "kafka/config/def.h"
#include "kafka/security/jwks.h"

struct arena;
struct jvalue;

/* A claim with the user's name, and what is put before it. Each may be NULL. */
struct jwt_name {
    const char *claim, *prefix;
};

struct jwt_rules {
    bool is_unsigned;                        /* accept only unsigned tokens */
    const char *subject_claim, *scope_claim; /* "sub", "scope" */
    struct config_list audiences;            /* a token must name one; empty: it must name none */
    bool any_audience;                       /* instead of `audiences` */
    const char *issuer;                      /* NULL: any */
    struct config_list scopes;               /* all of them have to be there; of unsigned ones only */
    int64_t skew_ms;                         /* that clocks may differ */

    /* Strimzi's validator needs no issue time, allows no skew after the expiry, ignores scopes, and accepts
     * only public keys. */
    bool is_strimzis;
    bool needs_bearer_type;   /* the claim typ or token_type must be "Bearer" */
    struct jwt_name names[2]; /* the first that the token has counts, instead of subject_claim */
};

struct jwt {
    char *subject; /* the caller frees it */
    int64_t expires_ms;
};

/* 0; OE_INVALID, with the reason for the log in *why; OE_NOTFOUND, likewise: no key fits, perhaps because it
 * is new; OE_RANGE: a scope is missing. */
int jwt_check(const char *token, size_t n, const struct jwt_rules *rules, const struct jwks *keys,
              int64_t now_ms, struct jwt *out, struct strbuf *why);
/* What a token claims, without any check, in the arena. NULL: it is no JWT. */
const struct jvalue *jwt_read_claims(const char *token, struct arena *arena);
/* An unsigned token of that subject. */
void jwt_write_unsigned(const char *subject, int64_t now_ms, int64_t lifetime_ms, struct strbuf *out);

#endif
