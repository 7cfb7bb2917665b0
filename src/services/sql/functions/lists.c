#include "services/sql/functions/lists.h"

const struct sql_function_list *const sql_builtin_functions[] = {
    /* numbers, comparisons, aggregates */
    &sql_integer_functions,
    &sql_float_functions,
    &sql_trigonometric_functions,
    &sql_numeric_functions,
    &sql_general_functions,
    &sql_aggregate_functions,
    &sql_statistical_functions,

    /* time/ */
    &sql_interval_functions,
    &sql_number_from_char_functions,
    &sql_number_to_char_functions,
    &sql_time_arithmetic_functions,
    &sql_time_extract_functions,
    &sql_time_from_char_functions,
    &sql_time_make_functions,
    &sql_time_now_functions,
    &sql_time_to_char_functions,
    &sql_time_truncate_functions,
    &sql_time_zone_functions,

    /* text/ and json/ */
    &sql_array_functions,
    &sql_bytes_functions,
    &sql_json_access_functions,
    &sql_json_build_functions,
    &sql_json_change_functions,
    &sql_json_containment_functions,
    &sql_json_path_functions,
    &sql_letter_functions,
    &sql_like_functions,
    &sql_printing_functions,
    &sql_regexp_functions,
    &sql_string_functions,

    NULL,
};
