/* Where the fields of topics get other rules than PostgreSQL's columns. JSON has no times and only one type
 * of number, and the type of a column of plain JSON is only a guess. Expressions that do not come from a
 * topic are never affected. */
#ifndef OTTLA_SERVICES_SQL_COMPILER_GUESS_H
#define OTTLA_SERVICES_SQL_COMPILER_GUESS_H

#include "services/sql/compiler/tree.h"

/* ---- lineage.c: the columns of topics that a value comes from ---- */

/* From the closest to the most distant. */
enum derivation {
    DERIVED_DIRECTLY,  /* as by max, coalesce or CASE; for a number also by arithmetic that keeps its type */
    DERIVED_AS_MEMBER, /* by ->> or a similar function */
    DERIVED_OTHERWISE,
};

struct ancestor {
    const struct sql_relation *relation;
    int column;
    enum derivation derivation;
};

struct lineage lineage_of(struct compiler *c, const struct expr *e);
/* `column` is a new column or a subquery, which has the values of `e`, perhaps among others. */
void lineage_pass_on(struct compiler *c, struct expr *column, const struct expr *e);
void lineage_begin(struct compiler *c, struct expr *column, const struct sql_relation *relation, int index);

/* ---- guess.c ---- */

/* Casts a topic's text that meets a time of the type `other`. Returns `e` in any other case. */
struct expr *guess_time_for(struct compiler *c, struct expr *e, uint32_t other);
/* Are these two texts, literals or parameters compared as times, in the rows where both are ISO times? */
bool guess_compares_times(struct compiler *c, const char *name, const struct expr *left,
                          const struct expr *right);
/* The same for "=" between a text and the items of an array. */
bool guess_looks_up_times(struct compiler *c, const struct expr *value, const struct expr *array);
/* The comparison of two texts as times. Both have been cast to text. */
struct expr *guess_compare_times(struct compiler *c, const char *name, struct expr *left, struct expr *right);
/* For a call that no function fits: the type that an argument may be cast to instead; 0: none. */
uint32_t guess_other_type(struct compiler *c, const struct expr *argument);

/* These add to the plan's guesses. quotient: any result of "/". name: a column of the scope `outer`. */
void guess_note_division(struct compiler *c, const struct expr *quotient);
void guess_note_outer_column(struct compiler *c, const struct scope *outer, const char *name);

/* A value for a guessed column keeps its own type. NULL: PostgreSQL would refuse the assignment. */
struct expr *guess_assign(struct compiler *c, struct expr *e, const struct sql_column *target);
/* Casts such values of several rows in their places, so that their common type changes none of them. */
void guess_unite_assigned(struct compiler *c, struct exprs values);

#endif
