/* Serves the agent's metrics at /metrics, on a thread of its own: a scrape is answered also while the agent
 * waits for the cluster. The functions are for the agent's thread. */
#ifndef OTTLA_SERVICES_COLLECT_EXPORTER_H
#define OTTLA_SERVICES_COLLECT_EXPORTER_H

#include "services/collect/status.h"

struct exporter;

/* address: HOST:PORT. NULL with one line in *error. */
struct exporter *exporter_start(const char *address, struct strbuf *error);
/* From now on, scrapes get this status. */
void exporter_update(struct exporter *e, struct agent_status *status);
void exporter_stop(struct exporter *e); /* NULL is allowed */

#endif
