/* ottla_numeric_sum(x): values/numeric.h as an aggregate of DuckDB, whose own decimals end at 38 digits. A
 * state is a struct sql_numeric_sum. */
#include "services/sql/engine/internal.h"
#include "services/sql/values/numeric.h"

enum { SCRATCH_BYTES = 1024 };

static void tell_size(struct duck_info *info, struct duck_error **failure) {
    duck.aggregate_function_size_set_state_size(info, sizeof(struct sql_numeric_sum), failure);
}

static void clear_sums(struct duck_info *info, struct duck_error **failure) {
    uint64_t n;
    void **sums;
    if (duck.aggregate_function_init_get_state_count(info, &n, failure) ||
        duck.aggregate_function_init_get_states(info, &sums, failure))
        return;

    for (uint64_t i = 0; i < n; i++) memset(sums[i], 0, sizeof(struct sql_numeric_sum));
}

static void add_rows(struct duck_info *info, struct duck_error **failure) {
    uint64_t n;
    void **sums;
    struct duck_vector *vector;
    if (duck.aggregate_function_update_get_row_count(info, &n, failure) ||
        duck.aggregate_function_update_get_states(info, &sums, failure) ||
        duck.aggregate_function_update_get_arg(info, 0, &vector, failure))
        return;

    struct sql_error error;
    struct vector_reader reader;
    int err = vector_reader_open(&reader, vector, SQL_NUMERIC, &error);
    for (uint64_t i = 0; !err && i < n; i++) {
        struct sql_value value;
        if (!vector_read(&reader, i, NULL, &value))
            err = sql_fail_memory(&error);
        else if (!value.is_null)
            err = sql_numeric_sum_add(sums[i], value.text, &error);
    }
    if (err) failure_raise(failure, &error);
}

static void combine_sums(struct duck_info *info, struct duck_error **failure) {
    uint64_t n;
    void **sources, **targets;
    if (duck.aggregate_function_combine_get_state_count(info, &n, failure) ||
        duck.aggregate_function_combine_get_sources(info, &sources, failure) ||
        duck.aggregate_function_combine_get_targets(info, &targets, failure))
        return;

    struct sql_error error;
    int err = 0;
    for (uint64_t i = 0; !err && i < n; i++) err = sql_numeric_sum_combine(targets[i], sources[i], &error);
    if (err) failure_raise(failure, &error);
}

static int write_sum(const struct sql_numeric_sum *sum, struct vector_writer *writer, uint64_t row,
                     struct sql_error *error) {
    if (!sum->has_values) return vector_write(writer, row, &SQL_NULL, 1, error);

    uint64_t scratch[SCRATCH_BYTES / sizeof(uint64_t)];
    struct arena arena;
    struct sql_value value = {0};
    arena_init_with(&arena, scratch, sizeof scratch, ENGINE_ARENA_MAX);
    int err = sql_numeric_sum_result(sum, &arena, &value.text, error);
    if (!err) err = vector_write(writer, row, &value, 1, error);
    arena_free(&arena);
    return err;
}

static void write_sums(struct duck_info *info, struct duck_error **failure) {
    uint64_t n, first;
    void **sums;
    struct duck_vector *vector;
    if (duck.aggregate_function_finalize_get_state_count(info, &n, failure) ||
        duck.aggregate_function_finalize_get_states(info, &sums, failure) ||
        duck.aggregate_function_finalize_get_result_offset(info, &first, failure) ||
        duck.aggregate_function_finalize_get_result(info, &vector, failure))
        return;

    struct sql_error error;
    struct vector_writer writer;
    int err = vector_writer_open(&writer, vector, SQL_NUMERIC, first, first + n, &error);
    for (uint64_t i = 0; !err && i < n; i++) err = write_sum(sums[i], &writer, first + i, &error);
    if (err) failure_raise(failure, &error);
}

static void free_sums(struct duck_info *info, struct duck_error **failure) {
    uint64_t n;
    void **sums;
    if (duck.aggregate_function_destroy_get_state_count(info, &n, failure) ||
        duck.aggregate_function_destroy_get_states(info, &sums, failure))
        return;

    for (uint64_t i = 0; i < n; i++) sql_numeric_sum_free(sums[i]);
}

int numeric_sum_register(struct sql_engine *engine, struct duck_connection *connection,
                         struct duck_error **failure) {
    struct duck_str name = duck_str_of("ottla_numeric_sum"), parameter = duck_str_of("number");
    struct duck_logical_type *numeric = vector_type_of(&engine->types, SQL_NUMERIC);
    struct duck_aggregate_function *function = NULL;
    struct duck_function_signature *signature;
    int code = duck.aggregate_function_create(engine->types.factory, &function, failure) ||
               duck.aggregate_function_set_name(function, &name, failure) ||
               duck.aggregate_function_get_signature(function, &signature, failure) ||
               duck.function_signature_add_parameter(signature, &parameter, numeric, NULL,
                                                     DUCK_FUNCTION_PARAMETER_KIND_POSITIONAL_ONLY, failure) ||
               duck.function_signature_set_return_type(signature, numeric, failure) ||
               duck.aggregate_function_set_property(function, DUCK_FUNCTION_PROPERTY_AGG_ORDER_DEPENDENT,
                                                    DUCK_FUNCTION_PROPERTY_AGG_ORDER_DEPENDENT_NO, failure) ||
               duck.aggregate_function_set_size_callback(function, tell_size, failure) ||
               duck.aggregate_function_set_init_callback(function, clear_sums, failure) ||
               duck.aggregate_function_set_update_callback(function, add_rows, failure) ||
               duck.aggregate_function_set_combine_callback(function, combine_sums, failure) ||
               duck.aggregate_function_set_finalize_callback(function, write_sums, failure) ||
               duck.aggregate_function_set_destroy_callback(function, free_sums, failure) ||
               duck.connection_register_aggregate_function(connection, function, failure);
    duck.aggregate_function_destroy(&function);
    return code;
}
