/* A log directory.
 *
 * Locks: a log's lock may be held when the directory's lock is taken, never the other way round. So a walk
 * over all logs pins them first, which keeps the memory of deleted ones, and then locks each. Nobody waits
 * for the disk with the directory's lock.
 *
 * A run of the server, as the directory sees it:
 *   open    takes the lock, reads the manifest and names, and finds out whether the directory was closed
 *           cleanly, or holds everything that a killed process wrote (write_marks.h); writes nothing
 *           but what a journal has left (journal.h)
 *   begin   before the first change: removes the marker of the clean stop
 *   run     appends; writes Kafka's checkpoints and the manifest
 *   close   closes all logs, syncs everything at once, removes the journal, writes checkpoints, then the
 *           marker
 *
 * So a crash leaves the marker only if nothing was changed since it was written. The marker is not written
 * while a log is unverified after a crash, because the next start must not rely on it. A stop verifies what
 * is left, but not for long: then, as in the reference, the directory stays as the crash left it, and the
 * next run continues. */
#include "node/storage/directory/logdir.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/vec.h"
#include "node/storage/directory/logdir_internal.h"
#include "node/storage/open_files.h"

struct fs *logdir_fs(const struct logdir *d) {
    return d->fs;
}
struct open_files *logdir_open_files(const struct logdir *d) {
    return d->files;
}
const char *logdir_path(const struct logdir *d) { return d->path; }
static _Thread_local const struct logdir *leaving; /* by logdir_leave */

bool logdir_is_offline(const struct logdir *d) {
    if (atomic_load_explicit(&d->offline, memory_order_acquire)) return true;
    return atomic_load_explicit(&d->left, memory_order_acquire) && leaving != d;
}
bool logdir_verifies(const struct logdir *d) {
    int64_t until = atomic_load_explicit(&d->verify_until, memory_order_relaxed);
    return !until || clock_mono_ms() < until;
}
bool logdir_was_clean(const struct logdir *d) { return d->was_clean; }
bool logdir_kept_all_writes(const struct logdir *d) { return d->whole; }
int64_t logdir_clean_epoch(const struct logdir *d) { return d->clean_epoch; }
struct uuid logdir_asking(const struct logdir *d) {
    return d->asking;
}
static int keep_epoch(struct logdir *d, int64_t epoch, const struct uuid *asking) {
    if (logdir_is_offline(d)) return 0;
    write_marks_set_epoch(d, epoch, asking);
    mutex_lock(&d->first_change);
    int err = write_marks_bind(d);
    mutex_unlock(&d->first_change);
    return err;
}
void logdir_set_asking(struct logdir *d, const struct uuid *incarnation) {
    d->asked = *incarnation;
    keep_epoch(d, d->clean_epoch, incarnation);
}
void logdir_set_broker_epoch(struct logdir *d, int64_t epoch) {
    d->broker_epoch = epoch;
    d->asked = (struct uuid){0};
    if (keep_epoch(d, epoch, &(struct uuid){0}))
        LOG_WARN("storage",
                 "%s: the broker's epoch cannot be saved: after a crash the broker will count as unclean",
                 d->path);
}

void logdir_fail(struct logdir *d, int err) {
    if (err == OE_DESCRIPTORS) return; /* which says nothing about the disk */
    if (atomic_exchange(&d->offline, true)) return;
    write_marks_void(d);
    LOG_ERROR("storage", "log directory %s is offline: %s", d->path, oerr_text(err));
    if (d->on_offline) d->on_offline(d->owner, d, err);
}

void logdir_tell_damage(struct logdir *d) {
    if (d->on_damage) d->on_damage(d->owner, d);
}
void logdir_count_damage(struct logdir *d) { atomic_fetch_add(&d->damage_found, 1); }
int64_t logdir_damage_found(const struct logdir *d) { return atomic_load(&d->damage_found); }
int64_t logdir_bytes_repaired(const struct logdir *d) { return atomic_load(&d->bytes_repaired); }
const struct histogram *logdir_flush_times(const struct logdir *d) { return &d->flush_times; }

void logdir_close_failed(void *d, int err) { logdir_fail(d, err); }

int64_t logdir_next_sync(const struct logdir *d) { return atomic_load(&d->syncs_begun) + 1; }

