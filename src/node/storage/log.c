/* The life of a log (open, close, idle) and its offsets; log_internal.h lists the files that do the rest. A
 * log that nobody uses is only its name, its checkpointed offsets and a pointer to its configuration:
 * everything else is behind `open`. */
#include "node/storage/log.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/cache_line.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/search.h"
#include "node/storage/repair/damage_internal.h"
#include "node/storage/producers/eras.h"
#include "node/storage/journal/journal_internal.h"
#include "node/storage/keys/key_internal.h"
#include "node/storage/log_internal.h"
#include "node/storage/directory/logdir_internal.h"

enum { HELD_MS = 5 }; /* the lock, before its holder is thought to wait for a disk */

struct fs *log_fs(const struct log *l) {
    return logdir_fs(l->dir);
}

void log_path(const struct log *l, char path[LOG_PATH]) {
    int n = snprintf(path, LOG_PATH, "%s/%s", logdir_path(l->dir), l->name);
    ASSERT(n > 0 && n < LOG_PATH);
}

void log_file_path(const struct log *l, int64_t base, const char *suffix, char path[LOG_PATH]) {
    int n =
        snprintf(path, LOG_PATH, "%s/%s/%020lld%s", logdir_path(l->dir), l->name, (long long)base, suffix);
    ASSERT(n > 0 && n < LOG_PATH);
}

const char *log_entry_path(const struct log *l, const char *name, char path[LOG_PATH]) {
    snprintf(path, LOG_PATH, "%s/%s/%s", logdir_path(l->dir), l->name, name);
    return path;
}

/* "topic-7", also with ".<id>-future" or "-stray": where the topic ends and which partition it is. */
static bool split_name(const char *name, uint16_t *topic_len, int32_t *partition) {
    const char *end = name + strlen(name), *dot = strrchr(name, '.');
    if (dot && (name_has_suffix(dot, "-future") || name_has_suffix(dot, "-stray"))) end = dot;
    const char *dash = end;
    while (dash > name && dash[-1] != '-') dash--;
    if (dash == name || dash == end || dash - 1 == name || end - dash > 10) return false;
    int64_t n = 0;
    for (const char *p = dash; p < end; p++) {
        if (*p < '0' || *p > '9') return false;
        n = 10 * n + (*p - '0');
    }
    if (n > INT32_MAX) return false;
    *topic_len = (uint16_t)(dash - 1 - name);
    *partition = (int32_t)n;
    return true;
}

struct log *log_new(struct logdir *d, const char *name, const struct log_config *c) {
    size_t n = strlen(name);
    uint16_t topic_len;
    int32_t partition;
    if (n > 255 || strchr(name, '/') || !split_name(name, &topic_len, &partition)) return NULL;
    struct log *l = xcalloc_lines(sizeof *l + n + 1);
    mutex_init(&l->turn);
    mutex_init(&l->state_lock);
    l->dir = d;
    l->config = c;
    l->topic_len = topic_len;
    l->partition = partition;
    l->latest_epoch = -1;
    l->clean_point = l->oldest = l->remote_start = l->copied_to = -1;
    l->flush_asked = INT64_MAX;
    l->cut_offset = l->clean_seen_end = -1;
    l->flushed_since = -1;
    l->future = name[topic_len] && strchr(name + topic_len, '.') != NULL;
    memcpy(l->name, name, n + 1);
    return l;
}

void log_free_open(struct log *l) {
    struct log_open *o = l->open;
    ASSERT(log_is_locked(l));
    if (!o) return;
    ASSERT(!o->flushing && !o->flush_waiters && !l->is_state_released);
    log_drop_rolls(l);
    journal_end_bypass(l);
    if (l->keys) key_notes_clear(l->keys);
    for (int i = 0; i < o->count; i++) segment_free(&o->segments[i]);
    producers_free(&o->producers);
    epochs_free(&o->epochs);
    cond_destroy(&o->flushed);
    if (o->segments) free(o->segments - o->gone);
    free(o->verified);
    free(o->queue);
    vec_free(&o->aborts);
    vec_free(&o->checksums.dropped);
    file_unref(o->txn_index);
    file_unref(o->last_write);
    free(o);
    l->open = NULL;
}

