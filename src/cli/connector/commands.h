/* The commands of `ottla connector`. Each gets an API client that has its URL, and returns the exit
 * status. */
#ifndef OTTLA_CLI_CONNECTOR_COMMANDS_H
#define OTTLA_CLI_CONNECTOR_COMMANDS_H

#include "cli/connector/connect_api.h"

typedef int connector_command(struct connect_api *api);

/* show.c */
connector_command connector_list, connector_describe, connector_show_offsets, connector_plugins;
/* Prints the value as a line of JSON if --json asks for that, and says whether it did. */
bool connector_print_json(const struct connect_api *api, const struct jvalue *value);
/* Prints why the connector has failed, and what to do. Returns CLI_FAILED. */
int connector_tell_failure(struct connect_api *api, const char *name, const char *cause);

/* change.c */
connector_command connector_create, connector_update, connector_pause, connector_resume, connector_stop,
    connector_restart, connector_delete, connector_offsets;
/* Prints the `warnings` of an answer to standard error. */
void connector_print_warnings(const struct jvalue *answer);

#endif
