/* See write_marks.h: how the memory is laid out, kept up to date, and compared with the files at a start. */
#include "node/storage/directory/write_marks.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/err.h"
#include "base/io/fs/ephemeral_dir.h"
#include "base/log.h"
#include "node/storage/directory/checkpoint.h"
#include "node/storage/directory/logdir_internal.h"

/* The memory: a header in the first page, then one entry for each log, found by the inode of its directory. A
 * killed process has done its stores up to some moment, in their order. */
#define MAGIC "ottla 1" /* an earlier version on this machine would delete memory with another one */
#define BOUND_BY ".ottla-boot"
#define EPOCH_NAME ".ottla-epoch"                     /* a file of an earlier version, which we remove */
enum { HEADER = 4096, PAGE = 4096, LIMIT = 1 << 26 }; /* LIMIT: bytes, for a million logs */
enum { DECIDED_REACH = 1 << 30 };

struct checkpoint_id {
    uint64_t inode; /* 0: there is no file */
    int64_t mtime_ms;
};
struct header {
    char magic[8];
    uint32_t earlier_holds; /* stays 0: an earlier version would not find our newest epochs */
    uint32_t entries;
    uint64_t inode; /* the directory's inode */
    _Atomic int64_t epoch;
    struct uuid asking;
    struct checkpoint_id checkpoints[2];
    char mount[FS_MOUNT_ID];
    char path[LOG_DIR_PATH];
    _Atomic uint32_t unmarked; /* write_marks_set_unmarked */
    uint64_t lineage;
    _Atomic uint32_t holds;
};

/* The sizes of KNOWN logs cover all that a controller counts on: a log with other replicas is opened as soon
 * as the broker is registered, so only a sole replica rests for long; and after a power cut a replica is in
 * sync again only once its log has been read. */
enum state {
    NOT_USED,
    RESTS,  /* as a clean stop left it: nobody has opened it since */
    UNREAD, /* a power cut left it, likewise */
    KNOWN   /* its files are at least as large as this says */
};
struct write_mark {
    uint64_t inode;         /* the inode of the log's directory; 0: a link, which may lead to another disk */
    _Atomic int64_t active; /* base offset of the segment that is written to */
    _Atomic int64_t below_bytes; /* total size of the segments below it */
    _Atomic uint32_t active_bytes, below;
    _Atomic uint32_t state;
    _Atomic uint32_t lacks_files; /* log_lacks_files */
    _Atomic uint32_t checksums;   /* pack_checksums */
    _Atomic uint32_t decided;     /* pack_decided */
    _Atomic int64_t behind_end; /* the log's end offset + 1, if the active segment is as large as this says */
    uint32_t name;              /* a hash of the log's, because an inode may be used again; 0: not noted */
    _Atomic uint32_t epochs_noted; /* struct log has the same */
};
_Static_assert(sizeof(struct write_mark) == 64, "a cache line: loops write to their logs' entries");
_Static_assert(sizeof(struct header) <= HEADER, "the header fits");

#define GET(x) atomic_load_explicit(&(x), memory_order_relaxed)
#define SET(x, to) atomic_store_explicit(&(x), to, memory_order_release)

static struct header *header_of(const struct write_marks *w) { return (struct header *)w->memory.at; }

static struct write_mark *entry_at(uint8_t *bytes, uint32_t i) {
    return (struct write_mark *)(bytes + HEADER) + i;
}

/* ---- the directory's side ---- */

static int identify(struct logdir *d, const char *suffix, struct checkpoint_id *c) {
    struct fs_stat st;
    char path[LOG_PATH];
    snprintf(path, sizeof path, "%s/" RECOVERY_POINTS "%s", d->path, suffix);
    int err = fs_stat(d->fs, path, &st);
    *c = err ? (struct checkpoint_id){0} : (struct checkpoint_id){st.inode, st.mtime_ms};
    return err == OE_NOTFOUND ? 0 : err;
}

static uint64_t inode_of(struct fs *fs, const char *path) {
    struct fs_stat st;
    return fs_stat(fs, path, &st) ? 0 : st.inode;
}

