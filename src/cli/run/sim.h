/* The sim verb's table, for completion. */
#ifndef OTTLA_CLI_RUN_SIM_H
#define OTTLA_CLI_RUN_SIM_H

#include "cli/command.h"

extern const struct cli_command cli_sim_command;

#endif
