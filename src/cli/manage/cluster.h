/* ottla cluster. */
#ifndef OTTLA_CLI_MANAGE_CLUSTER_H
#define OTTLA_CLI_MANAGE_CLUSTER_H

#include "cli/command.h"

struct move_to;

int cluster_health(struct cli *c);
int cluster_leaders(struct cli *c, struct admin *a);
int cluster_disks(struct cli *c, struct admin *a);
int cluster_clients(struct cli *c);
extern const struct cli_option cluster_clients_options[];
int cluster_elect(struct cli *c);
/* With --unclean, for these n partitions. Returns the exit status. */
int cluster_elect_unclean(const struct cli *c, const struct admin *a, const struct move_to *v, int n);
int cluster_maintenance(struct cli *c);
int cluster_decommission(struct cli *c);
int cluster_resume(struct cli *c, struct admin *admin);
int cluster_compare(struct cli *c);
extern const struct cli_option cluster_compare_options[];

#endif
