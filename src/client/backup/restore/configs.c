/* A source may be any version of Kafka, or another product, so a point can have keys and values that ottla
 * does not accept. One of them must not keep a whole cluster from being restored. */
#include "client/backup/restore/configs.h"

#include <inttypes.h>
#include <stdio.h>

#include "api/alter_mirrors.h"
#include "api/describe_cluster.h"
#include "api/describe_links.h"
#include "base/io/clock.h"
#include "base/number.h"
#include "client/admin/send.h"
#include "client/backup/naming.h"
#include "kafka/config/def.h"
#include "kafka/link/copied_configs.h"
#include "kafka/link/operations.h"
#include "kafka/wire/kerr.h"

#define TIERED "remote.storage.enable"

enum { DEFAULTS_MS = 5000 };

static struct point_config *find_config(const struct plan_topic *topic, const char *name) {
    point_each (config, &topic->configs) {
        if (!strcmp(config->name, name)) return config;
    }
    return NULL;
}

static bool has_word(const struct plan_topic *topic, const char *name, const char *word) {
    const struct point_config *config = find_config(topic, name);
    return config && strcasestr(config->value, word);
}

static void remove_config(struct plan_topic *topic, const char *name) {
    const struct point_config *config = find_config(topic, name);
    if (config) vec_remove(&topic->configs, (int)(config - topic->configs.at));
}

static bool is_given_by_user(const struct plan *plan, const char *name) {
    point_each (config, &plan->options->configs) {
        if (!strcmp(config->name, name)) return true;
    }
    return false;
}

/* ---- saved settings ---- */

struct left_out {
    struct naming of_brokers, unknown, replaced;
};

static bool describes_brokers(int id, const char *value) {
    switch (id) {
    case TCFG_MIN_INSYNC_REPLICAS:
    case TCFG_OTTLA_LEADER_RACKS:
    case TCFG_UNCLEAN_LEADER_ELECTION_ENABLE:
    case TCFG_LEADER_REPLICATION_THROTTLED_REPLICAS:
    case TCFG_FOLLOWER_REPLICATION_THROTTLED_REPLICAS: return true;
    case TCFG_REMOTE_LOG_COPY_DISABLE:
    case TCFG_REMOTE_LOG_DELETE_ON_DISABLE: return strcmp(value, "false") != 0;
    default: return false;
    }
}

/* The registry gives its topic the values that suit the cluster, before it writes (client/state/topic.h). */
static bool is_set_by_registry(const struct plan_topic *topic, int id) {
    return !strcmp(topic->name, BACKUP_SCHEMAS_TOPIC) &&
           (id == TCFG_MIN_INSYNC_REPLICAS || id == TCFG_UNCLEAN_LEADER_ELECTION_ENABLE);
}

static bool is_valid(struct plan *plan, int id, const char *value) {
    struct config_value parsed;
    struct strbuf ignored;
    strbuf_init(&ignored, BACKUP_LINE_MAX);
    int err =
        config_value_parse(topic_config_def((enum tcfg_id)id), value, &plan->point.texts, &parsed, &ignored);
    strbuf_free(&ignored);
    return !err;
}

/* For a number below a key's minimum. NULL: the default is better, as for segment.ms=-1, by which some
 * products mean "never". */
static const char *nearest_value(struct plan *plan, int id, const char *value) {
    if (id != TCFG_SEGMENT_BYTES && id != TCFG_RETENTION_MS) return NULL;

    int64_t lowest = (int64_t)topic_config_def((enum tcfg_id)id)->low, number;
    if (number_parse(kstr_of(value), INT64_MIN, lowest, &number)) return NULL;
    return arena_printf(&plan->point.texts, "%" PRId64, lowest);
}

static void take_saved(struct plan *plan, struct plan_topic *topic, struct point_config config,
                       struct left_out *left_out) {
    int id = topic_config_find(config.name);
    if (describes_brokers(id, config.value)) {
        if (is_set_by_registry(topic, id)) return;
        naming_add(&left_out->of_brokers, "%s=%s of '%s'", config.name, config.value, topic->name);
        return;
    }

    /* With the default policy, retention would delete what the source keeps. So the target has to refuse. */
    if (id >= 0 && (is_valid(plan, id, config.value) || id == TCFG_CLEANUP_POLICY)) {
        vec_push(&topic->configs, config);
        return;
    }

    const char *nearest = nearest_value(plan, id, config.value);
    if (nearest) {
        naming_add(&left_out->replaced, "%s=%s of '%s' becomes %s", config.name, config.value, topic->name,
                   nearest);
        vec_push(&topic->configs, (struct point_config){config.name, nearest});
    } else {
        naming_add(&left_out->unknown, "%s=%s of '%s'", config.name, config.value, topic->name);
    }
}

