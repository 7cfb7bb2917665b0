/* Retention, for a caller that must know why records were deleted. It is implemented in change.c. */
#ifndef OTTLA_NODE_STORAGE_RETENTION_H
#define OTTLA_NODE_STORAGE_RETENTION_H

#include <stdint.h>

struct log;

/* Like log_retain. *last_expired: the highest offset that was readable until retention.ms deleted it; or -1.
 * [free] */
int log_retain_and_report(struct log *l, int64_t now_ms, int64_t *last_expired);

#endif
