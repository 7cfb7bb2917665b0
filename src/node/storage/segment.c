/* One segment: <base>.log with its .index and .timeindex (LogSegment of the reference). segment_aborts.c has
 * its .txnindex. */
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/cache_line.h"
#include "base/crc32c.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "kafka/record/batch.h"
#include "node/storage/directory/reserve.h"
#include "node/storage/repair/damage_internal.h"

enum { SCAN_CHUNK = 256 << 10, FIND_CHUNK = 4096 };
enum { ANCHOR_TRIES = 8, ANCHOR_BATCHES = 4096 }; /* index entries; batches that one entry may stand for */

/* ---- scanning ---- */

void scan_start(struct scan *c, struct file *file, int64_t base, int64_t at, int64_t limit, bool whole) {
    ASSERT(base >= 0 && at >= 0 && at <= limit);
    *c = (struct scan){.file = file_ref(file),
                       .base = base,
                       .at = at,
                       .limit = limit,
                       .whole = whole,
                       .buffer_at = at,
                       .chunk = SCAN_CHUNK};
}

void scan_end(struct scan *c) {
    file_unref(c->file);
    free(c->buffer);
    c->file = NULL;
    c->buffer = NULL;
}

/* Has n bytes at c->at in the buffer, or fewer at the limit. */
static int scan_fill(struct scan *c, size_t n) {
    if (c->at + (int64_t)n > c->limit) n = (size_t)(c->limit - c->at);
    if (c->at >= c->buffer_at && c->at + (int64_t)n <= c->buffer_at + (int64_t)c->have) return 0;
    size_t want = n > c->chunk ? n : c->chunk;
    if (c->at + (int64_t)want > c->limit) want = (size_t)(c->limit - c->at);
    if (want > c->cap) {
        uint8_t *p = realloc(c->buffer, want);
        if (!p) return OE_NOMEM;
        c->buffer = p;
        c->cap = want;
    }
    int64_t k = file_pread(c->file, c->buffer, want, c->at);
    if (k < 0) return (int)k;
    c->buffer_at = c->at;
    c->have = (size_t)k;
    return 0;
}

int scan_next(struct scan *c, const uint8_t **batch, uint32_t *size, uint32_t *at) {
    if (c->at == c->limit) return 0;
    int err = scan_fill(c, BATCH_HEADER);
    if (err) return err;
    size_t have = c->have - (size_t)(c->at - c->buffer_at);
    int64_t n = batch_peek(c->buffer + (c->at - c->buffer_at), have);
    if (n <= 0 || n > c->limit - c->at || n > INT32_MAX) return OE_CORRUPT;
    bool control = have >= BATCH_HEADER && batch_magic(c->buffer + (c->at - c->buffer_at)) >= 2 &&
                   batch_is_control(c->buffer + (c->at - c->buffer_at));
    if (c->whole || control) {
        if ((err = scan_fill(c, (size_t)n)) < 0) return err;
        have = c->have - (size_t)(c->at - c->buffer_at);
        if (have < (size_t)n) return OE_CORRUPT;
    }
    *batch = c->buffer + (c->at - c->buffer_at);
    if (batch_last_offset(*batch) < c->base) return OE_CORRUPT; /* a CRC does not cover the offset */
    *size = (uint32_t)n;
    *at = (uint32_t)c->at;
    c->at += n;
    return 1;
}

/* ---- files ---- */

struct segment_files *segment_files_new(struct log *l, int64_t base) {
    struct segment_files *f = xcalloc_lines(sizeof *f);
    f->log = l;
    f->base = base;
    f->last_time_entry = -1;
    index_init(&f->offsets, OFFSET_ENTRY, NULL);
    index_init(&f->times, TIME_ENTRY, NULL);
    return f;
}

static struct segment_files *files_of(struct log *l, struct segment *s) {
    if (!s->files) {
        s->files = segment_files_new(l, s->base);
        s->files->in = logdir_open_files(l->dir);
    }
    return s->files;
}

static int open_file(struct log *l, struct segment *s, const char *suffix, unsigned flags, struct file **f) {
    char path[LOG_PATH];
    log_file_path(l, s->base, suffix, path);
    int err = open_files_open(files_of(l, s), path, flags | FS_NO_ATIME, f);
    if (err) return err;
    (*f)->disk = l->dir;
    (*f)->close_failed = logdir_close_failed;
    return 0;
}

/* The segment's .log is being closed. */
static void note_if_unsynced(struct log *l, const struct segment *s) {
    if (s->files->written > l->recovery_point) l->closed_unsynced = logdir_next_sync(l->dir);
}

