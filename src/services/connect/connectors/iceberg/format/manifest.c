#include "services/connect/connectors/iceberg/format/manifest.h"

#include <endian.h>
#include <inttypes.h>
#include <stdio.h>

#include "base/bytes.h"
#include "data/formats/format.h"
#include "services/connect/connectors/iceberg/rows/data_file.h"

/* The most rows or bytes in one file or manifest. Sums of these cannot overflow. */
#define COUNT_MAX (INT64_C(1) << 42)
enum { ENTRIES_MAX = 1 << 20 };

/* ---- the fields ---- */

/* clang-format off */
enum { REQUIRED, OPTIONAL };
#define IN_FILE(member) offsetof(struct iceberg_file, member)
#define IN_LIST(member) offsetof(struct iceberg_manifest, member)
#define IN_ITEM(member) offsetof(struct avro_item, member)
#define FIELDS(...) (const struct avro_field[]){__VA_ARGS__, {0}}

#define BY_COLUMN(key_id, kind, member) \
    FIELDS({key_id, "key", KIND_INT, REQUIRED, IN_ITEM(numbers[0])}, \
           {(key_id) + 1, "value", kind, REQUIRED, IN_ITEM(member)})
#define COUNTS(key_id) BY_COLUMN(key_id, KIND_LONG, numbers[1])
#define BOUNDS(key_id) BY_COLUMN(key_id, KIND_BYTES, bytes[0])
#define NUMBERS(id, kind) FIELDS({id, "element", kind, REQUIRED, IN_ITEM(numbers[0])})

enum { PARTITION_ROW = 3, FILE_ROW = 4 };

static const struct avro_field file_fields[] = {
    {134, "content",              KIND_INT,    REQUIRED, IN_FILE(content)},
    {100, "file_path",            KIND_STRING, REQUIRED, IN_FILE(url)},
    {101, "file_format",          KIND_STRING, REQUIRED, IN_FILE(format)},
    [PARTITION_ROW] = {102, "partition", KIND_RECORD},
    {103, "record_count",         KIND_LONG,   REQUIRED, IN_FILE(rows)},
    {104, "file_size_in_bytes",   KIND_LONG,   REQUIRED, IN_FILE(bytes)},
    {108, "column_sizes",         KIND_MAP,    OPTIONAL, IN_FILE(column_sizes), COUNTS(117)},
    {109, "value_counts",         KIND_MAP,    OPTIONAL, IN_FILE(value_counts), COUNTS(119)},
    {110, "null_value_counts",    KIND_MAP,    OPTIONAL, IN_FILE(null_counts), COUNTS(121)},
    {137, "nan_value_counts",     KIND_MAP,    OPTIONAL, IN_FILE(nan_counts), COUNTS(138)},
    {125, "lower_bounds",         KIND_MAP,    OPTIONAL, IN_FILE(lower_bounds), BOUNDS(126)},
    {128, "upper_bounds",         KIND_MAP,    OPTIONAL, IN_FILE(upper_bounds), BOUNDS(129)},
    {131, "key_metadata",         KIND_BYTES,  OPTIONAL, IN_FILE(key_metadata)},
    {132, "split_offsets",        KIND_LIST,   OPTIONAL, IN_FILE(split_offsets), NUMBERS(133, KIND_LONG)},
    {135, "equality_ids",         KIND_LIST,   OPTIONAL, IN_FILE(equality_ids), NUMBERS(136, KIND_INT)},
    {140, "sort_order_id",        KIND_INT,    OPTIONAL, IN_FILE(sort_order_id)},
    {143, "referenced_data_file", KIND_STRING, OPTIONAL, IN_FILE(referenced_file)},
    {0},
};

static const struct avro_field entry_fields[] = {
    {0, "status",               KIND_INT,  REQUIRED, IN_FILE(status)},
    {1, "snapshot_id",          KIND_LONG, OPTIONAL, IN_FILE(snapshot_id)},
    {3, "sequence_number",      KIND_LONG, OPTIONAL, IN_FILE(sequence)},
    {4, "file_sequence_number", KIND_LONG, OPTIONAL, IN_FILE(file_sequence)},
    [FILE_ROW] = {2, "data_file", KIND_RECORD},
    {0},
};

static const struct avro_field summary_fields[] = {
    {509, "contains_null", KIND_BOOLEAN, REQUIRED, IN_ITEM(numbers[0])},
    {518, "contains_nan",  KIND_BOOLEAN, OPTIONAL, IN_ITEM(numbers[1])},
    {510, "lower_bound",   KIND_BYTES,   OPTIONAL, IN_ITEM(bytes[0])},
    {511, "upper_bound",   KIND_BYTES,   OPTIONAL, IN_ITEM(bytes[1])},
    {0},
};

