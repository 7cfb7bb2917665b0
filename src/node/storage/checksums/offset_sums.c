/* See offset_sums.h. The weights and the size of a range are part of the checksum file's format. */
#include "node/storage/checksums/offset_sums.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/mem.h"
#include "base/search.h"
#include "kafka/record/batch.h"

enum { RANGE_BYTES = 1 << 20 };

/* Not linear, or two damaged offsets would look like one between them. */
static uint64_t weight_of(uint32_t position) {
    uint64_t x = (position + UINT64_C(1)) * UINT64_C(0x9e3779b97f4a7c15);
    return (x ^ x >> 29) * UINT64_C(0xbf58476d1ce4e5b9);
}

void offset_range_add(struct offset_range *range, int64_t base_offset, uint32_t position) {
    range->sum += (uint64_t)base_offset;
    range->weighted += (uint64_t)base_offset * weight_of(position);
}

bool offset_range_blames(const struct offset_range *recorded, const struct offset_range *found,
                         uint32_t position) {
    uint64_t error = found->sum - recorded->sum;
    return error && found->weighted - recorded->weighted == error * weight_of(position);
}

static struct offset_range *range_for_next_batch(struct offset_sums *sums) {
    if (!sums->ranges) sums->ranges = xcalloc(1, sizeof *sums->ranges);

    struct offset_ranges *all = sums->ranges;
    if (!all->n || all->at[all->n - 1].size >= RANGE_BYTES)
        vec_push(all, (struct offset_range){.position = sums->size, .begin = sums->end});
    return &all->at[all->n - 1];
}

bool offset_sums_add(struct offset_sums *sums, int64_t base, const uint8_t *header, uint32_t position,
                     uint32_t size) {
    if (position != sums->size) return false;

    int64_t first = batch_base_offset(header);
    if (sums->ranges || first != base + sums->end) {
        struct offset_range *range = range_for_next_batch(sums);
        offset_range_add(range, first, position);
        range->size += size;
    }
    sums->size += size;
    sums->end = (uint32_t)(batch_last_offset(header) + 1 - base);
    return true;
}

void offset_sums_cut(struct offset_sums *sums, uint32_t position, uint32_t end) {
    if (position >= sums->size) return;

    const struct offset_range *range = offset_sums_range(sums, position);
    sums->size = range ? range->position : position;
    sums->end = range ? range->begin : end;
    if (range && range > sums->ranges->at) {
        sums->ranges->n = (int)(range - sums->ranges->at);
    } else if (sums->ranges) {
        vec_free(sums->ranges);
        free(sums->ranges);
        sums->ranges = NULL;
    }
    ASSERT(sums->size <= position);
}

void offset_sums_copy(struct offset_sums *copy, const struct offset_sums *sums) {
    *copy = *sums;
    if (!sums->ranges) return;

    copy->ranges = xcalloc(1, sizeof *copy->ranges);
    vec_reserve(copy->ranges, (size_t)sums->ranges->n);
    vec_each (range, sums->ranges) vec_push(copy->ranges, *range);
}

void offset_sums_free(struct offset_sums *sums) { offset_sums_cut(sums, 0, 0); }

uint32_t offset_sums_contiguous(const struct offset_sums *sums) {
    return sums->ranges ? sums->ranges->at[0].position : sums->size;
}

const struct offset_range *offset_sums_range(const struct offset_sums *sums, uint32_t position) {
    if (!sums->ranges || position >= sums->size) return NULL;

    int begun = lower_bound(i, sums->ranges->n, sums->ranges->at[i].position <= position);
    return begun ? &sums->ranges->at[begun - 1] : NULL;
}
