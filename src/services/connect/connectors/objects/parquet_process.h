/* Makes Parquet of rows (parquet_rows.h), in a process of its own for each object. So DuckDB's memory has a
 * hard limit and is given back, a fault in it ends no other task, and a task that stops need not wait. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_OBJECTS_PARQUET_PROCESS_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_OBJECTS_PARQUET_PROCESS_H

#include <stdatomic.h>

#include "services/connect/connectors/objects/range.h"
#include "services/connect/interfaces/task.h"

/* With this option, `ottla web` calls parquet_process_run. */
#define PARQUET_PROCESS_OPTION "parquet-writer"

/* Is DuckDB installed? It is not loaded. 0 or OE_INVALID. Any thread. */
int parquet_process_check(struct connect_error *error);

struct parquet_options {
    const struct output_format *format;
    bool infers_columns; /* parquet_infer.h */
    const char *codec;   /* as DuckDB names it */
};

/* Replaces the object's rows with the file. Blocks. */
int parquet_process_convert(struct range_object *object, const struct parquet_options *options,
                            struct connect_task *task, struct connect_error *error);

/* The whole life of that process. 0, or an error that it has sent to its parent. */
int parquet_process_run(void);

#endif
