/* See loss.h. The marker .ottla-lacks says that a log lacks files. The manifest and the write marks repeat
 * that, because the folder may be what is lost. The marker .ottla-gaps says that a log's gaps are no damage,
 * whatever its policy says. */
#include "node/storage/repair/loss.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "node/storage/directory/logdir_internal.h"
#include "node/storage/repair/aside.h"
#include "node/storage/repair/damage_internal.h"
#include "node/storage/remote_part.h"

enum { BASE_DIGITS = 20 };

/* The second number of .ottla-lacks. Earlier versions take ONLY_IF_SHORTER for MUST_START_OVER. No single
 * flipped bit turns one of the other digits into it. */
enum { MUST_START_OVER = 0, HAS_STARTED_OVER = 1, ONLY_IF_SHORTER = 6 };

bool log_may_lack_records(const struct log *l) { return l->lacks_files || log_is_incomplete(l); }
bool log_lacks_files(const struct log *l) { return l->lacks_files; }
bool log_must_rebuild(const struct log *l) { return l->lacks_files && !l->rebuilding; }
bool log_loss_is_accepted(const struct log *l) { return log_is_incomplete(l) && l->damage->is_accepted; }

int64_t log_reached_offset(const struct log *l) {
    return l->lacks_files && l->reached > l->end ? l->reached : l->end;
}

/* The records before that offset may have been only in the page cache. */
bool log_has_flushed_all(const struct log *l) { return l->flushed_since >= 0 && l->end >= l->flushed_since; }
int64_t log_flushed_since(const struct log *l) { return l->flushed_since; }

void log_set_flushed_since(struct log *l, int64_t offset) {
    if (l->config->flush_messages == 1) l->flushed_since = offset;
}

void log_note_in_sync(struct log *l) {
    bool is_intact = (l->open || log_knows_offsets(l)) && !log_may_lack_records(l);
    if (is_intact && !log_has_flushed_all(l)) log_set_flushed_since(l, l->end);
}

/* ---- gaps ---- */

/* Where the file cannot be written, nothing else can. */
void log_keep_gap(struct log *l) {
    char path[LOG_PATH];
    if (l->has_gaps) return;
    log_exclude_readers(l);

    l->has_gaps = true;
    if (!marker_create(l, MARKER_GAPS, 0)) fs_sync_dir(log_fs(l), log_entry_path(l, "", path));
}

void log_forget_gaps(struct log *l) {
    ASSERT(!l->size && l->start == l->end);
    if (l->has_gaps) marker_remove(l, MARKER_GAPS);
    l->has_gaps = false;
}

/* ---- the state ---- */

int loss_save(struct log *l) {
    write_marks_note_lack(l);
    if (!l->lacks_files || !l->on_disk) return 0;
    log_exclude_readers(l);

    bool may_continue = l->rebuilding && !l->is_unconfirmed;
    return marker_write(l, MARKER_LACKS, l->reached, may_continue ? HAS_STARTED_OVER : MUST_START_OVER);
}

void loss_note(struct log *l, const char *why) {
    if (log_must_rebuild(l)) return;
    LOG_ERROR("storage", "%s lacks records, and does not lead until it has them again: %s", l->name, why);

    l->lacks_files = true;
    l->rebuilding = l->is_rebuilt = false;
    logdir_note_stored(l);
    loss_save(l); /* if that fails, the write marks and the manifest still know */
    logdir_count_damage(l->dir);
    logdir_tell_damage(l->dir);
}

bool log_survives_removals(struct log *l) {
    return l->on_disk && !l->deleted && !l->future && strcmp(l->name, METADATA_LOG) != 0 &&
           logdir_is_in_place(l->dir);
}

/* A link whose disk is gone stays as it is: the directory fails, and the records may return with the disk. */
static int restore_folder(struct log *l) {
    char dir[LOG_PATH];
    struct fs_stat st;
    log_path(l, dir);
    int err = fs_stat(log_fs(l), dir, &st);
    if (err != OE_NOTFOUND) return err;

    err = logdir_begin_changes(l->dir);
    if (!err) err = fs_mkdir(log_fs(l), dir);
    if (err) return err == OE_EXISTS ? OE_NOTFOUND : err;

    write_marks_remove(l);
    l->metadata = l->has_gaps = false;
    return write_marks_add(l);
}

int loss_note_removal(struct log *l) {
    log_exclude_readers(l);
    int err = log_survives_removals(l) ? restore_folder(l) : OE_NOTFOUND;
    if (err) return err;

    if (l->reached < l->end) l->reached = l->end;
    if (l->reached < l->written) l->reached = l->written;
    loss_note(l, "its folder, or a file in it, was removed");
    l->dir->stale = true;
    return loss_save(l);
}

