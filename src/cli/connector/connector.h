/* `ottla connector`, and what `ottla alert list` needs of it. */
#ifndef OTTLA_CLI_CONNECTOR_CONNECTOR_H
#define OTTLA_CLI_CONNECTOR_CONNECTOR_H

#include "cli/admin.h"
#include "services/health/rules/judge.h"

extern const struct cli_command cli_connector_command;

/* Shows the connectors to the judge, if a broker has a web process. Returns NULL, or why none could be
 * asked, in the admin's arena. */
const char *connector_judge_all(struct cli *c, struct admin *admin, struct judge *judge, struct moment now);

/* Notes on stderr if no connector has the name. Says nothing if no web process lists them. */
void connector_note_unknown(struct cli *c, struct admin *admin, const char *name);

#endif
