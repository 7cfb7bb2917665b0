/* Each log directory has its own scheduler, so a disk that hangs does not delay the others. Its timer on the
 * control loop is set to whatever is due first. A round is one job, on a worker. Deleting files
 * takes long, so it is another job, which follows each round. Flushes have their own (flushers.h). An idle
 * node starts no worker just for high watermarks. */
#include "node/server/partitions/housekeeping.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "base/container_of.h"
#include "base/io/clock.h"
#include "base/io/process/process.h"
#include "base/io/worker.h"
#include "base/mem.h"
#include "kafka/config/config.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/server/control/control.h"
#include "node/server/control/node_dirs.h"
#include "node/server/node.h"
#include "node/server/partitions/flushers.h"
#include "node/server/partitions/key_indexer.h"
#include "node/server/partitions/partitions.h"
#include "node/server/partitions/write_outcomes.h"
#include "node/storage/directory/logdir.h"
#include "node/storage/directory/reserve.h"
#include "node/storage/journal/journal.h"
#include "node/storage/log.h"
#include "node/storage/log_lock.h"
#include "node/storage/repair/damage.h"

enum {
    IDLE_LOG_MS = 10 * 60 * 1000,
    FIRST_TICK_MS = 1000,
    LONG_MS = 60 * 60 * 1000,
    BUSY_TRIM_MS = 15 * 60 * 1000,
    RECOVER_MS = 200, /* the time for recovery in one round */
    WORKED_MS = 5     /* processor time that may have left memory worth giving back */
};

struct dir_scheduler {
    struct housekeeping *all;
    struct logdir *dir;
    struct timer timer;
    struct job job;
    bool running, again;
    int64_t next_retention, next_checkpoint, next_marks, next_expiry,
        next_tick;   /* wall clock; the job's while it runs */
    int64_t seen;    /* wall clock, when the timer was set */
    bool recovering; /* the job's, too */
    bool recovered;

    struct job deletion;
    bool deleting, deletes_again;
    int64_t next_deletion; /* wall clock; that job's while it runs */
};

struct housekeeping {
    struct node *node;
    struct flushers *flushers;
    struct mail mail;
    _Atomic bool wake_posted;
    int64_t retention_every, checkpoint_every, marks_every, expiry_every;
    /* monotonic; processor time: see give_memory_back, which only the first scheduler calls */
    int64_t looked_ms, looked_cpu_ms, given_ms, given_cpu_ms;
    bool stopping, reported; /* reported: it has reported that nothing is left to recover */
    int schedulers_n;
    struct dir_scheduler schedulers[];
};

/* ---- the work, on a worker ---- */

/* DeleteRecords leaves the active segment, even if all its records are deleted. On a full disk no write will
 * roll it. */
static void roll_if_all_deleted(struct replica *p, int64_t now) {
    struct log *log = p->log;
    log_lock(log);
    log_admit_readers(log);
    bool all_deleted = log_is_open(log) && log_size(log) && log_start_offset(log) == log_end_offset(log);
    if (all_deleted && !p->deleted && !log_needs_repair(log)) log_roll(log, now);
    log_unlock(log);
}

static void retention(const struct dir_scheduler *k, int64_t now) {
    size_t count;
    struct replica **all = replicas_all(k->all->node->partitions->replicas, &count);
    for (size_t i = 0; i < count; i++) {
        bool is_here = log_dir(all[i]->log) == k->dir;
        if (is_here && logdir_is_full(k->dir)) roll_if_all_deleted(all[i], now);
        if (is_here) write_outcomes_retain(k->all->node, all[i], now);
        key_indexer_adopt(k->all->node->partitions->key_indexer, all[i]);
        replica_unref(all[i]);
    }
    free(all);
}

/* Apart from retention: a producer whose records are older than producer.id.expiration.ms is forgotten while
 * it writes, and with it what is needed to know a repetition. */
static void expire_producers(const struct dir_scheduler *k, int64_t now) {
    size_t count;
    struct replica **all = replicas_all(k->all->node->partitions->replicas, &count);
    for (size_t i = 0; i < count; i++) {
        if (log_dir(all[i]->log) == k->dir) {
            log_lock(all[i]->log);
            while (log_expire_producers(all[i]->log, now)) log_let_others(all[i]->log);
            log_unlock(all[i]->log);
        }
        replica_unref(all[i]);
    }
    free(all);
}

void housekeeping_catch_up(struct housekeeping *h) {
    int64_t now = clock_wall_ms();
    for (int i = 0; i < h->schedulers_n; i++) {
        retention(&h->schedulers[i], now);
        expire_producers(&h->schedulers[i], now);
    }
}

