/* See scrub.h. A log's lock is held only to begin and to end a segment, and to note damage. In between the
 * segment is read through a file of its own; if the log has changed it meanwhile, what was found does not
 * count.
 *
 * .ottla-scrub is one line: began | ended | base of the next segment | its log, or "-" between passes. */
#include "node/storage/repair/scrub.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "node/storage/repair/damage_internal.h"
#include "node/storage/directory/logdir_internal.h"
#include "node/storage/repair/scrub_indexes.h"

#define STATE_FILE ".ottla-scrub"

enum {
    LOG_BYTES = 64 << 10, /* what opening a log counts as */
    STEP_SEGMENTS = 16,   /* each costs several calls however small it is, and a stop waits for the step */
    SAVE_MS = 60 * 1000,
    NAME = 256,
};

struct scrub_log {
    char *name;
    int64_t bytes; /* when the pass began */
};

struct scrub {
    struct logdir *dir;
    struct scrub_status status;
    int64_t saved_ms;
    bool damage_remains; /* then the saved place stays before it, so that the next process finds it soon */

    struct scrub_log *logs; /* the logs of this pass, ascending by name */
    size_t count, at;
    int64_t bytes_before; /* total size of the logs before `at` */
    int64_t next_base;    /* the current log's segments below this offset are done */
    int64_t end;          /* the current log's end when its turn came; -1: it has not come yet */

    struct log *log; /* held while a segment is being read; NULL: none is */
    struct segment_view view;
    struct verifier verifier;
    struct index_check indexes;
    uint32_t covered; /* bytes, by its sums, when it was begun */
    bool damaged;     /* the segment */
};

struct scrub_status scrub_status(const struct scrub *s) {
    return s->status;
}

/* ---- the list of logs ---- */

struct sizes {
    struct fs *fs;
    const char *dir;
    int64_t bytes;
};

static void add_segment_size(void *to, const char *name, bool is_dir) {
    struct sizes *sizes = to;
    struct fs_stat st;
    if (!name_has_suffix(name, ".log")) return;

    char *path = xasprintf("%s/%s", sizes->dir, name);
    if (!fs_stat(sizes->fs, path, &st)) sizes->bytes += st.size;
    free(path);
}

static int by_name(const void *a, const void *b) {
    return strcmp(((const struct scrub_log *)a)->name, ((const struct scrub_log *)b)->name);
}

static void free_logs(struct scrub *s) {
    for (size_t i = 0; i < s->count; i++) free(s->logs[i].name);
    free(s->logs);
    s->logs = NULL;
    s->count = s->at = 0;
}

/* Sizes come from the files: most logs may be closed, and stay so until their turn. */
static void list_logs(struct scrub *s) {
    struct pinned all = logdir_pin_all(s->dir);
    free_logs(s);
    s->logs = xcalloc(all.count + 1, sizeof *s->logs);
    s->status.bytes_done = s->status.bytes_total = s->bytes_before = s->next_base = 0;
    s->end = -1;

    for (size_t i = 0; i < all.count; i++) {
        char dir[LOG_PATH];
        struct sizes sizes = {s->dir->fs, dir, LOG_BYTES};
        if (all.logs[i]->future) continue;
        log_path(all.logs[i], dir);
        fs_list(s->dir->fs, dir, add_segment_size, &sizes);
        s->logs[s->count++] = (struct scrub_log){xstrdup(all.logs[i]->name), sizes.bytes};
        s->status.bytes_total += sizes.bytes;
    }
    logdir_unpin_all(&all);
    qsort(s->logs, s->count, sizeof *s->logs, by_name);
}

static void next_log(struct scrub *s) {
    s->status.bytes_done = s->bytes_before += s->logs[s->at++].bytes;
    s->next_base = 0;
    s->end = -1;
}

/* ---- where it is ---- */

static void save_state(struct scrub *s, int64_t now_ms) {
    char path[LOG_PATH], text[NAME + 80];
    snprintf(path, sizeof path, "%s/" STATE_FILE, s->dir->path);
    int n = snprintf(text, sizeof text, "%" PRId64 " %" PRId64 " %" PRId64 " %s\n", s->status.began_ms,
                     s->status.ended_ms, s->next_base, s->at < s->count ? s->logs[s->at].name : "-");
    /* If this fails, the next process only begins its pass early. */
    if (!s->damage_remains) fs_replace(s->dir->fs, path, text, (size_t)n);
    s->saved_ms = now_ms;
}

