/* A snapshot keeps most manifests of its parent. It adds one for its new data files and one for its new
 * delete files, and rewrites those that list a removed file.
 *
 * It also merges manifests of similar size as soon as there are enough of them. So the manifest list stays
 * short, and an entry is rewritten only a few times in its life, however old the table is. */
#include "services/connect/connectors/iceberg/table/snapshot.h"

#include <inttypes.h>

#include "base/io/clock.h"
#include "services/connect/connectors/iceberg/table/folders.h"

enum {
    MERGED_TOGETHER = 10, /* manifests; also the ratio of one tier's entries to those of the one below */
    TIERS = 3,            /* so a manifest with 1,000 entries is left alone */
    MERGED_BYTES_MAX = 1 << 20,
    MANIFEST_MAX = 256 << 20,
};

struct builder {
    const struct iceberg_table *table;
    const struct iceberg_change *change;
    struct arena *arena;
    struct connect_error *error;

    struct iceberg_snapshot snapshot;
    struct iceberg_manifest_header header;
    struct iceberg_manifests inherited; /* the parent's that have not been rewritten */
    struct iceberg_manifests written;
};

/* ---- manifests ---- */

/* The files have the same spec. */
static int write_manifest(struct builder *builder, const struct iceberg_files *files) {
    if (!files->n) return 0;

    struct iceberg_manifest manifest = {
        .url = iceberg_folder_new_url(builder->table, ICEBERG_METADATA_FOLDER, "-m0.avro", builder->arena),
        .has_deletes = files->at[0].content != ICEBERG_DATA,
        .snapshot_id = builder->snapshot.id,
        .sequence = builder->snapshot.sequence};

    struct iceberg_manifest_header header = builder->header;
    if (files->at[0].partition == ICEBERG_POOLED) header.spec = &builder->table->metadata->pool_spec;
    if (!header.spec->is_supported)
        return connect_fail(builder->error, OE_AGAIN,
                            "Another engine has removed its spec without partitions.");

    struct strbuf content = {.limit = MANIFEST_MAX};
    iceberg_manifest_write(&manifest, &header, files, builder->arena, &content);
    vec_push(&builder->written, manifest);

    int err = iceberg_store_write(builder->table->store, manifest.url, &content, builder->error);
    strbuf_free(&content);
    return err;
}

static int add_files(struct builder *builder, enum iceberg_content content, bool are_pooled) {
    const struct iceberg_files *added = &builder->change->added;
    struct iceberg_files files = {0};
    for (int i = 0; i < added->n; i++)
        if (added->at[i].content == content && (added->at[i].partition == ICEBERG_POOLED) == are_pooled)
            vec_push(&files, added->at[i]);
    vec_each (file, &files) file->snapshot_id = builder->snapshot.id;

    int err = write_manifest(builder, &files);
    vec_free(&files);
    return err;
}

/* Sets the status of a parent's entries. Returns how many of them are removed. */
static int mark_entries(const struct builder *builder, struct iceberg_files *files) {
    const struct iceberg_files *removed = &builder->change->removed;
    int marked = 0;

    vec_each (file, files) {
        file->status = ICEBERG_EXISTING;
        for (int i = 0; i < removed->n && file->status == ICEBERG_EXISTING; i++) {
            if (file->bytes != removed->at[i].bytes || strcmp(file->url, removed->at[i].url) != 0) continue;
            file->status = ICEBERG_DELETED;
            file->snapshot_id = builder->snapshot.id;
            marked++;
        }
    }
    return marked;
}

static int remove_files(struct builder *builder) {
    int left = builder->change->removed.n, err = 0;
    struct iceberg_files files = {0};
    struct arena entries;
    arena_init(&entries, SIZE_MAX);

    for (int i = 0; !err && left > 0 && i < builder->inherited.n; i++) {
        const struct iceberg_manifest *manifest = &builder->inherited.at[i];
        if (!iceberg_metadata_spec(builder->table->metadata, manifest->spec_id)) continue;

        files.n = 0;
        arena_reset(&entries);
        err = iceberg_table_read_entries(builder->table, manifest, true, &entries, &files, builder->error);
        int marked = err ? 0 : mark_entries(builder, &files);
        if (!marked) continue;

        left -= marked;
        err = write_manifest(builder, &files);
        vec_remove(&builder->inherited, i--);
    }

    arena_free(&entries);
    vec_free(&files);
    if (err || !left) return err;
    return connect_fail(builder->error, OE_INVALID,
                        "The table does not have each of the merged files exactly once.");
}

