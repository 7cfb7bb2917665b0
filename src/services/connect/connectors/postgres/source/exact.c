#include "services/connect/connectors/postgres/source/exact.h"

static bool has_any(struct kstr text, const char *characters) {
    for (; *characters; characters++)
        if (memchr(text.s, *characters, (size_t)text.len)) return true;
    return false;
}

/* Without a schema, a sink takes a number's scale or unit from its own column. After a migration that column
 * may no longer be like ours. */
static bool has_unknown_unit(const struct cdc_column *column, const struct cdc_settings *settings) {
    if (!column->is_altered || settings->pipeline.keeps_schemas) return false;

    enum cdc_kind kind = column->type.kind;
    if (kind == CDC_NUMERIC)
        return settings->modes.decimal == CDC_DECIMAL_PRECISE && column->type.modifier >= 0;
    return kind == CDC_DATE || kind == CDC_TIME || kind == CDC_TIMESTAMP;
}

bool cdc_column_may_be_inexact(const struct cdc_column *column, const struct cdc_settings *settings) {
    if (!column->is_in_value && !column->is_in_key) return false;

    enum cdc_kind kind = column->type.kind;
    return column->type.is_array || kind == CDC_NUMERIC || kind == CDC_INTERVAL || kind == CDC_BITS ||
           kind == CDC_TIMETZ || has_unknown_unit(column, settings);
}

bool cdc_column_choose_unit(struct cdc_column *column, const struct cdc_settings *settings,
                            struct arena *arena) {
    /* Keys are often plain JSON even if values have schemas. */
    const struct connect_pipeline *pipeline = &settings->pipeline;
    bool is_needed =
        column->is_in_key ? pipeline->keeps_keys : column->is_in_value && !pipeline->keeps_schemas;
    if (!is_needed || !settings->sends_context || !pipeline->keeps_fields) return true;

    const struct cdc_type *type = &column->type;
    bool counts_ms = cdc_type_counts_ms(type, &settings->modes);
    const char *unit;
    switch (type->kind) {
    case CDC_DATE: unit = "date"; break;
    case CDC_TIME: unit = counts_ms ? "time-ms" : "time-us"; break;
    case CDC_TIMESTAMP: unit = counts_ms ? "timestamp-ms" : "timestamp-us"; break;
    case CDC_NUMERIC:
        if (settings->modes.decimal != CDC_DECIMAL_PRECISE || type->modifier < 0) return true;
        unit = arena_printf(arena, POSTGRES_UNIT_SCALE "%d", cdc_numeric_scale(type->modifier));
        break;
    case CDC_MONEY:
        if (settings->modes.decimal != CDC_DECIMAL_PRECISE) return true;
        unit = arena_printf(arena, POSTGRES_UNIT_SCALE "%d", settings->modes.money_digits);
        break;
    default: return true;
    }

    column->unit_header = kstr_of(arena_printf(arena, POSTGRES_UNIT_HEADER "%s", column->field));
    column->unit = kstr_of(unit);
    return column->unit_header.s && unit;
}

int cdc_add_unit_headers(const struct cdc_table *table, const struct connect_value *values,
                         struct arena *arena, struct connect_record *record) {
    struct connect_header *headers =
        arena_calloc(arena, (size_t)record->headers_n + (size_t)table->units_n, sizeof *headers);
    if (!headers) return OE_LIMIT;
    memcpy(headers, record->headers, (size_t)record->headers_n * sizeof *headers);
    record->headers = headers;

    /* A value that does not fit its type is sent as text, which has no unit. */
    const struct connect_schema *string = connect_schema_plain(CONNECT_STRING, false);
    for (int i = 0; i < table->columns_n; i++) {
        const struct cdc_column *column = &table->columns[i];
        if (column->unit.len <= 0 || column->type.kind == CDC_TEXT || values[i].type == CONNECT_NULL)
            continue;

        struct kstr text = postgres_unit_write(column->unit, &values[i], arena);
        if (!text.s) return OE_LIMIT;
        headers[record->headers_n++] =
            (struct connect_header){column->unit_header, {string, connect_string(text)}};
    }
    return 0;
}

