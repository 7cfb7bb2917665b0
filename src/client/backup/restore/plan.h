/* What a restore will write: topics under their new names, and for each partition the pieces of objects that
 * make up its log. Making a plan reads only the store. */
#ifndef OTTLA_CLIENT_BACKUP_RESTORE_PLAN_H
#define OTTLA_CLIENT_BACKUP_RESTORE_PLAN_H

#include "client/backup/leader.h"
#include "client/backup/restore/time_cut.h"
#include "client/backup/store/catalog.h"
#include "client/backup/verbs.h"
#include "kafka/link/state.h"

/* All restores use this as their link's id, so that one can delete what another has left. */
#define RESTORE_LINK_ID ((struct uuid){{'o', 't', 't', 'l', 'a', ' ', 'r', 'e', 's', 't', 'o', 'r', 'e'}})

struct plan_log;

/* The batches of one object that a restore uses. */
struct plan_piece {
    struct plan_log *log;
    const struct point_object *object;
    int index;        /* in its log */
    int64_t from, to; /* a batch is used if its last offset is at least `from`, and below `to` */
    bool may_cut;     /* it is of the point after --until */
    bool is_known;    /* its SHA-256 has been checked, and the following are set */
    /* The CRC of the headers of the batches that are used. Each header contains the CRC of its records, which
     * the leader checks, so the second pass needs no SHA-256. */
    uint32_t crc;
    int64_t at, len;       /* bytes of the object */
    int64_t end;           /* the offset after its last batch, if it has one */
    int32_t epoch;         /* the highest of its batches */
    int64_t producer_id;   /* the largest; -1: none */
    int64_t first_ms;      /* the timestamp of its first batch; -1: none */
    int64_t last_ms;       /* and of its last one, if it has one */
    struct time_cut *cut;  /* only while until.c reads the pieces */
    struct kbytes history; /* the log's history, from the point that has the object */
    uint8_t *batches;      /* in a worker's buffer, while they wait to be fed; under the backup's lock */
};

struct plan_log {
    const struct point_topic *saved;
    int32_t partition;
    /* The partition in the point that is restored whole, and in the one after --until if that continues it.
     * One of them may be NULL. */
    const struct point_partition *before, *next;
    struct time_cut cut; /* the cut by time among the batches that only `next` has */
    int64_t start, end;
    int32_t last_epoch, leader_epoch; /* the epoch of the last batch; the highest that a client may know */
    bool is_tiered;                   /* in the target */
    VEC(struct plan_piece) pieces;
    VEC(struct txn_marker) markers; /* commit markers, which are appended from `end` on (torn.h) */
    /* The worker that feeds the log owns the following. */
    struct leader leader; /* in the target */
    bool has_feeder;      /* under the backup's lock */
    int fed;              /* pieces that are committed; under the backup's lock */
    int64_t fed_end;      /* the offset after what is committed */
};

struct plan_topic {
    const struct point_topic *saved;
    const char *name; /* in the target */
    struct uuid id;   /* in the target; zero until the topic is created */
    int16_t replicas; /* -1: the target's default */
    VEC(struct point_config) configs;
    struct plan_log *logs; /* its partitions, among the plan's */
    int32_t logs_n;        /* with --until there may be more than saved->partitions.n */
};

struct plan {
    const struct restore_options *options;
    struct uuid id;                /* random */
    struct point point, next;      /* next: empty, unless --until reaches into it */
    const struct point *later;     /* the one of these two that is after --until; NULL: neither is */
    VEC(struct plan_topic) topics; /* in the order of their saved names */
    struct plan_log *logs;
    int logs_n;
    VEC(struct acl_rule) acls; /* to be created (acls.h); their texts are the point's */
};

/* Does it take the whole point, under the names that it has? */
static inline bool restore_is_full(const struct restore_options *options) {
    return !options->selection.topics && !options->renames.n && !*options->prefix;
}

/* With --until, the plan also has the topics and partitions that are new in the later point, and until.h says
 * where the logs end. Call plan_release in any case. */
int plan_choose(struct backup *backup, const struct restore_options *options, struct plan *plan);
void plan_release(struct plan *plan);
/* NULL: the topic of that saved name is not restored. */
const struct plan_topic *plan_find_topic(const struct plan *plan, const char *saved_name);
/* After topics' logs_n have been lowered. Topics without a log go, too. Pointers to logs and topics move. */
int plan_drop_unused_logs(struct backup *backup, struct plan *plan);
/* Replaces the log's pieces and its start by those of `next`. */
void plan_take_later_point_alone(struct plan_log *log);
/* The size of the records below its end. An object that has not been read counts in full. */
int64_t plan_log_bytes(const struct plan_log *log);

/* The epoch of the commit markers. The source may have other records at their offsets, so they begin an epoch
 * of their own, unless that would begin an era. */
static inline int32_t plan_marker_epoch(const struct plan_log *log) {
    int32_t own = log->leader_epoch + 1;
    return log->markers.n && era_of(own) == era_of(log->last_epoch) ? own : log->last_epoch;
}

/* Are all objects there, with their sizes? A missing one should not take hours of reading to be noticed. */
int plan_check_inventory(struct backup *backup, const struct plan *plan);
/* The first pass: cuts each log's pieces at its `end`, and proves the objects. With single_pass it reads only
 * those that it cuts. */
int plan_check_objects(struct backup *backup, struct plan *plan);
/* Reads a piece's object into the worker's buffer, and checks it. Any worker. */
int plan_read_piece(struct backup_worker *worker, const struct plan *plan, struct plan_piece *piece);

/* Runs the task for each piece that `is_wanted` (NULL: all) as backup_run_tasks does. Logs take turns, and
 * the pieces of one begin in their order. */
typedef void plan_task(struct backup_worker *worker, const struct plan *plan, struct plan_piece *piece);
int plan_run_pieces(struct backup *backup, const struct plan *plan, const char *step, plan_task *task,
                    bool (*is_wanted)(const struct plan_piece *piece));
static inline bool plan_piece_may_be_cut(const struct plan_piece *piece) { return piece->may_cut; }

#endif
