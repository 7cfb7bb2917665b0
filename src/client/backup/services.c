#include "client/backup/services.h"

#include "client/backup/omissions.h"
#include "client/service_copy/arrive.h"
#include "client/service_copy/catalog.h"
#include "client/service_copy/hold.h"
#include "client/service_copy/missing.h"
#include "client/service_copy/read.h"
#include "client/service_copy/store.h"

enum { MAX_WAIT_MS = 15000 /* for a new leader, and for the end of a source connector's transaction */ };

static void pass_warning(void *backup, const char *sentence) { backup_warn(backup, "%s", sentence); }

static void open_cluster(struct backup *backup, struct service_cluster *cluster) {
    service_cluster_init(cluster, backup->main.admin.client, backup->main.admin.timeout_ms, &backup->failed);
    if (cluster->max_wait_ms > MAX_WAIT_MS) cluster->max_wait_ms = MAX_WAIT_MS;
    cluster->warn = pass_warning;
    cluster->context = backup;
}

/* ---- create ---- */

static unsigned parts_to_save(const struct backup_selection *selection) {
    unsigned parts = selection->without & BACKUP_GROUPS ? 0 : SERVICES_SHARES;
    if (selection->without & BACKUP_SERVICES) return parts;

    parts |= SERVICES_DEFINITIONS | SERVICES_POSITIONS | SERVICES_STORED;
    return selection->topics ? parts : parts | SERVICES_UNCOPIED;
}

void saved_services_init(struct saved_services *saved, struct backup *backup,
                         struct backup_selection *selection) {
    *saved = (struct saved_services){.selection = selection};
    open_cluster(backup, &saved->cluster);
    saved->cluster.is_copied = true;
    services_init(&saved->list);
    for (int i = 0; i < CONNECT_TOPICS; i++) selection->connect_topics[i] = saved->cluster.connect_topics[i];
}

int saved_services_read(struct backup *backup, struct saved_services *saved) {
    services_free(&saved->list);
    services_init(&saved->list);
    saved->has_failed = services_read(&saved->cluster, parts_to_save(saved->selection), &saved->list);
    if (saved->cluster.are_notes_unread)
        backup_warn(backup,
                    "the topic " SERVICES_TOPIC " cannot be read. If a separate `ottla web` has renamed the "
                    "connectors' topics, and they have no mark, they may be saved with their passwords");
    if (!saved->has_failed) return 0;

    /* Without their names, the connectors' topics would be saved with their secrets. */
    if (!saved->cluster.user)
        return backup_fail_with(backup, saved->cluster.problem.code, "%s", saved->cluster.problem.text);

    saved->list.n = 0;
    services_add_missing(
        &saved->list, MISSING_UNREAD, "topics",
        services_printf(&saved->list,
                        "this restore point has no connectors, queries, alerts or share groups: %s",
                        saved->cluster.problem.text));
    return 0;
}

static bool has_topic(void *point, const char *name) { return point_find_topic(point, name); }

/* A query commits its position in one transaction with its rows, and the point has all or nothing of that. So
 * the point's commits fit its logs exactly, which the earlier reading does only if the query was idle. */
static void take_position_from_point(struct service_list *list, struct service_copy *query,
                                     const struct point *point) {
    const char *name = service_group(list, query);
    point_each (group, &point->groups) {
        if (strcmp(group->name, name) != 0) continue;

        query->commits.n = query->ends.n = 0;
        point_each (commit, &group->commits)
            if (!strcmp(commit->topic, query->topics.at[0]))
                services_append(list, &query->commits,
                                (struct service_offset){commit->topic, commit->partition, commit->offset,
                                                        services_keep(list, commit->metadata)});

        service_each(topic, &query->topics) {
            const struct point_topic *saved = point_find_topic(point, *topic);
            for (int32_t i = 0; i < saved->partitions.n; i++)
                services_append(list, &query->ends,
                                (struct service_offset){*topic, i, saved->partitions.at[i].end, ""});
        }
        query->is_exact = true;
    }
}

void saved_services_put(struct saved_services *saved, struct point *point) {
    struct service_list *list = &saved->list;
    services_select(
        list, &(struct service_selection){has_topic, point, .has_all_topics = !saved->selection->topics});
    if (!saved->has_failed) services_warn_of_uncopied(&saved->cluster, list);
    omissions_warn_of_group_settings(saved->cluster.context, saved->selection, list);
    if (!list->n) return;

    struct json json = {0};
    strbuf_init(&json.out, POINT_TEXT_MAX);
    json_open(&json, '[');
    service_each(service, list) {
        if (service->kind == SERVICE_QUERY && point->is_atomic && !service->is_stored &&
            !service->has_lost_position)
            take_position_from_point(list, service, point);
        service_print(service, &json);
    }
    json_close(&json, ']');
    point->services = point_keep(point, kstr_of(strbuf_str(&json.out)));
    strbuf_free(&json.out);
}

