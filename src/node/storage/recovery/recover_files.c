/* The first step of a recovery: from the names in a log's directory to its list of segments. It finishes or
 * drops what deletion, compaction and truncation left half done:
 *
 *   .deleted, .cleaned          deleted; so is a .swap at or above a .cleaned
 *   .swap                       what it replaces is deleted, then it gets its name
 *   an index without its .log   deleted
 *   an empty .log among the     deleted: a failed roll has left it, and it would hide the records from its
 *   offsets of the one before   offset on
 *   .ottla-cut                  the log is read from its offset on as after a power cut, however it was left
 *   an empty .ottla-cut, or no  the log was created after the checkpoints were written, so what they say of
 *   file at all after a crash   its name is about another log */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/err.h"
#include "base/log.h"
#include "base/search.h"
#include "base/vec.h"
#include "kafka/record/batch.h"
#include "node/storage/recovery/recovery.h"
#include "node/storage/repair/damage_internal.h"
#include "node/storage/keys/key_internal.h"

/* ---- names ---- */

enum kind { LOG, INDEX, TIMEINDEX, TXNINDEX, SNAPSHOT, KINDS };
enum state { LIVE, DELETED, CLEANED, SWAP, STATES };
static const char *const kind_suffix[] = {".log", ".index", ".timeindex", ".txnindex", ".snapshot"};
static const char *const state_suffix[] = {"", ".deleted", ".cleaned", ".swap"};

struct name {
    int64_t base;
    enum kind kind;
    enum state state;
};
struct names {
    VEC_OF(struct name);
    bool any, cut, lacks, gaps, keys, incomplete;
    struct segment_bases deleted; /* ascending */
};

static bool parse_name(const char *s, struct name *n) {
    int64_t base = 0;
    for (int i = 0; i < 20; i++) {
        if (s[i] < '0' || s[i] > '9' || base > (INT64_MAX - 9) / 10) return false;
        base = 10 * base + (s[i] - '0');
    }
    n->base = base;
    for (int k = 0; k < KINDS; k++) {
        size_t len = strlen(kind_suffix[k]);
        if (strncmp(s + 20, kind_suffix[k], len)) continue;
        for (int t = 0; t < STATES; t++)
            if (!strcmp(s + 20 + len, state_suffix[t])) {
                n->kind = (enum kind)k;
                n->state = (enum state)t;
                return true;
            }
    }
    return false;
}

static void see_name(void *to, const char *s, bool is_dir) {
    struct names *all = to;
    struct name n;
    all->any = true;
    all->cut |= !strcmp(s, marker_name(MARKER_CUT));
    all->lacks |= !strcmp(s, marker_name(MARKER_LACKS));
    all->gaps |= !strcmp(s, marker_name(MARKER_GAPS));
    all->incomplete |= !strcmp(s, marker_name(MARKER_INCOMPLETE));
    all->keys |= !strncmp(s, KEYS_FILE, sizeof KEYS_FILE - 1);
    if (is_dir || strlen(s) < 20 || !parse_name(s, &n)) return;
    vec_push(all, n);
}

static int by_base(const void *a, const void *b) {
    const struct name *x = a, *y = b;
    return x->base != y->base ? (x->base > y->base) - (x->base < y->base) : (int)x->kind - (int)y->kind;
}

static void name_path(const struct log *l, const struct name *n, enum state state, char path[LOG_PATH]) {
    char suffix[32];
    snprintf(suffix, sizeof suffix, "%s%s", kind_suffix[n->kind], state_suffix[state]);
    log_file_path(l, n->base, suffix, path);
}

static int delete_name(struct log *l, struct names *all, int i) {
    char path[LOG_PATH];
    ASSERT(i >= 0 && i < all->n);
    int err = logdir_begin_changes(l->dir);
    if (err) return err;

    name_path(l, &all->at[i], all->at[i].state, path);
    err = fs_unlink(log_fs(l), path);
    vec_swap_remove(all, i);
    return err == OE_NOTFOUND ? 0 : err;
}

/* ---- what deletion and compaction left ---- */

static void find_deleted(struct names *all) {
    if (all->n) qsort(all->at, (size_t)all->n, sizeof *all->at, by_base);
    vec_each (name, all)
        if (name->kind == LOG && name->state == DELETED) vec_push(&all->deleted, name->base);
}

