#include "client/service_copy/hold.h"

#include "base/io/clock.h"
#include "client/admin/groups/groups.h"
#include "client/service_copy/read.h"
#include "client/service_copy/records.h"

enum { STOP_MS = 10000, PAUSE_MS = 50 };

static enum state_topic_id table_of(const struct service_copy *service) {
    ASSERT(service->kind == SERVICE_CONNECTOR || service->kind == SERVICE_QUERY);
    return service->kind == SERVICE_QUERY ? STATE_QUERIES : STATE_CONNECT_CONFIGS;
}

/* A query keeps its body, so its owner's signature stays valid. */
static void add_state(struct state_batch *batch, struct service_list *services,
                      const struct state_table *table, const struct service_copy *service) {
    struct query_record record;
    bool runs = !service->hold.is_held && service->state == SERVICE_RUNNING;

    if (service->kind == SERVICE_CONNECTOR)
        connector_add_state(batch, service);
    else if (query_record_find(services, table, service->origin, &record))
        query_add(batch, service, record.body, record.signature, runs ? "resume" : "pause");
}

/* ---- one service ---- */

struct editing {
    const struct service_copy *service;
    service_edit *edit;
    void *context;
};

static bool decide_edit(void *context, const struct state_table *table, struct state_batch *batch) {
    const struct editing *editing = context;
    struct service_list found;
    services_init(&found);
    if (editing->service->kind == SERVICE_QUERY)
        queries_load(&found, table, editing->service->name);
    else
        connectors_load(&found, table, editing->service->name);

    service_each(stored, &found) if (!strcmp(stored->origin, editing->service->origin) &&
                                     editing->edit(editing->context, stored))
        add_state(batch, &found, table, stored);
    services_free(&found);
    return true;
}

int service_edit_state(struct service_cluster *cluster, const struct service_copy *service,
                       service_edit *edit, void *context) {
    return service_cluster_change(cluster, table_of(service), decide_edit,
                                  &(struct editing){service, edit, context});
}

bool service_release(void *unused, struct service_copy *stored) {
    bool was_held = stored->hold.is_held;
    stored->hold = (struct service_hold){0};
    return was_held;
}

bool service_stop_held(void *unused, struct service_copy *stored) {
    bool is_in_group = stored->is_sink && stored->hold.is_held && !stored->hold.is_stopped;
    stored->hold.is_stopped = true;
    return is_in_group;
}

/* ---- after a state topic has been copied as a whole ---- */

static void hold_copied(struct service_list *services, const struct state_table *table,
                        struct state_batch *batch) {
    service_each(service, services) {
        struct query_record record;
        bool is_copied =
            service->kind == SERVICE_QUERY
                ? query_record_find(services, table, service->origin, &record) && record.is_copied
                : connector_is_copied(table, service->name);
        if (!is_copied) continue;

        service->hold = (struct service_hold){.is_held = true, .is_mirrored = true};
        add_state(batch, services, table, service);
    }
    services_free(services);
}

bool hold_copied_connectors(void *unused, const struct state_table *table, struct state_batch *batch) {
    struct service_list services;
    services_init(&services);
    connectors_load(&services, table, NULL);
    hold_copied(&services, table, batch);
    return true;
}

bool hold_copied_queries(void *unused, const struct state_table *table, struct state_batch *batch) {
    struct service_list services;
    services_init(&services);
    queries_load(&services, table, NULL);
    hold_copied(&services, table, batch);
    return true;
}

/* ---- when a cluster becomes a standby ---- */

static bool hold_for_link(void *link, struct service_copy *stored) {
    if (stored->hold.is_held) return service_stop_held(NULL, stored);

    stored->hold = (struct service_hold){.is_held = true, .is_stopped = true, .link = link};
    return true;
}

/* A worker reports a pause when the connector's first task has ended. */
static bool is_reported_running(struct service_cluster *cluster, struct service_list *services,
                                const char *connector) {
    const struct state_table *statuses;
    bool is_refused;
    if (service_cluster_read(cluster, STATE_CONNECT_STATUSES, &statuses, &is_refused) || !statuses)
        return false;

    const struct state_entry *entry = state_table_get(statuses, "status-connector-", connector);
    return entry &&
           kstr_is(jvalue_kstr(jvalue_get(services_parse_json(services, entry->value), "state")), "RUNNING");
}

/* Tasks and queries leave their groups after their last commit. */
static bool may_still_run(struct service_cluster *cluster, struct service_list *services,
                          const struct service_copy *service) {
    const char *name = service_group(services, service);
    struct group_view group;
    bool is_missing;
    if (name && !group_ask(&cluster->admin, name, &group, &is_missing) && !is_missing && group.members_n)
        return true;
    return service->kind == SERVICE_CONNECTOR && is_reported_running(cluster, services, service->name);
}

/* One that takes longer only repeats its last records in the other cluster. */
static void await_stop(struct service_cluster *cluster, struct service_list *held) {
    const atomic_bool *is_cancelled = cluster->tables->is_cancelled;
    int64_t until_ms = clock_mono_ms() + STOP_MS;

    service_each(service, held) while (clock_mono_ms() < until_ms && !(is_cancelled && *is_cancelled) &&
                                       may_still_run(cluster, held, service)) clock_sleep_ms(PAUSE_MS);
}

/* *is_held stays false if the user lacks the right, or if the topic is read-only: then nothing in it runs. */
static int hold_if_allowed(struct service_cluster *cluster, const char *link,
                           const struct service_copy *service, bool *is_held) {
    struct service_rights rights;
    if (service_cluster_ask_rights(cluster, cluster->tables[table_of(service)].topic.name, &rights))
        return ADMIN_FAILED;
    if (rights.is_read_only) return 0;

    if (rights.operations & 1 << ACL_WRITE) {
        *is_held = true;
        return service_edit_state(cluster, service, hold_for_link, (void *)link);
    }
    if (service->state == SERVICE_RUNNING && !service->hold.is_held)
        service_cluster_warn(
            cluster,
            "the %s '%s' keeps running in the other cluster: pause it there before you resume it "
            "here. The link pauses it by itself after this command there: %s",
            service_kind_name(service->kind), service->name,
            service_cluster_grant(cluster, table_of(service), SERVICE_CHANGES));
    return 0;
}

int services_hand_over(struct service_cluster *cluster, const char *link,
                       const struct service_selection *selection, struct service_list *held) {
    int status = services_read(cluster, SERVICES_DEFINITIONS | SERVICES_POSITIONS, held), kept = 0;

    for (int i = 0; !status && i < held->n; i++) {
        const struct service_copy *service = &held->at[i];
        bool can_run = service->kind == SERVICE_CONNECTOR || service->kind == SERVICE_QUERY, is_held = false;
        if (can_run && service_is_selected(service, selection))
            status = hold_if_allowed(cluster, link, service, &is_held);
        if (is_held && !service->hold.is_held) held->at[kept++] = *service;
    }

    held->n = kept;
    if (!status) await_stop(cluster, held);
    return status;
}

int services_take_back(struct service_cluster *cluster, const struct service_list *held) {
    service_each(service,
                 held) if (service_edit_state(cluster, service, service_release, NULL)) return ADMIN_FAILED;
    return 0;
}
