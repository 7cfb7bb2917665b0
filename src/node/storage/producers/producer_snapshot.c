/* <offset>.snapshot, version 1:
 *   0 version 2 | 2 CRC-32C 4 (of what follows it) | 6 number of entries 4 | entries of 46 bytes:
 *   producer id 8, epoch 2, last sequence 4, last offset 8, offset delta 4, timestamp 8,
 *   coordinator epoch 4, first offset of the transaction 8
 *
 * That has each producer's last batch alone. One before it that is sent again would be out of order
 * after a restart: the producer gives up, or sends it under another epoch, and it is there twice. So those
 * follow, which Kafka does not read, if there are any. For each entry:
 *   number of earlier batches 1 | each, the oldest first: last offset 8, timestamp 8, last sequence 4,
 *   offset delta 4
 *
 * The file ends with the producers that have a `first_create_time` (producers.h), if there are any. The
 * part with the earlier batches is then never left out. For each such producer:
 *   producer id 8 | number of batches 1 | each, the oldest first: first_create_time 8
 *
 * Appends wait while a snapshot is written, and there may be hundreds of thousands of producers. So it
 * is written in slices: first the producers are copied, a few at a time, then the copy is written to the
 * file, piece by piece. A producer that changes meanwhile is copied before that, so that the snapshot has
 * the state at its offset. The file's version is 0 until it is complete: if the process ends earlier, the
 * next start ignores the file.
 *
 * Invariants: 1. `snapshots` is ascending and names files that were there. 2. At most one snapshot is
 * `extra`: ours, taken between segments so that a restart has little to replay; it goes when the next is
 * written. 3. While a snapshot is being written, a producer's `saving` equals `savings` exactly if it is
 * copied or newer than the snapshot; all others are in the list from to_save on. */
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/crc32c.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/search.h"
#include "kafka/record/batch.h"
#include "node/storage/producers/producers.h"

enum { HEADER = 10, ENTRY = 46, EARLIER = 24, AT_CRC = 2, AT_ENTRIES = 6, FILE_LIMIT = 1 << 30 };
enum { TIMES_HEADER = 9, TIME = 8 };
enum {
    SLICE = 1024,
    PIECE = 256 << 10
}; /* producers that are copied, and bytes that are written, at a time */

struct snapshot_writer {
    int64_t offset;
    bool extra;
    uint32_t crc;
    size_t len, written;              /* bytes; len is 0 until all producers are copied */
    uint8_t *entry, *earlier, *times; /* where the next producer is copied to */
    uint8_t *first_times;             /* that part lies apart until the size of the one before is known */
    struct file *file;
    uint8_t bytes[]; /* room for the largest possible file; unused pages cost nothing */
};

static char *path_of(const char *dir, int64_t offset) {
    return xasprintf("%s/%020lld.snapshot", dir, (long long)offset);
}

static int place(const struct producers *p, int64_t offset) {
    return lower_bound(i, p->snapshot_count, p->snapshots[i] < offset);
}

bool producers_has_snapshot(const struct producers *p, int64_t offset) {
    int i = place(p, offset);
    return i < p->snapshot_count && p->snapshots[i] == offset;
}

void producers_found_snapshot(struct producers *p, int64_t offset) {
    int i = place(p, offset);
    if (i < p->snapshot_count && p->snapshots[i] == offset) return;
    p->snapshots =
        xroom(p->snapshots, sizeof *p->snapshots, p->snapshot_count, &p->snapshot_cap, &p->snapshots_gone);
    memmove(p->snapshots + i + 1, p->snapshots + i, (size_t)(p->snapshot_count - i) * sizeof *p->snapshots);
    ASSERT(!i || p->snapshots[i - 1] < offset);
    p->snapshots[i] = offset;
    p->snapshot_count++;
}

void producers_forget_snapshot(struct producers *p, int64_t offset) {
    int i = place(p, offset);
    if (i == p->snapshot_count || p->snapshots[i] != offset) return;
    p->snapshot_count--;
    if (i) {
        memmove(p->snapshots + i, p->snapshots + i + 1,
                (size_t)(p->snapshot_count - i) * sizeof *p->snapshots);
    } else {
        p->snapshots++;
        p->snapshots_gone++;
        p->snapshot_cap--;
    }
    if (p->extra == offset) p->extra = -1;
}

