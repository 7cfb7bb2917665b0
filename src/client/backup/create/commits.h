/* Reads the committed offsets of a point's groups, many groups with one request. */
#ifndef OTTLA_CLIENT_BACKUP_CREATE_COMMITS_H
#define OTTLA_CLIENT_BACKUP_CREATE_COMMITS_H

#include "client/backup/backup.h"
#include "client/backup/store/point.h"

/* The point has its topics, and its groups without commits. The owner's thread. Returns a status. */
int commits_note(struct backup *backup, struct point *point);

#endif
