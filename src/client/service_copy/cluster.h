/* One cluster, as the other files of this folder see it: its topics, the tables with its services' state, and
 * what the user may do with those. An owner that keeps it reads only what is new each time.
 *
 * A function of this folder that returns a status returns 0, or ADMIN_FAILED with a sentence in `problem`.
 * Everything blocks. One thread. */
#ifndef OTTLA_CLIENT_SERVICE_COPY_CLUSTER_H
#define OTTLA_CLIENT_SERVICE_COPY_CLUSTER_H

#include "client/service_copy/service.h"
#include "client/state/table.h"
#include "kafka/wire/acl.h"

enum { SERVICE_TOPIC_NAME_SIZE = 250, CONNECT_TOPICS = 3 };

/* Bits of enum acl_operation. */
#define SERVICE_READS (1 << ACL_READ)
#define SERVICE_CHANGES (1 << ACL_READ | 1 << ACL_WRITE)

struct service_topic {
    const char *name;
    const struct metadata_response_metadata_response_topic *described;
    int first_leader; /* in the cluster's `watched`; -1: it is not watched */
};

struct service_cluster {
    struct admin admin; /* borrows its client */
    int max_wait_ms;    /* for an error that may pass */
    bool is_copied;     /* so a read fails if the list of its share groups may be incomplete */
    struct state_message problem;
    bool is_group_refused; /* that is the last problem */
    /* Gets a sentence without a capital or a full stop. May be NULL. */
    void (*warn)(void *context, const char *sentence);
    void *context;
    /* The connectors' topics, if the user has named them. Otherwise NULL, and a survey finds them. */
    const char *given_topics[CONNECT_TOPICS];

    /* From the last survey; in the admin's arena. */
    const char *user;                        /* "USER" if the cluster does not report it */
    const char *renewer;                     /* the renewer of the queries' tokens; NULL: not known */
    bool may_describe, may_describe_configs; /* rights on the cluster; true if it does not report them */
    int8_t ownership;                        /* enum ownership */
    const struct kstr *receivers;
    int receivers_n;
    bool has_noted_names;             /* the connectors' topics are those of a note (renamed.h) */
    bool are_notes_unread;            /* so they may be wrong; `problem` says why */
    VEC(struct service_topic) topics; /* by name */
    VEC(struct leader) watched;

    /* private */
    struct state_table tables[STATE_TOPICS];
    char connect_topics[CONNECT_TOPICS][SERVICE_TOPIC_NAME_SIZE];
};

/* Sends nothing yet. It must not be moved afterwards. is_cancelled ends the tables' retries, and may be
 * NULL. */
void service_cluster_init(struct service_cluster *cluster, struct client *client, int timeout_ms,
                          const atomic_bool *is_cancelled);
void service_cluster_free(struct service_cluster *cluster);

void service_cluster_warn(struct service_cluster *cluster, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Zeroed memory until the next survey. */
void *service_cluster_alloc(struct service_cluster *cluster, int count, size_t size);

/* Lists the topics, and asks how the services are set up. The other functions need one. It frees what the
 * last one has found. */
int service_cluster_survey(struct service_cluster *cluster);
/* Copies these names for the connectors' topics. Later surveys leave them alone. */
void service_cluster_keep_names(struct service_cluster *cluster, const char *const names[CONNECT_TOPICS]);
/* NULL: it does not exist, or the user does not see it. */
struct service_topic *service_cluster_topic(const struct service_cluster *cluster, const char *name);
/* Is it neither one of Kafka's or ottla's own topics, nor one with the connectors' state? */
bool service_cluster_is_application_topic(const struct service_cluster *cluster, const char *name);

/* ---- rights ---- */

struct service_rights {
    int32_t operations;   /* bits of enum acl_operation; all, if the cluster does not report them */
    bool is_read_only;    /* the topic is a mirror, or missing */
    bool has_sql_catalog; /* the topic is that catalog, and exists; reported even without Describe */
};

int service_cluster_ask_rights(struct service_cluster *cluster, const char *topic,
                               struct service_rights *rights);
/* The command that lets the user do these operations with a state topic. */
const char *service_cluster_grant(struct service_cluster *cluster, enum state_topic_id id,
                                  int32_t operations);

/* ---- the tables ---- */

/* Reads a table to its end. *table stays valid, and changes with the next read. It is NULL if the topic is
 * missing, or if the user may not read it. *is_refused says that the latter may be the reason. */
int service_cluster_read(struct service_cluster *cluster, enum state_topic_id id,
                         const struct state_table **table, bool *is_refused);
/* As state_table_change. */
int service_cluster_change(struct service_cluster *cluster, enum state_topic_id id, state_decision *decide,
                           void *context);
/* Creates the topic if it is missing. */
int service_cluster_prepare(struct service_cluster *cluster, enum state_topic_id id);
/* As state_topic_prepare, for the store (store.h). It warns of what that says. */
int service_cluster_check_store(struct service_cluster *cluster);
/* For a table whose writers need no guard, and that has been prepared: writes each record into its key's
 * partition, and frees the batch. */
int service_cluster_write(struct service_cluster *cluster, enum state_topic_id id, struct state_batch *batch);
/* Adds a record whose value is not JSON, or is so already. value NULL: a tombstone. */
void service_batch_add_text(struct state_batch *batch, const char *key, const char *value);

/* ---- the ends of logs ---- */

struct service_ends {
    const struct service_cluster *cluster;
    const struct offset_at *at; /* for each of the cluster's `watched` */
};

/* Lets the next function ask for this topic too, until the next survey. A missing topic is ignored. */
void service_cluster_watch(struct service_cluster *cluster, const char *topic);
/* The high watermarks, or with `stable` the last stable offsets. They last until the next survey. */
int service_cluster_ask_ends(struct service_cluster *cluster, bool stable, struct service_ends *ends);
/* A service_end_of for a `struct service_ends`. */
int64_t service_ends_get(void *ends, const char *topic, int32_t partition);

#endif
