/* Logs that leave a log directory: deleted, put aside, or replaced by their copy in another directory. Their
 * directory is renamed; the files are deleted after file.delete.delay.ms.
 *
 * The disk may hang. So a log that is to be deleted gives up its name in memory first (log_give_up), and the
 * next topic may have it at once. On the disk the name is taken until the rename is durable, and whoever is
 * about to make a directory of that name waits:
 *
 *     in the set -> given up, name taken -> renamed -> synced, name free
 *
 * A move (logdir_replace) takes the name in the directory that the log goes to before it renames anything. If
 * it is taken there, the move tries again later: it has the log's lock, and the log's own disk may be well.
 * If the log is given up meanwhile, the name stays taken there, for the deletion that waits for the log's
 * lock. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/vec.h"
#include "node/storage/repair/damage_internal.h"
#include "node/storage/directory/logdir_internal.h"
#include "node/storage/directory/strays.h"
#include "node/storage/directory/move.h"

enum { GATHER_MS = 1000 };

/* ---- what is deleted later ---- */

void logdir_doom(struct logdir *d, char *path, int64_t due_ms, bool directory) {
    ASSERT(!strncmp(path, d->path, strlen(d->path)) && path[strlen(d->path)] == '/');
    mutex_lock(&d->lock);
    vec_push(&d->doomed, (struct doomed){path, due_ms, directory});
    mutex_unlock(&d->lock);
}

void logdir_delete_later(struct logdir *d, const char *stem, int64_t due_ms) {
    logdir_doom(d, xstrdup(stem), due_ms, false);
}

static int delete_segment_files(struct logdir *d, const char *stem) {
    static const char *const suffixes[] = {".log", ".index", ".timeindex", ".txnindex", ".snapshot"};
    char path[LOG_PATH + 32];
    for (size_t i = 0; i < sizeof suffixes / sizeof *suffixes; i++) {
        snprintf(path, sizeof path, "%s%s.deleted", stem, suffixes[i]);
        int err = fs_unlink(d->fs, path);
        if (err && err != OE_NOTFOUND) return err;
    }
    return 0;
}

/* After a power cut, only the .log.deleted explains a segment that the checksums still describe. stem:
 * "<directory>/<log>/<base>". synced: the log for which this was done last. */
static int sync_checksums_of(struct logdir *d, const char *stem, char synced[LOG_PATH]) {
    char name[LOG_PATH];
    const char *from = stem + strlen(d->path) + 1;
    snprintf(name, sizeof name, "%.*s", (int)strcspn(from, "/"), from);
    struct log *l = strcmp(name, synced) ? logdir_find_held(d, name) : NULL;
    if (!l) return 0;

    int err = checksums_sync(l);
    logdir_release(l);
    memcpy(synced, name, sizeof name);
    return err;
}

/* A round looks at all logs of the directory: what is due in the same second waits for one. */
static int64_t gather(int64_t due_ms) {
    return due_ms < INT64_MAX - GATHER_MS ? (due_ms + GATHER_MS - 1) / GATHER_MS * GATHER_MS : due_ms;
}

/* Takes what is due out of the list. *next: when the rest is. */
static struct doomed *take_due(struct logdir *d, int64_t now_ms, int *count, int64_t *next) {
    int kept = 0;
    *count = 0;
    *next = INT64_MAX;
    mutex_lock(&d->lock);
    struct doomed *due = xmalloc(((size_t)d->doomed.n + 1) * sizeof *due);
    for (int i = 0; i < d->doomed.n; i++) {
        struct doomed x = d->doomed.at[i];
        if (x.due_ms <= now_ms) {
            due[(*count)++] = x;
            continue;
        }
        d->doomed.at[kept++] = x;
        if (x.due_ms < *next) *next = x.due_ms;
    }
    d->doomed.n = kept;
    mutex_unlock(&d->lock);
    return due;
}

