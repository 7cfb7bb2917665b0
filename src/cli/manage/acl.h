/* ottla acl. */
#ifndef OTTLA_CLI_MANAGE_ACL_H
#define OTTLA_CLI_MANAGE_ACL_H

#include "cli/admin.h"
#include "client/admin/access/acls.h"

enum { ACL_RULES_MAX = 64 }; /* per command */

/* The rules that a command is about; their texts are in argv or the arena. */
struct acl_rules {
    struct acl_rule v[ACL_RULES_MAX];
    int32_t n;
};

/* Parses the arguments after the user: "read,write topic orders-*". A name that ends with * is a prefix;
 * words_n may be less. Adds a rule for each operation. 0, or CLI_USAGE after one line. */
int acl_words(struct cli *c, struct admin *a, const char *user, char *const *words, int words_n,
              struct acl_rules *rules);
/* What a role (producer, consumer, admin) may do. */
int acl_role(struct cli *c, struct admin *a, const char *user, const char *role, const char *name,
             struct acl_rules *rules);

int acl_why(struct cli *c, struct admin *a);

/* Notes on stderr if the user, topic or group of a rule or a filter is unknown. */
void acl_note_unknown(struct admin *a, const struct acl_rule *rule);

#endif
