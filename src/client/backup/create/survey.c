/* Commits are noted before the ends of the logs, and ends.c then brings them up to those. */
#include "client/backup/create/survey.h"

#include <inttypes.h>
#include <stdio.h>

#include "api/describe_acls.h"
#include "api/describe_client_quotas.h"
#include "api/list_groups.h"
#include "base/io/clock.h"
#include "base/java/regex.h"
#include "base/mem.h"
#include "base/sort.h"
#include "client/admin/access/acls.h"
#include "client/admin/configs.h"
#include "client/admin/damage.h"
#include "client/admin/groups/coordinators.h"
#include "client/admin/read_only.h"
#include "client/backup/create/commits.h"
#include "client/backup/create/ends.h"
#include "client/backup/create/offline.h"
#include "client/backup/omissions.h"
#include "client/service_copy/config_scan.h"
#include "client/service_copy/renamed.h"
#include "client/state/topic.h"
#include "kafka/config/topic_name.h"
#include "kafka/link/copied_configs.h"
#include "kafka/security/own_names.h"
#include "kafka/wire/kerr.h"

enum { TOPICS_PER_REQUEST = 200, SOURCE_TOPIC = 1 };

bool backup_selects(const struct backup_selection *selection, const char *topic) {
    if (!strncmp(topic, "__", 2) || point_names_have(&selection->offline, topic)) return false;
    for (size_t i = 0; i < sizeof selection->connect_topics / sizeof *selection->connect_topics; i++)
        if (kstr_is(kstr_of(selection->connect_topics[i]), topic)) return false;
    if (selection->without & BACKUP_SCHEMAS && !strcmp(topic, BACKUP_SCHEMAS_TOPIC)) return false;
    return !selection->topics || regex_matches(selection->topics, topic, strlen(topic));
}

static int refuse_part(struct backup_worker *worker, const char *part, int16_t code, struct kstr message) {
    return backup_fail_with(worker->backup, code,
                            "cannot read the %s: %s (%s); `--without %s` leaves them out", part,
                            admin_error_text(&worker->admin, code, message), kerr_name(code), part);
}

/* ---- topics ---- */

/* A list of topics silently lacks those that the user may not describe. Only a user who may describe any
 * topic gets the answer that a topic with a random name does not exist. */
static int check_sees_all_topics(struct backup *backup, const struct backup_selection *selection) {
    char name[48], *names[] = {name};
    struct metadata_response response;
    snprintf(name, sizeof name, "%016" PRIx64, clock_entropy());
    if (admin_metadata(&backup->main.admin, names, 1, &response)) return BACKUP_FAILED;
    if (response.topics_n != 1 || response.topics[0].error_code != KERR_TOPIC_AUTHORIZATION_FAILED) return 0;

    if (selection->topics) {
        backup_warn(backup, "this user may not describe every topic: only those that it sees are saved");
        return 0;
    }
    return backup_fail(backup, "this user may not describe every topic, so some could be missing unnoticed: "
                               "allow it to read the topic '*', or choose topics with --topics");
}

/* A rule for * does not show the connectors' topics. Their claims do, if the user may see ACLs. */
static void warn_of_claimed_topics(struct backup *backup, const struct backup_selection *selection,
                                   struct point *point) {
    struct acl_rule *rules, filter = ACL_EVERY_RULE;
    int32_t n;
    filter.type = ACL_TOPIC;
    filter.operation = ACL_DESCRIBE;
    int16_t code = acl_try(&backup->main.admin, &filter, &rules, &n);

    for (int32_t i = 0; !code && i < n; i++) {
        char *name = (char *)rules[i].resource;
        if (!acl_is_claim(&rules[i]) || !backup_selects(selection, name) || point_find_topic(point, name))
            continue;

        struct metadata_response response;
        if (admin_metadata(&backup->main.admin, &name, 1, &response)) return;
        if (response.topics_n == 1 && response.topics->error_code == KERR_TOPIC_AUTHORIZATION_FAILED)
            backup_warn(
                backup,
                "the topic '%s' is not saved: it has the state of connectors, so it takes a rule that "
                "names it: ottla acl add USER read topic %s",
                name, name);
    }
}

