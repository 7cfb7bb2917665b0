#include "base/io/pages.h"

#include <sys/mman.h>

#include "base/assert.h"

void *pages_alloc(size_t n) {
    ASSERT(n > 0);
    void *p = mmap(NULL, n, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    return p == MAP_FAILED ? NULL : p;
}

void *pages_alloc_undumped(size_t n) {
    void *p = pages_alloc(n);
    if (p) madvise(p, n, MADV_DONTDUMP);
    return p;
}

void pages_free(void *p, size_t n) {
    if (!p) return;
    int err = munmap(p, n);
    ASSERT(!err);
}
