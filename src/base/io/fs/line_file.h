/* A regular file of lines at a path that a user has named. Other programs may read it, rotate it, or append
 * to it by the same rules. One owner, one thread; calls may block. Not for a simulation; nothing is logged.
 *
 * Errors: OE_NOTFOUND, OE_NOSPC, OE_IO (it may work later), OE_INVALID (it will not), each with the reason in
 * `why`; or what the judge has returned, with `why` NULL. */
#ifndef OTTLA_BASE_IO_FS_LINE_FILE_H
#define OTTLA_BASE_IO_FS_LINE_FILE_H

#include <stddef.h>
#include <stdint.h>

/* The owner sets the first three members, and fd to -1. */
struct line_file {
    const char *path; /* absolute; borrowed */
    /* Sees each file before it is used, and a folder before the file is created in it. 0 allows that. */
    int (*judge)(void *context, int fd);
    void *context;

    int fd;
    const char *why; /* a static text */
};

/* Makes sure that the file which has the path now is open for appending, and creates it if it is missing. */
int line_file_open(struct line_file *file);
/* Appends whole lines to the open file, and syncs them. After an error none of them is in the file. OE_AGAIN:
 * another writer has the file's lock. */
int line_file_append(struct line_file *file, const void *lines, size_t n);
void line_file_close(struct line_file *file);

/* For a file that is not open. Moves *position back to the start of the line that it is in. A position beyond
 * the end stays. */
int line_file_find_start(struct line_file *file, int64_t *position);

#endif
