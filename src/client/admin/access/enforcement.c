/* A broker shows its kind by DescribeCauses: Apache Kafka does not offer that request, and an older ottla
 * leaves `ownership` out of the answer. */
#include "client/admin/access/enforcement.h"

#include <stdio.h>

#include "api/api_versions.h"
#include "api/describe_causes.h"
#include "base/err.h"
#include "client/admin/access/acls.h"
#include "client/admin/send.h"
#include "kafka/features/version.h"
#include "kafka/security/own_names.h"
#include "kafka/wire/acl_host.h"
#include "kafka/wire/kerr.h"

enum { ASK_MS = 3000 };

/* ---- the kinds of brokers ---- */

static struct describe_causes_request question_about(enum acl_resource type, struct kstr name) {
    struct describe_causes_request request;
    describe_causes_request_init(&request);
    request.rights_on.resource_type = (int8_t)type;
    request.rights_on.name = name;
    return request;
}

enum ownership enforcement_ask_owner(struct admin *a, enum acl_resource type, struct kstr name,
                                     bool *survives_claim) {
    struct describe_causes_request request = question_about(type, name);
    struct describe_causes_response response;
    if (admin_send_within(a, ASK_MS, API_DESCRIBE_CAUSES, &request, &response)) return OWNERSHIP_UNKNOWN;

    if (survives_claim) *survives_claim = response.survives_claim;
    return (enum ownership)response.ownership;
}

/* Such a broker applies rules for networks, or refuses them itself. */
static bool is_kafka_after_4_3(struct admin *a, int32_t broker) {
    struct api_versions_request request;
    struct api_versions_response response;
    api_versions_request_init(&request);
    request.client_software_name = KSTR("ottla");
    request.client_software_version = KSTR(OTTLA_VERSION);
    if (admin_send_node(a, broker, ASK_MS, API_API_VERSIONS, &request, &response)) return false;

    for (int32_t i = 0; i < response.supported_features_n; i++)
        if (kstr_is(response.supported_features[i].name, METADATA_VERSION))
            return response.supported_features[i].max_version >= MV_4_4_IV1;
    return false;
}

struct enforcement enforcement_ask(struct admin *a) {
    struct enforcement found = {-1, -1, -1, -1};
    const int32_t *ids;
    int n;
    if (admin_try_nodes(a, &ids, &n)) return found;

    for (int i = 0; i < n; i++) {
        struct describe_causes_request request = question_about(ACL_CLUSTER, KSTR(ACL_CLUSTER_NAME));
        struct describe_causes_response response;
        int err = admin_send_node(a, ids[i], ASK_MS, API_DESCRIBE_CAUSES, &request, &response);

        if (err == OE_UNSUPPORTED) {
            found.kafka = ids[i];
            if (!is_kafka_after_4_3(a, ids[i])) found.without_networks = ids[i];
        } else if (!err && response.ownership == OWNERSHIP_UNKNOWN) {
            found.older = found.without_networks = ids[i];
        } else if (!err) {
            found.current = ids[i];
        }
    }
    return found;
}

int32_t enforcement_find_ignoring(const struct enforcement *e, struct kstr host) {
    if (acl_host_read(host, NULL) != ACL_HOST_NETWORK) return -1;
    return e->without_networks >= 0 || acl_host_is_cidr(host) ? e->without_networks : e->kafka;
}

const char *enforcement_name_broker(struct admin *a, const struct enforcement *e, int32_t broker) {
    const char *program = broker == e->older ? "an older ottla" : "Apache Kafka";
    return arena_printf(&a->arena, "broker %d runs %s", broker, program) ?: program;
}

/* ---- how those decide ---- */

static bool is_reserved_by_older(const struct acl_question *q) {
    if (q->operation == ACL_DESCRIBE) return false;
    if (q->type == ACL_TOPIC) return q->operation != ACL_READ && topic_is_own(q->name.s, q->name.len);
    return q->type == ACL_GROUP && (kstr_is(q->name, "__ottla_doors") || kstr_is(q->name, "schema-registry"));
}

