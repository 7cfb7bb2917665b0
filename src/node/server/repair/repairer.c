/* See repairer.h. Each log directory has one job at a time, which goes through its damaged replicas: a disk
 * that hangs holds up only its own. While damage remains, a timer on the control loop repeats that, and looks
 * at who should lead. */
#include "node/server/repair/repairer.h"

#include <stdlib.h>

#include "base/container_of.h"
#include "base/io/clock.h"
#include "base/io/worker.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/vec.h"
#include "node/replica/locked_work.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/server/control/control.h"
#include "node/server/control/node_dirs.h"
#include "node/server/node.h"
#include "node/server/partitions/assignments.h"
#include "node/server/partitions/partitions.h"
#include "node/server/repair/copies.h"
#include "node/server/repair/repair_check.h"
#include "node/server/repair/replica_repair.h"
#include "node/storage/directory/logdir.h"
#include "node/storage/repair/damage.h"
#include "node/storage/repair/loss.h"

enum {
    AGAIN_MS = 1000,
    AT_ONCE_MS = 2000, /* a repair that takes longer is not worth the clients' wait */
    EXPLAIN_MS = 60 * 1000,
    STEP_ASIDE_MS = 10 * 60 * 1000, /* between two times: the next leader may be damaged at the same place */
};

struct repaired_dir {
    struct job job; /* first */
    struct repairer *all;
    struct logdir *dir;
    bool working;
    _Atomic bool again;             /* a log has reported something meanwhile, or the node stops */
    int64_t began_ms, explained_ms; /* monotonic */
    struct replica **replicas;      /* the job's, each with a reference */
    size_t replicas_n;
};

struct repairer {
    struct node *node;
    struct mail wake;
    _Atomic bool wake_posted, stopping;
    struct timer timer;
    struct repaired_dir *dirs; /* one for each log directory; NULL until the first damage */

    /* As of the last check: */
    int damaged_logs;
    int64_t bytes_repaired;
    _Atomic int64_t advanced_ms; /* monotonic; 0: no log is damaged */
};

/* ---- who leads; on the control loop ---- */

static bool has_damaged_records(const struct log *log) {
    int count;
    const struct damaged_range *ranges = log_damaged_ranges(log, &count);
    for (int i = 0; i < count; i++)
        if (ranges[i].from < ranges[i].to && ranges[i].to > log_local_start_offset(log)) return true;
    return false;
}

/* With the log's lock. R-248. A follower leaves the ISR before it is rebuilt. It stays aside until it has
 * fetched something, because its leader would take it back for its former log end. */
static bool must_leave_for_rebuild(const struct replica *p) {
    if (log_must_rebuild(p->log)) return p->in_isr || p->may_be_proposed || p->steps_aside;
    return p->steps_aside && log_end_offset(p->log) == log_local_start_offset(p->log);
}

/* With the log's lock. Once another replica leads, this one comes back as a follower: it still holds new
 * records as well as any other. */
static bool must_step_aside(const struct replica *p, const struct partition *now, int32_t self, bool tried) {
    if (p->must_resign) return true;

    /* Only a leader or an operator can end this, so even a single replica leaves its partition offline. */
    if (log_lacks_files(p->log))
        return now->leader == self || now->leader == NO_LEADER || must_leave_for_rebuild(p);

    bool incomplete = log_is_incomplete(p->log) && now->replicas_n > 1;
    if (now->leader != self) return p->steps_aside && incomplete && now->leader == NO_LEADER;
    if (incomplete) return p->steps_aside || tried;
    if (now->isr_n < 2 || !(has_damaged_records(p->log) || replica_has_unchecked_keys(p))) return false;

    bool lately = p->stepped_aside_ms && clock_mono_ms() - p->stepped_aside_ms < STEP_ASIDE_MS;
    return p->steps_aside || (tried && !lately);
}

/* What the control thread needs to know of a troubled replica's log. A replica has one at a time, so its
 * `steps_aside` does not change meanwhile. */
struct inspection {
    struct repairer *repairer;
    struct topic *topic; /* a reference; has the partition */
    bool tried;
    bool steps_aside, must_rebuild; /* the findings */
};

static void inspect_log(struct replica *p, void *arg) { /* with the log's lock */
    struct inspection *i = arg;
    if (p->deleted) return;

    i->steps_aside = must_step_aside(p, topic_partition(i->topic, p->index), i->repairer->node->id, i->tried);
    i->must_rebuild = log_must_rebuild(p->log);
}

static void decide_leadership(struct node *n, struct replica *p, bool steps_aside) {
    const struct topic *topic = image_topic_by_id(n->image, &p->topic->id);
    const struct partition *now = topic ? topic_partition(topic, p->index) : NULL;
    if (!now || steps_aside == p->steps_aside) return;

    if (steps_aside) {
        bool follows = now->leader != n->id && now->leader != NO_LEADER;
        LOG_WARN("replica", "%s: broker %d %s, because its log is damaged", log_name(p->log), n->id,
                 follows ? "leaves the ISR" : "gives up the leadership");
        p->stepped_aside_ms = clock_mono_ms();
    }
    p->steps_aside = steps_aside;
    assignments_look(n->partitions->assignments, topic, p->index);
}

