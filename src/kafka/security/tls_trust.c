/* Which certificates of peers are accepted. OpenSSL verifies them, and is brought in line with Java's
 * PKIXValidator where stores in use depend on that:
 *
 * 1. A certificate in the trust store (an anchor) ends a chain, whoever signed it and whatever its dates.
 *    Unlike in Java, a client whose own certificate is the anchor still loses its access when that expires.
 * 2. Of several anchors with one subject, as during the renewal of an authority, each is tried.
 * 3. anyExtendedKeyUsage allows every purpose.
 * 4. With revocation, each certificate below the anchor needs a current list that does not name it. That is
 *    checked in a second pass, because a certificate says where its list is, and a stranger's must not make
 *    this process fetch anything. A handshake waits for a list that is fetched for the first time. A client
 *    on a loop says so with this_thread.hurries, and its handshake pauses instead. OpenSSL cannot pause a
 *    server's handshake, so those run on workers. */
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdlib.h>
#include <string.h>

#include "base/charset.h"
#include "base/err.h"
#include "base/io/dry_run.h"
#include "base/io/fs/file.h"
#include "base/io/thread.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/strbuf.h"
#include "kafka/security/revocation.h"
#include "kafka/security/subject.h"
#include "kafka/security/tls_parts.h"

enum { SUBJECT_MAX = 4 << 10, LIST_FILE_MAX = 32 << 20 };

/* Lives as long as OpenSSL's context. */
struct trust {
    bool is_server;
    bool has_store;             /* false: the system's authorities are the anchors */
    STACK_OF(X509) * namesakes; /* anchors that share their subject with another */

    unsigned long revocation_flags; /* OpenSSL's flags; 0: revocation is not checked */
    STACK_OF(X509_CRL) * lists;     /* from the settings */
    struct revocation *points;      /* NULL: distribution points are not asked */
};

static bool has_expired(const X509 *certificate) {
    return X509_cmp_current_time(X509_get0_notAfter(certificate)) < 0;
}

static void warn_of_anchor(const X509 *anchor) {
    struct strbuf subject;
    char end[AUTHORITY_DATE];
    strbuf_init(&subject, SUBJECT_MAX);
    subject_text(anchor, &subject);
    authority_end(anchor, end);
    LOG_LIMITED(LOG_WARN, "server",
                "%s in the trust store %s%s, and what it has signed is still trusted: replace it",
                strbuf_str(&subject), has_expired(anchor) ? "expired on " : "is not valid yet",
                has_expired(anchor) ? end : "");
    strbuf_free(&subject);
}

/* ---- one attempt ---- */

bool tls_allows_any_purpose(X509 *certificate, bool is_peer) {
    uint32_t extensions = X509_get_extension_flags(certificate);
    return (extensions & EXFLAG_XKUSAGE) && (X509_get_extended_key_usage(certificate) & XKU_ANYEKU) &&
           !(extensions & EXFLAG_NSCERT) &&
           (!is_peer || (X509_get_key_usage(certificate) & KU_DIGITAL_SIGNATURE));
}

/* OpenSSL asks at each fault whether to continue. */
static int is_forgiven(int good, X509_STORE_CTX *attempt) {
    if (good) return 1;
    const struct trust *trust = X509_STORE_CTX_get_app_data(attempt);
    int fault = X509_STORE_CTX_get_error(attempt), depth = X509_STORE_CTX_get_error_depth(attempt);
    if (fault == X509_V_ERR_INVALID_PURPOSE)
        return tls_allows_any_purpose(X509_STORE_CTX_get_current_cert(attempt), depth == 0);

    /* In the second pass, whatever is wrong with an anchor is about a list. */
    bool is_anchor = depth >= X509_STORE_CTX_get_num_untrusted(attempt);
    bool second_pass =
        X509_VERIFY_PARAM_get_flags(X509_STORE_CTX_get0_param(attempt)) & X509_V_FLAG_CRL_CHECK;
    bool dates = fault == X509_V_ERR_CERT_HAS_EXPIRED || fault == X509_V_ERR_CERT_NOT_YET_VALID;
    bool is_clients_own = trust->is_server && depth == 0;
    return is_anchor && (second_pass || (dates && trust->has_store && !is_clients_own));
}

