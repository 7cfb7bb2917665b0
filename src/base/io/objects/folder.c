/* An object is written as .partial/HASH-RANDOM, synced, and then renamed. RANDOM keeps two writers of one
 * name out of each other's file. No object's name begins with a dot, and readers such as Spark skip those.
 *
 * A disk that is not mounted leaves an empty folder, or none. So nothing is written to such a folder, and no
 * object is called absent in it. A store that is in use is never empty, because .partial stays.
 *
 * A connector's folder differs in three ways, since its readers take objects away and nobody cleans it: it
 * may be empty, it is waited for if it is missing, and a put removes what a killed writer of the same name
 * has left, which it knows by HASH. */
#include "base/io/objects/folder.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/container_of.h"
#include "base/err.h"
#include "base/hashmap.h"
#include "base/io/clock.h"
#include "base/io/fs/file_copy.h"
#include "base/io/fs/file_modes.h"
#include "base/io/objects/backend.h"
#include "base/mem.h"
#include "base/prefix.h"
#include "base/sort.h"

#define PARTIAL ".partial"

enum {
    STEP_BYTES = 4 << 20, /* written between two looks at the cancellation */
    BUFFER_BYTES = 256 << 10,
    PAGE_ENTRIES = 10000,
    RENAME_ATTEMPTS = 8,
};

struct folder_store {
    struct object_store store;
    struct fs *fs;
    struct folder_guard *guard;
    char *path, *partial_path;
    bool is_connectors;
};

static struct folder_store *folder_of(struct object_store *store) {
    return container_of(store, struct folder_store, store);
}

static char *path_of(const struct folder_store *folder, const char *name) {
    return xasprintf("%s/%s", folder->path, name);
}

/* Turns an error of file.h into one of store.h. done: "read" or "written". */
static int fail_path(int err, const char *path, const char *done, struct strbuf *error) {
    if (err == OE_IO)
        return object_fail(error, OE_INVALID,
                           "%s cannot be %s: check the permissions of ottla's user, and the disk; the log of "
                           "this process has the system's error",
                           path, done);
    return object_fail(error, OE_AGAIN, "%s cannot be %s: %s", path, done, oerr_text(err));
}

static int fail_read(int err, const char *path, struct strbuf *error) {
    return fail_path(err, path, "read", error);
}

static int fail_write(int err, const char *path, struct strbuf *error) {
    return fail_path(err, path, "written", error);
}

/* ---- is the store there? ---- */

static void note_entry(void *has_entries, const char *name, bool is_dir) { *(bool *)has_entries = true; }

static int check_mounted(struct folder_store *folder, struct strbuf *error) {
    struct fs_stat status;
    int err = fs_stat(folder->fs, folder->path, &status);
    if (err == OE_NOTFOUND)
        return object_fail(error, folder->is_connectors ? OE_AGAIN : OE_INVALID,
                           "the folder %s does not exist: check the path, and that its disk is mounted",
                           folder->path);
    if (err) return fail_read(err, folder->path, error);
    if (!status.is_dir)
        return object_fail(error, OE_INVALID, "%s is not a folder: check the path", folder->path);
    if (folder->is_connectors || !fs_stat(folder->fs, folder->partial_path, &status)) return 0;

    /* Another program has written it, or has copied only the objects. */
    bool has_entries = false;
    err = fs_list(folder->fs, folder->path, note_entry, &has_entries);
    if (err) return fail_read(err, folder->path, error);
    if (has_entries) return 0;
    return object_fail(error, OE_INVALID,
                       "the folder %s is empty: check the path, and that its disk is mounted", folder->path);
}

/* After a path was not found. It looks again, since the disk may have come back in between. */
static int fail_absent(struct folder_store *folder, const char *path, struct strbuf *error) {
    int err = check_mounted(folder, error);
    if (err) return err;

    struct fs_stat status;
    err = fs_stat(folder->fs, path, &status);
    if (err == OE_NOTFOUND || (!err && status.is_dir))
        return object_fail(error, OE_NOTFOUND, "%s does not exist", path);
    return err ? fail_read(err, path, error)
               : object_fail(error, OE_AGAIN, "%s has only just appeared", path);
}

/* ---- folders ---- */

static bool is_allowed(struct folder_store *folder, const struct file *file, struct strbuf *error) {
    return !folder->guard || folder->guard->allows(folder->guard, file_fd(file), error);
}

