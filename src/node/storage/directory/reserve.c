/* .ottla-reserve: room on the disk that a log directory keeps for itself. A node ends when its last directory
 * is full. It could then not start again to delete topics or lower their retention, because that, too, is
 * written to the disk first. So a start that finds no room empties the reserve and uses its space. Until
 * there is room again, nothing else is written: producers to partitions in this directory get
 * KAFKA_STORAGE_ERROR, and these partitions do not follow. The empty file tells later starts that this still
 * holds. Kafka ignores and keeps the file. */
#include <stdio.h>

#include "base/io/ephemeral_dir.h"
#include "base/io/space.h"
#include "base/log.h"
#include "node/storage/directory/logdir_internal.h"

#define RESERVE ".ottla-reserve"

enum { RESERVE_BYTES = 8 << 20, ENOUGH = 4 * RESERVE_BYTES /* on the disk, for a new reserve */ };

static void empty(struct logdir *d, const char *path) {
    struct file *f = NULL;
    fs_open(d->fs, path, FS_WRITE | FS_TRUNC, &f);
    file_unref(f);
}

/* Reserves this much of the disk, or nothing. */
static int allocate_reserve(struct logdir *d, const char *path, int64_t bytes) {
    struct file *f = NULL;
    int err = fs_open(d->fs, path, FS_WRITE | FS_CREATE | FS_TRUNC, &f);
    if (!err) err = file_allocate(f, bytes);
    file_unref(f);
    if (err) empty(d, path);
    return err;
}

/* Root may have more than the disk says. */
static bool has_room(struct logdir *d, int64_t bytes) {
    char path[LOG_PATH];
    int64_t total, usable;
    if (disk_space(d->path, &total, &usable) || usable >= bytes) return true;
    snprintf(path, sizeof path, "%s/" RESERVE ".try", d->path);
    bool room = !allocate_reserve(d, path, bytes);
    fs_unlink(d->fs, path);
    return room;
}

void reserve_open(struct logdir *d) {
    char path[LOG_PATH];
    struct fs_stat st;
    snprintf(path, sizeof path, "%s/" RESERVE, d->path);
    if (fs_stat(d->fs, path, &st)) return;
    d->reserved = st.size >= RESERVE_BYTES;
    if (has_room(d, d->reserved ? RESERVE_BYTES / 2 : ENOUGH)) return;
    empty(d, path);
    d->reserved = false;
    atomic_store(&d->full, true);
    LOG_WARN("storage",
             "%s is on a full disk: nothing is written to its partitions until there is room. Lower their "
             "retention, delete topics, or enlarge the disk",
             d->path);
}

void reserve_keep(struct logdir *d) {
    char path[LOG_PATH];
    int64_t total, usable;
    if (d->reserved || files_are_ephemeral || logdir_is_offline(d)) return;
    snprintf(path, sizeof path, "%s/" RESERVE, d->path);
    if (disk_space(d->path, &total, &usable) || usable < ENOUGH || allocate_reserve(d, path, RESERVE_BYTES))
        return;
    d->reserved = true;
    if (atomic_exchange(&d->full, false)) LOG_INFO("storage", "%s has room again", d->path);
}
