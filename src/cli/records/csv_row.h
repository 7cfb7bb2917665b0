/* Splits the lines of a CSV file (RFC 4180) into rows and cells. One owner. */
#ifndef OTTLA_CLI_RECORDS_CSV_ROW_H
#define OTTLA_CLI_RECORDS_CSV_ROW_H

#include "base/kstr.h"
#include "base/vec.h"
#include "cli/records/lines.h"

#define CSV_SEPARATORS ",;\t|"
enum { CSV_SHOWN = 60 }; /* bytes of a cell in a message */

struct csv_dialect {
    char separator;
    bool has_spaces;   /* after its separators, which are then no data */
    bool has_one_line; /* a quote must be closed in the line that opens it */
};

struct csv_cell {
    size_t at, len; /* in the row's `bytes` */
    bool is_null;   /* it is empty, and has no quotes */
};

struct csv_row {
    struct lines *lines; /* borrowed */
    int64_t line;        /* where the row begins */
    VEC(struct csv_cell) cells;
    struct strbuf bytes; /* their texts, each with a NUL after it */
};

void csv_row_init(struct csv_row *row, struct lines *lines);
void csv_row_free(struct csv_row *row);

/* Splits the row that begins with the last line. Neither function returns READ_BAD_RECORD. */
enum read_result csv_row_split(struct csv_row *row, struct csv_dialect dialect);
/* Reads the next row that is not empty. It skips the line `header`, which joined files repeat, unless that is
 * NULL. */
enum read_result csv_row_next(struct csv_row *row, struct csv_dialect dialect, const char *header);
/* READ_BAD_RECORD unless the row has that many cells. Null ones may follow. */
enum read_result csv_row_check_width(struct csv_row *row, int least, int most);

/* The text of a cell without the blanks around it, which are cut off in place. */
const char *csv_row_trim(struct csv_row *row, int index);

static inline struct kstr csv_row_text(const struct csv_row *row, int index) {
    return (struct kstr){row->bytes.s + row->cells.at[index].at, (int32_t)row->cells.at[index].len};
}

#endif
