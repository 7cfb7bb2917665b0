/* What a connection remembers between the fetches of a consumer with many partitions, so that a fetch reads
 * only those that may have news. It works with a fetch session, and without one, as librdkafka fetches.
 *
 *     ABSENT ── the client names it ──► ACTIVE ── an answer finds the client at its end ──► RESTING
 *                                       ACTIVE ◄── its replica changes, the client asks differently, or its
 *                                                  turn comes, once in WATCH_RECHECK_MS
 *
 * An active partition is authorized, looked up and read, as in a fetch without a watch. A resting one is not
 * touched. The regular turns keep the consumer's positions fresh (replica/fetch_positions.h), and find what
 * no replica announces, such as a failed disk.
 *
 * A watch is only a cache. In any doubt it is replaced, and all partitions are active again: when ACLs
 * change, a replica is deleted, or another connection has used the session.
 *
 * A request takes the watch from its connection, and owns it until it gives it back. Only fetch_watch_attach
 * needs a log's lock. */
#ifndef OTTLA_NODE_SERVER_PARTITIONS_FETCH_FETCH_WATCH_H
#define OTTLA_NODE_SERVER_PARTITIONS_FETCH_FETCH_WATCH_H

#include <stdbool.h>
#include <stdint.h>

#include "base/vec.h"
#include "node/replica/replica.h"
#include "node/server/partitions/fetch/due_list.h"

struct fetch_item;
struct fetch_request;
struct fetch_session;
struct fetch_watch;
struct node;

enum {
    WATCH_PARTITIONS_MIN = 8, /* fewer are not worth the memory */
    WATCH_RECHECK_MS = 1000,
    WATCH_RECHECK_MAX_MS = 4000, /* with many thousands of partitions, the turns come less often */
    WATCH_SHRINK_MS =
        10000, /* a watch is replaced when most of its partitions have been absent for so long */
};

enum watched_state { WATCHED_ABSENT, WATCHED_ACTIVE, WATCHED_RESTING };

struct watched {
    struct fetch_item *item;                        /* the session's, or the watch's own */
    int64_t high_watermark, last_stable, log_start; /* while it rests */
    _Atomic enum watched_state state;
    struct replica *replica; /* the one that wakes it; a reference, NULL until it has been read */

    /* ---- private ---- */
    struct watched_key {
        int32_t topic, partition; /* topic: its number in the watch */
    } key;
    struct watched *successor;   /* what the client named after it last time */
    int64_t named_in, rested_in; /* numbers of requests */
    struct fetch_watch *watch;
    struct waiter waiter;
    struct due_entry due;
};

struct watched_list {
    VEC_OF(struct watched *);
};

/* ---- the node's watches ---- */

/* Together they hold at most partitions_max partitions. Further consumers fetch without a watch. */
struct fetch_watches *fetch_watches_create(struct node *node, int64_t partitions_max, uint64_t seed);
void fetch_watches_destroy(struct fetch_watches *all); /* NULL is allowed */
/* Any thread: rights have changed, so no later request may use a watch that exists now. */
void fetch_watches_invalidate(struct fetch_watches *all);

/* ---- a request ---- */

/* Takes the connection's watch out of *held, or creates one, and applies the request. session: that of an
 * incremental request, already updated; NULL: the request names all partitions. Returns NULL if the request
 * must do without a watch. */
struct fetch_watch *fetch_watch_begin(struct fetch_watches *all, struct fetch_watch **held,
                                      const struct fetch_request *in, int16_t version,
                                      struct fetch_session *session, int64_t now_ms);
/* Gives the watch back. held NULL: the connection has ended. */
void fetch_watch_end(struct fetch_watch *watch, struct fetch_watch **held);
/* Frees a watch on a worker, because that locks the logs of all its partitions. NULL is allowed. */
void fetch_watch_drop(struct fetch_watch *watch);

/* How many partitions the request fetches, active or resting. */
int32_t fetch_watch_size(const struct fetch_watch *watch);
/* Without a session: these partitions, in the order of the request. */
const struct watched_list *fetch_watch_named(const struct fetch_watch *watch);
/* Returns the active partitions. Those that have changed since the last call are added at the end. */
const struct watched_list *fetch_watch_gather(struct fetch_watch *watch);
/* Signals `wait` whenever there is something to gather; NULL ends this. */
void fetch_watch_wait(struct fetch_watch *watch, struct fetch_wait *wait);

/* Any thread, with the log's lock held for a read: the replica wakes the partition from now on, unless it has
 * replaced p->replica. */
void fetch_watch_attach(struct watched *p, struct replica *replica);
/* The client has been sent these offsets of p->replica, and has nothing more to read there. */
void fetch_watch_rest(struct watched *p, int64_t high_watermark, int64_t last_stable, int64_t log_start);

#endif
