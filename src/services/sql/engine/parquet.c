/* A plan's result as a Parquet file, which DuckDB writes.
 *
 * No value is changed on its way. A numeric becomes the narrowest DECIMAL that holds its whole column. To
 * learn that, the result is first kept in a temporary table. Where no DECIMAL does (NaN, more than 38
 * digits), the column is text. So is an interval, since Parquet's has neither a sign nor microseconds.
 * DuckDB adds a number to a name that an earlier column has, also in another case. */
#include <stdlib.h>

#include "services/sql/engine/internal.h"

enum { DECIMAL_DIGITS = 38, TEXT_MAX = 64 * 1024 * 1024 };

/* Returns the type of an array's items, or else the type itself. */
static uint32_t item_type(uint32_t type) {
    const struct sql_type_info *info = sql_type_by_oid(type);
    return info->storage == SQL_STORE_ARRAY ? info->element : type;
}

static bool goes_as_text(uint32_t type) {
    uint32_t item = item_type(type);
    return item == SQL_INTERVAL || sql_type_names_object(item);
}

static int print_value(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    struct strbuf text;
    strbuf_init(&text, TEXT_MAX);
    sql_value_write(call->types[0], SQL_FORMAT_TEXT, &arguments[0], call->context, &text);
    result->text.s = strbuf_ok(&text) ? arena_strndup(call->arena, strbuf_str(&text), text.len) : NULL;
    result->text.len = (int32_t)text.len;
    strbuf_free(&text);
    return result->text.s ? 0 : sql_fail_memory(call->error);
}

static const struct sql_function printer = {.name = "text", .result = SQL_TEXT, .code = print_value};

/* The plan's calls, and after them one for each column that prints it. NULL: no memory. */
static struct sql_call *add_printers(const struct sql_plan *plan) {
    struct sql_call *calls = calloc((size_t)plan->calls_n + (size_t)plan->columns_n, sizeof *calls);
    if (!calls) return NULL;

    for (int i = 0; i < plan->calls_n; i++) calls[i] = plan->calls[i];
    for (int i = 0; i < plan->columns_n; i++)
        calls[plan->calls_n + i] = (struct sql_call){.function = &printer,
                                                     .types = &plan->columns[i].type.oid,
                                                     .arguments_n = 1,
                                                     .result = sql_type_of(SQL_TEXT)};
    return calls;
}

static void add_quoted(struct strbuf *out, const char *text, char quote) {
    strbuf_add(out, &quote, 1);
    for (const char *c = text; *c; c++) {
        if (*c == quote) strbuf_add(out, c, 1);
        strbuf_add(out, c, 1);
    }
    strbuf_add(out, &quote, 1);
}

/* The plan's rows, with the columns c0, c1 and so on. */
static void add_result(struct strbuf *out, const struct sql_plan *plan) {
    strbuf_addf(out, "(%s) AS result(c0", plan->text);
    for (int i = 1; i < plan->columns_n; i++) strbuf_addf(out, ", c%d", i);
    strbuf_adds(out, ")");
}

/* Runs a statement that gives one row of n BIGINTs, and empties the text. */
static int run(struct sql_query *query, struct strbuf *text, int64_t *numbers, int n,
               struct sql_error *error) {
    if (!strbuf_ok(text)) return sql_fail_memory(error);
    if (query_start(query, text->s, error) || query_fetch(query, error)) return OE_INVALID;
    strbuf_reset(text);

    for (int i = 0; i < n; i++) {
        struct duck_error *failure = NULL;
        struct duck_vector *vector;
        struct vector_reader reader;
        struct sql_value value;
        if (duck.data_chunk_get_vector(query->chunk, (uint64_t)i, &vector, &failure))
            return failure_report(&failure, error);
        if (vector_reader_open(&reader, vector, SQL_INT8, error)) return OE_INVALID;
        vector_read(&reader, 0, NULL, &value);
        numbers[i] = value.is_null ? 0 : value.integer;
    }

    /* A statement counts only when it has run to its end. */
    while (query->chunk)
        if (query_fetch(query, error)) return OE_INVALID;
    return 0;
}

