/* Sets of one partition's offsets. Pure. */
#ifndef OTTLA_SERVICES_SQL_TABLES_RANGES_H
#define OTTLA_SERVICES_SQL_TABLES_RANGES_H

#include <stdint.h>

#include "base/vec.h"

/* The offsets from `from` up to, but not including, `to`. */
struct sql_range {
    int64_t from, to;
};

/* Ascending, apart from each other, and not empty. {0}: none. */
struct sql_ranges {
    VEC_OF(struct sql_range);
};

/* Adds a range that begins at or after all others, and joins it to the last if at most `gap` offsets lie
 * between them. */
void sql_ranges_add(struct sql_ranges *ranges, struct sql_range range, int64_t gap);
/* Adds ascending offsets. Those that lie near each other share a range, since a fetch brings many records. */
void sql_ranges_add_offsets(struct sql_ranges *ranges, const int64_t *offsets, int64_t n,
                            struct sql_range within);
/* Removes the offsets below `from`. */
void sql_ranges_cut(struct sql_ranges *ranges, int64_t from);
/* Removes at most `span` offsets from the end of the last range, and returns them. There must be one. */
struct sql_range sql_ranges_take_last(struct sql_ranges *ranges, int64_t span);
int64_t sql_ranges_count(const struct sql_ranges *ranges);

#endif
