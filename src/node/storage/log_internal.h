/* Private to storage/: the parts of a log. See log.h for the contract and the files for their parts:
 *   log.c        open, close, offsets            append.c     validate, queue, write
 *   flush.c      group commit                    read.c       slices
 *   lookup.c     times                           change.c     truncate, retain
 *   recover*.c   from files to a log             segment*.c   one segment; index.c
 *   identity.c   which topic it is of            remote_part.c     a remote part; export.c
 *   open_files.c how many of them are open       writeback.c  so that a flush has little to do
 *   log_lock.c   its turn and state lock         markers.c    small files that record its state
 *   figures.c    its size while it is closed     roll.c       from one segment to the next
 * README.md has the folders.
 *
 * Invariants of an open log, asserted by log_check:
 *  1. segments are ascending by base, the last one is active; the next one's base ≥ the end of the one
 *     before.
 *  2. start ≤ end ≤ next; high watermark in [start, end]; recovery point ≤ end.
 *  3. what is queued fits into the active segment and is not visible: end moves only after it is written.
 *  4. an index entry never names a batch that is not in the file. */
#ifndef OTTLA_NODE_STORAGE_LOG_INTERNAL_H
#define OTTLA_NODE_STORAGE_LOG_INTERNAL_H

#include "base/io/thread.h"
#include "base/vec.h"
#include "node/storage/checksums/checksums.h"
#include "node/storage/directory/write_marks.h"
#include "node/storage/epochs.h"
#include "node/storage/log.h"
#include "node/storage/log_lock.h"
#include "node/storage/markers.h"
#include "node/storage/producers/producers.h"
#include "node/storage/segment_files.h"

enum {
    LOG_PATH = 1400, /* bytes of any path; a log.dir may have LOG_DIR_PATH of them */
    LOG_DIR_PATH = 1024,
    QUEUE_MAX = 62,            /* batches; with its array in one small allocation */
    PERSIST_BYTES = 16 << 20,  /* index tails go to their files at least this often */
    SNAPSHOT_BYTES = 64 << 20, /* and producers to a snapshot, where a batch counts */
    SNAPSHOT_PER_BATCH = 2048, /* as this much more: each must be read again, however small */
    BATCHES_PER_PRODUCER = 2,  /* between two snapshots, at least */
};
enum { NOT_KNOWN = -2 };
enum { RECENT_BATCHES = 8 };    /* a power of two */
enum { LAST_WRITE_MAX = 2048 }; /* bytes that a log keeps in memory */

/* Where a batch lies in its segment. */
struct batch_place {
    int64_t base_offset, last_offset;
    uint32_t position, size; /* size 0: no batch */
    uint32_t walked_from;    /* it was found by the headers from this position on */
    int8_t magic;
    bool recent;  /* written a moment ago: it need not come from the disk */
    bool damaged; /* it is no batch, but a damaged range */
};

/* A log may have very many of them: what only an open one needs is in `files`. */
struct segment {
    int64_t base;
    struct segment_files *files;  /* NULL: nothing is open */
    int64_t max_timestamp;        /* NOT_KNOWN; −1: no records */
    int64_t first_timestamp;      /* the timestamp of its first batch; NOT_KNOWN; −1: none */
    uint32_t size;                /* bytes */
    int32_t max_timestamp_offset; /* relative to base; −1: no records */
    struct segment_sums sums;
    struct abort_blocks *abort_blocks; /* segment_aborts.c; owned, and NULL for most segments */
    bool has_aborts;                   /* there is a .txnindex, or there should be */
    bool unsaved;                      /* checksums_touch */
    bool is_changing;                  /* its record in the checksum file must not be renewed yet */
    bool in_repair;                    /* segment_begin_repair */
};

/* A place in a log's files. */
struct log_place {
    int64_t base; /* a segment's base offset */
    uint32_t position;
};

/* How much of a log on disk is to be believed; recover.c. */
enum log_trust { TRUST_ALL, TRUST_WRITES, TRUST_FLUSHED };

