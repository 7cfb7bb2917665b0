/* A source connector and a query store their position in one transaction with their records. So a reading
 * takes these steps, for all of them at once:
 *
 *   1. Note where their topics end.
 *   2. Read the positions.
 *   3. Wait for the markers of the transactions that have stored them. Without its marker, a copy would abort
 *      the records that a position counts as written.
 *   4. Note the ends again. A copy that reaches these has those records.
 *
 * If the ends have not moved between 1 and 4, the position is exact. Otherwise the service may write some
 * records again. */
#include "client/service_copy/positions.h"

#include "api/list_groups.h"
#include "base/io/clock.h"
#include "base/sort.h"
#include "client/admin/groups/batch.h"
#include "client/admin/groups/commit.h"
#include "client/admin/groups/coordinators.h"
#include "client/admin/groups/shares.h"
#include "client/service_copy/secrets.h"
#include "kafka/security/own_names.h"
#include "kafka/wire/kerr.h"

enum { PAUSE_MS = 20, MARKERS_MS = 2000 };

static bool is_source(const struct service_copy *service) {
    return service->kind == SERVICE_CONNECTOR && !service->is_sink;
}

/* A key is ["NAME",{…}]. NULL: it is not. */
static const char *connector_of_key(struct service_list *services, const char *key) {
    return jvalue_text(jvalue_item(services_parse_json(services, kstr_of(key)), 0));
}

/* ---- reading ---- */

void source_offsets_load(struct service_list *services, const struct state_table *table) {
    service_each(service, services) service->source_offsets.n = 0;
    if (!table) return;

    hashmap_each (const struct state_entry, entry, &table->entries) {
        const char *name = connector_of_key(services, state_entry_name(entry, ""));
        struct service_copy *source = name ? services_find(services, SERVICE_CONNECTOR, name) : NULL;
        if (!source || source->is_sink) continue;

        /* A connector of Kafka Connect may name its source by a URL. */
        source->has_lost_position |= text_holds_password(entry->key.s) || text_holds_password(entry->value.s);
        services_append(services, &source->source_offsets,
                        (struct service_pair){services_keep(services, entry->key),
                                              services_keep(services, entry->value)});
    }

    service_each(service, services) {
        if (service->has_lost_position) service->source_offsets.n = 0;
        sort_by(service->source_offsets.at, service->source_offsets.n, name);
    }
}

static void add_commits(struct service_list *services, struct service_copy *service,
                        const struct group_view *group) {
    service_each(topic, &service->topics) for (int32_t i = 0; i < group->partitions_n; i++) {
        const struct group_partition *found = &group->partitions[i];
        if (found->committed < 0 || !kstr_is(found->topic, *topic)) continue;

        services_append(services, &service->commits,
                        (struct service_offset){*topic, found->partition, found->committed,
                                                services_keep(services, found->metadata)});
    }
}

/* Returns a status. *is_refused is set, but never cleared. */
static int read_commits(struct service_cluster *cluster, struct service_list *services,
                        struct service_copy *service, bool *is_refused) {
    struct group_view group = {.name = kstr_of(service_group(services, service))};
    if (!group.name.s) return 0;

    if (group_ask_committed(&cluster->admin, &group)) {
        *is_refused |= cluster->is_group_refused;
        service->has_lost_position = true;
        return cluster->is_group_refused ? 0 : ADMIN_FAILED;
    }
    group_sort(&group);
    add_commits(services, service, &group);
    return 0;
}

static bool has_ends(const struct service_copy *service) {
    return (is_source(service) || service->kind == SERVICE_QUERY) && !service->has_lost_position;
}

static int32_t count_partitions(const struct service_cluster *cluster, const char *name) {
    const struct service_topic *topic = service_cluster_topic(cluster, name);
    return topic ? topic->described->partitions_n : 0;
}

/* Is one of the topics that it writes shorter in `a` than in `b`? */
static bool is_output_shorter(const struct service_copy *service, struct service_ends *a,
                              struct service_ends *b) {
    service_each(topic, &service->topics) for (int32_t i = 0; service_writes(service, *topic) &&
                                                              i < count_partitions(a->cluster, *topic);
                                               i++) if (service_ends_get(a, *topic, i) <
                                                        service_ends_get(b, *topic, i)) return true;
    return false;
}

