#include "kafka/security/pkcs8.h"

#include <openssl/err.h>
#include <openssl/pkcs12.h>

#include "base/err.h"

bool legacy_library_open(struct legacy_library *l) {
    l->context = OSSL_LIB_CTX_new();
    l->usual = OSSL_PROVIDER_load(l->context, "default");
    l->old = OSSL_PROVIDER_load(l->context, "legacy");
    return l->usual && l->old;
}

void legacy_library_close(struct legacy_library *l) {
    if (l->old) OSSL_PROVIDER_unload(l->old);
    if (l->usual) OSSL_PROVIDER_unload(l->usual);
    OSSL_LIB_CTX_free(l->context);
}

/* The password is at fault only if decrypting began: then the padding is wrong, or the result is no key. */
static int decrypt(const X509_SIG *encrypted, const char *password, OSSL_LIB_CTX *library, EVP_PKEY **key) {
    ERR_clear_error();
    PKCS8_PRIV_KEY_INFO *info = PKCS8_decrypt_ex(encrypted, password, -1, library, NULL);
    if (!info) {
        unsigned long last = ERR_peek_last_error();
        int reason = ERR_GET_LIB(last) == ERR_LIB_PKCS12 ? ERR_GET_REASON(last) : 0;
        bool began = reason == PKCS12_R_PKCS12_CIPHERFINAL_ERROR || reason == PKCS12_R_DECODE_ERROR;
        return began ? OE_INVALID : OE_UNSUPPORTED;
    }

    *key = EVP_PKCS82PKEY(info);
    PKCS8_PRIV_KEY_INFO_free(info);
    return *key ? 0 : OE_UNSUPPORTED;
}

int pkcs8_decrypt(const X509_SIG *encrypted, const char *password, EVP_PKEY **key) {
    *key = NULL;
    int err = decrypt(encrypted, password, NULL, key);
    if (err != OE_UNSUPPORTED) return err;

    struct legacy_library legacy;
    if (legacy_library_open(&legacy)) err = decrypt(encrypted, password, legacy.context, key);
    legacy_library_close(&legacy);
    return err;
}
