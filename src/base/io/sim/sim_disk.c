#include "base/io/sim/sim_disk.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/err.h"
#include "base/hashmap.h"
#include "base/io/sim/sim_locks.h"
#include "base/io/sim/sim_node.h"
#include "base/io/sim/sim_shmem.h"
#include "base/io/thread.h"
#include "base/mem.h"
#include "base/random.h"

enum { NAME = 320, COLD = 8, NODES_PER_COLLECTION = 128 };

struct sim_disk {
    struct fs fs;           /* must be first */
    struct sim_shmem shmem; /* must be second */
    struct node *nodes, *root;
    struct node *dead_nodes; /* nodes_collect */
    struct random random;
    uint64_t next_inode;
    int64_t operations, syncs, fault_at, now_ms;
    enum sim_fault fault;
    bool faulted, dead, cut, unplugged;
    bool lies, forgets, full, fails_segment_sync;
    int boot, mount, life;
    int files, files_max; /* open files since the last restart; files_max 0: no limit */
    int64_t opened, refuse_at;
    int64_t full_syncs; /* how many syncs of the whole disk have succeeded */
    int failed_writes,
        failed_writes_reported; /* in the background; how many a sync of everything has reported */
    struct node *locked;
    struct sim_disk_machine machine; /* all NULL: no simulated machine */
};
struct sim_file {
    struct file file; /* must be first */
    struct sim_disk *disk;
    struct node *node;
    int life; /* the disk's life when the file was opened */
    bool writable, is_segment, is_direct;
    int failed_writes; /* how many of the disk's failed writes file_sync_fs need not report */
};

/* ---- nodes ---- */

static int64_t time_of(const struct sim_disk *d) {
    return d->machine.clock ? d->machine.clock(d->machine.arg) : d->now_ms;
}

static void need_disk(const struct sim_disk *d) {
    if (d->machine.takes) sim_check_may_wait("waits for the disk");
}

static void takes(const struct sim_disk *d, bool sync) {
    if (!d->machine.takes) return;
    if (!this_thread.hurries) sim_check_may_wait("reads or writes a file");
    if (sync) need_disk(d);
    if (sync) sim_check_no_log_lock("syncs", "a file or a folder");
    d->machine.takes(d->machine.arg, sync);
}

static struct node *new_node(struct sim_disk *d, bool is_dir) {
    if (d->next_inode % NODES_PER_COLLECTION == 0) nodes_collect(&d->nodes, &d->dead_nodes);

    struct node *n = xcalloc(1, sizeof *n);
    n->is_dir = is_dir;
    n->inode = d->next_inode++;
    n->mtime_ms = time_of(d);
    n->next = d->nodes;
    d->nodes = n;
    return n;
}

/* Finds the directory that holds the last part of the path, and returns that part in *name. */
static struct node *parent_of(struct sim_disk *d, const char *path, char last[NAME]) {
    struct node *dir = d->root;
    ASSERT(*path == '/');
    for (;;) {
        path += strspn(path, "/");
        size_t n = strcspn(path, "/");
        ASSERT(n < NAME);
        memcpy(last, path, n);
        last[n] = 0;
        path += n;
        if (!path[strspn(path, "/")]) return dir;
        int i = node_names_find(&dir->names, last);
        if (i < 0 || !dir->names.at[i].node->is_dir) return NULL;
        dir = dir->names.at[i].node;
    }
}

static struct node *lookup(struct sim_disk *d, const char *path) {
    char last[NAME];
    struct node *dir = parent_of(d, path, last);
    if (dir && !last[0]) return dir;
    int i = dir ? node_names_find(&dir->names, last) : -1;
    return i < 0 ? NULL : dir->names.at[i].node;
}

/* ---- faults ---- */

static void end_now(struct sim_disk *d) {
    sim_shmem_died(&d->shmem);
    d->dead = true;
}

