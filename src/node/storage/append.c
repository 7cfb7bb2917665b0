/* Appending. Called by server/handlers/produce through replica, after record/validate; writes to segment,
 * indexes and producers.
 *
 * log_append checks a batch, assigns its offsets, and queues the caller's bytes. log_write_queue writes the
 * whole queue to the file in one call, and only then moves the log end. Recovery relies on the order of what
 * follows a write:
 *   1. the batches are in the .log
 *   2. aborted transactions are in the .txnindex, and its sum is in the checksums
 *   3. entries of the time index, then of the offset index, are in their files
 *   4. perhaps the checksums cover the batches, and there is a producer snapshot
 *
 * A new leader epoch is in the checksums even before step 1.
 *
 * So every batch that the offset index on disk names is in the log, and everything after its last entry is
 * found by reading the tail.
 *
 * Failures: a refused batch changes nothing. A disk that is nearly full refuses batches (reserve.h); if it
 * has no room for the queue all the same, the write is undone. Any other failed write takes the directory
 * offline; the queue is dropped and the log end stays. Memory may then know more of producers than the log
 * holds, which does no harm: nothing is served any more, and the next start reads the log. */
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/fs/memory_file.h"
#include "base/log.h"
#include "base/mem.h"
#include "kafka/record/batch.h"
#include "kafka/record/control.h"
#include "kafka/record/hole.h"
#include "node/storage/directory/logdir.h"
#include "node/storage/directory/logdir_watch.h"
#include "node/storage/directory/reserve.h"
#include "node/storage/journal/journal_internal.h"
#include "node/storage/keys/key_internal.h"
#include "node/storage/log_internal.h"
#include "node/storage/producers/shared_ids.h"
#include "node/storage/repair/damage_internal.h"
#include "node/storage/repair/loss.h"

/* Within this file: the disk had no room, and the log is as it was. Callers get OE_NOSPC. */
enum { UNDONE = OE_AGAIN };
enum { NEARLY_FULL_PERCENT = 97 }; /* a segment will soon roll */

/* ---- the log's directory ---- */

struct name_search {
    const char *name;
    bool is_found;
};

static void compare_name(void *to, const char *name, bool is_dir) {
    struct name_search *search = to;
    search->is_found |= !strcmp(name, search->name);
}

/* The log's name exists on the disk. Where the file system ignores the case of letters, as those of macOS and
 * Windows do, it may lead to the records of another topic. OE_OFFLINE: it does, and only this log fails. */
static int check_name_is_own(struct log *l) {
    struct name_search search = {l->name, false};
    int err = fs_list(log_fs(l), logdir_path(l->dir), compare_name, &search);
    if (err || search.is_found) return err;

    logdir_withdraw_name(l);
    LOG_LIMITED(LOG_ERROR, "storage",
                "%s/%s cannot be created: this file system ignores the case of letters, and another topic "
                "has the same name but for that. Use another name for this topic",
                logdir_path(l->dir), l->name);
    return OE_OFFLINE;
}

static int make_directory(struct log *l) {
    if (l->on_disk) return 0;
    ASSERT(!l->deleted); /* the name may be another topic's by now */

    char path[LOG_PATH];
    log_path(l, path);
    bool released = log_release_state(l);
    int err = logdir_await_name(l);
    if (!err) err = fs_mkdir(log_fs(l), path);
    if (err == OE_EXISTS) err = check_name_is_own(l);
    log_retake_state(l, released);
    if (err) return err;
    l->on_disk = true;
    l->open->dir_unsynced = true;

    err = logdir_has_gone(l->dir, l->name) ? log_begin_anew(l) : 0;
    if (!err) err = write_marks_add(l);
    if (!err) err = loss_save(l);
    logdir_update_manifest_soon(l->dir);
    return err;
}

int log_add_active_segment(struct log *l, int64_t base, int64_t now_ms) {
    int err = segment_create(l, base);
    if (err) return err;

    l->open->active_since = now_ms;
    l->open->jitter_draw = 0;
    l->open->dir_unsynced = true;
    return 0;
}

int log_prepare(struct log *l, int64_t now_ms) {
    ASSERT(log_has_turn(l));
    int err = log_open(l, now_ms);
    if (!err) err = log_begin_changes(l); /* a flush may have opened the segment before */
    if (err) return err;

    struct log_open *o = l->open;
    if (o->count && l->metadata && segment_can_be_written(log_active(l))) return 0;

    /* A log gets its directory and its first segment only when something is written. */
    err = make_directory(l);
    if (!err) err = identity_write(l);
    if (err) return err;
    if (!o->count) return log_add_active_segment(l, o->next_offset, now_ms);

    struct segment *active = log_active(l);
    err = segment_open(l, active, true);
    if (!err) err = segment_index(l, active);
    if (err) return err;
    segment_max_timestamp(l, active, &err);
    segment_rest_index(active);
    return err;
}

