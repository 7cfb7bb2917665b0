#include "base/io/fs/space.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/fs/file.h"
#include "base/io/fs/file_system.h"
#include "base/io/sim/sim.h"
#include "base/mem.h"
#include "base/random.h"

enum { SIM_SPACE = 16 << 20, ROOM_STEP = 32 << 10 }; /* bytes */
enum { WRITES_FIELD = 5 }; /* a field of a device's `stat` file; see Documentation/block/stat.rst of Linux */

/* Stores that have no size, such as buckets behind FUSE, report the largest number that they can. */
static int64_t bytes_of(uint64_t blocks, uint64_t block_size) {
    int64_t bytes;
    return __builtin_mul_overflow(blocks, block_size, &bytes) ? INT64_MAX : bytes;
}

/* CephFS reports how many files it has, and -1 or 0 for the free inodes. */
static bool has_inode_limit(const char *path, const struct statvfs *s) {
    if (!s->f_files || s->f_files >= INT64_MAX || s->f_favail > s->f_files) return false;
    return s->f_favail > 0 || file_system_at(path).traits & FS_COUNTS_INODES;
}

int disk_usage(const char *path, struct disk_usage *usage) {
    struct statvfs s;
    *usage = (struct disk_usage){SIM_SPACE, SIM_SPACE, INT64_MAX, INT64_MAX};
    if (simulated()) return 0;
    if (TEMP_FAILURE_RETRY(statvfs(path, &s))) return OE_IO;
    if (!s.f_blocks || !s.f_frsize) return OE_UNSUPPORTED;

    /* A BSD server reports less than no room when root has used the blocks that are kept for it. */
    bool is_overdrawn = (int64_t)s.f_bavail < 0 && s.f_bavail > s.f_blocks && s.f_bfree <= s.f_blocks;
    usage->total = bytes_of(s.f_blocks, s.f_frsize);
    usage->usable = is_overdrawn ? 0 : bytes_of(s.f_bavail, s.f_frsize);
    if (has_inode_limit(path, &s)) {
        usage->total_inodes = (int64_t)s.f_files;
        usage->usable_inodes = (int64_t)s.f_favail;
    }

    ASSERT(usage->total > 0 && usage->usable >= 0 && usage->usable_inodes >= 0);
    return 0;
}

int disk_space(const char *path, int64_t *total, int64_t *usable) {
    struct disk_usage usage;
    int err = disk_usage(path, &usage);
    if (err) return err;

    *total = usage.total;
    *usable = usage.usable;
    return 0;
}

void disk_allocate_ahead(struct file *f, int64_t at, int64_t n) {
    if (file_fd(f) >= 0) fallocate(file_fd(f), FALLOC_FL_KEEP_SIZE, at, n);
}

/* ---- taking room ---- */

/* btrfs frees an extent only when nothing of it is left, and each call makes one: so they are small. False:
 * the file system has not set the room aside, whatever it has answered. */
static bool allocate_in_steps(int fd, int64_t from, int64_t to) {
    for (int64_t at = from; at < to; at += ROOM_STEP) {
        int64_t n = to - at < ROOM_STEP ? to - at : ROOM_STEP;
        if (TEMP_FAILURE_RETRY(fallocate(fd, 0, at, n))) return false;
    }

    struct stat status;
    return !fstat(fd, &status) && status.st_blocks * S_BLKSIZE >= to;
}

/* Zeros take no room where they are compressed, and equal blocks none where they are deduplicated. */
static int write_noise(struct file *f, int64_t from, int64_t to) {
    struct random random;
    random_seed(&random, clock_entropy());
    uint8_t *noise = xmalloc(ROOM_STEP);

    int err = 0;
    for (int64_t at = from; !err && at < to; at += ROOM_STEP) {
        size_t n = to - at < ROOM_STEP ? (size_t)(to - at) : ROOM_STEP;
        random_bytes(&random, noise, n);
        err = file_pwrite(f, noise, n, at);
    }
    free(noise);

    /* A file server takes the room only when the bytes reach it. */
    return err ?: file_datasync(f);
}

int disk_take_room(struct file *f, int64_t from, int64_t to) {
    ASSERT(file_fd(f) >= 0 && from >= 0 && from < to);
    return allocate_in_steps(file_fd(f), from, to) ? 0 : write_noise(f, from, to);
}

/* ---- the disk's activity ---- */

int64_t disk_writes_completed(uint64_t device) {
    char path[64], text[256];
    snprintf(path, sizeof path, "/sys/dev/block/%u:%u/stat", major(device), minor(device));
    int fd = simulated() ? -1 : open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) return -1;
    ssize_t n = read(fd, text, sizeof text - 1);
    close(fd);
    if (n <= 0) return -1;

    int64_t value = -1;
    char *at = text;
    text[n] = 0;
    for (int field = 1; field <= WRITES_FIELD; field++) value = strtoll(at, &at, 10);
    return value;
}
