/* Each round compares what should be with what is, so no event can be missed:
 *
 *   read the definitions -> follow the group -> publish figures -> start and stop tasks -> write statuses
 *
 * 1. It is in the group only while there is a connector that ottla can run. Without the topics, a round is
 *    one Metadata request.
 * 2. Tasks keep running through a rebalance, and while the definitions cannot be read. They stop when the
 *    group has put this worker out.
 * 3. Tasks start, and statuses are written, only while both the definitions and the roster are current. If a
 *    worker that was frozen writes a status nevertheless, the task's owner corrects it in its next round.
 * 4. While the topic of the definitions is a mirror, they are another cluster's, and it acts as if there were
 *    none. When the mirror has ended, it pauses them before any starts (client/service_copy/hold.h). So does
 *    the first worker that starts on a copied topic, because a link or a restore may not recognise it. */
#include "services/connect/runtime/supervisor.h"

#include "base/io/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/sort.h"
#include "client/consumer/member.h"
#include "client/service_copy/hold.h"
#include "kafka/wire/kerr.h"
#include "services/connect/runtime/claims.h"
#include "services/connect/runtime/figures.h"
#include "services/connect/runtime/leftovers.h"
#include "services/connect/runtime/retention.h"
#include "services/connect/runtime/roster.h"
#include "services/connect/runtime/slot.h"
#include "services/connect/store/statuses.h"
#include "services/connect/store/warnings.h"

enum {
    ROUND_MS = 500,
    SHORT_ROUND_MS = 100, /* while it joins, or ends */
    IDLE_ROUND_MS = 1000,
    IDLE_ROUND_MS_MOST = 8000, /* while the cluster is unreachable, or refuses this process */
    SLOTS_PER_MS = 4,          /* the pause between two rounds takes 1 ms for this many slots */
    LEASE_MS = 2000,
    RELOAD_MS = 5000,
    PUBLISH_MS = 2000,
    ANNOUNCE_AGAIN_MS = 60000,
    LEFTOVERS_MS = 10 * 60000,
    DEFINITIONS_BYTES = 256 << 20,
    ROSTER_BYTES = 16 << 20,
};

struct connect_supervisor {
    struct connect_worker *worker;
    struct thread thread;
    atomic_bool is_stopping;

    /* The rest is the thread's. */
    struct admin admin;
    int64_t reload_ms, publish_ms, leftovers_ms;
    int idle_ms;

    struct arena definitions_memory;
    struct connect_definition *definitions; /* by name */
    const struct connect_plugin **plugins;  /* one for each definition; NULL: it is foreign */
    int definitions_n, runnable_n, sinks_n;
    uint64_t definitions_version;
    bool has_read_definitions;
    bool is_standby;                     /* rule 4 */
    struct connect_retention *retention; /* from the first sink on */
    struct connect_claims_timer claims;
    struct uuid checked_id; /* rule 4 has been applied to this topic of definitions, */
    int32_t checked_era;    /* in this era */
    int64_t announce_ms;    /* when to announce the topics' names; INT64_MAX: that is done */
    int64_t may_join_ms;    /* when to ask again whether this process may work */

    struct member *member; /* NULL: it is not in the group */
    struct arena roster_memory;
    struct connect_roster roster;
    const char *member_id; /* its own in the roster */
    uint64_t roster_serial;
    int32_t generation;
    bool is_kept_out; /* by Kafka Connect */

    struct hashmap slots; /* by their keys */
};

/* ---- definitions ---- */

static int copy_definitions(struct connect_supervisor *supervisor, const struct state_table *table,
                            struct connect_error *error) {
    struct arena memory;
    struct connect_definition *all;
    int n;
    arena_init(&memory, DEFINITIONS_BYTES);
    if (connect_configs_list(table, &memory, &all, &n, error)) {
        arena_free(&memory);
        return OE_AGAIN;
    }

    if (table->is_mirror && !supervisor->is_standby)
        LOG_INFO("connect", "no connector runs while the topic %s is a mirror, or read-only",
                 table->topic.name);
    supervisor->is_standby = table->is_mirror;
    if (supervisor->is_standby) n = 0;

    arena_free(&supervisor->definitions_memory);
    supervisor->definitions_memory = memory;
    supervisor->definitions = all;
    supervisor->definitions_n = n;
    supervisor->definitions_version = table->version;

    free(supervisor->plugins);
    supervisor->plugins = xcalloc((size_t)n + 1, sizeof(struct connect_plugin *));
    supervisor->runnable_n = supervisor->sinks_n = 0;
    for (int i = 0; i < n; i++) {
        supervisor->plugins[i] = connect_definition_plugin(&all[i]);
        supervisor->runnable_n += supervisor->plugins[i] != NULL;
        supervisor->sinks_n += connect_definition_is_sink(&all[i]);
    }
    return 0;
}

