/* Private to the logdir*.c files: a log directory as they share it.
 *   logdir.c             open and close, the set of logs
 *   stored_logs.c        those of them that have a folder
 *   logdir_load.c        what is there when it is opened, and how far it may be believed
 *   logdir_checkpoint.c  the first change of a run, recovery points, starts, high watermarks, clean points
 *   manifest.c           the list of its logs, with a checksum; missing_logs.c, earlier_files.c
 *   stop_marker.c        how the last run has ended, and whose it was
 *   logdir_work.c        flushes that are due, idle logs, recovery in the background
 *   logdir_delete.c      logs that are deleted, put aside or replaced
 *   strays.c             logs that an earlier run has put aside
 *   logdir_watch.c       whether the disk answers, and the files are still there
 *   aside.c              bytes that were taken out of logs
 *   reserve.c            some room for the time when the disk is full */
#ifndef OTTLA_NODE_STORAGE_LOGDIR_INTERNAL_H
#define OTTLA_NODE_STORAGE_LOGDIR_INTERNAL_H

#include "base/hashmap.h"
#include "base/io/thread.h"
#include "base/metrics/histogram.h"
#include "base/metrics/wait_meter.h"
#include "base/random.h"
#include "base/strbuf.h"
#include "base/vec.h"
#include "node/storage/journal/journal_internal.h"
#include "node/storage/log_internal.h"
#include "node/storage/directory/logdir.h"
#include "node/storage/directory/manifest.h"
#include "node/storage/directory/write_marks.h"

#define LOCK_NAME ".lock"
#define RESERVE_NAME ".ottla-reserve"
#define METADATA_LOG "__cluster_metadata-0"

struct doomed {
    char *path; /* a directory, or the stem of a segment's files */
    int64_t due_ms;
    bool directory;
};

enum { GROUP_LOGS = 32 };

struct log_group {
    int number, count;
    struct log *logs[GROUP_LOGS];
    struct strbuf lines; /* their high watermarks; with `checkpointing`, like line_count */
    int line_count;
    _Atomic bool is_outdated;  /* the lines are */
    _Atomic bool is_unchecked; /* one of its logs was written since their files were last looked for */
};

struct stored_logs {
    VEC(struct log_group *) groups;
    int first_with_room;
    _Atomic size_t count;
};

struct logdir {
    struct mutex lock;
    struct fs *fs;
    char *path;
    struct file *lock_file;
    struct fs_stat lock_stat;
    struct write_marks write_marks;
    uint64_t lineage;                /* manifest.h */
    struct manifest_header manifest; /* as it was last written; with `checkpointing` */
    struct hashmap missing;          /* missing_logs.c: entries of the manifest, by name */
    struct mutex checkpointing;      /* one writer of the checkpoints and the manifest at a time */
    struct journal journal;
    struct open_files *files, *own_files; /* own: NULL when the owner has handed some over */
    const struct log_config *config;
    void (*on_offline)(void *owner, struct logdir *d, int err);
    void (*on_damage)(void *owner, struct logdir *d);
    void *owner;
    _Atomic int64_t damage_found, bytes_repaired;
    struct histogram flush_times;
    VEC(struct aside_file) aside;
    struct hashmap logs; /* by directory name */
    struct stored_logs stored;
    struct heap flushes; /* the logs that need a flush, by due time */
    int64_t idle_seen;   /* when all logs were looked at for idle ones, wall clock */
    size_t recover_at;   /* where in `logs` the next one to be verified is looked for */
    bool recovered_some; /* since that was at the beginning */
    /* Names of logs that are gone, but that the checkpoints on disk still list: those gone since the last
     * checkpoints began, and earlier ones. */
    struct hashmap gone, gone_before;
    VEC(struct log *) strays;
    VEC(struct doomed) doomed;
    struct random random;
    bool was_clean, whole;
    int64_t marked_epoch; /* by the marker of a clean stop */
    int64_t clean_epoch,
        broker_epoch;   /* before this start; now, as the next marker will have it. -1: not known */
    struct uuid asking; /* at the start: the incarnation whose registration was not answered; zero: none */
    struct uuid asked, marked_asked; /* likewise now, and in the marker of a clean stop */
    _Atomic bool offline, changing;
    _Atomic bool ids_may_be_shared; /* shared_ids.h */
    _Atomic bool left;              /* logdir_leave has begun */
    _Atomic int64_t verify_until;   /* monotonic, of a stop; 0: it runs */
    bool is_adopted;                /* its start has found no manifest that counts */
    bool has_earlier_files;         /* earlier_files.c; there may be some */
    _Atomic bool manifest_is_due;   /* logdir_update_manifest_soon */
    _Atomic bool stale;             /* checkpoints are missing, damaged, or name logs that were not found */
    _Atomic bool hangs;             /* logdir_watch.h */
    struct wait_meter writes;       /* logdir_watch.c */
    _Atomic int64_t stalled_ns;     /* logdir_watch.c: when a write was last slow; 0: it is quick again */
    _Atomic int64_t queued_bytes;   /* logdir_count_queued */
    int64_t allocated_after;        /* logdir_watch.c: the metadata log's end at that time */
    struct reserve *reserve;
    _Atomic bool marks_moved;          /* high watermarks, since they were written */
    int64_t looked_ms;                 /* wall clock: logs that were used since are looked for */
    _Atomic bool clean_points_changed; /* since they were written */
    struct mutex first_change;         /* logdir_begin_changes, which may wait for the disk */
    struct mutex clean_points;         /* one writer of the file at a time */
    struct mutex syncing;              /* logdir_sync_since: one at a time */
    _Atomic int64_t syncs_begun;       /* syncs of the whole file system begun in this run */
    int64_t syncs_done;                /* with `syncing` */
    /* logdir_delete.c */
    struct hashmap taken; /* names of logs that were given up, until the disk has forgotten them */
    struct cond name_freed;
    VEC(char *) renamed;   /* the taken names that the next logdir_end_deletes frees */
    _Atomic bool deleting; /* something was renamed since the last one */
};

