/* Reads records of a partition, as a consumer with read_committed does. */
#ifndef OTTLA_CLIENT_FETCH_FETCH_H
#define OTTLA_CLIENT_FETCH_FETCH_H

#include "client/admin/admin.h"
#include "client/fetch/near_replica.h"
#include "client/fetch/tombstones.h"
#include "kafka/record/reader_position.h"
#include "kafka/record/record.h"

struct admin_fetch {
    struct kstr topic;
    int32_t partition, leader;
    int64_t from, to; /* offsets; `to` is exclusive */
    int32_t bytes;    /* roughly how many bytes to fetch */
    int wait_ms;      /* for the first record */
    /* Gets each record that is there, in order; without those of aborted transactions. */
    void (*each)(void *ctx, const struct record *r);
    void *ctx;
    /* May be NULL. Gets each batch before its records, also markers and aborted ones, but no damaged
     * one. */
    void (*each_batch)(void *ctx, const uint8_t *batch);
    /* Unless the id is zero, a broker refuses if it has another topic of that name, or another epoch. */
    struct uuid topic_id;
    int32_t leader_epoch;
    /* Skip lost records (kafka/record/hole.h) silently, as consumers do. Otherwise they count as damage. */
    bool passes_holes;
    bool reads_uncommitted;
    /* May be NULL. What the reader has read before; its offset is `from`. The log is checked against it
     * (divergence.h), and it moves on with `next`, or to `to` if that is lower. */
    struct reader_position *position;
    struct tombstone_watch *watch; /* may be NULL */
    struct near_replica
        *near; /* NULL: only the leader is read. So it is with a watch, or an unchecked position */
    /* the result */
    bool doubts_gap; /* reading has stopped before a gap that tombstone_watch_judge must allow */
    /* With a position. Unless its verdict is POSITION_SAME, nothing was read, and the result is
     * KERR_OFFSET_OUT_OF_RANGE. */
    struct position_check check;
    int64_t next;     /* the offset at which to continue */
    int32_t received; /* bytes */
    /* Reading has stopped at a damaged batch. `next` lies after its beginning, unless not even its size can
     * be read. */
    bool unreadable;
    int64_t damaged_offset; /* where that batch begins, or as near before it as is known */
    /* Only with `unreadable`: the node sends nothing there until it has repaired the batch, and `next` is
     * `from`. */
    bool withheld;
    bool throttled; /* by a quota: an answer without records does not mean that there are none */
    int64_t log_start, last_stable, high_watermark; /* offsets of the partition */
};

/* One Fetch, or two if the records wait for a repair or for remote storage. 0, or Kafka's error code; a node
 * that does not answer is KERR_NETWORK_EXCEPTION, and remote storage that has not answered is
 * KERR_REQUEST_TIMED_OUT. */
int16_t admin_fetch(struct admin *a, struct admin_fetch *f);
/* For callers that fetch by themselves: reads a partition's answer, and sets `next` and the damage. `each`
 * may lower `to`; `next` may then lie beyond it. With a position, call divergence_check first. While `each`
 * runs, the position's last epoch is the record's. */
struct fetch_response_partition_data;
void admin_fetch_read(struct admin_fetch *f, const struct fetch_response_partition_data *p);

/* The sentence for a damaged batch; its arguments are the topic (a string), the partition (int) and the
 * offset (long long). */
#define ADMIN_DAMAGED "topic '%s', partition %d: the batch at offset %lld is damaged"

#endif
