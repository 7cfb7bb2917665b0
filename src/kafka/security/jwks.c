#include "kafka/security/jwks.h"

#include <openssl/core_names.h>
#include <openssl/ecdsa.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/param_build.h>
#include <openssl/rsa.h>
#include <openssl/x509.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "base/json/member.h"
#include "base/json/value.h"
#include "base/base64.h"
#include "base/charset.h"
#include "base/err.h"
#include "base/mem.h"

enum { NUMBER_MAX = 4 << 10, CERTIFICATE_MAX = 64 << 10, RSA_LEAST_BITS = 2048, FIELD_MAX = 66 };

int jose_decode(const char *text, size_t n, struct strbuf *out) {
    char *for_urls = xstrndup(text, n);
    for (size_t i = 0; i < n; i++) {
        if (for_urls[i] == '+') for_urls[i] = '-';
        if (for_urls[i] == '/') for_urls[i] = '_';
    }
    int err = base64_decode_url(for_urls, n, out);
    OPENSSL_cleanse(for_urls, n);
    free(for_urls);
    return err || !strbuf_ok(out) ? OE_MALFORMED : 0;
}

/* ---- algorithms ---- */

enum key_type { KEY_RSA, KEY_EC, KEY_EDWARDS, KEY_SECRET };

static const struct algorithm {
    const char *name;
    enum key_type type;
    const EVP_MD *(*hash)(void); /* NULL: the signature has its own */
    bool pss;
    const char *curve;
    int field; /* bytes of each half of an elliptic signature */
} algorithms[] = {
    {"RS256", KEY_RSA, EVP_sha256},
    {"RS384", KEY_RSA, EVP_sha384},
    {"RS512", KEY_RSA, EVP_sha512},
    {"PS256", KEY_RSA, EVP_sha256, .pss = true},
    {"PS384", KEY_RSA, EVP_sha384, .pss = true},
    {"PS512", KEY_RSA, EVP_sha512, .pss = true},
    {"ES256", KEY_EC, EVP_sha256, .curve = "P-256", .field = 32},
    {"ES384", KEY_EC, EVP_sha384, .curve = "P-384", .field = 48},
    {"ES512", KEY_EC, EVP_sha512, .curve = "P-521", .field = 66},
    {"EdDSA", KEY_EDWARDS},
    {"HS256", KEY_SECRET, EVP_sha256},
    {"HS384", KEY_SECRET, EVP_sha384},
    {"HS512", KEY_SECRET, EVP_sha512},
};
enum { ALGORITHMS = sizeof algorithms / sizeof *algorithms };

static bool is(const char *text, const char *wanted) { return text && wanted && !strcmp(text, wanted); }

static const struct algorithm *find_algorithm(const char *name) {
    for (int i = 0; i < ALGORITHMS; i++)
        if (is(name, algorithms[i].name)) return &algorithms[i];
    return NULL;
}

static const struct algorithm *find_curve(const char *curve) {
    for (int i = 0; i < ALGORITHMS; i++)
        if (is(curve, algorithms[i].curve)) return &algorithms[i];
    return NULL;
}

/* ---- keys ---- */

struct jwk {
    enum key_type type;
    EVP_PKEY *key;
    size_t secret_bytes;
    char *id, *algorithm, *curve, *sha1, *sha256; /* or NULL */
};

struct jwks {
    atomic_int refs;
    size_t n, unusable;
    struct jwk keys[];
};

/* Initializes *bytes with the member's; false: it is missing or malformed. */
static bool bytes_of(const struct jvalue *object, const char *name, struct strbuf *bytes) {
    const char *text = jvalue_text_at(object, name);
    strbuf_init(bytes, NUMBER_MAX);
    return text && !jose_decode(text, strlen(text), bytes) && bytes->len;
}

/* A number of an RSA key, or a coordinate. */
static BIGNUM *number_of(const struct jvalue *object, const char *name) {
    struct strbuf bytes;
    BIGNUM *n =
        bytes_of(object, name, &bytes) ? BN_bin2bn((const uint8_t *)bytes.s, (int)bytes.len, NULL) : NULL;
    strbuf_free(&bytes);
    return n;
}

static EVP_PKEY *make_key(const char *type, OSSL_PARAM_BLD *b) {
    EVP_PKEY *key = NULL;
    OSSL_PARAM *params = OSSL_PARAM_BLD_to_param(b);
    EVP_PKEY_CTX *c = EVP_PKEY_CTX_new_from_name(NULL, type, NULL);
    if (!params || !c || EVP_PKEY_fromdata_init(c) <= 0 ||
        EVP_PKEY_fromdata(c, &key, EVP_PKEY_PUBLIC_KEY, params) <= 0)
        key = NULL;
    EVP_PKEY_CTX_free(c);
    OSSL_PARAM_free(params);
    return key;
}

