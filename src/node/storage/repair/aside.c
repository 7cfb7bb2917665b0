/* See aside.h. A directory has the list of these files in memory, under its lock: it may hold 100,000 other
 * names, and after an election thousands of followers truncate at once. */
#include "node/storage/repair/aside.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/err.h"
#include "base/io/fs/space.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/vec.h"
#include "kafka/wire/damage_state.h"
#include "node/storage/directory/logdir_internal.h"

#define CUT_PREFIX ".ottla-cut-"
#define LOST_PREFIX ".ottla-lost-"
#define DROPPED_PREFIX ".ottla-dropped-"

enum {
    CUT_BYTES = 1 << 30,
    CUT_FILES = 10000,
    KEPT_MS = 14 * 24 * 60 * 60 * 1000,
    TOPIC_CHARACTERS = 120, /* in a file's name, which has 255 at most */
    BLOCK = 4096,
    CHUNK = 256 << 10
};

struct aside_file {
    struct lost_records records; /* or those that were cut */
    int64_t size;
    bool lost; /* or dropped: it is reported, and no limit but the time applies */
    bool is_tail;
};

static const char *prefix_of(const struct aside_file *f) {
    if (f->records.dropped) return DROPPED_PREFIX;
    if (f->is_tail) return LOST_TAIL_PREFIX;
    return f->lost ? LOST_PREFIX : CUT_PREFIX;
}

static bool has_prefix(const char *name, const char *prefix) {
    return !strncmp(name, prefix, strlen(prefix));
}

/* ---- the directory's list ---- */

static void list_add(struct logdir *d, const struct aside_file *f) {
    mutex_lock(&d->lock);
    vec_push(&d->aside, *f);
    mutex_unlock(&d->lock);
}

void aside_found(struct logdir *d, const char *name) {
    bool dropped = has_prefix(name, DROPPED_PREFIX), is_tail = has_prefix(name, LOST_TAIL_PREFIX);
    struct aside_file f = {.records.dropped = dropped,
                           .lost = dropped || is_tail || has_prefix(name, LOST_PREFIX),
                           .is_tail = is_tail};
    struct lost_records *r = &f.records;
    char id[UUID_TEXT];
    if (!has_prefix(name, prefix_of(&f))) return;

    int fields =
        sscanf(name + strlen(prefix_of(&f)), "%18" SCNd64 "-%18" SCNd64 "-%18" SCNd64 "-%22s-%9" SCNd32,
               &r->time_ms, &r->from, &r->to, id, &r->partition);
    if (fields != 5 || uuid_parse(id, &r->topic_id)) return;

    struct fs_stat st;
    r->to++;
    r->path = xasprintf("%s/%s", d->path, name);
    f.size = fs_stat(d->fs, r->path, &st) ? 0 : st.size;
    list_add(d, &f);
}

void aside_free(struct logdir *d) {
    for (int i = 0; i < d->aside.n; i++) free(d->aside.at[i].records.path);
    vec_free(&d->aside);
}

/* Takes a file out of the list that is too old, or the oldest cut one if those are too many. NULL: none. */
static char *take_surplus(struct logdir *d, int64_t now_ms) {
    int64_t cut_bytes = 0;
    int cut_files = 0, oldest_cut = -1, surplus = -1;
    mutex_lock(&d->lock);
    for (int i = 0; i < d->aside.n; i++) {
        const struct aside_file *f = &d->aside.at[i];
        if (now_ms - f->records.time_ms > KEPT_MS) surplus = i;
        if (f->lost) continue;
        cut_bytes += f->size;
        cut_files++;
        if (oldest_cut < 0 || f->records.time_ms < d->aside.at[oldest_cut].records.time_ms) oldest_cut = i;
    }
    if (cut_bytes > CUT_BYTES || cut_files > CUT_FILES) surplus = oldest_cut;

    char *path = surplus < 0 ? NULL : d->aside.at[surplus].records.path;
    if (path) vec_swap_remove(&d->aside, surplus);
    mutex_unlock(&d->lock);
    return path;
}

void aside_trim(struct logdir *d, int64_t now_ms) {
    for (char *path; (path = take_surplus(d, now_ms)); free(path)) fs_unlink(d->fs, path);
}

