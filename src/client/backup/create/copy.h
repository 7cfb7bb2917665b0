/* One partition, while a run saves it (save.h). copy.c reads it from the source, and inherit.c takes over
 * what the base point has of it. Between two fetches, a copy belongs to the queue or to one worker.
 *
 * The cleaner changes a log while it is read. All that it removes leaves a gap in the offsets, and a gap can
 * stand for two kinds of harm:
 *
 *   a lost key      The record was replaced by one beyond the copy's end. That one lies below the high
 *                   watermark, so the copy is exact from the high watermark that follows its last gap.
 *   a revived key   The record was a tombstone or an abort marker, and the copy has what it cancelled. These
 *                   stay for delete.retention.ms, so what this run has read longer ago is compared with the
 *                   source again. The base point's objects are always given up, because nothing shows what
 *                   the setting was between two runs. That costs about what the cleaner has written. */
#ifndef OTTLA_CLIENT_BACKUP_CREATE_COPY_H
#define OTTLA_CLIENT_BACKUP_CREATE_COPY_H

#include "client/backup/leader.h"
#include "client/backup/store/point.h"
#include "kafka/record/batch.h"
#include "kafka/record/reader_position.h"

struct copy {
    /* ---- from the latest survey ---- */
    struct leader leader;
    const struct point_topic *topic;
    bool is_compacted;    /* now, in the base point, or at some time of this run */
    int64_t tombstone_ms; /* the least delete.retention.ms of those */

    atomic_bool *is_deleted; /* the topic, during this run; shared by its partitions */

    /* ---- the base point ---- */
    const struct point_partition *base; /* NULL: it does not have this partition */
    int present;                        /* so many of its objects come before the first vanished one */
    bool has_base_history;              /* the source has not lost or replaced the base's records */
    bool continues_base; /* a restore may put this log's new batches behind the base's objects */

    /* ---- what is saved ---- */
    /* Its objects are changed under the backup's lock, since workers add the checksums later. */
    struct point_partition log;
    /* The leader epochs of the saved batches, except for batches that an older ottla has saved. */
    VEC(struct epoch_start) epochs;
    uint64_t first_tag;
    int64_t next;          /* the offset to fetch */
    int32_t fetched_epoch; /* leader epoch of the batch before `next`, if this run has fetched it; or -1 */
    int64_t needed_end;    /* the log must reach it */
    struct near_replica near;
    bool has_begun;
    bool is_resumed;    /* after another survey, so the leader may be another one */
    bool is_from_start; /* this run saves it from its start */
    bool has_gap;       /* since exact_from was set */
    bool was_overtaken; /* since the latest survey, the log has lost records that it had then */

    /* ---- only if is_from_start is set ---- */
    int64_t first_read_ms; /* monotonic */
    int64_t records;
    struct {
        int64_t end, records; /* so many records lie before this offset. end 0: there is no doubt */
    } doubt;
    int restarts; /* because of doubts */

    /* ---- only in the last round ---- */
    int moves; /* how often the log's end has been moved */
    bool has_moved_past_transaction;
};

/* The whole batches of an answer, in the worker's buffer or in `arena`, which the caller frees. */
struct fetched {
    struct arena arena;
    const uint8_t *bytes;
    int64_t len; /* 0: the offset is out of range, the log has forked, or the topic is deleted */
    struct position_check check; /* whether the source still has what was saved before */
    struct log_history history;  /* the source's; all zeros: it has sent none */
    uint8_t placeholder[BATCH_HEADER];
};

/* Those that return an int return a status (backup.h). Any worker. */

/* Reads about `size` bytes from an offset on, without changing what is saved. The source must still have
 * what was saved before: the base, if `of_base`, or else the copy's own objects. */
int copy_fetch(struct backup_worker *worker, struct copy *copy, int64_t offset, int32_t size, bool of_base,
               struct fetched *fetched);
/* The history of what is saved, in the arena. All zeros: it has no tag. */
struct log_history copy_history(const struct copy *copy, struct arena *arena);
/* Reads the next batches, and describes them in *object, but for its id and checksum. Its size stays 0 if
 * there is nothing to write this time. */
int copy_read_object(struct backup_worker *worker, struct copy *copy, struct fetched *fetched,
                     struct point_object *object);
/* Takes the start and the end of a later survey. */
int copy_resume(struct backup *backup, struct copy *copy, const struct point_partition *surveyed);
/* Makes the copy need the high watermark of this moment. After a gap, it is exact only from there. */
int copy_note_high_watermark(struct backup_worker *worker, struct copy *copy);
/* Compares the part that is in doubt with the source. If that has changed, the copy may start over. */
int copy_resolve_doubt(struct backup_worker *worker, struct copy *copy);

static inline bool copy_is_exact(const struct copy *copy) { return copy->needed_end <= copy->log.end; }

/* inherit.c: compares the base with the source, and takes over those of its objects that still hold. */
void copy_inherit(struct backup_worker *worker, struct copy *copy);

#endif
