/* First those who write (sessions and transactions end), then what deletes records. */
#include "node/server/lifecycle/advance.h"

#include "base/io/ahead.h"
#include "node/server/control/control.h"
#include "node/server/coordination/coordinators.h"
#include "node/server/node.h"
#include "node/server/partitions/cleaners.h"
#include "node/server/partitions/housekeeping.h"
#include "node/server/partitions/partitions.h"
#include "node/server/share_fetch/shares.h"

void node_advance(struct node *n, int64_t ms) {
    clock_advance(ms);
    coordinators_catch_up(n->coordinators);
    shares_catch_up(n->shares);
    control_catch_up(n->control);
    housekeeping_catch_up(n->partitions->housekeeping);
    cleaners_wake(n->partitions->cleaners);
}