/* The memory that a directory names. */
static bool read_name(struct fs *fs, const char *dir, char name[SHMEM_NAME], bool *older) {
    char path[LOG_PATH];
    uint8_t *text = NULL;
    size_t n;
    struct uuid id;
    *older = false;
    snprintf(path, sizeof path, "%s/" BOUND_BY, dir);
    if (fs_read_all(fs, path, 1 << 20, &text, &n)) return false;
    *older = !strncmp((char *)text, "boot ", 5);
    bool found = sscanf((char *)text, "memory %22s", name) == 1 && !uuid_parse(name, &id);
    free(text);
    return found;
}

/* A name is random, but for its last bytes. These say for which directory it was made. */
enum { AT_OWNER = 12 };

static uint32_t owner_id(const struct logdir *d) {
    return (uint32_t)hash_bytes(d->path, strlen(d->path), inode_of(d->fs, d->path));
}

static bool is_named_for(const struct logdir *d, const char *name) {
    struct uuid id;
    return !uuid_parse(name, &id) && get_u32(id.b + AT_OWNER) == owner_id(d);
}

/* ---- what the process before has left ---- */

static bool is_header(const uint8_t *bytes, size_t n) {
    const struct header *h = (const struct header *)bytes;
    return n >= HEADER && !memcmp(h->magic, MAGIC, sizeof h->magic) && memchr(h->mount, 0, sizeof h->mount) &&
           memchr(h->path, 0, sizeof h->path);
}

static bool is_same(struct logdir *d, const struct header *h) {
    char mount[FS_MOUNT_ID];
    struct checkpoint_id now;
    fs_mount_id(d->fs, d->path, mount);
    bool holds = h->holds || h->earlier_holds;
    if (!holds || !mount[0] || strcmp(mount, h->mount) != 0 || identify(d, "", &now)) return false;
    for (int i = 0; i < 2; i++)
        if (h->checkpoints[i].inode == now.inode && h->checkpoints[i].mtime_ms == now.mtime_ms) return true;
    return false;
}

static void index_past_marks(struct write_marks_past *p, size_t n) {
    const struct header *h = (const struct header *)p->bytes;
    uint32_t entries = (uint32_t)((n - HEADER) / sizeof(struct write_mark));
    if (h->entries < entries) entries = h->entries;
    p->holds = true;
    p->unmarked = h->unmarked;
    p->epoch = h->epoch;
    p->asking = h->asking;
    p->lineage = h->lineage;
    hashmap_init(&p->logs, 0x6c6f6773);
    for (uint32_t i = 0; i < entries; i++) {
        struct write_mark *e = entry_at(p->bytes, i);
        if (e->state != NOT_USED) hashmap_put(&p->logs, &e->inode, sizeof e->inode, e);
    }
}

void write_marks_load(struct logdir *d, struct write_marks_past *p) {
    struct write_marks *w = &d->write_marks;
    size_t n;
    *p = (struct write_marks_past){.epoch = -1};
    w->bound = read_name(d->fs, d->path, w->name, &p->older);
    int err = w->bound ? shmem_read(d->fs, w->name, LIMIT, &p->bytes, &n) : OE_NOTFOUND;
    if (err == OE_NOTFOUND) {
        /* All copies of a stopped directory have its name, and would replace each other's memory. */
        w->bound = w->bound && is_named_for(d, w->name);
        return;
    }

    /* One of another directory, of which this is a copy, stays as it is. */
    bool own =
        !err && is_header(p->bytes, n) && ((struct header *)p->bytes)->inode == inode_of(d->fs, d->path);
    if (own && is_same(d, (struct header *)p->bytes)) {
        index_past_marks(p, n);
        return;
    }

    /* A copy on another file system may have the same inode by chance. */
    w->bound = own && is_named_for(d, w->name);
    free(p->bytes);
    p->bytes = NULL;
}

/* ---- this process's ---- */

