/* Follows a value back to the columns of topics. A column of a subquery or a layer keeps the lineage of the
 * expression that it was made of, so no walk leaves its own expression. */
#include "services/sql/compiler/guess.h"

enum { ANCESTORS_MAX = 32 }; /* the most ancestors of one value; further ones are ignored */

static void add_ancestor(struct compiler *c, struct lineage *lineage, struct ancestor ancestor) {
    for (int i = 0; i < lineage->n; i++) {
        struct ancestor *known = &lineage->at[i];
        if (known->relation != ancestor.relation || known->column != ancestor.column) continue;

        if (ancestor.derivation < known->derivation) known->derivation = ancestor.derivation;
        return;
    }
    if (lineage->n < ANCESTORS_MAX) PUSH(c, *lineage, ancestor);
}

/* How the value of `e` derives from its arguments, within an expression of this type. */
static enum derivation derivation_through(const struct expr *e, uint32_t type) {
    /* These nodes have no type. Their text begins with the name of the engine's function. */
    if (e->kind == EXPR_AGGREGATE || e->kind == EXPR_WINDOW) {
        static const char *const counters[] = {"count", "row_number", "rank", "dense_rank", "ntile"};
        for (size_t i = 0; i < sizeof counters / sizeof *counters; i++)
            if (!strncmp(e->text, counters[i], strlen(counters[i]))) return DERIVED_OTHERWISE;
        return DERIVED_DIRECTLY;
    }

    if (e->type.oid != type && e->type.oid != SQL_UNKNOWN) return DERIVED_OTHERWISE;
    if (type != SQL_TEXT || !e->function) return DERIVED_DIRECTLY;

    static const char extractors[] = " ->> #>> json_extract_path_text jsonb_extract_path_text ";
    return e->function->name && name_is_among(e->function->name, extractors) ? DERIVED_AS_MEMBER
                                                                             : DERIVED_OTHERWISE;
}

/* The outermost step that is not direct decides. */
static void collect_lineage(struct compiler *c, const struct expr *e, uint32_t type, enum derivation above,
                            struct lineage *out) {
    enum derivation derivation = above == DERIVED_DIRECTLY ? derivation_through(e, type) : above;
    for (int i = 0; i < e->lineage.n; i++) {
        struct ancestor ancestor = e->lineage.at[i];
        if (derivation != DERIVED_DIRECTLY) ancestor.derivation = derivation;
        add_ancestor(c, out, ancestor);
    }

    for (int i = 0; e->kind != EXPR_SUBQUERY && i < e->arguments.n; i++) {
        compile_step(c);
        collect_lineage(c, e->arguments.at[i], type, derivation, out);
    }
}

struct lineage lineage_of(struct compiler *c, const struct expr *e) {
    struct lineage lineage = {0};
    collect_lineage(c, e, e->type.oid, DERIVED_DIRECTLY, &lineage);
    return lineage;
}

void lineage_pass_on(struct compiler *c, struct expr *column, const struct expr *e) {
    /* An aggregate has no type of its own: the function around it has. */
    uint32_t type = e->type.oid == SQL_UNKNOWN && e->arguments.n ? e->arguments.at[0]->type.oid : e->type.oid;
    collect_lineage(c, e, type, DERIVED_DIRECTLY, &column->lineage);
}

void lineage_begin(struct compiler *c, struct expr *column, const struct sql_relation *relation, int index) {
    if (relation->is_topic) PUSH(c, column->lineage, (struct ancestor){relation, index, DERIVED_DIRECTLY});
}
