/* A session's way to its cluster: connections that are kept between statements, and what the cluster says of
 * a topic. Any thread; the functions block. */
#ifndef OTTLA_SERVICES_SQL_TABLES_CLUSTER_H
#define OTTLA_SERVICES_SQL_TABLES_CLUSTER_H

#include "client/admin/offsets.h"
#include "client/admin/pool.h"
#include "services/sql/values/context.h"
#include "services/sql/values/error.h"

struct sql_cluster {
    struct client_options options;
    const atomic_bool *is_cancelled; /* may be NULL */
    struct client_pool pool;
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
    int32_t leader;     /* -1: none */
    int64_t start, end; /* the first offset, and the last stable one */
};

/* A topic at one moment. */
struct sql_topic {
    const char *name;
    struct uuid id;
    bool may_read;
    struct sql_partition *partitions; /* by number */
    int partitions_n;
};

/* The topic with its leaders and offsets, in the arena. *out NULL: there is none. */
int sql_topic_find(struct sql_cluster *cluster, const char *name, struct arena *arena, struct sql_topic **out,
                   struct sql_error *error);

/* The attempts to get one answer from a topic's leaders. */
struct sql_retry {
    struct sql_cluster *cluster;
    const struct sql_topic *topic;
    const atomic_bool *is_cancelled;
    int64_t until_ms;        /* 0: no attempt has failed yet */
    bool counts_uncommitted; /* the latest offset is the high watermark */
};

/* After an attempt has failed with Kafka's `code`: waits a moment, and looks up the leaders of the n
 * partitions. Fails if trying again is of no use, or has taken the client's whole timeout. */
int sql_retry_prepare(struct sql_retry *retry, struct pooled_client *pooled, int16_t code,
                      struct offset_at *partitions, int n, struct sql_error *error);
/* Gets the committed offsets that the n queries ask for, and follows leaders that move. */
int sql_topic_ask_offsets(struct sql_retry *retry, struct offset_at *queries, int n, struct sql_error *error);

#endif