static const struct avro_field list_fields[] = {
    {500, "manifest_path",        KIND_STRING, REQUIRED, IN_LIST(url)},
    {501, "manifest_length",      KIND_LONG,   REQUIRED, IN_LIST(bytes)},
    {502, "partition_spec_id",    KIND_INT,    REQUIRED, IN_LIST(spec_id)},
    {517, "content",              KIND_INT,    REQUIRED, IN_LIST(has_deletes)},
    {515, "sequence_number",      KIND_LONG,   REQUIRED, IN_LIST(sequence)},
    {516, "min_sequence_number",  KIND_LONG,   REQUIRED, IN_LIST(min_sequence)},
    {503, "added_snapshot_id",    KIND_LONG,   REQUIRED, IN_LIST(snapshot_id)},
    {504, "added_files_count",    KIND_INT,    REQUIRED, IN_LIST(files[ICEBERG_ADDED])},
    {505, "existing_files_count", KIND_INT,    REQUIRED, IN_LIST(files[ICEBERG_EXISTING])},
    {506, "deleted_files_count",  KIND_INT,    REQUIRED, IN_LIST(files[ICEBERG_DELETED])},
    {512, "added_rows_count",     KIND_LONG,   REQUIRED, IN_LIST(rows[ICEBERG_ADDED])},
    {513, "existing_rows_count",  KIND_LONG,   REQUIRED, IN_LIST(rows[ICEBERG_EXISTING])},
    {514, "deleted_rows_count",   KIND_LONG,   REQUIRED, IN_LIST(rows[ICEBERG_DELETED])},
    {507, "partitions",           KIND_LIST,   OPTIONAL, IN_LIST(partitions),
     FIELDS({508, "element", KIND_RECORD, .fields = summary_fields})},
    {519, "key_metadata",         KIND_BYTES,  OPTIONAL, IN_LIST(key_metadata)},
    {0},
};
/* clang-format on */

/* The fields of a manifest's entries, which depend on its spec. */
struct entry_layout {
    struct avro_field entry[sizeof entry_fields / sizeof *entry_fields];
    struct avro_field file[sizeof file_fields / sizeof *file_fields];
    struct avro_field partition[2];
};

/* spec: NULL for none. */
static void lay_out_entries(const struct iceberg_spec *spec, struct entry_layout *layout) {
    *layout = (struct entry_layout){0};
    memcpy(layout->entry, entry_fields, sizeof entry_fields);
    memcpy(layout->file, file_fields, sizeof file_fields);
    layout->entry[FILE_ROW].fields = layout->file;
    layout->file[PARTITION_ROW].fields = layout->partition;
    if (!spec || spec->period == PERIOD_NONE) return;

    ASSERT(spec->is_supported);
    bool is_day = spec->period == PERIOD_DAY;
    layout->partition[0] = (struct avro_field){
        spec->field_id, is_day ? ICEBERG_TIMESTAMP_COLUMN "_day" : ICEBERG_TIMESTAMP_COLUMN "_hour",
        is_day ? KIND_DATE : KIND_INT, OPTIONAL, IN_FILE(partition)};
}

/* ---- new files ---- */

struct iceberg_file iceberg_file_new(enum iceberg_content content, const char *url, int64_t rows) {
    struct entry_layout layout;
    struct iceberg_file file = {.partition = ICEBERG_NULL};
    lay_out_entries(NULL, &layout);
    avro_fields_clear(layout.entry, &file);

    file.status = ICEBERG_ADDED;
    file.content = content;
    file.url = url;
    file.format = "PARQUET";
    file.rows = rows;
    return file;
}

/* Ends a list or a map, and frees its buffer. Without memory the result is null, which hides no rows. */
static struct kbytes finish_items(struct strbuf *items, struct arena *arena) {
    avro_add_long(items, 0);
    const uint8_t *copy = strbuf_ok(items) ? arena_memdup(arena, items->s, items->len) : NULL;
    struct kbytes encoded = copy ? (struct kbytes){copy, (int32_t)items->len} : KBYTES_NULL;
    strbuf_free(items);
    return encoded;
}

/* Each entry is a block of its own, so that nobody needs to count them first. */
static void add_count(struct strbuf *map, int32_t id, int64_t count) {
    if (count < 0) return;
    avro_add_long(map, 1);
    avro_add_long(map, id);
    avro_add_long(map, count);
}