static void inspect(struct repairer *r, struct replica *p, bool tried);

static void on_inspected(struct replica *p, void *arg) {
    struct inspection found = *(struct inspection *)arg;
    struct node *n = found.repairer->node;
    topic_unref(found.topic);
    free(arg);
    p->is_inspected = false;
    if (found.repairer->stopping || p->removed) return;

    decide_leadership(n, p, found.steps_aside);

    /* A follower may find its loss while it has nothing to fetch. */
    if (found.must_rebuild && !p->rebuild_notified) replicas_follow_again(n->partitions->replicas, p);
    p->rebuild_notified = found.must_rebuild;
    if (p->inspects_again) inspect(found.repairer, p, true);
}

static void inspect(struct repairer *r, struct replica *p, bool tried) {
    const struct topic *topic = image_topic_by_id(r->node->image, &p->topic->id);
    p->inspects_again = p->is_inspected && (tried || p->inspects_again);
    if (p->is_inspected || !topic || !topic_partition(topic, p->index)) return;

    struct inspection *i = xmalloc(sizeof *i);
    *i = (struct inspection){.repairer = r, .topic = topic_ref(topic), .tried = tried};
    p->is_inspected = true;
    replica_run_locked(p, inspect_log, on_inspected, i);
}

/* ---- rounds ---- */

static void end_rebuilds(const struct repaired_dir *d) { /* on a worker */
    VEC(struct replica *) lacking = {0};
    VEC(struct log *) logs = {0};
    for (size_t i = 0; i < d->replicas_n; i++) {
        if (!log_lacks_files(d->replicas[i]->log)) continue;
        vec_push(&lacking, d->replicas[i]);
        vec_push(&logs, d->replicas[i]->log);
    }
    logdir_end_rebuilds(d->dir, logs.at, logs.n, clock_wall_ms());

    vec_each (p, &lacking) {
        log_lock((*p)->log);
        if (!log_lacks_files((*p)->log)) replica_repaired(*p, clock_wall_ms());
        log_unlock((*p)->log);
    }
    vec_free(&lacking);
    vec_free(&logs);
}

/* For a log that lacks files; on a worker. True: it is going to start over, so a repair would be in vain. */
static bool tend_loss(struct replica *p) {
    int64_t now_ms = clock_wall_ms();
    log_lock(p->log);
    const struct log_config *config = log_config(p->log);
    bool prefers_service = p->replicas_n == 1 && config->unclean_leader_election && !config->repairs_paused;
    if (prefers_service && !p->deleted) log_accept_loss(p->log, now_ms);
    if (!log_lacks_files(p->log)) replica_repaired(p, now_ms);
    bool starts_over = log_must_rebuild(p->log);
    log_unlock(p->log);
    return starts_over;
}

static void repair_replicas(struct job *j) { /* on a worker */
    struct repaired_dir *d = (struct repaired_dir *)j;
    struct node *n = d->all->node;
    struct image *image = node_image(n);
    struct repair_round round = {.node_id = n->id,
                                 .image = image,
                                 .copies = copies_open(n, image),
                                 .stopping = &d->all->stopping,
                                 .is_interrupted = &d->again,
                                 .explains = d->explained_ms == d->began_ms};
    if (!d->all->stopping) end_rebuilds(d);
    for (size_t i = 0; i < d->replicas_n && !d->all->stopping; i++) {
        struct replica *p = d->replicas[i];
        if (!log_needs_repair(p->log)) continue;
        if (!log_lacks_files(p->log) || !tend_loss(p)) replica_repair(p, &round);
    }

    /* These may take long, so they come last. */
    for (size_t i = 0; i < d->replicas_n && !d->again; i++) repair_check(d->replicas[i], &round);
    copies_close(round.copies);
    image_unref(image);
}

static bool needs_round(const struct log *log) { return log_needs_repair(log) || log_needs_check(log); }

static void begin_round(struct repaired_dir *d, struct replica **all, size_t n) {
    d->replicas = xcalloc(n + 1, sizeof(struct replica *));
    d->replicas_n = 0;
    for (size_t i = 0; i < n; i++)
        if (needs_round(all[i]->log) && log_dir(all[i]->log) == d->dir)
            d->replicas[d->replicas_n++] = replica_ref(all[i]);
    if (!d->replicas_n || logdir_is_offline(d->dir)) {
        for (size_t i = 0; i < d->replicas_n; i++) replica_unref(d->replicas[i]);
        free(d->replicas);
        d->explained_ms = 0;
        return;
    }

    d->working = true;
    d->again = false;
    d->began_ms = clock_mono_ms();
    if (!d->explained_ms || d->began_ms - d->explained_ms >= EXPLAIN_MS) d->explained_ms = d->began_ms;
    workers_submit(d->all->node->workers, &d->job);
}

