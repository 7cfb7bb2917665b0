#include "services/sql/compiler/guess.h"

#include "services/sql/functions/json/fields.h"
#include "services/sql/values/json/untyped.h"
#include "services/sql/values/time/iso_text.h"

static const struct sql_column *column_of(struct ancestor ancestor) {
    return &ancestor.relation->columns[ancestor.column];
}

static struct expr *cast_to(struct compiler *c, struct expr *e, uint32_t type) {
    return coerce_explicitly(c, e, sql_type_of(type), -1);
}

/* ---- times in text ---- */

/* How likely a text is to be a time, in rising order. */
enum time_text { NO_TIME, TYPED_TEXT, GUESSED_TEXT, MEMBER_TEXT, SAMPLED_TIME };

static enum time_text classify_text(struct compiler *c, const struct expr *e) {
    if (e->type.oid != SQL_TEXT) return NO_TIME;

    enum time_text likeliest = NO_TIME;
    struct lineage lineage = lineage_of(c, e);
    for (int i = 0; i < lineage.n; i++) {
        const struct sql_column *column = column_of(lineage.at[i]);
        if (lineage.at[i].derivation == DERIVED_OTHERWISE) continue;

        enum time_text found = column->is_guessed ? GUESSED_TEXT : TYPED_TEXT;
        if (column->holds_times) found = SAMPLED_TIME;
        if (lineage.at[i].derivation == DERIVED_AS_MEMBER) found = MEMBER_TEXT;
        if (found > likeliest) likeliest = found;
    }
    return likeliest;
}

struct expr *guess_time_for(struct compiler *c, struct expr *e, uint32_t other) {
    if (type_category(other) != 'D' || classify_text(c, e) == NO_TIME) return e;

    /* A cast to timestamp or date would ignore the text's offset from UTC. */
    return cast_to(c, e, other == SQL_TIME ? SQL_TIME : SQL_TIMESTAMPTZ);
}

/* A literal decides by itself, so that the answer does not depend on the sample. Otherwise each row would
 * pay for the attempt, so it is tried only where times are likely. */
static bool may_both_be_times(struct compiler *c, bool is_equality, const struct expr *field,
                              const struct expr *other) {
    if (other->type.oid != SQL_UNKNOWN && other->type.oid != SQL_TEXT && other->type.oid != SQL_VARCHAR)
        return false;
    if (other->kind == EXPR_CONSTANT)
        return other->type.oid == SQL_UNKNOWN && expr_is_value(other) &&
               sql_looks_like_iso_time(other->value.text) && classify_text(c, field) >= GUESSED_TEXT;

    /* The equality of two columns stays one of texts, on which the engine can join by a hash. */
    if (is_equality) return other->kind == EXPR_PARAMETER && classify_text(c, field) == SAMPLED_TIME;
    return classify_text(c, field) >= MEMBER_TEXT;
}

bool guess_compares_times(struct compiler *c, const char *name, const struct expr *left,
                          const struct expr *right) {
    if ((left->flags | right->flags) & HAS_VOLATILE) return false;

    bool is_equality = name_is_among(name, " = <> ");
    return may_both_be_times(c, is_equality, left, right) || may_both_be_times(c, is_equality, right, left);
}

static struct expr *dated_key_of(struct compiler *c, struct expr *e) {
    const char *text = compile_format(c, "CASE WHEN strlen($1) = %d THEN $1 ELSE $2 END", SQL_ISO_DATE_BYTES);
    return TEMPLATE(c, SQL_TEXT, text, e, coerce_by(c, &sql_dated_key_function, e));
}

static bool depends_on_row(struct compiler *c, const struct expr *e) {
    return expr_level(e) >= 0 || lineage_of(c, e).n;
}

bool guess_looks_up_times(struct compiler *c, const struct expr *value, const struct expr *array) {
    uint32_t element = type_element(array->type.oid);
    if ((element != SQL_TEXT && element != SQL_VARCHAR) || (value->flags | array->flags) & HAS_VOLATILE)
        return false;
    if (!expr_is_value(array)) return !depends_on_row(c, array) && classify_text(c, value) == SAMPLED_TIME;

    for (int32_t i = 0; i < array->value.array.n; i++) {
        const struct sql_value *item = &array->value.array.items[i];
        if (!item->is_null && sql_looks_like_iso_time(item->text))
            return classify_text(c, value) >= GUESSED_TEXT;
    }
    return false;
}

struct expr *guess_compare_times(struct compiler *c, const char *name, struct expr *left,
                                 struct expr *right) {
    /* With a key for each side, the engine joins by sorting. Otherwise it reads the times of each pair. */
    if (depends_on_row(c, left) && depends_on_row(c, right))
        return TEMPLATE(c, SQL_BOOL, compile_format(c, "$1 %s $2", name), dated_key_of(c, left),
                        dated_key_of(c, right));

    /* Two plain dates are ordered as their texts are, which saves reading them. */
    const char *text = compile_format(
        c,
        "CASE WHEN strlen($1) = %d AND strlen($2) = %d THEN $1 %s $2 ELSE coalesce($3 %s $4, $1 %s $2) END",
        SQL_ISO_DATE_BYTES, SQL_ISO_DATE_BYTES, name, name, name);
    return TEMPLATE(c, SQL_BOOL, text, left, right, coerce_by(c, &sql_iso_time_function, left),
                    coerce_by(c, &sql_iso_time_function, right));
}

/* ---- calls ---- */

