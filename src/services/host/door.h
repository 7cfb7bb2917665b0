/* The door: the web server for a cluster's console and REST API. It is a separate process (`ottla web`), and
 * sees only what any Kafka client sees. */
#ifndef OTTLA_SERVICES_HOST_DOOR_H
#define OTTLA_SERVICES_HOST_DOOR_H

#include "base/strbuf.h"
#include "kafka/config/config.h"
#include "services/host/users.h"

struct door;

struct door_options {
    const char *listeners;        /* "HTTP://host:port,HTTPS://…"; port 0: any free one */
    struct web_cluster cluster;   /* what it points to lives as long as the door */
    struct config_layer settings; /* all that cluster.get knows; it lives as long, too */
    /* The settings of the certificate for HTTPS, ssl.keystore.…, of what cluster.from points to. */
    const char *(*certificate)(const void *from, const char *name);
    const char *names; /* extra host names, separated by commas; NULL: none */
    bool open_to_all;  /* serve other machines, too, though nobody logs in */
    bool kept;         /* a server has started it, and would only start it again if it failed */
};

/* Listens and serves. 0, or an error with one line in *error. */
int door_open(const struct door_options *o, struct door **out, struct strbuf *error);
/* "http://127.0.0.1:8080/" of the i-th listener; NULL: there are fewer. */
const char *door_address(const struct door *d, int i);
/* Ends the answers that go on. */
void door_close(struct door *d);

#endif