/* ---- when to roll ---- */

static int64_t segment_age_limit(const struct log *l) {
    const struct log_config *c = l->config;
    bool compact =
        c->cleanup_compact && c->max_compaction_lag_ms > 0 && c->max_compaction_lag_ms < c->segment_ms;
    return compact ? c->max_compaction_lag_ms : c->segment_ms;
}

/* How much sooner the active segment rolls (LogConfig.randomSegmentJitter). Each segment has its own draw,
 * which applies to the current settings. So it stays below an age limit that was lowered meanwhile. */
static int64_t segment_jitter(struct log *l, int64_t age_limit_ms) {
    int64_t most = l->config->segment_jitter_ms < age_limit_ms ? l->config->segment_jitter_ms : age_limit_ms;
    if (most <= 0) return 0;

    if (!l->open->jitter_draw) l->open->jitter_draw = logdir_random(l->dir);
    return (int64_t)(l->open->jitter_draw % (uint64_t)most);
}

/* Does a batch of this size, with this newest timestamp and last offset, need a new segment? */
static bool roll_due(struct log *l, uint32_t bytes, int64_t max_timestamp, int64_t last_offset,
                     int64_t now_ms) {
    struct segment *s = log_active(l);
    const struct log_config *config = l->config;
    uint64_t size = (uint64_t)s->size + l->open->queued_bytes;

    /* Indexes hold offsets as 32 bits, relative to the segment's base. */
    if (last_offset - s->base > INT32_MAX) return true;
    if (!size) return false;

    if (size + bytes > (uint64_t)log_segment_limit(l)) return true;
    if (s->files->offsets.count >= (uint32_t)config->segment_index_bytes / OFFSET_ENTRY) return true;
    /* The time index needs room for the last entry, which segment_finish adds. */
    if (s->files->times.count + 1 >= (uint32_t)config->segment_index_bytes / TIME_ENTRY) return true;

    /* The age is measured in the records' time. The clock counts only if the first batch has none. */
    int ignored;
    int64_t first_timestamp = segment_first_timestamp(l, s, &ignored);
    int64_t age_ms = first_timestamp >= 0 ? max_timestamp - first_timestamp : now_ms - l->open->active_since;
    int64_t limit_ms = segment_age_limit(l);
    return age_ms > limit_ms - segment_jitter(l, limit_ms);
}

/* ---- the queue ---- */

static void log_drop_queue(struct log *l) {
    struct log_open *o = l->open;
    free(o->queue);
    o->queue = NULL;
    o->queued = 0;
    o->queued_bytes = 0;

    o->aborts.n = 0;
    file_unref(o->txn_index);
    o->txn_index = NULL;

    o->next_offset = l->end;
}

static void enqueue_batch(struct log *l, uint8_t *bytes, size_t n, int64_t next_offset, int64_t now_ms) {
    struct log_open *o = l->open;
    struct segment *s = log_active(l);
    ASSERT(o->queued < QUEUE_MAX && next_offset > o->next_offset);
    ASSERT(s->files && s->files->writable && s->base < next_offset);

    if (!o->queue) o->queue = xmalloc(QUEUE_MAX * sizeof *o->queue);
    if (!s->size && !o->queued) s->first_timestamp = batch_max_timestamp(bytes);
    o->queue[o->queued++] = (struct iovec){bytes, n};
    o->queued_bytes += (uint32_t)n;
    o->next_offset = next_offset;
    if (o->unflushed_since == INT64_MAX) o->unflushed_since = now_ms;
}

/* If the batch has aborted a transaction, the next write adds that to the transaction index. */
static void enqueue_abort(struct log_open *o, const struct txn_end *end) {
    if (!end->happened || !end->aborted) return;
    ASSERT(o->txn_index); /* make_room has opened it, while the batch could still be refused */
    vec_push(&o->aborts, *end);
}

/* Each batch may add an entry to the indexes, after those that an earlier write or a recovery has left. */
static bool index_may_overflow(const struct log *l) {
    const struct segment_files *f = log_active(l)->files;
    uint32_t offsets = f->offsets.count - f->offsets.on_disk, times = f->times.count - f->times.on_disk;
    return (offsets > times ? offsets : times) + (uint32_t)l->open->queued + 1 > INDEX_TAIL_MAX;
}

static bool is_abort_marker(const uint8_t *batch, size_t n) {
    struct control_record c;
    if (batch_magic(batch) < 2 || !batch_is_control(batch)) return false;
    return !control_read(batch, n, &c) && c.type == CONTROL_ABORT;
}

