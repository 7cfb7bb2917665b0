/* The leader of a tiered topic takes no more records from a restore while too many wait for their upload, so
 * that an archive can be larger than the brokers' disks. This is the restore's side of that wait. */
#ifndef OTTLA_CLIENT_BACKUP_RESTORE_UPLOADS_H
#define OTTLA_CLIENT_BACKUP_RESTORE_UPLOADS_H

#include "client/backup/leader.h"

/* The state of one request's wait. Begins as zeros. Times are monotonic. */
struct upload_wait {
    int64_t began_ms, asked_ms;
    int64_t problem_since_ms; /* 0: the leader reports none */
    bool has_warned;
};

/* Call it each time the leader has refused the request for that reason. Pauses, and returns 0 to try again.
 * Slow uploads are waited for without a limit; the backup fails if they keep failing. Any worker. */
int uploads_await(struct backup_worker *worker, const struct leader *leader, struct upload_wait *wait);

#endif
