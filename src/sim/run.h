/* Plays one seed: clusters, clients and faults for a while, then a time without faults, and finally a
 * check of every promise. It does not free all memory (base/io/sim/sim_host.h), so the process should end
 * soon afterwards. */
#ifndef OTTLA_SIM_RUN_H
#define OTTLA_SIM_RUN_H

#include <stdbool.h>
#include <stdint.h>

struct script;

enum { SIM_SECONDS_MAX = 86400, SIM_NODES_MAX = 5, SIM_CLUSTERS_MAX = 5 };

struct sim_run_options {
    uint64_t seed;
    const struct script *script; /* plays or records the steps (sim/script.h); borrowed */
    uint64_t schedule;           /* 0: the seed's own */
    int seconds;                 /* how long there are faults, in the simulation's time */
    int nodes;                   /* in a cluster, each being broker and controller; 0: the seed decides */
    int clusters;                /* independent of each other */
    bool tiering;                /* with tiered storage */
    bool links;                  /* two clusters of at least three nodes, with a link */
    bool files;                  /* one cluster of at least three nodes, with the faults of sim/episodes.h */
    bool restores;               /* one cluster, with the faults and promises of sim/restorer.c */
    bool slow;                   /* one cluster of at least three nodes, with sim/slowness.h */
    bool calm;                   /* without faults */
    bool trace;                  /* log everything to stderr */
    bool lie;                    /* the disks lie about syncs, so the run must break a promise */
};

enum { SIM_LINE = 1024 };

/* The number by which a report names the run: its seed, or the schedule of a script. */
uint64_t sim_run_number(const struct sim_run_options *o);
/* true: every promise was kept. line: a summary, or the broken promise. */
bool sim_run_seed(const struct sim_run_options *o, char line[SIM_LINE]);

#endif