/* Appends the type for a column of numerics. */
static int add_decimal_type(struct sql_query *query, int column, struct strbuf *out,
                            struct sql_error *error) {
    bool is_array = query->execution.plan->columns[column].type.oid != SQL_NUMERIC;
    struct strbuf text;
    strbuf_init(&text, TEXT_MAX);
    strbuf_addf(
        &text,
        "SELECT max(length(split_part(ltrim(n, '-'), '.', 1))), max(length(split_part(n, '.', 2))), "
        "count(*) FILTER (n IN ('NaN', 'Infinity', '-Infinity')) FROM (SELECT %s(c%d) AS n FROM result)",
        is_array ? "unnest" : "", column);

    int64_t found[3] = {0};
    int err = run(query, &text, found, 3, error);
    strbuf_free(&text);

    int64_t scale = found[1], precision = (found[0] ? found[0] : 1) + scale;
    if (found[2] || precision > DECIMAL_DIGITS)
        strbuf_adds(out, "VARCHAR");
    else
        strbuf_addf(out, "DECIMAL(%d, %d)", (int)precision, (int)scale);
    return err;
}

static int add_column(struct sql_query *query, int i, struct strbuf *out, struct sql_error *error) {
    const struct sql_plan *plan = query->execution.plan;
    uint32_t type = plan->columns[i].type.oid, item = item_type(type);

    if (goes_as_text(type)) {
        strbuf_addf(out, "ottla_call(%d, c%d)", plan->calls_n - plan->columns_n + i, i);
    } else if (item == SQL_NUMERIC || item == SQL_TIMESTAMPTZ || item == SQL_JSON || item == SQL_JSONB) {
        strbuf_addf(out, "CAST(c%d AS ", i);
        if (item != SQL_NUMERIC)
            strbuf_adds(out, item == SQL_TIMESTAMPTZ ? "TIMESTAMPTZ" : "JSON");
        else if (add_decimal_type(query, i, out, error))
            return OE_INVALID;
        strbuf_adds(out, item == type ? ")" : "[])");
    } else {
        strbuf_addf(out, "c%d", i);
    }

    strbuf_adds(out, " AS ");
    add_quoted(out, plan->columns[i].name, '"');
    return 0;
}

/* Ends the statement that begins with "COPY (SELECT", and runs it. */
static int run_copy(struct sql_query *query, struct strbuf *text, int64_t *rows, struct sql_error *error) {
    /* A temporary file beside it would be a path that is not allowed. */
    strbuf_adds(text, ") TO ");
    add_quoted(text, query->engine->output_path, '\'');
    strbuf_adds(text, " (FORMAT parquet, USE_TMP_FILE false, COMPRESSION snappy)");
    return run(query, text, rows, 1, error);
}

static int write_file(struct sql_query *query, struct strbuf *text, int64_t *rows, struct sql_error *error) {
    const struct sql_plan *plan = query->execution.plan;
    bool has_numeric = false;
    for (int i = 0; i < plan->columns_n; i++)
        if (item_type(plan->columns[i].type.oid) == SQL_NUMERIC) has_numeric = true;

    if (has_numeric) {
        strbuf_adds(text, "CREATE TEMPORARY TABLE result AS SELECT * FROM ");
        add_result(text, plan);
        if (run(query, text, rows, 0, error)) return OE_INVALID;
    }

    strbuf_adds(text, "COPY (SELECT ");
    for (int i = 0; i < plan->columns_n; i++) {
        if (i) strbuf_adds(text, ", ");
        if (add_column(query, i, text, error)) return OE_INVALID;
    }
    strbuf_adds(text, has_numeric ? " FROM result" : " FROM ");
    if (!has_numeric) add_result(text, plan);
    return run_copy(query, text, rows, error);
}

int sql_engine_write_parquet(struct sql_engine *engine, const struct sql_execution *execution, int64_t *rows,
                             struct sql_error *error) {
    if (!engine->output_path) return sql_fail(error, "42501", "this session may not write files");
    if (!execution->plan->columns_n) return sql_fail(error, "0A000", "a Parquet file needs a column");

    struct sql_call *calls = add_printers(execution->plan);
    if (!calls) return sql_fail_memory(error);
    struct sql_plan plan = *execution->plan;
    plan.calls = calls;
    plan.calls_n += plan.columns_n;

    struct sql_query *query;
    struct strbuf text;
    strbuf_init(&text, TEXT_MAX);
    int err = query_create(engine, &(struct sql_execution){&plan, execution->parameters, execution->context},
                           &query, error);
    if (!err) err = write_file(query, &text, rows, error);

    sql_query_end(query);
    strbuf_free(&text);
    free(calls);
    return err;
}
