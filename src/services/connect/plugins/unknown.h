/* Keys that no section of a configuration knows. For check.c. Pure.
 *
 * A plug-in's table lists every key of its original that can change the data. So the original ignores an
 * unknown key too, and ottla accepts it with a warning. The exception is a near miss of a real key, which is
 * refused: its author expects an effect. */
#ifndef OTTLA_SERVICES_CONNECT_PLUGINS_UNKNOWN_H
#define OTTLA_SERVICES_CONNECT_PLUGINS_UNKNOWN_H

#include "services/connect/plugins/check.h"

/* Adds either a problem or a warning. */
void connect_check_unknown(struct connect_check *check, const char *name);
/* The key that the name is a near miss of, in the check's arena, or NULL. */
const char *connect_guess_key(struct connect_check *check, const char *name);

#endif
