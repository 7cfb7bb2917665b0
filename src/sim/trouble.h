/* The faults that happen to a cluster while its clients work: kills, power cuts, pauses, failing disks,
 * broken networks, clocks that jump. One task causes them, on its own host. */
#ifndef OTTLA_SIM_TROUBLE_H
#define OTTLA_SIM_TROUBLE_H

#include "base/random.h"
#include "sim/cluster.h"

struct trouble_counts {
    int kills, cuts, stops, pauses, jumps, resets, blocks, slow, disk_kills, disk_cuts, disk_errors, starts,
        slow_disks, full_disks, few_descriptors, flips, failed_writes, lost, store_faults, broken_lines,
        harms, absences;
};

struct trouble {
    struct sim *sim;
    struct cluster *clusters;
    int clusters_n;
    struct sim_client *clients;
    int clients_n;
    struct random random;
    struct trouble_counts counts;
    int64_t line_heals_at; /* between two linked clusters; 0: it is not broken */
    bool hit_rewind;       /* a leader has been ended during the present rewind of a mirror */
    int rounds_apart;      /* the average number of rounds between two faults */
    bool calm;             /* no faults: only keeps the nodes running */
};

/* Lifts all blocks, and makes the network as good as it gets. */
void trouble_heal_network(struct trouble *t);
/* Causes faults until this time (clock_mono_ms), then clears all of them and restarts every node. */
void trouble_until(struct trouble *t, int64_t ms);

#endif
