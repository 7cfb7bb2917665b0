/* A snapshot that comes from the leader in pieces. The order of the steps ensures that load.c
 * can load what a crash leaves. The pieces go to a .part file. Once that is complete, checked and durable, it
 * gets its name. The log is emptied, to begin at the snapshot's end. Older snapshots are deleted. */
#include "node/cluster/log/node_internal.h"

#include "base/assert.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/vec.h"

#include <stdlib.h>

/* All snapshots use the same name, so that a new one overwrites an unfinished one. */
static char *part_path(const struct kraft *k) {
    char *path = kraft_snapshot_path(k, (struct snapshot_id){0, 0});
    char *part = xasprintf("%s.part", path);
    free(path);
    return part;
}

int kraft_take_piece(struct kraft *k, const struct raft_action *a) {
    char *path = part_path(k);
    int err = 0;
    if (a->position == 0) {
        file_unref(k->piece);
        k->piece = NULL;
        err = fs_open(k->o.fs, path, FS_WRITE | FS_CREATE | FS_TRUNC, &k->piece);
    }
    ASSERT(err || k->piece);
    if (!err && a->len > 0) err = file_pwrite(k->piece, a->bytes, a->len, a->position);
    if (err) kraft_fail(k, err, "%s cannot be written: %s", path, oerr_text(err));
    free(path);
    return err;
}

/* Empties the log, to begin at the snapshot's end. */
static int empty_log(struct kraft *k, struct snapshot_id id) {
    log_lock(k->log);
    int err = log_truncate_fully(k->log, id.offset, kraft_wall_ms(k));
    log_unlock(k->log);
    if (!err) err = log_flush(k->log, kraft_wall_ms(k));
    if (err) return err;
    k->start = id.offset;
    kraft_reset_end(k, id);
    k->flush_wanted = -1; /* earlier requests to flush are obsolete */
    k->bytes_since_snapshot = 0;
    k->last_snapshot_ms = kraft_mono_ms(k);
    int32_t older = k->snapshots.n;
    vec_push(&k->snapshots, id);
    kraft_drop_snapshots(k, older);
    return kraft_promise_log(k);
}

static int32_t changes_of(struct snapshot_id id, const struct snapshot_read *s, struct raft_change c[2]) {
    int32_t n = 0;
    if (s->kraft_version > 0)
        c[n++] = (struct raft_change){.offset = id.offset - 1, .version = s->kraft_version};
    if (s->has_voters) {
        struct voters *voters = xmalloc(sizeof *voters);
        *voters = s->voters;
        c[n++] = (struct raft_change){.offset = id.offset - 1, .voters = voters};
    }
    return n;
}

static int put_in_place(struct kraft *k, const char *part, struct snapshot_id id) {
    char *path = kraft_snapshot_path(k, id);
    int err = kraft_retract_log(k, (struct raft_end){id.offset, id.epoch});
    if (!err) err = fs_rename(k->o.fs, part, path);
    if (!err) err = fs_sync_dir(k->o.fs, k->dir);
    if (!err) err = empty_log(k, id);
    free(path);
    return err;
}

int kraft_install(struct kraft *k, struct raft_end *end, struct raft_change changes[2], int32_t *n) {
    struct snapshot_id id = {end->offset, end->epoch};
    struct snapshot_read s;
    struct image *image = NULL;
    char *part = part_path(k);
    ASSERT(k->piece && id.offset >= image_end(k->image));
    int err = file_datasync(k->piece);
    file_unref(k->piece);
    k->piece = NULL;
    if (!err) err = kraft_load_snapshot(k, part, id, &image, &s);
    if (err == OE_CORRUPT) {
        LOG_LIMITED(LOG_ERROR, "kraft", "the leader's snapshot %lld-%d is damaged: fetching it again",
                    (long long)id.offset, id.epoch);
        end->offset = RAFT_NO_OFFSET;
        err = fs_unlink(k->o.fs, part);
    } else if (!err) {
        err = put_in_place(k, part, id);
        *n = changes_of(id, &s, changes);
        image_unref(k->installed);
        k->installed = image;
        LOG_INFO("kraft", "the log continues from the leader's snapshot %lld-%d", (long long)id.offset,
                 id.epoch);
    }
    if (err) kraft_fail(k, err, "%s cannot be used: %s", part, oerr_text(err));
    free(part);
    return err;
}
