/* A remote segment is read in chunks: a few MiB of whole batches, each loaded with one request and verified
 * on its own. This file finds where chunks begin, and checks their bytes and the segment's indexes, which
 * have no checksums if Aiven's plug-in has written them. Pure.
 *
 * Stores keep an object in blocks or parts, and some read every block that a range touches in full. So the
 * requests of a reader that goes through a segment begin and end at multiples of CHUNK_BYTES. Batches do not,
 * so a chunk begins a little earlier, and takes its first bytes from the request before:
 *
 *   requests   |-----------------|-----------------|--------|
 *   chunks     |---------------|-----------------|----------| */
#ifndef OTTLA_NODE_REPLICA_REMOTE_CHUNK_H
#define OTTLA_NODE_REPLICA_REMOTE_CHUNK_H

#include <stdbool.h>
#include <stdint.h>

#include "base/vec.h"
#include "node/storage/aborts.h"

enum {
    CHUNK_BYTES = 8 << 20,      /* a chunk begins at the index's last entry up to each multiple of this */
    CHUNK_BYTES_MAX = 32 << 20, /* an index that is sparser than this is not used */
};

/* The first multiple of CHUNK_BYTES at or after the position. */
static inline int64_t chunk_boundary_from(int64_t position) {
    return (position + CHUNK_BYTES - 1) / CHUNK_BYTES * CHUNK_BYTES;
}

/* What the metadata says of a segment. */
struct segment_bounds {
    int64_t start, end; /* offsets; `end` is not in it */
    uint32_t size;
    int32_t last_epoch;
};

/* Where a chunk begins. */
struct chunk_start {
    uint32_t position;
    int64_t from;  /* no batch before the position has this offset, or a later one */
    int64_t named; /* the index says that a batch of the chunk ends with this offset; -1: it was not asked */
    bool damaged;  /* a scan of the segment could not get past this position */
};
struct chunk_starts {
    VEC_OF(struct chunk_start);
};

/* Appends the chunks of a segment from its offset index. False: the index is damaged or too sparse, and only
 * those up to that place were appended. */
bool chunks_from_index(const struct segment_bounds *segment, const uint8_t *index, size_t len,
                       struct chunk_starts *starts);

/* Finds the chunks without an index, from the headers of the batches. Zero it, and set `next` to the
 * segment's first offset. */
struct chunk_scan {
    int64_t position; /* where the next header is; the scan is done at the segment's size */
    int64_t next;     /* the offset after the batch before */
    struct chunk_starts starts;
};
/* bytes: those of the segment from scan->position on; at least a header's, or all that are left. False: no
 * batch of this segment can begin at the new position, where a damaged chunk begins. */
bool chunk_scan_add(struct chunk_scan *scan, const struct segment_bounds *segment, const uint8_t *bytes,
                    size_t len);

struct chunk_mark {
    int64_t from; /* as in chunk_start */
    uint32_t position;
};

struct chunk {
    const uint8_t *bytes; /* borrowed */
    uint32_t good;        /* the verified batches end here */
    int64_t end;          /* the offset after them */
    bool whole;           /* they are all that it should have */
    bool transactional;   /* some of them are */
    VEC(struct chunk_mark) marks;
};

/* Verifies the len bytes at `start`: checksums, and offsets and epochs, which no checksum covers. `more`
 * bytes of the next chunk follow them. Free the marks afterwards. */
void chunk_verify(struct chunk *chunk, const struct segment_bounds *segment, const struct chunk_start *start,
                  const uint8_t *bytes, uint32_t len, uint32_t more);
/* The position of the first batch whose last offset is at least this; chunk->good if there is none. */
uint32_t chunk_find(const struct chunk *chunk, int64_t offset);
/* The end of the last batch that ends at or before this position. */
uint32_t chunk_floor(const struct chunk *chunk, int64_t position);

/* Are the entries of the time index in order, and within the segment? */
bool time_index_is_sound(const struct segment_bounds *segment, const uint8_t *index, size_t len);
/* Its last entry with an earlier timestamp than this. False: there is none. */
bool time_index_before(const struct segment_bounds *segment, const uint8_t *index, size_t len,
                       int64_t timestamp, struct log_position *entry);

/* Appends the entries of a transaction index. False: it is damaged. */
bool aborts_from_index(const struct segment_bounds *segment, const uint8_t *index, size_t len,
                       struct log_aborts *aborts);

#endif
