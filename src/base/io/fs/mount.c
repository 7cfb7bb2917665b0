/* Linux reuses the numbers of devices and mounts. While the machine runs, it never reuses
 *   - the inode number of /sys/fs/<type>/<device>, which is created again each time the disk is mounted. Bind
 *     mounts and containers see the same number, and remounting read-only does not change it;
 *   - the unique id of a mount, since Linux 6.8. A container, or a service with a view of its own, gets
 *     another one at each start.
 *
 * A tmpfs has neither and needs none: nothing of it outlives its mount.
 *
 * Whoever compares these ids also knows files by their inodes. So a file system that does not keep those has
 * no id. */
#include "base/io/fs/mount.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "base/io/fs/file_system.h"
#include "base/io/process/descriptors.h"

#ifndef STATX_MNT_ID_UNIQUE /* only newer headers have it */
#define STATX_MNT_ID_UNIQUE 0x00004000U
#endif
#ifndef XFS_SUPER_MAGIC
#define XFS_SUPER_MAGIC 0x58465342
#endif

enum { BOOT_ID = 40 };

static bool read_boot_id(char id[BOOT_ID]) {
    int fd;
    do fd = open("/proc/sys/kernel/random/boot_id", O_RDONLY | O_CLOEXEC);
    while (fd < 0 && descriptors_are_out(errno) && descriptors_wait());
    ssize_t n = fd < 0 ? -1 : read(fd, id, BOOT_ID - 1);
    if (fd >= 0) close(fd);
    id[n > 0 ? n : 0] = 0;
    id[strcspn(id, "\n")] = 0;
    return id[0];
}

/* The inode number of the mounted disk's directory in /sys/fs; 0 if there is none. */
static uint64_t disk_inode(const char *type, dev_t device) {
    char link[64], target[512], path[600];
    struct stat st;
    snprintf(link, sizeof link, "/sys/dev/block/%u:%u", major(device), minor(device));
    ssize_t n = readlink(link, target, sizeof target - 1);
    if (n <= 0) return 0;
    target[n] = 0;
    const char *name = strrchr(target, '/');
    snprintf(path, sizeof path, "/sys/fs/%s/%s", type, name ? name + 1 : target);
    return stat(path, &st) ? 0 : st.st_ino;
}

void mount_id(struct fs *fs, const char *path, char id[FS_MOUNT_ID]) {
    char boot[BOOT_ID];
    struct stat st;
    struct statfs f;
    struct statx x;
    const char *type = NULL;
    id[0] = 0;
    if (!read_boot_id(boot) || stat(path, &st) || statfs(path, &f)) return;
    if (!(file_system_at(path).traits & FS_KEEPS_INODES)) return;

    if (f.f_type == EXT4_SUPER_MAGIC) type = "ext4";
    if (f.f_type == XFS_SUPER_MAGIC) type = "xfs";
    if (f.f_type == F2FS_SUPER_MAGIC) type = "f2fs";
    uint64_t disk = type ? disk_inode(type, st.st_dev) : 0;
    if (f.f_type == TMPFS_MAGIC)
        snprintf(id, FS_MOUNT_ID, "%s memory", boot);
    else if (disk)
        snprintf(id, FS_MOUNT_ID, "%s %s %llu", boot, type, (unsigned long long)disk);
    else if (!statx(AT_FDCWD, path, 0, STATX_MNT_ID_UNIQUE, &x) && (x.stx_mask & STATX_MNT_ID_UNIQUE))
        snprintf(id, FS_MOUNT_ID, "%s mount %llu %llu", boot, (unsigned long long)x.stx_mnt_id,
                 (unsigned long long)st.st_dev); /* because st_dev of a btrfs subvolume is its own */
}
