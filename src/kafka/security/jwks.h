/* The keys with which an identity provider signs tokens (JWKS, RFC 7517), and the check of a signature (RFC
 * 7515, 7518, 8037). Pure. Source: jose4j's JsonWebKeySet and VerificationJwkSelector, which Apache Kafka
 * uses. */
#ifndef OTTLA_KAFKA_SECURITY_JWKS_H
#define OTTLA_KAFKA_SECURITY_JWKS_H

#include <stdbool.h>
#include <stddef.h>

#include "base/strbuf.h"

/* Does not change; each owner has a reference; any thread. */
struct jwks;

/* 0, or OE_MALFORMED with a sentence. Keys that are malformed, too short or not for signatures are
 * skipped. */
int jwks_parse(const char *text, size_t n, struct jwks **out, struct strbuf *error);
struct jwks *jwks_ref(struct jwks *k);
void jwks_unref(struct jwks *k); /* NULL is allowed */
/* How many keys for signatures it has, and how many were skipped. */
size_t jwks_usable(const struct jwks *k);
size_t jwks_unusable(const struct jwks *k);
/* Is one of the keys a shared secret, with which tokens can be signed too? */
bool jwks_has_secret(const struct jwks *k);

/* What a token's header says about its key; NULL where it says nothing. */
struct jwks_hints {
    const char *algorithm, *id;
    const char *sha1, *sha256; /* thumbprints of the key's certificate: x5t, x5t#S256 */
};

/* Is this the signature of the n bytes? keys may be NULL. 0; otherwise the reason is in *why, and it is
 * OE_INVALID, or OE_NOTFOUND: no key fits. */
int jwks_verify(const struct jwks *keys, const struct jwks_hints *hints, const char *text, size_t n,
                const struct strbuf *signature, struct strbuf *why);

/* Appends the bytes of base64 in either alphabet, with or without padding: providers mix them up, and jose4j
 * does not mind. 0 or OE_MALFORMED. */
int jose_decode(const char *text, size_t n, struct strbuf *out);

#endif
