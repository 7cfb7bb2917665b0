/* Serves only /metrics, for the option --metrics, on threads of its own: a scrape is answered also while the
 * program waits for the cluster. One thread starts and stops it. */
#ifndef OTTLA_SERVICES_HOST_METRICS_SERVER_H
#define OTTLA_SERVICES_HOST_METRICS_SERVER_H

#include "base/metrics/text.h"

struct metrics_server;

struct metrics_source {
    const char *component;                                 /* for the log */
    void (*write)(void *context, struct metric_text *out); /* for each scrape, on the server's threads */
    void *context;
};

/* address: HOST:PORT. NULL with one line in *error. */
struct metrics_server *metrics_server_start(const char *address, struct metrics_source source,
                                            struct strbuf *error);
/* Afterwards the source is not called any more. NULL is allowed. */
void metrics_server_stop(struct metrics_server *server);

#endif
