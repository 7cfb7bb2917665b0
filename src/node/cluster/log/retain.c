/* Snapshots of the running node, and the deletion of what they replace (SnapshotGenerator,
 * KafkaRaftLog.maybeClean).
 *
 * Old snapshots are deleted before a new one is written, not after. Otherwise the log would begin at the new
 * one at once, and a follower that is a moment behind would have to fetch all of it.
 *
 * The order, so that a crash at any point leaves a log that can be loaded: the log start moves up to the end
 * of the snapshot after the deleted one; then files below it are deleted; then the snapshot. */
#include "node/cluster/log/node_internal.h"

#include "base/assert.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/vec.h"
#include "node/cluster/image/snapshot.h"

#include <stdlib.h>
#include <string.h>

/* Would a new snapshot contain anything new? */
static bool has_news(const struct kraft *k) {
    int64_t end = image_end(k->image),
            newest = k->snapshots.n ? k->snapshots.at[k->snapshots.n - 1].offset : 0;
    return k->settled && !k->in_transaction && end > newest && end > k->start;
}

int64_t kraft_snapshot_due_ms(const struct kraft *k) {
    if (k->failed || k->bytes_since_snapshot == 0 || !has_news(k)) return INT64_MAX;
    if (k->bytes_since_snapshot >= k->o.snapshot_bytes) return k->last_snapshot_ms;
    return k->o.snapshot_interval_ms > 0 ? k->last_snapshot_ms + k->o.snapshot_interval_ms : INT64_MAX;
}

char *kraft_snapshot_path(const struct kraft *k, struct snapshot_id id) {
    char name[SNAPSHOT_NAME];
    snapshot_name(id, name);
    return xasprintf("%s/%s", k->dir, name);
}

static int64_t snapshot_size(const struct kraft *k, struct snapshot_id id) {
    struct fs_stat st;
    char *path = kraft_snapshot_path(k, id);
    int err = fs_stat(k->o.fs, path, &st);
    free(path);
    return err ? 0 : st.size;
}

static int ignore_record(void *ctx, const uint8_t *value, size_t len) { return 0; }

static bool snapshot_too_old(const struct kraft *k, struct snapshot_id id) {
    struct snapshot_read s;
    if (k->o.retention_ms < 0) return false;
    char *path = kraft_snapshot_path(k, id);
    int err = snapshot_read(k->o.fs, path, k->codec, ignore_record, NULL, &s);
    free(path);
    return !err && kraft_wall_ms(k) - s.last_timestamp > k->o.retention_ms;
}

void kraft_drop_snapshots(struct kraft *k, int32_t n) {
    for (int32_t i = 0; i < n; i++) {
        char *path = kraft_snapshot_path(k, k->snapshots.at[i]);
        int err = fs_unlink(k->o.fs, path);
        if (err && err != OE_NOTFOUND)
            LOG_WARN("kraft", "%s cannot be deleted: %s; the next start tries again", path, oerr_text(err));
        free(path);
    }
    k->snapshots.n -= n;
    if (n) memmove(k->snapshots.at, k->snapshots.at + n, (size_t)k->snapshots.n * sizeof *k->snapshots.at);
}

/* Deletes the log up to the end of a snapshot. */
static int move_start(struct kraft *k, int64_t start) {
    int64_t now = kraft_wall_ms(k);
    log_lock(k->log);
    int err = log_open(k->log, now); /* the log may have been closed because it was idle */
    if (!err && start > log_start_offset(k->log)) err = log_delete_records(k->log, start);
    if (!err) do
            err = log_retention(k->log, now);
        while (err > 0);
    if (err >= 0) k->start = log_start_offset(k->log);
    log_unlock(k->log);
    return err < 0 ? err : 0;
}

/* Deletes the oldest snapshot, and the log up to the end of the next one. */
static int drop_oldest(struct kraft *k) {
    ASSERT(k->snapshots.n >= 2);
    int err = move_start(k, k->snapshots.at[1].offset);
    if (!err) kraft_drop_snapshots(k, 1);
    return err;
}

