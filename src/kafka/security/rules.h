/* The index of the authorizer's rules. Private to security/.
 *
 * A subject is what rules name together: a type of resources, a principal and a host, either of which may be
 * the wildcard. A question concerns at most four of them, and one more for each network that has the
 * client's address. Each has its resources in two maps, by LITERAL and by PREFIXED name, and the lengths of
 * the prefixes: what covers a name takes one look-up for each length.
 *
 * A subject also serves as a set of names, for the networks and the claims (own_names.h). Its key then has no
 * principal that a rule could have.
 *
 * Everything is immutable once an authorizer has it. `edit` says which one may still change a subject. */
#ifndef OTTLA_KAFKA_SECURITY_RULES_H
#define OTTLA_KAFKA_SECURITY_RULES_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/kstr.h"
#include "base/pmap.h"
#include "kafka/wire/acl.h"

/* What a subject may and may not do with the resources of one pattern. */
struct entries {
    atomic_uint refs;
    int32_t n, name_len;
    const char *name; /* NUL-ended; after the items */
    struct entry {
        int8_t operation, permission;
        int32_t rules; /* how many say so: a damaged log may have one twice */
    } items[];
};

struct prefix_length {
    int32_t len, names;
};

struct subject {
    atomic_uint refs;
    uint64_t edit;
    struct pmap literal, prefixed; /* struct entries, by name */
    struct prefix_length *lengths; /* the lengths of the names in `prefixed`, the longest first */
    int32_t lengths_n;
    int32_t allows[ACL_OPERATIONS]; /* rules that allow each operation */
    const char *principal, *host;   /* in the key */
    size_t key_len;
    char key[]; /* the type, the principal, NUL, the host, NUL */
};

struct rules {
    struct pmap subjects;
    uint64_t edit;
    bool count_all; /* keep a subject for everybody, with all names that have rules */
    int32_t claims_n, networks_n, cidrs_n, invalid_hosts_n; /* the numbers of rules of each kind */
};

void rules_init(struct rules *r, bool count_all);
/* Another one that shares everything and may be changed. */
struct rules rules_share(const struct rules *r);
void rules_free(struct rules *r);
void rules_add(struct rules *r, const struct acl_rule *a);
void rules_remove(struct rules *r, const struct acl_rule *a);
/* NULL: no rule names it. */
const struct subject *rules_subject(const struct rules *r, enum acl_resource type, struct kstr principal,
                                    struct kstr host);
/* The subject for everybody; NULL: no rule is about this type. */
const struct subject *rules_everybody(const struct rules *r, enum acl_resource type);

/* These three return NULL for an empty set. */

/* Its literal names are the hosts that are networks, among this principal's rules. */
const struct subject *rules_networks(const struct rules *r, enum acl_resource type, struct kstr principal);
/* It has the resources of the claims. */
const struct subject *rules_claims(const struct rules *r, enum acl_resource type);
/* Its literal names are the topics in the principals that claim this resource. */
const struct subject *rules_claimants(const struct rules *r, enum acl_resource type, struct kstr claimed);

static inline const struct entries *subject_literal(const struct subject *s, struct kstr name) {
    return pmap_get(&s->literal, name.s, (size_t)name.len);
}

#endif
