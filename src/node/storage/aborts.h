/* The aborted transactions of a log, for a reader whose records are not in its segments (remote_part.h). */
#ifndef OTTLA_NODE_STORAGE_ABORTS_H
#define OTTLA_NODE_STORAGE_ABORTS_H

#include "base/vec.h"
#include "node/storage/log.h"

/* An entry of a transaction index. */
struct log_abort {
    int64_t producer_id, first_offset;
    int64_t last_offset; /* the offset of the abort marker */
    int64_t last_stable; /* after the marker */
};
struct log_aborts {
    VEC_OF(struct log_abort);
};

/* Appends those whose markers lie at or after `from`, and which began below `to`. [locked], and the log is
 * open. */
int log_collect_aborts(struct log *l, int64_t from, int64_t to, struct log_aborts *aborts);

#endif
