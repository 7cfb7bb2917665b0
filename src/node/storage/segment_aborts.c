/* A segment's .txnindex: the transactions that its markers have aborted (TransactionIndex of the reference).
 * An entry is 34 bytes, and they are ascending by last offset:
 *
 *   version 2 | producer id 8 | first offset 8 | last offset 8 | last stable offset 8
 *
 * A wrong entry would show aborted records to consumers, so all that is read is compared with the file's sum.
 * A fetch needs only a few entries. When a long index has matched its sum, the segment therefore keeps the
 * sum's value after each *block* of entries, and later fetches read and check single blocks. */
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/crc32c.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "node/storage/aborts.h"
#include "node/storage/repair/damage_internal.h"

enum { ABORT_ENTRY = 34, ABORTS_LIMIT = 256 << 20, BLOCK_BYTES = 128 * ABORT_ENTRY };

struct abort_block {
    int64_t last_offset; /* the last offset of the block's last entry */
    uint32_t crc;        /* the file's CRC up to the end of the block */
};

/* The first full blocks of an index. Appends leave them valid, and any other change drops them. */
struct abort_blocks {
    size_t n;
    struct abort_block at[];
};

static void forget_blocks(struct segment *s) {
    free(s->abort_blocks);
    s->abort_blocks = NULL;
}

static struct abort_entry decode_entry(const uint8_t *p) {
    return (struct abort_entry){get_i64(p + 2), get_i64(p + 10), get_i64(p + 18), get_i64(p + 26)};
}

static struct index_sum sum_of(const uint8_t *bytes, size_t n) {
    return (struct index_sum){(uint32_t)n, n ? crc32c(0, bytes, n) : 0};
}

static void set_sum(struct log *l, struct segment *s, struct index_sum sum) {
    if (sum.size == s->sums.aborts.size && sum.crc == s->sums.aborts.crc) return;
    s->sums.aborts = sum;
    forget_blocks(s);
    checksums_touch(l, s);
}

/* ---- reading ---- */

/* The markers must ascend from the segment's base. A record precedes each, so none is at offset 0. */
static bool is_in_order(const struct segment *s, const uint8_t *bytes, size_t len) {
    int64_t previous = s->base ? s->base - 1 : 0;
    for (size_t at = 0; at < len; at += ABORT_ENTRY) {
        int64_t marker = decode_entry(bytes + at).last_offset;
        if (marker <= previous) return false;
        previous = marker;
    }
    return true;
}

/* The whole entries of the file, which the caller frees. 1: they differ from the sum. An index without a sum
 * is adopted, unless it ends within an entry or is out of order: that also returns 1. */
static int read_file(struct log *l, struct segment *s, uint8_t **bytes, size_t *len) {
    char path[LOG_PATH];
    *bytes = NULL;
    *len = 0;
    if (!s->has_aborts) return 0;

    log_file_path(l, s->base, ".txnindex", path);
    int err = fs_read_all(log_fs(l), path, ABORTS_LIMIT, bytes, len);
    if (err && err != OE_NOTFOUND) return err;

    size_t rest = *len % ABORT_ENTRY;
    *len -= rest;
    if (!index_sum_is_known(s->sums.aborts) && (rest || !is_in_order(s, *bytes, *len))) return 1;

    struct index_sum found = sum_of(*bytes, *len);
    if (!index_sum_is_known(s->sums.aborts)) set_sum(l, s, found);
    return found.size != s->sums.aborts.size || found.crc != s->sums.aborts.crc;
}

int segment_read_any_aborts(struct log *l, struct segment *s, struct abort_entry **entries, int *n) {
    uint8_t *bytes;
    size_t len;
    *entries = NULL;
    *n = 0;
    int wrong = read_file(l, s, &bytes, &len);
    if (wrong < 0 || !bytes) return wrong;

    *n = (int)(len / ABORT_ENTRY);
    *entries = xcalloc((size_t)*n + 1, sizeof **entries);
    for (int i = 0; i < *n; i++) (*entries)[i] = decode_entry(bytes + (size_t)i * ABORT_ENTRY);
    free(bytes);
    return wrong;
}

int segment_has_lost_aborts(struct log *l, struct segment *s) {
    uint8_t *bytes;
    size_t len;
    int wrong = read_file(l, s, &bytes, &len);

    struct index_sum known = s->sums.aborts;
    if (wrong > 0 && index_sum_is_known(known) && known.size <= len)
        wrong = sum_of(bytes, known.size).crc != known.crc;
    free(bytes);
    return wrong;
}

