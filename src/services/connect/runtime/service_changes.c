/* The changes of service.h. Each is a decision on the newest configurations (store/configs.h), which may be
 * taken several times. Its records are in the order in which Kafka Connect writes them. */
#include "base/log.h"
#include "client/admin/groups/groups.h"
#include "client/service_copy/secrets.h"
#include "client/state/topic.h"
#include "client/text/words.h"
#include "kafka/wire/kerr.h"
#include "services/connect/runtime/claims.h"
#include "services/connect/runtime/pin.h"
#include "services/connect/runtime/sink_reader.h"
#include "services/connect/runtime/view.h"
#include "services/connect/store/statuses.h"
#include "services/connect/store/warnings.h"

struct change {
    struct connect_call call;
    const char *name;
    struct arena *arena;
    struct connect_definition result;

    /* What is asked for, by the kind of change. */
    const struct connect_change *put;
    bool needs_pin, is_sink, has_tables;
    enum connect_target target;
    struct connect_restart restart;
    bool is_chosen[CONNECT_TASKS_MAX]; /* to restart */
};

static int find_definition(struct change *change, const struct state_table *table) {
    return connect_configs_find(table, change->name, change->arena, &change->result, change->call.error);
}

static int store_change(struct change *change, connect_decision *decide) {
    struct connect_call *call = &change->call;
    int err = connect_configs_change(&call->worker->store.configs, &call->admin, decide, change,
                                     CONNECT_MAX_WAIT_MS, call->error);
    connect_worker_wake(call->worker);
    return err;
}

/* For a change of a connector that exists. arena NULL: the client's. */
static int begin_change(struct change *change, struct connect_service *service, const char *visitor,
                        struct connect_error *error) {
    int err = connect_call_begin_change(&change->call, service, visitor, error);
    if (!change->arena) change->arena = &change->call.admin.arena;
    if (!err) err = connect_call_find(&change->call, change->name, change->arena, &change->result);
    return err ? err : connect_call_check_alone(&change->call);
}

static void add_tasks(struct change *change, struct state_batch *records) {
    struct connect_stored stored;
    connect_view_build(&change->call, &change->result, 1, CONNECT_WITHOUT_STATUS, change->arena, &stored);
    connect_configs_add_tasks(records, &change->result, stored.task_class, stored.tasks_n);
}

/* ---- creating and replacing ---- */

static int decide_put(void *context, const struct state_table *table, int64_t end,
                      struct state_batch *records, struct connect_error *error) {
    struct change *change = context;
    const struct connect_change *put = change->put;
    struct connect_definition *definition = &change->result;
    int err = find_definition(change, table);
    bool is_new = err == OE_NOTFOUND;
    if (err && !is_new) return err;

    if (is_new) *definition = (struct connect_definition){put->name, .revision = CONNECT_REVISION_NONE};
    if (definition->revision != put->revision && put->revision == CONNECT_REVISION_NONE)
        return connect_fail(error, OE_EXISTS, "Connector %s already exists", put->name);
    if (definition->revision != put->revision)
        return connect_fail(error, OE_EXISTS, "Connector %s has been changed meanwhile", put->name);
    if (is_new && connect_configs_count(table) >= CONNECT_CONNECTORS_MAX)
        return connect_fail(error, OE_INVALID, "A cluster can have at most %d connectors",
                            CONNECT_CONNECTORS_MAX);

    if (is_new && put->has_target) {
        definition->target = put->target;
        connect_configs_add_target(records, definition);
    }
    if (!definition->pinned_host) definition->pinned_host = change->call.worker->host_name;
    if (!change->needs_pin) definition->pinned_host = NULL;
    definition->settings = put->settings;
    definition->settings_n = put->settings_n;
    definition->revision = end + records->list.n;

    connect_configs_add_connector(records, definition, is_new);
    add_tasks(change, records);
    return 0;
}

static int inspect_connector(struct change *change) {
    struct connect_connector *connector;
    int err = connect_connector_open(change->call.worker->policy, change->put->settings,
                                     change->put->settings_n, &connector, change->call.error);
    if (err) return err;

    change->needs_pin = connect_pin_is_needed(connector);
    change->is_sink = !connector->source;
    change->has_tables = connector->sink && connector->sink->owns_topics;
    connect_connector_close(connector);
    return 0;
}

/* The name of a setting whose secret the stored connector does not have; or NULL. */
static const char *find_new_secret(const struct connect_change *put,
                                   const struct connect_definition *stored) {
    for (int i = 0; i < put->settings_n; i++) {
        const struct connect_setting *setting = &put->settings[i];
        if (!setting->value || !setting_is_secret(setting->name, setting->value)) continue;

        const char *old = connect_definition_get(stored, setting->name);
        if (!old || strcmp(old, setting->value) != 0) return setting->name;
    }
    return NULL;
}

