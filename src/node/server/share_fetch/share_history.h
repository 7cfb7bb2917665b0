/* Ties a share partition's stored state to the history of its log. Offsets alone would make the group skip
 * the new records of a log that was cut and filled again.
 *
 * Each write of the state carries a reader_position. A log is cut only between two leader epochs, so the
 * position is compared once, when the state is loaded. The group then goes back to the fork. If nothing shows
 * where that is, it goes back to the log start, since a share group may get a record twice in any case.
 *
 * A state without acknowledgements has no position yet, so its first load writes one. Until then, a reset has
 * only the leader epoch of its time. A group that begins at the log's end keeps an unknown start offset until
 * its first acknowledgement, as in Apache Kafka. Meanwhile the position says where it has begun, or each load
 * would skip to the new end. */
#ifndef OTTLA_NODE_SERVER_SHARE_FETCH_SHARE_HISTORY_H
#define OTTLA_NODE_SERVER_SHARE_FETCH_SHARE_HISTORY_H

#include "kafka/record/reader_position.h"

struct share_state_response;
struct shared_partition;

/* All zeros: nothing is known. */
struct share_log_mark {
    int64_t end;                  /* the text describes the records before this offset */
    int32_t epoch;                /* the epoch of the last of those records */
    char text[POSITION_TEXT_MAX]; /* changes only with the epoch, so its own offset may be lower */
};

/* Has the group got no record since an administrator set its offset? */
bool share_history_is_reset(const struct share_state_response *stored);
/* In a job, without locks. Sets *fork to the offset from which the stored state speaks of records that the
 * log no longer has, and logs that; -1: there is none. *mark is for what remains. 0 or Kafka's error code. */
int16_t share_history_check(struct shared_partition *p, const struct share_state_response *stored,
                            struct share_log_mark *mark, int64_t *fork);
/* With the log's lock, on the leader. The mark of a group that begins at this offset of the log. It is all
 * zeros if the log is about to be cut. */
struct share_log_mark share_history_mark_at(struct shared_partition *p, int64_t offset);
/* Without locks. Moves the partition's mark past records that are about to be acquired. If the mark stays
 * before `last_offset`, the log may have changed since they were read, and they must not be. False: the
 * caller is a loop, and would have to wait for the log. */
bool share_history_pass(struct shared_partition *p, int64_t last_offset, bool on_loop);

#endif
