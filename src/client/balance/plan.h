/* The moves that lead from a snapshot to the planner's layout. They use names and ids, so they can be checked
 * against later snapshots. One thread. */
#ifndef OTTLA_CLIENT_BALANCE_PLAN_H
#define OTTLA_CLIENT_BALANCE_PLAN_H

#include "client/balance/repair.h"
#include "client/balance/snapshot.h"

struct balance_move {
    struct move_to to;
    const int32_t *from; /* the replicas before; as many as in `to` */
    struct kstr *paths;  /* for each replica of `to`: the directory that it is copied to; empty: it stays */
    int32_t copies;      /* how many are copied; 0: only the leader changes */
    int64_t bytes, traffic; /* size and write rate of one replica, as in struct layout_partition */
    bool is_taken;          /* by a step */
};

struct balance_plan {
    struct snapshot before;
    struct layout after;
    struct balance_move *moves; /* in move_order */
    int32_t moves_n;
    int64_t bytes; /* to copy in all */
    bool is_even;  /* afterwards */
    struct repairs repairs;
    bool only_repairs; /* loads are left to the next plan */
};

/* The snapshot must have no obstacle. The plan borrows from it, and is in the admin's arena. 0 or
 * ADMIN_FAILED. repairs_first: if something needs a repair, the plan has nothing else. */
int balance_plan_make(struct admin *a, const struct snapshot *s, struct planner_limits limits,
                      bool repairs_first, struct balance_plan *plan);
/* Does the cluster still have the brokers, racks, preferred racks and open disks that the plan was computed
 * for? */
bool balance_plan_is_current(const struct balance_plan *plan, const struct snapshot *now);
/* Is the replica at this place of `to` new on its broker? */
bool balance_move_adds(const struct balance_move *m, int32_t place);

#endif