/* Verifies what the peer has shown. anchor: the only one to trust; NULL: any. lists: NULL in the first pass.
 * Returns X509_V_OK and, unless it is NULL, the chain in *chain (the caller frees it); or OpenSSL's
 * reason. */
static int attempt_verify(struct trust *trust, X509_STORE_CTX *shown, X509 *anchor,
                          STACK_OF(X509_CRL) * lists, STACK_OF(X509) * *chain) {
    X509_STORE_CTX *attempt = X509_STORE_CTX_new();
    STACK_OF(X509) *anchors = sk_X509_new_null();
    int result = X509_V_ERR_OUT_OF_MEM;
    if (!attempt || !anchors || (anchor && !sk_X509_push(anchors, anchor))) goto out;
    if (!X509_STORE_CTX_init(attempt, X509_STORE_CTX_get0_store(shown), X509_STORE_CTX_get0_cert(shown),
                             X509_STORE_CTX_get0_untrusted(shown)) ||
        !X509_VERIFY_PARAM_set1(X509_STORE_CTX_get0_param(attempt), X509_STORE_CTX_get0_param(shown)) ||
        !X509_STORE_CTX_set_app_data(attempt, trust))
        goto out;

    X509_STORE_CTX_set_verify_cb(attempt, is_forgiven);
    if (anchor) X509_STORE_CTX_set0_trusted_stack(attempt, anchors);
    if (lists) {
        X509_STORE_CTX_set0_crls(attempt, lists);
        X509_STORE_CTX_set_flags(attempt, trust->revocation_flags);
    }

    if (X509_verify_cert(attempt) > 0) {
        result = X509_V_OK;
        if (chain) *chain = X509_STORE_CTX_get1_chain(attempt);
    } else {
        result = X509_STORE_CTX_get_error(attempt) ?: X509_V_ERR_UNSPECIFIED;
    }
out:
    X509_STORE_CTX_free(attempt);
    sk_X509_free(anchors);
    return result;
}

/* ---- a handshake ---- */

/* Begins to fetch all lists of the chain together. true: the handshake has been paused for one of them. */
static bool pause_for_lists(struct trust *trust, X509_STORE_CTX *shown, STACK_OF(X509) * chain) {
    bool is_ready = true;
    for (int i = 0; trust->points && i < sk_X509_num(chain) - 1; i++)
        is_ready &= revocation_prepare(trust->points, sk_X509_value(chain, i));
    if (is_ready || trust->is_server || !this_thread.hurries) return false;

    SSL *connection = X509_STORE_CTX_get_ex_data(shown, SSL_get_ex_data_X509_STORE_CTX_idx());
    return SSL_set_retry_verify(connection);
}

static int check_revocation(struct trust *trust, X509_STORE_CTX *shown, X509 *anchor,
                            STACK_OF(X509) * chain) {
    if (trust->points && dry_run) return X509_V_OK; /* which fetches no lists */

    STACK_OF(X509_CRL) *lists = sk_X509_CRL_dup(trust->lists);
    if (!lists) return X509_V_ERR_OUT_OF_MEM;
    for (int i = 0; i < sk_X509_CRL_num(lists); i++) X509_CRL_up_ref(sk_X509_CRL_value(lists, i));
    for (int i = 0; trust->points && i < sk_X509_num(chain) - 1; i++)
        revocation_lists_of(trust->points, sk_X509_value(chain, i), lists);

    int result = attempt_verify(trust, shown, anchor, lists, NULL);
    sk_X509_CRL_pop_free(lists, X509_CRL_free);
    return result;
}