static EVP_PKEY *read_rsa(const struct jvalue *object) {
    BIGNUM *n = number_of(object, "n"), *e = number_of(object, "e");
    OSSL_PARAM_BLD *b = OSSL_PARAM_BLD_new();
    EVP_PKEY *key = NULL;
    if (n && e && b && BN_num_bits(n) >= RSA_LEAST_BITS &&
        OSSL_PARAM_BLD_push_BN(b, OSSL_PKEY_PARAM_RSA_N, n) &&
        OSSL_PARAM_BLD_push_BN(b, OSSL_PKEY_PARAM_RSA_E, e))
        key = make_key("RSA", b);
    OSSL_PARAM_BLD_free(b);
    BN_free(n);
    BN_free(e);
    return key;
}

static EVP_PKEY *read_ec(const struct jvalue *object, const char *curve) {
    const struct algorithm *a = find_curve(curve);
    if (!a) return NULL;
    uint8_t point[1 + 2 * FIELD_MAX] = {4}; /* not compressed */
    BIGNUM *x = number_of(object, "x"), *y = number_of(object, "y");
    OSSL_PARAM_BLD *b = OSSL_PARAM_BLD_new();
    EVP_PKEY *key = NULL;
    if (x && y && b && BN_bn2binpad(x, point + 1, a->field) > 0 &&
        BN_bn2binpad(y, point + 1 + a->field, a->field) > 0 &&
        OSSL_PARAM_BLD_push_utf8_string(b, OSSL_PKEY_PARAM_GROUP_NAME, curve, 0) &&
        OSSL_PARAM_BLD_push_octet_string(b, OSSL_PKEY_PARAM_PUB_KEY, point, 1 + 2 * (size_t)a->field))
        key = make_key("EC", b);
    OSSL_PARAM_BLD_free(b);
    BN_free(x);
    BN_free(y);
    return key;
}

static EVP_PKEY *read_edwards(const struct jvalue *object, const char *curve) {
    struct strbuf x;
    EVP_PKEY *key = NULL;
    if (bytes_of(object, "x", &x) && (is(curve, "Ed25519") || is(curve, "Ed448")))
        key = EVP_PKEY_new_raw_public_key_ex(NULL, curve, NULL, (const uint8_t *)x.s, x.len);
    strbuf_free(&x);
    return key;
}

static EVP_PKEY *read_secret(const struct jvalue *object, size_t *n) {
    struct strbuf k;
    EVP_PKEY *key = NULL;
    if (bytes_of(object, "k", &k))
        key = EVP_PKEY_new_raw_private_key(EVP_PKEY_HMAC, NULL, (const uint8_t *)k.s, k.len);
    *n = k.len;
    if (k.s) OPENSSL_cleanse(k.s, k.len);
    strbuf_free(&k);
    return key;
}

static char *copy(const char *s) { return s ? xstrdup(s) : NULL; }

/* The certificate's digest, as headers have it: in base64 for URLs, without padding. */
static char *thumbprint(const X509 *certificate, const EVP_MD *hash) {
    uint8_t digest[EVP_MAX_MD_SIZE];
    unsigned n = 0;
    struct strbuf text;
    strbuf_init(&text, NUMBER_MAX);
    X509_digest(certificate, hash, digest, &n);
    base64_add(&text, digest, n);

    char *print = strbuf_detach(&text);
    for (char *p = print; p && *p; p++) {
        if (*p == '+') *p = '-';
        if (*p == '/') *p = '_';
        if (*p == '=') *p = 0;
    }
    return print;
}

/* If the key comes with a certificate (x5c), that must be for the same key, and gives its thumbprints. */
static bool read_certificate(const struct jvalue *object, struct jwk *k) {
    const char *text = jvalue_text(jvalue_item(jvalue_get(object, "x5c"), 0));
    if (!text) return true;

    struct strbuf base64, der;
    strbuf_init(&base64, CERTIFICATE_MAX);
    strbuf_init(&der, CERTIFICATE_MAX);
    for (; *text; text++)
        if ((uint8_t)*text > ' ') strbuf_add(&base64, text, 1); /* some have the line breaks of PEM */
    jose_decode(strbuf_str(&base64), base64.len, &der);
    const uint8_t *p = (const uint8_t *)strbuf_str(&der);
    X509 *certificate = d2i_X509(NULL, &p, (long)der.len);
    strbuf_free(&base64);
    strbuf_free(&der);

    bool fits = certificate && EVP_PKEY_eq(X509_get0_pubkey(certificate), k->key) == 1;
    if (fits && !k->sha1) k->sha1 = thumbprint(certificate, EVP_sha1());
    if (fits && !k->sha256) k->sha256 = thumbprint(certificate, EVP_sha256());
    X509_free(certificate);
    return fits;
}

