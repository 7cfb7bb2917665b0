/* From disk to an image: the newest good snapshot, then the log after it (MetadataLoader, KafkaRaftLog of
 * the reference).
 *
 *   snapshots      | log                             | usable
 *   ---------------+---------------------------------+---------------------------------------------------
 *   none           | begins at 0                     | the log, up to damage or a batch out of order
 *   newest good    | ends at or beyond its end, in   | the snapshot, and likewise the log from there
 *                  | its epoch or a later one        |
 *   newest good    | ends before it, or in an        | the snapshot: a crash cut the log, or came before it
 *                  | earlier epoch                   | was emptied for this snapshot
 *   good or none   | begins beyond it                | the snapshot, if any: there is a gap
 *   newest damaged | any                             | put aside; the one before it is tried
 *
 * vouch.c decides whether the node can start with that part. Voters and kraft.version are those of all of it
 * . But only some of it is known to be committed: the directory's checkpoint of high watermarks says
 * how much was when it was written, and a committed record stays committed forever. That is replayed at
 * the start, the rest when the quorum has committed it. */
#include "node/cluster/log/node_internal.h"

#include "base/assert.h"
#include "base/err.h"
#include "base/io/pages.h"
#include "base/log.h"
#include "base/mem.h"
#include "kafka/features/version.h"
#include "kafka/record/batch.h"
#include "node/cluster/image/local.h"
#include "node/cluster/image/pool.h"
#include "node/storage/directory/checkpoint.h"
#include "node/storage/repair/loss.h"
#include "records/control.h"

#include <stdlib.h>
#include <string.h>

enum { READ_BYTES = 1 << 20, READ_MAX = 8 << 20 };

/* An empty image that may grow large. */
static struct image *begin_image(const struct kraft *k) {
    _Static_assert((int)SLAB_BYTES == (int)HUGE_PAGE, "a slab is aligned to its size");
    static const struct slab_source huge_pages = {pages_alloc_huge, pages_free};

    struct image *image = image_empty();
    image->pool->source = &huge_pages;
    image_set_local_node(image, k->o.node_id);
    return image;
}

/* ---- snapshot ---- */

struct snapshot_replay {
    struct image_delta *delta;
    struct snapshot_id id;
};

static int replay_snapshot_record(void *ctx, const uint8_t *value, size_t len) {
    struct snapshot_replay *r = ctx;
    if (r->id.offset == 0) return 0; /* not committed: see read_bootstrap */
    return delta_replay(r->delta, value, len, r->id.offset - 1, r->id.epoch);
}

int kraft_load_snapshot(struct kraft *k, const char *path, struct snapshot_id id, struct image **image,
                        struct snapshot_read *s) {
    struct image *empty = begin_image(k);
    struct snapshot_replay r = {delta_begin(empty), id};
    int err = snapshot_read(k->o.fs, path, k->codec, replay_snapshot_record, &r, s);
    if (!err && delta_in_transaction(r.delta)) err = OE_CORRUPT;
    if (!err) {
        delta_finish(r.delta, s->last_timestamp);
        *image = image_ref(r.delta->after);
        (*image)->offset = id.offset - 1;
        (*image)->epoch = id.epoch;
        k->snapshot_size = s->size;
    }
    delta_free(r.delta);
    image_unref(empty);
    return err;
}

/* Renames a damaged snapshot, so that it is not given to other nodes either. */
static int put_aside(struct kraft *k, int32_t at) {
    char *path = kraft_snapshot_path(k, k->snapshots.at[at]), *aside = xasprintf("%s.damaged", path);
    int err = fs_rename(k->o.fs, path, aside);
    ASSERT(at == k->snapshots.n - 1);
    if (!err) k->snapshots.n--;
    free(path);
    free(aside);
    return err;
}

/* *image: from the newest undamaged snapshot; NULL: there is none. */
static int load_newest(struct kraft *k, struct image **image, char **why) {
    struct snapshot_read s;
    int err = snapshot_list(k->o.fs, k->dir, &k->snapshots.at, &k->snapshots.n);
    k->snapshots.cap = k->snapshots.n; /* the array has room for at least these */
    if (err) return kraft_why(why, err, "%s cannot be read: %s", k->dir, oerr_text(err));
    while (k->snapshots.n > 0 && !*image && !err) {
        struct snapshot_id id = k->snapshots.at[k->snapshots.n - 1];
        char *path = kraft_snapshot_path(k, id);
        err = kraft_load_snapshot(k, path, id, image, &s);
        if (err == OE_CORRUPT) {
            LOG_ERROR("kraft", "%s is damaged: moved aside", path);
            err = put_aside(k, k->snapshots.n - 1);
        }
        if (err) kraft_why(why, err, "%s: %s", path, oerr_text(err));
        free(path);
        if (!*image) continue;
        if (s.kraft_version > 0) voter_history_add_version(&k->history, id.offset - 1, s.kraft_version);
        if (s.has_voters) voter_history_add_voters(&k->history, id.offset - 1, &s.voters);
    }
    return err;
}