int recover_drop_deleted(struct log *l, const struct segment_bases *deleted) {
    int err = deleted->n ? logdir_begin_changes(l->dir) : 0;
    if (!err && deleted->n) err = checksums_save_durably(l);

    for (int i = 0; i < deleted->n && !err; i++) {
        char path[LOG_PATH];
        log_file_path(l, deleted->at[i], ".log.deleted", path);
        err = fs_unlink(log_fs(l), path);
        if (err == OE_NOTFOUND) err = 0;
    }
    return err;
}

/* A .log.deleted stays until the checksums know that it is gone. */
static int drop_leftovers(struct log *l, struct names *all) {
    int64_t cleaned = INT64_MAX;
    int err = 0;
    for (int i = 0; i < all->n; i++)
        if (all->at[i].state == CLEANED && all->at[i].base < cleaned) cleaned = all->at[i].base;

    /* The .swap files go first: without a .cleaned, the next recovery would take them for a whole segment. */
    for (int i = all->n - 1; i >= 0 && !err; i--)
        if (all->at[i].state == SWAP && all->at[i].base >= cleaned) err = delete_name(l, all, i);
    for (int i = all->n - 1; i >= 0 && !err; i--) {
        enum state s = all->at[i].state;
        if ((s == DELETED && all->at[i].kind != LOG) || s == CLEANED) err = delete_name(l, all, i);
    }
    return err;
}

/* The end of a .swap segment's offsets. */
static int swap_end(struct log *l, int64_t base, int64_t *end) {
    char path[LOG_PATH];
    struct file *f;
    log_file_path(l, base, ".log.swap", path);
    *end = base;
    int err = fs_open(log_fs(l), path, FS_READ, &f);
    if (err) return err;
    int64_t size = file_size(f);
    struct scan c;
    const uint8_t *b;
    uint32_t n, at;
    scan_start(&c, f, base, 0, size < 0 ? 0 : size, false);
    while ((err = scan_next(&c, &b, &n, &at)) > 0) *end = batch_last_offset(b) + 1;
    scan_end(&c);
    file_unref(f);
    return err == OE_CORRUPT ? 0 : err;
}

static int finish_swaps(struct log *l, struct names *all) {
    int64_t from = INT64_MAX, to = INT64_MIN, end;
    int err = 0;
    for (int i = 0; i < all->n; i++) {
        const struct name *n = &all->at[i];
        if (n->state != SWAP || n->kind != LOG) continue;
        if ((err = swap_end(l, n->base, &end))) return err;
        if (n->base < from) from = n->base;
        if (end == n->base) end++; /* all of its records are gone: the old one at its base goes, too */
        if (end > to) to = end;
    }
    for (int i = all->n - 1; i >= 0 && !err; i--) {
        const struct name *n = &all->at[i];
        if (n->state == LIVE && n->base >= from && n->base < to) err = delete_name(l, all, i);
    }

    /* Each .log before its indexes: while it is a .swap, the next recovery would delete them as old ones. */
    if (all->n) qsort(all->at, (size_t)all->n, sizeof *all->at, by_base);
    for (int i = 0; i < all->n && !err; i++) {
        char old[LOG_PATH], new[LOG_PATH];
        if (all->at[i].state != SWAP) continue;
        if ((err = logdir_begin_changes(l->dir))) return err;
        name_path(l, &all->at[i], SWAP, old);
        name_path(l, &all->at[i], LIVE, new);
        err = fs_rename(log_fs(l), old, new);
        all->at[i].state = LIVE;
    }
    return err;
}

/* The checksums are going to describe the outcome of a cleaning, so no power cut may change it again. */
static int settle_leftovers(struct log *l, struct names *all, const struct checksum_file *checksums) {
    bool was_cleaning = checksums->successor.to != 0;
    vec_each (name, all) was_cleaning |= name->state == CLEANED || name->state == SWAP;

    int err = drop_leftovers(l, all);
    if (!err) err = finish_swaps(l, all);
    if (err || !was_cleaning) return err;

    char dir[LOG_PATH];
    log_path(l, dir);
    return fs_sync_dir(log_fs(l), dir);
}

/* ---- the segments that are there ---- */

/* Has the segment a batch at or above the offset? No CRC covers a batch's offset, so it counts only if the
 * batch before it ends there. */
