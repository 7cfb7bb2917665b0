/* One step replaces some files of one partition, and changes no row. It takes
 *
 *   - ten or more data files of similar size, so that a row is rewritten only a few times in its life;
 *   - data files of which a third is deleted, whatever their size;
 *   - the partition's delete files. What they say about the other data files goes into one new delete file.
 *
 * Data files are merged only together with all delete files that may apply to them. If those are too many,
 * the first steps merge only them. */
#include <inttypes.h>

#include "base/io/clock.h"
#include "base/mem.h"
#include "services/connect/connectors/iceberg/maintenance/maintenance.h"
#include "services/connect/connectors/iceberg/table/transfer.h"

enum {
    FILES_LEAST = 10,
    ROWS_MAX = 500000000, /* in one step; DuckDB's strings of bits end at twice that (mark_deleted_rows) */
    FILES_MAX = 200,      /* the most files of each kind in one step */
    TIERS = 3,
    DELETED_SHARE = 3,
    TARGET_BYTES = 128 << 20,
    TARGET_BYTES_MAX = 512 << 20,
    /* What one delete counts towards the target size: by default, a million deletes make a large file. */
    BYTES_PER_DELETE = 128,
    COMMIT_ATTEMPTS = 5,
};

/* The files of one partition, each kind from the oldest on. */
struct partition {
    int64_t value;
    const struct iceberg_file *data, *deletes;
    int data_n, deletes_n;
    int64_t least_sequence; /* older files are left alone, and older delete files are not listed */
};

struct merge {
    struct iceberg_maintenance *maintenance;
    struct iceberg_table *table;
    struct iceberg_schema *schema;
    struct connect_error *error;
    int64_t target_bytes;

    /* What it was planned for. */
    int64_t began_ms, snapshot_id, sequence;
    int32_t spec_id;

    struct partition partition;
    int64_t *deleted_rows; /* a count for each of the partition's data files */
    VEC(int) inputs;       /* indexes of its data files */
    VEC(const char *) input_paths;

    struct iceberg_change change;
};

/* ---- choosing a partition ---- */

static bool is_mergeable(const struct merge *merge, const struct iceberg_file *file) {
    return file->sequence >= merge->partition.least_sequence && iceberg_can_download(merge->table, file) &&
           !hashmap_get(&merge->maintenance->unmergeable, file->url, strlen(file->url));
}

/* TIERS: it is large enough. */
static int tier_of(const struct merge *merge, const struct iceberg_file *file) {
    static const int shares[TIERS] = {100, 10, 2};
    int tier = 0;
    while (tier < TIERS && file->bytes >= merge->target_bytes / shares[tier]) tier++;
    return tier;
}

/* -1: no tier has enough files. */
static int find_crowded_tier(const struct merge *merge) {
    int files[TIERS + 1] = {0};
    for (int i = 0; i < merge->partition.data_n; i++) {
        const struct iceberg_file *file = &merge->partition.data[i];
        files[tier_of(merge, file)] += is_mergeable(merge, file);
    }

    for (int tier = 0; tier < TIERS; tier++)
        if (files[tier] >= FILES_LEAST) return tier;
    return -1;
}

/* Deletes are blamed on files that cannot be merged, as far as possible. So each step makes progress. */
static bool is_much_deleted(const struct merge *merge) {
    const struct partition *partition = &merge->partition;
    int64_t rows = 0, deleted = 0;
    for (int i = 0; i < partition->deletes_n; i++) deleted += partition->deletes[i].rows;
    for (int i = 0; i < partition->data_n; i++) {
        if (is_mergeable(merge, &partition->data[i]))
            rows += partition->data[i].rows;
        else
            deleted -= partition->data[i].rows;
    }
    return deleted > rows / DELETED_SHARE;
}

/* A delete file does not apply to newer data files. So those can be merged without rewriting a large one. */
static void leave_large_deletes(struct merge *merge) {
    struct partition *partition = &merge->partition;
    int n = partition->deletes_n;
    while (n && partition->deletes[n - 1].rows <= merge->target_bytes / BYTES_PER_DELETE) n--;
    if (!n || n >= FILES_LEAST) return;

    partition->least_sequence = partition->deletes[n - 1].sequence + 1;
    partition->deletes += n;
    partition->deletes_n -= n;
}

