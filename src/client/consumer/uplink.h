/* A connection to a broker for requests that the broker answers late: JoinGroup, SyncGroup, Fetch. A worker
 * sends one, the socket waits in base/io/waiting.h, and a worker reads the answer. One owner; begins as
 * zeros. */
#ifndef OTTLA_CLIENT_CONSUMER_UPLINK_H
#define OTTLA_CLIENT_CONSUMER_UPLINK_H

#include "client/admin/pool.h"

/* For an owner whose users come and go. A user is counted, and its pool lives until the last release. Any
 * thread may call these. */
struct login_ops {
    void (*hold)(void *users, void *user);
    void (*release)(void *users, void *user);
};

/* The user on whose behalf requests are sent. */
struct login {
    struct client_pool *pool;
    const struct login_ops *ops; /* NULL: the pool outlives all who use the login */
    void *users, *user;
};

static inline struct login login_hold(struct login who) {
    if (who.ops) who.ops->hold(who.users, who.user);
    return who;
}

static inline void login_release(struct login who) {
    if (who.ops) who.ops->release(who.users, who.user);
}

struct uplink {
    struct login login; /* held while it is open; pool NULL: it is closed */
    struct client_connection connection;
    int64_t until_ms; /* for the answer */
};

/* Blocks for a few seconds at most. client_id outlives the link. false: connection.why says why. */
bool uplink_open(struct uplink *l, struct login who, const char *client_id, struct kstr host, int32_t port);
void uplink_close(struct uplink *l);
static inline bool uplink_is_open(const struct uplink *l) { return l->login.pool != NULL; }
/* Is a request waiting for its answer? */
static inline bool uplink_is_busy(const struct uplink *l) {
    return uplink_is_open(l) && l->connection.pending_n;
}
/* at_most: the highest version; -1: any. late_ms: how long the broker may legitimately delay its answer. If
 * either function returns false, the uplink is closed. */
bool uplink_send(struct uplink *l, int16_t key, int16_t at_most, const void *request, int64_t late_ms);
bool uplink_receive(struct uplink *l, void *response, struct arena *a);
/* For a busy uplink: has the answer begun to arrive, or is it overdue? Only then call uplink_receive. */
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