/* Connectors that have run here since the copy must keep running. Their workers have left statuses. */
static int ask_whether_any_ran(struct connect_supervisor *supervisor, int32_t era, bool *has_run,
                               struct connect_error *error) {
    struct state_table *statuses = &supervisor->worker->store.statuses;
    int err = connect_store_lock(statuses, &supervisor->admin, 0, error);
    if (err) return err;

    *has_run = state_table_has_own_batch(statuses, era);
    state_table_unlock(statuses);
    return 0;
}

static int hold_copied(struct connect_supervisor *supervisor, struct state_table *table,
                       struct connect_error *error) {
    struct state_message message;
    if (state_table_change(table, &supervisor->admin, hold_copied_connectors, NULL, CONNECT_CALL_MS,
                           &message))
        return connect_store_fail(error, &message);

    LOG_INFO("connect",
             "connectors that have come with the topic %s stay paused until `ottla cluster resume`",
             table->topic.name);
    return 0;
}

/* Rule 4. Like connect_store_lock, it leaves the table locked unless it fails. */
static int lock_definitions(struct connect_supervisor *supervisor, struct state_table *table,
                            struct connect_error *error) {
    int err = connect_store_lock(table, &supervisor->admin, 0, error);
    if (err || !table->exists || table->is_mirror) return err;

    struct uuid id = table->id;
    int32_t era = state_table_era(table);
    bool is_checked = era == supervisor->checked_era && uuid_equal(&id, &supervisor->checked_id);
    if (era <= 0 || is_checked) return 0;
    state_table_unlock(table);

    bool has_run = false;
    if (!supervisor->is_standby) err = ask_whether_any_ran(supervisor, era, &has_run, error);
    if (!err && !has_run) err = hold_copied(supervisor, table, error);
    if (err) return err;

    supervisor->checked_id = id;
    supervisor->checked_era = era;
    return connect_store_lock(table, &supervisor->admin, 0, error);
}

/* Returns whether they are current. */
static bool read_definitions(struct connect_supervisor *supervisor) {
    struct state_table *table = &supervisor->worker->store.configs;
    struct connect_error error;
    int err = lock_definitions(supervisor, table, &error);
    if (!err) {
        if (table->version != supervisor->definitions_version || table->is_mirror != supervisor->is_standby)
            err = copy_definitions(supervisor, table, &error);
        state_table_unlock(table);
    }

    if (err && supervisor->member && !supervisor->is_stopping)
        LOG_LIMITED(LOG_WARN, "connect", "%s", error.message);
    return !err;
}

/* How many tasks the i-th has now. */
static int count_tasks(const struct connect_supervisor *supervisor, int i) {
    const struct connect_definition *definition = &supervisor->definitions[i];
    if (definition->target == CONNECT_TARGET_STOPPED) return 0;
    return connect_definition_count_tasks(definition, supervisor->plugins[i]);
}

/* Its index, or -1. */
static int find_definition(const struct connect_supervisor *supervisor, const char *name) {
    const struct connect_definition *found =
        sorted_find(supervisor->definitions, supervisor->definitions_n, name, name);
    return found ? (int)(found - supervisor->definitions) : -1;
}

/* ---- the group ---- */

static void forget_roster(struct connect_supervisor *supervisor) {
    arena_reset(&supervisor->roster_memory);
    supervisor->roster = (struct connect_roster){0};
    supervisor->member_id = "";
    supervisor->roster_serial = 0;
}

static void leave_group(struct connect_supervisor *supervisor) {
    member_leave(supervisor->member, &supervisor->admin);
    supervisor->member = NULL;
    supervisor->worker->group_error = 0;
    forget_roster(supervisor);
}

/* The coordinator may be a rebalance ahead. Then the member soon has another serial, and it is asked
 * again. */
