/* Preloaded into a node before sweeps/damage/synced.c. A sync takes a while, so that a power cut often comes
 * between the steps of a commit. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <unistd.h>

int fdatasync(int fd) {
    usleep(10000);
    return ((int (*)(int))dlsym(RTLD_NEXT, "fdatasync"))(fd);
}
