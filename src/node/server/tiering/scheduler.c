/* The life of the part, and the scheduling of its jobs (internal.h).
 *
 * A tier's round begins every remote.log.manager.task.interval.ms, when its leader changes, when its log is
 * damaged, when its replica asks for it, and when a reader has missed a segment in the cache. Each kind of
 * job has one queue, and a job with more to do goes to its end, so that no partition keeps the threads for
 * itself. A job that fails is repeated after a pause that doubles up to the interval. */
#include <stdio.h>

#include "base/container_of.h"
#include "base/err.h"
#include "base/id_list.h"
#include "base/io/clock.h"
#include "base/io/objects/store.h"
#include "base/log.h"
#include "base/mem.h"
#include "node/cluster/image/delta.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/server/control/topic_settings.h"
#include "node/server/network/peers.h"
#include "node/server/node.h"
#include "node/server/tiering/internal.h"
#include "node/storage/repair/damage.h"

#define NEEDS_TIERING                                                                                        \
    "topic %s has remote.storage.enable=true, so this broker needs remote.log.storage.system.enable=true "   \
    "and " CONFIG_REMOTE_URL

enum {
    TICK_MS = 100,
    FIRST_PAUSE_MS = 100,
    RESTORING_INTERVAL_MS = 1000, /* a restore would fill a disk within the usual one */
    QUIET_PAUSE_MS = 800,         /* a failure is reported once the pause is as long: elections end sooner */
    STORE_RETRY_MS = 5000,        /* how long one request is retried; then the job is repeated */
    THREADS_MAX = 64,             /* per kind of job */
    FIRST_TIDY_MS = 60 * 60 * 1000,
};

/* ---- jobs ---- */

static void run_job(struct job *j) { /* a worker */
    struct tier_job *job = container_of(j, struct tier_job, job);

    strbuf_free(&job->problem);
    strbuf_init(&job->problem, TIER_PROBLEM_MAX + 2 * REMOTE_NAME_MAX);
    if (job->tiering->stopping) return;

    int64_t began_ms = clock_mono_ms();
    job->outcome = job->run(job);
    job->took_ms = clock_mono_ms() - began_ms;
    if (job->tier) tier_measure(job->tiering, job->tier);
}

static void start_jobs(struct tiering *t, struct job_queue *queue) {
    while (queue->first && queue->running < queue->most && !t->stopping) {
        struct tier_job *job = queue->first;
        queue->first = job->next;
        queue->running++;
        workers_submit(queue->workers, &job->job);
    }
}

static void ask_for(struct tier_job *job) {
    struct job_queue *queue = &job->tiering->queues[job->kind];
    job->again = job->busy;
    if (job->busy) return;

    job->busy = true;
    job->due_ms = INT64_MAX;
    job->next = NULL;
    *(queue->first ? &queue->last->next : &queue->first) = job;
    queue->last = job;
    start_jobs(job->tiering, queue);
}

/* Not while it pauses after a failure. */
static void suggest(struct tier_job *job) {
    if (!job->pause_ms) ask_for(job);
}

/* A problem is logged when it begins and when it ends, and now and then in between. */
static void report_problem(struct tiering *t, const struct tier_job *job) {
    const char *text = strbuf_str(&job->problem);
    bool failed = job->outcome == JOB_FAILED;
    if (failed && (job->pause_ms < QUIET_PAUSE_MS || !*text)) return;
    if (!job->tier) {
        bool is_sweep = job == &t->sweep;
        if (failed && is_sweep)
            LOG_LIMITED(LOG_WARN, "tiering", "segments of deleted topics stay for now: %s", text);
        if (failed && !is_sweep)
            LOG_LIMITED(LOG_WARN, "tiering", "this broker's heartbeat in the store fails: %s", text);
        return;
    }

    const char *name = log_name(job->tier->replica->log);
    char *known = job->tier->problems[job->kind];
    if (*text && !*known)
        LOG_ERROR("tiering", "%s: %s", name, text);
    else if (*text)
        LOG_LIMITED(LOG_ERROR, "tiering", "%s: %s", name, text);
    else if (*known)
        LOG_INFO("tiering", "%s: resolved: %s", name, known);

    mutex_lock(&t->lock);
    snprintf(known, TIER_PROBLEM_MAX, "%s", text);
    mutex_unlock(&t->lock);
}

