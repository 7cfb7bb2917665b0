/* The rules across a connector's common keys: names, classes, aliases, topics. For check.c. Pure. */
#ifndef OTTLA_SERVICES_CONNECT_PLUGINS_RULES_H
#define OTTLA_SERVICES_CONNECT_PLUGINS_RULES_H

#include "services/connect/plugins/check.h"

/* After the settings have been given to their sections. */
void connect_check_rules(struct connect_check *check);

#endif
