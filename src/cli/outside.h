/* Files, directories and the environment, for the config.providers of a node's configuration. */
#ifndef OTTLA_CLI_OUTSIDE_H
#define OTTLA_CLI_OUTSIDE_H

#include "kafka/config/outside.h"

const struct config_outside *cli_outside(void);

/* At the start of every command: applies the JVM's options that libraries need to know. */
void cli_follow_jvm_options(void);
/* Before a node or `ottla web` starts: refuses options that concern security and are not followed. node:
 * EXTRA_ARGS counts too. 0, or the exit status after a line on stderr. */
int cli_check_jvm_options(bool node);

#endif