void logdir_each_loss(struct logdir *d, void (*each)(void *to, const struct lost_records *lost), void *to) {
    int count = 0;
    mutex_lock(&d->lock);
    struct lost_records *losses = xcalloc((size_t)d->aside.n + 1, sizeof *losses);
    for (int i = 0; i < d->aside.n; i++) {
        if (!d->aside.at[i].lost) continue;
        losses[count] = d->aside.at[i].records;
        losses[count++].path = xstrdup(d->aside.at[i].records.path);
    }
    mutex_unlock(&d->lock);

    for (int i = 0; i < count; i++) {
        struct fs_stat st;
        if (fs_stat(d->fs, losses[i].path, &st) != OE_NOTFOUND) each(to, &losses[i]);
        free(losses[i].path);
    }
    free(losses);
}

/* ---- one file ---- */

static int copy_bytes(const struct aside_bytes *from, struct file *to, int64_t most, int64_t *size) {
    uint8_t *chunk = xmalloc(CHUNK);
    int err = 0;
    for (int64_t done = 0, n; !err && done < from->size && *size < most; done += n) {
        n = from->size - done < CHUNK ? from->size - done : CHUNK;
        if (n > most - *size) n = most - *size;
        int64_t at = from->position + done, wanted = n;
        n = file_pread(from->file, chunk, (size_t)wanted, at);

        /* Zeros stand in for a block that cannot be read. */
        if (n == OE_IO) {
            if (wanted > BLOCK - at % BLOCK) wanted = BLOCK - at % BLOCK;
            n = file_pread(from->file, chunk, (size_t)wanted, at);
        }
        if (n == OE_IO) memset(chunk, 0, (size_t)(n = wanted));
        if (n <= 0) {
            err = (int)n;
            break;
        }
        err = file_pwrite(to, chunk, (size_t)n, *size);
        *size += n;
    }
    free(chunk);
    return err;
}

static char *aside_path(const struct log *l, const struct aside_file *f) {
    const struct lost_records *r = &f->records;
    char id[UUID_TEXT];
    return xasprintf("%s/%s%" PRId64 "-%" PRId64 "-%" PRId64 "-%s-%d-%.*s.log", l->dir->path, prefix_of(f),
                     r->time_ms, r->from, r->to - 1, uuid_format(&r->topic_id, id), r->partition,
                     l->topic_len < TOPIC_CHARACTERS ? l->topic_len : TOPIC_CHARACTERS, l->name);
}

/* Makes an empty file for these offsets. */
static int begin_file(struct log *l, struct aside_file *f, struct file **file) {
    log_exclude_readers(l);
    f->records.topic_id = l->topic_id;
    f->records.partition = l->partition;
    for (;; f->records.time_ms++) {
        f->records.path = aside_path(l, f);
        int err = fs_open(log_fs(l), f->records.path, FS_WRITE | FS_CREATE | FS_EXCL, file);
        if (err != OE_EXISTS) return err;
        free(f->records.path);
    }
}

/* Keeps the file, durably, or deletes it after an error. Takes the path. */
static int end_file(struct logdir *d, struct aside_file *f, struct file *file, int err) {
    if (!err) err = file_datasync(file);
    if (!err) err = fs_sync_dir(d->fs, d->path);
    file_unref(file);
    if (err) {
        fs_unlink(d->fs, f->records.path);
        free(f->records.path);
        return err;
    }
    list_add(d, f);
    aside_trim(d, f->records.time_ms);
    return 0;
}

static bool is_known_loss(struct log *l, int64_t from, int64_t to) {
    struct logdir *d = l->dir;
    bool known = false;
    mutex_lock(&d->lock);
    for (const struct aside_file *f = d->aside.at; f != d->aside.at + d->aside.n; f++)
        known |= f->lost && !f->records.dropped && uuid_equal(&f->records.topic_id, &l->topic_id) &&
                 f->records.partition == l->partition && f->records.from == from && f->records.to == to;
    mutex_unlock(&d->lock);
    return known;
}

