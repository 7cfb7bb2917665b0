/* Who else may read what ottla writes. Its files hold records and passwords, so they are closed to other
 * users: a new file has mode 0600 and a new folder 0700, whatever the umask allows.
 *
 * An operator shares them with a group through the folder that they are created in. If that folder has the
 * setgid bit, as a volume with Kubernetes' fsGroup does, or lets its group in and nobody else, as systemd's
 * StateDirectory does, the modes are 0640 and 0750. Folders below it then pass that on.
 *
 * On a simulated disk there are no modes. Any thread; nothing is logged. */
#ifndef OTTLA_BASE_IO_FS_FILE_MODES_H
#define OTTLA_BASE_IO_FS_FILE_MODES_H

#include <stdbool.h>

struct fs;

/* The mode for a new file or folder at this path. */
unsigned file_mode_at(const char *path, bool is_folder);
/* As fs_real, for output that other programs are meant to read: only the umask and the folder limit who can.
 * Not for a simulation. */
struct fs *fs_real_for_exports(void);

/* As fs_mkdir, for a folder that only leads to one with data. It stays open, so that the one below can be
 * given to another user. */
int fs_mkdir_above(struct fs *fs, const char *path);
/* Closes a folder that somebody has prepared for data, if it is empty and this user's. */
void fs_close_empty_folder(struct fs *fs, const char *path);

enum folder_exposure {
    FOLDER_CLOSED,
    FOLDER_OPEN,     /* other users may enter it, and this user can change that */
    FOLDER_HAS_OPEN, /* it is somebody else's or for everybody, and has entries that other users may read */
};

/* Looks at no more than a few dozen entries. */
enum folder_exposure fs_folder_exposure(struct fs *fs, const char *path);

#endif