static bool awaits_marker(const struct service_copy *service, struct service_ends *stable,
                          struct service_ends *written) {
    return has_ends(service) && is_output_shorter(service, stable, written);
}

/* Step 3. Markers take milliseconds, so a transaction that stays open has hardly stored a position. But a
 * failing broker delays them, and the two cases look alike. */
static int await_markers(struct service_cluster *cluster, struct service_list *services) {
    struct service_ends written, stable;
    if (service_cluster_ask_ends(cluster, false, &written)) return ADMIN_FAILED;

    const char *late;
    for (int64_t until_ms = clock_mono_ms() + MARKERS_MS;; clock_sleep_ms(PAUSE_MS)) {
        if (service_cluster_ask_ends(cluster, true, &stable)) return ADMIN_FAILED;

        late = NULL;
        service_each(service, services) {
            if (awaits_marker(service, &stable, &written)) late = service->name;
        }
        if (!late || (cluster->tables->is_cancelled && *cluster->tables->is_cancelled)) return 0;
        if (clock_mono_ms() >= until_ms) break;
    }

    services_add_missing(
        services, MISSING_UNREAD, "markers",
        services_printf(services,
                        "a transaction stayed open in the output of '%s' while its position was "
                        "read. Before you resume it, check that its last records are there",
                        late));
    return 0;
}

static void add_ends(struct service_list *services, struct service_copy *service, struct service_ends *ends) {
    service_each(topic, &service->topics) for (int32_t i = 0; i < count_partitions(ends->cluster, *topic);
                                               i++)
        services_append(services, &service->ends,
                        (struct service_offset){*topic, i, service_ends_get(ends, *topic, i), ""});
}

int positions_read(struct service_cluster *cluster, struct service_list *services) {
    bool has_sources = false, is_refused = false, ignored;
    service_each(service, services) {
        has_sources |= is_source(service);
        for (int i = 0; has_ends(service) && i < service->topics.n; i++)
            service_cluster_watch(cluster, service->topics.at[i]);
    }

    struct service_ends before, after;
    const struct state_table *offsets = NULL;
    if (service_cluster_ask_ends(cluster, false, &before)) return ADMIN_FAILED;
    if (has_sources && service_cluster_read(cluster, STATE_CONNECT_OFFSETS, &offsets, &ignored))
        return ADMIN_FAILED;
    source_offsets_load(services, offsets);
    service_each(service,
                 services) if (read_commits(cluster, services, service, &is_refused)) return ADMIN_FAILED;
    if (await_markers(cluster, services) || service_cluster_ask_ends(cluster, false, &after))
        return ADMIN_FAILED;

    service_each(service, services) {
        if (!has_ends(service)) continue;

        /* Its newest offsets may lie behind another connector's open transaction. */
        bool may_be_behind = is_source(service) && offsets && !offsets->is_complete;
        service->is_exact = !may_be_behind && !is_output_shorter(service, &before, &after);

        /* A source that has no position yet begins where it would have begun, whatever the copy has. */
        if (!is_source(service) || service->source_offsets.n || !service->is_exact)
            add_ends(services, service, &after);
    }

    if (is_refused)
        services_add_missing(
            services, MISSING_UNREAD, "groups",
            services_printf(services,
                            "the positions of some sinks or queries are not copied, because their "
                            "groups are hidden. At the source, run: ottla acl add %s describe group '*'",
                            cluster->user));
    return 0;
}

/* ---- share groups ---- */

static int read_share_group(struct service_cluster *cluster, struct service_list *services,
                            const struct batched_group *batched) {
    const char *name = admin_cstr(&cluster->admin, batched->listed->group_id);
    bool is_read = batched->is_answered && !batched->view.start_error;
    struct group_view group = is_read ? batched->view : (struct group_view){.name = kstr_of(name)};
    if (!is_read && share_ask_positions(&cluster->admin, &group)) {
        if (!cluster->is_group_refused) return ADMIN_FAILED;

        services_add_missing(
            services, MISSING_UNREAD, services_printf(services, "share/%s", name),
            services_printf(services, "the share group '%s' is not copied: that takes Describe on it", name));
        return 0;
    }
    if (group.start_error)
        return admin_fail(&cluster->admin, "cannot read the positions of the share group '%s' (%s)", name,
                          kerr_name(group.start_error));

    group_sort(&group);
    for (int32_t i = 0; i < group.partitions_n; i++) {
        if (i && kstr_equal(group.partitions[i].topic, group.partitions[i - 1].topic)) continue;

        const char *topic = services_keep(services, group.partitions[i].topic);
        struct service_copy *share =
            services_add(services, SERVICE_SHARE, services_printf(services, "%s/%s", topic, name));
        services_append(services, &share->topics, topic);
        add_commits(services, share, &group);
        if (!share->commits.n) services->n--;
    }
    return 0;
}

