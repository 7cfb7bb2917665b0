/* The records of the topic with the configurations. N is a connector's name, I a task's number.
 *
 *   connector-N          {"properties":{…}}                        note: {"host":…,"origin":…}
 *   task-N-I             the same, with task.class
 *   commit-N             {"tasks":1}
 *   target-state-N       {"state":"PAUSED","state.v2":"STOPPED"}    note: {"resumed":"ID ID …"}
 *   restart-connector-N  {"include-tasks":true,"only-failed":true}  note: {"restarts":[offset for each task]}
 *
 * The records of tasks are only written, for Kafka Connect: ottla runs a task by its connector's record. Keys
 * of other kinds are left alone.
 *
 * A deletion has tombstones for all five kinds, since the records of tasks hold the passwords, too. Kafka
 * Connect itself deletes only two. It logs the other tombstones and skips them (KafkaConfigBackingStore).
 * Any thread. */
#ifndef OTTLA_SERVICES_CONNECT_STORE_CONFIGS_H
#define OTTLA_SERVICES_CONNECT_STORE_CONFIGS_H

#include "services/connect/config/key.h"
#include "services/connect/store/state.h"
#include "services/connect/store/store.h"

struct connect_definition {
    const char *name;
    const struct connect_setting *settings; /* none if the record cannot be read */
    int settings_n;
    int64_t revision; /* the offset of its record */
    enum connect_target target;
    const char *pinned_host; /* or NULL */
    /* Set if another cluster has created the connector (client/service_copy/service.h); otherwise NULL. */
    const char *origin;
    const char
        *resumed_on; /* the ids of its topics at `ottla cluster resume`, with spaces between; or NULL */
    /* For each task, where the topic ended when it was last told to restart. */
    const int64_t *restarts;
    int restarts_n;
};

/* A task starts again when this changes. */
int64_t connect_definition_task_revision(const struct connect_definition *definition, int task);
/* NULL: it is not set. */
const char *connect_definition_get(const struct connect_definition *definition, const char *name);

/* These read a locked table, and copy into the arena. 0, OE_AGAIN: the arena is full, or OE_NOTFOUND. */
int connect_configs_find(const struct state_table *table, const char *name, struct arena *arena,
                         struct connect_definition *out, struct connect_error *error);
/* Sorted by name. */
int connect_configs_list(const struct state_table *table, struct arena *arena,
                         struct connect_definition **all, int *n, struct connect_error *error);
bool connect_configs_has(const struct state_table *table, const char *name);
int connect_configs_count(const struct state_table *table);

/* ---- changing ---- */

void connect_configs_add_connector(struct state_batch *records, const struct connect_definition *definition,
                                   bool is_new);
void connect_configs_add_tasks(struct state_batch *records, const struct connect_definition *definition,
                               const char *task_class, int tasks_n);
void connect_configs_add_target(struct state_batch *records, const struct connect_definition *definition);
void connect_configs_add_restart(struct state_batch *records, const struct connect_definition *definition,
                                 bool includes_tasks, bool only_failed);
/* Also for some of what earlier deletions, such as Kafka Connect's, have left. The table is locked. */
void connect_configs_add_deletion(struct state_batch *records, const struct state_table *table,
                                  const char *name);

/* Looks at the locked table, and adds the records of a change, or returns an error. `end` is the offset that
 * the first of them will have. */
typedef int connect_decision(void *context, const struct state_table *table, int64_t end,
                             struct state_batch *records, struct connect_error *error);

/* Decides, and stores all of the records, unless another process has written meanwhile: then it decides
 * again. 0, an error of `decide`, OE_INVALID: the records are too large, or
 * OE_AGAIN after about max_wait_ms: they may be stored. */
int connect_configs_change(struct state_table *table, struct admin *admin, connect_decision *decide,
                           void *context, int max_wait_ms, struct connect_error *error);

#endif
