/* The first thread keeps the number of the others as configured. All threads share one pace
 * (log.cleaner.io.max.bytes.per.second).
 *
 * There is one lock. It is held only briefly, and never together with a log's. */
#include "node/server/partitions/cleaners.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/thread.h"
#include "base/log.h"
#include "base/mem.h"
#include "kafka/config/config.h"
#include "node/quota/pace.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/server/control/node_dirs.h"
#include "node/server/node.h"
#include "node/server/partitions/partitions.h"
#include "node/storage/cleaner/cleaner.h"
#include "node/storage/log.h"

enum { RATE_MS = 1000 /* the pace may be another by then */, STACK = 512 << 10 };

struct cleaner {
    struct cleaners *owner;
    struct cleaner *next;
    struct thread thread;
    int index;
    bool ended;
    struct replica *replica; /* whose log it is cleaning, with a reference; NULL: the log has none */
    /* Figures from its last cleaning. */
    struct clean_stats stats;
    int64_t took_ms, delay_ms;
};

struct cleaners {
    struct node *node;
    struct mutex lock;
    struct cond changed;
    struct cleaner *all;
    bool stopping;
    int64_t calls; /* how often cleaners_wake has been called */
    int wanted;
    struct pace pace;
    int64_t last_run_ms, cleanings, failures;
    double max_ratio;
};

/* With the lock: until the time, until they are woken, or until it is over. */
static void sleep_until(struct cleaners *c, int64_t ns) {
    int64_t calls = c->calls;
    while (!c->stopping && c->calls == calls && clock_mono_ns() < ns)
        if (!cond_wait_until(&c->changed, &c->lock, ns)) break;
}

static bool is_over(void *owner) {
    struct cleaner *k = owner;
    mutex_lock(&k->owner->lock);
    bool over = k->owner->stopping;
    mutex_unlock(&k->owner->lock);
    return over;
}

static void set_pace(struct cleaners *c) {
    struct config *config = node_config(c->node);
    double rate = config_double(config, CFG_LOG_CLEANER_IO_MAX_BYTES_PER_SECOND);
    config_unref(config);
    pace_set(&c->pace, rate > 0 && rate < 1e18 ? (int64_t)rate : INT64_MAX);
}

static void keep_pace(void *owner, int64_t bytes) {
    struct cleaners *c = ((struct cleaner *)owner)->owner;
    set_pace(c);
    pace_take(&c->pace, bytes, clock_mono_ms());
    for (int64_t ms; !is_over(owner) && (ms = pace_wait_ms(&c->pace, clock_mono_ms())); set_pace(c)) {
        mutex_lock(&c->lock);
        sleep_until(c, clock_mono_ns() + (ms < RATE_MS ? ms : RATE_MS) * INT64_C(1000000));
        mutex_unlock(&c->lock);
    }
}

/* ---- one log ---- */

/* Returns a reference, or NULL. */
static struct replica *find_replica(const struct node *n, const struct log *log) {
    size_t len;
    const char *topic = log_topic(log, &len);
    struct replica *p = replicas_get(n->partitions->replicas, topic, len, log_partition(log));
    if (!p || p->log == log) return p;

    replica_unref(p);
    return NULL;
}

/* A log may get its replica during the cleaning, which would then not hear of the purges. */
static int64_t keep_from(void *owner) {
    const struct cleaner *k = owner;
    return k->replica ? purges_hold_from(k->replica) : 0;
}

static void note_purge(void *owner, int64_t end) { purges_note(((struct cleaner *)owner)->replica, end); }

static struct clean_options options(struct cleaner *k) {
    struct config *config = node_config(k->owner->node);
    int64_t threads = config_int(config, CFG_LOG_CLEANER_THREADS);
    int64_t io = config_int(config, CFG_LOG_CLEANER_IO_BUFFER_SIZE) / threads / 2;
    struct clean_options o = {
        .now_ms = clock_wall_ms(),
        .map_bytes = config_int(config, CFG_LOG_CLEANER_DEDUPE_BUFFER_SIZE) / threads,
        .load_factor = config_double(config, CFG_LOG_CLEANER_IO_BUFFER_LOAD_FACTOR),
        .io_bytes = io > 4096 ? (int32_t)io : 4096,
        .seed = clock_entropy(),
        .stop = is_over,
        .moved = keep_pace,
        .keep_from = keep_from,
        .purged = note_purge,
        .owner = k,
    };
    config_unref(config);
    return o;
}

static void record_cleaning(struct cleaner *k, const struct clean_stats *s, int64_t took_ms, int64_t delay_ms,
                            int err) {
    struct cleaners *c = k->owner;
    mutex_lock(&c->lock);
    k->stats = *s;
    k->took_ms = took_ms;
    k->delay_ms = delay_ms;
    if (!err)
        c->cleanings++;
    else if (err != OE_AGAIN)
        c->failures++;
    mutex_unlock(&c->lock);
}

static void clean(struct cleaner *k, struct clean_pick *p, int *err) {
    struct clean_options o = options(k);
    struct clean_stats s;
    char name[300];
    snprintf(name, sizeof name, "%s", log_name(p->log));
    int64_t delay = p->max_delay_ms, begun = clock_mono_ms();
    k->replica = find_replica(k->owner->node, p->log);
    *err = cleaner_clean(p, &o, &s);
    if (k->replica) replica_unref(k->replica);
    int64_t took = clock_mono_ms() - begun;
    record_cleaning(k, &s, took, delay, *err);
    if (*err == OE_AGAIN)
        LOG_INFO("cleaner", "%s: cleaning was interrupted: the log has changed, or the node is stopping",
                 name);
    if (*err) return;
    LOG_INFO("cleaner",
             "%s: cleaned offsets [%lld, %lld) in %lld ms: %lld of %lld records stay, %lld of %lld bytes, "
             "%d segments became %d; the keys filled %.1f%% of their buffer",
             name, (long long)s.from, (long long)s.to, (long long)took, (long long)s.messages_written,
             (long long)s.messages_read, (long long)s.bytes_written, (long long)s.bytes_read,
             s.segments_before, s.segments_after, 100 * s.map_use);
    if (s.invalid)
        LOG_WARN("cleaner", "%s: removed %lld records that had no key", name, (long long)s.invalid);
}

