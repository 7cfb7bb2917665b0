#include "client/service_copy/hidden.h"

#include <stdlib.h>
#include <string.h>

#include "api/describe_causes.h"
#include "api/metadata.h"
#include "base/hashmap.h"
#include "base/java/regex.h"
#include "client/admin/access/acls.h"
#include "client/admin/send.h"
#include "kafka/security/own_names.h"
#include "kafka/wire/kerr.h"

#define PLAIN_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-"

/* A name without an ACL of its own. A user who is refused it sees only what it has been granted. */
#define UNNAMED_TOPIC "ottla-probe-for-a-topic-without-acls"

enum { RIGHTS_ASKED_MAX = 64 }; /* each takes a round trip */

/* ---- expressions ---- */

/* A dot may be escaped or not, as in renamed_is_listed. */
bool hidden_pattern_is_list(const char *pattern) {
    if (!pattern || !*pattern) return false;

    for (const char *at = pattern; *at; at++)
        if (!strchr(PLAIN_CHARACTERS "|.", *at) && !(at[0] == '\\' && at[1] == '.')) return false;
    return true;
}

static bool may_select_under(const struct hidden_selection *selection, const char *prefix) {
    const char *pattern = selection->pattern;
    if (selection->is_missing(selection->context, prefix)) return true;
    return pattern && *pattern && regex_may_begin_with(pattern, prefix);
}

/* ---- ACLs ---- */

static bool is_for_all_topics(const struct acl_rule *rule) {
    return rule->pattern == ACL_LITERAL && !strcmp(rule->resource, "*");
}

static uint64_t hash_text(const char *text, uint64_t seed) { return hash_bytes(text, strlen(text), seed); }

/* Every rule counts: one for `*` or for a shorter prefix also decides whether a suspect is hidden. The sums
 * make the order irrelevant. */
static uint64_t digest_suspicion(const struct acl_rule *rules, int32_t n,
                                 const struct hidden_topics *topics) {
    uint64_t digest = 0;
    for (const struct acl_rule *rule = rules; rule < rules + n; rule++) {
        const int8_t codes[] = {rule->pattern, rule->operation, rule->permission};
        uint64_t hash = hash_text(rule->resource, hash_bytes(codes, sizeof codes, 0));
        digest += hash_text(rule->host, hash_text(rule->principal, hash));
    }

    for (int32_t i = 0; i < topics->n; i++) digest += hash_text(topics->at[i].name, topics->at[i].is_prefix);
    return digest;
}

/* A Deny comes before an equal name of rule 2. */
static int compare_topics(const void *a, const void *b) {
    const struct hidden_topic *x = a, *y = b;
    return strcmp(x->name, y->name) ?: (y->is_prefix - x->is_prefix) ?: y->is_denied - x->is_denied;
}

static void sort_and_merge(struct hidden_topics *topics) {
    int32_t kept = 0;
    qsort(topics->at, (size_t)topics->n, sizeof *topics->at, compare_topics);

    for (int32_t i = 0; i < topics->n; i++) {
        const struct hidden_topic *topic = &topics->at[i], *last = kept ? &topics->at[kept - 1] : NULL;
        if (!last || last->is_prefix != topic->is_prefix || strcmp(last->name, topic->name) != 0)
            topics->at[kept++] = *topic;
    }
    topics->n = kept;
}

int16_t hidden_topics_suspect(struct admin *admin, const struct hidden_selection *selection,
                              struct hidden_topics *topics) {
    struct acl_rule *rules, filter = ACL_EVERY_RULE;
    int32_t n;
    filter.type = ACL_TOPIC;
    *topics = (struct hidden_topics){0};

    int16_t code = acl_try(admin, &filter, &rules, &n);
    if (code) return code;
    topics->at = arena_calloc(&admin->arena, (size_t)n + 1, sizeof *topics->at);
    if (!topics->at) return KERR_UNKNOWN_SERVER_ERROR;

    bool has_wildcard = false;
    for (int32_t i = 0; i < n; i++) has_wildcard |= is_for_all_topics(&rules[i]);

    for (const struct acl_rule *rule = rules; rule < rules + n; rule++) {
        bool is_about_describing = rule->operation == ACL_DESCRIBE || rule->operation == ACL_ALL;
        struct hidden_topic topic = {rule->resource, rule->pattern == ACL_PREFIXED,
                                     rule->permission == ACL_DENY && is_about_describing};
        if (is_for_all_topics(rule) || acl_is_claim(rule) || (has_wildcard && !topic.is_denied)) continue;

        bool is_wanted = topic.is_prefix ? may_select_under(selection, topic.name)
                                         : selection->is_missing(selection->context, topic.name);
        if (is_wanted) topics->at[topics->n++] = topic;
    }
    sort_and_merge(topics);
    topics->digest = digest_suspicion(rules, n, topics);
    return 0;
}