int logdir_sync(struct logdir *d, int64_t sync) {
    mutex_lock(&d->syncing);
    int err = logdir_is_offline(d) ? OE_OFFLINE : 0;
    if (!err && d->syncs_done < sync) {
        int64_t number = atomic_fetch_add(&d->syncs_begun, 1) + 1;
        /* The lock file has been open since the start, so it also sees errors that were reported to
         * others. */
        err = fs_sync_all(d->fs, d->path);
        if (!err) err = file_sync_fs(d->lock_file);
        if (err)
            logdir_fail(d, err); /* before the next caller, who would not get the error again */
        else
            d->syncs_done = number;
    }
    mutex_unlock(&d->syncing);
    return err;
}

const struct log_config *logdir_config(const struct logdir *d) { return d->config; }

uint64_t logdir_random(struct logdir *d) {
    mutex_lock(&d->lock);
    uint64_t x = random_u64(&d->random);
    mutex_unlock(&d->lock);
    return x;
}

/* ---- the set of logs ---- */

struct log *logdir_get(struct logdir *d, const char *name) {
    return hashmap_get(&d->logs, name, strlen(name));
}

struct log *logdir_find(struct logdir *d, const char *name) {
    mutex_lock(&d->lock);
    struct log *l = logdir_get(d, name);
    mutex_unlock(&d->lock);
    return l;
}

struct log *logdir_find_held(struct logdir *d, const char *name) {
    mutex_lock(&d->lock);
    struct log *l = logdir_get(d, name);
    if (l) atomic_fetch_add(&l->pins, 1);
    mutex_unlock(&d->lock);
    return l;
}

size_t logdir_count(struct logdir *d) {
    mutex_lock(&d->lock);
    size_t n = d->logs.count;
    mutex_unlock(&d->lock);
    return n;
}

struct pinned logdir_pin_all(struct logdir *d) {
    struct hashmap_entry *e;
    struct pinned p = {0};
    mutex_lock(&d->lock);
    p.logs = xmalloc((d->logs.count + 1) * sizeof *p.logs);
    for (size_t i = 0; (e = hashmap_next(&d->logs, &i));) {
        p.logs[p.count] = e->value;
        atomic_fetch_add(&p.logs[p.count++]->pins, 1);
    }
    mutex_unlock(&d->lock);
    return p;
}

void logdir_hold(struct log *l) {
    int before = atomic_fetch_add(&l->pins, 1);
    ASSERT(before > 0 || !l->deleted); /* else it may be gone */
}

void logdir_release(struct log *l) {
    struct logdir *d = l->dir;
    mutex_lock(&d->lock);
    bool deleted = l->deleted; /* first: without this pin, another thread may hold the log and delete it */
    int before = atomic_fetch_sub(&l->pins, 1);
    bool last = before == 1 && deleted;

    /* In the same step, or housekeeping could pin it for a flush while it is being freed. */
    if (last && heap_has(&l->flush_at)) heap_remove(&d->flushes, &l->flush_at);
    mutex_unlock(&d->lock);

    ASSERT(before > 0);
    if (last) log_free(l);
}

void logdir_unpin_all(struct pinned *p) {
    for (size_t i = 0; i < p->count; i++) logdir_release(p->logs[i]);
    free(p->logs);
}

void logdir_each(struct logdir *d, void (*each)(void *to, struct log *l), void *to) {
    struct pinned p = logdir_pin_all(d);
    for (size_t i = 0; i < p.count; i++) each(to, p.logs[i]);
    logdir_unpin_all(&p);
}

struct log *logdir_add(struct logdir *d, const char *name, const struct log_config *config) {
    struct log *l = log_new(d, name, config);
    if (!l) return NULL;
    void *before = hashmap_put(&d->logs, l->name, strlen(l->name), l);
    ASSERT(!before);
    return l;
}

int logdir_create_log(struct logdir *d, const char *topic, int32_t partition, const struct uuid *topic_id,
                      const struct log_config *config, struct log **out) {
    char name[320];
    ASSERT(partition >= 0);
    if (logdir_is_offline(d)) return OE_OFFLINE;
    if (snprintf(name, sizeof name, "%s-%d", topic, partition) >= (int)sizeof name) return OE_INVALID;
    mutex_lock(&d->lock);
    struct log *l = logdir_get(d, name) ? NULL : logdir_add(d, name, config);
    int err = l ? 0 : logdir_get(d, name) ? OE_EXISTS : OE_INVALID;
    mutex_unlock(&d->lock);
    if (err) return err;
    if (topic_id) l->topic_id = *topic_id;
    l->known_offsets = START_AND_END_KNOWN;
    *out = l;
    return 0;
}

