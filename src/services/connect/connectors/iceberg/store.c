#include "services/connect/connectors/iceberg/store.h"

#include <inttypes.h>

#include "base/io/clock.h"
#include "base/mem.h"
#include "services/connect/config/problems.h"
#include "services/connect/connectors/objects/target.h"

enum { SENTENCE_MAX = 8192, DOWNLOAD_STEP = 8 << 20 };

/* A folder or prefix that has passed the guards. */
struct root {
    char *url;
    char *top_url; /* URL of the target's directory or bucket, to which its objects' names are relative */
    char *top, *prefix; /* the directory or the bucket's name, and the prefix; the target borrows them */
    struct object_target target;
    bool is_for_job;
};

struct iceberg_store {
    struct connect_task *task;
    const struct iceberg_settings *settings;
    VEC(struct root *) roots; /* the configured one first */
    struct strbuf why;
};

/* ---- URLs ---- */

enum store_kind { IN_DIRECTORY, IN_S3, IN_AZURE, IN_GOOGLE };

/* As the readers of tables spell them. In Azure's, the bucket is CONTAINER@ACCOUNT.HOST. */
static const struct {
    const char *scheme;
    enum store_kind kind;
} bucket_schemes[] = {{"s3://", IN_S3},       {"s3a://", IN_S3},     {"gs://", IN_GOOGLE},
                      {"abfss://", IN_AZURE}, {"abfs://", IN_AZURE}, {"wasbs://", IN_AZURE},
                      {"wasb://", IN_AZURE}};

static enum store_kind kind_of(const char *url) {
    for (size_t i = 0; i < sizeof bucket_schemes / sizeof *bucket_schemes; i++)
        if (connect_name_after(url, bucket_schemes[i].scheme)) return bucket_schemes[i].kind;
    return IN_DIRECTORY;
}

/* A file's path with one slash before it, or a bucket and key with none. NULL: it is neither. */
static const char *skip_scheme(const char *url) {
    const char *key = kind_of(url) == IN_DIRECTORY ? NULL : strstr(url, "://") + 3;
    if (key) return *key == '/' ? NULL : key;

    const char *path = connect_name_after(url, "file://") ?: connect_name_after(url, "file:") ?: url;
    return *path == '/' ? path : NULL;
}

/* The storage account in a URL of Azure; empty if it has none. */
static struct kstr account_of(const char *url) {
    const char *at = strpbrk(skip_scheme(url), "@/");
    return at && *at == '@' ? (struct kstr){at + 1, (int32_t)strcspn(at + 1, "./")} : KSTR("");
}

const char *iceberg_url_beneath(const char *url, const char *folder) {
    if (kind_of(url) != kind_of(folder)) return NULL;

    const char *path = skip_scheme(url), *folder_path = skip_scheme(folder);
    const char *rest = path && folder_path ? connect_name_after(path, folder_path) : NULL;
    return rest && *rest == '/' ? rest + 1 : NULL;
}

/* Without empty parts and ".", so that each spelling of a directory finds the same tables. */
static char *directory_url(const char *path) {
    struct strbuf url;
    strbuf_init(&url, SIZE_MAX);
    strbuf_adds(&url, "file://");

    for (size_t len; *(path += strspn(path, "/")); path += len) {
        len = strcspn(path, "/");
        if (len > 1 || *path != '.') strbuf_addf(&url, "/%.*s", (int)len, path);
    }
    return strbuf_detach(&url);
}

/* ---- roots ---- */

static void free_root(struct root *root) {
    object_target_close(&root->target);
    free(root->top);
    free(root->prefix);
    free(root->top_url);
    free(root->url);
    free(root);
}

/* The text that names the place's directory or bucket. */
static const char **top_of(struct object_sink_settings *place) {
    if (place->directory) return &place->directory;
    return place->cloud.bucket ? &place->cloud.bucket : &place->s3.bucket;
}

