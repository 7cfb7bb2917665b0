/* A log has a writer's turn and a lock for its state.
 *
 * The turn orders all that changes files: appends, rolls, cuts, closing and deletion. It may be held for as
 * long as a disk takes, so only jobs wait for it. The state lock guards what readers need. log_lock takes
 * both, and the writer releases the state around its calls to the disk. So bytes are written first, and
 * published afterwards:
 *
 *     writer    log_lock, log_admit_readers … log_release_state ─ the disk ─ log_retake_state … log_unlock
 *     reader                                               log_lock_to_read … log_unlock
 *
 * Invariants, while the state is released:
 *  1. The log has its segments, offsets and epochs as between two appends. What a reader sees survives a
 *     kill: records are written and marked, and a new log start is saved.
 *  2. The writer changes nothing that a reader uses, and reads nothing that a reader changes.
 *  3. A reader without the turn changes no file and no list of segments. It may open and close files, except
 *     those of the active segment, move the high watermark, and note what it has verified or suspects. If it
 *     has to do more, such as rebuild an index, its call fails with OE_AGAIN.
 *
 * Work that has no such moment, because a reader must see one history or the other, excludes readers: a
 * recovery, a truncation, a repair, the cleaner's swap. No loop waits for that, either. The simulator fails a
 * run that creates, renames, deletes, cuts or syncs a file with the state lock, unless it has said so. */
#ifndef OTTLA_NODE_STORAGE_LOG_LOCK_H
#define OTTLA_NODE_STORAGE_LOG_LOCK_H

#include <stdbool.h>

struct log;
struct log_config;

/* ---- readers ---- */

/* They take the state lock. The caller may then ask for offsets, sizes and epochs, read records, and move the
 * high watermark. It ends with log_unlock. These two also take the turn if it is free, or if the last reader
 * has failed for lack of it. */
void log_lock_to_read(struct log *l);
bool log_lock_to_read_within(struct log *l, int ms);
/* For a loop. False: the state is held for long, so a job has to wait for it. */
bool log_try_lock_to_read(struct log *l);
/* Likewise, with the turn, as log_lock. */
bool log_try_lock(struct log *l);

/* [locked] */
bool log_has_turn(const struct log *l);
/* Waits for the turn, unless the caller has it. The log may change meanwhile. [locked] */
void log_take_turn(struct log *l);
/* Storage calls this before any work that invariant 3 forbids. True: the caller lacks the turn, and must fail
 * with OE_AGAIN. [locked] */
bool log_turns_reader_away(struct log *l);

/* ---- writers; [locked] ---- */

/* Until log_unlock or log_exclude_readers, storage may release the state within the caller's calls. So
 * readers must be able to use whatever else the lock protects, such as a replica, at each of these calls. */
void log_admit_readers(struct log *l);
/* Until log_unlock or log_admit_readers, the caller keeps the state while it waits for the disk. */
void log_exclude_readers(struct log *l);

/* log_set_config in two halves, for a caller that may not get the lock. The first needs none, but whoever has
 * the lock may continue to use the former configuration. The second needs it, and reschedules retention,
 * cleaning and the next flush. */
void log_swap_config(struct log *l, const struct log_config *c);
void log_apply_config(struct log *l);

/* ---- for storage/; [locked] ---- */

/* Releases the state if the writer has admitted readers, and invariant 1 holds. Pass the result to
 * log_retake_state. */
bool log_release_state(struct log *l);
/* The same, but if the state cannot be released, readers are excluded. */
bool log_release_or_exclude(struct log *l);
void log_retake_state(struct log *l, bool released);
/* Waits for the end of the flush that runs, without turn and state. It may return earlier. */
void log_wait_for_flush_signal(struct log *l);

#endif
