/* See rewinds.h. The file .ottla-rewind holds the number in eight bytes, big-endian. */
#include "node/storage/rewinds.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/bytes.h"
#include "node/storage/log_internal.h"

enum { NOTE_PATH = LOG_PATH + 16 };

static const char *note_path(const struct log *l, char path[NOTE_PATH]) {
    char dir[LOG_PATH];
    log_path(l, dir);
    snprintf(path, NOTE_PATH, "%s/.ottla-rewind", dir);
    return path;
}

int64_t log_noted_rewind(const struct log *l) {
    char path[NOTE_PATH];
    uint8_t *bytes;
    size_t n;
    if (!l->on_disk || fs_read_all(log_fs(l), note_path(l, path), sizeof(int64_t), &bytes, &n)) return 0;

    int64_t rewind = n == sizeof rewind ? get_i64(bytes) : 0;
    free(bytes);
    return rewind;
}

void log_note_rewind(struct log *l, int64_t rewind) {
    char path[NOTE_PATH];
    uint8_t bytes[sizeof rewind];
    put_i64(bytes, rewind);
    log_keep_lock(l, KEEP_TO_CHANGE_HISTORY);
    if (l->on_disk && !l->deleted) fs_replace(log_fs(l), note_path(l, path), bytes, sizeof bytes);
}
