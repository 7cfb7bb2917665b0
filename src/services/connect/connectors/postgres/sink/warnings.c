/* Two conversions are too usual to stop the sink:
 *
 * 1. A time loses its nanoseconds, for which PostgreSQL has no type.
 * 2. Plain JSON has another kind of value than the one from which the sink has guessed the column's type. So
 *    "30" becomes 30, or 0 becomes false. If the sink makes no columns, the user has chosen that type. */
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

void pgsink_warn_of_conversions(struct connect_task *task, const struct pgsink_settings *settings,
                                struct pgsink_table *table, const struct pgsink_change *change) {
    const struct connect_origin *origin = &change->record->origin;
    bool guesses_types = !change->is_envelope && (settings->creates_tables || settings->evolves_tables);

    for (int i = 0; i < change->fields.n; i++) {
        const struct pgsink_field *field = &change->fields.at[i];
        const struct connect_data *data = &field->data;
        bool is_guessed = guesses_types && !data->schema && data->value.type != CONNECT_NULL;
        if (!is_guessed && !has_nanoseconds(data)) continue;

        const struct pgsink_column *column = pgsink_table_column(table, pgsink_name_text(&field->column));
        if (!column || column->has_warning) continue;

        const char *what = NULL;
        if (is_guessed && has_other_kind(column, settings, data->value.type))
            what = "gets JSON values of another type, which PostgreSQL converts if it can";
        else if (holds_times(column) && has_nanoseconds(data))
            what = "holds only microseconds, so times lose their nanoseconds";
        if (!what) continue;

        table->columns[column - table->columns].has_warning = true;
        task->warn(task, "The column %s of %s %s. One such record is in %s-%d at offset %" PRId64 ".",
                   column->name, table->name, what, origin->topic, origin->partition, origin->offset);
    }
}
