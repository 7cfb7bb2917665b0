/* Keeps `prune` away from what a running `create` needs. Nobody waits for a lock, so a killed run blocks
 * nothing, and no clock decides about safety.
 *
 * A run leaves a marker before it reads its base point, and the ids of its objects begin with its own id.
 * Prune lists objects, then points, then markers, then the points again:
 *
 *   - A run that has ended before the markers are listed has its point among the points.
 *   - A run that begins later has no object in the list, and builds on the last point of the first list or
 *     on a later one. All these stay.
 *   - For a run with a marker, prune keeps its objects, and its base point with all later ones.
 *
 * Prune revokes a run that looks dead by deleting its marker, before its second list of points. A run
 * checks its marker after it has written its point, and withdraws the point if it is gone. So one of them
 * notices the other, even if the run was only stalled.
 *
 * A bucket that locks its objects keeps the marker of a run that has ended, and such a run cannot be revoked.
 * So it counts as running until its lock ends. That costs little, since all later points are locked too. */
#ifndef OTTLA_CLIENT_BACKUP_STORE_RUNS_H
#define OTTLA_CLIENT_BACKUP_STORE_RUNS_H

#include "client/backup/store/catalog.h"

struct run {
    int64_t id;      /* 48 random bits */
    int64_t base_ms; /* it builds on the point of this time or on a later one; 0: there was none */
};

int run_begin(struct backup *backup, int64_t base_ms, struct run *run);
/* Fails if the run has been revoked. */
int run_check(struct backup *backup, const struct run *run);
/* Removes the marker. A run whose objects may be in folders that no point has must leave it for prune. */
void run_end(struct backup *backup, const struct run *run);

/* The id of the run's object with this number. */
struct uuid run_object_id(const struct run *run, int64_t number);
/* Does the name have the form of an object of a backup? Those of tiered storage do not. */
bool run_parse_object(const char *name, struct uuid *id, int64_t *run_id);

struct run_marker {
    struct run run;
    int64_t active_ms; /* when it was written */
};

struct run_markers {
    VEC_OF(struct run_marker);
};

int runs_list(struct backup *backup, struct run_markers *markers);
/* Is the run's process known to have ended? */
bool run_has_died(struct backup *backup, const struct run *run);
/* *is_revoked false: the store has locked the marker. */
int run_revoke(struct backup *backup, const struct run *run, bool *is_revoked);

#endif
