/* A connection to a broker for requests that the broker answers late: JoinGroup, SyncGroup, Fetch. A worker
 * sends one, the socket waits in base/io/waiting.h, and a worker reads the answer. One owner; begins as
 * zeros. */
#ifndef OTTLA_CLIENT_CONSUMER_UPLINK_H
#define OTTLA_CLIENT_CONSUMER_UPLINK_H

#include "client/admin/admin.h"

/* What a consumer needs of the owner of its users. Any thread may call these. */
struct login_ops {
    /* A user is counted, and its settings live until the last release. */
    void (*hold)(void *users, void *user);
    void (*release)(void *users, void *user);
    struct client_security *(*security)(void *user); /* NULL: in the clear */
    /* A client that is logged in as the user, for one thread until it is given back. */
    struct client *(*borrow_client)(void *users, void *user);
    void (*return_client)(void *users, void *user, struct client *client);
};

/* Whose requests they are. */
struct login {
    const struct login_ops *ops;
    void *users, *user;
};

static inline struct login login_hold(struct login who) {
    who.ops->hold(who.users, who.user);
    return who;
}

static inline void login_release(struct login who) { who.ops->release(who.users, who.user); }

struct uplink {
    struct login login; /* held while it is open; user NULL: it is closed */
    struct client_connection connection;
    int64_t until_ms; /* for the answer */
};

/* Blocks for a few seconds at most. client_id outlives the link. false: connection.why says why. */
bool uplink_open(struct uplink *l, struct login who, const char *client_id, struct kstr host, int32_t port);
void uplink_close(struct uplink *l);
static inline bool uplink_is_open(const struct uplink *l) { return l->login.user != NULL; }
/* A request is out. */
static inline bool uplink_is_busy(const struct uplink *l) {
    return uplink_is_open(l) && l->connection.pending_n;
}
/* at_most: the version; -1: any. late_ms: how long the broker may take by right. After false from either of
 * these the link is closed. */
bool uplink_send(struct uplink *l, int16_t key, int16_t at_most, const void *request, int64_t late_ms);
bool uplink_receive(struct uplink *l, void *response, struct arena *a);
/* Of a busy link: the answer has begun to arrive, or it is overdue. Only then call uplink_receive. */
bool uplink_is_due(const struct uplink *l);

/* For requests that are answered at once: a client from the user's pool. */
void login_borrow(struct login who, struct admin *a);
void login_return(struct login who, struct admin *a);

/* These wait for a few seconds at most. They return 0 or Kafka's error code, which is KERR_NETWORK_EXCEPTION
 * if the cluster does not answer. */
int16_t ask_briefly(struct admin *a, struct client_call *call);
/* n -1: all topics. */
int16_t ask_topics(struct admin *a, const struct kstr *names, int32_t n, struct metadata_response *r);
/* *host is in the arena. */
int16_t ask_coordinator(struct admin *a, const char *group, struct kstr *host, int32_t *port);

#endif
