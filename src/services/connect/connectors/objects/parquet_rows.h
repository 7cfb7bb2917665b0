/* Records as the lines of JSON from which DuckDB makes Parquet. Whatever DuckDB would refuse is refused here,
 * where it is still one bad record and not a whole object. Pure. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_OBJECTS_PARQUET_ROWS_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_OBJECTS_PARQUET_ROWS_H

#include "services/connect/connectors/objects/parquet_columns.h"

/* Appends the record's line, without its end. checked: as in parquet_shape_check. 0 or OE_MALFORMED. */
int parquet_write_row(const struct output_format *format, const struct connect_record *record,
                      struct parquet_shape *checked, struct strbuf *out, struct connect_error *error);

#endif
