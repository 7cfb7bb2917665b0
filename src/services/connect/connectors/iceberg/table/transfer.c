#include "services/connect/connectors/iceberg/table/transfer.h"

#include <strings.h>

#include "services/connect/connectors/iceberg/table/folders.h"

/* Iceberg's reserved ids. */
#define DELETE_FIELD_IDS "{file_path: 2147483546, pos: 2147483545}"

/* ---- data files ---- */

struct iceberg_data_file iceberg_begin_data_file(const struct iceberg_table *table,
                                                 const struct iceberg_schema *schema) {
    const char *codec = iceberg_metadata_property(table->metadata, "write.parquet.compression-codec");
    return (struct iceberg_data_file){.schema = schema,
                                      .path = iceberg_workspace_temporary_path(table->workspace),
                                      .codec = iceberg_codec_name(codec ?: "") ?: "snappy",
                                      .arena = &table->workspace->arena};
}

static int upload_file(const struct iceberg_table *table, struct iceberg_file file, const char *path,
                       struct iceberg_files *added, struct connect_error *error) {
    if (!file.rows) return 0;

    int err = iceberg_store_upload(table->store, file.url, path, &file.bytes, error);
    if (!err) vec_push(added, file);
    return err;
}

int iceberg_upload_data_file(const struct iceberg_table *table, const struct iceberg_data_file *data,
                             int64_t partition, struct iceberg_files *added, struct connect_error *error) {
    const char *url = iceberg_folder_new_url(table, ICEBERG_DATA_FOLDER, ".parquet", data->arena);
    struct iceberg_file file = iceberg_file_new(ICEBERG_DATA, url, data->rows);
    file.partition = partition;
    iceberg_file_set_metrics(&file, data->metrics, data->metrics_n, data->arena);
    return upload_file(table, file, data->path, added, error);
}

bool iceberg_can_download(const struct iceberg_table *table, const struct iceberg_file *file) {
    return (file->content == ICEBERG_DATA || file->content == ICEBERG_POSITION_DELETES) &&
           iceberg_metadata_spec(table->metadata, file->spec_id) && !strcasecmp(file->format, "parquet") &&
           file->key_metadata.len <= 0;
}

int iceberg_download_file(const struct iceberg_table *table, const struct iceberg_file *file,
                          const char **path, struct connect_error *error) {
    ASSERT(iceberg_can_download(table, file));
    *path = iceberg_workspace_temporary_path(table->workspace);
    return iceberg_folders_admit_file(table, ICEBERG_DATA_FOLDER, file->url, error)
               ?: iceberg_store_download(table->store, file->url, file->bytes, *path, error);
}

/* ---- position deletes ---- */

int iceberg_number_files(const struct iceberg_table *table, const char *const *urls, int n,
                         struct connect_error *error) {
    struct strbuf lines = {.limit = SIZE_MAX};
    for (int i = 0; i < n; i++) {
        if (!urls[i]) continue;
        strbuf_addf(&lines, "{\"file\":%d,\"file_path\":", i);
        json_quote(&lines, urls[i], strlen(urls[i]), ESCAPES_DEFAULT);
        strbuf_adds(&lines, "}\n");
    }

    const char *path;
    int err = iceberg_workspace_save(table->workspace, &lines, &path, error);
    if (err) return err;
    return iceberg_workspace_run(
        table->workspace, NULL, error,
        "CREATE OR REPLACE TABLE files AS SELECT *, row_number() OVER (ORDER BY file_path) AS place "
        "FROM read_json(%s, format = 'newline_delimited', columns = {file: 'INTEGER', file_path: 'VARCHAR'})",
        iceberg_workspace_quote(table->workspace, path));
}

int iceberg_download_deletes(const struct iceberg_table *table, const struct iceberg_file *files, int n,
                             struct connect_error *error) {
    struct iceberg_workspace *workspace = table->workspace;
    if (!n)
        return iceberg_workspace_run(workspace, NULL, error,
                                     "CREATE OR REPLACE TABLE deletes (file INTEGER, pos BIGINT)");

    const char **paths = arena_calloc(&workspace->arena, (size_t)n, sizeof *paths);
    for (int i = 0; i < n; i++) {
        ASSERT(files[i].content == ICEBERG_POSITION_DELETES);
        int err = iceberg_download_file(table, &files[i], &paths[i], error);
        if (err) return err;
    }
    return iceberg_workspace_run(workspace, NULL, error,
                                 "CREATE OR REPLACE TABLE deletes AS SELECT DISTINCT file, pos "
                                 "FROM read_parquet(%s) JOIN files USING (file_path)",
                                 iceberg_workspace_quote_all(workspace, paths, n));
}

int iceberg_upload_deletes(const struct iceberg_table *table, const char *query, int64_t partition,
                           struct iceberg_files *added, struct connect_error *error) {
    struct iceberg_workspace *workspace = table->workspace;
    const char *path = iceberg_workspace_temporary_path(workspace),
               *literal = iceberg_workspace_quote(workspace, path);
    const struct jvalue *count;

    /* The file must be sorted by path. Sorting numbers takes a fraction of the time and memory. */
    int err = iceberg_workspace_run(
        workspace, NULL, error, "SET VARIABLE paths = (SELECT list(file_path ORDER BY place) FROM files)");
    if (!err)
        err = iceberg_workspace_run(
            workspace, NULL, error,
            "COPY (SELECT getvariable('paths')[place] AS file_path, pos FROM "
            "(SELECT place, pos FROM (%s) JOIN files USING (file) ORDER BY place, pos)) "
            "TO %s (FORMAT parquet, FIELD_IDS " DELETE_FIELD_IDS ")",
            query, literal);
    if (!err)
        err = iceberg_workspace_run(workspace, &count, error,
                                    "SELECT count(*)::VARCHAR FROM read_parquet(%s)", literal);
    if (err) return err;

    const char *url =
        iceberg_folder_new_url(table, ICEBERG_DATA_FOLDER, "-deletes.parquet", &workspace->arena);
    struct iceberg_file file = iceberg_file_new(ICEBERG_POSITION_DELETES, url, (int64_t)jvalue_real(count));
    file.partition = partition;
    return upload_file(table, file, path, added, error);
}
