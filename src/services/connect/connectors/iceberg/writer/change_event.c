/*   op        the table
 *   c, r, u   gets the row `after`
 *   d         loses the key's row, whether or not a tombstone follows
 *   t         loses all rows, if they are all from the truncated table and from before the event
 *
 * Some changes of a database leave the table wrong although every record is applied. Those get a warning. */
#include "services/connect/connectors/iceberg/writer/change_event.h"

#include "base/crc32c.h"
#include "services/connect/connectors/postgres/hints.h"
#include "services/connect/connectors/postgres/placeholder.h"
#include "services/connect/data/json.h"
#include "services/connect/data/value.h"
#include "services/sql/tables/members.h"

enum { ARENA_INLINE = 8 << 10, SCHEMA_ID_END = 5 };

enum warning { WARNING_PLAIN_JSON = 1, WARNING_DELETED_FIELD = 2, WARNING_KEY_SCHEMA = 4 };

/* ---- recognizing an event ---- */

/* Null: there is no such member. */
static struct connect_data member_of(const struct connect_data *data, const char *name) {
    struct connect_data member = {0};
    connect_data_member(data, kstr_of(name), &member);
    return member;
}

/* Empty: there is no such string. */
static struct kstr text_of(const struct connect_data *data, const char *name) {
    struct connect_value value = member_of(data, name).value;
    return value.type == CONNECT_STRING ? value.text : KSTR("");
}

static const char *find_text(struct kstr text, const char *wanted) {
    return memmem(text.s, (size_t)text.len, wanted, strlen(wanted));
}

/* Most records have no word of Debezium's, and memmem takes long to say so. So this first looks for the
 * word's second and last but one characters, at 16 places at once. */
static inline bool has_text(struct kstr text, const char *wanted) {
    typedef char block __attribute__((vector_size(16)));
    int32_t len = (int32_t)strlen(wanted), places = text.len - len + 1;
    if (places < (int32_t)sizeof(block)) return find_text(text, wanted);

    block found = {0}, first, last;
    for (int32_t i = 0; i < places; i += (int32_t)sizeof(block)) {
        const char *at = text.s + (i + (int32_t)sizeof(block) < places ? i : places - (int32_t)sizeof(block));
        memcpy(&first, at + 1, sizeof first);
        memcpy(&last, at + len - 2, sizeof last);
        found |= (block)((first == wanted[1]) & (last == wanted[len - 2]));
    }

    uint64_t halves[2];
    memcpy(halves, &found, sizeof halves);
    return (halves[0] | halves[1]) && find_text(text, wanted);
}

/* Parses plain JSON only if it may be Debezium's, so that other records keep their fast path. */
static int expose_members(struct connect_data *data, struct arena *arena, struct connect_error *error) {
    if (data->value.type != CONNECT_JSON) return 0;
    struct kstr text = data->value.text;
    if (!has_text(text, "\"connector\"") && !has_text(text, "\"__deleted\"")) return 0;

    struct jvalue json;
    if (jvalue_parse(text.s, (size_t)text.len, arena, &json, NULL)) return connect_fail_size(error);
    data->schema = NULL;
    return connect_json_read_tree(&json, arena, &data->value, error);
}

/* 0: it is no change event. Not every converter keeps the schema's name, so the members decide. */
static char find_op(const struct connect_data *value) {
    struct kstr op = text_of(value, "op");
    if (op.len != 1 || !strchr("crudt", op.s[0])) return 0;

    struct connect_data source = member_of(value, "source");
    if (text_of(&source, "connector").len <= 0) return 0;
    return op.s[0];
}

/* ---- warnings ---- */

static bool claim_warning(struct iceberg_writer *writer, enum warning warning) {
    bool is_first = !(writer->change_warnings & warning);
    writer->change_warnings |= warning;
    return is_first;
}

static bool may_have_rows(const struct iceberg_writer *writer) {
    return writer->batch.bytes || writer->base.has_rows;
}

/* Format 2 has no default for a column that a file lacks. Call it before the row adds its columns. */
static void warn_of_initial_values(struct iceberg_writer *writer, const struct connect_schema *schema) {
    if (!schema || schema == writer->checked_schema) return;
    writer->checked_schema = schema;

    for (int i = 0; i < schema->fields_n; i++) {
        const struct connect_field *field = &schema->fields[i];
        if (connect_schema_parameter(field->schema, POSTGRES_INITIAL_VALUE) &&
            iceberg_schema_column_id(writer->batch.schema, field->name) < 0 && may_have_rows(writer))
            writer->task->task.warn(
                &writer->task->task,
                "The column %.100s of %s was added with a default, but is null in the table's older rows. "
                "To fill it in, update those rows in PostgreSQL, or signal the source to take a snapshot.",
                field->name, writer->topic);
    }
}

static void add_name_to_checksum(void *context, struct kstr name, const struct sql_token *value) {
    uint32_t *checksum = context;
    *checksum = crc32c(*checksum, name.s, (size_t)name.len);
}

/* A checksum of what the bytes of all keys of one schema have in common; 0: unknown. Only an event's key is
 * sure to be a converted struct. Another may begin with a zero by chance, or have optional members. */
static uint32_t find_key_form(struct kbytes key, bool is_event, struct arena *arena) {
    static const char json_head[] = "{\"schema\":{";
    size_t len = (size_t)key.len;
    if (len > strlen(json_head) && !memcmp(key.p, json_head, strlen(json_head))) {
        const char *start = (const char *)key.p,
                   *end = find_text((struct kstr){start, key.len}, "},\"payload\":");
        return end ? crc32c(0, start, (size_t)(end - start)) : 0;
    }

    if (!is_event || len < SCHEMA_ID_END) return 0;
    if (!key.p[0]) return crc32c(0, key.p, SCHEMA_ID_END);

    uint32_t checksum = 0;
    const char *padded = sql_copy_padded(arena, key.p, len);
    return padded && sql_members_each_raw(padded, len, add_name_to_checksum, &checksum) ? checksum : 0;
}

