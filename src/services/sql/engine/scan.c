/* ottla_scan(N): a relation's source as a table function of DuckDB.
 *
 * Its first column is not the relation's. DuckDB asks for the first column when it needs none, as for
 * count(*), and this one costs nothing.
 *
 * A thread takes the next part that nobody has, and reads it to its end. It tells DuckDB the part's number
 * as that of its batch. So the parts are read side by side, and a plain SELECT still gives one after the
 * other, each in its own order. */
#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/mem.h"
#include "services/sql/engine/internal.h"

enum { TEXTS_INLINE = 64 * 1024 };

/* An open scan. A recursive query opens one site many times. */
struct scan_run {
    struct scan_site *site;
    const struct sql_relation *relation;
    struct sql_scan_request request;
    struct sql_scan *scan; /* NULL: the query is only explained */
    atomic_int next_part, ended_parts;
    int vectors_n;
    int *places; /* for each of DuckDB's vectors its column in the request; -1: it is the first column */
};

/* What one thread has of a run. */
struct scan_reader {
    struct scan_run *run;
    int part;
    bool is_in_part;
    struct sql_value **columns;
    struct sql_value *values; /* SQL_ROWS_MAX for each column */
    struct arena texts;
    uint64_t first_texts[TEXTS_INLINE / sizeof(uint64_t)];
};

static void raise_memory(struct duck_error **failure) {
    struct sql_error error;
    sql_fail_memory(&error);
    failure_raise(failure, &error);
}

/* ---- planning ---- */

static void drop_site(void *data) {
    struct scan_site *site = data;
    mutex_lock(&site->query->lock);
    site->is_dropped = true;
    mutex_unlock(&site->query->lock);
}

static int declare_columns(struct duck_info *result, const struct sql_relation *relation,
                           const struct vector_types *types, struct duck_error **failure) {
    struct duck_str name = duck_str_of("present");
    int code =
        duck.table_function_bind_add_result_column(result, &name, types->plain[SQL_STORE_BOOL], failure);

    for (int i = 0; !code && i < relation->columns_n; i++) {
        char text[16];
        snprintf(text, sizeof text, "c%d", i);
        name = duck_str_of(text);
        struct duck_logical_type *type = vector_type_of(types, relation->columns[i].type.oid);
        code = duck.table_function_bind_add_result_column(result, &name, type, failure);
    }
    if (code || relation->estimated_rows <= 0) return code;
    return duck.table_function_bind_set_cardinality(result, (uint64_t)relation->estimated_rows, false,
                                                    failure);
}

static void bind_scan(struct duck_info *arguments, struct duck_info *result, struct duck_context *context,
                      struct duck_error **failure) {
    int number;
    struct sql_query *query = engine_find_bound_query(arguments, &number, failure);
    if (!query) return;
    ASSERT(0 <= number && number < query->execution.plan->scans_n);

    const struct sql_relation *relation = query->execution.plan->scans[number].relation;
    struct scan_site *site = arena_calloc(&query->arena, 1, sizeof *site);
    int *columns = arena_calloc(&query->arena, (size_t)relation->columns_n + 1, sizeof *columns);
    if (!site || !columns) {
        raise_memory(failure);
        return;
    }
    if (declare_columns(result, relation, &query->engine->types, failure)) return;

    mutex_lock(&query->lock);
    *site = (struct scan_site){.query = query, .number = number, .next = query->sites, .columns = columns};
    query->sites = site;
    mutex_unlock(&query->lock);
    duck.function_bind_set_bind_data(arguments, &(struct duck_opaque){site, drop_site, NULL}, failure);
}

/* ---- a run ---- */

/* DuckDB does not count what sources allocate. A plan's tables of `latest` share half of the limit. */
static int64_t share_of_key_memory(const struct sql_query *query) {
    const struct sql_plan *plan = query->execution.plan;
    int tables = 0;
    for (int i = 0; i < plan->scans_n; i++)
        tables += kstr_is(kstr_of(plan->scans[i].relation->schema), "latest");
    return query->engine->memory_bytes / 2 / (tables ?: 1);
}

struct sql_scan_request scan_site_request(const struct scan_site *site) {
    const struct sql_execution *execution = &site->query->execution;
    return (struct sql_scan_request){
        .columns = site->columns,
        .columns_n = site->columns_n,
        .bounds = site->bounds,
        .bounds_n = site->bounds_n,
        .top = sql_plan_top(&execution->plan->scans[site->number], execution->parameters),
        .context = execution->context,
        .key_bytes = share_of_key_memory(site->query),
    };
}

