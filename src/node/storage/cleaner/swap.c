/* Puts a cleaned segment in the place of the ones from which it was built (LocalLog.replaceSegments). With
 * the log's lock held, and in this order, so that after a crash at any point recover.c (and Kafka) finishes
 * or drops it:
 *
 *   0. the checksums durably get the new segment; they forget the old ones when its name is durable
 *   1. .cleaned → .swap     its files. Until the last one, there is a .cleaned left: all of it is dropped
 *   2. old → .deleted       each old segment's files. From here on there is a .swap: it is finished
 *   3. .swap → no suffix    the .log first: a start deletes whatever is in the range of a .log.swap
 *
 * Readers that hold an old file keep it; it is deleted after file.delete.delay.ms. But the first old segment
 * goes at once, because it has the new one's base. Its .log.deleted would excuse the new one's absence after
 * a power cut (checksums.h), and a later deletion by name could hit what retention has made of the new one.
 * The producers' snapshots at the old bases are removed, except the one at the new segment's base. */
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/err.h"
#include "node/storage/cleaner/clean_internal.h"
#include "node/storage/repair/damage_internal.h"
#include "node/storage/journal/journal_internal.h"
#include "node/storage/keys/key_internal.h"
#include "node/storage/directory/logdir.h"

static const char *const kinds[] = {".log", ".index", ".timeindex", ".txnindex"};

/* All files of the new segment get another suffix. */
static int rename_all(struct log *l, const struct segment *s, const char *from, const char *to) {
    char old[LOG_PATH], new[LOG_PATH], suffix[32];
    int err = 0;
    for (int i = 0; i < 4 && !err; i++) {
        if (i == 3 && !s->has_aborts) break;
        snprintf(suffix, sizeof suffix, "%s%s", kinds[i], from);
        log_file_path(l, s->base, suffix, old);
        snprintf(suffix, sizeof suffix, "%s%s", kinds[i], to);
        log_file_path(l, s->base, suffix, new);
        err = fs_rename(log_fs(l), old, new);
    }
    return err;
}

/* Somebody may have removed one of them, to make room. */
static bool has_all_files(struct log *l, const struct segment *s) {
    char path[LOG_PATH], suffix[32];
    struct fs_stat st;
    for (int i = 0; i < (s->has_aborts ? 4 : 3); i++) {
        snprintf(suffix, sizeof suffix, "%s.cleaned", kinds[i]);
        log_file_path(l, s->base, suffix, path);
        if (fs_stat(log_fs(l), path, &st) == OE_NOTFOUND) return false;
    }
    return true;
}

static int keep_time(struct log *l, const struct segment *s, int64_t mtime_ms) {
    char path[LOG_PATH];
    log_file_path(l, s->base, ".log.cleaned", path);
    return fs_set_mtime(log_fs(l), path, mtime_ms);
}

/* The place of the sources among the segments; -1: some of them are gone. */
static int find_sources(struct cleaning *c, int first, int count) {
    struct log_open *o = c->log->open;
    if (!o || c->log->cuts != c->cuts) return -1;
    struct segment *s = log_floor(c->log, c->sources[first].base);
    int at = s ? (int)(s - o->segments) : -1;
    if (at < 0 || at + count >= o->count) return -1;
    for (int i = 0; i < count; i++)
        if (o->segments[at + i].base != c->sources[first + i].base) return -1;
    return at;
}