int logdir_create_future(struct logdir *to, const struct log *l, struct log **future) {
    char name[320];
    uint64_t a = logdir_random(to), b = logdir_random(to);
    ASSERT(!l->future);
    if (logdir_is_offline(to)) return OE_OFFLINE;

    /* A long name shortens the id. Only if no digit of that would fit is the topic's name cut. */
    enum { NAME_BYTES = 255, ID_DIGITS = 32 };
    char id[ID_DIGITS + 1];
    snprintf(id, sizeof id, "%016llx%016llx", (unsigned long long)a, (unsigned long long)b);
    int room = NAME_BYTES - (int)(strlen(l->name) + strlen(".-future"));
    int digits = room > 0 ? room : ID_DIGITS, topic_len = l->topic_len - (room > 0 ? 0 : ID_DIGITS - room);
    snprintf(name, sizeof name, "%.*s-%d.%.*s-future", topic_len, l->name, l->partition, digits, id);

    mutex_lock(&to->lock);
    struct log *f = logdir_add(to, name, l->config);
    mutex_unlock(&to->lock);
    if (!f) return OE_INVALID;
    f->topic_id = l->topic_id;
    f->known_offsets = START_AND_END_KNOWN;
    *future = f;
    return 0;
}

/* ---- opening ---- */

static int make_root(struct logdir *d) {
    int err = fs_mkdir(d->fs, d->path);
    if (err) return err == OE_EXISTS ? 0 : err;
    const char *slash = strrchr(d->path, '/');
    char *parent = slash ? xstrndup(d->path, slash == d->path ? 1 : (size_t)(slash - d->path)) : xstrdup(".");
    err = fs_sync_dir(d->fs, parent);
    free(parent);
    return err;
}

static struct logdir *new_logdir(const struct logdir_options *o) {
    struct logdir *d = xcalloc(1, sizeof *d);
    mutex_init(&d->lock);
    mutex_init(&d->clean_points);
    mutex_init(&d->first_change);
    mutex_init(&d->syncing);
    mutex_init(&d->checkpointing);
    cond_init(&d->name_freed);
    d->fs = o->fs;
    d->path = xstrdup(o->path);
    d->config = o->config;
    d->own_files = o->files ? NULL : open_files_create(o->fs, 0);
    d->files = o->files ? o->files : d->own_files;
    d->on_offline = o->on_offline;
    d->on_damage = o->on_damage;
    d->owner = o->owner;
    d->reserve = reserve_create(d);
    journal_init(&d->journal, d, o->journal_bytes);
    hashmap_init(&d->logs, 0x6c6f67646972);
    hashmap_init(&d->missing, 0x6d697373);
    hashmap_init(&d->taken, 0x74616b656e);
    hashmap_init(&d->gone, 0x676f6e65);
    hashmap_init(&d->gone_before, 0x676f6e65);
    random_seed(&d->random, (uint64_t)o->now_ms ^ hash_bytes(d->path, strlen(d->path), 1));
    return d;
}

struct logdir *logdir_open_offline(const struct logdir_options *o, int err) {
    struct logdir *d = new_logdir(o);
    d->clean_epoch = -1;
    logdir_fail(d, err);
    return d;
}

int logdir_open(const struct logdir_options *o, struct logdir **out) {
    if (strlen(o->path) >= LOG_DIR_PATH) return OE_INVALID;
    struct logdir *d = new_logdir(o);
    char lock[LOG_PATH];
    snprintf(lock, sizeof lock, "%s/" LOCK_NAME, d->path);
    int err = make_root(d);
    if (!err) err = fs_lock(d->fs, lock, &d->lock_file);
    if (!err) err = fs_stat(d->fs, lock, &d->lock_stat);
    if (!err) reserve_open(d);
    if (!err) err = logdir_load(d, o);
    if (err) {
        logdir_abandon(d);
        return err;
    }
    *out = d;
    return 0;
}

/* ---- closing ---- */

static void free_all(struct logdir *d, bool stopped) {
    write_marks_end(d, stopped);
    journal_free(&d->journal);
    hashmap_each (struct log, log, &d->logs) log_free(log);
    hashmap_free(&d->logs);
    stored_logs_free(&d->stored);
    ASSERT(!d->flushes.count);
    heap_free(&d->flushes);
    logdir_free_gone(&d->gone);
    logdir_free_gone(&d->gone_before);
    hashmap_free_with_values(&d->missing);
    logdir_free_names(d);
    logdir_free_strays(d);
    aside_free(d);
    reserve_free(d->reserve);
    for (int i = 0; i < d->doomed.n; i++) free(d->doomed.at[i].path);
    vec_free(&d->doomed);
    file_unref(d->lock_file);
    open_files_free(d->own_files);
    mutex_destroy(&d->lock);
    mutex_destroy(&d->clean_points);
    mutex_destroy(&d->first_change);
    mutex_destroy(&d->syncing);
    mutex_destroy(&d->checkpointing);
    cond_destroy(&d->name_freed);
    free(d->path);
    free(d);
}

