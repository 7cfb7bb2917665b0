/* See reserve.h. Two kinds of space are kept from clients:
 *
 *   - The *margin* is free space, a sixteenth of the disk and at most 256 MiB. Compaction, commits and
 *     checkpoints live on it. Appends are counted, so that no producer can outrun the periodic look.
 *   - The *reserve* is allocated, so that other programs cannot take it: the file .ottla-reserve, and on a
 *     file system with few free inodes the empty files .ottla-reserve-N. It is released in small slices to
 *     writes that have failed (base/io/fs/full_disk.h), and takes back whatever becomes free. Kafka ignores
 *     and keeps these files.
 *
 *   free bytes or inodes   | reserve          | accepted
 *   -----------------------+------------------+---------------------------------
 *   the margin or more     | any              | everything
 *   half of it or more     | any              | copies, state and metadata
 *   less                   | more than half   | state and metadata
 *   none                   | half or less     | metadata, which waits at the end
 *
 * A directory refuses more at once, and accepts more only at a periodic check, when half as much again is
 * free. */
#include "node/storage/directory/reserve.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/cache_line.h"
#include "base/err.h"
#include "base/io/fs/ephemeral_dir.h"
#include "base/io/fs/space.h"
#include "base/log.h"
#include "base/mem.h"
#include "kafka/remote/record.h"
#include "node/storage/directory/logdir_internal.h"

enum { MARGIN_SHARE = 16, MARGIN_MAX = 256 << 20, MARGIN_INODES_MAX = 1024 };
enum { BASE_SHARE = 8, RESERVE_BASE = 8 << 20, RESERVE_SHARE = 4, RESERVE_MAX = 256 << 20 };
enum { BYTES_PER_LOG = 20 << 10, INODES_PER_LOG = 5 }; /* what a log may need when it is closed */
enum { SPARES_BASE = 64, SPARES_MAX = 8192 };
enum { FEW_INODES = 100000 }; /* no program takes more between two looks */
enum { INODES_OF_NEW_LOG = 12 };
enum { BLOCK = 4096, SLICE_MAX = 256 << 10 };
enum { SLACK = 64 << 10, SLACK_INODES = 2 }; /* a refill leaves these to the file system and to renames */
enum { SEGMENT_SHARE = 8, SEGMENT_MIN = 1 << 20, USUAL_SEGMENT = 1 << 30 };
enum { SHARDS = 64 };

/* Bytes that were appended since the free space was measured. Each network loop has its own. */
struct counter_shard {
    _Alignas(CACHE_LINE) _Atomic int64_t bytes;
    _Atomic bool written; /* since reserve_was_written */
};

struct reserve {
    struct logdir *dir;
    struct space_keeper *keeper;   /* NULL: there is only a margin */
    _Atomic int least;             /* enum write_kind: the first one that is accepted */
    _Atomic int64_t allowance;     /* bytes that a shard may count before the free space is measured again */
    _Atomic int64_t segment_limit; /* bytes */
    _Atomic bool is_nearly_full;
    _Atomic bool lacks_inodes;      /* for the files of another log */
    _Atomic bool has_regained_room; /* since logdir_take_regained_room */

    struct mutex files_lock; /* protects the next four fields; held during disk I/O */
    int64_t bytes, wanted_bytes;
    int spares, wanted_spares;

    struct mutex refused_lock;
    struct hashmap refused; /* names of logs, since the disk became full */

    struct counter_shard shards[SHARDS];
};

static int64_t min_i64(int64_t a, int64_t b) { return a < b ? a : b; }

/* ---- kinds of writes ---- */

static bool holds_state(const struct log *l) {
    static const char *const topics[] = {"__consumer_offsets", "__transaction_state", "__share_group_state",
                                         REMOTE_METADATA_TOPIC, "__ottla_alerts"};
    for (size_t i = 0; i < sizeof topics / sizeof *topics; i++)
        if (l->topic_len == strlen(topics[i]) && !memcmp(l->name, topics[i], l->topic_len)) return true;
    return false;
}

enum write_kind log_write_kind(const struct log *l, bool as_follower) {
    if (l->future) return WRITE_RECORDS;

    bool may_be_internal = l->name[0] == '_';
    if (may_be_internal && !strcmp(l->name, METADATA_LOG)) return WRITE_METADATA;
    if (may_be_internal && holds_state(l)) return WRITE_STATE;
    return as_follower ? WRITE_COPIES : WRITE_RECORDS;
}

enum reserve_claim write_kind_claim(enum write_kind kind) {
    if (kind == WRITE_METADATA) return CLAIM_ALL;
    return kind == WRITE_STATE ? CLAIM_HALF : CLAIM_NONE;
}

