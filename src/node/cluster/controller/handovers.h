/* Moves leaderships when the ranking asks for it: when a broker's demotion or preferred racks change,
 * and when a better replica joins an ISR. It notes only the partitions concerned, and a sweep gives each a
 * preferred election. The notes are not in the log, so a new controller finds them again. Private to
 * controller/. */
#ifndef OTTLA_NODE_CLUSTER_CONTROLLER_HANDOVERS_H
#define OTTLA_NODE_CLUSTER_CONTROLLER_HANDOVERS_H

#include "node/cluster/controller/partition_change.h"

/* For a new active controller: notes each partition whose leader is outranked by a replica in sync. */
void handovers_begin(struct controller *c);
/* Call when the controller's image has replaced `before`. */
void handovers_follow_settings(struct controller *c, const struct image *before);
/* Call after a change of the ISR that has kept the leader. */
void handovers_follow_isr(struct controller *c, const struct partition_change *x, int64_t mono_ms);
/* Forgets all notes. */
void handovers_end(struct controller *c);

/* Monotonic; INT64_MAX: there is nothing to do. */
int64_t handovers_due_ms(const struct controller *c);
/* Adds the next elections if they are due; returns how many. */
int32_t handovers_tick(struct controller *c, int64_t mono_ms, struct record_list *records);

/* Checks a new value of LEADER_RACKS_KEY: a rack that no broker has is most likely mistyped. */
struct api_error handovers_check_racks(const struct controller *c, enum config_resource type,
                                       struct kstr racks, struct arena *arena);

#endif
