/* Appending. Called by server/handlers/produce through replica, after record/validate; writes to segment,
 * indexes and producers.
 *
 * log_append checks a batch, assigns its offsets, and queues the caller's bytes. log_write_queue writes the
 * whole queue to the file in one call, and only then moves the log end. Recovery relies on the order of what
 * follows a write:
 *   1. the batches are in the .log
 *   2. aborted transactions are in the .txnindex
 *   3. epochs are in a file (epochs.h); those of a log with other replicas even before the write
 *   4. entries of the time index, then of the offset index, are in their files
 *   5. perhaps there is a producer snapshot
 *
 * So every batch that the offset index on disk names is in the log, and everything after its last entry is
 * found by reading the tail.
 *
 * Failures: a refused batch changes nothing. A failed write takes the directory offline; the queue is dropped
 * and the log end stays. Memory may then know more of producers than the log holds, which does no harm:
 * nothing is served any more, and the next start reads the log. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "kafka/record/batch.h"
#include "kafka/record/control.h"
#include "node/storage/damage.h"
#include "node/storage/key_internal.h"
#include "node/storage/log_internal.h"
#include "node/storage/logdir.h"

/* ---- the log's directory ---- */

static int make_directory(struct log *l) {
    char path[LOG_PATH];
    if (l->on_disk) return 0;
    ASSERT(!l->deleted); /* the name may be another topic's by now */
    log_path(l, path);
    int err = logdir_await_name(l);
    if (!err) err = fs_mkdir(log_fs(l), path);
    if (err && err != OE_EXISTS) return err;
    l->on_disk = true;
    l->open->dir_unsynced = true;
    if (logdir_has_gone(l->dir, l->name) && (err = log_begin_anew(l))) return err;
    return write_marks_add(l);
}

static int add_active(struct log *l, int64_t base, int64_t now_ms) {
    struct segment *s = log_add_segment(l, base);
    int err = segment_create(l, s);
    if (err) {
        l->open->count--;
        return err;
    }
    l->open->active_since = now_ms;
    l->open->dir_unsynced = true;
    return 0;
}

int log_prepare(struct log *l, int64_t now_ms) {
    int err = log_open(l, now_ms);
    if (err) return err;
    struct log_open *o = l->open;
    if ((err = logdir_begin_changes(l->dir))) return err; /* a flush may have opened the segment before */
    if (o->count && l->metadata && segment_can_be_written(log_active(l))) return 0;
    if ((err = make_directory(l)) || (err = identity_write(l))) return err;
    if (!o->count) return add_active(l, o->next_offset, now_ms);
    struct segment *s = log_active(l);
    if ((err = segment_open(l, s, true)) || (err = segment_index(l, s))) return err;
    segment_max_timestamp(l, s, &err);
    segment_rest_index(s);
    return err;
}

/* ---- rolling ---- */

static int64_t segment_age_limit(const struct log *l) {
    const struct log_config *c = l->config;
    bool compact =
        c->cleanup_compact && c->max_compaction_lag_ms > 0 && c->max_compaction_lag_ms < c->segment_ms;
    return compact ? c->max_compaction_lag_ms : c->segment_ms;
}

static bool roll_due(struct log *l, uint32_t bytes, int64_t max_timestamp, int64_t last_offset,
                     int64_t now_ms) {
    struct segment *s = log_active(l);
    const struct log_config *c = l->config;
    int err;
    uint64_t size = (uint64_t)s->size + l->open->queued_bytes;
    if (!size) return last_offset - s->base > INT32_MAX;
    if (size + bytes > (uint64_t)c->segment_bytes || last_offset - s->base > INT32_MAX) return true;
    if (s->files->offsets.count >= (uint32_t)c->segment_index_bytes / OFFSET_ENTRY) return true;
    if (s->files->times.count + 1 >= (uint32_t)c->segment_index_bytes / TIME_ENTRY) return true;
    int64_t first = segment_first_timestamp(l, s, &err);
    int64_t waited = first >= 0 ? max_timestamp - first : now_ms - l->open->active_since;
    return waited > segment_age_limit(l) - l->open->jitter_ms;
}

int log_roll_at(struct log *l, int64_t base, int64_t now_ms) {
    struct log_open *o = l->open;
    int err = log_write_queue(l, now_ms);
    if (err) return err;
    ASSERT(!o->queued && !o->abort_count); /* they belong to the old segment */
    if (o->count) {
        struct segment *s = log_active(l);
        ASSERT(base > s->base && base >= l->end);
        if ((err = segment_index(l, s))) return err;
        segment_max_timestamp(l, s, &err);
        if (err || (err = log_persist(l, false)) || (err = segment_finish(l, s)) ||
            (err = segment_trim(l, s)))
            return err;
    }
    char dir[LOG_PATH];
    log_path(l, dir);
    o->producers.end_offset = base;
    if ((err = producers_snapshot_begin(&o->producers, log_fs(l), dir, false))) return err;
    o->since_snapshot = 0;
    o->rolled = true;
    logdir_flush_at(l, log_flush_due(l));
    return add_active(l, base, now_ms);
}