static void update_roster(struct connect_supervisor *supervisor, const struct member_view *view) {
    struct arena memory;
    struct connect_roster roster;
    struct connect_error error;
    arena_init(&memory, ROSTER_BYTES);
    const char *member_id = view->id ? arena_printf(&memory, "%s", view->id) : NULL;
    if (connect_roster_ask(supervisor->worker, &supervisor->admin, &memory, &roster, &error))
        LOG_LIMITED(LOG_WARN, "connect", "%s", error.message);
    if (!roster.is_stable || !member_id) {
        arena_free(&memory);
        return;
    }

    arena_free(&supervisor->roster_memory);
    supervisor->roster_memory = memory;
    supervisor->roster = roster;
    supervisor->member_id = member_id;
    supervisor->roster_serial = view->serial;
    supervisor->generation = view->generation;
}

static bool may_work(struct connect_supervisor *supervisor) {
    if (clock_mono_ms() < supervisor->may_join_ms) return false;
    if (connect_roster_may_join(supervisor->worker, &supervisor->admin)) return true;

    supervisor->may_join_ms = clock_mono_ms() + RELOAD_MS;
    return false;
}

static void join_group(struct connect_supervisor *supervisor) {
    struct connect_worker *worker = supervisor->worker;
    struct connect_roster roster;
    struct connect_error error;
    if (connect_roster_ask(worker, &supervisor->admin, &supervisor->admin.arena, &roster, &error)) return;

    if (roster.is_foreign && !supervisor->is_kept_out)
        LOG_INFO(
            "connect",
            "workers of Kafka Connect are in the group %s; this process takes over when they have stopped",
            worker->settings.group);
    supervisor->is_kept_out = roster.is_foreign;
    if (roster.is_foreign || !may_work(supervisor)) return;

    supervisor->member = connect_roster_join(worker);
    supervisor->claims.due_ms = 0;
}

/* Returns whether the roster is current. */
static bool follow_group(struct connect_supervisor *supervisor) {
    if (!supervisor->member && supervisor->runnable_n) join_group(supervisor);
    if (!supervisor->member) return false;

    struct member_view view;
    member_look(supervisor->member, supervisor->roster_serial, &supervisor->admin.arena, &view);
    supervisor->worker->group_error = view.error;
    if (view.generation < 0) forget_roster(supervisor);
    if (view.is_stable && view.serial != supervisor->roster_serial) update_roster(supervisor, &view);
    return view.is_stable && view.serial == supervisor->roster_serial;
}

static bool owns_task(const struct connect_supervisor *supervisor, const char *connector, int task,
                      const char *pinned_host) {
    const struct connect_member *owner =
        connect_roster_owner(&supervisor->roster, connector, task, pinned_host);
    return owner && !strcmp(owner->member_id, supervisor->member_id);
}

/* ---- tasks ---- */

static struct connect_slot *find_slot(struct connect_supervisor *supervisor, const char *connector,
                                      int number, bool creates) {
    char *key = xasprintf("%d-%s", number, connector);
    struct connect_slot *slot = hashmap_get(&supervisor->slots, key, strlen(key));
    if (slot || !creates) {
        free(key);
        return slot;
    }

    slot = connect_slot_create(supervisor->worker, key, connector, number);
    hashmap_put(&supervisor->slots, slot->key, strlen(slot->key), slot);
    return slot;
}

/* See slot.h. */
static bool needs_gauge(struct connect_supervisor *supervisor, int i) {
    const struct connect_plugin *plugin = supervisor->plugins[i];
    if (!plugin) return false;

    enum connect_target target = supervisor->definitions[i].target;
    const struct connect_slot *task = find_slot(supervisor, supervisor->definitions[i].name, 0, false);
    if (plugin->kind == CONNECT_SINK || ((const struct connect_source *)plugin)->run_directly)
        return target == CONNECT_TARGET_PAUSED || (task && task->state == CONNECT_FAILED);
    return ((const struct connect_source *)plugin)->measure_slot &&
           (target != CONNECT_TARGET_STARTED || (task && task->trace));
}

