/* DuckDB's second C API, as far as we use it. We declare it ourselves, so that ottla builds without DuckDB.
 *
 * That API is not stable: the same name can have other parameters in the next version. So only DUCK_VERSION
 * is loaded, and tests/sql/engine_cases.py compares these declarations with that version's header. */
#ifndef OTTLA_SERVICES_SQL_ENGINE_DUCKDB_H
#define OTTLA_SERVICES_SQL_ENGINE_DUCKDB_H

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include "services/sql/values/error.h"

#define DUCK_VERSION "v2.0.0"

struct duck_aggregate_function;
struct duck_arena;
struct duck_config;
struct duck_connection;
struct duck_context;
struct duck_data_chunk;
struct duck_environment;
struct duck_error;
struct duck_expression;
struct duck_factory;
struct duck_function_signature;
struct duck_info; /* what a callback is given; each kind of callback has getters of its own */
struct duck_instance;
struct duck_logical_type;
struct duck_result;
struct duck_scalar_function;
struct duck_sql_statement;
struct duck_statement_iterator;
struct duck_table_function;
struct duck_value;
struct duck_vector;

struct duck_str {
    const char *ptr;
    uint64_t len;
};

struct duck_opaque {
    void *ptr;
    void (*destroy)(void *data);
    bool (*equals)(void *a, void *b);
};

/* Row r is at data[sel[r]]. Without `sel` it is at data[r]; without `validity` no row is null. */
struct duck_vector_view {
    const void *data;
    const uint64_t *validity;
    const uint32_t *sel;
    uint64_t count;
};

/* ---- what vectors hold ---- */

/* Up to DUCK_INLINED bytes begin at `prefix`, and are padded with zeros. */
struct duck_bytes {
    uint32_t length;
    char prefix[4];
    char *ptr;
};

enum { DUCK_INLINED = 12 };

struct duck_list_entry {
    uint64_t offset;
    uint64_t length;
};

struct duck_hugeint_t {
    uint64_t lower;
    int64_t upper;
};

struct duck_interval_t {
    int32_t months;
    int32_t days;
    int64_t micros;
};

enum {
    DUCK_ERROR_IO_GENERAL = 1004,
    DUCK_ERROR_INPUT_INVALID = 2001,
    DUCK_ERROR_INPUT_OUT_OF_RANGE = 2003,
    DUCK_ERROR_INPUT_OBJECT_SIZE = 2004,
    DUCK_ERROR_RESOURCE_OUT_OF_MEMORY = 3002,
    DUCK_ERROR_TYPE_CONVERSION = 4001,
    DUCK_ERROR_QUERY_BINDER = 5003,
    DUCK_ERROR_QUERY_NOT_IMPLEMENTED = 5009,
    DUCK_ERROR_CONFIGURATION_PERMISSION = 7003,

    DUCK_LOGICAL_TYPE_ID_SQLNULL = 1,
    DUCK_LOGICAL_TYPE_ID_ANY = 3,
    DUCK_LOGICAL_TYPE_ID_BOOLEAN = 10,
    DUCK_LOGICAL_TYPE_ID_SMALLINT = 12,
    DUCK_LOGICAL_TYPE_ID_INTEGER = 13,
    DUCK_LOGICAL_TYPE_ID_BIGINT = 14,
    DUCK_LOGICAL_TYPE_ID_DATE = 15,
    DUCK_LOGICAL_TYPE_ID_TIME = 16,
    DUCK_LOGICAL_TYPE_ID_TIMESTAMP = 19,
    DUCK_LOGICAL_TYPE_ID_FLOAT = 22,
    DUCK_LOGICAL_TYPE_ID_DOUBLE = 23,
    DUCK_LOGICAL_TYPE_ID_VARCHAR = 25,
    DUCK_LOGICAL_TYPE_ID_BLOB = 26,
    DUCK_LOGICAL_TYPE_ID_INTERVAL = 27,
    DUCK_LOGICAL_TYPE_ID_UUID = 54,
    DUCK_LOGICAL_TYPE_ID_LIST = 101,

    DUCK_VECTOR_TYPE_OTHER = 0,
    DUCK_VECTOR_TYPE_FLAT = 1,

    DUCK_RESULT_STEP_STATUS_WAITING = 0,
    DUCK_RESULT_STEP_STATUS_CANCELLED = 3,

    DUCK_SETTING_SCOPE_GLOBAL = 1,

    DUCK_FUNCTION_PARAMETER_KIND_POSITIONAL_ONLY = 0,
    DUCK_FUNCTION_PARAMETER_KIND_POSITIONAL_VARIADIC = 2,
    DUCK_FUNCTION_PROPERTY_STABILITY = 65536,
    DUCK_FUNCTION_PROPERTY_STABILITY_CONSISTENT = 65536,
    DUCK_FUNCTION_PROPERTY_STABILITY_VOLATILE = 65537,
    DUCK_FUNCTION_PROPERTY_NULL_HANDLING = 65792,
    DUCK_FUNCTION_PROPERTY_NULL_HANDLING_SPECIAL = 65793,
    DUCK_FUNCTION_PROPERTY_AGG_ORDER_DEPENDENT = 196608,
    DUCK_FUNCTION_PROPERTY_AGG_ORDER_DEPENDENT_NO = 196609,

    DUCK_EXPRESSION_TYPE_COMPARE_EQUAL = 25,
    DUCK_EXPRESSION_TYPE_COMPARE_LESSTHAN = 27,
    DUCK_EXPRESSION_TYPE_COMPARE_GREATERTHAN = 28,
    DUCK_EXPRESSION_TYPE_COMPARE_LESSTHANOREQUALTO = 29,
    DUCK_EXPRESSION_TYPE_COMPARE_GREATERTHANOREQUALTO = 30,
    DUCK_EXPRESSION_TYPE_COMPARE_IN = 35,
    DUCK_EXPRESSION_TYPE_COMPARE_BETWEEN = 38,
    DUCK_EXPRESSION_TYPE_CONJUNCTION_AND = 50,
    DUCK_EXPRESSION_TYPE_CONJUNCTION_OR = 51,
    DUCK_EXPRESSION_TYPE_VALUE_CONSTANT = 75,
    DUCK_EXPRESSION_TYPE_BOUND_FUNCTION = 141,
    DUCK_EXPRESSION_TYPE_BOUND_COLUMN_REF = 228,
};

/* A callback fails by filling in **failure. */
typedef void duck_bind_callback(struct duck_info *arguments, struct duck_info *result,
                                struct duck_context *context, struct duck_error **failure);
typedef void duck_callback(struct duck_info *info, struct duck_context *context, struct duck_error **failure);
typedef void duck_aggregate_callback(struct duck_info *info, struct duck_error **failure);

struct duck_api {
#define DUCK_FUNCTION(name, ...) int (*name)(__VA_ARGS__, struct duck_error **); // NOLINT(bugprone-macro-*)
#define DUCK_PLAIN_FUNCTION(name, ...) int (*name)(__VA_ARGS__);                 // NOLINT(bugprone-macro-*)
#include "services/sql/engine/duckdb_list.h"
#undef DUCK_FUNCTION
#undef DUCK_PLAIN_FUNCTION
};

/* Filled by duck_load, and then constant. */
extern struct duck_api duck;

/* 58P01: the library is missing, or has another version. One thread. */
int duck_load(struct sql_error *error);

static inline struct duck_str duck_str_of(const char *text) { return (struct duck_str){text, strlen(text)}; }

#endif