/* Ends the host's process, once the interrupted operation has done its part. */
static void die(const struct sim_disk *d) {
    if (d->dead && d->machine.died) d->machine.died(d->machine.arg, d->cut);
}

/* Counts a changing operation: returns 0 if it may continue, otherwise its error. *part: how many of its n
 * bytes a write may still write. */
static int step(struct sim_disk *d, size_t n, size_t *part) {
    if (part) *part = 0;
    if (d->dead) return OE_IO;
    d->operations++;
    if (!d->fault_at || --d->fault_at) return 0;
    d->faulted = true;
    if (d->fault == SIM_FILL) {
        d->full = true;
        return 0;
    }

    if (part && n && d->fault >= SIM_SHORT_WRITE) *part = random_below(&d->random, n + 1);
    if (d->fault >= SIM_KILL) end_now(d);
    d->cut |= d->fault == SIM_POWER_CUT;
    d->unplugged |= d->fault == SIM_UNPLUG;
    if (!part) die(d);
    return d->fault == SIM_NOSPC ? OE_NOSPC : OE_IO;
}

/* The same for an operation that needs space. */
static int growing_step(struct sim_disk *d, size_t n, size_t *part) {
    int err = step(d, n, part);
    if (err || !d->full) return err;
    d->faulted = true;
    if (part && n) *part = random_below(&d->random, n);
    return OE_NOSPC;
}

static int sync_step(struct sim_disk *d) {
    d->syncs++;
    return step(d, 0, NULL);
}

/* ---- files ---- */

static bool stale(const struct sim_file *f) { return f->disk->dead || f->life != f->disk->life; }

/* In a simulation some reads miss the page cache, at random. */
static bool is_cold(struct sim_disk *d) { return d->machine.takes && !random_below(&d->random, COLD); }

static bool sim_is_cached(struct file *file, int64_t at, size_t n) {
    return !is_cold(((struct sim_file *)file)->disk);
}

/* What is dirty is written first, so it reads as it is. */
static void read_past_cache(const struct node *node, uint8_t *to, size_t n, size_t at) {
    for (size_t i = at; i < at + n && i < node->durable_size; i++)
        if (i < node->dirty_from || i >= node->dirty_to) to[i - at] = node->durable[i];
}

static int64_t sim_pread(struct file *file, void *to, size_t n, int64_t at) {
    struct sim_file *f = (struct sim_file *)file;
    if (stale(f)) return OE_IO;
    if (this_thread.hurries && is_cold(f->disk)) return OE_AGAIN;
    takes(f->disk, false);
    if ((uint64_t)at >= f->node->size) return 0;
    if (n > f->node->size - (size_t)at) n = f->node->size - (size_t)at;
    memcpy(to, f->node->now + at, n);
    if (f->is_direct && f->node->rotten) read_past_cache(f->node, to, n, (size_t)at);
    return (int64_t)n;
}

static void put(struct node *n, const void *bytes, size_t len, int64_t at) {
    if ((size_t)at + len > n->size) node_resize(n, (size_t)at + len);
    if (len) memcpy(n->now + at, bytes, len);
    if (len) node_dirty(n, (size_t)at, (size_t)at + len);
}

static int sim_pwritev(struct file *file, struct iovec *iov, int count, int64_t at) {
    struct sim_file *f = (struct sim_file *)file;
    size_t n = 0, part;
    if (stale(f)) return OE_IO;
    ASSERT(f->writable);
    takes(f->disk, false);
    for (int i = 0; i < count; i++) n += iov[i].iov_len;
    bool grows = (uint64_t)at + n > f->node->size;
    int err = grows ? growing_step(f->disk, n, &part) : step(f->disk, n, &part);
    if (!err) part = n;
    for (int i = 0; i < count && part; i++) {
        size_t k = iov[i].iov_len < part ? iov[i].iov_len : part;
        put(f->node, iov[i].iov_base, k, at);
        at += (int64_t)k;
        part -= k;
    }
    f->node->mtime_ms = time_of(f->disk);
    die(f->disk);
    return err;
}