/* ---- log ---- */

/* `next`: the offset that the batch must have, or for the first one of a read: contain. */
static bool is_in_place(const struct kraft *k, const uint8_t *batch, int64_t next, bool is_first) {
    int64_t base = batch_base_offset(batch);
    if (is_first ? base > next || batch_last_offset(batch) < next : base != next) return false;

    int32_t epoch = base < k->end ? kraft_epoch_at(k, base) : -1;
    return epoch < 0 || epoch == batch_leader_epoch(batch);
}

int kraft_read(struct kraft *k, int64_t offset, int64_t end, int32_t max_bytes, uint8_t **bytes,
               size_t *len) {
    struct log_slice s = {0};
    *bytes = NULL;
    *len = 0;
    if (offset >= end || offset < k->start) return 0;
    uint32_t most = max_bytes < 1 ? 1 : max_bytes > READ_MAX ? READ_MAX : (uint32_t)max_bytes;
    int err;
    do {
        log_lock(k->log);
        err = log_read_verified(k->log, offset, most, end, true, NULL, &s);
        log_unlock(k->log);
    } while (err == OE_UNVERIFIED && !(err = log_verify_slice(k->log, s.offset, most)));
    if (err || !s.file) return err;
    size_t n = s.len > s.first_batch_len ? s.len : s.first_batch_len, whole = 0;
    *bytes = xmalloc(n);
    int64_t got = file_pread(s.file, *bytes, n, s.position), size = 1;
    file_unref(s.file);
    for (int64_t next = offset; got > 0 && size > 0;) { /* the last batch may be incomplete */
        size = batch_peek(*bytes + whole, (size_t)got - whole);
        if (size <= 0 || (uint64_t)size > (size_t)got - whole) break;
        if (batch_check(*bytes + whole, (size_t)size)) break; /* the receiver would refuse this batch */
        if (!is_in_place(k, *bytes + whole, next, whole == 0)) break;
        next = batch_last_offset(*bytes + whole) + 1;
        whole += (size_t)size;
    }
    *len = whole;

    /* Nodes ask for whole batches. So one that begins below the offset may have moved there. */
    if (got >= 0 && (!whole || batch_base_offset(*bytes) < offset)) {
        log_lock(k->log);
        log_suspect(k->log, offset);
        log_unlock(k->log);
    }
    k->renews |= got >= 0 && !whole && !k->opening; /* storage cannot see all damage to an epoch */
    return got < 0 ? (int)got : whole ? 0 : OE_CORRUPT;
}

struct log_replay {
    struct image_delta *delta;
    int64_t from, end; /* the range of records to replay */
    bool one_step;     /* after READ_BYTES, `end` moves down to the next place outside of transactions */
    int64_t next, timestamp;
    int32_t epoch;
};

static int replay_record(void *ctx, int64_t offset, int32_t epoch, int64_t timestamp, const uint8_t *value,
                         size_t len) {
    struct log_replay *r = ctx;
    if (offset < r->from || offset >= r->end) return 0;
    r->epoch = epoch;
    r->timestamp = timestamp;
    return delta_replay(r->delta, value, len, offset, epoch);
}

static void prefetch_slot(void *ctx, const uint8_t *value, size_t len) {
    delta_prefetch_slot(((struct log_replay *)ctx)->delta, value, len);
}

static void prefetch_partition(void *ctx, const uint8_t *value, size_t len) {
    delta_prefetch_partition(((struct log_replay *)ctx)->delta, value, len);
}

int kraft_change_of(int64_t offset, enum control_type type, const uint8_t *value, size_t len,
                    struct raft_change *c) {
    uint8_t memory[64];
    struct arena a;
    struct reader in = reader_of(value, len);
    struct kraft_version_record version;
    int err = 0;
    *c = (struct raft_change){.offset = offset};
    if (type == CONTROL_KRAFT_VERSION) {
        arena_init_with(&a, memory, sizeof memory, sizeof memory);
        err = kraft_version_record_decode(&version, &in, 0, &a);
        if (!err) c->version = version.kraft_version;
        arena_free(&a);
        return err ? err : 1;
    }
    if (type != CONTROL_KRAFT_VOTERS) return 0;
    struct voters *voters = xmalloc(sizeof *voters);
    err = voters_decode(value, len, voters);
    if (!err && voters->n == 0) err = OE_CORRUPT;
    if (err)
        free(voters);
    else
        c->voters = voters;
    return err ? err : 1;
}

