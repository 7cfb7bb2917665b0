/* Prints expressions and the items of FROM for the engine. Every composite is in brackets, every name is
 * ours, and of constants only booleans and integers are printed: the others go into the plan. */
#include <inttypes.h>
#include <stdlib.h>

#include "base/assert.h"
#include "services/sql/compiler/tree.h"

/* Bytes. An argument that is needed twice is printed twice up to this length. A longer one is bound to a
 * name, or else the text would double with each level. */
enum { REPEATED_MAX = 400 };

const char *print_type(struct compiler *c, uint32_t type) {
    static const char *const names[] = {
        [SQL_STORE_BOOL] = "BOOLEAN",        [SQL_STORE_INT2] = "SMALLINT", [SQL_STORE_INT4] = "INTEGER",
        [SQL_STORE_INT8] = "BIGINT",         [SQL_STORE_FLOAT4] = "FLOAT",  [SQL_STORE_FLOAT8] = "DOUBLE",
        [SQL_STORE_TEXT] = "VARCHAR",        [SQL_STORE_BYTES] = "BLOB",    [SQL_STORE_DATE] = "DATE",
        [SQL_STORE_TIME] = "TIME",           [SQL_STORE_UUID] = "UUID",     [SQL_STORE_INTERVAL] = "INTERVAL",
        [SQL_STORE_TIMESTAMP] = "TIMESTAMP",
    };
    if (type & SQL_SET_OF) return compile_format(c, "%s[]", print_type(c, type & ~SQL_SET_OF));

    const struct sql_type_info *info = sql_type_by_oid(type);
    if (!info) compile_refuse(c, -1, "a value of this type");

    if (info->storage == SQL_STORE_ARRAY) return compile_format(c, "%s[]", print_type(c, info->element));
    return names[info->storage];
}

static const char *print_constant(struct compiler *c, const struct expr *e) {
    uint32_t type = e->type.oid == SQL_UNKNOWN ? SQL_TEXT : e->type.oid;
    const char *name = print_type(c, type);
    if (e->value.is_null) return compile_format(c, "CAST(NULL AS %s)", name);
    if (type == SQL_BOOL) return e->value.boolean ? "true" : "false";
    if (type_is_integer(type) && e->value.integer != INT64_MIN)
        return compile_format(c, "CAST(%" PRId64 " AS %s)", e->value.integer, name);

    PUSH(c, c->constants, (struct sql_constant){type, e->value});
    return compile_format(c, "CAST($%d AS %s)", c->parameters_n + c->constants.n, name);
}

static const char *print_parameter(struct compiler *c, const struct expr *e) {
    if (e->type.oid == SQL_UNKNOWN) return compile_format(c, "$%d", e->number);
    return compile_format(c, "CAST($%d AS %s)", e->number, print_type(c, e->type.oid));
}

static const char *print_call(struct compiler *c, const struct expr *e) {
    struct LIST_OF(uint32_t) types = {0};
    for (int i = 0; i < e->arguments.n; i++) PUSH(c, types, e->arguments.at[i]->type.oid);

    /* The call of a function that returns rows is an array of them. */
    struct sql_type result = e->type;
    if (e->function->flags & SQL_RETURNS_SET) result = sql_type_of(type_element(result.oid));

    const char *arguments = print_exprs(c, e->arguments);
    PUSH(c, c->calls,
         (struct sql_call){e->function, compile_keep(c, types.at, (size_t)types.n * sizeof *types.at),
                           types.n, result, e->number});
    return compile_format(c, "%s(%d%s%s)",
                          e->function->flags & SQL_VOLATILE ? "ottla_volatile" : "ottla_call", c->calls.n - 1,
                          types.n ? ", " : "", arguments);
}

/* ---- templates ---- */

/* The next $n outside of quotes, or the end. */
static const char *find_placeholder(const char *at) {
    for (bool is_quoted = false; *at; at++) {
        if (*at == '\'') is_quoted = !is_quoted;
        if (!is_quoted && at[0] == '$' && at[1] >= '1' && at[1] <= '9') break;
    }
    return at;
}

