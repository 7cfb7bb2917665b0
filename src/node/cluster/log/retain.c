/* Snapshots of the running node, and the deletion of what they replace (SnapshotGenerator,
 * KafkaRaftLog.maybeClean).
 *
 * Old snapshots are deleted before a new one is written, not after. Otherwise the log would begin at the new
 * one at once, and a follower that is a moment behind would have to fetch all of it.
 *
 * The order, so that a crash at any point leaves a log that can be loaded: the log start moves up to the end
 * of the snapshot after the deleted one; then files below it are deleted; then the snapshot.
 *
 * A snapshot of a million partitions takes a second, in which a voter must keep answering. An image never
 * changes, so a worker writes it; only one does at a time.
 *
 * By default, a snapshot waits while the log is busy, as it is when many brokers fail or return. It would
 * take processor time from their recovery on every node at once, keep the old version of each partition in
 * memory, and be out of date when it is finished. */
#include "node/cluster/log/node_internal.h"

#include "base/assert.h"
#include "base/container_of.h"
#include "base/err.h"
#include "base/io/fs/full_disk.h"
#include "base/io/worker.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/vec.h"
#include "node/storage/log_lock.h"

#include <stdlib.h>
#include <string.h>

enum { VERIFIED_MS = 10000 };
enum {
    BUSY_BYTES = 128 << 10, /* appended within BUSY_MS, they make the log busy for that long */
    BUSY_MS = 5000,
    BUSY_DISTANCES =
        3 /* a snapshot waits at most until the log is this many times its usual distance ahead */
};

/* A snapshot that is to be written, with all that it needs of the node. */
struct snapshot_job {
    struct job job;
    struct kraft *kraft; /* a worker reads only its directory and file system */
    struct image *image;
    struct snapshot_id id;
    int16_t kraft_version;
    struct voters *voters; /* NULL with kraft.version 0 */
    int64_t now_ms;
    int err;
};

/* Would a new snapshot contain anything new? */
static bool has_news(const struct kraft *k) {
    int64_t end = image_end(k->image),
            newest = k->snapshots.n ? k->snapshots.at[k->snapshots.n - 1].offset : 0;
    return k->settled && !k->in_transaction && end > newest && end > k->start;
}

void kraft_count_appended(struct kraft *k, size_t bytes) {
    int64_t now_ms = kraft_mono_ms(k);
    k->bytes_since_snapshot += (int64_t)bytes;

    if (now_ms - k->burst_began_ms > BUSY_MS || k->burst_bytes >= BUSY_BYTES) {
        k->burst_began_ms = now_ms;
        k->burst_bytes = 0;
    }
    k->burst_bytes += (int64_t)bytes;
    if (k->burst_bytes >= BUSY_BYTES) k->busy_until_ms = now_ms + BUSY_MS;
}

/* When the bytes since the last snapshot call for the next one. */
static int64_t due_by_size_ms(const struct kraft *k) {
    if (!k->o.snapshot_bytes_grow)
        return k->bytes_since_snapshot >= k->o.snapshot_bytes ? k->last_snapshot_ms : INT64_MAX;

    /* With a fixed distance, each record would cost more the larger the cluster is. */
    int64_t distance = k->snapshot_size > k->o.snapshot_bytes ? k->snapshot_size : k->o.snapshot_bytes;
    if (k->bytes_since_snapshot < distance) return INT64_MAX;

    bool may_wait = k->bytes_since_snapshot / BUSY_DISTANCES < distance;
    return may_wait && k->busy_until_ms > k->last_snapshot_ms ? k->busy_until_ms : k->last_snapshot_ms;
}