void log_free(struct log *l) {
    ASSERT(!atomic_load(&l->pins));

    /* Not log_lock, because a loop may get here. Only open_files.c may have the state, and briefly. */
    mutex_lock(&l->turn);
    mutex_lock(&l->state_lock);
    log_free_open(l);
    logdir_flush_never(l);
    damage_clear(l);
    log_unlock(l);
    mutex_destroy(&l->turn);
    mutex_destroy(&l->state_lock);
    log_forget_listing(l);
    free(l->keys);
    free(l->journal);
    free(l);
}

const char *log_name(const struct log *l) { return l->name; }
const char *log_topic(const struct log *l, size_t *len) {
    *len = l->topic_len;
    return l->name;
}
int32_t log_partition(const struct log *l) { return l->partition; }
struct uuid log_topic_id(const struct log *l) {
    return l->topic_id;
}
void log_set_topic_id(struct log *l, const struct uuid *id) {
    if (uuid_is_zero(&l->topic_id)) l->topic_id = *id;
}
struct logdir *log_dir(const struct log *l) {
    return l->dir;
}
bool log_is_offline(const struct log *l) { return logdir_is_offline(l->dir); }
bool log_is_future(const struct log *l) { return l->future; }
bool log_must_be_read(const struct log *l) { return l->must_be_read; }
void log_set_replicated(struct log *l, bool replicated) {
    if (atomic_exchange(&l->replicated, replicated) != replicated) logdir_update_manifest_soon(l->dir);
}

bool log_is_open(const struct log *l) { return l->open != NULL; }
bool log_knows_end(struct log *l) {
    bool unseen = l->known_offsets == END_KNOWN && !l->metadata && !uuid_is_zero(&l->topic_id);
    if (unseen && log_is_former(l)) l->known_offsets = OFFSETS_UNKNOWN;
    return l->known_offsets != OFFSETS_UNKNOWN && l->start <= l->end && !l->lacks_files;
}
int64_t log_last_used(const struct log *l) { return l->last_used; }
const struct log_config *log_config(const struct log *l) { return l->config; }

void log_swap_config(struct log *l, const struct log_config *c) {
    if (c->flush_messages != 1) l->flushed_since = -1;
    l->config = c;
    if (!c->remote_storage) {
        l->all_local = true;
        l->untiered++;
    }
}

void log_apply_config(struct log *l) {
    l->clean_again_ms = l->retain_at = 0;
    logdir_flush_at(l, log_flush_due(l));
}

bool log_set_config(struct log *l, const struct log_config *c) {
    bool locked = !l->must_be_read && log_lock_within(l, HELD_MS);
    log_swap_config(l, c);
    if (!locked) return false;

    log_apply_config(l);
    log_unlock(l);
    return true;
}

int log_begin_changes(struct log *l) {
    if (atomic_load_explicit(&l->dir->changing, memory_order_acquire)) return 0;

    bool released = log_release_or_exclude(l);
    int err = logdir_begin_changes(l->dir);
    log_retake_state(l, released);
    return err;
}

static int say_damaged(const struct log *l, int64_t offset) {
    LOG_LIMITED(LOG_ERROR, "storage", "%s is damaged after offset %lld", l->name, (long long)offset);
    return OE_CORRUPT;
}

int log_failed(struct log *l, int err, const char *doing) {
    if (err == OE_CORRUPT) return say_damaged(l, l->start);
    if (err == OE_OFFLINE || err == OE_RANGE || err == OE_NOMEM) return err;
    if ((err == OE_AGAIN || err == OE_NOTFOUND) && log_turns_reader_away(l)) return OE_AGAIN;
    if (l->deleted)
        return OE_OFFLINE; /* its directory has another name now, which is no failure of the disk */
    if (err == OE_NOTFOUND && !loss_note_removal(l)) return OE_OFFLINE; /* for now, and only this log */
    LOG_LIMITED(LOG_ERROR, "storage", "%s/%s: %s failed: %s", logdir_path(l->dir), l->name, doing,
                oerr_text(err));
    logdir_fail(l->dir, err);
    return err;
}

int log_read_failed(struct log *l, int64_t offset, int err, const char *doing) {
    if (err == OE_LIMIT || err == OE_UNSUPPORTED || err == OE_AGAIN) return err;
    if (err != OE_CORRUPT) return log_failed(l, err, doing);
    log_suspect(l, offset);
    return say_damaged(l, offset);
}

