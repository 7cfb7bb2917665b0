/* DescribeCluster and Metadata tell which operations are allowed, on a topic whether it exists or not
 * (KIP-430).
 *
 * Often only the beginning of a connector's topics is known: a pattern's, or what a router keeps of a name.
 * Then the user must have the right on all topics with that beginning. To find that out, we ask about one
 * such topic with a random name, which only a prefixed or wildcard ACL can cover. An ACL may deny some
 * of them all the same, so we also ask about each name within the prefix that any such ACL has.
 *
 * A task creates the topics that it writes to. As in Kafka, that takes CREATE on the topic or the cluster. */
#include "services/connect/api/rights.h"

#include <inttypes.h>

#include "api/describe_acls.h"
#include "api/describe_cluster.h"
#include "base/io/clock.h"
#include "kafka/config/text.h"
#include "kafka/wire/acl.h"
#include "kafka/wire/kerr.h"
#include "services/connect/config/reporter.h"
#include "services/connect/connectors/scheduler/settings.h"
#include "services/connect/plugins/lists.h"

#define TOPIC_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-"

enum { PREFIX_BYTES = 230, TOPIC_NAME_BYTES = 249 };

struct need {
    enum acl_operation operation; /* CREATE is needed only while the topic is missing */
    const char *topic;
    const char *prefix; /* if `topic` stands for all with this beginning; or NULL */
    bool is_of_acl;     /* a prefixed ACL has this name, so it stands for others too */
};

struct needs {
    VEC_OF(struct need);
    bool may_create_any;
    struct arena arena;
};

static bool allows(int32_t operations, enum acl_operation operation) {
    return operations >= 0 && operations & 1 << operation;
}

/* ---- the cluster ---- */

static bool ask_about_cluster(struct web_request *q, enum acl_operation operation, bool *is_allowed) {
    struct describe_cluster_request request;
    struct describe_cluster_response response;

    describe_cluster_request_init(&request);
    request.include_cluster_authorized_operations = true;
    if (!web_call_any(q, API_DESCRIBE_CLUSTER, &request, &response)) return false;

    *is_allowed = !response.error_code && allows(response.cluster_authorized_operations, operation);
    return true;
}

static bool may_use_cluster(struct web_request *q, enum acl_operation operation, const char *refusal) {
    bool is_allowed;
    if (!ask_about_cluster(q, operation, &is_allowed)) return false;
    if (is_allowed) return true;

    web_refuse(q, 403, 0, "%s", refusal);
    return false;
}

bool kc_may_read(struct web_request *q) {
    return may_use_cluster(q, ACL_DESCRIBE, "To see connectors, you need the right DESCRIBE on the cluster");
}

bool kc_ask_may_read(struct web_request *q, bool *is_allowed) {
    return ask_about_cluster(q, ACL_DESCRIBE, is_allowed);
}

bool kc_may_change(struct web_request *q) {
    return may_use_cluster(q, ACL_ALTER,
                           "To change or validate a connector, you need the right ALTER on the cluster");
}

/* ---- which topics a connector uses ---- */

/* The configuration's check refuses what cannot be a topic's name. */
static void need_topic(struct needs *needs, enum acl_operation operation, const char *topic) {
    size_t len = strspn(topic, TOPIC_CHARACTERS ".");
    if (len && len <= TOPIC_NAME_BYTES && !topic[len]) vec_push(needs, (struct need){operation, topic});
}

/* Takes the text up to its first character that is not a topic's, such as the $ of "out-$1". */
static void need_prefix(struct needs *needs, enum acl_operation operation, const char *text) {
    size_t len = strspn(text, TOPIC_CHARACTERS ".");
    const char *prefix = text_copy_n(&needs->arena, text, len < PREFIX_BYTES ? len : PREFIX_BYTES);
    const char *topic = text_format(&needs->arena, "%s%016" PRIx64, prefix, clock_entropy());
    vec_push(needs, (struct need){operation, topic, prefix});
}

/* What each match of a pattern begins with, or less. */
static const char *literal_beginning(const char *pattern, struct arena *arena) {
    char *literal = text_alloc(arena, strlen(pattern) + 1);
    size_t len = 0;

    const char *at = strchr(pattern, '|') ? "" : pattern + (*pattern == '^');
    while (*at && (strchr(TOPIC_CHARACTERS, *at) || !strncmp(at, "\\.", 2))) {
        at += *at == '\\';
        literal[len++] = *at++;
    }

    /* The last one may be missing. The quantifier that says so can also follow an empty \Q\E. */
    if (len && *at && (strchr("?*{", *at) || !strncmp(at, "\\Q", 2) || !strncmp(at, "\\E", 2))) len--;
    literal[len] = 0;
    return literal;
}

/* "": the section has no such key, or no value for it. */
static const char *text_in(const struct connect_section *section, const char *name) {
    struct connect_config config = connect_section_config(section);
    const char *value = connect_key_find(section->keys, name) ? connect_config_text(&config, name) : NULL;
    return value ? value : "";
}

