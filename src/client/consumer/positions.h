/* The partitions that a consumer reads, how far it has come in each, and its group's committed offsets. One
 * owner. Functions with an admin block briefly, and return 0 or Kafka's error code. */
#ifndef OTTLA_CLIENT_CONSUMER_POSITIONS_H
#define OTTLA_CLIENT_CONSUMER_POSITIONS_H

#include "base/uuid.h"
#include "client/admin/offsets.h"
#include "client/fetch/near_replica.h"
#include "client/fetch/tombstones.h"
#include "kafka/record/reader_position.h"

/* An offset that is yet to be looked up is OFFSET_COMMITTED, OFFSET_EARLIEST or OFFSET_LATEST. */
enum { OFFSET_COMMITTED = -4, OFFSET_NONE = -5 };

struct position {
    struct kstr topic;
    int32_t partition, leader; /* leader -1: not known */
    int64_t offset;       /* after the last record that the client has got; only this is ever committed */
    int64_t taken;        /* after the last one in the answer that is under way; else `offset` */
    int64_t committed;    /* as far as this consumer knows; -1: nothing */
    struct kstr metadata; /* only in lists of a request */
    /* The newest leader epoch that any broker has reported for the topic with this id. A fetch carries it, so
     * that a former leader refuses the fetch instead of calling the offset out of range (KIP-320). */
    int32_t leader_epoch;
    struct uuid topic_id;
    bool is_recreated; /* the id has changed, so `offset` belongs to a deleted topic; the owner clears it */
    /* What has been read up to `taken`. In a list of a request: up to `committed`, or to the `offset` that is
     * to be committed; all zeros if nothing is known of that. */
    struct reader_position read;
    struct tombstone_watch watch; /* only for a poll with missed_tombstones */
    struct near_replica near;     /* it counts only while `read` is checked, and the leader known */
    int64_t near_moved_ms;        /* monotonic: when that follower was named, or last sent records */
    int64_t near_stalled_at;      /* 1 + the offset at which it was given up for sending none; or 0 */
    /* If a cut of the log is why `offset` is OFFSET_NONE: its verdict, and the offset before it. */
    struct position_check cut;
    int64_t cut_read_to;
};

/* What has been read up to this offset, as far as the position knows. */
struct reader_position position_read_to(const struct position *one, int64_t offset);

static inline bool position_has_moved(const struct position *one) {
    return one->offset >= 0 && one->offset != one->committed;
}

struct positions {
    struct arena memory;
    struct position *v; /* by topic and partition */
    int32_t n;
    uint64_t epoch; /* changes when fetches that are under way become useless */
};

/* Who commits. */
struct committer {
    const char *group, *member; /* member "": none */
    int32_t generation;         /* -1: none */
    /* The group is ottla's own, so the time of `watch` and all of `read` go into the metadata, after what the
     * list has there. In a user's group, `read` goes there only if the list has no metadata. */
    bool stores_positions;
};

/* Sorts the list, and drops repeated partitions. Returns how many are left. */
int32_t positions_sort(struct position *v, int32_t n);
/* In a sorted list; NULL: it is not there. */
struct position *positions_find(struct position *v, int32_t n, struct kstr topic, int32_t partition);

/* The partitions are now those of the list. keep: those that stay keep their positions. false: no memory;
 * nothing has changed. */
bool positions_assign(struct positions *p, struct position *v, int32_t n, bool keep);
/* Moves the position. When it moves back, it remembers what was read before that offset. */
void positions_seek(struct positions *p, struct position *one, int64_t offset);
/* Continues where a reader has been before. The log is checked against that before a record is taken. */
void positions_resume(struct positions *p, struct position *one, const struct reader_position *read);
/* Call it once the answer that was under way has reached the client, or is known to be lost. */
void positions_settle(struct positions *p, bool is_delivered);

/* Sets `leader` in a sorted list; *r has the brokers' addresses. Returns only errors that waiting does not
 * fix. */
int16_t positions_ask_leaders(struct admin *a, struct position *v, int32_t n, struct metadata_response *r);
/* The part of a commit's metadata that its list had. */
struct kstr position_own_metadata(struct kstr metadata);
/* The same in a user's group, where the metadata is either the user's or a position. */
struct kstr position_user_metadata(struct kstr metadata);
/* Sets `committed`, `metadata`, `read` and `watch` in a sorted list. */
int16_t positions_ask_committed(struct admin *a, const char *group, struct position *v, int32_t n);
/* Looks up the offsets that are not known yet, as far as their leaders answer. reset: for a partition without
 * a committed offset: OFFSET_EARLIEST, OFFSET_LATEST, or OFFSET_NONE, which stays. */
int16_t positions_resolve(struct positions *p, struct admin *a, const char *group, int64_t reset);

/* Commits `offset` and `metadata` of each in a sorted list, with what `read` knows of that offset. */
int16_t positions_commit_list(struct admin *a, const struct committer *who, const struct position *v,
                              int32_t n);
/* Commits the positions that have moved. */
int16_t positions_commit(struct positions *p, struct admin *a, const struct committer *who);

#endif