static void take_given(struct backup *backup, struct plan_topic *topic, struct point_config config) {
    if (!strcmp(topic->name, BACKUP_SCHEMAS_TOPIC) && !strcmp(config.name, "cleanup.policy") &&
        strcmp(config.value, "compact") != 0) {
        backup_warn(backup,
                    "'%s' gets cleanup.policy=compact despite --config, so that retention deletes no schema",
                    topic->name);
        config.value = "compact";
    }

    remove_config(topic, config.name);
    vec_push(&topic->configs, config);
}

static void take_settings(struct backup *backup, struct plan *plan) {
    struct left_out left_out = {
        .of_brokers = {backup, "these settings depend on the brokers, and are not restored; set them with "
                               "--config if they suit this cluster"},
        .unknown = {backup, "these settings are not restored, because ottla has no such key or value"},
        .replaced = {backup, "these settings are below ottla's minimum"}};

    point_each (topic, &plan->topics) {
        point_each (config, &topic->saved->configs) {
            if (!is_given_by_user(plan, config->name)) take_saved(plan, topic, *config, &left_out);
        }
        point_each (config, &plan->options->configs) take_given(backup, topic, *config);
    }
    naming_flush(&left_out.of_brokers);
    naming_flush(&left_out.unknown);
    naming_flush(&left_out.replaced);
}

/* ---- defaults ---- */

/* In the admin's arena. */
static struct common_defaults ask_defaults(struct admin *admin) {
    struct common_defaults all = {0};
    struct describe_cluster_request request;
    struct describe_cluster_response cluster;
    describe_cluster_request_init(&request);
    request.include_fenced_brokers = true;
    if (admin_send(admin, API_DESCRIBE_CLUSTER, &request, &cluster)) return all;

    const struct describe_links_request question = {
        .name = KSTR_NULL, .own_only = true, .with_defaults = true};
    for (int32_t i = 0; i < cluster.brokers_n && !all.lacks_a_broker; i++) {
        struct describe_links_response own;
        if (cluster.brokers[i].is_fenced || admin_send_node(admin, cluster.brokers[i].broker_id, DEFAULTS_MS,
                                                            API_DESCRIBE_LINKS, &question, &own))
            own = (struct describe_links_response){0};
        common_defaults_add(&all, own.topic_defaults, own.topic_defaults_n);
    }
    return all;
}

static void pin_defaults(struct backup *backup, struct plan *plan) {
    struct common_defaults target = ask_defaults(&backup->main.admin);
    point_each (topic, &plan->topics)
        point_each (config, &topic->configs) {
            if (common_defaults_need_pin(&target, config->name, kstr_of(config->value), false))
                config->is_default = false;
        }
}

/* ---- tiering ---- */

/* Lets the target validate a tiered topic. *refusal: its reason, or NULL. Any other objection that it has
 * comes again when the real topics are checked. */
static int ask_if_target_tiers(struct backup *backup, const char **refusal) {
    struct admin *admin = &backup->main.admin;
    struct alter_mirrors_request_config configs[] = {{KSTR(TIERED), KSTR("true")},
                                                     {KSTR("cleanup.policy"), KSTR("delete")}};
    char name[48];
    snprintf(name, sizeof name, "%016" PRIx64, clock_entropy());

    struct alter_mirrors_request_topic topic;
    alter_mirrors_request_topic_init(&topic);
    topic.name = kstr_of(name);
    topic.partition_count = topic.replication_factor = 1;
    topic.configs = configs;
    topic.configs_n = sizeof configs / sizeof *configs;

    struct alter_mirrors_request request;
    struct alter_mirrors_response response;
    alter_mirrors_request_init(&request);
    request.operation = MIRRORS_CREATE;
    request.link_id = RESTORE_LINK_ID;
    request.validate_only = true;
    request.topics = &topic;
    request.topics_n = 1;

    int status = admin_call_own(admin, &(struct client_call){.key = API_ALTER_MIRRORS,
                                                             .request = &request,
                                                             .response = &response,
                                                             .arena = &admin->arena});
    bool refuses = !status && response.topics_n == 1 && response.topics->error_code == KERR_INVALID_CONFIG;
    *refusal = refuses ? admin_error_text(admin, KERR_INVALID_CONFIG, response.topics->error_message) : NULL;
    return status == ADMIN_NOT_OFFERED ? 0 : status;
}

