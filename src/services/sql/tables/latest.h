/* Finds each key's record with the highest offset, for the tables of the schema `latest`. It keeps only keys
 * and offsets; the scan then reads those records again.
 *
 * A key may be in several partitions, so nothing is known before all have been read. Of two records with one
 * offset, that of the higher partition wins. Rows of the session's transaction are newer than all. */
#ifndef OTTLA_SERVICES_SQL_TABLES_LATEST_H
#define OTTLA_SERVICES_SQL_TABLES_LATEST_H

#include "services/sql/tables/selection.h"

struct sql_latest;

/* Borrows its arguments, and uses up the selection's ranges. It adds the offsets that it has read to
 * *done. */
struct sql_latest *sql_latest_create(const struct sql_table *table, struct sql_selection *selection,
                                     const atomic_bool *is_cancelled, _Atomic int64_t *done);
void sql_latest_destroy(struct sql_latest *latest); /* NULL is allowed */

/* Before the search: takes the transaction's rows, oldest first, and leaves those that count. */
int sql_latest_filter_pending(struct sql_latest *latest, const struct sql_pending_row **rows, int *n,
                              struct sql_error *error);
/* Reads partitions until none is left, and waits for the threads that read the others. *offsets: those of the
 * partition's newest records, ascending, without tombstones; they live as long as `latest`. Any thread. */
int sql_latest_search(struct sql_latest *latest, int32_t partition, const int64_t **offsets, int64_t *n,
                      struct sql_error *error);

#endif
