/* The facts about groups: the committed offsets of each, and where each share group starts. Only partitions
 * that both clusters have count. A commit's leader epoch does not, because a copy changes it on purpose. */
#include <inttypes.h>
#include <stdio.h>

#include "api/describe_groups.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "client/admin/access/acls.h"
#include "client/admin/groups/batch.h"
#include "client/admin/groups/shares.h"
#include "client/compare/comparison.h"
#include "client/service_copy/store.h"
#include "kafka/wire/kerr.h"

#define SHARE_GROUP "share group "

typedef struct list_groups_response_listed_group listed_group;

/* Each group has a copy of its name that ends with a NUL, and no other text. */
struct group_list {
    int side;
    VEC(listed_group) with_commits, shares;
};

/* ---- one group ---- */

/* label: the name in the facts' subject. */
static void add_position(struct compare_worker *worker, int side, const char *label,
                         const struct group_partition *position) {
    struct cluster_comparison *comparison = worker->comparison;
    const struct compared_topic *topic =
        compare_find_topic(comparison, admin_cstr(&worker->clients[side].admin, position->topic));
    if (!topic || position->partition < 0 || position->partition >= topic->partitions_n) return;
    if (position->committed < 0) return;

    /* A copy moves a commit that lies beyond the log's end back to it. */
    const struct compared_log *log = &topic->partitions[position->partition].logs[side];
    int64_t offset = !log->is_unreadable && position->committed > log->end ? log->end : position->committed;

    /* Some brokers turn null metadata into an empty text. */
    struct kstr metadata = position->metadata.len > 0 ? position->metadata : KSTR("");
    uint64_t digest = facts_digest(&comparison->facts, 0, &offset, sizeof offset);
    digest = facts_digest(&comparison->facts, digest, metadata.s, metadata.len);

    char text[32];
    snprintf(text, sizeof text, "offset %lld", (long long)position->committed);
    comparison_add_fact(comparison, side,
                        &(struct fact_reading){{COMPARE_GROUPS, topic->name, position->partition, label},
                                               text,
                                               digest,
                                               "the metadata",
                                               FACT_OFFSET,
                                               offset,
                                               topic->is_linked});
}

static void add_unchecked(struct compare_worker *worker, int side, const char *label) {
    comparison_add_unchecked(worker->comparison, &(struct compare_subject){COMPARE_GROUPS, NULL, -1, label},
                             side, "%s", worker->clients[side].error);
}

struct commits_reading {
    struct compare_worker *worker;
    int side;
};

static bool add_commits(void *context, const struct group_visit *visit) {
    const struct commits_reading *reading = context;
    struct compare_worker *worker = reading->worker;
    const char *label =
        arena_printf(&worker->clients[reading->side].admin.arena, "group %s", visit->listed->group_id.s);

    if (visit->status) add_unchecked(worker, reading->side, label);
    for (int32_t i = 0; !visit->status && i < visit->view.partitions_n; i++)
        add_position(worker, reading->side, label, &visit->view.partitions[i]);
    return true;
}

/* A task: one batch of groups. */
static void read_commits(struct compare_worker *worker, void *arg, int index) {
    const struct group_list *list = arg;
    int first = index * GROUP_BATCH_MAX, left = list->with_commits.n - first;
    groups_walk(&worker->clients[list->side].admin, list->with_commits.at + first,
                left < GROUP_BATCH_MAX ? left : GROUP_BATCH_MAX, GROUP_OFFSETS, add_commits,
                &(struct commits_reading){worker, list->side});
}

/* 0 or ADMIN_FAILED. */
static int read_share_starts(struct compare_worker *worker, int side, const char *name, const char *label) {
    struct admin *admin = &worker->clients[side].admin;
    struct describe_share_group_offsets_response response;
    if (admin_done(admin, share_ask_offsets(admin, name, &response))) return ADMIN_FAILED;
    if (response.groups_n != 1) return admin_fail(admin, "the broker's response does not include the group");

    typeof(response.groups) group = response.groups;
    if (group->error_code == KERR_GROUP_ID_NOT_FOUND) return 0;
    if (group->error_code) return admin_reject(admin, name, group->error_code, group->error_message);

    for (int32_t i = 0; i < group->topics_n; i++) {
        for (int32_t k = 0; k < group->topics[i].partitions_n; k++) {
            typeof(group->topics->partitions) found = &group->topics[i].partitions[k];
            if (found->error_code) return admin_reject(admin, name, found->error_code, found->error_message);

            add_position(worker, side, label,
                         &(struct group_partition){group->topics[i].topic_name, found->partition_index,
                                                   .committed = share_position(found)});
        }
    }
    return 0;
}