/* A topic that copies may not recognize gets no new secret. A missing topic will be created with its mark. */
static int check_secrets_stay_here(struct change *change) {
    struct connect_call *call = &change->call;
    struct state_message message;
    int16_t code = state_topic_mark(&call->worker->store.configs.topic, &call->admin, &message);
    if (!code) return 0;

    struct connect_definition stored = {0};
    int err = connect_call_find(call, change->name, change->arena, &stored);
    if (err && err != OE_NOTFOUND) return err;

    const char *secret = find_new_secret(change->put, &stored);
    if (!secret) return 0;
    if (code != KERR_INVALID_CONFIG) return connect_store_fail(call->error, &message);
    return connect_fail(call->error, OE_INVALID, "Cannot store the secret in %.100s, because %s", secret,
                        message.text);
}

/* Until a sink has claimed its group, whoever has a wildcard can use that. The operator may also have set the
 * offsets on purpose, so this is no error. Returns a sentence, or NULL. */
static const char *explain_used_group(struct change *change) {
    struct admin *admin = &change->call.admin;
    const char *name = arena_printf(&admin->arena, CONNECT_SINK_GROUP, change->name);
    struct group_view group;
    bool is_missing;
    if (!name || group_ask(admin, name, &group, &is_missing) || is_missing) return NULL;
    if (!group.members_n && change->has_tables) return NULL; /* the tables' positions decide */
    if (!group.members_n && (group_ask_committed(admin, &group) || !group.partitions_n)) return NULL;

    const char *word = format_shell_word(&admin->arena, kstr_of(change->name));
    return arena_printf(change->arena,
                        "the group %s already has %s. To start over, run: ottla connector stop %s && "
                        "ottla connector offsets %s --reset && ottla connector resume %s",
                        name,
                        group.members_n
                            ? "members, and the sink misses the records that they read until you stop them"
                            : "committed offsets, so the sink skips the records before them",
                        word, word, word);
}

int connect_service_put(struct connect_service *service, const char *visitor, struct connect_change *put,
                        struct arena *arena, struct connect_stored *out, struct connect_error *error) {
    struct change change = {.name = put->name, .arena = arena, .put = put};
    struct connect_call *call = &change.call;
    int err = connect_call_begin_change(call, service, visitor, error);
    if (!err) err = inspect_connector(&change);
    if (!err) err = connect_call_check_alone(call);
    if (!err) put->warning = connect_claims_add(call->worker, &call->admin, put->creator, NULL);
    if (!err) connect_worker_announce(call->worker, &call->admin);
    if (!err) err = check_secrets_stay_here(&change);
    if (!err) err = connect_store_prepare(&call->worker->store, &call->admin, error);

    /* Before its own tasks can join. */
    bool is_new_sink = !err && change.is_sink && put->revision == CONNECT_REVISION_NONE;
    put->used_group = is_new_sink ? explain_used_group(&change) : NULL;

    if (!err) err = store_change(&change, decide_put);
    if (!err && put->used_group) LOG_WARN("connect", "%s is created, but %s", put->name, put->used_group);
    if (!err && change.is_sink && !put->warning) /* only now, since a refused sink must leave no claim */
        put->warning = connect_claims_add(call->worker, &call->admin, put->creator, put->name);
    if (!err) err = connect_view_build(call, &change.result, 1, CONNECT_WITHOUT_STATUS, arena, out);
    return connect_call_end(call, err);
}

/* ---- deleting ---- */

static int decide_deletion(void *context, const struct state_table *table, int64_t end,
                           struct state_batch *records, struct connect_error *error) {
    struct change *change = context;
    int err = find_definition(change, table);
    if (!err) connect_configs_add_deletion(records, table, change->name);
    return err;
}

static int delete_statuses(struct connect_call *call, const char *name, bool only_topics) {
    struct state_table *table = &call->worker->store.statuses;
    struct state_batch records = {0};
    int err = connect_call_lock(call, table);
    if (err) return err;
    connect_statuses_add_deletion(&records, table, name, only_topics);
    if (!only_topics) connect_warnings_add_deletion(&records, table, name);
    state_table_unlock(table);

    if (records.list.n) err = connect_store_write(table, &call->admin, &records, call->error);
    state_batch_free(&records);

    /* Tasks learn of it from the table, and must before their next records. */
    if (!err) err = connect_call_lock(call, table);
    if (!err) state_table_unlock(table);
    return err;
}

