/* What a log directory contains when it is opened, and how far that can be trusted (LogManager.loadLogs).
 * The offsets come from the manifest, or from Kafka's checkpoints if another program has run here
 * (stop_marker.c). A journal is replayed first. Nothing else is written, and of the logs only the names are
 * read. The rest is read when they are used, or by logdir_recover_some. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "base/io/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "node/storage/directory/checkpoint.h"
#include "node/storage/directory/logdir_internal.h"
#include "node/storage/repair/damage_internal.h"

struct opening {
    struct logdir *d;
    int64_t now_ms;
    struct write_marks_past past;
    struct manifest manifest;
    bool manifest_counts;
    int less;         /* logs of which something is missing */
    const char *name; /* the name of the first such log */
};

/* How far its files may be believed: see write_marks.h. */
static enum log_trust find_trust(struct opening *o, struct log *l, uint64_t inode) {
    enum log_left found = write_marks_enter(l, inode, o->d->was_clean, &o->past);
    /* Kafka closes the metadata log after it has written the marker. */
    if (o->d->was_clean || found == LEFT_UNCHANGED)
        return strcmp(l->name, METADATA_LOG) ? TRUST_ALL : TRUST_WRITES;
    if (found == LEFT_WHOLE) return TRUST_WRITES;
    if (found == LEFT_SHORT && !o->less++) o->name = l->name;
    if (found != LEFT_UNKNOWN) o->d->whole = false;
    return TRUST_FLUSHED;
}

static void see_directory(void *to, const struct fs_entry *e) {
    struct opening *o = to;
    const char *name = e->name;
    if (!e->is_dir) {
        aside_found(o->d, name);
        return;
    }
    if (name_has_suffix(name, "-delete")) {
        int64_t due = o->now_ms + o->d->config->file_delete_delay_ms;
        logdir_doom(o->d, xasprintf("%s/%s", o->d->path, name), due, true);
        return;
    }
    if (name_has_suffix(name, "-stray")) {
        logdir_add_stray(o->d, name);
        return;
    }
    if (!strcmp(name, "remote-log-index-cache") || !strcmp(name, "lost+found")) return;
    struct log *l = logdir_add(o->d, name, o->d->config);
    if (!l) {
        LOG_WARN("storage", "%s/%s is not a partition directory and is left alone", o->d->path, name);
        return;
    }
    l->on_disk = true;
    stored_logs_add(o->d, l);
    l->trust = (uint8_t)find_trust(o, l, e->inode);
    l->unverified = l->trust != TRUST_ALL;
    l->must_be_read = l->trust == TRUST_FLUSHED;
    l->writes_were_kept |= o->d->was_clean;
}

/* Kafka's checkpoint names a copy as the log that it will be. */
static bool has_copy(const struct logdir *d, const char *name) {
    size_t n = strlen(name);
    hashmap_each (const struct log, l, &d->logs)
        if (l->future && !strncmp(l->name, name, n) && l->name[n] == '.') return true;
    return false;
}

static void set_recovery_point(struct log *l, int64_t offset) {
    l->recovery_point = offset;
    if (l->known_offsets == OFFSETS_UNKNOWN) l->end = offset;
    /* A clean stop has flushed everything. 0 may only say that an earlier checkpoint was missing. */
    if (l->trust == TRUST_ALL && offset > 0) l->known_offsets = END_KNOWN;
}

static void miss_log(struct logdir *d, const struct manifest_entry *entry) {
    logdir_add_gone(d, entry->name);
    if (has_copy(d, entry->name)) return;
    logdir_add_missing(d, entry);
    if (!d->was_clean || entry->lacks_files) return;

    /* Somebody has removed it, and others may rely on this broker for its records. */
    LOG_WARN("storage", "%s/%s no longer exists: the controller treats this as a crash", d->path,
             entry->name);
    d->clean_epoch = -1;
}

/* ---- Kafka's checkpoints ---- */

