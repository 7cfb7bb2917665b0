/* The records are not read from the store again. While the restore proves an object's SHA-256, it notes a CRC
 * of the headers of the batches that it uses (plan.h). A header has the CRC of its batch's records, so the
 * batches that come back are the point's if they are intact and give the same CRC. */
#include "client/backup/restore/drill.h"

#include <stdio.h>

#include "api/alter_client_quotas.h"
#include "base/crc32c.h"
#include "base/io/clock.h"
#include "base/io/fs/space.h"
#include "client/admin/access/acls.h"
#include "client/admin/configs.h"
#include "client/admin/groups/groups.h"
#include "client/backup/restore/plan.h"
#include "client/backup/restore/quotas.h"
#include "client/fetch/log_view.h"
#include "client/schemas/schema_store.h"
#include "client/service_copy/read.h"
#include "client/text/words.h"
#include "kafka/record/hole.h"
#include "kafka/security/acl_copy.h"
#include "kafka/security/own_names.h"

enum {
    SPARE_BYTES = 64 << 20, /* for the node's own logs, and so that the disk does not fill */
    LOG_BYTES = 64 << 10,   /* for the small files of a partition */
    INDEX_SHARE = 16,       /* indexes take at most about one byte in so many */
};

#define LOOPBACK "127.0.0.1"

struct drill {
    struct backup *backup;
    const struct drill_target *target;
    struct backup_drilled *drilled; /* workers change it under the backup's lock */
    const struct plan *plan;
};

/* ---- before the restore ---- */

static int check_room(const struct drill *drill) {
    double needed = SPARE_BYTES;
    for (int i = 0; i < drill->plan->logs_n; i++)
        needed += LOG_BYTES + (double)plan_log_bytes(&drill->plan->logs[i]) * (1 + 1.0 / INDEX_SHARE);

    int64_t total, usable;
    int err = disk_space(drill->target->folder, &total, &usable);
    if (err == OE_UNSUPPORTED) return 0; /* the restore will show whether it fits */
    if (err) return backup_fail(drill->backup, "cannot tell how much room %s has", drill->target->folder);
    if ((double)usable >= needed) return 0;

    char sizes[2][24];
    return backup_fail(drill->backup,
                       "the drill needs %s, but the disk of %s has only %s free: choose another folder with "
                       "--dir, or fewer topics with --topics",
                       format_bytes(sizes[0], needed), drill->target->folder,
                       format_bytes(sizes[1], (double)usable));
}

/* The point's default quotas would slow the drill down. Those of its own user and address take precedence. */
static int lift_quotas(const struct drill *drill) {
    struct alter_client_quotas_request request = {.entries_n = 2};
    struct alter_client_quotas_response response;
    typeof(*request.entries->entity) user = {KSTR("user"), kstr_of(drill->target->user)};
    typeof(*request.entries->entity) address = {KSTR("ip"), KSTR(LOOPBACK)};
    typeof(*request.entries->ops) of_user[] = {{KSTR("producer_byte_rate"), 1e15},
                                               {KSTR("consumer_byte_rate"), 1e15},
                                               {KSTR("request_percentage"), 1e15},
                                               {KSTR("controller_mutation_rate"), 1e15}};
    typeof(*request.entries->ops) of_address = {KSTR("connection_creation_rate"), 1e9};
    typeof(*request.entries) entries[] = {
        {.entity = &user, .entity_n = 1, .ops = of_user, .ops_n = sizeof of_user / sizeof *of_user},
        {.entity = &address, .entity_n = 1, .ops = &of_address, .ops_n = 1},
    };
    request.entries = entries;

    struct admin *admin = &drill->backup->main.admin;
    if (admin_ask(admin, API_ALTER_CLIENT_QUOTAS, &request, &response)) return BACKUP_FAILED;
    for (int32_t i = 0; i < response.entries_n; i++)
        if (response.entries[i].error_code)
            return admin_reject(admin, "the drill's own quotas", response.entries[i].error_code,
                                response.entries[i].error_message);
    return 0;
}