/* bucket_url: as a catalog has spelled it; or null. */
static int add_root(struct iceberg_store *store, struct object_sink_settings place, struct kstr bucket_url,
                    struct connect_error *error) {
    struct root *root = xcalloc(1, sizeof *root);
    if (place.directory) root->top_url = directory_url(place.directory);
    root->top = xstrdup(place.directory ? skip_scheme(root->top_url) ?: "/" : *top_of(&place));
    root->prefix = xasprintf("%.*s", place.prefix.len, place.prefix.s);
    *top_of(&place) = root->top;
    place.prefix.s = root->prefix;

    int err = object_target_open(&root->target, store->task, store->settings->config, &place, error);
    if (err) {
        free_root(root);
        return err;
    }

    if (bucket_url.len < 0) bucket_url = kstr_of(root->target.reader_url);
    if (!place.directory) root->top_url = xstrndup(bucket_url.s, (size_t)bucket_url.len);
    root->url = xasprintf("%s%s%s", root->top_url, *root->prefix ? "/" : "", root->prefix);
    vec_push(&store->roots, root);
    return 0;
}

static int check_place(const struct iceberg_store *store, const struct object_sink_settings *place,
                       struct connect_error *error) {
    struct arena arena;
    arena_init(&arena, SIZE_MAX);
    struct connect_problems problems = {&arena};
    object_sink_validate_store(place, store->settings->config, store->task->guards, &problems);

    int err = 0;
    if (problems.all.n) err = connect_fail(error, OE_INVALID, "%s", problems.all.at[0].text);
    connect_problems_free(&problems);
    arena_free(&arena);
    return err;
}

static int admit(struct iceberg_store *store, const char *location, bool is_for_job,
                 struct connect_error *error) {
    static const char *const kinds[] = {"a directory", "in S3", "in the connector's storage account of Azure",
                                        "in Google Cloud Storage"};
    const char *path = skip_scheme(location), *own_url = iceberg_store_url(store);
    enum store_kind kind = kind_of(own_url);
    if (!path || kind_of(location) != kind ||
        (kind == IN_AZURE && !kstr_equal(account_of(location), account_of(own_url))))
        return connect_fail(
            error, OE_INVALID,
            "The catalog has put the table at %s, which is not %s. Give the connector the catalog's store.",
            location, kinds[kind]);

    vec_each (root, &store->roots) {
        if ((*root)->is_for_job && !is_for_job) continue;
        if (iceberg_url_beneath(location, (*root)->url) || kstr_is(kstr_of(skip_scheme((*root)->url)), path))
            return 0;
    }

    struct object_sink_settings place = store->settings->objects;
    const char *slash = strchrnul(path, '/');
    char *bucket = xstrndup(path, strcspn(path, kind == IN_AZURE ? "@" : "/"));
    *top_of(&place) = place.directory ? path : bucket;
    place.prefix = place.directory ? KSTR("") : kstr_of(slash + (*slash == '/'));

    struct connect_error cause;
    struct kstr bucket_url = {location, (int32_t)(slash - location)};
    int err = check_place(store, &place, &cause) ?: add_root(store, place, bucket_url, &cause);
    free(bucket);
    if (err)
        return connect_fail(error, err, "The catalog has put the table at %s: %s", location, cause.message);
    store->roots.at[store->roots.n - 1]->is_for_job = is_for_job;
    return 0;
}

int iceberg_store_admit(struct iceberg_store *store, const char *location, struct connect_error *error) {
    return admit(store, location, false, error);
}

int iceberg_store_admit_for_job(struct iceberg_store *store, const char *folder,
                                struct connect_error *error) {
    return admit(store, folder, true, error);
}

void iceberg_store_end_job(struct iceberg_store *store) {
    int kept = 0;
    vec_each (root, &store->roots) {
        if ((*root)->is_for_job)
            free_root(*root);
        else
            store->roots.at[kept++] = *root;
    }
    store->roots.n = kept;
}

