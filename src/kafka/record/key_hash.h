/* What a key index keeps of a key (node/storage/keys/key_file.h). Files depend on it. Produce computes it for
 * each record, so it is inline, and one multiplication for a key of up to 16 bytes. It is not secret: keys
 * that are crafted to collide only make a search for them read more. */
#ifndef OTTLA_KAFKA_RECORD_KEY_HASH_H
#define OTTLA_KAFKA_RECORD_KEY_HASH_H

#include <stddef.h>
#include <stdint.h>
#include <string.h>

enum { KEY_HASH_BYTES = 4096 }; /* a longer key is hashed by this many leading bytes and its length */

_Static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "key indexes are little-endian");

static inline uint64_t key_hash_word(const uint8_t *p) {
    uint64_t x;
    memcpy(&x, p, sizeof x);
    return x;
}

/* The two halves of the product, folded. */
static inline uint64_t key_hash_mix(uint64_t a, uint64_t b) {
    unsigned __int128 x = (unsigned __int128)a * b;
    return (uint64_t)x ^ (uint64_t)(x >> 64);
}

static inline uint32_t key_hash(const void *key, size_t len) {
    const uint64_t salt = 0x9e3779b97f4a7c15;
    const uint8_t *p = key;
    size_t n = len < KEY_HASH_BYTES ? len : KEY_HASH_BYTES;
    uint64_t a = 0, b = 0, h = 0xd6e8feb86659fd93 * (len + 1);
    if (n >= 8) {
        for (; n > 16; p += 16, n -= 16) h = key_hash_mix(key_hash_word(p) ^ salt, key_hash_word(p + 8) ^ h);
        a = key_hash_word(n >= 8 ? p : p + n - 8);
        b = key_hash_word(p + n - 8);
    } else {
        for (size_t i = 0; i < n; i++) a = a << 8 | p[i];
    }
    h = key_hash_mix(a ^ salt, b ^ h);
    return (uint32_t)(h ^ h >> 32);
}

#endif