/* Did the recovery find the log's checksum file usable? */
enum checksums_loss {
    CHECKSUMS_NOT_LOST, /* it was, or the log has never had one */
    CHECKSUMS_GIVEN_UP, /* a full disk has cost it */
    CHECKSUMS_DAMAGED,  /* it is missing, damaged or out of date */
};

struct log_open {
    struct segment *segments;
    int count, cap;
    int gone;            /* places before the first: retention takes a few segments at a time */
    int64_t last_aborts; /* no later segment than the one with this base has a .txnindex */
    struct iovec *queue; /* QUEUE_MAX, while there is something */
    int queued;
    uint32_t queued_bytes;
    int64_t next_offset; /* after what is queued */
    struct producers producers;
    struct epochs epochs;
    VEC(struct txn_end) aborts;          /* for the transaction index, with the next write */
    struct file *txn_index;              /* while there may be some */
    int64_t unpersisted, since_snapshot; /* bytes */
    uint64_t jitter_draw;                /* random, for the active segment; 0: not drawn yet */
    int64_t active_since;                /* ms; the active segment is empty since then */
    int64_t unflushed_since;             /* ms; INT64_MAX: nothing */
    int64_t sync_at;                     /* ms; a flush is to move the recovery point then; INT64_MAX: none */
    int64_t dirty_bytes;                 /* writeback.c: appended since it last began, */
    int64_t writeback_at;                /* and when it is due, ms; INT64_MAX: it is not */
    int64_t bound_offset;                /* the last bound looked up, and where it was */
    int64_t bound_base;
    uint32_t bound_position;
    struct batch_place
        recent[RECENT_BATCHES]; /* the active segment's newest batches: consumers read at the end */
    unsigned recent_next;
    /* A copy of the last write, if that was small and a reader keeps up with the log
     * (base/io/fs/memory_file.h). It is valid only for a batch in `recent`. */
    struct file *last_write;      /* NULL: none */
    uint32_t last_write_position; /* in the active segment */
    bool has_tail_reader;         /* a recent batch was read since the last write */
    struct verified *verified;    /* verified.c; NULL: nothing */
    struct log_place fresh_from;  /* verified.c: the bytes from here on were written a moment ago, */
    struct log_place newest_from; /* and those from here on */
    int64_t newest_since_ms;      /* since then; monotonic */
    struct checksums checksums;
    struct roll *rolls;     /* those that are unfinished (roll.h), the oldest first */
    uint8_t checksums_loss; /* enum checksums_loss */
    struct cond flushed;    /* with the turn */
    int flush_waiters;
    bool flushing, dir_unsynced, rolled;
    bool syncing_dir;      /* the flush that runs has cleared dir_unsynced */
    bool bypasses_journal; /* journal_log.c */
    uint8_t retained_for;  /* change.c: why */
    int retained;          /* segments that retention has deleted, and has not logged yet */
};

/* What the thread that has a log's state lock may do (log_lock.h). The last three have the turn. */
enum log_hold { HOLD_NONE, HOLD_STATE_ONLY, HOLD_PLAIN, HOLD_ADMITS_READERS, HOLD_EXCLUDES_READERS };

/* Which offsets of a closed log are right. An open log knows both. */
enum log_known { OFFSETS_UNKNOWN, END_KNOWN /* from an earlier run */, START_AND_END_KNOWN };

/* Where log.written comes from. If that is a journal, flushed records may follow it. */
enum written_source {
    WRITTEN_BY_MARKS,       /* the write marks, or closing the log in this run */
    WRITTEN_BY_OLD_JOURNAL, /* another program may have used the directory since */
    WRITTEN_BY_JOURNAL,
};

