/* Finds replicas that the metadata counts as in sync although they make no progress. */
#ifndef OTTLA_CLIENT_DIAGNOSIS_STALLED_H
#define OTTLA_CLIENT_DIAGNOSIS_STALLED_H

#include "client/admin/admin.h"

/* Calls behind(arg, broker) for each partition and each broker in its ISR that lacks records which the leader
 * had some seconds ago. Takes these seconds only if a high watermark does not move. */
void stalled_find(struct admin *a, const struct metadata_response *meta,
                  void (*behind)(void *arg, int32_t broker), void *arg);

#endif