static int prepare_target(void *ctx, const struct plan *plan) {
    struct drill *drill = ctx;
    drill->plan = plan;
    return check_room(drill) ? BACKUP_FAILED : lift_quotas(drill);
}

/* ---- records ---- */

/* One partition, while a worker reads it. */
struct log_check {
    struct backup *backup;
    const struct plan_log *log;
    int piece;    /* that the next batch belongs to */
    uint32_t crc; /* the running CRC of that piece's batches */
    int64_t abort_markers, lost_offsets;
};

static int fail_log(const struct log_check *check, const char *problem) {
    return backup_fail(check->backup, "topic '%s', partition %d has not come back: %s",
                       check->log->leader.topic.s, check->log->partition, problem);
}

/* NULL: all pieces have been read. */
static const struct plan_piece *current_piece(struct log_check *check) {
    const struct plan_log *log = check->log;
    while (check->piece < log->pieces.n && !log->pieces.at[check->piece].len) check->piece++;
    return check->piece < log->pieces.n ? &log->pieces.at[check->piece] : NULL;
}

static void check_batch(void *ctx, const uint8_t *batch) {
    struct log_check *check = ctx;
    const struct plan_piece *piece = current_piece(check);
    check->backup->done += batch_size(batch);
    check->backup->bytes += batch_size(batch);

    /* A restore ends the transactions that were open. */
    if (!piece) {
        check->abort_markers += batch_is_abort_marker(batch);
        if (!batch_is_control(batch)) fail_log(check, "it has records that the backup lacks");
        return;
    }

    if (batch_is_hole(batch)) check->lost_offsets += batch_last_offset_delta(batch) + 1;
    check->crc = crc32c(check->crc, batch, BATCH_HEADER);
    if (batch_last_offset(batch) + 1 < piece->end) return;

    if (check->crc != piece->crc) fail_log(check, "its batches are not those of the backup");
    check->crc = 0;
    check->piece++;
}

/* Sets the view's range to the whole log, which must have no open transaction. */
static int find_range(struct backup_worker *worker, const struct log_check *check, struct log_view *view) {
    struct leaders leaders = backup_leaders(worker, &view->reader.leader, 1);
    struct offset_at start = {.timestamp = OFFSET_EARLIEST}, stable = {.timestamp = OFFSET_LATEST},
                     end = stable;
    int16_t code = leaders_ask_offsets(&leaders, &start, false);
    if (!code) code = leaders_ask_offsets(&leaders, &end, false);
    if (!code) code = leaders_ask_offsets(&leaders, &stable, true);
    if (code) return backup_fail_at_leader(&leaders, code, "get its offsets", NULL);

    if (start.offset != check->log->start) return fail_log(check, "it starts at another offset");
    if (end.offset < check->log->end) return fail_log(check, "it ends too early");
    if (stable.offset < end.offset) return fail_log(check, "a transaction is still open");

    view->from = start.offset;
    view->to = view->stable = view->as_of = end.offset;
    return 0;
}

static void read_log(struct backup_worker *worker, void *arg, int index) {
    const struct drill *drill = arg;
    struct backup *backup = worker->backup;
    const struct plan_log *log = &drill->plan->logs[index];
    struct log_check check = {backup, log};
    struct log_view view = {{&worker->admin, log->leader}, .each_batch = check_batch, .ctx = &check};
    if (find_range(worker, &check, &view)) return;

    int64_t records = 0;
    for (; !backup->failed && log_view_record(&view); log_view_advance(&view)) records++;
    if (*view.reader.error) fail_log(&check, view.reader.error);
    if (current_piece(&check)) fail_log(&check, "it lacks batches of the backup");
    log_view_free(&view);

    if (check.lost_offsets)
        backup_warn(backup, "topic '%s', partition %d: the cluster had lost %lld record(s) before the backup",
                    log->leader.topic.s, log->partition, (long long)check.lost_offsets);

    mutex_lock(&backup->lock);
    drill->drilled->records += records;
    drill->drilled->abort_markers += check.abort_markers;
    mutex_unlock(&backup->lock);
}

