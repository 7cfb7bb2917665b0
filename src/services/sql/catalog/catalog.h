/* What names mean to one statement: pg_catalog and information_schema, which describe the user's tables as
 * PostgreSQL would, and those tables. Any thread. */
#ifndef OTTLA_SERVICES_SQL_CATALOG_CATALOG_H
#define OTTLA_SERVICES_SQL_CATALOG_CATALOG_H

#include "services/sql/compiler/compiler.h"
#include "services/sql/tables/tables.h"

struct sql_catalog;
struct sql_sessions;

/* Takes a snapshot of the tables, and sets the context's `catalog` and `names`, and all of the environment.
 * Asks the cluster nothing yet. The context is borrowed. */
struct sql_catalog *sql_catalog_open(struct sql_tables *tables, struct sql_context *context,
                                     struct sql_environment *environment);
/* Before a statement is compiled. Without them, pg_stat_activity has only the own session. Borrowed. */
void sql_catalog_show_sessions(struct sql_catalog *catalog, struct sql_sessions *sessions);
struct sql_snapshot *sql_catalog_snapshot(const struct sql_catalog *catalog);
/* Without this, a view's name is an error, as it must be in a streaming query. */
void sql_catalog_allow_views(struct sql_catalog *catalog);

/* Like the environment's find_relation. 42P09: a topic and a view have the name, and prefers_view is
 * false. */
int sql_catalog_find(struct sql_catalog *catalog, const char *schema, const char *name, bool prefers_view,
                     const struct sql_relation **out, struct sql_error *error);
int sql_catalog_has_schema(struct sql_catalog *catalog, const char *name, bool *exists,
                           struct sql_error *error);
/* The first schema of the search path that exists; *name NULL: none does. The name is the context's. */
int sql_catalog_current_schema(struct sql_catalog *catalog, const char **name, struct sql_error *error);

/* Ends the life of its relations. NULL is allowed. */
void sql_catalog_close(struct sql_catalog *catalog);

#endif
