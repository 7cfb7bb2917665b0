/* A restore changes nothing until the target and every object have been checked. Then:
 *
 *   1. It deletes the topics that an unfinished restore has left, and makes its own as mirrors.
 *   2. It feeds them, and restores commits, quotas and ACLs.
 *   3. It ends the mirrors, as a failover does. Only now can clients read and write them.
 *
 * After a failure before step 3 it deletes its topics. If it is killed instead, they stay, refuse producers
 * with a message that says why, and are deleted by the next restore. All restores use one id for that. Of two
 * at once, the earlier one fails, because its topics' ids are gone. */
#include "api/alter_mirrors.h"
#include "base/io/clock.h"
#include "base/sort.h"
#include "client/backup/omissions.h"
#include "client/backup/restore/acls.h"
#include "client/backup/restore/configs.h"
#include "client/backup/restore/feed.h"
#include "client/backup/restore/replicas.h"
#include "client/backup/restore/schemas.h"
#include "client/backup/restore/settings.h"
#include "client/backup/restore/torn.h"
#include "client/backup/restore/until.h"
#include "client/backup/services.h"
#include "kafka/link/operations.h"
#include "kafka/link/state.h"
#include "kafka/wire/kerr.h"

enum { TOPICS_PER_REQUEST = 500, PAUSE_MS = 10 };

/* ---- AlterMirrors ---- */

struct change {
    enum mirrors_operation operation;
    bool validate_only;
    int64_t next_producer_id; /* 0: it stays */
    VEC(struct plan_topic *) topics;
};

static void describe_topic(struct backup_worker *worker, const struct plan *plan,
                           enum mirrors_operation operation, const struct plan_topic *topic,
                           struct alter_mirrors_request_topic *to) {
    alter_mirrors_request_topic_init(to);
    to->name = kstr_of(topic->name);
    to->topic_id = topic->id;
    if (operation == MIRRORS_DELETE) return;

    to->epochs_n = topic->logs_n;
    BACKUP_ALLOC(worker, to->epochs, to->epochs_n);
    for (int32_t i = 0; i < to->epochs_n; i++) {
        to->epochs[i].partition_index = i;
        const struct plan_log *log = &topic->logs[i];
        to->epochs[i].leader_epoch = log->leader_epoch + (plan_marker_epoch(log) > log->leader_epoch);
    }
    if (operation == MIRRORS_END) return;

    /* With an id of its own, it never shares a topic with another restore. */
    to->source_topic_id = plan->id;
    to->partition_count = topic->logs_n;
    to->replication_factor = topic->replicas;
    BACKUP_ALLOC(worker, to->configs, topic->configs.n);
    to->configs_n = 0;
    point_each (config, &topic->configs) {
        if (!config->is_default)
            to->configs[to->configs_n++] =
                (typeof(*to->configs)){kstr_of(config->name), kstr_of(config->value)};
    }
}

static int16_t alter_mirrors_error(const void *response) {
    return ((const struct alter_mirrors_response *)response)->error_code;
}

static int refuse_topic(struct backup *backup, const struct change *change, const struct plan_topic *topic,
                        int16_t code, struct kstr message) {
    bool exists = code == KERR_TOPIC_ALREADY_EXISTS ||
                  (code == KERR_POLICY_VIOLATION && change->operation == MIRRORS_DELETE);
    if (exists && !strcmp(topic->name, BACKUP_SCHEMAS_TOPIC))
        return backup_fail(backup,
                           "the topic '%s' exists here, and its schema ids may differ from those in the "
                           "backup's records: delete it, or add `--without schemas`",
                           topic->name);
    if (code == KERR_INVALID_CONFIG)
        return backup_fail(backup, "topic '%s': %s (%s); `--config KEY=VALUE` replaces a saved setting",
                           topic->name, admin_error_text(&backup->main.admin, code, message),
                           kerr_name(code));
    if (exists)
        return backup_fail(backup,
                           "the topic '%s' exists here: delete it, exclude it with --topics, or restore "
                           "under another name with --rename or --prefix",
                           topic->name);
    return backup_fail_with(backup, code, "topic '%s': %s (%s)", topic->name,
                            admin_error_text(&backup->main.admin, code, message), kerr_name(code));
}

