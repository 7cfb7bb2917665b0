/* A log that may lack records which its replica has acknowledged. Such a replica must not lead, and its end
 * says nothing in an election. The state survives restarts.
 *
 *   the log            | because                                         | until
 *   -------------------+-------------------------------------------------+---------------------------------
 *   is incomplete      | a recovery has found damage (damage.h)          | the damage is repaired
 *   lacks files        | its folder is gone, or its files differ from    | it has fetched everything again,
 *                      | the checksums in a way that has no exact range  | or the loss is accepted
 *
 * [locked] and [free] mean what they do in log.h. */
#ifndef OTTLA_NODE_STORAGE_LOSS_H
#define OTTLA_NODE_STORAGE_LOSS_H

#include <stdbool.h>
#include <stdint.h>

#include "node/storage/log.h"

/* Is the log incomplete, or does it lack files? [locked], and it is open. */
bool log_may_lack_records(const struct log *l);
/* Does it lack files, and has not started over yet? [locked] */
bool log_must_rebuild(const struct log *l);
/* The end offset that the log is known to have reached before the loss; its end, if that is higher. [locked],
 * and it is open. */
int64_t log_reached_offset(const struct log *l);

/* A power cut takes unflushed records without a trace. Is it certain that this log has lost no committed
 * record that it had confirmed? [locked], and it is open. */
bool log_has_flushed_all(const struct log *l);
/* The offset since which every write was flushed before it was confirmed; -1: there is none. A configuration
 * without flush.messages=1 ends that. The log's owner keeps the offset from one run to the next. [free] */
int64_t log_flushed_since(const struct log *l);
void log_set_flushed_since(struct log *l, int64_t offset);
/* Records that the log has all committed records. If it flushes every write and is intact, log_flushed_since
 * is at most its present end from now on. [locked] */
void log_note_in_sync(struct log *l);

/* Marks the log as lacking files. The mark survives a restart. `why` is for the node's log. [locked] */
void loss_note(struct log *l, const char *why);
/* The same for a log that is known to have reached that end. [locked] */
void log_note_lost_end(struct log *l, int64_t end, const char *why);

/* These wait for the disk, and return 0 or an error of the log. */

/* The log lacks files, and a leader's log ends at `leader_end`. The first call puts the records aside and
 * starts over at 0. The log is complete again when it has reached that offset. [locked] */
int log_rebuild(struct log *l, int64_t leader_end, int64_t now_ms);
/* Ends the rebuilding of those of these logs, all in this directory, that have come far enough. After an
 * error they still lack files. [free] */
void logdir_end_rebuilds(struct logdir *d, struct log *const *logs, int count, int64_t now_ms);
/* Sets or clears a mark that makes the log count as lacking files when it is next opened, and as having
 * reached its present end. A rebuild then starts over; its end does not clear the mark. For a copy that this
 * process has yet to confirm (node/replica/purges.h), and around a change that must not be left half done.
 * [locked] */
int log_set_unconfirmed(struct log *l, bool unconfirmed);
/* Clears that mark, once all that the log has now is on the disk. [locked] */
int log_confirm_end(struct log *l);
/* Records that the log has all records again, and they are flushed. [locked] */
int log_note_caught_up(struct log *l);
/* Accepts what is left as the complete log. New records continue at log_reached_offset, so that no offset is
 * used twice. An incomplete log gives up what no running replica has. OE_EXISTS: its folder has been put back
 * since the start. [locked] */
int log_accept_loss(struct log *l, int64_t now_ms);
/* Has log_accept_loss been called since the log became incomplete? [locked] */
bool log_loss_is_accepted(const struct log *l);

#endif