static bool is_in_tier(const struct iceberg_spec *spec, const struct iceberg_manifest *manifest,
                       bool has_deletes, int tier) {
    for (int64_t n = iceberg_count_live(manifest->files); n >= MERGED_TOGETHER; n /= MERGED_TOGETHER) tier--;
    return !tier && manifest->has_deletes == has_deletes && manifest->spec_id == spec->id &&
           manifest->bytes <= MERGED_BYTES_MAX;
}

static int merge_tier(struct builder *builder, const struct iceberg_spec *spec, bool has_deletes, int tier) {
    int n = 0, err = 0;
    vec_each (manifest, &builder->inherited) n += is_in_tier(spec, manifest, has_deletes, tier);
    if (n < MERGED_TOGETHER) return 0;

    struct iceberg_files files = {0};
    struct arena entries;
    arena_init(&entries, SIZE_MAX);
    for (int i = builder->inherited.n - 1, left = MERGED_TOGETHER; !err && left; i--) {
        const struct iceberg_manifest *manifest = &builder->inherited.at[i];
        if (!is_in_tier(spec, manifest, has_deletes, tier)) continue;

        err = iceberg_table_read_entries(builder->table, manifest, true, &entries, &files, builder->error);
        vec_remove(&builder->inherited, i);
        left--;
    }

    vec_each (file, &files) file->status = ICEBERG_EXISTING;
    if (!err) err = write_manifest(builder, &files);
    arena_free(&entries);
    vec_free(&files);
    return err;
}

/* Leaves all of the snapshot's manifests in `written`, the newest first. */
static int write_manifests(struct builder *builder) {
    const struct iceberg_metadata *metadata = builder->table->metadata;
    int err = iceberg_table_read_manifests(builder->table, metadata->current, builder->arena,
                                           &builder->inherited, builder->error);
    for (int i = builder->inherited.n - 1; i >= 0; i--)
        if (!iceberg_count_live(builder->inherited.at[i].files)) vec_remove(&builder->inherited, i);

    for (int pooled = 0; !err && pooled <= 1; pooled++)
        err =
            add_files(builder, ICEBERG_DATA, pooled) ?: add_files(builder, ICEBERG_POSITION_DELETES, pooled);
    if (!err) err = remove_files(builder);

    bool merges = !iceberg_metadata_disables(metadata, "commit.manifest-merge.enabled");
    for (int tier = 0; !err && merges && tier < TIERS; tier++) {
        err = merge_tier(builder, &metadata->spec, false, tier)
                  ?: merge_tier(builder, &metadata->spec, true, tier);
        if (!err && metadata->pool_spec.is_supported)
            err = merge_tier(builder, &metadata->pool_spec, false, tier);
    }

    vec_each (manifest, &builder->inherited) vec_push(&builder->written, *manifest);
    return err;
}

/* ---- the summary ---- */

struct totals {
    struct {
        int64_t files, rows;
    } data, deletes;
    int64_t bytes;
};

static void add_to_totals(struct totals *totals, bool is_deletes, int64_t files, int64_t rows) {
    typeof(totals->data) *part = is_deletes ? &totals->deletes : &totals->data;
    part->files += files;
    part->rows += rows;
}

static struct totals sum_files(const struct iceberg_files *files) {
    struct totals totals = {0};
    for (int i = 0; i < files->n; i++) {
        add_to_totals(&totals, files->at[i].content != ICEBERG_DATA, 1, files->at[i].rows);
        totals.bytes += files->at[i].bytes;
    }
    return totals;
}

static void write_total(struct json *json, const char *name, int64_t count) {
    if (count >= 0) strbuf_addf(json_begin_value(json, name), "\"%" PRId64 "\"", count);
}

static void write_change(struct json *json, const char *name, int64_t count) {
    if (count) write_total(json, name, count);
}

static const char *name_operation(const struct iceberg_change *change, const struct totals *added) {
    if (change->removed.n) return "replace";
    if (!added->deletes.files) return "append";
    return added->data.files ? "overwrite" : "delete";
}

