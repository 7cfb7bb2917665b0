/* The index is two Parquet files with the columns
 *
 *     key          the identity of the record's key (key_identity.h)
 *     part, time   its partition, and its timestamp in microseconds
 *     file, pos    where its row is; both are null after a tombstone
 *
 * A key in `recent` hides the same key in `base`. A commit scans both, but rewrites only `recent`, until that
 * has grown enough to be folded into `base`.
 *
 * Within a partition, the later record wins. A key moves to another partition when partitions are added, and
 * then the two are read in any order. So between partitions the later timestamp wins. */
#include "services/connect/connectors/iceberg/table/key_index.h"

#include <inttypes.h>

#include "base/base64.h"
#include "base/hashmap.h"
#include "base/io/clock.h"
#include "base/io/fs/file.h"
#include "base/mem.h"
#include "services/connect/connectors/iceberg/table/folders.h"
#include "services/connect/connectors/iceberg/table/key_identity.h"
#include "services/connect/connectors/iceberg/table/transfer.h"

#define NO_KEYS                                                                                              \
    "SELECT NULL::BLOB AS key, 0 AS part, 0::BIGINT AS time, 0 AS file, 0::BIGINT AS pos WHERE false"

/* `recent` is folded when it has more rows than both of these: a number, and a share of the table's. */
enum { RECENT_ROWS = 20000, RECENT_SHARE = 16 };
enum { TOMBSTONE_MS = 24 * 3600 * 1000 };

/* ---- its files ---- */

static void remove_part(char **path) {
    if (*path) fs_unlink(fs_real(), *path);
    free(*path);
    *path = NULL;
}

void iceberg_key_index_clear(struct iceberg_key_index *index) {
    remove_part(&index->base_path);
    remove_part(&index->recent_path);
    vec_each (url, &index->urls) free(*url);
    vec_free(&index->urls);
    *index = (struct iceberg_key_index){0};
}

static bool has_files(const struct iceberg_key_index *index) {
    struct fs_stat status;
    return index->recent_path && !fs_stat(fs_real(), index->base_path, &status) &&
           !fs_stat(fs_real(), index->recent_path, &status);
}

/* Ends a change of the index. Returns err. */
static int finish_change(struct iceberg_key_index *index, const struct iceberg_table *table, int err) {
    index->snapshot_id = iceberg_metadata_current_id(table->metadata);
    index->pending_file = 0;
    if (err) iceberg_key_index_clear(index);
    return err;
}

/* The query may read the file that it replaces. */
static int replace_part(struct iceberg_workspace *workspace, char **path, const char *query,
                        struct connect_error *error) {
    char *new_path = iceberg_workspace_lasting_path(workspace);
    int err = iceberg_workspace_run(workspace, NULL, error,
                                    "COPY (%s) TO %s (FORMAT parquet, DICTIONARY_SIZE_LIMIT 0)", query,
                                    iceberg_workspace_quote(workspace, new_path));
    remove_part(path);
    *path = new_path;
    return err;
}

static int replace_all(struct iceberg_key_index *index, struct iceberg_workspace *workspace,
                       const char *query, struct connect_error *error) {
    index->recent_rows = 0;
    return replace_part(workspace, &index->base_path, query, error)
               ?: replace_part(workspace, &index->recent_path, NO_KEYS, error);
}

static int assign_number(struct iceberg_key_index *index, const char *url) {
    int number = 0;
    while (number < index->urls.n && index->urls.at[number]) number++;
    if (number == index->urls.n) vec_push(&index->urls, NULL);

    index->urls.at[number] = xstrdup(url);
    return number;
}

static void free_number(struct iceberg_key_index *index, int number) {
    free(index->urls.at[number]);
    index->urls.at[number] = NULL;
}

/* ---- queries ---- */

static const char *read_part(struct iceberg_workspace *workspace, const char *path) {
    return arena_printf(&workspace->arena, "read_parquet(%s)", iceberg_workspace_quote(workspace, path));
}

/* The rows of `newer`, and those of `older` that they do not hide. */
static const char *select_overlaid(struct iceberg_workspace *workspace, const char *older,
                                   const char *newer) {
    return arena_printf(&workspace->arena,
                        "(FROM %s AS older ANTI JOIN %s AS newer USING (key) UNION ALL FROM %s)", older,
                        newer, newer);
}

