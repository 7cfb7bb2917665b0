/* Keeps a log's key index up to date. A step decides with the log's lock what is due, and does it without:
 *
 *   found                                           done
 *   ----------------------------------------------  ---------------------------------------------------
 *   nobody has asked for long                       all files are removed, and the index is forgotten
 *   first step in this run or directory             files without a segment are removed
 *   a segment too small for an index                passed over
 *   the segment's file has not been looked at       it is cut after its last piece that is true
 *   a finished draft begins where the file ends     it is appended
 *   batches that are in no draft                    they are read and appended: a whole piece, the rest
 *                                                   of a rolled segment, or what a search is waiting for
 *   a rolled segment is covered                     on to the next; one with many small pieces is redone
 *
 * Files are created and removed only with the lock, because their directory may be renamed. A segment that
 * changes loses its file first, so a step that is still at work on it writes to a file without a name. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "base/io/fs/full_disk.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/vec.h"
#include "node/storage/directory/logdir.h"
#include "node/storage/keys/key_internal.h"

enum {
    MARK_MS = 60000, /* KEYS_FILE may be so much behind */
    RETRY_MS = 60000,
    HELD_MS = 100,      /* a log that is locked for longer has its turn later */
    PASSED_MOST = 1024, /* segments, while the lock is held */
};

/* ---- notifications from the log ---- */

/* base −1: KEYS_FILE itself. */
void key_index_path(const struct log *l, int64_t base, char path[LOG_PATH]) {
    log_path(l, path);
    size_t n = strlen(path);
    if (base < 0)
        snprintf(path + n, LOG_PATH - n, "/" KEYS_FILE);
    else
        snprintf(path + n, LOG_PATH - n, "/" KEYS_FILE "-%020lld", (long long)base);
}

static void create(struct log *l) {
    struct key_index *k = xcalloc(1, sizeof *k);
    k->dir = l->dir;
    k->suspect = k->redone = -1;
    k->urgent = true;
    l->keys = k;
}

void key_index_found(struct log *l) {
    char path[LOG_PATH];
    struct fs_stat st;
    if (l->keys) return;
    create(l);
    key_index_path(l, -1, path);
    if (!fs_stat(log_fs(l), path, &st)) l->keys->asked_ms = l->keys->marked_ms = st.mtime_ms;
}

bool key_index_want(struct log *l, int64_t now_ms) {
    log_lock(l);
    if (!l->keys) create(l);
    l->keys->asked_ms = now_ms;
    bool urgent = l->keys->urgent;
    log_unlock(l);
    return urgent;
}

bool key_index_exists(const struct log *l) { return l->keys != NULL; }

void key_index_revisit(struct key_index *k, int64_t offset) {
    if (offset > k->cursor) return;
    k->cursor = offset;
    k->chain_known = false;
    k->changes++;
}

static void remove_file(struct log *l, int64_t base) {
    char path[LOG_PATH];
    key_index_path(l, base, path);
    bool released = log_release_state(l);
    fs_unlink(log_fs(l), path); /* one that stays is checked before it is believed */
    log_retake_state(l, released);
}

void key_index_drop(struct log *l, int64_t base) {
    struct key_index *k = l->keys;
    remove_file(l, base);
    if (base == k->cursor) key_index_revisit(k, base);
    if (k->first && k->first->base <= base) key_notes_clear(k);
}

void key_index_leave(struct log *l) {
    log_lock(l);
    if (l->keys) {
        key_notes_clear(l->keys);
        l->keys->memory = NULL;
    }
    log_unlock(l);
}

/* ---- files that are not needed ---- */

struct bases {
    VEC_OF(int64_t);
};

static void see_name(void *to, const char *name, bool is_dir) {
    struct bases *all = to;
    if (strncmp(name, KEYS_FILE "-", sizeof KEYS_FILE) != 0) return;
    int64_t base = strtoll(name + sizeof KEYS_FILE, NULL, 10);
    if (base >= 0) vec_push(all, base);
}

static bool is_usable(const struct log *l) {
    return l->keys && l->on_disk && !l->given_up && !logdir_is_offline(l->dir);
}

static bool is_expired(const struct key_index *k, const struct key_step *step) {
    return !step->keep_ms || step->now_ms - k->asked_ms > step->keep_ms;
}

/* Removes the files of segments that are gone, as Apache Kafka leaves them; of an expired index, all files.
 * Releases the lock in between. */
