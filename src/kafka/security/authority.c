#include "kafka/security/authority.h"

#include <openssl/asn1.h>
#include <openssl/ec.h>
#include <openssl/rand.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <string.h>

#include "base/strbuf.h"

enum { SERIAL = 16, NAMES_MAX = 64 << 10, BEFORE_S = 3600 /* clocks differ */ };

EVP_PKEY *authority_key(void) { return EVP_EC_gen("P-256"); }

static bool extend(X509 *c, X509 *issuer, int nid, const char *value) {
    X509V3_CTX context;
    X509V3_set_ctx(&context, issuer, c, NULL, NULL, 0);
    X509_EXTENSION *e = X509V3_EXT_conf_nid(NULL, &context, nid, value);
    bool ok = e && X509_add_ext(c, e, -1);
    X509_EXTENSION_free(e);
    return ok;
}

static X509_NAME *named(const char *subject) {
    X509_NAME *name = X509_NAME_new();
    if (name) X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_UTF8, (const uint8_t *)subject, -1, -1, 0);
    return name;
}

static bool set_serial(X509 *c) {
    uint8_t bytes[SERIAL];
    if (RAND_bytes(bytes, SERIAL) != 1) return false;
    bytes[0] = (uint8_t)((bytes[0] & 0x7f) | 0x40); /* positive, and always as long */
    BIGNUM *n = BN_bin2bn(bytes, SERIAL, NULL);
    bool ok = n && BN_to_ASN1_INTEGER(n, X509_get_serialNumber(c));
    BN_free(n);
    return ok;
}

/* What all have. */
static X509 *begin(EVP_PKEY *key, const X509_NAME *name, int days) {
    X509 *c = X509_new();
    bool ok = c && name && X509_set_version(c, X509_VERSION_3) && set_serial(c) &&
              X509_set_subject_name(c, name) && X509_gmtime_adj(X509_getm_notBefore(c), -BEFORE_S) &&
              X509_time_adj_ex(X509_getm_notAfter(c), days, 0, NULL) && X509_set_pubkey(c, key);
    if (ok) return c;
    X509_free(c);
    return NULL;
}

static X509 *finish(X509 *c, EVP_PKEY *signer, bool ok) {
    if (ok && X509_sign(c, signer, EVP_sha256())) return c;
    X509_free(c);
    return NULL;
}

X509 *authority_root(EVP_PKEY *key, const char *subject, int days) {
    X509_NAME *name = named(subject);
    X509 *c = begin(key, name, days);
    X509_NAME_free(name);
    return finish(c, key,
                  c && X509_set_issuer_name(c, X509_get_subject_name(c)) &&
                      extend(c, c, NID_basic_constraints, "critical,CA:TRUE") &&
                      extend(c, c, NID_key_usage, "critical,keyCertSign,cRLSign") &&
                      extend(c, c, NID_subject_key_identifier, "hash"));
}

/* "h1,10.0.0.1" → "DNS:h1,IP:10.0.0.1". */
static void alternative_names(const char *names, struct strbuf *to) {
    size_t n;
    for (const char *p = names; *p; p += n) {
        char one[256];
        p += strspn(p, ", ");
        n = strcspn(p, ", ");
        if (!n || n >= sizeof one) continue;
        memcpy(one, p, n);
        one[n] = 0;
        ASN1_OCTET_STRING *ip = a2i_IPADDRESS(one);
        strbuf_addf(to, "%s%s:%s", to->len ? "," : "", ip ? "IP" : "DNS", one);
        ASN1_OCTET_STRING_free(ip);
    }
}

/* names: the extension's text; NULL: that of `old`. */
static X509 *sign(X509 *root, EVP_PKEY *root_key, EVP_PKEY *key, const X509_NAME *subject, const char *names,
                  const X509 *old, int days) {
    X509 *c = begin(key, subject, days);
    int at = old ? X509_get_ext_by_NID(old, NID_subject_alt_name, -1) : -1;
    bool ok = c && X509_set_issuer_name(c, X509_get_subject_name(root)) &&
              extend(c, root, NID_basic_constraints, "critical,CA:FALSE") &&
              extend(c, root, NID_key_usage, "critical,digitalSignature") &&
              extend(c, root, NID_ext_key_usage, "serverAuth,clientAuth") &&
              extend(c, root, NID_subject_key_identifier, "hash") &&
              extend(c, root, NID_authority_key_identifier, "keyid") &&
              (!names || !*names || extend(c, root, NID_subject_alt_name, names)) &&
              (at < 0 || X509_add_ext(c, X509_get_ext(old, at), -1));
    return finish(c, root_key, ok);
}

X509 *authority_sign(X509 *root, EVP_PKEY *root_key, EVP_PKEY *key, const char *subject, const char *names,
                     int days) {
    struct strbuf list;
    X509_NAME *name = named(subject);
    strbuf_init(&list, NAMES_MAX);
    alternative_names(names, &list);
    X509 *c = sign(root, root_key, key, name, strbuf_str(&list), NULL, days);
    X509_NAME_free(name);
    strbuf_free(&list);
    return c;
}

X509 *authority_renew(X509 *root, EVP_PKEY *root_key, EVP_PKEY *key, const X509 *old, int days) {
    return sign(root, root_key, key, X509_get_subject_name(old), NULL, old, days);
}

int authority_days_left(const X509 *certificate) {
    int days = 0, seconds = 0;
    ASN1_TIME_diff(&days, &seconds, NULL, X509_get0_notAfter(certificate));
    return days - (seconds < 0);
}

void authority_end(const X509 *certificate, char text[AUTHORITY_DATE]) {
    ASN1_GENERALIZEDTIME *t = ASN1_TIME_to_generalizedtime(X509_get0_notAfter(certificate), NULL);
    const char *digits = t ? (const char *)ASN1_STRING_get0_data(t) : "00000000"; /* 20270125120000Z */
    snprintf(text, AUTHORITY_DATE, "%.4s-%.2s-%.2s", digits, digits + 4, digits + 6);
    ASN1_GENERALIZEDTIME_free(t);
}