static void close_run(void *data) {
    struct scan_run *run = data;
    struct scan_site *site = run->site;
    mutex_lock(&site->query->lock);
    if (site->run == run) site->run = NULL;
    site->has_ended = true;
    mutex_unlock(&site->query->lock);

    if (run->scan) run->relation->source->close(run->scan);
    free(run->places);
    free(run);
}

/* All runs of a site want the same columns. Under the query's lock. */
static void choose_columns(struct scan_run *run, struct duck_info *info) {
    struct scan_site *site = run->site;
    for (int i = 0; i < run->vectors_n; i++) {
        uint64_t declared = 0;
        duck.table_function_init_global_get_column_index(info, (uint64_t)i, &declared, NULL);
        ASSERT(declared <= (uint64_t)run->relation->columns_n);
        run->places[i] = -1;
        if (!declared) continue;

        int column = (int)declared - 1, place = 0;
        while (place < site->columns_n && site->columns[place] != column) place++;
        if (place == site->columns_n) site->columns[site->columns_n++] = column;
        run->places[i] = place;
    }
    site->has_begun = true;
    run->request = scan_site_request(site);
}

static void open_run(struct duck_info *info, struct duck_context *context, struct duck_error **failure) {
    void *data;
    uint64_t vectors_n;
    if (duck.table_function_init_global_get_bind_data(info, &data, failure) ||
        duck.table_function_init_global_get_column_count(info, &vectors_n, failure))
        return;

    struct scan_site *site = data;
    struct sql_query *query = site->query;
    struct scan_run *run = xcalloc(1, sizeof *run);
    run->site = site;
    run->relation = query->execution.plan->scans[site->number].relation;
    run->vectors_n = (int)vectors_n;
    run->places = xcalloc(vectors_n, sizeof *run->places);
    duck.table_function_init_global_set_global_state(info, &(struct duck_opaque){run, close_run, NULL}, NULL);

    mutex_lock(&query->lock);
    choose_columns(run, info);
    mutex_unlock(&query->lock);
    if (query->is_explained) return;

    struct sql_error error;
    struct sql_scan *scan;
    if (run->relation->source->open(run->relation, &run->request, &scan, &error)) {
        failure_raise(failure, &error);
        return;
    }
    run->scan = scan;
    if (scan->parts > 1)
        duck.table_function_init_global_set_max_threads(info, (uint64_t)scan->parts, failure);

    mutex_lock(&query->lock);
    site->run = run;
    mutex_unlock(&query->lock);
}

/* Under the query's lock. */
static double site_progress(const struct scan_site *site) {
    struct scan_run *run = site->run;
    if (!run) return site->has_ended;

    int ended = atomic_load(&run->ended_parts);
    if (ended >= run->scan->parts) return 1;
    if (run->relation->source->progress) return run->relation->source->progress(run->scan);
    return (double)ended / run->scan->parts;
}

double sql_query_progress(struct sql_query *query) {
    double done = 0, all = 0;
    mutex_lock(&query->lock);
    for (const struct scan_site *site = query->sites; site; site = site->next) {
        if (site->is_dropped && !site->has_begun) continue;

        int64_t rows = query->execution.plan->scans[site->number].relation->estimated_rows;
        double weight = rows > 0 ? (double)rows : 1;
        done += weight * site_progress(site);
        all += weight;
    }
    mutex_unlock(&query->lock);
    return all > 0 ? done / all : 0;
}

/* ---- a thread's rows ---- */

static void close_reader(void *data) {
    struct scan_reader *reader = data;
    arena_free(&reader->texts);
    free(reader->values);
    free((void *)reader->columns);
    free(reader);
}

static void open_reader(struct duck_info *info, struct duck_context *context, struct duck_error **failure) {
    void *run;
    if (duck.table_function_init_local_get_global_state(info, &run, failure)) return;

    struct scan_reader *reader = malloc(sizeof *reader);
    if (!reader) {
        raise_memory(failure);
        return;
    }
    reader->run = run;
    reader->part = 0;
    reader->is_in_part = false;
    arena_init_with(&reader->texts, reader->first_texts, sizeof reader->first_texts, ENGINE_ARENA_MAX);

    size_t n = (size_t)reader->run->request.columns_n;
    reader->columns = (struct sql_value **)calloc(n + 1, sizeof(struct sql_value *));
    reader->values = malloc((n * SQL_ROWS_MAX + 1) * sizeof *reader->values);
    if (!reader->columns || !reader->values) {
        close_reader(reader);
        raise_memory(failure);
        return;
    }

    for (size_t i = 0; i < n; i++) reader->columns[i] = reader->values + i * SQL_ROWS_MAX;
    struct duck_opaque state = {reader, close_reader, NULL};
    duck.table_function_init_local_set_local_state(info, &state, NULL);
}

