/* Runs plans on DuckDB. A process has one engine, which one thread uses, except where a function says
 * otherwise. Its own threads call the plan's sources and functions, also between two calls for rows.
 *
 * With $OTTLA_SQL_TRACE set, each plan's text goes to stderr, and errors have DuckDB's message as their
 * detail. */
#ifndef OTTLA_SERVICES_SQL_ENGINE_ENGINE_H
#define OTTLA_SERVICES_SQL_ENGINE_ENGINE_H

#include "services/sql/compiler/plan.h"

struct private_dir;
struct sql_engine;
struct sql_query;

#define SQL_SPILL_NAME "ottla-sql" /* for base/io/fs/private_dir.h */

struct sql_engine_limits {
    int64_t memory_bytes, spill_bytes;
    int threads;
    /* The one file that sql_engine_write_parquet may write. NULL for all but a user's own process. */
    const char *output_path;
    /* A query that has spilled fails with 53100 when less is free on that file system, which may also hold a
     * node's data. 0: as in private_dir_is_crowding. */
    int64_t spill_reserve_bytes;
    const char *folder; /* in place of an output_path: sql_engine_run may use all files beneath it */
    const struct private_dir *spill; /* borrowed; NULL: the engine reserves a folder itself */
};

/* Loads the library, and locks the engine away from files, the network and its own settings. If the library
 * is missing, the error names the command that gets it. */
int sql_engine_open(const struct sql_engine_limits *limits, struct sql_engine **out, struct sql_error *error);
/* After all its queries. Removes what it has spilled. NULL is allowed. */
void sql_engine_close(struct sql_engine *engine);

/* All borrowed until the query ends. */
struct sql_execution {
    const struct sql_plan *plan;
    const struct sql_value *parameters;
    const struct sql_context *context;
};

/* Several queries may be open at a time. */
int sql_query_begin(struct sql_engine *engine, const struct sql_execution *execution, struct sql_query **out,
                    struct sql_error *error);
/* *row: a value for each of the plan's columns, until the next call; NULL after the last. Blocks, and fails
 * with 57014 soon after the context says so. */
int sql_query_next(struct sql_query *query, const struct sql_value **row, struct sql_error *error);
/* From 0 to 1, by its scans. Any thread. */
double sql_query_progress(struct sql_query *query);
/* Also before the last row; it waits for the reads that have begun. NULL is allowed. */
void sql_query_end(struct sql_query *query);

/* Appends lines that say what each scan would read, and reads no rows. */
int sql_engine_explain(struct sql_engine *engine, const struct sql_execution *execution, struct strbuf *out,
                       struct sql_error *error);

/* Writes the result to the limits' output_path, and counts its rows. After a failure, the file may be missing
 * or incomplete. */
int sql_engine_write_parquet(struct sql_engine *engine, const struct sql_execution *execution, int64_t *rows,
                             struct sql_error *error);

/* Runs one statement in DuckDB's own dialect, on a connection that lasts as long as the engine. If `result`
 * is not NULL, the first column must be a VARCHAR, and its values are appended. */
int sql_engine_run(struct sql_engine *engine, const char *statement, struct strbuf *result,
                   struct sql_error *error);

#endif
