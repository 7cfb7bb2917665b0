/* Preloaded into a node, so that the sweep knows what a power cut may take away.
 *
 * Each sync appends a line "inode size" to the file SYNCED_LIST, for each file that it covers. A sync of the
 * file system covers all files below SYNCED_FOLDER. Nothing is really synced: the machine keeps running, and
 * the cases are faster so. */
#define _GNU_SOURCE
#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

static int list = -1;

__attribute__((constructor)) static void open_list(void) {
    list = open(getenv("SYNCED_LIST"), O_WRONLY | O_APPEND | O_CLOEXEC);
    if (list < 0) abort();
}

static void note_size(const struct stat *file) {
    if (!S_ISREG(file->st_mode)) return;

    char line[48];
    int n = snprintf(line, sizeof line, "%llu %lld\n", (unsigned long long)file->st_ino,
                     (long long)file->st_size);
    if (write(list, line, (size_t)n) != n) abort();
}

static int note_found(const char *path, const struct stat *file, int type) {
    (void)path;
    if (type == FTW_F) note_size(file);
    return 0;
}

int fdatasync(int fd) {
    struct stat file;
    if (fstat(fd, &file)) return -1;
    note_size(&file);
    return 0;
}

int fsync(int fd) { return fdatasync(fd); }

/* Twice, because a walk can miss a file that is renamed meanwhile. */
int syncfs(int fd) {
    (void)fd;
    for (int walk = 0; walk < 2; walk++) ftw(getenv("SYNCED_FOLDER"), note_found, 8);
    return 0;
}
