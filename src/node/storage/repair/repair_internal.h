/* Private to repair.c and repair_write.c: what a repair has gathered. */
#ifndef OTTLA_NODE_STORAGE_REPAIR_INTERNAL_H
#define OTTLA_NODE_STORAGE_REPAIR_INTERNAL_H

#include "base/vec.h"
#include "node/storage/repair/damage_internal.h"
#include "node/storage/repair/repair.h"

struct lost_range {
    int64_t from, to;
};

/* The offsets [from, to) have this leader epoch. */
struct epoch_span {
    int64_t from, to;
    int32_t epoch;
};

struct repair {
    struct log *log;
    struct damaged_range range;
    int64_t segment; /* the base of the one that gets the piece */
    struct segment_view view;
    int64_t start, high_watermark; /* the log's offsets */
    bool compacted;
    int32_t epoch_before, epoch_after;  /* the epochs on either side of the range; -1: the list has none */
    VEC(struct epoch_span) corrections; /* changes to the log's list of epochs; the view's has them already */
    uint8_t *own; /* the range's bytes as they are read now; NULL: there are none, or too many */

    struct strbuf batches;
    int64_t first, next;   /* offsets: of the first of them; after what is dealt with */
    int64_t max_timestamp; /* the largest timestamp in `batches` */
    bool has_records;      /* not only empty batches */
    bool has_copy;         /* something is from another replica, if only a gap */
    VEC(struct lost_range) lost;
    bool restores_offset; /* the piece is the range's own batch, with the base offset that the sums know */
    bool is_in_repair;    /* the segment that got the piece waits for segment_end_repair */
    bool lacks_markers;   /* those of a hole could not be found out: nothing may be written */
};

/* Later offsets keep their epochs, unless those are lower. */
void repair_set_epoch(struct epochs *epochs, const struct epoch_span *span);

#endif
