/* A commit puts version N + 1, which the store refuses if it exists. Old versions are deleted, so a writer
 * that was frozen can still put a number that has been used. That file is never the highest, and the list
 * after each put tells its writer so. */
#include "services/connect/connectors/iceberg/catalog/built_in.h"

#include <inttypes.h>

#include "base/container_of.h"
#include "base/io/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/number.h"

#define VERSION_SUFFIX ".metadata.json"

enum { DELETES_MAX = 10 }; /* the most old versions that are deleted after one commit */
enum { HINT_MAX = 64 };    /* bytes */

struct built_in_catalog {
    struct iceberg_catalog base;
    struct iceberg_store *store;
    const char *namespace;
    struct connect_task *task;
    bool has_probed;
};

/* What a list of one table's versions has shown. */
struct versions {
    char *folder;
    VEC(int64_t) numbers;
    int64_t highest; /* 0: there is none */
    int64_t highest_bytes;
};

static struct built_in_catalog *catalog_of(struct iceberg_catalog *base) {
    return container_of(base, struct built_in_catalog, base);
}

/* ---- versions ---- */

static struct versions locate_versions(const struct built_in_catalog *catalog, const char *table) {
    return (struct versions){
        xasprintf("%s/%s/%s/metadata", iceberg_store_url(catalog->store), catalog->namespace, table)};
}

static void free_versions(struct versions *versions) {
    vec_free(&versions->numbers);
    free(versions->folder);
}

static char *version_url(const struct versions *versions, int64_t number) {
    return xasprintf("%s/v%" PRId64 VERSION_SUFFIX, versions->folder, number);
}

/* 0: the file is no version. */
static int64_t version_number(const char *name) {
    const char *dot = strchrnul(name, '.');
    int64_t number = 0;
    if (name[0] == 'v' && name[1] != '0' && !strcmp(dot, VERSION_SUFFIX))
        number_parse((struct kstr){name + 1, (int32_t)(dot - name - 1)}, 1, INT64_MAX - 1, &number);
    return number;
}

static int note_version(void *arg, const struct object_entry *entry) {
    struct versions *versions = arg;
    int64_t number = version_number(entry->name);
    if (number) vec_push(&versions->numbers, number);
    if (number > versions->highest) versions->highest = number;
    if (number == versions->highest) versions->highest_bytes = entry->size;
    return 0;
}

static int list_versions(struct built_in_catalog *catalog, struct versions *versions,
                         struct connect_error *error) {
    return iceberg_store_list(catalog->store, versions->folder, "v", note_version, versions, error);
}

/* ---- the version hint ---- */

/* version: the URL of the current one. A hint that a killed or a slower writer has left behind lasts until
 * the next load. The sink never trusts it, so a failure is only a warning. */
static void write_hint(struct built_in_catalog *catalog, const char *version, bool may_be_right) {
    const char *name = strrchr(version, '/') + 1;
    char *url = xasprintf("%.*sversion-hint.text", (int)(name - version), version);
    struct strbuf wanted = {.limit = HINT_MAX}, found = wanted;
    strbuf_add_int(&wanted, version_number(name)); /* DuckDB would take a newline for a part of it */

    struct connect_error error;
    bool is_right = may_be_right && !iceberg_store_read(catalog->store, url, &found, &error) &&
                    !strcmp(strbuf_str(&found), strbuf_str(&wanted));
    int err = is_right ? 0 : iceberg_store_replace(catalog->store, url, &wanted, &error);
    if (err == OE_EXISTS)
        catalog->task->warn(catalog->task,
                            "Readers without a catalog may see an old version of a table: the bucket locks "
                            "%s against changes. Let them read through the catalog.",
                            url);
    else if (err == OE_INVALID)
        catalog->task->warn(catalog->task,
                            "Readers without a catalog may see an old version of a table: the sink cannot "
                            "replace %s. Check its rights in the store.",
                            url);

    strbuf_free(&found);
    strbuf_free(&wanted);
    free(url);
}

/* ---- loading ---- */

