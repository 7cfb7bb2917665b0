/* What the leader of a partition answers to a follower's fetch. Reference:
 * Partition.fetchRecords for followers. */
#ifndef OTTLA_NODE_REPLICA_SERVE_H
#define OTTLA_NODE_REPLICA_SERVE_H

#include "node/replica/leader.h"
#include "node/storage/log.h"

struct serve_request {
    struct follower_fetch from;
    int32_t leader_epoch, last_epoch; /* -1: not given */
    uint64_t last_tag;
    struct arena *arena; /* for the history in the answer; NULL: the request's version has no room for one */
    uint32_t max_bytes;
    bool min_one;         /* one batch even if it is larger */
    bool heard;           /* the leader has recorded `from` already: the same request is evaluated again */
    bool caller_verifies; /* old records are not verified under the lock: see `unverified` */
    int64_t wall_ms;
};

struct serve_answer {
    int16_t error; /* a Kafka error code; with any but 109, the offsets are -1 */
    int64_t high_watermark, last_stable, log_start;
    int32_t diverging_epoch; /* -1: the follower's log is a prefix of ours */
    int64_t diverging_end;
    bool more;              /* there are records at the offset */
    struct log_slice slice; /* the records to send */
    bool unverified;        /* the slice is empty, because the records at its offset must be verified first */
    struct kbytes history;  /* for those records, if the follower lacks some of it */
    bool tells_purges;      /* the follower lacks records that a cleaner may have purged */
    struct purges purges;   /* as they were when the slice was read */
};

/* With the log's lock held. */
void serve_follower(struct replica *p, const struct serve_request *q, struct serve_answer *a);

#endif