/* Waits only for what was written before it began. Later writes may or may not be durable. */
static int sim_datasync(struct file *file) {
    struct sim_file *f = (struct sim_file *)file;
    struct node *n = f->node;
    if (stale(f)) return OE_IO;
    uint64_t writes = n->writes;
    int64_t full_syncs = f->disk->full_syncs;
    size_t size = n->size, from = n->dirty_from, to = n->dirty_to;
    takes(f->disk, true);
    if (f->disk->fails_segment_sync && f->is_segment && from < to) sim_disk_fault_at(f->disk, 1, SIM_EIO);
    int err = sync_step(f->disk);
    if (n->failed) err = OE_IO;
    n->failed = false;
    if (size > n->size) size = n->size;
    if (to > size) to = size;

    /* A sync that has overtaken this one, of the file or of everything, has made more durable. */
    bool done = f->disk->lies || f->disk->full_syncs != full_syncs || n->synced_writes > writes;
    if (!err && !done) {
        node_set_durable(n, from < to ? n->now + from : NULL, from, to, size);
        n->synced_writes = writes;
    }
    if (err && f->disk->forgets && !f->disk->dead) n->lost = true; /* a kill is no failure of the disk */
    if ((!err || n->lost) && n->writes == writes) n->dirty_from = n->dirty_to = 0;
    return err;
}

static int sim_truncate(struct file *file, int64_t size) {
    struct sim_file *f = (struct sim_file *)file;
    if (stale(f)) return OE_IO;
    ASSERT(f->writable);
    sim_check_no_log_lock("resizes", "a file");
    bool grows = (size_t)size > f->node->size;
    int err = grows ? growing_step(f->disk, 0, NULL) : step(f->disk, 0, NULL);
    if (err == OE_NOSPC && !grows) err = 0;
    if (!err) node_resize(f->node, (size_t)size);
    return err;
}

static int sim_allocate(struct file *file, int64_t size) {
    struct sim_file *f = (struct sim_file *)file;
    return (size_t)size > f->node->size ? sim_truncate(file, size) : 0;
}

static int64_t sim_size(struct file *file) {
    struct sim_file *f = (struct sim_file *)file;
    return stale(f) ? OE_IO : (int64_t)f->node->size;
}

/* After a failed sync, restores what the disk has; beyond the disk's content there are zeros. */
static void drop_cached(struct node *n) {
    if (n->rotten) read_past_cache(n, n->now, n->size, 0);
    n->rotten = false;
    if (!n->lost) return;
    for (size_t i = 0; i < n->size; i++) {
        if (i == n->dirty_from && n->dirty_from < n->dirty_to) i = n->dirty_to;
        if (i < n->size) n->now[i] = i < n->durable_size ? n->durable[i] : 0;
    }
    n->lost = false;
}

static void sim_forget(struct file *file) {
    struct sim_file *f = (struct sim_file *)file;
    if (!stale(f)) drop_cached(f->node);
}

/* A file that nobody has open leaves the cache, and its error with it. */
static void evict_if_failed(struct node *n) {
    if (n->open || !n->failed) return;
    drop_cached(n);
    n->failed = false;
}

static int sync_everything(struct sim_disk *d) {
    takes(d, true);
    int err = sync_step(d);
    for (struct node *n = d->nodes; n && !err && !d->lies; n = n->next) {
        if (n->is_dir)
            node_sync_names(n);
        else
            node_sync_bytes(n);
    }
    d->full_syncs += !err;
    if (d->failed_writes_reported != d->failed_writes) err = OE_IO;
    d->failed_writes_reported = d->failed_writes;
    return err;
}

static int sim_sync_fs(struct file *file) {
    struct sim_file *f = (struct sim_file *)file;
    if (stale(f)) return OE_IO;

    int err = sync_everything(f->disk);
    if (f->failed_writes != f->disk->failed_writes) err = OE_IO;
    f->failed_writes = f->disk->failed_writes;
    return err;
}

