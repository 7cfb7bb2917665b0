/* Fetch sessions (KIP-227): the node remembers what a consumer fetches, so that the consumer's next request
 * names only what has changed, and the answer contains only what is new. Reference: FetchManager,
 * FetchContext, FetchSessionCacheShard.
 *
 * The node has one cache, with a lock. A connection keeps a reference to its session, so its requests need
 * the cache only to begin and end one. One request at a time uses a session. If a second request comes while
 * the first still waits (the client gave up and connected again), it gets INVALID_FETCH_SESSION_EPOCH and
 * begins a new session. All sessions together have at most `items` partitions: a new session that would
 * exceed this is not made, and one that grows beyond it ends. There are at most
 * max.incremental.fetch.session.cache.slots sessions. When they are used up, a new session replaces the
 * oldest one that was not used for min.incremental.fetch.session.eviction.ms; without such a one, it is not
 * made. */
#ifndef OTTLA_NODE_SERVER_PARTITIONS_FETCH_FETCH_SESSION_H
#define OTTLA_NODE_SERVER_PARTITIONS_FETCH_FETCH_SESSION_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/heap.h"
#include "base/kstr.h"
#include "base/uuid.h"

struct arena;
struct fetch_request;
struct fetch_request_fetch_partition;

/* One partition that is fetched, as part of a session or of a single request (then in its arena). */
struct fetch_item {
    struct fetch_item *next, *prev; /* in reading order: a partition that had data moves to the end */
    struct kstr topic;              /* len 0: only the id is known */
    struct uuid topic_id;
    int32_t partition, max_bytes, leader_epoch, last_fetched_epoch;
    int64_t fetch_offset, follower_log_start, last_fetched_tag;
    int64_t order;                     /* grows in reading order */
    int64_t high_watermark, log_start; /* as in the last answer */
    uint32_t key_len;
    int8_t wants_history; /* enum history_request */
    bool repeated;        /* while a request is read: it names the partition in another place, too */
    bool known;           /* the topic id was known before; if it is unknown now, the topic was deleted */
    const char *key;
};

struct fetch_session {
    struct heap_node age; /* first; key: when it was used last, as far as the cache knows */
    _Atomic int refs;
    _Atomic unsigned state; /* whether a request uses it, and whether it has left the cache */
    int32_t id, epoch;      /* the epoch that the next request must have */
    int64_t requests;       /* how many have used it; unlike the epoch, this never wraps */
    bool uses_ids;
    _Atomic int64_t used_ms;
    int64_t created_ms;
    struct fetch_item *first, *last;
    _Atomic int32_t items_n;
    struct fetch_session_index *index;
};

struct fetch_sessions;
struct fetch_sessions *fetch_sessions_create(int slots, int64_t items, int64_t eviction_ms, uint64_t seed);
void fetch_sessions_destroy(struct fetch_sessions *s);

/* The meaning of a request. error: answer with only that error. session NULL: everything is in the list
 * `first` (in the arena). */
struct fetch_context {
    int16_t error;
    bool full;                     /* a session may be created from it (fetch_context_keep) */
    struct fetch_session *session; /* a reference; release it with fetch_context_end */
    struct fetch_item *first;      /* in the session or in the arena */
    int32_t items_n;
};

/* Reads a request (of that version). OE_LIMIT: the arena is full. *held: the connection's reference to the
 * session that it used last, or NULL; it may be replaced. */
int fetch_context_begin(struct fetch_sessions *s, struct fetch_session **held, const struct fetch_request *in,
                        int16_t version, int64_t now_ms, struct arena *a, struct fetch_context *c);
/* Gives up such a reference. NULL is allowed. */
void fetch_session_unref(struct fetch_session *s);
void fetch_session_ref(struct fetch_session *s);
/* For the request that uses the session. NULL: the session has no such partition. */
struct fetch_item *fetch_session_item(const struct fetch_session *s, struct kstr topic, const struct uuid *id,
                                      int32_t partition);
/* Takes over what a request asks of the partition. */
void fetch_item_set(struct fetch_item *i, const struct fetch_request_fetch_partition *p);
/* Would fetch_item_set change nothing? */
bool fetch_item_matches(const struct fetch_item *i, const struct fetch_request_fetch_partition *p);
/* A full fetch was answered with the items' high watermarks and log starts: makes the session. Returns its
 * id, or 0: there is no room. */
int32_t fetch_context_keep(struct fetch_sessions *s, struct fetch_context *c, bool uses_ids, int64_t now_ms);
/* Incremental fetch: is there news of the partition since the last answer? */
bool fetch_item_says(const struct fetch_context *c, const struct fetch_item *i, int16_t error,
                     int64_t high_watermark, int64_t log_start, bool has_records, bool diverging);
/* The same, and remembers it as the last answer. has_records moves the item to the end of the order. */
bool fetch_item_answer(struct fetch_context *c, struct fetch_item *i, int16_t error, int64_t high_watermark,
                       int64_t log_start, bool has_records, bool diverging);
void fetch_context_end(struct fetch_sessions *s, struct fetch_context *c);
int fetch_sessions_count(struct fetch_sessions *s);
struct fetch_sessions_view {
    int64_t sessions, partitions, evictions; /* evictions: since the start */
};
struct fetch_sessions_view fetch_sessions_view(struct fetch_sessions *s);

#endif
