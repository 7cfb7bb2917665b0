/* Beside the findings of inspection.h, these report three conversions that are too usual to stop the sink:
 *
 * 1. A time loses its nanoseconds, for which PostgreSQL has no type.
 * 2. Plain JSON has another kind of value than the one from which the sink has guessed the column's type. So
 *    "30" becomes 30, or 0 becomes false. If the sink makes no columns, the user has chosen that type.
 * 3. A column for text gets a decimal as base64, or a time as a count. Decoding would change its keys. */
#include "services/connect/connectors/postgres/sink/warnings.h"

#include <ctype.h>
#include <inttypes.h>

/* As in 2026-01-01T10:00:00.123456789Z. */
static bool is_text_with_nanoseconds(struct kstr text) {
    enum { POINT_AT = 19, NANOS_AT = POINT_AT + 7 };
    if (text.len <= NANOS_AT || text.s[POINT_AT] != '.') return false;

    for (int32_t i = POINT_AT + 1; i < text.len && isdigit((unsigned char)text.s[i]); i++)
        if (i >= NANOS_AT && text.s[i] != '0') return true;
    return false;
}

static bool has_nanoseconds(const struct connect_data *data) {
    const struct connect_value *value = &data->value;
    if (value->type == CONNECT_STRING) return is_text_with_nanoseconds(value->text);
    if (!data->schema || !data->schema->has_times) return false;
    if (connect_type_is_integer(value->type))
        return (data->schema->scale == 9 ? value->integer : value->extra_nanos) % 1000 != 0;

    for (int32_t i = 0; value->type == CONNECT_ARRAY && i < value->n; i++) {
        struct connect_data item = connect_data_item(data, i);
        if (has_nanoseconds(&item)) return true;
    }
    return false;
}

static bool holds_times(const struct pgsink_column *column) {
    enum pgsink_kind kind = column->type.kind;
    return kind == PGSINK_TIME || kind == PGSINK_TIMESTAMP || kind == PGSINK_TIMESTAMPTZ;
}

/* Only the types that pgsink_add_column_type guesses count. */
static bool has_other_kind(const struct pgsink_column *column, const struct pgsink_settings *settings,
                           enum connect_type type) {
    switch (column->type.kind) {
    case PGSINK_INTEGER:
    case PGSINK_JSON: return type == CONNECT_STRING;
    case PGSINK_NUMERIC:
        return type == CONNECT_STRING && settings->encoding.decimals == PGSINK_DECIMALS_UNKNOWN;
    default:
        return (type != CONNECT_STRING && !strcmp(column->cast, "text")) ||
               (type != CONNECT_BOOLEAN && !strcmp(column->cast, "boolean"));
    }
}

/* Does only the field's header say that it is a decimal or a time? */
static bool is_encoded(const struct pgsink_field *field) {
    const struct connect_value *value = &field->data.value;
    if (field->data.schema && (pgsink_logical_of(field->data.schema) || field->data.schema->has_times))
        return false;
    if (value->type == CONNECT_ARRAY && value->n) value = value->items;
    return field->unit.has_scale ? value->type == CONNECT_STRING
                                 : field->unit.time && connect_type_is_integer(value->type);
}

