/* Files are read each time, so that updates take effect. */
#include "client/assertion.h"

#include <ctype.h>
#include <inttypes.h>
#include <jansson.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/base64.h"
#include "base/charset.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/file.h"
#include "base/mem.h"
#include "base/secret.h"
#include "kafka/security/pkcs8.h"

enum { FILE_MAX = 1 << 20, HALF = 32, EXP_SECONDS = 300, NBF_SECONDS = 60 };

struct assertion {
    char *file; /* NULL: it is made */
    char *algorithm, *key_file, *passphrase, *template_file;
    char *audience, *issuer, *subject; /* or NULL */
    int64_t exp_seconds, nbf_seconds;
    bool has_id;
};

static int64_t number(const char *text, int64_t fallback) {
    return text ? strtoll(text, NULL, 10) : fallback;
}

static char *copy(const char *s) { return s && *s ? xstrdup(s) : NULL; }

int assertion_read(struct assertion **out, const char *(*get)(const void *from, const char *name),
                   const void *from, bool needed, struct strbuf *error) {
#define GET(name) get(from, "sasl.oauthbearer.assertion." name)
    *out = NULL;
    if (!GET("file") && !GET("claim.iss") && !needed) return 0;
    struct assertion *a = *out = xcalloc(1, sizeof *a);
    *a = (struct assertion){.file = copy(GET("file")),
                            .algorithm = copy(GET("algorithm")),
                            .key_file = copy(GET("private.key.file")),
                            .passphrase = secret_copy(GET("private.key.passphrase")),
                            .template_file = copy(GET("template.file")),
                            .audience = copy(GET("claim.aud")),
                            .issuer = copy(GET("claim.iss")),
                            .subject = copy(GET("claim.sub")),
                            .exp_seconds = number(GET("claim.exp.seconds"), EXP_SECONDS),
                            .nbf_seconds = number(GET("claim.nbf.seconds"), NBF_SECONDS),
                            .has_id =
                                GET("claim.jti.include") && !strcasecmp(GET("claim.jti.include"), "true")};
#undef GET
    if (!a->algorithm) a->algorithm = xstrdup("RS256");
    bool known = !strcasecmp(a->algorithm, "RS256") || !strcasecmp(a->algorithm, "ES256");
    if (a->file || (a->key_file && known)) return 0;
    if (known)
        strbuf_adds(error, "OAUTHBEARER: an assertion needs sasl.oauthbearer.assertion.private.key.file to "
                           "sign it, or sasl.oauthbearer.assertion.file to read it from");
    else
        strbuf_addf(
            error,
            "sasl.oauthbearer.assertion.algorithm=%s is not supported; the choices are RS256 and ES256",
            a->algorithm);
    assertion_free(a);
    *out = NULL;
    return OE_INVALID;
}

void assertion_free(struct assertion *a) {
    if (!a) return;
    secret_free(a->passphrase);
    free(a->file);
    free(a->algorithm);
    free(a->key_file);
    free(a->template_file);
    free(a->audience);
    free(a->issuer);
    free(a->subject);
    free(a);
}

/* Without the blanks around it. */
static int read_file(const char *path, struct strbuf *out, struct strbuf *error) {
    uint8_t *text = NULL;
    size_t n = 0, from = 0;
    int err = fs_read_all(fs_real(), path, FILE_MAX, &text, &n);
    if (err) {
        strbuf_addf(error, "%s cannot be read: %s", path, oerr_text(err));
        return OE_INVALID;
    }
    charset_normalize((char **)&text, &n);
    while (n && isspace(text[n - 1])) n--;
    while (from < n && isspace(text[from])) from++;
    strbuf_add(out, text + from, n - from);
    explicit_bzero(text, n);
    free(text);
    return 0;
}

/* ---- what it says ---- */

static void set(json_t *to, const char *name, const char *text) {
    if (text) json_object_set_new(to, name, json_string(text));
}

/* What is fixed, then the template's, then what changes with the time: the later one counts. */
static int write_claims(const struct assertion *a, json_t *header, json_t *claims, struct strbuf *error) {
    int64_t now = clock_wall_ms() / 1000;
    set(claims, "aud", a->audience);
    set(claims, "iss", a->issuer);
    set(claims, "sub", a->subject);
    if (a->template_file) {
        struct strbuf text;
        strbuf_init(&text, FILE_MAX);
        int err = read_file(a->template_file, &text, error);
        json_t *all = err ? NULL : json_loadb(strbuf_str(&text), text.len, 0, NULL);
        strbuf_free(&text);
        if (!err && !json_is_object(all)) strbuf_addf(error, "%s is not a JSON object", a->template_file);
        if (json_is_object(all)) {
            json_object_update(header, json_object_get(all, "header"));
            json_object_update(claims, json_object_get(all, "payload"));
        }
        json_decref(all);
        if (error->len) return OE_INVALID;
    }
    set(header, "alg", a->algorithm);
    set(header, "typ", "JWT");
    json_object_set_new(claims, "iat", json_integer(now));
    json_object_set_new(claims, "exp", json_integer(now + a->exp_seconds));
    json_object_set_new(claims, "nbf", json_integer(now - a->nbf_seconds));
    if (a->has_id) {
        char id[40];
        snprintf(id, sizeof id, "%016" PRIx64 "%016" PRIx64, clock_entropy(), clock_entropy());
        set(claims, "jti", id);
    }
    return 0;
}