struct log {
    struct mutex turn, state_lock;            /* log_lock.h; "the lock" means both */
    uint8_t hold;                             /* enum log_hold */
    bool is_state_released;                   /* by a writer that waits for the disk */
    _Atomic bool is_turn_busy, is_state_busy; /* a loop has waited for the present holder in vain */
    _Atomic bool reader_needs_turn;
    bool may_defer_rolls; /* the turn was taken by log_lock_to_append */
    bool has_roll_job;
    int32_t partition;
    struct logdir *_Atomic dir;              /* changes, with the lock, when the log is moved */
    const struct log_config *_Atomic config; /* changes with the lock, or while it must be read */
    struct log_open *open;                   /* NULL: closed */
    struct write_mark *entry;                /* what a next process may rely on; NULL: nothing */
    struct key_index *_Atomic keys;          /* changes with the lock; NULL: it has no key index */
    struct log_damage *damage;               /* NULL: none is known or suspected */
    struct log_journal *journal;             /* NULL: none of its writes was journaled */
    struct log_group *_Atomic group;         /* stored_logs.c; NULL: it has never had a folder */
    struct log_listing *listing;             /* figures.c; NULL: it is open, or nobody has asked */
    struct uuid topic_id;
    struct uuid listed_id; /* the topic id that the manifest had at the start; zero: none */
    int64_t start, end, high_watermark, recovery_point, last_used, size;
    int64_t remote_start; /* the log start, if it lies below `start`, the local one (remote_part.h); or −1 */
    int64_t copied_to;    /* log_set_copied_to; −1: not known */
    int64_t written;      /* until it is opened: the end that it certainly had; 0: not known */
    int64_t reached;      /* while it lacks files: the end that it had, or has to reach (loss.h) */
    int64_t decided;      /* a killed process had no transaction open that began below it; or 0 */
    int64_t closed_unsynced;       /* logdir_next_sync when a file with unsynced bytes was closed; 0: none */
    int64_t cut_offset;            /* the offset in the .ottla-cut file; −1: there is no file */
    _Atomic int64_t flushed_since; /* log_flushed_since */
    _Atomic int64_t clean_point;   /* below it the log is compacted; −1: nothing is known */
    struct heap_node flush_at;     /* logdir_work.c; with the directory's lock */
    int64_t flush_asked;           /* its key, INT64_MAX or FLUSH_TAKEN */
    int64_t retain_at;             /* while it is closed, retention has nothing to do before this time */
    int64_t oldest; /* the largest timestamp in the first segment, or a lower one; −1: not known */
    int64_t clean_seen_end, clean_again_ms; /* cleaner.c: when it was looked at, when to look again */
    int32_t latest_epoch;
    uint32_t tagged_below; /* 1 + the highest epoch whose tag may be on the disk; 0: no tag is */
    uint32_t checksums_written, checksums_synced; /* sequences of its checksum file */
    _Atomic int64_t unchecked_end;                /* log_needs_check, log_check_end; 0: there is no need */
    bool may_lack_markers;                        /* log_may_lack_markers */
    uint32_t cuts;             /* how often segments were taken away other than by cleaning */
    uint32_t truncations;      /* how often its end was cut; what a future log has copied may be of before */
    uint32_t edits;            /* how often bytes in its segments were cut or overwritten */
    _Atomic uint32_t untiered; /* how often it got a configuration without remote storage */
    uint32_t followed;         /* for a future log: the first log's truncations as of the last copy */
    bool resumed;              /* for a future log: an earlier run began it, and nothing was compared yet */
    bool is_side;              /* for a future log: it is in the first log's directory (move.h) */
    int copied;                /* moves that copy it: it is not cleaned meanwhile */
    uint16_t topic_len;
    uint8_t trust;             /* enum log_trust, of what is on disk, until it has been opened */
    uint8_t known_offsets;     /* enum log_known */
    uint8_t written_source;    /* enum written_source */
    bool on_disk;              /* its directory exists */
    _Atomic bool lacks_files;  /* log_lacks_files */
    bool rebuilding;           /* it lacks files, and has started over */
    bool is_unconfirmed;       /* log_set_unconfirmed */
    bool has_rebuild_end;      /* `reached` is from a leader of this run */
    bool is_rebuilt;           /* it has flushed that far, so the manifest lists it as complete */
    bool start_moved;          /* since the last clean stop, so the manifest may not know it */
    bool misses_segments;      /* until it is opened: the write marks have more closed segments */
    bool writes_were_kept;     /* no power cut has come since it was last open */
    bool epochs_unproven;      /* its checksums were damaged, and not all batches have been read since */
    bool had_open_txns;        /* when it was closed */
    bool epochs_noted;         /* the files have the epochs of all records below `written` */
    bool has_gaps;             /* log_keep_gap */
    bool metadata;             /* partition.metadata is known to be there */
    bool future;               /* log_is_future */
    bool start_inside;         /* only the checkpoint knows the start: log_note_start */
    bool has_listed_start;     /* the manifest that this run has read was written when its start was known */
    bool cleaning;             /* its segments stay until that is over, unless the log is cut or deleted */
    _Atomic bool uncleanable;  /* a cleaning failed, and would again; metrics read it without the lock */
    bool cut_known;            /* a recovery point since the cut is being written */
    bool unsynced;             /* closed, and names in its directory may not be on the disk */
    bool noted;                /* closed, and epochs.h's note has what the checkpoint lacks */
    _Atomic bool replicated;   /* log_set_replicated */
    _Atomic bool all_local;    /* its topic is not tiered, or was not in between: remote_start is void */
    _Atomic bool needs_repair; /* `damage` is there; for those without the lock */
    _Atomic bool deleted;      /* renamed to -delete, or about to be, set with the lock; only pins keep it */
    _Atomic bool unverified;   /* a crash left it, and it has not been opened since */
    _Atomic bool must_be_read; /* the crash was a power cut */
    _Atomic bool given_up;     /* its content is not needed any more: log_give_up */
    _Atomic int pins;          /* references held by walks over a directory's logs, and by logdir_hold */
    char name[];
};

