/* The web process: it serves a cluster's console and REST API. It is started as `ottla web`, and
 * sees only what any Kafka client sees. */
#ifndef OTTLA_SERVICES_WEB_PROCESS_H
#define OTTLA_SERVICES_WEB_PROCESS_H

#include "base/strbuf.h"
#include "kafka/config/config.h"
#include "services/host/users.h"

struct web_process;

struct web_process_options {
    const char *listeners;        /* "HTTP://host:port,HTTPS://…"; port 0: any free one */
    struct web_cluster cluster;   /* what it points to lives as long as the web process */
    struct config_layer settings; /* all that cluster.get knows; it lives as long, too */
    /* The settings of the certificate for HTTPS, ssl.keystore.…, of what cluster.from points to. */
    const char *(*certificate)(const void *from, const char *name);
    const char *names; /* extra host names, separated by commas; NULL: none */
    bool open_to_all;  /* serve other machines, too, though nobody logs in */
    bool kept;         /* a server has started it, and would only start it again if it failed */
};

/* Listens and serves. 0, or an error with one line in *error. */
int web_process_open(const struct web_process_options *o, struct web_process **out, struct strbuf *error);
/* "http://127.0.0.1:8080/" of the i-th listener; NULL: there are fewer. */
const char *web_process_address(const struct web_process *web, int i);
/* Ends the answers that go on. */
void web_process_close(struct web_process *web);

#endif
