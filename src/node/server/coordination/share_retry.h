/* When to repeat a request to the share coordinator that is not available yet, because its topic is being
 * created, or its partition loads or moves. The pauses grow. Source: PersisterStateManager. */
#ifndef OTTLA_NODE_SERVER_COORDINATION_SHARE_RETRY_H
#define OTTLA_NODE_SERVER_COORDINATION_SHARE_RETRY_H

#include <stdbool.h>
#include <stdint.h>

struct node;

struct share_retry {
    int64_t pause_ms, longest_ms;
    int64_t until; /* monotonic: a request that fails later is not repeated */
};

/* for_ms: from now on, including the time that the coordinator takes to answer. */
struct share_retry share_retry_begin(int64_t longest_pause_ms, int64_t for_ms);
/* Does the error mean that the coordinator is not available yet? */
bool share_retry_helps(int16_t error);
bool share_retry_is_over(const struct share_retry *r);
/* Any thread. true: repeat the request after share_retry_pause(). Creates the coordinator's topic if it does
 * not exist. */
bool share_retry_wanted(const struct share_retry *r, struct node *n, int16_t error);
int64_t share_retry_pause(struct share_retry *r);

#endif