static void add_bound(struct strbuf *map, int32_t id, struct kbytes bound) {
    add_count(map, id, bound.len);
    if (bound.len > 0) strbuf_add(map, bound.p, (size_t)bound.len);
}

void iceberg_file_set_metrics(struct iceberg_file *file, const struct iceberg_column_metrics *metrics, int n,
                              struct arena *arena) {
    const struct strbuf empty = {.limit = INT32_MAX};
    struct strbuf values = empty, nulls = empty, nans = empty, lower = empty, upper = empty;

    for (const struct iceberg_column_metrics *column = metrics; n && column < metrics + n; column++) {
        add_count(&values, column->id, file->rows);
        add_count(&nulls, column->id, column->nulls);
        add_count(&nans, column->id, column->nans);
        add_bound(&lower, column->id, column->lower);
        add_bound(&upper, column->id, column->upper);
    }

    file->value_counts = finish_items(&values, arena);
    file->null_counts = finish_items(&nulls, arena);
    file->nan_counts = finish_items(&nans, arena);
    file->lower_bounds = finish_items(&lower, arena);
    file->upper_bounds = finish_items(&upper, arena);
}

/* ---- writing ---- */

static struct kbytes summarize_partitions(const struct iceberg_spec *spec, const struct iceberg_files *files,
                                          struct arena *arena) {
    struct strbuf summaries = {.limit = INT32_MAX};
    if (spec->period == PERIOD_NONE) return finish_items(&summaries, arena);

    bool has_null = false;
    int64_t lowest = INT64_MAX, highest = ICEBERG_NULL;
    for (int i = 0; i < files->n; i++) {
        int64_t partition = files->at[i].partition;
        has_null |= partition == ICEBERG_NULL;
        if (partition != ICEBERG_NULL && partition < lowest) lowest = partition;
        if (partition > highest) highest = partition;
    }

    uint32_t lower = htole32((uint32_t)lowest), upper = htole32((uint32_t)highest);
    int32_t len = highest == ICEBERG_NULL ? -1 : (int32_t)sizeof lower;
    struct avro_item summary = {{has_null, false},
                                {{(const uint8_t *)&lower, len}, {(const uint8_t *)&upper, len}}};
    avro_add_long(&summaries, 1);
    avro_fields_write(summary_fields, &summary, &summaries);
    return finish_items(&summaries, arena);
}

static void count_file(struct iceberg_manifest *manifest, const struct iceberg_file *file) {
    /* A carried file that inherited the new number would escape the deletes that apply to it. */
    ASSERT((file->sequence == ICEBERG_NULL) == (file->status == ICEBERG_ADDED));
    ASSERT((file->content != ICEBERG_DATA) == manifest->has_deletes);

    manifest->files[file->status]++;
    manifest->rows[file->status] += file->rows;
    if (file->status == ICEBERG_EXISTING && file->sequence < manifest->min_sequence)
        manifest->min_sequence = file->sequence;
}

void iceberg_manifest_write(struct iceberg_manifest *manifest, const struct iceberg_manifest_header *header,
                            const struct iceberg_files *files, struct arena *arena, struct strbuf *out) {
    struct entry_layout layout;
    struct strbuf entries = {.limit = out->limit}, spec = entries;
    lay_out_entries(header->spec, &layout);
    manifest->min_sequence = manifest->sequence;
    for (int i = 0; i < files->n; i++) {
        count_file(manifest, &files->at[i]);
        avro_fields_write(layout.entry, &files->at[i], &entries);
    }

    jvalue_print(header->spec->fields, JPRINT_AS_WRITTEN, &spec);
    const char *const properties[][2] = {
        {"schema", header->schema},
        {"schema-id", arena_printf(arena, "%d", header->schema_id)},
        {"partition-spec", strbuf_str(&spec)},
        {"partition-spec-id", arena_printf(arena, "%d", header->spec->id)},
        {"format-version", "2"},
        {"content", manifest->has_deletes ? "deletes" : "data"},
    };
    avro_fields_write_file("manifest_entry", layout.entry, properties, sizeof properties / sizeof *properties,
                           &entries, files->n, out);
    out->failed |= spec.failed;

    manifest->bytes = (int64_t)out->len;
    manifest->spec_id = header->spec->id;
    manifest->partitions = summarize_partitions(header->spec, files, arena);
    manifest->key_metadata = KBYTES_NULL;
    strbuf_free(&spec);
    strbuf_free(&entries);
}

