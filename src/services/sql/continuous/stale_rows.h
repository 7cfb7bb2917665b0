/* A continuous query only appends, so a row that it has written stays in the target when its input changes.
 * CREATE warns of the queries for which that is likely to matter. One thread; blocks. */
#ifndef OTTLA_SERVICES_SQL_CONTINUOUS_STALE_ROWS_H
#define OTTLA_SERVICES_SQL_CONTINUOUS_STALE_ROWS_H

#include "services/sql/continuous/sink.h"

/* The sink must be prepared. true: the warning is filled in. */
bool sql_may_leave_stale_rows(const struct sql_stream *stream, const struct sql_sink *sink,
                              struct sql_error *warning);

#endif
