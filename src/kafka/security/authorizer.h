/* Authorization by the ACLs of the metadata log, with the rules of StandardAuthorizer:
 *
 *  1. A super user may do everything.
 *  2. A rule matches by its principal ("User:*": everybody), its host ("*", the client's address, or a
 *     network that has it), its operation (ALL, or the same one) and its resource: the LITERAL name, a
 *     PREFIXED beginning of it, or the LITERAL "*". Rules that allow READ, WRITE, DELETE or ALTER also allow
 *     DESCRIBE, and ALTER_CONFIGS allows DESCRIBE_CONFIGS; rules that deny imply nothing.
 *  3. Any rule that denies wins, then any that allows. If the resource has no rule at all, not even for
 *     somebody else, allow.everyone.if.no.acl.found decides; otherwise it is denied.
 *  4. Unlike in the reference, ottla's own names (own_names.h) need a rule that names them. Applications
 *     often have *general* rights: "*", a short prefix, Create or Delete on the cluster, or the default of 3.
 *     With those they may describe such a resource, and read a topic that has no secrets, and nothing else.
 *     a. General rights do count for an administrator, who could grant itself anything.
 *     b. They count on a service's groups and transactional ids for whoever may write that service's topic by
 *        name. Such a user may also read and create that topic by them.
 *     c. A topic that a user could read but for this rule is hidden from that user. So a subscription by a
 *        pattern, a backup and a link pass it over, and do not fail on it.
 *     For these topics a handler must not ask about Create or Delete on the cluster (authorizer_is_own).
 *
 * The reference skips the LITERAL "*" for names that begin with a star, because it mistakes it for a prefix.
 * ottla does the same for rules that allow, but a rule that denies applies to these names too.
 *
 * An authorizer is immutable and reference-counted, and the next one shares what did not change: an update
 * takes time in proportion to the change, and a check takes a few look-ups however many rules there are. Any
 * thread. */
#ifndef OTTLA_KAFKA_SECURITY_AUTHORIZER_H
#define OTTLA_KAFKA_SECURITY_AUTHORIZER_H

#include <stdbool.h>
#include <stdint.h>

#include "base/kstr.h"
#include "base/strbuf.h"
#include "kafka/security/principal.h"
#include "kafka/wire/acl.h"

struct authorizer;
struct pmap;

/* super.users, principals like "User:admin" between semicolons; NULL or "": none. False: one has no type;
 * then *error says so. */
bool authorizer_check_super_users(const char *super_users, struct strbuf *error);

/* The value of allow.everyone.if.no.acl.found, or NULL, as Java reads it: "true" in any case, trimmed. */
bool authorizer_allows_everyone(const char *value);

/* Without rules. */
struct authorizer *authorizer_create(const char *super_users, bool allow_if_no_rule);
/* The next one, with exactly the rules of `acls`, such as an image's. rule_of reads a value of that map. */
typedef struct acl_rule acl_rule_fn(const void *value);
struct authorizer *authorizer_follow(const struct authorizer *a, const struct pmap *acls,
                                     acl_rule_fn *rule_of);
/* For a list of rules that does not change. */
struct authorizer *authorizer_of(const char *super_users, bool allow_if_no_rule, const struct acl_rule *rules,
                                 int32_t n);
struct authorizer *authorizer_ref(struct authorizer *a);
void authorizer_unref(struct authorizer *a); /* NULL is allowed */
size_t authorizer_rules_n(const struct authorizer *a);
/* How many rules have a host of the kind ACL_HOST_NETWORK, and ACL_HOST_INVALID. */
int32_t authorizer_networks_n(const struct authorizer *a);
int32_t authorizer_invalid_hosts_n(const struct authorizer *a);
/* How many of those networks Apache Kafka 4.4 applies too (acl_host_is_cidr). */
int32_t authorizer_cidrs_n(const struct authorizer *a);

struct acl_question {
    struct principal who;
    struct kstr host; /* the client's address as text */
    enum acl_operation operation;
    enum acl_resource type;
    struct kstr name;
};

struct verdict {
    bool allowed;
    enum { VERDICT_SUPER_USER, VERDICT_RULE, VERDICT_DEFAULT } by;
    struct acl_rule rule; /* set for VERDICT_RULE; its texts live as long as the authorizer */
    bool is_reserved;     /* denied only by 4. above */
};

struct verdict authorizer_decide(const struct authorizer *a, const struct acl_question *q);
/* Without 4. above. */
struct verdict authorizer_decide_generally(const struct authorizer *a, const struct acl_question *q);
/* Is the resource one of ottla's own? The user in q is not looked at. */
bool authorizer_is_own(const struct authorizer *a, const struct acl_question *q);
/* The decision that a claim on the resource would bring. */
struct verdict authorizer_decide_as_own(const struct authorizer *a, const struct acl_question *q);
bool authorizer_is_super_user(const struct authorizer *a, struct principal who);
/* On any resource of the type at all? The name in q is not looked at. Source:
 * Authorizer.authorizeByResourceType. */
bool authorizer_decide_any(const struct authorizer *a, const struct acl_question *q);
/* "SuperUser", "DefaultDeny" or "MatchingAcl(acl=StandardAcl[…])", as in the reference's log. After a
 * denial by 4. it says what is missing. */
void verdict_text(const struct verdict *v, struct strbuf *to);

#endif
