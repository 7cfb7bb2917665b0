/* Decides the moves that make partitions safe again, which come before those that even out loads. Pure, with
 * the layout of planner.h, whose promises 2 and 3 hold here too. But a dead broker loses its replicas. */
#ifndef OTTLA_CLIENT_BALANCE_REPAIR_H
#define OTTLA_CLIENT_BALANCE_REPAIR_H

#include "client/balance/planner.h"

struct repairs {
    int32_t replaced, left; /* replicas of dead brokers that have got a new place, and that have not */
    int32_t spread;         /* replicas that have moved to a rack with fewer of their partition */
};

/* Rearranges the replicas in place, and updates the loads and `used`. While a dead broker has replicas,
 * only those move. */
struct repairs repair_layout(struct layout *l, double max_disk);

#endif
