/* An offset or time index: entries of a fixed size in a file, the newest of them also in memory. segment.c
 * owns it; read.c and lookup.c search it. A search reads the file in blocks of entries (search_disk). */
#include "node/storage/index.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/crc32c.h"
#include "base/err.h"
#include "base/mem.h"

enum { TAIL_FIRST = 8, BLOCK = 512 /* entries read at once */, GUESSES = 2, CRC_CHUNK = 256 << 10 };

/* A copy of the file's entries from `first` on. */
struct index_window {
    uint32_t first, count;
    uint8_t entries[];
};

static void decode(const struct index *x, const uint8_t *p, struct index_entry *e) {
    if (x->entry == OFFSET_ENTRY)
        *e = (struct index_entry){0, get_u32(p), get_u32(p + 4)};
    else
        *e = (struct index_entry){get_i64(p), get_u32(p + 8), 0};
}

static int64_t key_of(const struct index_entry *e, enum index_key key) {
    return key == BY_OFFSET ? e->offset : key == BY_POSITION ? e->position : e->timestamp;
}

static void drop_window(struct index *x) {
    free(x->window);
    x->window = NULL;
}

bool index_peek(const struct index *x, uint32_t n, struct index_entry *e) {
    const struct index_window *w = x->window;
    ASSERT(n < x->count);

    if (n >= x->on_disk)
        decode(x, x->tail + (size_t)(n - x->on_disk) * x->entry, e);
    else if (w && n >= w->first && n - w->first < w->count)
        decode(x, w->entries + (size_t)(n - w->first) * x->entry, e);
    else
        return false;
    return true;
}

int index_get(struct index *x, uint32_t n, struct index_entry *e) {
    uint8_t b[TIME_ENTRY];
    if (index_peek(x, n, e)) return 0;
    ASSERT(!index_rests(x));
    int64_t k = file_pread(x->file, b, x->entry, (int64_t)n * x->entry);
    if (k != x->entry) return k < 0 ? (int)k : OE_CORRUPT;
    decode(x, b, e);
    return 0;
}

int index_init(struct index *x, uint8_t entry, struct file *file) {
    ASSERT(entry == OFFSET_ENTRY || entry == TIME_ENTRY);
    *x = (struct index){.file = file, .entry = entry};
    if (!file) return 0;
    int64_t size = file_size(file);
    if (size < 0) return (int)size;
    if (size % entry || size / entry > INT32_MAX) return OE_CORRUPT;
    x->on_disk = x->count = (uint32_t)(size / entry);
    struct index_entry first, before, last;
    if (x->count < 2) return 0;
    int err = index_get(x, 0, &first);
    if (!err) err = index_get(x, x->count - 2, &before);
    if (!err) err = index_get(x, x->count - 1, &last);
    if (err) return err;
    /* Zeros at the end are the space that Kafka reserves for a segment that it did not get to close. */
    if (last.offset <= before.offset && entry == OFFSET_ENTRY) return OE_CORRUPT;
    if (last.offset < first.offset || last.position < first.position || last.timestamp < before.timestamp)
        return OE_CORRUPT;
    x->last = last;
    x->last_known = true;
    return 0;
}

void index_rest(struct index *x) {
    drop_window(x);
    file_unref(x->file);
    x->file = NULL;
}

/* Binary search in n entries at p: how many have key ≤ target. */
static uint32_t search(const struct index *x, const uint8_t *p, uint32_t n, enum index_key key,
                       int64_t target) {
    uint32_t lo = 0, hi = n;
    struct index_entry e;
    while (lo < hi) {
        uint32_t mid = lo + (hi - lo) / 2;
        decode(x, p + (size_t)mid * x->entry, &e);
        if (key_of(&e, key) <= target)
            lo = mid + 1;
        else
            hi = mid;
    }
    return lo;
}

/* Where the target should be among the entries from lo to hi, if their keys grow evenly from `low` to `high`:
 * batches of one segment are mostly of about one size. */
static uint32_t guess(uint32_t lo, uint32_t hi, int64_t low, int64_t high, int64_t target) {
    if (target <= low) return lo;
    return lo + (uint32_t)((double)(hi - lo) * (double)(target - low) / (double)(high - low));
}

static void keep_window(struct index *x, const uint8_t *entries, uint32_t first, uint32_t count) {
    x->window = xrealloc(x->window, sizeof *x->window + (size_t)count * x->entry);
    *x->window = (struct index_window){.first = first, .count = count};
    memcpy(x->window->entries, entries, (size_t)count * x->entry);
}

/* True: the window has both the entry and the one after it, so no other can be meant. */
static bool search_window(const struct index *x, enum index_key key, int64_t target, struct index_entry *e,
                          uint32_t *count) {
    const struct index_window *w = x->window;
    uint32_t below = w ? search(x, w->entries, w->count, key, target) : 0;
    if (!below || below == w->count) return false;

    decode(x, w->entries + (size_t)(below - 1) * x->entry, e);
    *count = w->first + below;
    return true;
}

/* As index_floor, in the file. Most lookups are for new records, after the last entry, so that entry is
 * cached. A read costs the same for one entry as for a block, so blocks are read: around guesses, then in the
 * middle of what is left if they were wrong. */
