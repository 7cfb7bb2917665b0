/* What the files of the compiler share. README.md has the design.
 *
 * All memory is in arenas, so an error needs no cleaning up: a function that fails does not return, but jumps
 * back to the entry point. No function returns NULL for lack of memory. */
#ifndef OTTLA_SERVICES_SQL_COMPILER_TREE_H
#define OTTLA_SERVICES_SQL_COMPILER_TREE_H

#include <setjmp.h>

#include "services/sql/compiler/compiler.h"
#include "services/sql/compiler/node.h"

/* An array that grows in the scratch arena. Of two copies of one list, only one may grow. */
#define LIST_OF(type)                                                                                        \
    {                                                                                                        \
        __typeof__(type) *at;                                                                                \
        int n;                                                                                               \
    }
#define PUSH(c, list, ...)                                                                                   \
    do {                                                                                                     \
        __typeof__((list).at[0]) pushed[1] = {__VA_ARGS__};                                                  \
        (list).at = compile_grow(c, (list).at, (list).n, sizeof pushed);                                     \
        (list).at[(list).n++] = pushed[0];                                                                   \
    } while (0)

/* Text that grows in the scratch arena. */
struct text {
    char *s;
    size_t len, cap;
};

/* ---- expressions ---- */

enum expr_kind {
    EXPR_CONSTANT,
    EXPR_PARAMETER,
    EXPR_COLUMN,
    EXPR_TEMPLATE, /* `text`, in which $1, $2 and so on are the arguments */
    EXPR_FUNCTION, /* a template whose arguments may all be evaluated first */
    EXPR_CALL,     /* a call of `function`, which has code */
    EXPR_SUBQUERY, /* `text`; the arguments are the outer columns that it reads */
    EXPR_ROW,      /* the arguments are its fields; the engine never sees one */
    EXPR_LET,      /* the second argument, in which EXPR_SUBJECT is the first */
    EXPR_EACH,     /* the same for each item of an array; gives an array */
    EXPR_SUBJECT,
    /* A layer of the query computes these, and later layers read them as columns. */
    EXPR_AGGREGATE, /* a template */
    EXPR_WINDOW,    /* a template */
    EXPR_SET,       /* a row for each item of the argument */
    EXPR_GROUPING,
    EXPR_FIRST_ROW, /* is this the first row of its group with these arguments? */
};

/* What an expression is, or has somewhere in it. */
enum {
    HAS_VOLATILE = 1,
    HAS_SUBQUERY = 2,
    HAS_AGGREGATE = 4,
    HAS_WINDOW = 8,
    HAS_SET = 16,
    HAS_COLLATION_C = 32,
};

/* A column of the engine's, named "x" and its id. */
struct variable {
    int id;
    int level;                /* nesting level of the scope whose FROM has it */
    bool is_order;            /* it only carries the order of a query */
    bool is_used;             /* a scan gives only those */
    const char *table, *name; /* for messages */
    uint32_t relation;        /* as in struct sql_result_column */
    int16_t number;
    /* An aggregate of this level, which a subquery calls and reads as this column; mostly NULL. */
    struct expr *aggregate;

    /* In a streaming query; both may be NULL. */
    struct expr *origin;                /* see origin.c */
    const struct stream_window *window; /* it is the start of such a window */
};

struct names LIST_OF(const char *);
struct exprs LIST_OF(struct expr *);
struct lineage LIST_OF(struct ancestor);

/* It does not change once it is created, and may be part of several others. */
struct expr {
    enum expr_kind kind;
    struct sql_type type;
    int32_t location; /* position of its leftmost token; -1: none */
    unsigned flags;
    int size;   /* in nodes, with each use of a shared one counted */
    int height; /* in nodes */
    int level;  /* see expr_level */
    struct exprs arguments;

