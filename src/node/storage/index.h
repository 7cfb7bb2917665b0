/* Private to storage/: one index file of a segment, offset index or time index (OffsetIndex, TimeIndex,
 * AbstractIndex).
 *
 * Entries are big-endian, ascending, of one size:
 *   offset index, 8 bytes: relative offset 4 (of a batch's last record) | position 4 (of that batch)
 *   time index,  12 bytes: timestamp 8 | relative offset 4
 *
 * The first `on_disk` entries are in the file, the others in `tail`, which is appended to the file by
 * index_flush. The file is open only for look-ups, so that a log usually needs just one descriptor. The file
 * always ends with a whole entry that was appended; Kafka accepts such a file as it accepts its own trimmed
 * one.
 *
 * A reader that goes through a segment looks up ascending offsets. So a search of the file keeps the entries
 * from the one that it found on, as a window, and the next few searches need no system call. */
#ifndef OTTLA_NODE_STORAGE_INDEX_H
#define OTTLA_NODE_STORAGE_INDEX_H

#include <stdbool.h>
#include <stdint.h>

#include "base/io/fs/file.h"

enum { OFFSET_ENTRY = 8, TIME_ENTRY = 12, INDEX_TAIL_MAX = 512 };

/* What an entry is looked up by. */
enum index_key { BY_OFFSET, BY_POSITION, BY_TIMESTAMP };
struct index_entry {
    int64_t timestamp;
    uint32_t offset, position; /* relative */
};

struct index_window;

struct index {
    struct file *file; /* NULL while it is not needed */
    uint8_t *tail;
    struct index_window *window; /* NULL: none */
    uint32_t on_disk, count;     /* entries */
    uint16_t cap;                /* the capacity of `tail` */
    uint8_t entry;               /* bytes of one */
    bool last_known;
    struct index_entry last; /* in the file, if it is known */
};

/* Takes over the file (may be NULL for none yet) and its entries. 0, OE_CORRUPT when its size or order at the
 * end is impossible, OE_IO. */
int index_init(struct index *x, uint8_t entry, struct file *file);
/* Does the file have entries while it is closed? */
static inline bool index_rests(const struct index *x) { return x->on_disk && !x->file; }
void index_rest(struct index *x);
/* Entry n < count; the index does not rest. 0, OE_IO, or OE_CORRUPT if somebody has shortened the file. */
int index_get(struct index *x, uint32_t n, struct index_entry *e);
/* The same, if the entry is in memory. */
bool index_peek(const struct index *x, uint32_t n, struct index_entry *e);
/* The last entry with key ≤ target: 1 and the entry, 0 when there is none, or an error as above. n may be
 * NULL. */
int index_floor(struct index *x, enum index_key key, int64_t target, struct index_entry *e, uint32_t *n);
/* The CRC-32C of all entries, as they are in the file now. The index does not rest. Errors as above. */
int index_crc(struct index *x, uint32_t *crc);
/* Adds to the tail; the tail has room (index_tail_full). */
void index_add(struct index *x, const struct index_entry *e);
static inline bool index_tail_full(const struct index *x) { return x->count - x->on_disk >= INDEX_TAIL_MAX; }
/* Writes the tail to the index's file, which is open. */
int index_flush(struct index *x);
/* The same in two steps. The first reads only what look-ups leave unchanged, so they may continue
 * meanwhile. */
int index_write_tail(const struct index *x, struct file *file);
void index_note_tail_written(struct index *x);
/* Keeps the first n entries. The file is cut as well. */
int index_truncate(struct index *x, uint32_t n);
void index_close(struct index *x); /* what is not flushed is lost */

#endif
