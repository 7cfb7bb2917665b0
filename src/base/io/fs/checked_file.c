/* See checked_file.h. It notes a CRC-32C of each block, and so reads only whole blocks. */
#include "base/io/fs/checked_file.h"

#include <stdlib.h>
#include <string.h>

#include "base/crc32c.h"
#include "base/err.h"

enum { BLOCK = 8192 };

struct block {
    uint32_t crc;
    bool was_read;
};

struct checked_file {
    struct file file; /* first */
    struct file *inner;
    size_t size;
    struct block blocks[];
};

static size_t least(size_t a, size_t b) { return a < b ? a : b; }

/* The range begins with a block, and ends with one or with the view. */
static int64_t read_blocks(struct checked_file *c, uint8_t *to, size_t n, size_t at) {
    int64_t got = file_pread(c->inner, to, n, (int64_t)at);
    if (got < 0) return got;

    for (size_t done = 0; done < n; done += BLOCK) {
        struct block *block = &c->blocks[(at + done) / BLOCK];
        size_t len = least(BLOCK, n - done);
        bool is_complete = done + len <= (size_t)got;
        uint32_t crc = is_complete ? crc32c(0, to + done, len) : 0;

        if (block->was_read && (!is_complete || crc != block->crc)) return OE_CORRUPT;
        if (!block->was_read && is_complete) *block = (struct block){crc, true};
    }
    return got;
}

/* The range lies within one block. */
static int64_t read_part(struct checked_file *c, uint8_t *to, size_t n, size_t at) {
    uint8_t block[BLOCK];
    size_t skip = at % BLOCK;
    int64_t got = read_blocks(c, block, least(BLOCK, c->size - (at - skip)), at - skip);
    if (got <= (int64_t)skip) return got < 0 ? got : 0;

    n = least(n, (size_t)got - skip);
    memcpy(to, block + skip, n);
    return (int64_t)n;
}

static int64_t checked_pread(struct file *f, void *to, size_t n, int64_t from) {
    struct checked_file *c = (struct checked_file *)f;
    size_t done = 0;
    if ((uint64_t)from >= c->size) return 0;
    n = least(n, c->size - (size_t)from);

    while (done < n) {
        size_t at = (size_t)from + done, left = n - done;
        bool is_part = at % BLOCK || left < BLOCK;
        size_t len = is_part ? least(left, BLOCK - at % BLOCK) : left - left % BLOCK;

        int64_t got = (is_part ? read_part : read_blocks)(c, (uint8_t *)to + done, len, at);
        if (got < 0) return got;
        done += (size_t)got;
        if ((size_t)got < len) break;
    }
    return (int64_t)done;
}

static int64_t checked_size(struct file *f) { return (int64_t)((const struct checked_file *)f)->size; }

static void checked_close(struct file *f) {
    file_unref(((struct checked_file *)f)->inner);
    free(f);
}

static const struct file_ops checked_ops = {
    .pread = checked_pread, .size = checked_size, .close = checked_close};

struct file *checked_file_create(struct file *file, size_t size) {
    struct checked_file *c = calloc(1, sizeof *c + (size / BLOCK + 1) * sizeof *c->blocks);
    if (!c) return NULL;

    *c = (struct checked_file){
        .file = {.ops = &checked_ops, .refs = 1, .fd = -1}, .inner = file_ref(file), .size = size};
    return &c->file;
}
