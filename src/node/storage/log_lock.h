/* A log's lock and the disk. The rule: no thread holds a log's lock while it creates, renames, deletes, cuts
 * or syncs a file. The simulator fails a run that breaks it. The exceptions are in enum keep_reason.
 *
 * Work on files must still exclude appends, truncation, closing and deletion. So the holder of the lock does
 * not release it, but *lends* it to readers:
 *
 *     holder    log_lock, log_admit_readers … log_lend ── works on files ── log_reclaim … log_unlock
 *     reader                                      log_lock_to_read … log_unlock
 *     others                                      log_lock ── waits ──────────────────────────────── …
 *
 * For all other threads the holder's work stays one step. A reader sees the log as it was at log_lend.
 *
 * Invariants, while the lock is lent:
 *  1. Nothing is queued, and the log has its segments, offsets and epochs as between two appends. What a
 *     reader sees survives a kill: records are written and marked, and a new log start is saved.
 *  2. The holder changes nothing that a reader uses, and reads nothing that a reader changes.
 *  3. A reader changes no file and no list of segments. It may open and close files, except those of the
 *     active segment, move the high watermark, and note what it has verified or suspects. If it has to do
 *     more, such as rebuild an index, its call fails with OE_AGAIN, and its next log_lock_to_read waits. */
#ifndef OTTLA_NODE_STORAGE_LOG_LOCK_H
#define OTTLA_NODE_STORAGE_LOG_LOCK_H

#include <stdbool.h>
#include <stdint.h>

struct log;

/* ---- readers ---- */

/* As log_lock and log_lock_within, but they also succeed while the lock is lent. The caller may then ask for
 * offsets, sizes and epochs, read records, and move the high watermark. It ends with log_unlock. */
void log_lock_to_read(struct log *l);
bool log_lock_to_read_within(struct log *l, int ms);
/* The only way in which a loop locks a log. False: its holder is busy for long, so a job has to wait for
 * it. */
bool log_try_lock_to_read(struct log *l);
/* Does the caller have the lock only on loan? [locked] */
bool log_is_lent(const struct log *l);
/* Waits until the caller has the lock as from log_lock. The log may change meanwhile. [locked] */
void log_await_lender(struct log *l);
/* Storage calls this before any work that invariant 3 forbids to a reader. True: the lock is lent, and the
 * caller must fail with OE_AGAIN. [locked] */
bool log_turns_reader_away(struct log *l);

/* ---- holders; [locked] ---- */

/* Until log_unlock or log_keep_lock, storage may lend the lock within the caller's calls. So readers must be
 * able to use whatever else the lock protects, such as a replica, at each of these calls. */
void log_admit_readers(struct log *l);

/* Why a thread may wait for the disk with a log's lock. */
enum keep_reason {
    /* Readers need an open log, so they would wait for its recovery anyway. A log that is being closed was
     * idle. */
    KEEP_TO_OPEN_OR_CLOSE,
    /* Truncating, starting over, a mirror's new era, an epoch's second tag: a reader must see one history or
     * the other. */
    KEEP_TO_CHANGE_HISTORY,
    /* Damage, missing files, a wrong index, a full disk: the files differ from what readers would expect. */
    KEEP_TO_REPAIR,
    /* A follower skips offsets. Its files must say so first, and a new segment lies beyond the log end. */
    KEEP_FOR_GAP,
    /* The cleaner's segment takes the names of those that readers would open. */
    KEEP_TO_SWAP,
    /* The log is deleted or moved to another directory, so the names of all its files change. */
    KEEP_TO_RENAME_FOLDER,
    /* An epoch was taken back, or the log was closed with a new one: at most once for each election. */
    KEEP_FOR_EPOCHS,
    /* Tiering notes what the store has, or puts back a snapshot, and the log must not change in between. */
    KEEP_FOR_TIERING,
    /* A small sync of the journal, on a disk that has been quick, takes less time than a handover. */
    KEEP_FOR_QUICK_SYNC,
    /* Nobody may see a new log start that a crash could take back. With flush.messages=1 it is synced. */
    KEEP_FOR_LOG_START,
    /* The directory's first change in this run, or a rewrite of the checksums, if no loan is possible. */
    KEEP_FOR_BOOKKEEPING,
};
/* Until log_unlock or log_admit_readers, the caller may wait for the disk, and the lock is not lent. `why`
 * changes nothing: it ties the call to the list above. */
void log_keep_lock(struct log *l, enum keep_reason why);

/* ---- for storage/; [locked] ---- */

/* Lends the lock if its holder has admitted readers, and invariant 1 holds. Pass the result to log_reclaim,
 * which returns with the lock. */
bool log_lend(struct log *l);
/* The same, but a lock that cannot be lent is kept. */
bool log_lend_or_keep(struct log *l, enum keep_reason why);
void log_reclaim(struct log *l, bool lent);
/* Waits for the end of the flush that runs, and releases the lock meanwhile. It may return earlier. */
void log_wait_for_flush_signal(struct log *l);

#endif
