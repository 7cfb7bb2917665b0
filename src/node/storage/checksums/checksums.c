/* See checksums.h: how an open log keeps its file up to date. */
#include "node/storage/checksums/checksums.h"

#include "base/assert.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "node/storage/directory/logdir_internal.h"
#include "node/storage/repair/damage_internal.h"

enum { REWRITE_BYTES = 64 << 10, DEAD_FACTOR = 4 };

void checksums_init(struct checksums *checksums) {
    *checksums = (struct checksums){.rewrite_at = REWRITE_BYTES, .saved.start = -1};
}

void checksums_touch(struct log *l, struct segment *s) {
    s->unsaved = true;
    if (l->is_state_released) l->open->checksums.touched_by_reader = true;
    if (s->base < l->open->checksums.unsaved_from) l->open->checksums.unsaved_from = s->base;
}

/* ---- entries ---- */

static struct strbuf no_entries(void) {
    struct strbuf entries;
    strbuf_init(&entries, SIZE_MAX / 2);
    return entries;
}

static struct offsets_record offsets_now(const struct log *l) {
    return (struct offsets_record){log_start_offset(l),           l->clean_point,   l->recovery_point,
                                   l->open->checksums.gaps_ahead, l->unchecked_end, l->may_lack_markers};
}

/* After a kill, a record that is ahead of its index would have the whole segment read. */
static bool is_due(const struct segment *s) {
    bool has_tail = s->files && s->files->indexed && s->files->times.count > s->files->times.on_disk;
    return s->unsaved && !has_tail && !s->is_changing;
}

static struct segment_record record_of(const struct log *l, const struct segment *s) {
    enum segment_state state = s->in_repair ? SEGMENT_REPAIRED : SEGMENT_CLOSED;
    if (s == log_active(l)) state = SEGMENT_ACTIVE;

    return (struct segment_record){.base = s->base,
                                   .size = s->size,
                                   .state = state,
                                   .max_timestamp = s->max_timestamp,
                                   .max_timestamp_offset = s->max_timestamp_offset,
                                   .sums = s->sums};
}

static void add_segment(struct strbuf *out, const struct log *l, const struct segment *s) {
    struct segment_record record = record_of(l, s);
    checksum_file_add_segment(out, &record);
}

/* No segment before the result has this base or a higher one. */
static struct segment *segment_from(const struct log *l, int64_t base) {
    struct segment *s = log_floor(l, base);
    return s ? s : l->open->segments;
}

static struct segment *first_unsaved(const struct log *l) {
    return segment_from(l, l->open->checksums.unsaved_from);
}

static void add_changes(struct strbuf *out, const struct log *l) {
    const struct log_open *o = l->open;
    for (int i = 0; i < o->checksums.dropped.n; i++)
        checksum_file_add_forget(out, o->checksums.dropped.at[i], o->checksums.dropped.at[i] + 1);
    for (const struct segment *s = first_unsaved(l); o->count && s <= log_active(l); s++)
        if (is_due(s)) add_segment(out, l, s);
    if (!o->epochs.saved) checksum_file_add_epochs(out, &o->epochs);

    /* A higher recovery point alone is not worth a write. */
    struct offsets_record now = offsets_now(l), saved = o->checksums.saved;
    bool must_save = now.start != saved.start || now.clean_point != saved.clean_point ||
                     now.gaps_ahead != saved.gaps_ahead || now.unchecked_end != saved.unchecked_end ||
                     now.may_lack_markers != saved.may_lack_markers ||
                     now.recovery_point < saved.recovery_point;
    if (must_save || (out->len && now.recovery_point > saved.recovery_point))
        checksum_file_add_offsets(out, &now);
}

static void add_everything(struct strbuf *out, const struct log *l) {
    const struct log_open *o = l->open;
    struct offsets_record now = offsets_now(l);
    checksum_file_add_header(out, l->dir->lineage, l->checksums_written);
    for (int i = 0; i < o->count; i++)
        if (!o->segments[i].is_changing) add_segment(out, l, &o->segments[i]);
    checksum_file_add_epochs(out, &o->epochs);
    checksum_file_add_offsets(out, &now);
    checksum_file_add_commit(out, &o->epochs);
}

void checksums_note_tags(struct log *l, const struct epochs *epochs) {
    int last = epochs->n - 1;
    while (last >= 0 && epochs->at[last].tag == NO_TAG) last--;

    /* The first tag outlives its epoch's entry, and then counts as a tag of epoch 0. */
    uint32_t below = epochs->first_tag == NO_TAG ? 0 : 1;
    if (last >= 0) below = (uint32_t)epochs->at[last].epoch + 1;
    if (below > l->tagged_below) l->tagged_below = below;
}