/* A log may end in a gap, after a truncation. */
static bool leaves_gap(const struct log *l, const uint8_t *batch) {
    const struct segment *s = log_active(l);
    const struct offset_sums *sums = &s->sums.offsets;
    int64_t due = l->open->next_offset;
    if (!l->open->queued && sums->size == s->size) due = s->base + sums->end;
    return batch_magic(batch) >= 2 && batch_base_offset(batch) > due;
}

/* Makes room in the queue and the segment for a batch of n bytes. Whatever must be opened for it is opened
 * here: later the producers know of it, and it cannot be refused any more. */
static int make_room(struct log *l, const uint8_t *batch, size_t n, int64_t first, int64_t last,
                     int64_t now_ms) {
    bool rolls = roll_due(l, (uint32_t)n, batch_max_timestamp(batch), last, now_ms);
    bool flushes_index = !rolls && index_may_overflow(l);
    bool aborts = is_abort_marker(batch, n);

    /* A queued batch may have begun an epoch, and then the state could not be released for this work. */
    bool needs_files = rolls || flushes_index || (aborts && !log_active(l)->has_aborts);
    int err = needs_files || l->open->queued == QUEUE_MAX ? log_write_queue(l, now_ms) : 0;
    if (err) return err == OE_NOSPC ? UNDONE : err;

    /* An empty segment whose base is too far below what comes is replaced. */
    if (rolls && (log_active(l)->size || first > log_active(l)->base)) err = log_roll_at(l, first, now_ms);
    if (!err && leaves_gap(l, batch)) err = checksums_allow_gap(l);
    if (!err && flushes_index) err = log_flush_index(l, log_active(l));
    if (!err && aborts && !l->open->txn_index)
        err = segment_open_aborts(l, log_active(l), &l->open->txn_index);
    return err;
}

/* ---- writing ---- */

static void note_recent(struct log_open *o, const uint8_t *b, uint32_t position, uint32_t size) {
    struct batch_place *p = &o->recent[o->recent_next++ % RECENT_BATCHES];
    *p = (struct batch_place){batch_base_offset(b), batch_last_offset(b), position, size, position,
                              batch_magic(b)};
}

/* The queue was written at this position. A reader that keeps up gets it from memory, which saves a system
 * call for each record when they come one at a time. */
static void keep_last_write(struct log_open *o, uint32_t position) {
    bool wanted = o->has_tail_reader && o->queued_bytes <= LAST_WRITE_MAX;
    uint8_t *to = NULL;

    file_unref(o->last_write);
    o->last_write = wanted ? memory_file_create(o->queued_bytes, &to) : NULL;
    o->last_write_position = position;
    o->has_tail_reader = false;

    for (int i = 0; o->last_write && i < o->queued; i++)
        to = mempcpy(to, o->queue[i].iov_base, o->queue[i].iov_len);
}

/* Adds batches that were just written to the segment's size and indexes, and to the recent ones. */
static void index_batches(struct log *l, struct segment *s, const uint8_t *bytes, size_t n) {
    for (size_t at = 0; at < n;) {
        const uint8_t *batch = bytes + at;
        int64_t size = batch_size(batch);
        ASSERT(size > 0 && (uint64_t)size <= n - at);

        segment_note((uint32_t)l->config->index_interval_bytes, s, batch, s->size, (uint32_t)size);
        note_recent(l->open, batch, s->size, (uint32_t)size);
        s->size += (uint32_t)size;
        at += (size_t)size;
    }
}

int log_flush_index(struct log *l, struct segment *s) {
    char dir[LOG_PATH];
    log_path(l, dir);

    /* Whoever reads Kafka's file finds new epochs in the batches, but not that one was taken back. */
    if (l->open->epochs.taken) {
        log_exclude_readers(l);
        int err = epochs_note(&l->open->epochs, log_fs(l), dir);
        if (err) return err;
    }

    if (!s || !s->files || !s->files->indexed) return 0;
    return segment_flush_index(l, s);
}

int log_persist(struct log *l, bool snapshot) {
    struct log_open *o = l->open;
    int err = log_flush_index(l, o->count ? log_active(l) : NULL);
    if (!err && o->count && o->unpersisted) {
        checksums_touch(l, log_active(l));
        checksums_close_gaps(l);
    }
    if (!err) err = checksums_save(l);
    if (err) return err;
    o->unpersisted = 0;
    if (!snapshot) return 0;

    char dir[LOG_PATH];
    log_path(l, dir);
    ASSERT(!o->queued);
    o->producers.end_offset = l->end;
    err = producers_snapshot(&o->producers, log_fs(l), dir, true);
    if (!err) o->since_snapshot = 0;
    return err;
}

