/* Steps end at multiples of their length on the wall clock, so the rows of all nodes line up. The thread
 * waits on the monotonic clock, for one step at most, and then looks at the wall clock to see which step has
 * ended. If it comes late, or the clock has jumped, the steps in between stay empty. */
#include "node/server/observe/history/recorder.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/fs/file.h"
#include "base/io/fs/full_disk.h"
#include "base/io/fs/space.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/strbuf.h"
#include "kafka/config/own.h"
#include "node/cluster/log/node.h"
#include "node/server/control/control.h"
#include "node/server/node.h"
#include "node/server/observe/history/sample.h"
#include "node/storage/directory/logdir.h"

enum { STACK = 256 << 10 };
enum { RETRY_STEPS = 6 };    /* between two attempts to open the file */
enum { ROOM = 40 << 20 };    /* on the disk, for a new file: the last room is needed to delete something */
enum { MAX_WAIT_SHARE = 4 }; /* the sampler may wait for this part of a step */
enum { PEEK_MIN_MS = 500 };  /* a step in progress is shown from this age on */

enum mode { WHEN_ASKED, ALWAYS, NEVER };

struct recorder {
    struct node *node;
    enum mode mode;
    int64_t step_ms;

    struct mutex lock; /* never held while the disk is waited for */
    struct cond stop;
    bool runs, stopping;
    struct thread thread;

    struct mutex open_lock;
    int err;          /* the result of the last attempt to open the file */
    int64_t tried_ms; /* when that was; monotonic */
    struct rings *rings;

    struct mutex report_lock; /* held during a report */
    atomic_bool takes_reports;

    struct mutex sampler_lock;
    struct sampler *sampler; /* only the recorder's thread sets it */
};

static const char *directory_of(const struct recorder *r) {
    return logdir_path(kraft_logdir(r->node->control->kraft));
}

static char *path_of(const struct recorder *r) { return xasprintf("%s/" RINGS_FILE, directory_of(r)); }

static bool has_file(const struct recorder *r) {
    struct fs_stat st;
    char *path = path_of(r);
    bool has = !fs_stat(fs_real(), path, &st);
    free(path);
    return has;
}

/* ---- the file ---- */

static int open_file(struct recorder *r) { /* with open_lock */
    char owner[sizeof r->node->cluster_id + 16];
    int64_t total, usable;
    bool fresh = false;
    char *path = path_of(r);
    snprintf(owner, sizeof owner, "%s %d", r->node->cluster_id, r->node->id);
    bool is_full = !has_file(r) && !disk_space(directory_of(r), &total, &usable) && usable < ROOM;
    enum reserve_claim claim = full_disk_set_claim(CLAIM_NONE);
    int err = is_full ? OE_NOSPC
                      : rings_open(fs_real(), path, owner, r->step_ms, clock_entropy(), &r->rings, &fresh);
    full_disk_set_claim(claim);
    if (err && err != r->err) LOG_WARN("server", "no history is kept for now: %s: %s", path, oerr_text(err));
    if (!err && fresh)
        LOG_WARN("server",
                 "the history starts over: %s is damaged, or was written by another node or with another "
                 "ottla.history.step.ms",
                 path);
    free(path);
    return err;
}

static int get_recording(struct recorder *r, struct recording *to) {
    mutex_lock(&r->open_lock);
    if (!r->rings && (!r->err || clock_mono_ms() - r->tried_ms >= RETRY_STEPS * r->step_ms)) {
        r->err = open_file(r);
        r->tried_ms = clock_mono_ms();
    }
    *to = (struct recording){r->step_ms, r->rings};
    int err = r->err;
    mutex_unlock(&r->open_lock);
    return err;
}

/* ---- the thread ---- */

/* Waits for the end of a step. False: the recorder is to stop. */
static bool await_step(struct recorder *r) {
    int64_t left = r->step_ms - clock_wall_ms() % r->step_ms;
    if (left < r->step_ms / 10) left += r->step_ms; /* rates over so short a time would be noise */
    int64_t until = clock_mono_ns() + left * 1000000;
    mutex_lock(&r->lock);
    while (!r->stopping && cond_wait_until(&r->stop, &r->lock, until)) continue;
    bool goes_on = !r->stopping;
    mutex_unlock(&r->lock);
    return goes_on;
}