static int read_logs(struct drill *drill) {
    int64_t bytes = 0;
    for (int i = 0; i < drill->plan->logs_n; i++) bytes += plan_log_bytes(&drill->plan->logs[i]);
    return backup_run_tasks(drill->backup, "reading back", bytes, read_log, drill, drill->plan->logs_n);
}

/* ---- settings and commits ---- */

static void check_configs(struct backup_worker *worker, void *arg, int index) {
    const struct plan_topic *topic = &((const struct drill *)arg)->plan->topics.at[index];
    struct kstr name = kstr_of(topic->name);
    struct describe_configs_response response;
    worker->backup->done++;
    if (config_ask(&worker->admin, CONFIG_TOPIC, &name, 1, false, &response)) return;

    point_each (config, &topic->configs) {
        bool is_back = false;
        for (int32_t i = 0; response.results_n == 1 && i < response.results->configs_n; i++)
            is_back |= kstr_is(response.results->configs[i].name, config->name) &&
                       kstr_is(response.results->configs[i].value, config->value);
        if (!is_back)
            backup_fail(worker->backup, "topic '%s': the setting %s=%s has not come back", topic->name,
                        config->name, config->value);
    }
}

static bool is_commit_back(const struct group_view *group, const struct plan_topic *topic,
                           const struct point_commit *commit) {
    const struct group_partition *found =
        group_find_partition(group, kstr_of(topic->name), commit->partition);
    int64_t end = topic->logs[commit->partition].end;
    if (!found || found->committed != (commit->offset < end ? commit->offset : end)) return false;
    return kstr_equal(found->metadata, commit->metadata) ||
           (found->metadata.len <= 0 && commit->metadata.len <= 0);
}

static void check_commits(struct backup_worker *worker, void *arg, int index) {
    const struct drill *drill = arg;
    const struct point_group *saved = &drill->plan->point.groups.at[index];
    struct group_view group = {.name = kstr_of(saved->name)};
    worker->backup->done++;

    /* A query's position comes with the query, which gives it up if its records are missing. */
    if (own_name_find(ACL_GROUP, group.name, NULL)) return;

    int64_t commits = 0;
    point_each (commit, &saved->commits) {
        const struct plan_topic *topic = plan_find_topic(drill->plan, commit->topic);
        if (!topic || commit->partition >= topic->logs_n) continue;

        if (!commits++) {
            if (group_ask_committed(&worker->admin, &group)) return;
            group_sort(&group);
        }
        if (!is_commit_back(&group, topic, commit))
            backup_fail(worker->backup, "the offset of the group '%s' in %s:%d has not come back",
                        saved->name, topic->name, commit->partition);
    }

    mutex_lock(&worker->backup->lock);
    drill->drilled->commits += commits;
    mutex_unlock(&worker->backup->lock);
}

/* ---- ACLs and quotas ---- */

static int check_acls(const struct drill *drill) {
    struct acl_rules rules = {0};
    if (acl_ask(&drill->backup->main.admin, &ACL_EVERY_RULE, &rules.at, &rules.n)) return BACKUP_FAILED;
    if (rules.n) qsort(rules.at, (size_t)rules.n, sizeof *rules.at, acl_rule_compare);

    char text[ACL_TEXT];
    point_each (rule, &drill->plan->acls) {
        if (!acl_rules_have(&rules, rule))
            return backup_fail(drill->backup, "the ACL `%s` has not come back", acl_text(rule, text));
    }
    return 0;
}

/* ---- schemas and services ---- */

static int64_t count_versions(const struct registry *registry) {
    size_t subjects_n;
    const char **subjects = registry_names(registry, NAMES_SUBJECTS, NULL, &subjects_n);
    int64_t count = 0;
    for (size_t i = 0; i < subjects_n; i++) {
        const struct registry_version *const *versions;
        size_t versions_n = registry_versions(registry, subjects[i], &versions);
        for (size_t k = 0; k < versions_n; k++) count += !versions[k]->deleted;
    }
    free(subjects);
    return count;
}

