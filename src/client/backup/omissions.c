#include "client/backup/omissions.h"

#include "base/java/regex.h"
#include "client/admin/configs.h"
#include "client/backup/naming.h"
#include "client/service_copy/hidden.h"
#include "client/service_copy/renamed.h"
#include "client/text/alternatives.h"
#include "client/text/suggest.h"
#include "kafka/config/state_keys.h"
#include "kafka/security/own_names.h"
#include "kafka/wire/kerr.h"

const char *omissions_offer_topic(struct backup *backup, const char *name, const struct point *point,
                                  const struct metadata_response *cluster) {
    struct admin *admin = &backup->main.admin;
    if (cluster) return alternatives_offer_topic(&admin->arena, name ?: "", cluster, 1);

    struct suggestion nearest = suggest_for_name(name ?: "");
    for (int i = 0; i < point->topics.n; i++) suggest_try(&nearest, point->topics.at[i].name);
    return admin_cstr(admin, kstr_of(suggest_offer(&nearest)));
}

void omissions_warn_of_unmatched(struct backup *backup, const struct backup_selection *selection,
                                 const struct point *point, const struct point *next,
                                 const struct metadata_response *cluster) {
    struct alternatives unmatched = alternatives_split(selection->topics_text);
    point_each (topic, &point->topics) alternatives_remove_matching(&unmatched, topic->name);
    point_each (name, &selection->offline) alternatives_remove_matching(&unmatched, *name);
    for (int i = 0; next && i < next->topics.n; i++)
        alternatives_remove_matching(&unmatched, next->topics.at[i].name);

    /* It is right to list this topic before the first schema has created it. */
    alternatives_remove_matching(&unmatched, BACKUP_SCHEMAS_TOPIC);

    vec_each (alternative, &unmatched)
        backup_warn(backup, "'%s' in --topics matches no topic of this restore point%s", alternative->text,
                    omissions_offer_topic(backup, alternative->text, point, cluster));
    alternatives_free(&unmatched);
}

void omissions_warn_of_topic(struct backup *backup, const struct backup_selection *selection,
                             const char *topic) {
    if (strncmp(topic, "__", 2) != 0 || own_name_find(ACL_TOPIC, kstr_of(topic), NULL)) return;
    if (selection->topics && !regex_matches(selection->topics, topic, strlen(topic))) return;
    for (size_t i = 0; i < sizeof selection->connect_topics / sizeof *selection->connect_topics; i++)
        if (kstr_is(kstr_of(selection->connect_topics[i]), topic)) return;

    backup_warn(backup, "the topic '%s' is not saved, because its name begins with __; a link can copy it",
                topic);
}

struct hidden_search {
    const struct backup_selection *selection;
    const struct point *point;
};

static bool is_missing(void *context, const char *name) {
    const struct hidden_search *search = context;
    return backup_selects(search->selection, name) && !point_find_topic(search->point, name);
}

void omissions_warn_of_hidden(struct backup *backup, const struct backup_selection *selection,
                              const struct point *point) {
    struct admin *admin = &backup->main.admin;
    struct hidden_selection wanted = {selection->topics_text, is_missing,
                                      &(struct hidden_search){selection, point}};
    struct hidden_topics hidden;

    int16_t code = hidden_topics_suspect(admin, &wanted, &hidden);
    if (!code) code = hidden_topics_confirm(admin, &hidden);

    if (code == KERR_SECURITY_DISABLED) return;
    if (code && !hidden_pattern_is_list(selection->topics_text))
        backup_warn(backup, "cannot check whether an ACL hides topics from this user (%s)%s", kerr_name(code),
                    code == KERR_CLUSTER_AUTHORIZATION_FAILED ? ": allow it to describe the cluster" : "");

    struct naming topics = {backup, "an ACL hides these topics from this user, so they are not saved if they "
                                    "exist. Change the ACL, or leave them out with --topics"};
    for (int32_t i = 0; !code && i < hidden.n; i++)
        naming_add(&topics, "'%s%s'", hidden.at[i].name, hidden.at[i].is_prefix ? "*" : "");
    naming_flush(&topics);
}

void omissions_warn_of_state(struct backup *backup, const struct point_topic *topic) {
    if (state_config_is_mark(KSTR(STATE_MARK_KEY), kstr_of(point_topic_config(topic, STATE_MARK_KEY) ?: "")))
        backup_warn(backup, "the topic '%s' " RENAMED_COPIED, topic->name);
}

void omissions_warn_of_marked(struct backup *backup, const struct backup_selection *selection,
                              const struct point *point) {
    struct naming topics = {backup, "this restore point lacks these topics, and the connectors in them"};
    point_each (name, &point->marked) {
        if (backup_selects(selection, *name)) naming_add(&topics, "'%s'", *name);
    }
    naming_flush(&topics);
}

static bool has_settings_of(struct service_list *saved, struct kstr group) {
    service_each(share, saved) {
        if (share->kind == SERVICE_SHARE && share->settings.n && kstr_is(group, service_group(saved, share)))
            return true;
    }
    return false;
}

void omissions_warn_of_group_settings(struct backup *backup, const struct backup_selection *selection,
                                      struct service_list *saved) {
    if (selection->topics || selection->without & BACKUP_GROUPS) return;

    /* Apache Kafka cannot list them before 4.1. */
    struct list_config_resources_response response;
    if (config_try_list(&backup->main.admin, CONFIG_GROUP, &response)) return;

    struct naming groups = {backup,
                            "the settings of these groups are not saved; note what `ottla config describe "
                            "group NAME` shows, and set it again after a restore"};
    for (int32_t i = 0; i < response.config_resources_n; i++) {
        struct kstr name = response.config_resources[i].resource_name;
        if (response.config_resources[i].resource_type == CONFIG_GROUP &&
            !own_name_find(ACL_GROUP, name, NULL) && !has_settings_of(saved, name))
            naming_add(&groups, "'%.*s'", name.len, name.s);
    }
    naming_flush(&groups);
}
