/* A replicated partition of an internal topic, as a single log. A coordinator appends a batch, and some time
 * later the batch is committed. When the leader changes, committed batches stay. Of the others, the new
 * leader has the first few, or none. An append with an old epoch is refused.
 *
 * Watchers see each committed record once, in order. */
#ifndef OTTLA_TESTS_SIM_LOG_H
#define OTTLA_TESTS_SIM_LOG_H

#include "base/strbuf.h"
#include "node/coordinator/runtime/coord.h"
#include "sim.h"

struct sim_record {
    int64_t offset, producer_id; /* −1: not of a transaction */
    struct kbytes key, value;    /* value null: a tombstone */
    bool marker, commit;         /* a transaction's marker, which has no key */
};

struct sim_watcher {
    struct sim_watcher *next;
    void (*seen)(struct sim_watcher *w, const struct sim_record *r);
};

struct sim_batch;

struct sim_log {
    struct sim *sim;
    const char *name;
    bool compacted; /* its topic's cleanup.policy */
    int32_t epoch;
    struct sim_batch *batches;
    int32_t n, cap, committed; /* batches */
    int64_t next, start;       /* offsets; what is before `start` is not needed, see sim_log_prune */
    struct sim_event commit;
    struct sim_watcher *watchers;
    void (*on_commit)(void *arg, int64_t offset);
    void *arg;
    struct codec *codec;
    struct strbuf compact; /* what a load of a compacted log reads */
    bool reads_compact;
    /* Planted: the last committed batch is lost with the leader. */
    bool forgets_committed;
};

void sim_log_begin(struct sim_log *l, struct sim *s, const char *name, bool compacted);
void sim_log_end(struct sim_log *l);
void sim_log_watch(struct sim_log *l, struct sim_watcher *w);

/* Like coord_log_ops.append. */
int16_t sim_log_append(struct sim_log *l, int32_t epoch, const uint8_t *bytes, size_t n, int64_t *next,
                       bool *committed);
/* Like coord_log_ops.read. */
int sim_log_read(struct sim_log *l, int64_t offset, struct strbuf *to);
/* Begins the next epoch. keep: how many uncommitted batches the new leader has; −1: the seed decides. */
int32_t sim_log_elect(struct sim_log *l, int keep);
/* A node leads the epoch. The batches that it kept will be committed, or lost at the next election. */
void sim_log_lead(struct sim_log *l);
void sim_log_prune(struct sim_log *l, int64_t offset);
int64_t sim_log_committed(const struct sim_log *l); /* the high watermark */

#endif
