/* Files are compared by the last part of their URLs. Engines spell the same folder in several ways, and a
 * mistake must keep a file rather than delete it. */
#include "services/connect/connectors/iceberg/maintenance/garbage.h"

#include "base/io/clock.h"
#include "services/connect/connectors/iceberg/position.h"
#include "services/connect/connectors/iceberg/table/folders.h"
#include "services/connect/connectors/iceberg/table/workspace.h"

void iceberg_garbage_init(struct iceberg_garbage *garbage, const struct iceberg_table *table) {
    *garbage = (struct iceberg_garbage){table};
    hashmap_init(&garbage->files, clock_entropy());
    hashmap_init(&garbage->added_manifests, clock_entropy());
    hashmap_init(&garbage->spared_manifests, clock_entropy());
}

void iceberg_garbage_free(struct iceberg_garbage *garbage) {
    hashmap_free(&garbage->spared_manifests);
    hashmap_free(&garbage->added_manifests);
    hashmap_free(&garbage->files);
}

static const char *last_part(const char *url) { return strrchr(url, '/') ?: url; }

/* key: an end of the URL. false: the map has it already. */
static bool remember_url(struct iceberg_garbage *garbage, struct hashmap *map, const char *url,
                         const char *key) {
    if (hashmap_get(map, key, strlen(key))) return false;

    char *copy = arena_strndup(&garbage->table->workspace->arena, url, strlen(url));
    if (!copy) abort();
    hashmap_put(map, copy + (key - url), strlen(key), copy);
    return true;
}

void iceberg_garbage_add_file(struct iceberg_garbage *garbage, const char *url) {
    ASSERT(!garbage->spared_manifests.count);
    if (iceberg_folders_have(garbage->table, url))
        remember_url(garbage, &garbage->files, url, last_part(url));
}

static void spare_file(struct iceberg_garbage *garbage, const char *url) {
    hashmap_del(&garbage->files, last_part(url), strlen(last_part(url)));
}

/* Most manifests are in many snapshots. Those in *seen are not read again. */
static int visit_snapshot(struct iceberg_garbage *garbage, const struct iceberg_snapshot *snapshot,
                          struct hashmap *seen,
                          void (*visit)(struct iceberg_garbage *garbage, const char *url),
                          struct connect_error *error) {
    struct iceberg_manifests manifests = {0};
    struct iceberg_files files = {0};
    struct arena arena;
    arena_init(&arena, SIZE_MAX);
    visit(garbage, snapshot->manifest_list);
    int err = iceberg_table_read_manifests(garbage->table, snapshot, &arena, &manifests, error);

    for (int i = 0; !err && i < manifests.n; i++) {
        const struct iceberg_manifest *manifest = &manifests.at[i];
        if (!remember_url(garbage, seen, manifest->url, manifest->url)) continue;

        files.n = 0;
        visit(garbage, manifest->url);
        err = iceberg_table_read_entries(garbage->table, manifest, false, &arena, &files, error);
        vec_each (file, &files) visit(garbage, file->url);
    }

    arena_free(&arena);
    vec_free(&files);
    vec_free(&manifests);
    return err;
}

int iceberg_garbage_add_snapshot(struct iceberg_garbage *garbage, const struct iceberg_snapshot *snapshot,
                                 struct connect_error *error) {
    return visit_snapshot(garbage, snapshot, &garbage->added_manifests, iceberg_garbage_add_file, error);
}

int iceberg_garbage_spare(struct iceberg_garbage *garbage, const struct iceberg_snapshot *snapshot,
                          struct connect_error *error) {
    if (!snapshot || !garbage->files.count) return 0;

    int err = visit_snapshot(garbage, snapshot, &garbage->spared_manifests, spare_file, error);
    garbage->has_failed |= err != 0;
    return err;
}

int iceberg_garbage_delete(struct iceberg_garbage *garbage, struct connect_error *error) {
    ASSERT(!garbage->has_failed);
    int err = iceberg_garbage_spare(garbage, garbage->table->metadata->current, error);

    struct iceberg_position position;
    iceberg_position_read(garbage->table->metadata, &position);
    if (position.tombstones.url) spare_file(garbage, position.tombstones.url);
    iceberg_position_free(&position);

    const char *url;
    for (size_t at = 0; !err && (url = hashmap_next_value(&garbage->files, &at));) {
        err = iceberg_store_delete(garbage->table->store, url, error);
        if (err == OE_EXISTS) err = 0; /* it goes as an orphan when its lock has ended */
    }
    return err;
}
