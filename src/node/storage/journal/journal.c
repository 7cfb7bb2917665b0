/* Group commit. Logs add their entries to a group in memory. Whoever needs them on the disk takes that group,
 * and writes and syncs it without the lock, while the next one fills:
 *
 *     filling -> written -> synced
 *
 * The groups of a generation go to one file. When that is half full, the next generation begins in the other
 * file, and the first is trimmed (journal_trim.c). The second half is room for the time that a trim takes. */
#include <stdlib.h>

#include "base/assert.h"
#include "base/container_of.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "node/storage/journal/journal_internal.h"
#include "node/storage/directory/logdir_internal.h"

enum { GROUP_LIMIT = 32 << 20 }; /* bytes; it bounds the memory while the disk hangs */
enum { QUICK_NS = 500 * 1000, QUICK_BYTES = 16 << 10 };

void journal_init(struct journal *j, struct logdir *d, int64_t limit) {
    *j = (struct journal){
        .dir = d, .file_limit = limit / 2, .group = 1, .generation = 1, .oldest = 1, .used = JOURNAL_BLOCK};
    mutex_init(&j->lock);
    cond_init(&j->idle);
}

void journal_free_names(struct journal_names *names) {
    vec_each (name, names) free(*name);
    vec_free(names);
}

void journal_free(struct journal *j) {
    ASSERT(!j->writing && !j->waiters && j->trim != TRIM_RUNS);
    for (int i = 0; i < 2; i++) file_unref(j->files[i].file);
    journal_group_free(&j->filling);
    journal_group_free(&j->written);
    journal_free_names(&j->names);
    journal_free_names(&j->ended_names);
    cond_destroy(&j->idle);
    mutex_destroy(&j->lock);
}

/* With the lock. The journal is a lane of its own: flushes of many logs must not hold it up. */
static void submit(struct journal *j, struct job *job, void (*work)(struct job *), bool *runs) {
    if (*runs) return;
    *runs = true;
    *job = (struct job){.work = work, .lane = j};
    workers_submit(j->workers, job);
}

/* ---- gathering ---- */

static void run_trim(struct job *job);

static bool has_room(const struct journal *j, uint32_t len) {
    if (logdir_is_full(j->dir)) return false; /* each group would take another block of the reserve */

    int64_t size = journal_group_size(&j->filling) + len;
    return size <= GROUP_LIMIT && j->used + size <= j->file_limit;
}

bool journal_add(struct journal *j, const struct journal_entry *e, const struct iovec *bytes, int count,
                 struct journal_place *last) {
    mutex_lock(&j->lock);
    bool added = e->kind == JOURNAL_FORGET || has_room(j, e->len);
    if (added) {
        journal_group_add(&j->filling, e, bytes, count);
        if (last->generation != j->generation) vec_push(&j->names, xstrndup(e->name, e->name_len));
        *last = (struct journal_place){j->group, j->generation};
    } else if (j->workers) {
        /* Without new entries nobody would sync, and so nobody would make room. */
        j->was_full = true;
        submit(j, &j->trim_job, run_trim, &j->trim_job_runs);
    }
    mutex_unlock(&j->lock);
    return added;
}

/* ---- writing; with the lock, which is released while the disk works ---- */

static void begin_io(struct journal *j) {
    j->writing = true;
    mutex_unlock(&j->lock);
}

/* The directory is offline before anybody else can write: a later group must not follow a failed one. */
static void end_io(struct journal *j, int err) {
    if (err) {
        LOG_LIMITED(LOG_ERROR, "storage", "%s: its journal cannot be written: %s", j->dir->path,
                    oerr_text(err));
        logdir_fail(j->dir, err);
    }
    mutex_lock(&j->lock);
    j->writing = false;
    cond_broadcast(&j->idle);
}

static int create_files(struct journal *j) {
    begin_io(j);
    int err = journal_files_create(j->dir->fs, j->dir->path, j->files);
    end_io(j, err);
    return err;
}

static bool generation_is_over(const struct journal *j) {
    bool other_file_is_free = j->oldest == j->generation;
    return other_file_is_free && j->names.n && (j->wants_end || j->used >= j->file_limit / 2);
}

static void begin_generation(struct journal *j) {
    j->generation++;
    j->used = JOURNAL_BLOCK;
    j->ended_names = j->names;
    j->names = (struct journal_names){0};
}

