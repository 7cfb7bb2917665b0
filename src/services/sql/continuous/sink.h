/* The output of a continuous query: its rows join the tables' transaction, as those of an INSERT do. Some
 * things differ, because the same statement runs for months on topics whose columns change:
 *
 * - Without a list of columns, they are matched by their names.
 * - In a topic without a schema, a field has the type that the query gives it, not that of a sample.
 * - `*` has all fields of a record, not only those that are columns.
 * - A tombstone stays a tombstone.
 *
 * One thread; blocks. */
#ifndef OTTLA_SERVICES_SQL_CONTINUOUS_SINK_H
#define OTTLA_SERVICES_SQL_CONTINUOUS_SINK_H

#include "services/sql/continuous/stream.h"

struct sql_sink {
    struct sql_output output;
    struct sql_tables *tables;
    const struct jvalue *insert;
    const struct sql_engine_limits *limits; /* set by an owner who takes steps; borrowed */
    struct sql_engine *engine;              /* NULL until a step needs it */

    /* These belong to the current step. */
    const struct sql_relation *relation;
    int *places, *indexes; /* for each value that is written: its column in the plan, and in the relation */
    struct sql_value *values;
    int n;

    /* If the query adds fields to those of `*`. */
    enum {
        SQL_STAR_NONE,
        SQL_STAR_MERGED,
        SQL_STAR_CHECKED
    } star; /* checked: against the target's columns */
    const struct sql_table *star_table;
    int star_place;       /* position of its _value in the plan */
    struct hashmap named; /* the fields that are written from columns */
    struct strbuf text;   /* for one row */
};

/* insert: the members of an InsertStmt; borrowed. Sets the query's `select`, perhaps in the arena. */
int sql_sink_init(struct sql_sink *sink, const struct jvalue *insert, struct sql_stream_query *query,
                  struct arena *arena, struct sql_error *error);
void sql_sink_free(struct sql_sink *sink);
/* Does the query with this plan write a _key? Then it passes tombstones on, unless it has windows. */
bool sql_sink_writes_key(const struct sql_sink *sink, const struct sql_plan *plan);
/* Finds the relation and its columns for a step that has been compiled, and compiles it again for those. */
int sql_sink_prepare(struct sql_sink *sink, struct sql_step *step, struct sql_error *error);

#endif