static void sim_close(struct file *file) {
    struct sim_file *f = (struct sim_file *)file;
    f->node->open -= f->life == f->disk->life;
    evict_if_failed(f->node);
    f->disk->files -= f->life == f->disk->life;
    if (f->disk->locked == f->node && f->life == f->disk->life) f->disk->locked = NULL;
    free(f);
}

static const struct file_ops sim_file_ops = {sim_pread,    sim_pwritev, sim_datasync,  sim_truncate,
                                             sim_allocate, sim_size,    sim_is_cached, sim_forget,
                                             sim_close,    sim_sync_fs};

static bool has_descriptor(struct sim_disk *d) {
    if (d->refuse_at && !--d->refuse_at) {
        d->faulted = true;
        return false;
    }
    if (d->files_max && d->files >= d->files_max) return false;
    return !d->machine.has_descriptor || d->machine.has_descriptor(d->machine.arg);
}

static struct file *open_node(struct sim_disk *d, struct node *n, bool writable) {
    struct sim_file *f = xcalloc(1, sizeof *f);
    d->files++;
    d->opened++;
    f->file.ops = &sim_file_ops;
    f->file.fd = -1;
    atomic_init(&f->file.refs, 1);
    f->disk = d;
    f->node = n;
    f->life = d->life;
    f->writable = writable;
    f->failed_writes = d->failed_writes_reported;
    n->open++;
    return &f->file;
}

static int sim_open(struct fs *fs, const char *path, unsigned flags, struct file **f) {
    struct sim_disk *d = (struct sim_disk *)fs;
    if (flags & FS_CREATE) need_disk(d);
    char last[NAME];
    if (d->dead) return OE_IO;
    if (!has_descriptor(d)) return OE_DESCRIPTORS;
    struct node *dir = parent_of(d, path, last);
    int i = dir ? node_names_find(&dir->names, last) : -1, err;
    if (!dir || (i < 0 && !(flags & FS_CREATE))) return OE_NOTFOUND;
    if (i >= 0 && flags & FS_EXCL) return OE_EXISTS;
    struct node *n = i >= 0 ? dir->names.at[i].node : NULL;
    if (!n) {
        sim_check_no_log_lock("creates", path);
        if ((err = growing_step(d, 0, NULL))) return err;
        n = new_node(d, false);
        node_change(dir, NULL, last, n);
    } else if (flags & FS_TRUNC) {
        sim_check_no_log_lock("empties", path);
        if (n->size && (err = step(d, 0, NULL)) && err != OE_NOSPC) return err;
        node_resize(n, 0);
        n->mtime_ms = time_of(d);
    }
    if (n->is_dir) return OE_IO;
    *f = open_node(d, n, flags & FS_WRITE);
    ((struct sim_file *)*f)->is_direct = flags & FS_DIRECT;
    ((struct sim_file *)*f)->is_segment = strstr(last, ".log") && !strstr(path, "/__");
    return 0;
}

/* ---- directories ---- */

static int sim_rename(struct fs *fs, const char *from, const char *to) {
    struct sim_disk *d = (struct sim_disk *)fs;
    need_disk(d);
    sim_check_no_log_lock("renames", from);
    char a[NAME], b[NAME];
    if (d->dead) return OE_IO;
    struct node *dir = parent_of(d, from, a), *dir_to = parent_of(d, to, b);
    int i = dir ? node_names_find(&dir->names, a) : -1;
    if (i < 0 || !dir_to) return OE_NOTFOUND;
    int err = step(d, 0, NULL);
    if (err && err != OE_NOSPC) return err;

    struct node *moved = dir->names.at[i].node;
    if (dir != dir_to) node_change(dir, a, NULL, NULL);
    node_change(dir_to, dir == dir_to ? a : NULL, b, moved);
    return 0;
}

