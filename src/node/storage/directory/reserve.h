/* How a log directory lives with a disk that fills up. It refuses the less important writes first, so that
 * the writes that free space always succeed. Any thread. */
#ifndef OTTLA_NODE_STORAGE_RESERVE_H
#define OTTLA_NODE_STORAGE_RESERVE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/io/fs/full_disk.h"

struct file;
struct log;
struct logdir;

/* What is appended to a log, in the order in which a disk that fills up refuses it. */
enum write_kind {
    WRITE_RECORDS, /* clients' records */
    /* Records that a follower copies. It gets more room than a leader, so that on equal disks it can copy all
     * that the leader has accepted. */
    WRITE_COPIES,
    WRITE_STATE,    /* the state of coordinators, tiered storage and alerts; transaction markers; holes */
    WRITE_METADATA, /* never refused */
};

/* The kind of what the log's leader appends, or of what a follower does. */
enum write_kind log_write_kind(const struct log *l, bool as_follower);
/* How much of the reserve such a write may use. */
enum reserve_claim write_kind_claim(enum write_kind kind);

/* Would such a write be accepted now? Does not wait for the disk. */
bool logdir_accepts(const struct logdir *d, enum write_kind kind);
/* Is there so little room above the margin that a few more segments would fill the disk? Does not wait. */
bool logdir_is_nearly_full(const struct logdir *d);
/* Has the disk stopped being full since the last call? Only one thread may ask. Does not wait. */
bool logdir_take_regained_room(struct logdir *d);
/* Counts bytes that are about to be appended, and says whether they may be. With the log's lock. */
bool log_take_room(struct log *l, enum write_kind kind, int64_t bytes);
/* Reports that an accepted append has failed for lack of space. With the log's lock. */
void log_note_no_room(struct log *l, enum write_kind kind);
/* Has the log refused an append since its disk became full? */
bool log_lacks_room(const struct log *l);

/* The size at which the log rolls: segment.bytes, or less on a small disk. Only whole segments are deleted,
 * so one that fills the disk would leave retention and DeleteRecords nothing to free. */
int64_t log_segment_limit(const struct log *l);

/* Extends the empty file of a new segment to `size` bytes, unless the disk has too little room for that. 0 or
 * an error of the disk. */
int log_preallocate(struct log *l, struct file *f, int64_t size);

#endif
