/* Ends the active segment and begins the next one: at once, or with the rest left to a job (roll.h). Called
 * by append.c, and by whatever must delete or repair the active segment. */
#include "node/storage/roll.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "node/storage/directory/logdir.h"
#include "node/storage/log_internal.h"

enum { UNFINISHED_MAX = 16 };

/* Bytes for one file. */
struct roll_write {
    char *path;     /* NULL: there is nothing to do */
    unsigned flags; /* for fs_open */
    int64_t at;
    uint8_t *bytes;
    size_t len;
};
enum { WRITE_TIMES, WRITE_OFFSETS, WRITE_SNAPSHOT, WRITE_CHECKSUMS, WRITES };

struct roll {
    struct roll *next; /* with the log's lock */
    _Atomic int refs;

    /* Constant. */
    struct logdir *dir;
    int64_t old_base, base;
    struct roll_write writes[WRITES];
    int64_t replaced_snapshot; /* an extra one, which goes when the new one is there; -1: none */
    char *replaced_path;

    struct mutex lock; /* held while it is written */
    _Atomic bool is_written;
    bool lacks_only_checksums; /* with err */
    int err;
};

static void unref_roll(struct roll *r) {
    if (atomic_fetch_sub(&r->refs, 1) > 1) return;

    for (int i = 0; i < WRITES; i++) {
        free(r->writes[i].path);
        free(r->writes[i].bytes);
    }
    free(r->replaced_path);
    mutex_destroy(&r->lock);
    free(r);
}

/* ---- writing; without the log's lock ---- */

/* OE_NOTFOUND: a file that should be there is gone, or has another size. */
static int write_file(struct fs *fs, const struct roll_write *w) {
    struct file *file = NULL;
    if (!w->path) return 0;

    int err = fs_open(fs, w->path, w->flags, &file);
    if (!err && w->at && file_size(file) != w->at) err = OE_NOTFOUND;
    if (!err && w->len) err = file_pwrite(file, w->bytes, w->len, w->at);
    file_unref(file);
    return err;
}

static int write_files(struct roll *r) {
    struct fs *fs = logdir_fs(r->dir);
    int err = logdir_is_offline(r->dir) ? OE_OFFLINE : 0;
    for (int i = 0; !err && i < WRITE_CHECKSUMS; i++) err = write_file(fs, &r->writes[i]);

    if (!err && r->replaced_path) {
        err = fs_unlink(fs, r->replaced_path);
        if (err == OE_NOTFOUND) err = 0;
    }

    r->lacks_only_checksums = !err;
    return err ? err : write_file(fs, &r->writes[WRITE_CHECKSUMS]);
}

/* The log's first unfinished roll. Returns when this thread or another one has written it. */
static void write_roll(struct roll *r) {
    mutex_lock(&r->lock);
    if (!r->is_written) r->err = write_files(r);
    r->is_written = true;
    mutex_unlock(&r->lock);
}

/* ---- finishing; with the log's lock ---- */

static void note_indexes_written(struct log *l, const struct roll *r) {
    struct segment *old = log_find_segment(l, r->old_base);
    if (old->files && old->files->indexed) {
        old->files->lacks_index_files = false;
        index_note_tail_written(&old->files->times);
        index_note_tail_written(&old->files->offsets);
    }
}

/* Leaves the log as a recovery would find it without the roll's writes: indexes are rebuilt when they are
 * needed, and an earlier snapshot stands in. */
static int give_up_writes(struct log *l, const struct roll *r) {
    struct producers *producers = &l->open->producers;
    char dir[LOG_PATH];
    log_path(l, dir);

    checksums_touch(l, log_find_segment(l, r->old_base));
    checksums_touch(l, log_find_segment(l, r->base));
    if (r->lacks_only_checksums) {
        note_indexes_written(l, r);
        return 0;
    }

    LOG_LIMITED(LOG_WARN, "storage",
                "%s: the indexes of segment %lld could not be saved, and will be rebuilt", l->name,
                (long long)r->old_base);
    if (r->replaced_path) producers_found_snapshot(producers, r->replaced_snapshot);
    int err = segment_drop_index(l, log_find_segment(l, r->old_base));
    if (!err && r->writes[WRITE_SNAPSHOT].path)
        err = producers_delete_snapshot(producers, log_fs(l), dir, r->base);
    return err;
}

/* The first roll has failed. The later ones cannot be written either: their checksums would follow its. */
static void give_up_rolls(struct log *l) {
    struct log_open *o = l->open;
    struct roll *first = o->rolls;
    int err = first->err;
    o->rolls = NULL;
    o->checksums.size = first->writes[WRITE_CHECKSUMS].at;

    /* These say nothing against the disk. */
    if (err == OE_DESCRIPTORS || err == OE_NOSPC || err == OE_NOTFOUND) err = 0;
    for (struct roll *r = first, *next; r; r = next) {
        next = r->next;
        if (!err) err = give_up_writes(l, r);
        unref_roll(r);
    }

    if (!err) err = checksums_save(l);
    if (err) log_failed(l, err, "rolling");
}

