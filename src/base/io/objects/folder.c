/* An object is written as .partial/HASH-RANDOM, synced, and then renamed. HASH comes from its name, so the
 * next attempt finds and removes what a killed writer has left. RANDOM keeps two writers of one name out of
 * each other's file. No object's name begins with a dot, and readers such as Spark skip such names.
 *
 * A put looks for the name just before the rename, so two writers at the same moment may both succeed. */
#include "base/io/objects/folder.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/container_of.h"
#include "base/err.h"
#include "base/hashmap.h"
#include "base/io/clock.h"
#include "base/io/objects/backend.h"
#include "base/mem.h"

#define PARTIAL ".partial"

struct folder_store {
    struct object_store store;
    struct fs *fs;
    struct folder_guard *guard;
    char *path, *partial_path;
};

/* Turns an error of file.h into one of store.h. */
static int fail_path(int err, const char *path, struct strbuf *error) {
    if (err == OE_IO) {
        strbuf_addf(error, "%s cannot be written; the log of this process has the system's reason", path);
        return OE_INVALID;
    }
    strbuf_addf(error, "%s cannot be written: %s", path, oerr_text(err));
    return OE_AGAIN;
}

/* ---- folders ---- */

static bool is_allowed(struct folder_store *folder, const struct file *file, struct strbuf *error) {
    return !folder->guard || folder->guard->allows(folder->guard, file_fd(file), error);
}

static int judge_folder(struct folder_store *folder, const char *path, struct strbuf *error) {
    struct fs_stat status;
    int err = fs_stat(folder->fs, path, &status);
    if (err) return fail_path(err, path, error);
    if (!status.is_dir) {
        strbuf_addf(error, "%s is not a folder", path);
        return OE_INVALID;
    }
    if (!folder->guard) return 0;

    struct file *file;
    err = fs_open(folder->fs, path, FS_READ, &file);
    if (err) return fail_path(err, path, error);
    err = is_allowed(folder, file, error) ? 0 : OE_INVALID;
    file_unref(file);
    return err;
}

static int sync_parent(struct folder_store *folder, const char *path, struct strbuf *error) {
    const char *slash = strrchr(path, '/');
    char *parent = xstrndup(path, slash == path ? 1 : (size_t)(slash - path));
    int err = fs_sync_dir(folder->fs, parent);
    if (err) err = fail_path(err, parent, error);
    free(parent);
    return err;
}

/* Makes the store's own folder, and those above it. */
static int make_top(struct folder_store *folder, struct strbuf *error) {
    int err = 0;
    for (const char *end = folder->path; !err && *end;) {
        end = strchrnul(end + 1, '/');
        char *path = xstrndup(folder->path, (size_t)(end - folder->path));

        struct fs_stat status;
        if (fs_stat(folder->fs, path, &status) == OE_NOTFOUND) {
            err = fs_mkdir(folder->fs, path);
            err = err && err != OE_EXISTS ? fail_path(err, path, error) : sync_parent(folder, path, error);
        }
        free(path);
    }
    return err;
}

/* Makes the folders between the store's own and a file. Each is judged before anything is made in it. One
 * that exists is synced too, since its maker may have been killed before it did that. */
static int make_folders(struct folder_store *folder, const char *file_path, struct strbuf *error) {
    int err = judge_folder(folder, folder->path, error);

    for (const char *end = file_path + strlen(folder->path); !err && (end = strchr(end + 1, '/'));) {
        char *path = xstrndup(file_path, (size_t)(end - file_path));
        err = fs_mkdir(folder->fs, path);
        err = err && err != OE_EXISTS ? fail_path(err, path, error) : judge_folder(folder, path, error);
        if (!err) err = sync_parent(folder, path, error);
        free(path);
    }
    return err;
}

/* ---- files ---- */

struct leftovers {
    struct folder_store *folder;
    char hash[17];
};

static void remove_leftover(void *argument, const char *name, bool is_dir) {
    const struct leftovers *leftovers = argument;
    if (is_dir || strncmp(name, leftovers->hash, strlen(leftovers->hash)) != 0) return;

    char *path = xasprintf("%s/%s", leftovers->folder->partial_path, name);
    fs_unlink(leftovers->folder->fs, path);
    free(path);
}

