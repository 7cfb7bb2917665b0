/* Errors on their way through DuckDB. Any thread. */
#ifndef OTTLA_SERVICES_SQL_ENGINE_FAILURE_H
#define OTTLA_SERVICES_SQL_ENGINE_FAILURE_H

#include "services/sql/engine/duckdb.h"

/* Fails a callback, so that failure_report will give the same error. */
void failure_raise(struct duck_error **failure, const struct sql_error *error);
/* After a call of DuckDB has failed: makes PostgreSQL's error of *failure, destroys that, and returns
 * OE_INVALID. */
int failure_report(struct duck_error **failure, struct sql_error *error);
/* 57014 */
int failure_cancelled(struct sql_error *error);

#endif
