/* A client of a cluster, for administration: it finds the node that a request belongs to, keeps one
 * connection per node, and retries retriable errors until the timeout. Blocks; one owner, one
 * thread. */
#ifndef OTTLA_CLIENT_CLIENT_H
#define OTTLA_CLIENT_CLIENT_H

#include "client/connection.h"

struct client;
struct known_brokers;

struct client_options {
    const char *bootstrap; /* "host:port, host:port", as client_address_parse reads them */
    const char *client_id;
    int timeout_ms; /* for a whole call, with all its attempts */
    size_t max_response;
    bool controllers; /* bootstrap lists controllers, and the nodes are those of the quorum (KIP-919) */
    struct client_security *security; /* borrowed; NULL: in the clear */
    struct known_brokers *known;      /* borrowed; shared with other clients of the cluster, or NULL */
    bool follows_clock; /* for a command: the process takes this cluster's time (cluster_clock.h) */
};

/* Which node a request goes to. */
enum client_target { CLIENT_ANY, CLIENT_CONTROLLER, CLIENT_NODE, CLIENT_GROUP, CLIENT_TRANSACTION };

struct client_call {
    int16_t key;     /* enum api_key */
    int16_t at_most; /* version; 0: no bound (a bound of version 0 makes no sense here) */
    enum client_target target;
    int32_t node;     /* CLIENT_NODE */
    const char *name; /* CLIENT_GROUP: the group; CLIENT_TRANSACTION: the transactional id */
    const void *request;
    void *response;      /* decoded; borrows from arena */
    int timeout_ms;      /* 0: the client's */
    struct arena *arena; /* after every attempt the response is the newest; what older ones took stays until
                            it is freed */
    /* Kafka's error code of the response as a whole, which decides whether to try again; NULL: there is none.
     */
    int16_t (*error)(const void *response);
    int first_pause_ms; /* before the second attempt; 0: 50 ms */
};

/* 0; OE_MALFORMED when bootstrap is not an address list (client_why names the bad one). Does not connect. */
int client_create(const struct client_options *o, struct client **c);
void client_destroy(struct client *c); /* NULL is allowed */
/* Sets whether requests that only describe are sent as probes (kafka/wire/probe.h) from now on. Off by
 * default. Returns the previous setting. A function that is lent a client must restore that, because the
 * owner may send all its requests as probes. */
bool client_set_probing(struct client *c, bool is_probing);
/* For a server that acts for somebody at this address; NULL: for nobody. Requests that the audit log notes
 * then have a client id such as "ottla-web@10.0.0.7". Other requests keep the plain client id, so that its
 * quotas apply. */
#define CLIENT_ORIGIN_MARK "@"
void client_set_origin(struct client *c, const char *address);
/* What failed last, for a human. */
const char *client_why(const struct client *c);
enum client_failure client_failure(const struct client *c);
/* Kafka's error code if the last call failed because a broker refused to name its coordinator; otherwise
 * 0. */
int16_t client_refusal(const struct client *c);
/* Has the cluster ever answered? If so, a failed call is not due to a wrong bootstrap list. */
bool client_is_reached(const struct client *c);

/* 0 when there is a response, which may hold an error that retries did not resolve. OE_CLOSED, OE_TIMEOUT,
 * OE_NOTFOUND: no node answers, or there is no such node; OE_UNSUPPORTED: it does not know the API;
 * OE_MALFORMED, OE_LIMIT: its answer cannot be read; OE_INVALID: the request cannot be encoded. */
int client_do(struct client *c, const struct client_call *call);
/* Which node coordinated the group or transaction that was asked about last; -1: not known. */
int32_t client_coordinator(const struct client *c);
/* The version that client_do used last. */
int16_t client_last_version(const struct client *c);
/* The nodes as last seen, ascending; asks first when nothing is known yet. 0 or as client_do. The array lives
 * until the next call. */
int client_nodes(struct client *c, const int32_t **ids, int *n);
/* Can a node, or every one, be reached at the address that the cluster gives for it? Check this before
 * starting another client that would keep trying for long. 0 or as client_do. */
int client_reach(struct client *c, bool every);
/* What the client was created with, for more connections with the same login. Lives as long as it does. */
const struct client_options *client_options_of(const struct client *c);
/* Switches requests for CLIENT_ANY to another known node. For a caller that doubts the answers: a node that
 * is cut off from its cluster keeps reporting what it knew last. */
void client_move_on(struct client *c);
/* The bootstrap server that has answered last. */
const struct client_address *client_bootstrap_address(const struct client *c);

/* May the request be sent again after this error of Kafka's? */
bool client_retriable(int16_t code);

#endif
