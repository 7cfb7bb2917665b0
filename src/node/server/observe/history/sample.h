/* Measures a running node for its history. One thread at a time. */
#ifndef OTTLA_NODE_SERVER_OBSERVE_HISTORY_SAMPLE_H
#define OTTLA_NODE_SERVER_OBSERVE_HISTORY_SAMPLE_H

#include "node/server/observe/history/rings.h"

struct node;
struct sampler;

/* Counts from now on. Borrows both. */
struct sampler *sampler_create(struct node *n, const struct rings *keys);
/* Waits for its jobs, so call it before coordinators_end. NULL: nothing. */
void sampler_free(struct sampler *s);

/* Sets the row to what has happened since the last call. Waits at most max_wait_ms for what may hang; that is
 * then not known. */
void sampler_take(struct sampler *s, int64_t max_wait_ms, struct row *row);
/* Measures the step in progress without ending it. Lags and disks are included only in the first step, which
 * waits up to min_ms for them. False: the step is younger than min_ms, so its rates would be noise. */
bool sampler_peek(struct sampler *s, int64_t min_ms, struct row *row);

#endif