/* Continues the snapshot that is being written; due: begins another. */
static int save_producers(struct log *l, bool due) {
    struct log_open *o = l->open;
    char dir[LOG_PATH];
    log_path(l, dir);

    bool released = log_release_state(l);
    int err = due ? producers_snapshot_begin(&o->producers, log_fs(l), dir, true)
                  : producers_snapshot_some(&o->producers, log_fs(l), dir);
    log_retake_state(l, released);

    if (!err && due) o->since_snapshot = 0;
    return err;
}

/* A snapshot has all producers, so with very many it waits longer. Its share in the bytes that are written
 * then stays the same, and so does the share of the replay in a recovery. */
static bool is_snapshot_due(const struct log_open *o) {
    return o->since_snapshot >= SNAPSHOT_BYTES && !o->producers.writer &&
           o->since_snapshot >= (int64_t)o->producers.map.count * BATCHES_PER_PRODUCER * SNAPSHOT_PER_BATCH;
}

/* Steps 3 and 4, often enough to bound what a recovery must read. */
static int persist_if_due(struct log *l, size_t bytes, int64_t batches) {
    struct log_open *o = l->open;
    o->unpersisted += (int64_t)bytes;
    o->since_snapshot += (int64_t)bytes + batches * SNAPSHOT_PER_BATCH;
    bool snapshot_due = is_snapshot_due(o);

    int err = 0;
    if (snapshot_due || o->unpersisted >= PERSIST_BYTES) err = log_persist(l, false);
    if (!err && (snapshot_due || o->producers.writer)) err = save_producers(l, snapshot_due);

    /* The batches are written. Without a descriptor, the rest waits for the next write. */
    return err == OE_DESCRIPTORS ? 0 : err;
}

/* Are all these bytes complete batches of those kinds? They are small, and a partition waits for them. */
static bool are_markers_or_holes(const uint8_t *bytes, size_t n) {
    for (size_t at = 0; at < n; at += (size_t)batch_size(bytes + at)) {
        const uint8_t *batch = bytes + at;
        int64_t size = batch_peek(batch, n - at);
        if (size < BATCH_HEADER || (uint64_t)size > n - at) return false;
        if (batch_magic(batch) < 2 || !(batch_is_control(batch) || batch_is_hole(batch))) return false;
    }
    return true;
}

static enum write_kind kind_of_queue(const struct log *l) {
    const struct log_open *o = l->open;
    enum write_kind kind = log_write_kind(l, false);
    for (int i = 0; i < o->queued; i++)
        if (kind >= WRITE_STATE || !are_markers_or_holes(o->queue[i].iov_base, o->queue[i].iov_len))
            return kind;
    return WRITE_STATE;
}

/* Takes back a write of the queue that has filled the disk, and what the queue has changed in memory. */
static int undo_write(struct log *l, int64_t now_ms) {
    struct log_open *o = l->open;
    struct segment *s = log_active(l);
    ASSERT(s->base <= l->end && l->end < o->next_offset); /* only bytes beyond the log end are cut */
    log_exclude_readers(l);
    log_drop_queue(l);
    if (!s->size) s->first_timestamp = -1;

    /* Without the sync, a power cut could mix these batches with the next ones. */
    int err = file_truncate(s->files->data, s->size);
    if (!err) err = file_datasync(s->files->data);
    if (err) return err;

    epochs_truncate_end(&o->epochs, l->end + 1); /* one that begins at the end stays */
    err = log_persist(l, false);
    if (!err) err = recover_producers(l, l->end, now_ms, false);
    producers_high_watermark(&o->producers, l->high_watermark);
    return err;
}

/* Step 1. UNDONE: there was no room. */
static int write_batches(struct log *l, int64_t now_ms) {
    struct log_open *o = l->open;
    struct segment *s = log_active(l);
    enum write_kind kind = kind_of_queue(l);

    /* A follower's new segment that begins after a gap must not stay empty. */
    bool can_undo = kind != WRITE_METADATA && s->base <= l->end;

    /* file_pwritev may change its vector, and the queue is needed afterwards. */
    struct iovec iov[QUEUE_MAX];
    memcpy(iov, o->queue, (size_t)o->queued * sizeof *iov);
    enum reserve_claim claim = full_disk_set_claim(can_undo ? write_kind_claim(kind) : CLAIM_ALL);
    struct file *file = s->files->data;

    bool released = log_release_state(l);
    int64_t began_ns = clock_mono_ns();
    int err = file_pwritev(file, iov, o->queued, s->size);
    logdir_note_write(l->dir, began_ns, o->queued_bytes, kind != WRITE_METADATA);
    log_retake_state(l, released);

    full_disk_set_claim(claim);
    if (err != OE_NOSPC || !can_undo) return err;

    log_note_no_room(l, kind);
    err = undo_write(l, now_ms);
    if (err == OE_DESCRIPTORS || err == OE_NOMEM || err == OE_CORRUPT) return OE_IO; /* half undone */
    return err ? err : UNDONE;
}

