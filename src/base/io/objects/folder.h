/* Objects as the files beneath a folder. A slash in a name makes a subfolder. */
#ifndef OTTLA_BASE_IO_OBJECTS_FOLDER_H
#define OTTLA_BASE_IO_OBJECTS_FOLDER_H

#include "base/io/fs/file.h"
#include "base/io/objects/store.h"

/* Embedded in what limits a store whose folder a user has chosen. It outlives the store. */
struct folder_guard {
    /* Judges each folder and file that has been opened, before it is read or changed. If it says no, it
     * appends one line to *error. */
    bool (*allows)(struct folder_guard *guard, int fd, struct strbuf *error);
};

/* Makes the folder, whose path is absolute, if it is missing. guard may be NULL. 0, or with one line in
 * *error OE_AGAIN (the disk is full) or OE_INVALID. */
int folder_store_open(struct fs *fs, const char *path, struct folder_guard *guard, struct object_retry *retry,
                      struct object_store **out, struct strbuf *error);

/* For object_store_open: it touches nothing yet. */
struct object_store *folder_store_create(struct fs *fs, const char *path, int retry_ms);

#endif
