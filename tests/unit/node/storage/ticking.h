/* What a node's housekeeping does for a log directory in several jobs, on the test's own thread. */
#ifndef OTTLA_TESTS_STORAGE_TICKING_H
#define OTTLA_TESTS_STORAGE_TICKING_H

#include "node/storage/directory/logdir.h"

/* Returns when there is more to do. */
static inline int64_t logdir_tick(struct logdir *d, int64_t now_ms, int64_t idle_before) {
    for (struct log *l; (l = logdir_take_flush(d, now_ms));) log_flush_taken(l, now_ms);
    logdir_tidy(d, now_ms, idle_before);

    int64_t deletion_ms = logdir_delete_due(d, now_ms), flush_ms = logdir_next_flush(d);
    return flush_ms < deletion_ms ? flush_ms : deletion_ms;
}

#endif
