/* Shared by the two rebalance benchmarks: members on their own connections, first all at once, then one that
 * joins and leaves repeatedly. Measures the time until the group is stable, which depends on its type. */
#ifndef OTTLA_BENCH_REBALANCE_H
#define OTTLA_BENCH_REBALANCE_H

#include "bench/coordinate.h"
#include "bench/figures.h"

struct rebalance;

/* One member. The shared code uses only the first part. */
struct member {
    struct rebalance *r;
    struct exchange_connection connection;
    char id[128];
    bool present; /* it is joining, in the group, or leaving */
    /* classic: its generation, and whether it has its assignment; consumer: its epoch, and whether the broker
     * knows what it owns */
    int32_t generation;
    bool settled;
    int32_t owned; /* partitions; consumer only */
    int32_t *partitions;
};

struct rebalance {
    const struct coordinate_options *o;
    struct exchange x;
    struct target target;
    char group[64];
    struct member *members;
    bool going;     /* during a rebalance, members send requests without a pause */
    int32_t before; /* the generation or epoch before the rebalance */
    /* Functions of the group's type: */
    void (*join)(struct member *m);
    void (*leave)(struct member *m);
    void (*ask)(struct member *m); /* a heartbeat; only when none of its requests is in flight */
    bool (*stable)(const struct rebalance *r);
    void (*on_answer)(struct exchange_connection *l, const struct asked *asked, const void *answer,
                      int64_t now);
};

/* The functions must be set, and the topic must exist and be known. Prints the figures. */
int rebalance_run(struct rebalance *r);

#endif
