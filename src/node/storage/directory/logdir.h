/* One of log.dirs: its logs, checkpoints, marker of a clean stop, lock, and what is to be deleted later
 * (LogManager, LogDirFailureChannel).
 *
 * Thread: logdir_* may be called from any thread unless said otherwise; a logdir has its own mutex, taken
 * before any log's. A directory that fails goes offline as a whole and stays so; the others keep working. */
#ifndef OTTLA_NODE_STORAGE_LOGDIR_H
#define OTTLA_NODE_STORAGE_LOGDIR_H

#include <stdbool.h>
#include <stdint.h>

#include "base/io/fs/file.h"
#include "base/metrics/histogram.h"
#include "base/uuid.h"
#include "node/storage/log.h"

struct logdir;

/* meta.properties, version 1 (and 0 when it has no directory.id). */
struct meta_properties {
    int version;
    char cluster_id[128];
    int32_t node_id;
    struct uuid directory_id; /* zero: none */
};
int meta_properties_read(struct fs *fs, const char *dir,
                         struct meta_properties *m); /* OE_NOTFOUND, OE_MALFORMED, … */
int meta_properties_write(struct fs *fs, const char *dir, const struct meta_properties *m);
/* A checksum of the cluster id and the node id. */
uint32_t meta_properties_owner(const struct meta_properties *m);
/* Reconstructs the directory's meta.properties from its manifest, if that shows that it belongs to the same
 * node as `sibling`. 0, or OE_NOTFOUND. */
int meta_properties_recall(struct fs *fs, const char *dir, const struct meta_properties *sibling,
                           struct meta_properties *m);

struct logdir_options {
    struct fs *fs;
    const char *path;                       /* copied */
    const struct log_config *config;        /* the logs' default until log_set_config; borrowed */
    const struct meta_properties *identity; /* for the manifest; may be NULL */
    int64_t now_ms;
    int64_t journal_bytes;    /* the most that its journal takes (journal.h); 0: it has none */
    struct open_files *files; /* shared by the directories of a node (open_files.h); NULL: its own */
    /* Shared by the directories of a node while they are opened, one after the other; may be NULL. They may
     * be on one file system, which reports failed writes only to the first of them. */
    bool *writes_failed;
    void (*on_offline)(void *owner, struct logdir *d,
                       int err); /* once, on the thread that met the error; no locks of ours may
                                    be taken in it: post a message */
    /* A log needs a repair (node/storage/repair/damage.h). Any thread, with that log's lock: post a message.
     * May be NULL. */
    void (*on_damage)(void *owner, struct logdir *d);
    void *owner;
};

/* Takes the lock, reads checkpoints and the names of the partitions, nothing of the logs. Creates the
 * directory if it is missing. OE_AGAIN: another process holds it. */
int logdir_open(const struct logdir_options *o, struct logdir **d);
/* Stands in for a directory that cannot be read now: it is empty, and offline because of `err`. */
struct logdir *logdir_open_offline(const struct logdir_options *o, int err);
/* A clean stop: closes all logs (flushed), writes checkpoints and the marker. Where a crash has left very
 * many logs that are still unverified, there is no marker, and the next run continues to verify them. Frees
 * everything. Call it on the owner's thread, when no other thread uses the directory. */
int logdir_close(struct logdir *d, int64_t now_ms);
/* A clean stop while threads that hang may still use the directory: it is offline for all but the caller, and
 * nothing is freed, so the process must end afterwards. False: it stays as after a kill. */
bool logdir_leave(struct logdir *d, int64_t now_ms);
/* Frees it without writing anything, which leaves the files as a kill would. For tests and for a directory
 * that is offline. */
void logdir_abandon(struct logdir *d);

const char *logdir_path(const struct logdir *d);
bool logdir_is_offline(const struct logdir *d);
/* Its disk has too little room for clients' records, so log_append refuses them (reserve.h). */
bool logdir_is_full(const struct logdir *d);
/* Takes it offline by hand (a failed meta.properties, a test). */
void logdir_fail(struct logdir *d, int err);
/* Since it was opened: ranges that were found damaged, and bytes that were replaced by intact ones. */
int64_t logdir_damage_found(const struct logdir *d);
int64_t logdir_bytes_repaired(const struct logdir *d);
/* How long the flushes of its logs and the syncs of its journal have taken. Any thread. */
const struct histogram *logdir_flush_times(const struct logdir *d);
bool logdir_was_clean(const struct logdir *d);
/* Was all that the previous run wrote still there at this start? Not after a power cut. */
bool logdir_kept_all_writes(const struct logdir *d);
/* The epoch that the broker had when it stopped without losing anything: cleanly, or killed on a machine that
 * has run on since (KIP-966: the controller compares it); -1: not known. The setter gives the epoch for
 * logdir_close's marker; call it before the last log is closed. It is saved at once, in case of a kill. */
