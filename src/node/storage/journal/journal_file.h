/* The journal's two files, .ottla-journal-0 and .ottla-journal-1. journal_file.c has their layout. No
 * function here takes a lock: the caller keeps other threads away from a group or a file. */
#ifndef OTTLA_NODE_STORAGE_JOURNAL_FILE_H
#define OTTLA_NODE_STORAGE_JOURNAL_FILE_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/uio.h>

#include "base/io/fs/file.h"
#include "base/uuid.h"

enum { JOURNAL_BLOCK = 4096 }; /* bytes: a file's header fills one, and each group begins at one */

enum journal_kind {
    JOURNAL_WRITE = 1, /* whole batches were written to a segment */
    /* The same, and all earlier batches of the log are durable, or in the journal. */
    JOURNAL_WRITE_IN_ORDER = 2,
    JOURNAL_FORGET = 3, /* earlier entries do not count for batches whose last offset is in [from, to) */
    JOURNAL_CREATE = 4, /* the log is new: its directory and its segment 0 may not be durable */
};

struct journal_entry {
    enum journal_kind kind;
    const char *name; /* the log's name; not NUL-terminated */
    uint8_t name_len;
    int64_t base;           /* for a write: the segment, */
    uint32_t position, len; /* and the bytes in it */
    int64_t from, to;       /* for JOURNAL_FORGET */
    struct uuid topic;      /* for JOURNAL_CREATE */
};

/* Entries that are written together. {0} is an empty one. */
struct journal_group {
    uint8_t *bytes;
    size_t len, cap; /* len: of the entries */
};
/* The bytes of a write are gathered from `bytes`. */
void journal_group_add(struct journal_group *g, const struct journal_entry *e, const struct iovec *bytes,
                       int count);
/* Bytes that it takes in a file; 0 if it is empty. */
int64_t journal_group_size(const struct journal_group *g);
void journal_group_free(struct journal_group *g);

/* ---- writing. All wait for the disk, and return 0 or an error. ---- */

struct journal_file {
    struct file *file; /* NULL: it was not created yet */
    int64_t size;
    uint64_t salt;
};
/* Creates files[0] and files[1], for the first two generations. */
int journal_files_create(struct fs *fs, const char *dir, struct journal_file *files);
int journal_file_write(struct journal_file *f, int64_t generation, int64_t at, struct journal_group *g);
/* Drops the file's groups: from now on it holds this generation. */
int journal_file_reset(struct journal_file *f, int64_t generation);
/* Removes whichever of the files exist. `older` goes first: the other one may void some of its entries. */
int journal_files_remove(struct fs *fs, const char *dir, int older);

/* ---- reading ---- */

struct journal_reader {
    struct file *file;  /* NULL: there is none */
    int64_t generation; /* 0: the file holds nothing */
    uint64_t salt;
    int64_t size;
    bool damaged; /* groups that were durable cannot be read */
};
/* OE_UNSUPPORTED: a later version of ottla has written it. Close it in any case. */
int journal_reader_open(struct journal_reader *r, struct fs *fs, const char *dir, int index);
/* Calls `each` for all entries in their order. A write's bytes live during the call, and lie at `at` in the
 * file. 0 or an error. */
typedef void journal_visit(void *to, const struct journal_entry *e, const uint8_t *bytes, int64_t at);
int journal_reader_scan(struct journal_reader *r, journal_visit *each, void *to);
void journal_reader_close(struct journal_reader *r);

#endif