static void find_sink_needs(struct needs *needs, const struct connect_layout *layout) {
    const struct connect_section *common = connect_layout_section(layout, SECTION_COMMON, NULL);
    struct config_list topics = text_list(&needs->arena, text_in(common, "topics"));
    const char *pattern = text_in(common, "topics.regex");

    for (int32_t i = 0; i < topics.n; i++) need_topic(needs, ACL_READ, topics.items[i]);
    if (*pattern) need_prefix(needs, ACL_READ, literal_beginning(pattern, &needs->arena));
    need_topic(needs, ACL_WRITE, text_in(common, "errors.deadletterqueue.topic.name"));

    struct connect_config own =
        connect_section_config(connect_layout_section(layout, SECTION_CONNECTOR, NULL));
    for (enum connect_report_kind kind = 0; kind < CONNECT_REPORT_KINDS; kind++)
        need_topic(needs, ACL_WRITE,
                   connect_reporter_topic(&own, kind, text_in(common, "name"), &needs->arena));
}

static bool matches_every_name(const char *pattern) {
    return !strcmp(pattern, "(?<routedByValue>.*)") || !strcmp(pattern, "(.*)") || !strcmp(pattern, ".*");
}

/* A router replaces the first match, which for ".*?" or "a|ab" is not the whole name: the rest stays after
 * the replacement. false: that cannot be ruled out. */
static bool replaces_whole_name(const char *pattern) {
    if (matches_every_name(pattern)) return true;
    if (strchr(pattern, '|') || strstr(pattern, "(?") || strstr(pattern, "\\Q")) return false;
    if (!strpbrk(pattern, "*+?{")) return true;

    size_t len = strlen(pattern);
    while (len && pattern[len - 1] == ')') len--;
    if (len < 2 || (len > 2 && pattern[len - 3] == '\\')) return false;
    return !strncmp(pattern + len - 2, ".*", 2) || !strncmp(pattern + len - 2, ".+", 2);
}

/* name: it may have variables, such as $1. */
static void need_new_name(struct needs *needs, const char *name, bool is_complete) {
    if (is_complete && !name[strspn(name, TOPIC_CHARACTERS ".")])
        need_topic(needs, ACL_WRITE, name);
    else
        need_prefix(needs, ACL_WRITE, name);
}

static void find_transform_needs(struct needs *needs, const struct connect_section *section) {
    if (section->plugin == &regex_router_transform.plugin) {
        need_new_name(needs, text_in(section, "replacement"), replaces_whole_name(text_in(section, "regex")));
    } else if (section->plugin == &table_router_transform.plugin) {
        need_new_name(needs, text_in(section, "topic.replacement"),
                      replaces_whole_name(text_in(section, "topic.regex")));
    } else if (section->plugin == &timestamp_router_transform.plugin) {
        need_new_name(needs, text_in(section, "topic.format"), true);
    } else if (section->plugin == &outbox_transform.plugin) {
        /* A row's text that the pattern does not match is the topic. */
        bool is_routed = matches_every_name(text_in(section, "route.topic.regex"));
        need_new_name(needs, is_routed ? text_in(section, "route.topic.replacement") : "", is_routed);
    } else if (*text_in(section, "route.by.field")) {
        need_prefix(needs, ACL_WRITE, "");
    }
}

static void find_scheduler_needs(struct needs *needs, const struct connect_section *own) {
    struct connect_config config = connect_section_config(own);
    struct scheduler_settings settings = scheduler_settings_read(&config, &needs->arena);

    need_topic(needs, ACL_READ, settings.topics[SCHEDULER_INPUT]);
    need_topic(needs, ACL_CREATE, settings.topics[SCHEDULER_INPUT]);
    need_topic(needs, ACL_WRITE, settings.topics[SCHEDULER_STATE]);
    need_topic(needs, ACL_WRITE, settings.topics[SCHEDULER_LETTERS]);
}

/* Records that a router does not match keep their topic, so each name on the way counts. */
static void find_source_needs(struct needs *needs, const struct connect_layout *layout) {
    const struct connect_section *own = connect_layout_section(layout, SECTION_CONNECTOR, NULL);
    const char *prefix = text_in(own, "topic.prefix");

    need_topic(needs, ACL_WRITE, text_in(own, "topic"));
    if (layout->plugin == &scheduler_source.plugin) find_scheduler_needs(needs, own);
    if (*prefix) need_prefix(needs, ACL_WRITE, text_format(&needs->arena, "%s.", prefix));

    for (int i = 0; i < layout->sections.n; i++) {
        const struct connect_section *section = &layout->sections.at[i];
        if (section->role == SECTION_TRANSFORM && section->plugin) find_transform_needs(needs, section);
    }
}

/* ---- asking ---- */

static void need_denied_name(struct needs *needs, struct need whole,
                             const struct describe_acls_response_describe_acls_resource *denied) {
    if (denied->resource_name.len <= 0) return;
    const char *name = text_copy_n(&needs->arena, denied->resource_name.s, (size_t)denied->resource_name.len);
    if (!connect_name_after(name, whole.prefix)) return;

    /* A prefixed ACL covers the topic that has just its name. */
    int before = needs->n;
    need_topic(needs, whole.operation, name);
    if (needs->n > before) needs->at[before].is_of_acl = denied->pattern_type == ACL_PREFIXED;
}

