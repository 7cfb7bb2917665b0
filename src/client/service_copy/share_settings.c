/* 1. The cluster keeps each value that it has set itself.
 * 2. A group that reads other topics here is left alone. Otherwise the source could have that group's failed
 *    records copied into a topic of the source's choice.
 * 3. Records are copied only into the topic that the source names. Another one may have been chosen here by a
 *    user who may not read them. */
#include "client/service_copy/share_settings.h"

#include "api/api_versions.h"
#include "base/sort.h"
#include "client/admin/configs.h"
#include "client/admin/groups/shares.h"
#include "client/admin/send.h"
#include "client/text/words.h"
#include "kafka/wire/kerr.h"

#define LETTER_TOPIC "errors.deadletterqueue.topic.name"
#define COPIES_RECORDS "errors.deadletterqueue.copy.record.enable"

enum { SET_ON_GROUP = 8 }; /* ConfigEntry.ConfigSource */
enum { GROUPS_PER_REQUEST = 200 };

struct group_settings {
    const char *group;
    struct service_pairs pairs;
    int16_t code; /* the group's error */
};

static void keep_settings(struct service_list *services,
                          const struct describe_configs_response_describe_configs_result *result,
                          struct group_settings *settings) {
    settings->code = result ? result->error_code : KERR_UNKNOWN_SERVER_ERROR;
    for (int32_t i = 0; !settings->code && i < result->configs_n; i++) {
        const typeof(*result->configs) *config = &result->configs[i];
        if (config->config_source == SET_ON_GROUP && config->value.len >= 0)
            services_append(services, &settings->pairs,
                            (struct service_pair){services_keep(services, config->name),
                                                  services_keep(services, config->value)});
    }
    sort_by(settings->pairs.at, settings->pairs.n, name);
}

/* With one request. Returns a status. */
static int ask_settings(struct service_cluster *cluster, struct service_list *services,
                        struct group_settings *groups, int n) {
    ASSERT(n <= GROUPS_PER_REQUEST);
    struct kstr names[GROUPS_PER_REQUEST];
    for (int i = 0; i < n; i++) names[i] = kstr_of(groups[i].group);

    struct describe_configs_response response;
    bool was_probing = client_set_probing(cluster->admin.client, true);
    int status = config_ask(&cluster->admin, CONFIG_GROUP, names, n, false, &response);
    client_set_probing(cluster->admin.client, was_probing);
    if (status) return status;

    sort_by(response.results, response.results_n, resource_name);
    for (int i = 0; i < n; i++)
        keep_settings(services, sorted_find(response.results, response.results_n, resource_name, names[i]),
                      &groups[i]);
    return 0;
}

int share_settings_read(struct service_cluster *cluster, struct service_list *services) {
    /* The positions of one group are adjacent. */
    struct group_settings *groups = service_cluster_alloc(cluster, services->n, sizeof *groups);
    int n = 0;
    service_each(share, services) {
        if (share->kind != SERVICE_SHARE) continue;

        const char *group = service_group(services, share);
        if (!n || strcmp(groups[n - 1].group, group) != 0) groups[n++] = (struct group_settings){group};
    }

    for (int first = 0; first < n; first += GROUPS_PER_REQUEST) {
        int count = n - first < GROUPS_PER_REQUEST ? n - first : GROUPS_PER_REQUEST;
        if (ask_settings(cluster, services, groups + first, count)) return ADMIN_FAILED;
    }

    const char *unread = NULL;
    const struct group_settings *settings = groups;
    service_each(share, services) {
        if (share->kind != SERVICE_SHARE) continue;

        if (strcmp(settings->group, service_group(services, share)) != 0) settings++;
        if (settings->code && settings->code != KERR_GROUP_AUTHORIZATION_FAILED)
            return admin_reject(&cluster->admin, settings->group, settings->code, KSTR_NULL);
        if (settings->code && !unread) unread = settings->group;
        share->settings = settings->pairs;
    }

    if (unread)
        services_add_missing(
            services, MISSING_UNREAD, "share-settings",
            services_printf(services,
                            "the settings of share groups such as '%s' are not copied. At the "
                            "source, run: ottla acl add %s describe-configs group '*'",
                            unread, cluster->user));
    return 0;
}

/* ---- writing ---- */

