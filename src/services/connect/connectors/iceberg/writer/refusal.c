/* A catalog may refuse a column, as Glue does for some names. Each has its own rules, and its message is only
 * for people. So after it has refused a commit with new fields, the writer
 *
 *   1. offers those fields in commits without rows, by halves, until it knows which ones are refused;
 *   2. drops the batch, and reads its records again. The refused fields then make misfits;
 *   3. commits before the first record that it has not read before. That record could have another such
 *      field, and a steady stream of them would let no commit succeed. */
#include <inttypes.h>
#include <stdio.h>

#include "base/io/clock.h"
#include "base/mem.h"
#include "base/sort.h"
#include "services/connect/connectors/iceberg/format/field.h"
#include "services/connect/connectors/iceberg/writer/writer.h"

#define PROBE_PROPERTY "ottla.probe"

enum { REFUSED_MAX = 10000 }; /* paths that are remembered from one batch to the next */

/* A new field without children. It is offered together with the new structs, lists and maps around it. */
struct candidate {
    int32_t id;
    struct iceberg_field *field;
};

struct candidates {
    VEC_OF(struct candidate);
};

static void withhold_new_fields(struct iceberg_field *field, struct candidates *candidates) {
    if (field->is_own) return;

    if (!iceberg_type_is_nested(field->type) && !field->json) {
        field->is_withheld = true;
        vec_push(candidates, (struct candidate){field->id, field});
    }
    for (int i = field->type == ICEBERG_MAP; i < field->children.n;
         i++) /* a map's key comes with its value */
        withhold_new_fields(field->children.at[i], candidates);
}

/* Commits the schema with these n fields more. If that fails, they stay withheld. */
static int offer_fields(struct iceberg_writer *writer, const struct candidate *first, int n,
                        struct connect_error *error) {
    struct iceberg_table *table = &writer->table;
    struct json schema = {.out.limit = ICEBERG_METADATA_MAX};
    for (int i = 0; i < n; i++) first[i].field->is_withheld = false;
    iceberg_schema_write(writer->batch.schema, table->metadata->last_schema_id + 1, &schema);
    if (!strbuf_ok(&schema.out)) abort();

    struct iceberg_update update = iceberg_table_begin_update(table);
    update.schema = schema.out.s;
    update.last_column_id = first[n - 1].id;
    int err = iceberg_table_commit(table, &update, error);

    for (int i = 0; err && i < n; i++) first[i].field->is_withheld = true;
    strbuf_free(&schema.out);
    return err;
}

static void remember_refusal(struct iceberg_writer *writer, const struct iceberg_field *field) {
    struct strbuf path = {.limit = SIZE_MAX};
    field = iceberg_field_named(field);
    iceberg_field_write_path(field->parent, kstr_of(field->name.s), &path);
    if (!strbuf_ok(&path)) abort();

    ASSERT(!hashmap_get(&writer->refused, path.s, path.len)); /* or it would not have been added */
    hashmap_put(&writer->refused, path.s, path.len, path.s);
}

/* A catalog may answer any commit as it answers one with a bad column: when it throttles, or when the
 * metadata is too large. So it must accept a commit without the field, and then refuse the field again. */
static int confirm_refusal(struct iceberg_writer *writer, const struct candidate *candidate,
                           struct connect_error *error) {
    char value[24]; /* a new one, since a catalog may skip a commit that changes nothing */
    snprintf(value, sizeof value, "%" PRIx64, clock_entropy());
    struct iceberg_update update = iceberg_table_begin_update(&writer->table);
    update.property = (struct connect_setting){PROBE_PROPERTY, value};
    int err = iceberg_table_commit(&writer->table, &update, error);
    if (err) return err == OE_INVALID ? OE_AGAIN : err;

    err = offer_fields(writer, candidate, 1, error);
    if (err != OE_MALFORMED) return err;
    remember_refusal(writer, candidate->field);
    return 0;
}

/* The fields are in the order of their ids, so that the table's last id only grows. */
static int sift_fields(struct iceberg_writer *writer, const struct candidate *first, int n,
                       struct connect_error *error) {
    int err = offer_fields(writer, first, n, error);
    if (err != OE_MALFORMED) return err;

    if (n == 1) return confirm_refusal(writer, first, error);
    return sift_fields(writer, first, n / 2, error) ?: sift_fields(writer, first + n / 2, n - n / 2, error);
}

int iceberg_writer_find_refused(struct iceberg_writer *writer, struct connect_error *error) {
    struct candidates candidates = {0};
    withhold_new_fields(writer->batch.schema->root, &candidates);
    if (!candidates.n) return OE_INVALID;

    const struct connect_error refusal = *error;
    size_t known = writer->refused.count;
    sort_by(candidates.at, (size_t)candidates.n, id);
    int err = sift_fields(writer, candidates.at, candidates.n, error);
    vec_free(&candidates);
    if (err) return err == OE_EXISTS ? iceberg_table_reload(&writer->table, error) : err;

    /* Without a refused field, the table has all the columns, and a second refusal of the batch is final. */
    if (writer->refused.count > known)
        writer->task->task.warn(
            &writer->task->task,
            "The table %s.%s lacks columns that its catalog refuses. Their values are in _json; "
            "ReplaceField can rename them. %s",
            writer->table.settings->namespace, writer->table.name, refusal.message);
    writer->sifted_ends.n = 0;
    vec_each (partition, &writer->position.partitions) vec_push(&writer->sifted_ends, partition->offset);
    return 0;
}

int iceberg_writer_commit_sifted(struct iceberg_writer *writer, const struct connect_origin *next,
                                 struct connect_error *error) {
    if (next->partition < writer->sifted_ends.n && next->offset < writer->sifted_ends.at[next->partition])
        return 0;

    writer->sifted_ends.n = 0;
    int err = iceberg_writer_commit(writer, error);
    if (!err && !writer->must_seek && writer->refused.count > REFUSED_MAX) {
        hashmap_free_with_values(&writer->refused);
        hashmap_init(&writer->refused, clock_entropy());
    }
    return err;
}
