/* Makes and compares typed expressions. */
#include "services/sql/compiler/guess.h"
#include "services/sql/compiler/mixed.h"

/* A shared part is walked once for each use, so a small statement can have a huge tree. */
enum { EXPR_SIZE_MAX = 1000 * 1000, EXPR_HEIGHT_MAX = 400 };

static unsigned own_flags(const struct expr *e) {
    switch (e->kind) {
    case EXPR_SUBQUERY: return HAS_SUBQUERY;
    case EXPR_AGGREGATE:
    case EXPR_GROUPING: return HAS_AGGREGATE;
    case EXPR_WINDOW: return HAS_WINDOW;
    case EXPR_SET: return HAS_SET;
    default: return e->function && (e->function->flags & SQL_VOLATILE) ? HAS_VOLATILE : 0;
    }
}

struct expr *expr_copy(struct compiler *c, const struct expr *e) {
    return memcpy(compile_alloc(c, sizeof *e), e, sizeof *e);
}

struct expr *expr_with_arguments(struct compiler *c, const struct expr *e, struct exprs arguments) {
    struct expr *made = expr_copy(c, e);
    made->arguments = arguments;
    made->flags = own_flags(made);
    made->size = made->height = 1;
    made->level = -1;

    for (int i = 0; i < arguments.n; i++) {
        const struct expr *argument = arguments.at[i];
        made->flags |= argument->flags;
        made->size += argument->size;
        if (argument->height >= made->height) made->height = argument->height + 1;
        if (made->size > EXPR_SIZE_MAX || made->height > EXPR_HEIGHT_MAX)
            compile_fail(c, -1, "54001", "statement is too complex");

        if (expr_level(argument) > made->level) made->level = expr_level(argument);
        if (argument->location >= 0 && (made->location < 0 || argument->location < made->location))
            made->location = argument->location;
    }
    return made;
}

struct expr *expr_make(struct compiler *c, enum expr_kind kind, struct sql_type type, const char *text,
                       struct exprs arguments) {
    struct expr e = {.kind = kind, .type = type, .location = -1, .text = text};
    return expr_with_arguments(c, &e, arguments);
}

struct exprs expr_list(struct compiler *c, struct expr *const *items, size_t size) {
    struct exprs list = {0};
    for (size_t i = 0; i < size / sizeof(struct expr *); i++) PUSH(c, list, items[i]);
    return list;
}

struct expr *expr_join(struct compiler *c, struct sql_type type, const char *before, const char *between,
                       const char *after, struct exprs arguments) {
    struct text text = {0};
    compile_append(c, &text, "%s", before);
    for (int i = 0; i < arguments.n; i++) compile_append(c, &text, "%s$%d", i ? between : "", i + 1);
    compile_append(c, &text, "%s", after);
    return expr_make(c, EXPR_TEMPLATE, type, text.s, arguments);
}

const char *expr_argument(struct compiler *c, struct exprs *arguments, struct expr *e) {
    PUSH(c, *arguments, e);
    return compile_format(c, "$%d", arguments->n);
}

struct expr *expr_from(struct compiler *c, struct expr *e, int32_t location) {
    if (location < 0 || (e->location >= 0 && e->location <= location)) return e;

    struct expr *moved = expr_copy(c, e);
    moved->location = location;
    return moved;
}

/* ---- leaves ---- */

struct expr *expr_constant(struct compiler *c, uint32_t type, struct sql_value value) {
    struct expr *e = expr_make(c, EXPR_CONSTANT, sql_type_of(type), NULL, (struct exprs){0});
    e->value = value;
    return e;
}

struct expr *expr_integer(struct compiler *c, uint32_t type, int64_t number) {
    return expr_constant(c, type, (struct sql_value){.integer = number});
}

struct expr *expr_boolean(struct compiler *c, bool value) {
    return expr_constant(c, SQL_BOOL, (struct sql_value){.boolean = value});
}

struct expr *expr_string(struct compiler *c, uint32_t type, const char *text) {
    return expr_constant(c, type,
                         (struct sql_value){.text = kstr_of(compile_keep(c, text, strlen(text) + 1))});
}

struct expr *expr_new_column(struct compiler *c, struct sql_type type, int level) {
    struct expr *e = expr_make(c, EXPR_COLUMN, type, NULL, (struct exprs){0});
    e->variable = compile_alloc(c, sizeof *e->variable);
    *e->variable = (struct variable){.id = ++c->last_id, .level = level, .table = "", .name = ""};
    return e;
}

/* ---- composites ---- */

struct expr *expr_row(struct compiler *c, struct fields fields) {
    struct exprs arguments = {0};
    struct names names = {0};
    for (int i = 0; i < fields.n; i++) {
        PUSH(c, arguments, fields.at[i].expr);
        PUSH(c, names, fields.at[i].name);
    }

    struct expr *row = expr_make(c, EXPR_ROW, sql_type_of(SQL_RECORD), NULL, arguments);
    row->names = names;
    return row;
}

