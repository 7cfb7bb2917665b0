/* ottla_call(N, ...) and ottla_volatile(N, ...): the code of a function's row as a scalar function of DuckDB.
 *
 * DuckDB hands over a vector for each argument. All that depends on types is settled once for these; a row
 * then costs the call of the code, and a copy of its result. */
#include <stdlib.h>

#include "base/assert.h"
#include "base/mem.h"
#include "services/sql/engine/internal.h"

enum { SCRATCH_BYTES = 32 * 1024 };

/* What one thread has of a call. */
struct caller {
    const struct sql_query *query;
    struct sql_call call;
    struct vector_reader *readers;
    struct sql_value *arguments;
};

static uint32_t result_type(const struct sql_call *call) {
    return call->result.oid | (call->function->flags & SQL_RETURNS_SET ? SQL_SET_OF : 0);
}

/* ---- planning ---- */

/* NULL: the callback has failed. */
static struct call_site *find_site(struct duck_info *arguments, struct duck_error **failure) {
    int number;
    struct sql_query *query = engine_find_bound_query(arguments, &number, failure);
    if (!query) return NULL;

    ASSERT(0 <= number && number < query->execution.plan->calls_n);
    return &query->calls[number];
}

static void resolve_type(struct duck_info *arguments, struct duck_info *result, struct duck_context *context,
                         struct duck_error **failure) {
    const struct call_site *site = find_site(arguments, failure);
    if (!site) return;

    struct duck_logical_type *type = vector_type_of(&site->query->engine->types, result_type(site->call));
    duck.scalar_function_resolve_types_set_return_type(result, type, failure);
}

/* Two uses of one number get the same pointer, by which DuckDB sees that they are the same expression. */
static void bind_call(struct duck_info *arguments, struct duck_info *result, struct duck_context *context,
                      struct duck_error **failure) {
    struct call_site *site = find_site(arguments, failure);
    if (site) duck.scalar_function_bind_set_bind_data(result, &(struct duck_opaque){.ptr = site}, failure);
}

/* ---- running ---- */

static void close_caller(void *data) {
    struct caller *caller = data;
    if (caller->call.kept && caller->call.free_kept) caller->call.free_kept(caller->call.kept);
    free(caller->readers);
    free(caller->arguments);
    free(caller);
}

static void open_caller(struct duck_info *info, struct duck_context *context, struct duck_error **failure) {
    void *data;
    if (duck.scalar_function_init_get_bind_data(info, &data, failure)) return;

    const struct call_site *site = data;
    struct caller *caller = xcalloc(1, sizeof *caller);
    caller->query = site->query;
    caller->call = *site->call;
    caller->call.context = site->query->execution.context;
    caller->call.kept = NULL;
    caller->readers = xcalloc((size_t)site->call->arguments_n + 1, sizeof *caller->readers);
    caller->arguments = xcalloc((size_t)site->call->arguments_n + 1, sizeof *caller->arguments);
    duck.scalar_function_init_set_init_data(info, &(struct duck_opaque){caller, close_caller, NULL}, NULL);
}

static int open_arguments(struct caller *caller, struct duck_info *info) {
    struct sql_call *call = &caller->call;
    for (int i = 0; i < call->arguments_n; i++) {
        struct duck_error *failure = NULL;
        struct duck_vector *vector;
        if (duck.scalar_function_exec_get_arg(info, (uint32_t)i + 1, &vector, &failure))
            return failure_report(&failure, call->error);
        if (vector_reader_open(&caller->readers[i], vector, call->types[i], call->error))
            return sql_add_detail(call->error, "It is argument %d of %s.", i + 1, call->function->name);
    }
    return 0;
}

static int call_row(struct caller *caller, uint64_t row, struct sql_value *result) {
    struct sql_call *call = &caller->call;
    bool takes_null = call->function->flags & SQL_TAKES_NULL;

    *result = SQL_NULL;
    for (int i = 0; i < call->arguments_n; i++) {
        if (!vector_read(&caller->readers[i], row, call->arena, &caller->arguments[i]))
            return sql_fail_memory(call->error);
        if (caller->arguments[i].is_null && !takes_null) return 0;
    }
    result->is_null = false;
    return call->function->code(call, caller->arguments, result);
}

