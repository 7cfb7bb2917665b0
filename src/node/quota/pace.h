/* A number of bytes a second, shared by all its users: what replicas fetch and send, moves between disks, or
 * the reads and writes of the cleaners. One second's worth may be used at once; then usage must pause until
 * the rate has caught up. Any thread; no lock. Reference: ReplicationQuotaManager, which uses a window of
 * samples, and Throttler. */
#ifndef OTTLA_NODE_QUOTA_PACE_H
#define OTTLA_NODE_QUOTA_PACE_H

#include <stdint.h>

struct pace {
    _Atomic int64_t rate;     /* bytes a second; INT64_MAX: no limit */
    _Atomic int64_t spent_us; /* up to when the rate is used up; monotonic */
};

/* A new rate counts at once: usage at the old rate is not waited for any longer. */
void pace_set(struct pace *p, int64_t rate);
void pace_take(struct pace *p, int64_t bytes, int64_t now_ms);
/* The same for users that need not wait; their usage makes the others wait for some seconds at most. */
void pace_take_freely(struct pace *p, int64_t bytes, int64_t now_ms);
/* For how long nothing more may be taken, at this rate; 0: there is room. */
int64_t pace_wait_ms(const struct pace *p, int64_t now_ms);

#endif
