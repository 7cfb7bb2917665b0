/* A session's way to its cluster: connections that are kept between statements, and what the cluster says of
 * a topic. Any thread; the functions block. */
#ifndef OTTLA_SERVICES_SQL_TABLES_CLUSTER_H
#define OTTLA_SERVICES_SQL_TABLES_CLUSTER_H

#include "client/admin/pool.h"
#include "client/fetch/leaders.h"
#include "services/sql/values/context.h"
#include "services/sql/values/error.h"

struct sql_cluster {
    struct client_options options;
    const atomic_bool *is_cancelled; /* may be NULL */
    struct client_pool pool;
    _Atomic int64_t store_retry_ms; /* monotonic; until then, the remote store counts as down (reader.h) */
};

void sql_cluster_init(struct sql_cluster *cluster, const struct client_options *options);
void sql_cluster_free(struct sql_cluster *cluster); /* when all pooled clients are back */

/* Reports the last failure of the client's `admin`. */
int sql_fail_client(const struct pooled_client *pooled, struct sql_error *error);

/* The SQLSTATE for an error code of Kafka's. */
const char *sql_state_of_code(int16_t code);
/* Reports an error code of Kafka's about a topic. client: for the words of KERR_NETWORK_EXCEPTION. */
int sql_fail_topic(struct sql_error *error, int16_t code, const char *topic, const struct client *client);
/* Fails with 57014 if the flag is set. It may be NULL. */
int sql_check_cancelled(const atomic_bool *is_cancelled, struct sql_error *error);

/* ---- topics ---- */

struct sql_partition {
    int64_t start, end; /* the first offset, and the last stable one */
};

/* A topic at one moment. */
struct sql_topic {
    const char *name;
    struct uuid id;
    bool may_read;
    struct sql_partition *partitions; /* by number */
    struct leader *leaders;           /* the leader of each partition */
    int partitions_n;
    const char *warning; /* why its newest records may be missing; NULL: they are not */
};

/* The topic with its leaders and offsets, in the arena. *out NULL: there is none. */
int sql_topic_find(struct sql_cluster *cluster, const char *name, struct arena *arena, struct sql_topic **out,
                   struct sql_error *error);

/* For one request about these n partitions of a topic. Its retries end with the session's timeout, when the
 * topic has been deleted, or when the flag is set, which may be NULL. */
struct leaders sql_leaders(const struct sql_cluster *cluster, struct pooled_client *pooled,
                           const atomic_bool *is_cancelled, struct leader *at, int n);
/* Reports the final error of such a request. */
int sql_fail_at_leader(const struct leaders *leaders, int16_t code, struct sql_error *error);

/* Whom to ask for offsets. */
struct sql_retry {
    struct sql_cluster *cluster;
    const struct sql_topic *topic; /* only its name and id are used */
    const atomic_bool *is_cancelled;
    bool counts_uncommitted; /* the latest offset is the high watermark */
};

/* Gets the committed offsets that the n queries ask for. It follows leaders that move, and notes them in the
 * queries. */
int sql_topic_ask_offsets(struct sql_retry *retry, struct offset_at *queries, int n, struct sql_error *error);

#endif