int saved_services_check(struct backup *backup, const struct saved_services *saved) {
    if (!saved->has_failed) return 0;
    return backup_fail(
        backup,
        "the restore point was created, but lacks the connectors, queries, alerts and share groups: "
        "%s. Run the backup again, or add `--without services`",
        saved->cluster.problem.text);
}

void saved_services_free(struct saved_services *saved) {
    services_free(&saved->list);
    service_cluster_free(&saved->cluster);
}

/* ---- what a restore takes ---- */

/* Returns how many it cannot read. The caller frees the list. */
static int load_services(const struct plan *plan, struct service_list *list) {
    services_init(list);
    const struct jvalue *all = services_parse_json(list, kstr_of(plan->point.services)), *item;
    int unreadable = 0;
    for (size_t i = 0; (item = jvalue_item(all, i)); i++) unreadable += !services_add_parsed(list, item);
    services_sort(list);
    return unreadable;
}

static const struct plan_topic *find_by_new_name(const struct plan *plan, const char *name) {
    point_each (topic, &plan->topics)
        if (!strcmp(topic->name, name)) return topic;
    return NULL;
}

/* The settings of a connector and the text of a query name their topics, and cannot be rewritten. */
static bool keeps_its_name(void *plan, const char *name) {
    const struct plan_topic *topic = plan_find_topic(plan, name);
    return topic && !strcmp(topic->name, name);
}

static int64_t planned_end(void *plan, const char *name, int32_t partition) {
    const struct plan_topic *topic = plan_find_topic(plan, name);
    return topic && partition < topic->logs_n ? topic->logs[partition].end : -1;
}

static void rename_share(struct service_list *list, struct service_copy *share, const char *topic) {
    share->name = services_printf(list, "%s/%s", topic, service_group(list, share));
    share->topics.at[0] = topic;
    service_each(commit, &share->commits) commit->topic = topic;
}

static bool is_wanted(const struct plan *plan, const struct service_copy *service) {
    unsigned without = plan->options->selection.without;
    if (service->kind == SERVICE_SHARE)
        return !(without & BACKUP_GROUPS) && plan_find_topic(plan, service->topics.at[0]);
    if (catalog_copy_topic(service) && !plan_find_topic(plan, service->topics.at[0])) return false;
    return !(without & BACKUP_SERVICES) &&
           (service->kind != SERVICE_MISSING || restore_is_full(plan->options));
}

/* Returns how many it cannot read. */
static int choose_services(const struct plan *plan, struct service_list *list) {
    VEC(struct service_copy) renamable = {0}; /* these follow their topic to a new name */
    int unreadable = load_services(plan, list), kept = 0;
    service_each(service, list) {
        if (!is_wanted(plan, service)) continue;

        if (service->kind == SERVICE_SHARE || catalog_copy_topic(service))
            vec_push(&renamable, *service);
        else
            list->at[kept++] = *service;
    }
    list->n = kept;

    services_select(
        list, &(struct service_selection){keeps_its_name, (void *)plan, restore_is_full(plan->options)});
    service_each(service, list) if (!service_fits(service, planned_end, (void *)plan))
        service_drop_position(service);

    vec_each (service, &renamable) {
        const char *topic = plan_find_topic(plan, service->topics.at[0])->name;
        if (service->kind == SERVICE_SHARE)
            rename_share(list, service, topic);
        else
            catalog_copy_rename(list, service, topic);
        vec_push(list, *service);
    }
    vec_free(&renamable);
    services_sort(list);
    return unreadable;
}

/* ---- the restore ---- */

static void drop_group(struct plan *plan, const char *name) {
    point_each (group, &plan->point.groups)
        if (!strcmp(group->name, name)) group->commits.n = 0;
}

