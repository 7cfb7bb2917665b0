/* Turns what a backend answers to one statement, in PostgreSQL's protocol, into lines of JSON. Pure.
 *
 *   {"columns":[{"name":"total","type":"int8","table":16390}]}    table: an OID of pg_class; 0: computed
 *   ["12",null]                                                   a row; values are PostgreSQL's texts
 *   {"notice":{…}}                                                with the members of an error
 *
 * The last line is one of these:
 *
 *   {"end":"SELECT 2","more":false}      more: the limit has left rows out
 *   {"error":{"severity":"ERROR","state":"42703","message":"…","detail":"…","hint":"…","position":8}}
 *
 * `position` counts characters, from 1. If the columns come again, the statement has begun again, and the
 * rows before them do not count. */
#ifndef OTTLA_SERVICES_CONSOLE_API_SQL_LINES_H
#define OTTLA_SERVICES_CONSOLE_API_SQL_LINES_H

#include "base/json/json.h"

/* Begins as zeros, but for the limit. */
struct sql_lines {
    int64_t limit, rows;
    int attempts;     /* that have failed */
    bool has_started; /* the backend has answered the start-up message */
    bool must_repeat; /* this attempt has failed, but the next may not */
    char tag[64];
};

enum sql_lines_state {
    SQL_LINES_GO_ON,
    SQL_LINES_READY, /* send the statement, now or once more */
    SQL_LINES_ENDED, /* the last line is written */
};

/* A backend runs strangers' statements, so the message may be anything. */
enum sql_lines_state sql_lines_add(struct sql_lines *lines, char kind, struct kstr body, struct json *out);
/* Writes the last line. Returns SQL_LINES_ENDED. */
enum sql_lines_state sql_lines_fail(struct json *out, const char *state, const char *message);

#endif
