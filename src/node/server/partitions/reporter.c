/* See reporter.h. A round goes through the partitions without a leader, and sends the summaries that the
 * controller does not have yet. Rounds are repeated while there are such partitions, because a log may be
 * repaired or fail, and a new controller knows nothing. One request is under way at a time.
 *
 * The set of those partitions follows the changes of the metadata, so a round visits no others.
 *
 * The control thread never waits for a disk here: a log that is closed or busy is left to a worker, and a
 * later round reports it. */
#include "node/server/partitions/reporter.h"

#include "api/report_replicas.h"
#include "base/container_of.h"
#include "base/err.h"
#include "base/id_list.h"
#include "base/io/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/vec.h"
#include "kafka/config/config.h"
#include "kafka/wire/kerr.h"
#include "node/cluster/image/delta.h"
#include "node/cluster/image/local.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/server/control/control.h"
#include "node/server/control/to_controller.h"
#include "node/server/node.h"
#include "node/server/partitions/partitions.h"
#include "node/server/partitions/replica_summary.h"
#include "node/storage/log.h"
#include "node/storage/repair/damage.h"

enum {
    ROUND_MS = 500,
    PAUSE_FACTOR = 4, /* the pause after a round, in multiples of its own time; none after a full batch */
    BATCH_MAX = 5000  /* replicas in one request */
};

struct partition_key {
    struct uuid topic;
    int32_t index;
};

/* A partition that has no leader, or has got one since the last round. */
struct leaderless {
    struct partition_key key;
    struct reporter *reporter;
    int32_t sent_epoch; /* the leader epoch for which `sent` was reported; -1: nothing was */
    struct log_summary sent;
    struct job open_job;
    struct replica *opening; /* a reference while open_job runs, or NULL */
    bool has_opened;         /* the job's result */
};

struct reporter {
    struct node *node;
    struct timer timer;
    int64_t rests_until_ms;    /* monotonic */
    struct hashmap partitions; /* struct leaderless, by its key */
    bool is_tracking; /* `partitions` has all that have no leader; only while this broker is active */

    /* The controller that has the reports, and the registration that has sent them. */
    int32_t quorum_epoch;
    int64_t broker_epoch;
    bool is_unsupported; /* that controller is Apache Kafka or an older ottla */

    struct controller_call call;
    struct report_replicas_request request;
    VEC(struct report_replicas_request_replica) batch; /* borrows from the partitions' `sent` */
    bool under_way;
};

static bool is_reported(const struct node *n, const struct partition *p) {
    return p && p->leader == NO_LEADER && p->replicas_n > 1 && id_list_has(p->replicas, p->replicas_n, n->id);
}

static void run_round_within(struct reporter *r, int64_t ms) {
    int64_t at = clock_mono_ms() + ms;
    if (at < r->rests_until_ms) at = r->rests_until_ms;
    if (!heap_has(&r->timer.node) || at < r->timer.node.key)
        loop_timer_set(r->node->control->loop, &r->timer, at);
}

static void forget_sent(struct reporter *r) {
    hashmap_each (struct leaderless, l, &r->partitions) l->sent_epoch = -1;
}

/* ---- opening logs ---- */

static void open_log(struct job *j) { /* on a worker */
    struct leaderless *l = container_of(j, struct leaderless, open_job);
    struct replica *p = l->opening;
    log_lock(p->log);
    if (!p->deleted) replica_open(p, clock_wall_ms());
    l->has_opened = log_is_open(p->log);
    log_unlock(p->log);
}

static void on_opened(struct mail *m) {
    struct leaderless *l = container_of(m, struct leaderless, open_job.mail);
    replica_unref(l->opening);
    l->opening = NULL;
    run_round_within(l->reporter, l->has_opened ? 0 : ROUND_MS);
}

static void begin_opening(struct reporter *r, struct leaderless *l, struct replica *p) {
    l->opening = replica_ref(p);
    l->open_job = (struct job){.work = open_log,
                               .reply_to = r->node->control->loop,
                               .mail.deliver = on_opened,
                               .lane = log_dir(p->log)};
    workers_submit(r->node->workers, &l->open_job);
}

/* ---- one partition ---- */

