#include "services/connect/runtime/view.h"

#include "api/offset_fetch.h"
#include "base/io/clock.h"
#include "base/sort.h"
#include "kafka/wire/kerr.h"
#include "services/connect/interfaces/sink.h"
#include "services/connect/runtime/sink_reader.h"
#include "services/connect/store/statuses.h"
#include "services/connect/store/warnings.h"

enum { TABLES_MS = 2000 };

struct view {
    struct connect_call *call;
    struct arena *arena;
    struct connect_roster roster;
    const struct state_table *statuses; /* locked */
};

static struct connect_stored describe_connector(const struct connect_definition *definition) {
    const struct connect_plugin *plugin = connect_definition_plugin(definition);
    struct connect_stored stored = {.name = definition->name,
                                    .settings = definition->settings,
                                    .settings_n = definition->settings_n,
                                    .revision = definition->revision,
                                    .target = definition->target,
                                    .pinned_host = definition->pinned_host,
                                    .plugin = plugin,
                                    .status = {.worker_id = "", .progress = CONNECT_NO_PROGRESS}};
    if (!plugin) return stored;

    if (plugin->kind == CONNECT_SOURCE)
        stored.task_class = ((const struct connect_source *)plugin)->task_class;
    else
        stored.task_class = ((const struct connect_sink *)plugin)->task_class;
    stored.has_tables = plugin->kind == CONNECT_SINK && ((const struct connect_sink *)plugin)->owns_topics;
    if (definition->target != CONNECT_TARGET_STOPPED)
        stored.tasks_n = connect_definition_count_tasks(definition, plugin);
    return stored;
}

/* Why nobody runs it, if that will not pass by itself; otherwise NULL. */
static const char *explain_no_owner(const struct view *view, const struct connect_definition *definition) {
    const struct connect_worker *worker = view->call->worker;
    const char *host = definition->pinned_host;
    if (connect_roster_owner(&view->roster, definition->name, 0, host)) return NULL;

    if (worker->store.configs.is_mirror)
        return arena_printf(view->arena, "No connector runs while the topic %s is a mirror, or read-only",
                            worker->settings.configs_topic);
    if (host && strcmp(host, worker->host_name) != 0)
        return arena_printf(view->arena, "It uses files of the host %s, where no worker is running", host);
    if (worker->settings.share == CONNECT_SHARE_NEVER)
        return "No worker is running, and this process has " CONFIG_CONNECT "run.tasks=never";
    if (!worker->group_error) return NULL;
    return arena_printf(view->arena, "The group %s refuses this worker: %s", worker->settings.group,
                        kerr_name(worker->group_error));
}

/* The worker is alive, but may be unable to write what has happened since. */
static void doubt_report(const struct view *view, const char *connector, int task,
                         const struct connect_report *report, struct connect_status *out) {
    struct connect_worker *worker = view->call->worker;
    if (out->state != CONNECT_RUNNING) return;

    const char *failure = NULL;
    if (!strcmp(out->worker_id, worker->id))
        failure = connect_worker_find_failure(worker, connector, task, view->arena);

    if (failure) {
        out->state = CONNECT_FAILED;
        out->trace = failure;
    } else if (report->is_stale) {
        out->state = CONNECT_UNASSIGNED;
        out->trace =
            arena_printf(view->arena,
                         "Its state is not known: the worker %s has stopped writing it to the topic %s. "
                         "Check that topic, and the worker's log",
                         out->worker_id, view->statuses->topic.name);
        out->progress = CONNECT_NO_PROGRESS;
    }
}

/* Returns whether a worker that is alive has reported on it, of whichever revision. */
static bool read_status(const struct view *view, const struct connect_definition *definition, int task,
                        struct connect_status *out) {
    struct connect_report report;
    connect_statuses_find(view->statuses, definition->name, task, view->arena, &report);
    int64_t revision = connect_definition_task_revision(definition, task);
    bool is_alive = connect_roster_has(&view->roster, report.member_id);
    *out = report.status;
    if (is_alive && report.revision == revision) {
        doubt_report(view, definition->name, task, &report, out);
        if (out->state == CONNECT_RUNNING && !connect_trace_is_wait(out->trace))
            out->trace = connect_warnings_find(view->statuses, definition->name, task, revision, view->arena)
                             ?: out->trace;
        return true;
    }

    out->state = is_alive && revision != definition->revision ? CONNECT_RESTARTING : CONNECT_UNASSIGNED;
    out->trace = explain_no_owner(view, definition);
    out->progress = CONNECT_NO_PROGRESS;
    return is_alive;
}

