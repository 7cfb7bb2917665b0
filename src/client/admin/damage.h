/* Damage to the nodes' logs, as ScrubLogs reports it, and the words for it that health, `ottla why` and
 * `ottla log scrub` share. All memory is from the admin's arena. Texts hold what a node has sent. */
#ifndef OTTLA_CLIENT_ADMIN_DAMAGE_H
#define OTTLA_CLIENT_ADMIN_DAMAGE_H

#include "api/scrub_logs.h"
#include "client/admin/admin.h"
#include "kafka/wire/damage_state.h"

enum damage_reply {
    DAMAGE_REPORTED,
    DAMAGE_SILENT,
    DAMAGE_NOT_OFFERED, /* Apache Kafka, or an older ottla */
    DAMAGE_DENIED
};

struct node_damage {
    int32_t id;
    int32_t via; /* the broker that is asked: another node, if this one is only a controller */
    enum damage_reply reply;
    const char *why;                   /* the reason for DAMAGE_SILENT */
    struct scrub_logs_response answer; /* empty unless DAMAGE_REPORTED; its ranges have valid states */
};

struct cluster_damage {
    struct node_damage *nodes;
    int32_t count;
};

/* Asks the node that id and via name, and sets the rest. start: the node also begins a scrub pass. Reports no
 * failure. */
void damage_ask_node(struct admin *a, struct node_damage *node, bool start);
/* May this broker answer a fetch of a damaged batch with no records and no error? ottla does, until it has
 * repaired the batch; Apache Kafka sends it. True also if the broker is silent. Reports no failure. */
bool damage_is_withheld(const struct admin *a, int32_t broker);
/* Asks these brokers, and with `controllers` also the nodes that they list as only controllers. 0 or
 * ADMIN_FAILED. */
int damage_ask(struct admin *a, const int32_t *brokers, int32_t n, bool controllers,
               struct cluster_damage *d);

/* A range of that node's replica that still waits for a repair; NULL: none is known. */
const struct scrub_logs_response_range *damage_unrepaired(const struct cluster_damage *d, int32_t node,
                                                          struct kstr topic, int32_t partition);

extern const char *const damage_state_names[DAMAGE_STATES]; /* "damaged", "incomplete", "lost", … */
/* "broker 2", "controller 3" */
const char *damage_node_name(struct admin *a, const struct node_damage *node);
/* "orders:0 on broker 2: offsets 10 to 19 are damaged, and …" */
const char *damage_sentence(struct admin *a, const struct node_damage *node,
                            const struct scrub_logs_response_range *range);
/* What the operator can do about it. */
const char *damage_next_step(struct admin *a, const struct scrub_logs_response_range *range);

/* Did the log lose its tail there, and continue after the records in tiered storage? Then it may have lost
 * more. */
bool damage_is_lost_tail(const struct scrub_logs_response_range *range);

#endif
