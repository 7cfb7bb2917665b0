/* Deletes one log durably, as a node does with many at a time. */
#ifndef OTTLA_TESTS_STORAGE_DELETING_H
#define OTTLA_TESTS_STORAGE_DELETING_H

#include "node/storage/directory/logdir.h"
#include "node/storage/log.h"

static inline int logdir_delete_log(struct log *l, int64_t now_ms) {
    struct logdir *dir = log_dir(l);
    return logdir_begin_delete(l, now_ms) ?: logdir_end_deletes(dir);
}

#endif