int iceberg_store_open(struct connect_task *task, const struct iceberg_settings *settings,
                       struct iceberg_store **out, struct connect_error *error) {
    struct iceberg_store *store = xmalloc(sizeof *store);
    *store = (struct iceberg_store){task, settings};
    strbuf_init(&store->why, SENTENCE_MAX);

    int err = add_root(store, settings->objects, KSTR_NULL, error);
    if (err) iceberg_store_close(store);
    *out = err ? NULL : store;
    return err;
}

void iceberg_store_close(struct iceberg_store *store) {
    if (!store) return;

    vec_each (root, &store->roots) free_root(*root);
    vec_free(&store->roots);
    strbuf_free(&store->why);
    free(store);
}

const char *iceberg_store_url(const struct iceberg_store *store) { return store->roots.at[0]->url; }

/* ---- files ---- */

/* NULL: the URL is outside the roots, which is OE_INVALID. A name with ".." is left for the store to
 * refuse. */
static struct object_store *locate_file(struct iceberg_store *store, const char *url, const char **name,
                                        struct connect_error *error) {
    vec_each (root, &store->roots) {
        if (!iceberg_url_beneath(url, (*root)->url)) continue;
        *name = iceberg_url_beneath(url, (*root)->top_url);
        return (*root)->target.store;
    }
    connect_fail(error, OE_INVALID,
                 "The file %s is outside the table's location and the connector's store, %s.", url,
                 iceberg_store_url(store));
    return NULL;
}

/* Takes the result of a call to an object store. */
static int finish_call(struct iceberg_store *store, int err, struct connect_error *error) {
    if (err == OE_SHORT || err == OE_LIMIT) err = OE_INVALID;
    return err ? connect_fail(error, err, "%s.", strbuf_str(&store->why)) : 0;
}

static int fail_local(int err, const char *path, struct connect_error *error) {
    return connect_fail(error, OE_AGAIN,
                        "Cannot use the temporary file %s: %s. Free some space there, or set $TMPDIR.", path,
                        oerr_text(err));
}

int iceberg_store_read(struct iceberg_store *store, const char *url, struct strbuf *content,
                       struct connect_error *error) {
    const char *name;
    struct object_store *objects = locate_file(store, url, &name, error);
    if (!objects) return OE_INVALID;
    return finish_call(store, object_store_get_all(objects, name, content, &store->why), error);
}

static int put_object(struct iceberg_store *store, const char *url, struct object object,
                      struct connect_error *error) {
    struct object_store *objects = locate_file(store, url, &object.name, error);
    if (!objects) return OE_INVALID;
    return finish_call(store, object_store_put(objects, &object, &store->why), error);
}

int iceberg_store_write(struct iceberg_store *store, const char *url, const struct strbuf *content,
                        struct connect_error *error) {
    if (!strbuf_ok(content)) return connect_fail(error, OE_AGAIN, "There is no memory for %s.", url);
    return put_object(store, url, (struct object){.bytes = strbuf_str(content), .len = content->len}, error);
}

int iceberg_store_write_exclusive(struct iceberg_store *store, const char *url, const struct strbuf *content,
                                  struct connect_error *error) {
    ASSERT(strbuf_ok(content));
    struct object object = {.bytes = strbuf_str(content), .len = content->len, .needs_condition = true};
    return put_object(store, url, object, error);
}

int iceberg_store_replace(struct iceberg_store *store, const char *url, const struct strbuf *content,
                          struct connect_error *error) {
    struct object object = {.bytes = strbuf_str(content), .len = content->len, .replaces = true};
    if (!store->settings->objects.directory) return put_object(store, url, object, error);

    char *new_url = xasprintf("%s-%016" PRIx64, url, clock_entropy());
    int err = iceberg_store_write(store, new_url, content, error);
    if (!err && (err = fs_rename(fs_real(), skip_scheme(new_url), skip_scheme(url)))) {
        fs_unlink(fs_real(), skip_scheme(new_url));
        err = connect_fail(error, OE_INVALID, "Cannot replace %s: %s.", url, oerr_text(err));
    }
    free(new_url);
    return err;
}

