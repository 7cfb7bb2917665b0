/* A run leaves out each topic that has a partition without a leader, and the groups if that topic is
 * __consumer_offsets. The point names those topics, so that coverage.h does not take them for deleted.
 *
 * The topic's other partitions are left out too. Together with an older copy of the offline one they would
 * be a state that the topic never had, with parts of transactions. An int is a status (backup.h); the
 * owner's thread. */
#ifndef OTTLA_CLIENT_BACKUP_CREATE_OFFLINE_H
#define OTTLA_CLIENT_BACKUP_CREATE_OFFLINE_H

#include "client/backup/verbs.h"

bool offline_lacks_a_leader(const struct metadata_response_metadata_response_topic *topic);

/* Waits for elections until the timeout. Then it names the selected partitions that still have no leader, and
 * takes their topics out of the selection, unless no topic would be left. The names go into the arena. */
int offline_leave_out(struct backup *backup, struct backup_selection *selection, struct arena *arena);
/* Fails if the point that was just written has left a topic out. */
int offline_check_created(struct backup *backup, const struct point *point);
/* Names what the restore would lack, and fails unless the user has accepted that. `next` may be empty. */
int offline_check_restore(struct backup *backup, const struct restore_options *options,
                          const struct point *point, const struct point *next);

#endif