static void see_recovery_point(void *to, const char *name, int64_t offset) {
    struct log *l = logdir_get(to, name);
    if (l && offset >= 0) set_recovery_point(l, offset);
    if (l) return;

    struct manifest_entry entry = {.recovery_point = offset, .end = offset, .clean_point = -1, .oldest = -1};
    snprintf(entry.name, sizeof entry.name, "%s", name);
    miss_log(to, &entry);
}
static void see_start(void *to, const char *name, int64_t offset) {
    struct log *l = logdir_get(to, name);
    if (!l) logdir_add_gone(to, name);
    if (!l || offset < 0) return;
    l->start = offset;
    l->start_inside = true;
}
static void see_high_watermark(void *to, const char *name, int64_t offset) {
    struct log *l = logdir_get(to, name);
    if (!l) logdir_add_gone(to, name);
    if (l && offset >= 0) l->high_watermark = offset;
}
static void see_clean_point(void *to, const char *name, int64_t offset) {
    struct log *l = logdir_get(to, name);
    if (l && offset >= 0) l->clean_point = offset;
}

/* Without its checkpoint a log is recovered from its beginning, which is right but slow. */
static int read_checkpoint(struct logdir *d, const char *file,
                           void (*each)(void *to, const char *name, int64_t offset)) {
    int err = checkpoint_read(d->fs, d->path, file, each, d);
    if (err != OE_CORRUPT) return err;
    d->stale = true;
    LOG_WARN("storage", "%s/%s is damaged; the missing entries are recovered from the logs", d->path, file);
    return 0;
}

static int read_starts(struct logdir *d) {
    if (!earlier_starts_are_damaged(d)) return read_checkpoint(d, LOG_STARTS, see_start);

    d->stale = true;
    LOG_ERROR("storage",
              "%s/" LOG_STARTS
              " is damaged: each log starts with its first segment, so deleted records may be read again",
              d->path);
    return 0;
}

/* A directory whose .ottla-boot names a boot was written by a version that does not mark restarted logs
 * (log_begin_anew). What its checkpoints say may be about a deleted log of the same name: they are older than
 * this one then. */
static void forget_former_logs(struct logdir *d) {
    struct fs_stat written, made;
    char path[LOG_PATH + 32];
    snprintf(path, sizeof path, "%s/" LOG_STARTS, d->path); /* the first of them */
    if (fs_stat(d->fs, path, &written)) return;
    hashmap_each (struct log, l, &d->logs) {
        if (l->trust == TRUST_ALL || (!l->start && !l->recovery_point && !l->high_watermark)) continue;
        snprintf(path, sizeof path, "%s/%s/partition.metadata", d->path, l->name);
        if (fs_stat(d->fs, path, &made) || made.mtime_ms <= written.mtime_ms) continue;
        l->start = l->end = l->written = l->recovery_point = l->high_watermark = 0;
        l->start_inside = false;
    }
}

static int read_checkpoints(struct logdir *d, const struct opening *o) {
    int err = read_checkpoint(d, RECOVERY_POINTS, see_recovery_point);
    if (!err) err = read_starts(d);
    if (!err) err = read_checkpoint(d, HIGH_WATERMARKS, see_high_watermark);
    if (!err) err = read_checkpoint(d, CLEAN_POINTS, see_clean_point);
    if (err) return err;

    if (d->was_clean) earlier_read_oldest_times(d);
    if (o->past.older) forget_former_logs(d);
    d->is_adopted = d->has_earlier_files = true;
    d->stale = true;

    int lacking = earlier_segments_missed(d);
    if (!lacking) return 0;
    LOG_WARN("storage", "%s: %d partitions lack segments: the controller treats this as a crash", d->path,
             lacking);
    d->whole = false;
    d->clean_epoch = -1;
    return 0;
}

/* ---- the manifest ---- */