int64_t logdir_delete_due(struct logdir *d, int64_t now_ms) {
    if (logdir_is_offline(d)) return INT64_MAX;

    int64_t next;
    int count;
    char synced[LOG_PATH] = "";
    struct doomed *due = take_due(d, now_ms, &count, &next);
    int err = 0;
    for (int i = 0; i < count; i++) {
        const struct doomed *x = &due[i];
        if (!err && !x->directory) err = sync_checksums_of(d, x->path, synced);
        if (!err) err = x->directory ? fs_remove_tree(d->fs, x->path) : delete_segment_files(d, x->path);
        if (err == OE_EXISTS) {
            LOG_WARN("storage", "%s holds a folder or an open file that cannot be deleted: delete it by hand",
                     x->path);
            err = 0;
        }
        free(x->path);
    }
    free(due);
    if (!err) return gather(next);
    logdir_fail(d, err);
    return INT64_MAX;
}

/* ---- names; with the directory's lock ---- */

struct taken {
    int by; /* logs: a second one may be given up before the disk has forgotten the first */
    char name[];
};

static struct taken *find_taken(const struct logdir *d, const char *name) {
    return hashmap_get(&d->taken, name, strlen(name));
}

static void take_name(struct logdir *d, const char *name) {
    struct taken *t = find_taken(d, name);
    size_t n = strlen(name);
    if (!t) {
        t = xcalloc(1, sizeof *t + n + 1);
        memcpy(t->name, name, n + 1);
        hashmap_put(&d->taken, t->name, n, t);
    }
    t->by++;
}

static void free_name(struct logdir *d, const char *name) {
    struct taken *t = find_taken(d, name);
    ASSERT(t && t->by > 0);
    if (--t->by) return;
    hashmap_del(&d->taken, name, strlen(name));
    free(t);
    cond_broadcast(&d->name_freed);
}

/* False: it was given up, and another log may have its place. */
static bool leave_set(struct logdir *d, struct log *l) {
    if (logdir_get(d, l->name) != l) return false;

    stored_logs_remove(d, l);
    hashmap_del(&d->logs, l->name, strlen(l->name));
    return true;
}

void log_give_up(struct log *l) {
    l->given_up = true;
    l->must_be_read = false;
    struct logdir *d = l->dir; /* a move that takes it elsewhere just now sees given_up */
    mutex_lock(&d->lock);
    if (leave_set(d, l)) take_name(d, l->name);
    cond_broadcast(&d->name_freed); /* whoever writes to it may wait for the name */
    mutex_unlock(&d->lock);
}

int logdir_await_name(struct log *l) {
    struct logdir *d = l->dir;
    mutex_lock(&d->lock);
    while (!l->given_up && find_taken(d, l->name)) cond_wait(&d->name_freed, &d->lock);
    int err = l->given_up || logdir_is_offline(d) ? OE_OFFLINE : 0;
    if (!err) stored_logs_add(d, l);
    mutex_unlock(&d->lock);
    return err;
}

void logdir_withdraw_name(struct log *l) {
    ASSERT(!l->on_disk);
    mutex_lock(&l->dir->lock);
    stored_logs_remove(l->dir, l);
    mutex_unlock(&l->dir->lock);
}

bool logdir_has_taken(struct logdir *d, const char *name) {
    mutex_lock(&d->lock);
    bool has = find_taken(d, name);
    mutex_unlock(&d->lock);
    return has;
}

/* For a log that is about to come here from another directory. */
static int take_free_name(struct logdir *d, const struct log *l) {
    mutex_lock(&d->lock);
    int err = l->given_up || logdir_is_offline(d) ? OE_OFFLINE : find_taken(d, l->name) ? OE_AGAIN : 0;
    if (!err) take_name(d, l->name);
    mutex_unlock(&d->lock);
    return err;
}

void logdir_free_names(struct logdir *d) {
    hashmap_free_with_values(&d->taken);
    for (int i = 0; i < d->renamed.n; i++) free(d->renamed.at[i]);
    vec_free(&d->renamed);
}