int producers_delete_snapshot(struct producers *p, struct fs *fs, const char *dir, int64_t offset) {
    if (!producers_has_snapshot(p, offset)) return 0;
    char *path = path_of(dir, offset);
    int err = fs_unlink(fs, path);
    free(path);
    producers_forget_snapshot(p, offset);
    return err == OE_NOTFOUND ? 0 : err;
}

void producers_drop_strays(struct producers *p, struct fs *fs, const char *dir, const int64_t *bases,
                           int count) {
    int64_t stray = -1, newest_base = count ? bases[count - 1] : -1;
    for (int i = 0, b = 0; i < p->snapshot_count;) {
        int64_t offset = p->snapshots[i];
        while (b < count && bases[b] < offset) b++;
        if (b < count && bases[b] == offset) {
            i++;
            continue;
        }
        if (stray >= 0) {
            producers_delete_snapshot(p, fs, dir, stray);
            i--;
        }
        stray = offset;
        i++;
    }
    if (stray >= 0 && count && stray < newest_base)
        producers_delete_snapshot(p, fs, dir, stray);
    else
        p->extra = stray;
}

static struct producer *read_entry(struct producers *p, const uint8_t *b) {
    struct producer *e = xcalloc(1, sizeof *e);
    *e = (struct producer){.id = get_i64(b),
                           .epoch = get_i16(b + 8),
                           .last_timestamp = get_i64(b + 26),
                           .coordinator_epoch = get_i32(b + 34),
                           .leader_epoch = -1,
                           .txn_first_offset = get_i64(b + 38)};
    if (e->txn_first_offset < 0) e->txn_first_offset = -1;
    if (get_i64(b + 14) >= 0) {
        e->count = 1;
        e->ring[0] = (struct producer_batch){get_i64(b + 14), e->last_timestamp, get_i32(b + 10),
                                             get_i32(b + 22), NO_TIMESTAMP};
        e->since = e->led_since = producer_batch_sequence(&e->ring[0]); /* there may be a gap before it */
    }
    return e;
}

/* Puts the earlier batches before the one that e has. Returns their end, or NULL. */
static const uint8_t *read_earlier(struct producer *e, const uint8_t *b, const uint8_t *end) {
    int n = *b++;
    if (n >= PRODUCER_BATCHES || (n && !e->count) || end - b < n * EARLIER) return NULL;
    e->ring[n] = e->ring[0];
    for (int i = 0; i < n; i++, b += EARLIER)
        e->ring[i] = (struct producer_batch){get_i64(b), get_i64(b + 8), get_i32(b + 16), get_i32(b + 20),
                                             NO_TIMESTAMP};
    e->count = (uint8_t)(e->count + n);
    return b;
}

static int read_times(struct producers *p, const uint8_t *b, const uint8_t *end) {
    while (b < end) {
        if (end - b < TIMES_HEADER) return OE_CORRUPT;
        struct producer *e = producers_find(p, get_i64(b)); /* NULL: it has expired */
        int n = b[TIMES_HEADER - 1];
        b += TIMES_HEADER;
        if (end - b < n * TIME || (e && e->count != n)) return OE_CORRUPT;

        for (int i = 0; e && i < n; i++) e->ring[i].first_create_time = get_i64(b + i * TIME);
        b += n * TIME;
    }
    return 0;
}

bool producers_snapshot_is_intact(const uint8_t *b, size_t n) {
    if (n < HEADER || get_i16(b) != 1) return false;
    int32_t count = get_i32(b + AT_ENTRIES);
    if (count < 0 || (n - HEADER) / ENTRY < (size_t)count) return false;
    return crc32c(0, b + AT_ENTRIES, n - AT_ENTRIES) == get_u32(b + AT_CRC);
}

