#include "base/io/pages.h"

#include <stdint.h>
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

void *pages_alloc_huge(size_t n) {
    /* Older kernels do not align a mapping to huge pages. */
    char *p = pages_alloc(n + HUGE_PAGE);
    if (!p) return NULL;
    size_t before = -(uintptr_t)p % HUGE_PAGE;
    if (before) munmap(p, before);
    munmap(p + before + n, HUGE_PAGE - before);

    madvise(p + before, n, MADV_HUGEPAGE);
    return p + before;
}

void pages_free(void *p, size_t n) {
    if (!p) return;
    int err = munmap(p, n);
    ASSERT(!err);
}