void log_check(const struct log *l) {
    const struct log_open *o = l->open;
    ASSERT(l->start >= 0 && l->start <= l->end && log_start_offset(l) <= l->start);
    ASSERT(l->high_watermark >= l->start && l->high_watermark <= l->end);
    ASSERT(l->recovery_point <= l->end);
    ASSERT(l->size >= 0 && l->copied >= 0);
    ASSERT(!l->cleaning || !l->future); /* a copy is cleaned when it has taken its place */
    if (!o) return;
    ASSERT(log_knows_offsets(l) && !l->unverified && !l->must_be_read);
    ASSERT((o->queued == 0) == (o->queued_bytes == 0) && (o->queued || !o->aborts.n));
    ASSERT(o->bound_offset <= l->end);
    ASSERT(o->producers.snapshot_at <= o->producers.end_offset);
    ASSERT(o->next_offset >= l->end && (o->queued > 0 || o->next_offset == l->end));
    ASSERT((o->queued == 0) == (o->queue == NULL) && o->queued <= QUEUE_MAX);
    ASSERT(o->count == 0 || log_active(l)->base <= l->end);
    ASSERT(o->count < 2 || o->segments[o->count - 2].base < log_active(l)->base);
    ASSERT(o->count == 0 || o->segments[0].base <= l->start);
    ASSERT(o->count == 0 || l->size >= log_active(l)->size);
    ASSERT(o->epochs.n == 0 || o->epochs.at[o->epochs.n - 1].offset <= o->next_offset);
    ASSERT(o->producers.end_offset >= l->end || o->queued > 0);
}

int log_open(struct log *l, int64_t now_ms) {
    ASSERT(log_is_locked(l));
    if (now_ms > l->last_used) l->last_used = now_ms;
    if (l->open) return logdir_is_offline(l->dir) ? OE_OFFLINE : 0;
    if (logdir_is_offline(l->dir)) return OE_OFFLINE;
    if (this_thread.hurries || log_turns_reader_away(l)) return OE_AGAIN;
    struct log_open *o = l->open = xcalloc_lines(sizeof *o);
    l->retain_at = 0;
    log_forget_listing(l);
    cond_init(&o->flushed);
    o->unflushed_since = o->sync_at = o->writeback_at = INT64_MAX;
    o->active_since = now_ms;
    o->bound_offset = -1;
    o->epochs.filed = -1;
    o->newest_since_ms = INT64_MIN;
    checksums_init(&o->checksums);
    producers_init(&o->producers, l->end);
    if (l->on_disk) log_exclude_readers(l);
    int err = l->on_disk ? recover_log(l, now_ms) : 0;
    if (err) {
        log_free_open(l);
        return log_failed(l, err, "opening");
    }
    if (!l->on_disk) {
        l->end = l->start = l->recovery_point = l->high_watermark;
        o->producers.end_offset = o->producers.snapshot_at = l->end;
        epochs_truncate_end(&o->epochs, l->end);
    }
    if (o->count) segment_rest_index(log_active(l));
    o->next_offset = l->end;
    /* Names that were not synced, perhaps of an empty segment, are synced with the next flush. */
    bool synced = l->recovery_point == l->end && !l->unsynced && l->trust == TRUST_ALL;
    o->epochs.unsynced = l->on_disk && !synced;
    o->dir_unsynced |= o->epochs.unsynced;
    l->trust = TRUST_ALL;
    l->unverified = l->must_be_read = l->noted = false;
    l->known_offsets = START_AND_END_KNOWN;
    l->writes_were_kept = true;
    l->written = 0;
    l->written_source = WRITTEN_BY_MARKS;
    l->latest_epoch = epochs_latest(&o->epochs);
    if (l->lacks_files) logdir_tell_damage(l->dir);
    write_marks_note(l);
    log_check(l);
    return 0;
}

void log_close_if_harmless(struct log *l, int64_t now_ms) {
    /* A closed log forgets which markers are not committed, so its last stable offset would jump. */
    bool has_uncommitted_markers = l->open && l->open->producers.done.n;
    if (!has_uncommitted_markers && !log_is_incomplete(l)) log_close_idle(l, now_ms);
}

