/* The functions of DuckDB's second C API that we call, without their prefix "duckdb_v2_": a list of rows,
 * included where each meaning of a row is defined. Each returns 0 or an error's code. A DUCK_FUNCTION has one
 * more parameter, `struct duck_error **`, which may be NULL; a DUCK_PLAIN_FUNCTION has not. */

/* ---- the library, an instance and its connections ---- */

DUCK_FUNCTION(environment_create, struct duck_environment **)
DUCK_PLAIN_FUNCTION(environment_destroy, struct duck_environment **)
DUCK_FUNCTION(instance_create_with_options, struct duck_environment *, const struct duck_str *,
              const struct duck_str *, uint64_t, struct duck_instance **)
DUCK_PLAIN_FUNCTION(instance_destroy, struct duck_instance **)
DUCK_FUNCTION(instance_get_config, struct duck_instance *, struct duck_config **)
DUCK_FUNCTION(instance_get_factory, struct duck_instance *, struct duck_factory **)
DUCK_FUNCTION(config_set_option_text, struct duck_config *, const struct duck_str *, const struct duck_str *,
              int)
DUCK_FUNCTION(connection_create, struct duck_instance *, struct duck_connection **)
DUCK_PLAIN_FUNCTION(connection_destroy, struct duck_connection **)
DUCK_FUNCTION(connection_interrupt, struct duck_connection *)
DUCK_PLAIN_FUNCTION(error_info_get_code, struct duck_error *, int *)
DUCK_PLAIN_FUNCTION(error_info_get_raw_text, struct duck_error *, struct duck_str *)
DUCK_PLAIN_FUNCTION(error_info_set_code, struct duck_error *, int)
DUCK_PLAIN_FUNCTION(error_info_set_text, struct duck_error *, const struct duck_str *)
DUCK_PLAIN_FUNCTION(error_info_destroy, struct duck_error **)

/* ---- statements and their results ---- */

DUCK_FUNCTION(parse_sql, struct duck_connection *, const char *, struct duck_statement_iterator **)
DUCK_FUNCTION(statement_iterator_next, struct duck_statement_iterator *, struct duck_sql_statement **)
DUCK_PLAIN_FUNCTION(statement_iterator_destroy, struct duck_statement_iterator **)
DUCK_FUNCTION(sql_statement_get_parameter_count, struct duck_sql_statement *, uint64_t *)
DUCK_FUNCTION(sql_statement_get_parameter_name, struct duck_sql_statement *, uint64_t, struct duck_str *)
DUCK_PLAIN_FUNCTION(sql_statement_destroy, struct duck_sql_statement **)
DUCK_FUNCTION(statement_execute, struct duck_connection *, struct duck_sql_statement *,
              const struct duck_str *, struct duck_value *const *, uint64_t, struct duck_result **)
DUCK_FUNCTION(result_step, struct duck_result *, struct duck_data_chunk **, int *)
DUCK_FUNCTION(result_wait, struct duck_result *)
DUCK_PLAIN_FUNCTION(result_destroy, struct duck_result **)
DUCK_FUNCTION(data_chunk_get_size, struct duck_data_chunk *, uint64_t *)
DUCK_FUNCTION(data_chunk_get_vector, struct duck_data_chunk *, uint64_t, struct duck_vector **)
DUCK_PLAIN_FUNCTION(data_chunk_destroy, struct duck_data_chunk **)

/* ---- types and vectors ---- */

DUCK_FUNCTION(factory_create_type_from_id, struct duck_factory *, int, const struct duck_str *,
              struct duck_value *const *, uint64_t, struct duck_logical_type **)