int shares_read(struct service_cluster *cluster, struct service_list *services) {
    /* A cluster without their topic has none, which saves asking every broker. */
    struct service_rights rights = {1 << ACL_DESCRIBE};
    bool has_topic = service_cluster_topic(cluster, SHARE_STATE_TOPIC);
    if (!has_topic && cluster->ownership != OWNERSHIP_NO_AUTHORIZER &&
        service_cluster_ask_rights(cluster, SHARE_STATE_TOPIC, &rights))
        return ADMIN_FAILED;
    if (!has_topic && rights.operations & 1 << ACL_DESCRIBE) return 0;

    /* A user who may not see their topic would be denied the check of the list in every round of a link. */
    struct list_groups_response_listed_group *listed;
    int32_t n;
    int status = cluster->is_copied && has_topic ? coordinators_list_groups(&cluster->admin, &listed, &n)
                                                 : group_ask_list(&cluster->admin, &listed, &n);
    if (status) return ADMIN_FAILED;

    int32_t shares_n = 0;
    for (int32_t i = 0; i < n; i++) {
        const char *name = admin_cstr(&cluster->admin, listed[i].group_id);
        if (kstr_is(listed[i].protocol_type, "share") && kstr_is(listed[i].group_id, name))
            listed[shares_n++] = listed[i];
    }

    for (int32_t first = 0; !status && first < shares_n; first += GROUP_BATCH_MAX) {
        struct group_batch batch;
        int32_t count = shares_n - first < GROUP_BATCH_MAX ? shares_n - first : GROUP_BATCH_MAX;
        group_batch_ask(&batch, &cluster->admin, listed + first, count, GROUP_POSITIONS);
        for (int32_t i = 0; !status && i < count; i++)
            status = read_share_group(cluster, services, &batch.groups[i]);
        group_batch_free(&batch);
    }
    return status;
}

/* ---- writing ---- */

static int write_source_offsets(struct service_cluster *cluster, struct service_list *services,
                                const struct service_copy *source) {
    const struct state_table *table;
    bool is_refused;
    if (service_cluster_read(cluster, STATE_CONNECT_OFFSETS, &table, &is_refused)) return ADMIN_FAILED;

    /* What an earlier connector of this name has left may be ahead of the records. */
    struct state_batch batch = {0};
    if (table) {
        hashmap_each (const struct state_entry, entry, &table->entries) {
            const char *key = state_entry_name(entry, "");
            if (kstr_is(kstr_of(connector_of_key(services, key)), source->name))
                service_batch_add_text(&batch, key, NULL);
        }
    }

    service_each(
        offset,
        &source->source_offsets) if (kstr_is(kstr_of(connector_of_key(services, offset->name)), source->name))
        service_batch_add_text(&batch, offset->name, offset->value);
    return service_cluster_write(cluster, STATE_CONNECT_OFFSETS, &batch);
}

static int send_commits(struct service_cluster *cluster, const struct group_view *group) {
    struct offset_commit_request request;
    offset_commit_request_init(&request);
    request.group_id = group->name;
    request.topics = service_cluster_alloc(cluster, group->partitions_n, sizeof *request.topics);
    typeof(request.topics->partitions) next =
        service_cluster_alloc(cluster, group->partitions_n, sizeof *next);

    for (const struct group_partition *from = group->partitions;
         from < group->partitions + group->partitions_n; from++) {
        if (from == group->partitions || !kstr_equal(from->topic, from[-1].topic))
            request.topics[request.topics_n++] =
                (typeof(*request.topics)){.name = from->topic, .partitions = next};
        *next++ = (typeof(*next)){from->partition, from->committed, -1, from->metadata};
        request.topics[request.topics_n - 1].partitions_n++;
    }

    /* A sink that has just been stopped takes a moment to leave, and workers join its group now and then. */
    for (int64_t until_ms = clock_mono_ms() + cluster->max_wait_ms;; clock_sleep_ms(PAUSE_MS)) {
        int16_t code;
        if (group_send_commits(&cluster->admin, &request, &code)) return ADMIN_FAILED;

        bool has_members = code == KERR_UNKNOWN_MEMBER_ID || code == KERR_REBALANCE_IN_PROGRESS;
        if (has_members && clock_mono_ms() < until_ms) continue;
        if (has_members) return admin_fail(&cluster->admin, "the group '%s' has members here", group->name.s);
        return code ? admin_reject(&cluster->admin, group->name.s, code, KSTR_NULL) : 0;
    }
}

