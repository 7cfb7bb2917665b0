/* Compares the end of a log with the rows of its table. The table has read the log up to the last record that
 * matches a row, so reading all later ones repeats no row.
 *
 * A record and a row match if they have the same partition, offset, timestamp and key. Values cannot be
 * compared, nor can keys that a transformation changes. Deleted rows count too, while their files exist.
 *
 * The search goes backwards in windows of offsets. The first is small, since its last record usually
 * matches. It cannot bisect: filters and upserts leave long stretches of records without rows. */
#include <inttypes.h>

#include "base/io/file.h"
#include "base/io/objects/signature.h"
#include "kafka/record/record.h"
#include "services/connect/connectors/iceberg/table/workspace.h"
#include "services/connect/connectors/iceberg/writer/writer.h"

enum { FIRST_WINDOW = 100, LATER_WINDOW = 100000, SEARCHED_MAX = 2000000 }; /* offsets */
#define DOWNLOADED_BYTES_MAX (INT64_C(2) << 30)

struct window {
    struct strbuf lines;                 /* JSON, one for each record */
    struct iceberg_range offsets, times; /* of the records; times in microseconds, and -1 for none */
};

struct search {
    struct iceberg_writer *writer;
    int32_t partition;
    int64_t downloaded_bytes;
    struct iceberg_comparison *result;

    /* A window takes two passes, because a file's bounds rule out a match much more often than a conflict. */
    struct window window;
    enum { FINDS_MATCH, FINDS_CONFLICT } pass;
};

/* ---- the log ---- */

static void widen_range(struct iceberg_range *range, int64_t value) {
    if (value < range->lowest) range->lowest = value;
    if (value > range->highest) range->highest = value;
}

static void add_record(void *context, const struct record *record) {
    struct window *window = context;
    if (record->timestamp > INT64_MAX / 1000) return; /* a bad record, which has no row */

    int64_t time = record->timestamp < 0 ? -1 : record->timestamp * 1000;
    widen_range(&window->offsets, record->offset);
    widen_range(&window->times, time);

    char key_hash[SIGNATURE_HASH_TEXT] = "";
    if (record->key) signature_hash(record->key, (size_t)record->key_len, key_hash);
    strbuf_addf(&window->lines, "{\"pos\":%" PRId64 ",\"time\":%" PRId64 ",\"key\":\"%s\"}\n", record->offset,
                time, key_hash);
}

/* Makes the DuckDB table `records`. */
static int load_records(struct iceberg_workspace *workspace, struct window *window,
                        struct connect_error *error) {
    const char *path = NULL;
    int err = iceberg_workspace_prepare(workspace, (int64_t)window->lines.len, error);
    if (!err) err = iceberg_workspace_save(workspace, &window->lines, &path, error);
    if (err) return err;

    return iceberg_workspace_run(
        workspace, NULL, error,
        "CREATE OR REPLACE TABLE records AS FROM read_json(%s, format = "
        "'newline_delimited', columns = {pos: 'BIGINT', time: 'BIGINT', key: 'VARCHAR'})",
        iceberg_workspace_quote(workspace, path));
}

/* ---- the table ---- */

static bool is_pass_over(const struct search *search) {
    if (search->result->last_match == search->window.offsets.highest) return true;
    return search->pass == FINDS_CONFLICT && search->result->has_conflict;
}

static bool may_have_wanted_row(const struct search *search, const struct iceberg_file *file) {
    const struct iceberg_schema *schema = search->writer->batch.schema;
    struct iceberg_range offsets = search->window.offsets, times = search->window.times;
    if (search->result->last_match >= 0) offsets.lowest = search->result->last_match + 1;

    if (!iceberg_file_may_hold(file, iceberg_schema_column_id(schema, ICEBERG_OFFSET_COLUMN), offsets))
        return false;
    return search->pass == FINDS_CONFLICT || times.lowest < 0 ||
           iceberg_file_may_hold(file, iceberg_schema_column_id(schema, ICEBERG_TIMESTAMP_COLUMN), times);
}

#define SAME_TIME "records.time = coalesce(epoch_us(" ICEBERG_TIMESTAMP_COLUMN "), -1)"
#define SAME_KEY "records.key = coalesce(sha256(" ICEBERG_KEY_COLUMN "), '')"

/* What a row must have in common with the record at its offset. After the last match, any row conflicts. */
static const char *choose_condition(const struct search *search) {
    if (search->pass == FINDS_CONFLICT) return "true";
    return search->writer->table.task->pipeline.changes_keys ? SAME_TIME : SAME_TIME " AND " SAME_KEY;
}

