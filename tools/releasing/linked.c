/* The release has in itself what build/ottla loads: librdkafka and libmicrohttpd, in the place of
 * src/cli/records/librdkafka.c and src/base/http/library.c, and OpenSSL's module with old algorithms. */
#include "base/http/library.h"
#include "cli/records/librdkafka.h"

#include <openssl/provider.h>
#include <stdint.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

/* For src/services/sql/libraries/libraries.c. tools/release gives the name. */
__attribute__((visibility("hidden"))) const char sql_release_archive[] = SQL_ARCHIVE;

/* The tables of addresses in the libraries that absorb.py has taken in. */
struct relro {
    uintptr_t start, size;
};
extern const struct relro __start_absorbed_relro[] __attribute__((weak, visibility("hidden"))),
    __stop_absorbed_relro[] __attribute__((weak, visibility("hidden")));

/* Rounds both ends down, as the dynamic linker does. If the kernel refuses, the program still works. */
__attribute__((constructor)) static void protect_absorbed_libraries(void) {
    uintptr_t page_mask = ~((uintptr_t)getpagesize() - 1);
    for (const struct relro *range = __start_absorbed_relro; range < __stop_absorbed_relro; range++) {
        uintptr_t start = range->start & page_mask, end = (range->start + range->size) & page_mask;
        mprotect((void *)start, end - start, PROT_READ);
    }
}

bool rdk_is_installed(void) { return true; }

const struct librdkafka *rdk(void) {
#define MEMBER(name) .name = rd_kafka_##name,
    static const struct librdkafka library = {LIBRDKAFKA_FUNCTIONS(MEMBER)};
#undef MEMBER
    return &library;
}

/* Wrapped, not replaced: src/base/http/library.c has other functions, which the release needs. */
const char *__wrap_microhttpd_load(struct microhttpd *l);

const char *__wrap_microhttpd_load(struct microhttpd *l) {
#define MEMBER(name) .name = MHD_##name,
    *l = (struct microhttpd){MICROHTTPD_FUNCTIONS(MEMBER)};
#undef MEMBER
    return NULL;
}

OSSL_provider_init_fn OSSL_provider_init __attribute__((weak, visibility("hidden"))); /* the module's */
OSSL_PROVIDER *__real_OSSL_PROVIDER_load(OSSL_LIB_CTX *context, const char *name);
OSSL_PROVIDER *__wrap_OSSL_PROVIDER_load(OSSL_LIB_CTX *context, const char *name);

OSSL_PROVIDER *__wrap_OSSL_PROVIDER_load(OSSL_LIB_CTX *context, const char *name) {
    if (OSSL_provider_init && !strcmp(name, "legacy"))
        OSSL_PROVIDER_add_builtin(context, name, OSSL_provider_init);
    return __real_OSSL_PROVIDER_load(context, name);
}
