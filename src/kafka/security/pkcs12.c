/* A PKCS #12 store: bags with keys, and with certificates, which Java marks with an attribute when they are
 * trusted. Old stores protect their certificates by RC2, and are read a second time with OpenSSL's legacy
 * provider. */
#include <openssl/err.h>
#include <openssl/pkcs12.h>
#include <openssl/x509.h>
#include <stdbool.h>
#include <string.h>

#include "base/err.h"
#include "kafka/security/keystore.h"
#include "kafka/security/pkcs8.h"

struct reading {
    OSSL_LIB_CTX *library; /* NULL: the usual one */
    const char *password, *key_password;
    struct keystore_content *content;
};

static bool is_trusted(const PKCS12_SAFEBAG *bag) {
    static const char trusted_key_usage[] = "2.16.840.1.113894.746875.1.1";
    const STACK_OF(X509_ATTRIBUTE) *all = PKCS12_SAFEBAG_get0_attrs(bag);
    char name[64];
    for (int i = 0; all && i < sk_X509_ATTRIBUTE_num(all); i++) {
        OBJ_obj2txt(name, sizeof name, X509_ATTRIBUTE_get0_object(sk_X509_ATTRIBUTE_value(all, i)), 1);
        if (!strcmp(name, trusted_key_usage)) return true;
    }
    return false;
}

static int take_key(PKCS12_SAFEBAG *bag, const struct reading *r) {
    EVP_PKEY *key = NULL;
    int err = 0;
    if (PKCS12_SAFEBAG_get_nid(bag) == NID_keyBag) {
        key = EVP_PKCS82PKEY(PKCS12_SAFEBAG_get0_p8inf(bag));
        if (!key) err = OE_UNSUPPORTED;
    } else if (r->key_password) { /* a trust store needs none */
        err = pkcs8_decrypt(PKCS12_SAFEBAG_get0_pkcs8(bag), r->key_password, &key);
    }
    if (!key) return r->content->keys ? 0 : err; /* a further key may have a password of its own */

    char *alias = PKCS12_get_friendlyname(bag);
    keystore_content_add(r->content, alias, key);
    OPENSSL_free(alias);
    return 0;
}

static int take_bag(PKCS12_SAFEBAG *bag, const struct reading *r) {
    int nid = PKCS12_SAFEBAG_get_nid(bag);
    if (nid == NID_keyBag || nid == NID_pkcs8ShroudedKeyBag) return take_key(bag, r);
    X509 *one = nid == NID_certBag ? PKCS12_SAFEBAG_get1_cert(bag) : NULL;
    if (!one) return 0;

    char *alias = PKCS12_get_friendlyname(bag);
    if (alias) X509_alias_set1(one, (const uint8_t *)alias, -1);
    OPENSSL_free(alias);
    if (!sk_X509_push(is_trusted(bag) ? r->content->trusted : r->content->chain, one)) X509_free(one);
    return 0;
}

static int take_safe(PKCS7 *safe, const struct reading *r) {
    bool encrypted = PKCS7_type_is_encrypted(safe);
    if (encrypted && !r->password) return 0; /* as Java: what cannot be read is not there */
    STACK_OF(PKCS12_SAFEBAG) *bags =
        encrypted ? PKCS12_unpack_p7encdata(safe, r->password, -1) : PKCS12_unpack_p7data(safe);
    int err = bags ? 0 : OE_UNSUPPORTED;
    for (int i = 0; !err && i < sk_PKCS12_SAFEBAG_num(bags); i++)
        err = take_bag(sk_PKCS12_SAFEBAG_value(bags, i), r);
    sk_PKCS12_SAFEBAG_pop_free(bags, PKCS12_SAFEBAG_free);
    return err;
}

static int take_all(const PKCS12 *store, const struct reading *r) {
    STACK_OF(PKCS7) *safes = PKCS12_unpack_authsafes(store);
    int err = safes ? 0 : OE_MALFORMED;
    for (int i = 0; !err && i < sk_PKCS7_num(safes); i++) err = take_safe(sk_PKCS7_value(safes, i), r);
    sk_PKCS7_pop_free(safes, PKCS7_free);
    return err;
}

static int read_store(const uint8_t *bytes, size_t n, struct reading *r) {
    PKCS12 *store = PKCS12_init_ex(NID_pkcs7_data, r->library, NULL);
    if (!store || !d2i_PKCS12(&store, &bytes, (long)n)) return OE_MALFORMED; /* which frees it */
    int err = OE_INVALID;
    if (!r->password || !PKCS12_mac_present(store) || PKCS12_verify_mac(store, r->password, -1))
        err = take_all(store, r);
    PKCS12_free(store);
    return err;
}

int pkcs12_read(const uint8_t *bytes, size_t n, const char *password, const char *key_password,
                struct keystore_content *c) {
    struct reading r = {.password = password, .key_password = key_password, .content = c};
    int err = read_store(bytes, n, &r);
    if (err != OE_UNSUPPORTED) return err;

    struct legacy_library legacy;
    if (legacy_library_open(&legacy)) {
        keystore_content_reset(c);
        r.library = legacy.context;
        err = read_store(bytes, n, &r);
    }
    legacy_library_close(&legacy);
    return err;
}
