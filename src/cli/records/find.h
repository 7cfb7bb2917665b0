/* The command line of `ottla find`. */
#ifndef OTTLA_CLI_RECORDS_FIND_H
#define OTTLA_CLI_RECORDS_FIND_H

#include "cli/command.h"

extern const struct cli_command cli_find_command;

#endif
