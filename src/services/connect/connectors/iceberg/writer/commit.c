/* A commit writes its data files once. It then builds a snapshot on the table's newest version, again and
 * again, until the catalog confirms one or the table's position has moved.
 *
 * It never needs to know what became of an attempt. If one has landed, even late, the position has moved. If
 * one is still under way, it competes with the next for the same head of the table, and only one can win.
 * Two commits without rows can both succeed in an outside catalog, but no row lies between their
 * positions. */
#include "base/io/clock.h"
#include "base/mem.h"
#include "services/connect/connectors/iceberg/format/field.h"
#include "services/connect/connectors/iceberg/table/folders.h"
#include "services/connect/connectors/iceberg/table/workspace.h"
#include "services/connect/connectors/iceberg/writer/writer.h"

struct commit {
    char *position;
    int64_t began_ms; /* since 1970 */
    struct iceberg_change change;
    int data_files; /* the first of the added files */
    struct iceberg_upserts upserts;
    bool has_attempted, has_saved_tombstones;
    int64_t head_id; /* the table's snapshot if the last attempt has landed */
};

/* ---- the base ---- */

static const char *stored_position(const struct iceberg_writer *writer) {
    return iceberg_metadata_property(writer->table.metadata, ICEBERG_POSITION_PROPERTY);
}

int iceberg_writer_read_position(struct iceberg_writer *writer, struct connect_error *error) {
    struct iceberg_position *position = &writer->position;
    iceberg_position_free(position);
    int err = iceberg_position_read(writer->table.metadata, position);
    if (err == OE_NOTFOUND)
        return connect_fail(error, err, "Its property " ICEBERG_POSITION_PROPERTY " has been removed.");
    if (err)
        return connect_fail(error, OE_INVALID,
                            "Its property " ICEBERG_POSITION_PROPERTY
                            " is not valid. Set it to its value in an earlier metadata file.");

    if (strcmp(position->topic, writer->topic) != 0)
        return connect_fail(error, OE_INVALID,
                            "The topic %s cannot have it, because it belongs to the topic %s. Give one of "
                            "them a connector with another iceberg.namespace.",
                            writer->topic, position->topic);
    if (position->upserts != writer->table.settings->upserts)
        return connect_fail(error, OE_INVALID,
                            "It was written with iceberg.tables.upsert-mode-enabled=%s. Use that value, or "
                            "start a new table with another iceberg.namespace.",
                            position->upserts ? "true" : "false");

    while (position->partitions.n < writer->partitions_n)
        vec_push(&position->partitions, reader_position_at(0, -1));
    return 0;
}

/* NULL: there is none at any depth. */
static const struct iceberg_field *find_time_of_day(const struct iceberg_field *field) {
    const struct iceberg_field *found = field->type == ICEBERG_TIME ? field : NULL;
    for (int i = 0; !found && i < field->children.n; i++) found = find_time_of_day(field->children.at[i]);
    return found;
}

static void warn_of_time_of_day(struct iceberg_writer *writer, const struct iceberg_schema *schema) {
    const struct iceberg_field *field = writer->has_warned_of_time ? NULL : find_time_of_day(schema->root);
    if (!field) return;

    writer->has_warned_of_time = true;
    writer->task->task.warn(
        &writer->task->task,
        "Spark cannot open the table %s.%s, because its field %.100s has the type time. If you use Spark, "
        "fill a new table: choose another iceberg.namespace.",
        writer->table.settings->namespace, writer->table.name, iceberg_field_named(field)->name.s);
}

int iceberg_writer_begin_batch(struct iceberg_writer *writer, struct connect_error *error) {
    const struct iceberg_metadata *metadata = writer->table.metadata;
    const struct iceberg_spec *spec = &metadata->spec;
    bool upserts = writer->table.settings->upserts;
    struct iceberg_schema *schema;
    int err = iceberg_schema_parse(metadata->schema, metadata->last_column_id, &schema, error);
    if (err) return err;

    bool is_by_time = spec->source_id == iceberg_schema_column_id(schema, ICEBERG_TIMESTAMP_COLUMN);
    if (!spec->is_supported || (spec->period != PERIOD_NONE && (upserts || !is_by_time))) {
        iceberg_schema_free(schema);
        return connect_fail(error, OE_INVALID,
                            "The sink cannot write its partitions. Alter the table to have none%s.",
                            upserts ? "" : ", or only the day or hour of " ICEBERG_TIMESTAMP_COLUMN);
    }

    schema->adds_time_columns = writer->table.settings->has_time_columns;
    schema->lowers_names = writer->table.settings->lowers_names;
    schema->refused = &writer->refused;
    if (!schema->adds_time_columns) warn_of_time_of_day(writer, schema);
    const char *position = stored_position(writer);
    free(writer->base.position);
    writer->base = (struct iceberg_base){position ? xstrdup(position) : NULL, metadata->schema_id,
                                         metadata->last_column_id, spec->id};
    writer->base.has_rows = iceberg_snapshot_count(metadata->current, "total-records");
    iceberg_batch_free(&writer->batch);
    iceberg_batch_init(&writer->batch, writer->table.workspace, schema, spec->period, writer->table.keys);
    writer->due_ms = INT64_MAX;
    return 0;
}

