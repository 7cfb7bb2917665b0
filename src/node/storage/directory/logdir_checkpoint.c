/* What a log directory writes while it runs: Kafka's checkpoints and the manifest. Also the steps before its
 * first change. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "node/storage/directory/checkpoint.h"
#include "node/storage/directory/logdir_internal.h"
#include "node/storage/producers/open_txns.h"

enum { LATE_MS = 1000 }; /* a loop may take the time of an append so much earlier */

/* ---- the first change ---- */

static int begin(struct logdir *d) {
    int err = write_marks_bind(d);
    if (err) return err;
    err = stop_marker_remove(d);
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

/* What is gone from now on may be in the lines that are about to be written. */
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
    struct strbuf manifest;
};

static void add_line(struct strbuf *b, int *count, const struct log *l, int64_t offset) {
    ASSERT(offset >= 0);
    strbuf_addf(b, "%.*s %d %lld\n", l->topic_len, l->name, l->partition, (long long)offset);
    ++*count;
}

/* With the log's lock. */
static void add_manifest_entry(struct strbuf *content, const struct log *l) {
    if ((!l->on_disk && !l->lacks_files) || l->future || l->deleted) return;

    int64_t end = l->known_offsets == OFFSETS_UNKNOWN ? l->recovery_point : l->end;
    if (end < l->written) end = l->written;
    if (end < l->reached) end = l->reached;
    struct manifest_entry entry = {.topic_id = uuid_is_zero(&l->topic_id) ? l->listed_id : l->topic_id,
                                   .start = log_start_offset(l),
                                   .recovery_point = l->recovery_point,
                                   .end = end,
                                   .high_watermark = l->high_watermark,
                                   .clean_point = l->clean_point,
                                   .oldest = l->oldest,
                                   .checksums_written = l->checksums_written,
                                   .checksums_synced = l->checksums_synced,
                                   .start_inside = l->start_inside || log_has_remote(l),
                                   .lacks_files = l->lacks_files && !l->is_rebuilt,
                                   .replicated = l->replicated,
                                   .had_open_txns = log_may_have_open_txns(l)};
    memcpy(entry.name, l->name, strlen(l->name) + 1);
    manifest_add(content, &entry);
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
    add_manifest_entry(&x->manifest, l);
    log_unlock(l);
}

static int write_recovery_points(struct logdir *d, const struct lines *x) {
    int err = checkpoint_prepare(d->fs, d->path, RECOVERY_POINTS, x->point_count, &x->points);
    if (!err) err = write_marks_checkpoints(d);
    return err ? err : checkpoint_commit(d->fs, d->path, RECOVERY_POINTS);
}

/* ---- the manifest ---- */

void logdir_update_manifest_soon(struct logdir *d) {
    d->manifest_is_due = true;
    d->marks_moved = true;
}

/* With `checkpointing`. The names of the folders that it lists are durable. */
static int write_manifest(struct logdir *d, struct strbuf *content, bool stopped) {
    logdir_list_missing(d, content);
    d->manifest.lineage = d->lineage;
    d->manifest.generation++;
    d->manifest.broker_epoch = d->broker_epoch;
    d->manifest.stopped = stopped;
    return manifest_write(d->fs, d->path, &d->manifest, content);
}

static int update_manifest(struct logdir *d) {
    struct strbuf content;
    if (d->stale || !atomic_exchange(&d->manifest_is_due, false)) return 0;

    mutex_lock(&d->checkpointing);
    manifest_begin(&content);
    struct pinned p = logdir_pin_stored(d);
    for (size_t i = 0; i < p.count; i++) {
        struct log *l = p.logs[i];
        log_lock(l);
        if (l->open) log_note_start(l);
        add_manifest_entry(&content, l);
        log_unlock(l);
    }
    logdir_unpin_all(&p);

    int err = fs_sync_dir(d->fs, d->path);
    if (!err) err = write_manifest(d, &content, false);
    mutex_unlock(&d->checkpointing);
    strbuf_free(&content);
    return err;
}

void logdir_update_manifest(struct logdir *d) {
    int err = logdir_is_offline(d) || !atomic_load(&d->changing) ? 0 : update_manifest(d);
    if (err) logdir_fail(d, err);
}

/* ---- high watermarks ---- */

/* Every append comes here, and mostly finds the flag set. Writing it anyway would slow the other cores. */
static void set_flag(_Atomic bool *flag) {
    if (!atomic_load(flag)) atomic_store(flag, true);
}

void log_put_high_watermark(struct log *l, int64_t offset) {
    if (offset == l->high_watermark) return;

    struct log_group *group = l->group;
    l->high_watermark = offset;
    if (group) {
        set_flag(&group->is_outdated);
        set_flag(&group->is_unchecked);
    }
    set_flag(&l->dir->marks_moved);
}

bool logdir_marks_moved(const struct logdir *d) { return atomic_load(&d->marks_moved); }

static void renew_lines(struct logdir *d, struct log_group *group) {
    group->lines.len = 0;
    group->line_count = 0;

    struct pinned p = logdir_pin_group(d, group);
    for (size_t i = 0; i < p.count; i++) {
        struct log *l = p.logs[i];
        log_lock(l);
        if (l->on_disk && !l->future && !l->deleted)
            add_line(&group->lines, &group->line_count, l, l->high_watermark);
        log_unlock(l);
    }
    logdir_unpin_all(&p);
    ASSERT(strbuf_ok(&group->lines));
}