/* The newest epochs may stay in their note: logdir_close sees to it. */
int log_close_idle(struct log *l, int64_t now_ms) {
    struct log_open *o = l->open;
    ASSERT(log_is_locked(l));
    if (!o) return 0;
    if (o->queued || o->flushing || o->flush_waiters || l->cleaning) return OE_AGAIN;
    log_exclude_readers(l);
    int err = 0;
    bool offline = logdir_is_offline(l->dir);
    if (o->count && !offline) {
        struct segment *s = log_active(l);
        char dir[LOG_PATH];
        log_path(l, dir);
        epochs_leave(&o->epochs, l->end);
        err = epochs_note(&o->epochs, log_fs(l), dir);
        if (!err && s->files && s->files->indexed) err = segment_finish(l, s);
        checksums_close_gaps(l);
        if (!err) err = log_persist(l, true);
        if (!err) err = segment_trim(l, s);
        ASSERT(err || (!o->producers.writer && o->producers.snapshot_at == l->end));
    }
    /* What was appended by an epoch alone would be forgotten: such a log stays open. */
    if (!err && !o->count && o->epochs.n) return OE_AGAIN;
    if (err) log_failed(l, err, "closing");
    if (!err) log_check(l);
    l->latest_epoch = epochs_latest(&o->epochs);
    l->noted = o->epochs.dirty && o->epochs.noted;
    l->written = l->end;
    l->epochs_noted = true;
    l->unsynced = o->dir_unsynced || o->epochs.unsynced;
    l->had_open_txns = o->producers.ongoing.n > 0;
    log_free_open(l);
    return offline ? OE_OFFLINE : err;
}

/* ---- offsets ---- */

int64_t log_start_offset(const struct log *l) { return log_has_remote(l) ? l->remote_start : l->start; }
int64_t log_local_start_offset(const struct log *l) { return l->start; }
int64_t log_end_offset(const struct log *l) { return l->end; }
int64_t log_high_watermark(const struct log *l) { return l->high_watermark; }
int64_t log_size(const struct log *l) { return l->size; }
int log_segment_count(const struct log *l) { return l->open ? l->open->count : 0; }
int32_t log_latest_epoch(const struct log *l) {
    return l->open ? epochs_latest(&l->open->epochs) : l->latest_epoch;
}

int64_t log_last_stable_offset(const struct log *l) {
    if (!l->open) return l->high_watermark;
    int64_t first = producers_first_unstable(&l->open->producers);
    if (first >= 0 && first < l->start && first < log_start_offset(l)) first = log_start_offset(l);
    return first >= 0 && first < l->high_watermark ? first : l->high_watermark;
}

int64_t log_set_high_watermark(struct log *l, int64_t offset) {
    ASSERT(log_is_locked(l) && l->start <= l->end);
    if (offset < l->start) offset = l->start;
    if (offset > l->end) offset = l->end;
    log_put_high_watermark(l, offset);
    if (l->open && l->open->producers.done.n) producers_high_watermark(&l->open->producers, offset);
    return offset;
}

/* Kafka lists every tiered log, because there the first segment says nothing of the start. */
void log_note_start(struct log *l) {
    const struct log_open *o = l->open;
    l->start_inside =
        l->config->remote_storage || log_start_offset(l) != (o->count ? o->segments[0].base : 0);
}

struct segment *log_floor(const struct log *l, int64_t offset) {
    struct log_open *o = l->open;
    ASSERT(o);

    int begun = lower_bound(i, o->count, o->segments[i].base <= offset);
    return begun ? &o->segments[begun - 1] : NULL;
}

int64_t log_segment_end(const struct log *l, const struct segment *s) {
    const struct log_open *o = l->open;
    ASSERT(s >= o->segments && s < o->segments + o->count);
    int64_t end = s + 1 < o->segments + o->count ? s[1].base : l->end;
    ASSERT(end >= s->base);
    return end;
}

struct segment *log_add_segment(struct log *l, int64_t base) {
    struct log_open *o = l->open;
    ASSERT(!o->count || log_active(l)->base < base);
    o->segments = xroom(o->segments, sizeof *o->segments, o->count, &o->cap, &o->gone);
    struct segment *s = &o->segments[o->count++];
    *s = (struct segment){
        .base = base, .max_timestamp = NOT_KNOWN, .first_timestamp = NOT_KNOWN, .sums.times = SUM_NOT_KNOWN};
    return s;
}

struct segment *log_insert_segment(struct log *l, int64_t base) {
    struct log_open *o = l->open;
    int place = lower_bound(i, o->count, o->segments[i].base < base);
    ASSERT(place == o->count || o->segments[place].base > base);