/* After another engine has changed the schema, the batch's new columns could have ids that are taken. */
static bool may_apply(const struct iceberg_writer *writer, const struct commit *commit) {
    const struct iceberg_metadata *metadata = writer->table.metadata;
    const struct iceberg_base *base = &writer->base;
    return kstr_is(kstr_of(stored_position(writer)), base->position) &&
           metadata->schema_id == base->schema_id && metadata->last_column_id == base->last_column_id &&
           metadata->spec.id == base->spec_id &&
           clock_wall_ms() - commit->began_ms < ICEBERG_COMMIT_WITHIN_MS;
}

/* ---- attempts ---- */

/* Which tombstones there are follows from the position alone, so one file serves all attempts. */
static int save_tombstones(struct iceberg_writer *writer, struct commit *commit,
                           struct connect_error *error) {
    if (commit->has_saved_tombstones || !commit->upserts.keys || commit->upserts.truncates) return 0;
    int err = iceberg_writer_save_tombstones(writer, error);
    if (err) return err;

    commit->has_saved_tombstones = true;
    free(commit->position);
    commit->position = iceberg_position_print(&writer->position);
    return 0;
}

static int attempt_commit(struct iceberg_writer *writer, struct commit *commit, struct connect_error *error) {
    struct iceberg_table *table = &writer->table;
    struct iceberg_change *change = &commit->change;
    int err = 0;
    commit->has_attempted = false; /* the key index is about to forget the matches of an earlier attempt */
    change->added.n = commit->data_files;
    if (commit->upserts.keys || commit->upserts.truncates)
        err = iceberg_key_index_replace(&writer->index, table, &commit->upserts, &change->added, error);
    if (!err) err = save_tombstones(writer, commit, error);
    if (err) return err;

    struct iceberg_update update = iceberg_table_begin_update(table);
    struct json schema = {.out.limit = ICEBERG_METADATA_MAX};
    update.property = (struct connect_setting){ICEBERG_POSITION_PROPERTY, commit->position};
    if (iceberg_schema_has_changed(writer->batch.schema)) {
        iceberg_schema_write(writer->batch.schema, table->metadata->last_schema_id + 1, &schema);
        if (!strbuf_ok(&schema.out)) abort();
        update.schema = schema.out.s;
        update.last_column_id = iceberg_schema_last_id(writer->batch.schema);
    }

    if (change->added.n)
        err = iceberg_snapshot_write(table, change, &table->workspace->arena, &update, error);
    if (!err && !may_apply(writer, commit)) err = OE_EXISTS; /* the store has been unreachable for a day */
    if (!err) {
        commit->has_attempted = true;
        commit->head_id = update.snapshot ? update.snapshot_id : iceberg_metadata_current_id(table->metadata);
        err = iceberg_table_commit(table, &update, error);
    }
    strbuf_free(&schema.out);
    return err;
}

/* The spec gets a commit of its own, because the catalog chooses its id. */
static int add_pool_spec(struct iceberg_writer *writer, struct connect_error *error) {
    struct iceberg_table *table = &writer->table;
    struct iceberg_update update = iceberg_table_begin_update(table);
    update.spec = arena_printf(&table->workspace->arena, "{\"spec-id\":%d,\"fields\":[]}",
                               table->metadata->last_spec_id + 1);

    int err = iceberg_table_commit(table, &update, error);
    if (err == OE_EXISTS) return iceberg_table_reload(table, error);
    if (err && err != OE_INVALID) return err;

    writer->cannot_pool = !table->metadata->pool_spec.is_supported;
    if (writer->cannot_pool)
        table->task->warn(table->task,
                          "The records of %s span many days or hours. Commits are slow, because the catalog "
                          "takes no spec without partitions. For a new table, set path.period=none. %s",
                          writer->topic, err ? error->message : "");
    return 0;
}

