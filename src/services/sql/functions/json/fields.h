/* Functions that the compiler puts around the fields of plain JSON. Users cannot name them. */
#ifndef OTTLA_SERVICES_SQL_FUNCTIONS_JSON_FIELDS_H
#define OTTLA_SERVICES_SQL_FUNCTIONS_JSON_FIELDS_H

#include "services/sql/functions/function.h"

/* From text to timestamptz; NULL if the text is no ISO time. */
extern const struct sql_function sql_iso_time_function;

/* From numeric to numeric. Some drivers send the float 19.99 as all digits of its binary value,
 * 19.98999999999999843..., if a parameter is numeric. This gives 19.99 back, and leaves other numbers. */
extern const struct sql_function sql_shorten_float_function;

#endif
