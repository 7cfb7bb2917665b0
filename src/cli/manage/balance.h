/* ottla cluster balance. */
#ifndef OTTLA_CLI_MANAGE_BALANCE_H
#define OTTLA_CLI_MANAGE_BALANCE_H

#include "cli/command.h"

struct balance_plan;

extern const struct cli_option cluster_balance_options[];
int cluster_balance(struct cli *c);

/* These print the loads before and after a plan to stdout. The JSON has the moves, too. */
void balance_print_plan(const struct balance_plan *plan);
void balance_print_plan_json(const struct balance_plan *plan);

#endif