static int pool_scattered_rows(struct iceberg_writer *writer, const struct commit *commit,
                               struct connect_error *error) {
    if (!iceberg_batch_is_scattered(&writer->batch)) return 0;

    int err = 0;
    while (!err && !writer->cannot_pool && may_apply(writer, commit)) {
        if (writer->table.metadata->pool_spec.is_supported) return iceberg_batch_pool(&writer->batch, error);
        err = add_pool_spec(writer, error);
    }
    return err;
}

static int write_and_commit(struct iceberg_writer *writer, struct commit *commit,
                            struct connect_error *error) {
    struct iceberg_table *table = &writer->table;
    int err = iceberg_table_reload(table, error) ?: pool_scattered_rows(writer, commit, error);
    if (err || !may_apply(writer, commit)) return err;

    err = iceberg_batch_write(&writer->batch, table, &commit->change.added, &commit->upserts, error);
    commit->data_files = commit->change.added.n;
    table->conflicts = 0;

    while (!err && may_apply(writer, commit)) {
        err = attempt_commit(writer, commit, error);
        if (!err) break;

        if (err == OE_MALFORMED) {
            commit->has_attempted = false;
            return iceberg_writer_find_refused(writer, error);
        }
        if (err == OE_NOTFOUND) err = iceberg_table_explain_missing(table, error);
        if (err == OE_EXISTS) err = iceberg_table_reload(table, error);
    }
    return err;
}

/* Whether or not the batch has been committed, the writer continues where the table ends. */
static int follow_table(struct iceberg_writer *writer, const struct commit *commit,
                        struct connect_error *error) {
    struct iceberg_table *table = &writer->table;
    struct kstr stored = kstr_of(stored_position(writer));
    bool is_head = commit->has_attempted && iceberg_metadata_current_id(table->metadata) == commit->head_id;
    if (is_head && commit->change.added.n && kstr_is(stored, writer->base.position))
        return connect_fail(error, OE_INVALID,
                            "The catalog has committed rows without the property " ICEBERG_POSITION_PROPERTY
                            ", so they would be written again. Use a catalog that stores table properties.");

    int err = 0;
    if (!kstr_is(stored, commit->position))
        writer->must_seek = true;
    else if (is_head && (commit->upserts.keys || commit->upserts.truncates))
        err = iceberg_key_index_follow_upserts(&writer->index, table, &commit->upserts, error);

    /* A new instance asks the cluster for the topic's id, and decides about both of these. */
    if (!err) err = iceberg_writer_read_position(writer, error);
    if (err) return err == OE_NOTFOUND ? OE_AGAIN : err;
    if (!uuid_equal(&writer->position.topic_id, &writer->topic_id))
        return connect_fail(error, OE_AGAIN, "Another writer has a topic of the same name, with another id.");

    return iceberg_writer_begin_batch(writer, error);
}

int iceberg_writer_commit(struct iceberg_writer *writer, struct connect_error *error) {
    if (writer->due_ms == INT64_MAX) return 0;

    if (writer->has_new_misfits) writer->position.misfit_ms = clock_wall_ms();
    writer->has_new_misfits = false;

    struct commit commit = {iceberg_position_print(&writer->position), clock_wall_ms()};
    char *earlier_file = writer->position.tombstones.url ? xstrdup(writer->position.tombstones.url) : NULL;
    int err = write_and_commit(writer, &commit, error) ?: follow_table(writer, &commit, error);

    /* The position is the table's again. A file that stays is an orphan. */
    struct connect_error ignored;
    bool is_replaced =
        !err && earlier_file && !kstr_is(kstr_of(writer->position.tombstones.url), earlier_file);
    if (is_replaced && iceberg_folders_have(&writer->table, earlier_file) &&
        strstr(earlier_file, ".tombstones"))
        iceberg_store_delete(writer->table.store, earlier_file, &ignored);
    free(earlier_file);

    iceberg_workspace_end_job(writer->table.workspace, err);
    iceberg_store_end_job(writer->table.store);
    if (!err) iceberg_writer_unload(writer);
    vec_free(&commit.change.added);
    free(commit.position);
    return err;
}
