#include "client/backup/restore/settings.h"

#include "api/alter_client_quotas.h"
#include "api/describe_causes.h"
#include "api/describe_client_quotas.h"
#include "api/list_groups.h"
#include "api/offset_commit.h"
#include "base/sort.h"
#include "client/admin/groups/groups.h"
#include "client/admin/groups/reset.h"
#include "client/admin/send.h"
#include "kafka/security/own_names.h"
#include "kafka/wire/kerr.h"

enum { COMMIT_BY_NAME = 9 };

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

static int16_t offset_commit_error(const void *answer) {
    const struct offset_commit_response *response = answer;
    return response->topics_n ? group_commit_error(response) : KERR_UNKNOWN_SERVER_ERROR;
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

/* ottla reports rights without refusing anything, so the restore does not look like a faulty client. False:
 * a right is missing, or the cluster does not say. */
static bool is_known_to_be_allowed(struct admin *admin, const struct offset_commit_request *commit) {
    for (int i = -1; i < commit->topics_n; i++) { /* the group comes first */
        struct describe_causes_request request;
        struct describe_causes_response response;
        describe_causes_request_init(&request);
        request.rights_on.resource_type = i < 0 ? ACL_GROUP : ACL_TOPIC;
        request.rights_on.name = i < 0 ? commit->group_id : commit->topics[i].name;

        if (admin_send(admin, API_DESCRIBE_CAUSES, &request, &response) || response.authorized_operations < 0)
            return false;
        if (response.ownership == OWNERSHIP_NO_AUTHORIZER) return true;
        if (!(response.authorized_operations & 1 << ACL_READ)) return false;
    }
    return true;
}

/* Any broker checks the rights before it finds that no topic has the partition -1. */
static void check_commit_rights(struct backup_worker *worker, void *arg, int index) {
    const struct plan *plan = arg;
    const struct point_group *group = &plan->point.groups.at[index];
    worker->backup->done++;
    if (!restores_group(plan, group)) return;

    struct offset_commit_request request = make_commits(worker, plan, group);
    if (is_known_to_be_allowed(&worker->admin, &request)) return;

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

static void commit_group(struct backup_worker *worker, void *arg, int index) {
    const struct plan *plan = arg;
    const struct point_group *group = &plan->point.groups.at[index];
    worker->backup->done++;
    if (!restores_group(plan, group)) return;

    struct offset_commit_request request = make_commits(worker, plan, group);
    struct offset_commit_response response;
    if (admin_call(&worker->admin, &(struct client_call){.key = API_OFFSET_COMMIT,
                                                         .at_most = COMMIT_BY_NAME,
                                                         .target = CLIENT_GROUP,
                                                         .name = group->name,
                                                         .request = &request,
                                                         .response = &response,
                                                         .arena = &worker->admin.arena,
                                                         .error = offset_commit_error}))
        return;

    int16_t code = offset_commit_error(&response);
    if (code)
        backup_fail_with(worker->backup, code, "cannot commit for the group '%s': %s (%s)", group->name,
                         code == KERR_UNKNOWN_MEMBER_ID ? "it has members here" : kerr_message(code),
                         kerr_name(code));
}

/* ---- quotas ---- */

bool settings_ask_quota(struct backup_worker *worker, const struct point_quota *quota, double *value) {
    enum { MATCH_NAME, MATCH_DEFAULT };
    struct describe_client_quotas_request request = {.components_n = quota->entity.n, .strict = true};
    struct describe_client_quotas_response response;
    BACKUP_ALLOC(worker, request.components, request.components_n);
    for (int i = 0; i < request.components_n; i++) {
        const struct point_config *entity = &quota->entity.at[i];
        request.components[i].entity_type = kstr_of(entity->name);
        request.components[i].match_type = entity->value ? MATCH_NAME : MATCH_DEFAULT;
        request.components[i].match = kstr_of(entity->value);
    }

    if (admin_ask(&worker->admin, API_DESCRIBE_CLIENT_QUOTAS, &request, &response)) return false;
    for (int32_t i = 0; response.entries_n == 1 && i < response.entries->values_n; i++) {
        if (!kstr_is(response.entries->values[i].key, quota->key)) continue;
        *value = response.entries->values[i].value;
        return true;
    }
    return false;
}

static bool warn_if_target_has_own(struct backup_worker *worker, const struct point_quota *quota) {
    double own;
    if (!settings_ask_quota(worker, quota, &own) || own == quota->value) return false;

    struct strbuf whose;
    strbuf_init(&whose, BACKUP_LINE_MAX);
    point_each (entity, &quota->entity) {
        if (whose.len) strbuf_addf(&whose, " with ");
        if (entity->value)
            strbuf_addf(&whose, "%s '%s'", entity->name, entity->value);
        else
            strbuf_addf(&whose, "the default %s", entity->name);
    }
    backup_warn(
        worker->backup,
        "this cluster keeps its own %s=%.15g for %s; the backup has %.15g, which `ottla quota set` can set",
        quota->key, own, strbuf_str(&whose), quota->value);
    strbuf_free(&whose);
    return true;
}

struct quota_change {
    const struct point *point;
    bool validate_only, replaces_own;
    _Atomic int64_t accepted;
};

/* One request for each, since a request may name an entity only once. */
static void set_quota(struct backup_worker *worker, void *arg, int index) {
    struct quota_change *change = arg;
    const struct point_quota *quota = &change->point->quotas.at[index];
    struct alter_client_quotas_request request = {.entries_n = 1, .validate_only = change->validate_only};
    struct alter_client_quotas_response response;
    typeof(*request.entries->ops) op = {.key = kstr_of(quota->key), .value = quota->value};
    typeof(*request.entries) entry = {.entity_n = quota->entity.n, .ops = &op, .ops_n = 1};
    request.entries = &entry;

    BACKUP_ALLOC(worker, entry.entity, entry.entity_n);
    for (int i = 0; i < entry.entity_n; i++) {
        entry.entity[i].entity_type = kstr_of(quota->entity.at[i].name);
        entry.entity[i].entity_name = kstr_of(quota->entity.at[i].value);
    }

    worker->backup->done++;
    if (!change->replaces_own && warn_if_target_has_own(worker, quota)) return;

    change->accepted++;
    if (admin_ask(&worker->admin, API_ALTER_CLIENT_QUOTAS, &request, &response)) return;
    if (response.entries_n != 1)
        backup_fail(worker->backup, "the cluster did not accept the quota %s", quota->key);
    else if (response.entries->error_code)
        backup_fail(
            worker->backup, "cannot restore the quota %s: %s; `--without quotas` leaves them out", quota->key,
            admin_error_text(&worker->admin, response.entries->error_code, response.entries->error_message));
}

/* `accepted` may be NULL. */
static int set_quotas(struct backup *backup, const struct plan *plan, bool validate_only, int64_t *accepted) {
    /* A drill's node has only the quotas that the drill has set for itself. */
    struct quota_change change = {&plan->point, validate_only, .replaces_own = plan->options->observer};
    int count = restores_part(plan, BACKUP_QUOTAS) ? plan->point.quotas.n : 0;
    int status = backup_run_tasks(backup, "quotas", count, set_quota, &change, count);
    if (accepted) *accepted = change.accepted;
    return status;
}

/* ---- all ---- */

int settings_check(struct backup *backup, const struct plan *plan, struct backup_restored *restored) {
    restored->totals.groups = 0;

    int status =
        restores_part(plan, BACKUP_GROUPS) ? check_groups(backup, plan, &restored->totals.groups) : 0;
    int groups = plan->point.groups.n;
    if (!status)
        status =
            backup_run_tasks(backup, "checking rights", groups, check_commit_rights, (void *)plan, groups);
    return status ? status : set_quotas(backup, plan, true, &restored->quotas);
}

int settings_restore(struct backup *backup, const struct plan *plan) {
    int groups = plan->point.groups.n;
    int status = backup_run_tasks(backup, "committing", groups, commit_group, (void *)plan, groups);
    return status ? status : set_quotas(backup, plan, false, NULL);
}
