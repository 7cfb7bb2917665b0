/* The checkpoints that a log directory writes while it runs, and the steps before its first change. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/crc32c.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "node/storage/directory/checkpoint.h"
#include "node/storage/directory/logdir_internal.h"

enum { LATE_MS = 1000 }; /* a loop may take the time of an append so much earlier */

/* ---- the first change ---- */

static int begin(struct logdir *d) {
    char marker[LOG_PATH];
    snprintf(marker, sizeof marker, "%s/" CLEAN_MARKER, d->path);
    int err = write_marks_bind(d);
    if (err) return err;
    err = fs_unlink(d->fs, marker);
    if (err == OE_NOTFOUND && !d->was_clean) return 0;
    if (err && err != OE_NOTFOUND) return err;
    write_marks_set_unmarked(d, true);
    return fs_sync_dir(d->fs, d->path); /* also where an earlier try got no further */
}

int logdir_begin_changes(struct logdir *d) {
    if (atomic_load_explicit(&d->changing, memory_order_acquire)) return 0;
    if (logdir_is_offline(d)) return OE_OFFLINE;
    mutex_lock(&d->first_change);
    int err = d->changing ? 0 : begin(d);
    if (!err) atomic_store_explicit(&d->changing, true, memory_order_release);
    mutex_unlock(&d->first_change);
    return err;
}

/* ---- logs that are gone ---- */

void logdir_add_gone(struct logdir *d, const char *name) {
    size_t n = strlen(name);
    if (hashmap_get(&d->gone, name, n)) return;
    char *own = xstrdup(name);
    hashmap_put(&d->gone, own, n, own);
}

void logdir_free_gone(struct hashmap *gone) { hashmap_free_with_values(gone); }

/* What is gone from now on may be in the lines that are about to be made. */
static void begin_gone(struct logdir *d) {
    mutex_lock(&d->lock);
    logdir_free_gone(&d->gone_before);
    struct hashmap none = d->gone_before;
    d->gone_before = d->gone;
    d->gone = none;
    mutex_unlock(&d->lock);
}

bool logdir_has_gone(struct logdir *d, const char *name) {
    mutex_lock(&d->lock);
    bool has = hashmap_get(&d->gone, name, strlen(name)) || hashmap_get(&d->gone_before, name, strlen(name));
    mutex_unlock(&d->lock);
    return has;
}

/* ---- recovery points and starts ---- */

struct lines {
    struct strbuf points, starts;
    int point_count, start_count;
};

static void add_line(struct strbuf *b, int *count, const struct log *l, int64_t offset) {
    ASSERT(offset >= 0);
    strbuf_addf(b, "%.*s %d %lld\n", l->topic_len, l->name, l->partition, (long long)offset);
    ++*count;
}

static void add_lines(struct lines *x, struct log *l) {
    log_lock(l);
    if (l->open) log_note_start(l);
    if (l->on_disk && !l->future && !l->deleted) {
        ASSERT(!l->open || l->recovery_point <= l->end); /* one that is too high hides what was lost */
        add_line(&x->points, &x->point_count, l, l->recovery_point);
        l->cut_known = true;
        if (l->start_inside || log_has_remote(l))
            add_line(&x->starts, &x->start_count, l, log_start_offset(l));
    }
    log_unlock(l);
}

static int write_recovery_points(struct logdir *d, const struct lines *x) {
    int err = checkpoint_prepare(d->fs, d->path, RECOVERY_POINTS, x->point_count, &x->points);
    if (!err) err = write_marks_checkpoints(d);
    return err ? err : checkpoint_commit(d->fs, d->path, RECOVERY_POINTS);
}

/* ---- the checksum of the starts ---- */

/* A start that is too high deletes records on all replicas, and Kafka's file has no checksum. So STARTS_SUM
 * has one, and the time of the recovery points, which every broker that runs here writes again:
 *
 *   time in ms | CRC-32C of the starts | CRC-32C of these two
 *
 * It is absent while they are being written. So it needs no sync. */
enum { SUM_BYTES = 16, STARTS_LIMIT = 256 << 20 };