/* Nobody can read such a topic, and its records are in a backup already. */
static bool skip_if_being_restored(struct backup *backup, const struct read_only_topics *topics,
                                   const char *name) {
    const struct read_only_topic *found = read_only_find(topics, kstr_of(name));
    if (!found || found->state != MIRROR_RESTORING) return false;

    backup_warn(backup, "the topic '%s' is not saved, because its restore has not finished", name);
    return true;
}

static int note_topics(struct backup *backup, const struct backup_selection *selection, struct point *point,
                       struct leader_list *leaders) {
    struct admin *admin = &backup->main.admin;
    struct metadata_response response;
    if (admin_metadata(admin, NULL, 0, &response)) return BACKUP_FAILED;
    point->cluster_id = response.cluster_id.len > 0 ? point_keep(point, response.cluster_id) : "";

    struct read_only_topics read_only = read_only_ask(admin);

    sort_by(response.topics, response.topics_n, name);
    for (int i = 0; i < response.topics_n; i++) {
        typeof(response.topics) listed = &response.topics[i];
        const char *name = admin_cstr(admin, listed->name);

        /* While one of its partitions has no leader, no broker lists that partition's groups. */
        if (!strcmp(name, "__consumer_offsets") && !(selection->without & BACKUP_GROUPS) &&
            offline_lacks_a_leader(listed))
            return refuse_part(&backup->main, "groups", KERR_COORDINATOR_NOT_AVAILABLE, KSTR_NULL);
        if (!listed->is_internal) omissions_warn_of_topic(backup, selection, name);
        if (!backup_selects(selection, name) || skip_if_being_restored(backup, &read_only, name)) continue;
        if (listed->error_code) return admin_reject(admin, name, listed->error_code, KSTR_NULL);
        if (!topic_name_valid(name, strlen(name)) || listed->partitions_n < 1)
            return backup_fail(backup, "the cluster lists a topic '%s' that cannot exist", name);

        struct point_topic topic = {.name = point_keep(point, listed->name), .id = listed->topic_id};
        sort_by(listed->partitions, listed->partitions_n, partition_index);
        for (int32_t k = 0; k < listed->partitions_n; k++) {
            vec_push(leaders, leader_described(kstr_of(topic.name), listed, &listed->partitions[k]));
            vec_push(&topic.partitions, (struct point_partition){.leader_epoch = -1, .last = {-1, -1}});
        }
        vec_push(&point->topics, topic);
    }

    if (selection->topics && !point->topics.n)
        return backup_fail(
            backup, "no topic matches --topics, which must match whole names, as in 'orders|payments'%s",
            omissions_offer_topic(backup, selection->topics_text, point, &response));
    omissions_warn_of_unmatched(backup, selection, point, NULL, &response);
    warn_of_claimed_topics(backup, selection, point);
    omissions_warn_of_hidden(backup, selection, point);
    return 0;
}

/* A point also has all that the topic itself sets, so that a restore can name what it leaves out. */
static bool is_saved_in_force(struct kstr name, bool is_tiered) {
    if (config_copying_of(name) == CONFIG_COPIED_IN_FORCE) return true;
    return is_tiered && (kstr_is(name, "remote.storage.enable") || kstr_is(name, "local.retention.ms") ||
                         kstr_is(name, "local.retention.bytes"));
}

static int note_configs(struct backup *backup, struct point *point, int first, int count) {
    struct admin *admin = &backup->main.admin;
    struct kstr names[TOPICS_PER_REQUEST];
    struct describe_configs_response response;
    for (int i = 0; i < count; i++) names[i] = kstr_of(point->topics.at[first + i].name);

    arena_reset(&admin->arena);
    if (config_ask(admin, CONFIG_TOPIC, names, count, false, &response)) return BACKUP_FAILED;
    if (response.results_n != count) return backup_fail(backup, "the cluster does not describe all topics");

    for (int i = 0; i < count; i++) {
        typeof(response.results) result = &response.results[i];
        struct point_topic *topic = point_find_topic(point, admin_cstr(admin, result->resource_name));
        if (result->error_code || !topic)
            return backup_fail_with(backup, result->error_code,
                                    "cannot read the configuration of topic '%s': %s (%s)",
                                    admin_cstr(admin, result->resource_name),
                                    admin_error_text(admin, result->error_code, result->error_message),
                                    kerr_name(result->error_code));

        bool is_tiered = false;
        for (int k = 0; k < result->configs_n; k++)
            is_tiered |= kstr_is(result->configs[k].name, "remote.storage.enable") &&
                         kstr_is(result->configs[k].value, "true");

        for (int k = 0; k < result->configs_n; k++) {
            typeof(result->configs) config = &result->configs[k];
            bool is_own = config->config_source == SOURCE_TOPIC;
            if ((is_own || is_saved_in_force(config->name, is_tiered)) && config->value.len >= 0)
                vec_push(&topic->configs, (struct point_config){point_keep(point, config->name),
                                                                point_keep(point, config->value), !is_own});
        }
    }
    return 0;
}

