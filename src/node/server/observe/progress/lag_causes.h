/* Why each group of this coordinator is behind, for /metrics. It takes the steps of
 * kafka/diagnosis/progress.h, as the commands do. On the thread of group_lags_gather. */
#ifndef OTTLA_NODE_SERVER_OBSERVE_PROGRESS_LAG_CAUSES_H
#define OTTLA_NODE_SERVER_OBSERVE_PROGRESS_LAG_CAUSES_H

#include "node/server/coordination/lags.h"

/* Sets lags->causes from lags->progress. Opens no log, and waits up to a second for other leaders.
 * lock_timeout_ms: for the first log that is locked. */
void lag_causes_judge(struct node *n, const struct image *image, int lock_timeout_ms,
                      struct group_lags *lags);

#endif
