/* The cluster as connectors reach it: one login, and a pool of clients. Any thread. */
#ifndef OTTLA_SERVICES_CONNECT_STORE_CLUSTER_H
#define OTTLA_SERVICES_CONNECT_STORE_CLUSTER_H

#include "api/create_topics.h"
#include "client/consumer/uplink.h"
#include "services/connect/data/error.h"

enum { CONNECT_CALL_MS = 5000 }; /* for one request, with its attempts */

struct connect_cluster {
    const char *bootstrap;            /* a valid list */
    struct client_security *security; /* NULL: in the clear */
    struct client_pool pool;          /* once it is open */
    bool is_open;
};

/* Begins as zeros. The owner sets `bootstrap` and `security`, and opens it before the first client is
 * borrowed. It frees these two itself. */
void connect_cluster_open(struct connect_cluster *cluster);
void connect_cluster_free(struct connect_cluster *cluster);

/* For members and fetchers. */
struct login connect_cluster_login(struct connect_cluster *cluster);
/* A client and an arena, for one thread until they are returned. Does not connect. */
void connect_cluster_borrow(struct connect_cluster *cluster, struct admin *admin);
void connect_cluster_return(struct connect_cluster *cluster, struct admin *admin);

/* Says what has failed, and why, from Kafka's error code. Returns OE_AGAIN. */
int connect_cluster_fail(const struct admin *admin, int16_t code, struct connect_error *error,
                         const char *format, ...) __attribute__((format(printf, 4, 5)));
/* Will the cluster answer the same until somebody changes a right or a setting? */
bool connect_cluster_is_refusal(int16_t code);

/* It is no error if the topic exists. 0, OE_AGAIN, or OE_INVALID: the cluster refuses it. */
int connect_cluster_create_topic(struct admin *admin, struct create_topics_request_creatable_topic *topic,
                                 struct connect_error *error);

#endif
