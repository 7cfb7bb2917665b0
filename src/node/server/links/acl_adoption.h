/* Private to links/: what `reverse` does with the ACLs of the old source, "there". Its new link adopts those
 * that concern nothing but the link, and from then on treats them as copies. So one that is revoked here goes
 * there too, whether that happens before the reversal or after it. The task's thread. */
#ifndef OTTLA_NODE_SERVER_LINKS_ACL_ADOPTION_H
#define OTTLA_NODE_SERVER_LINKS_ACL_ADOPTION_H

#include "node/server/links/verb.h"

/* Starts as zero. The rules' texts are in the verb's arena. */
struct acl_adoption {
    struct acl_rules adopted;
    struct acl_rules revoked; /* those of them that this cluster lacks */
};

/* After verb_reach_source; call it once. topics: a request that lists those that become mirrors there.
 * has_ended: the link had ended before the verb began. False: the ACLs there cannot be read. */
bool acl_adoption_plan(struct acl_adoption *adoption, struct verb *v,
                       const struct alter_mirrors_request *topics, bool has_ended);
/* For a dry run: names the ACLs that would be revoked. */
void acl_adoption_preview(const struct acl_adoption *adoption, struct verb *v);
/* Once the link there runs: waits until it has compared the ACLs, at most until the deadline. Names those
 * that it has revoked, and those that the operator must decide on. Resets `scratch`. */
void acl_adoption_confirm(const struct acl_adoption *adoption, struct verb *v);
void acl_adoption_free(struct acl_adoption *adoption);

#endif
