/* A query as the engine runs it. Its text is in the engine's dialect, and has nothing of the user's text:
 *
 *   ottla_scan(N)         the rows of scans[N]; after a column of the engine's own, c0, c1 and so on
 *   ottla_call(N, ...)    calls[N], a function with code of our own; ottla_volatile(N, ...) if it is volatile
 *   ottla_numeric_sum(x)  the aggregate that adds numerics
 *   $N                    the user's parameter N, and after the last of those the constants
 *
 * Each column of the result has the engine's type for its storage (values/type.h). */
#ifndef OTTLA_SERVICES_SQL_COMPILER_PLAN_H
#define OTTLA_SERVICES_SQL_COMPILER_PLAN_H

#include "services/sql/functions/function.h"
#include "services/sql/values/relation.h"

struct sql_plan_scan {
    const struct sql_relation *relation;
    struct sql_top top;
    int top_parameters[2];                    /* the numbers of those that add to its rows; 0: none */
    int range_parameters[SQL_TOP_RANGES_MAX]; /* likewise, by range: it adds to each end that is not open */
    const bool *is_used;                      /* by column; only for a streaming query */
};

/* A name in FROM that stands for a table or a view. */
struct sql_plan_name {
    const struct sql_relation *relation;
    bool is_unqualified;
    bool is_in_view; /* it is in the text of a view, and not in the statement's */
};

struct sql_constant {
    uint32_t type;
    struct sql_value value;
};

struct sql_result_column {
    const char *name;
    struct sql_type type;
    uint32_t relation; /* where it comes from unchanged; 0: it is computed */
    int16_t number;    /* the column's number in that relation, from 1 */
};

/* The call of date_trunc, date_bin or hop by which a streaming query groups its records. */
struct sql_window {
    const struct sql_function *function; /* NULL: it has no windows */
    struct sql_value arguments[3];       /* constants, except for the record's time */
    int arguments_n, time_at;

    /* Both are NULL if the time is _timestamp. */
    const char *field; /* the first column that the time is derived from */
    const char
        *times_text; /* another text for the plan: the partition, offset and time of each record, in order */
};

/* A plan that passes deletes has these columns after the query's own. The first is an enum sql_row_kind. */
enum sql_delete_column { SQL_DELETE_KIND, SQL_DELETE_PARTITION, SQL_DELETE_OFFSET, SQL_DELETE_COLUMNS };
enum sql_row_kind { SQL_ROW_PLAIN, SQL_ROW_DELETE, SQL_ROW_KEYLESS_DELETE };

struct sql_plan {
    const char *text;
    const struct sql_result_column *columns;
    int columns_n;
    const uint32_t *parameters; /* their types; the text need not use all */
    /* By parameter: the guessed type of the column that it is inserted into, if it had no type and has become
     * numeric to keep its digits. Otherwise 0. */
    const uint32_t *parameter_guesses;
    int parameters_n;
    const struct sql_constant *constants;
    int constants_n;
    const struct sql_plan_scan *scans;
    int scans_n;
    const struct sql_plan_name *names;
    int names_n;
    const struct sql_call *calls;
    int calls_n;
    const struct sql_guess *guesses;
    int guesses_n;

    /* Only for a streaming query. Its other scans are of tables in `latest`. */
    int stream_scan;
    struct sql_window window;
    bool reads_tombstones; /* it makes rows of them on purpose, by asking whether _value is null */
    bool filters_records;  /* a WHERE can be true for one record of a key, and false for the next */
    bool filters_windows;  /* it has a condition on the rows of its windows */
};

/* A scan's top for one execution. parameters: NULL if they are not known. */
struct sql_top sql_plan_top(const struct sql_plan_scan *scan, const struct sql_value *parameters);

#endif
