/* See rewinds.h. The file .ottla-rewind holds the number in eight bytes, big-endian. The file
 * .ottla-refill is empty. */
#include "node/storage/rewinds.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/bytes.h"
#include "base/err.h"
#include "node/storage/log_internal.h"

enum { NOTE_PATH = LOG_PATH + 16 };

static const char *note_path(const struct log *l, const char *kind, char path[NOTE_PATH]) {
    char dir[LOG_PATH];
    log_path(l, dir);
    snprintf(path, NOTE_PATH, "%s/.ottla-%s", dir, kind);
    return path;
}

int64_t log_noted_rewind(const struct log *l) {
    char path[NOTE_PATH];
    uint8_t *bytes;
    size_t n;
    if (!l->on_disk || fs_read_all(log_fs(l), note_path(l, "rewind", path), sizeof(int64_t), &bytes, &n))
        return 0;

    int64_t rewind = n == sizeof rewind ? get_i64(bytes) : 0;
    free(bytes);
    return rewind;
}

void log_note_rewind(struct log *l, int64_t rewind) {
    char path[NOTE_PATH];
    uint8_t bytes[sizeof rewind];
    put_i64(bytes, rewind);
    log_keep_lock(l, KEEP_TO_CHANGE_HISTORY);
    if (l->on_disk && !l->deleted) fs_replace(log_fs(l), note_path(l, "rewind", path), bytes, sizeof bytes);
}

bool log_needs_refill(const struct log *l) {
    char path[NOTE_PATH];
    struct fs_stat st;
    return l->on_disk && !l->deleted && fs_stat(log_fs(l), note_path(l, "refill", path), &st) != OE_NOTFOUND;
}

int log_note_refill(struct log *l) {
    char path[NOTE_PATH];
    log_keep_lock(l, KEEP_TO_CHANGE_HISTORY);
    if (!l->on_disk || l->deleted || log_needs_refill(l)) return 0;
    return fs_write_atomic(log_fs(l), note_path(l, "refill", path), "", 0);
}

void log_end_refill(struct log *l) {
    char path[NOTE_PATH];
    log_keep_lock(l, KEEP_TO_CHANGE_HISTORY);
    if (l->on_disk && !l->deleted) fs_unlink(log_fs(l), note_path(l, "refill", path));
}
