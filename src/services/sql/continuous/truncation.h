/* After an unclean election, a partition may have lost records that a query has read, and have others at
 * their offsets. To read on would skip these in silence. The leader epochs of the batches show it (KIP-320).
 * One thread; blocks. */
#ifndef OTTLA_SERVICES_SQL_CONTINUOUS_TRUNCATION_H
#define OTTLA_SERVICES_SQL_CONTINUOUS_TRUNCATION_H

#include "services/sql/tables/reader.h"

/* Call it after the reader's fetches, also if there were none. *known: the furthest batch that has been read
 * of the partition; it is moved on. 72000: that batch is no longer in the log. */
int sql_check_truncation(const struct sql_reader *reader, struct sql_batch_end *known,
                         struct sql_error *error);

#endif
