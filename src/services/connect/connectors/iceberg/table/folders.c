#include "services/connect/connectors/iceberg/table/folders.h"

#include <inttypes.h>

#include "base/hashmap.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "services/connect/connectors/iceberg/table/workspace.h"

static const struct {
    const char *name, *property;
} folders[ICEBERG_FOLDERS] = {{"data", "write.data.path"}, {"metadata", "write.metadata.path"}};

/* The configured directory may have any name. Elsewhere, each part must be one that an object's name can
 * have. */
static int admit_path(const struct iceberg_table *table, const char *path, struct connect_error *error) {
    const char *own = iceberg_store_url(table->store), *scheme_end = strstr(path, "://");
    const char *parts = scheme_end ? scheme_end + 3 : connect_name_after(path, "file:") ?: path;
    parts = iceberg_url_beneath(path, own) ?: parts + (*parts == '/');

    if (strcmp(path, own) != 0 && !object_name_is_valid(parts))
        return connect_fail(error, OE_INVALID, "A part of %s is empty, begins with a dot, or is not text.",
                            path);
    return iceberg_store_admit(table->store, path, error);
}

int iceberg_folders_follow(struct iceberg_table *table, struct connect_error *error) {
    memset(table->paths, 0, sizeof table->paths);
    for (enum iceberg_folder folder = 0; folder < ICEBERG_FOLDERS; folder++) {
        struct kstr text = kstr_of(iceberg_metadata_property(table->metadata, folders[folder].property));
        while (text.len > 0 && text.s[text.len - 1] == '/') text.len--;
        if (text.len <= 0) continue;

        const char *path = arena_strndup(&table->metadata->arena, text.s, (size_t)text.len);
        if (!path) return connect_fail(error, OE_AGAIN, "There is no memory for the table's metadata.");

        int err = admit_path(table, path, error);
        if (err && err != OE_INVALID) return err;

        /* Readers find a file wherever it is. */
        if (err)
            table->task->warn(table->task, "Table %s.%s: its %s is ignored, and new files are in %s. %s",
                              table->settings->namespace, table->name, folders[folder].property,
                              table->metadata->location, error->message);
        else
            table->paths[folder] = path;
    }
    return 0;
}

/* ---- names ---- */

const char *iceberg_folder_url(const struct iceberg_table *table, enum iceberg_folder folder,
                               struct arena *arena) {
    return table->paths[folder]
               ?: arena_printf(arena, "%s/%s", table->metadata->location, folders[folder].name);
}

/* In a folder that tables may share, a name must stand for the whole UUID. Those of version 7 begin with the
 * time, so that a table would take the files of one from the same minute for its orphans. */
static const char *make_shared_prefix(const struct iceberg_table *table, struct arena *arena) {
    return arena_printf(arena, ICEBERG_ENGINE_NAME "-%016" PRIx64 "-",
                        hash_bytes(table->uuid, strlen(table->uuid), 0));
}

const char *iceberg_folder_prefix(const struct iceberg_table *table, enum iceberg_folder folder,
                                  struct arena *arena) {
    if (table->paths[folder]) return make_shared_prefix(table, arena);

    /* SeaweedFS's table buckets take only UUID.avro and UUID-mN.avro in the folder metadata. So a name there
     * is a UUID of version 8, which no other engine draws. */
    unsigned mark = (unsigned)strtoul(table->uuid, NULL, 16);
    if (folder == ICEBERG_METADATA_FOLDER) return arena_printf(arena, "%08x-077a-8", mark);
    return arena_printf(arena, ICEBERG_ENGINE_NAME "-%08x-", mark);
}

const char *iceberg_folder_new_url(const struct iceberg_table *table, enum iceberg_folder folder,
                                   const char *suffix, struct arena *arena) {
    uint64_t high = clock_entropy(), low = clock_entropy();
    return arena_printf(arena, "%s/%s%03x-%04x-%012" PRIx64 "%s", iceberg_folder_url(table, folder, arena),
                        iceberg_folder_prefix(table, folder, arena), (unsigned)high & 0xfff,
                        0x8000 | ((unsigned)low & 0x3fff), low >> 16, suffix);
}

/* ---- existing files ---- */

bool iceberg_folders_have(const struct iceberg_table *table, const char *url) {
    for (enum iceberg_folder folder = 0; folder < ICEBERG_FOLDERS; folder++)
        if (table->paths[folder] && iceberg_url_beneath(url, table->paths[folder])) return true;
    return iceberg_url_beneath(url, table->metadata->location);
}

int iceberg_folders_admit_file(const struct iceberg_table *table, enum iceberg_folder kind, const char *url,
                               struct connect_error *error) {
    /* Only in an outside catalog can the paths change. */
    const char *slash = strrchr(url, '/');
    if (!table->settings->catalog_uri || !slash || iceberg_folders_have(table, url)) return 0;

    /* Each admitted folder keeps its connections, and other engines may use one for each data file. Only
     * upserts cannot do without those files. */
    bool is_needed = kind == ICEBERG_METADATA_FOLDER || table->settings->upserts;
    if (!is_needed && !connect_name_after(slash + 1, make_shared_prefix(table, &table->workspace->arena)))
        return 0;

    char *folder = xstrndup(url, (size_t)(slash - url));
    int err = iceberg_store_admit_for_job(table->store, folder, error);
    free(folder);
    return err;
}
