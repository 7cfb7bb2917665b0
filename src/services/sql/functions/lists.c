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

    /* text/ and json/ */

    NULL,
};