static int compute_starts_sum(struct logdir *d, uint8_t sum[SUM_BYTES]) {
    char path[LOG_PATH + 40];
    struct fs_stat st;
    uint8_t *starts;
    size_t n;
    snprintf(path, sizeof path, "%s/" RECOVERY_POINTS, d->path);
    int err = fs_stat(d->fs, path, &st);
    snprintf(path, sizeof path, "%s/" LOG_STARTS, d->path);
    if (!err) err = fs_read_all(d->fs, path, STARTS_LIMIT, &starts, &n);
    if (err) return err;

    put_i64(sum, st.mtime_ms);
    put_u32(sum + 8, crc32c(0, starts, n));
    put_u32(sum + 12, crc32c(0, sum, 12));
    free(starts);
    return 0;
}

static int remove_starts_sum(struct logdir *d) {
    char path[LOG_PATH + 40];
    snprintf(path, sizeof path, "%s/" STARTS_SUM, d->path);
    int err = d->has_starts_sum ? fs_unlink(d->fs, path) : 0;
    if (err && err != OE_NOTFOUND) return err;
    d->has_starts_sum = false;
    return 0;
}

static int write_starts_sum(struct logdir *d) {
    char path[LOG_PATH + 40];
    uint8_t sum[SUM_BYTES];
    snprintf(path, sizeof path, "%s/" STARTS_SUM, d->path);
    d->has_starts_sum = true;
    int err = compute_starts_sum(d, sum);
    return err ? err : fs_replace(d->fs, path, sum, sizeof sum);
}

bool logdir_starts_are_damaged(struct logdir *d) {
    char path[LOG_PATH + 40];
    uint8_t now[SUM_BYTES], *then;
    size_t n;
    snprintf(path, sizeof path, "%s/" STARTS_SUM, d->path);
    int err = fs_read_all(d->fs, path, SUM_BYTES + 1, &then, &n);
    d->has_starts_sum = err != OE_NOTFOUND;
    if (err) return false;

    bool whole = n == SUM_BYTES && get_u32(then + 12) == crc32c(0, then, 12);
    bool damaged = whole && !compute_starts_sum(d, now) && get_i64(now) == get_i64(then) &&
                   get_u32(now + 8) != get_u32(then + 8);
    free(then);
    return damaged;
}

/* ---- high watermarks ---- */

void logdir_mark_moved(struct logdir *d) { /* by every append: mostly it is known already */
    if (!atomic_load_explicit(&d->marks_moved, memory_order_relaxed)) atomic_store(&d->marks_moved, true);
}

bool logdir_marks_moved(const struct logdir *d) { return atomic_load(&d->marks_moved); }

static int checkpoint_high_watermarks(struct logdir *d, bool durable) {
    struct strbuf lines;
    int count = 0;
    strbuf_init(&lines, SIZE_MAX / 2);
    struct pinned p = logdir_pin_all(d);
    for (size_t i = 0; i < p.count; i++) {
        struct log *l = p.logs[i];
        log_lock(l);
        if (l->on_disk && !l->future && !l->deleted) add_line(&lines, &count, l, l->high_watermark);
        log_unlock(l);
    }
    logdir_unpin_all(&p);
    int err = durable ? checkpoint_write(d->fs, d->path, HIGH_WATERMARKS, count, &lines)
                      : checkpoint_replace(d->fs, d->path, HIGH_WATERMARKS, count, &lines);
    strbuf_free(&lines);
    return err;
}

/* The logs that were used since the last time, before their marks are written: one that moves from here on is
 * looked for next time. */
static int look_for_logs(struct logdir *d) {
    int err = 0;
    int64_t since = d->looked_ms - LATE_MS;
    atomic_store(&d->marks_moved, false);
    d->looked_ms = clock_wall_ms();
    struct pinned p = logdir_pin_all(d);
    for (size_t i = 0; i < p.count && !err; i++) err = logdir_look_for(d, p.logs[i], since);
    logdir_unpin_all(&p);
    return err;
}

