#include "services/sql/tables/ranges.h"

enum { NEAR_OFFSETS = 1000 };

void sql_ranges_add(struct sql_ranges *ranges, struct sql_range range, int64_t gap) {
    if (range.from >= range.to) return;

    struct sql_range *last = ranges->n ? &ranges->at[ranges->n - 1] : NULL;
    if (!last || range.from - last->to > gap)
        vec_push(ranges, range);
    else if (range.to > last->to)
        last->to = range.to;
}

void sql_ranges_add_offsets(struct sql_ranges *ranges, const int64_t *offsets, int64_t n,
                            struct sql_range within) {
    for (int64_t i = 0; i < n; i++)
        if (offsets[i] >= within.from && offsets[i] < within.to)
            sql_ranges_add(ranges, (struct sql_range){offsets[i], offsets[i] + 1}, NEAR_OFFSETS);
}

void sql_ranges_cut(struct sql_ranges *ranges, int64_t from) {
    int kept = 0;
    vec_each (range, ranges) {
        if (range->from < from) range->from = from;
        if (range->from < range->to) ranges->at[kept++] = *range;
    }
    ranges->n = kept;
}

struct sql_range sql_ranges_take_last(struct sql_ranges *ranges, int64_t span) {
    struct sql_range *last = &ranges->at[ranges->n - 1], taken = *last;
    if (taken.to - taken.from > span)
        taken.from = last->to = taken.to - span;
    else
        ranges->n--;
    return taken;
}

int64_t sql_ranges_count(const struct sql_ranges *ranges) {
    int64_t count = 0;
    for (int i = 0; i < ranges->n; i++) count += ranges->at[i].to - ranges->at[i].from;
    return count;
}
