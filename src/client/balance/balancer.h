/* Balances a cluster: takes the lock, waits until the cluster is well, plans, and carries the plan out step
 * by step. One thread; blocks. Both functions reset the admin's arena. */
#ifndef OTTLA_CLIENT_BALANCE_BALANCER_H
#define OTTLA_CLIENT_BALANCE_BALANCER_H

#include "client/balance/plan.h"

/* How long the only broker that is down has been so. Nothing but the balancer's own looks counts as
 * evidence. */
struct death_watch {
    int64_t dead_after_ms;
    int32_t broker; /* -1: none is down, or several are */
    /* Monotonic: the first and the last of the looks in a row that found it down. */
    int64_t since_ms, seen_ms;
};

enum { DEATH_WATCH_PAUSE_MS = 30000 }; /* the longest between two runs that keeps the count */

struct balance_options {
    struct planner_limits limits;
    int64_t rate;            /* bytes a second that each broker copies */
    int64_t window_ms;       /* over which traffic is averaged */
    int64_t wait_ms;         /* for the lock, and each time for the cluster to be well */
    const int32_t *excluded; /* ids of brokers that take no part; not in the admin's arena */
    int32_t excluded_n;
    struct death_watch *deaths; /* it lasts from run to run; NULL: no broker ever counts as dead */

    bool (*is_stopped)(void);                           /* the user wants it to end */
    void (*report)(const char *line);                   /* receives each line of progress */
    void (*show_plan)(const struct balance_plan *plan); /* before a plan with moves begins; may be NULL */
};

struct balance_result {
    int32_t moved; /* partitions */
    int64_t bytes; /* copied */
    bool is_even;  /* by the last plan */
};

/* Only plans; the plan is in the admin's arena. 0, or ADMIN_FAILED, also if the cluster is not well. */
int balancer_preview(struct admin *a, const struct balance_options *o, struct balance_plan *plan);
/* 0 when a whole plan is carried out. Otherwise it cancels the running step, removes its throttles, and
 * returns ADMIN_FAILED: after a line, unless it was stopped. */
int balancer_run(struct admin *a, const struct balance_options *o, struct balance_result *result);

#endif