    const char *text;
    const char *filter_text; /* a template that will do where null is as good as false; may be NULL */
    bool is_cast;
    bool is_lazy; /* it evaluates its later arguments only if it needs them */
    struct sql_value value;
    int number; /* a parameter's number, or a call's `column` */
    struct variable *variable;
    const struct sql_function *function;
    const struct jvalue *source; /* the parse tree of a subquery */
    struct names names;          /* the names of a row's fields; for a set, its name in FROM, if it has one */
    struct expr *presence;       /* for a row from FROM: true, or null where an outer join has made it null */
    struct expr *row;            /* for a row's JSON: the row, by which DISTINCT compares */
    struct lineage lineage;      /* only columns, subqueries and subjects have one (guess.h) */
};

/* ---- queries ---- */

struct field {
    const char *name;
    struct expr *expr;
};
struct fields LIST_OF(struct field);

struct sort_key {
    struct expr *expr;
    bool is_descending, nulls_first;
};
struct sort_keys LIST_OF(struct sort_key);

/* An analyzed query, and its text for the engine. */
struct query {
    const char *text;
    struct fields columns;  /* each a column of the text, a row of such, or a literal of unknown type */
    struct sort_keys order; /* columns of the text that give PostgreSQL's order of the rows */
    bool is_single;         /* it has one row at most */
    bool is_unsorted;       /* the text does not keep to `order` by itself */
    bool is_verbatim;       /* the text begins with its columns, which are a table's own */
    bool is_union_all;      /* the text is a chain of UNION ALL that may be continued */
    bool has_stream;        /* it reads the topic that a streaming query follows */
};

/* An item of FROM: a table, or a join. */
struct range {
    const char *name, *schema; /* NULL: it has none */
    const char *hidden_name;   /* the table's own, if it has an alias */
    struct fields columns;
    struct expr *presence;
    bool is_scalar; /* a function with one value, for which its name stands */
    struct sort_keys order;
    bool is_ordered, is_single, is_unsorted, has_stream;

    const char *text;
    const struct sql_relation *relation; /* instead of a text, with `scan` */
    int scan;
    const struct range *left, *right; /* instead of a text, with `join` and `condition` */
    const char *join;
    struct expr *condition; /* the condition of a join, or of a scan's sample; may be NULL */
};

/* How a range may be named in some place. */
struct visible {
    const struct range *range;
    bool by_name, by_columns;
    bool is_forbidden; /* on the left of a RIGHT or FULL join, seen from its right */
};
struct namespace LIST_OF(struct visible);

struct cte {
    const char *name;
    const struct jvalue *fields;
    struct scope *scope;
    const struct scope *home; /* whose WITH prints it, once it is done */
    int id;
    enum { CTE_WAITING, CTE_FIRST_TERM, CTE_RECURSIVE_TERM, CTE_DONE } state;
    bool is_recursive, is_referenced;      /* by itself; one with the stream: by anything */
    int subqueries_open, outer_joins_open; /* the compiler's, when its recursive term began */
    struct query query;
};

/* A clause, and which of HAS_AGGREGATE, HAS_WINDOW and HAS_SET it may have. */
struct clause {
    const char *name;
    unsigned allowed;
};

/* One level of a query. */
struct scope {
    struct scope *parent;
    int level;
    struct namespace visible;
    struct LIST_OF(const struct range *) ranges; /* also those that are not visible */
    const struct range *from;                    /* all of FROM, once it is analyzed */
    struct clause clause;
    const struct jvalue *windows;
    bool reads_itself; /* its FROM has the recursive query that it is part of */
    bool is_grouped;   /* by GROUP BY or HAVING */
    bool has_aggregates, has_grouping_sets, has_sorted_window;

    struct LIST_OF(struct cte *) ctes;
    bool is_recursive, has_moved_recursion;
    struct text with; /* the CTEs for the engine */
};

/* A SELECT that adds columns to the rows of `from`. */
struct layer {
    const char *from; /* what follows FROM, perhaps with WHERE */
    int level;
    struct text list;
    struct exprs sources, columns; /* what it computes, and the column for each */
};

