/* Finds the links between the two clusters, in either direction. Only what a running link copies is waited
 * for. Apache Kafka has no links, and neither has a cluster that does not show them to this user. */
#include "base/sort.h"
#include "client/admin/links.h"
#include "base/re2.h"
#include "client/compare/comparison.h"
#include "kafka/link/state.h"
#include "kafka/wire/kerr.h"

enum { STOPPED_WARNINGS = 10 };

static void note_running_link(struct cluster_comparison *comparison,
                              const struct describe_links_response_link *link) {
    struct compare_links *links = &comparison->links;
    links->is_running = true;
    links->is_copying_acls |= link->acls;

    const char *error;
    struct kstr text = link->topic_pattern.len > 0 ? link->topic_pattern : KSTR(".*");
    struct re2_pattern *pattern = re2_compile(text.s, (size_t)text.len, &error);
    if (pattern) vec_push(&links->patterns, pattern);

    int stopped = 0;
    for (int32_t i = 0; i < link->topics_n; i++) {
        const struct describe_links_response_topic *topic = &link->topics[i];
        const char *name = comparison_keep(comparison, topic->name);
        if (kstr_is(topic->state, mirror_state_name(MIRROR_FOLLOWING)))
            vec_push(&links->mirrors, name);
        else
            vec_push(&links->idle_topics, name);

        bool has_stopped = kstr_is(topic->state, mirror_state_name(MIRROR_STOPPED));
        if (has_stopped && compare_matches(comparison, name) && stopped++ < STOPPED_WARNINGS)
            comparison_warn(comparison, "the link %.*s has stopped copying the topic '%s': %.*s",
                            link->name.len, link->name.s, name, topic->reason.len > 0 ? topic->reason.len : 0,
                            topic->reason.len > 0 ? topic->reason.s : "");
    }
}

static void find_links_into(struct cluster_comparison *comparison, int side) {
    struct describe_links_response response;
    if (links_ask(&comparison_client(comparison, side)->admin, NULL, false, &response)) return;
    if (response.error_code == KERR_CLUSTER_AUTHORIZATION_FAILED)
        comparison_warn(comparison,
                        "this user may not describe the cluster %c, so the lag of a link into it counts as a "
                        "difference",
                        comparison_letter(side));

    for (int32_t i = 0; i < response.links_n; i++) {
        const struct describe_links_response_link *link = &response.links[i];
        if (!kstr_is(link->source_cluster_id, comparison->report->cluster_ids[!side])) continue;

        comparison->links.has_narrowed[!side] |= link->acls;
        if (kstr_is(link->state, link_state_name(LINK_RUNNING))) note_running_link(comparison, link);
        if (kstr_is(link->state, link_state_name(LINK_PAUSED)))
            comparison_warn(comparison, "the link %.*s into %c is paused, so its lag counts as a difference",
                            link->name.len, link->name.s, comparison_letter(side));
    }
}

void compare_find_links(struct cluster_comparison *comparison) {
    struct compare_links *links = &comparison->links;
    for (int side = 0; side < COMPARE_SIDES; side++) find_links_into(comparison, side);

    sort_values(links->mirrors.at, links->mirrors.n);
    sort_values(links->idle_topics.at, links->idle_topics.n);
}

static bool has_name(const char *const *names, int n, const char *name) {
    return sorted_find_value(names, n, name) != NULL;
}

bool compare_is_linked(const struct cluster_comparison *comparison, const char *topic) {
    const struct compare_links *links = &comparison->links;
    if (has_name(links->mirrors.at, links->mirrors.n, topic)) return true;
    if (has_name(links->idle_topics.at, links->idle_topics.n, topic)) return false;

    for (int i = 0; i < links->patterns.n; i++)
        if (re2_matches(links->patterns.at[i], topic, strlen(topic))) return true;
    return false;
}
