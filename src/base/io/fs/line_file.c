/* A process that is killed inside write() leaves a part of its bytes. So a writer looks at the end of the
 * file before it appends, under a lock that all writers take. An unfinished line there is
 *
 *   - cut off, if the file has our mark: its writer has not reported success, so it will come again;
 *   - ended otherwise, because it is somebody else's text.
 *
 * The mark is an extended attribute, set before the first write. Where the file system has none, nothing is
 * ever cut off. */
#include "base/io/fs/line_file.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "base/err.h"
#include "base/io/fs/sync_tree.h"

#define MARK "user.ottla.lines"

/* Opening a pipe or a terminal by mistake must neither block nor have an effect. */
enum { HARMLESS = O_CLOEXEC | O_NONBLOCK | O_NOCTTY, APPENDING = O_RDWR | O_APPEND | HARMLESS };

static int fail_with_errno(struct line_file *file) {
    int cause = errno;

    file->why = strerror(cause);
    switch (cause) {
    case ENOENT: return OE_NOTFOUND;
    case ENOSPC:
    case EDQUOT: return OE_NOSPC;
    case EACCES:
    case EPERM:
    case EISDIR:
    case ENOTDIR:
    case ELOOP:
    case ENAMETOOLONG:
    case ENXIO: return OE_INVALID;
    default: return OE_IO;
    }
}

void line_file_close(struct line_file *file) {
    if (file->fd >= 0) close(file->fd);
    file->fd = -1;
}

/* ---- opening ---- */

static int check_opened(struct line_file *file) {
    struct stat status;

    file->why = NULL;
    int err = file->judge(file->context, file->fd);
    if (err) return err;

    if (fstat(file->fd, &status)) return fail_with_errno(file);
    if (S_ISREG(status.st_mode)) return 0;
    file->why = "Not a regular file";
    return OE_INVALID;
}

/* O_EXCL follows no link, so the file is created in the folder that was judged. */
static int create_in(struct line_file *file, int folder, const char *name) {
    file->why = NULL;
    int err = file->judge(file->context, folder);
    if (err) return err;

    file->fd = openat(folder, name, APPENDING | O_CREAT | O_EXCL, 0666);
    if (file->fd < 0 && errno == EEXIST) file->fd = openat(folder, name, APPENDING | O_NOFOLLOW);
    return file->fd < 0 || sync_directory(folder) ? fail_with_errno(file) : 0;
}

static int create(struct line_file *file) {
    char folder_path[PATH_MAX];
    const char *name = strrchr(file->path, '/') + 1;

    snprintf(folder_path, sizeof folder_path, "%.*s", (int)(name - file->path), file->path);
    int folder = open(folder_path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (folder < 0) return fail_with_errno(file);

    int err = create_in(file, folder, name);
    close(folder);
    return err;
}

static bool is_at_its_path(const struct line_file *file) {
    struct stat named, opened;

    return file->fd >= 0 && !stat(file->path, &named) && !fstat(file->fd, &opened) &&
           named.st_dev == opened.st_dev && named.st_ino == opened.st_ino;
}

int line_file_open(struct line_file *file) {
    if (is_at_its_path(file)) return 0;
    line_file_close(file);

    int err = 0;
    file->fd = open(file->path, APPENDING);
    if (file->fd < 0) err = errno == ENOENT ? create(file) : fail_with_errno(file);
    if (!err) err = check_opened(file);
    if (err) line_file_close(file);
    return err;
}

/* ---- lines ---- */

/* Moves *position back to the byte after a line feed, or to 0. */
static int seek_line_start(struct line_file *file, int64_t *position) {
    char block[4096];

    while (*position > 0) {
        size_t n = *position < (int64_t)sizeof block ? (size_t)*position : sizeof block;
        ssize_t got = pread(file->fd, block, n, *position - (int64_t)n);
        if (got < 0) return fail_with_errno(file);
        if ((size_t)got < n) return 0; /* the file is shorter */

        const char *feed = memrchr(block, '\n', n);
        *position -= feed ? block + n - (feed + 1) : (int64_t)n;
        if (feed) break;
    }
    return 0;
}

int line_file_find_start(struct line_file *file, int64_t *position) {
    file->fd = open(file->path, O_RDONLY | HARMLESS);
    if (file->fd < 0) return fail_with_errno(file);

    int err = check_opened(file);
    if (!err) err = seek_line_start(file, position);
    line_file_close(file);
    return err;
}

static int write_all(struct line_file *file, const char *bytes, size_t n) {
    while (n) {
        ssize_t written = write(file->fd, bytes, n);
        if (written < 0 && errno == EINTR) continue;
        if (written < 0) return fail_with_errno(file);
        bytes += written;
        n -= (size_t)written;
    }
    return 0;
}

/* Afterwards the file ends with a whole line, and has the mark. */
static int finish_last_line(struct line_file *file) {
    int64_t size = lseek(file->fd, 0, SEEK_END), whole = size;
    int err = size < 0 ? fail_with_errno(file) : seek_line_start(file, &whole);
    if (err) return err;

    if (fgetxattr(file->fd, MARK, NULL, 0) >= 0)
        return whole < size && ftruncate(file->fd, whole) ? fail_with_errno(file) : 0;

    /* The mark must not reach the disk before the end of the other program's line. */
    if (whole < size) {
        err = write_all(file, "\n", 1);
        if (!err && TEMP_FAILURE_RETRY(fdatasync(file->fd))) err = fail_with_errno(file);
    }
    if (!err) fsetxattr(file->fd, MARK, "1", 1, 0);
    return err;
}

static int append_or_undo(struct line_file *file, const void *lines, size_t n) {
    int64_t before = lseek(file->fd, 0, SEEK_END);
    if (before < 0) return fail_with_errno(file);

    int err = write_all(file, lines, n);
    if (!err && TEMP_FAILURE_RETRY(fdatasync(file->fd))) err = fail_with_errno(file);

    /* A file that copytruncate has emptied meanwhile must not grow back to its old size. */
    if (err && lseek(file->fd, 0, SEEK_END) > before && ftruncate(file->fd, before))
        return fail_with_errno(file);
    return err;
}

int line_file_append(struct line_file *file, const void *lines, size_t n) {
    /* A file system without locks is used without them. */
    if (flock(file->fd, LOCK_EX | LOCK_NB) && errno == EWOULDBLOCK) {
        file->why = "Another program holds its lock";
        return OE_AGAIN;
    }

    int err = finish_last_line(file);
    if (!err) err = append_or_undo(file, lines, n);
    flock(file->fd, LOCK_UN);
    return err;
}