static int read_schemas(const struct drill *drill) {
    const struct client_options *cluster = &drill->backup->cluster;
    struct schema_store *store = schema_store_create(
        &(struct schema_store_options){cluster->bootstrap, cluster->security, cluster->timeout_ms});
    struct registry_answer answer;
    registry_answer_init(&answer);

    int status = 0;
    struct registry *registry = schema_store_read(store, &answer);
    if (answer.code || !schema_store_check_whole(store, &answer))
        status =
            backup_fail(drill->backup, "a registry cannot read the restored schemas: %s", answer.message);
    else
        drill->drilled->schemas = count_versions(registry);

    registry_release(registry);
    registry_answer_free(&answer);
    schema_store_free(store);
    return status;
}

static int read_services(const struct drill *drill) {
    struct backup_drilled *drilled = drill->drilled;
    const struct admin *admin = &drill->backup->main.admin;
    struct service_cluster cluster;
    struct service_list list;
    service_cluster_init(&cluster, admin->client, admin->timeout_ms, NULL);
    services_init(&list);

    int status = 0;
    if (services_read(&cluster, SERVICES_DEFINITIONS | SERVICES_POSITIONS | SERVICES_SHARES | SERVICES_STORED,
                      &list))
        status = backup_fail_with(drill->backup, cluster.problem.code,
                                  "cannot read the restored services: %s", cluster.problem.text);

    for (enum service_kind kind = 0; !status && kind < SERVICE_MISSING; kind++) {
        if (services_count(&list, kind) < drilled->restored.services[kind])
            status = backup_fail(drill->backup, "a restored %s has not come back", service_kind_name(kind));
    }

    drilled->connectors = services_count(&list, SERVICE_CONNECTOR);
    drilled->queries = services_count(&list, SERVICE_QUERY);
    drilled->alerts = services_count(&list, SERVICE_ALERT);
    service_each(share, &list) drilled->share_positions +=
        share->kind == SERVICE_SHARE ? share->commits.n : 0;
    services_free(&list);
    service_cluster_free(&cluster);
    return status;
}

/* ---- the drill ---- */

static int check_each(struct drill *drill, backup_task *check, int count) {
    return backup_run_tasks(drill->backup, "checking", count, check, drill, count);
}

static int read_back(void *ctx, const struct plan *plan) {
    struct drill *drill = ctx;
    const struct backup_restored *restored = &drill->drilled->restored;
    int64_t began_ms = clock_mono_ms();

    /* The point may have replaced the quota of the drill's address, so that is lifted again. */
    int status = restored->quotas ? restore_quotas_verify(drill->backup, &plan->point) : 0;
    if (!status) status = lift_quotas(drill);
    if (!status) status = check_acls(drill);
    if (!status) status = check_each(drill, check_configs, plan->topics.n);
    if (!status)
        status = check_each(drill, check_commits, restored->totals.groups ? plan->point.groups.n : 0);
    if (!status) status = read_logs(drill);
    if (!status) status = read_schemas(drill);
    if (!status) status = read_services(drill);

    drill->drilled->read_ms = clock_mono_ms() - began_ms;
    return status;
}

int backup_drill(struct backup *backup, const struct restore_options *options,
                 const struct drill_target *target, struct backup_drilled *drilled) {
    ASSERT(!options->dry_run);
    *drilled = (struct backup_drilled){0};
    struct drill drill = {backup, target, drilled};
    struct restore_options observed = *options;
    observed.observer = &(struct restore_observer){prepare_target, read_back, &drill};

    int64_t began_ms = clock_mono_ms();
    int status = backup_restore(backup, &observed, &drilled->restored);
    drilled->restore_ms = clock_mono_ms() - began_ms - drilled->read_ms;
    return status;
}
