/* The web process's part in continuous queries: a thread that follows the definitions, keeps a worker
 * (worker.h) running for each, and reports their failures. It reads no SQL. One thread opens and closes
 * it. */
#ifndef OTTLA_SERVICES_SQL_CONTINUOUS_RUN_SUPERVISOR_H
#define OTTLA_SERVICES_SQL_CONTINUOUS_RUN_SUPERVISOR_H

#include "services/sql/wire/server.h"

struct sql_supervisor;

/* Borrows what the options and the cluster point to. address: of a SQL listener, whose port distinguishes
 * this process from others on the machine; may be NULL. *out may be NULL: this process has no login to run
 * queries with. 0, or an error with one line in *error. */
int sql_supervisor_open(const struct sql_server_options *options, const struct web_cluster *cluster,
                        bool users_log_in, const char *address, struct sql_supervisor **out,
                        struct strbuf *error);
/* The first tells the workers to stop, and the second waits for that. Both allow NULL. */
void sql_supervisor_stop(struct sql_supervisor *supervisor);
void sql_supervisor_close(struct sql_supervisor *supervisor);

#endif
