/* What a write does when its disk has no bytes or inodes left.
 *
 * A directory may have a *keeper*, which holds a reserve. When a call of base/io/fs/file.h below that
 * directory fails for lack of space, the keeper releases a little of the reserve, and the call is repeated.
 * The reserve is released only as it is needed, because another program may take whatever is free. How much
 * of it a call may use depends on the claim of its thread.
 *
 * Simulated disks have no keepers. */
#ifndef OTTLA_BASE_IO_FS_FULL_DISK_H
#define OTTLA_BASE_IO_FS_FULL_DISK_H

#include <stdbool.h>
#include <stdint.h>

enum reserve_claim {
    /* The default, for writes whose failure would take a directory offline or end the node. When the reserve
     * is used up, they wait for room. */
    CLAIM_ALL,
    CLAIM_HALF, /* fails with OE_NOSPC once half of the reserve is gone */
    CLAIM_NONE, /* fails with OE_NOSPC */
};

/* Sets the claim of the running thread, and returns the former one, which the caller restores. */
enum reserve_claim full_disk_set_claim(enum reserve_claim claim);

/* What a failed call needs. */
struct space_need {
    int64_t bytes;
    bool inode; /* it creates a file or a directory */
    enum reserve_claim claim;
};

struct space_keeper;

/* Releases some of the reserve; false: nothing is left for this claim. Called on the thread of the failed
 * call, which may hold any lock, and on one thread at a time. */
typedef bool space_release(void *arg, const struct space_need *need);

/* From now on, and for files that are opened from now on, `release` answers for all paths that begin with
 * that of the directory. Any thread. */
struct space_keeper *full_disk_keep(const char *directory, space_release *release, void *arg);
/* `release` is not called any more when this returns. NULL is allowed. */
void full_disk_end_keeping(struct space_keeper *keeper);

/* The process is about to stop. If a write then waits for room for long, the process ends as if killed. */
void full_disk_expect_stop(void);
/* It continues after all. */
void full_disk_cancel_stop(void);

/* ---- for file.c ---- */

/* Part of the real file system, and all zero at first. */
struct space_keepers {
    struct space_keeper *_Atomic first;
    _Atomic int64_t stop_began_ms; /* monotonic; 0: the process is not stopping */
};
struct space_keepers *fs_real_keepers(void);

/* NULL: the path has none. The pointer stays valid for the life of the process. */
struct space_keeper *full_disk_keeper_of(const char *path);
/* After a call has failed with errno, which this preserves. True: it lacked space, and is to be repeated. May
 * block. */
bool full_disk_retries(struct space_keeper *keeper, int64_t bytes, bool inode);

#endif
