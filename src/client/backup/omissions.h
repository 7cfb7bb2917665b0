/* Warnings about what a user may expect of a point, but does not get. The owner's thread. */
#ifndef OTTLA_CLIENT_BACKUP_OMISSIONS_H
#define OTTLA_CLIENT_BACKUP_OMISSIONS_H

#include "client/backup/verbs.h"
#include "client/service_copy/service.h"

/* Names each alternative of --topics that matches no topic of either point. `next` may be NULL. The nearest
 * name comes from the cluster's topics, or from the point if `cluster` is NULL. */
void omissions_warn_of_unmatched(struct backup *backup, const struct backup_selection *selection,
                                 const struct point *point, const struct point *next,
                                 const struct metadata_response *cluster);
/* "; did you mean 'orders'?" or "", from the same names. It is in the main worker's arena. */
const char *omissions_offer_topic(struct backup *backup, const char *name, const struct point *point,
                                  const struct metadata_response *cluster);
/* Names the topic if it is an application's, and only the "__" of its name keeps it out of the point. */
void omissions_warn_of_topic(struct backup *backup, const struct backup_selection *selection,
                             const char *topic);
/* Asks the cluster for the selected topics that an ACL hides from this user, and names them. */
void omissions_warn_of_hidden(struct backup *backup, const struct backup_selection *selection,
                              const struct point *point);
/* For a topic that is saved or restored: warns if it has the mark of the connectors' renamed topics. */
void omissions_warn_of_state(struct backup *backup, const struct point_topic *topic);
/* For a restore: names the selected topics that the point has left out because of their marks. */
void omissions_warn_of_marked(struct backup *backup, const struct backup_selection *selection,
                              const struct point *point);
/* Asks the cluster for the groups with settings of their own, and names those that `saved` lacks. */
void omissions_warn_of_group_settings(struct backup *backup, const struct backup_selection *selection,
                                      struct service_list *saved);

#endif
