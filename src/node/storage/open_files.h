/* The open files of all segments of a node: as many as the process can afford, however many segments there
 * are.
 *
 * A segment's files are opened when they are needed, and stay open. When too many are open, the files of the
 * segment that was used least recently are closed; its next use opens them again. The number depends on the
 * limit of the process (base/io/process/descriptors.h). Connections, and files that must not fail, have a
 * part of that limit, and the cache gives way to both.
 *
 * Using a file: always with the log's lock. A file that is borrowed from a segment is good until a file of
 * another segment is opened. A reference (file_ref) is good until it is given up; while there is one, the
 * segment is not closed, because that would free nothing. So a fetch can send its slice undisturbed.
 *
 * Locks: to close a segment, the cache takes its log's lock only if that is free; otherwise it tries the next
 * segment. So the cache's lock may be taken while a log's lock is held, and the logs' locks need no order.
 * The cache's lock is held for a few steps in memory; files are closed after it is released.
 *
 * Cost: a use of an open file compares two numbers. Time is the number of files opened so far, and each
 * segment notes when it was last used. The heap is updated only when the segment seems to be the next one to
 * close. */
#ifndef OTTLA_NODE_STORAGE_OPEN_FILES_H
#define OTTLA_NODE_STORAGE_OPEN_FILES_H

#include <stddef.h>

struct fs;
struct open_files;

/* Tracks the open files of the logs on `fs`, which asks it to close some when it runs out of descriptors.
 * `most` is the limit in segments; 0 chooses one that suits the process. */
struct open_files *open_files_create(struct fs *fs, size_t most);
void open_files_free(struct open_files *c); /* all logs are closed; NULL is allowed */

#endif