int aside_keep_lost(struct log *l, const struct aside_bytes *bytes, int64_t from, int64_t to,
                    int64_t now_ms) {
    if (is_known_loss(l, from, to)) return 0; /* an earlier attempt got no further than this */

    struct aside_file f = {.records = {.from = from, .to = to, .time_ms = now_ms}, .lost = true};
    struct file *file = NULL;
    int err = begin_file(l, &f, &file);
    if (!err) err = copy_bytes(bytes, file, INT64_MAX, &f.size);

    char *path = xstrdup(f.records.path);
    err = end_file(l->dir, &f, file, err);
    if (!err)
        LOG_ERROR("storage",
                  "%s: offsets %lld to %lld are lost: no replica has an intact copy. The damaged bytes are "
                  "put aside in %s",
                  l->name, (long long)from, (long long)to - 1, path);
    free(path);
    return err;
}

/* ---- what is cut ---- */

/* A file that was preallocated ends in zeros, and so may one after a power cut. */
static int64_t size_without_zeros(const struct aside_bytes *bytes) {
    uint8_t *chunk = xmalloc(CHUNK);
    int64_t size = bytes->size, n = 0;
    while (size > 0 && !n) {
        int64_t part = size < CHUNK ? size : CHUNK;
        if (file_pread(bytes->file, chunk, (size_t)part, bytes->position + size - part) != part) break;
        for (n = part; n > 0 && !chunk[n - 1]; n--) size--;
    }
    free(chunk);
    return size;
}

static int64_t room_for_cut(const struct logdir *d) {
    int64_t total, usable;
    return disk_space(d->path, &total, &usable) || usable / 4 > CUT_BYTES ? CUT_BYTES : usable / 4;
}

int aside_keep_stray(struct log *l, const struct aside_bytes *bytes, int64_t offset, int64_t now_ms) {
    if (!size_without_zeros(bytes)) return 0;

    struct aside_file f = {.records = {.from = offset, .to = offset + 1, .time_ms = now_ms}};
    struct file *file = NULL;
    int err = begin_file(l, &f, &file);
    if (!err) err = copy_bytes(bytes, file, room_for_cut(l->dir), &f.size);
    return end_file(l->dir, &f, file, err);
}

static int64_t size_of_cut(const struct aside_cut *cut) {
    int64_t size = -(int64_t)cut->position;
    for (const struct segment *s = cut->first; s <= cut->last; s++) size += s->size;
    return size;
}

/* Writes at most `most` bytes of the cut to a new file. The caller frees *path, also after an error. */
static int save_cut(struct log *l, const struct aside_cut *cut, int64_t most, struct aside_file *f,
                    char **path) {
    struct file *file = NULL;
    uint32_t position = cut->position;
    int err = begin_file(l, f, &file);
    for (struct segment *s = cut->first; !err && s <= cut->last && f->size < most; s++, position = 0) {
        err = segment_open(l, s, false);
        if (!err)
            err = copy_bytes(&(struct aside_bytes){s->files->data, position, s->size - position}, file, most,
                             &f->size);
    }

    *path = xstrdup(f->records.path);
    return end_file(l->dir, f, file, err);
}

void aside_keep_cut(struct log *l, const struct aside_cut *cut, int64_t now_ms, const char *why) {
    struct segment *s = cut->first;
    int64_t from = cut->from, all = size_of_cut(cut);
    if (s == cut->last && !segment_open(l, s, false) &&
        !size_without_zeros(&(struct aside_bytes){s->files->data, cut->position, all}))
        return;

    struct aside_file f = {.records = {.from = from, .to = cut->to, .time_ms = now_ms}};
    char *path;
    int err = save_cut(l, cut, room_for_cut(l->dir), &f, &path);
    if (err)
        LOG_WARN("storage",
                 "%s: %lld bytes from offset %lld on are cut off (%s), and cannot be put aside: %s", l->name,
                 (long long)all, (long long)from, why, oerr_text(err));
    else
        LOG_WARN("storage", "%s: %lld bytes from offset %lld on are cut off (%s); %s put aside in %s",
                 l->name, (long long)all, (long long)from, why,
                 f.size < all ? "the first of them are" : "they are", path);
    free(path);
}

