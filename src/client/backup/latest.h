/* When a cluster was last backed up, and where to. `ottla backup create` notes it in a compacted topic, which
 * works with Apache Kafka too: the key is the URL without a final slash, and the value is {"time_ms":…}. A
 * tombstone withdraws a place. Blocks; the asker's thread. */
#ifndef OTTLA_CLIENT_BACKUP_LATEST_H
#define OTTLA_CLIENT_BACKUP_LATEST_H

#include "client/admin/admin.h"

#define LATEST_BACKUP_TOPIC "__ottla_backups"

enum { LATEST_BACKUPS_MAX = 32 };

struct latest_backups {
    struct latest_backup {
        const char *url;      /* in the asker's arena. Whoever may write the topic has chosen it */
        int64_t time_ms;      /* of its last point */
    } at[LATEST_BACKUPS_MAX]; /* of more places, the oldest are left out */
    int n;
};

/* Makes the topic if it is missing. NULL, or why it failed; nothing goes to the asker's `fail`. */
const char *latest_backup_note(struct admin *admin, const char *url, int64_t time_ms);
/* Writes the tombstone for a place, and returns the same. It also fails if the place is not noted. */
const char *latest_backup_forget(struct admin *admin, const char *url);
/* 0 or Kafka's error code. A cluster that was never backed up has no entry. */
int16_t latest_backups_read(struct admin *admin, struct latest_backups *backups);

#endif
