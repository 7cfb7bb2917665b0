/* A file system in memory that can lose power, be killed, fill up and fail: for tests and the simulator. One
 * thread, or, in a simulation, the tasks of one host.
 *
 * What survives a power cut is as little as POSIX and real file systems promise:
 *   - a file's bytes as of its last file_datasync; of what was written since, each sector (512 bytes) may be
 *     new, old, or zero (where the file has grown), and the size may be anything between the old and the new
 *     one;
 *   - a directory's names as of its last fs_sync_dir, plus the first few of the later changes, in order. A
 *     rename is one change in each directory that it touches. Directories and files are independent of each
 *     other.
 *
 * A kill loses only what the interrupted operation had not done yet.
 *
 * Operations that change something are counted, and any of them can be chosen to fail, or to be the moment of
 * the power cut. */
#ifndef OTTLA_BASE_IO_SIM_SIM_DISK_H
#define OTTLA_BASE_IO_SIM_SIM_DISK_H

#include <stdbool.h>
#include <stdint.h>

#include "base/io/fs/file.h"

struct sim_disk;

enum sim_fault {
    SIM_NONE,
    SIM_EIO,         /* the operation fails and does nothing */
    SIM_NOSPC,       /* the same, because the disk is full; operations that need no space succeed */
    SIM_FILL,        /* the disk is full from this operation on, as after sim_disk_fill */
    SIM_SHORT_WRITE, /* a write fails half-way; other operations fail */
    SIM_KILL,        /* a write stops half-way; then everything fails until sim_disk_restart */
    SIM_POWER_CUT,   /* the same, and unsynced data is in doubt */
    SIM_UNPLUG,      /* the same, but the machine runs on: the disk drops out and is mounted again */
};

struct sim_disk *sim_disk_create(uint64_t seed);
void sim_disk_destroy(struct sim_disk *d);
struct fs *sim_disk_fs(struct sim_disk *d);
/* The n-th changing operation from now (1: the next one) meets the fault; n = 0: none does. */
void sim_disk_fault_at(struct sim_disk *d, int64_t n, enum sim_fault fault);
/* Instead, the next sync of new bytes in a segment of a client's topic meets SIM_EIO. */
void sim_disk_fail_segment_sync(struct sim_disk *d);
/* Makes the disk full, or gives it space again. While it is full, operations that need space fail with
 * OE_NOSPC, and that counts as a fault that has happened. */
void sim_disk_fill(struct sim_disk *d, bool full);
/* Limits how many files may be open at once. Opening one more gets OE_DESCRIPTORS. 0: no limit. */
void sim_disk_limit_files(struct sim_disk *d, int n);
/* The n-th open from now finds no descriptor, once. */
void sim_disk_refuse_at(struct sim_disk *d, int64_t n);
int sim_disk_open_files(const struct sim_disk *d);
/* How often files were opened so far. */
int64_t sim_disk_opened(const struct sim_disk *d);
/* A file's bytes as a reader gets them now; NULL: there is no such file. */
const uint8_t *sim_disk_bytes(struct sim_disk *d, const char *path, size_t *n);
/* Flips one bit of the file, in the page cache and on the disk. */
void sim_disk_flip(struct sim_disk *d, const char *path, size_t byte, int bit);
/* Changes bytes of the file. under_cache: only on the disk, so that only reads with FS_DIRECT get them, until
 * file_forget, sim_disk_drop_cache or a power cut. */
void sim_disk_overwrite(struct sim_disk *d, const char *path, size_t at, const void *bytes, size_t n,
                        bool under_cache);
void sim_disk_drop_cache(struct sim_disk *d);
/* Gives the file this content, durably, and creates it if its directory exists. The bytes may be its own
 * first ones. */
void sim_disk_set_content(struct sim_disk *d, const char *path, const void *bytes, size_t n);
/* The background write of the file's unsynced bytes fails, as on Linux: they stay in the page cache, and are
 * never written. The file's next sync fails. But when the file is closed it leaves the cache, and then only
 * file_sync_fs knows. False: it has no such bytes. */
bool sim_disk_fail_writeback(struct sim_disk *d, const char *path);
/* Deletes a directory and everything in it, durably, as an administrator would. */
void sim_disk_remove(struct sim_disk *d, const char *path);
/* The first saves what is durable now of a directory and everything in it. The second restores that, either
 * on a disk that is mounted again, or over what is there. No process may run. */
void sim_disk_remember(struct sim_disk *d, const char *path);
void sim_disk_go_back(struct sim_disk *d, const char *path, bool mounted_again);
/* The bytes that a file of this name had when its directory was remembered; NULL: there was none. */
const uint8_t *sim_disk_remembered(struct sim_disk *d, const char *path, size_t *n);
/* Has the fault happened? */
bool sim_disk_faulted(const struct sim_disk *d);
/* Changing operations so far. */
int64_t sim_disk_operations(const struct sim_disk *d);
/* How many of them wait for the disk. */
int64_t sim_disk_syncs(const struct sim_disk *d);
/* Cuts the power now, between two operations. */
void sim_disk_cut(struct sim_disk *d);
/* Call this after a kill or a power cut to use the disk again. Files that were open stay unusable, but must
 * still be closed. */
void sim_disk_restart(struct sim_disk *d);
/* From now on the disk lies: it reports every sync as done, and makes nothing durable. For tests of code that
 * should notice. */
void sim_disk_lie(struct sim_disk *d);

/* From now on, data is lost that a failed file_datasync should have written: as on Linux, the next sync does
 * not write it either. */
void sim_disk_forget(struct sim_disk *d);

/* The simulated host that the disk belongs to. */
struct sim_disk_machine {
    void (*takes)(void *arg, bool sync); /* called for each operation; may take time, while other tasks run */
    int64_t (*clock)(void *arg);         /* wall clock, ms */
    bool (*has_descriptor)(void *arg);   /* may another file be opened? */
    void (*died)(void *arg, bool cut);   /* after a kill or a power cut; does not return */
    void *arg;
};
void sim_disk_in_machine(struct sim_disk *d, const struct sim_disk_machine *m);
/* Sets the time for the files' dates on a disk without a host. */
void sim_disk_set_time(struct sim_disk *d, int64_t now_ms);

#endif
