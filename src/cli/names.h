/* Tells the user that a name is unknown, and which known one is nearest.
 *
 * The known names come from lists that a broker filters by the user's rights, or that the user has the right
 * to read. So no lookup reveals a name, or is logged as denied. A lookup reports no failure, and gives up
 * after a few seconds; then nothing is said. Texts are in the admin's arena. Main thread. */
#ifndef OTTLA_CLI_NAMES_H
#define OTTLA_CLI_NAMES_H

#include "client/admin/admin.h"

enum name_kind {
    NAME_TOPIC,
    NAME_GROUP,
    NAME_LOGIN,  /* a user with a SCRAM credential */
    NAME_USER,   /* one with a credential, an ACL or a quota; without "User:" */
    NAME_CLIENT, /* a client id with a quota or a recent event */
    NAME_CALLER, /* what `why client` takes: either of the two, or an address in an event */
    NAME_NODE,
    NAME_LINK,
    NAME_SUBSCRIPTION,
    NAME_TRANSACTIONAL_ID,
};

/* For the end of an error: "; did you mean 'orders'?", or `otherwise` if the name exists or none is near. */
const char *cli_name_offer(struct admin *a, enum name_kind kind, const char *name, const char *otherwise);
/* Prints that there is no such topic, group or the like. Returns CLI_FAILED. */
int cli_name_fail(struct admin *a, enum name_kind kind, const char *name);

/* The text for cli_note if the name is unknown; NULL if it is known or NULL, or if there is no telling. Ask
 * before a change that makes the name known, and print after it has succeeded. The client must have reached
 * the cluster. */
const char *cli_name_doubt(struct admin *a, enum name_kind kind, const char *name);
/* For commands whose usual job is to create the name: a text only if it looks like a typing error. */
const char *cli_name_doubt_new(struct admin *a, enum name_kind kind, const char *name);
/* Prints the text of cli_name_doubt at once. */
void cli_name_note(struct admin *a, enum name_kind kind, const char *name);

/* For lookups elsewhere: is the user known to have DescribeConfigs on the cluster? */
bool cli_name_may_read_settings(struct admin *a);

#endif
