/* What a leader does about a follower that the controller has marked as slow, and what it measures so
 * that the controller can know. Times are milliseconds. */
#ifndef OTTLA_NODE_REPLICA_SLOW_FOLLOWERS_H
#define OTTLA_NODE_REPLICA_SLOW_FOLLOWERS_H

#include <stdbool.h>
#include <stdint.h>

#include "kafka/config/slow_mark.h"

struct follower;
struct replica;
struct replicas;

/* ---- with the log's lock held, on the leader ---- */

/* Is the follower avoided, and can the partition do without it? */
bool slow_follower_stays_out(const struct replica *p, const struct follower *f);
/* How many marked followers are outside the ISR, and may join as soon as they have caught up. */
int32_t slow_followers_returning(const struct replica *p);

/* ---- control thread ---- */

void slow_followers_set_state(struct replicas *rs, int32_t broker, enum slow_state state);
/* Call after a change of a state, and about once a second while a broker is avoided. */
void slow_followers_update_isrs(struct replicas *rs);
/* Is this broker about to lose leaderships, because it is slow or another one has recovered? */
void slow_followers_set_handover(struct replicas *rs, bool hands_over);

/* Both as wait_meter_take: how long that follower took to confirm records, and this broker to flush them. */
double slow_followers_take_delay(struct replicas *rs, int32_t broker);
double slow_followers_take_sync_delay(struct replicas *rs);

#endif
