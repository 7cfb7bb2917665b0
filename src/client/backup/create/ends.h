/* Notes where the logs of a new point end, so that the point tears no transaction and its groups' commits
 * belong to the transactions that it has. The owner's thread.
 *
 *     ends_begin     before the groups' commits are read
 *     ends_note      after that, and after the logs' starts
 *     ends_release   in any case */
#ifndef OTTLA_CLIENT_BACKUP_CREATE_ENDS_H
#define OTTLA_CLIENT_BACKUP_CREATE_ENDS_H

#include "client/backup/create/survey.h"

/* Zero it first. */
struct ends {
    struct leader_list commit_logs; /* the partitions of __consumer_offsets; none if they cannot be read */
    int64_t *commits_from;          /* for each: the first offset that the groups' commits may lack */
    bool wants_commits;
};

int ends_begin(struct backup *backup, const struct backup_selection *selection, struct ends *ends);
/* Sets each partition's end, leader epoch and markers, and the point's time and is_atomic. Brings its commits
 * up to date. `leaders` are those of its partitions, in their order. */
int ends_note(struct backup *backup, struct ends *ends, struct point *point, struct leader_list *leaders);
void ends_release(struct ends *ends);

#endif
