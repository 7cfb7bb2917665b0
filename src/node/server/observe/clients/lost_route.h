/* Notices clients that have worked with a broker and reach it no more, for example because of a firewall.
 *
 * That broker sees only silence, as from an idle client. But the client keeps asking the others where its
 * leaders or its coordinator are. It has lost its route when all of this holds:
 *   1. A connection that had been working without such lookups has begun to repeat them every few seconds.
 *   2. The answers have no error, and name that broker.
 *   3. That broker runs, and has heard nothing from the client's host on this listener since about then.
 *
 * The result is the symptom "lost-route". */
#ifndef OTTLA_NODE_SERVER_OBSERVE_CLIENTS_LOST_ROUTE_H
#define OTTLA_NODE_SERVER_OBSERVE_CLIENTS_LOST_ROUTE_H

#include "node/server/observe/clients/arrivals.h"

/* Loop thread: an answer without errors sends the client to these brokers. They may be asked about it. */
void lost_route_note_lookup(struct request *r, const struct destinations *to);
/* Any thread: one of them has answered with the result of arrivals_silent_ms. */
void lost_route_judge(struct node *node, const struct absentee *client, int32_t broker, int64_t silent_ms);

#endif
