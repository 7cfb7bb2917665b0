/* Records from CSV (RFC 4180), as the console exports it and as spreadsheets save it.
 * docs/reference/develop/records.md has the rules; the console's import (services/console/pages/csv.js)
 * follows the same. One owner. */
#ifndef OTTLA_CLI_RECORDS_PRODUCE_CSV_H
#define OTTLA_CLI_RECORDS_PRODUCE_CSV_H

#include "base/vec.h"
#include "cli/records/lines.h"
#include "cli/records/produce.h"

enum csv_column {
    CSV_KEY,
    CSV_VALUE,
    CSV_HEADERS,
    CSV_PARTITION,
    CSV_TIME,
    CSV_ENCODING,
    CSV_OFFSET,
    CSV_COLUMNS
};

struct csv_cell;

struct csv_reader {
    struct lines *lines; /* borrowed */
    int64_t line;        /* where the last row begins */
    bool has_tombstones;

    /* From the header: */
    char separator;           /* 0: it has not been read */
    bool has_spaces;          /* after its separators, so those of other rows are no data */
    int columns[CSV_COLUMNS]; /* the index of each; -1: there is none */
    int width;                /* cells, up to the last that has a name */
    char *header;

    VEC(struct csv_cell) cells; /* of the last row */
    struct strbuf bytes;        /* their texts, each with a NUL after it */
};

void csv_reader_init(struct csv_reader *c, struct lines *lines);
void csv_reader_free(struct csv_reader *c);
/* Fills in a record that has been reset. It borrows from the reader until the next call. */
enum read_result csv_reader_next(struct csv_reader *c, struct produce_record *r);

#endif