static void follow_definition(struct connect_supervisor *supervisor, int i, bool is_current) {
    const struct connect_definition *definition = &supervisor->definitions[i];
    int first = needs_gauge(supervisor, i) ? CONNECT_NO_TASK : 0;
    for (int task = first, n = count_tasks(supervisor, i); task < n; task++) {
        int like = task == CONNECT_NO_TASK ? 0 : task; /* a gauge is where the first task is */
        if (!owns_task(supervisor, definition->name, like, definition->pinned_host)) continue;

        struct connect_slot *slot = find_slot(supervisor, definition->name, task, is_current);
        if (!slot) continue;
        slot->is_wanted = true;
        if (is_current || slot->run) connect_slot_follow(slot, definition);
    }
}

static bool has_warnings_to_store(const struct connect_supervisor *supervisor,
                                  const struct connect_slot *slot) {
    if (!slot->has_unstored_warnings || slot->number == CONNECT_NO_TASK) return false;

    int i = find_definition(supervisor, slot->connector);
    return i >= 0 &&
           slot->revision == connect_definition_task_revision(&supervisor->definitions[i], slot->number);
}

static void release_unwanted_slots(struct connect_supervisor *supervisor, bool is_current) {
    size_t at = 0;
    for (struct connect_slot *slot; (slot = hashmap_next_value(&supervisor->slots, &at));) {
        if (slot->is_wanted) continue;
        if (slot->run) {
            connect_slot_stop(slot);
            continue;
        }

        /* This round still has to write its last warnings. */
        if (is_current && has_warnings_to_store(supervisor, slot)) continue;

        if (slot->number != CONNECT_NO_TASK)
            LOG_INFO("connect", "task %d of %s has ended here", slot->number, slot->connector);
        hashmap_del(&supervisor->slots, slot->key, strlen(slot->key));
        connect_slot_free(slot);
        at--;
    }
}

static void follow_definitions(struct connect_supervisor *supervisor, bool is_current) {
    hashmap_each (struct connect_slot, slot, &supervisor->slots) {
        connect_slot_watch(slot);
        slot->is_wanted = false;
    }
    for (int i = 0; i < supervisor->definitions_n; i++) follow_definition(supervisor, i, is_current);
    release_unwanted_slots(supervisor, is_current);
}

/* ---- statuses ---- */

static const enum connect_state states[] = {CONNECT_RUNNING, CONNECT_PAUSED, CONNECT_STOPPED}; /* by target */

static struct connect_report begin_report(const struct connect_supervisor *supervisor,
                                          enum connect_state state, int64_t revision) {
    struct connect_status status = {state, supervisor->worker->id, OTTLA_VERSION, NULL, CONNECT_NO_PROGRESS};
    return (struct connect_report){status, revision, supervisor->generation, supervisor->member_id};
}

static void add_gauge(struct connect_supervisor *supervisor, const char *connector,
                      struct connect_report *report) {
    const struct connect_slot *gauge = find_slot(supervisor, connector, CONNECT_NO_TASK, false);
    if (!gauge) return;

    report->status.progress.slot_bytes = gauge->progress.slot_bytes;
    if (report->status.state == CONNECT_RUNNING) return;

    report->status.progress.lag = gauge->progress.lag;
    report->status.progress.schedule = gauge->progress.schedule;
}

/* A connector has no thread. The owner of its first task speaks for it, and follows that task in stopping. */
static void report_connector(struct connect_supervisor *supervisor, int i, const struct state_table *table,
                             struct state_batch *records) {
    const struct connect_definition *definition = &supervisor->definitions[i];
    if (!supervisor->plugins[i] || !owns_task(supervisor, definition->name, 0, definition->pinned_host))
        return;

    const struct connect_slot *first = find_slot(supervisor, definition->name, 0, false);
    if (definition->target != CONNECT_TARGET_STARTED && first && first->run) return;

    enum connect_state state = supervisor->is_stopping ? CONNECT_UNASSIGNED : states[definition->target];
    struct connect_report report = begin_report(supervisor, state, definition->revision);
    if (state == CONNECT_STOPPED) add_gauge(supervisor, definition->name, &report);
    connect_statuses_add(records, table, definition->name, CONNECT_NO_TASK, &report, NULL);
}

static void report_warnings(struct connect_supervisor *supervisor, const struct connect_slot *slot,
                            const struct state_table *table, struct state_batch *records) {
    struct connect_error all = {0};
    const char *stored = connect_warnings_find(table, slot->connector, slot->number, slot->warnings_revision,
                                               &supervisor->admin.arena);
    connect_warnings_merge(&all, stored);
    connect_warnings_merge(&all, slot->warnings.message);
    if (*all.message)
        connect_warnings_add(records, slot->connector, slot->number, slot->revision, all.message);
}

