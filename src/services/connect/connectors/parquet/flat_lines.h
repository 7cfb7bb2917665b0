/* Gives DuckDB the rows of a file whose lines are JSON objects without nested values, except for a record's
 * headers. Its own read_json takes more time and memory, because it builds a tree of each line. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_PARQUET_FLAT_LINES_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_PARQUET_FLAT_LINES_H

#include <limits.h>

#include "base/strbuf.h"
#include "services/sql/values/value.h"

struct sql_engine;

/* The rows in a statement. The members are its columns c0, c1 and so on. */
#define FLAT_LINES_TABLE "ottla_scan(0)"

enum { FLAT_LINES_MEMBERS_MAX = 256 };

/* Two members with one name give the keys and the values of a list such as
 *     [{"key":"a","value":"b"},{"key":"c"}]
 * It has no blanks, and its values are from parquet_write_bytes. A missing list is empty. */
enum { FLAT_HEADER_KEYS = SQL_TEXT_ARRAY, FLAT_HEADER_VALUES = 1001 /* bytea[] */ };

/* It has no pointers, since it is sent to another process. */
struct flat_lines {
    char path[PATH_MAX];
    int members_n;
    struct flat_member {
        char name[12];
        uint32_t type; /* SQL_BOOL, SQL_INT8, SQL_FLOAT8, SQL_TEXT or FLAT_HEADER_* */
    } members[FLAT_LINES_MEMBERS_MAX];
};

/* Runs a statement that reads FLAT_LINES_TABLE once and gives a VARCHAR, which is appended. A missing member
 * is null, and one that does not fit its type is an error. Blocks; the engine's thread. */
int flat_lines_query(struct sql_engine *engine, const struct flat_lines *lines, const char *statement,
                     struct strbuf *result, struct sql_error *error);

#endif