int connect_service_delete(struct connect_service *service, const char *visitor, const char *name,
                           struct admin *remover, struct connect_error *error) {
    struct change change = {.name = name};
    int err = begin_change(&change, service, visitor, error);
    if (!err) err = store_change(&change, decide_deletion);
    if (!err) connect_claims_remove(change.call.worker, remover, name);
    if (!err && delete_statuses(&change.call, name, false))
        LOG_WARN("connect", "%s is deleted, but its statuses are left: %s", name, error->message);
    return connect_call_end(&change.call, err);
}

int connect_service_reset_topics(struct connect_service *service, const char *visitor, const char *name,
                                 struct connect_error *error) {
    struct connect_call call;
    int err = connect_call_begin_change(&call, service, visitor, error);
    if (!err) err = delete_statuses(&call, name, true);
    return connect_call_end(&call, err);
}

/* ---- pausing, resuming and stopping ---- */

static int decide_target(void *context, const struct state_table *table, int64_t end,
                         struct state_batch *records, struct connect_error *error) {
    struct change *change = context;
    struct connect_definition *definition = &change->result;
    int err = find_definition(change, table);
    if (!err) err = connect_call_check_own(&change->call, definition);
    if (err) return err;

    bool was_stopped = definition->target == CONNECT_TARGET_STOPPED;
    bool stops = change->target == CONNECT_TARGET_STOPPED;
    definition->target = change->target;
    if (stops) add_tasks(change, records);
    connect_configs_add_target(records, definition);
    if (was_stopped && !stops) add_tasks(change, records);
    return 0;
}

int connect_service_set_target(struct connect_service *service, const char *visitor, const char *name,
                               enum connect_target target, struct connect_error *error) {
    struct change change = {.name = name, .target = target};
    int err = begin_change(&change, service, visitor, error);
    if (!err) err = store_change(&change, decide_target);
    return connect_call_end(&change.call, err);
}

/* ---- restarting ---- */

static int decide_restart(void *context, const struct state_table *table, int64_t end,
                          struct state_batch *records, struct connect_error *error) {
    struct change *change = context;
    struct connect_definition *definition = &change->result;
    int err = find_definition(change, table);
    if (err) return err;

    int64_t restarts[CONNECT_TASKS_MAX];
    int n = connect_definition_count_tasks(definition, connect_definition_plugin(definition));
    for (int i = 0; i < n; i++)
        restarts[i] = change->is_chosen[i] ? end : connect_definition_task_revision(definition, i);

    struct connect_definition restarted = *definition;
    restarted.restarts = restarts;
    restarted.restarts_n = n;
    connect_configs_add_restart(records, &restarted, change->restart.includes_tasks,
                                change->restart.only_failed);
    return 0;
}

/* Also shows them as RESTARTING. */
static int choose_tasks(struct change *change, struct connect_stored *stored) {
    const struct connect_restart *restart = &change->restart;
    if (restart->task >= stored->tasks_n)
        return connect_fail(change->call.error, OE_NOTFOUND, "Unknown task: %s-%d", change->name,
                            restart->task);

    struct connect_status *tasks =
        arena_memdup(change->arena, stored->task_statuses, (size_t)stored->task_statuses_n * sizeof *tasks);
    if (!tasks) return connect_call_fail_memory(&change->call);
    stored->task_statuses = tasks;

    for (int i = 0; i < stored->tasks_n && i < stored->task_statuses_n; i++) {
        bool is_meant =
            restart->includes_tasks && (!restart->only_failed || tasks[i].state == CONNECT_FAILED);
        change->is_chosen[i] = restart->task < 0 ? is_meant : i == restart->task;
        if (!change->is_chosen[i]) continue;
        tasks[i].state = CONNECT_RESTARTING;
        tasks[i].trace = NULL;
    }
    if (restart->task < 0 && !restart->only_failed) stored->status.state = CONNECT_RESTARTING;
    return 0;
}

/* A connector has nothing but its tasks, so there is nothing to do for it alone. */
int connect_service_restart(struct connect_service *service, const char *visitor, const char *name,
                            struct connect_restart what, struct arena *arena, struct connect_stored *out,
                            struct connect_error *error) {
    struct change change = {.name = name, .arena = arena, .restart = what};
    int err = begin_change(&change, service, visitor, error);
    if (!err) err = connect_call_check_own(&change.call, &change.result);
    if (!err) err = connect_view_build(&change.call, &change.result, 1, CONNECT_WITH_STATUS, arena, out);
    if (!err) err = choose_tasks(&change, out);
    if (!err && (what.task >= 0 || what.includes_tasks)) err = store_change(&change, decide_restart);
    return connect_call_end(&change.call, err);
}
