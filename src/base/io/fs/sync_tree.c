/* The kernel hands written pages to a FUSE daemon or a file server, but only fsync tells that to flush them.
 * So unless syncfs is known to be enough, each file is synced, whether it has changed or not: times of files
 * would be a guess. */
#include "base/io/fs/sync_tree.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/io/fs/file_system.h"

int sync_directory(int directory) {
    /* Some file systems have no such call, and save a name before they report that it is created. */
    return TEMP_FAILURE_RETRY(fsync(directory)) && errno != EINVAL && errno != EOPNOTSUPP ? -1 : 0;
}

/* The process would lose its lock on a file by closing any descriptor of it (fs_lock). */
static int is_to_sync(const struct dirent *entry) {
    const char *name = entry->d_name;
    return strcmp(name, ".") != 0 && strcmp(name, "..") != 0 && strcmp(name, ".lock") != 0;
}

/* What has been deleted meanwhile needs no sync. */
static int unless_deleted(int error) { return error == ENOENT || error == ESTALE ? 0 : error; }

static int sync_entry(int directory, const char *name);

/* Returns 0 or an errno. The names are read first, since some servers skip one when a slow listing meets a
 * rename. */
static int sync_entries(int directory) {
    struct dirent **entries;
    int count = scandirat(directory, ".", &entries, is_to_sync, NULL);
    if (count < 0) return errno;

    int error = 0;
    for (int i = 0; i < count; i++) {
        if (!error) error = sync_entry(directory, entries[i]->d_name);
        free(entries[i]);
    }
    free(entries);
    return error;
}

/* Returns 0 or an errno. */
static int sync_entry(int directory, const char *name) {
    struct stat st;
    if (TEMP_FAILURE_RETRY(fstatat(directory, name, &st, AT_SYMLINK_NOFOLLOW))) return unless_deleted(errno);
    bool is_directory = S_ISDIR(st.st_mode);
    if (!is_directory && !S_ISREG(st.st_mode)) return 0;

    /* SMB flushes only a file that is open for writing. What this process may not open, such as lost+found,
     * it has not written. */
    int how = (is_directory ? O_RDONLY : O_WRONLY) | O_NOFOLLOW | O_CLOEXEC;
    int fd = (int)TEMP_FAILURE_RETRY(openat(directory, name, how));
    if (fd < 0) return errno == EACCES ? 0 : unless_deleted(errno);

    int error = is_directory ? sync_entries(fd) : 0;
    if (!error && (is_directory ? sync_directory(fd) : TEMP_FAILURE_RETRY(fsync(fd)))) error = errno;
    close(fd);
    return unless_deleted(error);
}

int sync_tree(int directory) {
    if (TEMP_FAILURE_RETRY(syncfs(directory))) return -1;
    if (file_system_of(directory).traits & FS_SYNCS_ALL) return 0;

    int error = sync_entries(directory);
    if (!error) return sync_directory(directory);
    errno = error;
    return -1;
}