int producers_check_snapshot(struct fs *fs, const char *dir, int64_t offset) {
    uint8_t *bytes = NULL;
    size_t n = 0;
    char *path = path_of(dir, offset);
    int err = fs_read_all_direct(fs, path, FILE_LIMIT, &bytes, &n);
    if (err == OE_IO || (!err && !producers_snapshot_is_intact(bytes, n))) err = OE_CORRUPT;
    free(path);
    free(bytes);
    return err;
}

static int by_first_offset(const void *a, const void *b) {
    int64_t x = ((const struct txn *)a)->first_offset, y = ((const struct txn *)b)->first_offset;
    return (x > y) - (x < y);
}

static int parse(struct producers *p, const uint8_t *b, size_t n, int64_t now_ms, int64_t expiration_ms) {
    if (!producers_snapshot_is_intact(b, n)) return OE_CORRUPT;
    int32_t count = get_i32(b + AT_ENTRIES);
    const uint8_t *earlier = b + HEADER + (size_t)count * ENTRY, *end = b + n;
    p->era = -1;
    for (int32_t i = 0; i < count; i++) {
        struct producer *e = read_entry(p, b + HEADER + (size_t)i * ENTRY);
        if (earlier < end && !(earlier = read_earlier(e, earlier, end))) {
            free(e);
            return OE_CORRUPT;
        }
        bool old = e->txn_first_offset < 0 && now_ms - e->last_timestamp >= expiration_ms;
        if (e->id < 0 || old) {
            free(e);
            continue;
        }
        producers_put(p, e);
        if (e->txn_first_offset < 0) continue;
        vec_push(&p->ongoing, (struct txn){e->txn_first_offset, -1, e->id});
    }
    if (p->ongoing.n) qsort(p->ongoing.at, (size_t)p->ongoing.n, sizeof *p->ongoing.at, by_first_offset);
    return read_times(p, earlier, end);
}

int producers_parse_snapshot(struct producers *p, const uint8_t *bytes, size_t n) {
    return parse(p, bytes, n, 0, INT64_MAX);
}

int producers_read_snapshot(struct producers *p, struct fs *fs, const char *dir, int64_t offset) {
    uint8_t *bytes = NULL;
    size_t n = 0;
    char *path = path_of(dir, offset);
    int err = fs_read_all(fs, path, FILE_LIMIT, &bytes, &n);
    if (!err) err = producers_parse_snapshot(p, bytes, n);
    free(path);
    free(bytes);
    return err;
}

int producers_load(struct producers *p, struct fs *fs, const char *dir, int64_t start, int64_t end,
                   int64_t now_ms, int64_t expiration_ms) {
    for (int i = p->snapshot_count - 1, err; i >= 0; i--) {
        bool cut = p->snapshots[i] > end; /* its history was cut off, and another one takes its place */
        if (!cut && p->snapshots[i] > start) continue;
        err = producers_delete_snapshot(p, fs, dir, p->snapshots[i]);
        if (err && cut) return err;
    }
    producers_clear(p, start);
    p->snapshot_at = start;
    while (p->snapshot_count) {
        int64_t offset = p->snapshots[p->snapshot_count - 1];
        uint8_t *bytes = NULL;
        size_t n = 0;
        char *path = path_of(dir, offset);
        int err = fs_read_all(fs, path, FILE_LIMIT, &bytes, &n);
        free(path);
        bool unfinished = !err && n >= HEADER && get_i16(bytes) == 0;
        if (!err) err = parse(p, bytes, n, now_ms, expiration_ms);
        free(bytes);
        if (!err) {
            p->end_offset = p->snapshot_at = offset;
            return 0;
        }
        if (err != OE_CORRUPT && err != OE_NOTFOUND && err != OE_LIMIT) return err;
        if (!unfinished)
            LOG_WARN("storage",
                     "%s: the producer snapshot at %lld is not usable (%s): using the previous one", dir,
                     (long long)offset, oerr_text(err));
        producers_clear(p, start);
        producers_delete_snapshot(p, fs, dir, offset);
    }
    return 0;
}

