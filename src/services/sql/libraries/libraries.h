/* The two libraries that SQL needs and a node does not. Only a process that runs statements loads them. Any
 * thread.
 *
 * They are looked for in $OTTLA_SQL_LIBRARIES if that is set. Otherwise in sql/ beside the program, where
 * `make sql` puts them, and then in ../lib/ottla/, where packages do. */
#ifndef OTTLA_SERVICES_SQL_LIBRARIES_LIBRARIES_H
#define OTTLA_SERVICES_SQL_LIBRARIES_LIBRARIES_H

#include "services/sql/values/error.h"

enum sql_library { SQL_LIBRARY_ENGINE /* DuckDB */, SQL_LIBRARY_PARSER /* libpg_query */ };

/* *handle: for dlsym; it stays loaded. 58P01: it is missing or does not load, and the message says how to get
 * it. */
int sql_library_load(enum sql_library library, void **handle, struct sql_error *error);
/* The same error if one of them is missing. Loads neither. */
int sql_libraries_check(struct sql_error *error);

#endif
