/* The command line of `ottla web`. */
#ifndef OTTLA_CLI_RUN_WEB_H
#define OTTLA_CLI_RUN_WEB_H

#include "cli/command.h"

extern const struct cli_command cli_web_command;

#endif
