/* A record as a line of JSON, from which DuckDB makes a row of the table (data_file.h). Pure. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_ICEBERG_ROWS_ROW_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_ICEBERG_ROWS_ROW_H

#include "services/connect/connectors/iceberg/format/schema.h"
#include "services/connect/data/record.h"

struct iceberg_row {
    const struct connect_record *record;
    struct kbytes key; /* for _kafka_key */
    /* Only for an upsert: what stands for an unchanged TOAST value, and makes it a bad record. */
    const struct postgres_placeholder *placeholder;

    /* Set by iceberg_row_write, if a part of the value fits no column and _json has the whole. */
    bool is_misfit;
    struct connect_error *misfit; /* gets a sentence with the field and the reason, but no value */
};

/* Appends the record's line, with its end, and adds or widens the columns that it needs. Earlier lines stay
 * valid for the changed schema. The schema must not outlive the pool of the record's schemas. 0, or
 * OE_MALFORMED: a part of the line may have been appended. If the buffer has failed, the cause is a lack of
 * memory, and not the record. */
int iceberg_row_write(struct iceberg_schema *schema, struct iceberg_row *row, struct strbuf *out,
                      struct connect_error *error);

#endif
