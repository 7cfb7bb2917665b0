/* Makes a closed segment ready for remote storage (remote_part.h). The local copy will be deleted, so nothing
 * is taken on trust:
 *
 *   the batches                each is verified, whoever wrote it. The copy can read only those very bytes
 *   offset index, time index   are rebuilt from the batches: their files have no checksums
 *   transaction index          is compared with the batches, as the scrubber does
 *   producers' snapshot        has a checksum. If it is missing or damaged, it is rebuilt from an earlier one
 *
 * The log's lock is held only to begin and to end. */
#include "base/bytes.h"
#include "base/crc32c.h"
#include "base/err.h"
#include "base/io/fs/checked_file.h"
#include "base/log.h"
#include "base/mem.h"
#include "kafka/record/batch.h"
#include "node/storage/repair/damage_internal.h"
#include "node/storage/repair/scrub_indexes.h"
#include "node/storage/remote_part.h"

enum { INDEXES_MAX = 1 << 30, SNAPSHOT_MAX = 1 << 30 };

struct exporting {
    struct segment_export *out;
    struct segment_view view;
    struct fs *fs;
    char dir[LOG_PATH], snapshot_path[LOG_PATH];
    int64_t written_ms;
    struct index_check aborts;
    struct strbuf parts[REMOTE_INDEX_KINDS];

    uint32_t interval, since_entry; /* bytes between index entries */
    int64_t newest_offset;          /* the offset with the largest timestamp */
    int64_t indexed_timestamp;

    bool is_first;             /* this is the first local segment */
    bool replays;              /* there is no snapshot at its end */
    bool lacks_first_snapshot; /* nor one at its base, and it is the first */
    struct producers producers;
};

/* ---- with the lock ---- */

static void note_epochs(struct exporting *e, const struct epochs *all, int64_t log_start) {
    struct segment_export *x = e->out;
    struct strbuf *text = &e->parts[REMOTE_LEADER_EPOCHS];
    int count = 0;
    while (count < all->n && all->at[count].offset < x->end) count++;

    strbuf_addf(text, "0\n%d\n", count);
    for (int i = 0; i < count; i++) {
        const struct epoch_start *start = &all->at[i];
        strbuf_addf(text, "%d %lld\n", start->epoch, (long long)start->offset);
        if (i + 1 < count && start[1].offset <= x->base) continue;
        vec_push(&x->epochs, (struct remote_epoch){x->epochs.n ? start->offset : x->base, start->epoch});
    }

    /* A log that has rebuilt its epochs from its disk knows none before those. */
    int64_t known_from = count && all->at[0].offset > log_start ? all->at[0].offset : log_start;
    if (!count || known_from > x->end) known_from = x->end;
    uint8_t *bytes = xmalloc(log_history_size(count));
    x->history = log_history_write(bytes, all->first_tag, known_from, x->end, all->at, count).bytes;

    /* Messages from before Kafka 0.11 have none, but a remote segment needs one. */
    if (!x->epochs.n) vec_push(&x->epochs, (struct remote_epoch){x->base, 0});
}

static int begin(struct exporting *e, struct log *l, int64_t offset) {
    int err = l->deleted ? OE_OFFLINE : log_open(l, l->last_used);
    if (err) return err;

    struct segment *s = log_floor(l, offset);
    if (!s || s == log_active(l) || s[1].base > log_last_stable_offset(l)) return OE_NOTFOUND;
    if (log_is_incomplete(l) || damage_from(l, s, 0)) return OE_CORRUPT;
    if (l->cleaning) return OE_AGAIN;

    e->out->base = e->aborts.base = s->base;
    e->out->end = s[1].base;
    e->is_first = s == l->open->segments;
    e->fs = log_fs(l);
    e->interval = (uint32_t)l->config->index_interval_bytes;
    e->written_ms = log_segment_written_ms(l, s->base);
    log_path(l, e->dir);
    log_file_path(l, s[1].base, ".snapshot", e->snapshot_path);
    note_epochs(e, &l->open->epochs, log_start_offset(l));

    err = segment_read_aborts(l, s, &e->aborts.aborts, &e->aborts.abort_count);
    if (!err) err = segment_view_open(l, s, FS_READ, &e->view);
    return err ? log_failed(l, err, "copying to remote storage") : 0;
}