uint32_t guess_other_type(struct compiler *c, const struct expr *argument) {
    if (classify_text(c, argument) != NO_TIME) return SQL_TIMESTAMPTZ;
    if (argument->type.oid != SQL_FLOAT8) return 0;

    /* round(x, 2) and x % 2 must not stop working when the first fraction arrives. */
    struct lineage lineage = lineage_of(c, argument);
    for (int i = 0; i < lineage.n; i++) {
        const struct sql_column *column = column_of(lineage.at[i]);
        if ((column->number_type ?: column->type.oid) == SQL_FLOAT8) return SQL_NUMERIC;
    }
    return 0;
}

/* ---- what a plan depends on ---- */

static void add_guess(struct compiler *c, const struct sql_relation *relation, const char *name, int column) {
    for (int i = 0; i < c->guesses.n; i++)
        if (c->guesses.at[i].relation == relation && same_name(c->guesses.at[i].name, name)) return;
    PUSH(c, c->guesses, (struct sql_guess){relation, compile_keep(c, name, strlen(name) + 1), column});
}

void guess_note_division(struct compiler *c, const struct expr *quotient) {
    if (quotient->type.oid != SQL_INT8) return;

    struct lineage lineage = lineage_of(c, quotient);
    for (int i = 0; i < lineage.n; i++) {
        const struct sql_column *column = column_of(lineage.at[i]);
        if (lineage.at[i].derivation == DERIVED_DIRECTLY && column->is_guessed &&
            column->type.oid == SQL_INT8)
            add_guess(c, lineage.at[i].relation, column->name, lineage.at[i].column);
    }
}

static bool may_gain_column(const struct sql_relation *relation, const char *name) {
    for (int i = 0; i < relation->columns_n; i++)
        if (same_name(relation->columns[i].name, name)) return false;
    return relation->is_sampled;
}

/* The columns of the inner ranges lead to their topics, also through a CTE's or a subquery's "*". */
void guess_note_outer_column(struct compiler *c, const struct scope *outer, const char *name) {
    const struct sql_relation *previous = NULL;

    for (const struct scope *scope = c->scope; scope != outer; scope = scope->parent) {
        for (int r = 0; r < scope->visible.n; r++) {
            struct fields columns = scope->visible.at[r].range->columns;
            for (int i = 0; i < columns.n; i++) {
                struct lineage lineage = columns.at[i].expr->lineage;
                if (!lineage.n || lineage.at[0].relation == previous) continue;

                previous = lineage.at[0].relation;
                if (may_gain_column(previous, name)) add_guess(c, previous, name, -1);
            }
        }
    }
}

/* ---- INSERT ---- */

static struct expr *assign_number_parameter(struct compiler *c, struct expr *e, uint32_t guess) {
    /* Another use may have given it a type, as in SELECT $1 WHERE NOT EXISTS (... WHERE id = $1). */
    uint32_t inferred = c->parameters[e->number - 1];
    if (inferred == guess) return coerce_implicitly(c, e, guess);

    if (!inferred) c->parameter_guesses[e->number - 1] = guess;
    return coerce_implicitly(c, e, SQL_NUMERIC);
}

/* A literal or a parameter without a type gets the JSON type of the column's other values, in a form that
 * loses nothing. */
static struct expr *assign_untyped(struct compiler *c, struct expr *e, uint32_t guess) {
    bool is_number = type_category(guess) == 'N';
    if (is_number && e->kind == EXPR_PARAMETER) return assign_number_parameter(c, e, guess);
    if (!is_number || !expr_is_value(e)) return coerce_implicitly(c, e, guess);

    struct sql_value json;
    if (sql_json_of_number_text(e->value.text, c->compilation->arena, &json, c->error)) {
        c->error->location = e->location;
        compile_abort(c);
    }
    return expr_from(c, expr_constant(c, SQL_JSON, json), e->location);
}

struct expr *guess_assign(struct compiler *c, struct expr *e, const struct sql_column *target) {
    uint32_t guess = target->type.oid;
    if (e->type.oid == SQL_UNKNOWN) e = assign_untyped(c, e, guess);
    if (e->kind == EXPR_PARAMETER && e->type.oid == SQL_NUMERIC)
        e = coerce_by(c, &sql_shorten_float_function, e);

    uint32_t type = e->type.oid;
    if (type == SQL_RECORD) return coerce_try(c, e, target->type, SQL_CAST_ASSIGNMENT);
    if (type == guess || type == SQL_JSON || type == SQL_JSONB) return e;
    if (guess == SQL_JSONB && type_element(type)) return e;
    if (sql_cast_kind(type, guess) > SQL_CAST_ASSIGNMENT) return NULL;

    /* Only the session can print the name of an object. */
    return sql_type_names_object(type) ? cast_to(c, e, guess) : e;
}

static bool is_null_constant(const struct expr *e) { return e->kind == EXPR_CONSTANT && e->value.is_null; }
static bool is_exact_number(uint32_t type) { return type_is_integer(type) || type == SQL_NUMERIC; }

void guess_unite_assigned(struct compiler *c, struct exprs values) {
    uint32_t common = 0;
    for (int i = 0; i < values.n; i++) {
        uint32_t type = values.at[i]->type.oid;
        if (is_null_constant(values.at[i]) || type == common) continue;

        if (!common)
            common = type;
        else
            common = is_exact_number(type) && is_exact_number(common) ? SQL_NUMERIC : SQL_JSON;
    }

    for (int i = 0; i < values.n; i++) {
        struct expr *e = values.at[i];
        if (is_null_constant(e)) {
            values.at[i] = expr_from(c, expr_constant(c, common ?: SQL_JSON, SQL_NULL), e->location);
        } else if (common == SQL_JSON && e->type.oid != SQL_JSON) {
            struct resolved to_json =
                resolve_call(c, (struct call_site){"to_json", EXPRS(c, e), e->location});
            values.at[i] = coerce_by(c, to_json.function, e);
        }
    }
}
