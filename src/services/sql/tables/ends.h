/* The ends of all partitions, as a REPEATABLE READ transaction found them when it first used a topic. Records
 * never change, so statements that read up to the same ends see the same rows. The caller has the tables'
 * lock; the functions block. */
#ifndef OTTLA_SERVICES_SQL_TABLES_ENDS_H
#define OTTLA_SERVICES_SQL_TABLES_ENDS_H

#include "services/sql/tables/cluster.h"

struct sql_ends;

/* Asks for those of all topics that the user may describe. A partition that does not answer is no error. */
int sql_ends_take(struct sql_cluster *cluster, struct sql_ends **out, struct sql_error *error);
void sql_ends_free(struct sql_ends *ends); /* NULL is allowed */

/* Moves the offsets of a topic that has just been found back to the transaction's. A topic or a partition
 * that has been created since is empty. 40001: records that the transaction should see are gone. */
int sql_ends_apply(struct sql_ends *ends, struct sql_topic *topic, struct sql_error *error);

#endif