static int write_queue(struct log *l, int64_t now_ms) {
    struct log_open *o = l->open;
    struct segment *s = log_active(l);
    ASSERT(l->on_disk && o->queued > 0);
    ASSERT(s->files->indexed && (uint64_t)s->size + o->queued_bytes <= INT32_MAX);

    /* Steps 1 and 2. */
    int err = segment_open(l, s, true);
    if (!err) err = write_batches(l, now_ms);
    if (!err && o->aborts.n) err = segment_append_aborts(s, o->txn_index, o->aborts.at, o->aborts.n);
    if (err) return err;
    log_age_writes(l);
    bool has_aborts = o->aborts.n > 0;
    if (l->config->flush_messages == 1) journal_note_write(l, s);

    uint32_t size_before = s->size, bytes = o->queued_bytes;
    int64_t batches = o->queued;
    for (int i = 0; i < o->queued; i++) index_batches(l, s, o->queue[i].iov_base, o->queue[i].iov_len);
    ASSERT(s->size == size_before + bytes && o->next_offset > l->end);
    keep_last_write(o, size_before);

    /* The roll will add to the checksum file, and producers wait for that. */
    int64_t nearly_full = (int64_t)log_segment_limit(l) * NEARLY_FULL_PERCENT / 100;
    if (size_before < nearly_full && s->size >= nearly_full) checksums_prefetch(l);

    /* Only now does the log end move. */
    l->size += bytes;
    l->end = s->files->written = o->next_offset;
    o->producers.end_offset = l->end;
    write_marks_note(l);
    log_drop_queue(l);

    /* Without a descriptor the sum falls behind, and a recovery rebuilds the index. */
    err = has_aborts ? checksums_save_aborts(l, s) : 0;
    return err && err != OE_DESCRIPTORS ? err : persist_if_due(l, bytes, batches);
}

int log_write_queue(struct log *l, int64_t now_ms) {
    ASSERT(log_is_locked(l));
    if (!l->open || !l->open->queued) return 0;

    writeback_note(l, l->open->queued_bytes, now_ms);
    int err = logdir_is_offline(l->dir) ? OE_OFFLINE : write_queue(l, now_ms);
    if (err) {
        if (l->open->queued) log_drop_queue(l);
        if (l->keys) key_notes_clear(l->keys);
        return err == UNDONE ? OE_NOSPC : log_failed(l, err, "appending");
    }

    logdir_flush_at(l, log_flush_due(l));
    log_check(l);
    return 0;
}

/* ---- append as leader ---- */

static int reject_batch(struct log_append_result *r, enum append_fault fault, const char *message) {
    r->fault = fault;
    r->message = message;
    return OE_INVALID;
}

static int reject_for_room(struct log_append_result *r) {
    reject_batch(r, FAULT_IO, "the disk is full");
    return OE_NOSPC;
}

/* Has the disk room for these batches? Markers and holes get in after other batches are refused. */
static bool take_room(struct log *l, const struct log_append_args *args, bool as_follower) {
    enum write_kind kind = log_write_kind(l, as_follower);
    bool may_have_markers = kind < WRITE_STATE && args->origin != APPEND_CLIENT;
    if (may_have_markers && are_markers_or_holes(args->bytes, args->len)) kind = WRITE_STATE;
    return log_take_room(l, kind, (int64_t)args->len);
}

static int io_fault(struct log *l, struct log_append_result *r, int err, const char *doing) {
    if (err == UNDONE) return reject_for_room(r);

    r->fault = FAULT_IO;
    r->message = "the log directory has failed";
    if (err == OE_DESCRIPTORS) r->message = "the broker is out of file descriptors";
    if (err == OE_OFFLINE && !logdir_is_offline(l->dir))
        r->message = "the log cannot be written: see the broker's log";
    return log_failed(l, err, doing);
}

struct record_rules log_rules(const struct log_config *c) {
    return (struct record_rules){.target_compression = c->compression,
                                 .level = c->compression >= 0 ? c->level[c->compression] : 0,
                                 .compacted = c->cleanup_compact,
                                 .log_append_time = c->log_append_time,
                                 .before_max_ms = c->timestamp_before_max_ms,
                                 .after_max_ms = c->timestamp_after_max_ms,
                                 .max_bytes = c->max_message_bytes,
                                 .max_decompressed_bytes = c->max_decompressed_message_bytes};
}

