/* The write-ahead journal of a log directory: one sync for all its logs that have flush.messages=1.
 *
 * Such a log writes its segments like any other, without a sync, and also copies each write to the journal.
 * A record is durable as soon as the journal is. The segments follow in the background, and the journal is
 * trimmed behind them. A start after a power cut copies what they lack from the journal, before anything else
 * looks at the logs. A clean stop removes it, so that only Kafka's files remain.
 *
 * The journal holds only bytes of segments, and which logs are new. A write that depends on anything else,
 * such as the name of a later segment or a new leader epoch, is left out and waits for log_flush. So is a
 * large one, which is cheaper to flush than to write twice, and one that finds the journal full: nothing
 * waits for a trim. */
#ifndef OTTLA_NODE_STORAGE_JOURNAL_H
#define OTTLA_NODE_STORAGE_JOURNAL_H

#include <stdbool.h>
#include <stdint.h>

struct log;
struct logdir;
struct workers;

/* Will the journal's next sync make the log durable up to its end? If not, log_flush does. [locked] */
bool log_is_journaled(const struct log *l);

/* `synced` is called once, on a worker and without any lock. err: 0, or the error of the disk. */
struct journal_waiter {
    struct journal_waiter *next;
    void (*synced)(struct journal_waiter *w, int err);
};
/* Has the workers sync the journal of the log's directory, and trim it if that is due. Notifies w when all
 * that the journal holds now is durable. The log must be journaled. [locked] */
void log_await_journal(struct log *l, struct journal_waiter *w, struct workers *workers);

/* Syncs the journal on this thread, if the log is journaled, the journal is idle and holds little, and its
 * last sync was quick. Then waking a worker, and being woken by it, would take as long as the sync. An error
 * is left to log_await_journal. [locked] */
void log_sync_if_quick(struct log *l);

/* Makes all that the journal holds now durable. Callers share a sync. Blocks; any thread. 0, OE_DESCRIPTORS,
 * or an error that takes the directory offline. */
int logdir_sync_journal(struct logdir *d);
/* Flushes the logs that have writes in the journal, and drops those writes from it. Does nothing while
 * another thread trims. On a worker, without any log's lock. 0 or an error. */
int logdir_trim_journal(struct logdir *d, int64_t now_ms);

#endif
