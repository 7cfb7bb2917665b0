/* Encrypted private keys (PKCS #8), and the old algorithms that they and PKCS #12 stores may use. */
#ifndef OTTLA_KAFKA_SECURITY_PKCS8_H
#define OTTLA_KAFKA_SECURITY_PKCS8_H

#include <openssl/provider.h>
#include <openssl/x509.h>
#include <stdbool.h>

/* 0 and *key; OE_INVALID: the password is wrong; OE_UNSUPPORTED: an algorithm is missing. */
int pkcs8_decrypt(const X509_SIG *encrypted, const char *password, EVP_PKEY **key);

/* Only OpenSSL's legacy provider has RC2, RC4 and DES, which tools used until about 2021. It is loaded into a
 * library context of its own, so that everything else keeps the algorithms that it has. */
struct legacy_library {
    OSSL_LIB_CTX *context;
    OSSL_PROVIDER *usual, *old;
};
/* false: this machine lacks the provider. Close it in either case. */
bool legacy_library_open(struct legacy_library *l);
void legacy_library_close(struct legacy_library *l);

#endif
