/* A backup's requests to the leaders of partitions (client/fetch/leaders.h). Any worker. */
#ifndef OTTLA_CLIENT_BACKUP_LEADER_H
#define OTTLA_CLIENT_BACKUP_LEADER_H

#include "api/fetch.h"
#include "client/backup/backup.h"
#include "client/fetch/leaders.h"
#include "client/fetch/near_replica.h"

/* For one request about these n partitions, whose topics' names end with a NUL. Its retries end with the
 * client's timeout, or when the backup has failed. */
struct leaders backup_leaders(struct backup_worker *worker, struct leader *at, int n);
/* Fails the backup with the final error of such a request. `what` continues "cannot …", and `why` may be
 * NULL. Returns BACKUP_FAILED. */
int backup_fail_at_leader(const struct leaders *leaders, int16_t code, const char *what, const char *why);

/* One attempt to read whole batches, also uncommitted ones. Set the offset, the size and the epochs in
 * *asked. The answer is in the arena. 0 or Kafka's error code. */
int16_t backup_fetch(struct backup_worker *worker, const struct leader *leader, struct near_replica *near,
                     struct fetch_request_fetch_partition *asked, struct arena *arena,
                     const struct fetch_response_partition_data **answer);

#endif
