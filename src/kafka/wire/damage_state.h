/* What has become of a range of damaged records, as ScrubLogs reports it. The numbers are part of that
 * response. */
#ifndef OTTLA_KAFKA_WIRE_DAMAGE_STATE_H
#define OTTLA_KAFKA_WIRE_DAMAGE_STATE_H

#include <stdbool.h>

enum damage_state {
    DAMAGE_WAITING,    /* for a repair; the rest of the log is served */
    DAMAGE_INCOMPLETE, /* likewise, but the replica is not served until then. The range may be empty */
    DAMAGE_LOST,       /* no replica had a whole copy; a file holds the bytes */
    DAMAGE_UNKNOWN,    /* the log needs a repair, but was too busy to say where. The range is empty */
    DAMAGE_DROPPED, /* committed, but cut off to match a leader that lacks them; a file holds the batches */
    DAMAGE_STATES
};

/* The name of a loss's file begins so if the log has lost its tail, and continues after what tiered storage
 * has. The range is then only the part of the tail that is known. */
#define LOST_TAIL_PREFIX ".ottla-tail-"

/* Are the records gone from the partition? Otherwise a repair is still to come. */
static inline bool damage_is_loss(int state) { return state == DAMAGE_LOST || state == DAMAGE_DROPPED; }

#endif
