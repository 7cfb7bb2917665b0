/* Private to storage/: proves the base offsets of a segment's batches, which their CRCs do not cover.
 *
 * Up to the segment's first gap, each batch begins where the one before it ends, and that is proof enough.
 * From there on, the batches are summed up in ranges of about 1 MiB:
 *
 *   | no gaps ........................ | range | range | range | not covered ...
 *   0                                                         size
 *
 * A range has two sums of its base offsets, one of them weighted by position. If one offset is damaged, the
 * first sum shows by how much, and the second shows which.
 *
 * The sums only grow at their end. So reading a segment again can extend them, but never replaces them. */
#ifndef OTTLA_NODE_STORAGE_OFFSET_SUMS_H
#define OTTLA_NODE_STORAGE_OFFSET_SUMS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/vec.h"

struct offset_range {
    uint32_t position, size; /* bytes of whole batches */
    uint32_t begin;          /* where the batches before it end, relative to the segment's base */
    uint64_t sum, weighted;
};
struct offset_ranges {
    VEC_OF(struct offset_range);
};

/* All zero: nothing is covered. */
struct offset_sums {
    uint32_t size;                /* bytes that are covered */
    uint32_t end;                 /* the offset after them, relative to the segment's base */
    struct offset_ranges *ranges; /* NULL: there is no gap */
};

/* Covers one more batch, if it begins where the covered bytes end; true if so. base: of the segment. */
bool offset_sums_add(struct offset_sums *sums, int64_t base, const uint8_t *header, uint32_t position,
                     uint32_t size);
/* Covers no byte from `position` on, and none of its range. end: the relative offset after the batches
 * before that position. */
void offset_sums_cut(struct offset_sums *sums, uint32_t position, uint32_t end);
void offset_sums_copy(struct offset_sums *copy, const struct offset_sums *sums);
void offset_sums_free(struct offset_sums *sums);

/* The bytes before the first range. */
uint32_t offset_sums_contiguous(const struct offset_sums *sums);
/* The range with this byte; NULL: none. */
const struct offset_range *offset_sums_range(const struct offset_sums *sums, uint32_t position);

/* Adds a batch to the sums of a range. */
void offset_range_add(struct offset_range *range, int64_t base_offset, uint32_t position);
/* `found` has other sums than `recorded`. Does a wrong offset at this position explain both? If so, that
 * offset is too high by found->sum - recorded->sum. */
bool offset_range_blames(const struct offset_range *recorded, const struct offset_range *found,
                         uint32_t position);

#endif
