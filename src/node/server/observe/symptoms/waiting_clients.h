/* Finds the clients that are waiting right now, for an answer or for the end of a throttle. A request that
 * never ends would otherwise leave no symptom. It runs only when somebody asks, so waiting needs no timer. */
#ifndef OTTLA_NODE_SERVER_OBSERVE_SYMPTOMS_WAITING_CLIENTS_H
#define OTTLA_NODE_SERVER_OBSERVE_SYMPTOMS_WAITING_CLIENTS_H

struct request;

/* In the handler of r: visits each network loop, notes the symptoms, and then resumes r with `done`. */
void waiting_clients_note(struct request *r, void (*done)(struct request *r));

#endif
