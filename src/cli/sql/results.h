/* Prints the rows of statements to stdout. */
#ifndef OTTLA_CLI_SQL_RESULTS_H
#define OTTLA_CLI_SQL_RESULTS_H

#include "cli/output.h"
#include "services/sql/session/session.h"

enum results_format { RESULTS_TABLE, RESULTS_CSV, RESULTS_JSON, RESULTS_PARQUET /* the engine writes it */ };

struct results {
    enum results_format format;
    struct strbuf line, cell;
    VEC(char *) headings;
    struct table page; /* rows that wait until the widths of their columns are known */
    size_t page_bytes;
    VEC(int) widths;  /* the column widths of the rows that results_flush has printed */
    bool has_printed; /* something of this result */
};

void results_init(struct results *results, enum results_format format);
void results_free(struct results *results);

void results_begin(struct results *results, const struct sql_description *rows);
/* false: the row is too large. */
bool results_add(struct results *results, const struct sql_description *rows, const struct sql_value *values,
                 const struct sql_context *context);
/* For a statement that is still running: prints the rows that wait, and flushes stdout. */
void results_flush(struct results *results);
/* is_complete false: the statement has failed, and rows that still wait are dropped. Also without a
 * beginning. */
void results_end(struct results *results, bool is_complete);

#endif