static int compare_files(const void *left, const void *right) {
    const struct iceberg_file *a = left, *b = right;
    if (a->partition != b->partition) return a->partition < b->partition ? -1 : 1;
    if (a->content != b->content) return a->content < b->content ? -1 : 1;
    return (a->sequence > b->sequence) - (a->sequence < b->sequence);
}

/* Sorts the files. false: no partition needs a merge. */
static bool choose_partition(struct merge *merge, struct iceberg_files *files) {
    if (files->n) qsort(files->at, (size_t)files->n, sizeof *files->at, compare_files);

    struct partition *partition = &merge->partition;
    for (int i = 0; i < files->n;) {
        *partition = (struct partition){files->at[i].partition, &files->at[i]};
        for (; i < files->n && files->at[i].partition == partition->value; i++) {
            if (files->at[i].content == ICEBERG_DATA)
                partition->data_n++;
            else
                partition->deletes_n++;
        }
        partition->deletes = partition->data + partition->data_n;
        if (is_much_deleted(merge)) return true;

        leave_large_deletes(merge);
        if (partition->deletes_n >= FILES_LEAST || find_crowded_tier(merge) >= 0) return true;
    }
    return false;
}

/* A merge without these deletes would bring their rows back. */
static int check_deletes(const struct merge *merge, struct iceberg_files *files) {
    vec_each (file, files)
        if (file->content != ICEBERG_DATA && !iceberg_can_download(merge->table, file))
            return connect_fail(
                merge->error, OE_INVALID,
                "Another engine has written deletes that the sink cannot apply, such as equality "
                "deletes. Let that engine maintain the table, and set iceberg.maintenance.interval-ms=0.");
    return 0;
}

/* ---- writing the new files ---- */

/* Takes the first n delete files. */
static int load_deletes(struct merge *merge, int n) {
    const struct partition *partition = &merge->partition;
    struct iceberg_workspace *workspace = merge->table->workspace;
    const char **urls = arena_calloc(&workspace->arena, (size_t)partition->data_n + 1, sizeof *urls);
    for (int i = 0; i < partition->data_n; i++) urls[i] = partition->data[i].url;
    for (int i = 0; i < n; i++) vec_push(&merge->change.removed, partition->deletes[i]);

    const struct jvalue *counts = NULL;
    int err = iceberg_number_files(merge->table, urls, partition->data_n, merge->error);
    if (!err) err = iceberg_download_deletes(merge->table, partition->deletes, n, merge->error);
    if (!err)
        err = iceberg_workspace_run(
            workspace, &counts, merge->error,
            "SELECT coalesce(list(n ORDER BY file), [])::VARCHAR FROM "
            "(SELECT file, count(pos) AS n FROM files LEFT JOIN deletes USING (file) GROUP BY file)");

    for (int i = 0; i < partition->data_n; i++)
        merge->deleted_rows[i] = (int64_t)jvalue_real(jvalue_item(counts, (size_t)i));
    return err;
}

/* One bad file must not keep all others from being merged. It is tried again when the task restarts. */
static void mark_unmergeable(struct merge *merge, int index) {
    char *url = xstrdup(merge->partition.data[index].url);
    if (hashmap_get(&merge->maintenance->unmergeable, url, strlen(url)))
        free(url);
    else
        hashmap_put(&merge->maintenance->unmergeable, url, strlen(url), url);
}

static int download_input(struct merge *merge, int index) {
    const struct iceberg_file *file = &merge->partition.data[index];
    const char *path;
    bool can_merge = false;
    int err = iceberg_download_file(merge->table, file, &path, merge->error);
    if (!err)
        err = iceberg_data_file_can_merge(merge->table->workspace->process, merge->schema, path, &can_merge,
                                          merge->error);
    if (err == OE_AGAIN || err == OE_CLOSED) return err;

    if (!err && can_merge) {
        vec_push(&merge->inputs, index);
        vec_push(&merge->input_paths, path);
        vec_push(&merge->change.removed, *file);
        return 0;
    }

    mark_unmergeable(merge, index);
    if (err != OE_INVALID) return err;
    return connect_fail(merge->error, err, "Cannot read %s: %s", file->url, merge->error->message);
}