/* Nobody names it any more: its directory was deleted, or has another. */
static void drop_leftover(void *to, const char *name) {
    struct fs *fs = to;
    uint8_t *bytes;
    size_t n;
    char named[SHMEM_NAME];
    bool older;
    if (shmem_read(fs, name, HEADER, &bytes, &n)) return;
    const struct header *h = (const struct header *)bytes;
    bool named_by = is_header(bytes, n) &&
                    (h->path[0] != '/' || (read_name(fs, h->path, named, &older) && !strcmp(named, name)));
    if (!named_by) shmem_forget(fs, name);
    free(bytes);
}

/* Under a name of its own: what the process before has left stays until this one knows as much, and may
 * itself be killed before that. */
static int make_memory(struct logdir *d) {
    struct write_marks *w = &d->write_marks;
    char name[SHMEM_NAME];
    do {
        struct uuid id = uuid_random(&d->random);
        put_u32(id.b + AT_OWNER, owner_id(d));
        uuid_format(&id, name);
    } while (w->bound && !strcmp(name, w->name)); /* in the simulator, where each run draws the same */
    int err = shmem_make(d->fs, name, HEADER + PAGE, LIMIT, &w->memory);
    if (!w->bound) memcpy(w->name, name, sizeof name);
    return err;
}

/* From now on the name stored in the directory refers to this process's memory. */
static void take_name(struct logdir *d) {
    struct write_marks *w = &d->write_marks;
    if (!w->bound || !shmem_rename(d->fs, &w->memory, w->name)) return;
    w->bound = false;
    memcpy(w->name, w->memory.name, sizeof w->name);
}

void write_marks_create(struct logdir *d) {
    struct write_marks *w = &d->write_marks;
    char mount[FS_MOUNT_ID];
    if (files_are_ephemeral) {
        w->bound = false; /* after a crash there is nobody to notify */
        return;
    }
    shmem_each(d->fs, drop_leftover, d->fs);
    fs_mount_id(d->fs, d->path, mount);
    if (!mount[0] || make_memory(d)) {
        w->memory.at = NULL;
        w->bound = false;
        LOG_INFO("storage", "%s: %s: after a crash the logs have to be recovered", d->path,
                 mount[0] ? "/dev/shm cannot be used" : "its mount cannot be identified");
        return;
    }
    struct header *h = header_of(w);
    memcpy(h->magic, MAGIC, sizeof h->magic);
    memcpy(h->mount, mount, sizeof h->mount);
    snprintf(h->path, sizeof h->path, "%s", d->path);
    h->inode = inode_of(d->fs, d->path);
    h->lineage = d->lineage;
    h->epoch =
        -1; /* until it is known what is missing: this process may be killed before others hear of it */
}

/* Without it nothing is believed after a crash. */
static void give_up(struct logdir *d) {
    LOG_WARN("storage", "%s: /dev/shm is full: after a crash the logs have to be recovered", d->path);
    write_marks_void(d);
}

/* An entry that nobody uses; NULL: there is none. With the directory's lock. */
static struct write_mark *new_entry(struct logdir *d) {
    struct write_marks *w = &d->write_marks;
    if (!w->memory.at) return NULL;
    if (w->spare.n) return entry_at(w->memory.at, w->spare.at[--w->spare.n]);
    struct header *h = header_of(w);
    size_t end = HEADER + (h->entries + 1) * sizeof(struct write_mark);
    /* By an eighth: growing is a system call. */
    size_t more = (end + end / 8 + PAGE) / PAGE * PAGE;
    if (end > w->memory.size && shmem_grow(d->fs, &w->memory, more < LIMIT ? more : LIMIT)) {
        if (h->holds) give_up(d);
        return NULL;
    }
    ASSERT(end <= w->memory.size);
    return entry_at(w->memory.at, h->entries++);
}

static uint32_t hash_partition(const char *topic, size_t len, int32_t partition) {
    return (uint32_t)hash_bytes(topic, len, (uint64_t)partition) | 1;
}

static uint32_t hash_name(const struct log *l) { return hash_partition(l->name, l->topic_len, l->partition); }