struct subquery_name {
    const struct jvalue *link;
    const char *name;
};

struct compiler {
    const struct sql_compilation *compilation;
    const struct sql_context *context;
    struct arena scratch;
    struct sql_error *error;
    jmp_buf failure;
    int64_t steps;
    int depth, last_id;

    struct scope *scope;
    const struct open_view *view; /* the innermost one that is being analyzed (view.h); or NULL */
    struct exprs references;      /* to columns of outer levels */
    int subqueries_open, outer_joins_open;
    int volatile_calls;
    struct LIST_OF(const struct cte *) cte_uses;
    struct LIST_OF(struct subquery_name) subquery_names;
    /* The latest argument of a JSON function. If that makes an array of rows, one of their JSON will do. */
    const struct jvalue *json_argument;
    const char *subject; /* what EXPR_SUBJECT is printed as */

    uint32_t *parameters;
    uint32_t *parameter_guesses; /* as in struct sql_plan */
    int parameters_n;
    struct LIST_OF(struct sql_constant) constants;
    struct LIST_OF(struct sql_plan_scan) scans;
    struct LIST_OF(struct sql_plan_name) names;
    struct LIST_OF(struct sql_call) calls;
    struct LIST_OF(struct sql_guess) guesses;
    struct text_table *text_tables; /* see mixed.h; they outlast a restart */
    bool must_restart;

    /* Only for a streaming query. */
    struct LIST_OF(const struct range *) scanned;
    const struct range *stream; /* the one that it follows */
    const struct stream_window *window;
    struct exprs record_conditions; /* origins that a record must satisfy to give a row */
    bool reads_tombstones, filters_records, filters_windows; /* as in struct sql_plan */
};

/* ---- support.c ---- */

