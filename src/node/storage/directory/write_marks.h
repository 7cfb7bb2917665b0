/* Write marks: how far a process had written each log when it ended. Private to storage/.
 *
 * A clean stop leaves Kafka's marker. A killed process leaves its write marks, in shared memory that lives as
 * long as the machine runs (base/io/process/shmem.h). Each append notes there, by plain stores, how large the
 * files of its log are. The next start relies on every completed write if all of this holds:
 *   - the memory is there: the machine has not been restarted;
 *   - the file system is mounted as it was (fs_mount_id): a disk that dropped out has lost what was not
 *     synced, and a disk that was put back may hold an older state;
 *   - the directory is the one that the memory was created for, and names it (.ottla-boot), and its recovery
 *     points are those that this process wrote. This excludes a copy, and a directory that another broker has
 *     used in between;
 *   - nothing failed: a failure voids the memory, as the disk may not take a mark any more. A sync of the
 *     file system at the start reports writes that have failed in the background;
 *   - and, for each log: its directory is the same one, and its files are at least as large as noted.
 *
 * Otherwise the log is recovered from its recovery point, and the broker counts as one that has lost data, as
 * in the reference (CleanShutdownFileHandler, KIP-966).
 *
 * It also notes where each log ends, and where its oldest open transaction begins. Recovery treats what it
 * does not find below the end as damage (damage.h).
 *
 * The memory notes the least that must be there: before something is removed it notes less, and after
 * something was written it notes more. So it is right whenever the process is killed. */
#ifndef OTTLA_NODE_STORAGE_WRITE_MARKS_H
#define OTTLA_NODE_STORAGE_WRITE_MARKS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/hashmap.h"
#include "base/io/process/shmem.h"
#include "base/uuid.h"
#include "base/vec.h"

struct log;
struct logdir;
struct write_mark; /* one log's mark */

struct missing_mark {
    uint32_t name; /* a hash */
    int64_t end;
};

/* The memory of this process for one directory. Protected by the directory's lock, except the content of an
 * entry (its log's lock), the epoch (the control thread), and `bound` (first_change). */
struct write_marks {
    struct shmem memory; /* at NULL: there is none, and a crash costs a recovery */
    char name[SHMEM_NAME];
    bool bound;                       /* the directory names it */
    VEC(uint32_t) spare;              /* entries that may be used again */
    VEC(struct missing_mark) missing; /* logs of the previous process whose folders are gone */
};

/* What the previous process left. All zero: nothing that can be relied on. */
struct write_marks_past {
    bool holds;
    bool failed;        /* writes have failed: it says only where the logs ended */
    bool unmarked;      /* it had left no marker of a clean stop */
    bool older;         /* the last run used an older format of marks */
    int64_t epoch;      /* the broker epoch; -1: none */
    uint64_t lineage;   /* manifest.h; 0: an earlier version has left them */
    struct uuid asking; /* the incarnation that had asked for another one; zero: none */
    uint8_t *bytes;
    struct hashmap logs; /* by inode */
};

/* At a start, call write_marks_load and write_marks_create before the logs are listed, then write_marks_enter
 * for each log, then write_marks_begin. */
void write_marks_load(struct logdir *d, struct write_marks_past *p);
void write_marks_create(struct logdir *d);

/* How a log was left. */
enum log_left {
    LEFT_WHOLE,     /* every completed write is there */
    LEFT_UNCHANGED, /* likewise, and nothing was written since a clean stop */
    LEFT_UNREAD,    /* a power cut left it, and nobody has read it since */
    LEFT_UNKNOWN,   /* it came since, or was about to go: nothing was promised of it */
    LEFT_SHORT      /* something of it is missing */
};
/* Gives the log its entry, and its end, if that is known without reading. clean: the directory was stopped
 * cleanly, so nothing is compared. */
enum log_left write_marks_enter(struct log *l, uint64_t inode, bool clean, struct write_marks_past *p);
/* Call when all logs are known: from now on the memory holds. Returns how many logs have disappeared since
 * the process before, and frees what it had left. */
int write_marks_begin(struct logdir *d, struct write_marks_past *p);
/* The end of a log that has disappeared so; 0: there is none of this name. With the directory's lock. */
int64_t write_marks_missing_end(const struct logdir *d, const char *name);
/* Before write_marks_create: should this start not get that far, the next one will find no marks. */
void write_marks_void_past(struct logdir *d);
/* In the place of write_marks_begin, if the start fails before write_marks_create. */
void write_marks_free_past(struct write_marks_past *p);

/* Makes the directory name the memory. Call before the first change, or when an epoch is to be kept. */
int write_marks_bind(struct logdir *d);
void write_marks_void(struct logdir *d);
/* stopped: the marker of a clean stop was written, and the memory is not needed. */
void write_marks_end(struct logdir *d, bool stopped);
/* Notes the recovery points that are there now, and those that are about to take their place: both count as
 * written by this process. */
int write_marks_checkpoints(struct logdir *d);
/* As logdir_set_broker_epoch and logdir_set_asking. */
void write_marks_set_epoch(struct logdir *d, int64_t epoch, const struct uuid *asking);
/* Notes that the directory has no marker of a clean stop that counts. If the next start finds one, it came
 * with a backup that was put back. */
void write_marks_set_unmarked(struct logdir *d, bool unmarked);

/* Call when a log's directory was created or taken back, and before it is removed. With the log's lock. */
int write_marks_add(struct log *l);
void write_marks_remove(struct log *l);
/* With the lock of the log, which is open: notes how large its files are now. */
void write_marks_note(struct log *l);
/* Call before files of the log are removed or cut, and write_marks_note afterwards. */
void write_marks_expect_less(struct log *l);
/* With the log's lock: note log_lacks_files, and the sequence of its checksum file. */
void write_marks_note_lack(struct log *l);
void write_marks_note_checksums(struct log *l);

#endif
