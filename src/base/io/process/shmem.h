/* Named shared memory, which outlives the process but not the machine. It shows the next process what this
 * one did last. Writing to it is a plain store.
 *
 * It is a file in /dev/shm that stays locked while its process lives. If /dev/shm is not memory or is full,
 * or if the name belongs to another user, callers get OE_IO or OE_NOSPC and do without. A simulated disk has
 * its own shared memory, which a power cut erases. Any thread; each piece has one owner. */
#ifndef OTTLA_BASE_IO_PROCESS_SHMEM_H
#define OTTLA_BASE_IO_PROCESS_SHMEM_H

#include <stddef.h>
#include <stdint.h>

#include "base/io/fs/file.h"

enum { SHMEM_NAME = 32 }; /* bytes of a name, with the NUL; no slashes */

struct shmem {
    uint8_t *at; /* never moves */
    size_t size; /* usable bytes; nothing is mapped beyond them */
    size_t limit;
    int fd; /* -1 when simulated */
    char name[SHMEM_NAME];
};

struct shmem_ops {
    int (*read)(struct fs *fs, const char *name, size_t most, uint8_t **bytes, size_t *n);
    int (*make)(struct fs *fs, const char *name, size_t size, size_t limit, struct shmem *m);
    int (*grow)(struct fs *fs, struct shmem *m, size_t size);
    int (*rename)(struct fs *fs, struct shmem *m, const char *name);
    void (*leave)(struct fs *fs, struct shmem *m);
    void (*forget)(struct fs *fs, const char *name);
    void (*each)(struct fs *fs, void (*each)(void *to, const char *name), void *to);
};
extern const struct shmem_ops shmem_real;

/* Copies the first `most` bytes that a dead process has left under the name; the caller frees the copy.
 * OE_NOTFOUND; OE_AGAIN: that process still lives. */
static inline int shmem_read(struct fs *fs, const char *name, size_t most, uint8_t **bytes, size_t *n) {
    return fs->shmem->read(fs, name, most, bytes, n);
}
/* Makes zeroed memory under the name, replacing what was there. It can grow to `limit` bytes. OE_AGAIN:
 * another process is using the name. */
static inline int shmem_make(struct fs *fs, const char *name, size_t size, size_t limit, struct shmem *m) {
    return fs->shmem->make(fs, name, size, limit, m);
}
/* After OE_NOSPC or OE_LIMIT it is unchanged. */
static inline int shmem_grow(struct fs *fs, struct shmem *m, size_t size) {
    return fs->shmem->grow(fs, m, size);
}
/* Gives it another name, in the place of what a dead process has left there: the replacement is atomic. After
 * an error it is unchanged. */
static inline int shmem_rename(struct fs *fs, struct shmem *m, const char *name) {
    return fs->shmem->rename(fs, m, name);
}
/* Unmaps it. Its content stays, as it does after a kill. */
static inline void shmem_leave(struct fs *fs, struct shmem *m) { fs->shmem->leave(fs, m); }
static inline void shmem_forget(struct fs *fs, const char *name) { fs->shmem->forget(fs, name); }
/* Lists all names. */
static inline void shmem_each(struct fs *fs, void (*each)(void *to, const char *name), void *to) {
    fs->shmem->each(fs, each, to);
}

#endif