int segment_open(struct log *l, struct segment *s, bool writable) {
    struct segment_files *f = s->files;
    struct file *data;
    if (f && f->data && (f->writable || !writable)) {
        open_files_use(f);
        return 0;
    }
    writable |= f && f->writable;
    int err = open_file(l, s, ".log", writable ? FS_WRITE : FS_READ, &data);
    if (err == OE_NOTFOUND && !(err = segment_replace_removed(l, s)))
        err = open_file(l, s, ".log", writable ? FS_WRITE : FS_READ, &data);
    if (err) return err;
    f = s->files;
    file_unref(f->data);
    f->data = data;
    f->writable = writable;
    return 0;
}

/* The segment is not in the log yet, so this needs no lock. */
static int create_file(struct log *l, struct segment *s) {
    static const char *const others[] = {".index", ".timeindex", ".txnindex"};
    char path[LOG_PATH];
    struct segment_files *f = files_of(l, s);

    int err = open_file(l, s, ".log", FS_WRITE | FS_CREATE | FS_EXCL, &f->data);
    if (err == OE_EXISTS) { /* left by a roll that did not come to its end */
        log_file_path(l, s->base, ".log", path);
        LOG_WARN("storage", "%s: %s exists already and is emptied", l->name, path);
        err = open_file(l, s, ".log", FS_WRITE | FS_CREATE | FS_TRUNC, &f->data);
        for (size_t i = 0; !err && i < sizeof others / sizeof *others; i++) {
            log_file_path(l, s->base, others[i], path);
            err = fs_unlink(log_fs(l), path);
            if (err == OE_NOTFOUND) err = 0;
        }
    }
    if (!err && l->config->preallocate) err = log_preallocate(l, f->data, l->config->segment_bytes);
    if (!err) return 0;

    /* The file may have been created. It would hide records that the old segment takes instead. */
    log_file_path(l, s->base, ".log", path);
    fs_unlink(log_fs(l), path);
    return err;
}

/* A truncation may have left it. After a power cut, it would excuse the absence of the new segment with that
 * base (checksums.h). This needs no lock either. */
static int delete_former_file(struct log *l, int64_t base) {
    char path[LOG_PATH];
    log_file_path(l, base, ".log.deleted", path);
    int err = fs_unlink(log_fs(l), path);
    return err == OE_NOTFOUND ? 0 : err;
}

int segment_create(struct log *l, int64_t base) {
    ASSERT(base >= l->end); /* a file of that name has no records of the log */
    struct segment created = {.base = base};
    bool was_cut = l->cuts > 0;

    bool released = log_release_state(l);
    int err = was_cut ? delete_former_file(l, base) : 0;
    if (!err) err = create_file(l, &created);
    log_retake_state(l, released);
    if (err) {
        segment_close(&created);
        return err;
    }

    struct segment *s = log_add_segment(l, base);
    s->files = created.files;
    s->files->writable = s->files->indexed = s->files->lacks_index_files = true;
    s->max_timestamp = s->max_timestamp_offset = s->first_timestamp = -1;
    s->sums.times = (struct index_sum){0, 0};
    checksums_touch(l, s);
    return 0;
}

void segment_drop_data(struct log *l, struct segment *s) {
    if (!s->files || !s->files->data) return;
    note_if_unsynced(l, s);
    file_unref(s->files->data);
    s->files->data = NULL;
}

void segment_close(struct segment *s) {
    struct segment_files *f = s->files;
    if (!f) return;
    if (f->data) note_if_unsynced(f->log, s);
    open_files_leave(f);
    file_unref(f->data);
    index_close(&f->offsets);
    index_close(&f->times);
    free(f);
    s->files = NULL;
}

void segment_free(struct segment *s) {
    segment_close(s);
    offset_sums_free(&s->sums.offsets);
    free(s->abort_blocks);
    s->abort_blocks = NULL;
}

void segment_was_closed(struct log *l, struct segment_files *f) {
    struct segment *s = log_floor(l, f->base);
    ASSERT(s && s->files == f && !f->data);
    note_if_unsynced(l, s);
    bool written = f->offsets.count == f->offsets.on_disk && f->times.count == f->times.on_disk;
    if (!written || s == log_active(l)) return;
    f->in = NULL; /* whose lock is held */
    segment_close(s);
}

/* ---- indexes ---- */

static int open_index(struct log *l, struct segment *s, const char *suffix, uint8_t entry, struct index *x) {
    struct file *f = NULL;
    int err = open_file(l, s, suffix, FS_WRITE, &f);
    if (err) return err;
    err = index_init(x, entry, f);
    if (err) index_close(x);
    return err;
}

