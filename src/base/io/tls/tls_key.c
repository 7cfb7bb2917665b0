#include "base/io/tls/tls_key.h"

#include <openssl/core_names.h>
#include <openssl/evp.h>
#include <openssl/kdf.h>
#include <openssl/sha.h>
#include <string.h>

#include "base/assert.h"

static bool is_aes_128(const struct tls_key *key) { return key->secret_len == SHA256_DIGEST_LENGTH; }

/* HKDF-Expand-Label of the secret, with an empty context. */
static bool derive(struct tls_key *key, const char *label, uint8_t *to, size_t n) {
    int mode = EVP_KDF_HKDF_MODE_EXPAND_ONLY;
    char prefix[] = "tls13 ", sha256[] = "SHA256", sha384[] = "SHA384";
    OSSL_PARAM params[] = {
        OSSL_PARAM_construct_int(OSSL_KDF_PARAM_MODE, &mode),
        OSSL_PARAM_construct_utf8_string(OSSL_KDF_PARAM_DIGEST, is_aes_128(key) ? sha256 : sha384, 0),
        OSSL_PARAM_construct_octet_string(OSSL_KDF_PARAM_KEY, key->secret, key->secret_len),
        OSSL_PARAM_construct_octet_string(OSSL_KDF_PARAM_PREFIX, prefix, strlen(prefix)),
        OSSL_PARAM_construct_octet_string(OSSL_KDF_PARAM_LABEL, (char *)label, strlen(label)),
        OSSL_PARAM_construct_end(),
    };

    EVP_KDF *kdf = EVP_KDF_fetch(NULL, OSSL_KDF_NAME_TLS1_3_KDF, NULL);
    EVP_KDF_CTX *context = kdf ? EVP_KDF_CTX_new(kdf) : NULL;
    bool ok = context && EVP_KDF_derive(context, to, n, params) > 0;
    EVP_KDF_CTX_free(context);
    EVP_KDF_free(kdf);
    return ok;
}

static bool install_secret(struct tls_key *key) {
    const EVP_CIPHER *aes = is_aes_128(key) ? EVP_aes_128_gcm() : EVP_aes_256_gcm();
    key->aes_len = (size_t)EVP_CIPHER_get_key_length(aes);
    return derive(key, "key", key->aes, key->aes_len) && derive(key, "iv", key->iv, sizeof key->iv) &&
           EVP_EncryptInit_ex(key->cipher, aes, NULL, key->aes, NULL);
}

bool tls_key_start(struct tls_key *key) {
    ASSERT(!key->cipher);
    if (key->secret_len != SHA256_DIGEST_LENGTH && key->secret_len != SHA384_DIGEST_LENGTH) return false;

    key->cipher = EVP_CIPHER_CTX_new();
    return key->cipher && install_secret(key);
}

bool tls_key_update(struct tls_key *key) {
    uint8_t next[sizeof key->secret];
    if (!derive(key, "traffic upd", next, key->secret_len)) return false;
    memcpy(key->secret, next, key->secret_len);
    OPENSSL_cleanse(next, sizeof next);

    if (!install_secret(key)) return false;
    key->sequence = 0;
    return true;
}

void tls_key_free(struct tls_key *key) {
    EVP_CIPHER_CTX_free(key->cipher);
    OPENSSL_cleanse(key, sizeof *key);
}

/* Sets the next nonce, and authenticates the header. */
static bool begin_record(struct tls_key *key, const uint8_t *header, bool encrypts) {
    ASSERT(key->cipher && key->sequence < UINT64_MAX);
    uint8_t nonce[TLS_NONCE];
    memcpy(nonce, key->iv, sizeof nonce);
    for (int i = 0; i < 8; i++) nonce[TLS_NONCE - 1 - i] ^= (uint8_t)(key->sequence >> 8 * i);
    key->sequence++;

    int done;
    return EVP_CipherInit_ex(key->cipher, NULL, NULL, NULL, nonce, encrypts) &&
           EVP_CipherUpdate(key->cipher, NULL, &done, header, TLS_HEADER);
}

bool tls_key_seal(struct tls_key *key, enum tls_content type, const void *content, size_t n,
                  uint8_t *record) {
    ASSERT(n > 0 && n <= TLS_CONTENT_MAX);
    size_t length = n + TLS_OVERHEAD - TLS_HEADER;
    const uint8_t header[TLS_HEADER] = {TLS_DATA, 3, 3, (uint8_t)(length >> 8), (uint8_t)length};
    memcpy(record, header, sizeof header);

    uint8_t *body = record + TLS_HEADER, *tag = body + n + 1, type_byte = (uint8_t)type;
    int done;
    return begin_record(key, header, true) && EVP_EncryptUpdate(key->cipher, body, &done, content, (int)n) &&
           EVP_EncryptUpdate(key->cipher, body + n, &done, &type_byte, 1) &&
           EVP_EncryptFinal_ex(key->cipher, tag, &done) &&
           EVP_CIPHER_CTX_ctrl(key->cipher, EVP_CTRL_AEAD_GET_TAG, TLS_TAG, tag) > 0;
}

bool tls_key_open(struct tls_key *key, uint8_t *record, size_t n, uint8_t *to) {
    ASSERT(n > 0 && n + TLS_TAG <= TLS_BODY_MAX);
    uint8_t *body = record + TLS_HEADER, *tag = body + n;
    int done;
    bool is_authentic = begin_record(key, record, false) &&
                        EVP_DecryptUpdate(key->cipher, to, &done, body, (int)n) &&
                        EVP_CIPHER_CTX_ctrl(key->cipher, EVP_CTRL_AEAD_SET_TAG, TLS_TAG, tag) > 0 &&
                        EVP_DecryptFinal_ex(key->cipher, to + n, &done) > 0;

    if (!is_authentic) OPENSSL_cleanse(to, n);
    return is_authentic;
}