int64_t loss_load(struct log *l) {
    if (log_knows_offsets(l) && l->lacks_files) return 0;

    /* An earlier version left it empty. If it is damaged, the log starts over once more. */
    struct marker_value saved;
    marker_read(l, MARKER_LACKS, &saved);
    if (saved.second == ONLY_IF_SHORTER && saved.first > 0) return saved.first;

    l->lacks_files = true;
    l->rebuilding = saved.second == HAS_STARTED_OVER;
    if (l->reached <= 0 && saved.first > 0) l->reached = saved.first;
    write_marks_note_lack(l);
    return 0;
}

static int remove_marker(const struct log *l) {
    char path[LOG_PATH];
    int err = marker_remove(l, MARKER_LACKS);
    if (!err) err = fs_sync_dir(log_fs(l), log_entry_path(l, "", path));
    return err == OE_NOTFOUND ? 0 : err;
}

int log_set_unconfirmed(struct log *l, bool unconfirmed) {
    ASSERT(log_is_locked(l));
    bool was_unconfirmed = l->is_unconfirmed;
    l->is_unconfirmed = unconfirmed;
    if (log_must_rebuild(l) || !l->on_disk) return 0;
    log_exclude_readers(l);

    int err;
    if (l->lacks_files)
        err = loss_save(l);
    else
        err = unconfirmed ? marker_write(l, MARKER_LACKS, l->end, MUST_START_OVER) : remove_marker(l);
    if (err && unconfirmed) l->is_unconfirmed = was_unconfirmed;
    return !err || err == OE_NOSPC ? err : log_failed(l, err, "changing .ottla-lacks");
}

void log_note_lost_end(struct log *l, int64_t end, const char *why) {
    if (l->reached < end) l->reached = end;
    loss_note(l, why);
}

int log_confirm_end(struct log *l) {
    log_exclude_readers(l);
    int err = logdir_sync(l->dir, logdir_next_sync(l->dir));
    return err ? err : log_set_unconfirmed(l, false);
}

int log_note_caught_up(struct log *l) {
    ASSERT(log_is_locked(l));
    if (!l->lacks_files) return 0;
    log_exclude_readers(l);

    /* An unconfirmed log keeps its marker, which says already that it must start over. */
    int err = logdir_begin_changes(l->dir);
    if (!err && !l->is_unconfirmed) err = remove_marker(l);
    if (err) return log_failed(l, err, "ending a rebuild");

    l->lacks_files = l->rebuilding = l->is_rebuilt = false;
    l->reached = 0;
    write_marks_note_lack(l);
    l->dir->stale = true; /* the manifest would have the next start repeat all this */
    return 0;
}

/* ---- a copy in the place of a folder that is gone ---- */

int loss_expect_end(const struct log *copy, int64_t end) {
    struct marker_value saved;
    int err = marker_read(copy, MARKER_LACKS, &saved);
    bool lacks_files = err != OE_NOTFOUND && saved.second != ONLY_IF_SHORTER;
    return marker_write(copy, MARKER_LACKS, saved.first > end ? saved.first : end,
                        lacks_files ? MUST_START_OVER : ONLY_IF_SHORTER);
}

int loss_judge_end(struct log *l, int64_t expected) {
    if (l->end < expected)
        log_note_lost_end(l, expected, "its folder is gone, and the copy that replaces it is shorter");
    l->dir->stale = true;
    if (l->lacks_files) return 0;

    int err = logdir_begin_changes(l->dir);
    return err ? err : remove_marker(l);
}

/* ---- segments that somebody else has put into the folder ---- */

struct strangers {
    const struct log *log;
    VEC(char *) names;
    bool has_segment;
};

/* Files that the log is deleting or writing have longer suffixes, or the base of one of its segments. */
static void note_stranger(void *to, const char *name, bool is_dir) {
    struct strangers *found = to;
    const char *suffix = name + strspn(name, "0123456789");
    if (is_dir || suffix - name != BASE_DIGITS || *suffix != '.' || strchr(suffix + 1, '.')) return;

    int64_t base = strtoll(name, NULL, 10);
    if (log_find_segment(found->log, base) && strcmp(suffix, ".snapshot") != 0) return;
    vec_push(&found->names, xstrdup(name));
    found->has_segment |= !strcmp(suffix, ".log");
}

static int find_strangers(const struct log *l, struct strangers *found) {
    char dir[LOG_PATH];
    *found = (struct strangers){.log = l};
    log_path(l, dir);
    return l->on_disk ? fs_list(log_fs(l), dir, note_stranger, found) : 0;
}

static void free_strangers(struct strangers *found) {
    vec_each (name, &found->names) free(*name);
    vec_free(&found->names);
}

void loss_check_folder(struct log *l) {
    struct strangers found;
    log_exclude_readers(l);
    if (!find_strangers(l, &found) && found.has_segment && l->replicated)
        loss_note(l, "its folder has segments that this node has not put there");
    free_strangers(&found);
}