/* Do the last entries point into the segment? */
static int check_ends(struct segment *s) {
    struct segment_files *f = s->files;
    struct index_entry e;
    int err;
    f->last_time_entry = -1;
    if (f->offsets.count) {
        if ((err = index_get(&f->offsets, f->offsets.count - 1, &e))) return err;
        if (e.position >= s->size || (f->offsets.count > 1 && !e.position) || e.offset > INT32_MAX)
            return OE_CORRUPT;
    }
    if (f->times.count) {
        if ((err = index_get(&f->times, f->times.count - 1, &e))) return err;
        if (e.offset > INT32_MAX) return OE_CORRUPT;
        f->last_time_entry = e.timestamp;
    }

    bool has_other_size = s->sums.times.size != (uint64_t)f->times.count * TIME_ENTRY;
    return index_sum_is_known(s->sums.times) && has_other_size ? OE_CORRUPT : 0;
}

void segment_rest_index(struct segment *s) {
    if (!s->files) return;
    index_rest(&s->files->offsets);
    index_rest(&s->files->times);
}

int segment_load_index(struct log *l, struct segment *s) {
    struct segment_files *f = files_of(l, s);
    if (f->indexed) return 0;
    int err = open_index(l, s, ".index", OFFSET_ENTRY, &f->offsets);
    if (!err) {
        err = open_index(l, s, ".timeindex", TIME_ENTRY, &f->times);
        if (err == OE_NOTFOUND) err = OE_CORRUPT;
        if (!err && (err = check_ends(s))) index_close(&f->times);
        if (err) index_close(&f->offsets);
        index_rest(&f->times); /* most look for offsets */
    }
    f->indexed = !err;
    return err == OE_NOTFOUND ? OE_CORRUPT : err;
}

static int rebuild_index(struct log *l, struct segment *s) {
    if (this_thread.hurries || log_turns_reader_away(l)) return OE_AGAIN;
    log_exclude_readers(l);
    LOG_WARN("storage", "%s: the index of segment %lld is missing or wrong and is rebuilt", l->name,
             (long long)s->base);
    int err = logdir_begin_changes(l->dir);
    return err ? err : segment_rebuild_index(l, s);
}

int segment_index(struct log *l, struct segment *s) {
    int err = segment_load_index(l, s);
    return err == OE_CORRUPT ? rebuild_index(l, s) : err;
}

/* Opens the index's file, if it is closed and has entries. */
static int wake(struct log *l, struct segment *s, struct index *x, const char *suffix) {
    open_files_use(s->files);
    return index_rests(x) ? open_file(l, s, suffix, FS_WRITE, &x->file) : 0;
}

int segment_offsets(struct log *l, struct segment *s) {
    int err = segment_index(l, s);
    if (!err) err = wake(l, s, &s->files->offsets, ".index");
    if (err != OE_NOTFOUND) return err;
    err = rebuild_index(l, s);
    return err ? err : wake(l, s, &s->files->offsets, ".index");
}

/* An index without a sum is adopted. */
static int check_times(struct log *l, struct segment *s) {
    struct index *times = &s->files->times;
    struct index_sum found = {times->count * TIME_ENTRY, 0};
    int err = index_crc(times, &found.crc);
    if (err) return err;
    if (index_sum_is_known(s->sums.times)) return found.crc == s->sums.times.crc ? 0 : OE_CORRUPT;

    s->sums.times = found;
    checksums_touch(l, s);
    return 0;
}

int segment_times(struct log *l, struct segment *s) {
    int err = segment_index(l, s);
    if (!err) err = wake(l, s, &s->files->times, ".timeindex");
    if (!err) err = check_times(l, s);
    if (err != OE_NOTFOUND && err != OE_CORRUPT) return err;
    err = rebuild_index(l, s);
    return err ? err : wake(l, s, &s->files->times, ".timeindex");
}

/* As index_floor by offset. An index that was shortened while it was open is rebuilt. */
static int find_offset_entry(struct log *l, struct segment *s, int64_t offset, struct index_entry *e,
                             uint32_t *n) {
    int err = segment_offsets(l, s);
    int found = err ? err : index_floor(&s->files->offsets, BY_OFFSET, offset - s->base, e, n);
    if (found != OE_CORRUPT) return found;

    err = rebuild_index(l, s);
    if (!err) err = segment_offsets(l, s);
    return err ? err : index_floor(&s->files->offsets, BY_OFFSET, offset - s->base, e, n);
}

void segment_add_time(struct segment *s) {
    struct segment_files *f = s->files;
    f->last_time_entry = s->max_timestamp;
    index_add(&f->times, &(struct index_entry){.timestamp = s->max_timestamp,
                                               .offset = (uint32_t)s->max_timestamp_offset});
    if (!index_sum_is_known(s->sums.times)) return;

    const uint8_t *entry = f->times.tail + (size_t)(f->times.count - f->times.on_disk - 1) * TIME_ENTRY;
    s->sums.times.crc = crc32c(s->sums.times.crc, entry, TIME_ENTRY);
    s->sums.times.size += TIME_ENTRY;
}

