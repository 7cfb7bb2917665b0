/* The periodic checks of a directory: that its disk answers, that it has room, and that the files of this run
 * are still there. If somebody deletes them, or mounts another disk over them, open files accept writes as
 * before, but nobody finds them afterwards. */
#include "node/storage/directory/logdir_watch.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/fs/full_disk.h"
#include "base/io/fs/space.h"
#include "base/io/pages.h"
#include "base/log.h"
#include "node/storage/directory/logdir_internal.h"
#include "node/storage/repair/damage_internal.h"

enum { BLOCK = 4096, PROPERTIES_LIMIT = 64 << 10, METADATA_AHEAD = 256 << 10 }; /* bytes */

/* ---- does the disk answer? ---- */

bool logdir_hangs(const struct logdir *d) { return atomic_load_explicit(&d->hangs, memory_order_relaxed); }
void logdir_set_hangs(struct logdir *d, bool hangs) { d->hangs = hangs; }

int64_t logdir_writes_completed(const struct logdir *d) { return disk_writes_completed(d->lock_stat.device); }

/* In place and without a sync, so that it needs no space, and waits for no other file's data. */
static void overwrite_a_block(struct logdir *d) {
    char path[LOG_PATH];
    struct file *f = NULL;
    snprintf(path, sizeof path, "%s/" RESERVE_NAME, d->path);
    if (fs_open(d->fs, path, FS_WRITE | FS_DIRECT, &f)) return;

    uint8_t *zeros = file_size(f) >= BLOCK ? pages_alloc(BLOCK) : NULL;
    if (zeros) {
        file_pwrite(f, zeros, BLOCK, 0);
        pages_free(zeros, BLOCK);
    }
    file_unref(f);
}

void logdir_probe(struct logdir *d) {
    char path[LOG_PATH];
    uint8_t *bytes;
    size_t len;
    enum reserve_claim claim = full_disk_set_claim(CLAIM_NONE);

    /* A frozen file system holds up a deletion even if there is no such file. */
    snprintf(path, sizeof path, "%s/.ottla-probe", d->path);
    fs_unlink(d->fs, path);

    snprintf(path, sizeof path, "%s/meta.properties", d->path);
    if (!fs_read_all_direct(d->fs, path, PROPERTIES_LIMIT, &bytes, &len)) free(bytes);

    /* Some disks hang only for writes. An idle directory is not written to find that out. */
    if (reserve_was_written(d) || logdir_hangs(d)) overwrite_a_block(d);
    full_disk_set_claim(claim);
}

/* ---- is it quick? ---- */

enum {
    MS_NS = 1000 * 1000,
    SLOW_WRITE_NS = MS_NS,
    COPY_NS_PER_BYTE = 2,
    CALM_NS = 50 * 1000 * 1000, /* stalls come in crowds */
};

bool logdir_is_quick(const struct logdir *d) {
    return !atomic_load_explicit(&d->stalled_ns, memory_order_relaxed) && !logdir_hangs(d);
}

void logdir_note_stall(struct logdir *d) { d->stalled_ns = clock_mono_ns() ?: 1; }

void logdir_note_write(struct logdir *d, int64_t began_ns, int64_t bytes, bool is_data) {
    int64_t stalled_ns = atomic_load_explicit(&d->stalled_ns, memory_order_relaxed);
    int64_t now_ns = clock_mono_ns(), waited_ns = now_ns - began_ns - bytes * COPY_NS_PER_BYTE;
    if (is_data) wait_meter_note(&d->writes, waited_ns > 0 ? waited_ns / MS_NS : 0, now_ns / MS_NS);

    if (waited_ns > SLOW_WRITE_NS)
        logdir_note_stall(d);
    else if (stalled_ns && began_ns - stalled_ns > CALM_NS)
        atomic_compare_exchange_strong(&d->stalled_ns, &stalled_ns, 0);
}

double logdir_take_write_delay(struct logdir *d) { return wait_meter_take(&d->writes); }

