/* A segment's .txnindex: the transactions that its markers have aborted (TransactionIndex of the reference).
 * An entry is 34 bytes, and they are ascending by last offset:
 *
 *   version 2 | producer id 8 | first offset 8 | last offset 8 | last stable offset 8
 *
 * A wrong entry would show aborted records to consumers, so every read compares the file with its sum. */
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/crc32c.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "node/storage/repair/damage_internal.h"

enum { ABORT_ENTRY = 34, ABORTS_LIMIT = 256 << 20 };

static struct index_sum sum_of(const uint8_t *bytes, size_t n) {
    return (struct index_sum){(uint32_t)n, n ? crc32c(0, bytes, n) : 0};
}

static void set_sum(struct log *l, struct segment *s, struct index_sum sum) {
    if (sum.size == s->sums.aborts.size && sum.crc == s->sums.aborts.crc) return;
    s->sums.aborts = sum;
    checksums_touch(l, s);
}

/* ---- reading ---- */

/* The whole entries of the file, which the caller frees. 1: they differ from the sum. An index without a sum
 * is adopted. */
static int read_file(struct log *l, struct segment *s, uint8_t **bytes, size_t *len) {
    char path[LOG_PATH];
    *bytes = NULL;
    *len = 0;
    if (!s->has_aborts) return 0;

    log_file_path(l, s->base, ".txnindex", path);
    int err = fs_read_all(log_fs(l), path, ABORTS_LIMIT, bytes, len);
    if (err && err != OE_NOTFOUND) return err;

    *len -= *len % ABORT_ENTRY;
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
    for (int i = 0; i < *n; i++) {
        const uint8_t *b = bytes + (size_t)i * ABORT_ENTRY;
        (*entries)[i] =
            (struct abort_entry){get_i64(b + 2), get_i64(b + 10), get_i64(b + 18), get_i64(b + 26)};
    }
    free(bytes);
    return wrong;
}

int segment_distrust_aborts(struct log *l, const struct segment *s) {
    if (log_is_incomplete(l) && l->damage->incomplete <= s->base) return 0;
    if (this_thread.hurries) return OE_AGAIN;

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
    int err = fs_open(log_fs(l), path, FS_WRITE | FS_CREATE, f);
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
    if (err > 0) err = segment_distrust_aborts(l, s);

    while (keep < len && get_i64(bytes + keep + 18) < offset) keep += ABORT_ENTRY;
    if (!err && s->has_aborts) err = truncate_file(l, s, keep);
    if (!err) set_sum(l, s, sum_of(bytes, keep));
    free(bytes);
    return err;
}
