/* Files are read each time, so that updates take effect. */
#include "client/assertion.h"

#include <ctype.h>
#include <inttypes.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/assert.h"
#include "base/base64.h"
#include "base/charset.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/fs/file.h"
#include "base/json/value.h"
#include "base/mem.h"
#include "base/secret.h"
#include "kafka/security/pkcs8.h"

enum { FILE_MAX = 1 << 20, TREE_MAX = 256 << 20, HALF = 32, EXP_SECONDS = 300, NBF_SECONDS = 60 };

struct assertion {
    char *file; /* NULL: the assertion is created here, not read from a file */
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

struct members {
    struct jmember at[4];
    size_t n;
};

/* Leaves out a text that is missing, or that JSON cannot hold. */
static void add_text(struct members *to, const char *name, const char *text) {
    if (text && charset_is_utf8(text, strlen(text)))
        to->at[to->n++] = (struct jmember){jvalue_string(name), jvalue_string(text)};
}

static void add_time(struct members *to, const char *name, int64_t seconds, char digits[24]) {
    uint32_t len = (uint32_t)snprintf(digits, 24, "%" PRId64, seconds);
    to->at[to->n++] = (struct jmember){jvalue_string(name), {J_NUMBER, len, .text = digits}};
}

/* NULL: see `error`. */
static const struct jvalue *read_template(const char *path, struct arena *arena, struct strbuf *error) {
    struct jvalue_rules rules = {.no_nul = true, .int64_only = true};
    struct strbuf text;
    strbuf_init(&text, FILE_MAX);
    int err = read_file(path, &text, error);
    const struct jvalue *all = err ? NULL : jvalue_load(strbuf_str(&text), text.len, rules, arena, NULL);
    strbuf_free(&text);

    if (jvalue_is(all, J_OBJECT)) return all;
    if (!err) strbuf_addf(error, "%s is not a JSON object", path);
    return NULL;
}

/* Appends one object with the members of all three. Of two with one name, the later one counts. */
static void add_merged(struct strbuf *out, struct members *before, const struct jvalue *template,
                       struct members *after, struct arena *arena) {
    const struct jvalue *all = jvalue_merge(jvalue_object(before->at, before->n, arena), template, arena);
    if (all) all = jvalue_merge(all, jvalue_object(after->at, after->n, arena), arena);
    ASSERT(all); /* TREE_MAX has room for any template of FILE_MAX bytes */

    struct strbuf json;
    strbuf_init(&json, TREE_MAX);
    jvalue_print(all, JPRINT_AS_WRITTEN, &json);
    base64_add_url(out, json.s, json.len);
    strbuf_free(&json);
}

/* Appends the header and the claims. A template overrides the configured claims, but not the times. */
static int write_unsigned(const struct assertion *a, struct arena *arena, struct strbuf *out,
                          struct strbuf *error) {
    const struct jvalue *template = NULL;
    if (a->template_file && !(template = read_template(a->template_file, arena, error))) return OE_INVALID;

    struct members none = {0}, header = {0};
    add_text(&header, "alg", a->algorithm);
    add_text(&header, "typ", "JWT");
    add_merged(out, &none, jvalue_get(template, "header"), &header, arena);
    strbuf_adds(out, ".");

    struct members configured = {0}, changing = {0};
    add_text(&configured, "aud", a->audience);
    add_text(&configured, "iss", a->issuer);
    add_text(&configured, "sub", a->subject);

    int64_t now = clock_wall_ms() / 1000;
    char digits[3][24], id[40];
    add_time(&changing, "iat", now, digits[0]);
    add_time(&changing, "exp", now + a->exp_seconds, digits[1]);
    add_time(&changing, "nbf", now - a->nbf_seconds, digits[2]);
    if (a->has_id) {
        snprintf(id, sizeof id, "%016" PRIx64 "%016" PRIx64, clock_entropy(), clock_entropy());
        add_text(&changing, "jti", id);
    }
    add_merged(out, &configured, jvalue_get(template, "payload"), &changing, arena);
    return 0;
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
    if (good) base64_add_url(text, elliptic ? halves : signature, elliptic ? sizeof halves : n);
    return good;
}

int assertion_make(const struct assertion *a, struct strbuf *out, struct strbuf *error) {
    if (a->file) return read_file(a->file, out, error);

    struct arena arena;
    struct strbuf text;
    arena_init(&arena, TREE_MAX);
    strbuf_init(&text, FILE_MAX);
    EVP_PKEY *key = write_unsigned(a, &arena, &text, error) ? NULL : read_key(a, error);

    bool is_signed = key && sign(key, !strcasecmp(a->algorithm, "ES256"), &text);
    if (is_signed)
        strbuf_add(out, strbuf_str(&text), text.len);
    else if (key)
        strbuf_addf(error, "the key in %s cannot sign with %s", a->key_file, a->algorithm);

    EVP_PKEY_free(key);
    ERR_clear_error();
    strbuf_free(&text);
    arena_free(&arena);
    return is_signed ? 0 : OE_INVALID;
}
