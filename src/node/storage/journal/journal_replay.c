/* At a start: copies the journal's batches to their places in the segments. Recovery then finds the logs as
 * if each write had been synced, and rebuilds the rest as after any power cut (recover.c).
 *
 * The first pass reads the journal and notes where each log's batches are, because a later entry can void an
 * earlier one. The second takes one log at a time:
 *
 *   the segment has                     | done
 *   ------------------------------------+-------------------------------------------------------------
 *   the same bytes                      | nothing
 *   zeros, bad bytes, or its end        | the batch is written
 *   no file                             | nothing: retention has deleted it. But a new log that has no
 *                                       | segment at all is created
 *   another whole batch, or ends before | the log gets no more: another broker has used the directory,
 *   the batch's place                   | or an older copy of it was put back
 *
 * Unless another broker has used the directory, the log had reached the end of its last batch in the journal,
 * whether that could be restored or not.
 *
 * A crash in between changes nothing for the next replay. */
#include <stdio.h>
#include <stdlib.h>

#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "kafka/record/batch.h"
#include "node/storage/journal/journal_internal.h"
#include "node/storage/directory/logdir_internal.h"

enum { UNCHECKED_BYTES = 16 }; /* a batch's offset, length and leader epoch, which no checksum covers */

struct journaled_batch {
    struct file *journal;
    int64_t at; /* in the journal */
    int64_t base, last_offset;
    uint32_t position, len;
};

struct journaled_log {
    VEC(struct journaled_batch) batches;
    int in_order; /* how many of them count: see journal_log.c */
    bool is_new;
    struct uuid topic; /* the topic id, if the log is new */
    char name[];
};

struct replay {
    struct logdir *dir;
    struct file *reading;
    struct hashmap logs; /* by name */
    bool damaged;        /* entries are missing */
    bool unmounted;      /* a log is a link that leads nowhere */
    int64_t restored;    /* batches */
};

/* ---- the first pass ---- */

static struct journaled_log *log_of(struct replay *r, const struct journal_entry *e) {
    struct journaled_log *log = hashmap_get(&r->logs, e->name, e->name_len);
    if (log) return log;

    log = xcalloc(1, sizeof *log + e->name_len + 1);
    memcpy(log->name, e->name, e->name_len);
    hashmap_put(&r->logs, log->name, e->name_len, log);
    return log;
}

static void forget_batches(struct journaled_log *log, int64_t from, int64_t to) {
    int kept = 0, in_order = 0;
    for (int i = 0; i < log->batches.n; i++) {
        const struct journaled_batch *b = &log->batches.at[i];
        if (from <= b->last_offset && b->last_offset < to) continue;
        log->batches.at[kept++] = *b;
        if (i < log->in_order) in_order = kept;
    }
    log->batches.n = kept;
    log->in_order = in_order;
}

static void note_entry(void *to, const struct journal_entry *e, const uint8_t *bytes, int64_t at) {
    struct replay *r = to;
    struct journaled_log *log = log_of(r, e);
    if (e->kind == JOURNAL_FORGET) {
        forget_batches(log, e->from, e->to);
        log->is_new &= e->from > 0;
    } else if (e->kind == JOURNAL_CREATE) {
        log->is_new = true;
        log->topic = e->topic;
    }

    for (uint32_t done = 0; done < e->len;) {
        int64_t size = batch_peek(bytes + done, e->len - done);
        if (size <= 0 || size > e->len - done) break;

        int64_t last_offset = batch_last_offset(bytes + done);
        if (last_offset < 0 || last_offset == INT64_MAX) break; /* no log has such a batch */

        /* Offsets go back only after a truncation. Its entry is missing if the journal is damaged. */
        if (log->batches.n &&
            log->batches.at[log->batches.n - 1].last_offset >= batch_base_offset(bytes + done))
            forget_batches(log, batch_base_offset(bytes + done), INT64_MAX);
        vec_push(&log->batches, (struct journaled_batch){r->reading, at + done, e->base, last_offset,
                                                         e->position + done, (uint32_t)size});
        done += (uint32_t)size;
    }
    if (e->kind == JOURNAL_WRITE_IN_ORDER) log->in_order = log->batches.n;
}

/* ---- the second pass ---- */

struct names_seen {
    bool any, segment;
};

static void see_name(void *to, const char *name, bool is_dir) {
    struct names_seen *seen = to;
    seen->any = true;
    seen->segment |= strstr(name, ".log") != NULL;
}