static void on_job_done(struct mail *m) {
    struct tier_job *job = container_of(m, struct tier_job, job.mail);
    struct tiering *t = job->tiering;
    struct tier *tier = job->tier;
    int64_t now = clock_mono_ms();
    t->queues[job->kind].running--;
    job->busy = false;
    if (t->stopping) return;

    /* These jobs meet elections and a topic that is being created, which are soon over. */
    bool failed = job->outcome == JOB_FAILED;
    int64_t pause = job->pause_ms ? 2 * job->pause_ms : FIRST_PAUSE_MS;
    bool passing = job->kind != JOB_COPY && job->kind != JOB_CLEAN && job->took_ms < QUIET_PAUSE_MS;
    if (!passing && pause < QUIET_PAUSE_MS) pause = QUIET_PAUSE_MS;
    job->pause_ms = failed ? (pause < INT32_MAX ? pause : INT32_MAX) : 0;
    report_problem(t, job);

    int64_t interval_ms = t->interval_ms;
    if (tier && tier->is_restoring && interval_ms > RESTORING_INTERVAL_MS)
        interval_ms = RESTORING_INTERVAL_MS;

    if (failed)
        job->due_ms = now + (job->pause_ms < interval_ms ? job->pause_ms : interval_ms);
    else if (!tier || job->kind == JOB_EXPIRE)
        job->due_ms = now + interval_ms;

    if (job == &t->beat && (!failed || job->pause_ms > tiering_beat_ms(t)))
        job->due_ms = now + tiering_beat_ms(t);

    if (!tier || !tier->dropped) {
        if (!failed && (job->again || job->outcome == JOB_MORE)) ask_for(job);
        if (tier && job->kind == JOB_EXPIRE) suggest(&tier->jobs[JOB_RECONCILE]);
        if (tier && (job->kind == JOB_EXPIRE || job->kind == JOB_RECONCILE)) suggest(&tier->jobs[JOB_COPY]);
        if (tier && job->kind != JOB_CLEAN) suggest(&tier->jobs[JOB_CLEAN]);
    }
    start_jobs(t, &t->queues[job->kind]);
}

static void init_job(struct tier_job *job, struct tiering *t, struct tier *tier, int kind,
                     enum outcome (*run)(struct tier_job *)) {
    *job = (struct tier_job){.job = {.work = run_job, .reply_to = t->loop, .mail.deliver = on_job_done},
                             .tiering = t,
                             .tier = tier,
                             .run = run,
                             .kind = kind,
                             .due_ms = INT64_MAX};
}

/* ---- tiers ---- */

static bool is_tiered(const struct image *image, const char *topic) {
    return config_is_true(image_config(image, CONFIG_TOPIC, topic, "remote.storage.enable")) &&
           topic_may_be_tiered(topic);
}

static bool is_restoring(const struct image *image, const char *topic) {
    return mirror_config_parse(image_config(image, CONFIG_TOPIC, topic, MIRROR_KEY)).state ==
           MIRROR_RESTORING;
}

static struct tier *add_tier(struct tiering *t, struct replica *replica, const struct image *image) {
    static enum outcome (*const runs[JOB_KINDS])(struct tier_job *) = {tier_expire, tier_copy, tier_clean,
                                                                       tier_reconcile};
    struct tier *tier = xcalloc(1, sizeof *tier);
    const char *topic = replica->topic->name;
    tier->replica = replica_ref(replica);
    tier->leader_epoch = -1;
    tier->sound_in = -1;
    tier->stamp_read_in = -1;
    tier->reconciled_in = -1;
    tier->start_is_sure_in = -1;
    tier->needs_store = !t->is_first_use; /* until its log has been looked at */
    tier->stored = (struct remote_partition){.topic_id = replica->topic->id, .partition = replica->index};
    tier->is_recovered = image_stored_name(image, topic, &replica->topic->id, tier->stored.topic);
    tier->added_ms = clock_mono_ms();
    tier->decided_when_added = tiering_decisions(t, image, &replica->topic->id);
    tier->status.waiting_since_ms = -1;
    for (int i = 0; i < TIER_FIGURES; i++) tier->status.figures[i] = -1;
    for (int kind = 0; kind < JOB_KINDS; kind++) init_job(&tier->jobs[kind], t, tier, kind, runs[kind]);

    vec_push(&t->turns, tier);
    mutex_lock(&t->lock);
    hashmap_put(&t->tiers, &tier->replica, sizeof tier->replica, tier);
    if (!hashmap_get(&t->counters, topic, strlen(topic))) {
        struct topic_counters *counters = xcalloc(1, sizeof *counters);
        snprintf(counters->topic, sizeof counters->topic, "%s", topic);
        hashmap_put(&t->counters, counters->topic, strlen(counters->topic), counters);
    }
    mutex_unlock(&t->lock);
    return tier;
}

