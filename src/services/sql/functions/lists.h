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

extern const struct sql_function_list sql_interval_functions;
extern const struct sql_function_list sql_number_from_char_functions;
extern const struct sql_function_list sql_number_to_char_functions;
extern const struct sql_function_list sql_time_arithmetic_functions;
extern const struct sql_function_list sql_time_extract_functions;
extern const struct sql_function_list sql_time_from_char_functions;
extern const struct sql_function_list sql_time_make_functions;
extern const struct sql_function_list sql_time_now_functions;
extern const struct sql_function_list sql_time_to_char_functions;
extern const struct sql_function_list sql_time_truncate_functions;
extern const struct sql_function_list sql_time_zone_functions;

/* ---- text/ and json/ ---- */

extern const struct sql_function_list sql_array_functions;
extern const struct sql_function_list sql_bytes_functions;
extern const struct sql_function_list sql_json_access_functions;
extern const struct sql_function_list sql_json_build_functions;
extern const struct sql_function_list sql_json_change_functions;
extern const struct sql_function_list sql_json_containment_functions;
extern const struct sql_function_list sql_json_path_functions;
extern const struct sql_function_list sql_letter_functions;
extern const struct sql_function_list sql_like_functions;
extern const struct sql_function_list sql_printing_functions;
extern const struct sql_function_list sql_regexp_functions;
extern const struct sql_function_list sql_string_functions;

#endif