/* Runs once after the node has worked, when it is idle again: it has used at most 5 % of a core lately. A
 * busy node soon needs some of that memory again, so it does this less often. */
static void give_memory_back(struct housekeeping *h) {
    int64_t used = process_cpu_ms(), now = clock_mono_ms();
    bool idle = (used - h->looked_cpu_ms) * 20 <= now - h->looked_ms;
    h->looked_cpu_ms = used;
    h->looked_ms = now;
    if (!idle && now - h->given_ms < BUSY_TRIM_MS) return;
    if (used - h->given_cpu_ms < WORKED_MS) return;

    process_give_memory_back();
    h->given_ms = now;
    h->given_cpu_ms = process_cpu_ms();
}

static int64_t least(int64_t a, int64_t b) { return a < b ? a : b; }

static void work(struct job *j) {
    struct dir_scheduler *k = container_of(j, struct dir_scheduler, job);
    struct housekeeping *h = k->all;
    int64_t now = clock_wall_ms();
    k->next_tick = INT64_MAX;
    if (now >= k->next_retention || logdir_is_full(k->dir)) {
        retention(k, now);
        if (k == h->schedulers) give_memory_back(h);
        k->next_retention = now + h->retention_every;
    }
    if (now >= k->next_expiry) {
        expire_producers(k, now);
        k->next_expiry = now + h->expiry_every;
    }
    bool checkpoint = now >= k->next_checkpoint, marks = now >= k->next_marks;
    if (checkpoint) k->next_checkpoint = now + h->checkpoint_every;
    if (marks) k->next_marks = now + h->marks_every;
    bool recover = k->recovering; /* nothing is left to recover once a round has found nothing */
    k->recovering = false;
    if (logdir_is_offline(k->dir)) return;
    if (recover) k->recovering = logdir_recover_some(k->dir, now, clock_mono_ms() + RECOVER_MS);
    if (checkpoint) logdir_trim_journal(k->dir, now); /* which moves recovery points */
    if (checkpoint) logdir_checkpoint(k->dir);

    /* Another program may take the blocks of each file that is replaced, and so drain the reserve. */
    if (marks && logdir_accepts(k->dir, WRITE_COPIES))
        logdir_checkpoint_marks(k->dir);
    else if (marks)
        logdir_update_manifest(k->dir);
    logdir_tidy(k->dir, now, now - IDLE_LOG_MS);
}

static void delete_files(struct job *j) {
    struct dir_scheduler *k = container_of(j, struct dir_scheduler, deletion);
    k->next_deletion = logdir_delete_due(k->dir, clock_wall_ms());
}

/* ---- when; on the control loop ---- */

/* The next thing but high watermarks. */
static int64_t next_work(const struct dir_scheduler *k) {
    return least(least(k->next_retention, k->next_checkpoint), least(k->next_expiry, k->next_tick));
}

/* What is due comes as much sooner as the clock was set back: a machine that had begun with a clock ahead
 * would keep all records until the time that it had thought it was. */
static void follow_clock(struct dir_scheduler *k, int64_t now) {
    int64_t back = k->seen - now;
    k->seen = now;
    if (back <= 0) return;
    k->next_retention -= back;
    k->next_checkpoint -= back;
    k->next_marks -= back;
    k->next_expiry -= back;
}

static void arm(struct dir_scheduler *k) {
    int64_t now = clock_wall_ms();
    follow_clock(k, now);
    if (k->recovering) k->next_tick = now;

    int64_t due = least(next_work(k), k->next_marks);
    int64_t in = due > now ? due - now : 0;
    loop_timer_set(k->all->node->control->loop, &k->timer, clock_mono_ms() + (in < LONG_MS ? in : LONG_MS));
}

static void run(struct dir_scheduler *k) {
    if (k->all->stopping) return;
    k->again = k->running;
    if (k->running) return;
    k->running = true;
    workers_submit(k->all->node->workers, &k->job);
}

static void tell_recovered(struct housekeeping *h) {
    for (int i = 0; i < h->schedulers_n; i++)
        if (!h->schedulers[i].recovered) return;
    if (!h->reported && !h->stopping) control_recovered(h->node->control);
    h->reported = true;
}

static void start_deletion(struct dir_scheduler *k) {
    k->deletes_again = k->deleting;
    if (k->deleting || k->all->stopping) return;

    k->deleting = true;
    workers_submit(k->all->node->workers, &k->deletion);
}

static void on_deleted(struct mail *m) {
    struct dir_scheduler *k = container_of(m, struct dir_scheduler, deletion.mail);
    k->deleting = false;

    if (k->deletes_again) {
        start_deletion(k);
    } else if (!k->running && !k->all->stopping) {
        k->next_tick = least(k->next_tick, k->next_deletion);
        arm(k);
    }
}