/* Adds what a batch that is now in the file means for the indexes and the sums. */
void segment_note(uint32_t interval, struct segment *s, const uint8_t *b, uint32_t position, uint32_t size) {
    struct segment_files *f = s->files;
    int64_t timestamp = batch_max_timestamp(b), last = batch_last_offset(b);
    ASSERT(s->max_timestamp != NOT_KNOWN && last >= s->base);
    if (timestamp > s->max_timestamp) {
        s->max_timestamp = timestamp;
        s->max_timestamp_offset = (int32_t)(last - s->base);
    }
    if (f->since_entry > interval) {
        index_add(&f->offsets,
                  &(struct index_entry){.offset = (uint32_t)(last - s->base), .position = position});
        if (s->max_timestamp > f->last_time_entry) segment_add_time(s);
        f->since_entry = 0;
    }
    f->since_entry += size;

    offset_sums_add(&s->sums.offsets, s->base, b, position, size);
    if (last >= s->sums.reach) s->sums.reach = last + 1;
}

/* Makes the index's file if there is none, and appends the tail. */
static int flush_index(struct log *l, struct segment *s, struct index *x, const char *suffix) {
    if (x->on_disk && x->on_disk == x->count) return 0;
    s->files->lacks_index_files = false;

    char path[LOG_PATH];
    log_file_path(l, s->base, suffix, path);
    struct file *file = x->file ? file_ref(x->file) : NULL;

    /* The files of any other segment may be closed and freed while the state is released. */
    bool released = s == log_active(l) && log_release_state(l);
    int err = file ? 0 : fs_open(log_fs(l), path, FS_WRITE | FS_CREATE, &file);
    if (!err) err = index_write_tail(x, file);
    file_unref(file);
    log_retake_state(l, released);

    if (!err) index_note_tail_written(x);
    return err;
}

int segment_flush_index(struct log *l, struct segment *s) {
    ASSERT(s->files->indexed);
    int err = flush_index(l, s, &s->files->times, ".timeindex");
    index_rest(&s->files->times);
    if (!err) err = flush_index(l, s, &s->files->offsets, ".index");
    index_rest(&s->files->offsets);
    return err;
}

int segment_finish(struct log *l, struct segment *s) {
    ASSERT(s->files->indexed);
    int err = index_tail_full(&s->files->times) ? segment_flush_index(l, s) : 0;
    if (err) return err;
    if (s->max_timestamp > s->files->last_time_entry) {
        segment_add_time(s);
        checksums_touch(l, s);
    }
    return segment_flush_index(l, s);
}

int segment_trim(struct log *l, struct segment *s) {
    ASSERT(s == log_active(l) && !l->open->queued);
    if (!s->files || !s->files->writable) return 0;
    int err = segment_open(l, s, true);
    if (err) return err;
    int64_t size = file_size(s->files->data); /* the configuration may have changed since */
    if (size <= s->size) return size < 0 ? (int)size : 0;

    struct file *file = file_ref(s->files->data);
    bool released = log_release_state(l);
    err = file_truncate(file, s->size);
    log_retake_state(l, released);
    file_unref(file);
    return err;
}

int segment_reset_index(struct log *l, struct segment *s) {
    static const char *const suffixes[] = {".index", ".timeindex"};
    struct segment_files *f = files_of(l, s);
    struct index *x[] = {&f->offsets, &f->times};
    index_close(x[0]);
    index_close(x[1]);
    f->indexed = f->lacks_index_files = false;
    for (int i = 0; i < 2; i++) {
        struct file *file = NULL;
        int err = open_file(l, s, suffixes[i], FS_WRITE | FS_CREATE | FS_TRUNC, &file);
        if (!err) err = index_init(x[i], i ? TIME_ENTRY : OFFSET_ENTRY, file);
        if (err) {
            if (i) index_close(x[0]);
            return err;
        }
    }
    f->indexed = true;
    f->last_time_entry = s->max_timestamp = s->max_timestamp_offset = -1;
    f->since_entry = 0;
    s->sums.times = (struct index_sum){0, 0};
    checksums_touch(l, s);
    return 0;
}

static int shorten_time_index(struct log *l, struct segment *s) {
    struct file *file = NULL;
    int err = open_file(l, s, ".timeindex", FS_WRITE, &file);
    if (err) return err == OE_NOTFOUND ? OE_CORRUPT : err;

    if (file_size(file) > s->sums.times.size) err = file_truncate(file, s->sums.times.size);
    file_unref(file);
    return err;
}

int segment_rewind_index(struct log *l, struct segment *s, uint32_t size) {
    ASSERT(!s->files || !s->files->indexed);
    int err = logdir_begin_changes(l->dir);
    if (!err && index_sum_is_known(s->sums.times)) err = shorten_time_index(l, s);
    if (!err) err = segment_load_index(l, s);
    if (err) return err;

    struct index_entry last;
    uint32_t n = 0;
    int found = index_floor(&s->files->offsets, BY_POSITION, size - INT64_C(1), &last, &n);
    return found < 0 ? found : index_truncate(&s->files->offsets, found ? n + 1 : 0);
}

