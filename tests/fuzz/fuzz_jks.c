/* Key stores of Java's: any bytes are read within bounds, and what is found lies in them. */
#include <openssl/crypto.h>

#include "base/assert.h"
#include "base/err.h"
#include "kafka/security/jks.h"
#include "fuzz.h"

enum { MEMORY = 1 << 20 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct arena a;
    struct jks_entry *first;
    arena_init(&a, MEMORY);
    int err = jks_read(data, size, NULL, &a, &first);
    for (const struct jks_entry *e = err ? NULL : first; e; e = e->next) {
        uint8_t *der;
        size_t n;
        for (int32_t i = 0; i < e->n; i++)
            ASSERT(e->certificates[i].p >= data &&
                   e->certificates[i].p + e->certificates[i].len <= data + size);
        if (e->key.p && !jks_unlock(e->key, "another", &der, &n)) OPENSSL_clear_free(der, n);
    }
    arena_free(&a);
    return 0;
}
