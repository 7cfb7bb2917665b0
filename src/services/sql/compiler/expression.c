/* Analyzes an expression by the kind of its node, and has the kinds that need no file of their own. */
#include <errno.h>
#include <stdlib.h>

#include "services/sql/compiler/mixed.h"

void analyze_check_allowed(struct compiler *c, unsigned flag, int32_t location) {
    struct clause clause = c->scope->clause;
    if (clause.allowed & flag) return;

    if (flag == HAS_AGGREGATE)
        compile_fail(c, location, "42803", "aggregate functions are not allowed in %s", clause.name);
    if (flag == HAS_WINDOW)
        compile_fail(c, location, "42P20", "window functions are not allowed in %s", clause.name);
    compile_fail(c, location, "0A000", "set-returning functions are not allowed in %s", clause.name);
}

static struct expr *analyze_field(struct compiler *c, const struct jvalue *fields, const char *name) {
    return analyze_expr(c, jvalue_get(fields, name));
}

/* ---- leaves ---- */

/* The grammar calls each number a float that is no int4 without its sign. */
static struct expr *read_number(struct compiler *c, const char *text, int32_t location) {
    char *end;
    errno = 0;
    int64_t integer = strtoll(text, &end, 10);
    if (!errno && !*end)
        return expr_integer(c, integer >= INT32_MIN && integer <= INT32_MAX ? SQL_INT4 : SQL_INT8, integer);

    return coerce_implicitly(c, expr_from(c, expr_string(c, SQL_UNKNOWN, text), location), SQL_NUMERIC);
}

static struct expr *analyze_constant(struct compiler *c, const struct jvalue *fields) {
    const struct jvalue *integer = jvalue_get(fields, "ival"), *boolean = jvalue_get(fields, "boolval");
    const char *number = node_text(jvalue_get(fields, "fval"), "fval");
    if (integer) return expr_integer(c, SQL_INT4, node_integer(integer, "ival"));
    if (boolean) return expr_boolean(c, node_flag(boolean, "boolval"));
    if (number) return read_number(c, number, node_location(fields));
    if (node_flag(fields, "isnull")) return expr_constant(c, SQL_UNKNOWN, SQL_NULL);
    if (!jvalue_get(fields, "sval")) compile_refuse(c, node_location(fields), "a string of bits");

    const char *text = node_text(jvalue_get(fields, "sval"), "sval");
    return expr_string(c, SQL_UNKNOWN, text ? text : "");
}

static struct expr *analyze_reference(struct compiler *c, const struct jvalue *fields) {
    return mixed_number(c, analyze_column(c, fields));
}

static struct expr *analyze_parameter(struct compiler *c, const struct jvalue *fields) {
    int number = node_integer(fields, "number");
    if (number < 1 || number > c->parameters_n)
        compile_fail(c, node_location(fields), "42P02", "there is no parameter $%d", number);

    uint32_t type = c->parameters[number - 1];
    struct expr *e =
        expr_make(c, EXPR_PARAMETER, sql_type_of(type ? type : SQL_UNKNOWN), NULL, (struct exprs){0});
    e->number = number;
    return e;
}

static struct expr *analyze_keyword_value(struct compiler *c, const struct jvalue *fields) {
    static const struct {
        const char *keywords, *function;
        uint32_t type;
    } values[] = {
        {" CURRENT_DATE ", "now", SQL_DATE},
        {" CURRENT_TIMESTAMP CURRENT_TIMESTAMP_N ", "now", SQL_TIMESTAMPTZ},
        {" LOCALTIME LOCALTIME_N ", "now", SQL_TIME},
        {" LOCALTIMESTAMP LOCALTIMESTAMP_N ", "now", SQL_TIMESTAMP},
        {" CURRENT_ROLE CURRENT_USER USER SESSION_USER ", "current_user", SQL_NAME},
        {" CURRENT_CATALOG ", "current_database", SQL_NAME},
        {" CURRENT_SCHEMA ", "current_schema", SQL_NAME},
    };
    const char *keyword = node_text(fields, "op") + strlen("SVFOP_");
    int32_t location = node_location(fields), digits = node_integer(fields, "typmod");

    for (size_t i = 0; i < sizeof values / sizeof *values; i++) {
        if (!name_is_among(keyword, values[i].keywords)) continue;

        struct expr *e = call_function(c, values[i].function, (struct exprs){0}, location);
        return coerce_explicitly(c, e, (struct sql_type){values[i].type, digits < 6 ? digits : 6}, location);
    }
    compile_refuse(c, location, "time with time zone");
}

/* ---- conditions ---- */

static struct expr *analyze_connective(struct compiler *c, const struct jvalue *fields) {
    const char *name = "NOT";
    if (node_text_is(fields, "boolop", "AND_EXPR")) name = "AND";
    if (node_text_is(fields, "boolop", "OR_EXPR")) name = "OR";

    const struct jvalue *list = jvalue_get(fields, "args");
    struct exprs conditions = {0};
    for (int i = 0; i < node_count(list); i++)
        PUSH(c, conditions, coerce_argument(c, analyze_expr(c, node_at(list, i)), SQL_BOOL, name));

