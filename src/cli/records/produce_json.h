/* Finds the JSON values in a file: one on each line, the items of an array, or objects over several lines as
 * `jq .` prints them. It does not check them. One owner. */
#ifndef OTTLA_CLI_RECORDS_PRODUCE_JSON_H
#define OTTLA_CLI_RECORDS_PRODUCE_JSON_H

#include "cli/records/lines.h"

struct json_reader {
    struct lines *lines; /* borrowed */
    /* For a file that begins with `[`: may this line be one record? NULL: never, so the items are records. */
    bool (*takes_array)(void *ctx, const char *line, size_t n);
    void *ctx;
    bool gives_blank_lines; /* as empty values */

    /* The last value, with a NUL after it. */
    const char *text;
    size_t len;
    int64_t line; /* where it begins */
    int64_t item; /* from 1, if it is in the line in which its array begins; else 0 */

    const char *at, *end; /* what is left of the line */
    int64_t array_line;   /* where the open array begins; 0: there is none */
    int64_t items;
    bool has_values_by_line;
    struct strbuf joined;
};

void json_reader_init(struct json_reader *j, struct lines *lines);
void json_reader_free(struct json_reader *j);
/* Never READ_BAD_RECORD. */
enum read_result json_reader_next(struct json_reader *j);

#endif
