/* Turns the ACLs of one cluster into those that a copy of its topics needs in another one. Links and restores
 * use it. Pure; one owner.
 *
 * 1. Every rule of the result lies within the copy's regions (acl_scope.h). The target's own names are not
 *    touched, and neither is the cluster itself. Only a wildcard that an earlier release has copied stays
 *    until one side reports all its names.
 * 2. Within a region, the result allows nobody more than the source does: a rule that allows comes only with
 *    every rule that denies something there.
 * 3. The claim on a copied topic (own_names.h) comes along as a rule that denies does.
 * 4. Each rule of the source that is not copied as it is has an entry in `skipped`, unless a rule of the
 *    target's own says the same. */
#ifndef OTTLA_KAFKA_SECURITY_ACL_COPY_H
#define OTTLA_KAFKA_SECURITY_ACL_COPY_H

#include "base/arena.h"
#include "kafka/security/acl_scope.h"

/* Rules that allow are left out beyond this many rules in all. A wildcard becomes one for each region. */
enum { ACL_COPY_RULES_MAX = 200000 };

/* How the principal of a placeholder begins; see struct acl_copy. */
#define ACL_PLACEHOLDER_TYPE "Link:"

struct acl_rules {
    VEC_OF(struct acl_rule);
};

/* As vec_each, also for a constant list. */
#define acl_rules_each(rule, rules)                                                                          \
    for (const struct acl_rule *rule = (rules)->at; rule && rule < (rules)->at + (rules)->n; rule++)

/* Why a rule is not copied as it is; those that are more likely to need the operator come first. */
enum acl_skip {
    ACL_SKIP_TOO_MANY,
    ACL_SKIP_BARRED,
    ACL_SKIP_PRINCIPAL,
    ACL_SKIP_HOST,
    ACL_SKIP_OWN_NAME,
    ACL_SKIP_CLAIMED_NAME,
    ACL_SKIP_UNCERTAIN,
    ACL_SKIP_SERVICE,
    ACL_SKIP_CLUSTER,
    ACL_SKIP_NARROWED,
    ACL_SKIP_SETTLED,
    ACL_SKIP_TYPE,
    ACL_SKIP_IDEMPOTENCE,
    ACL_SKIP_NO_WRITER,
    ACL_SKIP_UNRELATED,
    ACL_SKIP_CLAIM, /* not worth showing, but a later plan without the source needs it */
    ACL_SKIP_NONE,
};

struct acl_skipped {
    struct acl_rule rule;
    enum acl_skip why;
    bool is_narrowed; /* a part of it is copied */
};

/* What allow.everyone.if.no.acl.found makes of a resource that has no rule. */
enum acl_default { ACL_DEFAULT_UNKNOWN, ACL_DEFAULT_CLOSED, ACL_DEFAULT_OPEN };

struct acl_copy {
    /* The caller fills these. The rules' texts are borrowed, and none is NULL. */
    struct acl_rules source;
    struct acl_rules held; /* at the target, and copied earlier */
    struct acl_rules own;  /* all others at the target */
    struct acl_scope topics, groups, transactions;
    enum acl_default source_default;
    /* For a target that lets everybody use what has no rule: a principal that is no user. It gets a rule for
     * what is not open at the source and would have none. NULL: no such rules are created. If the source's
     * default is unknown, clients may rely on the target's: only topics that the target lacks are closed, and
     * what has had a copied rule. */
    const char *placeholder;

    /* The result. */
    struct acl_rules rules; /* each once, in the order of acl_rule_compare */
    VEC(struct acl_skipped) skipped;
    VEC(const char *) uncovered; /* copied topics that no rule of the source is for, in order */
    VEC(const char *) left_open; /* those of them that everybody may use here, and perhaps not there */
    struct acl_rules covered;    /* left out of `rules`, because a wider one of the target's says the same */

    struct arena arena; /* has no limit; the caller may keep texts in it */
};

/* *copy must not move afterwards. */
void acl_copy_init(struct acl_copy *copy, uint64_t seed);
void acl_copy_free(struct acl_copy *copy);
/* Fills the result. Call it once. Sorts the three lists of rules. */
void acl_copy_plan(struct acl_copy *copy);

/* After that: would the result change the target's rules? */
bool acl_copy_changes_target(const struct acl_copy *copy);
/* After that: does this rule allow something on a copied topic without naming that topic? */
bool acl_copy_is_reached_by(const struct acl_copy *copy, const struct acl_rule *rule);
/* A constant text for people, such as "rules on the cluster itself are not copied". */
const char *acl_skipped_reason(const struct acl_skipped *skipped);

/* For qsort and bsearch of struct acl_rule: by type, pattern and resource first. */
int acl_rule_compare(const void *a, const void *b);
/* Into that order, and without repeats. */
void acl_rules_sort(struct acl_rules *rules);
/* rules: in that order. */
bool acl_rules_have(const struct acl_rules *rules, const struct acl_rule *rule);
/* The same, but one for all operations, or for a wider resource, counts too. */
bool acl_rules_cover(const struct acl_rules *rules, const struct acl_rule *rule);
/* Is it for this name, for a prefix of it, or for the wildcard? */
bool acl_rule_applies_to(const struct acl_rule *rule, const char *name);
/* Is it for the wildcard or a prefix? */
bool acl_rule_is_wide(const struct acl_rule *rule);

#endif