int log_roll(struct log *l, int64_t now_ms) {
    int err = log_prepare(l, now_ms);
    if (err) return log_failed(l, err, "rolling");
    if (!log_active(l)->size && !l->open->queued) return 0;
    err = log_roll_at(l, l->open->next_offset, now_ms);
    return err ? log_failed(l, err, "rolling") : 0;
}

/* ---- the queue ---- */

void log_drop_queue(struct log *l) {
    struct log_open *o = l->open;
    free(o->queue);
    o->queue = NULL;
    o->queued = 0;
    o->queued_bytes = 0;
    o->abort_count = 0;
    file_unref(o->txn_index);
    o->txn_index = NULL;
    o->next_offset = l->end;
}

static void enqueue(struct log *l, uint8_t *bytes, size_t n, int64_t next_offset, int64_t now_ms) {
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

static void remember_end(struct log_open *o, const struct txn_end *t) {
    if (!t->happened || !t->aborted) return;
    ASSERT(o->txn_index); /* it could not be refused any more */
    if (o->abort_count == o->abort_cap) {
        o->abort_cap = o->abort_cap ? 2 * o->abort_cap : 2;
        o->aborts = xrealloc(o->aborts, (size_t)o->abort_cap * sizeof *o->aborts);
    }
    o->aborts[o->abort_count++] = *t;
}

/* Each batch may add an entry to the indexes, after those that an earlier write or a recovery has left. */
static int make_room_in_index(struct log *l) {
    struct segment *s = log_active(l);
    uint32_t tail = s->files->offsets.count - s->files->offsets.on_disk;
    return tail + (uint32_t)l->open->queued + 1 > INDEX_TAIL_MAX ? log_flush_index(l, s) : 0;
}

/* The transaction index is there if the batch ends a transaction that is aborted. */
static int open_txn_index(struct log *l, const uint8_t *b, size_t n) {
    struct control_record c;
    if (l->open->txn_index || batch_magic(b) < 2 || !batch_is_control(b)) return 0;
    if (control_read(b, n, &c) || c.type != CONTROL_ABORT) return 0;
    return segment_open_aborts(l, log_active(l), &l->open->txn_index);
}

/* Room in the queue and in the segment for a batch of n bytes more. Whatever must be opened for it is opened
 * here: later the producers know of it, and it cannot be refused any more. */
static int make_room(struct log *l, const uint8_t *b, size_t n, int64_t first, int64_t last, int64_t now_ms) {
    int64_t max_timestamp = batch_max_timestamp(b);
    int err = 0;
    if (roll_due(l, (uint32_t)n, max_timestamp, last, now_ms)) {
        struct segment *s = log_active(l);
        /* An empty segment whose base is too far below what comes is replaced. */
        if (s->size || l->open->queued || first > s->base) err = log_roll_at(l, first, now_ms);
    } else if (l->open->queued == QUEUE_MAX) {
        err = log_write_queue(l, now_ms);
    }
    if (!err) err = make_room_in_index(l);
    return err ? err : open_txn_index(l, b, n);
}

/* ---- writing ---- */

static void note_recent(struct log_open *o, const uint8_t *b, uint32_t position, uint32_t size) {
    struct batch_place *p = &o->recent[o->recent_next++ % RECENT_BATCHES];
    *p = (struct batch_place){batch_base_offset(b), batch_last_offset(b), position, size, position,
                              batch_magic(b)};
}

static void note_all(struct log *l, struct segment *s, const uint8_t *b, size_t n) {
    for (size_t at = 0; at < n;) {
        int64_t size = batch_size(b + at);
        ASSERT(size > 0 && (uint64_t)size <= n - at);
        segment_note((uint32_t)l->config->index_interval_bytes, s, b + at, s->size, (uint32_t)size);
        note_recent(l->open, b + at, s->size, (uint32_t)size);
        s->size += (uint32_t)size;
        at += (size_t)size;
    }
}

int log_flush_index(struct log *l, struct segment *s) {
    char dir[LOG_PATH];
    log_path(l, dir);
    int err = epochs_note(&l->open->epochs, log_fs(l), dir);
    return err || !s || !s->files || !s->files->indexed ? err : segment_flush_index(l, s);
}

int log_persist(struct log *l, bool snapshot) {
    struct log_open *o = l->open;
    char dir[LOG_PATH];
    log_path(l, dir);
    int err = log_flush_index(l, o->count ? log_active(l) : NULL);
    if (err) return err;
    o->unpersisted = 0;
    if (!snapshot) return 0;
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
    if (!due) return producers_snapshot_some(&o->producers, log_fs(l), dir);
    int err = producers_snapshot_begin(&o->producers, log_fs(l), dir, true);
    if (!err) o->since_snapshot = 0;
    return err;
}

static int persist_if_due(struct log *l, size_t bytes, int64_t batches) {
    struct log_open *o = l->open;
    o->unpersisted += (int64_t)bytes;
    o->since_snapshot += (int64_t)bytes + batches * SNAPSHOT_PER_BATCH;
    bool due = o->since_snapshot >= SNAPSHOT_BYTES && !o->producers.writer;
    int err = due || o->unpersisted >= PERSIST_BYTES ? log_persist(l, false) : 0;
    if (!err && (due || o->producers.writer)) err = save_producers(l, due);
    return err == OE_DESCRIPTORS ? 0 : err; /* with the next write: this one is done */
}

static int write_queue(struct log *l) {
    struct log_open *o = l->open;
    struct segment *s = log_active(l);
    struct iovec iov[QUEUE_MAX];
    ASSERT(l->on_disk && o->queued > 0);
    ASSERT(s->files->indexed && (uint64_t)s->size + o->queued_bytes <= INT32_MAX);
    memcpy(iov, o->queue, (size_t)o->queued * sizeof *iov);
    int err = segment_open(l, s, true);
    if (!err) err = file_pwritev(s->files->data, iov, o->queued, s->size);
    if (err) return err;
    if (o->abort_count && (err = aborts_append(o->txn_index, o->aborts, o->abort_count))) return err;
    uint32_t before = s->size, bytes = o->queued_bytes;
    int64_t batches = o->queued;
    for (int i = 0; i < o->queued; i++) note_all(l, s, o->queue[i].iov_base, o->queue[i].iov_len);
    ASSERT(s->size == before + bytes && o->next_offset > l->end);
    l->size += bytes;
    l->end = s->files->written = o->next_offset;
    o->producers.end_offset = l->end;
    write_marks_note(l);
    log_drop_queue(l);
    return persist_if_due(l, bytes, batches);
}

int log_write_queue(struct log *l, int64_t now_ms) {
    ASSERT(log_is_locked(l));
    if (!l->open || !l->open->queued) return 0;
    int err = logdir_is_offline(l->dir) ? OE_OFFLINE : write_queue(l);
    if (err) {
        if (l->open->queued) log_drop_queue(l);
        if (l->keys) key_notes_clear(l->keys);
        return log_failed(l, err, "appending");
    }
    logdir_flush_at(l, log_flush_due(l));
    log_check(l);
    return 0;
}

/* log_set_replicated: the records below `end` are about to be queued. */
static int note_new_epoch(struct log *l, int64_t end) {
    return epochs_are_noted(&l->open->epochs, end) || !l->replicated ? 0 : log_flush_index(l, NULL);
}

/* ---- append as leader ---- */

static int refuse(struct log_append_result *r, enum append_fault fault, const char *message) {
    r->fault = fault;
    r->message = message;
    return OE_INVALID;
}

static int io_fault(struct log *l, struct log_append_result *r, int err, const char *doing) {
    r->fault = FAULT_IO;
    r->message =
        err == OE_DESCRIPTORS ? "the broker is out of file descriptors" : "the log directory has failed";
    return log_failed(l, err, doing);
}

struct record_rules log_rules(const struct log_config *c) {
    return (struct record_rules){.target_compression = c->compression,
                                 .level = c->compression >= 0 ? c->level[c->compression] : 0,
                                 .compacted = c->cleanup_compact,
                                 .log_append_time = c->log_append_time,
                                 .before_max_ms = c->timestamp_before_max_ms,
                                 .after_max_ms = c->timestamp_after_max_ms,
                                 .max_bytes = c->max_message_bytes};
}

static int validate(struct log *l, const struct log_append_args *a, struct validation *v,
                    struct log_append_result *r) {
    const struct log_config *c = l->config;
    struct record_rules rules = log_rules(c);
    if (a->ignore_size) rules.max_bytes = 0;
    if (a->checked)
        *v = *a->checked;
    else
        *v = (struct validation){.len = a->len,
                                 .key_hashes = l->keys ? key_notes_room(l->keys, a->bytes, a->len) : NULL};
    v->bytes = a->bytes;
    v->rules = &rules;
    v->partition = l->name;
    v->origin = a->origin;
    v->leader_epoch = a->leader_epoch;
    v->offset = l->open->next_offset;
    v->now_ms = a->now_ms;
    v->arena = a->arena;
    v->codec = a->codec;
    int err = a->checked ? record_prepare(v) : record_validate(v);
    v->rules = NULL;
    if (!err && v->len > (uint64_t)c->segment_bytes) {
        v->fault = FAULT_LIST_TOO_LARGE;
        v->message = "the batch is larger than segment.bytes";
        err = OE_INVALID;
    }
    if (!err) return 0;
    r->errors = v->errors;
    r->error_count = v->error_count;
    r->bad_offsets = v->bad_offsets;
    r->no_key = v->no_key;
    return refuse(r, v->fault, v->message);
}

static const char *producer_text(enum append_fault f) {
    switch (f) {
    case FAULT_OUT_OF_ORDER_SEQUENCE: return "the sequence number does not follow the producer's last one";
    case FAULT_SEQUENCE_USED:
        return "the sequence numbers belong to a transaction that has ended: its producer has lost count";
    case FAULT_PRODUCER_EPOCH: return "the producer's epoch is older than the last one seen";
    case FAULT_TXN_STATE: return "a record outside the producer's open transaction";
    case FAULT_COORDINATOR_FENCED: return "the marker is from a transaction coordinator that was replaced";
    default: return "a control batch without a transaction marker";
    }
}

void log_foresee(struct log *l, const uint8_t *batch, size_t len, int64_t now_ms,
                 struct log_append_result *r) {
    struct producer_change change;
    *r = (struct log_append_result){.fault = FAULT_NONE};
    if (batch_producer_id(batch) < 0) return;
    struct producers *p = &l->open->producers;
    enum append_fault f =
        producers_check(p, batch, len, &(struct producer_check){.origin = APPEND_CLIENT}, &change);
    if (f != FAULT_NONE) refuse(r, f, producer_text(f));
    r->duplicate = change.duplicate;
    if (f == FAULT_NONE && !change.entry && !batch_base_sequence(batch))
        producers_expect(p, batch_producer_id(batch), batch_producer_epoch(batch), now_ms);
}

int log_append(struct log *l, const struct log_append_args *a, struct log_append_result *r) {
    ASSERT(a->origin == APPEND_CLIENT || a->origin == APPEND_COORDINATOR);
    *r = (struct log_append_result){
        .first_offset = -1, .last_offset = -1, .append_time = -1, .max_timestamp = -1};
    if (logdir_is_full(l->dir)) return refuse(r, FAULT_IO, "the disk is full");
    int err = log_prepare(l, a->now_ms);
    if (err) return io_fault(l, r, err, "opening");
    if (log_is_incomplete(l)) return refuse(r, FAULT_IO, "the log is damaged, and waits for its repair");
    struct log_open *o = l->open;
    struct validation v;
    r->log_start = l->start;
    if ((err = validate(l, a, &v, r))) return err;
    int64_t last = v.next_offset - 1;
    struct producer_change change = {.entry = NULL};
    bool producer = batch_producer_id(v.bytes) >= 0;
    if (producer) {
        struct producer_check how = {a->origin, a->transaction_version, a->verify, a->guard};
        enum append_fault f = producers_check(&o->producers, v.bytes, v.len, &how, &change);
        if (f != FAULT_NONE) return refuse(r, f, producer_text(f));
        if (change.duplicate) {
            r->duplicate = true;
            r->last_offset = change.seen.last_offset;
            r->first_offset = change.forgotten ? -1 : change.seen.last_offset - change.seen.offset_delta;
            r->append_time = r->max_timestamp = change.seen.timestamp;
            return 0;
        }
        if (v.only_duplicate) return refuse(r, FAULT_NOT_NOW, "the log has changed while the batch waited");
    }
    if ((err = make_room(l, v.bytes, v.len, v.offset, last, a->now_ms)))
        return io_fault(l, r, err, "rolling");
    ASSERT(v.offset == o->next_offset && v.next_offset > v.offset);
    epochs_assign(&o->epochs, a->leader_epoch, v.offset);
    if ((err = note_new_epoch(l, v.next_offset))) return io_fault(l, r, err, "noting epochs");
    if (producer) {
        struct txn_end end;
        producers_apply(&o->producers, v.bytes, &change, &end);
        remember_end(o, &end);
    }
    if (v.key_hashes) key_notes_add(l, v.bytes, (uint32_t)v.len, v.keys);
    enqueue(l, v.bytes, v.len, v.next_offset, a->now_ms);
    r->first_offset = v.offset;
    r->last_offset = last;
    r->max_timestamp = v.max_timestamp;
    r->append_time = l->config->log_append_time ? a->now_ms : -1;
    r->bytes = v.len;
    r->count = v.count;
    return 0;
}

/* ---- append as follower ---- */

/* One whole batch whose offsets are given. It may be larger than segment.bytes, which may have become smaller
 * since the leader took it: then it has a segment of its own. */
static int check_follower(const struct log_append_args *a, const uint8_t *b, size_t n, int64_t next,
                          struct log_append_result *r) {
    if (batch_check(b, n)) return refuse(r, FAULT_CORRUPT, "wrong length or CRC of a batch");
    bool v2 = batch_magic(b) >= 2;
    if (a->origin == APPEND_RAFT_LEADER && (!v2 || batch_leader_epoch(b) != a->leader_epoch))
        return refuse(r, FAULT_INVALID_RECORD, "a batch of another leader epoch");
    if ((v2 ? batch_base_offset(b) : batch_last_offset(b)) < next ||
        batch_last_offset(b) < batch_base_offset(b))
        return refuse(r, FAULT_OFFSETS, "the offsets of a batch are below the log end");
    return 0;
}

/* Saves at once what the batches could not tell after a kill: that an epoch began before its first
 * batch, or that an empty epoch which began here was dropped. */
static int take_epoch(struct log *l, const uint8_t *b) {
    struct log_open *o = l->open;
    int32_t before = epochs_latest(&o->epochs);
    if (batch_leader_epoch(b) >= 0) epochs_assign(&o->epochs, batch_leader_epoch(b), o->next_offset);
    bool in_gap = batch_base_offset(b) > o->next_offset && epochs_latest(&o->epochs) != before;
    return o->epochs.taken || in_gap ? log_flush_index(l, NULL) : note_new_epoch(l, batch_last_offset(b) + 1);
}

static int append_given(struct log *l, const struct log_append_args *a, uint8_t *b, size_t n,
                        struct log_append_result *r) {
    struct log_open *o = l->open;
    int64_t last = batch_last_offset(b);
    int64_t first = batch_magic(b) >= 2 ? batch_base_offset(b) : last > INT32_MAX ? last - INT32_MAX : 0;
    if (first < o->next_offset) first = o->next_offset;
    ASSERT(last >= first);
    if (first > o->next_offset && batch_magic(b) >= 2 && !l->config->cleanup_compact) write_marks_keep_gap(l);
    int err = make_room(l, b, n, first, last, a->now_ms);
    if (err) return io_fault(l, r, err, "rolling");
    if (batch_magic(b) >= 2) {
        struct txn_end end;
        if ((err = take_epoch(l, b))) return io_fault(l, r, err, "noting epochs");
        producers_replay(&o->producers, b, n, &end);
        remember_end(o, &end);
        r->count += batch_count(b);
    } else {
        epochs_clear(&o->epochs);
        r->count++;
    }
    enqueue(l, b, n, last + 1, a->now_ms);
    if (r->first_offset < 0) r->first_offset = batch_base_offset(b);
    r->last_offset = last;
    r->bytes += n;
    if (batch_max_timestamp(b) > r->max_timestamp) r->max_timestamp = batch_max_timestamp(b);
    return 0;
}

int log_append_follower(struct log *l, const struct log_append_args *a, struct log_append_result *r) {
    ASSERT(a->origin == APPEND_REPLICATION || a->origin == APPEND_RAFT_LEADER);
    *r = (struct log_append_result){
        .first_offset = -1, .last_offset = -1, .append_time = -1, .max_timestamp = -1};
    int err = log_prepare(l, a->now_ms);
    if (err) return io_fault(l, r, err, "opening");
    r->log_start = l->start;
    for (size_t at = 0; at < a->len;) {
        uint8_t *b = a->bytes + at;
        int64_t size = batch_peek(b, a->len - at);
        if (size < 0) return refuse(r, FAULT_CORRUPT, "bytes that are not a batch");
        if (!size || (uint64_t)size > a->len - at) break; /* a response may end within a batch */
        /* A leader that was replaced: batches of a later epoch than ours are fetched again from the new
         * leader. */
        if (a->origin == APPEND_REPLICATION && batch_magic(b) >= 2 && batch_leader_epoch(b) > a->leader_epoch)
            break;
        if ((err = check_follower(a, b, (size_t)size, l->open->next_offset, r))) return err;
        if ((err = append_given(l, a, b, (size_t)size, r))) return err;
        at += (size_t)size;
    }
    return 0;
}