static int send_change(struct backup *backup, const struct plan *plan, const struct change *change, int first,
                       int count) {
    struct admin *admin = &backup->main.admin;
    struct alter_mirrors_request request;
    struct alter_mirrors_response response;
    arena_reset(&admin->arena);
    alter_mirrors_request_init(&request);
    request.operation = (int8_t)change->operation;
    request.link_id = RESTORE_LINK_ID;
    request.validate_only = change->validate_only;
    if (change->next_producer_id) request.next_producer_id = change->next_producer_id;
    request.topics_n = count;
    BACKUP_ALLOC(&backup->main, request.topics, count);
    for (int i = 0; i < count; i++)
        describe_topic(&backup->main, plan, change->operation, change->topics.at[first + i],
                       &request.topics[i]);

    do {
        int status = admin_call_own(admin, &(struct client_call){.key = API_ALTER_MIRRORS,
                                                                 .request = &request,
                                                                 .response = &response,
                                                                 .arena = &admin->arena,
                                                                 .error = alter_mirrors_error});
        if (status == ADMIN_NOT_OFFERED)
            return backup_fail(backup,
                               "cannot restore into this cluster: Apache Kafka and older versions of ottla "
                               "cannot keep the original offsets. Restore into a current ottla");
        if (status) return status;
        if (response.error_code)
            return admin_reject(admin, "restore", response.error_code, response.error_message);
        if (response.topics_n != count)
            return backup_fail(backup, "the cluster does not answer for all topics");
    } while (response.more && !change->validate_only);

    int status = 0;
    for (int i = 0; i < count; i++) {
        struct plan_topic *topic = change->topics.at[first + i];
        int16_t code = response.topics[i].error_code;
        bool is_gone = change->operation == MIRRORS_DELETE && code == KERR_UNKNOWN_TOPIC_OR_PARTITION;
        if (code && !is_gone && code != KERR_THROTTLING_QUOTA_EXCEEDED)
            status = refuse_topic(backup, change, topic, code, response.topics[i].error_message);
        if (!code && change->operation == MIRRORS_CREATE && !change->validate_only)
            topic->id = response.topics[i].topic_id;
    }
    return status;
}

/* Sends at least one request, and frees the list. */
static int apply_change(struct backup *backup, const struct plan *plan, struct change *change) {
    int status, first = 0;
    do {
        int left = change->topics.n - first;
        status =
            send_change(backup, plan, change, first, left < TOPICS_PER_REQUEST ? left : TOPICS_PER_REQUEST);
        first += TOPICS_PER_REQUEST;
    } while (!status && first < change->topics.n);

    vec_free(&change->topics);
    return status;
}

static int change_all(struct backup *backup, const struct plan *plan, struct change change) {
    point_each (topic, &plan->topics) vec_push(&change.topics, topic);
    return apply_change(backup, plan, &change);
}

/* ---- the target ---- */

/* The broker's metadata for a topic of the plan. Arrays of these are in the plan's order, with NULL for a
 * topic that the broker does not list. */
typedef const struct metadata_response_metadata_response_topic *listed_topic;

static int list_topics(struct backup *backup, const struct plan *plan, listed_topic **listed) {
    struct metadata_response response;
    arena_reset(&backup->main.admin.arena);
    if (admin_metadata(&backup->main.admin, NULL, 0, &response)) return BACKUP_FAILED;

    sort_by(response.topics, response.topics_n, name);
    *listed = backup_alloc(&backup->main, plan->topics.n, sizeof(listed_topic));
    for (int i = 0; i < plan->topics.n && response.topics_n > 0; i++)
        (*listed)[i] =
            sorted_find(response.topics, response.topics_n, name, kstr_of(plan->topics.at[i].name));
    return 0;
}

/* A topic may exist only if a restore has left it unfinished: nothing else can be deleted by this request.
 * `but_new`: leaves out those that --until may not restore. */
static int check_topics(struct backup *backup, const struct plan *plan, bool but_new) {
    struct change deleting = {MIRRORS_DELETE, .validate_only = true};
    struct change creating = {MIRRORS_CREATE, .validate_only = true};
    listed_topic *listed;
    if (list_topics(backup, plan, &listed)) return BACKUP_FAILED;

    for (int i = 0; i < plan->topics.n; i++) {
        if (but_new && !point_find_topic(&plan->point, plan->topics.at[i].saved->name)) continue;
        struct change *change = listed[i] ? &deleting : &creating;
        vec_push(&change->topics, &plan->topics.at[i]);
    }
    int status = apply_change(backup, plan, &deleting);
    if (!status) status = apply_change(backup, plan, &creating);
    vec_free(&creating.topics);
    return status;
}

/* Saves each partition a request of its own. It waits only briefly: a partition that is not known by then
 * finds its leader by itself. */
static int find_leaders(struct backup *backup, const struct plan *plan, bool has_ended) {
    for (int pause = PAUSE_MS, unknown = 1; unknown && pause < 100 * PAUSE_MS; pause *= 2) {
        listed_topic *listed;
        if (list_topics(backup, plan, &listed)) return BACKUP_FAILED;

        unknown = 0;
        for (int i = 0; i < plan->topics.n; i++) {
            const struct plan_topic *topic = &plan->topics.at[i];
            bool is_known = listed[i] && uuid_equal(&listed[i]->topic_id, &topic->id);
            unknown += !is_known;
            for (int k = 0; k < topic->logs_n; k++) topic->logs[k].leader.topic_id = topic->id;

            for (int k = 0; is_known && k < listed[i]->partitions_n; k++) {
                typeof(listed[i]->partitions) partition = &listed[i]->partitions[k];
                if ((uint32_t)partition->partition_index >= (uint32_t)topic->logs_n) continue;

                struct plan_log *log = &topic->logs[partition->partition_index];
                log->leader = leader_described(log->leader.topic, listed[i], partition);
                unknown += has_ended && era_of(log->leader.epoch) <= era_of(log->leader_epoch);
            }
        }
        if (unknown) clock_sleep_ms(pause);
    }
    return 0;
}

