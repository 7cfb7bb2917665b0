/* Where a writer begins to read:
 *
 *   the table                       the writer
 *   is missing, or has no position  begins where auto.offset.reset says
 *   has this topic's id             resumes at the table's offsets, unless a log has been cut (align.c)
 *   has another id                  does what iceberg.on-new-topic says. After `ottla cluster resume`, it
 *                                   continues if the topic is a copy
 */
#include "base/mem.h"
#include "services/connect/connectors/iceberg/format/field.h"
#include "services/connect/connectors/iceberg/status.h"
#include "services/connect/connectors/iceberg/writer/writer.h"

/* ---- a table without a position ---- */

/* assigned: partition 0, whose offset in the group has the status of an earlier table. */
static int create_table(struct iceberg_writer *writer, const struct sink_position *assigned,
                        struct connect_error *error) {
    int err = iceberg_writer_start_position(writer, writer->task->starts_at_end, error);
    if (err) return err;

    char *position = iceberg_position_print(&writer->position);
    err = iceberg_table_create(&writer->table, (struct connect_setting){ICEBERG_POSITION_PROPERTY, position},
                               error);
    free(position);

    struct connect_task *task = writer->table.task;
    if (!err && assigned->offset > 0 && assigned->metadata.len > 0)
        task->warn(task,
                   "This connector has written %s before, but its table was not found. It has started a new "
                   "one at %s. If that is unexpected, check that the disk is mounted.",
                   writer->topic, writer->table.metadata->location);
    return err;
}

/* Another engine has created the table, or has removed the property. */
static int adopt_table(struct iceberg_writer *writer, struct connect_error *error) {
    const struct iceberg_settings *settings = writer->table.settings;
    bool has_rows = iceberg_snapshot_count(writer->table.metadata->current, "total-records");
    if (has_rows && settings->upserts)
        return connect_fail(
            error, OE_INVALID,
            "It has rows but no property " ICEBERG_POSITION_PROPERTY
            ", and upserts must begin with an empty table. Choose another iceberg.namespace.");
    if (has_rows && settings->on_new_topic != NEW_TOPIC_RESTART)
        return connect_fail(error, OE_INVALID,
                            "It has rows but no property " ICEBERG_POSITION_PROPERTY
                            ", so it is unknown which records it has. Set " ICEBERG_ON_NEW_TOPIC
                            "=restart to append the topic to them, or choose another iceberg.namespace.");
    return iceberg_writer_start_position(writer, writer->task->starts_at_end, error);
}

/* ---- another topic ---- */

/* Was the group's offset committed in this cluster? After a fail-back it is a copy of the other cluster's. */
static bool is_own_commit(const struct sink_position *assigned) {
    enum { PARSED_MAX = 1 << 20 };
    struct arena arena;
    struct iceberg_status status;
    arena_init(&arena, PARSED_MAX);
    bool is_own = iceberg_status_parse(assigned->metadata, &arena, &status) &&
                  uuid_equal(&status.topic_id, &assigned->topic_id);
    arena_free(&arena);
    return is_own;
}

static int follow_new_topic(struct iceberg_writer *writer, const struct sink_position *assigned,
                            struct connect_error *error) {
    struct iceberg_position *position = &writer->position;
    enum iceberg_new_topic choice = writer->table.settings->on_new_topic;
    char old_id[UUID_TEXT], new_id[UUID_TEXT];
    uuid_format(&position->topic_id, old_id);
    uuid_format(&writer->topic_id, new_id);

    struct connect_task *task = writer->table.task;
    if (choice == NEW_TOPIC_FAIL && !task->is_resumed_on(task, &writer->topic_id))
        return connect_fail(error, OE_INVALID,
                            "It was written from a topic %s with the id %s, but that topic now has the id "
                            "%s. Set " ICEBERG_ON_NEW_TOPIC
                            "=restart to append the new topic from its start, or " ICEBERG_ON_NEW_TOPIC
                            "=continue to keep the offsets after a restore or a fail-over.",
                            writer->topic, old_id, new_id);

    /* Otherwise two clusters would take the table from each other forever, and repeat their records. */
    if (uuid_equal(&position->former_topic_id, &writer->topic_id) && is_own_commit(assigned))
        return connect_fail(
            error, OE_INVALID,
            "A sink of another cluster has taken it over by " ICEBERG_ON_NEW_TOPIC
            ", for a topic with the id %s. "
            "Stop this connector, or give it another iceberg.namespace. If this is a fail-back, "
            "stop it, reset its offsets and resume it: it then continues where the table ends.",
            old_id);

    position->former_topic_id = position->topic_id;
    position->topic_id = writer->topic_id;
    position->partitions.n = writer->partitions_n;
    if (choice == NEW_TOPIC_RESTART) return iceberg_writer_start_position(writer, false, error);
    return iceberg_writer_follow_copy(writer, error);
}

/* ---- the whole ---- */

static void warn_of_other_period(const struct iceberg_table *table) {
    const struct iceberg_settings *settings = table->settings;
    if (connect_config_has(settings->config, "path.period") &&
        settings->period != table->metadata->spec.period)
        table->task->warn(table->task,
                          "The table %s.%s keeps its partitioning: path.period applies only to new tables.",
                          settings->namespace, table->name);
}

static void warn_of_capitals(const struct iceberg_table *table, const struct iceberg_schema *schema,
                             const struct iceberg_field *field) {
    static const struct iceberg_field childless;
    struct iceberg_spelling room;
    if (iceberg_field_spell(schema, &childless, kstr_of(field->name.s), &room).s == room.text)
        table->task->warn(table->task,
                          "The table %s.%s keeps its field %.100s: iceberg.column-names applies only to new "
                          "columns. Rename it with another engine, or choose another iceberg.namespace.",
                          table->settings->namespace, table->name, field->name.s);
    for (int i = 0; i < field->children.n; i++) warn_of_capitals(table, schema, field->children.at[i]);
}

static int load_position(struct iceberg_writer *writer, const struct sink_position *assigned,
                         struct connect_error *error) {
    int err = iceberg_table_reload(&writer->table, error);
    if (err == OE_NOTFOUND) err = create_table(writer, assigned, error);
    if (!err) err = iceberg_writer_read_position(writer, error);
    if (err && err != OE_NOTFOUND) return err;

    bool has_new_position = err || !uuid_equal(&writer->position.topic_id, &writer->topic_id);
    if (has_new_position) err = err ? adopt_table(writer, error) : follow_new_topic(writer, assigned, error);
    if (!err) err = iceberg_writer_begin_batch(writer, error);
    if (err) return err;

    warn_of_other_period(&writer->table);
    warn_of_capitals(&writer->table, writer->batch.schema, writer->batch.schema->root);
    iceberg_maintenance_schedule(&writer->maintenance);
    if (has_new_position) writer->due_ms = 0;
    iceberg_writer_unload(writer);
    return 0;
}

int iceberg_writer_resume(struct iceberg_writer *writer, const struct sink_position *assigned, int n,
                          struct connect_error *error) {
    bool is_same_topic = uuid_equal(&writer->topic_id, &assigned->topic_id) && writer->partitions_n == n;
    writer->must_seek = true;
    writer->show_at_ms = 0;
    if (is_same_topic) return 0;

    int err = iceberg_writer_commit(writer, error);
    if (err) return err;

    writer->topic_id = assigned->topic_id;
    writer->partitions_n = n;
    return load_position(writer, assigned, error);
}
