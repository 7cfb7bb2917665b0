#include "kafka/security/pem.h"

#include <limits.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <string.h>

#include "base/err.h"

static bool decode(const char *from, size_t n, struct pem_block *b) {
    int got = 0, rest = 0;
    EVP_ENCODE_CTX *c = EVP_ENCODE_CTX_new();
    b->der = OPENSSL_malloc(n + 1);
    bool good = c && b->der;
    if (good) {
        EVP_DecodeInit(c);
        good = EVP_DecodeUpdate(c, b->der, &got, (const uint8_t *)from, (int)n) >= 0 &&
               EVP_DecodeFinal(c, b->der + got, &rest) >= 0 && got + rest > 0;
    }
    EVP_ENCODE_CTX_free(c);
    b->n = good ? (size_t)(got + rest) : 0;
    if (good) return true;
    OPENSSL_clear_free(b->der, n + 1);
    b->der = NULL;
    return false;
}

int pem_next(const char **at, struct pem_block *b) {
    static const char begin[] = "-----BEGIN ", end[] = "-----END ", dashes[] = "-----";
    *b = (struct pem_block){0};
    const char *name = strstr(*at, begin);
    if (!name) return OE_NOTFOUND;
    name += sizeof begin - 1;
    const char *name_end = strstr(name, dashes);
    size_t n = name_end ? (size_t)(name_end - name) : sizeof b->name;
    if (n >= sizeof b->name) return OE_MALFORMED;
    memcpy(b->name, name, n);
    const char *body = name_end + sizeof dashes - 1, *body_end = strstr(body, end);
    if (!body_end || body_end - body > INT_MAX / 2) return OE_MALFORMED;
    const char *last = body_end + sizeof end - 1;
    if (strncmp(last, b->name, n) != 0 || strncmp(last + n, dashes, sizeof dashes - 1) != 0)
        return OE_MALFORMED;
    *at = last + n + sizeof dashes - 1;
    return decode(body, (size_t)(body_end - body), b) ? 0 : OE_MALFORMED;
}