static int judge_folder(struct folder_store *folder, const char *path, struct strbuf *error) {
    struct fs_stat status;
    int err = fs_stat(folder->fs, path, &status);
    if (err) return fail_write(err, path, error);
    if (!status.is_dir) return object_fail(error, OE_INVALID, "%s is not a folder: check the path", path);
    if (!folder->guard) return 0;

    struct file *file;
    err = fs_open(folder->fs, path, FS_READ, &file);
    if (err) return fail_write(err, path, error);
    err = is_allowed(folder, file, error) ? 0 : OE_INVALID;
    file_unref(file);
    return err;
}

static int sync_parent(struct folder_store *folder, const char *path, struct strbuf *error) {
    const char *slash = strrchr(path, '/');
    char *parent = xstrndup(path, slash == path ? 1 : (size_t)(slash - path));
    int err = fs_sync_dir(folder->fs, parent);
    if (err) err = fail_write(err, parent, error);
    free(parent);
    return err;
}

/* Syncs each folder from the file's up to the store's: whoever made one may have been killed before that. */
static int sync_folders(struct folder_store *folder, const char *file_path, struct strbuf *error) {
    char *path = xstrdup(file_path);
    int err = 0;
    while (!err && strlen(path) > strlen(folder->path)) {
        err = sync_parent(folder, path, error);
        *strrchr(path, '/') = 0;
    }
    free(path);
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
            err = *end ? fs_mkdir_above(folder->fs, path) : fs_mkdir(folder->fs, path);
            err = err && err != OE_EXISTS ? fail_write(err, path, error) : sync_parent(folder, path, error);
        }
        free(path);
    }
    return err ?: judge_folder(folder, folder->path, error);
}

/* Creates the folders between the store's own and a file. Each is judged before anything is created in it. */
static int make_folders(struct folder_store *folder, const char *file_path, struct strbuf *error) {
    int err = judge_folder(folder, folder->path, error);

    for (const char *end = file_path + strlen(folder->path); !err && (end = strchr(end + 1, '/'));) {
        char *path = xstrndup(file_path, (size_t)(end - file_path));
        err = fs_mkdir(folder->fs, path);
        err = err && err != OE_EXISTS ? fail_write(err, path, error) : judge_folder(folder, path, error);
        free(path);
    }
    return err;
}

static int folder_prepare(struct object_store *store, struct strbuf *error) {
    struct folder_store *folder = folder_of(store);
    int err = make_top(folder, error);
    if (err) return err;

    err = fs_mkdir(folder->fs, folder->partial_path);
    if (err && err != OE_EXISTS) return fail_write(err, folder->path, error);
    return sync_parent(folder, folder->partial_path, error);
}

/* ---- unfinished files ---- */

struct leftovers {
    struct folder_store *folder;
    const char *prefix;
    int64_t before_ms;
    int err;
};

static void remove_leftover(void *argument, const char *name, bool is_dir) {
    struct leftovers *leftovers = argument;
    struct fs *fs = leftovers->folder->fs;
    if (is_dir || strncmp(name, leftovers->prefix, strlen(leftovers->prefix)) != 0) return;

    char *path = xasprintf("%s/%s", leftovers->folder->partial_path, name);
    struct fs_stat status;
    int err = fs_stat(fs, path, &status);
    if (!err && status.mtime_ms < leftovers->before_ms) err = fs_unlink(fs, path);
    if (err && err != OE_NOTFOUND) leftovers->err = err;
    free(path);
}

/* Returns an error of file.h. */
static int remove_leftovers(struct folder_store *folder, const char *prefix, int64_t before_ms) {
    struct leftovers leftovers = {folder, prefix, before_ms};
    int err = fs_list(folder->fs, folder->partial_path, remove_leftover, &leftovers);
    return err && err != OE_NOTFOUND ? err : leftovers.err;
}

static int folder_clean(struct object_store *store, int64_t before_ms, object_filter *is_own,
                        struct strbuf *error) {
    struct folder_store *folder = folder_of(store);
    int err = check_mounted(folder, error);
    if (!err && folder->guard)
        err = folder_prepare(store, error) ?: judge_folder(folder, folder->partial_path, error);
    if (err) return err;

    err = remove_leftovers(folder, "", before_ms);
    return err ? fail_write(err, folder->partial_path, error) : 0;
}

/* ---- writing ---- */

