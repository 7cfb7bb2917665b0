/* A writer's view of one table: the last version that it has seen, and the files of its snapshots. It belongs
 * to the task's thread, and calls block. Errors are those of data/error.h, and OE_NOTFOUND if a file is
 * missing: another writer may have expired it. Arenas have no limit. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_ICEBERG_TABLE_TABLE_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_ICEBERG_TABLE_TABLE_H

#include "services/connect/connectors/iceberg/catalog/catalog.h"
#include "services/connect/connectors/iceberg/format/manifest.h"

#define ICEBERG_ENGINE_NAME "ottla" /* in the summaries of the sink's snapshots */

/* A file is committed within a day, or never. So a much older one that no snapshot has can be deleted. */
enum { ICEBERG_COMMIT_WITHIN_MS = 24 * 3600 * 1000, ICEBERG_ORPHAN_MS = 3 * ICEBERG_COMMIT_WITHIN_MS };

enum iceberg_folder { ICEBERG_DATA_FOLDER, ICEBERG_METADATA_FOLDER, ICEBERG_FOLDERS };

struct iceberg_table {
    /* All tables of a task share these. */
    struct connect_task *task;
    const struct iceberg_settings *settings;
    struct iceberg_store *store;
    struct iceberg_catalog *catalog;
    struct iceberg_workspace *workspace;

    char *name;
    struct key_identifier *keys;        /* key_identity.h; NULL without upserts */
    char *uuid;                         /* NULL until it is first loaded */
    struct iceberg_metadata *metadata;  /* NULL while it is unloaded; each reload and commit replaces it */
    const char *paths[ICEBERG_FOLDERS]; /* write.data.path and write.metadata.path, in `metadata`; or NULL */
    int conflicts;                      /* since the last commit */
};

/* Waits while the catalog is unreachable. OE_NOTFOUND only if the table has never been loaded. */
int iceberg_table_reload(struct iceberg_table *table, struct connect_error *error);
void iceberg_table_unload(struct iceberg_table *table);
/* Creates it with the sink's own columns and this property, unless another writer is first, and loads it. */
int iceberg_table_create(struct iceberg_table *table, struct connect_setting property,
                         struct connect_error *error);
/* After OE_NOTFOUND for a file, whose message is in *error. OE_EXISTS: the table has a newer version, which
 * is now loaded, so try again. OE_INVALID: the file is lost. */
int iceberg_table_explain_missing(struct iceberg_table *table, struct connect_error *error);

/* An update of the loaded version that changes nothing yet. */
struct iceberg_update iceberg_table_begin_update(const struct iceberg_table *table);
/* OE_EXISTS, after a pause: the commit is not confirmed. It may have been applied even so, or be applied
 * later. So the caller deletes nothing, reloads, and judges by what the table then has. OE_MALFORMED: as in
 * struct iceberg_catalog. */
int iceberg_table_commit(struct iceberg_table *table, const struct iceberg_update *update,
                         struct connect_error *error);

/* Does it reach only files that it has added itself, and those of a parent that the table still has? That is
 * known of the sink's own snapshots. */
bool iceberg_snapshot_extends_parent(const struct iceberg_metadata *metadata,
                                     const struct iceberg_snapshot *snapshot);

/* These append to *out. A NULL snapshot has no manifests. */
int iceberg_table_read_manifests(const struct iceberg_table *table, const struct iceberg_snapshot *snapshot,
                                 struct arena *arena, struct iceberg_manifests *out,
                                 struct connect_error *error);
int iceberg_table_read_entries(const struct iceberg_table *table, const struct iceberg_manifest *manifest,
                               bool with_metrics, struct arena *arena, struct iceberg_files *out,
                               struct connect_error *error);
/* The current snapshot's data and delete files, without metrics. */
int iceberg_table_read_files(const struct iceberg_table *table, struct arena *arena,
                             struct iceberg_files *out, struct connect_error *error);

#endif
