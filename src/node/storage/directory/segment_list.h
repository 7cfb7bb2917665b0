/* The segment list: which files a log directory must still have at its next start. Private to storage/.
 *
 * Write marks end with a clean stop or a power cut. A log that then lacks its first segment looks as if
 * retention had deleted it, and a compacted one may have a gap anywhere. So .ottla-segments names the first
 * segment of each log, and all segments where gaps are usual, if they are closed and flushed. Other missing
 * segments show as damage. The list is written with the checkpoints, and a start looks for each file in it.
 *
 * Neither an append nor the removal of a segment waits for the list. A segment is renamed to .log.deleted
 * first, and that name stays until the list on the disk is a newer one. So a listed file is missed unless
 *   - its .log.deleted is there, and the stop was not clean;
 *   - the log has been cut or made again since the checkpoints (recover.c, row 14);
 *   - or the recovery points are not those that the list was written for: another program has run here. */
#ifndef OTTLA_NODE_STORAGE_SEGMENT_LIST_H
#define OTTLA_NODE_STORAGE_SEGMENT_LIST_H

#include <stdbool.h>
#include <stdint.h>

#include "base/io/thread.h"

struct log;
struct logdir;

struct segment_list {
    struct mutex lock;        /* of the file and the last two members; no log's lock is taken with it */
    _Atomic int64_t removals; /* of segments, in this run */
    int64_t knows;            /* how many of them the file takes into account */
    bool may_exist;
};

/* At a start, when the logs are known. Returns how many of them miss a file; those lack files from now on
 * (log_lacks_files). */
int segment_list_load(struct logdir *d);

/* With the log's lock. The first notes the segments of an open log, before it is closed. Call the second when
 * one of its segments is removed. */
void segment_list_note(struct log *l);
void segment_list_note_removal(struct log *l);

/* These return 0 or the error of the disk. */

/* Writes the list for the present recovery points. Without any log's lock. */
int segment_list_write(struct logdir *d);
/* Call before a .log.deleted is deleted: afterwards the file names no segment that was removed. The first
 * writes it again, so no log's lock may be held. The second deletes it, until the next checkpoint. */
int segment_list_update(struct logdir *d);
int segment_list_drop_outdated(struct logdir *d);

#endif