/* Writes the object's bytes from `at` up to `end`. */
static int write_step(struct folder_store *folder, struct file *file, const struct object *object, size_t at,
                      size_t end, struct strbuf *error) {
    if (object->file)
        at += file_copy_in_kernel(object->file, object->file_at + (int64_t)at, file, (int64_t)at, end - at);

    char *buffer = object->file && at < end ? xmalloc(BUFFER_BYTES) : NULL;
    int err = 0;
    for (size_t len; !err && at < end; at += len) {
        const void *bytes;
        len = buffer && end - at > BUFFER_BYTES ? BUFFER_BYTES : end - at;
        err = object_read(object, at, len, buffer, &bytes, error);
        if (!err && (err = file_pwrite(file, bytes, len, (int64_t)at)))
            err = fail_write(err, folder->path, error);
    }
    free(buffer);
    return err;
}

static int write_file(struct folder_store *folder, const char *path, const struct object *object,
                      struct strbuf *error) {
    struct file *file;
    ASSERT(!object->is_direct || (!object->file && (uintptr_t)object->bytes % OBJECT_ALIGNMENT == 0));
    int direct = object->is_direct ? FS_DIRECT : 0;
    int err = fs_open(folder->fs, path, FS_WRITE | FS_CREATE | FS_EXCL | direct, &file);
    if (err) return fail_write(err, path, error);
    if (!is_allowed(folder, file, error)) err = OE_INVALID;

    /* Only whole blocks can be written directly. The rest comes last, and makes the file an ordinary one. */
    size_t blocks_end = direct ? object->len - object->len % OBJECT_ALIGNMENT : 0;
    for (size_t at = 0, end; !err && at < object->len; at = end) {
        end = object->len - at > STEP_BYTES ? at + STEP_BYTES : object->len;
        if (at < blocks_end && end > blocks_end) end = blocks_end;
        err = object_store_check_cancelled(&folder->store, error);
        if (!err) err = write_step(folder, file, object, at, end, error);
        if (!err && !direct && end < object->len) file_begin_writeback(file, (int64_t)at, end - at);
        folder->store.advanced_ms = clock_mono_ms();
    }

    if (!err && (err = file_datasync(file))) err = fail_write(err, folder->path, error);
    file_unref(file);
    return err;
}

/* The file is synced, since its writer may have been killed. */
static int fail_exists(struct folder_store *folder, const char *path, struct strbuf *error) {
    return sync_folders(folder, path, error) ?: object_fail(error, OE_EXISTS, "%s exists", path);
}

static int publish_file(struct folder_store *folder, const char *partial, const char *path,
                        struct strbuf *error) {
    int err = OE_AGAIN;

    /* A delete removes folders that are empty, so also those that were created a moment ago. */
    for (int i = 0; err == OE_AGAIN && i < RENAME_ATTEMPTS; i++) {
        strbuf_reset(error);
        err = check_mounted(folder, error) ?: make_folders(folder, path, error);
        if (err) continue;

        err = fs_rename_new(folder->fs, partial, path);
        if (err == OE_EXISTS) return fail_exists(folder, path, error);
        if (err) err = fail_write(err, path, error);
    }
    return err ?: sync_folders(folder, path, error);
}

static int folder_put(struct object_store *store, const struct object *object, struct strbuf *error) {
    struct folder_store *folder = folder_of(store);
    char hash[17];
    snprintf(hash, sizeof hash, "%016" PRIx64, hash_bytes(object->name, strlen(object->name), 0));
    char *partial = xasprintf("%s/%s-%016" PRIx64, folder->partial_path, hash, clock_entropy());
    char *path = path_of(folder, object->name);

    if (!store->puts_running) store->advanced_ms = clock_mono_ms();
    store->puts_running++;

    int err = check_mounted(folder, error) ?: make_folders(folder, partial, error);
    if (err) goto out;
    if (folder->is_connectors) remove_leftovers(folder, hash, INT64_MAX);

    err = write_file(folder, partial, object, error) ?: publish_file(folder, partial, path, error);
    if (err) fs_unlink(folder->fs, partial);
out:
    store->advanced_ms = clock_mono_ms();
    store->puts_running--;
    free(path);
    free(partial);
    return err;
}

static int folder_check_free(struct object_store *store, const char *name, struct strbuf *error) {
    struct folder_store *folder = folder_of(store);
    char *path = path_of(folder, name);
    struct fs_stat status;

    /* The guard judges the way before anything is revealed about what lies at its end. */
    int err = folder->guard ? make_folders(folder, path, error) : 0;
    if (err) goto out;

    err = fs_stat(folder->fs, path, &status);
    if (!err)
        err = fail_exists(folder, path, error);
    else
        err = err == OE_NOTFOUND ? fail_absent(folder, path, error) : fail_read(err, path, error);
out:
    free(path);
    return err == OE_NOTFOUND ? 0 : err;
}

