/* This node's replica of one partition: its log, its role, and whatever waits for it.
 *
 * The metadata says which node leads (replicas.h). Producers append to the leader. Its high watermark follows
 * from the log end, the disk (if flush.messages asks for it) and the followers (leader.h). A follower's log
 * is written by its fetcher (fetcher.h), which also takes over the leader's high watermark.
 *
 * The log's lock (log_lock) protects everything here except the immutable identity. Replicas are
 * reference-counted: the table of replicas holds one reference, and so does every waiter and running job. A
 * network loop that has looked up a replica may use it without a reference until the end of its burst
 * (replicas.c frees a replica only after each loop has ended a burst). */
#ifndef OTTLA_NODE_REPLICA_REPLICA_H
#define OTTLA_NODE_REPLICA_REPLICA_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/io/thread.h"
#include "base/io/worker.h"
#include "base/metrics/counter.h"
#include "node/replica/offset_times.h"
#include "node/replica/purges.h"
#include "node/storage/journal/journal.h"

struct leading;
struct arena;
struct log;
struct log_slice;
struct replica;
struct replica_topic;
struct replicas;
struct topic;

/* A reader that wants to know when more can be read. `wake` is called with the log's lock held, on the thread
 * that wrote; it must be quick and must not unlink itself. */
struct waiter {
    struct waiter *next, *prev;
    void (*wake)(struct waiter *w);
    /* reads up to the log end, as followers do: wake it for each append, not only for committed records */
    bool at_end;
};

/* Waits until the log is safe up to an offset. `committed` is called exactly once, on any thread and with the
 * log's lock held: it must hand over to its own thread and must not call replicas. err: 0; OE_NOT_LEADER:
 * the records may be lost, even if this replica still leads, or leads again; OE_NOTFOUND: the topic is gone;
 * OE_TOO_FEW: the records are committed, but fewer than min.insync.replicas have them; or the error of the
 * disk. */
struct commit_waits {
    struct commit_waiter *first, *last;
};
struct commit_waiter {
    struct commit_waiter *next, *prev;
    struct commit_waits *in; /* NULL: it does not wait */
    int64_t offset;          /* the offset after the last record */
    void (*committed)(struct commit_waiter *w, int err);
};

enum { THROTTLED_AS_LEADER = 1, THROTTLED_AS_FOLLOWER = 2 };

/* What a replica of a tiered topic has to settle with its store (node/server/tiering/reconcile.c). */
struct store_duties {
    _Atomic bool wants_job; /* set without waiting for the next round of tiering */

    /* */
    bool unchecked;    /* the store may have records beyond its log end, so it does not lead yet */
    bool was_eligible; /* according to the last metadata it is in the ISR, the ELR or the last known ELR */
    bool elected_uncleanly; /* it was not eligible when it became the leader */
    int64_t leader_start;   /* as a follower: the leader's log start in this epoch; -1: not known */

    /* see replica_note_stamp */
    int64_t stamped_on_ms;
    int64_t stamped_start;
    struct commit_waits deletions;

    /* R-410, for a mirror that rewinds. The last two fields are valid only while `turn` equals its
     * mirror_turn. */
    uint32_t turn;
    int64_t cut_to; /* it is to be truncated there, below its local start; 0: it is not */
    bool is_cut;    /* the store has nothing beyond its log end */
};

