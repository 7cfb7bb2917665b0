/* Private to storage/: the parts of the journal. journal.h has its purpose.
 *   journal_log.c     which writes of a log go into it, and how far that makes the log durable
 *   journal.c         entries are gathered in a group, and a group is written with one sync
 *   journal_trim.c    a generation of groups is dropped when the segments have caught up
 *   journal_file.c    the bytes on disk
 *   journal_replay.c  from those bytes back to the segments
 *
 * Locks: the journal's may be taken with a log's. Nobody waits for the disk or for a log while holding it. */
#ifndef OTTLA_NODE_STORAGE_JOURNAL_INTERNAL_H
#define OTTLA_NODE_STORAGE_JOURNAL_INTERNAL_H

#include <sys/uio.h>

#include "base/io/thread.h"
#include "base/io/worker.h"
#include "base/vec.h"
#include "node/storage/journal/journal.h"
#include "node/storage/journal/journal_file.h"

struct segment;

struct journal_names {
    VEC_OF(char *);
};

enum trim_state { TRIM_NONE, TRIM_DUE, TRIM_RUNS };

/* Groups and generations are numbered from 1. Generation g is in files[g % 2]. */
struct journal {
    struct logdir *dir;
    int64_t file_limit; /* bytes; 0: there is no journal */
    struct mutex lock;  /* for the rest */

    /* What is being gathered. */
    struct journal_group filling;
    int64_t group, generation;
    int64_t used;               /* bytes of the generation's file, without `filling` */
    struct journal_names names; /* the logs that have entries in this generation */
    bool wants_end;             /* the generation should end, however small it is */
    _Atomic bool was_full;      /* a write was refused */

    /* One thread at a time writes. It owns these while `writing` is set. */
    bool writing;
    struct journal_group written;
    struct journal_file files[2];
    struct cond idle;
    bool is_quick;          /* the last sync was */
    _Atomic int64_t synced; /* the last group that is durable */

    /* The generation before the present one, while it is not trimmed. */
    enum trim_state trim;
    struct journal_names ended_names;
    _Atomic int64_t oldest; /* the first generation that a replay would read */

    _Atomic int bypassing; /* logs that wait for a flush because their writes are large */

    struct workers *workers;
    struct journal_waiter *waiters;
    struct job sync_job, trim_job;
    bool sync_job_runs, trim_job_runs;
};

/* ---- journal.c ---- */

/* limit: bytes of both files together; 0: no write is journaled. Creates nothing on the disk. */
void journal_init(struct journal *j, struct logdir *d, int64_t limit);
void journal_free(struct journal *j);

/* Where an entry went. */
struct journal_place {
    int64_t group, generation;
};
/* Adds an entry, and for a write its bytes. `last` is the place of the log's previous entry, and becomes that
 * of this one. False: there is no room for the write. */
bool journal_add(struct journal *j, const struct journal_entry *e, const struct iovec *bytes, int count,
                 struct journal_place *last);
/* Ends the generation if it has entries and the one before is trimmed. Then a trim is due. Blocks. */
int journal_end_generation(struct journal *j);
void journal_free_names(struct journal_names *names);

/* ---- journal_trim.c ---- */

/* Trims the generation that has ended, if that is due. On a worker, without any lock. */
int journal_trim(struct journal *j, int64_t now_ms);

/* ---- journal_log.c; with the log's lock ---- */

/* The queue has been written to this segment, and the log's end has not moved yet. */
void journal_note_write(struct log *l, const struct segment *s);
/* The journal makes the log durable below this offset; 0: it adds nothing to the recovery point. */
int64_t journal_durable_end(const struct log *l);
/* Batches with offsets in [from, to) are about to be cut off or rewritten: no replay may bring them back.
 * Those that stay in the log must be durable in their segments. Waits for the disk. 0 or an error. */
int journal_forget(struct log *l, int64_t from, int64_t to);
/* The same for a truncation, which also voids what the journal has promised of the log. */
int journal_forget_tail(struct log *l, int64_t from);
/* The log leaves its directory. No other may take its name there before logdir_sync_journal. */
void journal_forget_log(struct log *l);
/* A flush of the log has ended, or the log is closed. */
void journal_end_bypass(struct log *l);
/* Would a replay create the log if its directory were gone? */
bool journal_creates(const struct log *l);
/* Would a replay read entries of the log? */
bool journal_holds(const struct log *l);

/* ---- journal_replay.c ---- */

/* Offsets that logs had certainly reached. */
struct journal_end {
    char *name;
    int64_t written;  /* when the journal was written */
    int64_t restored; /* after its replay; 0 if the segments do not fit it */
};
struct journal_ends {
    VEC_OF(struct journal_end);
};
/* At the start, before the logs are listed. Removes the journal of an earlier run, if there is one, after
 * making the segments hold all that it holds. `whole`: they do, at least in the page cache. writes_failed: of
 * struct logdir_options. journal_tell_ends must follow. 0 or an error. */
int journal_replay(struct logdir *d, bool whole, bool *writes_failed, struct journal_ends *ends);
/* When the logs are listed: what is missing below those ends is damage, not a torn tail. Frees them.
 * was_last_user: no other program has used the directory since. */
void journal_tell_ends(struct logdir *d, struct journal_ends *ends, bool was_last_user);

#endif
