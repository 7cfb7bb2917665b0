/* Three files in which earlier versions kept what the manifest has now. A start without a manifest reads
 * them, and the first checkpoint deletes them. Each counts only for the recovery points that it was written
 * with, which it names by their time.
 *
 *   .ottla-log-starts     that time in ms 8 | CRC-32C of log-start-offset-checkpoint 4 | CRC-32C of these 4
 *   .ottla-segments       CRC-32C of the rest 4 | that time 8 | a line "log base" for some segments
 *   .ottla-oldest-times   a checkpoint file: the largest timestamp in each log's first segment */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/crc32c.h"
#include "base/err.h"
#include "base/log.h"
#include "node/storage/directory/checkpoint.h"
#include "node/storage/directory/logdir_internal.h"
#include "node/storage/repair/damage_internal.h"

#define STARTS_SUM ".ottla-log-starts"
#define SEGMENT_LIST ".ottla-segments"
#define OLDEST_TIMES ".ottla-oldest-times"

enum { SUM_BYTES = 16, LIST_HEADER = 12, FILE_LIMIT = 256 << 20 };

/* NULL: it cannot be read. */
static uint8_t *read_file(struct logdir *d, const char *name, size_t *n) {
    char path[LOG_PATH];
    uint8_t *bytes = NULL;
    snprintf(path, sizeof path, "%s/%s", d->path, name);
    return fs_read_all(d->fs, path, FILE_LIMIT, &bytes, n) ? NULL : bytes;
}

bool earlier_starts_are_damaged(struct logdir *d) {
    size_t n = 0;
    uint8_t *sum = read_file(d, STARTS_SUM, &n);
    bool holds = sum && n == SUM_BYTES && get_u32(sum + 12) == crc32c(0, sum, 12) &&
                 get_i64(sum) == checkpoint_mtime(d->fs, d->path, RECOVERY_POINTS);
    bool damaged = holds && get_u32(sum + 8) != checkpoint_crc(d->fs, d->path, LOG_STARTS);
    free(sum);
    return damaged;
}

static bool has_file(const struct log *l, const char *name) {
    char path[LOG_PATH];
    struct fs_stat st;
    return fs_stat(log_fs(l), log_entry_path(l, name, path), &st) != OE_NOTFOUND;
}

static bool is_segment_missed(const struct log *l, long long base) {
    char name[64];
    snprintf(name, sizeof name, "%020lld.log", base);
    if (has_file(l, name) || l->lacks_files || has_file(l, CUT_FILE)) return false;

    snprintf(name, sizeof name, "%020lld.log.deleted", base);
    return l->dir->was_clean || (!has_file(l, name) && has_file(l, "partition.metadata"));
}

int earlier_segments_missed(struct logdir *d) {
    size_t n = 0;
    int lacking = 0;
    char *bytes = (char *)read_file(d, SEGMENT_LIST, &n), *rest;
    bool holds = bytes && n > LIST_HEADER && get_u32(bytes) == crc32c(0, bytes + 4, n - 4) &&
                 get_i64(bytes + 4) == checkpoint_mtime(d->fs, d->path, RECOVERY_POINTS);

    char *line = holds ? strtok_r(bytes + LIST_HEADER, "\n", &rest) : NULL;
    for (; line; line = strtok_r(NULL, "\n", &rest)) {
        char *base = strrchr(line, ' ');
        if (base) *base++ = 0;
        struct log *l = base ? logdir_get(d, line) : NULL;
        if (!l || !is_segment_missed(l, strtoll(base, NULL, 10))) continue;

        LOG_ERROR("storage", "%s/%s/%020lld.log is missing, and this node has not deleted it", d->path,
                  l->name, strtoll(base, NULL, 10));
        loss_note(l, "a segment is missing");
        lacking++;
    }
    free(bytes);
    return lacking;
}

static void see_oldest_time(void *to, const char *name, int64_t time) {
    struct log *l = logdir_get(to, name);
    if (l && time >= 0) l->oldest = time;
}

void earlier_read_oldest_times(struct logdir *d) {
    int64_t points = checkpoint_mtime(d->fs, d->path, RECOVERY_POINTS);
    if (points >= 0 && points <= checkpoint_mtime(d->fs, d->path, OLDEST_TIMES))
        checkpoint_read(d->fs, d->path, OLDEST_TIMES, see_oldest_time, d);
}

void earlier_files_remove(struct logdir *d) {
    static const char *const names[] = {STARTS_SUM, SEGMENT_LIST, OLDEST_TIMES};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        char path[LOG_PATH];
        snprintf(path, sizeof path, "%s/%s", d->path, names[i]);
        fs_unlink(d->fs, path); /* one that stays is out of date, and does not count */
    }
}
