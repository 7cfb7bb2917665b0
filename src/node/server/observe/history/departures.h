/* Since when brokers have been out of service. A broker's history is only on that broker, so the sums of the
 * others lack its part before that time, and are complete after it. Any thread. */
#ifndef OTTLA_NODE_SERVER_OBSERVE_HISTORY_DEPARTURES_H
#define OTTLA_NODE_SERVER_OBSERVE_HISTORY_DEPARTURES_H

#include "api/describe_history.h"

struct event_log;
struct image;

/* Fills out->departures, from the arena: the fenced brokers, and those that this node has seen being
 * unregistered. False: the arena is full. */
bool departures_list(struct event_log *log, const struct image *image, struct arena *arena,
                     struct describe_history_response *out);

#endif
