/* Called by server/coordinators/coordinators and server/coordinators/markers. Calls storage/log and
 * replica/replica. */
#include "node/server/partitions/own_append.h"

#include <stdlib.h>

#include "base/arena.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "kafka/record/batch.h"
#include "kafka/wire/kerr.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/replica/role.h"
#include "node/server/network/error_map.h"
#include "node/server/node.h"
#include "node/server/partitions/housekeeping.h"
#include "node/server/partitions/partitions.h"
#include "node/storage/directory/logdir_watch.h"
#include "node/storage/log.h"
#include "node/storage/log_lock.h"
#include "node/storage/roll.h"

enum { SCRATCH_LIMIT = 16 << 20 };

struct commit_wait {
    struct commit_waiter waiter;
    void (*committed)(void *arg, int64_t next, int err);
    void *arg;
};

static void on_committed(struct commit_waiter *c, int err) { /* any thread */
    struct commit_wait *w = (struct commit_wait *)c;
    w->committed(w->arg, c->offset, err);
    free(w);
}

/* With the log's lock held, which the replica's counters need. */
static void count_traffic(struct node *n, struct replica *p, const struct log_append_result *result) {
    counter_add(&p->bytes_in, (int64_t)result->bytes);
    counter_add(&p->messages_in, result->count);
    n->partitions->own_bytes_in += (int64_t)result->bytes;
    n->partitions->own_messages_in += result->count;
}

/* With the log's lock held. */
static int16_t append_locked(struct node *n, struct replica *p, struct own_append *a, int64_t *next,
                             bool *waits) {
    struct arena arena;
    struct log_append_result result = {0};
    if (!replica_leads(p) || (a->leader_epoch >= 0 && a->leader_epoch != p->leader_epoch))
        return KERR_NOT_LEADER_OR_FOLLOWER;
    /* The source of a link that is being reversed lets its open transactions end. */
    if (replica_is_read_only(p) && (replica_is_mirror(p) || !batch_is_control(a->batch)))
        return p->roles_due ? KERR_NOT_LEADER_OR_FOLLOWER : KERR_POLICY_VIOLATION;
    int err = replica_open(p, a->now_ms);
    if (err) return kerr_of_storage(err);
    if (!replica_takes_acks_all(p)) return KERR_NOT_ENOUGH_REPLICAS;
    arena_init(&arena, SCRATCH_LIMIT);
    struct log_append_args args = {
        .bytes = a->batch,
        .len = a->n,
        .leader_epoch = p->leader_epoch,
        .origin = APPEND_COORDINATOR,
        .now_ms = a->now_ms,
        .transaction_version = a->transaction_version,
        .verify = a->verify,
        .guard = a->guard,
        .arena = &arena,
        .codec = a->codec,
    };
    log_admit_readers(p->log);
    err = log_append(p->log, &args, &result);
    int16_t code = err == OE_INVALID ? kerr_of_fault(result.fault) : kerr_of_storage(err);
    if (!err) {
        err = log_write_queue(p->log, a->now_ms);
        code = kerr_of_storage(err);
    }
    arena_free(&arena);
    if (err) return code ? code : KERR_UNKNOWN_SERVER_ERROR;
    if (a->is_traffic) count_traffic(n, p, &result);

    *next = result.last_offset + 1;
    replica_advance(p);
    *waits = !replica_has_committed(p, *next);
    if (!*waits) return KERR_NONE;
    struct commit_wait *w = xmalloc(sizeof *w);
    *w = (struct commit_wait){
        .waiter = {.committed = on_committed, .offset = *next}, .committed = a->committed, .arg = a->arg};
    replica_await(p, &w->waiter);
    return KERR_NONE;
}

int16_t own_append(struct node *n, struct replica *p, struct own_append *a, int64_t *next, bool *waits) {
    if (logdir_hangs(log_dir(p->log))) return KERR_KAFKA_STORAGE_ERROR;

    log_lock_to_append(p->log);
    int16_t code = append_locked(n, p, a, next, waits);
    int64_t due = code ? INT64_MAX : log_flush_due(p->log);
    replica_unlock_after_append(p);
    if (n->partitions->housekeeping && due != INT64_MAX) housekeeping_due(n->partitions->housekeeping, due);
    return code;
}

/* ---- the disk ---- */

struct replica *own_lock_leader(struct node *n, struct kstr topic, int32_t partition) {
    struct replica *p = replicas_get(n->partitions->replicas, topic.s, (size_t)topic.len, partition);
    if (!p) return NULL;

    if (!replica_recovers(p) && !logdir_hangs(log_dir(p->log))) {
        log_lock(p->log);
        if (replica_leads(p) && !replica_open(p, clock_wall_ms())) return p;
        log_unlock(p->log);
    }
    replica_unref(p);
    return NULL;
}

bool own_needs_disk(const struct replica *p) {
    return p->replicas_n < 2 || log_config(p->log)->min_insync_replicas < 2;
}

void own_await_disk_locked(struct replica *p, void (*done)(void *arg, int64_t next, int err), void *arg) {
    int64_t end = log_end_offset(p->log);
    if (!own_needs_disk(p) || log_flushed_offset(p->log) >= end) {
        done(arg, end, 0);
        return;
    }

    struct commit_wait *w = xmalloc(sizeof *w);
    *w = (struct commit_wait){{.committed = on_committed, .offset = end}, done, arg};
    replica_await_disk(p, &w->waiter);
}

struct disk_wait {
    struct job job; /* first */
    struct node *node;
    struct kstr topic;
    int32_t partition;
    void (*done)(void *arg, int64_t next, int err);
    void *arg;
};

static void begin_waiting(struct job *job) { /* on a worker */
    struct disk_wait *j = (struct disk_wait *)job;
    struct replica *p = own_lock_leader(j->node, j->topic, j->partition);
    if (p) {
        own_await_disk_locked(p, j->done, j->arg);
        log_unlock(p->log);
        replica_unref(p);
    } else {
        j->done(j->arg, -1, OE_NOT_LEADER);
    }
    free(j);
}

void own_await_disk(struct node *n, struct kstr topic, int32_t partition,
                    void (*done)(void *arg, int64_t next, int err), void *arg) {
    struct disk_wait *j = xmalloc(sizeof *j);
    *j = (struct disk_wait){{.work = begin_waiting}, n, topic, partition, done, arg};

    struct replica *p = replicas_get(n->partitions->replicas, topic.s, (size_t)topic.len, partition);
    if (p) {
        j->job.lane = log_dir(p->log);
        replica_unref(p);
    }
    workers_submit(n->workers, &j->job);
}
