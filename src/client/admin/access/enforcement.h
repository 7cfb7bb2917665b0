/* Apache Kafka and older versions of ottla know neither ottla's own names (kafka/security/own_names.h) nor
 * hosts that are networks. These functions find such brokers, and say what follows from them.
 *
 * They block, use the admin's arena, and do not call its `fail`. A sentence has no capital and no full
 * stop. */
#ifndef OTTLA_CLIENT_ADMIN_ACCESS_ENFORCEMENT_H
#define OTTLA_CLIENT_ADMIN_ACCESS_ENFORCEMENT_H

#include "client/admin/admin.h"
#include "kafka/security/authorizer.h"
#include "kafka/security/own_names.h"

/* One broker of each kind, or -1. A broker that does not answer is of no kind. */
struct enforcement {
    int32_t current, older, kafka;
    int32_t without_networks; /* Apache Kafka has them from 4.4 on */
};

struct enforcement enforcement_ask(struct admin *a);

/* A broker that ignores a rule for this host although ottla applies it, or -1. */
int32_t enforcement_find_ignoring(const struct enforcement *e, struct kstr host);

static inline bool enforcement_is_complete(const struct enforcement *e) {
    return e->current >= 0 && e->older < 0 && e->kafka < 0;
}

/* "broker 3 runs Apache Kafka" */
const char *enforcement_name_broker(struct admin *a, const struct enforcement *e, int32_t broker);

/* The verdict of the most lenient broker among those that are not a current ottla. */
struct verdict enforcement_decide_elsewhere(const struct enforcement *e, const struct acl_rule *rules,
                                            int32_t n, const char *super_users, bool allow_if_no_rule,
                                            const struct acl_question *q, struct arena *arena);

/* Asks any broker. survives_claim, which may be NULL: the user could still write it after a claim. */
enum ownership enforcement_ask_owner(struct admin *a, enum acl_resource type, struct kstr name,
                                     bool *survives_claim);

/* ---- each of these returns a sentence, or NULL if all is well or the cluster does not say ---- */

/* Why a rule with this host must not be created. A host name may be, though it matches nobody. */
const char *enforcement_check_host(struct admin *a, struct kstr host);
/* Who can access this topic of a service through a wildcard rule, and how to prevent it. */
const char *enforcement_check_topic(struct admin *a, const char *topic);
/* Which broker lets every writer of SQL's catalog change all of it, despite an authorizer. */
const char *enforcement_check_catalog(struct admin *a);
/* As enforcement_check_topic, for rules that have just been added, and all of the services' topics. */
const char *enforcement_check_rules(struct admin *a, const struct acl_rule *added, int32_t n);

#endif