static void note_saved(struct log *l) {
    struct log_open *o = l->open;
    int64_t unsaved_from = INT64_MAX;
    for (struct segment *s = first_unsaved(l); o->count && s <= log_active(l); s++) {
        if (is_due(s) && !o->checksums.touched_by_reader) s->unsaved = false;
        if (s->unsaved && s->base < unsaved_from) unsaved_from = s->base;
    }
    o->checksums.unsaved_from = unsaved_from;
    vec_free(&o->checksums.dropped);
    o->checksums.saved = offsets_now(l);
    if (o->epochs.saved) return;

    o->checksums.epochs_written = l->checksums_written;
    checksums_note_tags(l, &o->epochs);
    o->epochs.saved = true;
}

/* ---- the file ---- */

/* Readers must not see the new log start before the file has it. */
static bool start_is_unsaved(const struct log *l) {
    int64_t saved = l->open->checksums.saved.start;
    return saved >= 0 ? saved != log_start_offset(l) : l->start_moved;
}

/* Before the whole file is written. Returns what log_retake_state takes. */
static bool release_for_rewrite(struct log *l) {
    if (start_is_unsaved(l)) log_exclude_readers(l);
    return log_release_or_exclude(l);
}

/* OE_NOTFOUND: somebody has removed or replaced the file. */
static int append_entries(struct log *l, struct strbuf *entries) {
    struct checksums *checksums = &l->open->checksums;
    char path[LOG_PATH];
    struct file *file = NULL;
    identity_checksums_path(l, path);
    checksum_file_add_commit(entries, l->open->epochs.saved ? NULL : &l->open->epochs);

    bool released = !start_is_unsaved(l) && log_release_state(l);
    int err = fs_open(log_fs(l), path, FS_WRITE, &file);
    if (!err && file_size(file) != checksums->size) err = OE_NOTFOUND;
    if (!err) err = file_pwrite(file, entries->s, entries->len, checksums->size);
    file_unref(file);
    log_retake_state(l, released);
    if (err) return err;

    checksums->size += (int64_t)entries->len;
    l->checksums_written++;
    return 0;
}

void checksums_prefetch(const struct log *l) {
    char path[LOG_PATH];
    struct file *file = NULL;
    int64_t size = l->open->checksums.size;
    bool hurried = this_thread.hurries;
    identity_checksums_path(l, path);

    /* A read that must not wait still starts the disk's work. */
    this_thread.hurries = true;
    if (size && !fs_open(log_fs(l), path, FS_READ, &file)) file_is_cached(file, size - 1, 1);
    this_thread.hurries = hurried;
    file_unref(file);
}

bool checksums_file_is_replaced(const struct log *l) {
    char path[LOG_PATH];
    struct fs_stat st;
    int64_t size = l->open->checksums.size;
    identity_checksums_path(l, path);

    int err = size ? fs_stat(log_fs(l), path, &st) : 0;
    return size && (err == OE_NOTFOUND || (!err && st.size != size));
}

/* Leaves a file that the next start takes for given up. An empty one would count as damaged, so the file is
 * not emptied on the way: the process may be killed then, or the full disk may refuse to extend it again. */
static int cut_to_given_up(struct file *file) {
    int err = file_truncate(file, GIVEN_UP_BYTES);
    if (err != OE_NOSPC) return err;

    /* A copy-on-write file system needs room to cut inside a block. The old entries must go in any case. */
    err = file_truncate(file, 0);
    if (!err) err = file_truncate(file, GIVEN_UP_BYTES);
    return err == OE_NOSPC ? 0 : err;
}

/* Makes the file hold these bytes, without a sync. With none, it is durably given up. */
static int overwrite_file(struct log *l, const void *bytes, size_t n) {
    char path[LOG_PATH];
    struct file *file = NULL;
    identity_checksums_path(l, path);

    bool released = release_for_rewrite(l);

    /* Not FS_TRUNC: ext4 would write even a new file to the disk when it is closed. */
    int err = fs_open(log_fs(l), path, FS_WRITE | FS_CREATE, &file);
    if (!err && (!n || file_size(file) > GIVEN_UP_BYTES)) err = cut_to_given_up(file);
    if (!err) err = n ? file_pwrite(file, bytes, n, 0) : file_datasync(file);
    file_unref(file);
    log_retake_state(l, released);
    l->open->dir_unsynced = true;
    return err;
}

