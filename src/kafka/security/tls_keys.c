/* Which of a key store's certificates a connection shows. A store may have several: RSA and EC for different
 * clients, one for each host name or each cluster, an old one and its successor. Each handshake takes the
 * best ones, at most one of each type, and OpenSSL chooses the type that the peer can verify. Among equals
 * the first in the store's order wins. Source: Java's SunX509KeyManagerImpl and X509KeyManagerImpl. */
#include <openssl/err.h>
#include <openssl/x509v3.h>

#include "base/err.h"
#include "base/strbuf.h"
#include "kafka/security/tls_parts.h"

/* Loads the key into the slot of its type: in the connection or, if that is NULL, in the context. */
static bool use_key(SSL_CTX *side, SSL *connection, const struct keystore *k) {
    STACK_OF(X509) *above = sk_X509_dup(k->chain);
    X509 *own = sk_X509_shift(above);
    bool done = connection ? SSL_use_cert_and_key(connection, own, k->key, above, 1)
                           : SSL_CTX_use_cert_and_key(side, own, k->key, above, 1);
    sk_X509_free(above);
    return done;
}

/* A client says which host it wants; a server, which authorities it trusts. */
static bool is_asked_for(SSL *connection, const struct keystore *k) {
    if (SSL_is_server(connection)) {
        const char *host = SSL_get_servername(connection, TLSEXT_NAMETYPE_host_name);
        return host && X509_check_host(sk_X509_value(k->chain, 0), host, 0, 0, NULL) == 1;
    }

    const STACK_OF(X509_NAME) *authorities = SSL_get0_peer_CA_list(connection);
    for (int i = 0; i < sk_X509_num(k->chain); i++)
        for (int j = 0; j < sk_X509_NAME_num(authorities); j++)
            if (!X509_NAME_cmp(X509_get_issuer_name(sk_X509_value(k->chain, i)),
                               sk_X509_NAME_value(authorities, j)))
                return true;
    return false;
}

/* A certificate that the peer would refuse for its dates or its purpose is worse than one with another
 * name. */
static int merit(SSL *connection, const struct keystore *k) {
    X509 *own = sk_X509_value(k->chain, 0);
    uint32_t purpose = SSL_is_server(connection) ? XKU_SSL_SERVER : XKU_SSL_CLIENT;
    bool is_current = X509_cmp_current_time(X509_get0_notBefore(own)) < 0 &&
                      X509_cmp_current_time(X509_get0_notAfter(own)) > 0;
    bool has_purpose = X509_get_extended_key_usage(own) & (purpose | XKU_ANYEKU);
    return 4 * is_current + 2 * has_purpose + is_asked_for(connection, k);
}

/* Loads the keys with the highest merit, from the last to the first, so that an earlier one replaces a later
 * one of its type. */
static void use_best(SSL *connection, const struct keystore *k, int best) {
    if (k->next) use_best(connection, k->next, best);
    if (merit(connection, k) == best) use_key(NULL, connection, k);
}

static int choose_keys(SSL *connection, void *keys) {
    int best = 0;
    for (const struct keystore *k = keys; k; k = k->next) {
        int own = merit(connection, k);
        if (own > best) best = own;
    }

    /* A key that is too weak cannot be loaded. */
    SSL_certs_clear(connection);
    for (; best >= 0 && !SSL_get_certificate(connection); best--) use_best(connection, keys, best);
    ERR_clear_error();
    return 1;
}

void tls_keys_borrow(SSL_CTX *side, struct keystore *keys) { SSL_CTX_set_cert_cb(side, choose_keys, keys); }

static void release_keys(void *keys) { keystore_free(keys); }

int tls_keys_install(SSL_CTX *side, struct keystore *keys, struct strbuf *error) {
    const struct keystore *usable = keys;
    while (usable && !use_key(side, NULL, usable)) usable = usable->next;

    unsigned long last = ERR_peek_last_error();
    int reason = ERR_GET_REASON(last);
    ERR_clear_error();
    if (!usable) {
        bool weak = reason == SSL_R_EE_KEY_TOO_SMALL || reason == SSL_R_CA_KEY_TOO_SMALL ||
                    reason == SSL_R_CA_MD_TOO_WEAK;
        strbuf_addf(error, "the certificate of the keystore cannot be used: %s%s",
                    ERR_reason_error_string(last) ?: "unknown error", weak ? "; " TLS_WEAK_ADVICE : "");
        return OE_INVALID;
    }

    if (keys->next) {
        tls_keep_with(side, keystore_ref(keys), release_keys);
        tls_keys_borrow(side, keys);
    }
    return 0;
}