int logdir_checkpoint_marks(struct logdir *d) {
    if (logdir_is_offline(d)) return OE_OFFLINE;
    if (!atomic_load(&d->changing) || !logdir_marks_moved(d)) return 0;
    int err = look_for_logs(d);
    if (!err) err = checkpoint_high_watermarks(d, false);
    if (err) logdir_fail(d, err);
    return err;
}

/* ---- clean points ---- */

void logdir_set_clean_point(struct log *l, int64_t offset) {
    ASSERT(offset >= -1 && log_is_locked(l));
    if (l->clean_point == offset) return;
    l->clean_point = offset;
    l->clean_again_ms = 0;
    atomic_store(&l->dir->clean_points_changed, true);
}

static int write_clean_points(struct logdir *d) {
    struct strbuf lines;
    int count = 0;
    if (!atomic_exchange(&d->clean_points_changed, false)) return 0;
    strbuf_init(&lines, SIZE_MAX / 2);
    struct pinned p = logdir_pin_all(d);
    for (size_t i = 0; i < p.count; i++) {
        const struct log *l = p.logs[i]; /* without its lock, which a recovery after a power cut may hold */
        int64_t point = l->clean_point;
        if (point >= 0 && !l->future && !l->deleted) add_line(&lines, &count, l, point);
    }
    logdir_unpin_all(&p);
    int err = logdir_begin_changes(d);
    if (!err) err = checkpoint_write(d->fs, d->path, CLEAN_POINTS, count, &lines);
    strbuf_free(&lines);
    return err;
}

int logdir_write_clean_points(struct logdir *d) {
    if (logdir_is_offline(d)) return OE_OFFLINE;
    mutex_lock(&d->clean_points);
    int err = write_clean_points(d);
    mutex_unlock(&d->clean_points);
    if (err) logdir_fail(d, err);
    return err;
}

int logdir_write_oldest_times(struct logdir *d, const struct pinned *p) {
    struct strbuf lines;
    int count = 0;
    strbuf_init(&lines, SIZE_MAX / 2);
    for (size_t i = 0; i < p->count; i++) {
        const struct log *l = p->logs[i];
        if (l->on_disk && !l->future && !l->deleted && l->oldest >= 0) add_line(&lines, &count, l, l->oldest);
    }
    int err = checkpoint_replace(d->fs, d->path, OLDEST_TIMES, count, &lines);
    strbuf_free(&lines);
    return err;
}

int logdir_checkpoint(struct logdir *d) {
    struct lines x = {.point_count = 0};
    int err;
    if (logdir_is_offline(d)) return OE_OFFLINE;
    if (!atomic_load(&d->changing) && !d->stale) return 0;
    if ((err = look_for_logs(d))) return err;
    strbuf_init(&x.points, SIZE_MAX / 2);
    strbuf_init(&x.starts, SIZE_MAX / 2);
    begin_gone(d);
    struct pinned p = logdir_pin_all(d);
    for (size_t i = 0; i < p.count; i++) add_lines(&x, p.logs[i]);
    /* Starts first: a start that is too low only shows what was deleted, a recovery point above lost data
     * would hide the loss. */
    err = logdir_begin_changes(d);
    if (!err) err = remove_starts_sum(d);
    if (!err) err = checkpoint_write(d->fs, d->path, LOG_STARTS, x.start_count, &x.starts);
    if (!err) err = write_recovery_points(d, &x);
    if (!err && x.start_count) err = write_starts_sum(d);
    if (!err) err = segment_list_write(d);
    if (!err) err = checkpoint_high_watermarks(d, true);
    if (!err) err = logdir_write_clean_points(d); /* before a cut's mark goes */
    mutex_lock(&d->lock);
    if (!err) logdir_free_gone(&d->gone_before);
    mutex_unlock(&d->lock);
    if (!err) d->stale = false;
    strbuf_free(&x.points);
    strbuf_free(&x.starts);
    for (size_t i = 0; i < p.count && !err; i++) {
        log_lock(p.logs[i]);
        log_cut_done(p.logs[i]);
        log_unlock(p.logs[i]);
    }
    logdir_unpin_all(&p);
    if (err) logdir_fail(d, err);
    return err;
}