/* What may have changed since it was sent. An intact log stays as it is while nobody leads. */
static bool needs_check(const struct leaderless *l, const struct replica *p, int32_t leader_epoch) {
    if (l->sent_epoch != leader_epoch || l->sent.state != SUMMARY_INTACT) return true;
    return replica_is_unavailable(p) || log_needs_repair(p->log);
}

/* SUMMARY_RECOVERING: it is not known yet. p may be NULL. */
static struct log_summary summarize(struct reporter *r, struct leaderless *l, struct replica *p,
                                    int32_t leader_epoch) {
    struct log_summary s = {.state = SUMMARY_RECOVERING};
    if (replica_is_unavailable(p)) return (struct log_summary){.state = SUMMARY_UNAVAILABLE};
    if (l->opening) return s;

    /* Until the replica has taken its role in this epoch, a fetch may still change the log. */
    bool has_role = true;
    if (!log_must_be_read(p->log) && log_lock_within(p->log, 0)) {
        has_role = p->leader_epoch == leader_epoch;
        if (has_role) s = replica_summary(p);
        log_unlock(p->log);
    }
    if (has_role && s.state == SUMMARY_RECOVERING) begin_opening(r, l, p);
    return s;
}

static bool is_same(const struct log_summary *a, const struct log_summary *b) {
    return a->state == b->state && a->end_offset == b->end_offset && a->reached_offset == b->reached_offset &&
           a->size_bytes == b->size_bytes && log_summary_epoch(a) == log_summary_epoch(b);
}

static void track_partition(struct reporter *r, const struct topic *t, int32_t index) {
    struct partition_key key = {t->id, index};
    if (hashmap_get(&r->partitions, &key, sizeof key)) return;

    struct leaderless *l = xcalloc(1, sizeof *l);
    *l = (struct leaderless){.key = key, .reporter = r, .sent_epoch = -1};
    hashmap_put(&r->partitions, &l->key, sizeof l->key, l);
}

static void add_if_changed(struct reporter *r, struct leaderless *l, int32_t leader_epoch) {
    enum replica_missing why;
    struct replica *p = replicas_find_by_id(r->node->partitions->replicas, &l->key.topic, l->key.index, &why);
    if (!needs_check(l, p, leader_epoch)) return;

    struct log_summary now = summarize(r, l, p, leader_epoch);
    if (now.state == SUMMARY_RECOVERING || (l->sent_epoch == leader_epoch && is_same(&now, &l->sent))) return;
    l->sent = now;
    l->sent_epoch = leader_epoch;

    struct report_replicas_request_replica out = {
        .topic_id = l->key.topic, .partition_index = l->key.index, .leader_epoch = leader_epoch};
    log_summary_to_report(&l->sent, &out);
    vec_push(&r->batch, out);
}

/* ---- rounds ---- */

static void on_answered(struct controller_call *call, int err, const void *response) {
    struct reporter *r = container_of(call, struct reporter, call);
    const struct report_replicas_response *answer = response;
    r->under_way = false;
    vec_free(&r->batch);
    if (err == OE_CLOSED) return;

    if (!err && !answer->error_code) {
        run_round_within(r, 0);
        return;
    }
    r->is_unsupported = err == OE_UNSUPPORTED;
    if (!r->is_unsupported)
        LOG_LIMITED(LOG_WARN, "control",
                    "the logs of partitions without a leader could not be reported yet: %s",
                    err ? oerr_text(err) : kerr_name(answer->error_code));
    forget_sent(r);
    r->rests_until_ms = clock_mono_ms() + ROUND_MS;
    run_round_within(r, 0);
}

static void send_batch(struct reporter *r) {
    int64_t timeout_ms = config_int(r->node->config, CFG_REQUEST_TIMEOUT_MS);
    r->request = (struct report_replicas_request){.broker_id = r->node->id,
                                                  .broker_epoch = r->broker_epoch,
                                                  .replicas = r->batch.at,
                                                  .replicas_n = r->batch.n};
    r->call = (struct controller_call){.key = API_REPORT_REPLICAS,
                                       .request = &r->request,
                                       .deadline_ms = clock_mono_ms() + timeout_ms,
                                       .done = on_answered};
    r->under_way = true;
    to_controller_ask(r->node->control->to, &r->call);
}