static const char *select_all(const struct iceberg_key_index *index, struct iceberg_workspace *workspace) {
    const char *base = read_part(workspace, index->base_path);
    return index->recent_rows ? select_overlaid(workspace, base, read_part(workspace, index->recent_path))
                              : base;
}

/* A condition. A tombstone is kept while an older value of its key may still come from another partition:
 * for a day after its time, during the index's first day, and while a partition is further behind. */
static const char *is_kept_tombstone(const struct iceberg_key_index *index,
                                     struct iceberg_workspace *workspace) {
    int64_t since_ms = clock_wall_ms() - TOMBSTONE_MS;
    if (index->built_ms > since_ms) since_ms = 0;
    if (index->has_unsettled_tombstones && index->unread_ms < since_ms) since_ms = index->unread_ms;
    return arena_printf(&workspace->arena, "(pos IS NULL AND time >= %" PRId64 ")", since_ms * 1000);
}

/* DuckDB's own file_row_number could be the name of a column. */
static const char *select_file_keys(struct iceberg_workspace *workspace, const char *path, int number) {
    return arena_printf(&workspace->arena,
                        "SELECT %s AS key, %s AS part, epoch_us(%s) AS time, %d AS file, row_number() OVER "
                        "() - 1 AS pos FROM %s",
                        ICEBERG_KEY_COLUMN, ICEBERG_PARTITION_COLUMN, ICEBERG_TIMESTAMP_COLUMN, number,
                        read_part(workspace, path));
}

/* ---- building it from the table ---- */

/* Only one data file at a time is on the disk. */
static int copy_file_keys(const struct iceberg_table *table, const struct iceberg_file *file, int number,
                          const char **keys_path, struct connect_error *error) {
    struct iceberg_workspace *workspace = table->workspace;
    const char *path;
    int err = iceberg_download_file(table, file, &path, error);
    if (err) return err;

    const char *keys = select_file_keys(workspace, path, number), *lines_path = NULL;
    *keys_path = iceberg_workspace_temporary_path(workspace);
    err = key_identify_in_query(table->keys, workspace, &keys, &lines_path, error)
              ?: iceberg_workspace_run(workspace, NULL, error, "COPY (%s) TO %s (FORMAT parquet)", keys,
                                       iceberg_workspace_quote(workspace, *keys_path));
    if (lines_path) fs_unlink(fs_real(), lines_path);
    fs_unlink(fs_real(), path);
    return err ? connect_fail(error, err, "Cannot read the keys in %s: %s", file->url, error->message) : 0;
}

struct difference {
    struct iceberg_files added, deletes; /* the data files that the index lacks, and all delete files */
    VEC(int) removed;                    /* numbers */
    int64_t rows;                        /* in all data files */
};

static int find_difference(struct iceberg_key_index *index, const struct iceberg_table *table,
                           struct difference *difference, struct connect_error *error) {
    struct hashmap unseen;
    hashmap_init(&unseen, clock_entropy());
    vec_each (url, &index->urls)
        if (*url) hashmap_put(&unseen, *url, strlen(*url), url);

    struct iceberg_files files = {0};
    int err = iceberg_table_read_files(table, &table->workspace->arena, &files, error);
    for (int i = 0; !err && i < files.n; i++) {
        const struct iceberg_file *file = &files.at[i];
        if (file->content == ICEBERG_DATA) difference->rows += file->rows;

        if (file->content != ICEBERG_DATA) {
            /* Without the others, a row is at worst deleted twice. */
            if (iceberg_can_download(table, file)) vec_push(&difference->deletes, *file);
        } else if (!iceberg_can_download(table, file)) {
            err = connect_fail(
                error, OE_INVALID,
                "Upserts need unpartitioned Parquet files. Have the engine that wrote %s rewrite it.",
                file->url);
        } else if (!hashmap_del(&unseen, file->url, strlen(file->url))) {
            vec_push(&difference->added, *file);
        }
    }

    hashmap_each (char *, url, &unseen) vec_push(&difference->removed, (int)(url - index->urls.at));
    hashmap_free(&unseen);
    vec_free(&files);
    return err;
}