/* Gives no rows when no part is left. */
static int read_rows(struct scan_reader *reader, struct sql_rows *rows, struct sql_error *error) {
    struct scan_run *run = reader->run;
    *rows = (struct sql_rows){.columns = reader->columns, .arena = &reader->texts};

    while (run->scan && !rows->n) {
        if (query_is_cancelled(run->site->query)) return failure_cancelled(error);
        if (!reader->is_in_part) {
            int part = atomic_fetch_add(&run->next_part, 1);
            if (part >= run->scan->parts) break;
            reader->part = part;
        }

        arena_reset(&reader->texts);
        if (run->relation->source->read(run->scan, reader->part, rows, error)) return OE_INVALID;
        ASSERT(0 <= rows->n && rows->n <= SQL_ROWS_MAX);
        reader->is_in_part = rows->n > 0;
        if (!rows->n) atomic_fetch_add(&run->ended_parts, 1);
    }
    return 0;
}

static int fill_chunk(const struct scan_run *run, const struct sql_rows *rows, struct duck_data_chunk *chunk,
                      struct sql_error *error) {
    for (int i = 0; i < run->vectors_n; i++) {
        int place = run->places[i];
        uint32_t type = place < 0 ? SQL_BOOL : run->relation->columns[run->request.columns[place]].type.oid;

        struct duck_error *failure = NULL;
        struct duck_vector *vector;
        struct vector_writer writer;
        if (duck.data_chunk_get_vector(chunk, (uint64_t)i, &vector, &failure))
            return failure_report(&failure, error);
        if (vector_writer_open(&writer, vector, type, 0, (uint64_t)rows->n, error)) return OE_INVALID;

        if (place < 0)
            memset(writer.data, true, (size_t)rows->n);
        else if (vector_write(&writer, 0, rows->columns[place], rows->n, error))
            return OE_INVALID;
    }
    return 0;
}

static void produce_chunk(struct duck_info *info, struct duck_context *context, struct duck_error **failure) {
    void *data;
    struct duck_data_chunk *chunk;
    if (duck.table_function_exec_get_local_state(info, &data, failure) ||
        duck.table_function_exec_get_output_chunk(info, &chunk, failure))
        return;

    struct scan_reader *reader = data;
    struct sql_rows rows;
    struct sql_error error;
    if (read_rows(reader, &rows, &error) || (rows.n && fill_chunk(reader->run, &rows, chunk, &error)))
        failure_raise(failure, &error);
}

static void tell_batch(struct duck_info *info, struct duck_context *context, struct duck_error **failure) {
    void *data;
    if (duck.table_function_partition_data_get_local_state(info, &data, failure)) return;

    const struct scan_reader *reader = data;
    duck.table_function_partition_data_set_batch_index(info, (uint64_t)reader->part, failure);
}

int scan_register(struct sql_engine *engine, struct duck_connection *connection,
                  struct duck_error **failure) {
    struct duck_str name = duck_str_of("ottla_scan"), parameter = duck_str_of("number");
    struct duck_table_function *function = NULL;
    struct duck_function_signature *signature;
    int code =
        duck.table_function_create(engine->types.factory, &function, failure) ||
        duck.table_function_set_name(function, &name, failure) ||
        duck.table_function_get_signature(function, &signature, failure) ||
        duck.function_signature_add_parameter(signature, &parameter, engine->types.plain[SQL_STORE_INT4],
                                              NULL, DUCK_FUNCTION_PARAMETER_KIND_POSITIONAL_ONLY, failure) ||
        duck.table_function_set_user_data(function, &(struct duck_opaque){.ptr = engine}, failure) ||
        duck.table_function_set_projection_pushdown(function, true, failure) ||
        duck.table_function_set_bind_callback(function, bind_scan, failure) ||
        duck.table_function_set_filter_pushdown_callback(function, bounds_from_filters, failure) ||
        duck.table_function_set_init_global_callback(function, open_run, failure) ||
        duck.table_function_set_init_local_callback(function, open_reader, failure) ||
        duck.table_function_set_exec_callback(function, produce_chunk, failure) ||
        duck.table_function_set_partition_data_callback(function, tell_batch, failure) ||
        duck.connection_register_table_function(connection, function, failure);
    duck.table_function_destroy(&function);
    return code;
}
