/* Shared by the parts of `coordinate`. */
#ifndef OTTLA_BENCH_COORDINATE_H
#define OTTLA_BENCH_COORDINATE_H

#include <stdbool.h>
#include <stdint.h>

#include "bench/exchange.h"
#include "bench/target.h"

struct coordinate_options {
    const char *topic;
    int port, pid;
    int partitions; /* the topic's partition count */
    int clients;    /* number of producers, members or groups */
    int records;    /* in a transaction */
    int version;    /* transaction version: 1 or 2 */
    int rounds;     /* number of rebalances */
    int warm_up;    /* seconds, or rebalances, that do not count */
    int seconds;
    bool flat_out; /* each commit follows the answer to the last */
};

/* The state at the beginning of a run, to find out its cost. */
struct cost {
    int64_t start; /* ns */
    double broker_cpu, own_cpu, coordinator_cpu;
};

struct cost cost_begin(int pid);
/* Ends the line of figures: the cost since `from` for each of n things called `thing`. */
void cost_print(const struct cost *from, int pid, int64_t n, const char *thing);

int coordinate_transactions(const struct coordinate_options *o);
int coordinate_classic(const struct coordinate_options *o);
int coordinate_consumer(const struct coordinate_options *o);
int coordinate_commits(const struct coordinate_options *o);

#endif