/* After a failure, which is the backup's, it returns false. */
static bool scan_for_connectors(struct backup *backup, struct leader *leader, bool was_saved) {
    struct backup_worker *worker = &backup->main;
    struct leaders leaders = backup_leaders(worker, leader, 1);
    struct offset_at start = {.timestamp = OFFSET_EARLIEST}, end = {.timestamp = OFFSET_LATEST};
    struct config_scan scan = {0};

    /* A fetch from an empty log would wait. */
    int16_t code = leaders_ask_offsets(&leaders, &end, false);
    if (!code) code = leaders_ask_offsets(&leaders, &start, false);
    scan.next = start.offset;

    while (!code && !scan.is_done && scan.next < end.offset) {
        const struct fetch_response_partition_data *answer;
        struct fetch_request_fetch_partition asked;
        fetch_request_fetch_partition_init(&asked);
        asked.fetch_offset = scan.next;
        asked.partition_max_bytes = config_scan_fetch_bytes(&scan);

        arena_reset(&worker->admin.arena);
        code = backup_fetch(worker, leader, NULL, &asked, &worker->admin.arena, &answer);
        if (!code && !config_scan_take(&scan, answer)) {
            if (!damage_is_withheld(&worker->admin, leader->node)) break; /* the rest is compacted away */
            code = KERR_OFFSET_NOT_AVAILABLE;
        }

        bool start_has_moved = code == KERR_OFFSET_OUT_OF_RANGE &&
                               !leaders_ask_offsets(&leaders, &start, false) && start.offset > scan.next;
        if (start_has_moved) scan.next = start.offset;
        if (start_has_moved || code == KERR_THROTTLING_QUOTA_EXCEEDED) code = 0;
        if (code) code = leaders_retry(&leaders, code);
    }

    /* Damage to records that the backup already has must not keep it from saving new ones. */
    if (code == KERR_OFFSET_NOT_AVAILABLE && was_saved) {
        backup_warn(backup,
                    "topic '%.*s' cannot be read at offset %lld, and may be damaged there; see `ottla "
                    "cluster health`",
                    leader->topic.len, leader->topic.s, (long long)scan.next);
        return scan.is_ottlas;
    }

    const char *why = code == KERR_OFFSET_NOT_AVAILABLE
                          ? "they may be damaged. To skip this check for connectors' passwords, list the "
                            "topic's name in --topics"
                          : NULL;
    if (code) backup_fail_at_leader(&leaders, code, "read its first records", why);
    return !code && scan.is_ottlas;
}

static bool holds_connectors(struct backup *backup, const struct point *base, const struct point_topic *topic,
                             struct leader_list *leaders) {
    bool needs_scan = false;
    point_each (config, &topic->configs) {
        struct kstr key = kstr_of(config->name), value = kstr_of(config->value);
        if (state_config_is_mark(key, value)) return true;
        needs_scan |= config_scan_is_needed(topic->partitions.n, key, value);
    }

    if (!needs_scan) return false;

    const struct point_topic *saved = point_find_topic(base, topic->name);
    bool was_saved = saved && uuid_equal(&saved->id, &topic->id);
    for (int i = 0; !backup->failed && i < leaders->n; i++)
        if (kstr_is(leaders->at[i].topic, topic->name))
            return scan_for_connectors(backup, &leaders->at[i], was_saved);
    return false;
}

static void drop_leaders(struct leader_list *leaders, const char *topic) {
    int kept = 0;
    for (int i = 0; i < leaders->n; i++)
        if (!kstr_is(leaders->at[i].topic, topic)) leaders->at[kept++] = leaders->at[i];
    leaders->n = kept;
}

