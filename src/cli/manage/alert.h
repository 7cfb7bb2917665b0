/* The command line of `ottla alert`. */
#ifndef OTTLA_CLI_MANAGE_ALERT_H
#define OTTLA_CLI_MANAGE_ALERT_H

#include "cli/command.h"

extern const struct cli_command cli_alert_command;

#endif
