#include "base/io/fs/real_path.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/err.h"

_Static_assert(REAL_PATH_MAX >= PATH_MAX, "realpath writes that much");

bool real_path_exists(const char *path) {
    struct stat st;
    return !lstat(path, &st);
}

/* Appends the parts of a path that do not exist yet. */
static int append_parts(char real[REAL_PATH_MAX], const char *parts) {
    size_t len = strlen(real);

    for (const char *part = parts + strspn(parts, "/"); *part; part += strspn(part, "/")) {
        size_t n = strcspn(part, "/");
        if (n == 2 && !strncmp(part, "..", 2)) return OE_NOTFOUND;
        if (len + n + 2 > REAL_PATH_MAX) return OE_NOTFOUND;

        if (n != 1 || *part != '.') {
            if (len > 1) real[len++] = '/';
            memcpy(real + len, part, n);
            len += n;
        }
        part += n;
    }
    real[len] = 0;
    return 0;
}

int real_path_of(const char *path, char real[REAL_PATH_MAX]) {
    char existing[REAL_PATH_MAX];
    if (*path != '/' || snprintf(existing, sizeof existing, "%s", path) >= REAL_PATH_MAX) return OE_NOTFOUND;

    while (!realpath(*existing ? existing : "/", real)) {
        if (errno != ENOENT || !*existing) return OE_NOTFOUND;

        /* If the name exists after all, it is a link that leads nowhere, or it has just been created. */
        if (real_path_exists(existing)) {
            if (realpath(existing, real)) break;
            return OE_NOTFOUND;
        }
        *strrchr(existing, '/') = 0;
    }
    return append_parts(real, path + strlen(existing));
}

int real_path_of_fd(int fd, char real[REAL_PATH_MAX]) {
    char link[32];
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);

    ssize_t len = readlink(link, real, REAL_PATH_MAX);
    if (len <= 0 || len >= REAL_PATH_MAX || *real != '/') return OE_NOTFOUND;
    real[len] = 0;
    return 0;
}
