/* The bytes of a log's file, which may be compressed. Such a file is read from its beginning again when a
 * view begins before the previous one. One owner; blocks. */
#ifndef OTTLA_SERVICES_COLLECT_FILES_CONTENT_H
#define OTTLA_SERVICES_COLLECT_FILES_CONTENT_H

#include "base/strbuf.h"
#include "services/collect/files/decompressor.h"

/* So many bytes before the end stay in memory after content_reach. */
enum { CONTENT_KEPT = 1024 };

struct content {
    int fd; /* borrowed; the owner may exchange it for another unless the file is compressed */
    enum name_compression format;
    struct strbuf buffer;

    /* only for a compressed file */
    struct decompressor *decompressor;
    int64_t buffer_at; /* the position of the buffer's first byte in the content */
    bool has_ended;
    bool is_damaged; /* the file has ended too early, or is wrong: the content ends there */
};

/* The format must have no obstacle (decompressor.h). */
void content_init(struct content *c, int fd, enum name_compression format);
void content_free(struct content *c);

/* Points *bytes at up to n bytes from `at` on, until the next call. Returns how many, fewer only at the end;
 * or OE_IO with the reason in errno. */
int64_t content_view(struct content *c, int64_t at, size_t n, const char **bytes);
/* Decompresses at most a few MiB on the way to a position. 1: it is there, or the content has ended; 0: not
 * yet; or OE_IO. */
int content_approach(struct content *c, int64_t position);
/* The position, or the content's size if that is less; or OE_IO. It decompresses the file up to there. */
int64_t content_reach(struct content *c, int64_t position);
/* The size that the trailer of a gzip states, modulo 4 GiB; 0 for other formats; or OE_IO. */
int64_t content_stated_size(const struct content *c);
/* Is it a gzip whose trailer has this size, and so large that decompressing it to make sure would hold up the
 * other logs? */
bool content_is_large_gzip_of(const struct content *c, int64_t size);
/* Where the NULs begin with which the first `size` bytes of an uncompressed file end; or OE_IO. */
int64_t content_trailing_nuls(struct content *c, int64_t size);

#endif
