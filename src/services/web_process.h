/* The web process, `ottla web`: it opens the services of each cluster (cluster_services.h), and serves them
 * by HTTP. It also takes the connections of SQL. It sees only what any Kafka client sees, and
 * stored keys if a node sends them. One thread opens and closes it. */
#ifndef OTTLA_SERVICES_WEB_PROCESS_H
#define OTTLA_SERVICES_WEB_PROCESS_H

#include "services/cluster_services.h"

struct web_process;

/* The options, and what they point to, live as long as the web process. */
struct web_process_options {
    struct web_server_options http; /* listeners NULL: only SQL is served */
    struct cluster_options own;     /* its settings are also those of the server */
    const char *metrics_address;    /* HOST:PORT that serves only /metrics; or NULL */
    bool has_own_cluster;           /* false: it only serves the others */

    /* One whose cluster.bootstrap is NULL has wrong settings. It is listed, but not served. */
    const struct cluster_options *others;
    int others_n;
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
