/* Shared by the administrative commands: a client made from the common options, and Kafka's errors in one
 * line. */
#ifndef OTTLA_CLI_ADMIN_H
#define OTTLA_CLI_ADMIN_H

#include "cli/command.h"
#include "client/admin/admin.h"

/* Follows the message for a request that the authorizer has denied. */
#define CLI_ACL_HINT "; this user lacks an ACL, and an administrator can see which with `ottla why client`"

/* The addresses from --bootstrap-server, the client's settings once they are read, $OTTLA_BOOTSTRAP or the
 * default. */
const char *admin_bootstrap(const struct cli *c);
/* false: that address is only the default. */
bool admin_has_bootstrap(const struct cli *c);
/* Returns 0, or an exit status after one line on stderr. Call admin_end in either case. */
int admin_begin(struct cli *c, struct admin *a);
/* The same, and connects. For commands that begin with questions whose failure they ignore. */
int admin_connect(struct cli *c, struct admin *a);
/* Before a command turns an age into a time: asks the cluster for its time (client/admin/clock.h), on a
 * connection of its own. Returns 0, or an exit status after one line. The second does so only if the option's
 * value is an age. */
int admin_ask_time(struct cli *c);
int admin_ask_time_for(struct cli *c, const char *option);
/* Also warns, once, if this machine's clock has turned out to be wrong. */
void admin_end(struct admin *a);
/* Runs the command's `with_admin` between the two. A command that checks its arguments before it logs in
 * calls them itself. */
int admin_run(struct cli *c);
/* Prints one line for an error code of Kafka's about `what`; returns CLI_FAILED. message: from the broker,
 * may be null. If `what` is a topic or a group, use admin_reject, which offers the nearest name. */
int admin_refused(const char *what, int16_t code, struct kstr message);
/* Parses "1,2,3" into numbers in the arena, up to INT32_MAX. Spaces around them are allowed. 0 or
 * OE_MALFORMED. */
int admin_parse_ints(struct admin *a, const char *text, size_t len, char separator, int32_t **v, int32_t *n);
#endif