static void report_task(struct connect_supervisor *supervisor, struct connect_slot *slot,
                        const struct state_table *table, struct state_batch *records) {
    if (has_warnings_to_store(supervisor, slot)) report_warnings(supervisor, slot, table, records);
    if (!slot->is_wanted || slot->number == CONNECT_NO_TASK) return;
    vec_each (topic, &slot->topics)
        connect_statuses_add_topic(records, table, slot->connector, slot->number, *topic);

    struct connect_report report = begin_report(supervisor, CONNECT_UNASSIGNED, slot->revision);
    if (!supervisor->is_stopping) {
        if (slot->state == CONNECT_UNASSIGNED && !slot->trace) return;
        report.status.state = slot->state;
        report.status.trace = slot->trace;
        report.status.progress = slot->progress;
        if (slot->number == 0) add_gauge(supervisor, slot->connector, &report);
    }
    connect_statuses_add(records, table, slot->connector, slot->number, &report, &slot->status_memo);
}

/* Is it the status of something that no longer exists, and this worker's to delete? The worker that has
 * written it does that once the task has ended, so that nobody takes a task for stopped which is not. */
static bool is_left_over(struct connect_supervisor *supervisor, const struct state_table *table,
                         const struct state_entry *entry) {
    struct connect_subject subject;
    if (!connect_statuses_subject(entry, &subject)) return false;
    struct arena *arena = &supervisor->admin.arena;
    const char *name = arena_strndup(arena, subject.connector.s, (size_t)subject.connector.len);
    if (!name) return false;

    int i = find_definition(supervisor, name);
    if (i >= 0 && (!supervisor->plugins[i] || subject.task < count_tasks(supervisor, i))) return false;

    struct connect_report report;
    connect_statuses_find(table, name, subject.task, arena, &report);
    if (!strcmp(report.member_id, supervisor->member_id))
        return !find_slot(supervisor, name, subject.task, false);
    return !connect_roster_has(&supervisor->roster, report.member_id) &&
           owns_task(supervisor, name, subject.task, NULL);
}

static int write_statuses(struct connect_supervisor *supervisor, struct connect_error *error) {
    struct connect_store *store = &supervisor->worker->store;
    struct state_table *table = &store->statuses;
    if (connect_store_lock(table, &supervisor->admin, 0, error)) return OE_AGAIN;

    struct state_batch records = {0};
    bool exists = table->exists;
    for (int i = 0; i < supervisor->definitions_n; i++) report_connector(supervisor, i, table, &records);
    hashmap_each (struct connect_slot, slot, &supervisor->slots)
        report_task(supervisor, slot, table, &records);
    hashmap_each (const struct state_entry, entry, &table->entries) {
        if (is_left_over(supervisor, table, entry))
            state_batch_add(&records, xstrdup(entry->key.s), NULL, NULL);
    }
    state_table_unlock(table);

    int err = 0;
    if (records.list.n && !exists) err = connect_store_prepare(store, &supervisor->admin, error);
    if (records.list.n && !err) err = connect_store_write(table, &supervisor->admin, &records, error);
    state_batch_free(&records);
    if (err) return err;

    hashmap_each (struct connect_slot, slot, &supervisor->slots) {
        connect_slot_forget_topics(slot);
        slot->has_unstored_warnings = false;
        slot->warnings_revision = slot->revision;
    }
    return 0;
}

/* ---- figures ---- */

/* A task that nobody can run is reported by the worker that would have it if it were not pinned, or by each
 * web process if there is no worker. */
static bool speaks_for(const struct connect_supervisor *supervisor, const struct connect_roster *roster,
                       const struct connect_definition *definition, int task) {
    const struct connect_member *owner =
        connect_roster_owner(roster, definition->name, task, definition->pinned_host);
    if (!owner) owner = connect_roster_owner(roster, definition->name, task, NULL);
    return !owner || !strcmp(owner->member_id, supervisor->member_id);
}