static int verify_peer(X509_STORE_CTX *shown, void *arg) {
    struct trust *trust = arg;
    STACK_OF(X509) *chain = NULL;
    X509 *anchor = NULL;
    ERR_set_mark();

    /* OpenSSL takes the first anchor with the issuer's name, and gives up if that has not signed. */
    int result = attempt_verify(trust, shown, NULL, NULL, &chain);
    for (int i = 0; result != X509_V_OK && i < sk_X509_num(trust->namesakes); i++) {
        anchor = sk_X509_value(trust->namesakes, i);
        if (attempt_verify(trust, shown, anchor, NULL, &chain) == X509_V_OK) result = X509_V_OK;
    }
    if (result == X509_V_OK && !chain) result = X509_V_ERR_OUT_OF_MEM;

    /* After a pause, OpenSSL calls this function again. */
    if (result == X509_V_OK && trust->revocation_flags && !pause_for_lists(trust, shown, chain))
        result = check_revocation(trust, shown, anchor, chain);

    if (result == X509_V_OK) {
        const X509 *used = sk_X509_value(chain, sk_X509_num(chain) - 1);
        if (has_expired(used) || X509_cmp_current_time(X509_get0_notBefore(used)) > 0) warn_of_anchor(used);
    } else if (result == X509_V_ERR_EE_KEY_TOO_SMALL || result == X509_V_ERR_CA_KEY_TOO_SMALL ||
               result == X509_V_ERR_CA_MD_TOO_WEAK) {
        LOG_LIMITED(LOG_WARN, "server", "a peer's certificate is too weak: " TLS_WEAK_ADVICE);
    }

    /* OpenSSL's own check also leaves a rejected chain there, and tls_why names its subject. */
    if (result != X509_V_OK)
        X509_STORE_CTX_set0_verified_chain(shown, X509_chain_up_ref(X509_STORE_CTX_get0_untrusted(shown)));

    ERR_pop_to_mark();
    sk_X509_pop_free(chain, X509_free);
    X509_STORE_CTX_set_error(shown, result);
    return result == X509_V_OK;
}

/* ---- a context ---- */

/* The authorities of the system, wherever it keeps them. */
static void trust_system(SSL_CTX *side) {
    static const char *const files[] = {"/etc/ssl/certs/ca-certificates.crt",
                                        "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem",
                                        "/etc/ssl/cert.pem"};
    struct fs_stat st;
    SSL_CTX_set_default_verify_paths(side);
    for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
        if (fs_stat(fs_real(), files[i], &st)) continue;
        SSL_CTX_load_verify_file(side, files[i]);
        return;
    }
}

static bool has_namesake(const STACK_OF(X509) * anchors, const X509 *anchor) {
    for (int i = 0; i < sk_X509_num(anchors); i++) {
        const X509 *other = sk_X509_value(anchors, i);
        if (!X509_subject_name_cmp(other, anchor) && X509_cmp(other, anchor)) return true;
    }
    return false;
}

/* Is it a root, or is its issuer an anchor, too? */
static bool has_issuer(const STACK_OF(X509) * anchors, X509 *anchor) {
    if (X509_self_signed(anchor, false) == 1) return true;
    for (int i = 0; i < sk_X509_num(anchors); i++)
        if (X509_check_issued(sk_X509_value(anchors, i), anchor) == X509_V_OK) return true;
    return false;
}

/* Returns whether one of them is trusted only by rule 1. */
static bool add_anchors(SSL_CTX *side, struct trust *trust, const STACK_OF(X509) * anchors) {
    X509_STORE *store = SSL_CTX_get_cert_store(side);
    bool any_unusual = false;
    X509_STORE_set_flags(store, X509_V_FLAG_PARTIAL_CHAIN);

    for (int i = 0; i < sk_X509_num(anchors); i++) {
        X509 *anchor = sk_X509_value(anchors, i);
        X509_STORE_add_cert(store, anchor);
        SSL_CTX_add_client_CA(side, anchor);
        if (has_namesake(anchors, anchor)) X509_add_cert(trust->namesakes, anchor, X509_ADD_FLAG_UP_REF);
        if (trust->is_server && has_expired(anchor)) warn_of_anchor(anchor);
        any_unusual |= has_expired(anchor) || !has_issuer(anchors, anchor);
    }
    return any_unusual;
}