static bool clean_one(struct cleaner *k) {
    struct cleaners *c = k->owner;
    struct clean_pick p;
    double ratio;
    int err = 0,
        found = cleaner_pick(c->node->dirs->logdirs, c->node->dirs->logdirs_n, clock_wall_ms(), &p, &ratio);
    mutex_lock(&c->lock);
    c->last_run_ms = clock_wall_ms();
    c->max_ratio = ratio;
    mutex_unlock(&c->lock);
    if (found) clean(k, &p, &err);
    return found && !err;
}

/* ---- the threads ---- */

static void *run(void *arg);

static void start_one(struct cleaners *c, int index) {
    struct cleaner *k = xcalloc(1, sizeof *k);
    char name[32];
    k->owner = c;
    k->index = index;
    snprintf(name, sizeof name, "cleaner-%d", index);
    if (thread_start(&k->thread, name, STACK, run, k)) {
        LOG_WARN("cleaner", "a cleaner thread could not be started");
        free(k);
    } else {
        k->next = c->all;
        c->all = k;
    }
}

/* With the lock, by the first thread: those that have ended go, those that are missing are started. */
static void adjust(struct cleaners *c) {
    struct cleaner **at = &c->all, *k;
    while ((k = *at)) {
        if (!k->ended) {
            at = &k->next;
            continue;
        }
        *at = k->next;
        thread_join(&k->thread);
        free(k);
    }
    for (int i = 1; i < c->wanted; i++) {
        for (k = c->all; k && k->index != i;) k = k->next;
        if (!k) start_one(c, i);
    }
}

/* With the lock: how long to sleep when nothing is dirty. */
static int64_t read_settings(struct cleaners *c) {
    struct config *config = node_config(c->node);
    int64_t backoff = config_int(config, CFG_LOG_CLEANER_BACKOFF_MS);
    c->wanted = (int)config_int(config, CFG_LOG_CLEANER_THREADS);
    config_unref(config);
    return backoff < 86400000 ? backoff : 86400000;
}

static void *run(void *arg) {
    struct cleaner *k = arg;
    struct cleaners *c = k->owner;
    mutex_lock(&c->lock);
    while (!c->stopping) {
        int64_t backoff = read_settings(c);
        if (!k->index) adjust(c);
        if (k->index >= c->wanted && k->index) break;
        mutex_unlock(&c->lock);
        bool cleaned = clean_one(k);
        mutex_lock(&c->lock);
        if (!cleaned) sleep_until(c, clock_mono_ns() + backoff * 1000000);
    }
    k->ended = true;
    mutex_unlock(&c->lock);
    return NULL;
}

struct cleaners *cleaners_start(struct node *n) {
    if (!config_bool(n->config, CFG_LOG_CLEANER_ENABLE)) {
        LOG_WARN("cleaner", "log.cleaner.enable=false: compacted topics grow without limit");
        return NULL;
    }
    struct cleaners *c = xcalloc(1, sizeof *c);
    c->node = n;
    c->last_run_ms = clock_wall_ms();
    mutex_init(&c->lock);
    cond_init(&c->changed);
    mutex_lock(&c->lock);
    start_one(c, 0);
    mutex_unlock(&c->lock);
    return c;
}

void cleaners_wake(struct cleaners *c) {
    if (!c) return;
    mutex_lock(&c->lock);
    c->calls++;
    cond_broadcast(&c->changed);
    mutex_unlock(&c->lock);
}

void cleaners_stop(struct cleaners *c) {
    if (!c) return;
    mutex_lock(&c->lock);
    c->stopping = true;
    cond_broadcast(&c->changed);
    mutex_unlock(&c->lock);
    for (struct cleaner *k = c->all, *next; k; k = next) { /* no thread starts or joins any from now on */
        next = k->next;
        thread_join(&k->thread);
        free(k);
    }
    cond_destroy(&c->changed);
    mutex_destroy(&c->lock);
    free(c);
}

struct cleaners_state cleaners_state(struct cleaners *c) {
    struct cleaners_state s = {.max_dirty_percent = 0};
    int64_t read = 0, written = 0;
    mutex_lock(&c->lock);
    for (const struct cleaner *k = c->all; k; k = k->next) {
        int use = (int)(100 * k->stats.map_use);
        if (use > s.max_buffer_utilization) s.max_buffer_utilization = use;
        if (k->took_ms / 1000 > s.max_clean_seconds) s.max_clean_seconds = (int)(k->took_ms / 1000);
        if (k->delay_ms / 1000 > s.max_compaction_delay_s)
            s.max_compaction_delay_s = (int)(k->delay_ms / 1000);
        read += k->stats.bytes_read;
        written += k->stats.bytes_written;
    }
    s.max_dirty_percent = (int)(100 * c->max_ratio);
    s.since_last_run_ms = clock_wall_ms() - c->last_run_ms;
    s.recopy_percent = (int)(100 * written / (read ? read : 1));
    s.cleanings = c->cleanings;
    s.failures = c->failures;
    mutex_unlock(&c->lock);
    for (int i = 0; i < c->node->dirs->logdirs_n; i++)
        s.uncleanable_partitions += logdir_uncleanable(c->node->dirs->logdirs[i]);
    return s;
}