/* Leaves the status as it is if there is no such file, or it is damaged. */
static void read_state(struct logdir *d, struct scrub_status *status, int64_t *base, char name[NAME]) {
    char path[LOG_PATH];
    uint8_t *text;
    size_t n;
    int64_t began, ended;
    snprintf(path, sizeof path, "%s/" STATE_FILE, d->path);
    if (fs_read_all(d->fs, path, 2 * NAME, &text, &n)) return;
    int fields =
        sscanf((char *)text, "%18" SCNd64 " %18" SCNd64 " %18" SCNd64 " %255s", &began, &ended, base, name);
    free(text);
    if (fields != 4) return;

    status->began_ms = began;
    status->ended_ms = ended;
    status->running = strcmp(name, "-") != 0;
}

int64_t scrub_last_ended_ms(struct logdir *d) {
    struct scrub_status status = {0};
    char name[NAME];
    int64_t base;
    if (!logdir_is_offline(d)) read_state(d, &status, &base, name);
    return status.ended_ms;
}

struct scrub *scrub_open(struct logdir *d) {
    struct scrub *s = xcalloc(1, sizeof *s);
    char name[NAME];
    int64_t base = 0;
    s->dir = d;
    read_state(d, &s->status, &base, name);

    /* Adopted files are only believed until a pass has read them. */
    if (d->is_adopted) s->status = (struct scrub_status){.ended_ms = s->status.ended_ms};
    if (!s->status.running) return s;
    list_logs(s);
    while (s->at < s->count && strcmp(s->logs[s->at].name, name) < 0) next_log(s);
    if (s->at < s->count && !strcmp(s->logs[s->at].name, name)) s->next_base = base;
    return s;
}

/* ---- the log's lock ---- */

/* A log that was closed is closed again, and does not count as used. */
struct visit {
    struct log *log;
    bool was_open;
    int64_t last_used;
};

static int visit_begin(struct visit *v, struct log *l, int64_t now_ms) {
    log_lock(l);
    *v = (struct visit){l, l->open != NULL, l->last_used};
    return l->deleted || !l->on_disk ? OE_NOTFOUND : log_open(l, now_ms);
}

static void visit_end(const struct visit *v, int64_t now_ms) {
    struct log *l = v->log;
    if (!v->was_open && !l->deleted) log_close_if_harmless(l, now_ms);
    l->last_used = v->last_used;
    log_unlock(l);
}

/* ---- files beside the segments ---- */

static void check_producer_snapshot(struct scrub *s, struct log *l, int64_t offset) {
    struct producers *p = &l->open->producers;
    char dir[LOG_PATH];
    log_path(l, dir);
    if (p->writer || producers_check_snapshot(log_fs(l), dir, offset) != OE_CORRUPT) return;

    LOG_WARN("storage", "%s: the producer snapshot at offset %lld is damaged, and is deleted", l->name,
             (long long)offset);
    log_exclude_readers(l);
    if (!logdir_begin_changes(l->dir) && !producers_delete_snapshot(p, log_fs(l), dir, offset))
        s->status.files_repaired++;
    if (p->snapshot_at == offset) p->snapshot_at = l->start; /* so that it is written again */
}

/* Those at offsets in (from, to]. */
static void check_producer_snapshots(struct scrub *s, struct log *l, int64_t from, int64_t to) {
    const struct producers *p = &l->open->producers;
    for (int i = p->snapshot_count - 1; i >= 0; i--)
        if (p->snapshots[i] > from && p->snapshots[i] <= to) check_producer_snapshot(s, l, p->snapshots[i]);
}