static void write_entry(uint8_t *b, const struct producer *e) {
    const struct producer_batch none = {-1, 0, NO_SEQUENCE, 0, NO_TIMESTAMP};
    const struct producer_batch *last =
        e->count ? &e->ring[(e->first + e->count - 1) % PRODUCER_BATCHES] : &none;
    put_i64(b, e->id);
    put_i16(b + 8, e->epoch);
    put_i32(b + 10, last->last_sequence);
    put_i64(b + 14, last->last_offset);
    put_i32(b + 22, last->offset_delta);
    put_i64(b + 26, e->last_timestamp);
    put_i32(b + 34, e->coordinator_epoch);
    put_i64(b + 38, e->txn_first_offset);
}

static uint8_t *write_earlier(uint8_t *b, const struct producer *e) {
    int n = e->count ? e->count - 1 : 0;
    *b++ = (uint8_t)n;
    for (int i = 0; i < n; i++, b += EARLIER) {
        const struct producer_batch *x = &e->ring[(e->first + i) % PRODUCER_BATCHES];
        put_i64(b, x->last_offset);
        put_i64(b + 8, x->timestamp);
        put_i32(b + 16, x->last_sequence);
        put_i32(b + 20, x->offset_delta);
    }
    return b;
}

/* Returns b if e has none. */
static uint8_t *write_times(uint8_t *b, const struct producer *e) {
    bool has_any = false;
    for (int i = 0; i < e->count; i++)
        has_any |= e->ring[(e->first + i) % PRODUCER_BATCHES].first_create_time != NO_TIMESTAMP;
    if (!has_any) return b;

    put_i64(b, e->id);
    b[TIMES_HEADER - 1] = e->count;
    b += TIMES_HEADER;
    for (int i = 0; i < e->count; i++, b += TIME)
        put_i64(b, e->ring[(e->first + i) % PRODUCER_BATCHES].first_create_time);
    return b;
}

/* ---- a snapshot that is being written ---- */

static void copy(struct snapshot_writer *w, const struct producer *e) {
    ASSERT(w->entry + ENTRY <= w->bytes + HEADER + (size_t)get_i32(w->bytes + AT_ENTRIES) * ENTRY);
    write_entry(w->entry, e);
    w->entry += ENTRY;
    w->earlier = write_earlier(w->earlier, e);
    w->times = write_times(w->times, e);
}

void producers_save_first(struct producers *p, struct producer *e) {
    if (!p->writer || e->saving == p->savings) return;
    e->saving = p->savings;
    copy(p->writer, e);
}

void producers_drop_writer(struct producers *p) {
    if (p->writer) file_unref(p->writer->file);
    free(p->writer);
    p->writer = NULL;
}

static void begin(struct producers *p, bool extra) {
    ASSERT(!p->writer);
    size_t n = p->map.count, entries = HEADER + n * ENTRY;
    size_t earlier = n * (1 + (PRODUCER_BATCHES - 1) * EARLIER);
    size_t times = n * (TIMES_HEADER + PRODUCER_BATCHES * TIME);
    struct snapshot_writer *w = xmalloc(sizeof *w + entries + earlier + times);
    *w = (struct snapshot_writer){.offset = p->end_offset, .extra = extra};
    w->entry = w->bytes + HEADER;
    w->earlier = w->bytes + entries;
    w->times = w->first_times = w->earlier + earlier;
    memset(w->bytes, 0, HEADER);
    put_i32(w->bytes + AT_ENTRIES, (int32_t)n);
    p->writer = w;
    p->savings++;
    p->to_save = p->first;
}

/* Copies some of those that have not been; true: all of them have. */
static bool copy_some(struct producers *p) {
    struct snapshot_writer *w = p->writer;
    if (w->len) return true;
    for (int i = 0; i < SLICE && p->to_save; i++) {
        struct producer *e = p->to_save;
        p->to_save = e->next;
        producers_save_first(p, e);
    }
    if (p->to_save) return false;
    size_t n = (size_t)get_i32(w->bytes + AT_ENTRIES), entries = HEADER + n * ENTRY;
    ASSERT(w->entry == w->bytes + entries);
    size_t times = (size_t)(w->times - w->first_times);
    memmove(w->earlier, w->first_times, times);
    w->len = (size_t)(w->earlier - w->bytes) + times;
    if (w->len == entries + n) w->len = entries; /* no producer has an earlier batch, or times */
    return true;
}

