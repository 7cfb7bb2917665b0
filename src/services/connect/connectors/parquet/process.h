/* DuckDB in a process of its own, which reads and writes Parquet for a task. So its memory has a hard limit
 * and is given back, a fault in it ends no other task, and a task that stops need not wait. It belongs to the
 * task's thread, and calls block. Errors are those of data/error.h, but never OE_MALFORMED. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_PARQUET_PROCESS_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_PARQUET_PROCESS_H

#include "base/strbuf.h"
#include "services/connect/interfaces/task.h"

struct flat_lines;
struct parquet_process;

/* Joins and sorts take all the memory that they may before they spill. A copy takes only what its rows need,
 * but cannot spill those. */
enum parquet_memory {
    PARQUET_MEMORY_USUAL,
    /* For joins and sorts. If it is too little, as for very large keys, the statement runs again with the
     * usual limit. It gets that at once if the disk has little room to spill. */
    PARQUET_MEMORY_LITTLE,
    PARQUET_MEMORY_AMPLE, /* for a copy of rows */
};

/* With this option, `ottla web` calls parquet_process_run. */
#define PARQUET_PROCESS_OPTION "parquet-writer"

/* Is DuckDB installed? It is not loaded. 0 or OE_INVALID. Any thread. */
int parquet_process_check(struct connect_error *error);

/* folder: an existing private folder (base/io/fs/private_dir.h). The process can reach only the files beneath
 * it, and spills there. It has one thread, so a scan keeps the order of its files and rows. input_bytes: the
 * most JSON that one statement will read; the memory limit grows with it. */
int parquet_process_start(struct connect_task *task, const char *folder, int64_t input_bytes,
                          struct parquet_process **out, struct connect_error *error);
/* Runs one statement in DuckDB's dialect. Tables and views last as long as the process. If `result` is not
 * NULL, the statement must give one row with one VARCHAR, which overwrites it; null is "". After an error the
 * process can only be stopped. */
int parquet_process_query(struct parquet_process *process, const char *statement, struct strbuf *result,
                          struct connect_error *error);
/* The same with another memory limit than the usual one. lines: those that the statement reads
 * (flat_lines.h), and then it must have a result; or NULL. */
int parquet_process_query_with(struct parquet_process *process, enum parquet_memory memory,
                               const struct flat_lines *lines, const char *statement, struct strbuf *result,
                               struct connect_error *error);
/* NULL is allowed. */
void parquet_process_stop(struct parquet_process *process);

/* The whole life of that process. 0, or OE_INVALID if it has never run a statement. */
int parquet_process_run(void);

/* Appends a string literal, with the quote ', or a name, with the quote ". Pure. */
void parquet_quote(const char *text, char quote, struct strbuf *out);

#endif