DUCK_FUNCTION(logical_type_get_id, struct duck_logical_type *, int *)
DUCK_PLAIN_FUNCTION(logical_type_destroy, struct duck_logical_type **)
DUCK_FUNCTION(vector_get_vector_type, struct duck_vector *, int *)
DUCK_FUNCTION(vector_get_logical_type, struct duck_vector *, struct duck_logical_type **)
DUCK_FUNCTION(vector_flatten, struct duck_vector *)
DUCK_FUNCTION(vector_get_view, struct duck_vector *, struct duck_vector_view *)
DUCK_FUNCTION(vector_get_child, struct duck_vector *, uint64_t, struct duck_vector **)
DUCK_FUNCTION(vector_get_size, struct duck_vector *, uint64_t *)
DUCK_FUNCTION(vector_set_size, struct duck_vector *, uint64_t)
DUCK_FUNCTION(vector_get_data_mutable, struct duck_vector *, void **)
DUCK_FUNCTION(vector_flat_get_validity_mutable, struct duck_vector *, uint64_t **)
DUCK_FUNCTION(vector_get_arena, struct duck_vector *, struct duck_arena **)
DUCK_FUNCTION(arena_allocate, struct duck_arena *, uint64_t, uint8_t **)
DUCK_FUNCTION(vector_get_value, struct duck_vector *, uint64_t, struct duck_value **)
DUCK_FUNCTION(vector_set_value, struct duck_vector *, uint64_t, struct duck_value *)
DUCK_FUNCTION(data_chunk_create, struct duck_factory *, struct duck_logical_type *const *, uint64_t,
              struct duck_data_chunk **)

/* ---- single values ---- */

DUCK_FUNCTION(value_create_type, struct duck_factory *, struct duck_logical_type *, struct duck_value **)
DUCK_FUNCTION(value_is_null, struct duck_value *, bool *)
DUCK_FUNCTION(value_get_child_count, struct duck_value *, uint64_t *)
DUCK_FUNCTION(value_get_child, struct duck_value *, uint64_t, struct duck_value **)
DUCK_FUNCTION(value_get_int, struct duck_value *, int32_t *)
DUCK_PLAIN_FUNCTION(value_destroy, struct duck_value **)

/* ---- functions ---- */

DUCK_FUNCTION(function_signature_add_parameter, struct duck_function_signature *, const struct duck_str *,
              struct duck_logical_type *, struct duck_value *, int)
DUCK_FUNCTION(function_signature_set_return_type, struct duck_function_signature *,
              struct duck_logical_type *)
DUCK_FUNCTION(function_bind_get_user_data, struct duck_info *, void **)
DUCK_FUNCTION(function_bind_get_arg_value, struct duck_info *, uint64_t, struct duck_value **)
DUCK_FUNCTION(function_bind_set_bind_data, struct duck_info *, struct duck_opaque *)

/* ---- scalar functions ---- */

DUCK_FUNCTION(scalar_function_create, struct duck_factory *, struct duck_scalar_function **)
DUCK_PLAIN_FUNCTION(scalar_function_destroy, struct duck_scalar_function **)
DUCK_FUNCTION(scalar_function_set_name, struct duck_scalar_function *, const struct duck_str *)
DUCK_FUNCTION(scalar_function_get_signature, struct duck_scalar_function *, struct duck_function_signature **)
DUCK_FUNCTION(scalar_function_set_user_data, struct duck_scalar_function *, struct duck_opaque *)
DUCK_FUNCTION(scalar_function_set_property, struct duck_scalar_function *, int, int)
DUCK_FUNCTION(scalar_function_set_resolve_types_callback, struct duck_scalar_function *, duck_bind_callback *)
DUCK_FUNCTION(scalar_function_set_bind_callback, struct duck_scalar_function *, duck_bind_callback *)
DUCK_FUNCTION(scalar_function_set_init_callback, struct duck_scalar_function *, duck_callback *)
DUCK_FUNCTION(scalar_function_set_exec_callback, struct duck_scalar_function *, duck_callback *)
DUCK_FUNCTION(scalar_function_resolve_types_set_return_type, struct duck_info *, struct duck_logical_type *)
DUCK_FUNCTION(scalar_function_bind_set_bind_data, struct duck_info *, struct duck_opaque *)
DUCK_FUNCTION(scalar_function_init_get_bind_data, struct duck_info *, void **)
DUCK_FUNCTION(scalar_function_init_set_init_data, struct duck_info *, struct duck_opaque *)
DUCK_FUNCTION(scalar_function_exec_get_init_data, struct duck_info *, void **)
DUCK_FUNCTION(scalar_function_exec_get_row_count, struct duck_info *, uint64_t *)
DUCK_FUNCTION(scalar_function_exec_get_arg, struct duck_info *, uint64_t, struct duck_vector **)
DUCK_FUNCTION(scalar_function_exec_get_result, struct duck_info *, struct duck_vector **)
DUCK_FUNCTION(connection_register_scalar_function, struct duck_connection *, struct duck_scalar_function *)

