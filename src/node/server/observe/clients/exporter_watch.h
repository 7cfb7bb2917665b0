/* Notices that kafka_exporter watches the cluster while this node serves metrics by the same names. Every
 * sum over them, such as a group's lag, is then twice too large. The exporter is known by its client id, and
 * asks each broker for its groups whenever it is scraped. Any thread. */
#ifndef OTTLA_NODE_SERVER_OBSERVE_CLIENTS_EXPORTER_WATCH_H
#define OTTLA_NODE_SERVER_OBSERVE_CLIENTS_EXPORTER_WATCH_H

#include <stdbool.h>

struct exporter_watch;
struct request;

enum { EXPORTER_HOST = 48 }; /* bytes, with the NUL */

struct exporter_watch *exporter_watch_create(void);
void exporter_watch_free(struct exporter_watch *w); /* NULL is allowed */

/* A client has sent ListGroups. */
void exporter_watch_request(struct exporter_watch *w, const struct request *r);
/* The node is scraped, with kafka_exporter's names. Warns in the log when the duplication begins. */
void exporter_watch_scrape(struct exporter_watch *w);

/* Have both happened in the last five minutes? Then `host` gets the exporter's address. */
bool exporter_watch_is_duplicated(struct exporter_watch *w, char host[EXPORTER_HOST]);

#endif