int64_t logdir_clean_epoch(const struct logdir *d);
void logdir_set_broker_epoch(struct logdir *d, int64_t epoch);
/* The incarnation of the broker that has asked to be registered since it had that epoch, and was killed
 * before it had an answer; zero: none. The setter records a new one. */
struct uuid logdir_asking(const struct logdir *d);
void logdir_set_asking(struct logdir *d, const struct uuid *incarnation);

/* A log by its directory name ("topic-0"); NULL when there is none. The pointer is good until
 * logdir_begin_delete. */
struct log *logdir_find(struct logdir *d, const char *name);
/* Calls `each` for all logs except strays and those to be deleted. It must not add or remove logs. */
void logdir_each(struct logdir *d, void (*each)(void *to, struct log *l), void *to);
size_t logdir_count(struct logdir *d);
/* A new log, in memory: its directory and files come with its first append. OE_EXISTS, OE_INVALID (an invalid
 * name). */
int logdir_create_log(struct logdir *d, const char *topic, int32_t partition, const struct uuid *topic_id,
                      const struct log_config *config, struct log **l);
/* Renames its directory to …-delete and forgets it; its files are deleted after file.delete.delay.ms. The log
 * must not be used any more, except that a log_flush() may still run, which then returns OE_OFFLINE.
 * logdir_end_deletes waits for the disk once for many logs. Only then are the deletions durable; no directory
 * with one of these names is created before that. */
int logdir_begin_delete(struct log *l, int64_t now_ms);
int logdir_end_deletes(struct logdir *d);
/* The memory of a log that is deleted or put aside stays until it is released as often as it was held. Any
 * thread. */
void logdir_hold(struct log *l);
void logdir_release(struct log *l);
/* As logdir_begin_delete, but with -stray, and never deleted: a partition that the metadata does not place
 * here. */
int logdir_stray_log(struct log *l);
/* Restores the log of that name and topic that an earlier run has put aside. NULL: there is none.
 * The directory must not have a log of that name. Call logdir_end_deletes afterwards. On the thread that
 * starts the node, or later on the control thread. lost_end: as for log_move_promote. */
struct log *logdir_take_back(struct logdir *d, const char *name, const struct uuid *topic, int64_t lost_end);

/* If this directory had a log of that name and topic with records, and its folder is gone: an empty log that
 * lacks files (node/storage/repair/loss.h). Otherwise NULL. Call it only if no directory has the log. */
struct log *logdir_revive_log(struct logdir *d, const char *name, const struct uuid *topic);
/* The end offset that such a log had reached; 0: there is none. */
int64_t logdir_missing_end(struct logdir *d, const char *name, const struct uuid *topic);
/* Call it once all replicas have their logs: other folders that are gone no longer count as lost. */
void logdir_forget_missing(struct logdir *d);

/* Closes logs not used since `idle_before` (0: none); writes checkpoints if there were none, or they named
 * logs that are gone. On a worker. */
void logdir_tidy(struct logdir *d, int64_t now_ms, int64_t idle_before);
/* Deletes the files that are due, and returns when the next are (INT64_MAX: there are none). On a worker,
 * after logdir_tidy. */
int64_t logdir_delete_due(struct logdir *d, int64_t now_ms);
/* The earliest log_flush_due of its logs. Any thread; never blocks. */
int64_t logdir_next_flush(struct logdir *d);
/* Takes a log that is due now or very soon, for log_flush_taken; NULL: there is none. Never blocks. */
struct log *logdir_take_flush(struct logdir *d, int64_t now_ms);
/* Flushes it, or hands its bytes to the disk, and gives it back. On a worker; several may run at once. */
void log_flush_taken(struct log *l, int64_t now_ms);
/* Writes recovery-point-offset-checkpoint and Kafka's other checkpoints, then the manifest. On a worker,
 * without any log's lock. */
int logdir_checkpoint(struct logdir *d);
/* Writes replication-offset-checkpoint alone, if a high watermark has moved since. Not synced: a lower one is
 * harmless, and what a killed process has written is there. Also writes the manifest, if it lacks a
 * new log or log start. On a worker. */
int logdir_checkpoint_marks(struct logdir *d);
/* Writes only the manifest, in the same case. That needs no new blocks. An error takes the directory offline.
 * On a worker. */
void logdir_update_manifest(struct logdir *d);
bool logdir_marks_moved(const struct logdir *d);
/* Takes the directory offline if its files were deleted, or another disk was mounted over them: writes then
 * continue without an error, but nobody finds them afterwards. logdir_checkpoint_marks checks the logs that
 * are written to; this checks the directory itself, the metadata log, and the room on its disk. On a worker,
 * every few seconds. */
int logdir_look(struct logdir *d);
/* Recovers logs that a crash left unverified: at least one, and more until `until_ms` (monotonic). True while
 * there are more. On a worker. */
bool logdir_recover_some(struct logdir *d, int64_t now_ms, int64_t until_ms);

#endif
