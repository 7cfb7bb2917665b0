/* A query from its tree to its rows: the catalog as one statement sees it, the plan, and the engine's
 * query. */
#ifndef OTTLA_SERVICES_SQL_SESSION_SELECT_H
#define OTTLA_SERVICES_SQL_SESSION_SELECT_H

#include "services/sql/session/portal.h"

/* What a call of set_config asks for. */
struct sql_setting_change {
    char *name, *value;
    bool is_local;
};

struct sql_select {
    struct sql_portal *portal;
    struct sql_setting_values *settings; /* as they were at its start; the context borrows from them */
    struct sql_context context;
    struct sql_environment environment;
    struct sql_function_list functions;
    struct sql_plan plan;
    struct sql_execution execution;
    struct sql_query *query; /* NULL before the first row and after the last */

    /* The engine's threads add them, under the session's lock. */
    VEC(struct sql_setting_change) changes;
    atomic_bool has_changes;
};

/* Gives the portal its select, and takes the snapshot. */
int sql_select_open(struct sql_portal *portal, struct sql_error *error);
void sql_select_close(struct sql_select *select); /* NULL is allowed */
/* After the portal's analysis has failed: see sql_snapshot_search_fields. true: its select is closed, and it
 * is to be analyzed again. *searches: 0 at first. */
bool sql_select_search_fields(struct sql_portal *portal, int *searches, struct sql_error *error);

/* members: of a RangeVar. An error has no location. */
int sql_select_find_relation(struct sql_select *select, const struct jvalue *members,
                             const struct sql_relation **out, struct sql_error *error);
/* Makes the plan, and gives the portal's parameters their types. targets: as in struct sql_compilation. */
int sql_select_compile(struct sql_select *select, const struct jvalue *members,
                       const struct sql_column *targets, int targets_n, struct sql_error *error);
/* Before the first row: does the transaction allow it? */
int sql_select_start(struct sql_select *select, struct sql_error *error);
/* As sql_query_next, but not to be called after the last row. */
int sql_select_next(struct sql_select *select, const struct sql_value **row, struct sql_error *error);
/* Ends the engine's query. */
void sql_select_stop(struct sql_select *select);
/* Admits the statement, and gives what the engine is to run. NULL after an error. */
const struct sql_execution *sql_select_enter_engine(struct sql_select *select, struct sql_error *error);

#endif