static int create_empty_file(struct fs *fs, const char *dir, const char *name) {
    char path[LOG_PATH + 32];
    struct file *file = NULL;
    snprintf(path, sizeof path, "%s/%s", dir, name);
    int err = fs_open(fs, path, FS_WRITE | FS_CREATE, &file);
    file_unref(file);
    return err;
}

/* Makes what is missing of a new log's files, in the order of log_prepare. */
static int create_log(struct logdir *d, const struct journaled_log *log) {
    char dir[LOG_PATH];
    struct names_seen seen = {0};
    snprintf(dir, sizeof dir, "%s/%s", d->path, log->name);
    int err = fs_list(d->fs, dir, see_name, &seen);
    if (err == OE_NOTFOUND) err = fs_mkdir(d->fs, dir);
    if (err || seen.segment) return err;

    if (!seen.any) err = create_empty_file(d->fs, dir, CUT_FILE); /* see log_begin_anew */
    if (!err && !uuid_is_zero(&log->topic)) err = identity_write_files(d->fs, dir, &log->topic);
    return err ? err : create_empty_file(d->fs, dir, "00000000000000000000.log");
}

/* The segment that is being restored. */
struct target {
    struct file *file; /* NULL: it is gone */
    int64_t base, size;
};

static int open_target(const struct replay *r, const char *name, int64_t base, struct target *t) {
    char path[LOG_PATH];
    file_unref(t->file);
    *t = (struct target){.base = base};
    snprintf(path, sizeof path, "%s/%s/%020lld.log", r->dir->path, name, (long long)base);
    int err = fs_open(r->dir->fs, path, FS_WRITE, &t->file);
    if (err) return err == OE_NOTFOUND ? 0 : err;

    file_forget(t->file); /* after a failed write the page cache holds what the disk does not */
    t->size = file_size(t->file);
    return t->size < 0 ? (int)t->size : 0;
}

/* Does this byte belong to a batch that passes its checksum? 1, 0, or an error. */
static int is_in_whole_batch(const struct target *t, int64_t position) {
    struct scan scan;
    const uint8_t *batch;
    uint32_t size, at;
    int found;
    scan_start(&scan, t->file, t->base, 0, t->size, true);
    while ((found = scan_next(&scan, &batch, &size, &at)) > 0 && (int64_t)at + size <= position) continue;
    if (found > 0) found = !batch_check(batch, size);
    scan_end(&scan);
    return found == OE_CORRUPT ? 0 : found;
}

/* A power cut leaves zeros. Anything else is rare enough to read the segment for. 1, 0, or an error. */
static int has_other_batch(const struct target *t, const struct journaled_batch *b, const uint8_t *wanted,
                           const uint8_t *found, int64_t found_len) {
    for (int64_t i = UNCHECKED_BYTES; i < found_len; i++)
        if (found[i] && found[i] != wanted[i]) return is_in_whole_batch(t, b->position + i);
    return 0;
}

/* 0; OE_EXISTS: the segment is of another history; or the error of the disk. */
static int restore_batch(struct replay *r, struct target *t, const struct journaled_batch *b, uint8_t *wanted,
                         uint8_t *found) {
    /* Behind a lost entry the batch is still of use: the hole before it is repaired like any damage. */
    if (b->position > t->size && !r->damaged) return OE_EXISTS;

    int64_t got = file_pread(b->journal, wanted, b->len, b->at);
    if (got != b->len) return got < 0 ? (int)got : OE_IO;
    got = file_pread(t->file, found, b->len, b->position);
    if (got < 0) return (int)got;
    if (got == b->len && !memcmp(wanted, found, b->len)) return 0;

    int other = has_other_batch(t, b, wanted, found, got);
    if (other) return other < 0 ? other : OE_EXISTS;

    r->restored++;
    if (t->size < (int64_t)b->position + b->len) t->size = (int64_t)b->position + b->len;
    return file_pwrite(t->file, wanted, b->len, b->position);
}

static int restore_log(struct replay *r, const struct journaled_log *log, struct journal_ends *ends) {
    struct target t = {.base = -1};
    VEC(uint8_t) buffer = {0};
    int64_t restored_end = 0;
    int err = log->is_new && log->in_order ? create_log(r->dir, log) : 0;
    for (int i = 0; i < log->in_order && !err; i++) {
        const struct journaled_batch *b = &log->batches.at[i];
        if (b->base != t.base) err = open_target(r, log->name, b->base, &t);
        if (err || !t.file) continue;

        vec_reserve(&buffer, 2 * (size_t)b->len);
        err = restore_batch(r, &t, b, buffer.at, buffer.at + b->len);
        restored_end = b->last_offset + 1;
    }
    file_unref(t.file);
    vec_free(&buffer);

    if (log->in_order) {
        int64_t written_end = log->batches.at[log->in_order - 1].last_offset + 1;
        vec_push(ends, (struct journal_end){xstrdup(log->name), written_end, err ? 0 : restored_end});
    }
    if (err != OE_EXISTS) return err;
    LOG_WARN("storage", "%s/%s was changed or replaced after the crash, so the journal does not fit it",
             r->dir->path, log->name);
    return 0;
}

