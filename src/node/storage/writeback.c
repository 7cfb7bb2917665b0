/* Hands appended bytes to the disk without waiting for it. It promises nothing: only a flush makes bytes
 * durable.
 *
 *   a journaled log   soon, so that a trim of the journal has little to wait for
 *   any other log     only while the machine or the container has many dirty pages; the oldest bytes first
 *
 * So a burst stays in the page cache, where it is quickest. A writer that continues keeps the disk busy
 * before Linux has to throttle it, and a roll, a stop or a start after a kill has a limited amount to wait
 * for. */
#include "base/io/clock.h"
#include "base/io/fs/file_copy.h"
#include "base/io/process/machine.h"
#include "node/storage/directory/logdir.h"
#include "node/storage/log_internal.h"

/* Less than WORTH_BYTES is left to Linux: it would be a small write for the disk. */
enum { WORTH_BYTES = 256 << 10, WAIT_MS = 300, PIECE_BYTES = 16 << 20 };

void writeback_note(struct log *l, uint32_t bytes, int64_t now_ms) {
    struct log_open *o = l->open;
    bool completes_piece = o->dirty_bytes % PIECE_BYTES + bytes >= PIECE_BYTES;
    o->dirty_bytes += bytes;

    int64_t due = INT64_MAX;
    if (completes_piece)
        due = now_ms;
    else if (l->journal && o->dirty_bytes >= WORTH_BYTES)
        due = now_ms + WAIT_MS;
    if (due < o->writeback_at) o->writeback_at = due;
}

void writeback_cancel(struct log *l) {
    l->open->dirty_bytes = 0;
    l->open->writeback_at = INT64_MAX;
}

/* Takes the oldest dirty bytes of the active segment, up to `most`. Releases the lock meanwhile. */
static void write_back_oldest(struct log *l, int64_t most) {
    struct log_open *o = l->open;
    struct segment *s = o->count ? log_active(l) : NULL;
    if (!s || !s->size || !o->dirty_bytes || segment_open(l, s, true)) {
        writeback_cancel(l);
        return;
    }

    if (o->dirty_bytes > s->size) o->dirty_bytes = s->size; /* earlier segments are flushed */
    int64_t from = s->size - o->dirty_bytes, bytes = o->dirty_bytes < most ? o->dirty_bytes : most;
    o->dirty_bytes -= bytes;
    if (o->dirty_bytes >= PIECE_BYTES) o->writeback_at = clock_wall_ms();

    /* It blocks while the disk's queue is full. */
    struct file *file = file_ref(s->files->data);
    log_unlock(l);
    file_begin_writeback(file, from, (size_t)bytes);
    file_unref(file);
    log_lock(l);
}

void writeback_begin(struct log *l) {
    l->open->writeback_at = INT64_MAX;
    if (l->journal) {
        write_back_oldest(l, INT64_MAX);
        return;
    }

    log_unlock(l);
    bool is_needed = machine_has_many_dirty_pages();
    log_lock(l);
    if (is_needed && l->open && !l->deleted) write_back_oldest(l, PIECE_BYTES);
}