static const char *fill_template(struct compiler *c, const char *template, struct names arguments) {
    struct text text = {0};
    for (;;) {
        const char *placeholder = find_placeholder(template);
        compile_append(c, &text, "%.*s", (int)(placeholder - template), template);
        if (!*placeholder) return text.s;

        char *end;
        long number = strtol(placeholder + 1, &end, 10);
        ASSERT(number >= 1 && number <= arguments.n);
        compile_append(c, &text, "%s", arguments.at[number - 1]);
        template = end;
    }
}

/* NULL: it has none. */
static const struct expr *find_column(const struct expr *e) {
    const struct expr *column = e->kind == EXPR_COLUMN ? e : NULL;
    for (int i = 0; i < e->arguments.n && !column; i++) column = find_column(e->arguments.at[i]);
    return column;
}

/* The engine computes what occurs twice in a select list ahead of the rest, unless it is within a CASE. So
 * this puts it into one, with a condition that always holds and that the engine does not fold. */
static const char *print_lazily(struct compiler *c, const struct expr *e) {
    const struct expr *column = e->arguments.n ? find_column(e) : NULL;
    if (!column) return print_expr(c, e);
    return compile_format(c, "(CASE WHEN (x%d IS NULL) IS NOT NULL THEN %s END)", column->variable->id,
                          print_expr(c, e));
}

static struct names print_arguments(struct compiler *c, const struct expr *e) {
    struct names printed = {0};
    for (int i = 0; i < e->arguments.n; i++)
        PUSH(c, printed,
             e->is_lazy && i ? print_lazily(c, e->arguments.at[i]) : print_expr(c, e->arguments.at[i]));
    return printed;
}

static bool may_repeat(const struct expr *e, const char *printed) {
    return !(e->flags & HAS_VOLATILE) && strlen(printed) <= REPEATED_MAX;
}

static bool needs_binding(const struct expr *e, struct names printed) {
    /* The engine takes no subquery in a lambda. */
    if ((e->flags & HAS_SUBQUERY) && strstr(e->text, "lambda")) return true;

    for (int i = 0; i < printed.n; i++) {
        if (may_repeat(e->arguments.at[i], printed.at[i])) continue;

        int uses = 0;
        for (const char *at = find_placeholder(e->text); *at; at = find_placeholder(at + 1))
            uses += strtol(at + 1, NULL, 10) == i + 1;
        if (uses > 1) return true;
    }
    return false;
}

static const char *print_function(struct compiler *c, const struct expr *e) {
    struct names printed = print_arguments(c, e);
    const char *type = print_type(c, e->type.oid);
    if (!needs_binding(e, printed))
        return compile_format(c, "CAST((%s) AS %s)", fill_template(c, e->text, printed), type);

    int id = ++c->last_id;
    struct text members = {0};
    for (int i = 0; i < printed.n; i++) {
        if (e->arguments.at[i]->kind == EXPR_CONSTANT) continue;
        compile_list(c, &members, compile_format(c, "a%d := %s", i, printed.at[i]));
        printed.at[i] = compile_format(c, "struct_extract(x%d, 'a%d')", id, i);
    }
    return compile_format(c, "CAST(list_transform([struct_pack(%s)], lambda x%d: (%s))[1] AS %s)",
                          text_string(members), id, fill_template(c, e->text, printed), type);
}

static const char *print_with_subject(struct compiler *c, const struct expr *body, const char *subject) {
    const char *outer = c->subject;
    c->subject = subject;
    const char *printed = print_expr(c, body);
    c->subject = outer;
    return printed;
}

static const char *print_lambda(struct compiler *c, const char *list, const struct expr *body) {
    if (body->flags & HAS_SUBQUERY)
        compile_refuse(c, expr_locate(body, HAS_SUBQUERY), "a subquery in this place");

    const char *name = compile_format(c, "x%d", ++c->last_id);
    return compile_format(c, "list_transform(%s, lambda %s: %s)", list, name,
                          print_with_subject(c, body, name));
}

static const char *print_let(struct compiler *c, const struct expr *e) {
    const struct expr *value = e->arguments.at[0], *body = e->arguments.at[1];
    const char *printed = print_expr(c, value);

    bool must_repeat = (body->flags & HAS_SUBQUERY) && !(value->flags & HAS_VOLATILE);
    if (must_repeat || may_repeat(value, printed)) return print_with_subject(c, body, printed);
    return compile_format(c, "(%s[1])", print_lambda(c, compile_format(c, "[%s]", printed), body));
}