bool logdir_accepts(const struct logdir *d, enum write_kind kind) {
    return (int)kind >= atomic_load_explicit(&d->reserve->least, memory_order_relaxed);
}

bool logdir_is_full(const struct logdir *d) { return !logdir_accepts(d, WRITE_RECORDS); }

bool logdir_is_nearly_full(const struct logdir *d) { return d->reserve->is_nearly_full || logdir_is_full(d); }

/* Accepts nothing below that kind from now on. */
static void refuse_below(struct reserve *r, enum write_kind least) {
    int before = atomic_load(&r->least);
    while (before < (int)least && !atomic_compare_exchange_weak(&r->least, &before, (int)least)) continue;
    if (before >= (int)least) return;

    if (before == WRITE_RECORDS)
        LOG_WARN("storage",
                 "%s is on a full disk: producers are refused until there is room. Lower the retention, "
                 "delete topics, or enlarge the disk",
                 r->dir->path);
    if (least == WRITE_METADATA)
        LOG_WARN("storage", "%s has used half of its reserve: commits and transactions are refused, too",
                 r->dir->path);
}

static void accept_from(struct reserve *r, enum write_kind least) {
    int before = atomic_load(&r->least);
    if (before <= (int)least || !atomic_compare_exchange_strong(&r->least, &before, (int)least)) return;

    mutex_lock(&r->refused_lock);
    hashmap_free_with_values(&r->refused);
    mutex_unlock(&r->refused_lock);
    if (least != WRITE_RECORDS) return;

    r->has_regained_room = true;
    LOG_INFO("storage", "%s has room again", r->dir->path);
}

bool logdir_take_regained_room(struct logdir *d) {
    return atomic_exchange(&d->reserve->has_regained_room, false);
}

/* ---- the margin ---- */

/* A disk that cannot be measured counts as empty: its writes will fail if it is full. */
static struct disk_usage measure(const struct reserve *r) {
    struct disk_usage usage;
    if (disk_usage(r->dir->path, &usage))
        return (struct disk_usage){INT64_MAX, INT64_MAX, INT64_MAX, INT64_MAX};
    return usage;
}

static int64_t margin_bytes(const struct disk_usage *u) {
    return min_i64(u->total / MARGIN_SHARE, MARGIN_MAX);
}

static bool has_margin(const struct disk_usage *u, int percent) {
    int64_t inodes = min_i64(u->total_inodes / MARGIN_SHARE, MARGIN_INODES_MAX);
    return u->usable >= margin_bytes(u) * percent / 100 && u->usable_inodes >= inodes * percent / 100;
}

/* The first kind for which there is room, if the margin were that many percent of its size. */
static enum write_kind least_kind(const struct disk_usage *u, int percent) {
    if (has_margin(u, percent)) return WRITE_RECORDS;
    return has_margin(u, percent / 2) ? WRITE_COPIES : WRITE_STATE;
}

/* Shares out half of what lies above the margin: indexes take room too, and so may other directories. */
static void apply_usage(struct reserve *r, const struct disk_usage *u) {
    r->segment_limit = u->total / SEGMENT_SHARE > SEGMENT_MIN ? u->total / SEGMENT_SHARE : SEGMENT_MIN;
    r->allowance = (u->usable - margin_bytes(u)) / 2 / SHARDS;
    r->is_nearly_full = u->usable - margin_bytes(u) < 2 * min_i64(r->segment_limit, USUAL_SEGMENT);
    refuse_below(r, least_kind(u, 100));
}

int64_t log_segment_limit(const struct log *l) {
    const struct logdir *d = l->dir;
    int64_t limit = atomic_load_explicit(&d->reserve->segment_limit, memory_order_relaxed);
    return min_i64(l->config->segment_bytes, limit);
}

static struct counter_shard *own_shard(struct reserve *r) {
    return &r->shards[this_thread.lock_shard % SHARDS];
}

static void count_bytes(struct reserve *r, const struct log *l, int64_t bytes) {
    _Atomic int64_t *counted = &own_shard(r)->bytes;
    int64_t sum = atomic_load_explicit(counted, memory_order_relaxed) + bytes;

    /* A log that is new, or rolls, also takes inodes and whole blocks. */
    bool adds_files = !l->open || !l->open->count || log_active(l)->size + bytes > log_segment_limit(l);
    if (adds_files || sum > atomic_load_explicit(&r->allowance, memory_order_relaxed)) {
        struct disk_usage usage = measure(r);
        usage.usable -= bytes + (l->open ? l->open->queued_bytes : 0);
        apply_usage(r, &usage);
        sum = 0;
    }
    atomic_store_explicit(counted, sum, memory_order_relaxed); /* threads that share a shard may lose some */
}

