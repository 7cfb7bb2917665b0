/* Casts, and the common type of several expressions, by the rules of chapter 10 of PostgreSQL's manual. A
 * literal of unknown type is read here, and a parameter of unknown type gets the first type that it is
 * cast to. */
#include "services/sql/compiler/guess.h"
#include "services/sql/compiler/mixed.h"

char type_category(uint32_t type) {
    const struct sql_type_info *info = sql_type_by_oid(type);
    return info ? info->category : 'P';
}

uint32_t type_element(uint32_t type) {
    if (type & SQL_SET_OF) return type & ~SQL_SET_OF;

    const struct sql_type_info *info = sql_type_by_oid(type);
    return info && info->storage == SQL_STORE_ARRAY ? info->element : 0;
}

uint32_t type_array(struct compiler *c, uint32_t element, int32_t location) {
    if (type_element(element)) compile_refuse(c, location, "an array of arrays");

    const struct sql_type_info *info = sql_type_by_oid(element);
    if (!info || !info->array || element == SQL_RECORD)
        compile_refuse(c, location, compile_format(c, "an array of %s", sql_type_label(element)));
    return info->array;
}

bool type_is_integer(uint32_t type) { return type == SQL_INT2 || type == SQL_INT4 || type == SQL_INT8; }

bool type_has_order(uint32_t type) {
    if (type_element(type)) type = type_element(type);
    return type != SQL_JSON && type != SQL_VOID;
}

bool type_coerces(uint32_t from, uint32_t to) {
    if (from == to || from == SQL_UNKNOWN) return true;
    return from != SQL_RECORD && to != SQL_RECORD && sql_cast_kind(from, to) == SQL_CAST_IMPLICIT;
}

/* ---- one expression ---- */

static struct expr *retype(struct compiler *c, const struct expr *e, struct sql_type type) {
    struct expr *typed = expr_copy(c, e);
    typed->type = type;
    return typed;
}

static struct expr *read_literal(struct compiler *c, const struct expr *literal, struct sql_type type) {
    /* The fields of an interval change how it is read. Other modifiers are applied by a cast. */
    if (type.oid != SQL_INTERVAL) type.modifier = -1;
    struct expr *e = retype(c, literal, type);
    if (e->value.is_null) return e;

    if (sql_value_read(type, SQL_FORMAT_TEXT, literal->value.text, c->context, c->compilation->arena,
                       &e->value, c->error)) {
        c->error->location = literal->location;
        compile_abort(c);
    }
    return e;
}

static struct expr *infer_parameter(struct compiler *c, const struct expr *parameter, uint32_t type) {
    uint32_t *known = &c->parameters[parameter->number - 1];
    if (*known && *known != type) {
        sql_fail_at(c->error, parameter->location, "42P08", "inconsistent types deduced for parameter $%d",
                    parameter->number);
        sql_add_detail(c->error, "%s versus %s", sql_type_label(*known), sql_type_label(type));
        compile_abort(c);
    }

    *known = type;
    return retype(c, parameter, sql_type_of(type));
}

/* Casts a constant now. NULL: the engine does it, and raises the error if there is one. */
static struct expr *fold_cast(struct compiler *c, const struct expr *e, const struct sql_function *cast,
                              struct sql_type to) {
    struct expr *folded = retype(c, e, to);
    if (e->value.is_null || !cast) return folded;

    if (type_is_integer(e->type.oid) && type_is_integer(to.oid)) {
        bool fits = to.oid == SQL_INT8 || (e->value.integer >= INT16_MIN && e->value.integer <= INT16_MAX);
        return fits ? folded : NULL;
    }
    if (!cast->code || cast->engine) return NULL;

    struct sql_error ignored;
    struct sql_call call = {cast, &e->type.oid, 1, to, 0, c->context, c->compilation->arena, &ignored};
    folded->value = (struct sql_value){0};
    int result = cast->code(&call, &e->value, &folded->value);
    if (call.kept && call.free_kept) call.free_kept(call.kept);
    return result ? NULL : folded;
}

struct expr *coerce_by(struct compiler *c, const struct sql_function *function, struct expr *e) {
    struct sql_type to = sql_type_of(function->result);
    struct expr *folded = e->kind == EXPR_CONSTANT ? fold_cast(c, e, function, to) : NULL;
    return folded ?: call_apply(c, function, to, EXPRS(c, e));
}

struct expr *coerce_try(struct compiler *c, struct expr *e, struct sql_type to, enum sql_cast_kind kind) {
    if (e->type.oid == to.oid && (to.modifier < 0 || to.modifier == e->type.modifier)) return e;
    if (e->type.oid == SQL_RECORD || to.oid == SQL_RECORD) {
        if (kind == SQL_CAST_IMPLICIT && e->type.oid != SQL_UNKNOWN) return NULL;
        if (type_category(to.oid) == 'S') return coerce_try(c, row_as_text(c, e), to, kind);
        compile_refuse(c, e->location, "a cast from or to a row");
    }

    if (e->type.oid == SQL_UNKNOWN) {
        e = e->kind == EXPR_PARAMETER ? infer_parameter(c, e, to.oid) : read_literal(c, e, to);
        return coerce_try(c, e, to, kind);
    }
    if (e->type.oid != to.oid && sql_cast_kind(e->type.oid, to.oid) > kind) return NULL;

