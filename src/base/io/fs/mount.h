/* Private to io/: fs_mount_id on the machine. */
#ifndef OTTLA_BASE_IO_FS_MOUNT_H
#define OTTLA_BASE_IO_FS_MOUNT_H

#include "base/io/fs/file.h"

void mount_id(struct fs *fs, const char *path, char id[FS_MOUNT_ID]);

#endif