static void replace_sampler(struct recorder *r, struct sampler *sampler) {
    mutex_lock(&r->sampler_lock);
    struct sampler *old = r->sampler;
    r->sampler = sampler;
    mutex_unlock(&r->sampler_lock);
    sampler_free(old);
}

static void *record(void *arg) {
    struct recorder *r = arg;
    struct recording to = {0};
    struct row *row = xmalloc(sizeof *row);
    int last_err = 0;
    full_disk_set_claim(CLAIM_NONE); /* on a full disk the history has a gap */
    for (;;) {
        if (!r->sampler && !get_recording(r, &to)) replace_sampler(r, sampler_create(r->node, to.rings));
        if (!await_step(r)) break;
        int64_t step = (clock_wall_ms() + r->step_ms / 20) / r->step_ms - 1; /* the two clocks drift */
        if (!r->sampler || step < 0) continue;

        mutex_lock(&r->sampler_lock);
        sampler_take(r->sampler, r->step_ms / MAX_WAIT_SHARE, row);
        mutex_unlock(&r->sampler_lock);

        int err = rings_add(to.rings, step, row);
        if (err && err != last_err)
            LOG_WARN("server", "the history has a gap: %s/" RINGS_FILE ": %s", directory_of(r),
                     oerr_text(err));
        last_err = err;
    }
    replace_sampler(r, NULL);
    free(row);
    return NULL;
}

static int start(struct recorder *r) {
    mutex_lock(&r->lock);
    int err = 0;
    if (r->stopping) {
        err = OE_CLOSED;
    } else if (!r->runs) {
        err = thread_start(&r->thread, "history", STACK, record, r);
        r->runs = !err;
    }
    mutex_unlock(&r->lock);
    return err;
}

/* ---- life ---- */

struct recorder *recorder_create(struct node *n, struct strbuf *error) {
    static const char enable[] = "ottla.history.enable";
    bool on = false;
    if (config_own_bool(n->config, enable, &on, error)) return NULL;

    struct recorder *r = xcalloc(1, sizeof *r);
    r->node = n;
    r->step_ms = config_own_number(n->config, OWN_HISTORY_STEP_MS);
    if (config_raw(n->config, enable)) r->mode = on ? ALWAYS : NEVER;
    mutex_init(&r->lock);
    mutex_init(&r->open_lock);
    mutex_init(&r->report_lock);
    mutex_init(&r->sampler_lock);
    cond_init(&r->stop);
    return r;
}

void recorder_begin(struct recorder *r) {
    r->takes_reports = true;
    if (r->mode == NEVER) return;
    if (r->mode == ALWAYS || *config_web_listeners(r->node->config) || has_file(r)) start(r);
}

int recorder_open(struct recorder *r, bool may_start, struct recording *to) {
    mutex_lock(&r->lock);
    bool wanted = r->runs || (may_start && r->mode != NEVER);
    mutex_unlock(&r->lock);
    int err = wanted ? start(r) : OE_UNSUPPORTED;
    return err ? err : get_recording(r, to);
}

bool recorder_peek(struct recorder *r, struct row *row) {
    /* While a sample waits for a disk that hangs, the reader does without the step. */
    if (!mutex_trylock(&r->sampler_lock)) return false;
    bool has_row = r->sampler && sampler_peek(r->sampler, PEEK_MIN_MS, row);
    mutex_unlock(&r->sampler_lock);
    return has_row;
}

bool recorder_begin_report(struct recorder *r) {
    mutex_lock(&r->report_lock);
    if (r->takes_reports) return true;
    mutex_unlock(&r->report_lock);
    return false;
}

void recorder_end_report(struct recorder *r) { mutex_unlock(&r->report_lock); }

void recorder_refuse_reports(struct recorder *r) {
    r->takes_reports = false;
    mutex_lock(&r->report_lock);
    mutex_unlock(&r->report_lock);
}

void recorder_stop(struct recorder *r) {
    mutex_lock(&r->lock);
    r->stopping = true;
    cond_signal(&r->stop);
    mutex_unlock(&r->lock);
    if (r->runs) thread_join(&r->thread);
}

void recorder_free(struct recorder *r) {
    if (!r) return;
    rings_close(r->rings);
    cond_destroy(&r->stop);
    mutex_destroy(&r->sampler_lock);
    mutex_destroy(&r->report_lock);
    mutex_destroy(&r->open_lock);
    mutex_destroy(&r->lock);
    free(r);
}
