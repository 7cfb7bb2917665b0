/* ARRAY[...], and what may follow an expression: subscripts, slices and the names of fields. */
#include "services/sql/compiler/tree.h"

struct expr *array_make(struct compiler *c, struct sql_type element, struct exprs items) {
    struct sql_type type = {type_array(c, element.oid, -1), element.modifier};
    struct LIST_OF(struct sql_value) values = {0};
    for (int i = 0; i < items.n && items.at[i]->kind == EXPR_CONSTANT; i++)
        PUSH(c, values, items.at[i]->value);
    if (values.n < items.n) return expr_join(c, type, "[", ", ", "]", items);

    const struct sql_value *kept = compile_keep(c, values.at, (size_t)values.n * sizeof *values.at);
    struct expr *e = expr_constant(c, type.oid, (struct sql_value){.array = {kept, values.n}});
    e->type = type;
    return e;
}

struct expr *analyze_array(struct compiler *c, const struct jvalue *fields, const struct sql_type *wanted) {
    int32_t location = node_location(fields);
    struct exprs items = analyze_exprs(c, jvalue_get(fields, "elements"));
    for (int i = 0; i < items.n; i++)
        if (type_element(items.at[i]->type.oid))
            compile_refuse(c, location, "an array of several dimensions");

    if (!wanted) {
        if (!items.n) compile_fail(c, location, "42P18", "cannot determine type of empty array");
        return array_make(c, coerce_to_common(c, items, "ARRAY"), items);
    }

    struct sql_type element = {type_element(wanted->oid), wanted->modifier};
    for (int i = 0; i < items.n; i++)
        items.at[i] = coerce_explicitly(c, items.at[i], element, items.at[i]->location);
    return expr_from(c, array_make(c, element, items), location);
}

/* ---- subscripts ---- */

static struct expr *analyze_index(struct compiler *c, const struct jvalue *node, int64_t otherwise) {
    if (!node) return expr_integer(c, SQL_INT4, otherwise);

    struct expr *e = analyze_expr(c, node),
                *index = coerce_try(c, e, sql_type_of(SQL_INT4), SQL_CAST_ASSIGNMENT);
    if (!index) compile_fail(c, e->location, "42804", "array subscript must have type integer");
    return index;
}

/* The engine counts a negative index from the end. */
static struct expr *subscript_array(struct compiler *c, struct expr *array, const struct jvalue *indices) {
    bool is_vector =
        array->type.oid == SQL_INT2VECTOR || array->type.oid == SQL_OIDVECTOR; /* these begin at 0 */
    struct sql_type element = {type_element(array->type.oid), array->type.modifier};
    struct expr *shift = expr_integer(c, SQL_INT8, is_vector);

    if (!node_flag(indices, "is_slice"))
        return expr_make(c, EXPR_FUNCTION, element, "list_extract($1, greatest($2 + $3, 0))",
                         EXPRS(c, array, analyze_index(c, jvalue_get(indices, "uidx"), 0), shift));

    struct expr *first = analyze_index(c, jvalue_get(indices, "lidx"), 0);
    struct expr *last = analyze_index(c, jvalue_get(indices, "uidx"), INT32_MAX);
    return expr_make(c, EXPR_FUNCTION, (struct sql_type){type_array(c, element.oid, -1), element.modifier},
                     "CASE WHEN $2 IS NOT NULL AND $3 IS NOT NULL "
                     "THEN list_slice($1, greatest($2 + $4, 1), greatest($3 + $4, 0)) END",
                     EXPRS(c, array, first, last, shift));
}

static struct expr *subscript_jsonb(struct compiler *c, struct expr *document, const struct jvalue *indices) {
    const struct jvalue *upper = jvalue_get(indices, "uidx"),
                        *node = upper ? upper : jvalue_get(indices, "lidx");
    struct expr *step = node ? coerce_unknown(c, analyze_expr(c, node)) : NULL;
    if (!step || node_flag(indices, "is_slice"))
        compile_fail(c, step ? step->location : -1, "42804", "jsonb subscript does not support slices");
    if (!type_coerces(step->type.oid, SQL_INT4) && !type_coerces(step->type.oid, SQL_TEXT))
        compile_fail(c, step->location, "42804", "subscript type %s is not supported",
                     sql_type_label(step->type.oid));

    struct exprs path = EXPRS(c, coerce_explicitly(c, step, sql_type_of(SQL_TEXT), -1));
    return call_operator(c, "#>", EXPRS(c, document, array_make(c, sql_type_of(SQL_TEXT), path)), -1);
}

struct expr *analyze_indirection(struct compiler *c, const struct jvalue *fields) {
    struct expr *e = analyze_expr(c, jvalue_get(fields, "arg"));
    const struct jvalue *steps = jvalue_get(fields, "indirection");
    int32_t location = e->location;
    if (node_count(steps) > 100) compile_fail(c, location, "54001", "statement is nested too deeply");

    for (int i = 0; i < node_count(steps); i++) {
        const struct jvalue *indices = jvalue_get(node_at(steps, i), "A_Indices");
        if (jvalue_get(node_at(steps, i), "A_Star"))
            compile_refuse(c, location, "row expansion by \"*\" in this place");

        if (!indices) {
            e = row_field(c, e, node_name_at(steps, i));
        } else if (e->type.oid == SQL_JSONB) {
            e = subscript_jsonb(c, e, indices);
        } else if (type_element(e->type.oid)) {
            if (jvalue_get(node_at(steps, i + 1), "A_Indices"))
                compile_refuse(c, location, "an array of several dimensions");
            e = subscript_array(c, e, indices);
        } else if (e->type.oid == SQL_NAME) {
            e = TEMPLATE(c, SQL_TEXT, "substr($1, $2 + 1, 1)", e,
                         analyze_index(c, jvalue_get(indices, "uidx"), 0));
            e = coerce_explicitly(c, e, sql_type_of(SQL_CHAR), -1);
        } else {
            compile_fail(c, location, "42804",
                         "cannot subscript type %s because it does not support subscripting",
                         sql_type_label(e->type.oid));
        }
    }
    return expr_from(c, e, location);
}