static int unlink_kind(struct sim_disk *d, const char *path, bool is_dir) {
    need_disk(d);
    sim_check_no_log_lock("deletes", path);
    char last[NAME];
    if (d->dead) return OE_IO;
    struct node *dir = parent_of(d, path, last);
    int i = dir ? node_names_find(&dir->names, last) : -1;
    if (i < 0) return OE_NOTFOUND;
    struct node *n = dir->names.at[i].node;
    if (n->is_dir != is_dir) return OE_IO;
    if (is_dir && n->names.n) return OE_EXISTS;
    int err = step(d, 0, NULL);
    if (!err || err == OE_NOSPC) node_change(dir, last, NULL, NULL);
    return err == OE_NOSPC ? 0 : err;
}

static int sim_unlink(struct fs *fs, const char *path) {
    return unlink_kind((struct sim_disk *)fs, path, false);
}
static int sim_rmdir(struct fs *fs, const char *path) {
    return unlink_kind((struct sim_disk *)fs, path, true);
}

static int sim_mkdir(struct fs *fs, const char *path) {
    struct sim_disk *d = (struct sim_disk *)fs;
    need_disk(d);
    sim_check_no_log_lock("creates", path);
    char last[NAME];
    if (d->dead) return OE_IO;
    struct node *dir = parent_of(d, path, last);
    if (!dir) return OE_NOTFOUND;
    if (node_names_find(&dir->names, last) >= 0) return OE_EXISTS;
    int err = growing_step(d, 0, NULL);
    if (!err) node_change(dir, NULL, last, new_node(d, true));
    return err;
}

static int sim_sync_dir(struct fs *fs, const char *path) {
    struct sim_disk *d = (struct sim_disk *)fs;
    struct node *dir = d->dead ? NULL : lookup(d, path);
    if (!dir || !dir->is_dir) return d->dead ? OE_IO : OE_NOTFOUND;
    if (!has_descriptor(d)) return OE_DESCRIPTORS;
    takes(d, true);
    int err = sync_step(d);
    if (!err && !d->lies) node_sync_names(dir);
    return err;
}

static int sim_sync_all(struct fs *fs, const char *path) {
    struct sim_disk *d = (struct sim_disk *)fs;
    if (!d->dead && !has_descriptor(d)) return OE_DESCRIPTORS;
    return sync_everything(d);
}

static int sim_list(struct fs *fs, const char *path, void (*each)(void *to, const struct fs_entry *e),
                    void *to) {
    struct sim_disk *d = (struct sim_disk *)fs;
    need_disk(d);
    sim_check_no_log_lock("lists", path);
    struct node *dir = d->dead ? NULL : lookup(d, path);
    if (!dir || !dir->is_dir) return d->dead ? OE_IO : OE_NOTFOUND;
    if (!has_descriptor(d)) return OE_DESCRIPTORS;
    struct names copy = {0}; /* because `each` may delete names */
    for (int i = 0; i < dir->names.n; i++) node_names_set(&copy, dir->names.at[i].s, dir->names.at[i].node);
    for (int i = 0; i < copy.n; i++) {
        const struct node *n = copy.at[i].node;
        each(to, &(struct fs_entry){copy.at[i].s, n->inode, n->is_dir, false});
    }
    node_names_free(&copy);
    return 0;
}

static int sim_stat(struct fs *fs, const char *path, struct fs_stat *st) {
    struct sim_disk *d = (struct sim_disk *)fs;
    struct node *n = d->dead ? NULL : lookup(d, path);
    if (!n) return d->dead ? OE_IO : OE_NOTFOUND;
    *st = (struct fs_stat){
        .size = (int64_t)n->size, .mtime_ms = n->mtime_ms, .inode = n->inode, .is_dir = n->is_dir};
    return 0;
}