/* Writes the present state in the place of the file, if that says nothing, or most of it is dead. */
static int rewrite_if_useful(struct log *l) {
    struct checksums *checksums = &l->open->checksums;
    struct strbuf all = no_entries();
    add_everything(&all, l);
    int64_t size = (int64_t)all.len;
    checksums->rewrite_at = DEAD_FACTOR * size + REWRITE_BYTES;

    int err = 0;
    bool is_useful = !checksums->size || checksums->size >= checksums->rewrite_at / 2;
    if (!checksums->size) {
        err = overwrite_file(l, all.s, all.len);
    } else if (is_useful) {
        char path[LOG_PATH];
        identity_checksums_path(l, path);
        bool released = release_for_rewrite(l);
        err = fs_write_atomic(log_fs(l), path, all.s, all.len);
        log_retake_state(l, released);
    }
    strbuf_free(&all);
    if (err || !is_useful) return err;

    checksums->size = size;
    l->checksums_written++;
    return 0;
}

/* A file that falls behind would report this node's own deletions as damage. */
static int give_up_file(struct log *l) {
    LOG_LIMITED(LOG_WARN, "storage", "%s: the disk is full, so its checksums are saved later", l->name);
    l->open->checksums.size = 0;

    /* The next start must miss the file, even if it was never written: it was to have the newest epochs. */
    l->checksums_written++;
    write_marks_note_checksums(l);
    logdir_update_manifest_soon(l->dir); /* nothing else knows the log start now */

    int err = overwrite_file(l, NULL, 0);
    return err == OE_NOSPC ? 0 : err;
}

/* Writes the entries, and after them what has changed. Frees them. */
static int save_with(struct log *l, struct strbuf *entries) {
    struct checksums *checksums = &l->open->checksums;
    ASSERT(log_is_locked(l) && log_has_turn(l));
    log_finish_rolls(l);
    checksums->touched_by_reader = false;
    if (l->on_disk && !l->deleted) add_changes(entries, l);
    bool is_needed = l->on_disk && !l->deleted && (entries->len || !checksums->size);

    int err = is_needed && checksums->size ? append_entries(l, entries) : 0;
    strbuf_free(entries);
    if (!is_needed) return 0;

    if (err == OE_NOTFOUND) {
        LOG_WARN("storage", "%s: its checksum file was removed or replaced, and is written again", l->name);
        loss_check_folder(l);
        checksums->size = 0;
        err = 0;
    }
    /* Only the file itself has both outcomes of a swap. */
    bool is_large = checksums->size >= checksums->rewrite_at && !this_thread.hurries && !checksums->swap_to;
    if (!err && (!checksums->size || is_large)) err = rewrite_if_useful(l);
    if (err) return err == OE_NOSPC ? give_up_file(l) : err;

    note_saved(l);
    write_marks_note_checksums(l);
    return 0;
}

int checksums_save(struct log *l) {
    struct strbuf entries = no_entries();
    return save_with(l, &entries);
}

int checksums_save_aborts(struct log *l, const struct segment *s) {
    struct strbuf entries = no_entries();
    checksum_file_add_aborts(&entries, s->base, s->sums.aborts);
    return save_with(l, &entries);
}

/* ---- rolls ---- */

bool checksums_can_take_roll(const struct log *l) {
    const struct checksums *checksums = &l->open->checksums;
    const struct segment *active = log_active(l);
    bool has_other_changes = checksums->dropped.n || checksums->swap_to || !l->open->epochs.saved ||
                             checksums->unsaved_from < active->base || active->is_changing;
    return checksums->size && checksums->size < checksums->rewrite_at && !has_other_changes && !l->deleted;
}

uint8_t *checksums_take_roll(struct log *l, size_t *len) {
    struct strbuf entries = no_entries();
    for (struct segment *s = log_active(l) - 1; s <= log_active(l); s++) {
        add_segment(&entries, l, s);
        s->unsaved = false;
    }
    checksum_file_add_commit(&entries, NULL);

    /* A reader may have touched an earlier segment while the new one was created. */
    struct checksums *checksums = &l->open->checksums;
    if (checksums->unsaved_from >= log_active(l)[-1].base) checksums->unsaved_from = INT64_MAX;
    checksums->size += (int64_t)entries.len;

    *len = entries.len;
    uint8_t *bytes = memcpy(xmalloc(entries.len), entries.s, entries.len);
    strbuf_free(&entries);
    return bytes;
}

/* ---- durability ---- */

bool checksums_have_durable_epochs(const struct log *l) {
    return l->open->epochs.saved && l->checksums_synced >= l->open->checksums.epochs_written;
}