int iceberg_built_in_locate(struct iceberg_store *store, const char *namespace, const char *table, char **url,
                            int64_t *bytes, struct connect_error *error) {
    struct built_in_catalog catalog = {.store = store, .namespace = namespace};
    struct versions versions = locate_versions(&catalog, table);
    int err = list_versions(&catalog, &versions, error);
    if (!err && !versions.highest)
        err = connect_fail(error, OE_NOTFOUND, "%s has no table.", versions.folder);

    *url = err ? NULL : version_url(&versions, versions.highest);
    *bytes = versions.highest_bytes;
    free_versions(&versions);
    return err;
}

int iceberg_built_in_parse(const struct strbuf *text, const char *url, struct iceberg_metadata **out,
                           struct connect_error *error) {
    struct connect_error cause;
    if (iceberg_metadata_parse(text, url, out, &cause))
        return connect_fail(error, OE_INVALID,
                            "%s If the file is damaged, move it away. The version before it "
                            "then applies, and the sink reads the missing records again.",
                            cause.message);

    /* A writer of a copy would change the files of the original. */
    const char *name = iceberg_url_beneath(url, (*out)->location);
    if (name && connect_name_after(name, "metadata/v")) return 0;

    connect_fail(
        error, OE_INVALID,
        "%s belongs to a table at %s. Iceberg's paths are absolute, so a table cannot be moved or copied. "
        "Use that location, or start a new table with another iceberg.namespace.",
        url, (*out)->location);
    iceberg_metadata_free(*out);
    *out = NULL;
    return OE_INVALID;
}

static int load_table(struct iceberg_catalog *base, const char *table, struct iceberg_metadata **out,
                      struct connect_error *error) {
    struct built_in_catalog *catalog = catalog_of(base);
    struct strbuf text;
    strbuf_init(&text, ICEBERG_METADATA_MAX);
    char *url;
    int64_t bytes;
    *out = NULL;

    int err = iceberg_built_in_locate(catalog->store, catalog->namespace, table, &url, &bytes, error);
    if (err) goto out;

    err = iceberg_store_read(catalog->store, url, &text, error);
    if (err == OE_NOTFOUND) err = OE_AGAIN; /* it has become an old version since the list */
    if (!err) err = iceberg_built_in_parse(&text, url, out, error);
    if (!err) write_hint(catalog, url, true);
out:
    free(url);
    strbuf_free(&text);
    return err;
}

/* ---- committing ---- */

/* Without this, two writers could both believe that they have written a version. */
static int probe_store(struct built_in_catalog *catalog, const char *folder, struct connect_error *error) {
    char *url = xasprintf("%s/probe-%016" PRIx64, folder, clock_entropy());
    int err =
        iceberg_store_write(catalog->store, url, &(struct strbuf){(char *)"first", strlen("first")}, error);
    if (err) goto out;

    err =
        iceberg_store_write(catalog->store, url, &(struct strbuf){(char *)"second", strlen("second")}, error);
    catalog->has_probed = err == OE_EXISTS;
    if (!err)
        err = connect_fail(
            error, OE_INVALID,
            "%s overwrites objects despite If-None-Match, so a commit could be lost. Use a store with "
            "conditional writes, or an outside catalog (iceberg.catalog.uri).",
            iceberg_store_url(catalog->store));

    struct connect_error ignored;
    iceberg_store_delete(catalog->store, url, &ignored);
out:
    free(url);
    return catalog->has_probed ? 0 : err;
}

/* A failure or a lock leaves them for a later commit. */
static void delete_old_versions(struct built_in_catalog *catalog, const struct versions *versions) {
    struct connect_error error;
    int err = 0;

    for (int i = 0, deleted = 0; !err && i < versions->numbers.n && deleted < DELETES_MAX; i++) {
        if (versions->numbers.at[i] > versions->highest - ICEBERG_VERSIONS_KEPT) continue;

        char *url = version_url(versions, versions->numbers.at[i]);
        err = iceberg_store_delete(catalog->store, url, &error);
        free(url);
        deleted++;
    }
    if (err == OE_INVALID)
        LOG_LIMITED(
            LOG_WARN, "connect",
            "old versions of an Iceberg table cannot be deleted: check the sink's rights in its store");
}