static int swap(struct cleaning *c, int at, int count, struct segment *s, int64_t mtime_ms) {
    struct log *l = c->log;
    struct log_open *o = l->open;
    ASSERT(count > 0 && at + count < o->count && s->base == o->segments[at].base);
    log_exclude_readers(l);
    int err = journal_forget(l, s->base, o->segments[at + count].base); /* clean.c has flushed them */
    if (!err) err = keep_time(l, s, mtime_ms);
    if (!err) err = rename_all(l, s, ".cleaned", ".swap");
    for (int i = 0; i < count && !err; i++)
        err = log_set_aside(l, &o->segments[at + i], c->options->now_ms, i == 0);
    if (!err) err = rename_all(l, s, ".swap", "");
    if (err) return err;
    for (int i = 0; i < count; i++) {
        l->size -= o->segments[at + i].size;
        segment_forget_verified(l, &o->segments[at + i], 0);
        segment_free(&o->segments[at + i]);
    }
    l->size += s->size;
    segment_close(s); /* opened again when it is read */
    o->segments[at] = *s;
    o->segments[at].is_changing = true;
    *s = (struct segment){.base = s->base};
    memmove(o->segments + at + 1, o->segments + at + count,
            (size_t)(o->count - at - count) * sizeof *o->segments);
    o->count -= count - 1;
    o->bound_offset = -1;
    o->dir_unsynced = true;
    if (l->keys) key_index_revisit(l->keys, s->base);
    write_marks_note(l);
    log_check(l);
    return 0;
}

/* With the lock. */
static int find_place(struct cleaning *c, int first, int count) {
    const struct log *l = c->log;
    return l->deleted || l->copied || logdir_is_offline(l->dir) ? -1 : find_sources(c, first, count);
}

/* Step 0. */
static int announce_swap(struct cleaning *c, int first, int count, const struct segment *s) {
    struct log *l = c->log;
    int64_t to = c->sources[first + count - 1].end;
    log_lock(l);
    int err = find_place(c, first, count) < 0 ? OE_AGAIN : checksums_begin_swap(l, s, c->written_crc, to);
    log_unlock(l);
    return err ? err : checksums_sync(l);
}

static int save_checksums(struct log *l, int64_t from, int64_t to) {
    log_lock(l);
    int err = l->open && !logdir_is_offline(l->dir) ? checksums_end_swap(l, from, to) : 0;
    log_unlock(l);

    /* Retention may delete the segment next, which the entry of step 0 would report as a loss. */
    return err ? err : checksums_sync(l);
}

/* A lack of file descriptors may have kept it from ending. */
static int end_earlier_swap(struct log *l, const char *dir) {
    log_lock(l);
    int64_t from = l->open ? l->open->checksums.swap_from : 0, to = l->open ? l->open->checksums.swap_to : 0;
    log_unlock(l);
    if (!to) return 0;

    int err = fs_sync_dir(log_fs(l), dir);
    return err ? err : save_checksums(l, from, to);
}

/* A file that stays is deleted by the next start. */
static void delete_replaced(struct log *l, int64_t base) {
    char path[LOG_PATH], suffix[32];
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        snprintf(suffix, sizeof suffix, "%s.deleted", kinds[i]);
        log_file_path(l, base, suffix, path);
        fs_unlink(log_fs(l), path);
    }
}

int clean_swap(struct cleaning *c, int first, int count, struct segment *s, int64_t purged_end) {
    struct log *l = c->log;
    char dir[LOG_PATH];
    log_path(l, dir);
    int err = end_earlier_swap(l, dir);
    if (err) {
        clean_segment_drop(c, s);
        return err;
    }
    err = announce_swap(c, first, count, s);

    log_lock(l);
    ASSERT(l->cleaning);
    int at = err || !has_all_files(l, s) ? -1 : find_place(c, first, count);
    if (!err) err = at < 0 ? OE_AGAIN : swap(c, at, count, s, c->sources[first + count - 1].mtime_ms);
    if (at >= 0 && purged_end && c->options->purged) c->options->purged(c->options->owner, purged_end);
    log_unlock(l);
    if (at < 0)
        clean_segment_drop(c, s);
    else if (err)
        segment_free(s); /* its files are for the next start */
    if (!err) delete_replaced(l, c->sources[first].base);
    if (!err) err = fs_sync_dir(log_fs(l), dir);

    bool is_settled = !err || at < 0;
    int save_err =
        is_settled ? save_checksums(l, c->sources[first].base, c->sources[first + count - 1].end) : 0;
    if (!err) err = save_err;
    if (err == OE_NOTFOUND && l->deleted) return OE_AGAIN;

    /* Only a recovery can tell how far the swap has come. */
    if (err && at >= 0) logdir_fail(l->dir, err);
    return err;
}