const char *print_expr(struct compiler *c, const struct expr *e) {
    compile_step(c);
    switch (e->kind) {
    case EXPR_CONSTANT: return print_constant(c, e);
    case EXPR_PARAMETER: return print_parameter(c, e);
    case EXPR_COLUMN: return compile_format(c, "x%d", e->variable->id);
    case EXPR_FUNCTION: return print_function(c, e);
    case EXPR_CALL: return print_call(c, e);
    case EXPR_SUBQUERY: return e->text;
    case EXPR_LET: return print_let(c, e);
    case EXPR_EACH: return print_lambda(c, print_expr(c, e->arguments.at[0]), e->arguments.at[1]);
    case EXPR_SUBJECT:
        if (!c->subject) compile_refuse(c, e->location, "this expression");
        return c->subject;
    case EXPR_SET: return compile_format(c, "unnest(%s)", print_expr(c, e->arguments.at[0]));
    case EXPR_TEMPLATE:
    case EXPR_AGGREGATE:
    case EXPR_WINDOW: return compile_format(c, "(%s)", fill_template(c, e->text, print_arguments(c, e)));
    case EXPR_ROW:
        sql_fail_at(c->error, e->location, "0A000", "a row as a value is not supported");
        sql_add_hint(c->error, "Name its fields, cast it to text, or use to_jsonb.");
        compile_abort(c);
    default: compile_refuse(c, e->location, "this expression");
    }
}

const char *print_filter(struct compiler *c, const struct expr *e) {
    if (!e->filter_text) return print_expr(c, e);

    struct names printed = {0};
    for (int i = 0; i < e->arguments.n; i++) {
        /* In AND and OR too, null is as good as false. */
        bool is_connective = e->filter_text == e->text;
        PUSH(c, printed,
             is_connective ? print_filter(c, e->arguments.at[i]) : print_expr(c, e->arguments.at[i]));
    }
    return compile_format(c, "(%s)", fill_template(c, e->filter_text, printed));
}

const char *print_exprs(struct compiler *c, struct exprs list) {
    struct text text = {0};
    for (int i = 0; i < list.n; i++) compile_list(c, &text, print_expr(c, list.at[i]));
    return text_string(text);
}

const char *print_direction(struct sort_key key) {
    if (key.is_descending) return key.nulls_first ? "DESC NULLS FIRST" : "DESC NULLS LAST";
    return key.nulls_first ? "ASC NULLS FIRST" : "ASC NULLS LAST";
}

const char *print_order(struct compiler *c, struct sort_keys keys) {
    struct text text = {0};
    for (int i = 0; i < keys.n; i++)
        compile_append(c, &text, "%s%s %s", i ? ", " : " ORDER BY ", print_expr(c, keys.at[i].expr),
                       print_direction(keys.at[i]));
    return text_string(text);
}

/* ---- FROM ---- */

static const char *print_scan(struct compiler *c, const struct range *range) {
    struct text list = {0};
    for (int i = 0; i < range->columns.n; i++) {
        const struct variable *variable = range->columns.at[i].expr->variable;
        if (variable->is_used) compile_append(c, &list, "c%d AS x%d, ", variable->number - 1, variable->id);
    }

    const char *sample =
        range->condition ? compile_format(c, " WHERE %s", print_expr(c, range->condition)) : "";
    return compile_format(c, "(SELECT %strue AS x%d FROM ottla_scan(%d)%s)", text_string(list),
                          range->presence->variable->id, range->scan, sample);
}

const char *print_range(struct compiler *c, const struct range *range) {
    if (range->relation) return print_scan(c, range);

    if (range->left) {
        const char *left = print_range(c, range->left), *right = print_range(c, range->right);
        if (!range->condition) return compile_format(c, "(%s CROSS JOIN %s)", left, right);
        return compile_format(c, "(%s %s JOIN %s ON %s)", left, range->join, right,
                              print_filter(c, range->condition));
    }

    if (!range->presence || !range->presence->variable->is_used) return range->text;
    return compile_format(c, "(SELECT *, true AS x%d FROM %s)", range->presence->variable->id, range->text);
}
