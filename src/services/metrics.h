/* The metrics of the web process. Any thread. */
#ifndef OTTLA_SERVICES_METRICS_H
#define OTTLA_SERVICES_METRICS_H

#include "base/metrics/text.h"

struct service_host;

/* They need no login, so with logins they name no connector. */
void web_metrics_write(const struct service_host *host, struct metric_text *out);

#endif
