/* Which topics the sender of a request may see, for the regular expressions of consumer groups: they are
 * matched on a worker, often after the request has been answered. Source: TopicRegexResolver. */
#ifndef OTTLA_NODE_SERVER_COORDINATION_TOPIC_ACCESS_H
#define OTTLA_NODE_SERVER_COORDINATION_TOPIC_ACCESS_H

#include "node/coordinator/group/shard.h"

struct request;

/* Loop thread. In the request's arena; NULL: there is no authorizer. */
const struct group_client *topic_access_of(struct request *r);

#endif
