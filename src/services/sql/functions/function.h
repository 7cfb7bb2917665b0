/* PostgreSQL's functions, operators and casts: a row for each signature, as in pg_proc. The compiler chooses
 * the row by the arguments' types. A row either names an expression of the engine that gives exactly
 * PostgreSQL's result, or has C code of our own. Pure; any thread. */
#ifndef OTTLA_SERVICES_SQL_FUNCTIONS_FUNCTION_H
#define OTTLA_SERVICES_SQL_FUNCTIONS_FUNCTION_H

#include "services/sql/values/value.h"

enum { SQL_SIGNATURE_MAX = 7 };

enum sql_function_flag {
    SQL_TAKES_NULL = 1,   /* otherwise a null argument makes the result null, without a call */
    SQL_VARIADIC = 2,     /* the last argument may be repeated, or left out */
    SQL_VOLATILE = 4,     /* each call may give another result */
    SQL_RETURNS_SET = 8,  /* `result` is a row's type; the code returns an array of the rows */
    SQL_AGGREGATE = 16,   /* see `finish` */
    SQL_WINDOW = 32,      /* only with OVER */
    SQL_ORDERED_SET = 64, /* WITHIN GROUP; the last argument is the ordered one */
    /* An aggregate that adds up parts of its argument, so that DISTINCT would apply to each part alone. */
    SQL_NO_DISTINCT = 128,
};

/* Added to a type's OID: a list of such values, which code takes and gives as an array. */
#define SQL_SET_OF UINT32_C(0x80000000)

/* One use of a function in a statement. */
struct sql_call {
    const struct sql_function *function;
    const uint32_t *types; /* the types of the arguments, without ANY and its siblings */
    int arguments_n;
    struct sql_type result;
    int column; /* which of the function's `columns` is wanted */

    /* Set for each call of the code. */
    const struct sql_context *context;
    struct arena *arena; /* for the result, and for scratch memory */
    struct sql_error *error;
    /* For what is costly to make, such as a compiled pattern. NULL at first; it lasts while this thread runs
     * the statement, and then goes to free_kept. */
    void *kept;
    void (*free_kept)(void *kept);
};

/* For loops that can take long: 57014 if the statement is cancelled. */
static inline int sql_call_check_cancel(const struct sql_call *call) {
    const atomic_bool *is_cancelled = call->context ? call->context->is_cancelled : NULL;
    if (!is_cancelled || !atomic_load_explicit(is_cancelled, memory_order_relaxed)) return 0;
    return sql_fail(call->error, "57014", "canceling statement due to user request");
}

/* *result is not null at first, and may borrow from the arguments. */
typedef int sql_code(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result);

/* A column of a function that returns rows, such as jsonb_each. */
struct sql_function_column {
    const char *name;
    uint32_t type;
};

struct sql_function {
    const char *name;                      /* "lower"; of an operator: "||" */
    uint32_t arguments[SQL_SIGNATURE_MAX]; /* OIDs; 0 after the last */
    uint32_t result;
    sql_code *code;
    /* Instead of code: the engine's expression, in which $1, $2 and so on are the arguments. In that of an
     * aggregate or window function, each call of the engine's is written as name{arguments}; the compiler
     * adds DISTINCT, ORDER BY, FILTER and OVER to each. */
    const char *engine;
    unsigned flags;
    /* For an aggregate, `engine` gives one value for each of these types, separated by ";", and `code`
     * makes the result of them. 0 after the last; none: `engine` gives the result. SQL_ANY in place i is a
     * list of the values of argument i, which may be arrays: its type is theirs with SQL_SET_OF. */
    uint32_t finish[3];
    const struct sql_function_column *columns; /* ends with a NULL name; NULL: it returns no rows */
};

/* Each file of this folder exports its rows so. */
struct sql_function_list {
    const struct sql_function *rows;
    int n;
};

#define SQL_FUNCTION_LIST(rows)                                                                              \
    { (rows), (int)(sizeof(rows) / sizeof *(rows)) }

/* The lists of this folder; ends with NULL. */
extern const struct sql_function_list *const sql_builtin_functions[];
/* Casts with code of their own, from arguments[0] to `result`. One to the same type applies a modifier. */
extern const struct sql_function_list sql_time_casts, sql_json_casts;

/* ---- casts ---- */

enum sql_cast_kind { SQL_CAST_IMPLICIT, SQL_CAST_ASSIGNMENT, SQL_CAST_EXPLICIT, SQL_CAST_NONE };

/* Where PostgreSQL casts from one type to another: also by their texts, and arrays by their items. */
enum sql_cast_kind sql_cast_kind(uint32_t from, uint32_t to);
/* The function of one argument that does it, and applies the modifier of its call's result. is_explicit: a
 * text that is too long is cut. NULL: the engine's value stays as it is. */
const struct sql_function *sql_cast_function(struct sql_type from, struct sql_type to, bool is_explicit);

/* Converts any type that needs a sort key (sql_type_needs_sort_key) to bytea. */
extern const struct sql_function sql_sort_key_function;

#endif