void logdir_abandon(struct logdir *d) { free_all(d, false); }

enum { VERIFY_MS = 3000 /* the time that a stop may spend on verifying */, HELD_MS = 1000 };

/* Everything of the log is in its files. OE_AGAIN: it is still to be verified, or a thread that the stop does
 * not wait for keeps its lock. */
static int close_log(struct log *l, int64_t now_ms) {
    if (l->unverified && !logdir_verifies(l->dir)) return OE_AGAIN;
    if (leaving && !log_lock_within(l, HELD_MS)) return OE_AGAIN;
    if (!leaving) log_lock(l);
    int err = l->unverified && !l->deleted ? log_open(l, now_ms) : 0;
    if (err == OE_OFFLINE && !logdir_is_offline(l->dir)) err = OE_AGAIN;
    if (err || l->deleted) {
        log_unlock(l);
        return err;
    }
    if (l->open) {
        log_note_start(l);
        err = log_close_idle(l, now_ms);
        if (err == OE_AGAIN && !l->open->count) err = 0; /* an epoch and no records: nothing to keep */
    }
    log_unlock(l);
    return err;
}

/* The epochs of all logs reach Kafka's files, for the price of one more sync instead of some for each log. */
static int file_notes(struct logdir *d, const struct pinned *p) {
    char path[LOG_PATH];
    bool any = false;
    for (size_t i = 0; i < p->count; i++) {
        struct log *l = p->logs[i];
        if (!l->noted) continue;
        log_path(l, path);
        int err = epochs_file_note(d->fs, path);
        if (err) return err;
        l->noted = false;
        any = true;
    }
    return any ? logdir_sync(d, logdir_next_sync(d)) : 0;
}

/* left: logs that are not verified yet; there is no marker then. */
static int stop_all(struct logdir *d, const struct pinned *p, int64_t now_ms, int *left) {
    int err = 0;
    for (size_t i = 0; !err && i < p->count; i++) {
        err = close_log(p->logs[i], now_ms);
        if (err == OE_AGAIN) ++*left, err = 0;
    }
    if (*left && leaving) return OE_AGAIN;
    if (!err && d->was_clean && !atomic_load(&d->changing) && !d->stale && !logdir_marks_moved(d))
        return d->broker_epoch == d->marked_epoch && uuid_equal(&d->asked, &d->marked_asked)
                   ? 0
                   : stop_marker_write(d);
    if (err) return err;
    if ((err = logdir_begin_changes(d))) return err;
    if ((err = logdir_sync(d, logdir_next_sync(d))) || (err = file_notes(d, p))) return err;
    if ((err = journal_files_remove(d->fs, d->path, (int)(d->journal.oldest % 2)))) return err;
    for (size_t i = 0; i < p->count; i++) {
        struct log *l = p->logs[i];
        if (log_knows_offsets(l)) l->recovery_point = l->end;
        if (log_knows_offsets(l)) l->checksums_synced = l->checksums_written;
    }
    if ((err = *left ? logdir_checkpoint(d) : logdir_checkpoint_at_stop(d))) return err;
    return *left ? 0 : stop_marker_write(d);
}

static int stop(struct logdir *d, int64_t now_ms, int *left) {
    *left = 0;
    if (logdir_is_offline(d)) return OE_OFFLINE;
    atomic_store(&d->verify_until, clock_mono_ms() + VERIFY_MS);
    struct pinned p = logdir_pin_all(d);
    int err = stop_all(d, &p, now_ms, left);
    logdir_unpin_all(&p);
    return err;
}

bool logdir_leave(struct logdir *d, int64_t now_ms) {
    int left;
    leaving = d;
    atomic_store(&d->left, true);
    int err = stop(d, now_ms, &left);
    leaving = NULL;
    return !err && !left;
}

int logdir_close(struct logdir *d, int64_t now_ms) {
    int left, err = stop(d, now_ms, &left);
    if (err) LOG_ERROR("storage", "%s is not closed cleanly: %s", d->path, oerr_text(err));
    if (left)
        LOG_INFO("storage",
                 "%s: %d partitions are still to be verified after a crash: the next start will finish that",
                 d->path, left);
    if (!err && logdir_is_full(d)) reserve_keep(d); /* the next start will need it */
    free_all(d, !err && !left);
    return err;
}
