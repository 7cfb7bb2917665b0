/* See scrubber.h. Each directory has a timer on the control loop, and one job at a time that takes a step.
 * Between passes nothing runs. */
#include "node/server/repair/scrubber.h"

#include <stdlib.h>

#include "base/container_of.h"
#include "base/io/clock.h"
#include "base/io/worker.h"
#include "base/log.h"
#include "base/mem.h"
#include "kafka/config/config.h"
#include "node/cluster/log/node.h"
#include "node/server/control/control.h"
#include "node/server/control/node_dirs.h"
#include "node/server/node.h"
#include "node/storage/directory/logdir.h"

enum {
    STEP_BYTES = 1 << 20,
    LEAST_RATE = 1 << 20,      /* bytes a second */
    FIRST_MS = 10 * 60 * 1000, /* after a start, which has other things to read */
    LONGEST_MS = 60 * 60 * 1000
};

struct scrubbed_dir {
    struct job job; /* first */
    struct timer timer;
    struct scrubber *all;
    struct logdir *dir;
    bool working;
    int64_t renewed; /* damaged snapshots that have been reported to the metadata log */

    /* The job's while it runs. */
    struct scrub *scrub; /* NULL until the first job */
    bool hurries;        /* an operator waits for this pass */
    int64_t next_ms;     /* monotonic */

    /* With the scrubber's lock. */
    struct scrub_status status;
    bool asked;
};

struct scrubber {
    struct node *node;
    int64_t interval_ms, max_rate;
    struct mutex lock;
    struct mail ask;
    bool ask_posted; /* with the lock */
    bool stopped;
    int n;
    struct scrubbed_dir dirs[];
};

/* ---- a step; on a worker ---- */

/* Bytes a second. */
static int64_t rate_of(const struct scrubbed_dir *d, const struct scrub_status *status) {
    const struct scrubber *s = d->all;
    if (d->hurries || !s->interval_ms) return s->max_rate;
    int64_t rate = (int64_t)((double)status->bytes_total * 4000 / (double)s->interval_ms);
    if (rate < LEAST_RATE) rate = LEAST_RATE;
    return rate < s->max_rate ? rate : s->max_rate;
}

/* Until the next pass is due. A clock that was set back does not put it off. */
static int64_t pause_ms(const struct scrubber *s, const struct scrub_status *status, int64_t now) {
    if (!s->interval_ms) return LONGEST_MS;
    int64_t left = status->began_ms > now ? 0 : status->began_ms + s->interval_ms / 2 - now;
    return left < 0 ? 0 : left < LONGEST_MS ? left : LONGEST_MS;
}

static void begin_pass(struct scrubbed_dir *d, int64_t now) {
    const struct scrubber *s = d->all;
    scrub_begin(d->scrub, now);

    int64_t bytes = scrub_status(d->scrub).bytes_total;
    if (s->interval_ms && bytes / s->max_rate > s->interval_ms / 2000)
        LOG_WARN(
            "storage",
            "%s cannot be scrubbed within ottla.scrub.interval.ms: raise ottla.scrub.max.bytes.per.second",
            logdir_path(d->dir));
}

static void take_step(struct job *j) {
    struct scrubbed_dir *d = (struct scrubbed_dir *)j;
    struct scrubber *s = d->all;
    int64_t now = clock_wall_ms(), began = clock_mono_ms();
    if (!d->scrub) d->scrub = scrub_open(d->dir);
    struct scrub_status status = scrub_status(d->scrub);

    mutex_lock(&s->lock);
    bool asked = d->asked;
    d->asked = false;
    mutex_unlock(&s->lock);
    d->hurries |= asked;
    if (asked || (!status.running && !pause_ms(s, &status, now))) begin_pass(d, now);

    bool runs =
        scrub_status(d->scrub).running && (d->hurries || s->interval_ms) && !logdir_is_offline(d->dir);
    int64_t bytes = runs ? scrub_step(d->scrub, STEP_BYTES, now) : 0;
    status = scrub_status(d->scrub);
    if (runs && !status.running)
        LOG_AT(d->hurries ? LOG_INFO : LOG_DEBUG, "storage", "%s is scrubbed", logdir_path(d->dir));

    status.running &= runs;
    d->hurries &= status.running;
    d->next_ms = began + (status.running ? bytes * 1000 / rate_of(d, &status) : pause_ms(s, &status, now));
    if (logdir_is_offline(d->dir)) d->next_ms = began + LONGEST_MS;

    mutex_lock(&s->lock);
    status.running |= d->asked;
    d->status = status;
    mutex_unlock(&s->lock);
}

