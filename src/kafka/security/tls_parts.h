/* Private to the files that make a context (kafka/security/tls_context.h). */
#ifndef OTTLA_KAFKA_SECURITY_TLS_PARTS_H
#define OTTLA_KAFKA_SECURITY_TLS_PARTS_H

#include <openssl/ssl.h>

#include "kafka/security/tls_context.h"

/* How to allow what OpenSSL finds too weak. */
#define TLS_WEAK_ADVICE                                                                                      \
    "replace it, or add @SECLEVEL=1 to ssl.cipher.suites for RSA keys of 1024 bits, @SECLEVEL=0 for SHA-1"

/* tls_keys.c: which certificate this side shows. 0, or OE_INVALID with one line in *error. */
int tls_keys_install(SSL_CTX *side, struct keystore *keys, struct strbuf *error);
/* The same for a context that does not outlive the keys. */
void tls_keys_borrow(SSL_CTX *side, struct keystore *keys);

/* tls_trust.c: which certificates of peers it accepts. As above. */
int tls_trust_install(SSL_CTX *side, bool server, const struct tls_settings *s, struct tls_context *c,
                      struct strbuf *error);
/* Makes a client's context accept what `lender` does, which outlives it. false: no memory. */
bool tls_trust_borrow(SSL_CTX *side, SSL_CTX *lender);

/* tls_context.c: ssl.enabled.protocols and ssl.cipher.suites; each may be NULL. 0 or OE_INVALID, as above. */
int tls_set_algorithms(SSL_CTX *side, const char *protocols, const char *ciphers, struct strbuf *error);
/* Calls release(data) when the last connection of the context has gone. */
void tls_keep_with(SSL_CTX *side, void *data, void (*release)(void *data));

#endif