static void note_refusal(struct reserve *r, const struct log *l) {
    size_t len = strlen(l->name);
    mutex_lock(&r->refused_lock);
    if (!hashmap_get(&r->refused, l->name, len)) {
        char *name = xstrdup(l->name);
        hashmap_put(&r->refused, name, len, name);
    }
    mutex_unlock(&r->refused_lock);
}

bool log_take_room(struct log *l, enum write_kind kind, int64_t bytes) {
    struct logdir *d = l->dir;
    atomic_store_explicit(&own_shard(d->reserve)->written, true, memory_order_relaxed);
    if (kind == WRITE_METADATA) return true;

    /* The journal writes them a second time. */
    if (l->config->flush_messages == 1) bytes *= 2;
    if (logdir_accepts(d, kind)) count_bytes(d->reserve, l, bytes);
    if (logdir_accepts(d, kind) && (l->on_disk || !d->reserve->lacks_inodes)) return true;

    note_refusal(d->reserve, l);
    return false;
}

bool reserve_was_written(struct logdir *d) {
    bool written = false;
    for (int i = 0; i < SHARDS; i++) written |= atomic_exchange(&d->reserve->shards[i].written, false);
    return written;
}

void log_note_no_room(struct log *l, enum write_kind kind) {
    struct logdir *d = l->dir;
    refuse_below(d->reserve, kind < WRITE_STATE ? WRITE_STATE : WRITE_METADATA);
    note_refusal(d->reserve, l);
}

bool log_lacks_room(const struct log *l) {
    struct logdir *d = l->dir;
    mutex_lock(&d->reserve->refused_lock);
    bool refused = hashmap_get(&d->reserve->refused, l->name, strlen(l->name));
    mutex_unlock(&d->reserve->refused_lock);
    return refused;
}

int log_preallocate(struct log *l, struct file *f, int64_t size) {
    struct logdir *d = l->dir;
    struct disk_usage usage = measure(d->reserve);
    if (usage.usable - size < 2 * margin_bytes(&usage)) return 0;

    enum reserve_claim claim = full_disk_set_claim(CLAIM_NONE);
    int err = file_allocate(f, size);
    full_disk_set_claim(claim);
    return err == OE_NOSPC ? file_truncate(f, 0) : err;
}

/* ---- the reserve's files; with files_lock ---- */

static void spare_path(const struct reserve *r, int number, char path[LOG_PATH]) {
    snprintf(path, LOG_PATH, "%s/" RESERVE_NAME "-%d", r->dir->path, number);
}

static bool resize_file(struct reserve *r, int64_t bytes) {
    char path[LOG_PATH];
    struct file *f = NULL;
    snprintf(path, sizeof path, "%s/" RESERVE_NAME, r->dir->path);
    if (fs_open(r->dir->fs, path, FS_WRITE | FS_CREATE, &f)) return false;

    int err = bytes > r->bytes ? disk_take_room(f, r->bytes, bytes) : file_truncate(f, bytes);
    if (err)
        file_truncate(f, r->bytes); /* an allocation may have failed half-way */
    else
        r->bytes = bytes;
    file_unref(f);
    return !err;
}

static bool add_spare(struct reserve *r) {
    char path[LOG_PATH];
    struct file *f = NULL;
    spare_path(r, r->spares, path);
    if (fs_open(r->dir->fs, path, FS_WRITE | FS_CREATE, &f)) return false;

    file_unref(f);
    r->spares++;
    return true;
}

static void remove_spare(struct reserve *r) {
    char path[LOG_PATH];
    ASSERT(r->spares > 0);
    spare_path(r, --r->spares, path);
    fs_unlink(r->dir->fs, path);
}

static void find_files(struct reserve *r) {
    char path[LOG_PATH];
    struct fs_stat st;
    snprintf(path, sizeof path, "%s/" RESERVE_NAME, r->dir->path);

    /* Holes reserve nothing. A copy may have them, and so has the file of an earlier version on ZFS. */
    r->bytes = fs_stat(r->dir->fs, path, &st) ? 0 : min_i64(st.size, st.allocated / BLOCK * BLOCK);

    for (;; r->spares++) {
        spare_path(r, r->spares, path);
        if (fs_stat(r->dir->fs, path, &st)) break;
    }
}

