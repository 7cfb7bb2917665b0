/* The connectors of a cluster, as the REST routes, the console and the alerts see them. Any web process
 * answers for all connectors, wherever they run. It uses its own login, so the caller checks the user's
 * rights, validates configurations, and masks passwords. Any thread; the functions block.
 *
 * Results are in the caller's arena. A function returns 0, or one of these with a sentence in *error:
 *
 *   OE_NOTFOUND     There is no such connector or task (404).
 *   OE_EXISTS       The connector is not at the revision that the change names. Read it, and decide again.
 *   OE_INVALID      The request is wrong (400).
 *   OE_UNSUPPORTED  Nothing can be changed here (409): workers of Kafka Connect are running on these topics,
 *                   or the connector is foreign.
 *   OE_AGAIN        The cluster does not answer, or refuses this process (503). A change may have been made.
 *
 * Each read has all changes that were answered before it, by any web process. */
#ifndef OTTLA_SERVICES_CONNECT_RUNTIME_SERVICE_H
#define OTTLA_SERVICES_CONNECT_RUNTIME_SERVICE_H

#include "base/strbuf.h"
#include "services/connect/connectors/iceberg/status.h"
#include "services/connect/interfaces/source.h"
#include "services/connect/store/state.h"
#include "services/host/users.h"

struct admin;
struct config_layer;
struct connect_service;
struct connect_policy;
struct service_host;

/* With this option, `ottla web` is the process of one connector (runner.h). */
#define CONNECT_PROCESS_OPTION "connector-process"

/* ---- opening and closing; one thread ---- */

/* What it points to outlives the service, but for worker_id. */
struct connect_service_options {
    struct service_host *host;           /* it has started */
    struct web_cluster visitors;         /* as the web process is configured to reach it */
    struct web_cluster registry;         /* the same, with the login that the registry has */
    bool registry_has_login;             /* false: visitors log in, and the process has no login of its own */
    const struct config_layer *settings; /* the web process's settings */
    const char *worker_id;               /* "host:port" of its REST API */
    bool is_supervised;                  /* a node has started this process */
};

/* 0, or an error with one line in *error. */
int connect_service_open(const struct connect_service_options *options, struct connect_service **out,
                         struct strbuf *error);
/* Ends the tasks, and leaves the group. Before service_host_stop. Both allow NULL. */
void connect_service_stop(struct connect_service *service);
/* After service_host_stop. */
void connect_service_free(struct connect_service *service);

/* The guards, providers and default converters of this process, which connect_policy_open reads from the
 * settings. Does not block. */
const struct connect_policy *connect_service_policy(const struct connect_service *service);
/* The name of this process's host, as a connector's pinned_host has it. Does not block. */
const char *connect_service_host_name(const struct connect_service *service);

/* Why this process could not start so many tasks of that connector now; NULL: it could, or runs none. Does
 * not wait for the cluster. */
const char *connect_service_shortage(struct connect_service *service, const char *name, int tasks);

/* ---- reading ---- */

struct connect_stored {
    const char *name;
    const struct connect_setting *settings; /* as they were stored: passwords in clear, variables as such */
    int settings_n;
    int64_t revision; /* changes with the settings */
    enum connect_target target;
    const char *pinned_host; /* NULL: it runs anywhere */

    /* NULL: it is foreign. Its class is not built in, so it can only be read, replaced and deleted. */
    const struct connect_plugin *plugin;
    const char *task_class; /* a task's configuration is the settings and this as task.class */
    int tasks_n;            /* 0 if it is stopped or foreign */

    /* Only with CONNECT_WITH_STATUS. A connector that is stopping still has statuses of tasks. */
    struct connect_status status;
    const struct connect_status *task_statuses; /* by their numbers */
    int task_statuses_n;

    bool has_tables; /* it is a sink that owns topics, and keeps its positions in tables */
    const struct iceberg_status *tables; /* only with CONNECT_WITH_STATUS; by name */
    int tables_n;                        /* -1: its group's coordinator has not answered */
};

