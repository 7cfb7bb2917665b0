/* Asks other brokers whether a client that was sent to them has arrived
 * (node/server/observe/clients/arrivals.h). */
#ifndef OTTLA_NODE_SERVER_COORDINATION_ABSENTEES_H
#define OTTLA_NODE_SERVER_COORDINATION_ABSENTEES_H

struct absentee;
struct node;

/* Any thread. Copies the absentee, asks its brokers one after another, and ends with arrivals_settle. */
void absentees_ask(struct node *n, const struct absentee *a);

#endif