/* remote_part.c. Makes these bytes the producers' snapshot at a segment's base. The next flush syncs its
 * name. */
int log_put_snapshot(struct log *l, int64_t base, const void *bytes, size_t len);
/* Did the log leave the records before its first segment to the store, and lose the snapshot there? */
bool log_misses_remote_producers(const struct log *l);
/* Removes the note of log_left_to_store. */
void log_forget_left_to_store(const struct log *l);

/* figures.c. The files of a closed log are about to change. */
void log_forget_listing(struct log *l);

/* log.c */
void log_path(const struct log *l, char path[LOG_PATH]);
void log_file_path(const struct log *l, int64_t base, const char *suffix, char path[LOG_PATH]);
/* Writes the path of a name in the log's folder, and returns `path`. */
const char *log_entry_path(const struct log *l, const char *name, char path[LOG_PATH]);
struct fs *log_fs(const struct log *l);
void log_check(const struct log *l);
static inline bool log_knows_offsets(const struct log *l) { return l->known_offsets == START_AND_END_KNOWN; }
/* Does the log start lie below the local start? */
static inline bool log_has_remote(const struct log *l) { return l->remote_start >= 0 && !l->all_local; }
/* Sets start_inside of an open log. */
void log_note_start(struct log *l);
/* Takes the directory offline for an error of the disk; returns err. Damage to one log's files (OE_CORRUPT)
 * does not count: the other logs continue. */