/* Everything from this offset on. The log has a segment. */
static struct aside_cut find_tail(struct log *l, int64_t offset) {
    struct batch_place place = {.position = 0};
    struct segment *s = log_floor(l, offset);
    if (!s) s = l->open->segments;
    if (!segment_translate(l, s, offset, &place)) place.position = s->size;
    return (struct aside_cut){s, log_active(l), place.position, offset, l->end};
}

void log_put_aside(struct log *l, int64_t offset, int64_t now_ms, const char *why) {
    ASSERT(log_is_locked(l) && l->open);
    if (offset >= l->end || !l->open->count) return;

    struct aside_cut cut = find_tail(l, offset);
    aside_keep_cut(l, &cut, now_ms, why);
}

int log_put_remote_aside(struct log *l, int64_t from, int64_t to, aside_fetcher *fetch, void *arg,
                         int64_t now_ms) {
    struct aside_file f = {.records = {.from = from, .to = to, .time_ms = now_ms}};
    struct logdir *dir = l->dir;
    struct file *file = NULL;
    int err = begin_file(l, &f, &file);
    char *path = xstrdup(f.records.path);

    log_unlock(l);
    if (!err) err = fetch(arg, file, room_for_cut(dir), &f.size);
    err = end_file(dir, &f, file, err);
    log_lock(l);

    if (!err)
        LOG_WARN("storage",
                 "%s: remote records from offset %lld on are cut off; %lld bytes are put aside in %s",
                 l->name, (long long)from, (long long)f.size, path);
    free(path);
    return err;
}

/* The other logs need room, too: as much again must stay free, up to CUT_BYTES. */
static bool has_room_for(const struct logdir *d, int64_t size) {
    int64_t total, usable;
    return disk_space(d->path, &total, &usable) || usable - size >= (size < CUT_BYTES ? size : CUT_BYTES);
}

int log_put_committed_aside(struct log *l, int64_t offset, int64_t now_ms, const char *why) {
    ASSERT(log_is_locked(l) && l->open && offset < l->high_watermark);
    if (!l->open->count) return 0;

    struct aside_cut cut = find_tail(l, offset);
    int64_t from = offset > l->start ? offset : l->start, to = l->high_watermark, size = size_of_cut(&cut);
    struct aside_file f = {.records = {.from = from, .to = to, .time_ms = now_ms, .dropped = true},
                           .lost = true};
    char *path = NULL;
    int err = has_room_for(l->dir, size) ? save_cut(l, &cut, INT64_MAX, &f, &path) : OE_NOSPC;

    if (err)
        LOG_LIMITED(
            LOG_ERROR, "storage",
            "%s: the committed offsets %lld to %lld must be cut off (%s), but their %lld bytes cannot "
            "be put aside: %s. The replica does not follow until they can",
            l->name, (long long)from, (long long)to - 1, why, (long long)size, oerr_text(err));
    else
        LOG_ERROR("storage",
                  "%s: the committed offsets %lld to %lld are cut off (%s); they are put aside in %s",
                  l->name, (long long)from, (long long)to - 1, why, path);
    free(path);
    return err;
}

/* The same offsets may be lost twice, so an earlier file does not stand for this one. */
int log_note_lost_tail(struct log *l, int64_t from, int64_t to, int64_t keep_from, int64_t now_ms) {
    ASSERT(log_is_locked(l) && l->open && from < to);
    struct aside_file f = {
        .records = {.from = from, .to = to, .time_ms = now_ms}, .lost = true, .is_tail = true};

    if (keep_from >= l->end || !l->open->count) {
        struct file *file = NULL;
        int err = begin_file(l, &f, &file);
        return end_file(l->dir, &f, file, err);
    }

    struct aside_cut cut = find_tail(l, keep_from);
    char *path = NULL;
    int err = has_room_for(l->dir, size_of_cut(&cut)) ? save_cut(l, &cut, INT64_MAX, &f, &path) : OE_NOSPC;
    if (!err)
        LOG_ERROR("storage", "%s: tiered storage lacks the offsets %lld to %lld; they are put aside in %s",
                  l->name, (long long)keep_from, (long long)l->end - 1, path);
    free(path);
    return err;
}
