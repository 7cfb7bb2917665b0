/* Elections that ask the replicas: the unclean recovery of KIP-966. Private to controller/.
 *
 * Brokers report their logs of partitions that have no leader (controller_report_replicas). The reports are
 * soft state: a new controller starts without any, and the brokers send them again. */
#ifndef OTTLA_NODE_CLUSTER_CONTROLLER_RECOVERY_H
#define OTTLA_NODE_CLUSTER_CONTROLLER_RECOVERY_H

#include "base/hashmap.h"
#include "node/cluster/image/image.h"

struct api_error;
struct controller;
struct controller_context;
struct record_list;

struct recoveries {
    struct hashmap by_partition; /* struct recovery, by its struct partition_ref */
    size_t next;                 /* the place in the map at which the next tick continues */
    int64_t due_ms;              /* when that tick is due; monotonic. Valid only while the map is not empty */
};

/* Forgets all reports, and frees their memory. */
void recoveries_clear(struct recoveries *all);
/* Holds the elections that have become possible without a new report: by time, or by a change of the
 * metadata. Each call looks at some of the partitions, and sets due_ms. */
void recoveries_tick(struct controller *c, const struct controller_context *x, struct record_list *records);

/* Do elections of this partition ask its replicas? Only if it has several, and all of their brokers and all
 * voters are able to. */
bool recovery_asks_replicas(const struct controller *c, const struct partition *p);
/* For a partition without a leader whose elections ask: is a running replica still expected to report? */
bool recovery_expects_report(struct controller *c, const struct controller_context *x, const struct topic *t,
                             int32_t index);
/* An unclean election of such a partition, by request. The error says why there is none. */
struct api_error recovery_force(struct controller *c, const struct controller_context *x,
                                const struct topic *t, int32_t index, struct record_list *records);

#endif