static void choose_size(struct reserve *r, const struct disk_usage *u, int64_t logs) {
    /* In whole MiB, so that it does not change with every log. Closing one without a folder writes
     * nothing. */
    int64_t for_logs = (int64_t)r->dir->stored.count * BYTES_PER_LOG >> 20 << 20;
    int64_t base = min_i64(RESERVE_BASE, u->total / BASE_SHARE);
    int64_t bytes = min_i64(min_i64(base + for_logs, RESERVE_MAX), u->total / RESERVE_SHARE);
    r->wanted_bytes = bytes / BLOCK * BLOCK;

    int64_t spares = min_i64(SPARES_BASE + logs * INODES_PER_LOG, SPARES_MAX);
    bool are_few = u->usable_inodes < FEW_INODES;
    r->wanted_spares = are_few ? (int)min_i64(spares, u->total_inodes / RESERVE_SHARE) : 0;
}

static void refill(struct reserve *r, const struct disk_usage *u) {
    int64_t free_bytes = u->usable > SLACK ? (u->usable - SLACK) / BLOCK * BLOCK : 0;
    int64_t more = min_i64(r->wanted_bytes - r->bytes, free_bytes);
    if (more > 0 && u->usable_inodes > 0) resize_file(r, r->bytes + more);

    int64_t free_inodes = u->usable_inodes - SLACK_INODES;
    while (r->spares < r->wanted_spares && free_inodes-- > 0 && add_spare(r)) continue;
}

/* After logs were deleted. */
static void shrink(struct reserve *r) {
    if (r->bytes > r->wanted_bytes) resize_file(r, r->wanted_bytes);
    while (r->spares > r->wanted_spares) remove_spare(r);
}

static bool release_inode(struct reserve *r, const struct space_need *need) {
    int kept = need->claim == CLAIM_ALL ? 0 : r->wanted_spares / 2;
    if (r->spares <= kept) return false;

    remove_spare(r);
    if (r->spares < r->wanted_spares / 2 + INODES_OF_NEW_LOG) r->lacks_inodes = true;
    return true;
}

static bool release_bytes(struct reserve *r, const struct space_need *need) {
    /* One large write must not take what many small ones need. */
    bool may_take_all = need->claim == CLAIM_ALL && need->bytes <= r->wanted_bytes / 4;
    int64_t kept = may_take_all ? 0 : r->wanted_bytes / 2;

    int64_t slice = min_i64((need->bytes + BLOCK - 1) / BLOCK * BLOCK + BLOCK, SLICE_MAX);
    slice = min_i64(slice, r->bytes - kept);
    return slice > 0 && resize_file(r, r->bytes - slice);
}

static bool release(void *arg, const struct space_need *need) {
    struct reserve *r = arg;
    struct disk_usage usage = measure(r);
    refuse_below(r, WRITE_STATE);

    mutex_lock(&r->files_lock);
    bool released = need->inode && !usage.usable_inodes ? release_inode(r, need) : release_bytes(r, need);
    mutex_unlock(&r->files_lock);
    return released;
}

/* ---- life ---- */

struct reserve *reserve_create(struct logdir *d) {
    struct reserve *r = xcalloc_lines(sizeof *r);
    r->dir = d;
    mutex_init(&r->files_lock);
    mutex_init(&r->refused_lock);
    hashmap_init(&r->refused, 0x66756c6c);
    return r;
}

void reserve_open(struct logdir *d) {
    struct reserve *r = d->reserve;
    struct disk_usage usage = measure(r);
    apply_usage(r, &usage);
    if (simulated() || files_are_ephemeral || d->fs != fs_real()) return;

    find_files(r);
    choose_size(r, &usage, 0);
    r->keeper = full_disk_keep(d->path, release, r);
}

void reserve_keep(struct logdir *d) {
    struct reserve *r = d->reserve;
    int64_t logs = (int64_t)logdir_count(d);
    enum reserve_claim claim = full_disk_set_claim(CLAIM_NONE);
    mutex_lock(&r->files_lock);

    struct disk_usage usage = measure(r);
    if (r->keeper) {
        choose_size(r, &usage, logs);
        shrink(r);
        refill(r, &usage);
        usage = measure(r);
    }

    bool has_room_for_state = r->bytes >= r->wanted_bytes / 2 + SLACK || usage.usable > 2 * SLACK;
    int64_t inodes = min_i64(usage.usable_inodes, FEW_INODES) + r->spares;
    r->lacks_inodes = inodes < r->wanted_spares / 2 + INODES_OF_NEW_LOG;
    mutex_unlock(&r->files_lock);
    full_disk_set_claim(claim);

    if (has_room_for_state) accept_from(r, least_kind(&usage, 150));
    apply_usage(r, &usage);
}

void reserve_free(struct reserve *r) {
    full_disk_end_keeping(r->keeper);
    hashmap_free_with_values(&r->refused);
    mutex_destroy(&r->files_lock);
    mutex_destroy(&r->refused_lock);
    free(r);
}