int restore_services_spare_groups(struct backup *backup, struct plan *plan) {
    struct service_list saved, own;
    struct service_cluster cluster;
    load_services(plan, &saved);
    services_init(&own);
    open_cluster(backup, &cluster);

    int status = 0;
    if (services_count(&saved, SERVICE_CONNECTOR) && services_read(&cluster, SERVICES_DEFINITIONS, &own))
        status = backup_fail_with(backup, cluster.problem.code, "%s", cluster.problem.text);

    for (int i = 0; !status && i < own.n; i++) {
        const struct service_copy *namesake = services_find(&saved, own.at[i].kind, own.at[i].name);
        if (namesake && own.at[i].is_sink && strcmp(namesake->origin, own.at[i].origin) != 0)
            drop_group(plan, service_group(&own, &own.at[i]));
    }

    service_cluster_free(&cluster);
    services_free(&own);
    services_free(&saved);
    return status;
}

static bool has_definitions(const struct service_list *list) {
    return list->n && list->at[0].kind < SERVICE_SHARE;
}

/* Both return a status of client/service_copy. */
static int ask_whether_may_store(struct service_cluster *cluster, bool *is_allowed) {
    struct service_rights rights;
    if (service_cluster_ask_rights(cluster, SERVICES_TOPIC, &rights)) return ADMIN_FAILED;

    *is_allowed = (rights.operations & SERVICE_CHANGES) == SERVICE_CHANGES;
    return 0;
}

/* Without the right, it does nothing. */
static int keep_in_store(struct service_cluster *cluster, struct service_list *list) {
    bool is_allowed;
    if (!has_definitions(list)) return 0;
    if (ask_whether_may_store(cluster, &is_allowed)) return ADMIN_FAILED;
    return is_allowed ? services_keep_in_store(cluster, STORE_RESTORE, list) : 0;
}

/* After an arrival that has succeeded. */
static void warn_if_unstored(struct service_cluster *cluster, const struct service_list *list) {
    bool has_waiting = false, is_allowed;
    service_each(service, list) has_waiting |= service->is_stored && service->kind < SERVICE_SHARE;
    if (!has_waiting || ask_whether_may_store(cluster, &is_allowed) || is_allowed) return;

    service_cluster_warn(cluster,
                         "the services that are left out cannot wait here for `" RESUME_COMMAND
                         "`. Create them by hand, or restore their topics again after: %s",
                         service_cluster_grant(cluster, STATE_SERVICES, SERVICE_CHANGES));
}

void restore_services_store(struct backup *backup, const struct plan *plan) {
    struct service_list list;
    struct service_cluster cluster;
    choose_services(plan, &list);
    open_cluster(backup, &cluster);

    service_each(service, &list) service->is_stored = true;
    (void)keep_in_store(&cluster, &list);
    service_cluster_free(&cluster);
    services_free(&list);
}

/* A point may have the connectors' topics as ordinary ones: if their names were not known, or if an
 * earlier release has made it. Returns a status of client/service_copy. */
static int hold_restored_connectors(struct service_cluster *cluster, const struct plan *plan,
                                    bool *has_held) {
    if (plan->options->dry_run) return 0;
    if (service_cluster_survey(cluster)) return ADMIN_FAILED;

    *has_held = find_by_new_name(plan, cluster->connect_topics[0]);
    return *has_held ? service_cluster_change(cluster, STATE_CONNECT_CONFIGS, hold_copied_connectors, NULL)
                     : 0;
}

int restore_services(struct backup *backup, const struct plan *plan, struct backup_restored *restored) {
    struct service_list list;
    struct service_cluster cluster;
    struct arrival arrival = {&cluster, plan->options->dry_run};
    open_cluster(backup, &cluster);
    int unreadable = choose_services(plan, &list);
    if (unreadable)
        backup_warn(backup,
                    "%d of the point's services are left out: a later version of ottla has saved them",
                    unreadable);

    int status = hold_restored_connectors(&cluster, plan, &restored->needs_resume);
    if (!status) {
        status = services_arrive(&arrival, &list);
        struct state_message problem = cluster.problem;
        if (!status) warn_if_unstored(&cluster, &list);
        if (!arrival.dry_run && keep_in_store(&cluster, &list) && !status)
            backup_warn(backup, "%s", cluster.problem.text);
        cluster.problem = problem;
    }

    if (status && arrival.dry_run)
        status = backup_fail_with(backup, cluster.problem.code, "%s", cluster.problem.text);
    else if (status)
        status = backup_fail_with(backup, cluster.problem.code,
                                  "the topics are restored, but not all services: %s. `" RESUME_COMMAND
                                  "` tries again",
                                  cluster.problem.text);

    memcpy(restored->services, arrival.arrived, sizeof restored->services);
    for (enum service_kind kind = 0; kind <= SERVICE_ALERT; kind++)
        restored->needs_resume |= arrival.arrived[kind] > 0;
    service_cluster_free(&cluster);
    services_free(&list);
    return status;
}