static void take_entry(struct log *l, const struct manifest_entry *entry) {
    set_recovery_point(l, entry->recovery_point);
    l->listed_id = entry->topic_id;
    l->start = entry->start;
    l->has_listed_start = entry->checksums_written > 0; /* an adopted log's is 0 until it is opened */
    l->start_inside = entry->start_inside;
    l->high_watermark = entry->high_watermark;
    l->clean_point = entry->clean_point;
    l->replicated = entry->replicated; /* after a crash the log is recovered before it gets its role */
    l->had_open_txns = entry->had_open_txns;
    if (l->dir->was_clean) l->oldest = entry->oldest;

    /* The write marks have the sequence of a log that was used. */
    if (!l->checksums_written) l->checksums_written = entry->checksums_written;
    l->checksums_synced = entry->checksums_synced;

    /* Write marks know better. If the folder is back, that shows when the log is opened. */
    if (entry->lacks_files && (l->dir->was_clean || !l->writes_were_kept)) l->lacks_files = true;
    if (!l->lacks_files) return;
    l->reached = entry->end;
    l->unverified = true; /* so that it is opened soon */
    logdir_count_damage(l->dir);
}

static void check_clean_point(void *to, const char *name, int64_t offset) {
    struct logdir *d = to;
    const struct log *l = logdir_get(d, name);
    if (!l || l->clean_point != offset) d->clean_points_changed = true;
}

/* Apache Kafka may be the next to read them. */
static void check_checkpoints(struct logdir *d) {
    if (checkpoint_read(d->fs, d->path, CLEAN_POINTS, check_clean_point, d)) d->clean_points_changed = true;
    bool differ = checkpoint_crc(d->fs, d->path, RECOVERY_POINTS) != d->manifest.recovery_points_crc ||
                  checkpoint_crc(d->fs, d->path, LOG_STARTS) != d->manifest.log_starts_crc;
    if (differ && d->was_clean)
        LOG_WARN("storage", "%s: a checkpoint file differs from the manifest, and is written again", d->path);
    if (differ || d->clean_points_changed) d->stale = true;
}

static int read_manifest(struct logdir *d, struct opening *o) {
    struct manifest_entry entry;
    while (manifest_next(&o->manifest, &entry)) {
        struct log *l = logdir_get(d, entry.name);
        if (l)
            take_entry(l, &entry);
        else
            miss_log(d, &entry);
    }

    if (o->manifest.needs_writing) d->stale = true;
    check_checkpoints(d);

    /* These are written more often than the manifest. */
    return d->was_clean ? 0 : read_checkpoint(d, HIGH_WATERMARKS, see_high_watermark);
}

/* ---- the whole ---- */

static const char *describe(const struct logdir *d, const struct opening *o) {
    return d->was_clean    ? "stopped cleanly"
           : o->past.holds ? "the process had ended early"
                           : "not stopped cleanly";
}

/* What was promised to others may be missing: they must not wait for it. */
static void say_what_is_missing(struct logdir *d, const struct opening *o, int gone) {
    if (gone) LOG_WARN("storage", "%s: %d partition directories are missing or were replaced", d->path, gone);
    if (o->less)
        LOG_WARN("storage",
                 "%s: files of %d partitions are missing or shorter than they were, starting with %s",
                 d->path, o->less, o->name);
    if (!gone && !o->less) return;
    LOG_WARN("storage", "%s: the controller treats this as a crash that lost records", d->path);
    d->whole = false;
    d->clean_epoch = -1;
}

/* A write that the process before has completed may still have failed in the background. */
static void distrust_failed_writes(struct logdir *d, struct write_marks_past *past, bool *writes_failed) {
    bool failed = file_sync_fs(d->lock_file) != 0;
    if (writes_failed) failed = *writes_failed |= failed;
    if (!failed) return;

    LOG_WARN("storage",
             "%s: some writes to its disk have failed: the logs are recovered as after a power cut", d->path);
    past->failed = true;
    past->epoch = -1;
}