void iceberg_manifest_list_write(const struct iceberg_snapshot *snapshot,
                                 const struct iceberg_manifests *manifests, struct strbuf *out) {
    struct strbuf entries = {.limit = out->limit};
    for (int i = 0; i < manifests->n; i++) avro_fields_write(list_fields, &manifests->at[i], &entries);

    char id[INT64_TEXT + 1], parent_id[INT64_TEXT + 1] = "null", sequence[INT64_TEXT + 1];
    snprintf(id, sizeof id, "%" PRId64, snapshot->id);
    snprintf(sequence, sizeof sequence, "%" PRId64, snapshot->sequence);
    if (snapshot->parent_id != ICEBERG_NO_SNAPSHOT)
        snprintf(parent_id, sizeof parent_id, "%" PRId64, snapshot->parent_id);

    const char *const properties[][2] = {{"snapshot-id", id},
                                         {"parent-snapshot-id", parent_id},
                                         {"sequence-number", sequence},
                                         {"format-version", "2"}};
    avro_fields_write_file("manifest_file", list_fields, properties, sizeof properties / sizeof *properties,
                           &entries, manifests->n, out);
    strbuf_free(&entries);
}

/* ---- reading; what format 1 lacks counts as 0 ---- */

static bool is_count(int64_t number) { return number >= 0 && number <= COUNT_MAX; }
static int64_t or_else(int64_t number, int64_t otherwise) {
    return number == ICEBERG_NULL ? otherwise : number;
}

struct manifest_reading {
    const struct iceberg_manifest *manifest;
    struct iceberg_file file;
    struct iceberg_files *out;
    int64_t live_files;
};

static bool take_file(void *arg) {
    struct manifest_reading *reading = arg;
    const struct iceberg_manifest *manifest = reading->manifest;
    struct iceberg_file file = reading->file;
    if (file.status == ICEBERG_DELETED) return true;

    file.content = or_else(file.content, ICEBERG_DATA);
    file.snapshot_id = or_else(file.snapshot_id, manifest->snapshot_id);
    if (file.status == ICEBERG_ADDED || !manifest->sequence) {
        file.sequence = or_else(file.sequence, manifest->sequence);
        file.file_sequence = or_else(file.file_sequence, manifest->sequence);
    }

    bool is_valid = (file.status == ICEBERG_ADDED || file.status == ICEBERG_EXISTING) && file.url &&
                    file.format && file.sequence >= 0 && is_count(file.rows) && is_count(file.bytes) &&
                    (file.content != ICEBERG_DATA) == manifest->has_deletes &&
                    ++reading->live_files <= ENTRIES_MAX;
    if (is_valid) vec_push(reading->out, file);
    return is_valid;
}

int iceberg_manifest_read(const struct iceberg_manifest *manifest, const struct iceberg_spec *spec,
                          bool with_metrics, const struct strbuf *content, struct arena *arena,
                          struct iceberg_files *out, struct schema_problem *why) {
    struct entry_layout layout;
    lay_out_entries(spec->is_supported && manifest->spec_id == spec->id ? spec : NULL, &layout);

    struct manifest_reading state = {
        manifest, {.spec_id = manifest->spec_id, .partition = ICEBERG_NULL}, out};
    struct avro_fields_reading reading = {layout.entry, !with_metrics, arena, &state.file, take_file, &state};
    int err = avro_fields_read_file(&reading, content, why);

    /* An Avro file that is cut between two blocks looks complete. */
    if (!err && state.live_files != iceberg_count_live(manifest->files))
        return schema_refuse(why, OE_MALFORMED,
                             "it has %" PRId64 " files, but the manifest list says %" PRId64,
                             state.live_files, iceberg_count_live(manifest->files));
    return err;
}

struct list_reading {
    struct iceberg_manifest manifest;
    struct iceberg_manifests *out;
};

static bool take_manifest(void *arg) {
    struct list_reading *reading = arg;
    struct iceberg_manifest manifest = reading->manifest;
    manifest.has_deletes = manifest.has_deletes > 0;
    manifest.sequence = or_else(manifest.sequence, 0);

    bool is_valid = manifest.url && is_count(manifest.bytes) && manifest.spec_id >= 0 &&
                    reading->out->n < ENTRIES_MAX - 1;
    for (int status = 0; status < ICEBERG_STATUSES; status++)
        is_valid &= is_count(manifest.files[status]) && is_count(manifest.rows[status]);
    if (is_valid) vec_push(reading->out, manifest);
    return is_valid;
}

int iceberg_manifest_list_read(const struct strbuf *content, struct arena *arena,
                               struct iceberg_manifests *out, struct schema_problem *why) {
    struct list_reading state = {.out = out};
    struct avro_fields_reading reading = {list_fields, false, arena, &state.manifest, take_manifest, &state};
    return avro_fields_read_file(&reading, content, why);
}