static bool is_for_signatures(const struct jvalue *object) {
    const char *use = jvalue_text_at(object, "use");
    const struct jvalue *operations = jvalue_get(object, "key_ops");
    bool verifies = !jvalue_is(operations, J_ARRAY);
    for (size_t i = 0; i < jvalue_count(operations); i++)
        verifies |= is(jvalue_text(jvalue_item(operations, i)), "verify");
    return verifies && (!use || is(use, "sig"));
}

static void jwk_free(struct jwk *k) {
    EVP_PKEY_free(k->key);
    free(k->id);
    free(k->algorithm);
    free(k->curve);
    free(k->sha1);
    free(k->sha256);
}

static bool read_jwk(const struct jvalue *object, struct jwk *k) {
    const char *type = jvalue_text_at(object, "kty");
    *k = (struct jwk){.id = copy(jvalue_text_at(object, "kid")),
                      .algorithm = copy(jvalue_text_at(object, "alg")),
                      .curve = copy(jvalue_text_at(object, "crv")),
                      .sha1 = copy(jvalue_text_at(object, "x5t")),
                      .sha256 = copy(jvalue_text_at(object, "x5t#S256"))};

    if (is(type, "RSA")) {
        k->type = KEY_RSA;
        k->key = read_rsa(object);
    } else if (is(type, "EC")) {
        k->type = KEY_EC;
        k->key = read_ec(object, k->curve);
    } else if (is(type, "OKP")) {
        k->type = KEY_EDWARDS;
        k->key = read_edwards(object, k->curve);
    } else if (is(type, "oct")) {
        k->type = KEY_SECRET;
        k->key = read_secret(object, &k->secret_bytes);
    }

    bool good = k->key && read_certificate(object, k);
    ERR_clear_error();
    if (!good) jwk_free(k);
    return good;
}

/* jose4j takes a comma before } or ]. One stays behind when somebody deletes a file's last key, and that key
 * must not remain valid because the file is refused. */
static void blank_trailing_commas(char *text, size_t n) {
    char *comma = NULL; /* with nothing but blanks after it so far */
    bool in_string = false;
    for (size_t i = 0; i < n; i++) {
        char c = text[i];
        if (in_string) {
            i += c == '\\';
            in_string = c != '"';
        } else if ((uint8_t)c > ' ') {
            if (comma && (c == '}' || c == ']')) *comma = ' ';
            comma = c == ',' ? &text[i] : NULL;
            in_string = c == '"';
        }
    }
}

static int load_json(const char *text, size_t n, struct arena *arena, struct jvalue *root, char *why) {
    char *own = memcpy(xmalloc(n + 1), text, n);
    size_t mark = charset_utf8_mark(own, n);
    blank_trailing_commas(own, n);
    struct jvalue_rules rules = {.c_types = true, .no_nul = true};
    int err = jvalue_parse_with(own + mark, n - mark, rules, arena, root, why);

    OPENSSL_cleanse(own, n); /* it may have shared secrets */
    free(own);
    return err;
}

int jwks_parse(const char *text, size_t n, struct jwks **out, struct strbuf *error) {
    char why[JVALUE_WHY] = "it has no \"keys\"";
    struct arena arena;
    struct jvalue root;
    arena_init(&arena, SIZE_MAX);
    const struct jvalue *keys = load_json(text, n, &arena, &root, why) ? NULL : jvalue_get(&root, "keys");
    *out = NULL;
    if (!jvalue_is(keys, J_ARRAY)) {
        strbuf_addf(error, "is not a set of keys (JWKS): %s", why);
        arena_free(&arena);
        return OE_MALFORMED;
    }

    struct jwks *k = xcalloc(1, sizeof *k + jvalue_count(keys) * sizeof *k->keys);
    atomic_init(&k->refs, 1);
    for (size_t i = 0; i < jvalue_count(keys); i++) {
        const struct jvalue *key = jvalue_item(keys, i);
        if (!is_for_signatures(key)) continue;
        if (read_jwk(key, &k->keys[k->n]))
            k->n++;
        else
            k->unusable++;
    }
    arena_free(&arena);
    *out = k;
    return 0;
}

struct jwks *jwks_ref(struct jwks *k) {
    if (k) atomic_fetch_add(&k->refs, 1);
    return k;
}

void jwks_unref(struct jwks *k) {
    if (!k || atomic_fetch_sub(&k->refs, 1) != 1) return;
    for (size_t i = 0; i < k->n; i++) jwk_free(&k->keys[i]);
    free(k);
}

size_t jwks_usable(const struct jwks *k) { return k->n; }

size_t jwks_unusable(const struct jwks *k) { return k->unusable; }

bool jwks_has_secret(const struct jwks *k) {
    for (size_t i = 0; i < k->n; i++)
        if (k->keys[i].type == KEY_SECRET) return true;
    return false;
}