/* ---- deletion ---- */

static char *unique_name(struct logdir *d, const struct log *l, const char *suffix) {
    char tail[80];
    uint64_t a = logdir_random(d), b = logdir_random(d);
    int n = snprintf(tail, sizeof tail, "-%d.%016llx%016llx%s", l->partition, (unsigned long long)a,
                     (unsigned long long)b, suffix);
    int topic = l->topic_len < 255 - n ? l->topic_len : 255 - n;
    return xasprintf("%s/%.*s%s", d->path, topic, l->name, tail);
}

/* Its name is free after the next logdir_end_deletes. */
static void add_renamed(struct logdir *d, const struct log *l, bool was_there) {
    mutex_lock(&d->lock);
    vec_push(&d->renamed, xstrdup(l->name));
    if (was_there) logdir_add_gone(d, l->name);
    mutex_unlock(&d->lock);
}

/* Takes the log out of the set and renames its directory. *where: the directory that it was in; once the lock
 * is held, it is not moved any more (logdir_replace). */
static int rename_away(struct log *l, const char *suffix, struct logdir **where, char **renamed) {
    char from[LOG_PATH];
    *renamed = NULL;
    logdir_hold(l);
    log_give_up(l);
    log_lock(l);
    log_exclude_readers(l);
    ASSERT(!l->deleted);
    l->deleted = true; /* before the rename: a flush that runs without the lock will not find its files */
    struct logdir *d = *where = l->dir;
    log_path(l, from);
    int err = logdir_begin_changes(d);
    write_marks_remove(l);
    if (!err && l->on_disk) {
        char *to = unique_name(d, l, suffix);
        err = fs_rename(d->fs, from, to);
        *renamed = to;
    }
    journal_forget_log(l);
    bool was_there = l->on_disk;
    l->on_disk = false;
    /* A log that gets the name next is not clean up to where this one was. */
    bool has_clean_point = l->clean_point >= 0;
    if (has_clean_point) atomic_store(&d->clean_points_changed, true);
    if (*renamed || has_clean_point) d->deleting = true;
    log_unlock(l);
    add_renamed(d, l, was_there);
    logdir_release(l);
    if (err) logdir_fail(d, err);
    return err;
}

int logdir_begin_delete(struct log *l, int64_t now_ms) {
    struct logdir *d;
    char *path;
    int64_t due;
    log_lock(l);
    if (__builtin_add_overflow(now_ms, l->config->file_delete_delay_ms, &due)) due = INT64_MAX;
    log_unlock(l);
    int err = rename_away(l, "-delete", &d, &path);
    if (!err && path)
        logdir_doom(d, path, due, true);
    else
        free(path);
    return err;
}

static int forget_names(struct logdir *d) {
    if (!atomic_exchange(&d->deleting, false) || logdir_is_offline(d)) return 0;
    int err = fs_sync_dir(d->fs, d->path);
    if (!err) err = logdir_sync_journal(d);
    if (err) logdir_fail(d, err);
    return err ? err : logdir_write_clean_points(d);
}

int logdir_end_deletes(struct logdir *d) {
    mutex_lock(&d->lock);
    char **names = d->renamed.at;
    int count = d->renamed.n;
    d->renamed.at = NULL;
    d->renamed.n = d->renamed.cap = 0;
    mutex_unlock(&d->lock);
    int err = forget_names(d);
    mutex_lock(&d->lock);
    for (int i = 0; i < count; i++) {
        free_name(d, names[i]);
        free(names[i]);
    }
    mutex_unlock(&d->lock);
    free(names);
    return err;
}

