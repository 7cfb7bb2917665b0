/* Stand-ins for the brokers of a large simulated cluster. Each speaks to the active controller as a broker
 * does, over three connections: it registers and sends heartbeats, fetches the metadata log, and asks for
 * larger ISRs. It has no logs and replays nothing: what it must know of partitions, it reads in the
 * controller's image.
 *
 * A rack is one simulated host, with one process and one loop for all its stand-ins. */
#ifndef OTTLA_BENCH_CROWD_H
#define OTTLA_BENCH_CROWD_H

#include <stdbool.h>
#include <stdint.h>

#include "client/connection.h"

enum { RACKS = 10 };

struct crowd;
struct node;
struct sim;

/* What the controller has answered. */
struct crowd_counts {
    int64_t heartbeats, fetches, fetched_bytes, isr_changes; /* isr_changes: requests, not partitions */
};

struct crowd_options {
    int brokers;
    int observers;           /* so many of them fetch the metadata; the others act as if they had it */
    struct node *controller; /* the active one, which must stay so */
    struct client_address address;
};

/* All functions are for a task of the simulation. */
struct crowd *crowd_create(struct sim *s, const struct crowd_options *o);
void crowd_start_rack(struct crowd *c, int rack);
void crowd_kill_rack(struct crowd *c, int rack);
void crowd_cut_rack(struct crowd *c, int rack); /* it loses power until it is started */

/* Lets each leader ask for one more replica in each ISR that lacks one. True: nothing is left to do. Then the
 * running brokers are unfenced, in sync and have the metadata, and all others are fenced. */
bool crowd_settle(struct crowd *c);
struct crowd_counts crowd_counts(const struct crowd *c);

#endif
