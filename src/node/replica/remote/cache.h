/* Private to the remote reader: what has been loaded from the store, and the threads that load it.
 *
 *   read.c, search.c   what callers ask       stored.c   which segment has an offset
 *   cache.c            memory and threads     load.c     the requests to the store
 *   chunk.c            what is checked */
#ifndef OTTLA_NODE_REPLICA_REMOTE_CACHE_H
#define OTTLA_NODE_REPLICA_REMOTE_CACHE_H

#include "base/hashmap.h"
#include "base/io/thread.h"
#include "base/strbuf.h"
#include "node/quota/pace.h"
#include "node/replica/remote/chunk.h"
#include "node/replica/remote/reader.h"
#include "node/replica/remote/stored.h"

enum item_kind {
    ITEM_LAYOUT, /* the manifest, and where the chunks begin */
    ITEM_CHUNK,
    ITEM_TIMES,
    ITEM_ABORTS,
};

/* Without padding, so that it can be hashed. A layout that is loaded again may differ from the one before, as
 * after a repair. So the key has all that the layout says of the item: a chunk with another end would skip
 * records. */
struct item_key {
    struct uuid segment;
    uint64_t replica; /* its address: the lock of that replica's log guards what changes in a loaded item */
    int64_t named, checksum;
    uint32_t position, len, kind;
    uint16_t scanned; /* it is found without the offset index */
    uint16_t damaged;
};

/* What to load. */
struct item_order {
    enum item_kind kind;
    bool scanned;
    /* Where a chunk begins. For an index only the position is set, within the object of the indexes. */
    struct chunk_start start;
    uint32_t len;
    uint32_t overlap; /* bytes of the next chunk that are loaded after those */
    int64_t checksum; /* only for an index; -1: the manifest has none */
};

struct layout {
    struct remote_manifest manifest;
    struct chunk_starts chunks;
    bool index_is_suspect; /* a chunk is not what the offset index says: use the scanned layout */
};

struct item {
    struct item_key key;
    struct item_order order;
    struct segment_bounds segment;

    /* What is loaded, by kind. */
    struct layout layout;
    struct file *file; /* has the bytes of a chunk or a time index */
    struct chunk chunk;
    bool times_are_wrong;
    /* For a chunk: the aborted transactions that overlap the offsets below, in that leader epoch. */
    struct log_aborts aborts;
    int32_t aborts_epoch;
    int64_t aborts_from, aborts_to;
    int64_t aborts_next; /* the search for their markers continues here; INT64_MAX: it is done */

    /* The rest is cache.c's, with its lock. */
    enum { ITEM_QUEUED, ITEM_LOADING, ITEM_READY, ITEM_FAILED } state;
    struct item *next, *prev;
    struct item_list *list;
    char *name;              /* the name of the segment's objects, without the suffix */
    struct replica *replica; /* a reference, until it is loaded */
    struct item *previous;   /* while a chunk loads: one whose overlap has its first bytes, or NULL */
    int64_t bytes;           /* that it counts for */
    /* Monotonic. */
    int64_t ordered_ms, used_ms;
    int64_t held_until_ms; /* a reader will come for it, so it is not evicted before */
    int64_t stale_ms;      /* from then on it is loaded again */
    int users;
    bool demanded;   /* a reader has asked for it; otherwise it is read ahead */
    bool read_ahead; /* it was ordered before a reader needed it */
};

struct item_list {
    struct item *first, *last;
    int n;
};

/* Chunks have memory of their own, so that they never evict the indexes that lead to them. */
struct pool {
    int64_t budget, used, least;     /* bytes; least: what an item counts for, however small it is */
    struct item_list demands, ahead; /* queues */
    struct item_list loading;
    struct item_list loaded; /* the least recently used first */
    bool full;               /* the first demand waits for memory */
};

/* Other work for the reader's threads. `run` is called once, even if the reader stops first: requests to the
 * store fail then. */
struct remote_task {
    struct remote_task *next;
    void (*run)(struct remote_task *task);
};

enum { READER_THREADS_MAX = 64 };

struct remote_reader {
    struct object_store *store;
    struct remote_segments *segments;
    struct metadata_wait metadata;
    struct pace quota;
    _Atomic int64_t fetch_wait_ms, search_wait_ms;
    _Atomic bool starts_after_last_copied; /* follower.fetch.last.tiered.offset.enable */

    struct mutex lock; /* protects the fields below; taken after a log's lock */
    struct cond work, load_ended;
    struct hashmap items;
    struct pool indexes, chunks;
    struct remote_task *tasks, **last_task;
    struct thread threads[READER_THREADS_MAX];
    int threads_n, threads_max, busy, busy_ahead, busy_tasks;
    int tasks_n;
    bool stopping;
};

/* ---- cache.c; any thread ---- */

enum urgency { NEEDED_NOW, NEEDED_LATER };

/* 0, and an item that stays until cache_release; or as the calls of reader.h. */
int cache_get(struct replica *p, const struct stored *segment, const struct item_order *order,
              enum urgency urgency, struct item **item);

enum item_use {
    ITEM_UNTOUCHED, /* the caller has only made sure that it is there */
    ITEM_IN_USE,    /* the caller will be back for more of it */
    ITEM_USED_UP,
};
void cache_release(struct replica *p, struct item *item, enum item_use use);
/* A consumer gets the bytes of this chunk's file up to `end`. If they are its last, it is used up. */
void cache_note_sent(struct replica *p, const struct file *file, uint32_t end);
/* The item has damage, which somebody may repair in the store: it is loaded again after so long. */
void cache_doubt(struct replica *p, struct item *item, int ms);
/* For the thread that loads the chunk: waits a moment for chunk->previous. False: it has not been loaded. */
bool cache_await_previous(struct item *chunk);
/* False: the reader has stopped, and `run` is not called. */
bool cache_submit(struct remote_reader *reader, struct remote_task *task);

/* ---- load.c; the reader's threads. 0, or an error with one line in *error. ---- */

/* No I/O: what loads the chunk with this number. */
struct item_order order_of_chunk(const struct item *layout, int number);
/* No I/O: what loads the time or transaction index. Its len is 0 if there is none. */
struct item_order order_of_index(const struct item *layout, enum item_kind kind);
/* After load_item, whatever it returned. */
void item_free_contents(struct item *item);
int load_item(struct object_store *store, struct item *item, struct strbuf *error);
/* What a follower needs to continue after the segment. Both are files in memory, or NULL; the caller has them
 * even after an error. */
int load_follower_state(struct object_store *store, const struct remote_found *segment, struct file **epochs,
                        struct file **producers, struct strbuf *error);
/* The same as the lineage of an empty log after the segment. The caller has set its start, and frees it. No
 * epoch may be above the partition's. */
int load_beginning(struct object_store *store, const struct remote_found *segment, int32_t leader_epoch,
                   struct lineage *lineage, struct file **producers, struct strbuf *error);

/* ---- read.c; with the log's lock held. Results as in reader.h. ---- */

/* Finds the first batch of the segment whose last offset is at least this. *chunk NULL: it has none.
 * Otherwise release that. */
int find_batch(struct replica *p, const struct stored *segment, int64_t offset, enum urgency urgency,
               struct item **chunk, uint32_t *position);
/* The segment's time or transaction index. *index NULL: it has none. */
int find_index(struct replica *p, const struct stored *segment, enum item_kind kind, enum urgency urgency,
               struct item **index);

#endif