static int continues_beyond(struct log *l, const struct segment *s, int64_t offset, bool *continues) {
    char path[LOG_PATH];
    struct file *file;
    log_file_path(l, s->base, ".log", path);
    int err = fs_open(log_fs(l), path, FS_READ, &file);
    if (err) return err;

    struct scan scan;
    const uint8_t *batch;
    uint32_t size, position;
    scan_start(&scan, file, s->base, 0, s->size, false);
    for (int64_t end = s->base; !*continues && (err = scan_next(&scan, &batch, &size, &position)) > 0;) {
        *continues = end >= offset && batch_base_offset(batch) == end;
        end = batch_last_offset(batch) + 1;
        if (recovery_is_cancelled(l)) break;
    }

    scan_end(&scan);
    file_unref(file);
    if (recovery_is_cancelled(l)) return OE_OFFLINE;
    return err == OE_NOMEM ? err : 0; /* damage and bad sectors are judged later */
}

/* An empty segment that the checksums do not know is rare, so reading the one before it costs little. */
static int drop_if_stray(struct log *l, const struct name *empty, const struct checksum_file *checksums,
                         bool *is_stray) {
    if (!l->open->count || checksums_find_record(checksums, empty->base)) return 0;
    int err = continues_beyond(l, log_active(l), empty->base, is_stray);
    if (err || !*is_stray) return err;

    char path[LOG_PATH];
    name_path(l, empty, LIVE, path);
    LOG_WARN("storage", "%s: %s is empty and is deleted: the segment before it has those offsets", l->name,
             path);
    err = logdir_begin_changes(l->dir);
    l->open->dir_unsynced = true;
    return err ? err : fs_unlink(log_fs(l), path);
}

static int add_segments(struct log *l, struct names *all, const struct checksum_file *checksums) {
    struct log_open *o = l->open;
    int err = 0;
    if (all->n) qsort(all->at, (size_t)all->n, sizeof *all->at, by_base);
    for (int i = 0; i < all->n && !err; i++) {
        const struct name *n = &all->at[i];
        if (n->kind == SNAPSHOT) producers_found_snapshot(&o->producers, n->base);
        if (n->kind != LOG || n->state != LIVE) continue;
        struct fs_stat st;
        char path[LOG_PATH];
        name_path(l, n, LIVE, path);
        if ((err = fs_stat(log_fs(l), path, &st))) break;

        bool is_stray = false;
        if (st.size == 0) err = drop_if_stray(l, n, checksums, &is_stray);
        if (err || is_stray) continue;

        struct segment *s = log_add_segment(l, n->base);
        if (st.size > INT32_MAX) return OE_CORRUPT;
        s->size = (uint32_t)st.size;
    }
    return err;
}

static int match_indexes(struct log *l, struct names *all, const struct checksum_file *checksums) {
    int err = 0;
    for (int i = all->n - 1; i >= 0 && !err; i--) {
        const struct name *n = &all->at[i];
        if (n->kind == LOG || n->kind == SNAPSHOT) continue;
        struct segment *s = log_find_segment(l, n->base);
        if (!s) {
            err = delete_name(l, all, i);
        } else if (n->kind == TXNINDEX) {
            segment_note_aborts(l, s);
            if (!checksums_find_record(checksums, s->base)) s->sums.aborts = SUM_NOT_KNOWN;
        }
    }
    return err;
}

/* What the checkpoints say of the log from there on may be about another one, or about what was cut. */
static void forget_from(struct log *l, int64_t offset) {
    if (l->clean_point > offset) logdir_set_clean_point(l, offset);
    if (l->recovery_point > offset) l->recovery_point = offset;
    if (l->start > offset) l->start = offset;
    if (l->high_watermark > offset) log_put_high_watermark(l, offset);
}

/* A truncation may have been done in part. */
static int read_cut(struct log *l) {
    struct marker_value cut;
    int err = marker_read(l, MARKER_CUT, &cut);
    if (err && err != OE_LIMIT) return err;
    l->cut_offset = cut.first;
    if (log_knows_offsets(l)) return 0;

    bool is_empty = !err && !cut.size;
    if (!is_empty) l->trust = TRUST_FLUSHED;
    if (is_empty && !l->writes_were_kept) l->checksums_synced = 0;
    forget_from(l, l->cut_offset);
    return 0;
}

/* The previous process created the directory, but nothing in it. */
static int begin_anew(struct log *l) {
    int err = logdir_begin_changes(l->dir);
    forget_from(l, 0);
    return err ? err : log_begin_anew(l);
}

/* Did the manifest or the write marks know records of this very log? */
static bool has_had_records(const struct log *l) {
    bool is_listed = !uuid_is_zero(&l->listed_id) && uuid_equal(&l->listed_id, &l->topic_id);
    return l->written > 0 || (is_listed && l->recovery_point > 0);
}

