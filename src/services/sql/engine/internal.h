/* What the engine's files share.
 *
 * Three kinds of threads run here. The engine's thread, which is its caller's, plans each query, and so runs
 * all callbacks that bind. DuckDB's workers execute it together with that thread, and continue between two
 * calls until the result's buffer is full. The watcher interrupts a query that has been cancelled. */
#ifndef OTTLA_SERVICES_SQL_ENGINE_INTERNAL_H
#define OTTLA_SERVICES_SQL_ENGINE_INTERNAL_H

#include "base/io/fs/private_dir.h"
#include "base/io/thread.h"
#include "services/sql/engine/engine.h"
#include "services/sql/engine/failure.h"
#include "services/sql/engine/vector.h"

/* The most that the texts and arrays of one row may take, or those of the rows of one read. */
#define ENGINE_ARENA_MAX ((size_t)1 << 30)

struct sql_engine {
    struct duck_environment *environment;
    struct duck_instance *instance;
    struct vector_types types;
    const struct private_dir *spill;
    struct private_dir own_spill; /* unless the limits have one */
    int64_t memory_bytes, spill_reserve_bytes;
    char *output_path;        /* or NULL */
    struct sql_query *direct; /* for sql_engine_run, or NULL */

    struct thread watcher;
    struct mutex lock;
    struct cond changed;
    /* Under the lock; the engine's thread alone writes `running`, and reads it without. */
    struct sql_query *running; /* the query for which that thread is inside DuckDB, or NULL */
    bool has_watcher, is_watcher_idle, is_closing;
};

/* One use of ottla_scan in DuckDB's plan. DuckDB may copy a part of its plan, and give each copy other
 * filters, so a scan of our plan can have several of these. They lie in the query's arena. */
struct scan_site {
    struct sql_query *query;
    int number; /* which of the plan's scans it belongs to */
    const struct sql_bound *bounds;
    int bounds_n;
    struct scan_site *next;

    /* Under the query's lock. */
    bool is_dropped; /* from DuckDB's plan */
    bool has_begun, has_ended;
    int *columns; /* those that are wanted, once it has begun */
    int columns_n;
    struct scan_run *run; /* the newest, while it is open */
};

/* What ottla_call's first argument stands for. */
struct call_site {
    const struct sql_query *query;
    const struct sql_call *call;
};

struct sql_query {
    struct sql_engine *engine;
    struct sql_execution execution;
    struct arena arena; /* the engine's thread */
    struct call_site *calls;
    bool is_explained;   /* its scans give no rows, and it calls no volatile function */
    int64_t deadline_ms; /* in clock_mono_ms; 0: none */
    bool lacks_space;    /* the watcher sets it, while this is the engine's `running` */

    struct mutex lock;
    struct scan_site *sites; /* under the lock; the newest first */

    struct duck_connection *connection;
    struct duck_result *result;
    struct duck_data_chunk *chunk;
    uint64_t chunk_rows, next_row;
    struct vector_reader *readers;
    struct sql_value *row;
    struct arena row_arena;
};

static inline bool query_is_cancelled(const struct sql_query *query) {
    const atomic_bool *is_cancelled = query->execution.context->is_cancelled;
    return is_cancelled && atomic_load_explicit(is_cancelled, memory_order_relaxed);
}

/* ---- engine.c ---- */

/* Around each call of DuckDB that may take long, or bind. */
void engine_enter(struct sql_query *query);
void engine_leave(struct sql_query *query);
/* For a callback that binds one of our functions: the query, and the function's first argument. NULL: it has
 * failed the callback. */
struct sql_query *engine_find_bound_query(struct duck_info *arguments, int *number,
                                          struct duck_error **failure);

/* ---- query.c ---- */

/* A query that runs nothing yet. The caller ends it with sql_query_end, also after a failure. */
int query_create(struct sql_engine *engine, const struct sql_execution *execution, struct sql_query **out,
                 struct sql_error *error);
/* Plans and starts a statement that may use the plan's scans, calls and parameters. Ends the one before. */
int query_start(struct sql_query *query, const char *text, struct sql_error *error);
/* Does a bounded piece of work. Then the query may have a `chunk`, and without one *has_ended says why. */
int query_step(struct sql_query *query, bool *has_ended, struct sql_error *error);
/* Steps until there is a chunk or the statement has ended. */
int query_fetch(struct sql_query *query, struct sql_error *error);

/* ---- our functions in DuckDB; those that register return DuckDB's code ---- */

int scan_register(struct sql_engine *engine, struct duck_connection *connection, struct duck_error **failure);
int call_register(struct sql_engine *engine, struct duck_connection *connection, struct duck_error **failure);
int numeric_sum_register(struct sql_engine *engine, struct duck_connection *connection,
                         struct duck_error **failure);

/* What the site's source is asked for. The site must have begun. */
struct sql_scan_request scan_site_request(const struct scan_site *site);
/* The callback that is offered a scan's filters, and sets its site's bounds. */
duck_callback bounds_from_filters;

#endif
