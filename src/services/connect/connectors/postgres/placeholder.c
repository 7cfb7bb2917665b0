#include "services/connect/connectors/postgres/placeholder.h"

#include <openssl/evp.h>

struct kstr postgres_placeholder_uuid(struct kstr placeholder, struct arena *arena) {
    uint8_t md5[EVP_MAX_MD_SIZE];
    if (!EVP_Digest(placeholder.s, (size_t)placeholder.len, md5, NULL, EVP_md5(), NULL)) return KSTR_NULL;

    /* The version is 3, and the variant that of RFC 4122. */
    md5[6] = (md5[6] & 0x0f) | 0x30;
    md5[8] = (md5[8] & 0x3f) | 0x80;

    char text[36], *at = text;
    for (int i = 0; i < 16; i++) {
        if (i == 4 || i == 6 || i == 8 || i == 10) *at++ = '-';
        *at++ = "0123456789abcdef"[md5[i] >> 4];
        *at++ = "0123456789abcdef"[md5[i] & 15];
    }
    return kstr_of(arena_strndup(arena, text, sizeof text));
}