void logdir_count_queued(struct logdir *d, int64_t more) { d->queued_bytes += more; }

int64_t logdir_queued_bytes(const struct logdir *d) {
    return atomic_load_explicit(&d->queued_bytes, memory_order_relaxed);
}

/* ---- is there room? ---- */

static void keep_room(struct logdir *d) {
    if (logdir_is_full(d)) logdir_delete_due(d, INT64_MAX); /* without waiting for file.delete.delay.ms */
    reserve_keep(d);
}

/* Where root has filled the blocks that a file system keeps for it, what the reserve releases goes to root.
 * A topic can still be deleted then, because the record that says so has its blocks already. */
static void allocate_ahead(struct logdir *d, struct log *metadata) {
    struct file *f = NULL;
    int64_t size = 0;
    log_lock(metadata);
    const struct segment *s = metadata->open && metadata->open->count ? log_active(metadata) : NULL;
    if (s && s->files && s->files->data && s->files->writable && metadata->end != d->allocated_after) {
        f = file_ref(s->files->data);
        size = s->size;
        d->allocated_after = metadata->end;
    }
    log_unlock(metadata);

    if (f) disk_allocate_ahead(f, size, METADATA_AHEAD);
    file_unref(f);
}

/* ---- are the files still there? ---- */

static int fail(struct logdir *d, const char *name) {
    if (logdir_is_offline(d)) return OE_OFFLINE;
    LOG_ERROR("storage", "%s/%s is gone: it was deleted, or another disk was mounted over it", d->path, name);
    logdir_fail(d, OE_NOTFOUND);
    return OE_NOTFOUND;
}

/* 0; OE_NOTFOUND: the lock file is gone or another one; or the error of the disk. */
static int check_lock_file(struct logdir *d) {
    char path[LOG_PATH];
    struct fs_stat st;
    snprintf(path, sizeof path, "%s/" LOCK_NAME, d->path);
    int err = fs_stat(d->fs, path, &st);
    if (err) return err;
    return st.device == d->lock_stat.device && st.inode == d->lock_stat.inode ? 0 : OE_NOTFOUND;
}

bool logdir_is_in_place(struct logdir *d) { return !check_lock_file(d); }

int logdir_look(struct logdir *d) {
    if (logdir_is_offline(d)) return OE_OFFLINE;
    int err = check_lock_file(d);
    if (!err) {
        keep_room(d);

        /* The metadata log's directory may have no checkpoints. On a full disk a write that waits for room
         * may hold the log's lock, and the next check must not wait for that. */
        struct log *metadata = logdir_is_full(d) ? NULL : logdir_find(d, METADATA_LOG);
        if (!metadata) return 0;
        allocate_ahead(d, metadata);
        return logdir_look_for(d, metadata, INT64_MIN);
    }
    if (err != OE_NOTFOUND) return err; /* the next write will see it, too */
    return fail(d, LOCK_NAME);
}

/* The newest segment's file. With the log's lock; false: there is none to be looked for. */
static bool newest(const struct log *l, char path[LOG_PATH]) {
    if (l->deleted || !l->on_disk || !l->open || !l->open->count) return false;
    log_file_path(l, log_active(l)->base, ".log", path);
    return true;
}

int logdir_look_for(struct logdir *d, struct log *l, int64_t since_ms) {
    char path[LOG_PATH];
    struct fs_stat st;
    log_lock(l);
    bool known = l->last_used >= since_ms && newest(l, path);
    log_unlock(l);
    if (!known || fs_stat(d->fs, path, &st) != OE_NOTFOUND) return 0;
    log_lock(l); /* it may have been deleted, moved or cut meanwhile */
    bool gone = newest(l, path) && l->dir == d && fs_stat(d->fs, path, &st) == OE_NOTFOUND;
    if (gone && log_survives_removals(l)) gone = segment_replace_removed(l, log_active(l)) != 0;
    log_unlock(l);
    return gone ? fail(d, l->name) : 0;
}
