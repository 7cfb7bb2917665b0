/* Private to storage/: the transaction markers among records that are given up (repair.h).
 *
 * A marker decides about records that may be intact. Without it their transaction would stay open, and end as
 * the producer's next one does. So a repair writes the marker again wherever the log knows what it said:
 *
 *   abort    the transaction index names its offset
 *   commit   the transaction was open before the damage, the index does not list it, and it has ended: the
 *            log no longer has it open, or the producer has a later epoch, or the process that was killed had
 *            noted that (log.decided), or its coordinator says so
 *
 * A wrong commit would show aborted records, so none is written in doubt: if other damage lies between the
 * producer's last record and the hole, if recovery has not seen that record, or if an index that might have
 * listed the abort is damaged or missing.
 *
 * One owner. */
#ifndef OTTLA_NODE_STORAGE_LOST_MARKERS_H
#define OTTLA_NODE_STORAGE_LOST_MARKERS_H

#include "base/vec.h"
#include "node/storage/repair/damage_internal.h"
#include "node/storage/repair/repair.h"

struct lost_marker {
    int64_t producer_id;
    int64_t last_record; /* the offset of the producer's last whole record before it */
    int64_t offset;      /* the offset of an abort marker; -1: it commits, and its offset is unknown */
    int64_t timestamp;
    int16_t epoch;
};
struct lost_markers {
    VEC_OF(struct lost_marker); /* the caller frees it */
};

/* Offsets that are about to be given up. */
struct lost_part {
    const struct segment_view *view;
    const struct damaged_range *range; /* in which they lie */
    const struct strbuf *before;       /* the batches that replace the range up to `from` */
    int64_t from, to;
    const struct txn_inquiry *coordinator;
};

/* Reads the whole segment, and perhaps later ones. 0; OE_AGAIN: the log has changed, or a coordinator does
 * not answer; or an error of the disk. [free] */
int lost_markers_find(struct log *l, const struct lost_part *part, struct lost_markers *found);
/* The index of the marker to write at this offset. If there is none: -1, and *until is lowered to the next
 * one's offset. */
int lost_markers_due(const struct lost_markers *m, int64_t offset, int64_t *until);

#endif
