/* A command goes by its cluster's clock, because it compares ages with the cluster's timestamps, and writes
 * times that others will read. The machine on which it runs may have any time.
 *
 * A node of ottla tells its time when a connection opens, before the login, so that costs no request. The
 * median of the nodes' clocks then corrects clock_wall_ms for the whole process. This machine's clock only
 * decides between two halves. admin/clock.h asks a cluster that has not told its time.
 *
 * Any thread, after cluster_clock_start. */
#ifndef OTTLA_CLIENT_CLUSTER_CLOCK_H
#define OTTLA_CLIENT_CLUSTER_CLOCK_H

#include <stdbool.h>
#include <stdint.h>

enum {
    CLUSTER_CLOCK_TOLERATED_MS = 60000, /* clocks that differ by less are not worth a word */
    CLUSTER_CLOCK_OF_STORE = -1,        /* in the place of a node's id */
};

/* Before any other thread uses this file. It may be called again. */
void cluster_clock_start(void);

/* The node's clock showed time_ms at some moment between the monotonic time asked_ms and now. */
void cluster_clock_note(int32_t node, int64_t time_ms, int64_t asked_ms);
/* Has any clock but this machine's been read? */
bool cluster_clock_is_known(void);

#endif