/* The next segment may need it, and so does recovery once this one is deleted. */
static int keep_snapshot(struct exporting *e, struct log *l) {
    const struct strbuf *bytes = &e->parts[REMOTE_PRODUCER_SNAPSHOT];
    return log_put_snapshot(l, e->out->end, bytes->s, bytes->len);
}

/* The snapshot at the first segment's base is unusable. Readers use no snapshot, so they continue. */
static int drop_first_snapshot(struct exporting *e, struct log *l) {
    log_admit_readers(l);
    bool released = log_release_or_exclude(l);
    int err = logdir_begin_changes(l->dir);
    if (!err) err = producers_delete_snapshot(&l->open->producers, e->fs, e->dir, e->out->base);
    log_retake_state(l, released);
    return err;
}

/* `err` is that of the reading. */
static int conclude(struct exporting *e, struct log *l, int err, const struct stretch *damage) {
    if (l->deleted || log_open(l, l->last_used) || !segment_view_holds(l, &e->view)) return OE_AGAIN;

    if (err == OE_CORRUPT) {
        damage_add(l, log_floor(l, e->out->base), damage);
        return err;
    }
    if (err == OE_IO) log_suspect(l, e->out->base);
    if (err) return err;

    if (e->lacks_first_snapshot) {
        err = producers_has_snapshot(&l->open->producers, e->out->base) ? drop_first_snapshot(e, l) : 0;
        if (!err && log_misses_remote_producers(l)) {
            err = damage_make_incomplete(l, e->out->base);
            if (!err) return OE_CORRUPT;
        }
        if (err) return log_failed(l, err, "copying to remote storage");
    }
    if (e->aborts.aborts_wrong) {
        LOG_ERROR("storage", "%s: the transaction index of segment %lld is damaged", l->name,
                  (long long)e->out->base);
        err = damage_make_incomplete(l, e->out->base);
        return err ? log_failed(l, err, "rebuilding an index") : OE_CORRUPT;
    }
    return e->replays ? keep_snapshot(e, l) : 0;
}

/* ---- without it ---- */

/* OE_SHORT: the snapshot at the segment's base must be created first. */
static int read_snapshot(struct exporting *e) {
    uint8_t *bytes = NULL;
    size_t len = 0;
    int err = fs_read_all(e->fs, e->snapshot_path, SNAPSHOT_MAX, &bytes, &len);
    e->replays = err || !producers_snapshot_is_intact(bytes, len);
    if (!e->replays) strbuf_add(&e->parts[REMOTE_PRODUCER_SNAPSHOT], bytes, len);
    free(bytes);
    if (err == OE_DESCRIPTORS || err == OE_NOMEM) return err;

    err = e->replays ? producers_read_snapshot(&e->producers, e->fs, e->dir, e->out->base) : 0;
    if (!err || err == OE_DESCRIPTORS || err == OE_NOMEM) return err;

    producers_clear(&e->producers, e->out->base);
    e->lacks_first_snapshot = e->is_first;
    return e->is_first ? 0 : OE_SHORT;
}

static void add_time_entry(struct exporting *e) {
    uint8_t entry[TIME_ENTRY];
    if (e->out->max_timestamp <= e->indexed_timestamp) return;

    put_i64(entry, e->indexed_timestamp = e->out->max_timestamp);
    put_u32(entry + 8, (uint32_t)(e->newest_offset - e->out->base));
    strbuf_add(&e->parts[REMOTE_TIME_INDEX], entry, sizeof entry);
}

static void take_batch(struct exporting *e, const struct stretch *batch) {
    struct txn_end ignored;
    index_check_batch(&e->aborts, batch);
    if (e->replays && batch_magic(batch->head) >= 2)
        producers_replay(&e->producers, batch->head, batch->head_size, &ignored);

    if (batch_max_timestamp(batch->head) > e->out->max_timestamp) {
        e->out->max_timestamp = batch_max_timestamp(batch->head);
        e->newest_offset = batch->to - 1;
    }
    if (e->since_entry > e->interval) {
        uint8_t entry[OFFSET_ENTRY];
        put_u32(entry, (uint32_t)(batch->to - 1 - e->out->base));
        put_u32(entry + 4, batch->position);
        strbuf_add(&e->parts[REMOTE_OFFSET_INDEX], entry, sizeof entry);
        add_time_entry(e);
        e->since_entry = 0;
    }
    e->since_entry += batch->size;
}

