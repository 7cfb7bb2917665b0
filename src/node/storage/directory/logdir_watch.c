/* Checks that the files of this run are still there. If somebody deletes them, or mounts another disk over
 * them, open files accept writes as before, but nobody finds them afterwards. */
#include <stdio.h>

#include "base/err.h"
#include "base/log.h"
#include "node/storage/directory/logdir_internal.h"

static int fail(struct logdir *d, const char *name) {
    if (logdir_is_offline(d)) return OE_OFFLINE;
    LOG_ERROR("storage", "%s/%s is gone: it was deleted, or another disk was mounted over it", d->path, name);
    logdir_fail(d, OE_NOTFOUND);
    return OE_NOTFOUND;
}

int logdir_look(struct logdir *d) {
    char path[LOG_PATH];
    struct fs_stat st;
    if (logdir_is_offline(d)) return OE_OFFLINE;
    snprintf(path, sizeof path, "%s/" LOCK_NAME, d->path);
    int err = fs_stat(d->fs, path, &st);
    if (!err && st.device == d->lock_stat.device && st.inode == d->lock_stat.inode) {
        reserve_keep(d);
        struct log *metadata = logdir_find(d, METADATA_LOG); /* its directory may have no checkpoints */
        return metadata ? logdir_look_for(d, metadata, INT64_MIN) : 0;
    }
    if (err && err != OE_NOTFOUND) return err; /* the next write will see it, too */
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
    log_unlock(l);
    return gone ? fail(d, l->name) : 0;
}