/* With `checkpointing`. */
static int checkpoint_high_watermarks(struct logdir *d, bool durable) {
    struct strbuf lines;
    int count = 0;
    strbuf_init(&lines, SIZE_MAX / 2);

    struct log_group *group;
    for (int i = 0; (group = logdir_group(d, i)); i++) {
        if (atomic_exchange(&group->is_outdated, false)) renew_lines(d, group);
        if (group->line_count) strbuf_add(&lines, group->lines.s, group->lines.len);
        count += group->line_count;
    }

    int err = durable ? checkpoint_write(d->fs, d->path, HIGH_WATERMARKS, count, &lines)
                      : checkpoint_replace(d->fs, d->path, HIGH_WATERMARKS, count, &lines);
    strbuf_free(&lines);
    return err;
}

/* Checks that the logs that were used since the last full checkpoint still have their files. Unless `all` is
 * set, it skips the groups in which no high watermark has moved. One that moves from here on is checked next
 * time. */
static int look_for_logs(struct logdir *d, bool all) {
    int err = 0;
    int64_t since = d->looked_ms - LATE_MS;
    atomic_store(&d->marks_moved, false);
    if (all) d->looked_ms = clock_wall_ms();

    struct log_group *group;
    for (int i = 0; !err && (group = logdir_group(d, i)); i++) {
        if (!atomic_exchange(&group->is_unchecked, false) && !all) continue;

        struct pinned p = logdir_pin_group(d, group);
        for (size_t k = 0; k < p.count && !err; k++) err = logdir_look_for(d, p.logs[k], since);
        logdir_unpin_all(&p);
    }
    return err;
}

int logdir_checkpoint_marks(struct logdir *d) {
    if (logdir_is_offline(d)) return OE_OFFLINE;
    if (!atomic_load(&d->changing) || !logdir_marks_moved(d)) return 0;
    int err = update_manifest(d); /* first, because the next step may find one of them gone */
    if (!err) err = look_for_logs(d, false);

    mutex_lock(&d->checkpointing);
    if (!err) err = checkpoint_high_watermarks(d, false);
    mutex_unlock(&d->checkpointing);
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
    struct pinned p = logdir_pin_stored(d);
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

/* ---- all of them ---- */

/* Starts first: a start that is too low only shows what was deleted, a recovery point above lost data would
 * hide the loss. The manifest names both files, and is written between them: if a crash left both newer than
 * it, they would pass for another program's (stop_marker.c). */
static int write_files(struct logdir *d, struct lines *x, bool stopped) {
    int err = logdir_begin_changes(d);
    if (!err) err = checkpoint_write(d->fs, d->path, LOG_STARTS, x->start_count, &x->starts);
    if (err) return err;

    d->manifest.log_starts_crc = checkpoint_crc_of(x->start_count, &x->starts);
    d->manifest.recovery_points_crc = checkpoint_crc_of(x->point_count, &x->points);
    d->manifest.log_starts_mtime_ms = checkpoint_mtime(d->fs, d->path, LOG_STARTS);
    err = write_manifest(d, &x->manifest, stopped);
    if (!err) err = write_recovery_points(d, x);
    if (!err) err = checkpoint_high_watermarks(d, true);
    if (!err) err = logdir_write_clean_points(d); /* before a cut's mark goes */
    if (err) return err;

    if (d->has_earlier_files) earlier_files_remove(d);
    d->has_earlier_files = false;
    return 0;
}

/* With `checkpointing`. */
static int checkpoint_logs(struct logdir *d, bool stopped) {
    struct lines x = {.point_count = 0};
    strbuf_init(&x.points, SIZE_MAX / 2);
    strbuf_init(&x.starts, SIZE_MAX / 2);
    manifest_begin(&x.manifest);

    /* What happens from here on may be missing in the lines. */
    bool was_stale = atomic_exchange(&d->stale, false);
    d->manifest_is_due = false;
    begin_gone(d);
    struct pinned p = logdir_pin_stored(d);
    for (size_t i = 0; i < p.count; i++) add_lines(&x, p.logs[i]);

    int err = write_files(d, &x, stopped);
    mutex_lock(&d->lock);
    if (!err) logdir_free_gone(&d->gone_before);
    mutex_unlock(&d->lock);
    if (err && was_stale) d->stale = true;
    strbuf_free(&x.points);
    strbuf_free(&x.starts);
    strbuf_free(&x.manifest);

    for (size_t i = 0; i < p.count && !err; i++) {
        log_lock(p.logs[i]);
        log_cut_done(p.logs[i]);
        log_unlock(p.logs[i]);
    }
    logdir_unpin_all(&p);
    return err;
}

static int checkpoint(struct logdir *d, bool stopped) {
    if (logdir_is_offline(d)) return OE_OFFLINE;
    if (!atomic_load(&d->changing) && !d->stale) return 0;
    int err = look_for_logs(d, true);
    if (err) return err;

    mutex_lock(&d->checkpointing);
    err = checkpoint_logs(d, stopped);
    mutex_unlock(&d->checkpointing);
    if (err) logdir_fail(d, err);
    return err;
}

int logdir_checkpoint(struct logdir *d) { return checkpoint(d, false); }
int logdir_checkpoint_at_stop(struct logdir *d) { return checkpoint(d, true); }