/* paths: of the keys of n new files. It needs the DuckDB tables `files` and `deletes`. */
static const char *select_caught_up(const struct iceberg_key_index *index,
                                    struct iceberg_workspace *workspace, const char *const *paths, int n) {
    const char *added = NO_KEYS;
    if (n)
        added = arena_printf(&workspace->arena, "FROM read_parquet(%s) ANTI JOIN deletes USING (file, pos)",
                             iceberg_workspace_quote_all(workspace, paths, n));
    if (!index->recent_path) return added;

    const char *all = select_all(index, workspace);
    return arena_printf(
        &workspace->arena,
        "FROM %s AS known SEMI JOIN files USING (file) ANTI JOIN deletes USING (file, pos) UNION ALL "
        "FROM (FROM %s WHERE %s) AS tombstones ANTI JOIN (%s) AS added USING (key) UNION ALL %s",
        all, all, is_kept_tombstone(index, workspace), added, added);
}

/* Adds the tombstones that the table's position names to the query, for the keys that it lacks. */
static int add_stored_tombstones(struct iceberg_key_index *index, const struct iceberg_table *table,
                                 const char **query, struct connect_error *error) {
    struct iceberg_workspace *workspace = table->workspace;
    struct iceberg_position stored;
    int err = 0;
    if (!iceberg_position_read(table->metadata, &stored) && stored.tombstones.url) {
        const char *path = iceberg_workspace_temporary_path(workspace);
        err = iceberg_folders_admit_file(table, ICEBERG_METADATA_FOLDER, stored.tombstones.url, error)
                  ?: iceberg_store_download(table->store, stored.tombstones.url, stored.tombstones.bytes,
                                            path, error);

        /* Earlier versions have stored the keys' bytes. */
        const char *keys = arena_printf(&workspace->arena, "FROM %s", read_part(workspace, path)),
                   *lines_path;
        if (!err) err = key_identify_in_query(table->keys, workspace, &keys, &lines_path, error);
        if (!err)
            *query = arena_printf(&workspace->arena, "FROM %s",
                                  select_overlaid(workspace, arena_printf(&workspace->arena, "(%s)", keys),
                                                  arena_printf(&workspace->arena, "(%s)", *query)));
        index->has_unsettled_tombstones |= !err;
    }

    /* A file that another writer has just replaced makes this commit fail anyway. */
    if (err == OE_NOTFOUND)
        table->task->warn(
            table->task,
            "The file %s is gone, as after another engine's removal of orphan files. If partitions were "
            "added to the topic, keys that were deleted lately may return.",
            stored.tombstones.url);
    iceberg_position_free(&stored);
    return err == OE_NOTFOUND ? 0 : err;
}

/* Forgets the rows that are gone, and reads the keys of the new files. *rows: those in all data files,
 * including the deleted ones. */
static int apply_difference(struct iceberg_key_index *index, const struct iceberg_table *table, int64_t *rows,
                            struct connect_error *error) {
    struct iceberg_workspace *workspace = table->workspace;
    struct difference difference = {0};
    int err = find_difference(index, table, &difference, error), n = 0;
    const char **paths = arena_calloc(&workspace->arena, (size_t)difference.added.n + 1, sizeof *paths);
    for (; !err && n < difference.added.n; n++) {
        const struct iceberg_file *file = &difference.added.at[n];
        err = copy_file_keys(table, file, assign_number(index, file->url), &paths[n], error);
    }

    /* Only now, or a new file would inherit the rows of a removed one. */
    vec_each (number, &difference.removed) free_number(index, *number);
    if (!err) err = iceberg_number_files(table, (const char *const *)index->urls.at, index->urls.n, error);
    if (!err) err = iceberg_download_deletes(table, difference.deletes.at, difference.deletes.n, error);
    const char *query = err ? NULL : select_caught_up(index, workspace, paths, n);
    if (!err) err = add_stored_tombstones(index, table, &query, error);
    if (!err) err = replace_all(index, workspace, query, error);

    for (int i = 0; i < n && paths[i]; i++) fs_unlink(fs_real(), paths[i]);
    vec_free(&difference.removed);
    vec_free(&difference.deletes);
    vec_free(&difference.added);
    *rows = difference.rows;
    return err;
}