/* From all whole batches; the segment's size is right. */
int segment_rebuild_index(struct log *l, struct segment *s) {
    log_exclude_readers(l);
    int err = segment_open(l, s, false);
    if (!err) err = segment_reset_index(l, s);
    if (err) return err;

    struct verify_limits limits = segment_limits(l, s);
    struct verifier v;
    struct stretch found;
    int step;
    limits.is_closed = false; /* another size is noticed by the next read, which may drop the index */
    verifier_start(&v, s->files->data, &limits, 0, s->base);
    while (!err && (step = verifier_next(&v, &found)) != VERIFY_END) {
        if (step < 0)
            err = step;
        else if (step != VERIFY_BATCH)
            damage_add(l, s, &found);
        else if (!index_tail_full(&s->files->offsets) || !(err = segment_flush_index(l, s)))
            segment_note((uint32_t)l->config->index_interval_bytes, s, found.head, found.position,
                         found.size);
    }
    verifier_end(&v);
    if (!err) err = segment_finish(l, s);
    return err ? err : checksums_save(l);
}

int segment_drop_index(struct log *l, struct segment *s) {
    static const char *const suffixes[] = {".index", ".timeindex"};
    char path[LOG_PATH];
    log_exclude_readers(l);
    int err = logdir_begin_changes(l->dir);
    for (int i = 0; i < 2 && (!err || err == OE_NOTFOUND); i++) {
        log_file_path(l, s->base, suffixes[i], path);
        err = fs_unlink(log_fs(l), path);
    }

    if (s->files) {
        index_close(&s->files->offsets);
        index_close(&s->files->times);
        s->files->indexed = false;
    }
    s->max_timestamp = s->first_timestamp = NOT_KNOWN;
    s->sums.times = SUM_NOT_KNOWN;
    checksums_touch(l, s);
    l->open->dir_unsynced = true;
    return err == OE_NOTFOUND ? 0 : err;
}

/* ---- what a segment says about itself ---- */

/* The last entry of a time index that nobody uses: retention and look-ups by time ask all segments of a log
 * for theirs. */
static int peek_last_time(struct log *l, const struct segment *s, struct index_entry *e) {
    char path[LOG_PATH];
    struct index x;
    struct file *f;
    log_file_path(l, s->base, ".timeindex", path);
    int err = fs_open(log_fs(l), path, FS_READ, &f);
    if (err) return err == OE_NOTFOUND ? OE_CORRUPT : err;
    err = index_init(&x, TIME_ENTRY, f);
    if (!err && x.count) err = index_get(&x, x.count - 1, e);
    index_close(&x);
    return !err && e->offset > INT32_MAX ? OE_CORRUPT : err;
}

static int last_time(struct log *l, struct segment *s, struct index_entry *e) {
    bool peeks = !(s->files && s->files->indexed) && !index_sum_is_known(s->sums.times);
    int err = peeks ? peek_last_time(l, s, e) : OE_CORRUPT;
    if (err == OE_CORRUPT) err = segment_index(l, s);
    if (err || !s->files || !s->files->indexed) return err;
    if (!(err = segment_times(l, s)) && s->files->times.count)
        err = index_get(&s->files->times, s->files->times.count - 1, e);
    return err;
}

int64_t segment_max_timestamp(struct log *l, struct segment *s, int *err) {
    struct index_entry e = {.timestamp = -1};
    *err = 0;
    if (s->max_timestamp != NOT_KNOWN) return s->max_timestamp;
    if ((*err = last_time(l, s, &e))) return -1;
    if (s->max_timestamp != NOT_KNOWN) return s->max_timestamp; /* its index was rebuilt */
    s->max_timestamp = e.timestamp;
    s->max_timestamp_offset = e.timestamp < 0 ? -1 : (int32_t)e.offset;
    return s->max_timestamp;
}

int segment_confirm_max_timestamp(struct log *l, struct segment *s) {
    struct batch_place place;
    uint8_t header[BATCH_HEADER];
    if (s->max_timestamp < 0) return 0;

    int err = segment_open(l, s, false);
    int found = err ? err : segment_translate(l, s, s->base + s->max_timestamp_offset, &place);
    if (found < 0 && found != OE_CORRUPT) return found;
    bool named =
        found > 0 && file_pread(s->files->data, header, sizeof header, place.position) == sizeof header;
    if (named && batch_max_timestamp(header) == s->max_timestamp) return 0;

    err = segment_drop_index(l, s);
    return err ? err : segment_index(l, s);
}

int64_t segment_largest_timestamp(struct log *l, struct segment *s, int *err) {
    int64_t ts = segment_max_timestamp(l, s, err);
    if (*err || ts >= 0) return ts;
    struct fs_stat st;
    char path[LOG_PATH];
    log_file_path(l, s->base, ".log", path);
    *err = fs_stat(log_fs(l), path, &st);
    return *err ? -1 : st.mtime_ms;
}

