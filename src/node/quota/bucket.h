/* A token bucket: full at first, refilled at the rate of the limit, emptied by usage. It may go below zero
 * once; then nothing more can be taken until it is refilled. For quotas on rare, large steps (changes of
 * topics). Reference: TokenBucket, ControllerMutationQuotaManager. */
#ifndef OTTLA_NODE_QUOTA_BUCKET_H
#define OTTLA_NODE_QUOTA_BUCKET_H

#include <stdint.h>

struct bucket {
    double tokens;
    int64_t filled_ms; /* when it was last refilled; 0: never, it is full */
};

/* Its capacity: what the limit allows in the whole window of samples. */
static inline double bucket_burst(double limit, int32_t samples, int64_t sample_ms) {
    return samples * ((double)sample_ms / 1000.0) * limit;
}
void bucket_fill(struct bucket *b, double limit, double burst, int64_t now);
/* Takes n, whatever is left. */
void bucket_take(struct bucket *b, double limit, double burst, double n, int64_t now);
/* The time until it is no longer below zero; 0: it is not. */
int64_t bucket_throttle_ms(const struct bucket *b, double limit);

#endif
