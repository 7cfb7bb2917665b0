/* Finds each key's newest record, for the tables of the schema `latest`. It keeps only keys and offsets; the
 * scan then reads those records again.
 *
 * A key may be in several partitions, such as after partitions were added, so nothing is known before all
 * have been read. The offset decides within a partition, and sql_is_newer between the partitions' last
 * records of the key. Rows of the session's transaction are newer than all. */
#ifndef OTTLA_SERVICES_SQL_TABLES_LATEST_H
#define OTTLA_SERVICES_SQL_TABLES_LATEST_H

#include "services/sql/tables/selection.h"

struct sql_latest;

/* Compares records of two partitions. Of equal times the higher partition wins, which may have been added. */
static inline bool sql_is_newer(int64_t time, int32_t partition, int64_t other_time,
                                int32_t other_partition) {
    return time != other_time ? time > other_time : partition > other_partition;
}

/* Borrows its arguments. It raises *done, up to the number of the selection's offsets. */
struct sql_latest *sql_latest_create(const struct sql_table *table, const struct sql_selection *selection,
                                     const struct sql_scan_request *request, _Atomic int64_t *done);
void sql_latest_destroy(struct sql_latest *latest); /* NULL is allowed */

/* Before the search: takes the transaction's rows, oldest first, and leaves those that count. */
int sql_latest_filter_pending(struct sql_latest *latest, const struct sql_pending_row **rows, int *n,
                              struct sql_error *error);
/* Reads partitions until none is left, and waits for the threads that read the others. *offsets: those of the
 * partition's newest records, ascending, without tombstones; they live as long as `latest`. Any thread. */
int sql_latest_search(struct sql_latest *latest, int32_t partition, const int64_t **offsets, int64_t *n,
                      struct sql_error *error);

#endif
