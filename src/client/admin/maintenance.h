/* Puts a broker into maintenance, and takes it out again (docs/reference/operate/leaders.md). Both functions
 * block, may be repeated, and return 0 or ADMIN_FAILED. All memory is from the admin's arena. */
#ifndef OTTLA_CLIENT_ADMIN_MAINTENANCE_H
#define OTTLA_CLIENT_ADMIN_MAINTENANCE_H

#include "client/admin/admin.h"

struct maintenance_start {
    int32_t moved,
        kept; /* the partitions that it has handed over, and those that no other replica can lead */
    /* Sentences for the operator, or NULL: */
    const char *danger;  /* what `force` has overruled */
    const char *warning; /* about a controller that would ignore the maintenance */
};

/* Returns when the brokers know of the new leaders. Without `force`, it refuses if stopping the broker would
 * stop writes or the quorum. */
int maintenance_start(struct admin *a, int32_t broker, bool force, struct maintenance_start *out);
/* *was_on: the broker was in maintenance. Its leaderships return in the background. */
int maintenance_stop(struct admin *a, int32_t broker, bool *was_on);

#endif
