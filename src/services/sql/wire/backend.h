/* The process of one connection. The web process starts it for a client that has logged in, and passes the
 * bytes between the two (connection.h). */
#ifndef OTTLA_SERVICES_SQL_WIRE_BACKEND_H
#define OTTLA_SERVICES_SQL_WIRE_BACKEND_H

struct config_outside;

/* Serves the connection until it ends. Call it before any thread starts. 0, also if the client has got an
 * error; OE_INVALID: the web process has not started this process. */
int sql_backend_run(const struct config_outside *outside);

#endif