static int write_group(struct journal *j) {
    /* Take the group. Its buffer fills again after the next one. */
    struct journal_group group = j->filling;
    j->filling = j->written;
    j->written = group;
    int64_t number = j->group++, generation = j->generation, at = j->used;
    j->used += journal_group_size(&group);

    bool is_last = generation_is_over(j);
    if (is_last) begin_generation(j);
    j->wants_end = false;

    begin_io(j);
    int64_t began_ns = clock_mono_ns();
    int err = group.len ? journal_file_write(&j->files[generation % 2], generation, at, &j->written) : 0;
    j->written.len = 0;
    if (group.len) {
        int64_t took_ns = clock_mono_ns() - began_ns;
        j->is_quick = took_ns < QUICK_NS;
        histogram_record_shared(&j->dir->flush_times, took_ns);
    }
    if (!err) j->synced = number;
    end_io(j, err);

    if (is_last && !err) j->trim = TRIM_DUE;
    return err;
}

/* Returns when this group is durable, whoever writes it. */
static int sync_up_to(struct journal *j, int64_t group) {
    int err = 0;
    while (!err && j->synced < group) {
        if (logdir_is_offline(j->dir))
            err = OE_OFFLINE;
        else if (j->writing)
            cond_wait(&j->idle, &j->lock);
        else
            err = j->files[0].file ? write_group(j) : create_files(j);
    }
    return err;
}

static int sync_all(struct journal *j) { return sync_up_to(j, j->filling.len ? j->group : j->group - 1); }

int logdir_sync_journal(struct logdir *d) {
    mutex_lock(&d->journal.lock);
    int err = sync_all(&d->journal);
    mutex_unlock(&d->journal.lock);
    return err;
}

void log_sync_if_quick(struct log *l) {
    struct journal *j = &l->dir->journal;
    if (!log_is_journaled(l)) return;

    /* A trim that is due needs the workers. */
    bool released = log_release_or_exclude(l);
    mutex_lock(&j->lock);
    bool is_idle = !j->writing && !j->sync_job_runs && j->trim != TRIM_DUE;
    if (is_idle && j->is_quick && j->filling.len <= QUICK_BYTES) sync_all(j);
    mutex_unlock(&j->lock);
    log_retake_state(l, released);
}

int journal_end_generation(struct journal *j) {
    mutex_lock(&j->lock);
    j->wants_end = j->names.n > 0;
    int err = j->wants_end ? sync_up_to(j, j->group) : 0;

    /* A burst may have made the buffers large. */
    if (!j->filling.len) journal_group_free(&j->filling);
    if (!j->writing) journal_group_free(&j->written);
    mutex_unlock(&j->lock);
    return err;
}

/* ---- on the workers ---- */

static void run_trim(struct job *job) {
    struct journal *j = container_of(job, struct journal, trim_job);
    int err = journal_trim(j, clock_wall_ms()); /* an error takes the directory offline */
    if (!err && atomic_exchange(&j->was_full, false)) logdir_trim_journal(j->dir, clock_wall_ms());

    mutex_lock(&j->lock);
    j->trim_job_runs = false;
    mutex_unlock(&j->lock);
}

static void run_syncs(struct job *job) {
    struct journal *j = container_of(job, struct journal, sync_job);
    mutex_lock(&j->lock);
    while (j->waiters) {
        struct journal_waiter *waiters = j->waiters;
        j->waiters = NULL;
        int err = sync_all(j);
        if (j->trim == TRIM_DUE) submit(j, &j->trim_job, run_trim, &j->trim_job_runs);

        mutex_unlock(&j->lock);
        for (struct journal_waiter *w = waiters, *next; w; w = next) {
            next = w->next; /* it may wait again at once */
            w->synced(w, err);
        }
        mutex_lock(&j->lock);
    }
    j->sync_job_runs = false;
    mutex_unlock(&j->lock);
}

void log_await_journal(struct log *l, struct journal_waiter *w, struct workers *workers) {
    struct journal *j = &l->dir->journal;
    ASSERT(log_is_journaled(l) && w->synced);

    mutex_lock(&j->lock);
    w->next = j->waiters;
    j->waiters = w;
    j->workers = workers;
    submit(j, &j->sync_job, run_syncs, &j->sync_job_runs);
    mutex_unlock(&j->lock);
}