void log_check_batch(struct log *l, const struct log_append_args *args, struct validation *v) {
    log_lock(l);
    struct record_rules rules = log_rules(l->config);
    bool notes_keys = l->keys && key_notes_room(l->keys, args->bytes, args->len);
    log_unlock(l);

    *v = (struct validation){.bytes = args->bytes,
                             .len = args->len,
                             .rules = &rules,
                             .partition = l->name,
                             .origin = args->origin,
                             .now_ms = args->now_ms,
                             .arena = args->arena,
                             .codec = args->codec};
    if (notes_keys) v->key_hashes = arena_alloc(v->arena, (size_t)batch_count(v->bytes) * sizeof(uint32_t));

    if (!record_check(v, NULL)) record_recompress(v);
    v->rules = NULL; /* they are on this stack */
}

/* Moves the hashes of log_check_batch to where key_notes_add takes them from. */
static void adopt_key_hashes(struct log *l, struct validation *v) {
    uint32_t *room = l->keys && !v->fault ? key_notes_room(l->keys, v->bytes, v->len) : NULL;
    if (room) memcpy(room, v->key_hashes, (size_t)v->keys * sizeof *room);
    v->key_hashes = room;
}

/* Checks the records and gives them their offsets. v->bytes may be a recompressed copy afterwards. */
static int validate_batch(struct log *l, const struct log_append_args *args, struct validation *v,
                          struct log_append_result *result) {
    struct record_rules rules = log_rules(l->config);
    if (args->ignore_size) rules.max_bytes = 0;

    if (args->checked) {
        *v = *args->checked;
        if (v->key_hashes) adopt_key_hashes(l, v);
    } else {
        *v = (struct validation){.len = args->len};
        if (l->keys) v->key_hashes = key_notes_room(l->keys, args->bytes, args->len);
    }
    v->bytes = args->bytes;
    v->rules = &rules;
    v->partition = l->name;
    v->origin = args->origin;
    v->leader_epoch = args->leader_epoch;
    v->offset = l->open->next_offset;
    v->now_ms = args->now_ms;
    v->arena = args->arena;
    v->codec = args->codec;

    int err = args->checked ? record_prepare(v) : record_validate(v);
    v->rules = NULL; /* they are on this stack */
    if (!err && v->len > (uint64_t)l->config->segment_bytes) {
        v->fault = FAULT_LIST_TOO_LARGE;
        v->message = "the batch is larger than segment.bytes";
        err = OE_INVALID;
    }
    if (!err) return 0;

    result->errors = v->errors;
    result->error_count = v->error_count;
    result->bad_offsets = v->bad_offsets;
    result->no_key = v->no_key;
    return reject_batch(result, v->fault, v->message);
}

static const char *producer_fault_text(enum append_fault f) {
    switch (f) {
    case FAULT_OUT_OF_ORDER_SEQUENCE: return "the sequence number does not follow the producer's last one";
    case FAULT_SEQUENCE_USED:
        return "the sequence numbers belong to a transaction that has ended, or to another producer";
    case FAULT_NOT_NOW:
    case FAULT_IO: return "the batch that this one may repeat cannot be read";
    case FAULT_PRODUCER_EPOCH: return "the producer's epoch is older than the last one seen";
    case FAULT_TXN_STATE: return "a record outside the producer's open transaction";
    case FAULT_COORDINATOR_FENCED: return "the marker is from a transaction coordinator that was replaced";
    default: return "a control batch without a transaction marker";
    }
}

void log_foresee(struct log *l, const uint8_t *batch, size_t len, int64_t now_ms,
                 struct log_append_result *result) {
    *result = (struct log_append_result){.fault = FAULT_NONE};
    if (batch_producer_id(batch) < 0) return;

    struct producers *producers = &l->open->producers;
    struct producer_check how = {.origin = APPEND_CLIENT};
    struct producer_change change;
    enum append_fault fault = producers_check(producers, batch, len, &how, &change);
    if (change.duplicate) fault = log_confirm_repeat(l, batch, len, &change, now_ms);
    if (fault != FAULT_NONE) reject_batch(result, fault, producer_fault_text(fault));
    result->duplicate = change.duplicate && fault == FAULT_NONE;

    bool is_first_batch = fault == FAULT_NONE && !change.entry && !batch_base_sequence(batch);
    if (is_first_batch)
        producers_expect(producers, batch_producer_id(batch), batch_producer_epoch(batch), now_ms);
}

/* Checks the batch's epoch, sequence numbers and transaction. A duplicate is no error: it is answered with
 * the offsets that it got the first time. */
