/* Shared by the files of replica/. */
#ifndef OTTLA_NODE_REPLICA_INTERNAL_H
#define OTTLA_NODE_REPLICA_INTERNAL_H

#include "base/hashmap.h"
#include "base/io/clock.h"
#include "base/io/loop.h"
#include "base/io/sharded_lock.h"
#include "base/io/thread.h"
#include "base/vec.h"
#include "node/quota/pace.h"
#include "node/replica/brokers.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"

struct fetchers;
struct isr;

struct replica_list {
    VEC_OF(struct replica *);
};

struct replicas {
    struct sharded_lock lock; /* protects by_name, by_id and each topic's `replicas` */
    struct hashmap by_name, by_id;
    int32_t node_id;
    struct replicas_ops ops;
    struct workers *workers;
    struct workers *disk_workers; /* for locked_work.h and rolls; NULL, set with `lock`: the node stops */
    struct brokers brokers;       /* control thread */
    struct isr *isr;              /* changes of ISRs that leaders want */
    struct fetchers *fetchers;
    struct remote_reader *remote; /* NULL: tiered storage is off */
    struct pace sent, fetched;    /* rate limits for throttled replicas */
    struct {
        _Atomic int64_t isr_shrinks, isr_expands, isr_failed, bytes_fetched;
        _Atomic int32_t followers_failed;
    } counts;                      /* for replicas_view */
    _Atomic bool quiet;            /* the node stops: nothing waits for followers any more */
    _Atomic bool has_refill_news;  /* mirror_take_refill_news */
    _Atomic bool can_leave_isr;    /* the metadata version lets a follower do so by itself */
    _Atomic int64_t news_until_ms; /* replicas_news_until_ms */
    _Atomic bool hands_over;       /* slow_followers_set_handover */
    struct wait_meter syncs;       /* flushes in partitions with several replicas */
    struct laggards {
        struct mutex lock; /* protects the list */
        /* partitions led here with a follower that may be behind; each with a reference */
        struct replica_list watched;
        bool posted;        /* the timer runs, or the mail that sets it is in flight */
        struct timer timer; /* control thread */
        struct mail mail;
        bool stopped;
    } laggards;
    struct {
        struct mutex lock;
        struct deletion *first; /* control thread: one for each log directory */
        bool keeps_logs;        /* control thread: of the replicas that are added now */
    } deletions;
};

static inline int64_t replicas_now(const struct replicas *rs) {
    return rs->ops.now_ms ? rs->ops.now_ms(rs->ops.arg) : clock_mono_ms();
}

/* laggards.c: while a follower is behind, its leader checks from time to time. With the log's lock held. */
void laggards_watch(struct replicas *rs, struct replica *p);
/* Control thread: checks all of them now. */
void laggards_look(struct replicas *rs);
void laggards_init(struct replicas *rs);
void laggards_stop(struct replicas *rs);
void laggards_free(struct replicas *rs);

/* deletion.c; control thread: p is in no table any more, and its log goes. moved: the topic still exists,
 * with its replicas on other nodes. Call deletions_begin after the last of several. */
void deletions_add(struct replicas *rs, struct replica *p, bool moved);
void deletions_begin(struct replicas *rs);
void deletions_free(struct replicas *rs);

/* ---- role.c; with the log's lock held ---- */
/* mirror NULL: the topic has no such key. True: the replica has become a mirror, or has stopped being one. */
bool role_update(struct replica *p, const struct mirror_config *mirror);
/* Takes the topic's last rewind from the metadata, after the leader epoch. counted_on: the same
 * metadata has this replica in sync or eligible, so it has taken part. may_be_unclean: an unclean
 * election may have put it there instead. */
void role_learn_rewind(struct replica *p, const struct mirror_config *mirror, bool counted_on,
                       bool may_be_unclean);
/* Is it compacted, and may it have been down while its leader started over? Then it may lack keys. */
bool role_missed_rewind(const struct replica *p);
/* Is it a compacted mirror whose leader may lack keys since a rewind? With the log's lock held. */
bool role_may_copy_truncated_log(const struct replica *p);
/* Has its source or leader, whose log starts there, deleted all that could confirm an open transaction
 * of this copy? Then the log must start over at its end. The log is open. */
bool role_may_have_missed_marker(const struct replica *p, int64_t upstream_start);
/* An ordinary leader begins its epoch in the log, and perhaps an era. 0 or an error of the disk. */
int role_begin_epoch(struct replica *p, int64_t now_ms);

/* ---- replica.c; with the log's lock held ---- */
void replica_check(const struct replica *p); /* asserts its invariants */
/* min.insync.replicas, but never more than the partition has. */
int32_t replica_min_isr(const struct replica *p);
/* It no longer leads; waiters get err. */
void replica_resign(struct replica *p, int err);
/* On the leader: moves the high watermark as far as it may, and notifies its waiters. */
void replica_move_mark(struct replica *p);
/* Notifies the waiters whose offset is reached, in order. */
void waits_reached(struct commit_waits *l, int64_t offset, int err);
void waits_fail(struct commit_waits *l, int err);
void waits_add(struct commit_waits *l, struct commit_waiter *w);

#endif
