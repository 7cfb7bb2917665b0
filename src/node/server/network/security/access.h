/* Authorizes the sender of a request. Handlers ask here; the rules are in kafka/security/authorizer.h.
 * Without an authorizer (authorizer.class.name) everything is allowed, and a question costs one comparison.
 *
 * The sender is the connection's principal, or the one in an Envelope. Each handler decides the order of
 * its checks and its answer to a denial, following KafkaApis and ControllerApis. The names of topics and
 * groups come from the request. Any thread that handles the request. Source: AuthHelper,
 * StandardAuthorizer. */
#ifndef OTTLA_NODE_SERVER_NETWORK_SECURITY_ACCESS_H
#define OTTLA_NODE_SERVER_NETWORK_SECURITY_ACCESS_H

#include <stdbool.h>
#include <stdint.h>

#include "kafka/wire/acl.h"
#include "node/server/network/request.h"
#include "node/server/node.h"

struct access_cache;
struct strbuf;

/* How a decision is logged: did the client name the resource, or is a list being filtered? */
enum access_why {
    ACCESS_ASKED,  /* a denial is logged at INFO, an allowance at DEBUG */
    ACCESS_NEEDED, /* not named, but the request fails without it: logged likewise, but no event names it */
    ACCESS_FOUND,  /* the client did not name it: both at DEBUG, where Kafka logs a denial at INFO */
    ACCESS_FILTER, /* a list is filtered (logIfDenied=false): denials at TRACE */
    ACCESS_LOOK,   /* only to say what is allowed: both at TRACE */
};

static inline bool access_on(const struct node *n) { return n->access != NULL; }

/* uses: how often the request names the resource (resourceReferenceCount), for the log. */
bool access_check(struct request *r, enum acl_operation op, enum acl_resource type, struct kstr name,
                  int32_t uses, enum access_why why);

static inline bool access_allowed(struct request *r, enum acl_operation op, enum acl_resource type,
                                  struct kstr name) {
    return !access_on(r->node) || access_check(r, op, type, name, 1, ACCESS_ASKED);
}
static inline bool access_allowed_needed(struct request *r, enum acl_operation op, enum acl_resource type,
                                         struct kstr name) {
    return !access_on(r->node) || access_check(r, op, type, name, 1, ACCESS_NEEDED);
}
static inline bool access_allowed_found(struct request *r, enum acl_operation op, enum acl_resource type,
                                        struct kstr name) {
    return !access_on(r->node) || access_check(r, op, type, name, 1, ACCESS_FOUND);
}
static inline bool access_allowed_quietly(struct request *r, enum acl_operation op, enum acl_resource type,
                                          struct kstr name) {
    return !access_on(r->node) || access_check(r, op, type, name, 1, ACCESS_FILTER);
}
static inline bool access_cluster(struct request *r, enum acl_operation op) {
    return access_allowed(r, op, ACL_CLUSTER, KSTR(ACL_CLUSTER_NAME));
}

/* Is it one of ottla's own names (kafka/security/own_names.h)? Without an authorizer none is. Rights on the
 * cluster do not cover such a topic, unless the authorizer says so when it is asked about the topic. */
bool access_is_own(struct request *r, enum acl_operation op, enum acl_resource type, struct kstr name);
/* Would the sender keep this right if the resource were claimed? Nothing is logged. */
bool access_survives_claim(struct request *r, enum acl_operation op, enum acl_resource type,
                           struct kstr name);

/* By Create on the cluster, or on the topic. */
bool access_may_create_topic(struct request *r, struct kstr topic);

/* On any resource of that type at all (authorizeByResourceType)? */
bool access_any(struct request *r, enum acl_operation op, enum acl_resource type);

/* What the sender may do with a resource, as bits of enum acl_operation; only what the type supports. */
int32_t access_operations(struct request *r, enum acl_resource type, struct kstr name);

/* ---- for the node ---- */

/* Sets n->access if there is an authorizer; false: its configuration is wrong, and *error says how. */
bool access_create(struct node *n, struct strbuf *error);
void access_free(struct access *a); /* NULL is allowed */
/* Control thread: the rules are those of the image from now on. */
void access_follow(struct access *a, const struct image *image);
/* Control thread, for each new image: warns if a broker ignores some of the rules. */
void access_check_brokers(struct access *a, const struct image *image);
/* Control thread: the image has every rule that was committed when this node started. Before that, a
 * controller, which must serve its quorum to get there, answers only super users. Brokers open later. */
void access_ready(struct access *a);
/* What the authorizer has decided, as a rate over the last minute or so, for /metrics. Any thread. */
struct access_rates {
    size_t rules;
    double allowed, denied; /* per minute */
};
struct access_rates access_rates(struct access *a);
bool access_is_ready(const struct access *a);
/* Any thread: is there a rule whose host matches nobody? */
bool access_has_invalid_hosts(struct access *a);
/* False: the request has been answered, and must not be handled. */
bool access_admits(struct request *r, const void *in);
/* What a thread has kept of the decisions. */
void access_cache_free(struct access_cache *c); /* NULL is allowed */

#endif
