/* The work of `ottla backup drill`: restores into a node that belongs to the caller, reads everything back as
 * a client, and checks it against the restore's plan. It only reads the store. */
#ifndef OTTLA_CLIENT_BACKUP_RESTORE_DRILL_H
#define OTTLA_CLIENT_BACKUP_RESTORE_DRILL_H

#include "client/backup/verbs.h"

/* The backup's cluster: one empty node on this machine, which neither deletes nor compacts records. */
struct drill_target {
    const char *folder; /* with its data */
    const char *user;   /* as whom the backup logs in: a super user that no quota of the point names */
};

struct backup_drilled {
    struct backup_restored restored;
    /* What was read back. */
    int64_t records;       /* that a consumer with read_committed gets */
    int64_t abort_markers; /* that the restore has appended for open transactions */
    int64_t commits;
    int64_t schemas; /* versions that are not deleted */
    int64_t connectors, queries, alerts, share_positions;
    int64_t restore_ms, read_ms;
};

/* Returns a status (backup.h). It fails if the folder has too little room, before it restores anything. */
int backup_drill(struct backup *backup, const struct restore_options *options,
                 const struct drill_target *target, struct backup_drilled *drilled);

#endif
