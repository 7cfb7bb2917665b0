/* ottla schema. */
#ifndef OTTLA_CLI_MANAGE_SCHEMA_H
#define OTTLA_CLI_MANAGE_SCHEMA_H

#include "cli/command.h"

extern const struct cli_command cli_schema_command;

#endif
