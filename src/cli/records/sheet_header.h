/* Finds the separator of a sheet, and the row that names its columns, from the shapes of its first rows. */
#ifndef OTTLA_CLI_RECORDS_SHEET_HEADER_H
#define OTTLA_CLI_RECORDS_SHEET_HEADER_H

#include "cli/records/csv_row.h"

/* *line: where the header begins, if the user has said so; otherwise 0, and it is set. Looks ahead, and
 * rewinds. READ_END: the file has no rows. READ_FAILED: none of them is a header. */
enum read_result sheet_find_header(struct csv_row *row, char *separator, int64_t *line);

#endif