/* Rules 4 and 5 of client/service_copy/renamed.h. */
static int drop_marked_topics(struct backup *backup, const struct backup_selection *selection,
                              const struct point *base, struct point *point, struct leader_list *leaders) {
    struct point_names *marked = &point->marked;
    marked->at = arena_calloc(&point->texts, (size_t)point->topics.n + 1, sizeof *marked->at);
    ASSERT(marked->at && !marked->n);

    int kept = 0;
    vec_each (topic, &point->topics) {
        if (renamed_is_listed(selection->topics_text, kstr_of(topic->name)) ||
            !holds_connectors(backup, base, topic, leaders)) {
            omissions_warn_of_state(backup, topic);
            point->topics.at[kept++] = *topic;
            continue;
        }

        backup_warn(backup, "the topic '%s' is not saved: " RENAMED_LEFT_OUT, topic->name);
        marked->at[marked->n++] = topic->name;
        drop_leaders(leaders, topic->name);
        vec_free(&topic->configs);
        vec_free(&topic->partitions);
    }

    point->topics.n = kept;
    if (backup->failed) return BACKUP_FAILED;
    return selection->topics && !kept ? backup_fail(backup, "no other topic matches --topics") : 0;
}

/* A follower that has just died keeps its leader unconfirmed until the controller has fenced it. */
static void confirm_leaders(struct backup *backup, struct leader_list *list) {
    struct leaders leaders = backup_leaders(&backup->main, list->at, list->n);
    leaders_confirm(&leaders);
    while (leaders_first_unconfirmed(&leaders) && !leaders_retry(&leaders, KERR_LEADER_NOT_AVAILABLE))
        continue;
}

static int note_starts(struct backup *backup, struct point *point, struct leader_list *list) {
    struct leaders leaders = backup_leaders(&backup->main, list->at, list->n);
    struct offset_at *asked = xcalloc((size_t)list->n + 1, sizeof *asked);
    for (int i = 0; i < list->n; i++) asked[i].timestamp = OFFSET_EARLIEST;
    int16_t code = leaders_ask_offsets(&leaders, asked, false);

    int index = 0;
    point_each (topic, &point->topics)
        point_each (partition, &topic->partitions) partition->start = asked[index++].offset;
    free(asked);
    return code ? backup_fail_at_leader(&leaders, code, "get its offsets", NULL) : 0;
}

/* ---- groups ---- */

/* Like that of topics, the list of groups silently lacks those that the user may not describe, unless it may
 * describe the cluster. */
static int check_sees_all_groups(struct backup *backup, const struct backup_selection *selection) {
    struct describe_acls_request request = {ACL_CLUSTER, KSTR_NULL, ACL_ANY, KSTR_NULL,
                                            KSTR_NULL,   ACL_ANY,   ACL_ANY};
    struct describe_acls_response response;
    if (admin_ask(&backup->main.admin, API_DESCRIBE_ACLS, &request, &response)) return BACKUP_FAILED;
    if (response.error_code != KERR_CLUSTER_AUTHORIZATION_FAILED) return 0;

    if (!selection->topics) return refuse_part(&backup->main, "groups", response.error_code, KSTR_NULL);
    backup_warn(backup, "this user may not describe the cluster: only the groups that it sees are saved");
    return 0;
}

static int note_groups(struct backup *backup, const struct backup_selection *selection, struct point *point) {
    struct list_groups_response_listed_group *listed;
    int32_t count;
    if (check_sees_all_groups(backup, selection) ||
        coordinators_list_groups(&backup->main.admin, &listed, &count))
        return BACKUP_FAILED;

    for (int i = 0; i < count; i++) {
        struct kstr name = listed[i].group_id;
        bool is_repeated = i > 0 && kstr_equal(name, listed[i - 1].group_id); /* its coordinator has moved */
        if (name.len > 0 && memchr(name.s, 0, (size_t)name.len))
            backup_warn(backup, "the group '%.*s' is not saved: its name has a NUL", name.len, name.s);
        else if (!is_repeated && !kstr_is(listed[i].protocol_type, "share")) /* services.h saves those */
            vec_push(&point->groups, (struct point_group){point_keep(point, name)});
    }

    int status = commits_note(backup, point);
    int kept = 0;
    point_each (group, &point->groups) {
        if (group->commits.n)
            point->groups.at[kept++] = *group;
        else
            vec_free(&group->commits);
    }
    point->groups.n = kept;
    return status;
}

