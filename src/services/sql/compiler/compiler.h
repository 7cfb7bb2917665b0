/* From PostgreSQL's SQL to a plan. The compiler resolves names and types as PostgreSQL's analyzer does, so
 * the engine decides neither. What it does not know is refused with 0A000. One thread. */
#ifndef OTTLA_SERVICES_SQL_COMPILER_COMPILER_H
#define OTTLA_SERVICES_SQL_COMPILER_COMPILER_H

#include "base/json/value.h"
#include "services/sql/compiler/plan.h"

struct sql_statement {
    const char *kind;          /* "SelectStmt" */
    const struct jvalue *node; /* its members, as libpg_query writes them; texts end with a NUL */
    int32_t location, length;  /* bytes of the text */
};

/* Parses any number of statements into the arena. text: valid UTF-8. */
int sql_parse(const char *text, struct arena *arena, struct sql_statement **statements, int *n,
              struct sql_error *error);

/* The tokens of a text, without comments. They borrow from it. There are none if it has a lexical error. */
int sql_tokenize(const char *text, struct arena *arena, struct kstr **tokens, int *n,
                 struct sql_error *error);
/* keyword: letters in lower case. */
bool sql_token_is_word(struct kstr token, const char *keyword);

/* What names mean. */
struct sql_environment {
    const struct sql_context *context;
    /* schema NULL: by the search path. *out lives as long as the plan is used. 42P01: there is none. */
    int (*find_relation)(const struct sql_context *context, const char *schema, const char *name,
                         const struct sql_relation **out, struct sql_error *error);
    const struct sql_function_list *functions; /* beside the built-in ones */
};

/* The plan is one step of a streaming query. If it has windows, it gives those that begin in this range of
 * µs since 1970. */
struct sql_streaming {
    int64_t from_us, to_us;
};

struct sql_compilation {
    const struct sql_environment *environment;
    const uint32_t
        *parameters; /* the types that the client has named; 0: to be inferred, as are further ones */
    int parameters_n;
    bool takes_parameters;
    /* For INSERT: the query's columns are cast to these as in an assignment. There may be fewer. */
    const struct sql_column *targets;
    int targets_n;                         /* a target of the type 0 is not written, and gets NULL */
    struct arena *arena;                   /* gets the plan */
    const struct sql_streaming *streaming; /* NULL: the query runs once */
    /* For a step with targets and without windows: tombstones bypass the query (enum sql_delete_column). */
    bool passes_deletes;
};

/* select: the members of a SelectStmt, which is also what VALUES and TABLE are. */
int sql_compile(const struct sql_compilation *compilation, const struct jvalue *select, struct sql_plan *plan,
                struct sql_error *error);
/* type_name: the members of a TypeName. */
int sql_resolve_type(const struct jvalue *type_name, struct sql_type *type, struct sql_error *error);

#endif
