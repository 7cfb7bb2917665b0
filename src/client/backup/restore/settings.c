#include "client/backup/restore/settings.h"

#include "api/describe_causes.h"
#include "api/list_groups.h"
#include "base/number.h"
#include "base/sort.h"
#include "client/admin/configs.h"
#include "client/admin/groups/commit.h"
#include "client/admin/groups/groups.h"
#include "client/admin/send.h"
#include "client/backup/restore/quotas.h"
#include "kafka/security/own_names.h"
#include "kafka/wire/kerr.h"

#define METADATA_LIMIT "offset.metadata.max.bytes"

enum { COMMIT_BY_NAME = 9, USUAL_METADATA_LIMIT = 4096 };

/* Quotas belong to the cluster as a whole. */
static bool restores_part(const struct plan *plan, enum backup_part part) {
    const struct restore_options *options = plan->options;
    return !(options->selection.without & part) && (restore_is_full(options) || part == BACKUP_GROUPS);
}

/* ---- groups ---- */

static bool restores_group(const struct plan *plan, const struct point_group *group) {
    if (!restores_part(plan, BACKUP_GROUPS)) return false;
    point_each (commit, &group->commits) {
        if (plan_find_topic(plan, commit->topic)) return true;
    }
    return false;
}

static int check_groups(struct backup *backup, const struct plan *plan, int64_t *count) {
    struct list_groups_response_listed_group *listed;
    int32_t listed_n;
    if (group_ask_list(&backup->main.admin, &listed, &listed_n)) return BACKUP_FAILED;

    point_each (group, &plan->point.groups) {
        if (!restores_group(plan, group)) continue;
        ++*count;

        const struct list_groups_response_listed_group *found =
            sorted_find(listed, listed_n, group_id, kstr_of(group->name));
        if (found && kstr_is(found->protocol_type, "share"))
            return backup_fail(backup, "'%s' is a share group here: delete it, or add `--without groups`",
                               group->name);
        if (found && !kstr_is(found->group_state, "Empty") && !kstr_is(found->group_state, "Dead"))
            return backup_fail(
                backup, "the group '%s' has members here: stop them, or add `--without groups`", group->name);
    }
    return 0;
}

/* The request is in the worker's arena. */
static struct offset_commit_request make_commits(struct backup_worker *worker, const struct plan *plan,
                                                 const struct point_group *group) {
    struct offset_commit_request request;
    typeof(request.topics->partitions) next;
    offset_commit_request_init(&request);
    request.group_id = kstr_of(group->name);
    BACKUP_ALLOC(worker, request.topics, group->commits.n);
    BACKUP_ALLOC(worker, next, group->commits.n);

    const struct plan_topic *previous = NULL;
    point_each (commit, &group->commits) {
        const struct plan_topic *topic = plan_find_topic(plan, commit->topic);
        if (!topic) continue;
        if (topic != previous)
            request.topics[request.topics_n++] =
                (typeof(*request.topics)){.name = kstr_of(topic->name), .partitions = next};
        previous = topic;

        /* Beyond the end, a group would skip new records. With an epoch above the partition's, Java's
         * consumer would wait forever. */
        const struct plan_log *log = &topic->logs[commit->partition];
        bool is_beyond = commit->offset > log->end;
        bool has_later_epoch = commit->epoch > log->last_epoch;
        next->partition_index = commit->partition;
        next->committed_offset = is_beyond ? log->end : commit->offset;
        next->committed_leader_epoch = is_beyond || has_later_epoch ? log->last_epoch : commit->epoch;
        next->committed_metadata = commit->metadata;
        next++;
        request.topics[request.topics_n - 1].partitions_n++;
    }
    return request;
}

struct rights_check {
    const struct plan *plan;
    bool has_no_authorizer;
    _Atomic bool *may_read; /* for each topic of the plan; false: not known yet */
};

/* ottla reports rights without refusing anything, so the restore does not look like a faulty client. False:
 * the right is missing, or the cluster does not say. */
static bool is_known_to_read(struct admin *admin, int8_t type, struct kstr name, bool *has_no_authorizer) {
    struct describe_causes_request request;
    struct describe_causes_response response;
    describe_causes_request_init(&request);
    request.rights_on.resource_type = type;
    request.rights_on.name = name;
    if (admin_send(admin, API_DESCRIBE_CAUSES, &request, &response) || response.authorized_operations < 0)
        return false;

    if (has_no_authorizer) *has_no_authorizer = response.ownership == OWNERSHIP_NO_AUTHORIZER;
    return response.ownership == OWNERSHIP_NO_AUTHORIZER || response.authorized_operations & 1 << ACL_READ;
}

static bool is_known_to_be_allowed(struct admin *admin, const struct rights_check *check,
                                   const struct point_group *group) {
    if (check->has_no_authorizer) return true;
    if (!is_known_to_read(admin, ACL_GROUP, kstr_of(group->name), NULL)) return false;

    point_each (commit, &group->commits) {
        const struct plan_topic *topic = plan_find_topic(check->plan, commit->topic);
        if (!topic || check->may_read[topic - check->plan->topics.at]) continue;
        if (!is_known_to_read(admin, ACL_TOPIC, kstr_of(topic->name), NULL)) return false;
        check->may_read[topic - check->plan->topics.at] = true;
    }
    return true;
}

