/* What a node knows of damage to its logs, that of the metadata included: for ScrubLogs and the metrics.
 *
 * A damaged range counts until it is repaired, or the log start has passed it. A loss counts while its file
 * (node/storage/repair/aside.h) and its topic exist, and the log start has not passed it. So an operator
 * acknowledges a loss by deleting the file. */
#ifndef OTTLA_NODE_SERVER_REPAIR_DAMAGE_REPORT_H
#define OTTLA_NODE_SERVER_REPAIR_DAMAGE_REPORT_H

#include <stdint.h>

#include "kafka/wire/damage_state.h"

struct node;

enum { DAMAGE_REPORT_RANGES = 1000 };

struct reported_range {
    char *topic;
    int32_t partition;
    int64_t from, to; /* offsets; `to` is the first one after it */
    enum damage_state state;
    char *file; /* set only for a loss; otherwise NULL */
};

struct damage_report {
    struct reported_range *ranges; /* by topic, partition and offset */
    int32_t count;
    int32_t left_out; /* beyond DAMAGE_REPORT_RANGES; losses are left out first */
};

/* Any thread but a loop's: it may wait for a disk if records were lost. It locks only logs with damage, and
 * waits for all of them together for about half a second. */
void damage_report_gather(struct node *n, struct damage_report *report);
void damage_report_free(struct damage_report *report);

#endif