static void on_round_done(struct mail *m) {
    struct repaired_dir *d = container_of(m, struct repaired_dir, job.mail);
    bool checks_again = d->again;
    d->working = false;
    for (size_t i = 0; i < d->replicas_n; i++) {
        /* Damage that was found meanwhile has not had its chance yet. */
        if (!d->all->stopping) inspect(d->all, d->replicas[i], !d->again);
        checks_again |= d->replicas[i]->must_resign; /* its log is repaired, so the timer may have stopped */
        replica_unref(d->replicas[i]);
    }
    free(d->replicas);
    if (checks_again && !d->all->stopping) repairer_wake(d->all);
}

static void make_dirs(struct repairer *r) {
    struct node *n = r->node;
    r->dirs = xcalloc((size_t)n->dirs->logdirs_n, sizeof *r->dirs);
    for (int i = 0; i < n->dirs->logdirs_n; i++) {
        struct logdir *dir = n->dirs->logdirs[i];
        r->dirs[i] = (struct repaired_dir){.all = r, .dir = dir};
        r->dirs[i].job = (struct job){.work = repair_replicas,
                                      .reply_to = n->control->loop,
                                      .mail.deliver = on_round_done,
                                      .lane = dir};
    }
}

static bool takes_long(const struct repairer *r, const struct replica *p) {
    for (const struct repaired_dir *d = r->dirs; d != r->dirs + r->node->dirs->logdirs_n; d++)
        if (d->dir == log_dir(p->log)) return d->working && clock_mono_ms() - d->began_ms >= AT_ONCE_MS;
    return false;
}

static void note_progress(struct repairer *r, int damaged_logs) {
    int64_t bytes = 0;
    for (int i = 0; i < r->node->dirs->logdirs_n; i++) bytes += logdir_bytes_repaired(r->dirs[i].dir);

    if (!damaged_logs)
        r->advanced_ms = 0;
    else if (!r->damaged_logs || damaged_logs < r->damaged_logs || bytes != r->bytes_repaired)
        r->advanced_ms = clock_mono_ms();
    r->damaged_logs = damaged_logs;
    r->bytes_repaired = bytes;
}

int64_t repairer_stalled_ms(const struct repairer *r) {
    int64_t advanced_ms = r->advanced_ms;
    return advanced_ms ? clock_mono_ms() - advanced_ms : 0;
}

/* news: a log has reported something. */
static void check_replicas(struct repairer *r, bool news) {
    struct node *n = r->node;
    size_t count;
    if (r->stopping || !n->partitions->assignments) return;
    if (!r->dirs) make_dirs(r);

    struct replica **all = replicas_all(n->partitions->replicas, &count);
    for (struct repaired_dir *d = r->dirs; d != r->dirs + n->dirs->logdirs_n; d++) {
        if (news && d->working) d->again = true;
        if (!d->working) begin_round(d, all, count);
    }

    bool remains = false;
    int damaged_logs = 0;
    for (size_t i = 0; i < count; i++) {
        struct replica *p = all[i];
        bool troubled = p->must_resign || p->steps_aside || p->is_inspected ||
                        (needs_round(p->log) && !log_is_offline(p->log));
        if (troubled) inspect(r, p, takes_long(r, p));
        remains |= troubled;
        damaged_logs += troubled && log_needs_repair(p->log) && !log_lacks_files(p->log);
        replica_unref(p);
    }
    free(all);
    note_progress(r, damaged_logs);
    if (remains) loop_timer_set(n->control->loop, &r->timer, clock_mono_ms() + AGAIN_MS);
}

static void on_timer(struct timer *t) { check_replicas(container_of(t, struct repairer, timer), false); }

static void on_wake(struct mail *m) {
    struct repairer *r = container_of(m, struct repairer, wake);
    r->wake_posted = false;
    check_replicas(r, true);
}

void repairer_wake(struct repairer *r) {
    if (!r->stopping && !atomic_exchange(&r->wake_posted, true)) loop_post(r->node->control->loop, &r->wake);
}

/* ---- life ---- */

struct repairer *repairer_create(struct node *n) {
    struct repairer *r = xcalloc(1, sizeof *r);
    r->node = n;
    r->wake.deliver = on_wake;
    r->timer.on_due = on_timer;
    return r;
}

void repairer_stop(struct repairer *r) {
    r->stopping = true;
    for (int i = 0; r->dirs && i < r->node->dirs->logdirs_n; i++) r->dirs[i].again = true;
    loop_timer_cancel(r->node->control->loop, &r->timer);
}

void repairer_destroy(struct repairer *r) {
    free(r->dirs);
    free(r);
}
