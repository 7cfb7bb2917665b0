/* The codecs of Kafka: none, gzip, snappy (in xerial framing, as Java clients write it; plain snappy can be
 * read, too), lz4 (frame format) and zstd. Decompression streams into memory of a fixed size, so hostile
 * input cannot make it grow.
 *
 * A codec keeps the libraries' contexts between uses. It has one owner, and one use at a time. */
#ifndef OTTLA_KAFKA_RECORD_COMPRESS_H
#define OTTLA_KAFKA_RECORD_COMPRESS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/strbuf.h"

enum compression {
    COMPRESSION_NONE,
    COMPRESSION_GZIP,
    COMPRESSION_SNAPPY,
    COMPRESSION_LZ4,
    COMPRESSION_ZSTD,
    COMPRESSION_COUNT
};
enum { COMPRESS_LEVEL_DEFAULT = -1000000 };

struct codec;
struct codec *codec_create(void); /* small until used */
void codec_destroy(struct codec *c);

/* "gzip" and so on; NULL when unknown. */
const char *compression_name(enum compression c);

/* Compresses n bytes and appends them to `out`. 0, OE_LIMIT (out's limit), OE_NOMEM. */
int compress(struct codec *c, enum compression how, int level, const void *bytes, size_t n,
             struct strbuf *out);

/* Can every client decompress these bytes? Java's cannot read LZ4 frames with linked blocks or a dictionary
 * (Lz4BlockOutputStream.FLG). Does not check whether the bytes are valid at all. */
bool compress_is_portable(enum compression how, const void *bytes, size_t n);

/* Starts to decompress n borrowed bytes. 0, OE_UNSUPPORTED (no such codec), OE_MALFORMED.
 * legacy_lz4: the frame header's checksum may be the wrong one of old clients (magic 0). */
int decompress_start(struct codec *c, enum compression how, const void *bytes, size_t n, bool legacy_lz4);
/* The next bytes, at most cap; 0 at the end; OE_MALFORMED, OE_LIMIT, OE_NOMEM. */
int64_t decompress_read(struct codec *c, void *to, size_t cap);
/* Decompresses everything and appends it to `out`; OE_LIMIT if that would exceed out's limit. */
int decompress_all(struct codec *c, enum compression how, const void *bytes, size_t n, bool legacy_lz4,
                   struct strbuf *out);
/* Do all n bytes belong to a stream that begins with them, and may continue? 1; 0: it is damaged, or ends
 * earlier; OE_NOMEM. */
int decompress_is_prefix(struct codec *c, enum compression how, const void *bytes, size_t n);

#endif
