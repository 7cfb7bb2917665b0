/* The remote segments of each partition, as this node has read them from __remote_log_metadata.
 *
 * Segments of different leaders may overlap, and after an unclean election some have records that the log no
 * longer has. An offset and its leader epoch identify a record (KIP-101), until a restored controller hands
 * out the epoch again; then only its tag does. So each lookup takes the log's *lineage*, its list of epochs
 * and tags, and finds only offsets at which a segment agrees with that. A missing tag contradicts nothing.
 *
 * Any thread, also with a log's lock: no call does I/O or waits for long. Results are copies. Lookups return
 * 0, OE_NOTFOUND, or OE_AGAIN while the partition's records have not been read to their end. The cache is a
 * little behind the topic, so OE_NOTFOUND never proves that an offset is out of range. */
#ifndef OTTLA_NODE_REMOTE_SEGMENTS_SEGMENTS_H
#define OTTLA_NODE_REMOTE_SEGMENTS_SEGMENTS_H

#include "base/vec.h"
#include "kafka/remote/segment.h"
#include "node/storage/remote_part.h"

struct remote_segments;

struct remote_found {
    struct uuid id;
    int64_t start_offset, end_offset; /* the end is its last offset */
    /* From the offset that was asked for up to this one, its records are the log's. Read no further in it:
     * the next segment is the one that is found for this offset. */
    int64_t valid_to;
    int64_t max_timestamp;
    int32_t size; /* bytes of the .log */
    int32_t last_epoch;
    uint64_t last_tag; /* the tag of that epoch */
    bool no_aborts;    /* its transaction index is known to be empty */
    enum remote_state state;
    char key[REMOTE_KEY_MAX]; /* for remote_name */
};

struct remote_segments *remote_segments_create(uint64_t seed);
void remote_segments_destroy(struct remote_segments *all);

/* ---- for readers ---- */

bool remote_segments_ready(struct remote_segments *all, const struct uuid *topic_id, int32_t partition);

/* The finished segment that has the offset. */
int remote_segments_find(struct remote_segments *all, const struct lineage *log, int64_t offset,
                         struct remote_found *found);
/* The same for those who know the epoch of the offset, but have no log. valid_to is where that epoch ends in
 * the segment. */
int remote_segments_find_in_epoch(struct remote_segments *all, const struct uuid *topic_id, int32_t partition,
                                  int32_t epoch, int64_t offset, struct remote_found *found);

/* The next two walk from an offset upwards, each segment to its valid_to, and end at the first offset that
 * no segment has. With OE_NOTFOUND, found->valid_to is that offset. If it lies below the local start, then
 * records were not seen, and the caller must not conclude anything about them. */

/* The first segment with a timestamp at or after this one. */
int remote_segments_find_time(struct remote_segments *all, const struct lineage *log, int64_t from,
                              int64_t timestamp, struct remote_found *found);
/* The first segment that may have aborted transactions. */
int remote_segments_find_aborts(struct remote_segments *all, const struct lineage *log, int64_t from,
                                struct remote_found *found);

/* The highest offset of the log that is copied. OE_NOTFOUND: none from its start on. */
int remote_segments_last_copied(struct remote_segments *all, const struct lineage *log, int64_t *offset);

/* ---- for copying and deleting ---- */

/* The first finished segment that has an offset of the log at or after `from`; *first is that offset. */
int remote_segments_next(struct remote_segments *all, const struct lineage *log, int64_t from, int64_t *first,
                         struct remote_found *found);
/* The first offset from `from` on that no finished segment has. */
int64_t remote_segments_reach(struct remote_segments *all, const struct lineage *log, int64_t from);
/* 0, or OE_NOTFOUND. */
int remote_segments_state(struct remote_segments *all, const struct uuid *topic_id, int32_t partition,
                          const struct uuid *id, enum remote_state *state);

/* The offset below which finished segments have been deleted on purpose; 0: none have. */
int64_t remote_segments_deleted_to(struct remote_segments *all, const struct uuid *topic_id,
                                   int32_t partition);
/* A *hold* says that any segment of the partition may be deleted before it ends (tiering/sweep.c). The
 * deletion of the segment with the id 0 starts and finishes it; Kafka passes such records by. */
bool remote_segments_held(struct remote_segments *all, const struct uuid *topic_id, int32_t partition);

struct remote_list {
    VEC_OF(struct remote_found);
};
/* Appends the last finished segment of each of up to `most` partitions. */
void remote_segments_sample(struct remote_segments *all, int most, struct remote_list *copied);

/* Appends the partition's segments that have this offset or a later one, in any state and of any epochs, in
 * the order of their start offsets. */
void remote_segments_from(struct remote_segments *all, const struct uuid *topic_id, int32_t partition,
                          int64_t offset, struct remote_list *segments);

struct remote_totals {
    int64_t count, bytes; /* count: in any state; bytes: without copies that are not finished */
    int64_t obsolete_count, obsolete_bytes;
};
/* Counts the partition's segments, and appends up to `most` that the log does not need: those below its
 * start, those whose deletion has begun, and unfinished copies of offsets that others have. */
void remote_segments_survey(struct remote_segments *all, const struct lineage *log, int most,
                            struct remote_list *obsolete, struct remote_totals *totals);

struct remote_partition {
    struct uuid topic_id;
    int32_t partition;
    char topic[256];
};
struct remote_partitions {
    VEC_OF(struct remote_partition);
};
/* Appends the partitions that have segments, or a hold. */
void remote_segments_partitions(struct remote_segments *all, struct remote_partitions *partitions);
/* Takes the partitions, without their names, in which remote_segments_find_in_epoch has found nothing since
 * the last call: the cache may be behind. Overwrites *partitions. */
void remote_segments_take_missed(struct remote_segments *all, struct remote_partitions *partitions);

/* ---- for the follower of the topic; a *shard* is one of its partitions ---- */

/* Forgets everything. The topic has this many shards from now on; 0: there is no topic. */
void remote_segments_reset(struct remote_segments *all, int32_t shards);
/* Forgets what was read from one shard. */
void remote_segments_unload(struct remote_segments *all, int32_t shard);
/* The shard has been read to its end. */
void remote_segments_set_loaded(struct remote_segments *all, int32_t shard);
/* Applies a record of remote_record_decode. One that comes too late, or again, changes nothing. OE_NOTFOUND:
 * it finishes the copy of a segment that is not known. */
int remote_segments_apply(struct remote_segments *all, const struct remote_segment *record);

#endif
