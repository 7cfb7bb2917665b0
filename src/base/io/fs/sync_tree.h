/* Private to io/: syncfs, also for the file systems on which that call flushes nothing. */
#ifndef OTTLA_BASE_IO_FS_SYNC_TREE_H
#define OTTLA_BASE_IO_FS_SYNC_TREE_H

/* Makes at least the open directory and all that is below it durable, without following links. Returns 0, or
 * -1 with errno. Blocks; any thread. */
int sync_tree(int directory);

#endif
