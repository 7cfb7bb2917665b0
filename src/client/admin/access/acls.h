/* The ACLs of a cluster: gets them, writes them as the words of `ottla acl`, and decides as a broker does.
 * All memory is from the admin's arena. */
#ifndef OTTLA_CLIENT_ADMIN_ACCESS_ACLS_H
#define OTTLA_CLIENT_ADMIN_ACCESS_ACLS_H

#include "api/create_acls.h"
#include "client/admin/admin.h"
#include "kafka/security/authorizer.h"

/* "DESCRIBE_CONFIGS" → "describe-configs". Returns text. */
enum { ACL_WORD = 32 };
const char *acl_word(const char *name, char text[ACL_WORD]);
/* "alice" → "User:alice"; a text that already has a type is unchanged. */
const char *acl_principal(struct admin *a, const char *user);

/* A rule as the words of `ottla acl`: "alice read topic orders-*". Returns text. */
enum { ACL_TEXT = 1200 };
const char *acl_text(const struct acl_rule *r, char text[ACL_TEXT]);
/* The first of those words. */
const char *acl_user_word(const char *principal, char text[ACL_TEXT]);

/* Copies the rule, with its texts in the arena. A text for which the arena has no room is left empty. */
struct acl_rule acl_rule_copy(struct arena *arena, const struct acl_rule *rule);
/* Builds the question whether the rule's user may do its operation on its resource. The result borrows the
 * rule's texts. The principal must have a colon. */
struct acl_question acl_question_of(const struct acl_rule *rule);

#define ACL_EVERY_RULE                                                                                       \
    ((struct acl_rule){.type = ACL_ANY, .pattern = ACL_ANY, .operation = ACL_ANY, .permission = ACL_ANY})

/* The rule as CreateAcls takes it. It borrows the rule's texts. */
struct create_acls_request_acl_creation acl_creation_of(const struct acl_rule *rule);
/* All rules of the cluster that match the filter (codes ACL_ANY and texts NULL match all). 0 or
 * ADMIN_FAILED. */
int acl_ask(struct admin *a, const struct acl_rule *filter, struct acl_rule **v, int32_t *n);

/* These report nothing. They return 0 or Kafka's error code, KERR_NETWORK_EXCEPTION without an answer. */
int16_t acl_try(struct admin *a, const struct acl_rule *filter, struct acl_rule **v, int32_t *n);
int16_t acl_try_create(struct admin *a, const struct acl_rule *rule);
int16_t acl_try_delete(struct admin *a, const struct acl_rule *rule);

/* ---- may alice read orders? ---- */

#define ACL_SUPER_USERS "super.users"
#define ACL_ALLOW_IF_NO_RULE "allow.everyone.if.no.acl.found"

/* What the brokers' configuration says. */
struct acl_settings {
    const char *authorizer, *super_users; /* NULL: not set, or hidden */
    bool allow_if_no_rule;
    bool hides; /* as in Apache Kafka, brokers do not show the authorizer's own settings */
};

struct acl_answer {
    bool allowed;
    const char *by;     /* "super user", "rule" or "default" */
    const char *why;    /* for people */
    const char *change; /* the command that would allow it, or NULL */
};

/* Gets the settings of the first broker; all should have the same. 0 or ADMIN_FAILED. */
int acl_ask_settings(struct admin *a, struct acl_settings *s);
/* Decides from the cluster's rules and these settings. asked: one operation on one literal resource, by a
 * principal with its type. Where brokers differ, it is allowed if any of them allows it. 0 or
 * ADMIN_FAILED. */
int acl_answer(struct admin *a, const struct acl_settings *s, const struct acl_rule *asked,
               struct acl_answer *w);

#endif