static void free_tier(struct tier *tier) {
    for (int kind = 0; kind < JOB_KINDS; kind++) strbuf_free(&tier->jobs[kind].problem);
    replica_unref(tier->replica);
    free(tier);
}

static void drop_counters(struct tiering *t, const struct image *image) {
    struct hashmap_entry *entry;
    mutex_lock(&t->lock);
    for (size_t at = 0; (entry = hashmap_next(&t->counters, &at));) {
        struct topic_counters *counters = entry->value;
        if (image_topic_by_name(image, counters->topic, strlen(counters->topic))) continue;
        free(hashmap_del(&t->counters, counters->topic, strlen(counters->topic)));
        at--;
    }
    mutex_unlock(&t->lock);
}

static void follow_metadata(struct tiering *t) {
    struct image *image = node_image(t->node);
    size_t count;
    struct replica **all = replicas_all(t->replicas, &count);
    bool tiered = false;

    for (size_t i = 0; i < count; i++) {
        if (!i || all[i]->topic != all[i - 1]->topic) tiered = is_tiered(image, all[i]->topic->name);
        if (!tiered) continue;

        struct tier *tier = hashmap_get(&t->tiers, &all[i], sizeof all[i]);
        if (!tier) tier = add_tier(t, all[i], image);
        int32_t epoch;
        replica_led_by(all[i], &epoch);

        bool is_new = epoch != tier->leader_epoch || tier->dropped;
        tier->leader_epoch = epoch;
        tier->listed = true;
        tier->is_restoring = is_restoring(image, all[i]->topic->name);
        tier->dropped = false;
        if (is_new) ask_for(&tier->jobs[JOB_EXPIRE]);
        if (is_new) ask_for(&tier->jobs[JOB_RECONCILE]); /* clients may be waiting for its check */
    }

    hashmap_each (struct tier, tier, &t->tiers) {
        if (!tier->listed && !tier->dropped) t->sweep.due_ms = 0;
        tier->dropped = !tier->listed;
        tier->listed = false;
    }

    drop_counters(t, image);
    for (size_t i = 0; i < count; i++) replica_unref(all[i]);
    free(all);
    image_unref(image);
}

static void follow_config(struct tiering *t) {
    struct config *config = node_config(t->node);
    pace_set(&t->copy_quota, config_int(config, CFG_REMOTE_LOG_MANAGER_COPY_MAX_BYTES_PER_SECOND));

    for (int kind = 0; kind < JOB_QUEUES; kind++) {
        int64_t most =
            config_int(config, kind == JOB_COPY ? CFG_REMOTE_LOG_MANAGER_COPIER_THREAD_POOL_SIZE
                                                : CFG_REMOTE_LOG_MANAGER_EXPIRATION_THREAD_POOL_SIZE);
        t->queues[kind].most = most < THREADS_MAX ? (int)most : THREADS_MAX;
        start_jobs(t, &t->queues[kind]);
    }
    config_unref(config);
}

/* true: it is dropped, and no job uses it. */
static bool tick_tier(struct tier *tier, int64_t now, bool is_due) {
    bool busy = false, was_damaged = tier->damaged;
    tier->damaged = !tier->dropped && log_needs_repair(tier->replica->log);
    bool is_wanted = atomic_exchange(&tier->replica->store.wants_job, false) || is_due;
    if ((is_wanted || (tier->damaged && !was_damaged)) && !tier->dropped) suggest(&tier->jobs[JOB_EXPIRE]);

    for (struct tier_job *job = tier->jobs; job < tier->jobs + JOB_KINDS; job++) {
        if (job->due_ms <= now && !tier->dropped) ask_for(job);
        busy |= job->busy;
    }
    return tier->dropped && !busy;
}