static int call_rows(struct caller *caller, struct duck_info *info, struct duck_vector *vector,
                     uint64_t rows) {
    struct sql_call *call = &caller->call;
    if (caller->query->is_explained && (call->function->flags & SQL_VOLATILE))
        return failure_cancelled(call->error);

    struct vector_writer writer;
    if (open_arguments(caller, info) ||
        vector_writer_open(&writer, vector, result_type(call), 0, rows, call->error))
        return OE_INVALID;

    for (uint64_t row = 0; row < rows; row++) {
        if (query_is_cancelled(caller->query)) return failure_cancelled(call->error);

        struct sql_value result;
        if (call_row(caller, row, &result) || vector_write(&writer, row, &result, 1, call->error))
            return OE_INVALID;
        arena_reset(call->arena);
    }
    return 0;
}

static void run_call(struct duck_info *info, struct duck_context *context, struct duck_error **failure) {
    void *data;
    uint64_t rows;
    struct duck_vector *result;
    if (duck.scalar_function_exec_get_init_data(info, &data, failure) ||
        duck.scalar_function_exec_get_row_count(info, &rows, failure) ||
        duck.scalar_function_exec_get_result(info, &result, failure))
        return;

    uint64_t scratch[SCRATCH_BYTES / sizeof(uint64_t)];
    struct arena arena;
    struct sql_error error;
    struct caller *caller = data;
    arena_init_with(&arena, scratch, sizeof scratch, ENGINE_ARENA_MAX);
    caller->call.arena = &arena;
    caller->call.error = &error;

    if (call_rows(caller, info, result, rows)) failure_raise(failure, &error);
    caller->call.arena = NULL;
    caller->call.error = NULL;
    arena_free(&arena);
}

/* ---- registering ---- */

static int declare_signature(struct duck_scalar_function *function, const struct vector_types *types,
                             struct duck_error **failure) {
    struct duck_str first = duck_str_of("number"), rest = duck_str_of("arguments");
    struct duck_function_signature *signature;
    return duck.scalar_function_get_signature(function, &signature, failure) ||
           duck.function_signature_add_parameter(signature, &first, types->plain[SQL_STORE_INT4], NULL,
                                                 DUCK_FUNCTION_PARAMETER_KIND_POSITIONAL_ONLY, failure) ||
           duck.function_signature_add_parameter(signature, &rest, types->any, NULL,
                                                 DUCK_FUNCTION_PARAMETER_KIND_POSITIONAL_VARIADIC, failure) ||
           duck.function_signature_set_return_type(signature, types->any, failure);
}

static int register_function(struct sql_engine *engine, struct duck_connection *connection,
                             struct duck_str name, int stability, struct duck_error **failure) {
    struct duck_scalar_function *function = NULL;
    int code =
        duck.scalar_function_create(engine->types.factory, &function, failure) ||
        duck.scalar_function_set_name(function, &name, failure) ||
        declare_signature(function, &engine->types, failure) ||
        duck.scalar_function_set_user_data(function, &(struct duck_opaque){.ptr = engine}, failure) ||
        duck.scalar_function_set_property(function, DUCK_FUNCTION_PROPERTY_STABILITY, stability, failure) ||
        duck.scalar_function_set_property(function, DUCK_FUNCTION_PROPERTY_NULL_HANDLING,
                                          DUCK_FUNCTION_PROPERTY_NULL_HANDLING_SPECIAL, failure) ||
        duck.scalar_function_set_resolve_types_callback(function, resolve_type, failure) ||
        duck.scalar_function_set_bind_callback(function, bind_call, failure) ||
        duck.scalar_function_set_init_callback(function, open_caller, failure) ||
        duck.scalar_function_set_exec_callback(function, run_call, failure) ||
        duck.connection_register_scalar_function(connection, function, failure);
    duck.scalar_function_destroy(&function);
    return code;
}

int call_register(struct sql_engine *engine, struct duck_connection *connection,
                  struct duck_error **failure) {
    return register_function(engine, connection, duck_str_of("ottla_call"),
                             DUCK_FUNCTION_PROPERTY_STABILITY_CONSISTENT, failure) ||
           register_function(engine, connection, duck_str_of("ottla_volatile"),
                             DUCK_FUNCTION_PROPERTY_STABILITY_VOLATILE, failure);
}
