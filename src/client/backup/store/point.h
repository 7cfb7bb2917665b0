/* A point: everything that one run of a backup has seen, and the objects that hold its records. It is
 * complete in itself, though it shares objects with other points. Its text is JSON
 * (docs/reference/copies/backup.md) that begins with the SHA-256 of the rest, so damage to an offset or a
 * name is noticed like damage to a record. Pure. */
#ifndef OTTLA_CLIENT_BACKUP_STORE_POINT_H
#define OTTLA_CLIENT_BACKUP_STORE_POINT_H

#include "base/arena.h"
#include "base/kstr.h"
#include "base/strbuf.h"
#include "base/uuid.h"
#include "base/vec.h"
#include "kafka/link/txn_parts.h"
#include "kafka/record/log_history.h"
#include "kafka/remote/segment.h"
#include "kafka/wire/acl.h"

enum {
    POINT_SHA256 = 32,            /* bytes */
    POINT_TEXT_MAX = 1 << 30,     /* bytes */
    POINT_OBJECT_MAX = 256 << 20, /* bytes: an object is read whole */
};

/* Like vec_each, also for the arrays of a const point. */
#define point_each(item, v) for (typeof(&*(v)->at) item = (v)->at; item && item < (v)->at + (v)->n; item++)

/* Whole batches, as a Fetch has returned them. */
struct point_object {
    int64_t base, end; /* the first batch's base offset, and the offset after the last batch */
    int64_t size;
    struct uuid id;
    uint8_t sha256[POINT_SHA256];
};

/* Enough of a batch to recognize it at the source. */
struct point_batch {
    int64_t base; /* -1: there is none */
    int32_t epoch, count;
    uint32_t crc;
};

struct point_partition {
    int64_t start, end;
    int32_t leader_epoch; /* no batch has a higher one */
    /* When this log was first saved. A later point with the same value continues this one. It changes when
     * the source has other records at the same offsets, or has lost some that no point has. */
    int64_t since_ms;
    int64_t history_ms;  /* like since_ms, but compaction does not change it */
    int64_t whole_bytes; /* its size when it was last saved from its start */
    /* Cut at this offset or later, the objects are a state that the source had. Cut earlier, they may lack
     * keys, because the cleaner had removed their values of that time. -1: an older ottla did not say. */
    int64_t exact_from;
    bool may_have_deleted_keys; /* the cleaner removed tombstones faster than the log could be read */
    struct point_batch last;
    struct log_history history;       /* in the point's texts; all zeros: its records have no tags */
    VEC(struct point_object) objects; /* in order; the last one ends at `end` */
    VEC(struct txn_marker) markers; /* markers for transactions that are committed, but still open at `end` */
};

struct point_config {
    const char *name, *value;
    bool is_default; /* the topic does not set it itself. Points of earlier versions do not record this */
};

struct point_topic {
    const char *name;
    struct uuid id; /* zero before Kafka 2.8 */
    VEC(struct point_config) configs;
    VEC(struct point_partition) partitions;
};

struct point_commit {
    const char *topic;
    int32_t partition, epoch;
    int64_t offset;
    struct kstr metadata;
};

struct point_group {
    const char *name;
    VEC(struct point_commit) commits; /* those of a topic are adjacent */
};

struct point_quota {
    VEC(struct point_config) entity; /* a type and its name; NULL is the default */
    const char *key;
    double value;
};

/* Sorted. The array and its names are in an arena. */
struct point_names {
    const char **at;
    int n;
};

/* What the run was asked to save. */
struct point_selection {
    bool is_known;                 /* an older ottla has not noted it */
    const char *topics;            /* the expression of --topics; NULL: all */
    unsigned without;              /* bits of enum backup_part */
    const char *connect_topics[3]; /* as in struct backup_selection. They are known only during the run */
    struct point_names offline;    /* the topics that it had to leave out (offline.h) */
};

struct point {
    struct arena texts;
    int64_t time_ms;   /* its name: taken_ms, or more if it takes that to follow the point before (dates.h) */
    int64_t taken_ms;  /* just after the ends of the logs were noted */
    bool is_witnessed; /* taken_ms is by the cluster's or the store's clock, not by the command's own */
    const char *cluster_id;
    struct point_selection selection;
    struct point_names marked;      /* selected, but left out as connectors' (service_copy/renamed.h) */
    bool is_atomic;                 /* with its markers, it has each transaction wholly or not at all */
    bool is_accepted_smaller;       /* it has much less than the points before it, and the user has agreed */
    bool is_too_new;                /* point_parse has failed, because a later version has written it */
    VEC(struct point_topic) topics; /* sorted by name */
    VEC(struct point_group) groups; /* sorted by name, once it has been parsed */
    VEC(struct acl_rule) acls;
    VEC(struct point_quota) quotas;
    const char *services; /* a JSON array, which services.h reads; NULL: there are none */
};

struct point_totals {
    int64_t topics, partitions, groups, objects, bytes;
    int64_t offsets; /* end minus start: records, markers, and what compaction has removed */
};

void point_init(struct point *point);
void point_free(struct point *point);
/* A NUL-ended copy that lives as long as the point; NULL for a null text. */
const char *point_keep(struct point *point, struct kstr text);

/* With its commits. Later topics move up. */
void point_remove_topic(struct point *point, int index);

/* Overwrites *text. Check the buffer for errors. */
void point_print(const struct point *point, struct strbuf *text);
/* Into a point that is fresh from point_init, and has to be freed in any case. It trusts nothing: after
 * success, names are legal, sizes are bounded and offsets ascend. NULL, or a constant text that says what is
 * wrong. */
const char *point_parse(const char *text, size_t len, struct point *point);

/* Each returns NULL if there is none. */
struct point_topic *point_find_topic(const struct point *point, const char *name);
const struct point_group *point_find_group(const struct point *point, const char *name);
const char *point_topic_config(const struct point_topic *topic, const char *name);

bool point_names_have(const struct point_names *names, const char *name);
int64_t point_partition_bytes(const struct point_partition *partition);
struct point_totals point_totals(const struct point *point);
/* Returns `name`. */
char *point_object_name(const struct point_topic *topic, int32_t partition, const struct point_object *object,
                        char name[REMOTE_NAME_MAX]);

#endif
