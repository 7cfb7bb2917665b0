/* What a consumer at some offset reads next, as far as the header of its batch says. It takes two steps, so
 * that the disk is read without the log's lock. Any thread that may block. */
#ifndef OTTLA_NODE_REPLICA_NEXT_RECORD_H
#define OTTLA_NODE_REPLICA_NEXT_RECORD_H

#include <stdbool.h>
#include <stdint.h>

struct file;
struct replica;

struct next_record {
    int64_t timestamp;    /* wall clock, ms; -1: not known */
    bool is_marker;       /* the end of a transaction */
    bool in_transaction;  /* read_committed cannot get it yet */
    bool is_rest_aborted; /* nothing is left to read: only markers and aborted records, or only a gap */
    /* private */
    struct file *file;
    int64_t offset, position, stable_records, end;
};

/* With the log's lock held, and the log open. Call next_record_read after it. */
void next_record_find(struct replica *p, int64_t offset, struct next_record *next);
/* Without the lock: fills in the rest. It does nothing if there is no record at that offset. */
void next_record_read(struct next_record *next);

#endif
