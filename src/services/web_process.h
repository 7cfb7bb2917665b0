/* The web process, `ottla web`: it puts the services (registry, alerts, REST, console) on their host, and
 * serves them by HTTP. It also takes the connections of SQL. It sees only what any Kafka client sees, and
 * stored keys if a node sends them. One thread opens and closes it. */
#ifndef OTTLA_SERVICES_WEB_PROCESS_H
#define OTTLA_SERVICES_WEB_PROCESS_H

#include "base/strbuf.h"
#include "kafka/config/config.h"
#include "services/http/server.h"
#include "services/sql/wire/server.h"

struct web_process;

/* What the cluster and the settings point to lives as long as the web process. */
struct web_process_options {
    struct web_cluster cluster;
    struct config_layer settings;   /* all that cluster.get knows */
    struct web_server_options http; /* listeners NULL: only SQL is served */
    struct sql_server_options sql;  /* listeners NULL: only the console runs SQL */
    struct web_figures *figures;
    bool supervised; /* a server has started it, and would only start it again if it failed */
};

/* Listens and serves. 0, or an error with one line in *error. */
int web_process_open(const struct web_process_options *o, struct web_process **out, struct strbuf *error);
/* "http://127.0.0.1:8080/" of the i-th listener; NULL: there are fewer. */
const char *web_process_address(const struct web_process *web, int i);
/* The same for SQL: "postgresql://127.0.0.1:5432/ottla". */
const char *web_process_sql_address(const struct web_process *web, int i);
/* As service_host_address_space. */
int64_t web_process_address_space(const struct web_process *web);
/* Ends the answers that are still streaming. */
void web_process_close(struct web_process *web);

#endif
