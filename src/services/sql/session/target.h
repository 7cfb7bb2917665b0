/* The table and the columns that an INSERT or a COPY names. */
#ifndef OTTLA_SERVICES_SQL_SESSION_TARGET_H
#define OTTLA_SERVICES_SQL_SESSION_TARGET_H

#include "services/sql/session/portal.h"

/* In the portal's arena. */
struct sql_target {
    const struct sql_relation *relation;
    int *indexes; /* for each target column, its index in the relation */
    struct sql_column *columns;
    int n;
    int known_n; /* the relation's columns; an index from here on is that of a new field */
};

/* Opens the portal's select, and finds the statement's relation. names: ResTarget or String nodes; NULL: all
 * columns. is_written: a topic that has no fields yet takes any names. Those columns are untyped. */
int sql_target_find(struct sql_portal *portal, const struct jvalue *names, bool is_written,
                    struct sql_target *target, struct sql_error *error);
/* Before the first row is written. command: for messages. */
int sql_target_begin_writing(struct sql_portal *portal, struct sql_target *target, const char *command,
                             struct sql_error *error);
/* A guessed type must not change what is written. So the caller gives each guessed one of `columns` the type
 * that its values have, and calls this after sql_target_begin_writing. */
int sql_target_apply_types(struct sql_target *target, struct arena *arena, struct sql_error *error);

#endif
