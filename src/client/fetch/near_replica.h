/* Reading from a follower in this process's rack (KIP-392), which saves traffic between zones.
 *
 * The leader names the follower, if its cluster has a replica.selector.class. A follower is believed only
 * when it simply continues the log. An error or a divergence there proves nothing, so the reader drops that
 * answer, and asks the leader. Times are monotonic milliseconds. The reader's thread, unless stated
 * otherwise. */
#ifndef OTTLA_CLIENT_FETCH_NEAR_REPLICA_H
#define OTTLA_CLIENT_FETCH_NEAR_REPLICA_H

#include "api/fetch.h"
#include "client/admin/admin.h"

#define CLIENT_RACK_KEY "client.rack"

/* Call before other threads read. The name is copied; NULL or "": the process is in no rack. */
void near_set_rack(const char *rack);
/* Any thread. Empty: it is in none. */
struct kstr near_rack(void);

/* Where one partition is read. Zeros at first. */
struct near_replica {
    int32_t node;
    int64_t until_ms;       /* the leader is asked again then; 0: there is no such follower */
    int64_t rests_until_ms; /* a follower has failed, so the leader is read until then */
};

enum { NEAR_REST_MS = 30000 };

/* May the leader be asked for a follower? */
bool near_is_wanted(const struct near_replica *near);
/* The leader has named this one. */
void near_adopt(struct near_replica *near, int32_t node);
/* The follower has failed. */
void near_drop(struct near_replica *near);
/* May a follower's answer be read? It may have no records. */
bool near_is_plain(const struct fetch_response_partition_data *answer);

/* Like client_do, for a Fetch of one partition that goes to its leader, at an offset where there are records.
 * If a follower has sent the response, near->until_ms is set afterwards. `near` NULL: only the leader is
 * asked. */
int near_fetch(struct admin *admin, struct near_replica *near, struct client_call call);

#endif
