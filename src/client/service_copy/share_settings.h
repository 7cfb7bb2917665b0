/* The settings of share groups, such as their dead-letter topic and their back-off. Each service of a group
 * has all of them, so they arrive with whichever of its topics is copied. An int is a status
 * (cluster.h). Functions need a survey. */
#ifndef OTTLA_CLIENT_SERVICE_COPY_SHARE_SETTINGS_H
#define OTTLA_CLIENT_SERVICE_COPY_SHARE_SETTINGS_H

#include "client/service_copy/cluster.h"

/* Adds them to the share groups of the list. Those that cannot be read are named by a missing service. */
int share_settings_read(struct service_cluster *cluster, struct service_list *services);
/* Sets those of one service of this sorted list. Each that it does not set is named in a warning. */
int share_settings_write(struct service_cluster *cluster, struct service_list *services,
                         const struct service_copy *share);
/* Warns if the service's group wants dead letters, and this cluster's share.version gives it none. */
void share_settings_warn_of_level(struct service_cluster *cluster, struct service_list *services,
                                  const struct service_copy *share);

#endif
