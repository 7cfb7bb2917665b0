/* Preloaded into a node before sweeps/damage/synced.c. A sync takes a while, so that a power cut often comes
 * between the steps of a commit. With SLOW_WRITES so does an append, which keeps its log busy. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdlib.h>
#include <sys/uio.h>
#include <unistd.h>

int fdatasync(int fd) {
    usleep(10000);
    return ((int (*)(int))dlsym(RTLD_NEXT, "fdatasync"))(fd);
}

ssize_t pwritev64(int fd, const struct iovec *parts, int n, off_t at) {
    if (getenv("SLOW_WRITES")) usleep(50000);
    return ((ssize_t(*)(int, const struct iovec *, int, off_t))dlsym(RTLD_NEXT, "pwritev64"))(fd, parts, n,
                                                                                              at);
}