static void sweep(struct log *l, const struct key_step *step) {
    struct bases all = {0};
    char dir[LOG_PATH];
    log_path(l, dir);
    log_unlock(l);
    fs_list(log_fs(l), dir, see_name, &all);
    log_lock(l);
    for (int i = 0; i < all.n && is_usable(l); i++) {
        log_admit_readers(l);
        if (is_expired(l->keys, step) || (l->open && !log_find_segment(l, all.at[i])))
            key_index_drop(l, all.at[i]);
        if (i % 16 == 15) log_let_others(l);
    }
    vec_free(&all);
    l->keys->swept = true;
}

static void forget(struct log *l, const struct key_step *step) {
    struct key_index *k = l->keys;
    bool has_files = is_usable(l) && !log_begin_changes(l);
    if (has_files) sweep(l, step);
    if (!is_expired(k, step)) return;
    if (has_files && is_usable(l)) {
        log_admit_readers(l);
        remove_file(l, -1);
        LOG_INFO("storage", "%s: its key index is deleted for ottla.key.index.retention.ms", l->name);
    }
    key_notes_clear(k);
    l->keys = NULL;
    free(k);
}

static int mark(struct log *l) {
    struct key_index *k = l->keys;
    char path[LOG_PATH];
    struct file *f = NULL;
    key_index_path(l, -1, path);
    log_admit_readers(l);
    bool released = log_release_state(l);
    int err = logdir_begin_changes(l->dir);
    if (!err) err = fs_open(log_fs(l), path, FS_WRITE | FS_CREATE, &f);
    file_unref(f);
    if (!err) err = fs_set_mtime(log_fs(l), path, k->asked_ms);
    log_retake_state(l, released);
    if (!err) k->marked_ms = k->asked_ms;
    return err;
}

/* ---- a segment's file ---- */

struct task {
    enum { NOTHING, CHECK, WRITE, READ } what;
    int64_t base;
    struct file *index, *data;
    struct key_chain chain;
    struct key_draft *draft; /* WRITE */
    uint32_t limit;          /* READ: position */
    bool thorough;           /* CHECK */
};

static int check(struct task *t) {
    struct key_piece *pieces;
    int n = key_file_load(t->index, t->data, t->base, &pieces), good = t->thorough ? 0 : n;
    while (good < n && key_piece_is_intact(t->index, &pieces[good])) good++;
    t->chain = key_file_chain(t->base, pieces, good);
    free(pieces);
    return file_size(t->index) == t->chain.bytes ? 0 : file_truncate(t->index, t->chain.bytes);
}

/* Without the lock. */
static int carry_out(struct task *t, struct codec *codec) {
    if (t->what == CHECK || file_size(t->index) != t->chain.bytes) return check(t);
    if (t->what == READ) {
        t->draft = key_draft_new(t->base, t->chain.covered, 0);
        int err = key_draft_read(t->draft, t->data, t->limit, codec);
        if (err && (err != OE_CORRUPT || !t->draft->span.blocks_n)) return err;
    }
    return key_file_append(t->index, &t->chain, t->draft);
}

/* Will nothing be added to it, or is its memory needed? */
static bool is_finished(const struct key_index *k, const struct key_draft *d, bool rolled) {
    bool tight = k->memory->used > k->memory->most / 2 && d->span.to - d->span.from >= KEY_PIECE_LEAST;
    return rolled || d->next || key_draft_is_full(d) || tight;
}

/* The first draft of the segment that is worth writing, or NULL. */
static struct key_draft *next_draft(struct key_index *k, int64_t base, bool rolled) {
    for (struct key_draft *d; (d = k->first) && d->base <= base; key_draft_free(key_notes_take(k))) {
        bool scrap = d->next && !rolled && d->span.to - d->span.from < KEY_PIECE_LEAST;
        if (d->base == base && d->span.from >= k->chain.covered && !scrap) return d;
    }
    return NULL;
}

static void plan_segment(struct key_index *k, const struct segment *s, bool rolled, struct task *t) {
    *t = (struct task){.base = s->base, .chain = k->chain, .thorough = k->suspect == s->base};
    if (s->size < KEY_PIECE_LEAST) return;
    if (!k->chain_known || k->doubted || t->thorough) {
        k->doubted = false;
        t->what = CHECK;
        return;
    }
    struct key_draft *d = next_draft(k, s->base, rolled);
    bool finished = d && is_finished(k, d, rolled);
    t->limit = d ? d->span.from : s->size;
    int64_t gap = (int64_t)t->limit - k->chain.covered;
    if (finished && !gap) {
        t->what = WRITE;
        t->draft = key_notes_take(k);
    } else if (gap >= (rolled || finished ? 1 : k->urgent ? KEY_PIECE_LEAST : KEY_PIECE_BYTES)) {
        t->what = READ;
    }
}

