/* Reports changes in folders, by inotify. Events can be lost, and a write through a memory map has none, so
 * they only say when to look. Not for a simulation. One owner. */
#ifndef OTTLA_BASE_IO_FS_FOLDER_WATCH_H
#define OTTLA_BASE_IO_FS_FOLDER_WATCH_H

#include <stdbool.h>

enum folder_event {
    FOLDER_WRITTEN,  /* the named file was written or truncated */
    FOLDER_CHANGED,  /* the name has come or gone, or its permissions have changed */
    FOLDER_GONE,     /* the folder itself was deleted, moved or unmounted */
    FOLDER_OVERFLOW, /* events were lost, of any folder */
};

/* A descriptor that is readable when there are events; -1: the user has too many. */
int folder_watch_open(void);
void folder_watch_close(int fd); /* -1 is allowed */

/* Returns the number of the folder's watch, which is the same for each path to it. with_writes adds
 * FOLDER_WRITTEN, for good. OE_UNSUPPORTED: other machines may change this file system without an event;
 * OE_LIMIT: there are too many watches; OE_IO. */
int folder_watch_add(int fd, const char *path, bool with_writes);
void folder_watch_remove(int fd, int watch);

typedef void folder_watch_visit(void *context, int watch, enum folder_event event, const char *name);
/* Passes on the events that are there, and does not wait. */
void folder_watch_drain(int fd, folder_watch_visit *visit, void *context);

#endif
