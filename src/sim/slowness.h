/* `--slow`: after a calm time, one broker's disk, link or process turns slow, and stays so. A client times
 * its writes to a topic of its own, with acks=all and min.insync.replicas=2. Besides all other promises:
 *
 *  P1. Thirty seconds later, the median write of each partition takes at most twice as long as before.
 *  P2. None of these writes is refused for lack of replicas, even if another broker then stops or is killed.
 *  P3. A minute after it has recovered, the broker is in sync and no longer marked.
 *  P4. If all nodes turn slow alike, no broker is avoided.
 *
 * In half of the seeds, the usual faults begin while it is still slow, and P3 is not checked. */
#ifndef OTTLA_SIM_SLOWNESS_H
#define OTTLA_SIM_SLOWNESS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/vec.h"

struct trouble;

#define TIMED_TOPIC "timed"
enum { TIMED_PARTITIONS = 5 }; /* so that each broker leads one */

/* What the client that times its writes shares with the conductor. */
struct stopwatch {
    VEC(int64_t) took_us[TIMED_PARTITIONS]; /* each write since the conductor last emptied them */
    bool is_ready;                          /* all partitions have taken a write */
    bool is_over;
};

/* Takes the place of trouble_until, with the usual faults for at most so many seconds. Call it in a task. */
void slowness_play(struct trouble *t, int seconds);

#endif
