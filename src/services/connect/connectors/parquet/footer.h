/* DuckDB marks lists and maps only with Parquet's deprecated converted types. Some readers, such as Daft,
 * look only for the logical types that have replaced those. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_PARQUET_FOOTER_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_PARQUET_FOOTER_H

#include "services/connect/data/error.h"

/* Adds the logical types to the footer of a file that DuckDB has just written. Blocks. 0 or OE_AGAIN. */
int parquet_footer_complete(const char *path, struct connect_error *error);

#endif