static int sim_lock(struct fs *fs, const char *path, struct file **lock) {
    struct sim_disk *d = (struct sim_disk *)fs;
    int err = sim_open(fs, path, FS_WRITE | FS_CREATE, lock);
    if (err) return err;
    struct node *n = ((struct sim_file *)*lock)->node;
    if (d->locked == n) {
        d->files--;
        n->open--;
        free(*lock);
        return OE_AGAIN;
    }
    d->locked = n;
    return 0;
}

static void sim_mount_id(struct fs *fs, const char *path, char id[FS_MOUNT_ID]) {
    const struct sim_disk *d = (struct sim_disk *)fs;
    snprintf(id, FS_MOUNT_ID, "%d %d", d->boot, d->mount);
}

static int sim_set_mtime(struct fs *fs, const char *path, int64_t mtime_ms) {
    struct sim_disk *d = (struct sim_disk *)fs;
    struct node *n = d->dead ? NULL : lookup(d, path);
    if (!n) return d->dead ? OE_IO : OE_NOTFOUND;
    int err = step(d, 0, NULL);
    if (err && err != OE_NOSPC) return err;
    n->mtime_ms = mtime_ms;
    return 0;
}

static const struct fs_ops sim_fs_ops = {sim_open,  sim_rename,   sim_unlink,   sim_mkdir,
                                         sim_rmdir, sim_sync_dir, sim_sync_all, sim_list,
                                         sim_stat,  sim_lock,     sim_mount_id, sim_set_mtime};

/* ---- the disk ---- */

struct sim_disk *sim_disk_create(uint64_t seed) {
    struct sim_disk *d = xcalloc(1, sizeof *d);
    d->fs = (struct fs){.ops = &sim_fs_ops, .shmem = &shmem_sim};
    d->next_inode = 2;
    random_seed(&d->random, seed);
    d->root = new_node(d, true);
    return d;
}

static void free_nodes(struct node *list) {
    for (struct node *n = list, *next; n; n = next) {
        next = n->next;
        node_free(n);
    }
}

void sim_disk_destroy(struct sim_disk *d) {
    sim_shmem_restart(&d->shmem, true);
    free_nodes(d->nodes);
    free_nodes(d->dead_nodes);
    free(d);
}

struct fs *sim_disk_fs(struct sim_disk *d) {
    return &d->fs;
}
void sim_disk_set_time(struct sim_disk *d, int64_t now_ms) { d->now_ms = now_ms; }
bool sim_disk_faulted(const struct sim_disk *d) { return d->faulted; }
int64_t sim_disk_operations(const struct sim_disk *d) { return d->operations; }
int64_t sim_disk_syncs(const struct sim_disk *d) { return d->syncs; }

int sim_disk_open_files(const struct sim_disk *d) { return d->files; }
int64_t sim_disk_opened(const struct sim_disk *d) { return d->opened; }
void sim_disk_refuse_at(struct sim_disk *d, int64_t n) {
    d->refuse_at = n;
    d->faulted = false;
}
void sim_disk_limit_files(struct sim_disk *d, int n) { d->files_max = n; }

void sim_disk_fault_at(struct sim_disk *d, int64_t n, enum sim_fault fault) {
    d->fault_at = n;
    d->fault = fault;
    d->faulted = d->fails_segment_sync = false;
}

void sim_disk_fail_segment_sync(struct sim_disk *d) {
    sim_disk_fault_at(d, 0, SIM_NONE);
    d->fails_segment_sync = true;
}

void sim_disk_cut(struct sim_disk *d) {
    end_now(d);
    d->cut = true;
}

