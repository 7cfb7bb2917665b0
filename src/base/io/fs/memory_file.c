/* See memory_file.h. The bytes follow the file in one allocation. A large one is in huge pages: with
 * small ones, the page faults cost more than receiving the bytes, and malloc keeps them for one thread. */
#include "base/io/fs/memory_file.h"

#include <stdlib.h>
#include <string.h>

#include "base/io/pages.h"

enum { PAGE_MAX = 64 << 10 }; /* bytes; every size of a small page divides it */

struct memory_file {
    struct file file; /* first */
    size_t size;
    size_t mapped; /* bytes from pages_alloc_huge; 0: it is from malloc */
    uint8_t bytes[];
};

static int64_t memory_pread(struct file *f, void *to, size_t n, int64_t at) {
    const struct memory_file *m = (const struct memory_file *)f;
    if ((uint64_t)at >= m->size) return 0;

    if (n > m->size - (size_t)at) n = m->size - (size_t)at;
    memcpy(to, m->bytes + at, n);
    return (int64_t)n;
}

static int64_t memory_size(struct file *f) { return (int64_t)((const struct memory_file *)f)->size; }

static bool memory_is_cached(struct file *f, int64_t at, size_t n) { return true; }

static void memory_close(struct file *f) {
    size_t mapped = ((struct memory_file *)f)->mapped;
    if (mapped)
        pages_free(f, mapped);
    else
        free(f);
}

static const struct file_ops memory_ops = {
    .pread = memory_pread, .size = memory_size, .is_cached = memory_is_cached, .close = memory_close};

struct file *memory_file_create(size_t size, uint8_t **bytes) {
    size_t total = sizeof(struct memory_file) + size;
    size_t mapped = total < HUGE_PAGE ? 0 : (total + PAGE_MAX - 1) / PAGE_MAX * PAGE_MAX;
    struct memory_file *m = mapped ? pages_alloc_huge(mapped) : malloc(total);
    if (!m) return NULL;

    *m = (struct memory_file){
        .file = {.ops = &memory_ops, .refs = 1, .fd = -1}, .size = size, .mapped = mapped};
    *bytes = m->bytes;
    return &m->file;
}

const uint8_t *memory_file_bytes(const struct file *f) {
    return f->ops == &memory_ops ? ((const struct memory_file *)f)->bytes : NULL;
}