static int check_producer(struct log *l, const struct log_append_args *args, const struct validation *v,
                          struct producer_change *change, struct log_append_result *result) {
    if (producers_have_former_txn(&l->open->producers))
        return reject_batch(result, FAULT_IO,
                            "the transactions that the mirror left open are not aborted yet");

    struct producer_check how = {args->origin, args->transaction_version, args->verify, args->guard};
    enum append_fault fault = producers_check(&l->open->producers, v->bytes, v->len, &how, change);
    if (change->duplicate) fault = log_confirm_repeat(l, v->bytes, v->len, change, args->now_ms);
    if (fault != FAULT_NONE) return reject_batch(result, fault, producer_fault_text(fault));

    if (change->duplicate) {
        result->duplicate = true;
        result->last_offset = change->seen.last_offset;
        result->first_offset = change->forgotten ? -1 : change->seen.last_offset - change->seen.offset_delta;
        result->append_time = result->max_timestamp = change->seen.timestamp;
        return 0;
    }
    if (v->only_duplicate)
        return reject_batch(result, FAULT_NOT_NOW, "the log has changed while the batch waited");
    return 0;
}

int log_append(struct log *l, const struct log_append_args *args, struct log_append_result *result) {
    ASSERT(args->origin == APPEND_CLIENT || args->origin == APPEND_COORDINATOR);
    *result = (struct log_append_result){
        .first_offset = -1, .last_offset = -1, .append_time = -1, .max_timestamp = -1};

    if (!take_room(l, args, false)) return reject_for_room(result);
    int err = log_prepare(l, args->now_ms);
    if (err) return io_fault(l, result, err, "opening");
    if (log_may_lack_records(l))
        return reject_batch(result, FAULT_IO, "the log is damaged, and waits for its repair");
    struct log_open *o = l->open;
    result->log_start = log_start_offset(l);

    /* Check the records, then their producer. */
    struct validation v;
    err = validate_batch(l, args, &v, result);
    if (err) return err;
    struct producer_change change = {.entry = NULL};
    bool has_producer = batch_producer_id(v.bytes) >= 0;
    if (has_producer) err = check_producer(l, args, &v, &change, result);
    if (err || result->duplicate) return err;

    /* Whatever can still refuse the batch comes before the producer's state changes. */
    int64_t last_offset = v.next_offset - 1;
    err = make_room(l, v.bytes, v.len, v.offset, last_offset, args->now_ms);
    if (err) return io_fault(l, result, err, "rolling");
    ASSERT(v.offset == o->next_offset && v.next_offset > v.offset);
    if (epochs_assign(&o->epochs, args->leader_epoch, v.offset)) epochs_draw_tag(&o->epochs);
    err = checksums_save_new_epoch(l);
    if (err) return io_fault(l, result, err, "saving epochs");

    /* The batch is accepted. */
    if (has_producer) {
        struct txn_end end;
        producers_apply(&o->producers, v.bytes, &change, &end);
        enqueue_abort(o, &end);
        if (args->transactional_id.len > 0) log_note_txn_owner(l, v.bytes, args->transactional_id);
    }
    if (v.key_hashes) key_notes_add(l, v.bytes, (uint32_t)v.len, v.keys);
    enqueue_batch(l, v.bytes, v.len, v.next_offset, args->now_ms);

    result->first_offset = v.offset;
    result->last_offset = last_offset;
    result->max_timestamp = v.max_timestamp;
    result->append_time = l->config->log_append_time ? args->now_ms : -1;
    result->bytes = v.len;
    result->count = v.count;
    return 0;
}

/* ---- append as follower ---- */

/* One whole batch whose offsets are given. It may be larger than segment.bytes, which may have become smaller
 * since the leader took it: then it has a segment of its own. */
static int check_replicated_batch(const struct log_append_args *args, const uint8_t *batch, size_t n,
                                  int64_t next_offset, struct log_append_result *result) {
    if (batch_check(batch, n)) return reject_batch(result, FAULT_CORRUPT, "wrong length or CRC of a batch");

    bool v2 = batch_magic(batch) >= 2;
    if (args->origin == APPEND_RAFT_LEADER && (!v2 || batch_leader_epoch(batch) != args->leader_epoch))
        return reject_batch(result, FAULT_INVALID_RECORD, "a batch of another leader epoch");

    /* The header of an older format has only the last offset. */
    int64_t lowest_known = v2 ? batch_base_offset(batch) : batch_last_offset(batch);
    if (lowest_known < next_offset || batch_last_offset(batch) < batch_base_offset(batch))
        return reject_batch(result, FAULT_OFFSETS, "the offsets of a batch are below the log end");
    return 0;
}

