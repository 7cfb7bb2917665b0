#include "services/sql/compiler/mixed.h"

#include "services/sql/functions/json/fields.h"
#include "services/sql/values/json/untyped.h"

/* A table some of whose mixed columns are read as text. It lies in the plan's arena. */
struct text_table {
    struct text_table *next;
    const struct sql_relation *relation;
    struct sql_column *columns; /* the relation's */
};

/* A topic's OID is a hash, which two topics may share. */
static struct text_table *find_text_table(const struct compiler *c, const struct sql_relation *relation) {
    struct text_table *table = c->text_tables;
    while (table &&
           (table->relation->oid != relation->oid || !same_name(table->relation->name, relation->name)))
        table = table->next;
    return table;
}

const struct sql_relation *mixed_relation(const struct compiler *c, const struct sql_relation *relation) {
    const struct text_table *table = find_text_table(c, relation);
    return table ? table->relation : relation;
}

/* NULL: `e` is not a table's mixed column, unchanged. */
static const struct sql_relation *find_owner(const struct compiler *c, const struct expr *e) {
    for (int i = 0; e->kind == EXPR_COLUMN && i < c->scans.n; i++) {
        const struct sql_relation *relation = c->scans.at[i].relation;
        if (!relation->is_sampled || relation->oid != e->variable->relation ||
            e->variable->number > relation->columns_n)
            continue;

        /* A stream must still compile when the strings have left the sample. */
        const struct sql_column *column = &relation->columns[e->variable->number - 1];
        return column->is_mixed || (column->is_fixed_number && c->compilation->streaming) ? relation : NULL;
    }
    return NULL;
}

static bool is_conversion(const struct expr *e) { return e->function == &sql_mixed_number_function; }

bool mixed_is_field(const struct compiler *c, const struct expr *e) {
    return is_conversion(e) || (type_category(e->type.oid) == 'N' && find_owner(c, e));
}

static _Noreturn void restart_with_text(struct compiler *c, const struct sql_relation *relation, int index) {
    struct text_table *table = find_text_table(c, relation);
    if (!table) {
        struct sql_column *columns =
            compile_keep(c, relation->columns, (size_t)relation->columns_n * sizeof *columns);
        struct text_table added = {
            c->text_tables, relation->source->retype(relation, columns, c->compilation->arena), columns};
        if (!added.relation) {
            sql_fail_memory(c->error);
            compile_abort(c);
        }
        table = c->text_tables = compile_keep(c, &added, sizeof added);
    }

    struct sql_column *column = &table->columns[index];
    if (column->number_type) compile_fail(c, -1, "XX000", "column \"%s\" has two types", column->name);
    column->number_type = column->type.oid;
    column->type = sql_type_of(SQL_TEXT);
    c->must_restart = true;
    compile_abort(c);
}

/* ---- one value ---- */

struct expr *mixed_number(struct compiler *c, struct expr *e) {
    const struct sql_relation *owner = c->text_tables && e->type.oid == SQL_TEXT ? find_owner(c, e) : NULL;
    uint32_t type = owner ? owner->columns[e->variable->number - 1].number_type : 0;
    return type ? call_apply(c, &sql_mixed_number_function, sql_type_of(type), EXPRS(c, e)) : e;
}

struct expr *mixed_column(struct expr *e) {
    return is_conversion(e) ? e->arguments.at[0] : e;
}

struct expr *mixed_require_text(struct compiler *c, struct expr *e) {
    if (!mixed_is_field(c, e)) return e;
    if (!is_conversion(e)) restart_with_text(c, find_owner(c, e), e->variable->number - 1);

    /* An outer query would take the bare column for a number again. */
    return TEMPLATE(c, SQL_TEXT, "$1", mixed_column(e));
}

/* Each step of a stream is compiled again, and the first string must not change the types of its rows. */
struct expr *mixed_prefer_text(struct compiler *c, struct expr *e) {
    return c->compilation->streaming && !is_conversion(e) ? e : mixed_require_text(c, e);
}

/* ---- several ---- */

static bool is_text_literal(struct compiler *c, struct kstr text, bool is_equality) {
    /* A code such as '007' is also a valid number, so a stream treats it as mixed_prefer_text does. */
    if (is_equality && !c->compilation->streaming) return !sql_text_is_number(text);

    struct sql_value number;
    struct sql_error ignored;
    return sql_value_read(sql_type_of(SQL_NUMERIC), SQL_FORMAT_TEXT, text, c->context, &c->scratch, &number,
                          &ignored) != 0;
}

static bool is_text(struct compiler *c, const struct expr *e, bool is_equality) {
    if (e->type.oid != SQL_UNKNOWN) return type_category(e->type.oid) == 'S';
    if (e->kind == EXPR_PARAMETER) return is_equality;
    return expr_is_value(e) && is_text_literal(c, e->value.text, is_equality);
}

void mixed_match(struct compiler *c, struct exprs values, bool is_equality) {
    int fields = 0, numbers = 0;
    for (int i = 0; i < values.n; i++) {
        if (mixed_is_field(c, values.at[i]))
            fields++;
        else if (type_category(values.at[i]->type.oid) == 'N')
            numbers++;
    }

    /* A column of USING, UNION or a subquery has not been converted yet. */
    for (int i = 0; i < values.n && numbers; i++) values.at[i] = mixed_number(c, values.at[i]);
    if (numbers || !fields) return;

    bool wants_text = false;
    for (int i = 0; i < values.n && !wants_text; i++)
        wants_text = is_text(c, values.at[i], is_equality) ||
                     (is_equality && fields == values.n && is_conversion(values.at[i]));
    for (int i = 0; i < values.n && wants_text; i++) values.at[i] = mixed_require_text(c, values.at[i]);
}

struct sort_keys mixed_order(struct compiler *c, struct sort_keys keys) {
    struct sort_keys order = {0};
    for (int i = 0; i < keys.n; i++) {
        struct sort_key by_number = keys.at[i], by_text = keys.at[i];
        by_number.expr = mixed_number(c, by_number.expr);
        by_text.expr = mixed_column(by_text.expr);

        PUSH(c, order, by_number);
        if (by_text.expr != by_number.expr) PUSH(c, order, by_text);
    }
    return order;
}

void mixed_finish_plan(struct compiler *c) {
    bool makes_numbers = false;
    for (int i = 0; i < c->calls.n; i++)
        makes_numbers |= c->calls.at[i].function == &sql_mixed_number_function;

    for (struct text_table *table = c->text_tables; table; table = table->next)
        for (int i = 0; i < table->relation->columns_n; i++) table->columns[i].is_also_number = makes_numbers;
}
