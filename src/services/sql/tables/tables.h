/* Topics as tables: the schemas `public` and `latest`, and the cluster's own figures in `ottla`. All is read
 * and written with one user's login. One thread, except where a function says otherwise; all of them block. */
#ifndef OTTLA_SERVICES_SQL_TABLES_TABLES_H
#define OTTLA_SERVICES_SQL_TABLES_TABLES_H

#include "client/client.h"
#include "services/sql/values/relation.h"

struct sql_tables;
struct sql_snapshot;

/* Does not connect. Borrows what the options point to. */
struct sql_tables *sql_tables_create(const struct client_options *cluster);
void sql_tables_destroy(struct sql_tables *tables); /* after its snapshots; NULL is allowed */

/* The cluster as one statement sees it. A table that it has found keeps its columns, and the ends of its
 * partitions. Any thread may use a snapshot. */
struct sql_snapshot *sql_snapshot_take(struct sql_tables *tables);
void sql_snapshot_release(struct sql_snapshot *snapshot); /* NULL is allowed */

struct sql_table_name {
    uint32_t oid; /* the same in every session; at least 16384 */
    const char *schema, *name;
};

/* The tables that the user may see. It reads no records. They live as long as the snapshot. */
int sql_snapshot_list(struct sql_snapshot *snapshot, const struct sql_table_name **names, int *n,
                      struct sql_error *error);
/* *out lives as long as the snapshot; NULL: there is no such table. */
int sql_snapshot_find(struct sql_snapshot *snapshot, const char *schema, const char *name,
                      const struct sql_relation **out, struct sql_error *error);

/* ---- writing ---- */

/* Adds a row to the session's transaction, which its own later snapshots see. columns: indexes of the
 * relation's; the values have their types, and are copied. */
int sql_tables_insert(struct sql_tables *tables, const struct sql_relation *relation, const int *columns,
                      const struct sql_value *values, int n, const struct sql_context *context,
                      struct sql_error *error);
/* For savepoints: names the rows that the transaction has now; forgets those that were added since. The mark
 * 0 forgets all. */
int64_t sql_tables_mark(const struct sql_tables *tables);
void sql_tables_roll_back(struct sql_tables *tables, int64_t mark);
/* Stores all rows of the transaction or none, and returns when the next snapshot will see them. 08007: it is
 * not known which. In any case the transaction is over. */
int sql_tables_commit(struct sql_tables *tables, struct sql_error *error);

#endif