static void on_done(struct mail *m) {
    struct dir_scheduler *k = container_of(m, struct dir_scheduler, job.mail);
    k->running = false;
    k->recovered |= !k->recovering;
    tell_recovered(k->all);
    start_deletion(k);
    flushers_check(k->all->flushers);

    if (k->again)
        run(k);
    else if (!k->all->stopping)
        arm(k);
}

/* Are only high watermarks due, none of which has moved? */
static bool nothing_to_do(struct dir_scheduler *k) {
    int64_t now = clock_wall_ms();
    if (k->running || now >= next_work(k) || logdir_marks_moved(k->dir)) return false;
    k->next_marks = now + k->all->marks_every;
    return true;
}

static void on_timer(struct timer *t) {
    struct dir_scheduler *k = container_of(t, struct dir_scheduler, timer);
    if (nothing_to_do(k))
        arm(k);
    else
        run(k);
}

static void on_wake(struct mail *m) {
    struct housekeeping *h = container_of(m, struct housekeeping, mail);
    atomic_store(&h->wake_posted, false);
    for (int i = 0; i < h->schedulers_n; i++) run(&h->schedulers[i]);
}

void housekeeping_due(struct housekeeping *h, int64_t at) { flushers_due(h->flushers, at); }

void housekeeping_free_space(struct housekeeping *h) {
    for (struct dir_scheduler *k = h->schedulers; k < h->schedulers + h->schedulers_n; k++)
        if (logdir_is_full(k->dir) && !k->running) run(k);
}

void housekeeping_wake(struct housekeeping *h) {
    if (!atomic_exchange(&h->wake_posted, true)) loop_post(h->node->control->loop, &h->mail);
}

/* ms; none is never. */
static int64_t interval(const struct node *n, enum cfg_id key) {
    static const int64_t never = INT64_MAX / 2;
    int64_t ms = config_int(n->config, key);
    return ms > 0 && ms < never ? ms : never;
}

static void start_scheduler(struct housekeeping *h, struct dir_scheduler *k, struct logdir *d) {
    int64_t now = clock_wall_ms();
    k->all = h;
    k->dir = d;
    k->timer.on_due = on_timer;
    k->deletion = (struct job){
        .work = delete_files, .reply_to = h->node->control->loop, .mail.deliver = on_deleted, .lane = d};
    k->job =
        (struct job){.work = work, .reply_to = h->node->control->loop, .mail.deliver = on_done, .lane = d};
    k->next_retention = now + config_int(h->node->config, CFG_LOG_INITIAL_TASK_DELAY_MS);
    k->next_checkpoint = now + h->checkpoint_every;
    k->next_marks = now + h->marks_every;
    k->next_expiry = now + h->expiry_every;
    k->next_tick = now + FIRST_TICK_MS;
    k->recovering = true;
    arm(k);
}

struct housekeeping *housekeeping_start(struct node *n) {
    int dirs = n->dirs->logdirs_n;
    struct housekeeping *h = xcalloc(1, sizeof *h + (size_t)dirs * sizeof *h->schedulers);
    h->node = n;
    h->mail.deliver = on_wake;
    h->flushers = flushers_create(n->control->loop, n->workers, n->dirs->logdirs, dirs);
    h->retention_every = interval(n, CFG_LOG_RETENTION_CHECK_INTERVAL_MS);
    h->checkpoint_every = least(interval(n, CFG_LOG_FLUSH_OFFSET_CHECKPOINT_INTERVAL_MS),
                                interval(n, CFG_LOG_FLUSH_START_OFFSET_CHECKPOINT_INTERVAL_MS));
    h->marks_every = interval(n, CFG_REPLICA_HIGH_WATERMARK_CHECKPOINT_INTERVAL_MS);
    h->expiry_every = config_int(n->config, CFG_PRODUCER_ID_EXPIRATION_CHECK_INTERVAL_MS);
    h->schedulers_n = dirs;
    for (int i = 0; i < dirs; i++) start_scheduler(h, &h->schedulers[i], n->dirs->logdirs[i]);
    return h;
}

void housekeeping_stop(struct housekeeping *h) {
    h->stopping = true;
    flushers_stop(h->flushers);
    for (int i = 0; i < h->schedulers_n; i++)
        loop_timer_cancel(h->node->control->loop, &h->schedulers[i].timer);
}

void housekeeping_destroy(struct housekeeping *h) {
    flushers_destroy(h->flushers);
    free(h);
}
