/* CREATE, ALTER and DROP CONTINUOUS QUERY, with the login of the session that asks. They take effect at once,
 * and are part of no transaction. One thread; blocks. */
#ifndef OTTLA_SERVICES_SQL_CONTINUOUS_MANAGE_H
#define OTTLA_SERVICES_SQL_CONTINUOUS_MANAGE_H

#include "services/sql/continuous/sink.h"

/* node: the statement's members (grammar.h). *notice gets a message if there is something to tell. */
struct sql_command {
    const struct jvalue *node;
    struct sql_tables *tables;
    const struct sql_context *context;
    const char *renewer; /* the user of the web processes (rights.h); may be NULL */
    struct sql_error *notice;
};

/* stream: open for the statement's query. sink: prepared with the stream's first step. The tables'
 * transaction has no rows. */
int sql_continuous_create(const struct sql_command *command, struct sql_stream *stream,
                          const struct sql_sink *sink, struct sql_error *error);
/* These two return when the query has stopped, or after some seconds with a notice. */
int sql_continuous_alter(const struct sql_command *command, struct sql_error *error);
int sql_continuous_drop(const struct sql_command *command, struct sql_error *error);

/* After CREATE or RESUME: may wait some seconds. true: no web process was seen to run queries, and
 * *warning says what to do. */
bool sql_continuous_stays_waiting(const struct sql_command *command, struct sql_error *warning);

#endif