int segment_distrust_aborts(struct log *l, const struct segment *s) {
    if (log_is_incomplete(l) && l->damage->incomplete <= s->base) return 0;
    if (this_thread.hurries || log_turns_reader_away(l)) return OE_AGAIN;

    LOG_ERROR("storage", "%s: the transaction index of segment %lld is damaged", l->name, (long long)s->base);
    return damage_make_incomplete(l, s->base);
}

int segment_read_aborts(struct log *l, struct segment *s, struct abort_entry **entries, int *n) {
    int wrong = segment_read_any_aborts(l, s, entries, n);
    if (wrong <= 0) return wrong;

    free(*entries);
    *entries = NULL;
    *n = 0;
    int err = segment_distrust_aborts(l, s);
    return err ? err : OE_CORRUPT;
}

/* ---- the entries for a range of offsets ---- */

static uint32_t crc_before(const struct segment *s, size_t block) {
    return block ? s->abort_blocks->at[block - 1].crc : 0;
}

/* `bytes` follow the known blocks, and have matched the sum. */
static void remember_blocks(struct segment *s, const uint8_t *bytes, size_t len) {
    size_t known = s->abort_blocks ? s->abort_blocks->n : 0, n = known + len / BLOCK_BYTES;
    if (n == known) return;

    s->abort_blocks = xrealloc(s->abort_blocks, sizeof *s->abort_blocks + n * sizeof(struct abort_block));
    s->abort_blocks->n = n;
    for (size_t i = known; i < n; i++, bytes += BLOCK_BYTES)
        s->abort_blocks->at[i] =
            (struct abort_block){decode_entry(bytes + BLOCK_BYTES - ABORT_ENTRY).last_offset,
                                 crc32c(crc_before(s, i), bytes, BLOCK_BYTES)};
}