static void write_summary(struct builder *builder, struct json *json) {
    struct totals added = sum_files(&builder->change->added), removed = sum_files(&builder->change->removed),
                  all = {0};
    vec_each (manifest, &builder->written)
        add_to_totals(&all, manifest->has_deletes, iceberg_count_live(manifest->files),
                      iceberg_count_live(manifest->rows));

    json_text(json, "operation", name_operation(builder->change, &added));
    json_text(json, "engine-name", ICEBERG_ENGINE_NAME);
    write_change(json, "added-data-files", added.data.files);
    write_change(json, "added-records", added.data.rows);
    write_change(json, "added-delete-files", added.deletes.files);
    write_change(json, "added-position-deletes", added.deletes.rows);
    write_change(json, "added-files-size", added.bytes);
    write_change(json, "deleted-data-files", removed.data.files);
    write_change(json, "deleted-records", removed.data.rows);
    write_change(json, "removed-delete-files", removed.deletes.files);
    write_change(json, "removed-position-deletes", removed.deletes.rows);
    write_change(json, "removed-files-size", removed.bytes);

    write_total(json, "total-records", all.data.rows);
    write_total(json, "total-data-files", all.data.files);
    write_total(json, "total-delete-files", all.deletes.files);

    /* The manifest list does not have these, so they are known only if the parent has them. */
    const struct iceberg_snapshot *parent = builder->table->metadata->current;
    int64_t bytes = iceberg_snapshot_count(parent, "total-files-size");
    int64_t equality_deletes = all.deletes.files > added.deletes.files
                                   ? iceberg_snapshot_count(parent, "total-equality-deletes")
                                   : 0;
    if (bytes >= 0) write_total(json, "total-files-size", bytes + added.bytes - removed.bytes);
    if (equality_deletes >= 0)
        write_total(json, "total-position-deletes", all.deletes.rows - equality_deletes);
    write_total(json, "total-equality-deletes", equality_deletes);
}

/* ---- the snapshot ---- */

static const char *print_snapshot(struct builder *builder) {
    const struct iceberg_snapshot *snapshot = &builder->snapshot;
    struct json json;
    json_init(&json);
    json_open(&json, '{');

    json_int(&json, "snapshot-id", snapshot->id);
    if (snapshot->parent_id != ICEBERG_NO_SNAPSHOT)
        json_int(&json, "parent-snapshot-id", snapshot->parent_id);
    json_int(&json, "sequence-number", snapshot->sequence);
    json_int(&json, "timestamp-ms", snapshot->time_ms);
    json_int(&json, "schema-id", builder->header.schema_id);
    json_text(&json, "manifest-list", snapshot->manifest_list);
    json_open_member(&json, "summary", '{');
    write_summary(builder, &json);
    json_close(&json, '}');

    json_close(&json, '}');
    const char *text = arena_strndup(builder->arena, strbuf_str(&json.out), json.out.len);
    if (!text || !strbuf_ok(&json.out)) abort();
    strbuf_free(&json.out);
    return text;
}

int iceberg_snapshot_write(const struct iceberg_table *table, const struct iceberg_change *change,
                           struct arena *arena, struct iceberg_update *update, struct connect_error *error) {
    const struct iceberg_metadata *metadata = table->metadata;
    ASSERT(metadata->spec.is_supported);
    struct strbuf schema = {.limit = MANIFEST_MAX}, list = schema;
    if (!update->schema) jvalue_print(metadata->schema, JPRINT_AS_WRITTEN, &schema);
    list.failed = schema.failed;

    struct builder builder = {table, change, arena, error};
    builder.header = (struct iceberg_manifest_header){
        update->schema ?: strbuf_str(&schema),
        update->schema ? metadata->last_schema_id + 1 : metadata->schema_id, &metadata->spec};
    builder.snapshot = (struct iceberg_snapshot){
        .id = (int64_t)(clock_entropy() >> 1),
        .parent_id = iceberg_metadata_current_id(metadata),
        .sequence = metadata->last_sequence + 1,
        .time_ms = update->time_ms,
        .manifest_list = iceberg_folder_new_url(table, ICEBERG_METADATA_FOLDER, ".avro", arena)};

    int err = write_manifests(&builder);
    if (err) goto out;
    iceberg_manifest_list_write(&builder.snapshot, &builder.written, &list);
    err = iceberg_store_write(table->store, builder.snapshot.manifest_list, &list, error);
    if (err) goto out;

    update->snapshot = print_snapshot(&builder);
    update->snapshot_id = builder.snapshot.id;
out:
    vec_free(&builder.written);
    vec_free(&builder.inherited);
    strbuf_free(&list);
    strbuf_free(&schema);
    return err;
}
