/* What a consumer with isolation.level=read_committed makes of the answer to a fetch. */
#ifndef OTTLA_SIM_COMMITTED_H
#define OTTLA_SIM_COMMITTED_H

#include <stddef.h>
#include <stdint.h>

struct fetch_response_partition_data;

/* Calls `each` for the batches from this offset on that are neither markers nor aborted. Returns the offset
 * after the last whole batch. */
int64_t committed_each(const struct fetch_response_partition_data *r, int64_t offset,
                       void (*each)(void *to, const uint8_t *batch, size_t size), void *to);

#endif