int log_failed(struct log *l, int err, const char *doing);
/* The same; damage is looked for from that offset on. */
int log_read_failed(struct log *l, int64_t offset, int err, const char *doing);
/* logdir_begin_changes for its directory. May release the state. */
int log_begin_changes(struct log *l);
struct log *log_new(struct logdir *d, const char *name, const struct log_config *c);
void log_free(struct log *l); /* closes without writing */
void log_free_open(struct log *l);
/* Both its file and its indexes are ready for it. */
static inline bool segment_can_be_written(const struct segment *s) {
    const struct segment_files *f = s->files;
    if (!f || !f->data || !f->writable || !f->indexed) return false;
    open_files_use(s->files);
    return true;
}
static inline struct segment *log_active(const struct log *l) {
    return &l->open->segments[l->open->count - 1];
}
struct segment *log_floor(const struct log *l, int64_t offset); /* NULL: below the first */
/* The segment that begins exactly at this offset; NULL: there is none. */
static inline struct segment *log_find_segment(const struct log *l, int64_t base) {
    struct segment *s = log_floor(l, base);
    return s && s->base == base ? s : NULL;
}
/* Where the segment's offsets end: the next one's base or the log end. */
int64_t log_segment_end(const struct log *l, const struct segment *s);
struct segment *log_add_segment(struct log *l, int64_t base);
/* The same, anywhere in the list. Pointers to other segments become invalid. */
struct segment *log_insert_segment(struct log *l, int64_t base);

/* segment.c: the log is open; errors are not reported to the directory yet */
int segment_open(struct log *l, struct segment *s, bool writable);
struct segment_files *segment_files_new(struct log *l, int64_t base);
/* The cache of open files has closed the files of f. */
void segment_was_closed(struct log *l, struct segment_files *f);
int segment_index(struct log *l, struct segment *s);      /* loads the indexes, or rebuilds them */
int segment_load_index(struct log *l, struct segment *s); /* OE_CORRUPT when they must be rebuilt */
/* Likewise, and entries of the one index can be looked up. The second also compares the index with its
 * sum. */
int segment_offsets(struct log *l, struct segment *s);
int segment_times(struct log *l, struct segment *s);
/* There is a .txnindex. */
static inline void segment_note_aborts(struct log *l, struct segment *s) {
    s->has_aborts = true;
    if (s->base > l->open->last_aborts) l->open->last_aborts = s->base;
}
void segment_rest_index(struct segment *s);         /* closes their files until they are needed */
int segment_trim(struct log *l, struct segment *s); /* gives back what was preallocated */
int segment_reset_index(struct log *l, struct segment *s);
int segment_rebuild_index(struct log *l, struct segment *s);
int segment_drop_index(struct log *l, struct segment *s); /* they are rebuilt when they are needed */
/* Makes the file of a new active segment, and then adds that to the log. May release the state. */
int segment_create(struct log *l, int64_t base);
/* interval: index.interval.bytes */
void segment_note(uint32_t interval, struct segment *s, const uint8_t *batch, uint32_t position,
                  uint32_t size);
/* After a kill: drops the index entries that the segment's record does not know of, which was saved when the
 * segment had this size. OE_CORRUPT: the indexes must be rebuilt. */
int segment_rewind_index(struct log *l, struct segment *s, uint32_t size);
/* The segment has fewer bytes than its sums cover. end: the offset after its batches; -1: not known. */
int segment_cut_sums(struct log *l, struct segment *s, int64_t end);
/* To the time index: the latest record so far. */
void segment_add_time(struct segment *s);
int segment_flush_index(struct log *l, struct segment *s);
int segment_finish(struct log *l, struct segment *s); /* the last time entry, and indexes to their files */
/* Closes the .log alone, so that its next use finds the file that has the name now. */
void segment_drop_data(struct log *l, struct segment *s);
void segment_close(struct segment *s);
void segment_free(struct segment *s); /* closes it, and drops its sums */
int64_t segment_max_timestamp(struct log *l, struct segment *s, int *err);
int64_t segment_largest_timestamp(struct log *l, struct segment *s, int *err); /* or its file's time */
/* Before records are deleted for their age: the time index may have been adopted, so it is rebuilt unless the
 * batch that it names has that time. */
int segment_confirm_max_timestamp(struct log *l, struct segment *s);
int64_t segment_first_timestamp(struct log *l, struct segment *s, int *err);
/* An offset that no batch below this position reaches; or an error. */
int64_t segment_offset_after(struct log *l, struct segment *s, uint32_t position);
/* Where to begin to look for the offset, by an index entry that the headers confirm. *next: the first offset
 * there. */
