/* Runs the passes of node/storage/repair/scrub.h for each directory of the node, that of the metadata
 * included, and sets their pace. A pass begins every half of ottla.scrub.interval.ms and is spread over a
 * quarter of it, so every byte is read within the interval. One that an operator asks for runs at
 * ottla.scrub.max.bytes.per.second. */
#ifndef OTTLA_NODE_SERVER_REPAIR_SCRUBBER_H
#define OTTLA_NODE_SERVER_REPAIR_SCRUBBER_H

#include "node/storage/repair/scrub.h"

struct node;
struct scrubber;

/* Before the control thread starts. */
struct scrubber *scrubber_start(struct node *n);
/* After it has ended; the second after the workers have, too. NULL is allowed. */
void scrubber_stop(struct scrubber *s);
void scrubber_destroy(struct scrubber *s);

/* Any thread: begins a pass in every directory now. Their status says `running` from this call on. */
void scrubber_run_now(struct scrubber *s);
/* Any thread: the number of directories, and one of them with the status after its last step. */
int scrubber_directories(const struct scrubber *s);
struct logdir *scrubber_status(struct scrubber *s, int i, struct scrub_status *status);

#endif