    if (same_name(name, "NOT"))
        return expr_make(c, EXPR_TEMPLATE, sql_type_of(SQL_BOOL), "NOT $1", conditions);
    return compare_connect(c, name, conditions);
}

static struct expr *analyze_null_test(struct compiler *c, const struct jvalue *fields) {
    return row_test_null(c, mixed_column(analyze_field(c, fields, "arg")),
                         node_text_is(fields, "nulltesttype", "IS_NOT_NULL"));
}

static struct expr *analyze_boolean_test(struct compiler *c, const struct jvalue *fields) {
    const char *test = node_text(fields, "booltesttype"), *value = "NULL";
    if (strstr(test, "TRUE")) value = "true";
    if (strstr(test, "FALSE")) value = "false";

    struct expr *e = coerce_argument(c, analyze_field(c, fields, "arg"), SQL_BOOL, "IS");
    return TEMPLATE(c, SQL_BOOL,
                    compile_format(c, "$1 IS %sDISTINCT FROM %s", strstr(test, "NOT") ? "" : "NOT ", value),
                    e);
}

/* ---- choices ---- */

static struct expr *refuse_sets(struct compiler *c, struct expr *e, const char *construct) {
    if (!(e->flags & HAS_SET)) return e;
    compile_fail(c, expr_locate(e, HAS_SET), "0A000", "set-returning functions are not allowed in %s",
                 construct);
}

/* The engine joins a subquery to all rows before it looks at a CASE. Within another subquery that has the
 * branch's condition, it sees only the rows of that branch. taken: the number of the condition; n: ELSE. */
static struct expr *guard_branch(struct compiler *c, struct expr *result, struct exprs conditions,
                                 int taken) {
    if (!(result->flags & HAS_SUBQUERY) || expr_level(result) < 0) return result;

    struct exprs guards = {0};
    for (int i = 0; i <= taken && i < conditions.n; i++) {
        if (conditions.at[i]->flags & (HAS_VOLATILE | HAS_SUBQUERY)) return result;
        PUSH(c, guards, conditions.at[i]);
    }

    struct text text = {0};
    for (int i = 0; i < guards.n; i++)
        compile_append(c, &text, " WHEN $%d THEN %s", i + 1, i == taken ? "true" : "false");
    const char *guarded = compile_format(c, "SELECT $%d WHERE CASE%s ELSE %s END", guards.n + 1,
                                         text_string(text), taken == conditions.n ? "true" : "false");
    PUSH(c, guards, result);
    return expr_make(c, EXPR_TEMPLATE, result->type, guarded, guards);
}

static struct expr *analyze_case(struct compiler *c, const struct jvalue *fields) {
    struct expr *value =
        jvalue_get(fields, "arg") ? coerce_unknown(c, analyze_field(c, fields, "arg")) : NULL;
    const struct jvalue *list = jvalue_get(fields, "args");

    /* The result of ELSE comes first, since it has the most weight for the common type. */
    struct exprs conditions = {0}, results = EXPRS(c, expr_constant(c, SQL_UNKNOWN, SQL_NULL));
    for (int i = 0; i < node_count(list); i++) {
        const struct jvalue *when = node_fields(node_at(list, i));
        struct expr *condition = analyze_field(c, when, "expr");
        if (value) condition = compare_exprs(c, "=", expr_subject(c, value), condition, node_location(when));
        PUSH(c, conditions, coerce_argument(c, condition, SQL_BOOL, "CASE/WHEN"));
        PUSH(c, results, analyze_field(c, when, "result"));
    }
    if (jvalue_get(fields, "defresult")) results.at[0] = analyze_field(c, fields, "defresult");
    struct sql_type type = coerce_to_common(c, results, "CASE");
    for (int i = 0; i < results.n; i++)
        results.at[i] = guard_branch(c, results.at[i], conditions, i ? i - 1 : conditions.n);

    struct text text = {0};
    for (int i = 0; i < conditions.n; i++)
        compile_append(c, &text, " WHEN %s THEN $%d", expr_argument(c, &results, conditions.at[i]), i + 2);
    struct expr *e = expr_make(c, EXPR_TEMPLATE, type,
                               compile_format(c, "CASE%s ELSE $1 END", text_string(text)), results);
    return refuse_sets(c, value ? expr_let(c, value, e) : e, "CASE");
}

static struct expr *analyze_coalesce(struct compiler *c, const struct jvalue *fields) {
    struct exprs arguments = analyze_exprs(c, jvalue_get(fields, "args"));
    struct sql_type type = coerce_to_common(c, arguments, "COALESCE");
    struct expr *e = expr_join(c, type, "coalesce(", ", ", ")", arguments);
    e->is_lazy = true;
    return refuse_sets(c, e, "COALESCE");
}

static struct expr *analyze_extreme(struct compiler *c, const struct jvalue *fields) {
    bool is_greatest = node_text_is(fields, "op", "IS_GREATEST");
    struct exprs arguments = analyze_exprs(c, jvalue_get(fields, "args"));
    struct sql_type type = coerce_to_common(c, arguments, is_greatest ? "GREATEST" : "LEAST");
    if (!type_has_order(type.oid))
        compile_fail(c, -1, "42883", "could not identify a comparison function for type %s",
                     sql_type_label(type.oid));
    if (!sql_type_needs_sort_key(type.oid))
        return expr_join(c, type, is_greatest ? "greatest(" : "least(", ", ", ")", arguments);