static int search_file(struct search *search, const struct iceberg_file *file, struct connect_error *error) {
    const struct iceberg_table *table = &search->writer->table;
    if (search->downloaded_bytes > DOWNLOADED_BYTES_MAX)
        return connect_fail(error, OE_INVALID, "The search would read too many data files.");
    search->downloaded_bytes += file->bytes;

    const char *path = iceberg_workspace_temporary_path(table->workspace);
    const struct jvalue *highest = NULL;
    int err = iceberg_store_download(table->store, file->url, file->bytes, path, error);
    if (!err)
        err = iceberg_workspace_run(table->workspace, &highest, error,
                                    "SELECT coalesce(max(records.pos), -1)::VARCHAR FROM read_parquet(%s) "
                                    "JOIN records ON records.pos = %s WHERE %s = %d AND %s",
                                    iceberg_workspace_quote(table->workspace, path), ICEBERG_OFFSET_COLUMN,
                                    ICEBERG_PARTITION_COLUMN, search->partition, choose_condition(search));
    fs_unlink(fs_real(), path);

    int64_t offset;
    if (err || !jvalue_integer(highest, search->result->last_match + 1, INT64_MAX, &offset)) return err;

    if (search->pass == FINDS_MATCH)
        search->result->last_match = offset;
    else
        search->result->has_conflict = true;
    return 0;
}

static int search_manifest(struct search *search, const struct iceberg_manifest *manifest,
                           struct connect_error *error) {
    struct arena arena;
    struct iceberg_files files = {0};
    arena_init(&arena, SIZE_MAX);

    int err = iceberg_table_read_entries(&search->writer->table, manifest, true, &arena, &files, error);
    for (int i = 0; !err && i < files.n && !is_pass_over(search); i++)
        if (may_have_wanted_row(search, &files.at[i])) err = search_file(search, &files.at[i], error);

    vec_free(&files);
    arena_free(&arena);
    return err;
}

/* One job of the workspace. */
static int search_table(struct search *search, struct connect_error *error) {
    struct iceberg_table *table = &search->writer->table;
    struct iceberg_manifests manifests = {0};
    int err = load_records(table->workspace, &search->window, error);
    if (!err)
        err = iceberg_table_read_manifests(table, table->metadata->current, &table->workspace->arena,
                                           &manifests, error);

    for (search->pass = FINDS_MATCH; search->pass <= FINDS_CONFLICT; search->pass++)
        for (int i = 0; !err && i < manifests.n && !is_pass_over(search); i++)
            if (!manifests.at[i].has_deletes) err = search_manifest(search, &manifests.at[i], error);

    vec_free(&manifests);
    iceberg_workspace_end_job(table->workspace, err);
    return err == OE_NOTFOUND ? iceberg_table_explain_missing(table, error) : err;
}

/* ---- the windows ---- */

static int compare_window(struct search *search, const struct sink_log_range *range,
                          struct connect_error *error) {
    const struct iceberg_range empty = {INT64_MAX, -1};
    struct sink_task *task = search->writer->task;
    struct window *window = &search->window;
    *window = (struct window){{.limit = SIZE_MAX}, empty, empty};

    int err = task->read_log(task, range, add_record, window, error);
    if (!err && window->offsets.highest >= 0) err = search_table(search, error);
    strbuf_free(&window->lines);

    if (err) search->result->last_match = -1; /* an unsearched file may have a later match */
    ASSERT(search->result->last_match <= window->offsets.highest);
    return err;
}

int iceberg_writer_compare(struct iceberg_writer *writer, struct sink_log_range range,
                           struct iceberg_comparison *result, struct connect_error *error) {
    ASSERT(writer->table.metadata && !writer->batch.bytes);
    *result = (struct iceberg_comparison){.last_match = -1};
    if (writer->table.task->pipeline.is_outbox)
        return connect_fail(error, OE_INVALID, "EventRouter gives the rows other timestamps and keys.");

    struct search search = {writer, range.partition, .result = result};
    if (range.from < range.to - SEARCHED_MAX) range.from = range.to - SEARCHED_MAX;

    int err = 0;
    for (int64_t size = FIRST_WINDOW; !err && range.from < range.to && result->last_match < 0;
         size = LATER_WINDOW) {
        struct sink_log_range last = range;
        if (last.from < last.to - size) last.from = last.to - size;
        err = compare_window(&search, &last, error);
        range.to = last.from;
    }
    return err;
}