int64_t kraft_snapshot_due_ms(const struct kraft *k) {
    if (k->failed || k->writes_snapshot || k->bytes_since_snapshot == 0 || !has_news(k)) return INT64_MAX;

    int64_t by_size = due_by_size_ms(k);
    int64_t by_time =
        k->o.snapshot_interval_ms > 0 ? k->last_snapshot_ms + k->o.snapshot_interval_ms : INT64_MAX;
    return by_size < by_time ? by_size : by_time;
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
    log_admit_readers(k->log);
    if (!err && start > log_start_offset(k->log)) err = log_delete_records(k->log, start);
    if (!err) do
            err = log_retention(k->log, now);
        while (err > 0);
    if (err >= 0) k->start = log_start_offset(k->log);
    log_unlock(k->log);
    kraft_trim_epochs(k);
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

/* ---- writing ---- */

static struct snapshot_job *begin_job(struct kraft *k) {
    const struct voter_history *h = voter_history(k->raft);
    struct snapshot_job *j = xcalloc(1, sizeof *j);
    j->kraft = k;
    j->image = image_ref(k->image);
    j->id = (struct snapshot_id){image_end(k->image), k->image->epoch};
    j->now_ms = kraft_wall_ms(k);

    j->kraft_version = voter_history_version_at(h, k->image->offset); /* */
    const struct voters *voters = j->kraft_version >= 1 ? voter_history_at(h, k->image->offset) : NULL;
    if (voters) {
        j->voters = xmalloc(sizeof *j->voters);
        voters_copy(j->voters, voters);
    }
    return j;
}

static void write_file(struct job *job) { /* any thread */
    struct snapshot_job *j = container_of(job, struct snapshot_job, job);
    char name[SNAPSHOT_NAME];
    snapshot_name(j->id, name);

    struct snapshot_content c = {NULL, j->image->timestamp_ms, j->kraft_version, j->voters, j->image};
    enum reserve_claim claim = full_disk_set_claim(CLAIM_NONE); /* it can wait; the log needs the reserve */
    j->err = snapshot_write(j->kraft->o.fs, j->kraft->dir, name, j->id.epoch, &c, j->now_ms, true);
    full_disk_set_claim(claim);
}

/* Returns its error. */
static int end_job(struct snapshot_job *j) {
    int err = j->err;
    image_unref(j->image);
    free(j->voters);
    free(j);
    return err;
}

static int write_image(struct kraft *k) {
    struct snapshot_job *j = begin_job(k);
    write_file(&j->job);
    return end_job(j);
}

static void delete_file(struct kraft *k, struct snapshot_id id) {
    char *path = kraft_snapshot_path(k, id);
    fs_unlink(k->o.fs, path); /* if this fails, the next start takes care of the file */
    free(path);
}

static void adopt_snapshot(struct kraft *k, struct snapshot_id id, int err) {
    if (err) {
        LOG_ERROR("kraft", "a snapshot of the metadata failed: %s", oerr_text(err));
        return;
    }

    /* The leader's snapshot may have replaced the log meanwhile. */
    int64_t newest = k->snapshots.n ? k->snapshots.at[k->snapshots.n - 1].offset : 0;
    if (id.offset < newest) delete_file(k, id);
    if (id.offset <= newest) return;

    vec_push(&k->snapshots, id);
    k->snapshot_size = snapshot_size(k, id);
    if (!k->quit) kraft_step(k, &(struct raft_event){.kind = RAFT_ON_TRIMMED, .end = id.offset});
    LOG_DEBUG("kraft", "snapshot %lld-%d of the metadata was written", (long long)id.offset, id.epoch);
}

static void on_file_written(struct mail *m) {
    struct snapshot_job *j = container_of(m, struct snapshot_job, job.mail);
    struct kraft *k = j->kraft;
    struct snapshot_id id = j->id;
    k->writes_snapshot = false;
    adopt_snapshot(k, id, end_job(j));
    if (!k->quit) kraft_apply(k);
}

void kraft_snapshot(struct kraft *k) {
    struct snapshot_id id = {image_end(k->image), k->image->epoch};
    ASSERT(!k->failed && !k->writes_snapshot && has_news(k) && id.offset <= k->committed);
    k->bytes_since_snapshot = 0; /* so that after a failure the next attempt waits as long again */
    k->last_snapshot_ms = kraft_mono_ms(k);

    int err = clean(k);
    if (err || !k->o.workers) {
        adopt_snapshot(k, id, err ? err : write_image(k));
        return;
    }

    struct snapshot_job *j = begin_job(k);
    j->job = (struct job){
        .work = write_file, .reply_to = k->o.loop, .mail.deliver = on_file_written, .lane = k->logdir};
    k->writes_snapshot = true;
    workers_submit(k->o.workers, &j->job);
}

/* ---- damage ---- */

/* Replaces a damaged newest snapshot by one of the current image. */
static int replace_newest(struct kraft *k) {
    struct snapshot_id old = k->snapshots.at[k->snapshots.n - 1], id = {image_end(k->image), k->image->epoch};
    int err = write_image(k);
    if (err) return err;
    k->snapshots.at[k->snapshots.n - 1] = id;
    if (id.offset != old.offset) delete_file(k, old);
    return 0;
}

int kraft_replace_snapshots(struct kraft *k) {
    struct snapshot_id id = {image_end(k->image), k->image->epoch};
    int err = write_image(k);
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
 * end. Brokers that start together share one reading. */
bool kraft_check_snapshot(struct kraft *k, struct snapshot_id id) {
    bool same = id.offset == k->verified.offset && id.epoch == k->verified.epoch;
    if (same && !k->renews && kraft_mono_ms(k) < k->verified_until_ms) return true;

    struct snapshot_read s;
    char *path = kraft_snapshot_path(k, id);
    int err = snapshot_read(k->o.fs, path, k->codec, ignore_record, NULL, &s);
    if (err) LOG_LIMITED(LOG_ERROR, "kraft", "%s cannot be read: %s", path, oerr_text(err));
    free(path);
    if (!err) {
        k->verified = id;
        k->verified_until_ms = kraft_mono_ms(k) + VERIFIED_MS;
        return true;
    }

    bool newest = k->snapshots.n > 0 && k->snapshots.at[k->snapshots.n - 1].offset == id.offset;
    if (newest && !k->in_transaction && !k->writes_snapshot && (err = replace_newest(k)))
        LOG_LIMITED(LOG_ERROR, "kraft", "a snapshot of the metadata failed: %s", oerr_text(err));
    return false;
}
