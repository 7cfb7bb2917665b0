/* What a node does when one of its parts reports an event (struct node_hooks). */
#ifndef OTTLA_NODE_SERVER_LIFECYCLE_HOOKS_H
#define OTTLA_NODE_SERVER_LIFECYCLE_HOOKS_H

#include "node/server/node.h"

extern const struct node_hooks lifecycle_hooks;

#endif