/* The offset below which no open transaction begins. There is room for its low 31 bits and a mark, and the
 * log's end shows the rest. 0: not known. */
static uint32_t pack_decided(const struct log *l) {
    const struct producers *p = &l->open->producers;
    int64_t offset = p->ongoing.n ? p->ongoing.at[0].first_offset : l->end;
    if (offset < l->decided) offset = l->decided;
    if (offset > l->end) offset = l->end;
    return l->end - offset < DECIDED_REACH ? (uint32_t)offset << 1 | 1 : 0;
}

static int64_t unpack_decided(uint32_t packed, int64_t end) {
    int64_t behind = (end - (packed >> 1)) & INT32_MAX;
    return packed && behind < DECIDED_REACH ? end - behind : 0;
}

/* The sequence of the log's checksum file, and whether its start has moved. */
static uint32_t pack_checksums(const struct log *l) { return l->checksums_written << 1 | l->start_moved; }

static void fill_mark(struct log *l, uint64_t inode, enum state state, const struct write_mark *from) {
    struct write_mark *e = l->entry;
    e->inode = inode;
    e->name = hash_name(l);
    SET(e->epochs_noted, from && GET(from->epochs_noted));
    SET(e->active, from ? GET(from->active) : 0);
    SET(e->below_bytes, from ? GET(from->below_bytes) : 0);
    SET(e->below, from ? GET(from->below) : 0);
    SET(e->active_bytes, from ? GET(from->active_bytes) : 0);
    SET(e->behind_end, from ? GET(from->behind_end) : 0);
    SET(e->decided, from ? GET(from->decided) : 0);
    SET(e->lacks_files, l->lacks_files);
    SET(e->checksums, pack_checksums(l));
    SET(e->state, state);
}

/* ---- are a log's files as large as they were? ---- */

struct below {
    struct fs *fs;
    const char *dir;
    int64_t active, bytes;
    uint32_t count;
};

static void add_segment(void *to, const struct fs_entry *e) {
    struct below *b = to;
    struct fs_stat st;
    char path[LOG_PATH + 32], *end;
    int64_t base = strtoll(e->name, &end, 10);
    if (end != e->name + 20 || strcmp(end, ".log") != 0 || base >= b->active) return;
    snprintf(path, sizeof path, "%s/%s", b->dir, e->name);
    if (fs_stat(b->fs, path, &st)) return;
    b->bytes += st.size;
    b->count++;
}

static bool has_older_segments(const struct log *l, const struct write_mark *e) {
    char path[LOG_PATH];
    struct below b = {.fs = log_fs(l), .dir = path, .active = e->active};
    if (!e->below) return true;
    log_path(l, path);
    return !fs_list_entries(b.fs, path, add_segment, &b) && b.count >= e->below && b.bytes >= e->below_bytes;
}

static bool has_marked_bytes(struct log *l, const struct write_mark *e) {
    struct fs_stat st;
    char path[LOG_PATH];
    if (e->active_bytes) {
        log_file_path(l, e->active, ".log", path);
        if (fs_stat(log_fs(l), path, &st) || st.size < e->active_bytes) return false;
        if (e->behind_end && st.size == e->active_bytes) {
            l->known_offsets = END_KNOWN;
            l->end = e->behind_end - 1;
        }
    }
    return has_older_segments(l, e);
}

/* Does the entry say where this log ended? While files are being removed, it has no sizes, and its end may be
 * out of date. */
static bool tells_end(const struct log *l, const struct write_mark *e, enum log_left found) {
    bool same_log = e->name ? e->name == hash_name(l) : found == LEFT_WHOLE;
    return same_log && e->behind_end && (e->active_bytes || e->below);
}