/* Whoever has ALTER on the cluster may read its ACLs. */
static bool add_denied_names(struct web_request *q, struct needs *needs) {
    struct describe_acls_request request = {ACL_TOPIC, KSTR_NULL, ACL_ANY, KSTR_NULL,
                                            KSTR_NULL, ACL_ANY,   ACL_DENY};
    struct describe_acls_response response;

    bool has_prefix = false;
    vec_each (need, needs) has_prefix |= need->prefix != NULL;
    if (!has_prefix) return true;

    if (!web_call_any(q, API_DESCRIBE_ACLS, &request, &response)) return false;
    if (response.error_code == KERR_SECURITY_DISABLED) return true;
    if (response.error_code) {
        web_refuse(q, 403, 0, "The ACLs that deny topics cannot be read: %s", kerr_name(response.error_code));
        return false;
    }

    for (int i = 0, n = needs->n; i < n; i++)
        for (int32_t k = 0; needs->at[i].prefix && k < response.resources_n; k++)
            need_denied_name(needs, needs->at[i], &response.resources[k]);
    return true;
}

static void refuse_need(struct web_request *q, const struct need *need, const char *right) {
    if (!need->prefix)
        web_refuse(q, 403, 0, "For this connector, you need the right %s on the topic %s", right,
                   need->topic);
    else if (*need->prefix)
        web_refuse(q, 403, 0, "For this connector, you need the right %s on all topics that begin with %s",
                   right, need->prefix);
    else
        web_refuse(q, 403, 0, "For this connector, you need the right %s on all topics", right);
}

/* The right that the user lacks, or NULL. */
static const char *find_missing_right(const struct needs *needs, const struct need *need,
                                      const struct metadata_response *response) {
    int32_t operations = -1;
    bool exists = false;
    for (int32_t i = 0; i < response->topics_n; i++) {
        if (!kstr_is(response->topics[i].name, need->topic)) continue;
        operations = response->topics[i].topic_authorized_operations;
        exists = response->topics[i].partitions_n > 0;
    }

    if (need->operation == ACL_READ) return allows(operations, ACL_READ) ? NULL : "READ";
    if (need->operation == ACL_WRITE && !allows(operations, ACL_WRITE)) return "WRITE";

    bool may_be_created = !exists || need->is_of_acl;
    return may_be_created && !needs->may_create_any && !allows(operations, ACL_CREATE) ? "CREATE" : NULL;
}

static bool ask_about_topics(struct web_request *q, struct needs *needs) {
    enum { AT_ONCE = 500 };
    struct metadata_request_metadata_request_topic *topics =
        text_alloc(&needs->arena, AT_ONCE * sizeof *topics);

    for (int first = 0; first < needs->n; first += AT_ONCE) {
        const struct need *some = needs->at + first;
        int n = needs->n - first < AT_ONCE ? needs->n - first : AT_ONCE;
        struct metadata_request request = {
            .topics = topics, .topics_n = n, .include_topic_authorized_operations = true};
        struct metadata_response response;

        for (int i = 0; i < n; i++)
            topics[i] = (struct metadata_request_metadata_request_topic){.name = kstr_of(some[i].topic)};
        if (!web_call_any(q, API_METADATA, &request, &response)) return false;

        for (int i = 0; i < n; i++) {
            const char *right = find_missing_right(needs, &some[i], &response);
            if (!right) continue;
            refuse_need(q, &some[i], right);
            return false;
        }
    }
    return true;
}

bool kc_ask_may_read_topic(struct web_request *q, const char *topic, bool *is_allowed) {
    struct metadata_request_metadata_request_topic asked = {.name = kstr_of(topic)};
    struct metadata_request request = {
        .topics = &asked, .topics_n = 1, .include_topic_authorized_operations = true};
    struct metadata_response response;

    client_set_probing(q->admin.client, true);
    if (!web_call_any(q, API_METADATA, &request, &response)) return false;

    *is_allowed = response.topics_n == 1 && allows(response.topics->topic_authorized_operations, ACL_READ);
    return true;
}

bool kc_may_use_topics(struct web_request *q, const struct connect_check *check) {
    struct needs needs = {0};
    if (!check->layout.plugin) return true;

    arena_init(&needs.arena, SIZE_MAX);
    if (check->layout.plugin->kind == CONNECT_SINK)
        find_sink_needs(&needs, &check->layout);
    else
        find_source_needs(&needs, &check->layout);

    /* The topics need not exist yet, and the cluster need not have ACLs. */
    client_set_probing(q->admin.client, true);
    bool may = ask_about_cluster(q, ACL_CREATE, &needs.may_create_any) && add_denied_names(q, &needs) &&
               ask_about_topics(q, &needs);
    vec_free(&needs);
    arena_free(&needs.arena);
    return may;
}
