/* Preloaded into a node. Each file system then says that it is FUSE, and its syncfs does nothing. */
#define _GNU_SOURCE
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <unistd.h>

enum { FUSE_SUPER_MAGIC = 0x65735546 };

int fstatfs64(int fd, struct statfs64 *file_system) {
    if (syscall(SYS_fstatfs, fd, file_system)) return -1;
    file_system->f_type = FUSE_SUPER_MAGIC;
    return 0;
}

int syncfs(int fd) {
    (void)fd;
    return 0;
}
