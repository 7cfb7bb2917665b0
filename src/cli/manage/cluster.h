/* ottla cluster. */
#ifndef OTTLA_CLI_MANAGE_CLUSTER_H
#define OTTLA_CLI_MANAGE_CLUSTER_H

#include "cli/command.h"

int cluster_health(struct cli *c);
int cluster_leaders(struct cli *c, struct admin *a);
int cluster_disks(struct cli *c, struct admin *a);
int cluster_elect(struct cli *c);
int cluster_decommission(struct cli *c);

#endif