/* ---- aggregates ---- */

DUCK_FUNCTION(aggregate_function_create, struct duck_factory *, struct duck_aggregate_function **)
DUCK_PLAIN_FUNCTION(aggregate_function_destroy, struct duck_aggregate_function **)
DUCK_FUNCTION(aggregate_function_set_name, struct duck_aggregate_function *, const struct duck_str *)
DUCK_FUNCTION(aggregate_function_get_signature, struct duck_aggregate_function *,
              struct duck_function_signature **)
DUCK_FUNCTION(aggregate_function_set_property, struct duck_aggregate_function *, int, int)
DUCK_FUNCTION(aggregate_function_set_size_callback, struct duck_aggregate_function *,
              duck_aggregate_callback *)
DUCK_FUNCTION(aggregate_function_set_init_callback, struct duck_aggregate_function *,
              duck_aggregate_callback *)
DUCK_FUNCTION(aggregate_function_set_update_callback, struct duck_aggregate_function *,
              duck_aggregate_callback *)
DUCK_FUNCTION(aggregate_function_set_combine_callback, struct duck_aggregate_function *,
              duck_aggregate_callback *)
DUCK_FUNCTION(aggregate_function_set_finalize_callback, struct duck_aggregate_function *,
              duck_aggregate_callback *)
DUCK_FUNCTION(aggregate_function_set_destroy_callback, struct duck_aggregate_function *,
              duck_aggregate_callback *)
DUCK_FUNCTION(aggregate_function_size_set_state_size, struct duck_info *, uint64_t)
DUCK_FUNCTION(aggregate_function_init_get_state_count, struct duck_info *, uint64_t *)
DUCK_FUNCTION(aggregate_function_init_get_states, struct duck_info *, void ***)
DUCK_FUNCTION(aggregate_function_update_get_row_count, struct duck_info *, uint64_t *)
DUCK_FUNCTION(aggregate_function_update_get_arg, struct duck_info *, uint64_t, struct duck_vector **)
DUCK_FUNCTION(aggregate_function_update_get_states, struct duck_info *, void ***)
DUCK_FUNCTION(aggregate_function_combine_get_state_count, struct duck_info *, uint64_t *)
DUCK_FUNCTION(aggregate_function_combine_get_sources, struct duck_info *, void ***)
DUCK_FUNCTION(aggregate_function_combine_get_targets, struct duck_info *, void ***)
DUCK_FUNCTION(aggregate_function_finalize_get_state_count, struct duck_info *, uint64_t *)
DUCK_FUNCTION(aggregate_function_finalize_get_states, struct duck_info *, void ***)
DUCK_FUNCTION(aggregate_function_finalize_get_result, struct duck_info *, struct duck_vector **)
DUCK_FUNCTION(aggregate_function_finalize_get_result_offset, struct duck_info *, uint64_t *)
DUCK_FUNCTION(aggregate_function_destroy_get_state_count, struct duck_info *, uint64_t *)
DUCK_FUNCTION(aggregate_function_destroy_get_states, struct duck_info *, void ***)
DUCK_FUNCTION(connection_register_aggregate_function, struct duck_connection *,
              struct duck_aggregate_function *)