int64_t segment_first_timestamp(struct log *l, struct segment *s, int *err) {
    uint8_t header[BATCH_HEADER];
    *err = 0;
    if (s->first_timestamp != NOT_KNOWN) return s->first_timestamp;
    if (!s->size) return s->first_timestamp = -1;
    if ((*err = segment_open(l, s, false))) return -1;
    int64_t k = file_pread(s->files->data, header, sizeof header, 0);
    s->first_timestamp = -1;
    if (k < 0)
        *err = (int)k;
    else if (batch_peek(header, (size_t)k) > 0 && k >= LEGACY_HEADER_V0)
        s->first_timestamp = batch_max_timestamp(header);
    return s->first_timestamp;
}

/* ---- from offset to position ---- */

/* Reads headers, a few at a time. */
struct header_reader {
    struct segment *segment;
    int64_t at, have;
    bool one_header; /* no more is read at once */
    uint8_t chunk[FIND_CHUNK];
};

/* The place of the batch at this position. 0, OE_CORRUPT, or the error of the file. */
static int read_place(struct header_reader *r, uint32_t position, struct batch_place *p) {
    uint32_t left = r->segment->size - position;
    int64_t need = left < BATCH_HEADER ? left : BATCH_HEADER;
    if (position < r->at || position + need > r->at + r->have) {
        size_t n = left < sizeof r->chunk ? left : sizeof r->chunk;
        if (r->one_header) n = (size_t)need;
        r->at = position;
        r->have = file_pread(r->segment->files->data, r->chunk, n, position);
        if (r->have < need) return r->have < 0 ? (int)r->have : OE_CORRUPT;
    }

    const uint8_t *b = r->chunk + (position - r->at);
    int64_t size = batch_peek(b, (size_t)need), base = r->segment->base;
    if (size <= 0 || size > left || batch_base_offset(b) < base || batch_base_offset(b) - base > INT32_MAX)
        return OE_CORRUPT;
    *p = (struct batch_place){batch_base_offset(b), batch_last_offset(b), position,
                              (uint32_t)size,       p->walked_from,       batch_magic(b)};
    return 0;
}

/* The first batch or damaged range at or after `from` whose last offset is ≥ offset. 1 and its place, 0 when
 * there is none, or an error. walked_from is set in any case. */
static int segment_find(struct log *l, struct segment *s, int64_t offset, uint32_t from,
                        struct batch_place *p) {
    struct header_reader r;
    r.segment = s;
    r.at = r.have = 0;
    r.one_header = false;
    p->walked_from = from;
    int err = segment_open(l, s, false);
    if (err) return err;

    const struct damaged_range *damage = l->damage ? damage_from(l, s, 0) : NULL;
    for (uint32_t at = from;; at = p->position + p->size) {
        while (damage && damage->position < at && damage->position + damage->size <= at)
            damage = damage_from(l, s, damage->position + 1);

        if (damage && damage->position <= at) {
            *p = (struct batch_place){damage->from, damage->to - 1, damage->position,
                                      damage->size, from,           .damaged = true};
            damage = damage_from(l, s, damage->position + 1);
            if (p->last_offset < p->base_offset) continue;
        } else if (at >= s->size) {
            return 0;
        } else if ((err = read_place(&r, at, p))) {
            return err;
        }
        if (p->last_offset >= offset) return 1;
    }
}

/* An entry names the last offset of its batch. Kafka has also written that of a later batch of the same
 * append. 1: the headers agree, and *first is the first offset at the entry's position. */
static int confirm_entry(struct segment *s, const struct index_entry *e, int64_t *first) {
    struct header_reader r = {.segment = s};
    struct batch_place p = {.position = e->position};
    for (int i = 0; i < ANCHOR_BATCHES && p.position + (uint64_t)p.size < s->size; i++) {
        int64_t due = p.last_offset + 1;
        int err = read_place(&r, p.position + p.size, &p);
        if (err) return err == OE_CORRUPT ? 0 : err;

        if (!i) *first = p.base_offset;
        if (i && p.magic >= 2 && p.base_offset != due) return 0;
        if (p.last_offset >= s->base + e->offset) return p.last_offset == s->base + e->offset;
    }
    return 0;
}