/* The offsets to be written. Those that `present` has at least as far are left out. */
static struct group_view plan_offsets(struct service_cluster *cluster, const struct service_copy *service,
                                      const struct group_view *present, struct service_ends *ends) {
    struct group_view planned = {.name = present->name};
    planned.partitions = service_cluster_alloc(cluster, service->commits.n, sizeof *planned.partitions);

    service_each(commit, &service->commits) {
        int64_t end = service_ends_get(ends, commit->topic, commit->partition);
        int64_t offset = commit->offset < end ? commit->offset : end;
        const struct group_partition *own =
            group_find_partition(present, kstr_of(commit->topic), commit->partition);
        if (end < 0 || (own && own->committed >= offset)) continue;

        planned.partitions[planned.partitions_n++] =
            (struct group_partition){kstr_of(commit->topic), commit->partition, .committed = offset,
                                     .metadata = kstr_of(commit->metadata)};
    }
    group_sort(&planned);
    return planned;
}

static int write_share_starts(struct service_cluster *cluster, const struct group_view *planned) {
    int64_t *starts = service_cluster_alloc(cluster, planned->partitions_n, sizeof *starts);
    for (int32_t i = 0; i < planned->partitions_n; i++) starts[i] = planned->partitions[i].committed;
    return share_set_starts(&cluster->admin, planned, starts);
}

int shares_limit(struct service_cluster *cluster, service_end_of *end_of, void *context) {
    struct service_list shares;
    services_init(&shares);
    int status = shares_read(cluster, &shares);

    service_each(share, &shares) {
        if (share->kind != SERVICE_SHARE) continue;

        /* A group that starts below the end is set too: it may have acknowledged single records beyond. */
        struct group_view limited = {.name = kstr_of(service_group(&shares, share))};
        limited.partitions = service_cluster_alloc(cluster, share->commits.n, sizeof *limited.partitions);
        service_each(start, &share->commits) {
            int64_t end = end_of(context, start->topic, start->partition);
            if (end >= 0)
                limited.partitions[limited.partitions_n++] =
                    (struct group_partition){kstr_of(start->topic), start->partition,
                                             .committed = start->offset < end ? start->offset : end};
        }
        if (limited.partitions_n && write_share_starts(cluster, &limited)) status = ADMIN_FAILED;
    }
    services_free(&shares);
    return status;
}

/* A link copies a query's commits like any others, so they may be ahead of its output. */
static int forget_commits(struct service_cluster *cluster, const char *group) {
    int16_t code;
    if (admin_done(&cluster->admin, group_try_delete(&cluster->admin, group, &code))) return ADMIN_FAILED;
    return code && code != KERR_GROUP_ID_NOT_FOUND ? admin_reject(&cluster->admin, group, code, KSTR_NULL)
                                                   : 0;
}

int position_write(struct service_cluster *cluster, struct service_list *services,
                   const struct service_copy *service, struct service_ends *ends) {
    if (is_source(service)) return write_source_offsets(cluster, services, service);

    struct group_view present = {.name = kstr_of(service_group(services, service))};
    ASSERT(present.name.s);
    if (service->kind == SERVICE_QUERY && service->has_lost_position)
        return forget_commits(cluster, present.name.s);

    /* The group of a sink has been copied too, and later. */
    if (service->is_sink && service->commits.n && group_ask_committed(&cluster->admin, &present))
        return ADMIN_FAILED;
    group_sort(&present);

    struct group_view planned = plan_offsets(cluster, service, &present, ends);
    if (!planned.partitions_n) return 0;
    return service->kind == SERVICE_SHARE ? write_share_starts(cluster, &planned)
                                          : send_commits(cluster, &planned);
}