/* And all snapshots. The next recovery would take these files for parts of the rebuilt log. */
static int remove_strangers(struct log *l) {
    ASSERT(log_must_rebuild(l));
    char path[LOG_PATH];
    struct strangers found;
    int err = find_strangers(l, &found);
    if (!err && found.names.n) err = logdir_begin_changes(l->dir);

    for (int i = 0; !err && i < found.names.n; i++) {
        err = fs_unlink(log_fs(l), log_entry_path(l, found.names.at[i], path));
        if (err == OE_NOTFOUND) err = 0;
    }
    free_strangers(&found);
    return err == OE_NOTFOUND ? 0 : err;
}

/* ---- the two ways out ---- */

int log_rebuild(struct log *l, int64_t leader_end, int64_t now_ms) {
    int err = log_open(l, now_ms);
    if (err || !l->lacks_files) return err;
    log_exclude_readers(l);

    /* Only the manifest, which has the old end, protects a log without a folder until the file is there. */
    if (!l->rebuilding) {
        log_put_aside(l, log_start_offset(l), now_ms, "the log is rebuilt");
        log_await_flush(l);
        err = remove_strangers(l);
        if (err) return log_failed(l, err, "rebuilding");
        err = log_truncate_fully(l, 0, now_ms);
        if (err) return err;
        l->is_unconfirmed = false;
    }

    l->rebuilding = true;
    l->reached = leader_end;
    l->has_rebuild_end = true;
    l->is_rebuilt = false;
    err = loss_save(l);
    return err ? log_failed(l, err, "rebuilding") : 0;
}

static bool has_come_far_enough(const struct log *l) {
    return l->lacks_files && l->rebuilding && l->has_rebuild_end && !l->deleted && l->end >= l->reached;
}

static bool has_flushed_far_enough(const struct log *l) {
    return has_come_far_enough(l) && l->recovery_point >= l->reached;
}

static bool flush_rebuilt(struct log *l, int64_t now_ms) {
    log_lock(l);
    bool is_due = has_come_far_enough(l);
    log_unlock(l);
    if (!is_due || log_flush(l, now_ms)) return false;

    log_lock(l);
    bool is_rebuilt = l->is_rebuilt = has_flushed_far_enough(l);
    log_unlock(l);
    return is_rebuilt;
}

static void end_rebuild(struct log *l) {
    log_lock(l);
    bool is_due = l->is_rebuilt && has_flushed_far_enough(l);
    if (is_due && !log_note_caught_up(l)) LOG_INFO("storage", "%s is complete again", l->name);
    log_unlock(l);
}

/* The manifest comes first. With an older one, a power cut would make a replica lack files again, after
 * elections have begun to count on it. */
void logdir_end_rebuilds(struct logdir *d, struct log *const *logs, int count, int64_t now_ms) {
    bool is_any_rebuilt = false;
    for (int i = 0; i < count; i++) is_any_rebuilt |= flush_rebuilt(logs[i], now_ms);
    if (!is_any_rebuilt || logdir_checkpoint(d)) return;

    for (int i = 0; i < count; i++) end_rebuild(logs[i]);
}

/* Somebody has put the folder back while the node runs. Only a start reads it. */
static bool has_unread_folder(const struct log *l) {
    char dir[LOG_PATH];
    struct fs_stat st;
    log_path(l, dir);
    return !l->on_disk && !fs_stat(log_fs(l), dir, &st);
}

int log_accept_loss(struct log *l, int64_t now_ms) {
    int err = log_open(l, now_ms);
    if (err) return err;
    if (log_is_incomplete(l)) l->damage->is_accepted = true;
    if (!l->lacks_files) return 0;
    log_exclude_readers(l);

    if (has_unread_folder(l)) {
        LOG_LIMITED(LOG_ERROR, "storage",
                    "%s: the loss is not accepted, because its folder is back: restart the node", l->name);
        return OE_EXISTS;
    }

    int64_t reached = log_reached_offset(l);
    LOG_WARN("storage", "%s: the loss is accepted: the log keeps what is left, and continues at offset %lld",
             l->name, (long long)reached);
    if (!l->size && l->config->remote_storage) {
        /* A start at that offset would give up the remote records too. Its leader continues from them
         * (R-260). */
        err = log_start_over(l, &(struct lineage){.start = log_start_offset(l), .local_start = reached}, NULL,
                             0, now_ms);
    } else if (!l->size) {
        err = log_truncate_fully(l, reached, now_ms);
    } else {
        log_keep_gap(l);
        if (reached > l->end) err = log_skip_to(l, reached, now_ms);
    }
    if (!err) err = logdir_sync(l->dir, logdir_next_sync(l->dir));
    if (err) return err;

    l->is_unconfirmed = false;
    return log_note_caught_up(l);
}