int segment_anchor(struct log *l, struct segment *s, int64_t offset, uint32_t *position, int64_t *next);
int segment_translate(struct log *l, struct segment *s, int64_t offset,
                      struct batch_place *p); /* with the index */
int segment_truncate(struct log *l, struct segment *s, int64_t offset, int64_t now_ms);

/* segment_aborts.c: the transaction index; likewise */
struct abort_entry {
    int64_t producer_id, first_offset, last_offset, last_stable;
};
/* The caller frees *e. OE_CORRUPT: the index differs from its sum; the log is incomplete until a recovery has
 * rebuilt it. */
int segment_read_aborts(struct log *l, struct segment *s, struct abort_entry **e, int *n);
/* The same for callers that can cope with a wrong index: 1 if it is one, with its entries. */
int segment_read_any_aborts(struct log *l, struct segment *s, struct abort_entry **e, int *n);
/* 1: the index does not begin with the entries that its sum stands for. After a crash it may have more. */
int segment_has_lost_aborts(struct log *l, struct segment *s);
struct abort_search {
    int64_t from, to; /* wanted: those whose markers lie at or after `from`, and which began below `to` */
    struct log_aborts *found;
    bool is_complete; /* no later entry, in any segment, is wanted */
};
/* Appends to search->found. Errors as for segment_read_aborts. */
int segment_search_aborts(struct log *l, struct segment *s, struct abort_search *search);
/* The same from the segment *s on, which after an error is the one that has failed. In aborts.c. */
int log_search_aborts(struct log *l, struct segment **s, struct abort_search *search);
int segment_open_aborts(struct log *l, struct segment *s, struct file **f); /* makes it if it is missing */
/* Appends to f, the segment's transaction index. */
int segment_append_aborts(struct segment *s, struct file *f, const struct txn_end *t, int n);
int segment_add_aborts(struct log *l, struct segment *s, const struct txn_end *t, int n);
/* After a crash the index has the old entries or the new ones. */
int segment_replace_aborts(struct log *l, struct segment *s, const struct txn_end *t, int n);
int segment_truncate_aborts(struct log *l, struct segment *s, int64_t offset);

/* Reading batches one after another. */
struct scan {
    struct file *file; /* a reference of its own */
    int64_t base, at, limit, buffer_at;
    uint8_t *buffer;
    size_t chunk, cap, have; /* chunk: bytes that are read at once */
    bool whole;              /* all bytes of each batch, else its header; of a control batch always all */
};
/* base: of the segment that the file is of. */
void scan_start(struct scan *c, struct file *file, int64_t base, int64_t at, int64_t limit, bool whole);
/* 1 and a batch at position *at; 0 at the limit; OE_CORRUPT when what is there is no whole batch, or one of a
 * segment before; OE_IO, OE_NOMEM. */
int scan_next(struct scan *c, const uint8_t **batch, uint32_t *size, uint32_t *at);
void scan_end(struct scan *c);

/* append.c */
/* The log has a directory and an active segment that can be written. */
int log_prepare(struct log *l, int64_t now_ms);
int log_add_active_segment(struct log *l, int64_t base, int64_t now_ms);
int log_flush_index(struct log *l, struct segment *s); /* epochs first; s may be NULL */
int log_persist(struct log *l, bool snapshot);
/* roll.c; with the turn */
int log_roll_at(struct log *l, int64_t base, int64_t now_ms);
/* Moves the end of the log, which has records, up to `offset`. Errors are reported to the directory. */
int log_skip_to(struct log *l, int64_t offset, int64_t now_ms);
bool log_has_unfinished_rolls(struct log *l);
/* Both finish them, and report errors to the directory. The second gives up the lock while it can. */
void log_finish_rolls(struct log *l);
void log_await_rolls(struct log *l);
void log_drop_rolls(struct log *l); /* the log is abandoned */
/* log_lock.c. The first is log_lock without log_await_rolls. The second returns the hold before. */
void log_lock_beside_rolls(struct log *l);
enum log_hold log_change_hold(struct log *l, enum log_hold hold);
/* writeback.c; with the lock of the log, which is open. The last one releases the lock meanwhile. */
void writeback_note(struct log *l, uint32_t bytes, int64_t now_ms);
void writeback_cancel(struct log *l); /* a flush takes its place */
void writeback_begin(struct log *l);
/* flush.c: when a roll or flush.ms asks for the next flush; INT64_MAX: not. [locked] */
int64_t log_durable_due(const struct log *l);
/* flush.c, for whoever syncs the whole file system. How far a log is written. [locked] */
struct log_extent {
    int64_t end; /* −1: a sync of its files would not be all that a flush does */
    uint32_t edits;
};
struct log_extent log_extent(const struct log *l);
/* All that was written by then is on the disk. Moves the recovery point, or has a later flush do that.
 * [free] */