struct replica {
    _Atomic int refs;
    int32_t index;
    struct replica_topic *topic;
    struct replicas *all;
    struct log *log;
    /* What the metadata says; protected by the log's lock, like everything below. */
    int32_t leader; /* broker id; -1: there is none */
    int32_t leader_epoch, partition_epoch;
    int32_t replicas_n, isr_n;     /* isr_n: while it leads */
    _Atomic uint8_t mirror;        /* enum mirror_state, see role.h */
    uint32_t mirror_turn;          /* mirror.h */
    _Atomic int32_t unclean_epoch; /* the leader epoch whose election unclean.h has yet to judge; 0: none */
    int64_t last_rewind;           /* role_learn_rewind */
    char *refusal;                 /* why it is read-only; NULL: it is not */
    struct purges purges;
    struct store_duties store;
    bool gaps_in_doubt;    /* purges.h: it must not join the ISR before it has read the leader's log again */
    bool in_isr, eligible; /* this replica is in the ISR, or in the ELR */
    bool is_assigned_lost; /* the metadata has it in the directory LOST, so it cannot join the ISR */
    bool may_be_proposed;  /* it has fetched with this log, so a leader may be adding it to the ISR */
    bool leads;
    bool deleted;                         /* the topic is gone, or the replica has moved to other nodes */
    bool moved_away;                      /* with `deleted`: the replica has moved to other nodes */
    bool keeps_log;                       /* with `deleted`: its log is only put aside */
    bool opened;                          /* replica_open has opened it since the node started */
    bool begun;                           /* replica_open has done so since it got its current role */
    bool has_led;                         /* it has been opened as the leader since the node started */
    _Atomic bool must_resign;             /* set by replica_lose_uncommitted; cleared when it resigns */
    bool owes_refill;                     /* it needs a refill, and could not note that on the disk */
    bool flushing;                        /* it waits for the journal, or for a flush job */
    bool verifying;                       /* a job verifies old records for a reader */
    bool repair_failed;                   /* the last attempt has left damage, or a check undecided */
    bool watched;                         /* its followers are checked from time to time */
    struct leading *leading;              /* its followers; NULL: there are none, or it does not lead */
    struct counter bytes_in, messages_in; /* bytes written while the node measures */
    _Atomic int64_t led_by;               /* leader_epoch and leader in one, for replica_led_by */
    _Atomic int64_t bytes_out;            /* bytes sent in answers to fetches */
    /* How many client requests named it while the node measures, and how many of them failed for it. */
    struct counter produced;
    _Atomic int64_t fetched;
    _Atomic uint32_t produce_failed, fetch_failed;
    _Atomic int64_t lag;       /* as a follower: committed records that it lacks; -1: not known */
    _Atomic bool recovering;   /* a job opens the log */
    _Atomic uint8_t throttled; /* THROTTLED_… bits, from its topic's configuration */
    _Atomic bool moving;   /* to another directory; the mover reports the replica's place to the controller */
    uint64_t follow_order; /* number of the only order under which a fetcher may write to the log */
    struct fetch_positions *fetch_positions; /* owned; may be NULL */
    struct first_fetches *first_fetches;     /* likewise */
    int64_t acks_1_end; /* after the last record that this process has taken with acks=1; 0: there is none */
    /* Monotonic: another replica is expected to take over before then; 0: none is. Without the lock. */
    _Atomic int64_t handover_until_ms;
    struct offset_times watermark_times;
    /* since when the high watermark has been behind the log end, by offset_times_now; 0: it is not behind */
    int64_t watermark_held_ms;
    struct mutex waiters_lock; /* for the next two, so that a loop needs no log's lock to begin a wait */
    struct waiter *waiters, *end_waiters;
    _Atomic uint32_t wakes; /* how often `waiters` were woken, even if there were none; wraps around */
    /* ordered by offset: one for the high watermark, one for this node's disk */
    struct commit_waits commits, flushes;
    int64_t flush_began_ms; /* while it is `flushing`; monotonic, 0: that is not measured */
    struct job flush_job, recover_job;
    struct journal_waiter journal_waiter;
    /* Owned: the newest role, while a job waits for the log's lock to take it. Needs no lock. */
    _Atomic(struct next_role *) next_role; /* the newest first */
    _Atomic int roles_due;                 /* those that it has yet to take; leaving this node is one */
    _Atomic int resignations_due;          /* those of them that name another leader, or none */
    bool has_role_job;        /* control thread: that job is not done, and later roles must not overtake it */
    bool inspects_again;      /* control thread: a repair has been tried meanwhile */
    bool is_inspected;        /* control thread: the repairer's job for it is not done */
    int route;                /* control thread: the route over which it follows (routes.h), or -1 */
    bool removed;             /* control thread: it is in no table any more, and will be deleted */
    bool rebuild_notified;    /* control thread: its fetcher has been notified that its log lacks files */
    bool steps_aside;         /* control thread: it is damaged, and the controller must not let it lead */
    int64_t stepped_aside_ms; /* control thread: when it last did so; monotonic, 0: never */
    struct missed_reads *missed_reads; /* missed_reads.h; NULL: there were none */
    struct replica *next_deleted;      /* deletion.c */
};

struct replica *replica_ref(struct replica *p);
void replica_unref(struct replica *p);

/* Any thread, without the log's lock: must the log be recovered first, which takes too long for a network
 * loop? Then a worker does it. The caller tries again later, and must not take the log's lock until then.
 * It is also true for a leader whose resignation still waits for that lock, as after a recovery. */
bool replica_recovers(struct replica *p);
/* Any thread, without the log's lock: a worker opens the log. */
void replica_open_soon(struct replica *p);

/* Any thread, with or without any log's lock: which node leads the partition (-1: none), and in which epoch.
 */
static inline int32_t replica_led_by(const struct replica *p, int32_t *epoch) {
    int64_t both = atomic_load_explicit(&p->led_by, memory_order_relaxed);
    *epoch = (int32_t)(both >> 32);
    return (int32_t)both;
}

/* Any thread, with or without the log's lock. They never wait for a disk. After replica_unwait has returned,
 * w is not woken any more. */