static int write_file(struct folder_store *folder, const char *path, const struct object *object,
                      struct strbuf *error) {
    struct file *file;
    int err = fs_open(folder->fs, path, FS_WRITE | FS_CREATE | FS_EXCL, &file);
    if (err) return fail_path(err, path, error);

    if (!is_allowed(folder, file, error))
        err = OE_INVALID;
    else if ((err = file_pwrite(file, object->bytes, object->len, 0)) || (err = file_datasync(file)))
        err = fail_path(err, folder->path, error);
    file_unref(file);
    return err;
}

/* Makes its folders. OE_EXISTS: the file is there, and is synced, since its writer may have been killed. */
static int check_path_free(struct folder_store *folder, const char *path, struct strbuf *error) {
    int err = make_folders(folder, path, error);
    if (err) return err;

    struct fs_stat status;
    err = fs_stat(folder->fs, path, &status);
    if (err) return err == OE_NOTFOUND ? 0 : fail_path(err, path, error);

    err = sync_parent(folder, path, error);
    if (err) return err;
    strbuf_addf(error, "%s exists", path);
    return OE_EXISTS;
}

static bool has_bytes(struct folder_store *folder, const char *path, const struct object *object) {
    uint8_t *bytes;
    size_t len;
    if (fs_read_all(folder->fs, path, object->len, &bytes, &len)) return false;

    bool is_same = len == object->len && !memcmp(bytes, object->bytes, len);
    free(bytes);
    return is_same;
}

static int publish_file(struct folder_store *folder, const char *partial, const char *path,
                        struct strbuf *error) {
    int err = check_path_free(folder, path, error);
    if (err) return err;

    err = fs_rename(folder->fs, partial, path);
    return err ? fail_path(err, path, error) : sync_parent(folder, path, error);
}

/* ---- the store ---- */

static int folder_check_free(struct object_store *store, const struct object *object, int *wait_ms,
                             struct strbuf *error) {
    struct folder_store *folder = container_of(store, struct folder_store, store);
    char *path = xasprintf("%s/%s", folder->path, object->name);
    int err = check_path_free(folder, path, error);
    free(path);
    return err;
}

static int folder_put(struct object_store *store, const struct object *object, int *wait_ms,
                      struct strbuf *error) {
    struct folder_store *folder = container_of(store, struct folder_store, store);
    struct leftovers leftovers = {folder};
    snprintf(leftovers.hash, sizeof leftovers.hash, "%016" PRIx64,
             hash_bytes(object->name, strlen(object->name), 0));
    char *partial = xasprintf("%s/%s-%016" PRIx64, folder->partial_path, leftovers.hash, clock_entropy());
    char *path = xasprintf("%s/%s", folder->path, object->name);

    int err = make_folders(folder, partial, error);
    if (err) goto out;
    fs_list(folder->fs, folder->partial_path, remove_leftover, &leftovers);

    err = write_file(folder, partial, object, error);
    if (!err) err = publish_file(folder, partial, path, error);
    if (err) fs_unlink(folder->fs, partial);
    if (err == OE_EXISTS && has_bytes(folder, path, object)) err = 0;
out:
    free(path);
    free(partial);
    return err;
}

static void folder_close(struct object_store *store) {
    struct folder_store *folder = container_of(store, struct folder_store, store);
    free(folder->partial_path);
    free(folder->path);
    free(folder);
}

static const struct object_store_ops folder_ops = {folder_check_free, folder_put, folder_close};

int folder_store_open(struct fs *fs, const char *path, struct folder_guard *guard, struct object_retry *retry,
                      struct object_store **out, struct strbuf *error) {
    size_t len = strlen(path);
    while (len > 1 && path[len - 1] == '/') len--;

    struct folder_store *folder = xmalloc(sizeof *folder);
    *folder = (struct folder_store){{&folder_ops, retry}, fs, guard, xstrndup(path, len)};
    folder->partial_path = xasprintf("%s/" PARTIAL, folder->path);

    int err = make_top(folder, error);
    if (!err) err = judge_folder(folder, folder->path, error);
    if (err) {
        folder_close(&folder->store);
        return err;
    }
    *out = &folder->store;
    return 0;
}
