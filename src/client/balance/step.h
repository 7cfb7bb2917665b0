/* A step: the few moves of a plan that run at the same time. One thread; functions with an admin block, and
 * return 0 or ADMIN_FAILED. */
#ifndef OTTLA_CLIENT_BALANCE_STEP_H
#define OTTLA_CLIENT_BALANCE_STEP_H

#include "client/balance/plan.h"

enum { STEP_MOVES = 500, STEP_COPIES = 20, STEP_SECONDS = 60 };

struct step {
    struct balance_move moves[STEP_MOVES]; /* in move_order; they borrow from the plan */
    int32_t n;
};

/* Takes the next moves of the plan that are still possible and fit on their disks. A broker takes part in
 * about STEP_COPIES copies, and in as many bytes as `rate` allows in STEP_SECONDS, but at least in one move.
 * The snapshot must have no obstacle; the step's bytes are added to its disks. */
void step_choose(struct step *step, struct balance_plan *plan, struct snapshot *s, int64_t rate,
                 double max_disk);
/* Are all its partitions still where the plan found them? */
bool step_is_possible(const struct step *step, const struct snapshot *s);
int step_begin(struct admin *a, const struct step *step, const struct snapshot *s);

struct step_progress {
    int32_t running;    /* moves */
    int64_t bytes_left; /* bytes that the running moves have yet to copy */
    const char *danger; /* why the step should be cancelled, or NULL; static */
};

struct step_progress step_check(const struct step *step, const struct snapshot *s, double max_disk);
/* Cancels the moves that still run, unless somebody else has redirected them. */
int step_cancel(struct admin *a, const struct step *step, const struct snapshot *s);
/* Lets the preferred leaders lead where a move has arrived. Adds those moves to *moved, and what they copied
 * to *bytes. */
int step_finish(struct admin *a, const struct step *step, const struct snapshot *s, int32_t *moved,
                int64_t *bytes);

#endif