static int search_disk(struct index *x, enum index_key key, int64_t target, struct index_entry *e,
                       uint32_t *count) {
    uint8_t block[BLOCK * TIME_ENTRY];
    uint32_t hi = x->on_disk - 1;
    int err = x->last_known ? 0 : index_get(x, hi, &x->last);
    if (err) return err;
    x->last_known = true;
    int64_t low = 0, high = key_of(&x->last, key);
    if (high <= target) {
        *e = x->last;
        *count = x->on_disk;
        return 0;
    }
    /* The first lo entries have key ≤ target, those from hi on do not; low and high: the keys before lo and
     * at hi. */
    uint32_t lo = 0;
    for (int reads = 0; lo < hi; reads++) {
        uint32_t n = hi - lo < BLOCK ? hi - lo : BLOCK, at = hi - n;
        bool guesses = reads < GUESSES && (lo || key != BY_TIMESTAMP); /* times do not begin at 0 */
        uint32_t near = guesses ? guess(lo, hi, low, high, target) : lo + (hi - lo) / 2;
        uint32_t around = near > lo + n / 2 ? near - n / 2 : lo;
        if (around < at) at = around;
        int64_t got = file_pread(x->file, block, (size_t)n * x->entry, (int64_t)at * x->entry);
        if (got != (int64_t)n * x->entry) return got < 0 ? (int)got : OE_CORRUPT;
        uint32_t below = search(x, block, n, key, target);
        if (below) {
            decode(x, block + (size_t)(below - 1) * x->entry, e);
            lo = at + below;
            low = key_of(e, key);
        }
        if (below && below < n && key != BY_TIMESTAMP)
            keep_window(x, block + (size_t)(below - 1) * x->entry, lo - 1, n - below + 1);
        if (below < n) {
            struct index_entry above;
            decode(x, block + (size_t)below * x->entry, &above);
            hi = at + below;
            high = key_of(&above, key);
        }
    }
    *count = lo;
    return 0;
}

int index_floor(struct index *x, enum index_key key, int64_t target, struct index_entry *e, uint32_t *at) {
    ASSERT((key == BY_TIMESTAMP) == (x->entry == TIME_ENTRY) || key == BY_OFFSET);
    ASSERT(!index_rests(x) && x->on_disk <= x->count);
    uint32_t n = search(x, x->tail, x->count - x->on_disk, key, target);
    if (n) {
        decode(x, x->tail + (size_t)(n - 1) * x->entry, e);
        n += x->on_disk;
    } else if (x->on_disk && !search_window(x, key, target, e, &n)) {
        int err = search_disk(x, key, target, e, &n);
        if (err) return err;
    }
    if (n && at) *at = n - 1;
    return n > 0;
}

int index_crc(struct index *x, uint32_t *crc) {
    ASSERT(!index_rests(x));
    int64_t size = (int64_t)x->on_disk * x->entry;
    size_t chunk = size < CRC_CHUNK ? (size_t)size : CRC_CHUNK;
    uint8_t *bytes = xmalloc(chunk + 1);
    int err = 0;

    *crc = 0;
    for (int64_t at = 0; at < size && !err; at += (int64_t)chunk) {
        size_t n = size - at < (int64_t)chunk ? (size_t)(size - at) : chunk;
        int64_t got = file_pread(x->file, bytes, n, at);
        if (got == (int64_t)n)
            *crc = crc32c(*crc, bytes, n);
        else
            err = got < 0 ? (int)got : OE_CORRUPT;
    }
    free(bytes);

    if (x->count > x->on_disk) *crc = crc32c(*crc, x->tail, (size_t)(x->count - x->on_disk) * x->entry);
    return err;
}

void index_add(struct index *x, const struct index_entry *e) {
    ASSERT(!index_tail_full(x));
    uint32_t n = x->count - x->on_disk;
    if (n == x->cap) {
        x->cap = x->cap ? (uint16_t)(2 * x->cap) : TAIL_FIRST;
        x->tail = xrealloc(x->tail, (size_t)x->cap * x->entry);
    }
    uint8_t *p = x->tail + (size_t)n * x->entry;
    if (x->entry == OFFSET_ENTRY) {
        put_u32(p, e->offset);
        put_u32(p + 4, e->position);
    } else {
        put_i64(p, e->timestamp);
        put_u32(p + 8, e->offset);
    }
    x->count++;
}

int index_write_tail(const struct index *x, struct file *file) {
    ASSERT(x->on_disk <= x->count);
    uint32_t n = x->count - x->on_disk;
    if (!n) return 0;

    ASSERT(x->tail && n <= x->cap);
    return file_pwrite(file, x->tail, (size_t)n * x->entry, (int64_t)x->on_disk * x->entry);
}

void index_note_tail_written(struct index *x) {
    uint32_t n = x->count - x->on_disk;
    if (!n) return;

    decode(x, x->tail + (size_t)(n - 1) * x->entry, &x->last);
    x->last_known = true;
    x->on_disk = x->count;
    free(x->tail);
    x->tail = NULL;
    x->cap = 0;
}

int index_flush(struct index *x) {
    int err = index_write_tail(x, x->file);
    if (!err) index_note_tail_written(x);
    return err;
}

int index_truncate(struct index *x, uint32_t n) {
    ASSERT(n <= x->count && (n >= x->on_disk || x->file));
    int err = n < x->on_disk ? file_truncate(x->file, (int64_t)n * x->entry) : 0;
    if (err) return err;
    drop_window(x);
    x->count = n;
    if (n < x->on_disk) {
        x->on_disk = n;
        x->last_known = false;
    }
    ASSERT(x->on_disk <= x->count);
    return 0;
}

void index_close(struct index *x) {
    drop_window(x);
    file_unref(x->file);
    free(x->tail);
    *x = (struct index){.entry = x->entry};
}
