/* Private keys, their certificates and trusted certificates, from what the ssl.keystore and ssl.truststore
 * keys of a configuration name: PEM (a file or the text itself), PKCS #12, JKS, JCEKS. As in Java, a file's
 * first bytes tell the binary formats apart. Source: DefaultSslEngineFactory, also for the rules on which
 * keys may be combined.
 *
 * What is opened does not change; any thread may read it. */
#ifndef OTTLA_KAFKA_SECURITY_KEYSTORE_H
#define OTTLA_KAFKA_SECURITY_KEYSTORE_H

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

struct evp_pkey_st;   /* OpenSSL's EVP_PKEY, */
struct stack_st_X509; /* and STACK_OF(X509) */
struct strbuf;

struct keystore {
    char *alias;
    struct evp_pkey_st *key; /* NULL in a trust store */
    /* the key's chain, with its own certificate first; NULL in a trust store */
    struct stack_st_X509 *chain;
    struct stack_st_X509 *trusted; /* a trust store's certificates; NULL in others */
    struct keystore *next;         /* the store's other keys, in the order in which Java tries them */
    atomic_int refs;               /* only the first key's count is used */
};

/* The values of the keys, NULL where there is none. */
struct keystore_settings {
    const char *type; /* .type */
    const char *location, *password;
    const char *key_password; /* ssl.key.password */
    const char *key;          /* ssl.keystore.key */
    const char *certificates; /* ssl.keystore.certificate.chain, ssl.truststore.certificates */
    const char *jvm_property; /* for errors, if the values come from there: "javax.net.ssl.trustStore" */
};

/* 0, with *out NULL when the settings name nothing; or OE_INVALID with one line in *error that names the key
 * of the configuration. */
int keystore_open_keys(const struct keystore_settings *s, struct keystore **out, struct strbuf *error);
int keystore_open_trusted(const struct keystore_settings *s, struct keystore **out, struct strbuf *error);
struct keystore *keystore_ref(struct keystore *k);
void keystore_free(struct keystore *k); /* drops a reference; NULL is allowed */

/* ---- for keystore.c ---- */

enum { KEYSTORE_KEYS_MAX = 256 };

/* The content of a file, before it is used as a key or trust store. */
struct keystore_content {
    struct keystore *keys;         /* in the file's order; a chain is NULL if the format does not give it */
    struct stack_st_X509 *chain;   /* beside the keys, in any order */
    struct stack_st_X509 *trusted; /* marked as such */
};
/* Takes over the key, and copies the alias (NULL: none). NULL: there are too many, and it is left out. */
struct keystore *keystore_content_add(struct keystore_content *c, const char *alias, struct evp_pkey_st *key);
/* Makes it empty. */
void keystore_content_reset(struct keystore_content *c);
/* 0; OE_MALFORMED; OE_INVALID: the password is wrong; OE_UNSUPPORTED: an algorithm is missing. */
int pkcs12_read(const uint8_t *bytes, size_t n, const char *password, const char *key_password,
                struct keystore_content *c);

#endif
