/* Finds the symptoms in how a client's connection ends: a producer leaves right after an error, a client
 * gives up waiting for an answer, or its connections keep being cut. Programs that connect, do their work and
 * leave have no symptom. */
#ifndef OTTLA_NODE_SERVER_OBSERVE_CLIENTS_DISCONNECTS_H
#define OTTLA_NODE_SERVER_OBSERVE_CLIENTS_DISCONNECTS_H

struct connection;

/* Loop thread. why: the broker's reason to close it; NULL: the other side has. Only the first call counts. */
void disconnects_note(struct connection *c, const char *why);

#endif