enum connect_detail { CONNECT_WITHOUT_STATUS, CONNECT_WITH_STATUS };

/* Sorted by name. */
int connect_service_list(struct connect_service *service, enum connect_detail detail, struct arena *arena,
                         struct connect_stored **all, int *n, struct connect_error *error);
/* The same with statuses, but it tries only once: for a caller that has other things to watch. */
int connect_service_list_once(struct connect_service *service, struct arena *arena,
                              struct connect_stored **all, int *n, struct connect_error *error);
int connect_service_get(struct connect_service *service, const char *name, enum connect_detail detail,
                        struct arena *arena, struct connect_stored *out, struct connect_error *error);

/* ---- changing. visitor: for whom, as client_set_origin takes it; the audit log names that user ---- */

enum { CONNECT_REVISION_NONE = -1, CONNECT_TASKS_MAX = 128, CONNECT_CONNECTORS_MAX = 1000 };

struct connect_change {
    const char *name;
    const struct connect_setting *settings; /* valid, and with `name` */
    int settings_n;
    int64_t revision; /* that it replaces; CONNECT_REVISION_NONE: the connector is new */
    /* The target state of a new connector. Without one, none is stored, and the connector starts. */
    bool has_target;
    enum connect_target target;

    struct admin *creator;  /* the user's connection, for the claims (claims.h) */
    const char *warning;    /* set by connect_service_put if a wildcard reaches the connectors; or NULL */
    const char *used_group; /* likewise, if a new sink's group has offsets or members already */
};

/* Stores it, and its tasks start again. One that uses local files is pinned to this host, unless it is pinned
 * already. *out: as connect_service_get gives it without a status. */
int connect_service_put(struct connect_service *service, const char *visitor, struct connect_change *change,
                        struct arena *arena, struct connect_stored *out, struct connect_error *error);
/* Its offsets stay, until they are reset. remover: the user's connection. */
int connect_service_delete(struct connect_service *service, const char *visitor, const char *name,
                           struct admin *remover, struct connect_error *error);
/* Pauses, resumes or stops it. */
int connect_service_set_target(struct connect_service *service, const char *visitor, const char *name,
                               enum connect_target target, struct connect_error *error);

struct connect_restart {
    int task; /* -1: the connector, with the two below */
    bool includes_tasks, only_failed;
};

/* *out: with the statuses, RESTARTING for those that were chosen. */
int connect_service_restart(struct connect_service *service, const char *visitor, const char *name,
                            struct connect_restart what, struct arena *arena, struct connect_stored *out,
                            struct connect_error *error);

/* ---- offsets ---- */

/* As in the API: a sink's are {"kafka_partition":0,"kafka_topic":"t"} and {"kafka_offset":7}. */
int connect_service_offsets(struct connect_service *service, const char *name, struct arena *arena,
                            struct source_offset **offsets, int *n, struct connect_error *error);
/* These two are OE_INVALID unless the connector's target is STOPPED; they wait until its tasks have ended.
 * Each partition and offset is a JSON object without blanks. An offset with len -1 deletes that one. The
 * service checks them, also by the source's check_offset. */
int connect_service_alter_offsets(struct connect_service *service, const char *visitor, const char *name,
                                  const struct source_offset *offsets, int n, struct connect_error *error);
int connect_service_reset_offsets(struct connect_service *service, const char *visitor, const char *name,
                                  struct connect_error *error);

/* ---- the topics that a connector has used (KIP-558); as in Kafka Connect, an unknown one has none ---- */

/* Sorted. */
int connect_service_topics(struct connect_service *service, const char *name, struct arena *arena,
                           const char ***topics, int *n, struct connect_error *error);
int connect_service_reset_topics(struct connect_service *service, const char *visitor, const char *name,
                                 struct connect_error *error);

#endif