static int fit_tiering(struct backup *backup, struct plan *plan) {
    struct naming compacted = {backup, "these topics are not tiered, because they are compacted"};
    bool has_tiered = false;
    point_each (topic, &plan->topics) {
        if (has_word(topic, TIERED, "true") && has_word(topic, "cleanup.policy", "compact")) {
            remove_config(topic, TIERED);
            naming_add(&compacted, "'%s'", topic->name);
        }
        has_tiered |= has_word(topic, TIERED, "true");
    }
    naming_flush(&compacted);

    /* What the user has asked for is done or refused. */
    const char *refusal = NULL;
    if (!has_tiered || is_given_by_user(plan, TIERED)) return 0;
    if (ask_if_target_tiers(backup, &refusal)) return BACKUP_FAILED;
    if (!refusal) return 0;

    backup_warn(backup, "this cluster cannot tier restored topics: %s", refusal);
    struct naming local = {backup, "these topics were tiered, but all their records will be on the brokers' "
                                   "disks, without " TIERED};
    point_each (topic, &plan->topics) {
        if (!has_word(topic, TIERED, "true")) continue;

        int64_t bytes = 0;
        for (int i = 0; i < topic->logs_n; i++) bytes += plan_log_bytes(&topic->logs[i]);
        naming_add(&local, "'%s' (%" PRId64 " MiB for each replica)", topic->name, (bytes >> 20) + 1);
        remove_config(topic, TIERED);
    }
    naming_flush(&local);
    return 0;
}

/* ---- validation ---- */

/* ottla's, Confluent's and Redpanda's keys all end in the same word. */
static bool is_validated(const struct plan_topic *topic) {
    point_each (config, &topic->configs) {
        bool is_off = !strcasecmp(config->value, "none") || !strcasecmp(config->value, "false");
        if (!is_off && strstr(config->name, ".validation")) return true;
    }
    return false;
}

static void warn_of_renamed_subjects(struct backup *backup, const struct plan *plan) {
    struct naming renamed = {
        backup, "these topics validate new records, and get another name. If their subjects are named "
                "after them, they reject writes until `ottla schema register` has created the new ones"};
    point_each (topic, &plan->topics) {
        if (strcmp(topic->name, topic->saved->name) != 0 && is_validated(topic))
            naming_add(&renamed, "'%s'", topic->name);
    }
    naming_flush(&renamed);
}

int restore_configs_choose(struct backup *backup, struct plan *plan) {
    take_settings(backup, plan);
    pin_defaults(backup, plan);
    warn_of_renamed_subjects(backup, plan);
    int status = fit_tiering(backup, plan);

    point_each (topic, &plan->topics)
        for (int i = 0; i < topic->logs_n; i++) topic->logs[i].is_tiered = has_word(topic, TIERED, "true");
    return status;
}

/* ---- retention ---- */

/* -1: there is no limit. */
static int64_t retention_limit(const struct plan_topic *topic, const char *name) {
    const struct point_config *config = find_config(topic, name);
    int64_t limit = -1;
    if (config && has_word(topic, "cleanup.policy", "delete"))
        number_parse(kstr_of(config->value), 0, INT64_MAX, &limit);
    return limit;
}

/* Records keep their timestamps, so retention counts from when they were first written. */
void restore_configs_warn_of_retention(struct backup *backup, const struct plan *plan) {
    struct naming old = {backup, "each of these topics has records that are older than its retention.ms, "
                                 "which the cluster will delete within minutes after the restore; "
                                 "`--config retention.ms=-1` keeps them"};
    struct naming large = {backup, "each of these topics is larger than its retention.bytes, so the cluster "
                                   "may delete its oldest records within minutes after the restore; "
                                   "`--config retention.bytes=-1` keeps them"};
    int64_t now_ms = clock_wall_ms();

    point_each (topic, &plan->topics) {
        int64_t most_ms = retention_limit(topic, "retention.ms");
        int64_t most_bytes = retention_limit(topic, "retention.bytes");
        bool is_old = false, is_large = false;
        for (const struct plan_log *log = topic->logs; log < topic->logs + topic->logs_n; log++) {
            int64_t first_ms = log->pieces.n ? log->pieces.at->first_ms : -1;
            is_old |= most_ms >= 0 && first_ms >= 0 && now_ms - first_ms > most_ms;
            is_large |= most_bytes >= 0 && plan_log_bytes(log) > most_bytes;
        }
        if (is_old) naming_add(&old, "'%s' (%" PRId64 ")", topic->name, most_ms);
        if (is_large) naming_add(&large, "'%s' (%" PRId64 ")", topic->name, most_bytes);
    }
    naming_flush(&old);
    naming_flush(&large);
}