/* After apply_difference. The index has only rows that the table has, so it has all of them if their numbers
 * agree. OE_SHORT: they do not. */
static int check_has_all_rows(const struct iceberg_key_index *index, struct iceberg_workspace *workspace,
                              int64_t rows, struct connect_error *error) {
    const struct jvalue *count;
    int err = iceberg_workspace_run(workspace, &count, error,
                                    "SELECT (count(pos) + (SELECT count(*) FROM deletes))::VARCHAR FROM %s",
                                    select_all(index, workspace));
    int64_t known;
    return err || jvalue_integer(count, rows, rows, &known) ? err : OE_SHORT;
}

/* Makes the index valid for the current snapshot, after a merge or another writer's commits. */
static int catch_up(struct iceberg_key_index *index, const struct iceberg_table *table,
                    struct connect_error *error) {
    int64_t rows;
    if (has_files(index)) {
        /* A rollback can bring back rows that the index has forgotten. The history may not show whether there
         * was one: snapshots expire, and Nessie serves only the current one. */
        int err = apply_difference(index, table, &rows, error);
        if (!err && !iceberg_metadata_descends_from(table->metadata, index->snapshot_id))
            err = check_has_all_rows(index, table->workspace, rows, error);
        if (err != OE_SHORT) return finish_change(index, table, err);
    }

    iceberg_key_index_clear(index);
    index->built_ms = clock_wall_ms();
    return finish_change(index, table, apply_difference(index, table, &rows, error));
}

/* ---- upserts ---- */

void iceberg_tombstone_write(struct kbytes key, int32_t partition, int64_t timestamp, struct strbuf *out) {
    strbuf_adds(out, "{\"key\":\"");
    base64_add(out, key.p, (size_t)key.len);
    strbuf_addf(out, "\",\"part\":%d", partition);
    if (timestamp >= 0 && timestamp <= INT64_MAX / 1000)
        strbuf_addf(out, ",\"time\":%" PRId64, timestamp * 1000);
    strbuf_adds(out, "}\n");
}

/* Makes the DuckDB table `changes`, with the columns of the index. */
static int load_changes(struct iceberg_key_index *index, const struct iceberg_table *table,
                        const struct iceberg_upserts *upserts, struct connect_error *error) {
    struct iceberg_workspace *workspace = table->workspace;
    const char *rows = NO_KEYS, *lines_path;
    if (upserts->data_url) {
        int number = assign_number(index, upserts->data_url);
        index->pending_file = 1 + number;
        rows = select_file_keys(workspace, upserts->data_path, number);
    }

    int err =
        upserts->has_schemas ? key_identify_in_query(table->keys, workspace, &rows, &lines_path, error) : 0;
    if (err) return err;

    return iceberg_workspace_run(
        workspace, NULL, error,
        "CREATE OR REPLACE TABLE changes AS %s UNION ALL SELECT from_base64(key), part, time, NULL, NULL "
        "FROM read_json(%s, format = 'newline_delimited', columns = {key: 'VARCHAR', part: 'INTEGER', time: "
        "'BIGINT'})",
        rows, iceberg_workspace_quote(workspace, upserts->tombstones_path));
}