/* For the row that was just added. */
static void note_key_form(struct iceberg_writer *writer, struct kbytes key, bool is_event,
                          struct arena *arena) {
    const struct key_identity *identity = &writer->batch.last_key;
    uint32_t form = identity->has_schema ? identity->form : find_key_form(key, is_event, arena);
    int64_t before = writer->position.key_form;
    if (!form || form == before) return;

    /* Earlier versions have stored the form of the bytes for every key. */
    bool has_changed = before && before != find_key_form(key, is_event, arena);
    if (has_changed && claim_warning(writer, WARNING_KEY_SCHEMA))
        writer->task->task.warn(
            &writer->task->task,
            "The keys of %s have a new schema%s. They do not replace or delete the older rows, which may now "
            "be in the table twice. For a correct table, send all rows to a new topic.",
            writer->topic, identity->has_schema ? " with other fields or units" : ", and so other bytes");
    writer->position.key_form = form;
}

static void warn_of_value(struct iceberg_writer *writer, const struct connect_data *value, char op) {
    struct connect_task *task = &writer->task->task;
    if (op && !value->schema && claim_warning(writer, WARNING_PLAIN_JSON))
        task->warn(
            task,
            "The change events of %s have no schemas, so dates become numbers, and decimals may become "
            "base64 text. To keep their types, give the source a value.converter with schemas.",
            writer->topic);

    if (kstr_is(text_of(value, "__deleted"), "true") && claim_warning(writer, WARNING_DELETED_FIELD))
        task->warn(task,
                   "%s has rows with __deleted=true, which stay in the table unless a tombstone follows. To "
                   "delete them, give ExtractNewRecordState delete.tombstone.handling.mode=tombstone.",
                   writer->topic);
}

/* ---- applying it ---- */

/* A router may have put several tables into one topic. */
static bool is_topic_of_its_table(const char *topic, const struct connect_data *event, struct arena *arena) {
    struct connect_data source = member_of(event, "source");
    struct kstr schema = text_of(&source, "schema"), table = text_of(&source, "table");
    if (schema.len <= 0) schema = text_of(&source, "db");

    const char *end = arena_printf(arena, ".%.*s.%.*s", schema.len, schema.s, table.len, table.s);
    return end && strlen(topic) > strlen(end) && !strcmp(topic + strlen(topic) - strlen(end), end);
}

static int apply_truncate(struct iceberg_writer *writer, const struct connect_data *event,
                          struct arena *arena, struct connect_error *error) {
    const char *obstacle = NULL;
    if (writer->partitions_n > 1)
        obstacle = "has several partitions, so it is unknown which rows came before";
    else if (!is_topic_of_its_table(writer->topic, event, arena))
        obstacle = "is not named after the truncated table, so it may have other tables' rows";
    if (obstacle)
        return connect_fail(error, OE_MALFORMED,
                            "Cannot apply a TRUNCATE: the topic %s. Send all rows to a new topic, or set "
                            "errors.tolerance=all to keep the truncated ones.",
                            obstacle);

    iceberg_batch_truncate(&writer->batch);
    writer->position.key_form = 0;
    return 0;
}

/* Replaces the record's value with the event's row, or with null for a delete. */
static int unwrap_event(struct connect_record *record, const struct connect_data *event, char op,
                        struct connect_error *error) {
    if (record->key.value.type == CONNECT_NULL)
        return connect_fail(error, OE_MALFORMED,
                            "The change event has no key, which upserts need. Give its table a primary key, "
                            "or leave its topic to a sink without iceberg.tables.upsert-mode-enabled.");

    record->value = op == 'd' ? (struct connect_data){0} : member_of(event, "after");
    if (op != 'd' && record->value.value.type == CONNECT_NULL)
        return connect_fail(error, OE_MALFORMED, "The change event has no row in its field after.");
    return 0;
}

/* record: the row's, which it may change. */
static int apply_record(struct iceberg_writer *writer, struct iceberg_row *row, struct connect_record *record,
                        struct arena *arena, struct connect_error *error) {
    struct connect_data value = record->value;
    int err = expose_members(&value, arena, error);
    if (err) return err;

    char op = find_op(&value);
    if (op == 't') return apply_truncate(writer, &value, arena, error);
    if (op) err = unwrap_event(record, &value, op, error);
    if (err) return err;

    warn_of_value(writer, &value, op);
    if (op != 'r') warn_of_initial_values(writer, record->value.schema); /* a snapshot sends every row */
    err = iceberg_batch_add(&writer->batch, row, error);
    if (!err) note_key_form(writer, row->key, op != 0, arena);
    return err;
}

int iceberg_change_event_apply(struct iceberg_writer *writer, struct iceberg_row *row,
                               struct connect_error *error) {
    ASSERT(writer->table.settings->upserts);
    uint64_t memory[ARENA_INLINE / sizeof(uint64_t)];
    struct arena arena;
    arena_init_with(&arena, memory, sizeof memory, CONNECT_TEXT_MAX);

    struct connect_record record = *row->record;
    struct iceberg_row unwrapped = {&record, .misfit = row->misfit};
    unwrapped.placeholder = postgres_placeholder_of(&record, writer->table.settings->placeholder, &arena);
    int err = unwrapped.placeholder ? apply_record(writer, &unwrapped, &record, &arena, error)
                                    : connect_fail_size(error);
    row->is_misfit = unwrapped.is_misfit;

    arena_free(&arena);
    return err;
}