static bool stands_for_itself(struct expr *e) {
    e = mixed_column(e); /* each comparison chooses between its number and its text */
    return e->kind == EXPR_CONSTANT || e->kind == EXPR_PARAMETER || e->kind == EXPR_COLUMN ||
           e->kind == EXPR_ROW;
}

struct expr *expr_subject(struct compiler *c, struct expr *value) {
    if (stands_for_itself(value)) return value;

    struct expr *subject = expr_make(c, EXPR_SUBJECT, value->type, NULL, (struct exprs){0});
    subject->location = value->location;
    lineage_pass_on(c, subject, value);
    return subject;
}

struct expr *expr_let(struct compiler *c, struct expr *value, struct expr *body) {
    return stands_for_itself(value) ? body : expr_make(c, EXPR_LET, body->type, NULL, EXPRS(c, value, body));
}

struct expr *expr_key(struct compiler *c, struct expr *e) {
    if (e->kind == EXPR_ROW) {
        struct exprs keys = {0};
        for (int i = 0; i < e->arguments.n; i++) PUSH(c, keys, expr_key(c, e->arguments.at[i]));
        PUSH(c, keys, e->presence ? e->presence : expr_boolean(c, true)); /* also since a row needs a field */
        return expr_join(c, sql_type_of(SQL_BYTEA), "row(", ", ", ")", keys);
    }

    if (!sql_type_needs_sort_key(e->type.oid)) return e;
    return call_apply(c, &sql_sort_key_function, sql_type_of(SQL_BYTEA), EXPRS(c, e));
}

/* ---- equality ---- */

static bool same_value(uint32_t type, const struct sql_value *a, const struct sql_value *b) {
    if (a->is_null || b->is_null) return a->is_null == b->is_null;

    switch (sql_type_by_oid(type)->storage) {
    case SQL_STORE_BOOL: return a->boolean == b->boolean;
    case SQL_STORE_TEXT:
    case SQL_STORE_BYTES: return kstr_equal(a->text, b->text);
    case SQL_STORE_INTERVAL:
    case SQL_STORE_UUID: return !memcmp(a->uuid, b->uuid, sizeof a->uuid);
    case SQL_STORE_ARRAY:
        for (int32_t i = 0; i < a->array.n && i < b->array.n; i++)
            if (!same_value(type_element(type), &a->array.items[i], &b->array.items[i])) return false;
        return a->array.n == b->array.n;
    default: return a->integer == b->integer; /* a float by its bits */
    }
}

/* Are they written alike, in whatever place? */
static bool same_source(struct compiler *c, const struct jvalue *a, const struct jvalue *b) {
    compile_step(c);
    if (a == b) return true;
    if (a->kind != b->kind || a->len != b->len) return false;
    if (a->kind == J_STRING || a->kind == J_NUMBER) return !memcmp(a->text, b->text, a->len);

    for (int i = 0; i < node_count(a); i++)
        if (!same_source(c, &a->items[i], &b->items[i])) return false;
    for (uint32_t i = 0; a->kind == J_OBJECT && i < a->len; i++) {
        const struct jmember *x = &a->members[i], *y = &b->members[i];
        if (strcmp(x->name.text, y->name.text) != 0) return false;
        if (strcmp(x->name.text, "location") != 0 && !same_source(c, &x->value, &y->value)) return false;
    }
    return true;
}

static bool same_node(struct compiler *c, const struct expr *a, const struct expr *b) {
    if (a->kind != b->kind || a->type.oid != b->type.oid || a->type.modifier != b->type.modifier)
        return false;
    if (a->arguments.n != b->arguments.n || a->number != b->number || a->function != b->function)
        return false;

    if (a->kind == EXPR_CONSTANT) return same_value(a->type.oid, &a->value, &b->value);
    if (a->kind == EXPR_COLUMN) return a->variable->id == b->variable->id;
    if (a->kind == EXPR_SUBQUERY) return same_source(c, a->source, b->source);
    return a->text == b->text || same_name(a->text, b->text);
}

bool expr_equal(struct compiler *c, const struct expr *a, const struct expr *b) {
    compile_step(c);
    if (a == b) return true;
    if (a->size != b->size || !same_node(c, a, b)) return false;

    for (int i = 0; i < a->arguments.n; i++)
        if (!expr_equal(c, a->arguments.at[i], b->arguments.at[i])) return false;
    return true;
}

int expr_index(struct compiler *c, struct exprs list, const struct expr *e) {
    for (int i = 0; i < list.n; i++)
        if (expr_equal(c, list.at[i], e)) return i;
    return -1;
}

int32_t expr_locate(const struct expr *e, unsigned flag) {
    if (own_flags(e) & flag) return e->location;

    for (int i = 0; i < e->arguments.n; i++)
        if (e->arguments.at[i]->flags & flag) return expr_locate(e->arguments.at[i], flag);
    return e->location;
}

int expr_level(const struct expr *e) { return e->kind == EXPR_COLUMN ? e->variable->level : e->level; }
