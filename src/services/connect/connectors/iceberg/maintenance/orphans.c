/* An orphan is a file of the sink's that no snapshot reaches. A commit that fails or is killed leaves some,
 * and so does an expiry that is killed. */
#include "base/mem.h"
#include "services/connect/connectors/iceberg/maintenance/garbage.h"
#include "services/connect/connectors/iceberg/maintenance/maintenance.h"
#include "services/connect/connectors/iceberg/table/folders.h"
#include "services/connect/connectors/iceberg/table/workspace.h"

enum { SNAPSHOTS_READ_MAX = 2500 };

struct search {
    struct iceberg_garbage garbage;
    const char *folder;
    int64_t before_ms;
    bool reads_all; /* snapshots, so that it need not trust the files' times to keep live ones */
};

static int add_if_old(void *arg, const struct object_entry *entry) {
    struct search *search = arg;
    if (entry->modified_ms <= 0 || entry->modified_ms >= search->before_ms) return 0;

    char *url = xasprintf("%s/%s", search->folder, entry->name);
    iceberg_garbage_add_file(&search->garbage, url);
    free(url);
    return 0;
}

static int search_folder(struct search *search, enum iceberg_folder folder, struct connect_error *error) {
    const struct iceberg_table *table = search->garbage.table;
    struct arena *arena = &table->workspace->arena;
    search->folder = iceberg_folder_url(table, folder, arena);
    return iceberg_store_list(table->store, search->folder, iceberg_folder_prefix(table, folder, arena),
                              add_if_old, search, error);
}

/* Those that do not extend a parent usually reach all old files, so that no others need to be read. */
static int spare_snapshots(struct search *search, struct connect_error *error) {
    const struct iceberg_metadata *metadata = search->garbage.table->metadata;
    int err = 0;
    for (int i = 0; !err && i < metadata->snapshots_n; i++)
        if (!iceberg_snapshot_extends_parent(metadata, &metadata->snapshots[i]))
            err = iceberg_garbage_spare(&search->garbage, &metadata->snapshots[i], error);

    for (int i = 0; !err && search->reads_all && i < metadata->snapshots_n; i++)
        err = iceberg_garbage_spare(&search->garbage, &metadata->snapshots[i], error);
    return err;
}

/* A long history would take too long to read. Then only files that are much older than the snapshots which
 * stay unread count, since those cannot have added them. */
static struct search plan_search(const struct iceberg_metadata *metadata, int64_t now_ms) {
    bool reads_all = metadata->snapshots_n <= SNAPSHOTS_READ_MAX;
    int64_t oldest_ms = now_ms;
    for (int i = 0; !reads_all && i < metadata->snapshots_n; i++) {
        const struct iceberg_snapshot *snapshot = &metadata->snapshots[i];
        if (snapshot->time_ms < oldest_ms && iceberg_snapshot_extends_parent(metadata, snapshot))
            oldest_ms = snapshot->time_ms;
    }
    return (struct search){.before_ms = oldest_ms - ICEBERG_ORPHAN_MS, .reads_all = reads_all};
}

/* Nessie serves a table's current snapshot as if it had no parent, and keeps the others in its own commits
 * and branches. Their files would look like orphans. */
static bool may_hide_snapshots(const struct iceberg_metadata *metadata) {
    const struct iceberg_snapshot *current = metadata->current;
    return metadata->snapshots_n == 1 && current && current->sequence > 1 &&
           current->parent_id == ICEBERG_NO_SNAPSHOT;
}

int iceberg_delete_orphans(struct iceberg_table *table, struct connect_error *error) {
    struct search search = plan_search(table->metadata, iceberg_store_now_ms(table->store));
    iceberg_garbage_init(&search.garbage, table);

    /* The table is loaded after the lists, so that it has every commit of a file in them. */
    int err = search_folder(&search, ICEBERG_DATA_FOLDER, error)
                  ?: search_folder(&search, ICEBERG_METADATA_FOLDER, error);
    if (!err) err = iceberg_table_reload(table, error);
    if (!err && !may_hide_snapshots(table->metadata))
        err = spare_snapshots(&search, error) ?: iceberg_garbage_delete(&search.garbage, error);
    if (!err) err = iceberg_store_clean(table->store, search.before_ms, error);

    iceberg_garbage_free(&search.garbage);
    return err;
}
