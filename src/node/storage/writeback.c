/* Hands the bytes of a journaled log to the disk soon, without waiting for it, so that a trim of the journal
 * has little to wait for. It promises nothing: only a flush makes bytes durable.
 *
 * Other logs leave this to Linux. Writing back at once would make a stop quicker, but it slows a burst that
 * the page cache could have absorbed, and its neighbours. */
#include "base/io/file_copy.h"
#include "node/storage/log_internal.h"
#include "node/storage/directory/logdir.h"

/* Less than WORTH_BYTES is left to Linux: it would be a small write for the disk. */
enum { WORTH_BYTES = 256 << 10, WAIT_MS = 300, AT_ONCE_BYTES = 16 << 20 };

void writeback_note(struct log *l, uint32_t bytes, int64_t now_ms) {
    struct log_open *o = l->open;
    if (!l->journal) return;

    o->dirty_bytes += bytes;
    if (o->dirty_bytes < WORTH_BYTES) return;

    int64_t due = o->dirty_bytes < AT_ONCE_BYTES ? now_ms + WAIT_MS : now_ms;
    if (due < o->writeback_at) o->writeback_at = due;
}

void writeback_cancel(struct log *l) {
    l->open->dirty_bytes = 0;
    l->open->writeback_at = INT64_MAX;
}

void writeback_begin(struct log *l) {
    struct log_open *o = l->open;
    struct segment *s = o->count ? log_active(l) : NULL;
    int64_t bytes = s && o->dirty_bytes > s->size ? s->size : o->dirty_bytes;
    writeback_cancel(l);
    if (!s || !bytes || segment_open(l, s, true)) return;

    /* It blocks while the disk's queue is full. */
    struct file *file = file_ref(s->files->data);
    int64_t from = s->size - bytes;
    log_unlock(l);
    file_begin_writeback(file, from, (size_t)bytes);
    file_unref(file);
    log_lock(l);
}
