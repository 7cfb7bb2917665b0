/* PEM texts, as configurations have them: each block ends, lies in the text, and is followed by the next. */
#include <openssl/crypto.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/err.h"
#include "kafka/security/pem.h"
#include "fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    char *text = malloc(size + 1);
    struct pem_block b;
    memcpy(text, data, size);
    text[size] = 0;
    const char *at = text;
    for (const char *before = at; !pem_next(&at, &b); before = at) {
        ASSERT(at > before && at <= text + size);
        ASSERT(b.n > 0 && b.n < (size_t)(at - before));
        OPENSSL_clear_free(b.der, b.n);
    }
    free(text);
    return 0;
}
