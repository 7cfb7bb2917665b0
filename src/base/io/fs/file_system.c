#include "base/io/fs/file_system.h"

#include <errno.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/vfs.h>

#include "base/io/sim/sim.h"

enum {
    LOCAL = FS_COUNTS_INODES | FS_KEEPS_INODES | FS_SYNCS_ALL,
    EXT4_TYPE = 0xef53, /* also that of ext2 and ext3, which the same driver serves */
};

/* statfs(2) lists most of the types. */
static const struct {
    uint32_t type;
    struct file_system is;
} known[] = {
    {EXT4_TYPE, {"ext4", LOCAL | FS_IS_SUPPORTED}},
    {0x58465342, {"XFS", LOCAL | FS_IS_SUPPORTED}},
    {0x9123683e, {"btrfs", LOCAL | FS_IS_SUPPORTED}},
    {0x2fc12fc1, {"ZFS", LOCAL}},
    {0xf2f52010, {"F2FS", LOCAL}},
    {0xca451a4e, {"bcachefs", LOCAL}},
    {0x794c7630, {"overlayfs", LOCAL}},
    {0x01021994, {"tmpfs", LOCAL | FS_IS_MEMORY}},
    {0x858458f6, {"ramfs", LOCAL | FS_IS_MEMORY}},
    {0x00006969, {"NFS", FS_IS_SHARED | FS_KEEPS_INODES | FS_SYNCS_ALL}},
    {0x00c36400, {"CephFS", FS_IS_SHARED | FS_KEEPS_INODES | FS_SYNCS_ALL}},
    {0x01161970, {"GFS2", FS_IS_SHARED | FS_KEEPS_INODES | FS_SYNCS_ALL}},
    {0x7461636f, {"OCFS2", FS_IS_SHARED | FS_KEEPS_INODES | FS_SYNCS_ALL}},
    {0x65735546, {"FUSE", FS_IS_SHARED}}, /* also virtiofs, by which Docker Desktop shares folders */
    {0x01021997, {"9P", FS_IS_SHARED}},
    {0x0000517b, {"SMB", FS_IS_SHARED}},
    {0xff534d42, {"SMB", FS_IS_SHARED}},
    {0xfe534d42, {"SMB", FS_IS_SHARED}},
    {0x786f4256, {"a shared folder of VirtualBox", FS_IS_SHARED}},
    {0x0bd00bd0, {"Lustre", FS_IS_SHARED}},
    {0x47504653, {"GPFS", FS_IS_SHARED}},
    {0x5346414f, {"AFS", FS_IS_SHARED}},
};

static struct file_system find_by_type(uint32_t type) {
    for (size_t i = 0; i < sizeof known / sizeof *known; i++)
        if (known[i].type == type) return known[i].is;
    return (struct file_system){"an unknown file system", 0};
}

/* path: NULL to examine the descriptor. */
static struct file_system examine(const char *path, int fd) {
    if (simulated()) return find_by_type(EXT4_TYPE);

    struct statfs status;
    int failed, before = errno;
    do failed = path ? statfs(path, &status) : fstatfs(fd, &status);
    while (failed && errno == EINTR);
    errno = before;
    return find_by_type(failed ? 0 : (uint32_t)status.f_type);
}

struct file_system file_system_at(const char *path) {
    return examine(path, -1);
}
struct file_system file_system_of(int fd) {
    return examine(NULL, fd);
}
