/* Functions that the compiler puts around the fields of plain JSON. Users cannot name them. */
#ifndef OTTLA_SERVICES_SQL_FUNCTIONS_JSON_FIELDS_H
#define OTTLA_SERVICES_SQL_FUNCTIONS_JSON_FIELDS_H

#include "services/sql/functions/function.h"

/* From an ISO time to a text that sorts in the order of time; NULL for any other text. A timestamptz would
 * not tell nanoseconds apart. */
extern const struct sql_function sql_iso_time_function;

/* The same, but any other text stays as it is. A key begins with the date in the session's zone, so that it
 * sorts among such texts much as the time did. A plain date is its own key. */
extern const struct sql_function sql_dated_key_function;

/* From float8 to numeric. PostgreSQL's cast keeps 15 digits, which hides the errors of float arithmetic. From
 * a billion up this keeps all, or an id or a Unix time with microseconds would change. */
extern const struct sql_function sql_json_float_function;

/* From numeric to numeric. Some drivers send the float 19.99 as all digits of its binary value,
 * 19.98999999999999843..., if a parameter is numeric. This gives 19.99 back, and leaves other numbers. */
extern const struct sql_function sql_shorten_float_function;

/* From the text of a mixed field to the call's type of number; NULL if it is no number in JSON. */
extern const struct sql_function sql_mixed_number_function;

#endif
