/* For a command whose result depends on the time (client/cluster_clock.h). Blocks; the admin's thread. */
#ifndef OTTLA_CLIENT_ADMIN_CLOCK_H
#define OTTLA_CLIENT_ADMIN_CLOCK_H

#include "client/admin/admin.h"

/* Connects, and makes sure that clock_wall_ms is the cluster's time, also if one broker's clock is wrong.
 * Apache Kafka and earlier releases of ottla tell it only with KRaft, and to a user who may describe the
 * cluster; cluster_clock_is_known says whether they have. The client must follow the clock. 0 or
 * ADMIN_FAILED. */
int admin_learn_time(struct admin *admin);

#endif
