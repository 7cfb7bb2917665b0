/* A registry accepts a new required field only with a default, and so does Debezium's sink. A column that is
 * NOT NULL gets the first of these that it has:
 *
 * 1. Its default, if that is a constant. No expression is ever evaluated.
 * 2. The value that ADD COLUMN gave to the existing rows.
 * 3. A zero, as in Debezium, if its default is computed.
 *
 * A column that allows null gets none, because converters would send the default in place of null. */
#include "services/connect/connectors/postgres/source/defaults.h"

enum { PARAMETERS_MAX = 8 };

/* The text within 'it''s'::type. Null: the expression continues after that, or the arena is full. */
static struct kstr read_quoted(const char *expression, struct arena *arena) {
    char *text = arena_alloc(arena, strlen(expression));
    if (!text) return KSTR_NULL;

    int32_t len = 0;
    const char *at = expression + 1;
    for (; *at && (at[0] != '\'' || at[1] == '\''); at += *at == '\'' ? 2 : 1) text[len++] = *at;

    bool has_one_cast = !strncmp(at, "'::", 3) && !strpbrk(at + 3, ":'");
    return has_one_cast ? (struct kstr){text, len} : KSTR_NULL;
}

/* PostgreSQL's text of a constant. Null: the expression is something else. */
static struct kstr read_constant(const char *expression, struct arena *arena) {
    if (!strcmp(expression, "true") || !strcmp(expression, "false")) return (struct kstr){expression, 1};
    if (*expression == '\'') return read_quoted(expression, arena);
    return expression[strspn(expression, "0123456789.")] ? KSTR_NULL : kstr_of(expression);
}

/* NULL: the type has no zero. */
static const char *zero_text(const struct cdc_type *type) {
    if (type->is_array) return "{}";

    switch (type->kind) {
    case CDC_TEXT: return type->name ? NULL : "";
    case CDC_BOOLEAN: return "f";
    case CDC_INT16:
    case CDC_INT32:
    case CDC_INT64:
    case CDC_FLOAT32:
    case CDC_FLOAT64:
    case CDC_NUMERIC: return "0";
    case CDC_UUID: return "00000000-0000-0000-0000-000000000000";
    case CDC_DATE: return "1970-01-01";
    case CDC_TIME: return "00:00:00";
    case CDC_TIMESTAMP: return "1970-01-01 00:00:00";
    case CDC_TIMESTAMPTZ: return "1970-01-01 00:00:00+00";
    default: return NULL;
    }
}

/* Null: the column gets no default. */
static struct kstr choose_default(const struct cdc_column *column, struct arena *arena) {
    const char *expression = column->default_expression;
    if (column->is_optional) return KSTR_NULL;

    /* A plain number for money would be read as cents. */
    struct kstr constant = expression ? read_constant(expression, arena) : KSTR_NULL;
    if (constant.s && (column->type.kind != CDC_MONEY || strchr(expression, '$') || kstr_is(constant, "0")))
        return constant;

    if (column->initial_value) return kstr_of(column->initial_value);
    return expression ? kstr_of(zero_text(&column->type)) : KSTR_NULL;
}

const struct connect_schema *cdc_schema_with_defaults(const struct connect_schema *schema,
                                                      const struct cdc_column *column,
                                                      const struct cdc_modes *modes,
                                                      struct connect_schemas *pool, struct arena *scratch) {
    if (!column->default_expression && !column->initial_value) return schema;
    struct connect_schema draft = *schema;

    struct connect_value value;
    struct kstr text = choose_default(column, scratch);
    if (text.s && !cdc_value_read(&column->type, modes, text, scratch, &value) && value.type != CONNECT_NULL)
        draft.default_value = &value;

    struct connect_parameter parameters[PARAMETERS_MAX];
    if (column->initial_value) {
        ASSERT(draft.parameters_n < PARAMETERS_MAX);
        for (int i = 0; i < draft.parameters_n; i++) parameters[i] = draft.parameters[i];
        parameters[draft.parameters_n++] =
            (struct connect_parameter){POSTGRES_INITIAL_VALUE, column->initial_value};
        draft.parameters = parameters;
    }
    return connect_schema_keep(pool, &draft);
}
