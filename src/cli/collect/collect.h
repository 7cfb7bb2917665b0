/* The verb `ottla collect`. */
#ifndef OTTLA_CLI_COLLECT_COLLECT_H
#define OTTLA_CLI_COLLECT_COLLECT_H

#include "cli/command.h"

extern const struct cli_command cli_collect_command;

#endif
