#include "services/sql/functions/lists.h"

const struct sql_function_list *const sql_builtin_functions[] = {
    /* numbers, comparisons, aggregates */

    /* time/ */

    /* text/ and json/ */

    NULL,
};
