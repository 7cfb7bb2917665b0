/* Moves a log to another directory (AlterReplicaLogDirs; ReplicaAlterLogDirsThread,
 * LogManager.replaceCurrentWithFutureLog). A second log, "<name>.<id>-future", grows in the target directory
 * until it has everything that the first has, and then takes its place. `struct log` stays the same: to its
 * users this looks like a log that was closed and opened again.
 *
 *     log_move_begin  → log_move_some … until it has caught up → log_move_finish (OE_AGAIN: copy some more)
 *     log_move_resume ↘ log_move_cancel, at any time before
 *
 * One worker at a time for each future log, without holding any locks. The future log is held (logdir_hold)
 * from begin to finish or cancel. A crash leaves the first log and perhaps a part of the second, which the
 * next run continues or deletes. A crash within finish may leave both under the same name; then both are
 * complete. */
#ifndef OTTLA_NODE_STORAGE_MOVE_H
#define OTTLA_NODE_STORAGE_MOVE_H

#include "node/storage/log.h"

struct codec;
struct logdir;

/* own: memory for the future log's configuration until finish or cancel. OE_EXISTS: the log is in that
 * directory already. OE_INVALID: its name would be too long (log_move_name_fits). */
int log_move_begin(struct log *l, struct logdir *to, struct log_config *own, struct log **future);
/* Continues a future log that an earlier run has left, with the same topic id and in another directory. Both
 * must have kept all writes (logdir_kept_all_writes). Its content is kept if the first log agrees about its
 * end, and is not compacted. */
void log_move_resume(struct log *l, struct log *future, struct log_config *own);
/* A *side log* is a future log in the first one's own directory, which begins with another cluster's batches
 * for the same offsets. Call log_side_append until it has reached a point that the first log has, too, and
 * then continue as with a move. Where a move would start again, it fails with OE_RANGE. The next run deletes
 * it. OE_AGAIN: the log is being moved. */
int log_side_begin(struct log *l, struct log_config *own, struct log **side);
/* *next: the offset that the batches were fetched at, and afterwards the side log's end. */
int log_side_append(struct log *side, const uint8_t *batches, size_t len, struct log_history history,
                    int64_t *next, int64_t now_ms);
/* Can a log be moved whose topic has a name of this length? The directory's name may have 255 bytes. */
bool log_move_name_fits(size_t topic_len, int32_t partition);
/* Copies up to about max_bytes (at least one batch); *moved: how many. 0 with *moved 0: there is nothing more
 * at the moment. An error is that of either log; OE_OFFLINE if one of them was deleted. */
int log_move_some(struct log *l, struct log *future, uint32_t max_bytes, struct codec *codec, int64_t now_ms,
                  int64_t *moved);
/* Puts the future log in the first one's place if it has caught up and is equally durable. 0: done, `future`
 * is gone. OE_AGAIN: copy on. An error: it stays a future log. eager: after several attempts that came close,
 * waits for the disk while nobody can write. The first log's directory may have failed. */
int log_move_finish(struct log *l, struct log *future, bool eager, int64_t now_ms);
/* Releases the future log, which stays for the next run. */
void log_move_leave(struct log *l, struct log *future);
/* Deletes the future log with logdir_begin_delete; the caller must call logdir_end_deletes. */
void log_move_cancel(struct log *l, struct log *future, int64_t now_ms);
/* The first log is gone: a future log that an earlier run left becomes the log itself
 * (LogManager.recoverAbandonedFutureLogs). Closed, and no log of its name in its directory;
 * logdir_end_deletes is the caller's to call. On an error the directory is offline.
 * lost_end: what the first log had reached (logdir_missing_end), or 0. If the copy turns out to be shorter
 * when it is opened, it lacks files. */
int log_move_promote(struct log *future, int64_t lost_end);

#endif