enum log_left write_marks_enter(struct log *l, uint64_t inode, bool clean, struct write_marks_past *p) {
    ASSERT(!l->entry && !l->open && l->known_offsets == OFFSETS_UNKNOWN);
    bool compares = p->holds && !clean && inode;
    struct write_mark *before = compares ? hashmap_del(&p->logs, &inode, sizeof inode) : NULL;
    enum log_left found = LEFT_UNKNOWN;
    if (before) {
        l->lacks_files = before->lacks_files;
        l->writes_were_kept = before->state != UNREAD && !p->failed;
        if (before->state == KNOWN) l->checksums_written = before->checksums >> 1;
        l->start_moved = before->checksums & 1;
        found = before->state == UNREAD        ? LEFT_UNREAD
                : !has_marked_bytes(l, before) ? LEFT_SHORT
                : before->state == RESTS       ? LEFT_UNCHANGED
                                               : LEFT_WHOLE;
    }
    if (p->failed && found == LEFT_WHOLE) found = LEFT_UNREAD;
    if (found == LEFT_SHORT || found == LEFT_UNREAD || l->start_moved) l->known_offsets = OFFSETS_UNKNOWN;
    if (before && tells_end(l, before, found)) {
        l->written = before->behind_end - 1;
        if (found == LEFT_WHOLE) l->decided = unpack_decided(before->decided, l->written);
        /* Files that are shorter may be an older copy, and so may those of the epochs. */
        l->epochs_noted = found == LEFT_WHOLE && before->epochs_noted;
    }
    /* A missing tail is damage that a repair can name. What else is missing, only the checksums can tell. */
    l->misses_segments = found == LEFT_SHORT && (!l->written || !has_older_segments(l, before));

    l->entry = new_entry(l->dir);
    if (!l->entry) return found;
    if (clean)
        fill_mark(l, inode, RESTS, NULL);
    else if (found == LEFT_WHOLE || found == LEFT_UNCHANGED)
        fill_mark(l, inode, (enum state)before->state, before);
    else
        fill_mark(l, inode, UNREAD, l->written ? before : NULL);
    if (!l->decided) SET(l->entry->decided, 0);
    return found;
}

void write_marks_void_past(struct logdir *d) {
    if (d->write_marks.bound) shmem_forget(d->fs, d->write_marks.name);
}

void write_marks_free_past(struct write_marks_past *p) {
    if (p->holds) hashmap_free(&p->logs);
    free(p->bytes);
}

int write_marks_begin(struct logdir *d, struct write_marks_past *p) {
    struct write_marks *w = &d->write_marks;
    int gone = p->holds ? (int)p->logs.count : 0;
    if (p->holds && !d->was_clean)
        hashmap_each (const struct write_mark, mark, &p->logs)
            if (mark->behind_end)
                vec_push(&w->missing, (struct missing_mark){mark->name, mark->behind_end - 1});
    write_marks_free_past(p);
    if (!w->memory.at) return gone;
    struct header *h = header_of(w);
    bool all = !identify(d, "", &h->checkpoints[0]);
    h->checkpoints[1] = h->checkpoints[0];
    hashmap_each (struct log, log, &d->logs) all &= log->entry != NULL;
    if (all)
        SET(h->holds, 1);
    else
        give_up(d);
    take_name(d);
    return gone;
}

int64_t write_marks_missing_end(const struct logdir *d, const char *name) {
    const char *dash = strrchr(name, '-');
    uint32_t hash =
        dash ? hash_partition(name, (size_t)(dash - name), (int32_t)strtol(dash + 1, NULL, 10)) : 0;
    for (int i = 0; i < d->write_marks.missing.n; i++)
        if (d->write_marks.missing.at[i].name == hash) return d->write_marks.missing.at[i].end;
    return 0;
}

/* ---- while it runs ---- */

int write_marks_bind(struct logdir *d) {
    struct write_marks *w = &d->write_marks;
    char path[LOG_PATH], text[64];
    if (w->bound) return 0;
    snprintf(path, sizeof path, "%s/" BOUND_BY, d->path);
    int n = snprintf(text, sizeof text, "memory %s\n", w->name);
    int err = w->memory.at ? fs_replace(d->fs, path, text, (size_t)n) : fs_unlink(d->fs, path);
    if (err && err != OE_NOTFOUND) return err;
    w->bound = true;
    snprintf(path, sizeof path, "%s/" EPOCH_NAME, d->path);
    err = fs_unlink(d->fs, path);
    return err == OE_NOTFOUND ? 0 : err;
}

