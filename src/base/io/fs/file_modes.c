#include "base/io/fs/file_modes.h"

#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/io/fs/file.h"
#include "base/io/fs/file_owner.h"
#include "base/io/sim/sim.h"

enum { ENTRIES_LOOKED_AT = 64 };

static bool has_modes(const struct fs *fs) { return !simulated() && fs == fs_real(); }

/* ---- new files ---- */

static bool is_shared_with_group(mode_t folder) {
    return folder & S_IXGRP && (folder & S_ISGID || !(folder & S_IRWXO));
}

unsigned file_mode_at(const char *path, bool is_folder) {
    size_t len = strlen(path);
    while (len > 1 && path[len - 1] == '/') len--;
    while (len && path[len - 1] != '/') len--;

    char folder[PATH_MAX];
    struct stat status;
    snprintf(folder, sizeof folder, "%.*s.", (int)len, path);
    bool is_shared = !stat(folder, &status) && is_shared_with_group(status.st_mode);

    if (is_folder) return is_shared ? 0750 : 0700;
    return is_shared ? 0640 : 0600;
}

int fs_mkdir_above(struct fs *fs, const char *path) {
    /* If that fails, the usual way says why, and may find room on a full disk. */
    return has_modes(fs) && !file_owner_mkdir(path, 0755) ? 0 : fs_mkdir(fs, path);
}

/* ---- folders that exist ---- */

/* A folder with the sticky bit is meant for everybody, as /tmp is. */
static bool is_ours_to_close(const struct stat *folder) {
    return folder->st_uid == geteuid() && !(folder->st_mode & S_ISVTX);
}

/* NULL: there are no more. A new file system has lost+found. */
static const char *next_entry(DIR *folder) {
    for (const struct dirent *entry; (entry = readdir(folder));) {
        const char *name = entry->d_name;
        if (strcmp(name, ".") != 0 && strcmp(name, "..") != 0 && strcmp(name, "lost+found") != 0) return name;
    }
    return NULL;
}

void fs_close_empty_folder(struct fs *fs, const char *path) {
    DIR *folder = has_modes(fs) ? file_owner_opendir(path) : NULL;
    if (!folder) return;

    struct stat status;
    if (!fstat(dirfd(folder), &status) && status.st_mode & S_IRWXO && is_ours_to_close(&status) &&
        !next_entry(folder)) {
        /* 0755 is only what mkdir gives. Anything more was granted to the group on purpose. */
        mode_t kept = status.st_mode & (S_ISGID | S_IWGRP) ? S_ISGID | S_IRWXU | S_IRWXG : S_IRWXU;
        file_owner_chmod(path, status.st_mode & kept);
    }
    closedir(folder);
}

static bool has_open_entry(const char *path) {
    DIR *folder = opendir(path);
    if (!folder) return false;

    bool is_found = false;
    const char *name;
    for (int i = 0; i < ENTRIES_LOOKED_AT && !is_found && (name = next_entry(folder)); i++) {
        struct stat status;
        is_found = !fstatat(dirfd(folder), name, &status, 0) && status.st_mode & (S_IROTH | S_IXOTH);
    }
    closedir(folder);
    return is_found;
}

enum folder_exposure fs_folder_exposure(struct fs *fs, const char *path) {
    struct stat status;
    if (!has_modes(fs) || stat(path, &status) || !(status.st_mode & S_IXOTH)) return FOLDER_CLOSED;

    if (is_ours_to_close(&status)) return FOLDER_OPEN;
    return has_open_entry(path) ? FOLDER_HAS_OPEN : FOLDER_CLOSED;
}
