/* How other verbs read and change configurations. */
#ifndef OTTLA_CLI_MANAGE_CONFIG_H
#define OTTLA_CLI_MANAGE_CONFIG_H

#include "cli/admin.h"
#include "client/admin/configs.h"

/* Splits "name=value", without spaces around "=". Both parts borrow the text; the value ends with it. 0 or
 * OE_MALFORMED. */
int config_split(const char *text, struct kstr *name, struct kstr *value);
/* As units_resolve (client/text/units.h), with a warning on stderr if a unit seems to be missing. */
struct kstr config_resolve_units(struct admin *a, struct kstr name, struct kstr value);
/* Sets what the option named `set` says (name=value), and removes what the one named `unset` says. Obeys
 * --validate-only, and asks before records are given up (cli/confirm.h). 0 or an exit status. */
int config_alter(struct cli *c, struct admin *a, enum config_type type, const char *name, const char *set,
                 const char *unset);

#endif