/* With the directory's lock, or before anybody else knows it: NULL when there is none. */
struct log *logdir_get(struct logdir *d, const char *name);
/* Likewise; NULL: not a log's name. */
struct log *logdir_add(struct logdir *d, const char *name, const struct log_config *config);

/* The checkpoints on the disk may refer to a log with this name that is gone. With the directory's lock, or
 * before anybody else knows it. */
void logdir_add_gone(struct logdir *d, const char *name);
void logdir_free_gone(struct hashmap *gone);

/* logdir_find, and the log is held (logdir_release). */
struct log *logdir_find_held(struct logdir *d, const char *name);

/* All logs as they are now; their memory stays until they are unpinned. */
struct pinned {
    struct log **logs;
    size_t count;
};
struct pinned logdir_pin_all(struct logdir *d);
void logdir_unpin_all(struct pinned *p);

/* stored_logs.c. The first two need the directory's lock, and may be repeated. */
void stored_logs_add(struct logdir *d, struct log *l);
void stored_logs_remove(struct logdir *d, struct log *l);
void stored_logs_free(struct stored_logs *stored);
struct log_group *logdir_group(struct logdir *d, int number); /* NULL after the last one */
struct pinned logdir_pin_group(struct logdir *d, const struct log_group *group);
struct pinned logdir_pin_stored(struct logdir *d);

/* As logdir_checkpoint, when all logs are closed. */
int logdir_checkpoint_at_stop(struct logdir *d);

/* stop_marker.c */
struct stop_marker {
    bool exists;
    int64_t broker_epoch; /* -1: none */
    int64_t generation;   /* the manifest's generation; 0: another program wrote the marker */
    struct uuid asking;
};
/* Returns the marker if the last stop was clean, and says whether the manifest describes the directory. */
struct stop_marker stop_marker_judge(struct logdir *d, const struct manifest_header *manifest,
                                     const struct write_marks_past *past, bool *manifest_counts);
int stop_marker_write(struct logdir *d);
int stop_marker_remove(struct logdir *d); /* OE_NOTFOUND: there is none */

/* missing_logs.c. The first is for the start; the second adds them to a new manifest. */
void logdir_add_missing(struct logdir *d, const struct manifest_entry *entry);
void logdir_list_missing(struct logdir *d, struct strbuf *content);

/* earlier_files.c; all but the last at a start, when the logs are known. */
bool earlier_starts_are_damaged(struct logdir *d);
int earlier_segments_missed(struct logdir *d); /* returns how many logs miss one; they lack files then */
void earlier_read_oldest_times(struct logdir *d);
void earlier_files_remove(struct logdir *d);

/* Checkpoints, names and the marker of a clean stop, into a new d. */
int logdir_load(struct logdir *d, const struct logdir_options *options);

/* Is the path still the directory that was opened? */
bool logdir_is_in_place(struct logdir *d);
/* Are the files of a log that was used since then (wall clock) still there? If not, the log is damaged,
 * or the directory goes offline.
 * Without its lock. */
int logdir_look_for(struct logdir *d, struct log *l, int64_t since_ms);

void logdir_add_stray(struct logdir *d, const char *name);
void logdir_free_strays(struct logdir *d);

/* reserve_open: before the first file is written. reserve_keep refills the reserve and measures the disk:
 * from time to time on a worker, and after the last write. */
struct reserve *reserve_create(struct logdir *d);
void reserve_open(struct logdir *d);
void reserve_keep(struct logdir *d);
void reserve_free(struct reserve *r);
/* Has anybody tried to append since the last call? */
bool reserve_was_written(struct logdir *d);

/* Notes a file of the directory, if it is one that was put aside. Before anybody else knows the directory. */
void aside_found(struct logdir *d, const char *name);
/* Deletes those that are too old or too many. */
void aside_trim(struct logdir *d, int64_t now_ms);
void aside_free(struct logdir *d);

void logdir_free_names(struct logdir *d);

/* The files go when they are due. Takes the path. */
void logdir_doom(struct logdir *d, char *path, int64_t due_ms, bool directory);

#endif
