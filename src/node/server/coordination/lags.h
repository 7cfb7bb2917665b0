/* How far the groups of this coordinator are behind: for each committed offset, the records up to the
 * partition's high watermark and the age of the next one. For /metrics and the node's history. Any thread
 * that may block, while the replicas are open and until coordinators_end. */
#ifndef OTTLA_NODE_SERVER_COORDINATION_LAGS_H
#define OTTLA_NODE_SERVER_COORDINATION_LAGS_H

#include <stdbool.h>
#include <stdint.h>

#include "api/describe_causes.h"
#include "api/measure_lags.h"
#include "base/arena.h"
#include "base/vec.h"
#include "kafka/diagnosis/cause.h"
#include "node/coordinator/group/shard.h"

struct image;
struct lag_times;
struct node;
struct replica;

enum { LAG_LOCK_TIMEOUT_MS = 500 }; /* for the lock of a log, which a disk that hangs may hold */

struct lag {
    int64_t committed, records; /* records −1: not known */
    double seconds;             /* −1: not known */
    int32_t partition;
};

/* The lags of one group in one topic. Those of a group are neighbours. */
struct lag_topic {
    struct kstr group, topic;
    int end; /* after its last one in `at`; it begins where the one before ends */
};

/* What one group has lost of one topic. */
struct lag_loss {
    struct kstr group, topic;
    struct loss_account account;
};

struct group_lags {
    struct arena arena;
    /* The first groups_n are measured: those in use, and as many others as ottla.metrics.idle.offsets.max
     * allows. The rest are only counted. */
    struct group_activity *groups;
    int32_t groups_n, all_groups_n;
    /* For each measured group: its members, and when its offsets moved. NULL: not known, or not asked for. */
    struct describe_causes_response_progress **progress;
    enum lag_cause *causes;      /* one for each group; NULL until they have been determined */
    VEC(struct lag_loss) losses; /* determined with the causes */
    VEC_OF(struct lag);
    VEC(struct lag_topic) topics;
    bool incomplete; /* groups are being loaded, a disk hangs, or a leader is missing or silent */
    int64_t locked;  /* lags that are not known because their log stayed locked */
};

struct lags_options {
    const struct image *image; /* must outlive the result, which borrows names from it */
    struct lag_times *times;   /* the caller's, from one call to the next */
    int lock_timeout_ms;       /* for the first log that is locked */
    bool progress;             /* ask for that, too */
};

/* Never NULL. Opens no log. Waits up to a second for the leaders of partitions that are not in sync here. */
struct group_lags *group_lags_gather(struct node *n, const struct lags_options *o);
void group_lags_free(struct group_lags *l); /* NULL: nothing */

/* The place in `topics` after the last topic of the group that has the one at `t`. */
int group_lags_next_group(const struct group_lags *l, int t);

/* What a reader at `offset` has yet to read in a replica of this node; values that are not known are −1.
 * times may be NULL. False: the log stayed locked for *lock_timeout_ms, which is then lowered, so that a disk
 * that hangs is waited for only once. */
bool lag_in_replica(struct replica *p, int64_t offset, struct lag_times *times, int *lock_timeout_ms,
                    struct measure_lags_response_lag *lag);

#endif