int segment_anchor(struct log *l, struct segment *s, int64_t offset, uint32_t *position, int64_t *next) {
    struct index_entry e;
    uint32_t n = 0;
    int found = find_offset_entry(l, s, offset, &e, &n);
    int err = found < 0 ? found : segment_open(l, s, false);
    if (err) return err;

    for (int tries = 0; found > 0 && tries < ANCHOR_TRIES; tries++) {
        const struct damaged_range *damage = damage_from(l, s, 0);
        while (damage && damage->position + damage->size <= e.position)
            damage = damage_from(l, s, damage->position + 1);
        bool usable = s->base + e.offset <= offset && (!damage || damage->position > e.position);

        int confirmed = usable ? confirm_entry(s, &e, next) : 0;
        *position = e.position;
        if (confirmed) return confirmed < 0 ? confirmed : 0;
        if (!n) break;
        if (index_rests(&s->files->offsets) || index_get(&s->files->offsets, --n, &e)) break;
    }
    *position = 0;
    *next = s->base;
    return 0;
}

int64_t segment_offset_after(struct log *l, struct segment *s, uint32_t position) {
    struct index_entry entry;
    uint32_t floor = 0;
    int err = segment_offsets(l, s);
    if (!err) err = segment_open(l, s, false);
    if (err) return err;

    struct index *offsets = &s->files->offsets;
    int found = index_rests(offsets)
                    ? OE_CORRUPT
                    : index_floor(offsets, BY_POSITION, position - INT64_C(1), &entry, &floor);
    uint32_t next = found > 0 ? floor + 1 : 0;
    if (found < 0 || next >= offsets->count || index_get(offsets, next, &entry)) return log_segment_end(l, s);

    int64_t first;
    int confirmed = entry.position < position ? 0 : confirm_entry(s, &entry, &first);
    if (confirmed < 0) return confirmed;
    return confirmed ? s->base + entry.offset : log_segment_end(l, s);
}

/* Among the last batches written. Their offsets are ascending, so the one that holds the offset is it. */
static bool find_recent(const struct log *l, const struct segment *s, int64_t offset, struct batch_place *p) {
    if (s != log_active(l)) return false;
    for (unsigned i = 0; i < RECENT_BATCHES; i++) {
        const struct batch_place *r = &l->open->recent[i];
        if (!r->size || offset < r->base_offset || offset > r->last_offset || r->base_offset < s->base ||
            r->magic < 2)
            continue;
        ASSERT((uint64_t)r->position + r->size <= s->size);
        *p = *r;
        return true;
    }
    return false;
}

/* An index entry that leads out of the segment is damaged: then it is the segment's beginning. */
static int segment_position(struct log *l, struct segment *s, int64_t offset, uint32_t *position) {
    struct index_entry e;
    int found = find_offset_entry(l, s, offset, &e, NULL);
    *position = found > 0 && e.position < s->size ? e.position : 0;
    return found < 0 ? found : 0;
}

/* Where batches are larger than the index interval, each has an entry, which names its last offset. Then the
 * offset is in the batch of the first entry at or above it, and only that header is read. False: it is not
 * there, or something is wrong; the usual search finds out what. */
static bool find_by_own_entry(struct log *l, struct segment *s, int64_t offset, struct batch_place *p) {
    struct index_entry before, own;
    uint32_t n;
    if (l->damage || !s->files || !s->files->data || !s->files->indexed) return false;

    struct index *x = &s->files->offsets;
    if (index_rests(x) || index_floor(x, BY_OFFSET, offset - s->base - 1, &before, &n) <= 0) return false;
    if (n + 1 == x->count || !index_peek(x, n + 1, &own) || own.position >= s->size) return false;
    if (own.position < (int64_t)before.position + l->config->index_interval_bytes + FIND_CHUNK) return false;

    struct header_reader r;
    r.segment = s;
    r.at = r.have = 0;
    r.one_header = true;
    p->walked_from = own.position;
    if (s->files->in) open_files_use(s->files);
    if (read_place(&r, own.position, p)) return false;
    return p->magic >= 2 && p->base_offset <= offset && offset <= p->last_offset &&
           p->last_offset == s->base + own.offset;
}

int segment_translate(struct log *l, struct segment *s, int64_t offset, struct batch_place *p) {
    uint32_t from;
    if (find_recent(l, s, offset, p)) return p->recent = true;
    if (find_by_own_entry(l, s, offset, p)) return 1;

    int err = segment_position(l, s, offset, &from);
    int found = err ? err : segment_find(l, s, offset, from, p);

    /* An index has no checksum. A damaged entry leads to no batch, or to one beyond the offset. */
    bool beyond = found > 0 && p->position <= from && p->base_offset > offset;
    if (err || !from || (found != OE_CORRUPT && !beyond)) return found;
    int64_t next;
    err = segment_anchor(l, s, offset, &from, &next);
    return err ? err : segment_find(l, s, offset, from, p);
}

/* ---- truncation ---- */

static int truncate_index(struct index *x, int64_t relative) {
    struct index_entry e;
    uint32_t n = 0;
    int found = index_floor(x, BY_OFFSET, relative, &e, &n);
    return found < 0 ? found : index_truncate(x, !found ? 0 : e.offset == relative ? n : n + 1);
}