/* Removes the folders that a deleted file has left empty, and makes that durable. It shortens the path. */
static int remove_folders(struct folder_store *folder, char *path, struct strbuf *error) {
    for (;;) {
        *strrchr(path, '/') = 0;
        bool is_top = strlen(path) <= strlen(folder->path);
        int err = is_top ? OE_EXISTS : fs_remove_empty_dir(folder->fs, path);
        if (!err || err == OE_NOTFOUND) continue;

        err = fs_sync_dir(folder->fs, path);
        if (err != OE_NOTFOUND || is_top) return err ? fail_write(err, path, error) : 0;
    }
}

static int folder_delete(struct object_store *store, const char *name, struct strbuf *error) {
    struct folder_store *folder = folder_of(store);
    char *path = path_of(folder, name);

    /* It keeps a store that another program has written from becoming empty. */
    int err = check_mounted(folder, error);
    if (!err && folder->guard) err = make_folders(folder, path, error); /* which judges the way there */
    if (err) goto out;
    fs_mkdir(folder->fs, folder->partial_path);

    err = fs_unlink(folder->fs, path);
    if (err) err = err == OE_NOTFOUND ? fail_absent(folder, path, error) : fail_write(err, path, error);
    if (!err || err == OE_NOTFOUND) err = remove_folders(folder, path, error);
out:
    free(path);
    return err;
}

/* ---- reading ---- */

static int open_object(struct folder_store *folder, const char *path, struct file **file,
                       struct strbuf *error) {
    int err = fs_open(folder->fs, path, FS_READ, file);
    if (err == OE_NOTFOUND) return fail_absent(folder, path, error);
    if (err) return fail_read(err, path, error);
    return is_allowed(folder, *file, error) ? 0 : OE_INVALID;
}

static int read_range(struct file *file, const char *path, const struct object_range *range,
                      struct strbuf *error) {
    int64_t got = file_pread(file, range->to, range->len, range->at);
    if (got < 0) return fail_read((int)got, path, error);
    if ((size_t)got == range->len) return 0;
    return object_fail(error, OE_SHORT, "%s has fewer than %" PRId64 " bytes", path,
                       range->at + (int64_t)range->len);
}

static int folder_get(struct object_store *store, const char *name, const struct object_range *range,
                      struct strbuf *error) {
    struct folder_store *folder = folder_of(store);
    char *path = path_of(folder, name);
    struct file *file = NULL;

    int err = open_object(folder, path, &file, error) ?: read_range(file, path, range, error);
    file_unref(file);
    free(path);
    return err;
}

static int read_whole(struct file *file, const char *path, struct strbuf *content, struct strbuf *error) {
    int64_t size = file_size(file);
    if (size < 0) return fail_read((int)size, path, error);
    if ((uint64_t)size > content->limit)
        return object_fail(error, OE_LIMIT, "%s has more than %zu bytes", path, content->limit);

    char *to = strbuf_reserve(content, (size_t)size);
    if (!to) return fail_read(OE_NOMEM, path, error);

    int err = read_range(file, path, &(struct object_range){0, to, (size_t)size}, error);
    content->len = err ? 0 : (size_t)size;
    to[content->len] = 0;
    return err;
}

static int folder_get_all(struct object_store *store, const char *name, struct strbuf *content,
                          struct strbuf *error) {
    struct folder_store *folder = folder_of(store);
    char *path = path_of(folder, name);
    struct file *file = NULL;
    strbuf_reset(content);

    int err = open_object(folder, path, &file, error) ?: read_whole(file, path, content, error);
    file_unref(file);
    free(path);
    return err;
}

static int folder_size(struct object_store *store, const char *name, int64_t *size, struct strbuf *error) {
    struct folder_store *folder = folder_of(store);
    char *path = path_of(folder, name);
    struct fs_stat status;

    int err = fs_stat(folder->fs, path, &status);
    if (err == OE_NOTFOUND || (!err && status.is_dir))
        err = fail_absent(folder, path, error);
    else if (err)
        err = fail_read(err, path, error);
    else
        *size = status.size;
    free(path);
    return err;
}

/* ---- lists: the token of a page is the last name before it ---- */

/* The names in one folder that a page needs. Those of subfolders end with a slash, so that a walk in their
 * order meets the objects in theirs. */
struct level {
    const struct object_page *page;
    const char *folder; /* "" or "a/b/" */
    VEC(char *) names;
};