/* versions: as listed after the put. */
static int check_is_current(struct built_in_catalog *catalog, const struct versions *versions, int64_t number,
                            const char *url, struct connect_error *error) {
    if (versions->highest > number)
        return connect_fail(error, OE_EXISTS, "Another writer has committed to the table.");
    if (versions->highest < number)
        return connect_fail(error, OE_INVALID,
                            "%s is not listed just after it was written. Use a store with "
                            "list-after-write consistency, or an outside catalog (iceberg.catalog.uri).",
                            url);

    bool has_base = number == 1;
    for (int i = 0; i < versions->numbers.n; i++) has_base |= versions->numbers.at[i] == number - 1;
    if (has_base) return 0;

    /* It would name files that are gone, and hide a new table of the same name. */
    return iceberg_store_delete(catalog->store, url, error)
               ?: connect_fail(error, OE_EXISTS, "The table has been deleted.");
}

static int put_version(struct built_in_catalog *catalog, const char *table, int64_t number,
                       const struct strbuf *text, struct iceberg_metadata **out,
                       struct connect_error *error) {
    *out = NULL;
    if (!strbuf_ok(text))
        return connect_fail(error, OE_INVALID,
                            "The table's metadata has outgrown %d MiB. Let snapshots expire with "
                            "iceberg.maintenance.interval-ms.",
                            ICEBERG_METADATA_MAX >> 20);

    struct versions versions = locate_versions(catalog, table);
    char *url = version_url(&versions, number);
    int err = iceberg_metadata_parse(text, url, out, error);
    if (!err && !catalog->has_probed) err = probe_store(catalog, versions.folder, error);
    if (!err) err = iceberg_store_write_exclusive(catalog->store, url, text, error);
    if (!err) err = list_versions(catalog, &versions, error);
    if (!err) err = check_is_current(catalog, &versions, number, url, error);

    if (err) {
        iceberg_metadata_free(*out);
        *out = NULL;
    } else {
        write_hint(catalog, url, false);
        delete_old_versions(catalog, &versions);
    }
    free(url);
    free_versions(&versions);
    return err;
}

/* Version 4, as in RFC 9562. */
static char *draw_uuid(void) {
    uint64_t high = clock_entropy(), low = clock_entropy();
    return xasprintf("%08x-%04x-4%03x-%04x-%012" PRIx64, (unsigned)(high >> 32),
                     (unsigned)(high >> 16) & 0xffff, (unsigned)high & 0xfff,
                     0x8000 | ((unsigned)low & 0x3fff), low >> 16);
}

static int create_table(struct iceberg_catalog *base, const char *table,
                        const struct iceberg_new_table *draft, struct connect_error *error) {
    struct json json = {.out.limit = ICEBERG_METADATA_MAX};
    char *uuid = draw_uuid();
    iceberg_metadata_write_first(draft, uuid, clock_wall_ms(), &json);

    struct iceberg_metadata *first;
    int err = put_version(catalog_of(base), table, 1, &json.out, &first, error);
    iceberg_metadata_free(first);
    free(uuid);
    strbuf_free(&json.out);
    return err;
}

static int commit_update(struct iceberg_catalog *catalog, const char *table,
                         const struct iceberg_metadata *base, const struct iceberg_update *update,
                         struct iceberg_metadata **out, struct connect_error *error) {
    int64_t number = version_number(strrchr(base->url, '/') + 1);
    ASSERT(number);

    struct json json = {.out.limit = ICEBERG_METADATA_MAX};
    iceberg_metadata_write_next(base, update, &json);
    int err = put_version(catalog_of(catalog), table, number + 1, &json.out, out, error);
    strbuf_free(&json.out);
    return err;
}

static void close_catalog(struct iceberg_catalog *base) { free(catalog_of(base)); }

struct iceberg_catalog *iceberg_built_in_catalog_open(struct connect_task *task, struct iceberg_store *store,
                                                      const char *namespace) {
    struct built_in_catalog *catalog = xmalloc(sizeof *catalog);
    *catalog = (struct built_in_catalog){
        {load_table, create_table, commit_update, close_catalog}, store, namespace, task};
    return &catalog->base;
}