/* ---- signatures ---- */

/* Both halves of an elliptic signature as OpenSSL has them. */
static bool to_der(const struct algorithm *a, const struct strbuf *raw, struct strbuf *der) {
    size_t half = (size_t)a->field;
    if (raw->len != 2 * half) return false;
    const uint8_t *p = (const uint8_t *)raw->s;
    BIGNUM *r = BN_bin2bn(p, (int)half, NULL), *s = BN_bin2bn(p + half, (int)half, NULL);
    ECDSA_SIG *sig = ECDSA_SIG_new();
    ECDSA_SIG_set0(sig, r, s);
    uint8_t *bytes = NULL;
    int n = i2d_ECDSA_SIG(sig, &bytes);
    if (n > 0) strbuf_add(der, bytes, (size_t)n);
    OPENSSL_free(bytes);
    ECDSA_SIG_free(sig);
    return n > 0;
}

static bool verify(const struct algorithm *a, EVP_PKEY *key, const char *text, size_t n,
                   const struct strbuf *signature) {
    EVP_MD_CTX *c = EVP_MD_CTX_new();
    EVP_PKEY_CTX *p;
    bool good = c && EVP_DigestVerifyInit(c, &p, a->hash ? a->hash() : NULL, NULL, key) > 0;
    if (good && a->pss)
        good = EVP_PKEY_CTX_set_rsa_padding(p, RSA_PKCS1_PSS_PADDING) > 0 &&
               EVP_PKEY_CTX_set_rsa_pss_saltlen(p, RSA_PSS_SALTLEN_DIGEST) > 0;
    good = good && EVP_DigestVerify(c, (const uint8_t *)strbuf_str(signature), signature->len,
                                    (const uint8_t *)text, n) == 1;
    EVP_MD_CTX_free(c);
    ERR_clear_error();
    return good;
}

/* A secret must be as long as the hash (RFC 7518, 3.2). */
static bool verify_mac(const struct algorithm *a, const struct jwk *k, const char *text, size_t n,
                       const struct strbuf *signature) {
    uint8_t mac[EVP_MAX_MD_SIZE];
    size_t size = sizeof mac;
    EVP_MD_CTX *c = EVP_MD_CTX_new();
    bool made = c && EVP_DigestSignInit(c, NULL, a->hash(), NULL, k->key) > 0 &&
                EVP_DigestSign(c, mac, &size, (const uint8_t *)text, n) > 0;
    EVP_MD_CTX_free(c);
    ERR_clear_error();
    return made && k->secret_bytes >= size && signature->len == size &&
           !CRYPTO_memcmp(mac, signature->s, size);
}

static bool is_signed_by(const struct algorithm *a, const struct jwk *k, const char *text, size_t n,
                         const struct strbuf *signature) {
    if (a->type == KEY_SECRET) return verify_mac(a, k, text, n, signature);
    if (a->type != KEY_EC) return verify(a, k->key, text, n, signature);

    struct strbuf der;
    strbuf_init(&der, NUMBER_MAX);
    bool good = to_der(a, signature, &der) && verify(a, k->key, text, n, &der);
    strbuf_free(&der);
    return good;
}

static bool agree(const char *a, const char *b) { return !a || !b || !strcmp(a, b); }

/* The first key that fits. A key's own "alg" counts only if there are several. */
static const struct jwk *select_key(const struct jwks *keys, const struct jwks_hints *hints,
                                    const struct algorithm *a) {
    const struct jwk *only = NULL;
    int candidates = 0;
    for (size_t i = 0; keys && i < keys->n; i++) {
        const struct jwk *k = &keys->keys[i];
        if (k->type != a->type || (hints->id && !is(k->id, hints->id))) continue;
        if (!agree(k->sha1, hints->sha1) || !agree(k->sha256, hints->sha256)) continue;

        candidates++;
        if (a->curve && !is(k->curve, a->curve)) continue;
        if (agree(k->algorithm, a->name)) return k;
        only = k;
    }
    return candidates == 1 ? only : NULL;
}

int jwks_verify(const struct jwks *keys, const struct jwks_hints *hints, const char *text, size_t n,
                const struct strbuf *signature, struct strbuf *why) {
    const struct algorithm *a = find_algorithm(hints->algorithm);
    if (!a) {
        strbuf_addf(why, "it is signed with %s, which is not accepted", hints->algorithm ?: "nothing");
        return OE_INVALID;
    }

    const struct jwk *k = select_key(keys, hints, a);
    if (!k) {
        strbuf_addf(why, "no key of %s fits it (kid %s)", a->name, hints->id ?: "none");
        return OE_NOTFOUND;
    }

    if (is_signed_by(a, k, text, n, signature)) return 0;
    strbuf_adds(why, "its signature is wrong");
    return OE_INVALID;
}