static void add_rows(struct connect_supervisor *supervisor, const struct connect_roster *roster, int i,
                     struct connect_rows *rows) {
    const struct connect_definition *definition = &supervisor->definitions[i];
    struct connect_row row = {definition, supervisor->plugins[i], i + 1, CONNECT_NO_TASK,
                              states[definition->target]};
    if (!row.plugin)
        row.state = CONNECT_FAILED;
    else if (row.state != CONNECT_STOPPED &&
             !connect_roster_owner(roster, definition->name, 0, definition->pinned_host))
        row.state = CONNECT_UNASSIGNED;
    if (speaks_for(supervisor, roster, definition, 0)) vec_push(rows, row);

    for (row.task = 0; row.task < count_tasks(supervisor, i); row.task++) {
        row.slot = find_slot(supervisor, definition->name, row.task, false);
        row.state = row.slot ? row.slot->state : CONNECT_UNASSIGNED;
        if (speaks_for(supervisor, roster, definition, row.task)) vec_push(rows, row);
    }
}

/* Zeros would say that nothing has failed. So it publishes nothing while it does not know the connectors or
 * the workers, nor while Kafka Connect's workers run, which have figures of their own. */
static void publish_figures(struct connect_supervisor *supervisor, bool has_roster) {
    struct connect_worker *worker = supervisor->worker;
    struct connect_figures *figures = &worker->host->figures->connect;
    if (!figures->is_scraped) figures->is_awaited = supervisor->definitions_n > 0;
    if (!figures->is_scraped || !supervisor->has_read_definitions || clock_mono_ms() < supervisor->publish_ms)
        return;
    supervisor->publish_ms = clock_mono_ms() + PUBLISH_MS;

    struct connect_roster roster = supervisor->roster;
    struct connect_error error;
    if (supervisor->definitions_n && !roster.n &&
        (connect_roster_ask(worker, &supervisor->admin, &supervisor->admin.arena, &roster, &error) ||
         roster.is_foreign))
        return;

    struct connect_rows rows = {0};
    for (int i = 0; i < supervisor->definitions_n; i++) add_rows(supervisor, &roster, i, &rows);
    connect_figures_publish(figures, &rows, supervisor->member && !has_roster);
    vec_free(&rows);
}

/* ---- rounds ---- */

static int choose_idle_pause(struct connect_supervisor *supervisor, bool has_definitions) {
    if (has_definitions || !supervisor->idle_ms)
        supervisor->idle_ms = IDLE_ROUND_MS;
    else if (supervisor->idle_ms < IDLE_ROUND_MS_MOST)
        supervisor->idle_ms *= 2;
    return supervisor->idle_ms;
}

/* Only a member of the group calls this, so it never runs beside Kafka Connect's workers. */
static void delete_leftovers(struct connect_supervisor *supervisor) {
    if (clock_mono_ms() < supervisor->leftovers_ms) return;
    supervisor->leftovers_ms = clock_mono_ms() + LEFTOVERS_MS;

    struct connect_error error;
    if (connect_leftovers_delete(&supervisor->worker->store, &supervisor->admin, &error))
        LOG_WARN("connect", "cannot delete the statuses of deleted connectors and topics, and will retry: %s",
                 error.message);
}

/* Returns the pause before the next one, in ms. */
static int run_round(struct connect_supervisor *supervisor) {
    struct connect_worker *worker = supervisor->worker;
    int64_t began_ms = clock_mono_ms();
    arena_reset(&supervisor->admin.arena);
    if (began_ms >= supervisor->reload_ms) {
        supervisor->reload_ms = began_ms + RELOAD_MS;
        connect_worker_reload(worker);
    }

    bool has_definitions = read_definitions(supervisor);
    supervisor->has_read_definitions |= has_definitions;
    if (has_definitions && !supervisor->is_standby)
        connect_claims_renew(&supervisor->claims, worker, &supervisor->admin, supervisor->definitions,
                             supervisor->definitions_n);
    if (supervisor->sinks_n && !supervisor->retention && may_work(supervisor))
        supervisor->retention = connect_retention_start(worker);

    int64_t looked_ms = clock_mono_ms();
    bool has_roster = follow_group(supervisor);
    publish_figures(supervisor, has_roster);
    if (!supervisor->member) return choose_idle_pause(supervisor, has_definitions);

    bool is_current = has_definitions && has_roster;
    follow_definitions(supervisor, is_current);
    if (is_current) worker->member_until_ms = looked_ms + LEASE_MS;
    connect_pool_renew(worker->pool);

    if (is_current && supervisor->runnable_n && began_ms >= supervisor->announce_ms)
        supervisor->announce_ms =
            connect_worker_announce(worker, &supervisor->admin) ? INT64_MAX : began_ms + ANNOUNCE_AGAIN_MS;

    struct connect_error error;
    int err = is_current && !supervisor->is_standby ? write_statuses(supervisor, &error) : 0;
    if (err) LOG_LIMITED(LOG_WARN, "connect", "%s", error.message);
    if (is_current && !supervisor->is_standby && !err) delete_leftovers(supervisor);

    bool has_no_place = !supervisor->runnable_n || worker->group_error == KERR_INCONSISTENT_GROUP_PROTOCOL;
    if (!err && has_no_place && !supervisor->slots.count) leave_group(supervisor);
    return has_roster || !has_definitions || worker->group_error ? ROUND_MS : SHORT_ROUND_MS;
}

