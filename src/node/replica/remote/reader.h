/* Reads the records of a replica that are only in the object store (KIP-405): those from the log start to the
 * local start.
 *
 * No caller ever waits for the store. A call looks into a cache. If something is missing there, the reader's
 * own threads load it, and the call returns REMOTE_PENDING. When the load has ended, the replica's waiters
 * are woken (replica_wake), and call again. A load continues even if its caller has given up, so a consumer
 * that waits less than the store takes gets its records with a later fetch.
 *
 * OE_IO stands for everything that keeps records from being read: the store fails, an object is missing or
 * damaged, the metadata is not loaded or has a gap. The cause is logged, and a later call tries again. No
 * call passes over offsets that it could not read.
 *
 * Reference: RemoteLogManager.read and findOffsetByTimestamp. */
#ifndef OTTLA_NODE_REPLICA_REMOTE_READER_H
#define OTTLA_NODE_REPLICA_REMOTE_READER_H

#include "node/storage/log.h"

struct config;
struct object_store;
struct remote_reader;
struct remote_segments;
struct replica;

/* Results beside 0 and the errors. */
enum {
    REMOTE_PENDING = 1,
    /* The same, and waiting is worth it even for a caller that has other records to send: the load has begun
     * within remote.fetch.max.wait.ms, and does not wait for memory. */
    REMOTE_SOON = 2,
};

/* ---- its life; control thread ---- */

/* Waits until the node's metadata is up to date. 0, or an error with a line in *problem. */
struct metadata_wait {
    int (*wait)(void *arg, struct strbuf *problem);
    void *arg;
};

/* Borrows the store and the segments. It has no thread before the first load. */
struct remote_reader *remote_reader_create(struct object_store *store, struct remote_segments *segments,
                                           struct metadata_wait metadata);
void remote_reader_configure(struct remote_reader *reader, const struct config *config);
/* Cancels the store, and ends the threads; calls fail from then on. NULL is allowed in both. */
void remote_reader_stop(struct remote_reader *reader);
void remote_reader_destroy(struct remote_reader *reader);

/* ---- any thread ---- */

/* The node's remote.fetch.max.wait.ms and remote.list.offsets.request.timeout.ms. */
int64_t remote_fetch_wait_ms(const struct remote_reader *reader);
int64_t remote_search_wait_ms(const struct remote_reader *reader);
/* These bytes of a slice's file from remote_read are sent to a consumer: counts them, charges the fetch
 * quota, and notes the consumer's position in the cache. */
void remote_count_sent(struct replica *p, const struct file *file, uint32_t position, uint32_t bytes);

/* ---- with the log's lock held, and the log open ---- */

/* Is it an offset that is only in the store? */
static inline bool remote_has(const struct log *log, int64_t offset) {
    return offset < log_local_start_offset(log) && offset >= log_start_offset(log);
}

/* As log_read, for such an offset. The slice has only whole, verified batches, and its file is in memory
 * (base/io/fs/memory_file.h). It is empty while the fetch quota is used up. OE_RANGE: compaction has left no
 * record from there to the local start, so read on there. Other errors than OE_IO are of the local log, which
 * knows the rest of the aborted transactions. */
int remote_read(struct replica *p, int64_t offset, uint32_t max_bytes, int64_t bound, bool min_one,
                struct arena *aborted_to, struct log_slice *slice);

/* A search for a time may take many calls. This has how far it is; zero it before the first. */
struct remote_search {
    int64_t next; /* no record below this offset is the answer */
    /* For the largest timestamp: no remote record has a larger one than this, which `next` is about. */
    bool has_candidate;
    int64_t candidate;
};
/* The first record of the whole log, remote or local, with at least this timestamp; offset -1: there is none.
 * It may let other threads have the lock in between. */
int remote_offset_for_timestamp(struct replica *p, int64_t timestamp, struct remote_search *search,
                                struct codec *codec, struct log_position *found);
/* The same for the record with the largest timestamp. */
int remote_max_timestamp(struct replica *p, struct remote_search *search, struct codec *codec,
                         struct log_position *found);
/* The last offset that is in the store, or -1. 0, or OE_IO while the metadata is not loaded. */
int remote_last_offset(struct replica *p, int64_t *offset);

/* For figures about lag: the slice of the one batch at this offset, if it is in the cache. Otherwise the
 * slice is empty, the batch is loaded if the threads are not busy, and *latest is the largest timestamp of
 * its segment, or -1. */
void remote_peek(struct replica *p, int64_t offset, struct log_slice *slice, int64_t *latest);

#endif