static int clean(struct kraft *k) {
    for (int err; k->snapshots.n >= 2;) {
        log_lock(k->log);
        int64_t size = (err = log_open(k->log, kraft_wall_ms(k))) ? 0 : log_size(k->log);
        log_unlock(k->log);
        if (err) return err;
        for (int32_t i = 0; i < k->snapshots.n; i++) size += snapshot_size(k, k->snapshots.at[i]);
        bool large = k->o.retention_bytes >= 0 && size > k->o.retention_bytes;
        if (!large && !snapshot_too_old(k, k->snapshots.at[0])) break;
        if ((err = drop_oldest(k))) return err;
    }
    return 0;
}

static int write_image(struct kraft *k, struct snapshot_id id) {
    char name[SNAPSHOT_NAME];
    struct record_list records;
    record_list_init(&records);
    image_write(k->image, &records);
    const struct raft_history *h = raft_history(k->raft);
    int16_t version = raft_history_version_at(h, id.offset - 1); /* */
    struct snapshot_content c = {&records, k->image->timestamp_ms, version,
                                 version >= 1 ? raft_history_at(h, id.offset - 1) : NULL};
    snapshot_name(id, name);
    int err = record_list_ok(&records)
                  ? snapshot_write(k->o.fs, k->dir, name, id.epoch, &c, kraft_wall_ms(k), true)
                  : OE_LIMIT;
    record_list_free(&records);
    return err;
}

int kraft_snapshot(struct kraft *k) {
    struct snapshot_id id = {image_end(k->image), k->image->epoch};
    ASSERT(!k->failed && has_news(k) && id.offset <= k->committed);
    k->bytes_since_snapshot = 0; /* so that after a failure the next attempt waits as long again */
    k->last_snapshot_ms = kraft_mono_ms(k);
    int err = clean(k);
    if (!err) err = write_image(k, id);
    if (!err) {
        vec_push(&k->snapshots, id);
        kraft_step(k, &(struct raft_event){.kind = RAFT_ON_TRIMMED, .end = id.offset});
        LOG_DEBUG("kraft", "snapshot %lld-%d of the metadata was written", (long long)id.offset, id.epoch);
    }
    if (err) LOG_ERROR("kraft", "a snapshot of the metadata failed: %s", oerr_text(err));
    return err;
}

/* Replaces a damaged newest snapshot by one of the current image. */
static int replace_newest(struct kraft *k) {
    struct snapshot_id old = k->snapshots.at[k->snapshots.n - 1], id = {image_end(k->image), k->image->epoch};
    int err = write_image(k, id);
    if (err) return err;
    k->snapshots.at[k->snapshots.n - 1] = id;
    if (id.offset == old.offset) return 0;
    char *path = kraft_snapshot_path(k, old);
    fs_unlink(k->o.fs, path); /* if this fails, the next start puts the file aside */
    free(path);
    return 0;
}

int kraft_replace_snapshots(struct kraft *k) {
    struct snapshot_id id = {image_end(k->image), k->image->epoch};
    int err = write_image(k, id);
    if (!err && (!k->snapshots.n || k->snapshots.at[k->snapshots.n - 1].offset < id.offset)) {
        vec_push(&k->snapshots, id);
    }
    if (!err) err = move_start(k, id.offset);
    if (err) {
        LOG_LIMITED(LOG_ERROR, "kraft", "a snapshot of the metadata failed: %s", oerr_text(err));
        return err;
    }

    kraft_drop_snapshots(k, k->snapshots.n - 1);
    k->bytes_since_snapshot = 0;
    return kraft_step(k, &(struct raft_event){.kind = RAFT_ON_TRIMMED, .end = id.offset});
}

/* Reads the whole snapshot, because no node could follow with a damaged one, and Apache Kafka's nodes would
 * end. */
bool kraft_check_snapshot(struct kraft *k, struct snapshot_id id) {
    struct snapshot_read s;
    char *path = kraft_snapshot_path(k, id);
    int err = snapshot_read(k->o.fs, path, k->codec, ignore_record, NULL, &s);
    if (err) LOG_LIMITED(LOG_ERROR, "kraft", "%s cannot be read: %s", path, oerr_text(err));
    free(path);
    if (!err) return true;
    bool newest = k->snapshots.n > 0 && k->snapshots.at[k->snapshots.n - 1].offset == id.offset;
    if (newest && !k->in_transaction && (err = replace_newest(k)))
        LOG_LIMITED(LOG_ERROR, "kraft", "a snapshot of the metadata failed: %s", oerr_text(err));
    return false;
}