static void notice_new_epochs(struct reporter *r) {
    int32_t quorum_epoch = kraft_epoch(r->node->control->kraft);
    if (quorum_epoch == r->quorum_epoch && r->node->broker_epoch == r->broker_epoch) return;

    r->quorum_epoch = quorum_epoch;
    r->broker_epoch = r->node->broker_epoch;
    r->is_unsupported = false;
    forget_sent(r);
}

static void begin_tracking(struct reporter *r) {
    pmap_each (const struct topic, t, &r->node->image->topics_by_id)
        topic_each_local (i, t)
            if (is_reported(r->node, topic_partition(t, i))) track_partition(r, t, i);
    r->is_tracking = true;
}

/* NULL: it needs no report any more. */
static const struct partition *find_partition(const struct reporter *r, const struct leaderless *l) {
    const struct topic *t = image_topic_by_id(r->node->image, &l->key.topic);
    const struct partition *p = t ? topic_partition(t, l->key.index) : NULL;
    return is_reported(r->node, p) ? p : NULL;
}

static void drop_resolved(struct reporter *r) {
    struct leaderless *l;
    for (size_t at = 0; (l = hashmap_next_value(&r->partitions, &at));) {
        if (l->opening || find_partition(r, l)) continue;
        hashmap_del(&r->partitions, &l->key, sizeof l->key);
        at--; /* another entry may have moved into its place */
        free(l);
    }

    if (r->partitions.count > 0) return;
    hashmap_free(&r->partitions);
    hashmap_init(&r->partitions, r->node->seed);
}

/* Unfencing elects most replicas of a starting broker cleanly, so their logs need not be opened for this. */
static bool is_active(const struct node *n) {
    const struct broker *b = image_broker(n->image, n->id);
    return b && b->epoch == n->broker_epoch && !b->fenced && !b->in_controlled_shutdown;
}

static void run_round(struct timer *timer) {
    struct reporter *r = container_of(timer, struct reporter, timer);
    int64_t began_ms = clock_mono_ms();
    r->is_tracking &= is_active(r->node);
    if (r->under_way || !is_active(r->node)) return; /* the answer or the metadata brings the next round */
    notice_new_epochs(r);

    if (!r->is_tracking) begin_tracking(r);
    drop_resolved(r);
    hashmap_each (struct leaderless, l, &r->partitions) {
        const struct partition *p = find_partition(r, l);
        if (p && !r->is_unsupported && r->batch.n < BATCH_MAX) add_if_changed(r, l, p->leader_epoch);
    }

    int64_t now_ms = clock_mono_ms();
    if (r->batch.n < BATCH_MAX) r->rests_until_ms = now_ms + (now_ms - began_ms) * PAUSE_FACTOR;
    if (r->batch.n > 0)
        send_batch(r);
    else if (r->partitions.count > 0)
        run_round_within(r, ROUND_MS);
}

/* True: one of the changed partitions has no leader. */
static bool track_changes(struct reporter *r, const struct image_delta *delta) {
    bool found = false;
    for (int32_t i = 0; i < delta->topics_n; i++) {
        vec_each (changed, &delta->topics[i].partitions) {
            if (!is_reported(r->node, changed->after)) continue;
            track_partition(r, delta->topics[i].after, changed->index);
            found = true;
        }
    }
    return found;
}

void reporter_apply(struct reporter *r, const struct image_delta *delta) {
    if (!is_active(r->node))
        r->is_tracking = false;
    else if (!r->is_tracking || track_changes(r, delta))
        run_round_within(r, 0);
}

/* ---- life ---- */

struct reporter *reporter_create(struct node *n) {
    struct reporter *r = xcalloc(1, sizeof *r);
    r->node = n;
    r->timer.on_due = run_round;
    hashmap_init(&r->partitions, n->seed);
    run_round_within(r,
                     0); /* a broker that registers again as the same incarnation may be unfenced already */
    return r;
}

void reporter_destroy(struct reporter *r) {
    if (!r) return;
    ASSERT(!r->under_way);
    hashmap_free_with_values(&r->partitions);
    free(r);
}
