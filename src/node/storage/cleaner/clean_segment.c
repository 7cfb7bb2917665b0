/* Makes one new segment out of a few old ones: <base>.log.cleaned and its indexes, which are durable before
 * anything is renamed. No other code knows these files. Only their creation needs the log's lock, because the
 * log's directory may be renamed at any time. */

#include "base/assert.h"
#include "base/crc32c.h"
#include "base/err.h"
#include "base/io/fs/full_disk.h"
#include "base/log.h"
#include "node/storage/cleaner/clean_internal.h"
#include "node/storage/directory/logdir.h"

static const char *const suffixes[] = {".log.cleaned", ".index.cleaned", ".timeindex.cleaned",
                                       ".txnindex.cleaned"};

static void remove_files(struct cleaning *c, int64_t base) {
    struct log *l = c->log;
    char path[LOG_PATH];
    log_lock(l);
    log_admit_readers(l);
    bool released = log_release_state(l);
    for (int i = 0; i < 4 && !l->deleted; i++) {
        log_file_path(l, base, suffixes[i], path);
        fs_unlink(log_fs(l), path); /* what stays is deleted at the next start */
    }
    log_retake_state(l, released);
    log_unlock(l);
}

void clean_segment_drop(struct cleaning *c, struct segment *s) {
    segment_free(s);
    remove_files(c, s->base);
}

static int create(struct cleaning *c, int which, int64_t base, struct file **f) {
    struct log *l = c->log;
    char path[LOG_PATH];
    log_lock(l);
    log_admit_readers(l);
    bool released = log_release_state(l);
    int err = l->deleted || logdir_is_offline(l->dir) ? OE_AGAIN : logdir_begin_changes(l->dir);
    log_file_path(l, base, suffixes[which], path);
    if (!err) err = fs_open(log_fs(l), path, FS_WRITE | FS_CREATE | FS_TRUNC, f);
    log_retake_state(l, released);
    log_unlock(l);
    return err;
}

static int make_files(struct cleaning *c, struct segment *s) {
    struct segment_files *f = s->files;
    struct file *offsets, *times;
    int err = create(c, 0, s->base, &f->data);
    if (!err && !(err = create(c, 1, s->base, &offsets)))
        err = index_init(&f->offsets, OFFSET_ENTRY, offsets);
    if (!err && !(err = create(c, 2, s->base, &times))) err = index_init(&f->times, TIME_ENTRY, times);
    return err;
}

static int flush_indexes(struct segment *s) {
    int err = index_flush(&s->files->times);
    return err ? err : index_flush(&s->files->offsets);
}

/* What has been gathered goes to the file, then into the indexes. */
static int write_out(struct cleaning *c, struct segment *s, struct strbuf *out) {
    const uint8_t *b = (const uint8_t *)out->s;
    if (!out->len) return 0;
    if (s->size + (uint64_t)out->len > INT32_MAX) return OE_LIMIT;
    int err = file_pwrite(s->files->data, b, out->len, s->size);
    c->written_crc = crc32c(c->written_crc, b, out->len);
    for (size_t at = 0; !err && at < out->len;) {
        int64_t n = batch_size(b + at);
        ASSERT(n > 0 && (uint64_t)n <= out->len - at);
        if (index_tail_full(&s->files->offsets)) err = flush_indexes(s);
        segment_note((uint32_t)c->config.index_interval_bytes, s, b + at, s->size, (uint32_t)n);
        s->size += (uint32_t)n;
        at += (size_t)n;
    }
    c->stats->bytes_written += (int64_t)out->len;
    if (!err) err = cleaning_moved(c, (int64_t)out->len);
    strbuf_reset(out);
    return err;
}

struct copying {
    struct clean_filter *filter;
    struct segment *segment;
    int64_t source_end;
    struct strbuf out;
};

static int copy_batch(struct cleaning *c, void *arg, const uint8_t *b, uint32_t size) {
    struct copying *copying = arg;
    int64_t last = batch_last_offset(b);

    /* No CRC covers the offset, and by a higher one a record would hide newer ones. */
    if (batch_check(b, size) || last >= copying->source_end || last - copying->segment->base > INT32_MAX)
        return OE_CORRUPT;
    int err = clean_batch(copying->filter, b, size, &copying->out);
    if (err) return err;

    c->stats->bytes_read += size;
    bool is_due = copying->out.len >= (size_t)c->options->io_bytes;
    return is_due ? write_out(c, copying->segment, &copying->out) : 0;
}

/* The rest of the indexes, the transactions, and everything on disk. */
static int finish(struct cleaning *c, struct clean_filter *f, struct segment *s) {
    struct file *txns = NULL;
    struct segment_files *files = s->files;
    int err = flush_indexes(s);
    if (!err && s->max_timestamp > files->last_time_entry) {
        segment_add_time(s);
        err = flush_indexes(s);
    }
    if (!err && f->aborts.n && !(err = create(c, 3, s->base, &txns))) {
        err = segment_append_aborts(s, txns, f->aborts.at, f->aborts.n);
        s->has_aborts = true;
    }
    ASSERT(err ||
           (files->offsets.on_disk == files->offsets.count && files->times.on_disk == files->times.count));
    if (!err) err = file_datasync(files->data);
    if (!err) err = file_datasync(files->offsets.file);
    if (!err) err = file_datasync(files->times.file);
    if (!err && txns) err = file_datasync(txns);
    file_unref(txns);
    return err;
}

int clean_segment_write(struct cleaning *c, struct clean_filter *f, int first, int count, struct segment *s) {
    struct copying copying = {.filter = f, .segment = s};
    *s = (struct segment){.base = c->sources[first].base,
                          .files = segment_files_new(c->log, c->sources[first].base),
                          .max_timestamp = -1,
                          .max_timestamp_offset = -1,
                          .first_timestamp = NOT_KNOWN};
    ASSERT(count > 0 && first + count <= c->count);
    strbuf_init(&copying.out, SIZE_MAX / 2);
    c->written_crc = 0;
    remove_files(c, s->base);

    enum reserve_claim claim = full_disk_set_claim(CLAIM_NONE);
    int err = make_files(c, s);
    for (int i = first; i < first + count && !err; i++) {
        /* As the reference: messages without a horizon are judged by when the clean part was last changed. */
        f->keep_old_tombstones = c->sources[i].mtime_ms > c->old_horizon_ms;
        copying.source_end = c->sources[i].end;
        err = cleaning_read(c, i, copy_batch, &copying);
    }
    if (!err) err = write_out(c, s, &copying.out);
    strbuf_free(&copying.out);
    if (!err) err = finish(c, f, s);
    full_disk_set_claim(claim);
    if (!err) return 0;

    clean_segment_drop(c, s);
    if (err != OE_NOSPC) return err;
    LOG_LIMITED(LOG_WARN, "cleaner", "%s: its disk has no room for a compacted segment; trying again later",
                c->log->name);
    return OE_AGAIN;
}
