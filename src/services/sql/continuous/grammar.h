/* The statements that PostgreSQL's grammar lacks, and the nodes that they become:
 *
 *   SUBSCRIBE [WITH (options)] query                      SubscribeStmt: query, and the options
 *   CREATE [OR REPLACE] CONTINUOUS QUERY [IF NOT EXISTS] name [WITH (options)] AS insert
 *                                  CreateQueryStmt: query, text, name, replace, if_not_exists, the options
 *   ALTER CONTINUOUS QUERY [IF EXISTS] name PAUSE|RESUME  AlterQueryStmt: name, missing_ok, pause
 *   DROP CONTINUOUS QUERY [IF EXISTS] name                DropQueryStmt: name, missing_ok
 *
 * Each option is a text under its own name.
 * SUBSCRIBE may also stand in COPY, DECLARE and EXPLAIN, and CREATE in EXPLAIN. One thread. */
#ifndef OTTLA_SERVICES_SQL_CONTINUOUS_GRAMMAR_H
#define OTTLA_SERVICES_SQL_CONTINUOUS_GRAMMAR_H

#include "services/sql/compiler/compiler.h"

/* As sql_parse. */
int sql_parse_extended(const char *text, struct arena *arena, struct sql_statement **statements, int *n,
                       struct sql_error *error);

#endif