/* All that l knows of its files is what f knew. */
static void take_over(struct log *l, struct log *f) {
    ASSERT(!l->entry); /* else the next start would miss it in its former directory */
    l->dir = f->dir;
    l->entry = f->entry;
    f->entry = NULL;
    write_marks_note_lack(l);
    l->start = f->start;
    l->end = l->written = f->end;
    l->epochs_noted = true;
    l->closed_unsynced = f->closed_unsynced;
    l->edits++;
    l->checksums_written = f->checksums_written;
    l->checksums_synced = f->checksums_synced;
    l->tagged_below = f->tagged_below;
    l->writes_were_kept = f->writes_were_kept;
    damage_clear(l);
    log_put_high_watermark(l, f->high_watermark);
    l->recovery_point = f->recovery_point;
    l->size = f->size;
    log_forget_listing(l);
    l->cut_offset = f->cut_offset;
    l->cut_known = f->cut_known;
    l->latest_epoch = f->latest_epoch;
    l->cuts++;
    l->trust = f->trust;
    l->on_disk = f->on_disk;
    l->unsynced = f->unsynced;
    l->noted = f->noted;
    l->metadata = f->metadata;
    l->start_inside = f->start_inside;
    l->known_offsets = f->known_offsets;
    l->uncleanable = false;
    l->unverified = l->must_be_read = false;
    l->clean_point = l->clean_seen_end = l->oldest = -1;
    l->clean_again_ms = 0;
}

static int name_future(struct log *l, struct log *f) {
    struct logdir *to = f->dir;
    char future[LOG_PATH], new[LOG_PATH];
    log_path(f, future);
    int err = logdir_begin_changes(to);
    if (!err && f->on_disk && (f->is_side || logdir_has_gone(to, l->name))) err = log_begin_anew(f);
    if (!err && f->on_disk) {
        int n = snprintf(new, sizeof new, "%s/%s", to->path, l->name);
        ASSERT(n > 0 && n < LOG_PATH);
        err = fs_rename(to->fs, future, new);
        if (!err) err = fs_sync_dir(to->fs, to->path);
    }
    if (err) logdir_fail(to, err);
    return err;
}

static int rename_replaced(struct log *l, int64_t due) {
    struct logdir *from = l->dir;
    char old[LOG_PATH];
    log_path(l, old);
    write_marks_remove(l);
    if (!l->on_disk) return 0;

    char *away = unique_name(from, l, "-delete");
    int err = logdir_begin_changes(from);
    if (!err) err = fs_rename(from->fs, old, away);
    if (!err) err = fs_sync_dir(from->fs, from->path);
    journal_forget_log(l);
    if (!err) err = logdir_sync_journal(from);
    if (!err)
        logdir_doom(from, away, due, true);
    else
        free(away);
    if (err) logdir_fail(from, err);
    return err;
}

/* The names on the disk: the new directory first, so that one of them is always there. A side log needs the
 * very name that the old one has. */
static int replace_directories(struct log *l, struct log *f, int64_t due) {
    if (f->is_side) {
        int err = rename_replaced(l, due);
        return err ? err : name_future(l, f);
    }

    int err = name_future(l, f);
    if (!err) rename_replaced(l, due); /* if that fails, the log has left the directory in time */
    return err;
}

/* The names in memory: l is f's directory's now. */
static void change_sets(struct log *l, struct log *f) {
    struct logdir *from = l->dir, *to = f->dir;
    mutex_lock(&from->lock);
    if (!leave_set(from, l)) free_name(from, l->name);
    logdir_add_gone(from, l->name);
    mutex_unlock(&from->lock);
    take_over(l, f);
    mutex_lock(&to->lock);
    leave_set(to, f);
    if (!l->given_up) {
        void *was = hashmap_put(&to->logs, l->name, strlen(l->name), l);
        ASSERT(!was);
        stored_logs_add(to, l);
        free_name(to, l->name);
    }
    mutex_unlock(&to->lock);
}

