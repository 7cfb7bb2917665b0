/* Rows: ROW(...), the whole row of a table, and the result of a function with columns. A row exists only
 * in the compiler, as its fields. It can be compared, taken apart, counted and written as JSON or text. */
#include "services/sql/compiler/tree.h"

struct expr *analyze_row(struct compiler *c, const struct jvalue *fields) {
    const struct jvalue *list = jvalue_get(fields, "args");
    struct fields row = {0};
    for (int i = 0; i < node_count(list); i++)
        if (!scope_expand_star(c, node_at(list, i), &row))
            PUSH(c, row, (struct field){"", analyze_expr(c, node_at(list, i))});

    for (int i = 0; i < row.n; i++) row.at[i].name = compile_format(c, "f%d", i + 1);
    return expr_row(c, row);
}

struct expr *row_field(struct compiler *c, struct expr *row, const char *name) {
    if (row->type.oid != SQL_RECORD)
        compile_fail(c, row->location, "42809",
                     "column notation .%s applied to type %s, which is not a composite type", name,
                     sql_type_label(row->type.oid));
    if (row->kind != EXPR_ROW) compile_refuse(c, row->location, "a field of a computed row");

    for (int i = 0; i < row->names.n; i++)
        if (same_name(row->names.at[i], name)) return row->arguments.at[i];
    compile_fail(c, row->location, "42703", "could not identify column \"%s\" in record data type", name);
}

struct expr *row_test_null(struct compiler *c, struct expr *e, bool is_negated) {
    const char *test = is_negated ? "$1 IS NOT NULL" : "$1 IS NULL";
    if (e->kind != EXPR_ROW) return TEMPLATE(c, SQL_BOOL, test, e);

    struct exprs tests = {0};
    for (int i = 0; i < e->arguments.n; i++) PUSH(c, tests, TEMPLATE(c, SQL_BOOL, test, e->arguments.at[i]));
    return compare_connect(c, "AND", tests);
}

/* With the quotes and the colon, and after a comma unless it is the first. */
static struct expr *quote_member_name(struct compiler *c, const char *name, bool is_first) {
    struct text text = {0};
    compile_append(c, &text, "%s\"", is_first ? "" : ",");

    for (const char *at = name; *at; at++) {
        const char *special = "\"\\\b\f\n\r\t", *found = strchr(special, *at);
        if (found)
            compile_append(c, &text, "\\%c", "\"\\bfnrt"[found - special]);
        else if ((uint8_t)*at < ' ')
            compile_append(c, &text, "\\u%04x", (unsigned)*at);
        else
            compile_append(c, &text, "%c", *at);
    }

    compile_append(c, &text, "\":");
    return expr_string(c, SQL_TEXT, text.s);
}

/* pieces: texts that are not null. */
static struct expr *join_pieces(struct compiler *c, struct expr *row, uint32_t type, struct exprs pieces) {
    struct expr *e = expr_join(c, sql_type_of(type), "concat(", ", ", ")", pieces);
    if (row->presence) e = TEMPLATE(c, type, "CASE WHEN $1 THEN $2 END", row->presence, e);
    return expr_from(c, e, row->location);
}

struct expr *row_as_json(struct compiler *c, struct expr *row) {
    if (row->kind != EXPR_ROW) compile_refuse(c, row->location, "a computed row");

    struct exprs pieces = EXPRS(c, expr_string(c, SQL_TEXT, "{"));
    for (int i = 0; i < row->arguments.n; i++) {
        struct expr *field = coerce_unknown(c, row->arguments.at[i]);
        struct expr *json = field->type.oid == SQL_RECORD ? row_as_json(c, field)
                                                          : call_function(c, "to_json", EXPRS(c, field), -1);
        PUSH(c, pieces, quote_member_name(c, row->names.at[i], i == 0));
        PUSH(c, pieces, TEMPLATE(c, SQL_TEXT, "coalesce($1, 'null')", json));
    }

    PUSH(c, pieces, expr_string(c, SQL_TEXT, "}"));

    struct expr *object = join_pieces(c, row, SQL_JSON, pieces);
    object->row = row;
    return object;
}

/* As its type prints it, which a cast to text does not always do. Null stays null. */
static struct expr *print_field(struct compiler *c, struct expr *field) {
    if (field->type.oid == SQL_RECORD) return row_as_text(c, field);

    struct expr *subject = expr_subject(c, field), *text = call_function(c, "concat", EXPRS(c, subject), -1);
    return expr_let(c, field, TEMPLATE(c, SQL_TEXT, "CASE WHEN $1 IS NOT NULL THEN $2 END", subject, text));
}

struct expr *row_as_text(struct compiler *c, struct expr *row) {
    static const char quoted[] = "CASE WHEN regexp_matches($1, '^$|[\"\\\\(),[:space:]]') "
                                 "THEN '\"' || regexp_replace($1, '[\"\\\\]', '\\0\\0', 'g') || '\"' "
                                 "ELSE coalesce($1, '') END";
    if (row->kind != EXPR_ROW) compile_refuse(c, row->location, "a computed row");

    struct exprs pieces = EXPRS(c, expr_string(c, SQL_TEXT, "("));
    for (int i = 0; i < row->arguments.n; i++) {
        struct expr *text = print_field(c, coerce_unknown(c, row->arguments.at[i]));
        if (i) PUSH(c, pieces, expr_string(c, SQL_TEXT, ","));
        PUSH(c, pieces, expr_make(c, EXPR_FUNCTION, sql_type_of(SQL_TEXT), quoted, EXPRS(c, text)));
    }
    PUSH(c, pieces, expr_string(c, SQL_TEXT, ")"));
    return join_pieces(c, row, SQL_TEXT, pieces);
}