static size_t first_block_reaching(const struct abort_blocks *blocks, int64_t offset) {
    size_t low = 0, high = blocks->n;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (blocks->at[middle].last_offset < offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static void search_entries(struct abort_search *search, const uint8_t *bytes, size_t len) {
    for (size_t at = 0; at < len && !search->is_complete; at += ABORT_ENTRY) {
        struct abort_entry e = decode_entry(bytes + at);
        if (e.last_offset >= search->from && e.first_offset < search->to)
            vec_push(search->found,
                     (struct log_abort){e.producer_id, e.first_offset, e.last_offset, e.last_stable});

        /* Every transaction that began below `to` had ended by this abort. */
        search->is_complete = e.last_stable >= search->to;
    }
}

/* The block after the known ones stands for the rest of the file. OE_CORRUPT: it differs from its sum. */
static int search_block(struct segment *s, struct file *f, size_t block, struct abort_search *search) {
    size_t position = block * BLOCK_BYTES;
    bool is_rest = block == s->abort_blocks->n;
    ASSERT(position <= s->sums.aborts.size);

    size_t len = is_rest ? s->sums.aborts.size - position : BLOCK_BYTES;
    uint32_t crc = is_rest ? s->sums.aborts.crc : s->abort_blocks->at[block].crc;
    if (!len) return 0;

    uint8_t *bytes = xmalloc(len);
    int64_t got = file_pread(f, bytes, len, (int64_t)position);
    int err = got < 0 ? (int)got : 0;
    if (!err && ((size_t)got != len || crc32c(crc_before(s, block), bytes, len) != crc)) err = OE_CORRUPT;

    if (!err) search_entries(search, bytes, len);
    if (!err && is_rest) remember_blocks(s, bytes, len);
    free(bytes);
    return err;
}

static int search_blocks(struct log *l, struct segment *s, struct abort_search *search) {
    char path[LOG_PATH];
    struct file *f;
    log_file_path(l, s->base, ".txnindex", path);
    int err = fs_open(log_fs(l), path, FS_READ, &f);
    if (err) return err == OE_NOTFOUND ? OE_CORRUPT : err;

    size_t block = first_block_reaching(s->abort_blocks, search->from), rest = s->abort_blocks->n;
    while (!err && block <= rest && !search->is_complete) err = search_block(s, f, block++, search);
    file_unref(f);
    return err;
}

static int search_whole_file(struct log *l, struct segment *s, struct abort_search *search) {
    uint8_t *bytes;
    size_t len;
    int wrong = read_file(l, s, &bytes, &len);
    if (!wrong && bytes) {
        search_entries(search, bytes, len);
        remember_blocks(s, bytes, len);
    }
    free(bytes);
    return wrong > 0 ? OE_CORRUPT : wrong;
}

int segment_search_aborts(struct log *l, struct segment *s, struct abort_search *search) {
    int err = s->abort_blocks ? search_blocks(l, s, search) : search_whole_file(l, s, search);
    if (err != OE_CORRUPT) return err;

    forget_blocks(s);
    err = segment_distrust_aborts(l, s);
    return err ? err : OE_CORRUPT;
}

/* ---- writing ---- */

/* The caller frees the result. */
static uint8_t *encode_aborts(const struct txn_end *t, int n) {
    uint8_t *b = xmalloc((size_t)n * ABORT_ENTRY + 1);
    for (int i = 0; i < n; i++) {
        uint8_t *p = b + (size_t)i * ABORT_ENTRY;
        put_i16(p, 0);
        put_i64(p + 2, t[i].producer_id);
        put_i64(p + 10, t[i].first_offset);
        put_i64(p + 18, t[i].last_offset);
        put_i64(p + 26, t[i].last_stable);
    }
    return b;
}

int segment_append_aborts(struct segment *s, struct file *f, const struct txn_end *t, int n) {
    struct index_sum *sum = &s->sums.aborts;
    int64_t size = index_sum_is_known(*sum) ? sum->size : file_size(f);
    if (size < 0) return (int)size;

    size_t len = (size_t)n * ABORT_ENTRY;
    uint8_t *bytes = encode_aborts(t, n);
    int err = file_pwrite(f, bytes, len, size - size % ABORT_ENTRY);
    if (!err && index_sum_is_known(*sum))
        *sum = (struct index_sum){sum->size + (uint32_t)len, crc32c(sum->crc, bytes, len)};
    free(bytes);
    return err;
}

int segment_open_aborts(struct log *l, struct segment *s, struct file **f) {
    char path[LOG_PATH];
    log_file_path(l, s->base, ".txnindex", path);

    /* Only a segment's first abort creates the file, unless somebody has removed it. */
    bool released = !s->has_aborts && log_release_state(l);
    int err = fs_open(log_fs(l), path, s->has_aborts ? FS_WRITE : FS_WRITE | FS_CREATE, f);
    log_retake_state(l, released);
    if (err == OE_NOTFOUND && s->has_aborts) {
        log_exclude_readers(l);
        err = fs_open(log_fs(l), path, FS_WRITE | FS_CREATE, f);
    }
    if (err) return err;

    (*f)->disk = l->dir;
    (*f)->close_failed = logdir_close_failed;
    if (!s->has_aborts) l->open->dir_unsynced = true;
    segment_note_aborts(l, s);
    return 0;
}

int segment_add_aborts(struct log *l, struct segment *s, const struct txn_end *t, int n) {
    struct file *f;
    int err = segment_open_aborts(l, s, &f);
    if (err) return err;
    err = segment_append_aborts(s, f, t, n);
    file_unref(f);
    checksums_touch(l, s);
    return err;
}

int segment_replace_aborts(struct log *l, struct segment *s, const struct txn_end *t, int n) {
    char path[LOG_PATH];
    struct file *f = NULL;
    uint8_t *old = NULL;
    size_t old_len = 0, len = (size_t)n * ABORT_ENTRY;
    if (!n && !s->has_aborts) return 0;

    uint8_t *bytes = encode_aborts(t, n);
    log_file_path(l, s->base, ".txnindex", path);
    int err = segment_open_aborts(l, s, &f);
    if (!err) err = fs_read_all(log_fs(l), path, ABORTS_LIMIT, &old, &old_len);

    /* Mostly one is the beginning of the other. Then no crash can harm what both have. */
    if (!err && memcmp(old, bytes, len < old_len ? len : old_len) != 0) {
        err = fs_write_atomic(log_fs(l), path, bytes, len);
    } else if (!err) {
        if (len) err = file_pwrite(f, bytes, len, 0);
        if (!err && len < old_len) err = file_truncate(f, (int64_t)len);
    }
    if (!err) set_sum(l, s, sum_of(bytes, len));
    file_unref(f);
    free(old);
    free(bytes);
    return err;
}

static int truncate_file(struct log *l, const struct segment *s, size_t size) {
    char path[LOG_PATH];
    struct file *f;
    log_file_path(l, s->base, ".txnindex", path);
    int err = fs_open(log_fs(l), path, FS_WRITE, &f);
    if (err) return err == OE_NOTFOUND ? 0 : err;

    err = file_truncate(f, (int64_t)size);
    file_unref(f);
    return err;
}

int segment_truncate_aborts(struct log *l, struct segment *s, int64_t offset) {
    uint8_t *bytes;
    size_t len, keep = 0;
    int err = read_file(l, s, &bytes, &len);
    bool is_wrong = err > 0; /* and it stays so, until a recovery replaces it */
    if (is_wrong) err = segment_distrust_aborts(l, s);

    while (keep < len && get_i64(bytes + keep + 18) < offset) keep += ABORT_ENTRY;
    if (!err && s->has_aborts) err = truncate_file(l, s, keep);
    if (!err && !is_wrong) set_sum(l, s, sum_of(bytes, keep));
    free(bytes);
    return err;
}
