/* Reads what a Fetch asks for: each partition as a slice of a segment file, or the reason why there is none.
 * A slice holds a reference to its file. For consumers, and for brokers of old versions; those of today are
 * served by server/partitions/follower_fetch. */
#ifndef OTTLA_NODE_SERVER_PARTITIONS_FETCH_FETCH_READ_H
#define OTTLA_NODE_SERVER_PARTITIONS_FETCH_FETCH_READ_H

#include <stdbool.h>
#include <stdint.h>

#include "base/kstr.h"
#include "node/replica/fetch_positions.h"
#include "node/storage/log.h"

struct fetch_item;
struct replica;
struct request;
struct watched;

/* The replica id of a fetch for a repair. Apache Kafka uses it when it moves a log between directories, and
 * answers it from any replica, up to the log end. */
enum { FETCH_FOR_REPAIR = -3 };

/* One partition. */
struct fetched {
    struct fetch_item *item;
    struct replica *replica; /* NULL with error */
    struct watched *watched; /* NULL: the request has no watch */
    struct log_slice slice;
    const struct file *answered_from; /* the slice's file, once the answer has its reference */
    uint8_t *gap_marker;              /* sent instead of a slice of empty batches; in the request's arena */
    int32_t gap_marker_len;           /* 0: the slice is sent */
    int16_t error;
    bool unlisted; /* the metadata does not know it, or its log is being recovered: it is not read, comes
                      last, and does not end a wait for the others */
    int64_t high_watermark, last_stable, log_start;
    int32_t diverging_epoch; /* −1: it does not diverge */
    int64_t diverging_end;
    struct kbytes history; /* in the request's arena; empty: the answer has none */
    bool unverified;       /* the records at slice.offset must be verified first */
    bool remote;           /* it was read from remote storage, or is waited for there */
    bool restoring;        /* this request has met it in a restore */
    int32_t preferred;     /* the replica to read from instead; −1: this one */
    uint32_t wakes;        /* the replica's, when it was read */
};

struct fetch_read {
    struct request *request;
    struct fetched *parts;
    int32_t parts_n, max_bytes;
    int32_t replica_id; /* ≥ 0: a broker; −1: a consumer */
    int64_t replica_epoch;
    struct fetching_client client;
    int64_t read_ms;  /* when it was read, as offset_times_now counts; private */
    struct kstr rack; /* the rack of a consumer that may be sent to another replica; else empty */
    /* The request's listener, by which the client must reach the other replica. Kept with rack: the
     * connection may end meanwhile. */
    const char *listener;
    bool read_committed;
    bool only_leader; /* may serve it */
    bool
        for_repair; /* another replica wants a copy of what it has lost: any replica serves all that it has */
    /* The only disk that may be waited for; NULL: any, unless the thread hurries. */
    const struct logdir *waits_for;
    bool heard; /* what the follower's request says is known to the leader */
    /* The outcome. */
    int64_t bytes;
    struct fetch_remote {
        int64_t bytes;      /* the part of the outer `bytes` that is from remote storage */
        bool failed;        /* records cannot be read, or are still being restored */
        bool pending, soon; /* REMOTE_PENDING or REMOTE_SOON; the second */
    } remote;
    const struct logdir *cold; /* something has to come from the disk, first in this directory */
    bool at_once; /* an error, a diverging epoch, a closer replica, or a segment's end: no waiting */
    bool failed;  /* there is an error */
};

/* Loop thread. Sets f->client, so that the replicas keep this consumer's positions. */
void fetch_read_identify(struct fetch_read *f);
/* Any thread: logs are locked, and read from. If it must not wait (this_thread.hurries), it ends at the first
 * part whose log is busy or that is not in the page cache. Each time all parts are
 * read again; fetch_read_drop comes first. */
void fetch_read(struct fetch_read *f);
/* For a consumer: has fetch_read found every part at its end, and has no replica woken its waiters since?
 * Any thread; it takes no lock. */
bool fetch_read_is_still_at_end(const struct fetch_read *f);
/* Gives back the slices. */
void fetch_read_drop(struct fetch_read *f);
void fetched_failed(struct fetched *p, int16_t error);

#endif