/* Takes the rolls off the list that are written, up to one that has failed. */
static void collect_written(struct log *l) {
    for (struct roll *r; (r = l->open->rolls) && r->is_written && !r->err;) {
        l->open->rolls = r->next;
        note_indexes_written(l, r);
        unref_roll(r);

        l->checksums_written++;
        write_marks_note_checksums(l);
    }
}

bool log_has_unfinished_rolls(struct log *l) {
    if (!l->open || !l->open->rolls) return false;

    collect_written(l);
    return l->open->rolls != NULL;
}

void log_finish_rolls(struct log *l) {
    ASSERT(log_has_turn(l));
    if (!log_has_unfinished_rolls(l)) return;

    enum log_hold hold = log_change_hold(l, HOLD_EXCLUDES_READERS);
    while (log_has_unfinished_rolls(l)) {
        write_roll(l->open->rolls);
        if (l->open->rolls->err) give_up_rolls(l);
    }
    log_change_hold(l, hold);
}

/* Gives up the lock while the first unfinished roll is written. */
static void write_first_roll(struct log *l) {
    struct roll *r = l->open->rolls;
    if (r->is_written && r->err) {
        log_finish_rolls(l);
        return;
    }

    atomic_fetch_add(&r->refs, 1);
    log_unlock(l);
    write_roll(r);
    unref_roll(r);
    log_lock_beside_rolls(l);
}

void log_await_rolls(struct log *l) {
    /* Appends may add rolls as quickly as they are written. */
    for (int i = 0; i < 2 * UNFINISHED_MAX && log_has_unfinished_rolls(l); i++) write_first_roll(l);
    log_finish_rolls(l);
}

void log_lock_to_append(struct log *l) {
    log_lock_beside_rolls(l);
    l->may_defer_rolls = true;
}

bool log_wants_roll_job(struct log *l) {
    if (!l->open || !l->open->rolls || l->has_roll_job) return false;
    l->has_roll_job = true;
    return true;
}

void log_write_rolls(struct log *l) {
    log_lock_beside_rolls(l);
    while (log_has_unfinished_rolls(l)) write_first_roll(l);
    l->has_roll_job = false;
    log_unlock(l);
}

void log_drop_rolls(struct log *l) {
    for (struct roll *r; (r = l->open->rolls);) {
        l->open->rolls = r->next;
        unref_roll(r);
    }
}

/* ---- a roll that leaves its writes to a job ---- */

static char *copy_path(const struct log *l, int64_t base, const char *suffix) {
    char path[LOG_PATH];
    log_file_path(l, base, suffix, path);
    return xstrdup(path);
}

/* The file is created even if the index has no entry. */
static struct roll_write prepare_index(const struct log *l, int64_t base, const struct index *x,
                                       const char *suffix) {
    size_t len = (size_t)(x->count - x->on_disk) * x->entry;
    if (x->on_disk && !len) return (struct roll_write){0};

    return (struct roll_write){.path = copy_path(l, base, suffix),
                               .flags = FS_WRITE | FS_CREATE,
                               .at = (int64_t)x->on_disk * x->entry,
                               .bytes = len ? memcpy(xmalloc(len), x->tail, len) : NULL,
                               .len = len};
}

static void prepare_snapshot(struct log *l, struct roll *r) {
    struct roll_write *w = &r->writes[WRITE_SNAPSHOT];
    w->bytes = producers_take_snapshot(&l->open->producers, &w->len, &r->replaced_snapshot);
    if (!w->bytes) return;

    w->path = copy_path(l, r->base, ".snapshot");
    w->flags = FS_WRITE | FS_CREATE | FS_TRUNC;
    if (r->replaced_snapshot >= 0) r->replaced_path = copy_path(l, r->replaced_snapshot, ".snapshot");
}

static void prepare_checksums(struct log *l, struct roll_write *w) {
    char path[LOG_PATH];
    identity_checksums_path(l, path);

    *w = (struct roll_write){.path = xstrdup(path), .flags = FS_WRITE, .at = l->open->checksums.size};
    w->bytes = checksums_take_roll(l, &w->len);
}

static int count_unfinished(const struct log *l) {
    int n = 0;
    for (const struct roll *r = l->open->rolls; r; r = r->next) n++;
    return n;
}

/* Would a kill before the roll's writes do no harm? */
static bool survives_kill(const struct log *l) {
    const struct segment *old = log_active(l);

    /* Apache Kafka believes index files that end before the recovery point's segment. */
    if (l->recovery_point == l->end && !old->files->lacks_index_files) return false;

    /* Reading the old segment again takes the snapshot at its base, and one at the log start is dropped. */
    return !old->base || log_start_offset(l) < old->base;
}