/* The error is filled in already. */
_Noreturn void compile_abort(struct compiler *c);
_Noreturn void compile_fail(struct compiler *c, int32_t location, const char *state, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
/* 0A000: "... is not supported". */
_Noreturn void compile_refuse(struct compiler *c, int32_t location, const char *what);
/* Refuses a name that is qualified with another database. */
void compile_check_database(struct compiler *c, int32_t location, const char *database);
/* Counts work, so that no statement takes long to compile. */
void compile_step(struct compiler *c);
/* Around each level of recursion. */
void compile_enter(struct compiler *c);
void compile_leave(struct compiler *c);

void *compile_alloc(struct compiler *c, size_t size); /* cleared */
void *compile_grow(struct compiler *c, void *items, int n, size_t size);
void *compile_keep(struct compiler *c, const void *bytes, size_t size); /* copies into the plan's arena */
const char *compile_format(struct compiler *c, const char *format, ...) __attribute__((format(printf, 2, 3)));
void compile_append(struct compiler *c, struct text *text, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Appends an item, after a comma unless it is the first. */
void compile_list(struct compiler *c, struct text *text, const char *item);

static inline const char *text_string(struct text text) { return text.s ? text.s : ""; }
static inline bool same_name(const char *a, const char *b) { return a && b && !strcmp(a, b); }
/* names: separated by blanks, and with one at each end. */
bool name_is_among(const char *name, const char *names);

/* ---- expr.c ---- */

struct expr *expr_make(struct compiler *c, enum expr_kind kind, struct sql_type type, const char *text,
                       struct exprs arguments);
struct exprs expr_list(struct compiler *c, struct expr *const *items, size_t size);
#define EXPRS(c, ...) expr_list(c, (struct expr *[]){__VA_ARGS__}, sizeof((struct expr *[]){__VA_ARGS__}))
#define TEMPLATE(c, type, text, ...)                                                                         \
    expr_make(c, EXPR_TEMPLATE, sql_type_of(type), text, EXPRS(c, __VA_ARGS__))
/* A template of `before`, the arguments with `between` them, and `after`. */
struct expr *expr_join(struct compiler *c, struct sql_type type, const char *before, const char *between,
                       const char *after, struct exprs arguments);
/* Adds an argument of a template that is being made, and returns its "$n". */
const char *expr_argument(struct compiler *c, struct exprs *arguments, struct expr *e);
struct expr *expr_copy(struct compiler *c, const struct expr *e);
struct expr *expr_with_arguments(struct compiler *c, const struct expr *e, struct exprs arguments);
/* The same, but beginning at `location` if that is further left. */
struct expr *expr_from(struct compiler *c, struct expr *e, int32_t location);

struct expr *expr_constant(struct compiler *c, uint32_t type, struct sql_value value);
struct expr *expr_integer(struct compiler *c, uint32_t type, int64_t number);
struct expr *expr_boolean(struct compiler *c, bool value);
struct expr *expr_string(struct compiler *c, uint32_t type, const char *text);
struct expr *expr_new_column(struct compiler *c, struct sql_type type, int level);
struct expr *expr_row(struct compiler *c, struct fields fields);
/* What stands for `value` in the body of expr_let. A literal stands for itself. */
struct expr *expr_subject(struct compiler *c, struct expr *value);
struct expr *expr_let(struct compiler *c, struct expr *value, struct expr *body);
/* `e` in a form that the engine compares rightly. */
struct expr *expr_key(struct compiler *c, struct expr *e);

bool expr_equal(struct compiler *c, const struct expr *a, const struct expr *b);
int expr_index(struct compiler *c, struct exprs list, const struct expr *e); /* -1: it is not there */
/* The highest level of its columns; -1: it has none. */
int expr_level(const struct expr *e);
/* Returns the location of the first aggregate, window or set in `e`. flag: one HAS_ flag that it has. */
int32_t expr_locate(const struct expr *e, unsigned flag);

/* Is it unknown until the query runs, even with the parameters? */
static inline bool expr_varies(const struct expr *e) {
    return expr_level(e) >= 0 || (e->flags & (HAS_VOLATILE | HAS_SUBQUERY));
}

static inline bool expr_is_value(const struct expr *e) {
    return e->kind == EXPR_CONSTANT && !e->value.is_null;
}

/* ---- print.c ---- */

const char *print_type(struct compiler *c, uint32_t type);
const char *print_expr(struct compiler *c, const struct expr *e);
const char *print_filter(struct compiler *c, const struct expr *e);
const char *print_exprs(struct compiler *c, struct exprs list);
const char *print_direction(struct sort_key key);
const char *print_order(struct compiler *c, struct sort_keys keys); /* " ORDER BY ...", or "" */
const char *print_range(struct compiler *c, const struct range *range);

/* ---- layer.c ---- */

/* Returns the column that has the value of `e`. */
struct expr *layer_add(struct compiler *c, struct layer *layer, struct expr *e);
/* Makes the added columns part of `from`. */
void layer_close(struct compiler *c, struct layer *layer);
/* Adds each part of `e` that is of this kind, and returns `e` with their columns in their places. */
struct expr *layer_lift(struct compiler *c, struct layer *layer, struct expr *e, enum expr_kind kind);
/* The same for what its windows compute of each row: the engine takes nothing volatile in OVER. */
struct expr *layer_lift_window_inputs(struct compiler *c, struct layer *layer, struct expr *e);
/* The same for all sets, in as many layers as they need, which it closes. Appends their rows' numbers to
 * `order`, unless that is NULL. */
void layer_expand_sets(struct compiler *c, struct layer *layer, struct exprs exprs, struct sort_keys *order);

/* ---- coerce.c ---- */

char type_category(uint32_t type);
uint32_t type_element(uint32_t type); /* 0: it is no array */
uint32_t type_array(struct compiler *c, uint32_t element, int32_t location);
bool type_is_integer(uint32_t type);
bool type_has_order(uint32_t type);
bool type_coerces(uint32_t from, uint32_t to);

/* NULL: there is no cast of this kind. */
struct expr *coerce_try(struct compiler *c, struct expr *e, struct sql_type to, enum sql_cast_kind kind);
struct expr *coerce_implicitly(struct compiler *c, struct expr *e, uint32_t to);
struct expr *coerce_explicitly(struct compiler *c, struct expr *e, struct sql_type to, int32_t location);
struct expr *coerce_argument(struct compiler *c, struct expr *e, uint32_t to, const char *construct);
struct expr *coerce_to_target(struct compiler *c, struct expr *e, const struct sql_column *target);
/* Applies a function of one argument that gives null for null; to a constant at once. */
struct expr *coerce_by(struct compiler *c, const struct sql_function *function, struct expr *e);
struct expr *coerce_unknown(struct compiler *c, struct expr *e); /* to text */
/* construct NULL: returns 0 instead of failing. */
uint32_t coerce_common_type(struct compiler *c, struct exprs list, const char *construct);
/* Casts the items in their places. */
struct sql_type coerce_to_common(struct compiler *c, struct exprs list, const char *construct);

/* ---- type_name.c ---- */

struct sql_type analyze_type_name(struct compiler *c, const struct jvalue *type_name);

/* ---- resolve.c ---- */

/* A function's row, with the arguments cast for it. */
struct resolved {
    const struct sql_function *function;
    struct exprs arguments;
    uint32_t result, element; /* element: what ANYELEMENT stands for */
};

struct call_site {
    const char *name;
    struct exprs arguments;
    int32_t location;
    bool is_operator;
};

/* false: no row fits. */
bool resolve_try(struct compiler *c, struct call_site site, struct resolved *out);
bool resolve_is_aggregate(const char *name);
struct resolved resolve_call(struct compiler *c, struct call_site site);
_Noreturn void resolve_fail(struct compiler *c, struct call_site site, bool is_ambiguous);
uint32_t resolve_polymorphic(struct compiler *c, uint32_t declared, uint32_t element);

/* ---- call.c ---- */

struct expr *analyze_call(struct compiler *c, const struct jvalue *call);
struct expr *call_function(struct compiler *c, const char *name, struct exprs arguments, int32_t location);
struct expr *call_operator(struct compiler *c, const char *name, struct exprs arguments, int32_t location);
/* A row of a function that is no aggregate, applied to arguments that fit it. */
struct expr *call_apply(struct compiler *c, const struct sql_function *function, struct sql_type result,
                        struct exprs arguments);
/* Fails if the call has what only aggregates or window functions may have. */
void call_check_plain(struct compiler *c, const struct jvalue *call);
/* A row for each item of an array. */
struct expr *call_unnest(struct compiler *c, struct expr *array, int32_t location);

/* ---- aggregate.c, window.c ---- */

/* NULL: the compiler has no aggregate of its own for these. */
struct expr *analyze_own_aggregate(struct compiler *c, const struct jvalue *call, struct call_site site);
struct expr *analyze_aggregate(struct compiler *c, const struct jvalue *call, struct resolved resolved);
/* An aggregate of only an outer query's columns belongs to that query. NULL: the call is none.
 * references_n: how many the compiler had before the arguments. */
struct expr *analyze_outer_aggregate(struct compiler *c, const struct jvalue *call, struct call_site site,
                                     int references_n);
struct expr *analyze_grouping(struct compiler *c, const struct jvalue *fields);
/* Returns the template of OVER, and adds its arguments. */
const char *analyze_window(struct compiler *c, const struct jvalue *over, const char *function,
                           struct exprs *arguments);

/* ---- compare.c ---- */

bool compare_is_operator(const char *name);
/* Casts both in their places to what they are compared as. */
void compare_prepare(struct compiler *c, const char *name, struct expr **left, struct expr **right,
                     int32_t location);
struct expr *compare_exprs(struct compiler *c, const char *name, struct expr *left, struct expr *right,
                           int32_t location);
struct expr *compare_with_array(struct compiler *c, const char *name, struct expr *left, struct expr *array,
                                bool is_all, int32_t location);
/* AND or OR of conditions. */
struct expr *compare_connect(struct compiler *c, const char *connective, struct exprs conditions);
struct expr *analyze_operator(struct compiler *c, const struct jvalue *fields);

/* ---- expression.c, array.c, row.c, subquery.c ---- */

struct expr *analyze_expr(struct compiler *c, const struct jvalue *node);
struct exprs analyze_exprs(struct compiler *c, const struct jvalue *list);
struct expr *analyze_in_clause(struct compiler *c, const struct jvalue *node, struct clause clause);
/* Fails if the present clause may not have this: HAS_AGGREGATE, HAS_WINDOW or HAS_SET. */
void analyze_check_allowed(struct compiler *c, unsigned flag, int32_t location);

/* wanted: the type that it is cast to; NULL: none. */
struct expr *analyze_array(struct compiler *c, const struct jvalue *fields, const struct sql_type *wanted);
struct expr *analyze_indirection(struct compiler *c, const struct jvalue *fields);
struct expr *array_make(struct compiler *c, struct sql_type element, struct exprs items);

struct expr *analyze_row(struct compiler *c, const struct jvalue *fields);
struct expr *row_field(struct compiler *c, struct expr *row, const char *name);
struct expr *row_as_json(struct compiler *c, struct expr *row);
struct expr *row_as_text(struct compiler *c, struct expr *row);
struct expr *row_test_null(struct compiler *c, struct expr *e, bool is_negated);

struct expr *analyze_subquery(struct compiler *c, const struct jvalue *link);
/* The columns of a subquery in brackets, as a row. */
struct expr *analyze_row_subquery(struct compiler *c, const struct jvalue *link);

/* ---- scope.c ---- */

struct scope *scope_open(struct compiler *c);
void scope_close(struct compiler *c);
/* Could the present query be correlated? */
bool scope_sees_outer_rows(const struct compiler *c);
struct expr *analyze_column(struct compiler *c, const struct jvalue *fields);
/* NULL: no range of the present level has it. */
struct expr *scope_find_column(struct compiler *c, const char *name, int32_t location);
/* A use of a range's column. */
struct expr *scope_use(struct compiler *c, const struct expr *column, int32_t location);
/* Appends the columns of `*`, `t.*` or `(row).*`. false: the node is none of these. */
bool scope_expand_star(struct compiler *c, const struct jvalue *node, struct fields *out);
const char *scope_name_column(struct compiler *c, const struct jvalue *node);

/* ---- from.c, from_function.c ---- */

void analyze_from(struct compiler *c, const struct jvalue *list);
struct range *analyze_from_function(struct compiler *c, const struct jvalue *fields);
/* A query as an item of FROM of the present scope. */
struct range *range_of_query(struct compiler *c, struct query query, const char *name);
/* alias: the fields of an Alias, or NULL. */
void range_apply_alias(struct compiler *c, struct range *range, const struct jvalue *alias);

/* ---- select.c, query.c, group.c, order.c, compound.c, with.c ---- */

/* What becomes of literals of unknown type among a query's columns. */
enum unknowns { UNKNOWNS_ARE_TEXT, UNKNOWNS_STAY, UNKNOWNS_ARE_INSERTED };

/* A SELECT while it is analyzed. */
struct select {
    const struct jvalue *fields;
    struct fields targets;
    struct sort_keys order;
    struct exprs distinct;
    bool is_distinct_on;
    struct expr *where, *having, *limit, *offset;
    struct exprs group;
    struct LIST_OF(uint64_t) sets; /* bits for `group`; none: there is one set, with all */
    const struct expr *window;     /* the one of `group` that is the stream's window; may be NULL */
};

struct query analyze_query(struct compiler *c, const struct jvalue *select, enum unknowns unknowns);
/* The same for the query of a CTE that may name itself. */
struct query analyze_recursive_query(struct compiler *c, const struct jvalue *select, struct cte *cte);
/* Prints a SELECT of the present scope. */
struct query query_of_select(struct compiler *c, struct select *select);
/* Adds `e` to a select list under a new name, and a row under one for each field. Returns the new column. */
struct expr *query_add_output(struct compiler *c, struct text *list, const struct expr *e);
/* The text of a query that gives its rows in their order. */
const char *query_sorted_text(struct compiler *c, const struct query *query);

void analyze_group(struct compiler *c, struct select *select);
/* Adds the layers that group, and rewrites the expressions, which are computed after them. */
void group_rows(struct compiler *c, const struct select *select, struct layer *layer, struct exprs exprs);

/* by: the fields of a SortBy. */
struct sort_key order_key(struct compiler *c, const struct jvalue *by, struct expr *e);
void order_check_equality(struct compiler *c, const struct expr *e);
/* The template of ORDER BY, whose arguments it adds; "": there are no keys. */
const char *order_template(struct compiler *c, struct sort_keys keys, struct exprs *arguments);
/* An item of ORDER BY, GROUP BY or DISTINCT ON: the name or number of a target, or an expression. */
struct expr *order_find_target(struct compiler *c, struct select *select, const struct jvalue *node,
                               const char *clause);
void analyze_order(struct compiler *c, struct select *select);
void analyze_distinct(struct compiler *c, struct select *select);
void analyze_limit(struct compiler *c, struct select *select);

struct query analyze_values(struct compiler *c, const struct jvalue *lists, enum unknowns unknowns);
/* cte: the one that may name itself on the right; NULL: none. */
struct query analyze_set_operation(struct compiler *c, const struct jvalue *fields, struct cte *cte);

void analyze_with(struct compiler *c, const struct jvalue *with);
void with_begin_recursive_term(struct compiler *c, struct cte *cte, struct query first);
/* false: no CTE has this name. */
bool with_find(struct compiler *c, const char *name, int32_t location, struct query *out);

/* ---- stream.c; in a query that runs once, these do nothing ---- */

/* 0A000, for what would need more state than offsets. */
_Noreturn void stream_refuse(struct compiler *c, int32_t location, const char *what);
void stream_note_scan(struct compiler *c, struct range *range, int32_t location);
/* Returns whether a side has the stream. It has given the join its order then. */
bool stream_note_join(struct compiler *c, struct range *join);
/* `column` has the value of `e`. */
void stream_note_column(struct compiler *c, const struct expr *column, const struct expr *e);
/* These columns may also have other values than those that they were made of. */
void stream_forget_columns(struct fields columns);
/* Before a SELECT is printed. flags: of all its expressions. */
void stream_check_select(struct compiler *c, struct select *select, unsigned flags);
/* Keeps only the rows of the step's windows. */
void stream_filter_windows(struct compiler *c, struct layer *layer, struct expr *column);
void stream_finish_plan(struct compiler *c, const struct query *query, struct sql_plan *plan);

/* ---- origin.c; only after the stream has been found ---- */

struct expr *origin_of(struct compiler *c, const struct expr *e); /* NULL: it has none */
/* One of the columns that every topic has. */
struct expr *origin_use_column(struct compiler *c, const char *name);
/* Is `e` that column of the stream, unchanged? */
bool origin_is_column(const struct compiler *c, const struct expr *e, const char *name);
/* The first of an origin's columns that is not among these names; NULL: all are. */
const char *origin_find_other(const struct compiler *c, const struct expr *origin, const char *names);
/* For each SELECT between the stream and its windows. */
void origin_note_select(struct compiler *c, const struct select *select);
/* The times_text of struct sql_window, in the plan's arena. */
const char *origin_print_times(struct compiler *c, const struct expr *time);
struct expr *origin_is_tombstone(struct compiler *c);
/* Gives the outermost query a row for each tombstone, and the columns of enum sql_delete_column. */
void origin_add_deletes(struct compiler *c, struct query *query);

#endif