static int list_logs(struct logdir *d, struct opening *o) {
    write_marks_create(d);
    write_marks_set_unmarked(d, !d->was_clean);
    d->whole = d->was_clean || (o->past.holds && !o->past.failed);
    d->asking = o->past.asking;
    /* A run that has changed nothing here and was killed has left the marker of the one before. */
    if (!d->was_clean || o->past.epoch > d->clean_epoch) d->clean_epoch = o->past.epoch;
    if (o->past.epoch < d->clean_epoch) d->asking = (struct uuid){0}; /* another program has had one since */
    if (d->was_clean && d->clean_epoch == d->marked_epoch && uuid_is_zero(&d->asking))
        d->asking = d->marked_asked;
    int err = fs_list_entries(d->fs, d->path, see_directory, o);
    int gone = write_marks_begin(d, &o->past);
    if (!err && !d->was_clean) say_what_is_missing(d, o, gone);
    return err;
}

/* Finds out how the last run has ended, and whether the manifest and the checksums count. */
static void judge_last_run(struct logdir *d, struct opening *o) {
    struct stop_marker marker = stop_marker_judge(d, &o->manifest.header, &o->past, &o->manifest_counts);
    d->was_clean = marker.exists;
    d->clean_epoch = d->marked_epoch = marker.broker_epoch;
    d->marked_asked = marker.asking;

    /* A new manifest must be newer than any copy or marker that is left. */
    d->manifest = o->manifest.header;
    if (d->manifest.generation < marker.generation) d->manifest.generation = marker.generation;
    if (o->manifest_counts)
        d->lineage = o->manifest.header.lineage;
    else if (!d->was_clean && o->past.lineage) /* that run was killed before its first manifest */
        d->lineage = o->past.lineage;
    else
        d->lineage = (clock_entropy() ^ o->manifest.header.lineage * 31) | 1;
}

static int load_logs(struct logdir *d, struct opening *o, const struct logdir_options *options) {
    write_marks_load(d, &o->past);
    judge_last_run(d, o);
    if (options->identity) {
        d->manifest.directory_id = options->identity->directory_id;
        d->manifest.owner = meta_properties_owner(options->identity);
    }
    if (!d->was_clean && o->past.holds) distrust_failed_writes(d, &o->past, options->writes_failed);

    /* A marker beside a journal was left by another broker, which has recovered the logs its own way. */
    struct journal_ends ends = {0};
    bool whole = d->was_clean || (o->past.holds && !o->past.failed);
    int err = journal_replay(d, whole, options->writes_failed, &ends);
    if (err)
        write_marks_free_past(&o->past);
    else
        err = list_logs(d, o);
    journal_tell_ends(d, &ends, o->manifest_counts);
    if (err) return err;

    return o->manifest_counts ? read_manifest(d, o) : read_checkpoints(d, o);
}

int logdir_load(struct logdir *d, const struct logdir_options *options) {
    struct opening o = {.d = d, .now_ms = options->now_ms};
    int err = manifest_read(d->fs, d->path, &o.manifest);
    if (!err) err = load_logs(d, &o, options);
    manifest_free(&o.manifest);
    if (err) return err;

    /* The metadata log is needed before any metadata could ask for it. */
    logdir_revive_log(d, METADATA_LOG, &(struct uuid){0});

    if (d->gone.count) d->stale = true;
    d->asked = d->asking;
    d->broker_epoch = d->clean_epoch; /* it may be stopped before it is registered again */
    write_marks_set_epoch(d, d->clean_epoch, &d->asking);            /* or killed */
    bool fresh = d->logs.count == 1 && logdir_find(d, METADATA_LOG); /* formatted, or nothing but that */
    bool unknown = !d->was_clean && !o.past.holds;
    if (!d->logs.count || (fresh && unknown)) return 0;
    LOG_INFO("storage", "%s: %zu partitions, %s", d->path, d->logs.count, describe(d, &o));

    /* The machine may have run on, so recovery would read bytes that are only in the page cache. It is told
     * by the disk what has failed until now, and must not hear of that at a later sync. */
    if (unknown && file_sync_fs(d->lock_file) && options->writes_failed) *options->writes_failed = true;
    return 0;
}
