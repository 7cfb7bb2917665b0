/* Answers the controller's questions about configurations, from config/. Control thread. */
#ifndef OTTLA_NODE_SERVER_CONTROL_CONFIG_HOOKS_H
#define OTTLA_NODE_SERVER_CONTROL_CONFIG_HOOKS_H

#include "node/cluster/controller/controller.h"

struct node;

struct controller_hooks config_hooks(struct node *n);

#endif
