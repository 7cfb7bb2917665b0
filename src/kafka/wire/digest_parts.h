/* DigestLogs divides the offsets [from, to) into parts of equal width, with a digest each. The node and the
 * client must agree on them. 0 ≤ from < to. */
#ifndef OTTLA_KAFKA_WIRE_DIGEST_PARTS_H
#define OTTLA_KAFKA_WIRE_DIGEST_PARTS_H

#include <stdint.h>

enum {
    DIGEST_PARTS = 32,
    /* the slowest reading of a log for which a client waits for its digest */
    DIGEST_SLOWEST_BYTES_PER_MS = 256
};

static inline int64_t digest_part_width(int64_t from, int64_t to) {
    return (to - from - 1) / DIGEST_PARTS + 1;
}

/* The first offset of a part; `to` for the parts after the last offset, and for DIGEST_PARTS. */
static inline int64_t digest_part_start(int64_t from, int64_t to, int part) {
    int64_t width = digest_part_width(from, to);
    return part > (to - from - 1) / width ? to : from + part * width;
}

/* The first part that can be compared, if one of the logs starts at `start` by now: retention has reached
 * those before it. DIGEST_PARTS: there is none. */
static inline int digest_first_whole_part(int64_t from, int64_t to, int64_t start) {
    int part = 0;
    while (part < DIGEST_PARTS && digest_part_start(from, to, part) < start) part++;
    return part;
}

#endif