void write_marks_void(struct logdir *d) {
    if (d->write_marks.memory.at) SET(header_of(&d->write_marks)->holds, 0);
}

void write_marks_end(struct logdir *d, bool stopped) {
    struct write_marks *w = &d->write_marks;
    vec_free(&w->spare);
    vec_free(&w->missing);
    if (!w->memory.at) return;
    shmem_leave(d->fs, &w->memory);
    if (stopped || !w->bound || strcmp(w->memory.name, w->name)) shmem_forget(d->fs, w->memory.name);
}

int write_marks_checkpoints(struct logdir *d) {
    struct checkpoint_id now, next;
    int err = identify(d, "", &now);
    if (!err) err = identify(d, ".tmp", &next);
    if (err || !d->write_marks.memory.at) return err;
    struct header *h = header_of(&d->write_marks);
    h->checkpoints[0] = now; /* which is the second as well, mostly */
    atomic_signal_fence(memory_order_seq_cst);
    h->checkpoints[1] = next;
    return 0;
}

void write_marks_set_epoch(struct logdir *d, int64_t epoch, const struct uuid *asking) {
    if (!d->write_marks.memory.at) return;
    struct header *h = header_of(&d->write_marks);
    SET(h->epoch, -1); /* not the one with the other's asking */
    h->asking = *asking;
    SET(h->epoch, epoch);
}

void write_marks_set_unmarked(struct logdir *d, bool unmarked) {
    if (d->write_marks.memory.at) SET(header_of(&d->write_marks)->unmarked, unmarked);
}

int write_marks_add(struct log *l) {
    struct logdir *d = l->dir;
    char path[LOG_PATH];
    if (!d->write_marks.memory.at || l->entry) return 0;
    log_path(l, path);
    uint64_t inode = inode_of(d->fs, path);
    if (!inode) return OE_IO;
    mutex_lock(&d->lock);
    l->entry = new_entry(d);
    mutex_unlock(&d->lock);
    if (l->entry) fill_mark(l, inode, l->unverified ? UNREAD : KNOWN, NULL);
    return 0;
}

void write_marks_remove(struct log *l) {
    struct logdir *d = l->dir;
    struct write_marks *w = &d->write_marks;
    if (!l->entry) return;
    SET(l->entry->state, NOT_USED);
    mutex_lock(&d->lock);
    ASSERT((uint32_t)w->spare.n < header_of(w)->entries);
    vec_push(&w->spare, (uint32_t)(l->entry - entry_at(w->memory.at, 0)));
    mutex_unlock(&d->lock);
    l->entry = NULL;
}

void write_marks_note(struct log *l) {
    struct write_mark *e = l->entry;
    const struct log_open *o = l->open;
    ASSERT(o && log_is_locked(l));
    if (!e) return;
    if (o->count) {
        const struct segment *s = log_active(l);
        if (GET(e->active) != s->base) {
            SET(e->active_bytes, 0);
            SET(e->active, s->base);
        }
        SET(e->epochs_noted, epochs_are_noted(&o->epochs, l->end));
        SET(e->behind_end, l->end + 1);
        SET(e->decided, o->next_offset == l->end ? pack_decided(l) : 0); /* or a marker may be queued */
        SET(e->active_bytes, s->size);
        SET(e->below_bytes, l->size - s->size);
        SET(e->below, (uint32_t)o->count - 1);
    }
    SET(e->checksums, pack_checksums(l));
    SET(e->state, KNOWN);
}

void write_marks_expect_less(struct log *l) {
    ASSERT(log_is_locked(l));
    if (!l->entry) return;
    SET(l->entry->decided, 0);
    SET(l->entry->below, 0);
    SET(l->entry->active_bytes, 0);
}

void write_marks_note_lack(struct log *l) {
    if (l->entry) SET(l->entry->lacks_files, l->lacks_files);
}

void write_marks_note_checksums(struct log *l) {
    if (l->entry) SET(l->entry->checksums, pack_checksums(l));
}