void sim_disk_restart(struct sim_disk *d) {
    if (d->cut || d->unplugged) {
        sim_disk_drop_cache(d);
        for (struct node *n = d->nodes; n; n = n->next) {
            if (n->is_dir)
                node_cut_names(n, &d->random);
            else
                node_cut_bytes(n, &d->random, d->lies);
        }
        d->boot += d->cut;
        d->mount += d->unplugged;
        d->failed_writes_reported = d->failed_writes;
    }
    for (struct node *n = d->nodes; n; n = n->next) {
        n->open = 0;
        evict_if_failed(n);
    }
    sim_shmem_restart(&d->shmem, d->cut);
    d->dead = d->cut = d->unplugged = false;
    d->life++;
    d->files = 0;
    atomic_store(&d->fs.relief, NULL);
    d->locked = NULL;
    d->fault_at = 0;
    d->fails_segment_sync = false;
}

void sim_disk_fill(struct sim_disk *d, bool full) { d->full = full; }

const uint8_t *sim_disk_bytes(struct sim_disk *d, const char *path, size_t *n) {
    const struct node *f = lookup(d, path);
    if (!f || f->is_dir) return NULL;
    *n = f->size;
    return f->now;
}

void sim_disk_flip(struct sim_disk *d, const char *path, size_t byte, int bit) {
    struct node *f = lookup(d, path);
    ASSERT(f && byte < f->size && bit < 8);
    f->now[byte] ^= (uint8_t)(1 << bit);
    if (byte < f->durable_size) f->durable[byte] ^= (uint8_t)(1 << bit);
}

void sim_disk_overwrite(struct sim_disk *d, const char *path, size_t at, const void *bytes, size_t n,
                        bool under_cache) {
    struct node *f = lookup(d, path);
    ASSERT(f && at + n <= f->size);
    if (!under_cache) memcpy(f->now + at, bytes, n);
    if (at < f->durable_size)
        memcpy(f->durable + at, bytes, n < f->durable_size - at ? n : f->durable_size - at);
    f->rotten |= under_cache;
}

void sim_disk_drop_cache(struct sim_disk *d) {
    for (struct node *n = d->nodes; n; n = n->next)
        if (n->rotten) drop_cached(n);
}

void sim_disk_set_content(struct sim_disk *d, const char *path, const void *bytes, size_t n) {
    char last[NAME];
    struct node *dir = parent_of(d, path, last), *f = lookup(d, path);
    if (!dir) return;
    if (!f) {
        f = new_node(d, false);
        node_change(dir, NULL, last, f);
        node_sync_names(dir);
    }

    node_resize(f, n);
    if (n) memmove(f->now, bytes, n);
    node_dirty(f, 0, n);
    node_sync_bytes(f);
}

const uint8_t *sim_disk_remembered(struct sim_disk *d, const char *path, size_t *n) {
    char last[NAME];
    const struct node *dir = parent_of(d, path, last), *f = dir ? node_past_child(dir, last) : NULL;
    return f && !f->is_dir ? node_past_bytes(f, n) : NULL;
}

bool sim_disk_fail_writeback(struct sim_disk *d, const char *path) {
    struct node *n = lookup(d, path);
    if (d->dead || !n || n->dirty_from == n->dirty_to) return false;

    n->dirty_from = n->dirty_to = 0;
    n->lost = n->failed = d->faulted = true;
    d->failed_writes++;
    evict_if_failed(n);
    return true;
}

void sim_disk_remove(struct sim_disk *d, const char *path) {
    char last[NAME];
    struct node *dir = parent_of(d, path, last);
    if (!dir || node_names_find(&dir->names, last) < 0) return;
    node_change(dir, last, NULL, NULL);
    node_sync_names(dir);
}

void sim_disk_remember(struct sim_disk *d, const char *path) {
    struct node *n = lookup(d, path);
    if (n) node_remember(n);
}

void sim_disk_go_back(struct sim_disk *d, const char *path, bool mounted_again) {
    struct node *n = lookup(d, path);
    if (n) node_go_back(n);
    d->mount += mounted_again;
}

void sim_disk_lie(struct sim_disk *d) { d->lies = true; }
void sim_disk_forget(struct sim_disk *d) { d->forgets = true; }
void sim_disk_in_machine(struct sim_disk *d, const struct sim_disk_machine *m) { d->machine = *m; }