/* ---- the whole ---- */

/* Such a log would seem deleted, and lack its last records once its disk is back. */
static void see_dangling_link(void *to, const struct fs_entry *e) {
    struct replay *r = to;
    const struct journaled_log *log = hashmap_get(&r->logs, e->name, strlen(e->name));
    if (!log || !log->in_order || !e->is_link || e->is_dir) return;

    LOG_ERROR("storage", "%s/%s is a broken symbolic link: mount its disk, or remove the link", r->dir->path,
              e->name);
    r->unmounted = true;
}

static int restore_logs(struct logdir *d, struct journal_reader files[2], int older,
                        struct journal_ends *ends) {
    struct replay r = {.dir = d};
    int err = 0;
    hashmap_init(&r.logs, 0x7265706c6179);
    for (int i = older; i < older + 2 && !err; i++) {
        r.reading = files[i % 2].file;
        err = journal_reader_scan(&files[i % 2], note_entry, &r);
        r.damaged |= files[i % 2].damaged;
    }
    if (r.damaged)
        LOG_ERROR("storage", "%s: its journal is damaged: records that only it held may be missing", d->path);
    if (!err) err = fs_list_entries(d->fs, d->path, see_dangling_link, &r);
    if (!err && r.unmounted) err = OE_NOTFOUND;

    hashmap_each (struct journaled_log, log, &r.logs) {
        if (!err) err = restore_log(&r, log, ends);
        vec_free(&log->batches);
    }
    hashmap_free_with_values(&r.logs);

    if (!err && r.restored)
        LOG_INFO("storage", "%s: %lld batches are restored from its journal", d->path, (long long)r.restored);
    return err;
}

int journal_replay(struct logdir *d, bool whole, bool *writes_failed, struct journal_ends *ends) {
    struct journal_reader files[2] = {0};
    int err = 0;
    for (int i = 0; i < 2 && !err; i++) err = journal_reader_open(&files[i], d->fs, d->path, i);
    bool exists = files[0].file || files[1].file;
    int older = files[1].generation < files[0].generation;

    /* A clean stop removes the journal before it leaves its marker, so this marker is another program's. */
    if (!err && exists && d->was_clean)
        LOG_WARN("storage",
                 "%s was used by another program after ottla crashed, so its journal is discarded. If that "
                 "crash was a power cut, the last flushed records are lost on this node",
                 d->path);

    if (!err && exists && !whole) {
        write_marks_void_past(d); /* the next start would not learn of failed writes again */

        /* Writes that have failed until now must not be taken for those of the replay. */
        if (file_sync_fs(d->lock_file) && writes_failed) *writes_failed = true;
        err = restore_logs(d, files, older, ends);
    }
    for (int i = 0; i < 2; i++) journal_reader_close(&files[i]);

    if (!err && exists) err = fs_sync_all(d->fs, d->path);
    if (!err && exists) err = file_sync_fs(d->lock_file); /* see logdir_sync */
    if (!err && exists) err = journal_files_remove(d->fs, d->path, older);
    if (err) write_marks_void_past(d);

    if (err == OE_UNSUPPORTED)
        LOG_ERROR("storage",
                  "%s: its journal was written by a later version of ottla: start that version and stop it "
                  "cleanly, then start this one",
                  d->path);
    else if (err)
        LOG_ERROR("storage", "%s: its journal cannot be replayed: %s", d->path, oerr_text(err));
    return err;
}

void journal_tell_ends(struct logdir *d, struct journal_ends *ends, bool was_last_user) {
    vec_each (end, ends) {
        struct log *l = logdir_get(d, end->name);
        int64_t reached = was_last_user ? end->written : end->restored;
        if (l && l->trust == TRUST_FLUSHED && l->written < reached) {
            l->written = reached;
            l->written_source = was_last_user ? WRITTEN_BY_JOURNAL : WRITTEN_BY_OLD_JOURNAL;
            l->epochs_noted = false;
        }
        free(end->name);
    }
    vec_free(ends);
}