static void replay_end(void *ctx, int64_t next_offset, int32_t epoch, int64_t timestamp) {
    struct log_replay *r = ctx;
    r->next = next_offset;
    if (next_offset > r->end) return;
    r->epoch = epoch;
    r->timestamp = timestamp;
}

/* Walks through the batches of k->fetched that have records from r->next on, and end at or below `end`. */
static int walk_fetched(struct kraft *k, const struct batch_visitor *v, int64_t end, size_t *used) {
    const struct log_replay *r = v->ctx;
    size_t from = 0, to = 0;
    while (to < k->fetched_len && batch_last_offset(k->fetched + to) < end) {
        bool is_replayed = batch_last_offset(k->fetched + to) < r->next;
        to += (size_t)batch_peek(k->fetched + to, k->fetched_len - to);
        if (is_replayed) from = to;
    }
    return batches_walk(k->fetched + from, to - from, k->codec, v, used);
}

/* Walks through some batches from r->next on. *used: their bytes. */
static int walk_some(struct kraft *k, const struct batch_visitor *v, int64_t end, size_t *used) {
    const struct log_replay *r = v->ctx;
    bool ends_with_fetched = k->fetched_len > 0 && k->fetched_end == k->end;
    int64_t fetched_from = ends_with_fetched ? batch_base_offset(k->fetched) : INT64_MAX;
    if (r->next >= fetched_from) return walk_fetched(k, v, end, used);

    uint8_t *bytes;
    size_t n;
    int err = kraft_read(k, r->next, end < fetched_from ? end : fetched_from, READ_BYTES, &bytes, &n);
    if (!err) err = batches_walk(bytes, n, k->codec, v, used);
    free(bytes);
    return err;
}

/* Replays the log from r->from to r->end. It reads up to `end`, which must lie between batches. */
static int walk_log(struct kraft *k, struct log_replay *r, int64_t end, char **why) {
    struct batch_visitor v = {.ctx = r,
                              .record = replay_record,
                              .end = replay_end,
                              .preview_far = prefetch_slot,
                              .preview_near = prefetch_partition,
                              .is_checked = true};
    int err = 0;
    r->next = r->from;
    for (size_t walked = 0; r->next < r->end && !err;) {
        size_t used = 0;
        int64_t before = r->next;
        err = walk_some(k, &v, end, &used);
        if (!err && r->next <= before) err = OE_CORRUPT;

        walked += used;
        bool may_stop = r->one_step && walked >= READ_BYTES && !delta_in_transaction(r->delta);
        if (!err && may_stop && r->next < r->end) r->end = r->next;
    }
    if (err)
        kraft_why(why, err, "%s: the log cannot be replayed at offset %lld: %s", k->dir, (long long)r->next,
                  oerr_text(err));
    return err;
}

/* Makes r->delta, a finished delta from the image's end to r->end. A transaction that is still open at the
 * end is left out with its records. NULL: nothing else is left. */
static int replay_part(struct kraft *k, struct log_replay *r, int64_t end, char **why) {
    r->from = image_end(k->image);
    r->epoch = k->image->epoch;
    r->timestamp = k->image->timestamp_ms;
    r->delta = delta_begin(k->image);
    int err = walk_log(k, r, end, why);
    int64_t begun = r->delta->after->in_transaction;
    k->in_transaction = !err && begun >= 0;
    if (!err && begun >= 0) {
        struct log_replay before = {.end = begun};
        delta_free(r->delta);
        r->delta = NULL;
        if (begun == r->from) return 0;
        err = replay_part(k, &before, end, why);
        r->delta = before.delta;
        k->in_transaction = true;
    } else if (!err) {
        r->delta->after->offset = r->end - 1; /* control records have offsets, too */
        r->delta->after->epoch = r->epoch;
        delta_finish(r->delta, r->timestamp);
    }
    return err;
}

int kraft_replay_step(struct kraft *k, int64_t *end, struct image_delta **out, char **why) {
    struct log_replay r = {.end = *end, .one_step = true};
    ASSERT(*end > image_end(k->image) && *end <= k->end);
    int err = replay_part(k, &r, *end, why);
    *out = r.delta;
    *end = r.end;
    return err;
}

