/* A store, numbers with the highest byte first:
 *
 *     u32 FEEDFEED, u32 version (1 or 2), u32 entries
 *     each: u32 kind, alias, i64 created
 *           kind 1: u32 length, protected key; u32 certificates, each as below
 *           kind 2: a certificate
 *     certificate: its type ("X.509"; only in version 2), u32 length, DER
 *     SHA-1 of the password, the words "Mighty Aphrodite" and all of the above
 *
 * Texts are a u16 length and that many bytes. A key is an EncryptedPrivateKeyInfo with an algorithm of Sun's:
 * 20 bytes of salt; the key, combined with a stream of SHA-1 digests that begins with the salt; SHA-1 of the
 * password and the key. Passwords count as UTF-16.
 *
 * JCEKS begins with CECECECE, encrypts its keys by triple DES, and is otherwise the same. */
#include "kafka/security/jks.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/x509.h>
#include <stdlib.h>
#include <string.h>

#include "kafka/wire/reader.h"

#define MAGIC 0xfeedfeedU
#define JCEKS_MAGIC 0xcecececeU

enum { DIGEST = 20, KEY = 1, CERTIFICATE = 2, LEAST_ENTRY = 4 + 2 + 8 };

/* ---- passwords ---- */

/* UTF-8 to UTF-16, highest byte first; 0xffff marks invalid UTF-8. The caller wipes and frees it. */
static uint8_t *wide(const char *password, size_t *n) {
    size_t len = strlen(password);
    uint8_t *to = OPENSSL_malloc(2 * len + 2);
    *n = 0;
    for (const uint8_t *p = (const uint8_t *)password; to && *p;) {
        int more = *p < 0x80 ? 0 : *p < 0xe0 ? 1 : *p < 0xf0 ? 2 : 3;
        uint32_t c = more ? *p & (0x3fU >> more) : *p;
        for (p++; more && (*p & 0xc0) == 0x80; more--) c = c << 6 | (*p++ & 0x3fU);
        if (more) break;
        if (c > 0xffff) {
            put_u16(to + *n, (uint16_t)(0xd800 + ((c - 0x10000) >> 10)));
            *n += 2;
            c = 0xdc00 + ((c - 0x10000) & 0x3ff);
        }
        put_u16(to + *n, (uint16_t)c);
        *n += 2;
    }
    return to;
}

/* SHA-1 of three pieces, the first of which is the password. */
static bool digest(const char *password, const void *a, size_t a_n, const void *b, size_t b_n,
                   uint8_t out[DIGEST]) {
    size_t n;
    uint8_t *chars = wide(password, &n);
    EVP_MD_CTX *c = EVP_MD_CTX_new();
    bool done = chars && c && EVP_DigestInit_ex(c, EVP_sha1(), NULL) && EVP_DigestUpdate(c, chars, n) &&
                EVP_DigestUpdate(c, a, a_n) && EVP_DigestUpdate(c, b, b_n) &&
                EVP_DigestFinal_ex(c, out, NULL);
    EVP_MD_CTX_free(c);
    OPENSSL_clear_free(chars, n);
    return done;
}

/* ---- the store ---- */

bool jks_is(const uint8_t *bytes, size_t n) {
    return n >= 4 && (get_u32(bytes) == MAGIC || get_u32(bytes) == JCEKS_MAGIC);
}

static const char *read_text(struct reader *r, struct arena *a) {
    size_t n = read_u16(r);
    if (n > reader_left(r)) reader_fail(r, OE_SHORT);
    char *text = read_array(r, a, (int32_t)n + 1, 1);
    if (!text) return "";
    memcpy(text, r->p, n);
    text[n] = 0;
    r->p += n;
    return text;
}

static struct kbytes read_certificate(struct reader *r, struct arena *a, uint32_t version) {
    if (version == 2) read_text(r, a);
    return read_bytes(r, false, false);
}

static void read_entry(struct reader *r, struct arena *a, uint32_t version, struct jks_entry *e) {
    uint32_t kind = read_u32(r);
    *e = (struct jks_entry){.alias = read_text(r, a), .n = 1};
    read_i64(r);
    if (kind == KEY) {
        e->key = read_bytes(r, false, false);
        e->n = read_count(r, false, false, 4);
        if (e->n > JKS_CERTIFICATES_MAX) reader_fail(r, OE_LIMIT);
    } else if (kind != CERTIFICATE) {
        reader_fail(r, OE_MALFORMED);
    }
    e->certificates = read_array(r, a, e->n, sizeof *e->certificates);
    for (int32_t i = 0; i < e->n && !r->err; i++) e->certificates[i] = read_certificate(r, a, version);
}

int jks_read(const uint8_t *bytes, size_t n, const char *password, struct arena *a,
             struct jks_entry **first) {
    static const char salt[] = "Mighty Aphrodite";
    uint8_t sum[DIGEST];
    *first = NULL;
    if (!jks_is(bytes, n)) return OE_MALFORMED;
    if (n < 12 + DIGEST) return OE_SHORT;
    struct reader r = reader_of(bytes + 4, n - 4 - DIGEST);
    uint32_t version = read_u32(&r);
    if (version != 1 && version != 2) return OE_MALFORMED;
    int32_t entries = read_count(&r, false, false, LEAST_ENTRY);
    for (struct jks_entry **last = first; entries > 0 && !r.err; entries--) {
        struct jks_entry *e = read_array(&r, a, 1, sizeof *e);
        if (!e) break;
        read_entry(&r, a, version, e);
        *last = e;
        last = &e->next;
    }
    if (r.err) return r.err;
    if (reader_left(&r)) return OE_MALFORMED;
    if (!password) return 0;
    if (!digest(password, salt, sizeof salt - 1, bytes, n - DIGEST, sum)) return OE_NOMEM;
    return CRYPTO_memcmp(sum, bytes + n - DIGEST, DIGEST) ? OE_INVALID : 0;
}