struct verdict enforcement_decide_elsewhere(const struct enforcement *e, const struct acl_rule *rules,
                                            int32_t n, const char *super_users, bool allow_if_no_rule,
                                            const struct acl_question *q, struct arena *arena) {
    /* A rule for a network matches nobody there, but it is still a rule of its resource. */
    struct acl_rule *known = n ? arena_memdup(arena, rules, (size_t)n * sizeof *rules) : NULL;
    for (int32_t i = 0; known && i < n; i++)
        if (enforcement_find_ignoring(e, kstr_of(known[i].host)) >= 0) known[i].host = "";

    struct authorizer *authorizer = authorizer_of(super_users, allow_if_no_rule, known ? known : rules, n);
    struct verdict verdict = authorizer_decide_generally(authorizer, q);
    bool is_open = verdict.allowed && verdict.by == VERDICT_DEFAULT;
    if (e->kafka < 0 && is_reserved_by_older(q) && !is_open) verdict = authorizer_decide(authorizer, q);

    verdict.rule = acl_rule_copy(arena, &verdict.rule);
    authorizer_unref(authorizer);
    return verdict;
}

/* ---- hosts ---- */

const char *enforcement_check_host(struct admin *a, struct kstr host) {
    if (acl_host_is_malformed(host))
        return arena_printf(&a->arena, "no client can have the host '%s': " ACL_HOST_EXPECTED,
                            admin_cstr(a, host));
    if (acl_host_read(host, NULL) != ACL_HOST_NETWORK) return NULL;

    struct enforcement e = enforcement_ask(a);
    int32_t broker = enforcement_find_ignoring(&e, host);
    if (broker < 0) return NULL;
    return arena_printf(
        &a->arena,
        "%s, which would ignore a rule for the host %s. Upgrade it first, or add a rule for each "
        "address",
        enforcement_name_broker(a, &e, broker), admin_cstr(a, host));
}

/* ---- wildcards that reach ottla's own topics ---- */

struct survey {
    struct admin *admin;
    struct enforcement enforcement;
    struct acl_rule *rules; /* the cluster's, and then those that were added */
    int32_t n;
};

/* 0, or Kafka's error code; KERR_SECURITY_DISABLED also if there is nothing to look for. */
static int16_t begin_survey(struct survey *survey, struct admin *a, const struct acl_rule *added,
                            int32_t added_n) {
    *survey = (struct survey){a, enforcement_ask(a)};
    if (survey->enforcement.older < 0 && survey->enforcement.kafka < 0) return KERR_SECURITY_DISABLED;

    struct acl_rule *stored;
    int32_t n;
    int16_t code = acl_try(a, &ACL_EVERY_RULE, &stored, &n);
    if (code) return code;

    /* The broker that has answered may not have the added ones yet. */
    survey->rules = arena_calloc(&a->arena, (size_t)n + (size_t)added_n + 1, sizeof *stored);
    if (!survey->rules) return KERR_UNKNOWN_SERVER_ERROR;
    for (int32_t i = 0; i < n; i++) survey->rules[survey->n++] = stored[i];
    for (int32_t i = 0; i < added_n; i++) survey->rules[survey->n++] = added[i];
    return 0;
}

static const char *name_lenient_broker(const struct survey *survey) {
    const struct enforcement *e = &survey->enforcement;
    return enforcement_name_broker(survey->admin, e, e->kafka >= 0 ? e->kafka : e->older);
}

static bool is_general_for(const struct acl_rule *rule, struct kstr topic) {
    if (rule->type != ACL_TOPIC || rule->permission != ACL_ALLOW) return false;
    if (rule->pattern == ACL_LITERAL) return !strcmp(rule->resource, "*");

    size_t len = strlen(rule->resource);
    return len < (size_t)topic.len && !memcmp(rule->resource, topic.s, len);
}

/* What the rule's user may do with the topic only because a broker is not current. ACL_ALL: nothing. */
static enum acl_operation find_excess(const struct survey *survey, const struct authorizer *authorizer,
                                      const struct acl_rule *rule, struct kstr topic) {
    static const enum acl_operation harmful[] = {ACL_READ, ACL_WRITE, ACL_DELETE, ACL_ALTER,
                                                 ACL_ALTER_CONFIGS};
    struct acl_question q = acl_question_of(rule);
    q.name = topic;

    for (size_t i = 0; i < sizeof harmful / sizeof *harmful; i++) {
        q.operation = harmful[i];
        bool is_refused_anyway = survey->enforcement.kafka < 0 && is_reserved_by_older(&q);
        if (!is_refused_anyway && authorizer_decide_as_own(authorizer, &q).is_reserved) return harmful[i];
    }
    return ACL_ALL;
}

