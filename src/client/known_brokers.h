/* The brokers of one cluster, as the clients of a process have heard of them. A client that is created while
 * the bootstrap servers are down finds the cluster by these. Any thread. */
#ifndef OTTLA_CLIENT_KNOWN_BROKERS_H
#define OTTLA_CLIENT_KNOWN_BROKERS_H

#include "base/io/thread.h"
#include "client/connection.h"

enum { KNOWN_BROKERS_MAX = 16 }; /* enough for one of them to be running */

struct known_broker {
    int32_t id;
    struct client_address address;
};

struct known_brokers {
    struct mutex lock;
    struct known_broker at[KNOWN_BROKERS_MAX];
    int count;
    int64_t heard_ms; /* monotonic */
};

void known_brokers_init(struct known_brokers *k);
void known_brokers_destroy(struct known_brokers *k);
/* Replaces the list. count: at most KNOWN_BROKERS_MAX. */
void known_brokers_put(struct known_brokers *k, const struct known_broker *brokers, int count);
/* Returns how many. */
int known_brokers_get(struct known_brokers *k, struct known_broker brokers[KNOWN_BROKERS_MAX]);
/* Has nobody put a list for a minute, or ever? */
bool known_brokers_are_old(struct known_brokers *k);

#endif
