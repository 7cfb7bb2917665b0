/* Finds the topics that an ACL hides from the user of a backup or a link. A list of topics lacks them without
 * a sign, so their names are taken from the ACLs, and the cluster is asked for each. It refuses that whether
 * or not the topic exists. These ACLs can hide one:
 *
 * 1. A Deny of Describe or of All. Other Denies leave the topic in the list, and make its copy fail.
 * 2. Any ACL, under allow.everyone.if.no.acl.found, unless there is one for the topic `*`.
 *
 * The claims of services are left to those who copy services. The functions block, report nothing, and return
 * 0 or Kafka's error code. All memory is from the admin's arena. */
#ifndef OTTLA_CLIENT_SERVICE_COPY_HIDDEN_H
#define OTTLA_CLIENT_SERVICE_COPY_HIDDEN_H

#include "client/admin/admin.h"

struct hidden_topic {
    const char *name;
    bool is_prefix; /* it stands for all topics that begin with it */
    bool is_denied; /* rule 1 */
};

struct hidden_topics {
    struct hidden_topic *at; /* in the order of their names */
    int32_t n;
    uint64_t digest; /* while it stays the same, so do the suspects, the ACLs and the hidden topics */
};

/* Which topics a copy is meant to have. */
struct hidden_selection {
    const char *pattern; /* NULL or "": all whose names do not begin with "__" */
    bool (*is_missing)(void *context, const char *name); /* is it selected, and not in the list? */
    void *context;
};

/* Lists what the ACLs may hide, which needs Describe on the cluster. KERR_SECURITY_DISABLED: there is no
 * authorizer. */
int16_t hidden_topics_suspect(struct admin *admin, const struct hidden_selection *selection,
                              struct hidden_topics *topics);
/* Keeps those that are hidden from this user. Apache Kafka logs each as a refusal, and so does ottla if there
 * are many suspects. */
int16_t hidden_topics_confirm(struct admin *admin, struct hidden_topics *topics);

/* Does the expression spell out all names that it matches? A missing one is noticed without ACLs. Pure. */
bool hidden_pattern_is_list(const char *pattern);

#endif