/* ---- when; on the control loop ---- */

static void submit_step(struct scrubbed_dir *d) {
    if (d->working || d->all->stopped) return;
    d->working = true;
    loop_timer_cancel(d->all->node->control->loop, &d->timer);
    workers_submit(d->all->node->workers, &d->job);
}

static void on_timer(struct timer *t) { submit_step(container_of(t, struct scrubbed_dir, timer)); }

static void on_step_done(struct mail *m) {
    struct scrubbed_dir *d = container_of(m, struct scrubbed_dir, job.mail);
    struct control *control = d->all->node->control;
    d->working = false;
    if (d->all->stopped) return;

    mutex_lock(&d->all->lock);
    bool asked = d->asked;
    int64_t damaged_snapshots = d->status.damaged_snapshots;
    mutex_unlock(&d->all->lock);

    if (damaged_snapshots > d->renewed) kraft_renew_snapshot(control->kraft);
    d->renewed = damaged_snapshots;
    loop_timer_set(control->loop, &d->timer, asked ? 0 : d->next_ms);
}

static void on_ask(struct mail *m) {
    struct scrubber *s = container_of(m, struct scrubber, ask);
    mutex_lock(&s->lock);
    s->ask_posted = false;
    mutex_unlock(&s->lock);
    for (int i = 0; i < s->n; i++) submit_step(&s->dirs[i]);
}

/* ---- for others ---- */

void scrubber_run_now(struct scrubber *s) {
    mutex_lock(&s->lock);
    for (int i = 0; i < s->n; i++) {
        s->dirs[i].asked = s->dirs[i].status.running = true;
        s->dirs[i].status.bytes_done = 0;
    }
    bool posted = s->ask_posted;
    s->ask_posted = true;
    mutex_unlock(&s->lock);
    if (!posted) loop_post(s->node->control->loop, &s->ask);
}

int scrubber_directories(const struct scrubber *s) { return s->n; }

struct logdir *scrubber_status(struct scrubber *s, int i, struct scrub_status *status) {
    mutex_lock(&s->lock);
    *status = s->dirs[i].status;
    mutex_unlock(&s->lock);
    return s->dirs[i].dir;
}

static void add_directory(struct scrubber *s, struct logdir *dir) {
    struct loop *loop = s->node->control->loop;
    struct scrubbed_dir *d = &s->dirs[s->n++];
    d->job = (struct job){.work = take_step, .reply_to = loop, .mail.deliver = on_step_done, .lane = dir};
    d->timer.on_due = on_timer;
    d->all = s;
    d->dir = dir;
    d->status.ended_ms = scrub_last_ended_ms(dir);

    int64_t first = s->interval_ms / 2 < FIRST_MS ? s->interval_ms / 2 : FIRST_MS;
    if (s->interval_ms) loop_timer_set(loop, &d->timer, clock_mono_ms() + first);
}

struct scrubber *scrubber_start(struct node *n) {
    struct scrubber *s = xcalloc(1, sizeof *s + ((size_t)n->dirs->logdirs_n + 1) * sizeof *s->dirs);
    struct logdir *metadata = kraft_logdir(n->control->kraft);
    s->node = n;
    s->interval_ms = config_scrub_interval_ms(n->config);
    s->max_rate = config_scrub_max_rate(n->config);
    s->ask.deliver = on_ask;
    mutex_init(&s->lock);

    for (int i = 0; i < n->dirs->logdirs_n; i++) {
        if (n->dirs->logdirs[i] == metadata) metadata = NULL;
        add_directory(s, n->dirs->logdirs[i]);
    }
    if (metadata) add_directory(s, metadata);
    return s;
}

void scrubber_stop(struct scrubber *s) {
    if (!s) return;
    s->stopped = true;
    for (int i = 0; i < s->n; i++) loop_timer_cancel(s->node->control->loop, &s->dirs[i].timer);
}

void scrubber_destroy(struct scrubber *s) {
    if (!s) return;
    for (int i = 0; i < s->n; i++) scrub_close(s->dirs[i].scrub);
    mutex_destroy(&s->lock);
    free(s);
}