/* A snapshot of the metadata is a file of batches, too. */
static void check_metadata_snapshot(void *to, const char *name, bool is_dir) {
    struct scrub *s = to;
    struct file *file;
    if (!name_has_suffix(name, ".checkpoint")) return;
    char *path = xasprintf("%s/" METADATA_LOG "/%s", s->dir->path, name);
    if (fs_open(s->dir->fs, path, FS_DIRECT, &file)) {
        free(path);
        return;
    }

    int64_t size = file_size(file);
    struct verify_limits limits = {.size = size < 0 || size > INT32_MAX ? 0 : (uint32_t)size,
                                   .end = INT64_MAX};
    struct verifier v;
    struct stretch found;
    int step;
    verifier_start(&v, file, &limits, 0, 0);
    v.tolerant = true;
    while ((step = verifier_next(&v, &found)) == VERIFY_BATCH) s->status.bytes_read += found.size;
    verifier_end(&v);
    file_unref(file);

    if (step > VERIFY_END) LOG_ERROR("storage", "%s is damaged at position %u", path, found.position);
    s->status.damaged_snapshots += step > VERIFY_END;
    free(path);
}

static void check_metadata_snapshots(struct scrub *s) {
    char dir[LOG_PATH];
    snprintf(dir, sizeof dir, "%s/" METADATA_LOG, s->dir->path);
    fs_list(s->dir->fs, dir, check_metadata_snapshot, s);
}

/* ---- one segment ---- */

static void drop_segment(struct scrub *s) {
    if (!s->log) return;
    verifier_end(&s->verifier);
    index_check_end(&s->indexes);
    segment_view_close(&s->view);
    logdir_release(s->log);
    s->log = NULL;
}

/* With the lock. False: the log has no more segments. What is written after its turn came waits for the next
 * pass, or a busy log would never end. */
static bool open_next_segment(struct scrub *s, struct log *l) {
    struct log_open *o = l->open;
    if (s->end < 0) s->end = l->end;
    struct segment *next = o->count ? log_floor(l, s->next_base) : NULL;
    if (!next) next = o->segments;
    if (!o->count || s->next_base >= s->end) return false;

    bool follows_remote = next == o->segments && log_has_remote(l); /* then its first snapshot counts, too */
    check_producer_snapshots(s, l, next->base - follows_remote, log_segment_end(l, next));
    int err = segment_view_open(l, next, FS_DIRECT, &s->view);
    if (!err) err = index_check_begin(&s->indexes, l, next);
    s->next_base = log_segment_end(l, next);
    if (err) {
        LOG_WARN("storage", "%s cannot be scrubbed: %s", l->name, oerr_text(err));
        log_suspect(l, next->base); /* the repairer reads it, and fails the directory if it cannot either */
        index_check_end(&s->indexes);
        segment_view_close(&s->view);
        return false;
    }

    verifier_start(&s->verifier, s->view.file, &s->view.limits, 0, next->base);
    s->verifier.tolerant = true;
    verifier_read_blocks(&s->verifier);
    s->damaged = false;
    s->covered = s->view.sums.size;
    logdir_hold(s->log = l);
    return true;
}

static bool begin_segment(struct scrub *s, int64_t now_ms) {
    struct log *l = logdir_find_held(s->dir, s->logs[s->at].name);
    struct visit visit;
    if (!l) return false;

    bool begun = !visit_begin(&visit, l, now_ms) && open_next_segment(s, l);
    visit_end(&visit, now_ms);
    logdir_release(l);
    return begun;
}

static void note_damage(struct scrub *s, const struct stretch *found, int64_t now_ms) {
    struct log *l = s->log;
    struct visit visit;
    s->damaged = true;
    if (!visit_begin(&visit, l, now_ms) && segment_view_holds(l, &s->view)) {
        damage_add(l, log_floor(l, s->view.limits.base), found);
        segment_drop_data(l, log_floor(l, s->view.limits.base));
    }
    visit_end(&visit, now_ms);
}

/* With the lock. */
static int repair_indexes(struct scrub *s, struct log *l, struct segment *segment) {
    if (s->indexes.aborts_wrong) return segment_distrust_aborts(l, segment);
    int err = segment_drop_index(l, segment);
    return err ? err : segment_index(l, segment);
}

