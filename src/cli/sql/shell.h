/* Statements and backslash commands from lines: of a terminal, a file or a pipe. Each statement is its own
 * transaction unless BEGIN has opened one. Each function returns the exit status. */
#ifndef OTTLA_CLI_SQL_SHELL_H
#define OTTLA_CLI_SQL_SHELL_H

#include "cli/sql/runner.h"

/* Continues after errors. */
int shell_converse(struct runner *runner);
/* The runner's input, up to the first error. */
int shell_run_input(struct runner *runner);
/* One backslash command, or statements that are one transaction. */
int shell_run_argument(struct runner *runner, const char *text);

#endif