    /* Each value travels behind its key. Of equal ones, the first wins. */
    for (int i = 0; i < arguments.n; i++) {
        struct expr *subject = expr_subject(c, arguments.at[i]);
        struct expr *keyed =
            TEMPLATE(c, SQL_BYTEA, "CASE WHEN $1 IS NOT NULL THEN struct_pack(k := $2, i := $3, v := $1) END",
                     subject, expr_key(c, subject), expr_integer(c, SQL_INT4, is_greatest ? -i : i));
        arguments.at[i] = expr_let(c, arguments.at[i], keyed);
    }
    return expr_join(c, type, is_greatest ? "struct_extract(greatest(" : "struct_extract(least(", ", ",
                     "), 'v')", arguments);
}

/* ---- casts and collations ---- */

static struct expr *analyze_cast(struct compiler *c, const struct jvalue *fields) {
    const struct jvalue *type_name = jvalue_get(fields, "typeName");
    const struct jvalue *array = jvalue_get(jvalue_get(fields, "arg"), "A_ArrayExpr");
    struct sql_type type = analyze_type_name(c, type_name);

    struct expr *e =
        array && type_element(type.oid) ? analyze_array(c, array, &type) : analyze_field(c, fields, "arg");
    int32_t location = node_location(fields);
    return coerce_explicitly(c, e, type, location < 0 ? node_location(type_name) : location);
}

static struct expr *analyze_collation(struct compiler *c, const struct jvalue *fields) {
    struct expr *e = analyze_field(c, fields, "arg");
    const char *name = node_last_name(jvalue_get(fields, "collname"));
    uint32_t type = type_element(e->type.oid) ? type_element(e->type.oid) : e->type.oid;
    if (type != SQL_UNKNOWN && type_category(type) != 'S')
        compile_fail(c, node_location(fields), "42804", "collations are not supported by type %s",
                     sql_type_label(type));

    if (same_name(name, "default")) return e;
    if (!name_is_among(name, " C POSIX ucs_basic "))
        compile_refuse(c, node_location(fields), compile_format(c, "the collation \"%s\"", name));
    e = expr_copy(c, e);
    e->flags |= HAS_COLLATION_C;
    return e;
}

static struct expr *analyze_bare_array(struct compiler *c, const struct jvalue *fields) {
    return analyze_array(c, fields, NULL);
}

static struct expr *reject_default(struct compiler *c, const struct jvalue *fields) {
    compile_fail(c, node_location(fields), "42601", "DEFAULT is not allowed in this context");
}

/* ---- by kind ---- */

static const struct {
    const char *kind;
    struct expr *(*analyze)(struct compiler *c, const struct jvalue *fields);
} analyzers[] = {
    {"ColumnRef", analyze_reference},
    {"A_Const", analyze_constant},
    {"A_Expr", analyze_operator},
    {"FuncCall", analyze_call},
    {"TypeCast", analyze_cast},
    {"BoolExpr", analyze_connective},
    {"ParamRef", analyze_parameter},
    {"NullTest", analyze_null_test},
    {"BooleanTest", analyze_boolean_test},
    {"CaseExpr", analyze_case},
    {"CoalesceExpr", analyze_coalesce},
    {"MinMaxExpr", analyze_extreme},
    {"SubLink", analyze_subquery},
    {"A_ArrayExpr", analyze_bare_array},
    {"A_Indirection", analyze_indirection},
    {"RowExpr", analyze_row},
    {"CollateClause", analyze_collation},
    {"SQLValueFunction", analyze_keyword_value},
    {"GroupingFunc", analyze_grouping},
    {"SetToDefault", reject_default},
};

struct expr *analyze_expr(struct compiler *c, const struct jvalue *node) {
    const char *kind = node_kind(node);
    const struct jvalue *fields = node_fields(node);

    for (size_t i = 0; i < sizeof analyzers / sizeof *analyzers; i++) {
        if (!same_name(analyzers[i].kind, kind)) continue;

        compile_enter(c);
        struct expr *e = analyzers[i].analyze(c, fields);
        compile_leave(c);
        return name_is_among(kind, " A_Indirection TypeCast ") ? e : expr_from(c, e, node_location(fields));
    }
    compile_refuse(c, node_location(fields), same_name(kind, "XmlExpr") ? "XML" : "this kind of expression");
}

struct exprs analyze_exprs(struct compiler *c, const struct jvalue *list) {
    struct exprs exprs = {0};
    for (int i = 0; i < node_count(list); i++) PUSH(c, exprs, analyze_expr(c, node_at(list, i)));
    return exprs;
}

struct expr *analyze_in_clause(struct compiler *c, const struct jvalue *node, struct clause clause) {
    struct clause outer = c->scope->clause;
    c->scope->clause = clause;
    struct expr *e = analyze_expr(c, node);
    c->scope->clause = outer;
    return e;
}
