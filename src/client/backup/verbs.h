/* The verbs of `ottla backup` (docs/reference/copies/backup.md). Each returns a status (backup.h); the
 * owner's thread. */
#ifndef OTTLA_CLIENT_BACKUP_VERBS_H
#define OTTLA_CLIENT_BACKUP_VERBS_H

#include "client/backup/backup.h"
#include "client/backup/store/point.h"
#include "client/service_copy/service.h"

struct regex;

/* Which topics and parts a verb concerns. */
struct backup_selection {
    const struct regex *topics;    /* NULL: all */
    unsigned without;              /* bits of enum backup_part */
    const char *topics_text;       /* the expression, as it was typed */
    const char *connect_topics[3]; /* are left out, because services.h saves what they hold; may be NULL */
    struct point_names offline;    /* are left out too (offline.h) */
};

bool backup_selects(const struct backup_selection *selection, const char *topic);

struct create_options {
    struct backup_selection selection;
    bool is_new_store;    /* although the cluster remembers a backup at this URL */
    bool accepts_smaller; /* the point may have much less than the one before */
};

struct backup_created {
    int64_t time_ms;
    struct point_totals totals;
    int64_t new_objects, new_bytes;
    bool is_first; /* the store had no point */
};

int backup_create(struct backup *backup, const struct create_options *options,
                  struct backup_created *created);

struct backup_verified {
    int64_t points, objects, bytes;
    int64_t damaged_points; /* that cannot be read, or name a damaged object */
    int64_t damaged_objects;
};

/* Warns of each damage, and fails after it has read everything. */
int backup_verify(struct backup *backup, struct backup_verified *verified);

/* A point is deleted if neither rule keeps it, and it is not the last backup of something (coverage.h). */
struct prune_options {
    int64_t keep;         /* so many of the newest; at least 1 */
    int64_t keep_from_ms; /* and all from this time on; INT64_MAX: there is no such rule */
    int64_t keep_for_ms;  /* the same as an age, in its place; -1: it is not given */
    bool accepts_smaller; /* the rules alone decide */
    bool dry_run;
};

struct backup_pruned {
    int64_t points, objects, bytes; /* deleted */
    int64_t kept_points;
    int64_t oldest_ms;    /* the time of the first point that is kept */
    int64_t last_backups; /* those of the kept points that no rule keeps */
    /* What the store has refused to delete, because its lock has not ended. The points count as kept. */
    int64_t locked_points, locked_objects;
    bool is_in_future; /* keep_from_ms is, so the prune has failed, without a line */
};

int backup_prune(struct backup *backup, const struct prune_options *options, struct backup_pruned *pruned);

/* For a caller that follows a restore (drill.h). Each function returns a status, and a failure is the
 * restore's. */
struct plan;
struct restore_observer {
    int (*planned)(void *ctx, const struct plan *plan);  /* before the objects are checked */
    int (*restored)(void *ctx, const struct plan *plan); /* when clients can use the topics */
    void *ctx;
};

struct restore_options {
    struct backup_selection selection;
    int64_t until_ms, point_ms;       /* -1: not given; at most one is */
    VEC(struct point_config) renames; /* a topic and its new name */
    const char *prefix;               /* for the names of all other topics; may be "" */
    VEC(struct point_config) configs; /* replace the saved ones */
    int16_t replicas;                 /* -1: the target's default */
    bool all_acls;                    /* as they are, whatever the target has (acls.h) */
    bool inexact;                     /* --until continues although records of that time are missing */
    bool single_pass, dry_run;
    const struct restore_observer *observer; /* may be NULL */
};

struct backup_restored {
    int64_t time_ms, taken_ms; /* as in the restored point */
    struct point_totals totals;
    int64_t acls, quotas;
    int64_t skipped_acls;        /* ACLs in the point that were not restored, or only in part */
    int64_t inexact_topics;      /* topics that lack records of the time of --until, or may lack some */
    int services[SERVICE_KINDS]; /* how many services of each kind have arrived */
    bool needs_resume;
};

int backup_restore(struct backup *backup, const struct restore_options *options,
                   struct backup_restored *restored);

#endif