void pgsink_warn_of_conversions(struct connect_task *task, const struct pgsink_settings *settings,
                                struct pgsink_table *table, const struct pgsink_change *change) {
    const struct connect_origin *origin = &change->record->origin;
    bool guesses_types = !change->is_envelope && (settings->creates_tables || settings->evolves_tables);

    for (int i = 0; i < change->fields.n; i++) {
        const struct pgsink_field *field = &change->fields.at[i];
        const struct connect_data *data = &field->data;
        bool is_guessed = guesses_types && !data->schema && data->value.type != CONNECT_NULL;
        if (!is_guessed && !is_encoded(field) && !has_nanoseconds(data)) continue;

        const struct pgsink_column *column = pgsink_table_column(table, pgsink_name_text(&field->column));
        if (!column || column->has_warning) continue;

        const char *what = NULL;
        if (is_guessed && has_other_kind(column, settings, data->value.type))
            what = "gets JSON values of another type, which PostgreSQL converts if it can";
        else if (holds_times(column) && has_nanoseconds(data))
            what = "holds only microseconds, so times lose their nanoseconds";
        else if (column->type.kind == PGSINK_OTHER && is_encoded(field))
            what = "gets a decimal as base64, or a time as a count, because it has neither type. Give it the "
                   "source's type, or use schemas";
        if (!what) continue;

        table->columns[column - table->columns].has_warning = true;
        task->warn(task, "The column %s of %s %s. One such record is in %s-%d at offset %" PRId64 ".",
                   column->name, table->name, what, origin->topic, origin->partition, origin->offset);
    }
}

/* ---- findings ---- */

static void warn_of_differing_column(struct connect_task *task, const struct pgsink_table *table) {
    const char *column = table->differing_column->name;
    if (table->is_key_differing)
        task->warn(
            task,
            "A record has changed a row of %s whose key has another spelling, because the column %s takes "
            "both for equal. If the source tells them apart, the table loses rows. Give that column "
            "a type and a collation that compare exactly.",
            table->name, column);
    else
        task->warn(
            task,
            "The column %s of %s has another value than the record that was just written. A trigger, a "
            "rule or GENERATED ALWAYS decides its value, or the row was there before. If that is "
            "intended, leave the field out of the records.",
            column, table->name);
}

static void warn_of_assumed_units(struct connect_task *task, struct pgsink_table *table) {
    for (int i = 0; i < table->columns_n; i++) {
        struct pgsink_column *column = &table->columns[i];
        if (!column->has_assumed_unit || column->has_unit_warning) continue;

        column->has_unit_warning = true;
        task->warn(task,
                   "Records do not say what the numbers for the column %s of %s count, so its own type "
                   "decides. They are wrong unless the source's column has the same scale or precision. Use "
                   "schemas, or ottla's source with its headers.",
                   column->name, table->name);
    }
}

void pgsink_warn_of_findings(struct connect_task *task, struct pgsink_table *table) {
    static const struct {
        enum pgsink_finding finding;
        const char *text;
    } warnings[] = {
        {PGSINK_FOUND_MISSING_ROW,
         "lacks the row of a record that was just written. Check its triggers and rules, or the condition of "
         "the view. If they move rows into tables that inherit from it, set child.tables=include."},
        {PGSINK_FOUND_REMAINING_ROW,
         "still has the row of a record that deletes it. Check its triggers, rules and policies."},
        {PGSINK_FOUND_SEVERAL_ROWS, "has several rows with the key of one record, and an update or a delete "
                                    "changes them all. Give it a unique index on the records' key."},
        {PGSINK_FOUND_HIDDEN_ROWS,
         "had no row for an update or a delete, but row-level security may hide that row. Give the sink's "
         "role BYPASSRLS, or a policy USING (true) for all commands."},
        {PGSINK_FOUND_CASCADE,
         "passes deletes on by a foreign key. That can remove rows that the source still has, because topics "
         "are not in order with each other, and a changed key arrives as a delete. Drop that foreign key, or "
         "set session_replication_role = replica for the sink's role."},
        {PGSINK_FOUND_UNLOGGED, "is unlogged, or has such a partition. A crash of PostgreSQL empties it, and "
                                "the sink does not write those rows again. Run ALTER TABLE ... SET LOGGED."},
    };

    for (size_t i = 0; i < sizeof warnings / sizeof *warnings; i++)
        if (table->findings & ~table->reported & warnings[i].finding)
            task->warn(task, "The table %s %s", table->name, warnings[i].text);
    table->reported |= table->findings;
    warn_of_assumed_units(task, table);

    if (!table->differing_column) return;
    table->differing_column->is_known_to_differ = true;
    warn_of_differing_column(task, table);
}