void log_note_synced(struct log *l, const struct log_extent *then, int64_t now_ms);
/* recover_files.c: lists the segments. The caller frees what was found, also after an error. */
struct found_files {
    struct checksum_file checksums;
    struct segment_bases deleted; /* the bases of the .log.deleted files */
    int64_t expected_end;         /* loss_load */
    bool incomplete;              /* the log was left so (damage.h) */
    bool was_missing;             /* only the directory says that it lacks files, not its own folder */
};
int recover_files(struct log *l, struct found_files *found);
/* Deletes those files, when the log is recovered. */
int recover_drop_deleted(struct log *l, const struct segment_bases *deleted);
/* recover.c */
int recover_log(struct log *l, int64_t now_ms);
/* recover_producers.c */
int recover_producers(struct log *l, int64_t to, int64_t now_ms, bool add_aborts);
/* identity.c */
/* Records the log's topic id, before anything else is in its directory. [locked] */
int identity_write(struct log *l);
/* The same for a directory that is no log yet. */
int identity_write_files(struct fs *fs, const char *dir, const struct uuid *topic);
/* With a flush, without the lock: makes partition.metadata durable. */
int identity_sync(struct fs *fs, const char *dir);
/* The log's checksum file, whose name has the topic id. */
void identity_checksums_path(const struct log *l, char path[LOG_PATH]);
/* Do the files belong to a deleted topic of the same name? [locked] */
bool log_is_former(struct log *l);
/* change.c */
void log_cut_done(struct log *l); /* a recovery point below the cut is on disk */
/* What the checkpoints say of its name is not about this log, until they are written again. */
int log_begin_anew(struct log *l);
int log_remove_segments(struct log *l, int from, int count, int64_t now_ms);
/* Renames the segment's files and the producers' snapshot at its base to .deleted, to be deleted later.
 * is_replaced: another segment gets its base. Then the snapshot stays, and the caller deletes the files. */
int log_set_aside(struct log *l, struct segment *s, int64_t now_ms, bool is_replaced);

/* aside.c; with the log's lock */
struct aside_bytes {
    struct file *file;
    int64_t position, size;
};
/* Keeps the damaged bytes of the offsets [from, to), which are about to be given up. 0 or an error. */
int aside_keep_lost(struct log *l, const struct aside_bytes *bytes, int64_t from, int64_t to, int64_t now_ms);
/* Keeps bytes that lie before the batch at this offset, and are about to be removed. 0 or an error. */
int aside_keep_stray(struct log *l, const struct aside_bytes *bytes, int64_t offset, int64_t now_ms);
/* Everything from a position in one segment to the end of another. */
struct aside_cut {
    struct segment *first, *last;
    uint32_t position;
    int64_t from, to; /* its offsets, as far as they are known */
};
/* Keeps what is about to be cut off, unless it is only zeros. A failure is logged. */
void aside_keep_cut(struct log *l, const struct aside_cut *cut, int64_t now_ms, const char *why);

