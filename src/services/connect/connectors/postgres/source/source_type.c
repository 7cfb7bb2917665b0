#include "services/connect/connectors/postgres/source/source_type.h"

#include <stdio.h>

#include "base/assert.h"

#define PARAMETER "__debezium.source.column."

enum { MODIFIER_HEADER = 4, TIME_DECIMALS = 6, ADDED_PARAMETERS = 4, PARAMETERS_MAX = 12, NUMBER_SIZE = 12 };

bool cdc_column_propagates_type(const struct cdc_table *table, const struct cdc_column *column,
                                const struct cdc_settings *settings) {
    if (!column->type_name || column->mask) return false; /* a masked value may not fit the type */
    return cdc_patterns_find(&settings->propagated_columns, table->schema, table->name, column->name) >= 0 ||
           cdc_patterns_find(&settings->propagated_types, table->schema, table->name, column->type_name) >= 0;
}

/* -1: the column declares none. */
static int32_t declared_length(const struct cdc_type *type) {
    if (type->modifier < 0) return -1;

    switch (type->kind) {
    case CDC_TEXT: return type->modifier - MODIFIER_HEADER;
    case CDC_NUMERIC: return (type->modifier - MODIFIER_HEADER) >> 16;
    case CDC_BITS: return type->modifier;
    default: return -1;
    }
}

/* Negative: the type has no digits after the point, or any number of them. */
static int32_t declared_scale(const struct cdc_type *type) {
    switch (type->kind) {
    case CDC_NUMERIC: return type->modifier < 0 ? -1 : cdc_numeric_scale(type->modifier);
    case CDC_TIME:
    case CDC_TIMETZ:
    case CDC_TIMESTAMP:
    case CDC_TIMESTAMPTZ: return type->modifier < 0 ? TIME_DECIMALS : type->modifier;
    default: return -1;
    }
}

const struct connect_schema *cdc_schema_with_source_type(const struct connect_schema *schema,
                                                         const struct cdc_column *column,
                                                         struct connect_schemas *pool) {
    struct connect_parameter parameters[PARAMETERS_MAX];
    int n = schema->parameters_n;
    ASSERT(n + ADDED_PARAMETERS <= PARAMETERS_MAX);
    for (int i = 0; i < n; i++) parameters[i] = schema->parameters[i];

    int32_t length = declared_length(&column->type), scale = declared_scale(&column->type);
    char length_text[NUMBER_SIZE], scale_text[NUMBER_SIZE];
    snprintf(length_text, sizeof length_text, "%d", length);
    snprintf(scale_text, sizeof scale_text, "%d", scale);

    parameters[n++] = (struct connect_parameter){PARAMETER "type", column->type_name};
    if (length >= 0) parameters[n++] = (struct connect_parameter){PARAMETER "length", length_text};
    if (scale >= 0) parameters[n++] = (struct connect_parameter){PARAMETER "scale", scale_text};
    parameters[n++] = (struct connect_parameter){PARAMETER "name", column->name};

    struct connect_schema draft = *schema;
    draft.parameters = parameters;
    draft.parameters_n = n;
    return connect_schema_keep(pool, &draft);
}