/* A file that is gone reports nothing wrongly. */
static int sync_file(struct fs *fs, const char *path) {
    int err = fs_sync_file(fs, path);
    return err == OE_NOTFOUND ? 0 : err;
}

int checksums_save_durably(struct log *l) {
    char path[LOG_PATH];
    int err = checksums_save(l);
    if (err || !l->on_disk || l->checksums_synced == l->checksums_written) return err;

    identity_checksums_path(l, path);
    bool released = log_release_state(l);
    err = sync_file(log_fs(l), path);
    log_retake_state(l, released);
    if (err) return err;

    l->tagged_below = 0;
    checksums_note_tags(l, &l->open->epochs);
    return 0;
}

/* An epoch begins a second time if its batches were lost or deleted, or if a restored controller hands it out
 * again. A power cut could then keep the new batches together with the old tag. Batches at offset 0 also
 * replace the first tag. */
static bool may_replace_tag(const struct log *l) {
    const struct epochs *epochs = &l->open->epochs;
    if (!l->tagged_below || !l->open->checksums.size || !epochs->n) return false;

    return (uint32_t)epochs_latest(epochs) < l->tagged_below || !l->open->next_offset;
}

int checksums_save_new_epoch(struct log *l) {
    if (l->open->epochs.saved) return 0;
    if (!may_replace_tag(l)) return checksums_save(l);

    log_exclude_readers(l);
    int err = checksums_save_durably(l);
    if (err) l->open->epochs.saved = false; /* the next append has to try again */
    return err;
}

int checksums_sync(struct log *l) {
    char path[LOG_PATH];
    log_lock(l);
    bool is_needed = l->on_disk && !l->deleted && l->checksums_synced != l->checksums_written;
    struct logdir *d = l->dir;
    identity_checksums_path(l, path);
    log_unlock(l);

    int err = is_needed ? sync_file(d->fs, path) : 0;
    if (err) logdir_fail(d, err);
    return err;
}

/* ---- changes that the file must know of first ---- */

static void set_changing(struct log *l, int64_t from, int64_t to, bool is_changing) {
    struct log_open *o = l->open;
    for (struct segment *s = segment_from(l, from); o->count && s <= log_active(l) && s->base < to; s++) {
        if (s->base < from) continue;
        s->is_changing = is_changing;
        if (!is_changing) checksums_touch(l, s);
    }
}

int checksums_forget(struct log *l, int64_t from, int64_t to) {
    struct checksums *checksums = &l->open->checksums;
    ASSERT(from <= to);
    set_changing(l, from, to, true);
    if (from < checksums->swap_to && checksums->swap_from < to) checksums->swap_from = checksums->swap_to = 0;

    struct strbuf entries = no_entries();
    checksum_file_add_forget(&entries, from, to);
    int err = save_with(l, &entries);
    if (err) checksums_end_change(l, from, to);
    return err;
}

void checksums_end_change(struct log *l, int64_t from, int64_t to) { set_changing(l, from, to, false); }

int checksums_begin_swap(struct log *l, const struct segment *cleaned, uint32_t crc, int64_t to) {
    struct checksums *checksums = &l->open->checksums;
    ASSERT(!checksums->swap_to && cleaned->base < to && to <= log_active(l)->base);
    int err = checksums_save(l);
    if (err) return err;

    set_changing(l, cleaned->base, to, true);
    checksums->swap_from = cleaned->base;
    checksums->swap_to = to;

    struct strbuf entries = no_entries();
    checksum_file_add_successor(&entries, &(struct successor_record){record_of(l, cleaned), to, crc});
    return save_with(l, &entries);
}

int checksums_end_swap(struct log *l, int64_t from, int64_t to) {
    struct checksums *checksums = &l->open->checksums;
    struct strbuf entries = no_entries();
    if (checksums->swap_to) checksum_file_add_forget(&entries, from, to);
    checksums_end_change(l, from, to);

    int err = save_with(l, &entries);
    if (!err) checksums->swap_from = checksums->swap_to = 0;
    return err;
}

int checksums_allow_gap(struct log *l) {
    struct checksums *checksums = &l->open->checksums;
    checksums->gap_was_written = checksums->gaps_ahead = true;
    if (checksums->size && checksums->saved.gaps_ahead) return 0;

    log_exclude_readers(l);
    return checksums_save_durably(l);
}

void checksums_close_gaps(struct log *l) {
    struct log_open *o = l->open;
    if (!o->queued && !o->checksums.gap_was_written) o->checksums.gaps_ahead = false;
    o->checksums.gap_was_written = false;
}