/* false: the arena is full. */
static bool add_own_statuses(const struct view *view, const struct connect_definition *definition,
                             struct connect_stored *stored) {
    int n = connect_definition_count_tasks(definition, stored->plugin);
    struct connect_status *tasks = arena_calloc(view->arena, (size_t)n, sizeof *tasks);
    if (!tasks) return false;

    bool has_tasks = false, has_running_tasks = false;
    for (int i = 0; i < n; i++) {
        has_tasks |= read_status(view, definition, i, &tasks[i]);
        has_running_tasks |= tasks[i].state == CONNECT_RUNNING;
    }
    read_status(view, definition, CONNECT_NO_TASK, &stored->status);
    stored->task_statuses = tasks;
    stored->task_statuses_n = n;
    if (definition->target != CONNECT_TARGET_STOPPED) return true;

    /* It is stopped when its last task is, wherever that runs. */
    if (has_tasks && stored->status.state == CONNECT_STOPPED)
        stored->status.state = has_running_tasks ? CONNECT_RUNNING : CONNECT_UNASSIGNED;
    if (has_tasks) return true;

    stored->task_statuses_n = 0;
    if (!connect_roster_owner(&view->roster, definition->name, 0, definition->pinned_host))
        stored->status.state = CONNECT_STOPPED;
    return true;
}

/* While Kafka Connect is running, its word counts. */
static bool add_reported_statuses(const struct view *view, struct connect_stored *stored) {
    struct connect_report report;
    connect_statuses_find(view->statuses, stored->name, CONNECT_NO_TASK, view->arena, &report);
    stored->status = report.status;

    VEC(struct connect_status) tasks = {0};
    while (connect_statuses_find(view->statuses, stored->name, tasks.n, view->arena, &report))
        vec_push(&tasks, report.status);
    stored->task_statuses = arena_memdup(view->arena, tasks.at, (size_t)tasks.n * sizeof *tasks.at);
    stored->task_statuses_n = tasks.n;
    vec_free(&tasks);
    return stored->task_statuses;
}

static bool add_statuses(const struct view *view, const struct connect_definition *definition,
                         struct connect_stored *stored) {
    if (view->roster.is_foreign) return add_reported_statuses(view, stored);
    if (!connect_call_check_own(view->call, definition)) return add_own_statuses(view, definition, stored);

    stored->status.state = CONNECT_FAILED;
    stored->status.worker_id = view->call->worker->id;
    stored->status.trace = arena_printf(view->arena, "%s", view->call->error->message);
    return stored->status.trace;
}

/* false: they are not known. */
static bool add_tables(const struct view *view, struct connect_stored *stored) {
    struct offset_fetch_response response;
    const char *group = arena_printf(view->arena, CONNECT_SINK_GROUP, stored->name);
    if (!group || connect_call_fetch_offsets(view->call, group, TABLES_MS, &response)) return false;

    struct iceberg_status *tables = arena_calloc(view->arena, (size_t)response.topics_n + 1, sizeof *tables);
    if (!tables) return false;

    for (int32_t t = 0; t < response.topics_n; t++) {
        struct kstr text = KSTR_NULL;
        for (int32_t i = 0; i < response.topics[t].partitions_n; i++)
            if (response.topics[t].partitions[i].partition_index == 0)
                text = response.topics[t].partitions[i].metadata;
        if (iceberg_status_parse(text, view->arena, &tables[stored->tables_n])) stored->tables_n++;
    }
    sort_by(tables, stored->tables_n, table);
    stored->tables = tables;
    return true;
}

int connect_view_build(struct connect_call *call, const struct connect_definition *definitions, int n,
                       enum connect_detail detail, struct arena *arena, struct connect_stored *out) {
    for (int i = 0; i < n; i++) out[i] = describe_connector(&definitions[i]);
    if (detail == CONNECT_WITHOUT_STATUS || !n) return 0;

    struct state_table *statuses = &call->worker->store.statuses;
    struct view view = {call, arena, .statuses = statuses};
    int err = connect_call_ask_roster(call, &view.roster);
    if (!err) err = connect_call_lock(call, statuses);
    if (err) return err;

    for (int i = 0; i < n && !err; i++)
        if (!add_statuses(&view, &definitions[i], &out[i])) err = connect_call_fail_memory(call);
    state_table_unlock(statuses);

    /* The statuses matter most when the cluster is in trouble, so the tables get little time. */
    int64_t until_ms = clock_mono_ms() + TABLES_MS;
    for (int i = 0; i < n && !err; i++)
        if (out[i].has_tables && (clock_mono_ms() >= until_ms || !add_tables(&view, &out[i])))
            out[i].tables_n = -1;
    return err;
}