/* ---- the usable part ---- */

/* Does the log end in an epoch before the snapshot's? Either sign of that alone may be damage. With the log's
 * lock. */
static bool ends_in_earlier_epoch(struct kraft *k, struct snapshot_id snapshot) {
    int64_t end = log_end_offset(k->log);
    if (log_start_offset(k->log) == end || log_latest_epoch(k->log) >= snapshot.epoch) return false;

    uint8_t *last;
    size_t size;
    if (log_read_batch(k->log, end - 1, &last, &size)) return false;
    bool is_earlier = batch_leader_epoch(last) < snapshot.epoch;
    free(last);
    return is_earlier;
}

static void see_recovery_point(void *to, const char *name, int64_t offset) {
    struct kraft *k = to;
    if (!strcmp(name, METADATA_TOPIC "-0") && offset > k->found_end) k->found_end = offset;
}

/* *end: up to where the log may continue the snapshot. */
static int open_log(struct kraft *k, struct snapshot_id snapshot, int64_t *end, char **why) {
    log_lock(k->log);
    int err = log_open(k->log, kraft_wall_ms(k));
    if (!err) {
        bool is_replaced = ends_in_earlier_epoch(k, snapshot);
        k->start = log_start_offset(k->log);
        *end = log_end_offset(k->log);
        k->starts_over = is_replaced || *end < snapshot.offset || k->start > snapshot.offset;
        k->found_end = is_replaced ? 0 : log_reached_offset(k->log);
        k->lacks_files = log_lacks_files(k->log);
        k->committed = log_high_watermark(k->log);
    }
    log_unlock(k->log);
    if (err) return kraft_why(why, err, "%s cannot be opened: %s", k->dir, oerr_text(err));

    /* Without a manifest, storage knows nothing of a log whose folder is gone. */
    if (*end == 0) checkpoint_read(k->o.fs, k->o.dir, RECOVERY_POINTS, see_recovery_point, k);
    if (k->starts_over) *end = snapshot.offset;
    return 0;
}

static int add_to_history(void *ctx, int64_t offset, enum control_type type, const uint8_t *value,
                          size_t len) {
    struct voter_history *history = ctx;
    struct raft_change c;
    int found = kraft_change_of(offset, type, value, len, &c);
    if (found <= 0) return found;

    if (c.voters)
        voter_history_add_voters(history, offset, c.voters);
    else
        voter_history_add_version(history, offset, c.version);
    free((struct voters *)(uintptr_t)c.voters);
    return 0;
}

/* Moves k->end past these whole batches. OE_CORRUPT: the one at k->end is out of order. */
static int take_batches(struct kraft *k, const uint8_t *bytes, size_t n) {
    struct batch_visitor v = {.ctx = &k->history, .control = add_to_history};
    for (size_t at = 0, size, used; at < n; at += size) {
        const uint8_t *batch = bytes + at;
        size = (size_t)batch_peek(batch, n - at);
        if (!kraft_batch_continues(batch, size, (struct raft_end){k->end, k->last_epoch})) {
            /* If two batches disagree on their epoch, either may be the damaged one. */
            if (batch_base_offset(batch) == k->end) kraft_distrust_last_epoch(k);
            return OE_CORRUPT;
        }

        int err = batches_walk(batch, size, k->codec, &v, &used);
        if (err) return err;

        /* A high watermark within a batch is damaged, and would split a change. */
        if (k->committed > k->end && k->committed <= batch_last_offset(batch)) k->committed = k->end;
        kraft_advance_end(k, batch);
        k->bytes_since_snapshot += (int64_t)size;
    }
    return 0;
}

/* Moves k->end up to `end`, or to the first batch that is damaged or out of order. */
static int scan_log(struct kraft *k, int64_t end, char **why) {
    int err = 0;
    while (k->end < end && !err) {
        uint8_t *bytes;
        size_t n;
        err = kraft_read(k, k->end, end, READ_BYTES, &bytes, &n);
        if (!err) err = n > 0 ? take_batches(k, bytes, n) : OE_CORRUPT;
        free(bytes);
    }
    if (!err || err == OE_CORRUPT) return 0;
    return kraft_why(why, err, "%s cannot be read at offset %lld: %s", k->dir, (long long)k->end,
                     oerr_text(err));
}

