/* What the parts of the runtime share: this web process as one of the workers that run connectors. The
 * process of each connector has one too, for its tasks. Any thread. */
#ifndef OTTLA_SERVICES_CONNECT_RUNTIME_WORKER_H
#define OTTLA_SERVICES_CONNECT_RUNTIME_WORKER_H

#include "base/io/process/machine.h"
#include "services/connect/config/policy.h"
#include "services/connect/runtime/service.h"
#include "services/connect/runtime/settings.h"
#include "services/connect/store/configs.h"
#include "services/connect/store/store.h"
#include "services/host/host.h"

struct connect_worker {
    /* These do not change. */
    struct connect_worker_settings settings;
    struct connect_policy *policy;
    struct service_host *host;
    struct web_cluster visitors, registry; /* as in struct connect_service_options */
    char *id;                              /* "host:port" */
    char host_name[MACHINE_NAME];
    char *problem; /* why it can do nothing at all, or NULL */

    struct connect_pool *pool; /* only in a web process that may run tasks */
    struct connect_cluster cluster;
    struct connect_store store;

    /* Monotonic. Until then a task that has not been told to stop may take itself for this worker's. */
    _Atomic int64_t member_until_ms;
    _Atomic int16_t group_error; /* Kafka's code, if the group refuses this worker */

    struct mutex login_lock; /* protects the fields down to the next blank line */
    bool is_logged_in;
    struct schema_store *schemas; /* or NULL */
    int schemas_holders;
    int64_t schemas_used_ms; /* monotonic */

    /* Protects the fields down to the next blank line, which the supervisor or the runner uses to sleep. */
    struct mutex lock;
    struct cond woken;
    bool is_woken;
    struct hashmap failures; /* why this worker's own tasks have failed */
};

/* 0, or OE_INVALID with one line in *error. Under a node a wrong setting becomes `problem` instead, so that
 * it does not take the console down. It must be freed in either case. */
int connect_worker_init(struct connect_worker *worker, const struct connect_service_options *options,
                        struct strbuf *error);
void connect_worker_free(struct connect_worker *worker);

/* Sets up the login, the first time. `cluster` may be used once this has succeeded. 0 or OE_AGAIN. */
int connect_worker_log_in(struct connect_worker *worker, struct connect_error *error);
/* Lets backups and links know the names of its topics (client/service_copy/renamed.h), or logs why it cannot
 * and returns false. `own` has the worker's login. Not while Kafka Connect's workers use the topics.
 * Blocks. */
bool connect_worker_announce(struct connect_worker *worker, struct admin *own);
/* Takes up certificates that have been replaced. One thread. */
void connect_worker_reload(struct connect_worker *worker);
/* The registry, with the worker's login, until it is released. */
struct schema_store *connect_worker_hold_schemas(struct connect_worker *worker);
void connect_worker_release_schemas(struct connect_worker *worker);
/* Frees the copy of the registry, if nobody has held it for so long. Returns whether it has. */
bool connect_worker_drop_schemas(struct connect_worker *worker, int unused_ms);

/* Lets the supervisor begin its next round now. */
void connect_worker_wake(struct connect_worker *worker);
void connect_worker_sleep(struct connect_worker *worker, int ms);

/* This process knows that a task of its own has failed, whether or not the status can be written. trace NULL:
 * that is over. */
void connect_worker_note_failure(struct connect_worker *worker, const char *connector, int task,
                                 const char *trace);
/* The trace, in the arena. NULL: it has not failed here. */
const char *connect_worker_find_failure(struct connect_worker *worker, const char *connector, int task,
                                        struct arena *arena);

/* ---- what follows from a definition ---- */

/* NULL: the connector is foreign. */
const struct connect_plugin *connect_definition_plugin(const struct connect_definition *definition);
bool connect_definition_is_sink(const struct connect_definition *definition);
/* How many it has unless it is stopped. plugin may be NULL. */
int connect_definition_count_tasks(const struct connect_definition *definition,
                                   const struct connect_plugin *plugin);

#endif