void replica_wait(struct replica *p, struct waiter *w);
void replica_unwait(struct replica *p, struct waiter *w);

/* ---- the rest: with the log's lock held ---- */

/* Does this node lead the partition? Only then may log_append be called. */
static inline bool replica_leads(const struct replica *p) { return p->leads && !p->deleted; }
/* The error code for a request that only the leader can serve, when this node does not lead: another node
 * does, or the topic is gone. */
int16_t replica_refusal(const struct replica *p);
/* Compares the leader epoch of a request (-1: it names none) with ours: 0, FENCED_ or
 * UNKNOWN_LEADER_EPOCH. replica_check_leader also checks that this node leads the partition: 0, or the error
 * code for the answer. */
int16_t replica_check_epoch(const struct replica *p, int32_t epoch);
int16_t replica_check_leader(const struct replica *p, int32_t epoch);
/* The replica knows no leader, and has yet to take a newer role. Clients may have learned already that it
 * leads, and would take its high watermark, which may be an old checkpoint's, for the partition's end. */
bool replica_awaits_leader_role(const struct replica *p);
/* Opens the log if it is not open, and begins the replica's role in it: a leader's epoch starts at the log
 * end, which is also the high watermark if there are no followers. 0; the error of log_open; or
 * OE_NOT_LEADER: it should lead, but its log is incomplete, or it must resign. Call this before using
 * any offset of the log. */
int replica_open(struct replica *p, int64_t now_ms);
/* The same for callers that need only the log's end and high watermark: a log that is closed, and whose end
 * is known, stays closed. */
int replica_open_for_end(struct replica *p, int64_t now_ms);
/* The high watermark that a consumer would be told, for callers that never open the log. -1: not known. */
int64_t replica_known_watermark(struct replica *p);

/* log_read for a reader that waits for the replica and must not block. Records that have to come from the
 * disk or be repaired are not there yet: the slice is empty, and waiters are woken when that is done. */
int replica_read(struct replica *p, int64_t offset, uint32_t max_bytes, int64_t bound, bool min_one,
                 struct arena *aborted_to, struct log_slice *s);
/* Records that are not committed are given up: every waiter for a commit gets OE_NOT_LEADER. If a coordinator
 * may have them in its memory, sets `must_resign`. Call it before the high watermark can move. */
void replica_lose_uncommitted(struct replica *p);
/* May a repair have brought deleted keys back, or lost some? Then nobody but other replicas may read
 * the log, until it has been compared with one of them. */
bool replica_has_unchecked_keys(const struct replica *p);
/* Some of its log has been repaired: it takes up its role, if it can now, and readers look again. */
void replica_repaired(struct replica *p, int64_t now_ms);

/* The log's readable end (high watermark, last stable offset) or its start has moved, the leader has changed,
 * or the replica is gone: wakes all readers. */
void replica_wake(struct replica *p);

/* Ends a log_lock_to_append (node/storage/roll.h), and has a job finish the rolls that it has left. */
void replica_unlock_after_append(struct replica *p);

/* On the leader, after log_write_queue: moves the high watermark as far as it may, and notifies whatever
 * waits for it or for records. If flush.messages asks for the disk, the log is flushed first, once for all
 * appends that arrive in the meantime. */
void replica_advance(struct replica *p);
/* Are enough replicas in sync for acks=all? Never requires more than the partition has
 * (Partition.effectiveMinIsr; R-240). */
bool replica_enough_in_sync(const struct replica *p);
/* Are there enough, or will there be when the slow followers have returned? The write then waits for that
 * (R-239). */
bool replica_takes_acks_all(const struct replica *p);
/* Must acks=1 wait like acks=all, because another replica is about to take over? */
bool replica_holds_acks_1(const struct replica *p);
/* Is the log committed up to that offset, and on this node's disk if flush.messages asks for it? If not,
 * replica_await would wait. */
bool replica_has_committed(const struct replica *p, int64_t offset);
/* On the leader, after replica_advance, if the offset is not committed yet: notifies w when the high
 * watermark has passed it. */
void replica_await(struct replica *p, struct commit_waiter *w);
/* The same for this node's disk alone, if flush.messages asks for it (acks=1; a follower). */
bool replica_has_flushed(const struct replica *p, int64_t offset);
void replica_await_disk(struct replica *p, struct commit_waiter *w);
/* If it leads and its log is open: moves the high watermark as far as it may, and begins the flush that this
 * may need. A failed flush is not retried by itself. [locked] */
void replica_try_commit(struct replica *p);
/* Cancels the wait. true: w will not be notified; false: it was notified already, or is not waiting. */
bool replica_forget(struct replica *p, struct commit_waiter *w);

#endif
