/* A scan notices a value that does not fit its column, but only among the records that it reads. Some plans
 * would mean something else because of a record that they never read (struct sql_guess). For those, the rest
 * of the topic is sampled first. If that is too much, the statement gets a warning. */
#ifndef OTTLA_SERVICES_SQL_TABLES_GUESSES_H
#define OTTLA_SERVICES_SQL_TABLES_GUESSES_H

#include "services/sql/tables/table.h"

/* Fails with SQL_STATE_WIDENED if a guess was wrong; the next snapshot has the right columns. Blocks. */
int sql_guesses_check(const struct sql_guess *guesses, int n, struct sql_error *error);
/* When the plan starts: adds a warning to the session's for each guess that could not be checked. */
void sql_guesses_warn(const struct sql_guess *guesses, int n);
/* For a continuous query: warns of every guess, since its records are still to come. */
void sql_guesses_warn_of_future(const struct sql_guess *guesses, int n);
/* A scan has decoded these n columns of all records, so their types need no warning. Any thread. */
void sql_guesses_confirm(const struct sql_table *table, const int *columns, int n);

/* For writing: the relation in which each guessed one of these n columns has the type that `written` gives
 * it. It is only for sql_tables_insert. NULL: the arena is full. */
const struct sql_relation *sql_guesses_overrule(const struct sql_relation *relation, const int *indexes,
                                                const struct sql_column *written, int n, struct arena *arena);

/* The `retype` of sql_topic_source. */
const struct sql_relation *sql_guesses_retype(const struct sql_relation *relation, struct sql_column *columns,
                                              struct arena *arena);

#endif
