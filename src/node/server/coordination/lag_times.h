/* The age of the records that groups have yet to read. It is kept from one scrape to the next, so that
 * each batch is read once, and its time stays known when the log is closed. Any thread. */
#ifndef OTTLA_NODE_SERVER_COORDINATION_LAG_TIMES_H
#define OTTLA_NODE_SERVER_COORDINATION_LAG_TIMES_H

#include <stdbool.h>
#include <stdint.h>

#include "base/hashmap.h"
#include "base/io/thread.h"
#include "base/uuid.h"

struct lag_times {
    struct mutex lock;
    struct hashmap known;
    uint32_t scrapes; /* that have ended */
};

void lag_times_init(struct lag_times *t);
void lag_times_free(struct lag_times *t);
/* The time (wall clock, ms) of the batch with this offset; false: it is not known. */
bool lag_times_get(struct lag_times *t, const struct uuid *topic, int32_t partition, int64_t offset,
                   int64_t *ms);
void lag_times_put(struct lag_times *t, const struct uuid *topic, int32_t partition, int64_t offset,
                   int64_t ms);
/* Call at the end of a scrape. Forgets the batches that the last two scrapes did not ask for. */
void lag_times_end(struct lag_times *t);

#endif
