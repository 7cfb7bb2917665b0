/* One value of a primitive type in a line (row.h). Pure. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_ICEBERG_ROWS_CELL_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_ICEBERG_ROWS_CELL_H

#include "services/connect/connectors/iceberg/format/field.h"
#include "services/connect/data/record.h"

enum iceberg_fit {
    ICEBERG_MISFIT, /* the field cannot hold the value, and a part may have been appended */
    ICEBERG_FITS,
    ICEBERG_CUT, /* a time has been appended without its digits beyond the microsecond */
};

/* Appends a value that is not null. A long that may_become_double does so here. The caller checks strbuf_ok.
 *
 * For speed, top-level columns have timestamps as microseconds and bytes as base64. */
enum iceberg_fit iceberg_cell_write(struct iceberg_field *field, const struct connect_data *data,
                                    struct strbuf *out);

#endif