static void on_tick(struct timer *timer) {
    struct tiering *t = container_of(timer, struct tiering, tick);
    struct remote_partitions missed = {0};
    int64_t now = clock_mono_ms();
    if (t->stopping) return;

    if (atomic_exchange(&t->changed, false)) {
        peers_changed(t->peers);
        follow_config(t);
        follow_metadata(t);
        if (t->standing == STANDING_UNKNOWN) t->beat.due_ms = 0;
    }

    bool all_are_due = atomic_exchange(&t->rounds_are_due, false);
    if (t->sweep.due_ms <= now || all_are_due) ask_for(&t->sweep);
    if (t->beat.due_ms <= now || (all_are_due && t->standing == STANDING_UNKNOWN)) ask_for(&t->beat);

    remote_segments_take_missed(t->segments, &missed);
    for (int at = 0; at < t->turns.n; at++) {
        struct tier *tier = t->turns.at[at];
        bool was_missed = false;
        vec_each (p, &missed)
            was_missed |=
                p->partition == tier->replica->index && uuid_equal(&p->topic_id, &tier->replica->topic->id);
        if (!tick_tier(tier, now, was_missed || all_are_due)) continue;

        mutex_lock(&t->lock);
        hashmap_del(&t->tiers, &tier->replica, sizeof tier->replica);
        mutex_unlock(&t->lock);
        free_tier(tier);
        vec_swap_remove(&t->turns, at);
        at--;
    }

    vec_free(&missed);
    loop_timer_set(t->loop, &t->tick, now + TICK_MS);
}

/* ---- the part ---- */

/* NULL: the key is not set, or empty. */
static const char *read_optional(const struct config *config, const char *key) {
    const char *value = config_raw(config, key);
    return value && *value ? value : NULL;
}

static int open_store(const struct config *config, struct object_store **store, struct strbuf *error) {
    struct strbuf why;
    strbuf_init(&why, TIER_PROBLEM_MAX);

    struct object_store_options options = {.url = config_raw(config, CONFIG_REMOTE_URL),
                                           .endpoint = read_optional(config, CONFIG_REMOTE_ENDPOINT),
                                           .encryption = {read_optional(config, CONFIG_REMOTE_SSE),
                                                          read_optional(config, CONFIG_REMOTE_KMS_KEY),
                                                          CONFIG_REMOTE_SSE, CONFIG_REMOTE_KMS_KEY},
                                           .retry_ms = STORE_RETRY_MS};
    int err = object_store_open(&options, store, &why);
    if (err)
        strbuf_addf(error, CONFIG_REMOTE_URL "%s: %s", options.endpoint ? " and " CONFIG_REMOTE_ENDPOINT : "",
                    strbuf_str(&why));

    strbuf_free(&why);
    return err;
}

int tiering_create(struct node *node, struct strbuf *error) {
    const struct config *config = node->config;
    struct object_store *store;
    if (!node->is_broker || !config_bool(config, CFG_REMOTE_LOG_STORAGE_SYSTEM_ENABLE)) return 0;
    if (open_store(config, &store, error)) return OE_INVALID;

    struct tiering *t = node->tiering = xcalloc(1, sizeof *t);
    t->node = node;
    t->store = store;
    t->segments = remote_segments_create(node->seed + 20);
    t->interval_ms = config_int(config, CFG_REMOTE_LOG_MANAGER_TASK_INTERVAL_MS);
    if (t->interval_ms > INT32_MAX) t->interval_ms = INT32_MAX;
    t->topic_seen_at = -1;

    mutex_init(&t->lock);
    mutex_init(&t->first_use_lock);
    cond_init(&t->wake);
    rwlock_init(&t->topic_lock);
    hashmap_init(&t->tiers, node->seed + 21);
    hashmap_init(&t->counters, node->seed + 22);
    hashmap_init(&t->witnessed, node->seed + 24);
    random_seed(&t->random, node->seed + 23);
    t->heartbeat.run = uuid_random(&t->random);
    return 0;
}

static bool has_replica(const struct node *node, const struct topic *topic) {
    const struct partition *p;
    for (int32_t i = 0; topic && (p = topic_partition(topic, i)); i++)
        if (id_list_has(p->replicas, p->replicas_n, node->id)) return true;
    return false;
}

static bool needs_tiering(const struct node *node, const struct image *image, const char *topic) {
    return is_tiered(image, topic) && has_replica(node, image_topic_by_name(image, topic, strlen(topic)));
}

int tiering_check_topics(const struct node *node, const struct image *image, struct strbuf *error) {
    if (node->tiering) return 0;

    pmap_each (const struct config_set, set, &image->configs) {
        if (set->type != CONFIG_TOPIC || !needs_tiering(node, image, set->resource)) continue;
        strbuf_addf(error, NEEDS_TIERING, set->resource);
        return OE_INVALID;
    }
    return 0;
}

static void warn_of_topic(const struct node *node, const struct image *image, const char *topic) {
    if (needs_tiering(node, image, topic))
        LOG_LIMITED(LOG_ERROR, "tiering", NEEDS_TIERING ". Until then it copies and deletes nothing of it",
                    topic);
}