/* A task. */
static void read_share_group(struct compare_worker *worker, void *arg, int index) {
    const struct group_list *list = arg;
    const char *name = list->shares.at[index].group_id.s;
    const char *label = arena_printf(&worker->clients[list->side].admin.arena, SHARE_GROUP "%s", name);
    if (read_share_starts(worker, list->side, name, label)) add_unchecked(worker, list->side, label);
}

/* ---- the list of groups ---- */

/* The list silently lacks the groups that the user may not describe, unless it may describe the cluster. Any
 * broker checks the right to a group before it finds that it is not the coordinator. */
static bool sees_all_groups(struct admin *admin) {
    struct acl_rule *rules, filter = ACL_EVERY_RULE;
    int32_t n;
    filter.type = ACL_CLUSTER;
    if (acl_try(admin, &filter, &rules, &n) != KERR_CLUSTER_AUTHORIZATION_FAILED) return true;

    char name[32];
    snprintf(name, sizeof name, "%016" PRIx64, clock_entropy());
    struct kstr group = kstr_of(name);
    struct describe_groups_request request = {.groups = &group, .groups_n = 1};
    struct describe_groups_response response;
    return !admin_ask(admin, API_DESCRIBE_GROUPS, &request, &response) && response.groups_n == 1 &&
           response.groups->error_code != KERR_GROUP_AUTHORIZATION_FAILED;
}

/* While a partition of __consumer_offsets has no leader, no broker lists its groups. */
static int check_coordinators(struct admin *admin) {
    struct metadata_response response;
    if (admin_metadata(admin, (char *[]){"__consumer_offsets"}, 1, &response)) return ADMIN_FAILED;

    for (int32_t i = 0; response.topics_n == 1 && i < response.topics->partitions_n; i++)
        if (response.topics->partitions[i].leader_id < 0)
            return admin_fail(admin, "a partition of __consumer_offsets has no leader");
    return 0;
}

static int list_groups(struct cluster_comparison *comparison, struct group_list *list) {
    struct admin *admin = &comparison_client(comparison, list->side)->admin;
    if (comparison->facts.round == 1 && !sees_all_groups(admin))
        return admin_fail(admin,
                          "this user may not describe every group: allow it to describe the group '*'");

    listed_group *listed;
    int32_t n;
    if (check_coordinators(admin) || group_ask_list(admin, &listed, &n)) return ADMIN_FAILED;

    for (int32_t i = 0; i < n; i++) {
        struct kstr name = listed[i].group_id;
        if (name.len > 0 && memchr(name.s, 0, (size_t)name.len)) {
            comparison_add_unchecked(comparison,
                                     &(struct compare_subject){COMPARE_GROUPS, NULL, -1, "a group"},
                                     list->side, "its name has a NUL");
            continue;
        }

        listed_group copy = {.group_id = kstr_of(xstrdup(admin_cstr(admin, name)))};
        if (kstr_is(listed[i].protocol_type, "share"))
            vec_push(&list->shares, copy);
        else
            vec_push(&list->with_commits, copy);
    }
    return 0;
}

/* A standby keeps the positions of share groups in its store until the link ends. Any that the groups have
 * there themselves are older. If the store cannot be read, the positions show as missing. */
static void read_stored_share_starts(struct cluster_comparison *comparison, int side) {
    struct service_cluster *cluster = &comparison->services[side];
    const struct state_table *store;
    bool is_refused;
    if (service_cluster_survey(cluster) || service_cluster_read(cluster, STATE_SERVICES, &store, &is_refused))
        return;

    struct service_list list;
    services_init(&list);
    service_store_load(&list, store, NULL);
    service_each(share, &list) {
        if (share->kind != SERVICE_SHARE) continue;

        const char *label = services_printf(&list, SHARE_GROUP "%s", service_group(&list, share));
        service_each(start, &share->commits) add_position(
            comparison->workers, side, label,
            &(struct group_partition){kstr_of(start->topic), start->partition, .committed = start->offset});
    }
    services_free(&list);
}

void compare_read_groups(struct cluster_comparison *comparison) {
    for (int side = 0; side < COMPARE_SIDES; side++) {
        struct group_list list = {side};
        if (list_groups(comparison, &list))
            comparison_add_unchecked(comparison, COMPARE_WHOLE(COMPARE_GROUPS), side, "%s",
                                     comparison_client(comparison, side)->error);

        int batches = (list.with_commits.n + GROUP_BATCH_MAX - 1) / GROUP_BATCH_MAX;
        comparison_run_tasks(comparison, read_commits, &list, batches);
        comparison_run_tasks(comparison, read_share_group, &list, list.shares.n);
        read_stored_share_starts(comparison, side);

        vec_each (group, &list.with_commits) free((char *)group->group_id.s);
        vec_each (group, &list.shares) free((char *)group->group_id.s);
        vec_free(&list.with_commits);
        vec_free(&list.shares);
    }
}