/* ---- a key ---- */

/* key: salt, bytes, digest. */
static int unlock(const uint8_t *key, size_t n, const char *password, uint8_t **der, size_t *der_n) {
    uint8_t stream[DIGEST], sum[DIGEST];
    size_t len = n - 2 * (size_t)DIGEST;
    const uint8_t *from = key + DIGEST;
    uint8_t *to = OPENSSL_malloc(len + 1);
    bool done = to != NULL;
    memcpy(stream, key, DIGEST);
    for (size_t i = 0; i < len && done; i++) {
        if (i % DIGEST == 0) done = digest(password, stream, DIGEST, NULL, 0, stream);
        to[i] = from[i] ^ stream[i % DIGEST];
    }
    done = done && digest(password, to, len, NULL, 0, sum);
    OPENSSL_cleanse(stream, sizeof stream);
    if (done && !CRYPTO_memcmp(sum, from + len, DIGEST)) {
        *der = to;
        *der_n = len;
        return 0;
    }
    OPENSSL_clear_free(to, len);
    return done ? OE_INVALID : OE_NOMEM;
}

/* Sun's PBEWithMD5AndTripleDES: each half of the salt is hashed with the password again and again, and the
 * two digests are the key and the IV. */
static bool derive_jceks_key(const PBEPARAM *parameters, const char *password, uint8_t key_and_iv[32]) {
    enum { HALF = 4, MD5_BYTES = 16, ROUNDS_MAX = 5000000 };
    long rounds = ASN1_INTEGER_get(parameters->iter);
    EVP_MD *md5 = EVP_MD_fetch(NULL, "MD5", NULL);
    EVP_MD_CTX *c = EVP_MD_CTX_new();
    bool done =
        md5 && c && ASN1_STRING_length(parameters->salt) == 2 * HALF && rounds > 0 && rounds <= ROUNDS_MAX;

    for (size_t half = 0; half < 2 && done; half++) {
        uint8_t *sum = key_and_iv + half * MD5_BYTES;
        memcpy(sum, ASN1_STRING_get0_data(parameters->salt) + half * HALF, HALF);
        for (long i = 0; i < rounds && done; i++)
            done = EVP_DigestInit_ex(c, md5, NULL) && EVP_DigestUpdate(c, sum, i ? MD5_BYTES : HALF) &&
                   EVP_DigestUpdate(c, password, strlen(password)) && EVP_DigestFinal_ex(c, sum, NULL);
    }
    EVP_MD_CTX_free(c);
    EVP_MD_free(md5);
    return done;
}

static int unlock_jceks(const X509_ALGOR *algorithm, const ASN1_OCTET_STRING *key, const char *password,
                        uint8_t **der, size_t *der_n) {
    enum { KEY_BYTES = 24, BLOCK = 8 };
    uint8_t key_and_iv[KEY_BYTES + BLOCK];
    PBEPARAM *parameters = ASN1_TYPE_unpack_sequence(ASN1_ITEM_rptr(PBEPARAM), algorithm->parameter);
    bool derived = parameters && derive_jceks_key(parameters, password, key_and_iv);
    PBEPARAM_free(parameters);
    if (!derived) return OE_MALFORMED;

    int n = ASN1_STRING_length(key), most = 0, rest = 0;
    uint8_t *to = OPENSSL_malloc((size_t)n + BLOCK);
    EVP_CIPHER_CTX *c = EVP_CIPHER_CTX_new();
    bool done = to && c &&
                EVP_DecryptInit_ex(c, EVP_des_ede3_cbc(), NULL, key_and_iv, key_and_iv + KEY_BYTES) &&
                EVP_DecryptUpdate(c, to, &most, ASN1_STRING_get0_data(key), n) &&
                EVP_DecryptFinal_ex(c, to + most, &rest);
    EVP_CIPHER_CTX_free(c);
    OPENSSL_cleanse(key_and_iv, sizeof key_and_iv);
    if (!done) {
        OPENSSL_clear_free(to, (size_t)n + BLOCK);
        return OE_INVALID;
    }

    *der = to;
    *der_n = (size_t)most + (size_t)rest;
    return 0;
}

int jks_unlock(struct kbytes key, const char *password, uint8_t **der, size_t *n) {
    static const char sun[] = "1.3.6.1.4.1.42.2.17.1.1", jceks[] = "1.3.6.1.4.1.42.2.19.1";
    const uint8_t *p = key.p;
    const X509_ALGOR *algorithm;
    const ASN1_OCTET_STRING *bytes;
    const ASN1_OBJECT *id;
    char name[sizeof sun + 1];
    int err = OE_MALFORMED;
    X509_SIG *info = d2i_X509_SIG(NULL, &p, key.len);
    if (!info) return OE_MALFORMED;
    X509_SIG_get0(info, &algorithm, &bytes);
    X509_ALGOR_get0(&id, NULL, NULL, algorithm);
    OBJ_obj2txt(name, sizeof name, id, 1);
    if (!strcmp(name, sun) && ASN1_STRING_length(bytes) >= 2 * DIGEST)
        err = unlock(ASN1_STRING_get0_data(bytes), (size_t)ASN1_STRING_length(bytes), password, der, n);
    if (!strcmp(name, jceks)) err = unlock_jceks(algorithm, bytes, password, der, n);
    X509_SIG_free(info);
    return err;
}
