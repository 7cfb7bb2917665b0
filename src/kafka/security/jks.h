/* Java's own format of key stores (JKS), which keytool wrote until Java 9, and its variant JCEKS: bytes in,
 * private keys and certificates out. No I/O. Source: JavaKeyStore, JceKeyStore and their KeyProtectors. */
#ifndef OTTLA_KAFKA_SECURITY_JKS_H
#define OTTLA_KAFKA_SECURITY_JKS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/arena.h"
#include "base/kstr.h"

enum { JKS_CERTIFICATES_MAX = 4096 }; /* per entry */

struct jks_entry {
    struct jks_entry *next;
    const char *alias;
    struct kbytes key;           /* protected by a password; p is NULL: a certificate that is trusted */
    struct kbytes *certificates; /* X.509 in DER: the key's own and those above it, or the one */
    int32_t n;
};

bool jks_is(const uint8_t *bytes, size_t n);
/* The entries in the file's order; they borrow from bytes and the arena. Without a password (NULL) nothing
 * is checked. 0; OE_MALFORMED, OE_SHORT, OE_LIMIT; OE_INVALID: the password is wrong, or the bytes have been
 * changed. */
int jks_read(const uint8_t *bytes, size_t n, const char *password, struct arena *a, struct jks_entry **first);
/* Decrypts a private key (PKCS #8 in DER); the caller wipes and frees *der. 0; OE_MALFORMED;
 * OE_INVALID: the password is wrong. */
int jks_unlock(struct kbytes key, const char *password, uint8_t **der, size_t *n);

#endif