/* The topic was deleted and created again since the manifest was written. */
static void forget_former_topic(struct log *l) {
    bool is_former = !uuid_is_zero(&l->listed_id) && !uuid_is_zero(&l->topic_id) &&
                     !uuid_equal(&l->listed_id, &l->topic_id);
    if (!is_former || log_knows_offsets(l)) return;

    l->reached = l->checksums_synced = 0;
    if (!l->writes_were_kept) l->lacks_files = false; /* otherwise the write marks have said so */
}

static int read_checksums(struct log *l, struct checksum_file *checksums) {
    int err = checksums_read(l, checksums);
    if (err || log_knows_offsets(l)) return err;

    /* A truncation that was interrupted has not saved the offsets after it. */
    checksums_take_offsets(l, checksums);
    if (l->cut_offset >= 0 && !checksums_active_record(checksums)) forget_from(l, l->cut_offset);

    if (l->misses_segments && !checksums->lineage) loss_note(l, "segments are missing");
    l->misses_segments = false;
    return 0;
}

/* A power cut may leave the checksums without any segment. Is the manifest's start then still the log's,
 * apart from retention? A log that has started over has made them durable. */
static bool has_kept_listed_start(const struct log *l, const struct checksum_file *checksums) {
    bool is_lost = l->open->checksums_loss != CHECKSUMS_NOT_LOST || checksums->is_given_up;
    if (!l->has_listed_start || checksums->segments.n || is_lost) return false;
    return l->replicated && l->cut_offset < 0 && !l->config->remote_storage;
}

/* The base of a segment that the log has had before `first`, and that retention has not deleted; -1: none.
 * Retention would have left its .log.deleted (checksums.h). */
static int64_t find_lost_segment(const struct log *l, int64_t first, const struct checksum_file *checksums,
                                 const struct segment_bases *deleted) {
    if (has_kept_listed_start(l, checksums)) return deleted->n && deleted->at[0] < first ? -1 : l->start;

    int earlier = lower_bound(i, checksums->segments.n, checksums->segments.at[i].base < first);
    if (!earlier) return -1;

    int64_t base = checksums->segments.at[earlier - 1].base;
    for (int i = 0; i < deleted->n; i++)
        if (deleted->at[i] == base) return -1;
    return base;
}

/* After a power cut, the checksums do not miss a segment that was not flushed. But if it was the first, the
 * log would seem to start later. */
static void check_first_segment(struct log *l, const struct checksum_file *checksums,
                                const struct segment_bases *deleted) {
    if (!l->open->count || l->open->segments[0].base <= l->start) return;

    int64_t first = l->open->segments[0].base, base = find_lost_segment(l, first, checksums, deleted);
    if (base < 0) return;

    /* The power cut itself may have taken it, and a log without other replicas has nobody to wait for. */
    if (l->replicated)
        loss_note(l, "its first segment is gone");
    else
        LOG_WARN("storage", "%s lacks the records below offset %lld: %020lld.log is missing", l->name,
                 (long long)first, (long long)base);
}

int recover_files(struct log *l, struct found_files *found) {
    struct names all = {0};
    char dir[LOG_PATH];
    log_path(l, dir);
    int err = fs_list(log_fs(l), dir, see_name, &all);
    find_deleted(&all);
    if (!err && all.cut) err = read_cut(l);
    if (!err && !all.any && l->trust != TRUST_ALL && !has_had_records(l)) err = begin_anew(l);
    forget_former_topic(l);
    if (!err && all.lacks) found->expected_end = loss_load(l);
    found->was_missing = l->lacks_files && (!all.lacks || found->expected_end) && !log_knows_offsets(l);
    if (found->was_missing) l->lacks_files = false; /* for now, to see what this recovery finds */
    l->has_gaps = all.gaps;
    if (all.keys) key_index_found(l);

    if (!err) err = read_checksums(l, &found->checksums);
    if (!err) err = settle_leftovers(l, &all, &found->checksums);
    if (!err) err = add_segments(l, &all, &found->checksums);
    if (!err) err = checksums_match_segments(l, &found->checksums, &all.deleted);
    if (!err) check_first_segment(l, &found->checksums, &all.deleted);
    if (!err) err = match_indexes(l, &all, &found->checksums);

    found->incomplete = all.incomplete;
    found->deleted = all.deleted;
    vec_free(&all);
    return err;
}