int iceberg_key_index_replace(struct iceberg_key_index *index, const struct iceberg_table *table,
                              const struct iceberg_upserts *upserts, struct iceberg_files *added,
                              struct connect_error *error) {
    struct iceberg_workspace *workspace = table->workspace;
    if (index->pending_file) free_number(index, index->pending_file - 1);
    index->pending_file = 0;

    int err = 0;
    if (!has_files(index) || index->snapshot_id != iceberg_metadata_current_id(table->metadata))
        err = catch_up(index, table, error);
    if (!err) err = load_changes(index, table, upserts, error);
    if (!err) err = iceberg_number_files(table, (const char *const *)index->urls.at, index->urls.n, error);
    if (err) return err;
    index->has_unsettled_tombstones |= upserts->has_tombstones;

    if (upserts->truncates) {
        const char *all =
            arena_printf(&workspace->arena, "SELECT file, pos FROM %s", select_all(index, workspace));
        return iceberg_upload_deletes(table, all, ICEBERG_NULL, added, error);
    }

    /* Where a change is older than what the table has, it is the new row that is deleted. */
    err = iceberg_workspace_run(
        workspace, NULL, error,
        "CREATE OR REPLACE TABLE matches AS SELECT known.file, known.pos, "
        "CASE WHEN known.part <> changes.part AND known.time > changes.time THEN key END AS outdated_key "
        "FROM %s AS known JOIN changes USING (key)",
        select_all(index, workspace));
    if (err) return err;
    return iceberg_upload_deletes(table,
                                  "SELECT file, pos FROM matches WHERE outdated_key IS NULL UNION ALL "
                                  "SELECT file, pos FROM changes SEMI JOIN matches ON key = outdated_key",
                                  ICEBERG_NULL, added, error);
}

int iceberg_key_index_save_tombstones(struct iceberg_key_index *index, const struct iceberg_table *table,
                                      int64_t unread_ms, struct iceberg_tombstone_file *file,
                                      struct connect_error *error) {
    struct iceberg_workspace *workspace = table->workspace;
    index->unread_ms = unread_ms;
    index->has_unsettled_tombstones = unread_ms < INT64_MAX / 1000;
    if (!index->has_unsettled_tombstones) return 0;

    const char *path = iceberg_workspace_temporary_path(workspace);
    const char *all = select_overlaid(workspace, select_all(index, workspace),
                                      "(FROM changes ANTI JOIN matches ON key = outdated_key)");
    const struct jvalue *count = NULL;
    int err = iceberg_workspace_run(workspace, NULL, error,
                                    "COPY (FROM %s WHERE pos IS NULL AND time >= %" PRId64
                                    ") TO %s (FORMAT parquet)",
                                    all, unread_ms * 1000, iceberg_workspace_quote(workspace, path));
    if (!err)
        err = iceberg_workspace_run(workspace, &count, error, "SELECT count(*)::VARCHAR FROM %s",
                                    read_part(workspace, path));

    int64_t rows;
    if (!err) index->has_unsettled_tombstones = jvalue_integer(count, 1, INT64_MAX, &rows);
    if (err || !index->has_unsettled_tombstones) return err;

    file->url =
        xstrdup(iceberg_folder_new_url(table, ICEBERG_METADATA_FOLDER, ".tombstones", &workspace->arena));
    return iceberg_store_upload(table->store, file->url, path, &file->bytes, error);
}

int iceberg_key_index_follow_upserts(struct iceberg_key_index *index, const struct iceberg_table *table,
                                     const struct iceberg_upserts *upserts, struct connect_error *error) {
    struct iceberg_workspace *workspace = table->workspace;
    ASSERT(index->recent_path);
    if (upserts->truncates)
        return finish_change(index, table,
                             replace_all(index, workspace, "FROM changes WHERE pos IS NOT NULL", error));

    int err = iceberg_workspace_run(
        workspace, NULL, error,
        "DELETE FROM changes WHERE key IN (SELECT outdated_key FROM matches WHERE outdated_key IS NOT NULL)");
    if (err) return finish_change(index, table, err);

    int64_t table_rows = iceberg_snapshot_count(table->metadata->current, "total-records");
    int64_t recent_rows = index->recent_rows + upserts->keys;
    if (recent_rows > RECENT_ROWS && recent_rows > table_rows / RECENT_SHARE) {
        const char *all = select_overlaid(workspace, select_all(index, workspace), "changes");
        const char *kept = arena_printf(&workspace->arena, "FROM %s WHERE pos IS NOT NULL OR %s", all,
                                        is_kept_tombstone(index, workspace));
        err = replace_all(index, workspace, kept, error);
    } else {
        const char *recent = select_overlaid(workspace, read_part(workspace, index->recent_path), "changes");
        err = replace_part(workspace, &index->recent_path, recent, error);
        index->recent_rows = recent_rows;
    }
    return finish_change(index, table, err);
}