/* logdir*.c */
struct fs *logdir_fs(const struct logdir *d);
struct open_files *logdir_open_files(const struct logdir *d);
/* The log that will take l's place when it is moved there: "<name>.<32 hex digits>-future". */
int logdir_create_future(struct logdir *to, const struct log *l, struct log **future);
/* Both closed, with both locks: f's directory takes l's name, l's gets another and is deleted later; l is the
 * log of f's directory then. f is as deleted, unlocked and let go. On an error l is as it was. */
int logdir_replace(struct log *l, struct log *f, int64_t now_ms);
/* The configuration for logs whose topic is not known. It lives as long as the directory. */
const struct log_config *logdir_config(const struct logdir *d);
/* A log has got its folder, or its start has moved. Until the manifest knows, only the folder itself does. */
void logdir_update_manifest_soon(struct logdir *d);
/* Every change of a high watermark after the start goes through this, so that logdir_checkpoint_marks sees
 * it. With the log's lock. */
void log_put_high_watermark(struct log *l, int64_t offset);
/* The checkpoints must visit this log from now on, although it may have no folder. */
void logdir_note_stored(struct log *l);
/* As logdir_each, without the logs that have never had a folder. */
void logdir_each_stored(struct logdir *d, void (*each)(void *to, struct log *l), void *to);
/* Do the checkpoints on disk refer to an earlier log with this name? */
bool logdir_has_gone(struct logdir *d, const char *name);
/* The log wants to be flushed then (wall clock; INT64_MAX: it does not), or never more. With the log's
 * lock. */
void logdir_flush_at(struct log *l, int64_t at_ms);
#define FLUSH_TAKEN INT64_MIN /* as flush_asked: log_flush_taken is at work on the log */
void logdir_flush_never(struct log *l);
/* Is there time to verify what a crash left? A stop has little. Any thread. */
bool logdir_verifies(const struct logdir *d);
/* Linux remembers a failed background write only while the file is open or cached. So the sync of a file that
 * was closed in between proves nothing, and that of the whole file system must stand in for it. The first
 * names the next such sync. The second returns when it has succeeded; callers share it. 0 or an error;
 * blocks. */
int64_t logdir_next_sync(const struct logdir *d);
int logdir_sync(struct logdir *d, int64_t sync);
/* A log needs a repair: notifies the owner. With that log's lock. The second counts a new damaged range. */
void logdir_tell_damage(struct logdir *d);
void logdir_count_damage(struct logdir *d);
/* For file.close_failed. */
void logdir_close_failed(void *d, int err);
/* Before anything in the directory is changed in this run. */
int logdir_begin_changes(struct logdir *d);
/* Deletes <stem>.<ext>.deleted for all extensions at due_ms, after a sync of their log's checksums. */
void logdir_delete_later(struct logdir *d, const char *stem, int64_t due_ms);
/* Before the log's directory is created, with its lock: waits until the deletion of an earlier log of that
 * name is durable, and then counts it as stored. OE_OFFLINE: the log was given up itself, or the disk has
 * failed. */
int logdir_await_name(struct log *l);
/* After that, if the log cannot get its directory: it no longer counts as stored. */
void logdir_withdraw_name(struct log *l);
/* Is the deletion of an earlier log of that name not durable yet? */
bool logdir_has_taken(struct logdir *d, const char *name);
/* With the lock: its directory is of another topic, and is put aside; the log has none then, and begins at 0.
 */
int logdir_shed_former(struct log *l);
uint64_t logdir_random(struct logdir *d);
/* With the log's lock: −1 forgets it. Goes to the file with logdir_write_clean_points or the next checkpoint.
 */
void logdir_set_clean_point(struct log *l, int64_t offset);
/* Without any: cleaner-offset-checkpoint. 0 or an error, which takes the directory offline. */
int logdir_write_clean_points(struct logdir *d);

/* Does a file's name end in this suffix? There must be something before the suffix. */
static inline bool name_has_suffix(const char *name, const char *suffix) {
    size_t n = strlen(name), k = strlen(suffix);
    return n > k && !strcmp(name + n - k, suffix);
}

#endif