    struct segment inserted = *log_add_segment(l, INT64_MAX);
    inserted.base = base;
    memmove(o->segments + place + 1, o->segments + place, (size_t)(o->count - 1 - place) * sizeof inserted);
    o->segments[place] = inserted;
    checksums_touch(l, &o->segments[place]);
    return &o->segments[place];
}

/* ---- epochs and producers ---- */

void log_epoch_end(const struct log *l, int32_t epoch, int32_t *found_epoch, int64_t *end_offset) {
    ASSERT(l->open && log_is_locked(l));
    epochs_end_of(&l->open->epochs, epoch, l->end, found_epoch, end_offset);
    ASSERT(*end_offset <= l->end && *found_epoch <= epochs_latest(&l->open->epochs));
}

int32_t log_epoch_for_offset(const struct log *l, int64_t offset) {
    ASSERT(l->open && log_is_locked(l));
    return epochs_for_offset(&l->open->epochs, offset);
}

struct epoch_start log_find_epoch(const struct log *l, int32_t epoch) {
    ASSERT(l->open && log_is_locked(l));
    const struct epochs *epochs = &l->open->epochs;
    int place = epochs_find(epochs, epoch);
    if (place < epochs->n && epochs->at[place].epoch == epoch) return epochs->at[place];
    return (struct epoch_start){.offset = -1, .epoch = epoch};
}

int log_get_history(const struct log *l, int32_t from_epoch, struct arena *arena,
                    struct log_history *history) {
    ASSERT(l->open && log_is_locked(l));
    const struct epochs *epochs = &l->open->epochs;
    int first = epochs_find(epochs, from_epoch), n = epochs->n - first;
    while (n && epochs->at[first + n - 1].offset >= l->end) n--; /* it has no record yet */

    uint8_t *bytes = arena_alloc(arena, log_history_size(n));
    if (!bytes) return OE_NOMEM;

    int64_t start = log_start_offset(l);
    if (first) start = n ? epochs->at[first].offset : l->end;
    *history = log_history_write(bytes, epochs->first_tag, start, l->end, n ? epochs->at + first : NULL, n);
    return 0;
}

int log_assign_epoch(struct log *l, int32_t epoch) {
    int err = log_open(l, l->last_used);
    if (err) return err;
    ASSERT(!l->open->queued);
    err = log_enter_era(l, epoch);
    epochs_assign(&l->open->epochs, epoch, l->end);
    return err;
}

bool log_expire_producers(struct log *l, int64_t now_ms) {
    ASSERT(log_is_locked(l));
    return l->open && producers_expire(&l->open->producers, now_ms, l->config->producer_id_expiration_ms);
}

int log_verification_begin(struct log *l, int64_t producer_id, int16_t epoch, int32_t sequence, bool bumps,
                           int64_t now_ms, uint64_t *guard) {
    int err = log_open(l, now_ms);
    if (err) return err;
    bool ok = producers_verify(&l->open->producers, producer_id, epoch, sequence, bumps, now_ms, guard);
    return ok ? 0 : OE_INVALID;
}

bool log_is_in_txn(const struct log *l, int64_t producer_id, int16_t epoch) {
    return l->open && producers_in_txn(&l->open->producers, producer_id, epoch);
}

int64_t log_producer_count(const struct log *l) {
    return l->open ? (int64_t)l->open->producers.map.count : 0;
}

bool log_knows_producer(const struct log *l, int64_t producer_id) {
    return l->open && producers_find(&l->open->producers, producer_id);
}

int log_producers(struct log *l, struct arena *a, struct log_producer **p, int *n) {
    int err = log_open(l, l->last_used);
    if (err) return err;
    struct hashmap *map = &l->open->producers.map;
    *n = 0;
    if (!(*p = arena_alloc(a, (map->count + 1) * sizeof **p))) return OE_LIMIT;
    hashmap_each (const struct producer, x, map) {
        int last = (x->first + x->count - 1) % PRODUCER_BATCHES;
        (*p)[(*n)++] =
            (struct log_producer){.producer_id = x->id,
                                  .last_timestamp = x->last_timestamp,
                                  .txn_first_offset = x->txn_first_offset,
                                  .last_sequence = x->count ? x->ring[last].last_sequence : NO_SEQUENCE,
                                  .coordinator_epoch = x->coordinator_epoch,
                                  .epoch = x->epoch};
    }
    return 0;
}