/* ---- table functions ---- */

DUCK_FUNCTION(table_function_create, struct duck_factory *, struct duck_table_function **)
DUCK_PLAIN_FUNCTION(table_function_destroy, struct duck_table_function **)
DUCK_FUNCTION(table_function_set_name, struct duck_table_function *, const struct duck_str *)
DUCK_FUNCTION(table_function_get_signature, struct duck_table_function *, struct duck_function_signature **)
DUCK_FUNCTION(table_function_set_user_data, struct duck_table_function *, struct duck_opaque *)
DUCK_FUNCTION(table_function_set_projection_pushdown, struct duck_table_function *, bool)
DUCK_FUNCTION(table_function_set_bind_callback, struct duck_table_function *, duck_bind_callback *)
DUCK_FUNCTION(table_function_set_filter_pushdown_callback, struct duck_table_function *, duck_callback *)
DUCK_FUNCTION(table_function_set_init_global_callback, struct duck_table_function *, duck_callback *)
DUCK_FUNCTION(table_function_set_init_local_callback, struct duck_table_function *, duck_callback *)
DUCK_FUNCTION(table_function_set_exec_callback, struct duck_table_function *, duck_callback *)
DUCK_FUNCTION(table_function_set_partition_data_callback, struct duck_table_function *, duck_callback *)
DUCK_FUNCTION(table_function_bind_add_result_column, struct duck_info *, const struct duck_str *,
              struct duck_logical_type *)
DUCK_FUNCTION(table_function_bind_set_cardinality, struct duck_info *, uint64_t, bool)
DUCK_FUNCTION(table_function_filter_pushdown_get_bind_data, struct duck_info *, void **)
DUCK_FUNCTION(table_function_filter_pushdown_get_filter_count, struct duck_info *, uint64_t *)
DUCK_FUNCTION(table_function_filter_pushdown_get_filter, struct duck_info *, uint64_t,
              struct duck_expression **)
DUCK_FUNCTION(table_function_filter_pushdown_get_column_index, struct duck_info *, uint64_t, uint64_t *)
DUCK_FUNCTION(table_function_init_global_get_bind_data, struct duck_info *, void **)
DUCK_FUNCTION(table_function_init_global_get_column_count, struct duck_info *, uint64_t *)
DUCK_FUNCTION(table_function_init_global_get_column_index, struct duck_info *, uint64_t, uint64_t *)
DUCK_FUNCTION(table_function_init_global_set_global_state, struct duck_info *, struct duck_opaque *)
DUCK_FUNCTION(table_function_init_global_set_max_threads, struct duck_info *, uint64_t)
DUCK_FUNCTION(table_function_init_local_get_global_state, struct duck_info *, void **)
DUCK_FUNCTION(table_function_init_local_set_local_state, struct duck_info *, struct duck_opaque *)
DUCK_FUNCTION(table_function_exec_get_local_state, struct duck_info *, void **)
DUCK_FUNCTION(table_function_exec_get_output_chunk, struct duck_info *, struct duck_data_chunk **)
DUCK_FUNCTION(table_function_partition_data_get_local_state, struct duck_info *, void **)
DUCK_FUNCTION(table_function_partition_data_set_batch_index, struct duck_info *, uint64_t)
DUCK_FUNCTION(connection_register_table_function, struct duck_connection *, struct duck_table_function *)

/* ---- filters ---- */

DUCK_FUNCTION(expression_get_type, struct duck_expression *, int *)
DUCK_FUNCTION(expression_get_child_count, struct duck_expression *, uint64_t *)
DUCK_FUNCTION(expression_get_child, struct duck_expression *, uint64_t, struct duck_expression **)
DUCK_FUNCTION(expression_constant_get_value, struct duck_expression *, struct duck_value **)
DUCK_FUNCTION(expression_column_ref_get_index, struct duck_expression *, uint64_t *)
DUCK_FUNCTION(expression_function_get_name, struct duck_expression *, struct duck_str *)
