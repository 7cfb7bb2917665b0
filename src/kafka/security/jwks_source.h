/* The keys of an identity provider, from sasl.oauthbearer.jwks.endpoint.url: a file or a URL. They are
 * reloaded in the background, periodically and when a token is signed with an unknown key. Only the login
 * with that token waits. Any thread. Source: RefreshingHttpsJwks, JwksFileVerificationKeyResolver. */
#ifndef OTTLA_KAFKA_SECURITY_JWKS_SOURCE_H
#define OTTLA_KAFKA_SECURITY_JWKS_SOURCE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/strbuf.h"

struct jaas;
struct jwks;
struct jwks_source;

struct jwks_options {
    const char *url;
    int64_t refresh_ms;
    int64_t pause_ms;  /* between the reloads that tokens with unknown keys cause; 0: a minute */
    int64_t expiry_ms; /* keys that could not be reloaded for this long are no longer used; 0: they stay */
};

/* jaas: may have settings for TLS, ssl.truststore.location and so on. 0, or OE_INVALID with one line in
 * *error: the URL is invalid, or the file cannot be read. Does not wait for a server. */
int jwks_source_open(const struct jwks_options *options, const struct jaas *jaas, struct jwks_source **out,
                     struct strbuf *error);
struct jwks_source *jwks_source_ref(struct jwks_source *s);
void jwks_source_unref(struct jwks_source *s); /* NULL is allowed */
/* The newest keys, with a reference; NULL: none could be had yet, or they have expired. */
struct jwks *jwks_source_keys(struct jwks_source *s);
/* For a token that none of the keys fits: asks for a reload, unless that was done a short while ago. true: a
 * reload is under way. */
bool jwks_source_request(struct jwks_source *s);
/* Worker: waits for that reload, until ten seconds after asked_ms (clock_mono_ms). If it fails, the old keys
 * stay. */
void jwks_source_wait(struct jwks_source *s, int64_t asked_ms);

#endif