static void move_on(struct key_index *k, const struct segment *rolled) {
    while (k->first && k->first->base <= rolled->base) key_draft_free(key_notes_take(k));
    k->cursor = rolled[1].base;
    k->chain_known = false;
}

/* Each piece costs a search two reads. */
static bool is_fragmented(const struct key_index *k, const struct segment *s) {
    return k->chain_known && k->redone != s->base &&
           k->chain.pieces > 8 + 4 * (int)(s->size / KEY_PIECE_BYTES);
}

/* False: nothing is due. */
static bool plan(struct log *l, struct task *t) {
    struct key_index *k = l->keys;
    for (int i = 0; i < PASSED_MOST; i++) {
        struct segment *s = log_floor(l, k->cursor);
        if (!s) s = l->open->segments;
        if (s->base != k->cursor) k->chain_known = false;
        k->cursor = s->base;
        plan_segment(k, s, s != log_active(l), t);
        if (t->what != NOTHING) return true;
        if (s == log_active(l)) return false;
        if (is_fragmented(k, s)) {
            k->redone = s->base;
            key_index_drop(l, s->base);
        } else {
            move_on(k, s);
        }
    }
    return true;
}

/* Releases the lock in between. */
static int run(struct log *l, struct task *t, struct codec *codec) {
    struct key_index *k = l->keys;
    struct segment *s = log_floor(l, t->base);
    char path[LOG_PATH];
    uint32_t changes = k->changes;
    key_index_path(l, t->base, path);
    log_admit_readers(l);
    bool released = log_release_state(l);
    int err = logdir_begin_changes(l->dir);
    if (!err) err = fs_open(log_fs(l), path, FS_WRITE | FS_CREATE, &t->index);
    log_retake_state(l, released);
    if (!err) err = segment_open(l, s, false);
    if (!err) t->data = file_ref(s->files->data);
    if (t->thorough) k->suspect = -1;
    log_unlock(l);
    if (!err) err = carry_out(t, codec);
    file_unref(t->index);
    file_unref(t->data);
    key_draft_free(t->draft);
    log_lock(l);
    if (changes != k->changes) return 0;
    k->chain = t->chain;
    k->chain_known = !err;
    if (err != OE_CORRUPT || !l->open || (s = log_floor(l, t->base)) == log_active(l)) return err;
    if (s) move_on(k, s); /* searches will read the rest, and report the damage */
    return 0;
}

/* 1: there may be more; 0; or an error. */
static int work(struct log *l, const struct key_step *step) {
    struct key_index *k = l->keys;
    struct task t;
    int err;
    if (k->dir != l->dir) {
        k->dir = l->dir;
        k->marked_ms = 0;
        k->urgent = true;
        key_index_revisit(k, 0);
    }
    if (k->asked_ms - k->marked_ms > MARK_MS && (err = mark(l))) return err;
    if (!l->open && (!k->urgent || log_open(l, l->last_used))) return 0;
    if (!k->swept) {
        if ((err = log_begin_changes(l))) return err;
        sweep(l, step);
        return 1;
    }
    if (!l->open->count || !plan(l, &t)) return k->urgent = false;
    err = t.what == NOTHING ? 0 : run(l, &t, step->codec);
    return err ? err : 1;
}

bool key_index_step(struct log *l, const struct key_step *step) {
    int more = 0;
    if (!log_lock_within(l, HELD_MS)) return false;
    struct key_index *k = l->keys;
    if (k && is_expired(k, step)) {
        forget(l, step);
    } else if (k) {
        k->memory = step->memory;
        enum reserve_claim claim = full_disk_set_claim(CLAIM_NONE);
        if (is_usable(l) && step->now_ms >= k->retry_ms && !logdir_is_full(l->dir)) more = work(l, step);
        full_disk_set_claim(claim);
        if (more < 0) {
            LOG_LIMITED(LOG_WARN, "storage", "%s: its key index cannot be written (%s); searches read more",
                        l->name, oerr_text(more));
            k->retry_ms = step->now_ms + RETRY_MS;
        }
        if (more < 0 || step->now_ms < k->retry_ms) key_notes_clear(k);
    }
    log_unlock(l);
    return more > 0;
}