/* Any broker checks the rights before it finds that no topic has the partition -1. */
static void check_commit_rights(struct backup_worker *worker, void *arg, int index) {
    const struct rights_check *check = arg;
    const struct point_group *group = &check->plan->point.groups.at[index];
    worker->backup->done++;
    if (!restores_group(check->plan, group) || is_known_to_be_allowed(&worker->admin, check, group)) return;

    struct offset_commit_request request = make_commits(worker, check->plan, group);
    struct offset_commit_response response;
    for (int i = 0; i < request.topics_n; i++) {
        request.topics[i].partitions_n = 1;
        request.topics[i].partitions->partition_index = -1;
    }
    if (admin_call(&worker->admin, &(struct client_call){.key = API_OFFSET_COMMIT,
                                                         .at_most = COMMIT_BY_NAME,
                                                         .request = &request,
                                                         .response = &response,
                                                         .arena = &worker->admin.arena}))
        return;

    for (int i = 0; i < response.topics_n; i++) {
        int16_t code = response.topics[i].partitions_n ? response.topics[i].partitions->error_code : 0;
        if (code == KERR_GROUP_AUTHORIZATION_FAILED || code == KERR_TOPIC_AUTHORIZATION_FAILED)
            backup_fail_with(
                worker->backup, code,
                "this user needs Read on the group '%s' and the topic '%s' (%s); `--without groups` "
                "leaves the commits out",
                group->name, admin_cstr(&worker->admin, response.topics[i].name), kerr_name(code));
    }
}

static int check_rights(struct backup *backup, const struct plan *plan) {
    int groups = plan->point.groups.n;
    struct rights_check check = {plan};
    BACKUP_ALLOC(&backup->main, check.may_read, plan->topics.n);
    is_known_to_read(&backup->main.admin, ACL_GROUP, kstr_of(plan->point.groups.at->name),
                     &check.has_no_authorizer);
    return backup_run_tasks(backup, "checking rights", groups, check_commit_rights, &check, groups);
}

/* -1: the target does not say. */
static int64_t ask_metadata_limit(struct admin *admin) {
    const int32_t *brokers;
    int brokers_n;
    if (admin_try_nodes(admin, &brokers, &brokers_n) || !brokers_n) return -1;

    struct describe_configs_response response;
    struct kstr broker = kstr_of(arena_printf(&admin->arena, "%d", brokers[0]));
    if (config_try(admin, CONFIG_BROKER, &broker, 1, false, &response) || response.results_n != 1) return -1;

    int64_t limit = -1;
    for (int32_t i = 0; i < response.results->configs_n; i++)
        if (kstr_is(response.results->configs[i].name, METADATA_LIMIT))
            number_parse(response.results->configs[i].value, 0, INT32_MAX, &limit);
    return limit;
}

/* The target would refuse such an offset only after all records have been restored. Its limit counts Java's
 * characters, of which a text has at least one for each of its own. */
static int check_metadata_fits(struct backup *backup, const struct plan *plan) {
    const struct point_group *largest = NULL;
    int64_t most = USUAL_METADATA_LIMIT;
    point_each (group, &plan->point.groups)
        point_each (commit, &group->commits) {
            int64_t characters = 0;
            for (int32_t i = 0; i < commit->metadata.len; i++)
                characters += (commit->metadata.s[i] & 0xc0) != 0x80;
            if (characters <= most || !plan_find_topic(plan, commit->topic)) continue;

            most = characters;
            largest = group;
        }

    int64_t limit = largest ? ask_metadata_limit(&backup->main.admin) : -1;
    if (limit < 0 || most <= limit) return 0;
    return backup_fail(
        backup,
        "an offset of the group '%s' has %lld characters of metadata, but this cluster takes only "
        "%lld: raise " METADATA_LIMIT " on its brokers, or add `--without groups`",
        largest->name, (long long)most, (long long)limit);
}

static void commit_group(struct backup_worker *worker, void *arg, int index) {
    const struct plan *plan = arg;
    const struct point_group *group = &plan->point.groups.at[index];
    worker->backup->done++;
    if (!restores_group(plan, group)) return;

    struct offset_commit_request request = make_commits(worker, plan, group);
    int16_t code;
    if (!group_send_commits(&worker->admin, &request, &code) && code)
        backup_fail_with(worker->backup, code, "cannot commit for the group '%s': %s (%s)", group->name,
                         code == KERR_UNKNOWN_MEMBER_ID ? "it has members here" : kerr_message(code),
                         kerr_name(code));
}

/* ---- all ---- */

int settings_check(struct backup *backup, const struct plan *plan, struct backup_restored *restored) {
    restored->totals.groups = 0;

    int status =
        restores_part(plan, BACKUP_GROUPS) ? check_groups(backup, plan, &restored->totals.groups) : 0;
    if (!status && restored->totals.groups)
        status = check_rights(backup, plan) ?: check_metadata_fits(backup, plan);
    if (status || !restores_part(plan, BACKUP_QUOTAS)) return status;
    return restore_quotas(backup, plan, true, &restored->quotas);
}

int settings_restore(struct backup *backup, const struct plan *plan) {
    int groups = plan->point.groups.n;
    int status = backup_run_tasks(backup, "committing", groups, commit_group, (void *)plan, groups);
    if (status || !restores_part(plan, BACKUP_QUOTAS)) return status;
    return restore_quotas(backup, plan, false, &(int64_t){0});
}
