/* The rows of each file of this folder. */
#ifndef OTTLA_SERVICES_SQL_FUNCTIONS_LISTS_H
#define OTTLA_SERVICES_SQL_FUNCTIONS_LISTS_H

#include "services/sql/functions/function.h"

/* ---- numbers, comparisons, aggregates ---- */

extern const struct sql_function_list sql_integer_functions;
extern const struct sql_function_list sql_float_functions;
extern const struct sql_function_list sql_trigonometric_functions;
extern const struct sql_function_list sql_numeric_functions;
extern const struct sql_function_list sql_general_functions;
extern const struct sql_function_list sql_aggregate_functions;
extern const struct sql_function_list sql_statistical_functions;

/* ---- time/ ---- */

/* ---- text/ and json/ ---- */

#endif
