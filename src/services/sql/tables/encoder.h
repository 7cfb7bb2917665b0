/* Makes a record of an inserted row. The value is
 *
 *   - `_value`, if that is not NULL. Fields that are given too must agree with it, unless the row has all
 *     columns and each field is NULL;
 *   - a tombstone, if no field is named, or if `_value` is named and all fields are NULL;
 *   - otherwise the fields, as JSON or by the topic's newest schema.
 *
 * `_offset` is the broker's to give. A row with all columns may have one, so that `SELECT *` can be inserted.
 * One thread; it does not block. */
#ifndef OTTLA_SERVICES_SQL_TABLES_ENCODER_H
#define OTTLA_SERVICES_SQL_TABLES_ENCODER_H

#include "services/sql/tables/table.h"

struct sql_inserted_row {
    const int *columns; /* indexes of the table's; inverted for DEFAULT */
    const struct sql_value *values;
    int n;
};

struct sql_encoded_row {
    struct record record; /* its offset is -1, and its value is padded */
    int32_t partition;    /* -1: any will do */
    bool is_free_form;    /* it may have fields that are no columns yet, or that widen theirs */
};

/* *out borrows from the row and the arena. */
int sql_encode_row(const struct sql_table *table, const struct sql_inserted_row *row, struct arena *arena,
                   struct sql_encoded_row *out, struct sql_error *error);

#endif
