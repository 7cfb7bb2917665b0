#include "base/io/fs/space.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/statvfs.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "base/err.h"
#include "base/io/fs/file.h"
#include "base/io/sim/sim.h"

enum { SIM_SPACE = 16 << 20 };
enum { WRITES_FIELD = 5 }; /* a field of a device's `stat` file; see Documentation/block/stat.rst of Linux */

int disk_usage(const char *path, struct disk_usage *usage) {
    struct statvfs s;
    *usage = (struct disk_usage){SIM_SPACE, SIM_SPACE, INT64_MAX, INT64_MAX};
    if (simulated()) return 0;
    if (statvfs(path, &s)) return OE_IO;

    usage->total = (int64_t)(s.f_blocks * s.f_frsize);
    usage->usable = (int64_t)(s.f_bavail * s.f_frsize);
    if (s.f_files && s.f_files < INT64_MAX) {
        usage->total_inodes = (int64_t)s.f_files;
        usage->usable_inodes = (int64_t)s.f_favail;
    }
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
