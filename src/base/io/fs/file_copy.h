/* For copying large files quickly into a tree of folders that several processes change at once. Errors and
 * threads are as in file.h. */
#ifndef OTTLA_BASE_IO_FS_FILE_COPY_H
#define OTTLA_BASE_IO_FS_FILE_COPY_H

#include "base/io/fs/file.h"

/* Copies without passing the bytes through this process, and returns how many it has copied. The caller reads
 * and writes the rest, and so learns of any error: not every pair of file systems can do this. */
size_t file_copy_in_kernel(struct file *from, int64_t from_at, struct file *to, int64_t to_at, size_t n);
/* Lets the disk begin with these bytes, so that a later sync has less to wait for. It promises nothing. */
void file_begin_writeback(struct file *f, int64_t at, size_t n);
/* As fs_sync_file, but it does not fill the disk's queue, behind which others' small syncs would wait. */
int fs_sync_large_file(struct fs *fs, const char *path);
/* Renames a file, unless the new name is taken: OE_EXISTS. Of two at the same moment only one succeeds,
 * except on a file system that has neither RENAME_NOREPLACE nor hard links. */
int fs_rename_new(struct fs *fs, const char *from, const char *to);
/* Unlike fs_rmdir it leaves a link alone, and logs nothing. OE_EXISTS: it stays, for whatever reason. */
int fs_remove_empty_dir(struct fs *fs, const char *path);

#endif