/* ---- asking for them ---- */

static int compare_answers(const void *a, const void *b) {
    const struct metadata_response_metadata_response_topic *x = a, *y = b;
    return kstr_compare(x->name, y->name);
}

static bool is_refused(const struct metadata_response *sorted, const char *name) {
    const struct metadata_response_metadata_response_topic key = {.name = kstr_of(name)};
    const typeof(key) *found =
        bsearch(&key, sorted->topics, (size_t)sorted->topics_n, sizeof key, compare_answers);
    return found && found->error_code == KERR_TOPIC_AUTHORIZATION_FAILED;
}

/* Returns false if the cluster does not report rights. */
static bool ask_is_refused(struct admin *admin, const char *name, bool *is_refused) {
    struct describe_causes_request request;
    struct describe_causes_response response;
    describe_causes_request_init(&request);
    request.rights_on.resource_type = ACL_TOPIC;
    request.rights_on.name = kstr_of(name);
    if (admin_send(admin, API_DESCRIBE_CAUSES, &request, &response) || response.authorized_operations < 0)
        return false;

    *is_refused = !(response.authorized_operations & 1 << ACL_DESCRIBE);
    return true;
}

/* ottla tells a user its rights without refusing anything, so the user does not look like a faulty client.
 * Returns false, and changes nothing, if that way cannot be used. */
static bool try_confirm_by_rights(struct admin *admin, struct hidden_topics *topics) {
    bool sees_only_grants, is_hidden[RIGHTS_ASKED_MAX] = {0};
    if (topics->n > RIGHTS_ASKED_MAX || !ask_is_refused(admin, UNNAMED_TOPIC, &sees_only_grants))
        return false;

    for (int32_t i = 0; i < topics->n; i++) {
        bool matters = topics->at[i].is_denied || !sees_only_grants;
        if (matters && !ask_is_refused(admin, topics->at[i].name, &is_hidden[i])) return false;
    }

    int32_t kept = 0;
    for (int32_t i = 0; i < topics->n; i++)
        if (is_hidden[i]) topics->at[kept++] = topics->at[i];
    topics->n = kept;
    return true;
}

int16_t hidden_topics_confirm(struct admin *admin, struct hidden_topics *topics) {
    if (!topics->n || try_confirm_by_rights(admin, topics)) return 0;

    struct metadata_request request = {
        .topics = arena_calloc(&admin->arena, (size_t)topics->n + 1, sizeof *request.topics)};
    if (!request.topics) return KERR_UNKNOWN_SERVER_ERROR;

    bool needs_default = false;
    for (int32_t i = 0; i < topics->n; i++) {
        request.topics[request.topics_n++].name = kstr_of(topics->at[i].name);
        needs_default |= !topics->at[i].is_denied;
    }
    if (needs_default) request.topics[request.topics_n++].name = KSTR(UNNAMED_TOPIC);

    struct metadata_response response;
    if (admin_send(admin, API_METADATA, &request, &response)) return KERR_NETWORK_EXCEPTION;
    if (response.topics_n <= 0) return KERR_UNKNOWN_SERVER_ERROR;
    qsort(response.topics, (size_t)response.topics_n, sizeof *response.topics, compare_answers);

    int32_t kept = 0;
    bool sees_only_grants = is_refused(&response, UNNAMED_TOPIC);
    for (int32_t i = 0; i < topics->n; i++) {
        const struct hidden_topic *topic = &topics->at[i];
        if ((topic->is_denied || !sees_only_grants) && is_refused(&response, topic->name))
            topics->at[kept++] = *topic;
    }
    topics->n = kept;
    return 0;
}