/* ---- ACLs and quotas ---- */

static int note_acls(struct backup_worker *worker, struct point *point) {
    struct describe_acls_request request = {ACL_ANY,   KSTR_NULL, ACL_ANY, KSTR_NULL,
                                            KSTR_NULL, ACL_ANY,   ACL_ANY};
    struct describe_acls_response response;
    if (admin_ask(&worker->admin, API_DESCRIBE_ACLS, &request, &response)) return BACKUP_FAILED;
    if (response.error_code == KERR_SECURITY_DISABLED) return 0;
    if (response.error_code) return refuse_part(worker, "acls", response.error_code, response.error_message);

    for (int i = 0; i < response.resources_n; i++) {
        typeof(response.resources) resource = &response.resources[i];
        for (int k = 0; k < resource->acls_n; k++)
            vec_push(&point->acls,
                     (struct acl_rule){.type = resource->resource_type,
                                       .resource = point_keep(point, resource->resource_name),
                                       .pattern = resource->pattern_type,
                                       .principal = point_keep(point, resource->acls[k].principal),
                                       .host = point_keep(point, resource->acls[k].host),
                                       .operation = resource->acls[k].operation,
                                       .permission = resource->acls[k].permission_type});
    }
    return 0;
}

static int note_quotas(struct backup_worker *worker, struct point *point) {
    struct describe_client_quotas_request request = {0};
    struct describe_client_quotas_response response;
    int status = admin_call_own(&worker->admin, &(struct client_call){.key = API_DESCRIBE_CLIENT_QUOTAS,
                                                                      .request = &request,
                                                                      .response = &response,
                                                                      .arena = &worker->admin.arena});
    if (status == ADMIN_NOT_OFFERED)
        return refuse_part(worker, "quotas", KERR_UNSUPPORTED_VERSION, KSTR_NULL);
    if (status) return status;
    if (response.error_code)
        return refuse_part(worker, "quotas", response.error_code, response.error_message);

    for (int i = 0; i < response.entries_n; i++) {
        typeof(response.entries) entry = &response.entries[i];
        for (int k = 0; k < entry->values_n; k++) {
            struct point_quota quota = {.key = point_keep(point, entry->values[k].key),
                                        .value = entry->values[k].value};
            for (int e = 0; e < entry->entity_n; e++)
                vec_push(&quota.entity,
                         (struct point_config){point_keep(point, entry->entity[e].entity_type),
                                               point_keep(point, entry->entity[e].entity_name)});
            vec_push(&point->quotas, quota);
        }
    }
    return 0;
}

int survey_cluster(struct backup *backup, const struct backup_selection *selection, const struct point *base,
                   struct point *point, struct leader_list *leaders) {
    /* A broker that is cut off would leave out the topics and partitions that have been created since. */
    leaders_avoid_cut_off_broker(&backup->main.admin);

    int status = check_sees_all_topics(backup, selection);
    if (!status) status = note_topics(backup, selection, point, leaders);
    for (int first = 0; first < point->topics.n && !status; first += TOPICS_PER_REQUEST) {
        int left = point->topics.n - first;
        status = note_configs(backup, point, first, left < TOPICS_PER_REQUEST ? left : TOPICS_PER_REQUEST);
    }
    if (!status) status = drop_marked_topics(backup, selection, base, point, leaders);

    if (!status && !(selection->without & BACKUP_ACLS)) status = note_acls(&backup->main, point);
    if (!status && !(selection->without & BACKUP_QUOTAS)) status = note_quotas(&backup->main, point);

    struct ends ends = {0};
    if (!status) status = ends_begin(backup, selection, &ends);
    if (!status && !(selection->without & BACKUP_GROUPS)) status = note_groups(backup, selection, point);
    if (!status) confirm_leaders(backup, leaders);
    if (!status) status = note_starts(backup, point, leaders);
    if (!status) status = ends_note(backup, &ends, point, leaders);
    ends_release(&ends);

    arena_reset(&backup->main.admin.arena);
    return status;
}
