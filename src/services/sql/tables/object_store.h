/* A session's copy of the catalog's topic (stored/objects.h), with the changes of its open transaction.
 *
 * 1. A session uses what it has read for a short lease, and a commit returns only after that time. So each
 *    statement sees all earlier commits, although most statements send no request for them.
 * 2. Changes stay in the session until it commits. They are then stored in one batch, unless another session
 *    has changed one of the same objects.
 * 3. No commit takes away a view or a schema that another view needs, unless it has orphaned that view.
 *
 * Any thread may read; only the session's thread makes changes. The functions block. */
#ifndef OTTLA_SERVICES_SQL_TABLES_OBJECT_STORE_H
#define OTTLA_SERVICES_SQL_TABLES_OBJECT_STORE_H

#include "client/state/topics.h"
#include "services/sql/stored/objects.h"

struct sql_cluster;
struct sql_object_store;
struct sql_snapshot;
struct sql_tables;

/* Sends nothing yet. Borrows the cluster. */
struct sql_object_store *sql_object_store_create(struct sql_cluster *cluster);
void sql_object_store_destroy(struct sql_object_store *store);
/* The caller releases *out. */
int sql_object_store_read(struct sql_object_store *store, struct sql_objects **out, struct sql_error *error);

/* Both are in tables.c. A snapshot reads the objects when they are first needed, and then keeps them. */
struct sql_object_store *sql_tables_object_store(struct sql_tables *tables);
int sql_snapshot_objects(struct sql_snapshot *snapshot, const struct sql_objects **out,
                         struct sql_error *error);

/* ---- changing ---- */

/* Adds a change to the transaction, and copies what it needs. old: what the statement has seen under that
 * key, or NULL. object NULL: `old` is removed. */
int sql_object_store_put(struct sql_object_store *store, const struct sql_object *old,
                         const struct sql_object *object, struct sql_error *error);
/* Lets the transaction remove what this view reads. The view itself stays as it is. */
void sql_object_store_orphan(struct sql_object_store *store, const struct sql_object *view);
/* For savepoints: the number of changes so far; and the way back to that number. */
int sql_object_store_mark(const struct sql_object_store *store);
void sql_object_store_roll_back(struct sql_object_store *store, int mark);
/* Stores all changes or none, and forgets them. 08007: it is not known which. 40001: see rule 2; 2BP01: rule
 * 3. The notice gets a message if there is something to say about the topic's settings. */
int sql_object_store_commit(struct sql_object_store *store, struct sql_error *notice,
                            struct sql_error *error);

#endif
