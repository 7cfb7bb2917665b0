/* Bytes that leave a log although they may have been acknowledged are put aside: into a file of the log
 * directory, which `ottla log dump` reads. Kafka ignores such files.
 *
 *   .ottla-cut-<time>-<from>-<to>-<topic id>-<partition>-<topic>.log    cut off by recovery or a truncation
 *   .ottla-lost-…                                                       damaged, and no replica had a copy
 *   .ottla-dropped-…                                                    committed, but the leader lacks them
 *   .ottla-tail-…                                                       lost before they were tiered
 *
 * <time> is in milliseconds since 1970; <from> and <to> are the first and the last offset. All are deleted
 * after two weeks. Files of cut bytes are also deleted, oldest first, when a directory has more than 1 GiB or
 * 10,000 of them, and they take at most a quarter of the free space.
 *
 * A file of lost or dropped bytes is also the record of the loss: it is reported while the file exists. */
#ifndef OTTLA_NODE_STORAGE_ASIDE_H
#define OTTLA_NODE_STORAGE_ASIDE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/uuid.h"
#include "node/storage/repair/damage.h"

struct file;

/* Puts aside the records from this offset on, because the log is about to be truncated there. `why` is for
 * the node's log. A failure is logged, and stops nothing. [locked], and the log is open. */
void log_put_aside(struct log *l, int64_t offset, int64_t now_ms, const char *why);

/* The same for a truncation below the high watermark, without any limit, and reports the committed records
 * as lost. After an error, which is logged, the log must not be truncated. OE_NOSPC: the disk lacks the room.
 * [locked], and the log is open. */
int log_put_committed_aside(struct log *l, int64_t offset, int64_t now_ms, const char *why);

/* Reports the records from this offset on as lost, because the log continues after what remote storage has.
 * It had reached `to`, or nobody knows how far: then `to` is from + 1. The file gets all local records from
 * `keep_from` on, and is empty if there are none. After an error, such as OE_NOSPC, the log must stay as it
 * is. [locked], and the log is open. */
int log_note_lost_tail(struct log *l, int64_t from, int64_t to, int64_t keep_from, int64_t now_ms);

/* Puts aside records that only remote storage has, as log_put_aside does. `fetch` runs without the lock. It
 * writes at most `most` bytes to the file, and sets *size. Returns its error, or the disk's. [locked] */
typedef int aside_fetcher(void *arg, struct file *file, int64_t most, int64_t *size);
int log_put_remote_aside(struct log *l, int64_t from, int64_t to, aside_fetcher *fetch, void *arg,
                         int64_t now_ms);

struct lost_records {
    struct uuid topic_id;
    int32_t partition;
    int64_t from, to; /* `to` is the first offset after them */
    int64_t time_ms;  /* when they were given up; wall clock */
    bool dropped;     /* they are intact in the file: a follower has cut them to match its leader */
    char *path;
};
/* Calls `each` for the losses whose files exist. Any thread; may wait for the disk. */
void logdir_each_loss(struct logdir *d, void (*each)(void *to, const struct lost_records *lost), void *to);

#endif