static int choose_inputs(struct merge *merge) {
    int tier = find_crowded_tier(merge), err = 0;
    int64_t bytes = 0, rows = 0;

    for (int i = 0, tried = 0; !err && i < merge->partition.data_n && tried < FILES_MAX; i++) {
        const struct iceberg_file *file = &merge->partition.data[i];
        bool is_wanted = tier_of(merge, file) == tier || merge->deleted_rows[i] > file->rows / DELETED_SHARE;
        if (!is_wanted || !is_mergeable(merge, file)) continue;

        /* A file that is small by itself needs a second one, or the step would change nothing. */
        bool has_enough = tried > 1 || bytes >= merge->target_bytes / 2;
        if (tried && has_enough && bytes + file->bytes > merge->target_bytes) break;
        if (tried > 1 && file->rows > ROWS_MAX - rows) break;
        bytes += file->bytes;
        if (file->rows <= ROWS_MAX - rows) rows += file->rows;
        tried++;
        err = download_input(merge, i);
    }
    return err;
}

/* Gives a condition for the inputs' deleted rows. It looks them up in a string with one bit for each row,
 * because a join would take tens of bytes for each delete. inputs: their numbers, as a list for DuckDB. */
static int mark_deleted_rows(struct merge *merge, const char *inputs, const char **condition) {
    struct iceberg_workspace *workspace = merge->table->workspace;
    const char *starts = "0"; /* each input's first bit, and then the end */
    int64_t end = 0;
    vec_each (index, &merge->inputs) {
        if (__builtin_add_overflow(end, merge->partition.data[*index].rows, &end)) end = INT64_MAX;
        starts = arena_printf(&workspace->arena, "%s, %" PRId64, starts, end);
    }

    /* A file may have more rows than its manifest says. Those must not get the next file's bits. */
    const char *bit =
        arena_printf(&workspace->arena, "([%s][file_index::INT + 1] + file_row_number)", starts);
    const char *is_in_file = arena_printf(
        &workspace->arena, "file_row_number >= 0 AND %s < [%s][file_index::INT + 2]", bit, starts);
    *condition =
        arena_printf(&workspace->arena, "CASE WHEN %s THEN get_bit(getvariable('deleted'), %s::INT) = 1 END",
                     is_in_file, bit);

    return iceberg_workspace_run(workspace, NULL, merge->error,
                                 "SET VARIABLE deleted = (SELECT bitstring_agg(%s, 0, %" PRId64
                                 ") FROM (SELECT list_position(%s, file) - 1 "
                                 "AS file_index, pos AS file_row_number FROM deletes) WHERE %s)",
                                 bit, end, inputs, is_in_file);
}

static int write_data(struct merge *merge, const char *inputs) {
    struct iceberg_workspace *workspace = merge->table->workspace;
    int64_t rows = 0;
    vec_each (index, &merge->inputs) rows += merge->partition.data[*index].rows - merge->deleted_rows[*index];

    const char *deleted = NULL;
    int err = merge->partition.deletes_n ? mark_deleted_rows(merge, inputs, &deleted) : 0;

    struct iceberg_data_file file = iceberg_begin_data_file(merge->table, merge->schema);
    if (!err)
        err = iceberg_data_file_merge(workspace->process, &file, merge->input_paths.at, merge->input_paths.n,
                                      deleted, merge->error);
    if (!err && file.rows != rows)
        err = connect_fail(merge->error, OE_INVALID,
                           "The files have %" PRId64 " rows, but their manifests say %" PRId64 ".", file.rows,
                           rows);
    for (int i = 0; err == OE_INVALID && i < merge->inputs.n; i++)
        mark_unmergeable(merge, merge->inputs.at[i]);
    if (err) return err;

    return iceberg_upload_data_file(merge->table, &file, merge->partition.value, &merge->change.added,
                                    merge->error);
}

static int write_files(struct merge *merge) {
    struct iceberg_workspace *workspace = merge->table->workspace;
    int deletes_n = merge->partition.deletes_n;
    merge->deleted_rows =
        arena_calloc(&workspace->arena, (size_t)merge->partition.data_n + 1, sizeof(int64_t));

    int err = iceberg_workspace_prepare(workspace, 0, merge->error);
    if (!err && deletes_n) err = load_deletes(merge, deletes_n < FILES_MAX ? deletes_n : FILES_MAX);
    if (!err && deletes_n <= FILES_MAX) err = choose_inputs(merge);
    if (err) return err;

    struct json inputs;
    json_init(&inputs);
    json_ints(&inputs, NULL, merge->inputs.at, merge->inputs.n);
    if (merge->inputs.n) err = write_data(merge, strbuf_str(&inputs.out));
    if (!err && deletes_n) {
        const char *rest = arena_printf(&workspace->arena, "FROM deletes WHERE NOT list_contains(%s, file)",
                                        strbuf_str(&inputs.out));
        err = iceberg_upload_deletes(merge->table, rest, merge->partition.value, &merge->change.added,
                                     merge->error);
    }
    strbuf_free(&inputs.out);
    return err;
}