int iceberg_store_download(struct iceberg_store *store, const char *url, int64_t bytes, const char *path,
                           struct connect_error *error) {
    const char *name;
    struct object_store *objects = locate_file(store, url, &name, error);
    if (!objects) return OE_INVALID;

    struct file *file;
    int err = fs_open(fs_real(), path, FS_WRITE | FS_CREATE | FS_EXCL, &file);
    if (err) return fail_local(err, path, error);

    char *buffer = xmalloc(DOWNLOAD_STEP);
    for (int64_t at = 0; !err && at < bytes; at += DOWNLOAD_STEP) {
        size_t len = bytes - at < DOWNLOAD_STEP ? (size_t)(bytes - at) : DOWNLOAD_STEP;
        err = finish_call(store, object_store_get(objects, name, at, buffer, len, &store->why), error);
        if (!err && (err = file_pwrite(file, buffer, len, at))) err = fail_local(err, path, error);
        if (store->task->is_stopping) err = OE_CLOSED;
    }
    free(buffer);
    file_unref(file);
    return err;
}

int iceberg_store_upload(struct iceberg_store *store, const char *url, const char *path, int64_t *bytes,
                         struct connect_error *error) {
    struct file *file;
    int err = fs_open(fs_real(), path, FS_READ, &file);
    if (err) return fail_local(err, path, error);

    *bytes = file_size(file);
    if (*bytes < 0)
        err = fail_local((int)*bytes, path, error);
    else
        err = put_object(store, url, (struct object){.file = file, .len = (size_t)*bytes}, error);
    file_unref(file);
    return err;
}

int iceberg_store_delete(struct iceberg_store *store, const char *url, struct connect_error *error) {
    const char *name;
    struct object_store *objects = locate_file(store, url, &name, error);
    if (!objects) return OE_INVALID;
    if (store->task->is_stopping) return OE_CLOSED;
    return finish_call(store, object_store_delete_unless_locked(objects, name, &store->why), error);
}

struct listing {
    size_t folder_len; /* within an object's name */
    object_visitor *visit;
    void *arg;
};

static int visit_relative(void *arg, const struct object_entry *entry) {
    const struct listing *listing = arg;
    struct object_entry relative = *entry;
    relative.name += listing->folder_len;
    return listing->visit(listing->arg, &relative);
}

int iceberg_store_list(struct iceberg_store *store, const char *folder, const char *prefix,
                       object_visitor *visit, void *arg, struct connect_error *error) {
    char *url = xasprintf("%s/%s", folder, prefix);
    const char *start;
    struct object_store *objects = locate_file(store, url, &start, error);

    int err = OE_INVALID;
    if (objects) {
        struct listing listing = {strlen(start) - strlen(prefix), visit, arg};
        err = object_store_list(objects, start, OBJECT_LIST_LEVEL, visit_relative, &listing, &store->why);
        err = finish_call(store, err, error);
    }
    free(url);
    return err;
}

int64_t iceberg_store_now_ms(struct iceberg_store *store) {
    int64_t now_ms = clock_wall_ms(), stores_ms;
    vec_each (root, &store->roots) {
        if (object_store_now((*root)->target.store, &stores_ms) && stores_ms < now_ms) now_ms = stores_ms;
    }
    return now_ms;
}

int iceberg_store_clean(struct iceberg_store *store, int64_t before_ms, struct connect_error *error) {
    /* To S3 a connector sends each file in one request, and the other clouds clean up by themselves. */
    if (!store->settings->objects.directory) return 0;

    int err = 0;
    for (int i = 0; !err && i < store->roots.n; i++)
        err = object_store_clean(store->roots.at[i]->target.store, before_ms, NULL, &store->why);
    return finish_call(store, err, error);
}