static void add_name(void *argument, const char *last_part, bool is_dir) {
    struct level *level = argument;
    const struct object_page *page = level->page;
    if (*last_part == '.') return;

    char *name = xasprintf("%s%s%s", level->folder, last_part, is_dir ? "/" : "");
    bool is_new = !page->token || strcmp(name, page->token) > 0 ||
                  (is_dir && page->depth == OBJECT_LIST_ALL && str_begins_with(page->token, name));
    if (is_new && str_begins_with(name, page->prefix) && strlen(name) <= OBJECT_NAME_MAX)
        vec_push(&level->names, name);
    else
        free(name);
}

static int add_object(struct folder_store *folder, struct object_page *page, const char *name,
                      struct strbuf *error) {
    char *path = path_of(folder, name);
    struct fs_stat status;
    int err = fs_stat(folder->fs, path, &status);
    if (!err) vec_push(&page->entries, (struct object_entry){xstrdup(name), status.size, status.mtime_ms});

    err = err && err != OE_NOTFOUND ? fail_read(err, path, error) : 0;
    free(path);
    return err;
}

static int walk(struct folder_store *folder, struct object_page *page, const char *subfolder,
                struct strbuf *error) {
    struct level level = {page, subfolder};
    char *path = path_of(folder, subfolder);
    int err = fs_list(folder->fs, path, add_name, &level);
    if (err) err = err == OE_NOTFOUND ? fail_absent(folder, path, error) : fail_read(err, path, error);
    if (!err && folder->guard) err = judge_folder(folder, path, error);
    if (err == OE_NOTFOUND) err = 0;
    sort_values(level.names.at, level.names.n);

    for (int i = 0; !err && i < level.names.n && page->entries.n < PAGE_ENTRIES; i++) {
        const char *name = level.names.at[i];
        if (name[strlen(name) - 1] != '/')
            err = add_object(folder, page, name, error);
        else if (page->depth == OBJECT_LIST_LEVEL)
            vec_push(&page->entries, (struct object_entry){xstrdup(name), .is_folder = true});
        else
            err = object_store_check_cancelled(&folder->store, error) ?: walk(folder, page, name, error);
    }

    vec_each (name, &level.names) free(*name);
    vec_free(&level.names);
    free(path);
    return err;
}

static int folder_list(struct object_store *store, struct object_page *page, struct strbuf *error) {
    struct folder_store *folder = folder_of(store);
    const char *slash = strrchr(page->prefix, '/');
    char *start = xstrndup(page->prefix, slash ? (size_t)(slash - page->prefix) : 0);
    char *subfolder = xasprintf("%s%s", start, slash ? "/" : "");

    /* A walk takes what has vanished for deleted, so the disk must be there before it and after it. */
    int err = check_mounted(folder, error);
    if (!err && (!slash || object_name_is_valid(start))) err = walk(folder, page, subfolder, error);
    if (!err) err = check_mounted(folder, error);

    if (page->entries.n == PAGE_ENTRIES) page->next_token = xstrdup(page->entries.at[PAGE_ENTRIES - 1].name);
    free(subfolder);
    free(start);
    return err;
}

/* ---- the store ---- */

static void folder_close(struct object_store *store) {
    struct folder_store *folder = folder_of(store);
    free(folder->partial_path);
    free(folder->path);
    free(folder);
}

static const struct object_store_ops folder_ops = {
    folder_prepare, folder_check_free, folder_put,  folder_delete, folder_clean,
    folder_get,     folder_get_all,    folder_size, folder_list,   folder_close,
};

struct object_store *folder_store_create(struct fs *fs, const char *path, int retry_ms) {
    size_t len = strlen(path);
    while (len > 1 && path[len - 1] == '/') len--;

    struct folder_store *folder = xmalloc(sizeof *folder);
    *folder = (struct folder_store){{&folder_ops, .retry_ms = retry_ms}, fs, .path = xstrndup(path, len)};
    folder->partial_path = path_of(folder, PARTIAL);
    return &folder->store;
}

int folder_store_open(struct fs *fs, const char *path, struct folder_guard *guard, struct object_retry *retry,
                      struct object_store **out, struct strbuf *error) {
    struct folder_store *folder = folder_of(folder_store_create(fs, path, 0));
    folder->store.retry = retry;
    folder->guard = guard;
    folder->is_connectors = true;

    int err = make_top(folder, error);
    if (err) {
        folder_close(&folder->store);
        return err;
    }
    *out = &folder->store;
    return 0;
}
