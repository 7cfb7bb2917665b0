/* ottla why, ottla doctor. */
#ifndef OTTLA_CLI_MANAGE_WHY_H
#define OTTLA_CLI_MANAGE_WHY_H

#include "cli/command.h"

extern const struct cli_command cli_why_command, cli_doctor_command;

#endif
