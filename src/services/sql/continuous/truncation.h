/* A partition may have lost records that a query has read, and have others at their offsets. To read on would
 * skip these in silence. So a query keeps its position with the log's history
 * (kafka/record/reader_position.h). One thread; blocks. */
#ifndef OTTLA_SERVICES_SQL_CONTINUOUS_TRUNCATION_H
#define OTTLA_SERVICES_SQL_CONTINUOUS_TRUNCATION_H

#include "services/sql/tables/reader.h"

/* What a query has read of one partition. */
struct sql_read {
    struct reader_position position;
    int64_t checked_ms; /* monotonic time when the log last had all that */
};

/* Call it before the reader's first fetch. The query has read the offsets below `read_to`. The reader's
 * fetches will check that the log still has them; if it has none to make there, this checks it every few
 * seconds. 72000: the log has been cut, as reader->check says. */
int sql_check_truncation(struct sql_reader *reader, struct sql_read *read, int64_t read_to,
                         struct sql_error *error);

#endif