int kraft_load(struct kraft *k, char **why) {
    struct snapshot_id from = {0, 0};
    k->last_snapshot_ms = kraft_mono_ms(k); /* the interval begins with the process, as in the reference */
    int err = load_newest(k, &k->image, why);
    if (err) return err;
    if (k->image) from = k->snapshots.at[k->snapshots.n - 1];
    if (!k->image) k->image = begin_image(k);

    int64_t end = 0;
    kraft_reset_end(k, from);
    err = open_log(k, from, &end, why);
    if (!err && !k->starts_over) err = kraft_find_damage(k, &end, why);
    return err ? err : scan_log(k, end, why);
}

/* Deletes snapshots below the log start, which a crash may have left. The bootstrap snapshot (0-0) is deleted
 * when the log no longer begins at 0. */
static void drop_covered(struct kraft *k) {
    int32_t n = 0;
    while (n < k->snapshots.n && k->snapshots.at[n].offset < k->start) n++;
    kraft_drop_snapshots(k, n);
}

int kraft_load_committed(struct kraft *k, char **why) {
    drop_covered(k);
    if (k->committed > k->end) k->committed = k->end;
    if (k->committed < image_end(k->image)) k->committed = image_end(k->image);
    k->replayed = k->committed;

    int err = 0;
    for (int64_t reached = image_end(k->image); reached < k->committed && !err;) {
        struct image_delta *delta;
        reached = k->committed;
        err = kraft_replay_step(k, &reached, &delta, why);
        if (!err && delta) {
            image_unref(k->image);
            k->image = image_ref(delta->after);
        }
        delta_free(delta);
    }
    k->latest = image_ref(k->image);
    return err;
}

/* ---- the records that found a cluster ---- */

static int keep_record(void *ctx, const uint8_t *value, size_t len) {
    record_add_raw(ctx, value, len);
    return 0;
}

static bool was_put_aside(const struct kraft *k, const char *path) {
    struct fs_stat st;
    char *aside = xasprintf("%s.damaged", path);
    int err = fs_stat(k->o.fs, aside, &st);
    free(aside);
    return !err;
}

/* Apache Kafka 4.4 formats a directory with these records in the snapshot 0-0. Earlier releases and ottla put
 * them into bootstrap.checkpoint, which all releases read. Either way they count only if this node is the
 * first leader, so a node that joins a cluster takes that cluster's feature levels.
 * *path: the file that an error is about, which the caller frees. */
static int read_bootstrap(struct kraft *k, char **path) {
    struct snapshot_read s;
    *path = kraft_snapshot_path(k, (struct snapshot_id){0, 0});
    int err = snapshot_read(k->o.fs, *path, k->codec, keep_record, &k->bootstrap, &s);
    if (k->bootstrap.n || (err && err != OE_NOTFOUND)) return err;
    bool is_lost = err && was_put_aside(k, *path);

    char *checkpoint = xasprintf("%s/bootstrap.checkpoint", k->o.dir);
    err = snapshot_read(k->o.fs, checkpoint, k->codec, keep_record, &k->bootstrap, &s);
    if (err == OE_NOTFOUND && is_lost) {
        free(checkpoint);
        return OE_CORRUPT;
    }
    free(*path);
    *path = checkpoint;
    return err;
}

int kraft_load_bootstrap(struct kraft *k, char **why) {
    char *path;
    int err = read_bootstrap(k, &path);

    /* The first leader has written these records to the log, from which this node gets them. */
    if (err == OE_CORRUPT && (k->end > 0 || k->has_loss)) {
        LOG_WARN("kraft", "%s is damaged, and is ignored: the cluster has already been bootstrapped", path);
        record_list_free(&k->bootstrap);
        record_list_init(&k->bootstrap);
        err = OE_NOTFOUND;
    }
    if (err == OE_NOTFOUND) {
        struct feature_level_record mv = {KSTR(METADATA_VERSION), MV_LATEST};
        record_add_feature_level(&k->bootstrap, 0, &mv);
        err = 0;
    }
    if (err)
        kraft_why(why, err, "%s: %s. Copy it from another controller, or format again", path, oerr_text(err));
    free(path);
    return err;
}

struct image *kraft_first_image(const struct kraft *k) {
    if (!k->bootstrap.n || k->image->metadata_version) return NULL;
    struct image *empty = image_empty(), *made = NULL;
    struct image_delta *delta = delta_begin(empty);
    int err = 0;
    for (int32_t i = 0; i < k->bootstrap.n && !err; i++)
        err = delta_replay(delta, k->bootstrap.v[i].data, k->bootstrap.v[i].len, i, 0);
    if (!err) {
        delta_finish(delta, 0);
        made = image_ref(delta->after);
    }
    delta_free(delta);
    image_unref(empty);
    return made;
}