uint8_t *producers_serialize(struct producers *p, size_t *n) {
    begin(p, false);
    while (!copy_some(p)) continue;

    *n = p->writer->len;
    uint8_t *bytes = memcpy(xmalloc(*n), p->writer->bytes, *n);
    put_i16(bytes, 1);
    put_u32(bytes + AT_CRC, crc32c(0, bytes + AT_ENTRIES, *n - AT_ENTRIES));
    producers_drop_writer(p);
    return bytes;
}

/* Writes the next piece; with the last one the file becomes valid. */
static int write_some(struct snapshot_writer *w) {
    size_t at = w->written, n = w->len - at < PIECE ? w->len - at : PIECE, skip = at ? 0 : AT_ENTRIES;
    bool last = at + n == w->len;
    w->crc = crc32c(w->crc, w->bytes + at + skip, n - skip);
    if (last) {
        put_i16(w->bytes, 1);
        put_u32(w->bytes + AT_CRC, w->crc);
    }
    w->written += n;
    int err = file_pwrite(w->file, w->bytes + at, n, (int64_t)at);
    return err || !last || !at ? err : file_pwrite(w->file, w->bytes, AT_ENTRIES, 0);
}

static int open_file(struct producers *p, struct fs *fs, const char *dir) {
    struct snapshot_writer *w = p->writer;
    char *path = path_of(dir, w->offset);
    int err = fs_open(fs, path, FS_WRITE | FS_CREATE | FS_TRUNC, &w->file);
    free(path);
    if (!err) producers_found_snapshot(p, w->offset);
    return err;
}

static void finish(struct producers *p, struct fs *fs, const char *dir) {
    const struct snapshot_writer *w = p->writer;
    int64_t before = p->extra;
    ASSERT(w->written == w->len && w->offset > p->snapshot_at);
    p->snapshot_at = w->offset;
    if (before >= 0 && before != w->offset) producers_delete_snapshot(p, fs, dir, before);
    p->extra = w->extra && producers_has_snapshot(p, w->offset) ? w->offset : -1;
    producers_drop_writer(p);
}

int producers_snapshot_some(struct producers *p, struct fs *fs, const char *dir) {
    struct snapshot_writer *w = p->writer;
    if (!w || !copy_some(p)) return 0;
    int err = w->file ? 0 : open_file(p, fs, dir);
    if (!err) err = write_some(w);
    if (err)
        producers_drop_writer(p);
    else if (w->written == w->len)
        finish(p, fs, dir);
    return err;
}

int producers_snapshot_begin(struct producers *p, struct fs *fs, const char *dir, bool extra) {
    /* A segment begins where an extra one was taken, so that one stays. Once the earlier segments are only in
     * remote storage, nothing else shows a recovery which transactions are open there. */
    if (!extra && p->extra == p->end_offset) p->extra = -1;
    if (!extra && p->writer && p->writer->offset == p->end_offset) p->writer->extra = false;

    if (p->writer || p->end_offset <= p->snapshot_at) return 0;
    begin(p, extra);
    return producers_snapshot_some(p, fs, dir);
}

bool producers_can_take_snapshot(const struct producers *p) {
    return !p->writer && p->map.count <= 16 * SLICE;
}

uint8_t *producers_take_snapshot(struct producers *p, size_t *n, int64_t *replaced) {
    *replaced = -1;
    if (p->extra == p->end_offset) p->extra = -1; /* as in producers_snapshot_begin */
    if (p->end_offset <= p->snapshot_at) return NULL;

    if (producers_has_snapshot(p, p->extra)) *replaced = p->extra;
    producers_forget_snapshot(p, p->extra);
    producers_found_snapshot(p, p->end_offset);
    p->extra = -1;
    p->snapshot_at = p->end_offset;
    return producers_serialize(p, n);
}

int producers_snapshot(struct producers *p, struct fs *fs, const char *dir, bool extra) {
    int err = 0;
    while (!err && p->writer) err = producers_snapshot_some(p, fs, dir);
    if (!err) err = producers_snapshot_begin(p, fs, dir, extra);
    while (!err && p->writer) err = producers_snapshot_some(p, fs, dir);
    return err;
}
