/* Questions before a command destroys something that the user may not have meant. They are asked only in a
 * terminal, and not with --force. The command must have that option. */
#ifndef OTTLA_CLI_CONFIRM_H
#define OTTLA_CLI_CONFIRM_H

#include "cli/command.h"

#define CONFIRM_OPTION                                                                                       \
    { 0, "force", NULL, "do not ask for confirmation, and allow changes to internal topics" }

/* For a command with rules of its own: is there a terminal, and does the user want to continue? 0, or
 * CLI_FAILED after a line. */
bool confirm_can_ask(void);
int confirm_ask(void);

/* Prints the warning, and asks whether to continue. A script always continues. 0, or CLI_FAILED after a
 * line. */
int confirm_warning(const struct cli *c, const char *warning);
/* The same, but a script gets no warning: for what the command's name says already. */
int confirm_action(const struct cli *c, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Call it before `action` ("deleting it") is done to a topic; it asks if that is an internal one. A script is
 * refused, because brokers do not protect these topics. 0, or CLI_FAILED after a line. */
int confirm_internal_topic(const struct cli *c, const char *topic, const char *action);
/* Call it before records are written to a topic; it warns and asks if that is one of ottla's own. A script
 * continues, because that is how such a topic is restored. 0, or CLI_FAILED after a line. */
int confirm_records(const struct cli *c, const char *topic);

#endif
