/* The share partitions of this node: one for each group and partition that a share group fetches. Each has
 * its pure state (node/coordinator/share/partition.h), reads and writes that state through the share
 * coordinator, and has a timer for its locks, back-offs and dead letters. Source: SharePartitionManager,
 * SharePartitionCache, DefaultStatePersister.
 *
 * A share partition has a mutex. Loops take it, so it is never held while a log's lock is waited for, nor
 * together with the mutex of another share partition. The timer runs on the network loop that opened the
 * share partition. References are counted: the table holds one, and so does each waiting fetch, each write
 * under way and a running timer. */
#ifndef OTTLA_NODE_SERVER_SHARE_FETCH_SHARES_H
#define OTTLA_NODE_SERVER_SHARE_FETCH_SHARES_H

#include <stdbool.h>
#include <stdint.h>

#include "base/io/loop.h"
#include "base/io/thread.h"
#include "base/uuid.h"
#include "node/coordinator/share/partition.h"
#include "node/replica/offset_times.h"
#include "node/server/share_fetch/share_history.h"
#include "node/server/share_fetch/share_letters.h"
#include "node/server/share_fetch/share_settings.h"

struct fetch_wait;
struct image_delta;
struct net;
struct node;
struct persist;
struct replica;
struct share_sessions;
struct shares;

enum shared_state {
    SHARED_LOADING,
    SHARED_ACTIVE,
    SHARED_FAILED, /* could not be loaded; out of the table, the next fetch tries again */
    SHARED_FENCED, /* this node no longer leads the partition, or the group is gone; out of the table */
};

/* A batch may have a million records, each with a state of its own. From so many on, a job works on them. */
enum { SHARED_MANY_OFFSETS = 20000 };

/* Wants to know when more records can be acquired. */
struct share_waiter {
    struct share_waiter *next, *prev;
    struct fetch_wait *wait;
};

/* Sets of open share partitions: those of one topic, those of one group, and all. A change of a topic or
 * group then costs nothing for the others. */
enum shared_by { SHARED_BY_TOPIC, SHARED_BY_GROUP, SHARED_ALL, SHARED_SETS };
struct shared_set;
struct shared_place {
    struct shared_set *set;
    struct shared_partition *next, *prev;
};

struct shared_partition {
    _Atomic int refs;
    struct shares *shares;
    struct shared_partition *next, *prev; /* links all of them, under the table's lock */
    struct shared_place in[SHARED_SETS];  /* while it is in the table, under its lock */
    struct net *home;
    struct replica *replica; /* a reference */
    struct kstr group;       /* points into key, like the next two */
    struct uuid topic;
    int32_t index, leader_epoch;
    struct mutex lock; /* guards the following fields */
    enum shared_state state;
    int16_t error; /* the reason for SHARED_FAILED */
    struct share_partition *core;
    struct share_log_mark mark; /* behind all that was delivered */
    int64_t truncations;        /* that its load has found */
    struct share_limits limits; /* as last used */
    int64_t policy_offset;      /* the offset of the metadata that the core's policy comes from */
    bool wants_letters;         /* by that policy */
    struct share_letters letters;
    /* The group has no sessions, but the partition stays for its pending work. Meanwhile an administrator may
     * reset or delete the stored state, so that is checked before each use, and at check_ms. */
    bool is_idle, is_checking;
    int64_t check_ms, check_began_ms;
    struct share_waiter *waiters;
    struct persist *writes, *last_write; /* one after the other, in order; the first is under way */
    int64_t armed;                       /* when the timer fires, monotonic; INT64_MAX: it does not run */
    bool arming;                         /* the mail is on its way */
    _Atomic bool rests;                  /* shared_rest waits for the load or the writes */
    int64_t locks_ended;                 /* offsets */
    struct offset_times done_times;      /* when share_partition_done passed which offset */
    int64_t dropped; /* records that have reached the delivery limit since it was opened, */
    int64_t dropped_offset, dropped_ms; /* and the last of them */
    struct {
        int64_t count, last_offset, first_ms, last_ms;
        int64_t recent; /* all, since an hour passed without any */
        bool has_letters;
    } rejected; /* records; `count` and first_ms begin again when one is accepted */
    struct {
        int64_t count, last_offset, last_ms;
    } timed_out;                        /* dead letters whose last lock had ended */
    int64_t deleted, deleted_ms;        /* offsets that the log's start has overtaken, and when it last did */
    int64_t deleted_first, deleted_end; /* the last range among them */
    struct timer timer;
    struct mail mail;
    size_t key_len;
    char key[];
};