/* With OE_CORRUPT, *last is the damage. */
static int read_batches(struct exporting *e, const _Atomic bool *cancelled, struct stretch *last) {
    struct verifier v;
    int step;
    e->out->file = checked_file_create(e->view.file, e->view.limits.size);
    if (!e->out->file) return OE_NOMEM;

    verifier_start(&v, e->out->file, &e->view.limits, 0, e->out->base);
    while ((step = *cancelled ? OE_AGAIN : verifier_next(&v, last)) == VERIFY_BATCH) take_batch(e, last);
    verifier_end(&v);
    if (step == OE_CORRUPT) return OE_IO; /* two reads differ, and it is not known where */
    return step > VERIFY_BATCH ? OE_CORRUPT : step;
}

static int finish_indexes(struct exporting *e) {
    struct segment_export *x = e->out;
    add_time_entry(e);
    if (x->max_timestamp < 0) x->max_timestamp = e->written_ms; /* as retention judges it here */

    if (e->replays) {
        size_t len;
        uint8_t *bytes = producers_serialize(&e->producers, &len);
        strbuf_add(&e->parts[REMOTE_PRODUCER_SNAPSHOT], bytes, len);
        free(bytes);
    }

    for (int i = 0; i < e->aborts.abort_count; i++) {
        const struct abort_entry *abort = &e->aborts.aborts[i];
        uint8_t entry[2 + 4 * 8] = {0}; /* version 0 */
        put_i64(entry + 2, abort->producer_id);
        put_i64(entry + 10, abort->first_offset);
        put_i64(entry + 18, abort->last_offset);
        put_i64(entry + 26, abort->last_stable);
        strbuf_add(&e->parts[REMOTE_TXN_INDEX], entry, sizeof entry);
    }

    x->manifest.log_size = (int32_t)e->view.limits.size;
    x->manifest.has_checksums = true;
    for (int i = 0; i < REMOTE_INDEX_KINDS; i++) {
        if (!strbuf_ok(&e->parts[i])) return OE_NOMEM;
        x->manifest.indexes[i] = (struct remote_range){(int32_t)x->indexes.len, (int32_t)e->parts[i].len};
        x->manifest.checksums[i] = crc32c(0, strbuf_str(&e->parts[i]), e->parts[i].len);
        strbuf_add(&x->indexes, strbuf_str(&e->parts[i]), e->parts[i].len);
    }
    return strbuf_ok(&x->indexes) ? 0 : OE_NOMEM;
}

static int export_one(struct log *l, int64_t offset, const _Atomic bool *cancelled,
                      struct segment_export *x) {
    struct exporting e = {.out = x, .indexed_timestamp = -1, .aborts.due_offset = -1};
    struct stretch last = {0};
    *x = (struct segment_export){.max_timestamp = -1};
    strbuf_init(&x->indexes, INDEXES_MAX);
    for (int i = 0; i < REMOTE_INDEX_KINDS; i++) strbuf_init(&e.parts[i], INDEXES_MAX);
    hashmap_init(&e.aborts.producers, (uint64_t)offset);
    producers_init(&e.producers, 0);

    log_lock(l);
    int err = begin(&e, l, offset);
    log_unlock(l);
    if (err) goto out;

    err = read_snapshot(&e);
    if (!err) err = read_batches(&e, cancelled, &last);
    if (!err) err = finish_indexes(&e);

    log_lock(l);
    err = conclude(&e, l, err, &last);
    log_unlock(l);

out:
    segment_view_close(&e.view);
    index_check_end(&e.aborts);
    producers_free(&e.producers);
    for (int i = 0; i < REMOTE_INDEX_KINDS; i++) strbuf_free(&e.parts[i]);
    return err;
}

int log_export_segment(struct log *l, int64_t offset, const _Atomic bool *cancelled,
                       struct segment_export *x) {
    int err = export_one(l, offset, cancelled, x);

    /* Back to a segment that begins with a snapshot. From there on, each makes that of the next. */
    while (err == OE_SHORT) {
        segment_export_free(x);
        err = export_one(l, x->base - 1, cancelled, x);
    }
    while (!err && x->end <= offset) {
        segment_export_free(x);
        err = export_one(l, x->end, cancelled, x);
    }
    return err == OE_SHORT ? OE_AGAIN : err;
}

void segment_export_free(struct segment_export *x) {
    file_unref(x->file);
    strbuf_free(&x->indexes);
    vec_free(&x->epochs);
    free((void *)(uintptr_t)x->history.p);
    x->history.p = NULL;
}