    const struct sql_function *cast = sql_cast_function(e->type, to, kind == SQL_CAST_EXPLICIT);
    struct expr *folded = e->kind == EXPR_CONSTANT ? fold_cast(c, e, cast, to) : NULL;
    if (folded) return folded;

    e = cast ? call_apply(c, cast, to, EXPRS(c, e)) : expr_make(c, EXPR_TEMPLATE, to, "$1", EXPRS(c, e));
    e->is_cast = true;
    return e;
}

struct expr *coerce_implicitly(struct compiler *c, struct expr *e, uint32_t to) {
    struct expr *cast = coerce_try(c, e, sql_type_of(to), SQL_CAST_IMPLICIT);
    if (cast) return cast;
    compile_fail(c, e->location, "42846", "cannot cast type %s to %s", sql_type_label(e->type.oid),
                 sql_type_label(to));
}

struct expr *coerce_explicitly(struct compiler *c, struct expr *e, struct sql_type to, int32_t location) {
    if (type_category(to.oid) == 'S') e = mixed_prefer_text(c, e);
    struct expr *cast = coerce_try(c, e, to, SQL_CAST_EXPLICIT);
    if (!cast)
        compile_fail(c, location, "42846", "cannot cast type %s to %s", sql_type_label(e->type.oid),
                     sql_type_label(to.oid));

    if (cast->type.modifier != to.modifier) cast = expr_make(c, EXPR_TEMPLATE, to, "$1", EXPRS(c, cast));
    return e->type.oid == SQL_UNKNOWN || cast == e ? cast : expr_from(c, cast, location);
}

struct expr *coerce_argument(struct compiler *c, struct expr *e, uint32_t to, const char *construct) {
    struct expr *cast =
        e->type.oid == SQL_RECORD ? NULL : coerce_try(c, e, sql_type_of(to), SQL_CAST_ASSIGNMENT);
    if (!cast)
        compile_fail(c, e->location, "42804", "argument of %s must be type %s, not type %s", construct,
                     sql_type_label(to), sql_type_label(e->type.oid));
    if (e->flags & HAS_SET)
        compile_fail(c, e->location, "42804", "argument of %s must not return a set", construct);
    return cast;
}

struct expr *coerce_to_target(struct compiler *c, struct expr *e, const struct sql_column *target) {
    if (type_category(target->type.oid) == 'N') e = mixed_number(c, e);
    struct expr *cast = target->is_guessed ? guess_assign(c, e, target)
                                           : coerce_try(c, guess_time_for(c, e, target->type.oid),
                                                        target->type, SQL_CAST_ASSIGNMENT);
    if (cast) return cast;

    sql_fail_at(c->error, e->location, "42804", "column \"%s\" is of type %s but expression is of type %s",
                target->name, sql_type_label(target->type.oid), sql_type_label(e->type.oid));
    sql_add_hint(c->error, "You will need to rewrite or cast the expression.");
    compile_abort(c);
}

struct expr *coerce_unknown(struct compiler *c, struct expr *e) {
    return e->type.oid == SQL_UNKNOWN ? coerce_implicitly(c, e, SQL_TEXT) : e;
}

/* ---- several ---- */

uint32_t coerce_common_type(struct compiler *c, struct exprs list, const char *construct) {
    uint32_t common = SQL_UNKNOWN;
    for (int i = 0; i < list.n; i++) {
        uint32_t type = list.at[i]->type.oid;
        if (type == SQL_UNKNOWN || type == common) continue;

        if (common != SQL_UNKNOWN && type_category(type) != type_category(common)) {
            if (!construct) return 0;
            compile_fail(c, list.at[i]->location, "42804", "%s types %s and %s cannot be matched", construct,
                         sql_type_label(common), sql_type_label(type));
        }
        const struct sql_type_info *info = sql_type_by_oid(common);
        if (!(info && info->is_preferred) && type_coerces(common, type) && !type_coerces(type, common))
            common = type;
        if (common == SQL_UNKNOWN) common = type;
    }
    if (common == SQL_UNKNOWN) return SQL_TEXT;

    for (int i = 0; !construct && i < list.n; i++)
        if (!type_coerces(list.at[i]->type.oid, common)) return 0;
    return common;
}

struct sql_type coerce_to_common(struct compiler *c, struct exprs list, const char *construct) {
    mixed_match(c, list, false);

    uint32_t time_type = 0;
    for (int i = 0; i < list.n && !time_type; i++)
        if (type_category(list.at[i]->type.oid) == 'D') time_type = list.at[i]->type.oid;
    for (int i = 0; i < list.n && time_type; i++) list.at[i] = guess_time_for(c, list.at[i], time_type);

    struct sql_type common = sql_type_of(coerce_common_type(c, list, construct));
    for (int i = 0; i < list.n; i++) {
        struct expr *e = list.at[i];
        list.at[i] = coerce_try(c, e, sql_type_of(common.oid), SQL_CAST_IMPLICIT);
        if (!list.at[i])
            compile_fail(c, e->location, "42846", "%s could not convert type %s to %s", construct,
                         sql_type_label(e->type.oid), sql_type_label(common.oid));

        int32_t modifier = list.at[i]->type.modifier;
        common.modifier = i == 0 || modifier == common.modifier ? modifier : -1;
    }
    return common;
}