/* In ISO 8601, years, months and days stand between the P and the T. */
static bool has_calendar_part(struct kstr intervals) {
    for (int32_t i = 0; i + 1 < intervals.len; i++)
        if (intervals.s[i] == 'P' && intervals.s[i + 1] != 'T') return true;
    return false;
}

static bool loses_length(const struct cdc_type *type, struct kstr bits) {
    if (type->is_array) return true;
    if (type->modifier >= 0 && bits.len != type->modifier) return true;
    return bits.len && bits.s[0] == '0';
}

/* What the field lacks of this value, or NULL. */
static const char *find_loss(const struct cdc_type *type, const struct cdc_settings *settings,
                             struct kstr text) {
    if (text.len == PGOUTPUT_NULL)
        return type->is_array && settings->pipeline.empties_arrays ? "a null array" : NULL;
    if (type->is_array && text.len && text.s[0] == '[') return "the bounds of an array";

    switch (type->kind) {
    case CDC_NUMERIC:
        /* These letters are in NaN and Infinity, but not in an array's NULL. */
        return settings->modes.decimal == CDC_DECIMAL_PRECISE && has_any(text, "aI") ? "NaN or infinity"
                                                                                     : NULL;
    case CDC_INTERVAL:
        return !settings->modes.is_interval_text && has_calendar_part(text) ? "months and days" : NULL;
    case CDC_BITS: return type->is_varying && loses_length(type, text) ? "the length of a bit string" : NULL;
    case CDC_TIMETZ: return text.len < 3 || memcmp(text.s + text.len - 3, "+00", 3) ? "a time's zone" : NULL;
    default: return NULL;
    }
}

/* NULL: the arena is full. */
static const char *make_header_value(const struct cdc_type *type, const struct cdc_modes *modes,
                                     struct kstr text, struct arena *arena) {
    struct connect_value field = {CONNECT_NULL};
    int rc = text.len < 0 ? 0 : cdc_value_read(type, modes, text, arena, &field);
    if (rc == OE_LIMIT) return NULL;
    if (rc) field = connect_string(text);

    bool has_scale = type->kind == CDC_NUMERIC && type->modifier >= 0;
    int32_t scale = cdc_numeric_scale(type->modifier);
    return postgres_exact_write(text, &field, has_scale ? &scale : NULL, arena);
}

static int append_header(const char *field, const char *value, struct arena *arena,
                         struct connect_record *record) {
    struct connect_header *headers = arena_calloc(arena, (size_t)record->headers_n + 1, sizeof *headers);
    const char *name = arena_printf(arena, POSTGRES_EXACT_HEADER "%s", field);
    if (!headers || !name || !value) return OE_LIMIT;

    memcpy(headers, record->headers, (size_t)record->headers_n * sizeof *headers);
    headers[record->headers_n++] = (struct connect_header){
        kstr_of(name), {connect_schema_plain(CONNECT_STRING, false), connect_string(kstr_of(value))}};
    record->headers = headers;
    return 0;
}

int cdc_add_exact_header(const struct cdc_events *events, const struct cdc_table *table,
                         struct cdc_column *column, struct kstr text, struct arena *arena,
                         struct connect_record *record) {
    const struct cdc_settings *settings = events->settings;
    if (text.len == PGOUTPUT_UNCHANGED) return 0;

    const char *loss = find_loss(&column->type, settings, text);
    if (!loss && (text.len < 0 || !has_unknown_unit(column, settings))) return 0;

    /* The text of money depends on the locale, so a sink cannot use it. Nor can it use that of a key: a
     * tombstone has no such header, and must name the same row. */
    bool is_portable = (column->type.kind != CDC_MONEY || text.len < 0) && !column->is_in_key;
    if (is_portable && settings->sends_context && settings->pipeline.keeps_fields)
        return append_header(column->field, make_header_value(&column->type, &settings->modes, text, arena),
                             arena, record);
    if (!loss) return 0;

    column->may_be_inexact = false; /* one warning is enough */
    events->task->warn(events->task,
                       "Values of the column %s of %s arrive changed, because its field cannot express %s.%s",
                       column->name, table->qualified_name, loss,
                       column->is_in_key ? " It is in the key, so a copy may take two rows for one." : "");
    return 0;
}