/* ---- the restore ---- */

static int64_t largest_producer_id(const struct plan *plan) {
    int64_t largest = -1;
    for (int i = 0; i < plan->logs_n; i++) {
        /* An id that no controller has counted up to must not use up all that are left. */
        point_each (piece, &plan->logs[i].pieces) {
            if (piece->producer_id > largest && piece->producer_id < INT64_MAX / 2)
                largest = piece->producer_id;
        }
    }
    return largest;
}

static void count_records(const struct plan *plan, struct point_totals *totals) {
    totals->topics = plan->topics.n;
    totals->partitions = plan->logs_n;
    for (const struct plan_log *log = plan->logs; log < plan->logs + plan->logs_n; log++) {
        if (__builtin_add_overflow(totals->offsets, log->end - log->start, &totals->offsets))
            totals->offsets = INT64_MAX;
        totals->objects += log->pieces.n;
        totals->bytes += plan_log_bytes(log);
    }
}

static void delete_unfinished(struct backup *backup, const struct plan *plan) {
    struct change deleting = {MIRRORS_DELETE};
    point_each (topic, &plan->topics) {
        if (!uuid_is_zero(&topic->id)) vec_push(&deleting.topics, topic);
    }
    if (deleting.topics.n && apply_change(backup, plan, &deleting))
        backup_warn(backup,
                    "unfinished topics may be left. They are read-only, and the next restore replaces them");
}

/* They are known when the objects have been read. */
static void warn_of_timestamps(struct backup *backup, const struct plan *plan) {
    restore_configs_warn_of_retention(backup, plan);
    until_warn_of_late_records(backup, plan);
}

static int write_target(struct backup *backup, const struct plan *plan) {
    int status = change_all(backup, plan, (struct change){MIRRORS_DELETE});
    if (!status) status = change_all(backup, plan, (struct change){MIRRORS_CREATE});
    if (!status) status = find_leaders(backup, plan, false);
    if (!status) status = feed_records(backup, plan);
    if (!status && plan->options->single_pass) warn_of_timestamps(backup, plan);
    if (!status) status = settings_restore(backup, plan);
    if (!status) status = restore_acls_create(backup, plan, false);
    if (status) {
        delete_unfinished(backup, plan);
        return status;
    }

    restore_services_store(backup, plan);
    struct change ending = {MIRRORS_END, .next_producer_id = largest_producer_id(plan) + 1};
    status = change_all(backup, plan, ending);
    if (status) {
        backup_warn(backup, "some topics may be finished: delete them before you restore again");
        return status;
    }

    status = restore_acls_create(backup, plan, true);
    if (status) backup_warn(backup, "everything was restored except the ACLs on the cluster itself");
    if (!status) status = find_leaders(backup, plan, true);
    return status ? status : feed_await_leaders(backup, plan);
}

/* The target comes first, since finding the time may take hours. */
static int go_to_time(struct backup *backup, struct plan *plan, struct backup_restored *restored) {
    int status = until_check_time(backup, plan);
    if (!status && plan->later) status = check_topics(backup, plan, true);
    return status ? status : until_apply(backup, plan, restored);
}

int backup_restore(struct backup *backup, const struct restore_options *options,
                   struct backup_restored *restored) {
    const struct restore_observer *observer = options->observer;
    struct plan plan;
    *restored = (struct backup_restored){0};

    /* The target comes first, since checking the objects may take hours. */
    int status = plan_choose(backup, options, &plan);
    if (!status) restore_replicas_choose(backup, &plan);
    if (!status && options->until_ms >= 0) status = go_to_time(backup, &plan, restored);
    if (!status && observer) status = observer->planned(observer->ctx, &plan);
    if (!status) status = restore_configs_choose(backup, &plan);
    if (!status) status = check_topics(backup, &plan, false);
    if (!status) restore_schemas_warn_if_left_out(backup, &plan);
    for (int i = 0; !status && i < plan.topics.n; i++)
        omissions_warn_of_state(backup, plan.topics.at[i].saved);
    if (!status) status = feed_check(backup, &plan);
    if (!status) status = restore_services_spare_groups(backup, &plan);
    if (!status) status = settings_check(backup, &plan, restored);
    if (!status) status = restore_acls_choose(backup, &plan, restored);
    if (!status) status = torn_repair(backup, &plan);
    if (!status) status = until_check_moved_ends(backup, &plan, restored);
    if (!status) status = plan_check_objects(backup, &plan);
    if (!status && !options->single_pass) warn_of_timestamps(backup, &plan);
    if (!status && !options->dry_run) status = write_target(backup, &plan);
    if (!status) status = restore_services(backup, &plan, restored);
    if (!status && observer) status = observer->restored(observer->ctx, &plan);

    restored->time_ms = plan.point.time_ms;
    restored->taken_ms = plan.point.taken_ms;
    if (!status) count_records(&plan, &restored->totals);
    plan_release(&plan);
    return status;
}