struct shares *shares_create(struct node *n);
/* Before coordinators_quiet: writes that cannot be completed from now on fail. */
void shares_stop(struct shares *s);
/* After the network loops and the coordinators have ended: whatever still waits is answered, by letters. */
void shares_settle(struct shares *s);
/* After the last letter was read on every loop. */
void shares_destroy(struct shares *s);
/* Control thread: the metadata has changed. */
void shares_apply(struct shares *s, const struct image_delta *delta);
/* Any thread: the clock was moved (node/server/lifecycle/advance.h). Ends the locks whose time is over by
 * now. */
void shares_catch_up(struct shares *s);
/* The time of locks, ms. */
int64_t shares_now(void);
struct share_sessions *shares_sessions(struct shares *s);

/* Each returns a reference. get: NULL if it is not open. open: opens it and begins to load it; NULL with
 * *error if this node does not lead the partition, or its disk hangs. On the network loop `home`. */
struct shared_partition *shares_get(struct shares *s, struct kstr group, const struct uuid *topic,
                                    int32_t index);
struct shared_partition *shares_open(struct shares *s, struct net *home, struct kstr group,
                                     const struct uuid *topic, int32_t index, int16_t *error);
/* Opens it without a member, so that dead letters from before a restart are written. It stays open only while
 * it has such work. On the network loop `home`. */
void shares_resume(struct shares *s, struct net *home, struct kstr group, const struct uuid *topic,
                   int32_t index);
void shared_unref(struct shared_partition *p);

void shared_lock(struct shared_partition *p);
void shared_unlock(struct shared_partition *p);
/* [locked] Has it so many offsets in flight that work on them could hold up a loop? */
static inline bool shared_is_large(const struct shared_partition *p) {
    return share_partition_in_flight(p->core) >= SHARED_MANY_OFFSETS;
}
/* [locked] Signals later changes; after the call, look once more. */
void shared_wait(struct shared_partition *p, struct share_waiter *w);
void shared_unwait(struct shared_partition *p, struct share_waiter *w);
/* [locked] Records have become available that could not be acquired before. */
void shared_wake(struct shared_partition *p);
/* [locked] The partition is ACTIVE, and takes these settings. A policy never replaces a newer one. */
void shared_configure(struct shared_partition *p, const struct share_settings *settings);
/* [locked] The partition is idle, and a member wants to fetch. Waiters are woken when that is possible. */
void shared_revive(struct shared_partition *p);
/* [locked] Something may be due sooner than before: sets the timer. */
void shared_arm(struct shared_partition *p);
/* [locked] Counts and logs failed records that end without a dead letter. advice: a sentence. */
void shared_note_dropped(struct shared_partition *p, int64_t records, int64_t last_offset,
                         const char *advice);
/* [locked] Writes w and takes it over. `done` (may be NULL) is called at the end, on any thread, with 0 or
 * the error for the client. A write without batches ends at once, before this returns. */
void shared_write(struct shared_partition *p, struct share_write *w, void (*done)(void *arg, int16_t error),
                  void *arg);

/* A connection has closed; link is freed (NULL: nothing). */
struct share_link;
void shares_disconnected(struct shares *s, struct share_link *link);
/* Ends the member's session, unless a newer one has begun since, and gives back the records that the member
 * has acquired. */
void shares_end_session(struct shares *s, struct kstr group, struct kstr member, int64_t session);

/* Any thread, for /metrics: calls for each open one in turn. */
struct shared_view {
    struct kstr group, topic;
    int32_t index;
    int64_t in_flight, batches, locks_ended; /* offsets; batches; offsets since it was opened */
    int64_t backing_off, archiving;          /* offsets */
    int64_t letters, dropped;                /* records since it was opened */
    int64_t truncations;
};
void shares_each(struct shares *s, void (*see)(void *arg, const struct shared_view *v), void *arg);

#endif
