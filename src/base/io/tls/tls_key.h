/* The key for one direction of a TLS 1.3 connection with AES-GCM, and the records that it protects (RFC 8446,
 * sections 5.2, 5.3, 7.2 and 7.3). The cipher and the key derivation are OpenSSL's. No I/O.
 *
 *     record:  23 | 3 3 | length (2) | encrypted: content, its type (1), zeros | tag (16)
 *
 * Every attempt to seal or open a record uses up a sequence number, so no nonce is used twice. */
#ifndef OTTLA_BASE_IO_TLS_TLS_KEY_H
#define OTTLA_BASE_IO_TLS_TLS_KEY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { TLS_HEADER = 5, TLS_TAG = 16, TLS_NONCE = 12, TLS_CONTENT_MAX = 16 << 10 };
enum { TLS_OVERHEAD = TLS_HEADER + 1 + TLS_TAG };
/* The most bytes that a received record may have after its header. That leaves room to pad a full record.
 * Section 5.4 forbids a sender to do so, but early releases of Java 11 and Mbed TLS do, and OpenSSL accepts
 * it. */
enum { TLS_BODY_MAX = TLS_CONTENT_MAX + 256 };
enum tls_content { TLS_ALERT = 21, TLS_HANDSHAKE = 22, TLS_DATA = 23 };

struct tls_key {
    struct evp_cipher_ctx_st *cipher; /* NULL before tls_key_start */
    uint64_t sequence;                /* the number of the next record */
    size_t secret_len, aes_len;       /* 32 and 16 with AES-128; 48 and 32 with AES-256 */
    uint8_t secret[48], aes[32], iv[TLS_NONCE];
};

/* Derives the key from the traffic secret, which the caller has filled in. False: no secret, or no memory. */
bool tls_key_start(struct tls_key *key);
/* Changes to the next key, after a KeyUpdate. False: no memory; the key must not be used again. */
bool tls_key_update(struct tls_key *key);
/* Also wipes the key. It need not have been started. */
void tls_key_free(struct tls_key *key);

/* Writes a record of n + TLS_OVERHEAD bytes. */
bool tls_key_seal(struct tls_key *key, enum tls_content type, const void *content, size_t n, uint8_t *record);
/* Decrypts the n bytes between a record's header and its tag. `to` may be those same bytes. False: the record
 * is not authentic, and `to` is wiped. */
bool tls_key_open(struct tls_key *key, uint8_t *record, size_t n, uint8_t *to);

#endif