static void end_segment(struct scrub *s, int64_t now_ms) {
    struct log *l = s->log;
    struct visit visit;
    index_check_finish(&s->indexes);
    bool has_wrong_index = !s->damaged && (s->indexes.indexes_wrong || s->indexes.aborts_wrong);
    bool is_intact = !s->damaged && !has_wrong_index && !s->verifier.contradicted;
    bool has_new_time_sum = is_intact && s->indexes.lacks_time_sum;
    bool has_new_sums = has_new_time_sum || s->view.sums.size != s->covered;
    if (!has_wrong_index && !s->verifier.contradicted && !has_new_sums) return;

    int err = visit_begin(&visit, l, now_ms);
    bool holds = !err && segment_view_holds(l, &s->view);
    if (holds) segment_view_conclude(l, &s->view, s->verifier.contradicted);
    if (holds && has_wrong_index && !log_needs_repair(l)) {
        err = repair_indexes(s, l, log_floor(l, s->view.limits.base));
        s->status.files_repaired += !err;
    }
    if (holds && has_new_time_sum && !log_needs_repair(l))
        index_check_note_time_sum(&s->indexes, l, log_floor(l, s->view.limits.base));
    if (holds && !err) err = checksums_save(l);
    if (holds && err) log_failed(l, err, "scrubbing");
    visit_end(&visit, now_ms);
}

/* Returns the bytes read. */
static int64_t read_segment(struct scrub *s, int64_t bytes, int64_t now_ms) {
    struct verifier *v = &s->verifier;
    struct stretch found;
    uint32_t from = v->position;

    /* The file may have been deleted long ago, and takes its space as long as it is open. */
    log_lock(s->log);
    int step = segment_view_holds(s->log, &s->view) ? VERIFY_BATCH : OE_NOTFOUND;
    log_unlock(s->log);

    while (step > VERIFY_END && v->position - from < bytes) {
        step = verifier_next(v, &found);
        if (step == VERIFY_BATCH) index_check_batch(&s->indexes, &found);
        if (step == VERIFY_BATCH) segment_view_note(&s->view, &found);
        if (step > VERIFY_BATCH) note_damage(s, &found, now_ms);
    }
    int64_t read = v->position - from;
    if (step > VERIFY_END) return read;

    /* A repair or a truncation has changed the log: this segment has to be read again. */
    log_lock(s->log);
    if (s->log->edits != s->view.edits) s->next_base = s->view.limits.base;
    log_unlock(s->log);
    if (step == VERIFY_END) end_segment(s, now_ms);
    drop_segment(s);
    return read;
}

/* ---- passes ---- */

void scrub_begin(struct scrub *s, int64_t now_ms) {
    drop_segment(s);
    list_logs(s);
    s->status.running = true;
    s->status.began_ms = now_ms;
    s->damage_remains = false;
    save_state(s, now_ms);
}

static void note_if_damaged(void *to, struct log *l) { *(bool *)to |= log_needs_repair(l); }

static void save_unless_damaged(struct scrub *s, int64_t now_ms) {
    s->damage_remains = false;
    logdir_each(s->dir, note_if_damaged, &s->damage_remains);
    save_state(s, now_ms);
}

int64_t scrub_step(struct scrub *s, int64_t bytes, int64_t now_ms) {
    struct scrub_status *status = &s->status;
    int64_t done = 0;
    int segments = 0;
    while (done < bytes && s->at < s->count && !logdir_is_offline(s->dir)) {
        if (s->log) {
            int64_t read = read_segment(s, bytes - done, now_ms),
                    most = s->bytes_before + s->logs[s->at].bytes;
            status->bytes_read += read;
            status->bytes_done = status->bytes_done + read < most ? status->bytes_done + read : most;
            done += read + 1;
            continue;
        }

        if (segments++ == STEP_SEGMENTS) break;
        if (now_ms - s->saved_ms >= SAVE_MS) save_unless_damaged(s, now_ms);
        if (begin_segment(s, now_ms)) continue;
        if (!strcmp(s->logs[s->at].name, METADATA_LOG)) check_metadata_snapshots(s);
        next_log(s);
        done += LOG_BYTES;
    }

    if (status->running && s->at == s->count) {
        status->running = false;
        status->ended_ms = now_ms;
        free_logs(s);
        save_unless_damaged(s, now_ms);
    }
    return done;
}

void scrub_close(struct scrub *s) {
    if (!s) return;
    drop_segment(s);
    free_logs(s);
    free(s);
}
