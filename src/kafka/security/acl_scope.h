/* Which names of one type of resource belong to a copy of another cluster, such as a link or a restore, and
 * which are the target's own. The result is a list of regions, each a name or a prefix. acl_copy.h narrows
 * the source's rules to them. Pure; one owner. */
#ifndef OTTLA_KAFKA_SECURITY_ACL_SCOPE_H
#define OTTLA_KAFKA_SECURITY_ACL_SCOPE_H

#include <stdbool.h>

#include "base/hashmap.h"
#include "base/kstr.h"
#include "base/vec.h"
#include "kafka/wire/acl.h"

struct arena;
struct re2_pattern;

/* What is known about a name. The first six come from the caller, and the plan finds the others. */
enum acl_fact {
    ACL_FACT_BROUGHT = 1,       /* a copied topic, a group with commits for one, an id that the source uses */
    ACL_FACT_COMING = 2,        /* a topic that is about to be created: it gets no rule that allows */
    ACL_FACT_SETTLED = 4,       /* a topic whose copying has ended: it keeps the rules that it has */
    ACL_FACT_IN_USE = 8,        /* it exists at the target */
    ACL_FACT_READS_COPIES = 16, /* a group with commits at the target for a topic of the copy */
    ACL_FACT_READS_OTHERS = 32, /* a group with commits at the target for any other topic */
    ACL_FACT_NAMED = 64,        /* a rule of the source allows something on it */
    ACL_FACT_HELD = 128,        /* a rule that was copied earlier is for it */
    ACL_FACT_GRANTED = 256,     /* a rule of the target's own lets somebody use it */
    ACL_FACT_SERVICE = 512,     /* a service of ottla has claimed it, on either side (own_names.h) */
    ACL_FACT_CHOSEN = 1024,     /* the operator's expression spells it out */
    ACL_FACT_CONTESTED = 2048,  /* the source denies this prefix to somebody whom the target allows "*" */
};

struct acl_region {
    const char *name;
    bool is_prefix;
    unsigned facts;
    bool is_covered, is_barred; /* acl_copy.c's */
};

/* In order of names. None lies within another. */
struct acl_regions {
    VEC_OF(struct acl_region);
};

struct acl_scope {
    /* The caller's. */
    const struct re2_pattern *pattern; /* the names that the copy may take; NULL: all but __* */
    bool takes_prefixes;    /* so names that nobody uses yet get rules, too; else only chosen ones */
    bool source_is_partial; /* some names may lack ACL_FACT_BROUGHT: none is given up */
    bool target_is_partial; /* some names may lack ACL_FACT_IN_USE: none is newly taken */

    /* The result. */
    struct acl_regions regions, settled;

    /* private */
    enum acl_resource type;
    struct arena *arena;
    struct hashmap names, prefixes;
    unsigned wildcard_facts;
    struct hashmap above_contested; /* the beginnings of contested prefixes */
    VEC(const char *) own;          /* the target's names and the prefixes of its rules, in order */
};

/* The arena must have no limit, and outlive the scope. */
void acl_scope_init(struct acl_scope *scope, enum acl_resource type, struct arena *arena, uint64_t seed);
void acl_scope_free(struct acl_scope *scope);

/* Adds to what is known. Both copy the text. A prefix with ACL_FACT_NAMED can be taken if nothing of the
 * target's begins with it, and if the pattern matches all names that do. */
void acl_scope_add_name(struct acl_scope *scope, struct kstr name, unsigned facts);
void acl_scope_add_prefix(struct acl_scope *scope, struct kstr prefix, unsigned facts);
/* The same for the resource of a rule. */
void acl_scope_add_rule(struct acl_scope *scope, const struct acl_rule *rule, unsigned facts);
/* Offers the names and prefixes that a regular expression spells out, as in "audit|billing-.*". */
void acl_scope_add_expression(struct acl_scope *scope, const char *expression);

/* Call it once, when all is added. groups: their decided scope if this one has transactional ids, or NULL. */
void acl_scope_decide(struct acl_scope *scope, const struct acl_scope *groups);
/* After that: does the target use this name itself? */
bool acl_scope_is_own(const struct acl_scope *scope, const char *name);
/* Has a service claimed it, on either side? */
bool acl_scope_is_claimed(const struct acl_scope *scope, const char *name);

/* The region that has this name, or with is_prefix all names that begin so; NULL: none. */
struct acl_region *acl_regions_find(const struct acl_regions *regions, const char *name, bool is_prefix);
/* The regions whose names begin so: *n of them. */
struct acl_region *acl_regions_below(const struct acl_regions *regions, const char *prefix, int *n);

#endif
