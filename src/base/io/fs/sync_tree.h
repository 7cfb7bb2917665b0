/* Private to io/: syncs of directories, also on file systems that lack the calls for them. */
#ifndef OTTLA_BASE_IO_FS_SYNC_TREE_H
#define OTTLA_BASE_IO_FS_SYNC_TREE_H

/* Makes the names in the open directory durable. Returns 0, or -1 with errno. Blocks; any thread. */
int sync_directory(int directory);
/* Makes at least the open directory and all that is below it durable, without following links. Returns 0, or
 * -1 with errno. Blocks; any thread. */
int sync_tree(int directory);

#endif