static int truncate_indexes(struct log *l, struct segment *s, int64_t offset) {
    int err = segment_times(l, s); /* first, because it may rebuild both */
    if (!err) err = segment_offsets(l, s);
    if (!err) err = wake(l, s, &s->files->times, ".timeindex");
    if (!err) err = truncate_index(&s->files->offsets, offset - s->base);
    if (!err) err = truncate_index(&s->files->times, offset - s->base);
    s->sums.times = SUM_NOT_KNOWN;
    return err ? err : check_times(l, s);
}

int segment_cut_sums(struct log *l, struct segment *s, int64_t end) {
    struct offset_sums *sums = &s->sums.offsets;
    bool was_covered = sums->size >= s->size;
    offset_sums_cut(sums, end < 0 ? 0 : s->size, end < 0 ? 0 : (uint32_t)(end - s->base));
    checksums_touch(l, s);

    /* The cut has taken the whole of the last range. */
    int step = was_covered && end >= 0 && sums->size < s->size ? segment_open(l, s, false) : OE_RANGE;
    if (!step) {
        struct verify_limits limits = {.base = s->base, .size = s->size, .end = INT64_MAX, .in_order = true};
        struct verifier v;
        struct stretch found;
        verifier_start(&v, s->files->data, &limits, sums->size, s->base + sums->end);
        while ((step = verifier_next(&v, &found)) == VERIFY_BATCH)
            offset_sums_add(sums, s->base, found.head, found.position, found.size);
        verifier_end(&v);
    }
    s->sums.reach = sums->size ? s->base + sums->end : 0;
    return step < 0 && step != OE_RANGE ? step : 0;
}

/* The largest timestamp once the indexes have been cut: their last entry or a batch after it. */
static int find_max_timestamp(struct log *l, struct segment *s) {
    struct segment_files *f = s->files;
    struct index_entry e = {.timestamp = -1};
    uint32_t from;
    int err;
    if (f->times.count && (err = index_get(&f->times, f->times.count - 1, &e))) return err;
    f->last_time_entry = s->max_timestamp = e.timestamp;
    s->max_timestamp_offset = f->times.count ? (int32_t)e.offset : -1;
    int64_t next;
    if ((err = segment_anchor(l, s, s->base + e.offset, &from, &next))) return err;

    struct verify_limits limits = {.base = s->base, .size = s->size, .end = INT64_MAX, .in_order = true};
    struct verifier v;
    struct stretch found;
    int step;
    verifier_start(&v, f->data, &limits, from, next);
    while ((step = verifier_next(&v, &found)) > VERIFY_END) {
        if (step != VERIFY_BATCH || batch_max_timestamp(found.head) <= s->max_timestamp) continue;
        s->max_timestamp = batch_max_timestamp(found.head);
        s->max_timestamp_offset = (int32_t)(found.to - 1 - s->base);
    }
    verifier_end(&v);
    return step;
}

/* A damaged range that begins below the offset stays, with all its bytes: nobody can tell which of them
 * belong to the records that stay. Returns the position to cut at. */
static uint32_t truncate_damage(struct log *l, const struct segment *s, int64_t offset, uint32_t position) {
    for (int i = l->damage ? l->damage->count - 1 : -1; i >= 0; i--) {
        struct damaged_range *r = &l->damage->ranges[i];
        if (r->segment != s->base || r->position < position) continue;
        if (r->from >= offset) {
            damage_remove(l, i);
            continue;
        }
        if (r->to > offset) r->to = offset;
        return r->position + r->size;
    }
    return position;
}

int segment_truncate(struct log *l, struct segment *s, int64_t offset, int64_t now_ms) {
    struct batch_place p;
    ASSERT(s == log_active(l) && offset >= s->base);
    ASSERT(!l->on_disk || (l->cut_offset >= 0 && l->cut_offset <= offset)); /* a crash is recognized */
    int err = segment_open(l, s, true);
    int found = err ? err : segment_translate(l, s, offset, &p);
    if (found < 0) return found;

    memset(l->open->recent, 0, sizeof l->open->recent);
    if ((err = truncate_indexes(l, s, offset)) || (err = segment_truncate_aborts(l, s, offset))) return err;
    write_marks_expect_less(l);
    if (found) {
        uint32_t size = truncate_damage(l, s, offset, p.position);
        if ((err = file_truncate(s->files->data, size))) return err;
        s->size = size;
        segment_forget_verified(l, s, size);
        if ((err = segment_cut_sums(l, s, p.damaged ? -1 : p.base_offset))) return err;
    }
    if (s->sums.reach > offset) s->sums.reach = 0; /* the records that were missing are cut off */
    s->files->since_entry = 0;
    s->first_timestamp = s->size ? s->first_timestamp : -1;
    if (!s->size) l->open->active_since = now_ms;
    return find_max_timestamp(l, s);
}
