/* What is asked before a context counts (kafka/security/tls_context.h). */
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <string.h>
#include <strings.h>

#include "base/err.h"
#include "base/io/net/socket.h"
#include "base/strbuf.h"
#include "kafka/security/subject.h"
#include "kafka/security/tls_context.h"

enum { NAMES_MAX = 64 << 10, ROUNDS = 20 };

/* ---- the names in a certificate ---- */

/* Is each alternative name of `old` one of `next`? */
static bool has_names_of(X509 *next, X509 *old) {
    GENERAL_NAMES *had = X509_get_ext_d2i(old, NID_subject_alt_name, NULL, NULL),
                  *has = X509_get_ext_d2i(next, NID_subject_alt_name, NULL, NULL);
    bool all = true;
    for (int i = 0; i < sk_GENERAL_NAME_num(had) && all; i++) {
        all = false;
        for (int k = 0; k < sk_GENERAL_NAME_num(has) && !all; k++)
            all = !GENERAL_NAME_cmp(sk_GENERAL_NAME_value(had, i), sk_GENERAL_NAME_value(has, k));
    }
    GENERAL_NAMES_free(had);
    GENERAL_NAMES_free(has);
    return all;
}

/* As Java shows them: [[2, localhost], [7, 127.0.0.1]]. */
static void add_names(X509 *c, struct strbuf *out) {
    GENERAL_NAMES *names = X509_get_ext_d2i(c, NID_subject_alt_name, NULL, NULL);
    strbuf_adds(out, "[");
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
        int type;
        const ASN1_STRING *value = GENERAL_NAME_get0_value(sk_GENERAL_NAME_value(names, i), &type);
        char address[48] = "";
        strbuf_addf(out, "%s[%d, ", i ? ", " : "", type);
        if (type == GEN_IPADD)
            socket_address_text(ASN1_STRING_get0_data(value), (size_t)ASN1_STRING_length(value), address);
        if (type == GEN_DNS || type == GEN_EMAIL || type == GEN_URI)
            strbuf_add(out, ASN1_STRING_get0_data(value), (size_t)ASN1_STRING_length(value));
        strbuf_addf(out, "%s]", address);
    }
    strbuf_adds(out, "]");
    GENERAL_NAMES_free(names);
}

/* The subject with a space after each comma, likewise. */
static void add_subject(X509 *c, struct strbuf *out) {
    struct strbuf text;
    strbuf_init(&text, NAMES_MAX);
    subject_text(c, &text);
    for (const char *p = strbuf_str(&text); *p; p++) {
        strbuf_add(out, p, 1);
        if (*p == ',') strbuf_adds(out, " ");
        if (*p == '\\' && p[1]) strbuf_add(out, ++p, 1);
    }
    strbuf_free(&text);
}

static const char *alias(const struct keystore *k) { return k->alias ? k->alias : "kafka"; }

static int check_names(const struct keystore *now, const struct keystore *next, bool other_dn,
                       bool other_names, struct strbuf *error) {
    X509 *old = sk_X509_value(now->chain, 0), *new = sk_X509_value(next->chain, 0);
    struct strbuf before, after;
    int err = 0;
    strbuf_init(&before, NAMES_MAX);
    strbuf_init(&after, NAMES_MAX);
    add_subject(old, &before);
    add_subject(new, &after);
    if (!other_dn && strcasecmp(strbuf_str(&before), strbuf_str(&after)) != 0) {
        strbuf_addf(
            error,
            "Keystore DistinguishedName does not match:  existing={alias=%s, DN=%s}, new={alias=%s, DN=%s}",
            alias(now), strbuf_str(&before), alias(next), strbuf_str(&after));
        err = OE_INVALID;
    } else if (!other_names && !has_names_of(new, old)) {
        strbuf_reset(&before);
        strbuf_reset(&after);
        add_names(old, &before);
        add_names(new, &after);
        strbuf_addf(
            error,
            "Keystore SubjectAltNames do not match:  existing={alias=%s, SAN=%s}, new={alias=%s, SAN=%s}",
            alias(now), strbuf_str(&before), alias(next), strbuf_str(&after));
        err = OE_INVALID;
    }
    strbuf_free(&before);
    strbuf_free(&after);
    return err;
}

/* Each of the old certificates needs a successor. The error compares it with the first new one. */
static int check_all_names(const struct keystore *now, const struct keystore *next, bool other_dn,
                           bool other_names, struct strbuf *error) {
    struct strbuf unused;
    strbuf_init(&unused, NAMES_MAX);
    int err = 0;
    for (; now && !err; now = now->next) {
        const struct keystore *successor = next;
        while (successor && check_names(now, successor, other_dn, other_names, &unused))
            successor = successor->next;
        if (!successor) err = check_names(now, next, other_dn, other_names, error);
    }
    strbuf_free(&unused);
    return err;
}

int tls_context_may_follow(const struct tls_context *now, const struct tls_context *next, bool other_dn,
                           bool other_names, struct strbuf *error) {
    const char *why = NULL;
    if (!now->keys && next->keys)
        why = "Cannot add SSL keystore to an existing listener for which no keystore was configured.";
    else if (now->keys && !next->keys)
        why = "Cannot remove the SSL keystore from an existing listener for which a keystore was configured.";
    if (!why && now->keys) {
        int err = check_all_names(now->keys, next->keys, other_dn, other_names, error);
        if (err) return err;
    }
    if (!why && !now->trusted && next->trusted)
        why = "Cannot add SSL truststore to an existing listener for which no truststore was configured.";
    if (why) strbuf_adds(error, why);
    return why ? OE_INVALID : 0;
}

/* ---- a handshake in memory ---- */

static SSL *side(SSL_CTX *context, BIO *bytes) {
    SSL *s = SSL_new(context);
    if (!s || !bytes) abort();
    SSL_set_bio(s, bytes, bytes);
    return s;
}

/* 1: it is over; 0: it continues; -1: it has failed. */
static int step(SSL *s) {
    int r = SSL_do_handshake(s);
    if (r == 1) return 1;
    int error = SSL_get_error(s, r);
    return error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE ? 0 : -1;
}

static void add_reason(SSL *client, SSL *server, struct strbuf *error) {
    long shown = SSL_get_verify_result(client), asked = SSL_get_verify_result(server);
    const char *reason = ERR_reason_error_string(ERR_peek_error());
    if (shown != X509_V_OK || asked != X509_V_OK)
        strbuf_addf(error, "the truststore does not accept the certificate of the keystore: %s",
                    X509_verify_cert_error_string(shown != X509_V_OK ? shown : asked));
    else
        strbuf_addf(error, "a client with these settings cannot connect to a server with them: %s",
                    reason ? reason : "the handshake does not complete");
}

int tls_context_try(const struct tls_context *client, const struct tls_context *server,
                    struct strbuf *error) {
    BIO *ends[2] = {0};
    ERR_clear_error();
    if (!BIO_new_bio_pair(&ends[0], 0, &ends[1], 0)) abort();
    SSL *c = side(client->client, ends[0]), *s = side(server->server, ends[1]);
    SSL_set_connect_state(c);
    SSL_set_accept_state(s);
    int connected = 0, accepted = 0;
    for (int i = 0; i < ROUNDS && connected >= 0 && accepted >= 0 && !(connected && accepted); i++) {
        connected = step(c);
        if (connected >= 0) accepted = step(s);
    }
    bool done = connected == 1 && accepted == 1;
    if (!done) add_reason(c, s, error);
    SSL_free(c);
    SSL_free(s);
    ERR_clear_error();
    return done ? 0 : OE_INVALID;
}
