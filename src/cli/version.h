/* What the program says about itself: its version, those of its libraries, and their licence notices. Main
 * thread. */
#ifndef OTTLA_CLI_VERSION_H
#define OTTLA_CLI_VERSION_H

#include "cli/command.h"

extern const struct cli_command cli_version_command;

/* `ottla --licenses`. Returns the exit status: CLI_FAILED in a program that is not a release, because only
 * tools/release collects the notices. */
int cli_print_licenses(void);

struct json;
/* Adds an object with the versions of the program and its libraries. */
void cli_version_json(struct json *json);

#endif
