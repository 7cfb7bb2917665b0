/* What the files of this folder share: the two clusters, the workers, the topics that both have, and the
 * findings. Unless it says otherwise, a function belongs to the thread that has called compare_clusters. */
#ifndef OTTLA_CLIENT_COMPARE_COMPARISON_H
#define OTTLA_CLIENT_COMPARE_COMPARISON_H

#include <stdatomic.h>

#include "base/io/thread.h"
#include "client/compare/facts.h"
#include "client/fetch/leaders.h"
#include "client/service_copy/cluster.h"

enum { COMPARE_WORKERS = 4 };

/* The subject that stands for a whole part. */
#define COMPARE_WHOLE(part) (&(struct compare_subject){part, NULL, -1, NULL})

/* One thread's way to one cluster. */
struct compare_client {
    struct admin admin;
    char error[COMPARE_ERROR_MAX]; /* the admin's last failure */
};

struct compare_worker {
    struct cluster_comparison *comparison;
    struct compare_client clients[COMPARE_SIDES];
};

/* A partition in one cluster, as the last round has seen it. */
struct compared_log {
    struct leader leader;
    int64_t start, stable, end; /* stable: the last stable offset, a moment before `end` was read */
    bool is_unreadable;
};

struct compared_partition {
    const struct compared_topic *topic;
    int32_t index;
    struct compared_log logs[COMPARE_SIDES];
};

/* A topic that both clusters have. */
struct compared_topic {
    const char *name;
    struct compared_partition *partitions; /* those that both have */
    int32_t partitions_n;
    bool is_linked;    /* a running link copies it from one cluster to the other */
    bool is_compacted; /* in one of them at least */
};

/* What the links between the two clusters do. */
struct compare_links {
    VEC(struct re2_pattern *) patterns; /* the topic patterns of running links */
    VEC(const char *) idle_topics;      /* sorted; no link copies them, although a pattern may match */
    VEC(const char *) mirrors;          /* sorted; a running link copies them */
    bool is_running;                    /* one of them */
    bool is_copying_acls;               /* a running one */
    bool has_narrowed[COMPARE_SIDES];   /* a link in any state has copied ACLs from this cluster */
};

struct cluster_comparison {
    const struct compare_options *options;
    struct compare_report *report;
    struct regex *selected; /* options->topics; NULL: all */
    struct compare_links links;
    VEC(struct compared_topic) topics; /* sorted by name */
    VEC(struct compared_partition) partitions;
    struct schema_store *schemas[COMPARE_SIDES]; /* NULL until they are first read */
    struct service_cluster *services;            /* one for each side */

    struct compare_worker workers[COMPARE_WORKERS]; /* the first is the calling thread */
    struct mutex lock;                              /* protects the facts, the report, and the callbacks */
    struct facts facts;
    _Atomic int64_t done, total; /* offsets, while records are read */
};

static inline struct compare_client *comparison_client(struct cluster_comparison *comparison, int side) {
    return &comparison->workers->clients[side];
}

static inline bool comparison_has_part(const struct cluster_comparison *comparison, enum compare_part part) {
    return comparison->report->parts & 1u << part;
}

static inline char comparison_letter(int side) { return side == COMPARE_A ? 'A' : 'B'; }

/* ---- comparison.c ---- */

/* Sends nothing yet. False: an address is malformed, as `error` says. Call comparison_close in any case. */
bool comparison_open(struct cluster_comparison *comparison, char error[COMPARE_ERROR_MAX]);
void comparison_close(struct cluster_comparison *comparison);

/* Runs the task for each index below `count` on the workers. The arenas of the workers' admins are emptied
 * after each task, and so are the caller's. */
typedef void compare_task(struct compare_worker *worker, void *arg, int index);
void comparison_run_tasks(struct cluster_comparison *comparison, compare_task *task, void *arg, int count);

/* The following: any thread, without the lock. They copy what they keep. */

/* A NUL-ended copy that lives as long as the report. */
const char *comparison_keep(struct cluster_comparison *comparison, struct kstr text);
void comparison_add_fact(struct cluster_comparison *comparison, int side, const struct fact_reading *reading);
/* a and b may be NULL. */
void comparison_add_difference(struct cluster_comparison *comparison, const struct compare_subject *subject,
                               const char *a, const char *b, const char *format, ...)
    __attribute__((format(printf, 5, 6)));
/* Reports that the subject cannot be read in that cluster, and keeps its facts from being judged. */
void comparison_add_unchecked(struct cluster_comparison *comparison, const struct compare_subject *subject,
                              int side, const char *format, ...) __attribute__((format(printf, 4, 5)));
/* The same for an error code of Kafka's from that client. */
void comparison_add_refusal(struct cluster_comparison *comparison, const struct compare_subject *subject,
                            int side, const struct compare_client *client, int16_t code);
void comparison_warn(struct cluster_comparison *comparison, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
void comparison_show_progress(struct cluster_comparison *comparison, const char *step, double fraction);

/* ---- links.c ---- */

/* Fills comparison->links, and warns of links that do not run. */
void compare_find_links(struct cluster_comparison *comparison);
/* Does a running link copy this topic, or will it once it notices the topic? */
bool compare_is_linked(const struct cluster_comparison *comparison, const char *topic);

/* ---- topics.c ---- */

/* Does options->topics match this name, or is there no such option? */
bool compare_matches(const struct cluster_comparison *comparison, const char *topic);
/* NULL: it is not among comparison->topics. Any thread. */
struct compared_topic *compare_find_topic(const struct cluster_comparison *comparison, const char *name);

/* ---- topics.c, groups.c, schemas.c, rights.c, services.c ---- */

/* Each of these reads one round of facts from both clusters. */
void compare_read_topics(struct cluster_comparison *comparison); /* also fills comparison->topics */
void compare_read_settings(struct cluster_comparison *comparison);
void compare_read_offsets(struct cluster_comparison *comparison); /* also fills the partitions' logs */
void compare_read_groups(struct cluster_comparison *comparison);  /* after the offsets */
void compare_read_schemas(struct cluster_comparison *comparison);
void compare_read_acls(struct cluster_comparison *comparison);
void compare_read_users(struct cluster_comparison *comparison);
void compare_read_quotas(struct cluster_comparison *comparison);
void compare_read_services(struct cluster_comparison *comparison);

/* The names of the facts about a partition. compare_records decides whether different ends matter. */
#define COMPARE_LOG_START "log start"
#define COMPARE_LOG_END "log end"

/* ---- records.c ---- */

/* After the last round. */
void compare_records(struct cluster_comparison *comparison);

#endif