/* An epoch that has begun without a tag gets none: nothing proves that its earlier records are the other
 * log's. One with another tag can continue only if the other log no longer has those records, which are then
 * due here, too. */
static void adopt_tag(struct epochs *epochs, const struct log_history *history, bool begins) {
    const struct epoch_start *latest = &epochs->at[epochs->n - 1];
    uint64_t tag = log_history_tag_of(history, latest->epoch);
    if (begins || tags_contradict(latest->tag, tag)) epochs_tag_latest(epochs, tag);
    if (history->first_tag != NO_TAG) epochs_set_first_tag(epochs, history->first_tag);
}

/* an epoch may begin before its first batch. */
static int adopt_batch_epoch(struct log *l, const uint8_t *batch, const struct log_history *history) {
    struct log_open *o = l->open;
    int32_t epoch = batch_leader_epoch(batch);
    bool begins = epoch >= 0 && epochs_assign(&o->epochs, epoch, o->next_offset);
    if (history->epochs_n && epoch >= 0) adopt_tag(&o->epochs, history, begins);

    int err = checksums_save_new_epoch(l);
    return !err && o->epochs.taken ? log_flush_index(l, NULL) : err;
}

/* The base of a new segment, if the batch needs one. An older format does not state its first offset: then it
 * is the lowest base from which an index can still reach the last one. */
static int64_t segment_base_for(const struct log_open *o, const uint8_t *batch) {
    int64_t first = batch_magic(batch) >= 2 ? batch_base_offset(batch) : 0;
    if (batch_magic(batch) < 2 && batch_last_offset(batch) > INT32_MAX)
        first = batch_last_offset(batch) - INT32_MAX;
    return first > o->next_offset ? first : o->next_offset;
}

static int append_replicated_batch(struct log *l, const struct log_append_args *args, uint8_t *batch,
                                   size_t n, struct log_append_result *result) {
    struct log_open *o = l->open;
    bool v2 = batch_magic(batch) >= 2;
    int64_t first = segment_base_for(o, batch), last = batch_last_offset(batch);
    ASSERT(last >= first);

    /* The leader's log was compacted, and the gap must not pass for damage. The policy cannot vouch for it:
     * it may change, and a start opens logs before it knows their topics. */
    if (first > o->next_offset && v2) log_keep_gap(l);
    int err = make_room(l, batch, n, first, last, args->now_ms);
    if (err) return io_fault(l, result, err, "rolling");

    if (v2) {
        err = adopt_batch_epoch(l, batch, &args->history);
        if (err) return io_fault(l, result, err, "saving epochs");

        struct txn_end end;
        producers_replay(&o->producers, batch, n, &end);
        enqueue_abort(o, &end);
        result->count += batch_count(batch);
    } else {
        epochs_clear(&o->epochs); /* older formats have no leader epochs */
        result->count++;
    }
    enqueue_batch(l, batch, n, last + 1, args->now_ms);

    if (result->first_offset < 0) result->first_offset = batch_base_offset(batch);
    result->last_offset = last;
    result->bytes += n;
    if (batch_max_timestamp(batch) > result->max_timestamp)
        result->max_timestamp = batch_max_timestamp(batch);
    return 0;
}

int log_append_follower(struct log *l, const struct log_append_args *args, struct log_append_result *result) {
    ASSERT(args->origin == APPEND_REPLICATION || args->origin == APPEND_RAFT_LEADER);
    *result = (struct log_append_result){
        .first_offset = -1, .last_offset = -1, .append_time = -1, .max_timestamp = -1};

    if (!take_room(l, args, true)) return reject_for_room(result);
    int err = log_prepare(l, args->now_ms);
    if (err) return io_fault(l, result, err, "opening");
    result->log_start = log_start_offset(l);

    for (size_t at = 0; at < args->len;) {
        uint8_t *batch = args->bytes + at;
        int64_t size = batch_peek(batch, args->len - at);
        if (size < 0) return reject_batch(result, FAULT_CORRUPT, "bytes that are not a batch");
        if (!size || (uint64_t)size > args->len - at) break; /* a response may end within a batch */

        /* A leader that was replaced: batches of a later epoch than ours are fetched again from the new
         * leader. */
        bool of_later_epoch = batch_magic(batch) >= 2 && batch_leader_epoch(batch) > args->leader_epoch;
        if (args->origin == APPEND_REPLICATION && of_later_epoch) break;

        err = check_replicated_batch(args, batch, (size_t)size, l->open->next_offset, result);
        if (!err) err = append_replicated_batch(l, args, batch, (size_t)size, result);
        if (err) return err;
        at += (size_t)size;
    }
    return 0;
}
