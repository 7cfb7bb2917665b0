/* Drops a generation of the journal: flushes the logs that have entries in it, then resets its file.
 *
 * A few logs are flushed one by one. For many that would take a sync each, so the whole file system is synced
 * once instead. That also writes what other logs and programs have left in the page cache. */
#include <stdlib.h>

#include "base/err.h"
#include "base/mem.h"
#include "node/storage/journal/journal_internal.h"
#include "node/storage/directory/logdir_internal.h"

enum { FEW_LOGS = 16 };

/* A log that is held, and how far it was written when the trim began. */
struct trimmed_log {
    struct log *log;
    struct log_extent written;
};
struct trimmed_logs {
    VEC_OF(struct trimmed_log);
};

/* A log that is not found was deleted, or has moved and was flushed where it is now. */
static void hold_logs(struct logdir *d, struct journal_names *names, struct trimmed_logs *logs) {
    vec_each (name, names) {
        struct log *l = logdir_find_held(d, *name);
        if (!l) continue;

        log_lock(l);
        bool is_here = l->dir == d;
        if (is_here) vec_push(logs, (struct trimmed_log){l, log_extent(l)});
        log_unlock(l);
        if (!is_here) logdir_release(l);
    }
}

static int flush_logs(struct logdir *d, struct journal_names *names, int64_t now_ms) {
    struct trimmed_logs logs = {0};
    hold_logs(d, names, &logs);

    bool together = logs.n > FEW_LOGS;
    int err = together ? logdir_sync(d, logdir_next_sync(d)) : 0;

    vec_each (t, &logs) {
        struct log *l = t->log;
        if (!err && together) log_note_synced(l, &t->written, now_ms);
        if (!err && !together) err = log_flush(l, now_ms);

        /* Its entries are not needed any more, and this disk may be well. */
        if (err && !logdir_is_offline(d) && (l->given_up || l->dir != d)) err = 0;
        logdir_release(l);
    }
    vec_free(&logs);
    return err;
}

int journal_trim(struct journal *j, int64_t now_ms) {
    mutex_lock(&j->lock);
    bool is_due = j->trim == TRIM_DUE;
    if (is_due) j->trim = TRIM_RUNS;
    mutex_unlock(&j->lock);
    if (!is_due) return 0;

    /* Nobody else touches the names or the file until `oldest` moves. Logs rely on that number to mean that
     * no replay reads their entries, so the file is reset first. */
    int err = flush_logs(j->dir, &j->ended_names, now_ms);
    if (!err) {
        err = journal_file_reset(&j->files[j->oldest % 2], j->oldest + 2);
        if (err) logdir_fail(j->dir, err);
    }
    if (!err) journal_free_names(&j->ended_names);

    mutex_lock(&j->lock);
    j->trim = err ? TRIM_DUE : TRIM_NONE;
    if (!err) j->oldest++;
    mutex_unlock(&j->lock);
    return err;
}

int logdir_trim_journal(struct logdir *d, int64_t now_ms) {
    int err = journal_trim(&d->journal, now_ms); /* the generation before may still wait for it */
    if (!err) err = journal_end_generation(&d->journal);
    return err ? err : journal_trim(&d->journal, now_ms);
}