/* Rule 2. Returns a status. */
static int find_other_topic(struct service_cluster *cluster, struct service_list *services, const char *group,
                            const char **obstacle) {
    struct group_view present = {.name = kstr_of(group)};
    if (share_ask_starts(&cluster->admin, &present)) return ADMIN_FAILED;
    if (present.start_error) return admin_reject(&cluster->admin, group, present.start_error, KSTR_NULL);

    for (int32_t i = 0; i < present.partitions_n && !*obstacle; i++) {
        const char *topic = services_keep(services, present.partitions[i].topic);
        if (!services_find(services, SERVICE_SHARE, services_printf(services, "%s/%s", topic, group)))
            *obstacle = services_printf(services, "here it also reads the topic '%s'", topic);
    }
    return 0;
}

/* Rule 3. */
static bool has_other_letter_topic(const struct service_copy *own, const struct service_copy *share) {
    const char *topic = service_setting(own, LETTER_TOPIC);
    return topic && strcmp(topic, service_setting(share, LETTER_TOPIC) ?: "") != 0;
}

/* One at a time, since this cluster may have other limits. Returns a status; *refusal gets the reason. */
static int set_one(struct service_cluster *cluster, const char *group, const struct service_pair *setting,
                   const char **refusal) {
    config_change change = {kstr_of(setting->name), CONFIG_SET, kstr_of(setting->value)};
    config_resource resource = {CONFIG_GROUP, kstr_of(group), &change, 1};
    struct incremental_alter_configs_request request = {.resources = &resource, .resources_n = 1};
    struct incremental_alter_configs_response response;
    if (admin_done(&cluster->admin,
                   admin_send(&cluster->admin, API_INCREMENTAL_ALTER_CONFIGS, &request, &response)))
        return ADMIN_FAILED;
    if (response.responses_n != 1)
        return admin_reject(&cluster->admin, group, KERR_UNKNOWN_SERVER_ERROR, KSTR_NULL);

    int16_t code = response.responses->error_code;
    if (code && client_retriable(code)) return admin_reject(&cluster->admin, group, code, KSTR_NULL);
    if (code) *refusal = admin_error_text(&cluster->admin, code, response.responses->error_message);
    return 0;
}

int share_settings_write(struct service_cluster *cluster, struct service_list *services,
                         const struct service_copy *share) {
    if (!share->settings.n) return 0;

    const char *group = service_group(services, share), *obstacle = NULL;
    struct group_settings present = {group};
    if (ask_settings(cluster, services, &present, 1)) return ADMIN_FAILED;

    struct service_copy own = {.settings = present.pairs};
    if (present.code) obstacle = admin_code_text(present.code);
    if (!present.code && find_other_topic(cluster, services, group, &obstacle)) return ADMIN_FAILED;

    service_each(setting, &share->settings) {
        const char *value = service_setting(&own, setting->name);
        if (!setting->value || (value && !strcmp(value, setting->value))) continue;

        const char *why = value ? "it has another value here" : obstacle;
        if (!why && !strcmp(setting->name, COPIES_RECORDS) && has_other_letter_topic(&own, share))
            why = "its dead letters go to another topic here; check who can read that";
        if (!why && set_one(cluster, group, setting, &why)) return ADMIN_FAILED;
        if (!why) continue;

        struct arena *arena = &cluster->admin.arena;
        const char *pair = services_printf(services, "%s=%s", setting->name, setting->value);
        service_cluster_warn(cluster,
                             "the share group '%s' does not get one of its settings (%s). To set it, run "
                             "`ottla config set group %s %s`",
                             group, why, format_shell_word(arena, kstr_of(group)),
                             format_shell_word(arena, kstr_of(pair)));
    }
    return 0;
}

/* ---- the feature level ---- */

/* -1: the cluster does not answer. */
static int ask_share_version(struct admin *admin) {
    struct api_versions_request request;
    struct api_versions_response response;
    api_versions_request_init(&request);
    request.client_software_name = KSTR("ottla");
    request.client_software_version = KSTR(OTTLA_VERSION);
    if (admin_send(admin, API_API_VERSIONS, &request, &response) || response.error_code) return -1;

    for (int32_t i = 0; i < response.finalized_features_n; i++)
        if (kstr_is(response.finalized_features[i].name, "share.version"))
            return response.finalized_features[i].max_version_level;
    return 0;
}

void share_settings_warn_of_level(struct service_cluster *cluster, struct service_list *services,
                                  const struct service_copy *share) {
    const char *topic = service_setting(share, LETTER_TOPIC);
    if (!topic || !*topic) return;

    int level = ask_share_version(&cluster->admin);
    if (level >= 2) return;
    service_cluster_warn(
        cluster,
        "the share group '%s' has a dead-letter topic, but this cluster %s its failed records. "
        "Before you start its consumers, run `ottla feature upgrade share.version=2`",
        service_group(services, share), level < 0 ? "may drop" : "would drop");
}