/* Is there nothing to save but the roll itself? */
static bool may_defer(struct log *l, int64_t base) {
    const struct log_open *o = l->open;
    if (!l->may_defer_rolls || !o->count || base != l->end || o->epochs.taken) return false;

    const struct segment_files *f = log_active(l)->files;
    return f && f->indexed && log_active(l)->max_timestamp != NOT_KNOWN && !index_tail_full(&f->times) &&
           checksums_can_take_roll(l) && producers_can_take_snapshot(&o->producers) && survives_kill(l);
}

/* OE_AGAIN: it has not begun, and must write everything itself. */
static int roll_and_defer(struct log *l, int64_t base, int64_t now_ms) {
    struct log_open *o = l->open;
    if (log_has_unfinished_rolls(l) && count_unfinished(l) == UNFINISHED_MAX) {
        if (!log_release_state(l)) return OE_AGAIN;
        write_roll(o->rolls);
        log_retake_state(l, true);
        if (o->rolls->err) return OE_AGAIN;
        collect_written(l);
    }

    /* The new segment's descriptor may be the old one's, but its indexes stay as long as they have a tail. */
    struct segment *old = log_active(l);
    if (old->max_timestamp > old->files->last_time_entry) segment_add_time(old);
    checksums_touch(l, old);
    struct roll *r = xcalloc(1, sizeof *r);
    *r = (struct roll){.refs = 1, .dir = l->dir, .old_base = old->base, .base = base};
    mutex_init(&r->lock);
    r->writes[WRITE_TIMES] = prepare_index(l, old->base, &old->files->times, ".timeindex");
    r->writes[WRITE_OFFSETS] = prepare_index(l, old->base, &old->files->offsets, ".index");

    int err = segment_trim(l, old);
    if (!err) err = log_add_active_segment(l, base, now_ms);
    if (err) {
        unref_roll(r);
        return err;
    }

    o->producers.end_offset = base;
    prepare_snapshot(l, r);
    prepare_checksums(l, &r->writes[WRITE_CHECKSUMS]);
    struct roll **last = &o->rolls;
    while (*last) last = &(*last)->next;
    *last = r;

    o->unpersisted = o->since_snapshot = 0;
    o->rolled = true;
    logdir_flush_at(l, log_flush_due(l));
    return 0;
}

/* ---- a roll that writes everything itself ---- */

/* Completes the indexes of the active segment, and gives back what was preallocated for it. */
static int finish_active(struct log *l) {
    struct segment *s = log_active(l);
    int err = segment_index(l, s);
    if (!err) segment_max_timestamp(l, s, &err);
    if (!err) err = log_flush_index(l, s);
    l->open->unpersisted = 0;
    if (!err) err = segment_finish(l, s);
    if (!err) err = segment_trim(l, s);
    return err;
}

int log_roll_at(struct log *l, int64_t base, int64_t now_ms) {
    struct log_open *o = l->open;
    int err = log_write_queue(l, now_ms);
    if (err) return err;
    ASSERT(!o->queued && !o->aborts.n); /* they belong to the old segment */

    err = may_defer(l, base) ? roll_and_defer(l, base, now_ms) : OE_AGAIN;
    if (err != OE_AGAIN) return err;

    log_finish_rolls(l);
    if (log_is_offline(l)) return OE_OFFLINE;
    if (base > l->end) log_exclude_readers(l);

    if (o->count) {
        ASSERT(base > log_active(l)->base && base >= l->end);
        err = finish_active(l);
        if (!err && base > l->end) err = checksums_allow_gap(l);
        if (err) return err;
        checksums_touch(l, log_active(l));
    }

    /* With a snapshot at its base, the new segment can be recovered without reading the older ones. */
    char dir[LOG_PATH];
    log_path(l, dir);
    o->producers.end_offset = base;
    bool released =
        log_release_state(l); /* readers use only the lists of transactions, and a snapshot does not */
    err = producers_snapshot_begin(&o->producers, log_fs(l), dir, false);
    log_retake_state(l, released);
    if (err) return err;
    o->since_snapshot = 0;

    o->rolled = true;
    logdir_flush_at(l, log_flush_due(l));
    err = log_add_active_segment(l, base, now_ms);
    return err ? err : checksums_save(l);
}

int log_skip_to(struct log *l, int64_t offset, int64_t now_ms) {
    ASSERT(offset > l->end && !l->open->queued);
    int err = log_prepare(l, now_ms);
    if (!err) err = log_roll_at(l, offset, now_ms);
    if (err) return log_failed(l, err, "rolling");

    l->end = l->open->next_offset = offset;
    write_marks_note(l);
    log_check(l);
    return 0;
}

int log_roll(struct log *l, int64_t now_ms) {
    int err = log_prepare(l, now_ms);
    if (err) return log_failed(l, err, "rolling");
    if (!log_active(l)->size && !l->open->queued) return 0;

    err = log_roll_at(l, l->open->next_offset, now_ms);
    return err ? log_failed(l, err, "rolling") : 0;
}
