/* Private to storage/: the files of one segment, and how many of all segments are open (open_files.h). */
#ifndef OTTLA_NODE_STORAGE_SEGMENT_FILES_H
#define OTTLA_NODE_STORAGE_SEGMENT_FILES_H

#include <stdatomic.h>

#include "base/heap.h"
#include "base/io/fs/file.h"
#include "base/io/thread.h"
#include "node/storage/index.h"

struct log;

struct open_files {
    struct fs_relief relief; /* first */
    struct fs *fs;
    struct mutex lock;
    struct heap by_age;     /* the segments with open files */
    size_t most;            /* the limit on such segments */
    _Atomic int64_t opened; /* files opened so far; the clock by which ages are measured */
};

/* One segment's files, while any is open or not written yet. The log's lock protects all but `age`. */
struct segment_files {
    struct heap_node age; /* first; key: when it was used last, as far as the heap knows */
    _Atomic int64_t used;
    struct open_files *in; /* NULL: nobody may close them (a segment that is being cleaned) */
    struct log *log;
    int64_t base;
    struct file *data; /* .log */
    struct index offsets, times;
    int64_t last_time_entry; /* timestamp of the last entry in times; −1: none */
    int64_t written;         /* the log's end after the last write to data; 0: none */
    uint32_t since_entry;    /* bytes since the last index entry */
    bool indexed;            /* the indexes are loaded */
    bool lacks_index_files;  /* it was created, and no index has been written since */
    bool writable;           /* data */
};

/* Opens a file of the segment. With the log's lock. OE_DESCRIPTORS: there is none left, and all files are in
 * use; only for a thread that serves clients (base/io/process/descriptors.h). */
int open_files_open(struct segment_files *f, const char *path, unsigned flags, struct file **file);
/* The segment's files are used; with the log's lock. */
static inline void open_files_use(struct segment_files *f) {
    int64_t now = atomic_load_explicit(&f->in->opened, memory_order_relaxed);
    if (atomic_load_explicit(&f->used, memory_order_relaxed) != now)
        atomic_store_explicit(&f->used, now, memory_order_relaxed);
}
/* Its owner closes the files. */
void open_files_leave(struct segment_files *f);

#endif
