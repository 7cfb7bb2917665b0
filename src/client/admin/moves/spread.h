/* Places the replicas of partitions: evenly over the brokers, for each topic and in total, with each
 * partition's replicas in as many racks as possible, and with as few moves as possible. Here a broker is an
 * index into the array of struct spread, not an id. */
#ifndef OTTLA_CLIENT_ADMIN_MOVES_SPREAD_H
#define OTTLA_CLIENT_ADMIN_MOVES_SPREAD_H

#include <stdbool.h>

#include "base/kstr.h"

struct spread_broker {
    int32_t id;
    struct kstr rack;         /* null or empty: a rack of its own */
    bool keeps;               /* replicas that it has may stay */
    bool takes;               /* it may get more */
    int32_t replicas, leads;  /* counts over all partitions; leads: as preferred leader */
    int32_t here, leads_here; /* the same for the current topic */
};

struct spread_partition {
    int32_t *replicas; /* brokers, the preferred leader first; with room for `factor` of them */
    int32_t n;
};

struct spread {
    struct spread_broker *v;
    int32_t n;
};

/* Counts existing partitions (with 1) before any are placed. */
void spread_count(struct spread *s, const struct spread_partition *v, int32_t n, int32_t by);
/* Places the partitions of a topic, which must have been counted. factor: how many replicas each should have;
 * 0: as now. even false: moves only replicas that must move. Returns -1, or the index of the partition for
 * which there are too few brokers. */
int32_t spread_topic(struct spread *s, struct spread_partition *v, int32_t n, int32_t factor, bool even);

#endif
