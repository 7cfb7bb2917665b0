/* A warning that names many things, such as topics: "SENTENCE: 'a', 'b'". It takes as many lines as the names
 * need, and none if there is no name. The owner's thread. */
#ifndef OTTLA_CLIENT_BACKUP_NAMING_H
#define OTTLA_CLIENT_BACKUP_NAMING_H

#include "client/backup/backup.h"

struct naming {
    struct backup *backup;
    const char *sentence; /* borrowed; at most a third of BACKUP_LINE_MAX */
    int count;            /* how many names have been added so far */
    char names[BACKUP_LINE_MAX * 2 / 3];
};

void naming_add(struct naming *naming, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Prints the names that are left. */
void naming_flush(struct naming *naming);

#endif