/* ---- committing ---- */

/* Others may have appended since the merge was planned. OE_EXISTS: they have done more than that. */
static int check_still_valid(struct merge *merge) {
    const struct iceberg_metadata *metadata = merge->table->metadata;
    if (metadata->spec.id != merge->spec_id || clock_wall_ms() - merge->began_ms > ICEBERG_COMMIT_WITHIN_MS)
        return OE_EXISTS;
    if (iceberg_metadata_current_id(metadata) == merge->snapshot_id) return 0;
    if (!iceberg_metadata_descends_from(metadata, merge->snapshot_id)) return OE_EXISTS;

    struct iceberg_files files = {0};
    int err = iceberg_table_read_files(merge->table, &merge->table->workspace->arena, &files, merge->error);
    int present = 0;
    bool has_new_deletes = false;
    vec_each (file, &files) {
        has_new_deletes |= file->content != ICEBERG_DATA &&
                           (file->sequence > merge->sequence || file->file_sequence > merge->sequence);
        if (file->partition != merge->partition.value) continue;
        vec_each (removed, &merge->change.removed) present += !strcmp(file->url, removed->url);
    }

    vec_free(&files);
    if (err) return err;
    return has_new_deletes || present != merge->change.removed.n ? OE_EXISTS : 0;
}

static int commit_merge(struct merge *merge) {
    struct iceberg_table *table = merge->table;

    for (int attempt = 0; attempt < COMMIT_ATTEMPTS; attempt++) {
        int err = iceberg_table_reload(table, merge->error) ?: check_still_valid(merge);
        if (err) return err;

        struct iceberg_update update = iceberg_table_begin_update(table);
        err = iceberg_snapshot_write(table, &merge->change, &table->workspace->arena, &update, merge->error);
        if (!err) err = iceberg_table_commit(table, &update, merge->error);
        if (err != OE_EXISTS) return err;
    }
    return OE_EXISTS;
}

int iceberg_merge_files(struct iceberg_maintenance *maintenance, bool *has_more,
                        struct connect_error *error) {
    struct iceberg_table *table = maintenance->table;
    const struct iceberg_metadata *metadata = table->metadata;
    if (!metadata->current || metadata->current->id == maintenance->tidy_snapshot_id ||
        !metadata->spec.is_supported)
        return 0;

    int64_t target_bytes = iceberg_metadata_number(metadata, "write.target-file-size-bytes", TARGET_BYTES);
    struct merge merge = {.maintenance = maintenance,
                          .table = table,
                          .error = error,
                          .target_bytes = target_bytes < TARGET_BYTES_MAX ? target_bytes : TARGET_BYTES_MAX,
                          .began_ms = clock_wall_ms(),
                          .snapshot_id = metadata->current->id,
                          .sequence = metadata->current->sequence,
                          .spec_id = metadata->spec.id};
    struct iceberg_files files = {0};

    /* A file must not have columns whose ids are not committed yet. */
    int err = iceberg_schema_parse(metadata->schema, metadata->last_column_id, &merge.schema, error);
    if (err || iceberg_schema_has_changed(merge.schema)) goto out;
    err = iceberg_table_read_files(table, &table->workspace->arena, &files, error)
              ?: check_deletes(&merge, &files);
    if (err) goto out;

    *has_more = choose_partition(&merge, &files);
    if (*has_more)
        err = write_files(&merge);
    else
        maintenance->tidy_snapshot_id = merge.snapshot_id;
    if (!err && merge.change.removed.n) err = commit_merge(&merge);
out:
    vec_free(&merge.change.added);
    vec_free(&merge.change.removed);
    vec_free(&merge.input_paths);
    vec_free(&merge.inputs);
    vec_free(&files);
    iceberg_schema_free(merge.schema);
    return err;
}
