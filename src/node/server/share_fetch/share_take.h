/* What a ShareFetch takes from its share partitions. Source: DelayedShareFetch, ShareFetchUtils.
 *
 * It looks at them in turn: where would each read, and what is there? If that is enough, it acquires records,
 * with the share partition locked, and only if the place to read is still the same; otherwise it looks at
 * that partition again. Nothing is locked while it reads, and never are two share partitions locked at once.
 *
 * The network loop tries each step itself. It gives up if a log is busy or closed, if bytes are not in the
 * page cache, or if there is much to do. Then a job takes the step. */
#ifndef OTTLA_NODE_SERVER_SHARE_FETCH_SHARE_TAKE_H
#define OTTLA_NODE_SERVER_SHARE_FETCH_SHARE_TAKE_H

#include <stdbool.h>
#include <stdint.h>

#include "node/server/share_fetch/share_sessions.h"
#include "node/server/share_fetch/shares.h"
#include "node/storage/log.h"

struct logdir;
struct request;

/* A partition that is fetched. */
struct share_part {
    struct share_item item;
    struct shared_partition *shared; /* a reference; NULL with an error */
    struct share_waiter waiter;
    int16_t error;         /* in the answer */
    bool readable;         /* in the current evaluation: it is active and may acquire, at `offset` */
    bool remote;           /* in the current evaluation: it reads from remote storage */
    bool restoring;        /* this fetch has met it in a restore, and keeps that error */
    bool fresh;            /* it was loaded for this fetch */
    int64_t offset, reach; /* see share_partition_reach */
    int64_t log_start;     /* with OFFSET_OUT_OF_RANGE */
    struct log_slice slice;
    bool answered, has_records;          /* it is in the answer */
    struct share_acquired_list acquired; /* to be freed */
    uint32_t from, len;                  /* the range of the slice that is sent, in bytes */
};

struct share_take {
    struct request *request;
    struct kstr group, member;
    const struct share_settings *settings;
    enum share_acquire_mode mode;
    int32_t batch_size, max_records, max_bytes, min_bytes;
    struct share_part *parts; /* with their items */
    int32_t parts_n;
    bool at_once;   /* this evaluation met an error or a segment's end, so the fetch does not wait */
    bool loading;   /* this evaluation waits for remote storage */
    bool elsewhere; /* another node leads one of them: the client is to go there at once */
    int64_t bytes;  /* how many the last evaluation has read */
    bool on_loop;   /* the running step must not wait */
    bool gave_up;   /* the loop has left the last step to a job, */
    const struct logdir *lane; /* which may have to wait for this directory; NULL: for none in particular */
    struct {
        int32_t next;            /* among the parts */
        int32_t readable, which; /* parts; and how many of those are done */
        int64_t records;
        bool has_records;
    } acquiring; /* how far that has come */
};

/* Opens the share partitions. false: waiting would not help, because there is none. */
bool share_take_open(struct share_take *t);
/* The first is for the loop. If it returns false, a job must call the second. */
bool share_take_try_look(struct share_take *t);
void share_take_look(struct share_take *t);
/* Waiting is pointless: there is something to send, an error or another leader, all have failed, or nothing
 * can change. */
bool share_take_is_enough(const struct share_take *t);
/* What the last evaluation has read is not used. */
void share_take_drop(struct share_take *t);
/* Once, after a look. The first is for the loop. If it returns false, a job must continue with the second. */
bool share_take_try_acquire(struct share_take *t);
void share_take_acquire(struct share_take *t);
/* Gives back what it holds. */
void share_take_end(struct share_take *t);

#endif
