#include "node/storage/rewinds.h"

#include "base/err.h"
#include "node/storage/directory/reserve.h"
#include "node/storage/log_internal.h"

int64_t log_noted_rewind(const struct log *l) {
    struct marker_value rewind = {0};
    if (l->on_disk) marker_read(l, MARKER_REWIND, &rewind);
    return rewind.first;
}

void log_note_rewind(struct log *l, int64_t rewind) {
    log_exclude_readers(l);
    if (l->on_disk && !l->deleted) marker_write(l, MARKER_REWIND, rewind, 0);
}

bool log_needs_refill(const struct log *l) {
    return l->on_disk && !l->deleted && marker_stat(l, MARKER_REFILL) != OE_NOTFOUND;
}

int log_note_refill(struct log *l) {
    log_exclude_readers(l);
    if (!l->on_disk || l->deleted || log_needs_refill(l)) return 0;
    return marker_write_bytes(l, MARKER_REFILL, "", 0);
}

void log_end_refill(struct log *l) {
    log_exclude_readers(l);
    if (l->on_disk && !l->deleted) marker_remove(l, MARKER_REFILL);
}

int log_create_folder(struct log *l, int64_t now_ms) {
    if (l->on_disk) return 0;
    if (!log_take_room(l, WRITE_COPIES, 0)) return OE_NOSPC;

    log_exclude_readers(l);
    int err = log_prepare(l, now_ms);
    return err ? log_failed(l, err, "opening") : 0;
}