static const char *explain_excess(const struct survey *survey, const struct acl_rule *rule,
                                  enum acl_operation operation, struct kstr topic) {
    struct admin *a = survey->admin;
    char text[ACL_TEXT], word[ACL_WORD], user[ACL_TEXT];
    const char *harm = arena_printf(&a->arena,
                                    "%s, so the rule `%s` lets its user %s the topic %.*s, on which ottla's "
                                    "services rely",
                                    name_lenient_broker(survey), acl_text(rule, text),
                                    acl_word(acl_operation_name((int)operation), word), topic.len, topic.s);
    if (!harm) return NULL;

    /* A Deny for everybody would stop the service too. */
    if (!strcmp(rule->principal, "User:*")) return arena_printf(&a->arena, "%s. Narrow that rule", harm);

    struct own_name own = {0};
    own_name_find(ACL_TOPIC, topic, &own);
    return arena_printf(&a->arena, "%s. Run: ottla acl add --deny %s %s topic %.*s", harm,
                        acl_user_word(rule->principal, user),
                        own.is_readable ? "write,create,delete,alter,alter-configs" : "all", topic.len,
                        topic.s);
}

/* Looks at the rules from the index `first` on. */
static const char *find_exposure(const struct survey *survey, int32_t first, struct kstr topic) {
    struct authorizer *authorizer = authorizer_of(NULL, false, survey->rules, survey->n);
    const char *sentence = NULL;

    for (const struct acl_rule *rule = survey->rules + first; !sentence && rule < survey->rules + survey->n;
         rule++) {
        if (!is_general_for(rule, topic) || !strchr(rule->principal, ':')) continue;

        enum acl_operation excess = find_excess(survey, authorizer, rule, topic);
        if (excess != ACL_ALL) sentence = explain_excess(survey, rule, excess, topic);
    }
    authorizer_unref(authorizer);
    return sentence;
}

const char *enforcement_check_topic(struct admin *a, const char *topic) {
    struct survey survey;
    int16_t code = begin_survey(&survey, a, NULL, 0);
    if (!code) return find_exposure(&survey, 0, kstr_of(topic));
    if (code != KERR_CLUSTER_AUTHORIZATION_FAILED) return NULL;

    return arena_printf(&a->arena,
                        "%s, so a rule for * may cover the topic %s, on which ottla's services rely. An "
                        "administrator can check that with: ottla acl list --topic %s",
                        name_lenient_broker(&survey), topic, topic);
}

const char *enforcement_check_catalog(struct admin *a) {
    struct survey survey;
    if (begin_survey(&survey, a, NULL, 0) == KERR_SECURITY_DISABLED) return NULL;

    return arena_printf(&a->arena,
                        "%s, so whoever may write the catalog's topic can change any view or declared "
                        "column with a Kafka producer",
                        name_lenient_broker(&survey));
}

static bool is_claimed(const struct survey *survey, struct kstr topic) {
    for (const struct acl_rule *rule = survey->rules; rule < survey->rules + survey->n; rule++)
        if (rule->type == ACL_TOPIC && acl_is_claim(rule) && kstr_is(topic, rule->resource)) return true;
    return false;
}

const char *enforcement_check_rules(struct admin *a, const struct acl_rule *added, int32_t n) {
    bool may_be_general = false;
    for (int32_t i = 0; i < n; i++)
        may_be_general |= added[i].type == ACL_TOPIC && added[i].permission == ACL_ALLOW &&
                          (added[i].pattern == ACL_PREFIXED || !strcmp(added[i].resource, "*"));

    struct survey survey;
    struct metadata_request all_topics = {.topics_n = -1};
    struct metadata_response metadata;
    if (!may_be_general || begin_survey(&survey, a, added, n)) return NULL;
    if (admin_send(a, API_METADATA, &all_topics, &metadata)) return NULL;

    /* The topics that other programs have too are no sign that the cluster has ottla's services. */
    for (int32_t i = 0; i < metadata.topics_n; i++) {
        struct kstr topic = metadata.topics[i].name;
        struct own_name own;
        bool has_secrets =
            own_name_find(ACL_TOPIC, topic, &own) ? !own.is_readable : is_claimed(&survey, topic);

        const char *sentence = has_secrets ? find_exposure(&survey, survey.n - n, topic) : NULL;
        if (sentence) return sentence;
    }
    return NULL;
}