static void add_url(struct strbuf *out, const void *bytes, size_t n) {
    size_t from = out->len;
    base64_add(out, bytes, n);
    if (!strbuf_ok(out)) return;
    while (out->len > from && out->s[out->len - 1] == '=') out->len--;
    out->s[out->len] = 0;
    for (char *p = out->s + from; *p; p++) *p = *p == '+' ? '-' : *p == '/' ? '_' : *p;
}

static void add_json(struct strbuf *out, const json_t *value) {
    char *text = json_dumps(value, JSON_COMPACT);
    if (text) add_url(out, text, strlen(text));
    free(text);
}

/* ---- its signature ---- */

/* OpenSSL alone does not know the old algorithms that may protect a key. NULL: it cannot be opened. */
static EVP_PKEY *decrypt_key(const char *text, const char *passphrase) {
    BIO *from = BIO_new_mem_buf(text, -1);
    X509_SIG *encrypted = from ? PEM_read_bio_PKCS8(from, NULL, NULL, NULL) : NULL;
    EVP_PKEY *key = NULL;
    if (encrypted && pkcs8_decrypt(encrypted, passphrase, &key)) key = NULL;
    X509_SIG_free(encrypted);
    BIO_free(from);
    return key;
}

static EVP_PKEY *read_key(const struct assertion *a, struct strbuf *error) {
    struct strbuf text;
    strbuf_init(&text, FILE_MAX);
    EVP_PKEY *key = NULL;
    if (!read_file(a->key_file, &text, error)) {
        BIO *from = BIO_new_mem_buf(strbuf_str(&text), (int)text.len);
        char *with = a->passphrase ? a->passphrase : (char *)(uintptr_t) "";
        if (from) key = PEM_read_bio_PrivateKey(from, NULL, NULL, with);
        BIO_free(from);
        if (!key && a->passphrase) key = decrypt_key(strbuf_str(&text), a->passphrase);
        if (!key) strbuf_addf(error, "%s has no private key that can be read", a->key_file);
    }
    if (text.s) explicit_bzero(text.s, text.len);
    strbuf_free(&text);
    return key;
}

/* JWS has the two numbers of an elliptic signature side by side, OpenSSL in DER. */
static bool split(const uint8_t *der, size_t n, uint8_t out[2 * HALF]) {
    ECDSA_SIG *s = d2i_ECDSA_SIG(NULL, &der, (long)n);
    bool good = s && BN_bn2binpad(ECDSA_SIG_get0_r(s), out, HALF) == HALF &&
                BN_bn2binpad(ECDSA_SIG_get0_s(s), out + HALF, HALF) == HALF;
    ECDSA_SIG_free(s);
    return good;
}

static bool sign(EVP_PKEY *key, bool elliptic, struct strbuf *text) {
    uint8_t signature[1024], halves[2 * HALF];
    size_t n = sizeof signature;
    EVP_MD_CTX *c = EVP_MD_CTX_new();
    bool good = EVP_PKEY_get_base_id(key) == (elliptic ? EVP_PKEY_EC : EVP_PKEY_RSA) && c &&
                EVP_DigestSignInit(c, NULL, EVP_sha256(), NULL, key) == 1 &&
                EVP_DigestSign(c, signature, &n, (const uint8_t *)text->s, text->len) == 1 &&
                (!elliptic || split(signature, n, halves));
    EVP_MD_CTX_free(c);
    strbuf_adds(text, ".");
    if (good) add_url(text, elliptic ? halves : signature, elliptic ? sizeof halves : n);
    return good;
}

int assertion_make(const struct assertion *a, struct strbuf *out, struct strbuf *error) {
    if (a->file) return read_file(a->file, out, error);
    json_t *header = json_object(), *claims = json_object();
    struct strbuf text;
    strbuf_init(&text, FILE_MAX);
    int err = write_claims(a, header, claims, error);
    EVP_PKEY *key = err ? NULL : read_key(a, error);
    if (key) {
        add_json(&text, header);
        strbuf_adds(&text, ".");
        add_json(&text, claims);
        if (!sign(key, !strcasecmp(a->algorithm, "ES256"), &text)) {
            strbuf_addf(error, "the key in %s cannot sign with %s", a->key_file, a->algorithm);
            err = OE_INVALID;
        }
    }
    if (!err && key) strbuf_add(out, strbuf_str(&text), text.len);
    EVP_PKEY_free(key);
    ERR_clear_error();
    json_decref(header);
    json_decref(claims);
    strbuf_free(&text);
    return key ? err : OE_INVALID;
}