/* Adds the lists in the file; they are read again with the stores, when it changes. */
static int read_lists(struct trust *trust, const char *path) {
    uint8_t *bytes;
    size_t n;
    if (fs_read_all(fs_real(), path, LIST_FILE_MAX, &bytes, &n)) return 0;
    charset_normalize((char **)&bytes, &n);
    int found = revocation_parse((const char *)bytes, n, trust->lists);
    OPENSSL_cleanse(bytes, n); /* a trust store may be a key store, too */
    free(bytes);
    return found;
}

static int set_revocation(struct trust *trust, const struct tls_settings *s, const struct tls_context *c,
                          struct strbuf *error) {
    if (s->revocation_file) { /* librdkafka checks only the peer's own certificate */
        trust->revocation_flags = X509_V_FLAG_CRL_CHECK;
        if (!read_lists(trust, s->revocation_file)) {
            strbuf_addf(error, "ssl.crl.location=%s cannot be read, or holds no revocation list",
                        s->revocation_file);
            return OE_INVALID;
        }
    }
    if (!s->checks_revocation) return 0;

    trust->revocation_flags = X509_V_FLAG_CRL_CHECK | X509_V_FLAG_CRL_CHECK_ALL;
    const char *text = s->truststore.certificates;
    if (text) revocation_parse(text, strlen(text), trust->lists);
    if (s->truststore.location) read_lists(trust, s->truststore.location);

    if (c->points) {
        /* Peers mostly have this side's authority, and the first of them should not wait for its list. */
        trust->points = revocation_ref(c->points);
        for (int i = 0; c->keys && i < sk_X509_num(c->keys->chain); i++)
            revocation_prepare(trust->points, sk_X509_value(c->keys->chain, i));
    } else if (!sk_X509_CRL_num(trust->lists)) {
        strbuf_adds(error,
                    "-Dcom.sun.net.ssl.checkRevocation=true would refuse every certificate, because there "
                    "are no revocation lists: add -Dcom.sun.security.enableCRLDP=true, or append the lists "
                    "to a trust store in PEM");
        return OE_INVALID;
    }
    return 0;
}

static void trust_free(void *arg) {
    struct trust *trust = arg;
    sk_X509_pop_free(trust->namesakes, X509_free);
    sk_X509_CRL_pop_free(trust->lists, X509_CRL_free);
    revocation_unref(trust->points);
    free(trust);
}

int tls_trust_install(SSL_CTX *side, bool server, const struct tls_settings *s, struct tls_context *c,
                      struct strbuf *error) {
    struct trust *trust = xcalloc(1, sizeof *trust);
    *trust = (struct trust){.is_server = server,
                            .has_store = c->trusted,
                            .namesakes = sk_X509_new_null(),
                            .lists = sk_X509_CRL_new_null()};
    tls_keep_with(side, trust, trust_free);
    SSL_CTX_set_app_data(side, trust);
    SSL_CTX_set_cert_verify_callback(side, verify_peer, trust);

    if (c->trusted)
        c->beyond_openssl |= add_anchors(side, trust, c->trusted->trusted);
    else
        trust_system(side);
    c->beyond_openssl |= sk_X509_num(trust->namesakes) > 0 || s->checks_revocation;

    int err = set_revocation(trust, s, c, error);
    if (trust->revocation_flags) { /* a resumed session would not be checked again */
        SSL_CTX_set_options(side, SSL_OP_NO_TICKET);
        SSL_CTX_set_num_tickets(side, 0);
    }
    return err;
}

bool tls_trust_borrow(SSL_CTX *side, SSL_CTX *lender) {
    SSL_CTX_set_verify(side, SSL_VERIFY_PEER, NULL);
    SSL_CTX_set_cert_verify_callback(side, verify_peer, SSL_CTX_get_app_data(lender));
    return SSL_CTX_set1_verify_cert_store(side, SSL_CTX_get_cert_store(lender));
}