void tiering_warn_of_topics(const struct node *node, const struct image_delta *delta) {
    for (int32_t i = 0; i < delta->topics_n; i++)
        if (delta->topics[i].after) warn_of_topic(node, delta->after, delta->topics[i].after->name);
    for (int32_t i = 0; i < delta->configs_n; i++)
        if (delta->configs[i].type == CONFIG_TOPIC)
            warn_of_topic(node, delta->after, delta->configs[i].resource);
}

static void *run_loop(void *arg) {
    struct tiering *t = arg;
    loop_timer_set(t->loop, &t->tick, 0);
    loop_run(t->loop);
    return NULL;
}

void tiering_start(struct tiering *t, struct replicas *replicas) {
    t->replicas = replicas;
    t->loop = loop_create();
    t->peers = peers_create(t->node, t->loop);
    t->tick.on_due = on_tick;
    t->changed = true;
    t->tidy_at_ms = clock_mono_ms() + FIRST_TIDY_MS;
    first_use_detect(t);

    for (int kind = 0; kind < JOB_QUEUES; kind++) t->queues[kind].workers = workers_create(THREADS_MAX);
    init_job(&t->sweep, t, NULL, JOB_CLEAN, tiering_sweep);
    init_job(&t->beat, t, NULL, HEARTBEAT_QUEUE, tiering_beat);
    t->sweep.due_ms = 0;

    int err = thread_start(&t->thread, "tiering", 0, run_loop, t);
    ASSERT(!err);
}

void tiering_metadata_will_change(struct tiering *t) { t->is_publishing = true; }

void tiering_metadata_changed(struct tiering *t, const struct image_delta *delta) {
    tiering_witness(t, delta);
    t->changes_published++;
    t->is_publishing = false;
    t->changed = true;
}

void tiering_cancel(struct tiering *t) {
    if (!t) return;
    mutex_lock(&t->lock);
    t->stopping = true;
    cond_broadcast(&t->wake);
    mutex_unlock(&t->lock);
    object_store_cancel(t->store);
}

static void on_stop(struct mail *m) {
    struct tiering *t = container_of(m, struct tiering, stop_mail);
    loop_timer_cancel(t->loop, &t->tick);
    peers_stop(t->peers);

    mutex_lock(&t->lock);
    t->stopped = true;
    cond_broadcast(&t->wake);
    mutex_unlock(&t->lock);
}

void tiering_stop(struct tiering *t) {
    tiering_cancel(t);
    if (!t || !t->loop) return;

    /* After that the loop starts no job. It runs on for the calls of those that are running. */
    t->stop_mail.deliver = on_stop;
    loop_post(t->loop, &t->stop_mail);
    mutex_lock(&t->lock);
    while (!t->stopped) cond_wait(&t->wake, &t->lock);
    mutex_unlock(&t->lock);

    for (int kind = 0; kind < JOB_QUEUES; kind++) workers_destroy(t->queues[kind].workers);
    loop_stop(t->loop);
    thread_join(&t->thread);
    while (loop_deliver(t->loop)) continue;

    mutex_lock(&t->lock);
    hashmap_free(&t->tiers);
    hashmap_init(&t->tiers, 0);
    mutex_unlock(&t->lock);
    vec_each (tier, &t->turns) free_tier(*tier);
    vec_free(&t->turns);
}

void tiering_destroy(struct tiering *t) {
    if (!t) return;
    if (t->loop) {
        while (loop_deliver(t->loop)) continue; /* the node's workers may have looked up a name */
        peers_destroy(t->peers);
        loop_destroy(t->loop);
    }

    strbuf_free(&t->sweep.problem);
    strbuf_free(&t->beat.problem);
    vec_free(&t->suspects);
    vec_free(&t->forgotten);
    hashmap_free_with_values(&t->witnessed);
    metadata_free(t);
    hashmap_free(&t->tiers);
    hashmap_free_with_values(&t->counters);
    remote_segments_destroy(t->segments);
    object_store_close(t->store);
    rwlock_destroy(&t->topic_lock);
    cond_destroy(&t->wake);
    mutex_destroy(&t->first_use_lock);
    mutex_destroy(&t->lock);
    free(t);
}

struct remote_segments *tiering_segments(struct tiering *t) {
    return t->segments;
}
struct object_store *tiering_store(struct tiering *t) {
    return t->store;
}