/* Returns whether any is still running. */
static bool stop_runs(struct connect_supervisor *supervisor) {
    bool has_runs = false;
    hashmap_each (struct connect_slot, slot, &supervisor->slots) {
        connect_slot_watch(slot);
        connect_slot_stop(slot);
        has_runs |= slot->run != NULL;
    }
    return has_runs;
}

/* It leaves only after its tasks have ended, so that their successors find their last offsets. */
static void end_tasks(struct connect_supervisor *supervisor) {
    while (stop_runs(supervisor)) connect_worker_sleep(supervisor->worker, SHORT_ROUND_MS);

    struct connect_error error;
    if (clock_mono_ms() < supervisor->worker->member_until_ms) write_statuses(supervisor, &error);
    hashmap_each (struct connect_slot, slot, &supervisor->slots) connect_slot_free(slot);
    if (supervisor->member) leave_group(supervisor);
}

/* A round looks at every task. While many start, their news would otherwise keep it going round. */
static void pause_after_round(struct connect_supervisor *supervisor, int pause_ms) {
    int rest_ms = (int)supervisor->slots.count / SLOTS_PER_MS;
    if (rest_ms > pause_ms) rest_ms = pause_ms;
    if (rest_ms) clock_sleep_ms(rest_ms);
    connect_worker_sleep(supervisor->worker, pause_ms - rest_ms);
}

static void *supervise(void *arg) {
    struct connect_supervisor *supervisor = arg;
    struct connect_worker *worker = supervisor->worker;

    struct connect_error error;
    while (connect_worker_log_in(worker, &error)) {
        LOG_DEBUG("connect", "%s", error.message);
        connect_worker_sleep(worker, IDLE_ROUND_MS_MOST);
        if (supervisor->is_stopping) return NULL;
    }

    connect_cluster_borrow(&worker->cluster, &supervisor->admin);
    while (!supervisor->is_stopping) pause_after_round(supervisor, run_round(supervisor));
    end_tasks(supervisor);
    connect_retention_stop(supervisor->retention);
    connect_cluster_return(&worker->cluster, &supervisor->admin);
    return NULL;
}

static void free_supervisor(struct connect_supervisor *supervisor) {
    hashmap_free(&supervisor->slots);
    arena_free(&supervisor->roster_memory);
    arena_free(&supervisor->definitions_memory);
    free(supervisor->plugins);
    free(supervisor);
}

struct connect_supervisor *connect_supervisor_start(struct connect_worker *worker) {
    struct connect_supervisor *supervisor = xcalloc(1, sizeof *supervisor);
    supervisor->worker = worker;
    supervisor->member_id = "";
    arena_init(&supervisor->definitions_memory, DEFINITIONS_BYTES);
    arena_init(&supervisor->roster_memory, ROSTER_BYTES);
    hashmap_init(&supervisor->slots, clock_entropy());
    if (!thread_start(&supervisor->thread, "connect", 0, supervise, supervisor)) return supervisor;

    free_supervisor(supervisor);
    return NULL;
}

void connect_supervisor_stop(struct connect_supervisor *supervisor) {
    if (!supervisor) return;

    supervisor->is_stopping = true;
    connect_worker_wake(supervisor->worker);
    thread_join(&supervisor->thread);
    free_supervisor(supervisor);
}