int logdir_replace(struct log *l, struct log *f, int64_t now_ms) {
    struct logdir *from = l->dir, *to = f->dir;
    int64_t due;
    ASSERT(!l->open && !f->open && !l->deleted && !f->deleted && f->future && (from == to) == f->is_side);
    ASSERT(f->end == l->end && f->start >= l->start);
    if (__builtin_add_overflow(now_ms, l->config->file_delete_delay_ms, &due)) due = INT64_MAX;
    int err = take_free_name(to, l);
    if (err) return err;
    err = replace_directories(l, f, due);
    if (err) {
        mutex_lock(&to->lock);
        free_name(to, l->name);
        mutex_unlock(&to->lock);
        return err;
    }
    logdir_flush_never(l);
    if (l->clean_point >= 0) atomic_store(&from->clean_points_changed, true);
    change_sets(l, f);
    logdir_update_manifest_soon(to);
    f->deleted = true;
    f->on_disk = false;
    f->config = to->config;
    log_unlock(f);
    logdir_release(f);
    return 0;
}

int log_move_promote(struct log *f, int64_t lost_end) {
    struct logdir *d = f->dir;
    char from[LOG_PATH], to[LOG_PATH];
    ASSERT(f->future && !f->open && !f->deleted);
    log_lock(f);
    log_exclude_readers(f);
    log_path(f, from);
    memcpy(to, from, sizeof to);
    *strrchr(to, '.') = 0;
    int err = logdir_begin_changes(d);
    if (!err && logdir_has_gone(d, strrchr(to, '/') + 1)) err = log_begin_anew(f);
    if (!err && lost_end > 0) {
        write_marks_expect_less(f); /* after a kill, its end must not be known before it is judged */
        err = loss_expect_end(f, lost_end);
    }
    if (!err) err = fs_rename(d->fs, from, to);
    mutex_lock(&d->lock);
    hashmap_del(&d->logs, f->name, strlen(f->name));
    *strrchr(f->name, '.') = 0;
    f->future = false;
    void *before = hashmap_put(&d->logs, f->name, strlen(f->name), f);
    stored_logs_add(d, f);
    mutex_unlock(&d->lock);
    ASSERT(!before);
    d->deleting = true; /* logdir_end_deletes makes the name durable */
    if (!err) err = write_marks_add(f);
    log_unlock(f);
    if (err) logdir_fail(d, err);
    return err;
}

/* The process before ended after the topic was deleted, and before the directory was renamed. */
int logdir_shed_former(struct log *l) {
    struct logdir *d = l->dir;
    char from[LOG_PATH];
    log_path(l, from);
    LOG_WARN("storage", "%s belongs to a deleted topic of the same name: renamed with the suffix -stray",
             from);
    int err = logdir_begin_changes(d);
    write_marks_remove(l);
    char *to = unique_name(d, l, "-stray");
    if (!err) err = fs_rename(d->fs, from, to);
    if (!err) err = fs_sync_dir(d->fs, d->path);
    free(to);
    if (err) return err;
    mutex_lock(&d->lock);
    logdir_add_gone(d, l->name);
    mutex_unlock(&d->lock);
    l->on_disk = l->start_inside = l->rebuilding = l->is_unconfirmed = l->has_gaps = false;
    l->lacks_files = false;
    l->start = l->end = l->written = l->recovery_point = l->size = 0;
    log_forget_listing(l);
    log_put_high_watermark(l, 0);
    damage_clear(l);
    l->reached = l->checksums_written = l->checksums_synced = 0;
    l->oldest = l->remote_start = -1;
    logdir_set_clean_point(l, -1);
    return 0;
}

int logdir_stray_log_for_now(struct log *l) {
    char *path;
    struct logdir *d;
    int err = rename_away(l, "-stray", &d, &path);
    if (!err && path) logdir_add_stray(d, strrchr(path, '/') + 1);
    free(path);
    return err;
}

int logdir_stray_log(struct log *l) {
    char *path;
    struct logdir *d;
    int err = rename_away(l, "-stray", &d, &path);
    free(path);
    return err;
}
