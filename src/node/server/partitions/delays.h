/* Whether a broker's waits are far longer than they used to be, and whose fault that is. It gets one
 * measurement a second. Pure; times are milliseconds, and clocks are monotonic. */
#ifndef OTTLA_NODE_SERVER_PARTITIONS_DELAYS_H
#define OTTLA_NODE_SERVER_PARTITIONS_DELAYS_H

#include <stdbool.h>
#include <stdint.h>

#include "kafka/config/slow_mark.h"

/* One kind of wait. Negative values are not known. */
struct delay {
    double now_ms, usual_ms;
    int64_t expires_ms; /* when now_ms does, unless there is a newer measurement */
};
#define DELAY_UNKNOWN ((struct delay){-1, -1, 0})

/* measured_ms: negative if no wait has ended. learns: the usual value may change. */
void delay_update(struct delay *d, double measured_ms, bool learns, int64_t now_ms);
/* The evidence if it is far above its usual value, by an amount that clients notice; otherwise
 * SLOW_NO_CAUSE. */
struct slow_evidence delay_judge(const struct delay *d, enum slow_cause cause);

struct follower_delay {
    int32_t broker;
    struct delay delay;
    bool is_marked;               /* as slow */
    struct slow_evidence verdict; /* delays_judge_followers sets it */
};

/* What most followers have in common is the leader's own fault, and is returned. Only the rest counts against
 * a follower. With a single follower nobody can tell, so it is blamed only if it is marked already. */
struct slow_evidence delays_judge_followers(struct follower_delay *followers, int n);

/* Tells a burst of load from a broker that has become slow. Zeros at first. Rates are bytes a second. */
enum { LOAD_PROOF_ROUNDS = 4 };
struct load_history {
    double smoothed;
    double carried; /* the most that the broker has lately carried without being suspected */
    double recent[LOAD_PROOF_ROUNDS]; /* 0 for a round in which it was */
};

/* True: it carries far more than it has shown that it can. */
bool load_update(struct load_history *h, double rate, bool is_suspected);

#endif
