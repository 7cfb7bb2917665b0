/* Decides which broker is avoided because it is slow, and for how long. Private to
 * controller/.
 *
 * Brokers report delays (controller_report_delays). The reports are soft state, so a new controller starts
 * without any. The decisions are marks in the metadata (kafka/config/slow_mark.h), which it takes over. */
#ifndef OTTLA_NODE_CLUSTER_CONTROLLER_SLOW_BROKERS_H
#define OTTLA_NODE_CLUSTER_CONTROLLER_SLOW_BROKERS_H

#include "base/vec.h"
#include "kafka/config/slow_mark.h"

struct controller;
struct controller_context;
struct record_list;

/* Times are monotonic. */
struct slow_brokers {
    VEC(struct broker_pace) paces; /* in the order of their brokers */
    int64_t due_ms;                /* the next tick; INT64_MAX: nobody is suspected or marked */
    int64_t ticked_ms;
};

/* For a new active controller. */
void slow_brokers_begin(struct controller *c, int64_t mono_ms);
/* Forgets all reports, and frees their memory. */
void slow_brokers_end(struct slow_brokers *all);
/* Call at due_ms. Adds the records that set, change or remove marks. */
void slow_brokers_tick(struct controller *c, const struct controller_context *x, struct record_list *records);

#endif
