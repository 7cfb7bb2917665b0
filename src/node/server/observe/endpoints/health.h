/* Readiness: does the node serve everything that it should? */
#ifndef OTTLA_NODE_SERVER_OBSERVE_ENDPOINTS_HEALTH_H
#define OTTLA_NODE_SERVER_OBSERVE_ENDPOINTS_HEALTH_H

#include <stdbool.h>

struct node;
struct strbuf;

/* {"status":"ready"|"not ready","causes":[…],"checks":{…}}. Any thread. */
bool health_ready(struct node *n, bool leaving, struct strbuf *json);

#endif
