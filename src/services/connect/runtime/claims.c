#include "services/connect/runtime/claims.h"

#include "api/describe_cluster.h"
#include "base/hashmap.h"
#include "base/io/clock.h"
#include "base/log.h"
#include "base/vec.h"
#include "client/admin/access/acls.h"
#include "client/admin/access/enforcement.h"
#include "client/admin/send.h"
#include "client/security.h"
#include "kafka/wire/kerr.h"
#include "services/connect/runtime/roster.h"
#include "services/connect/runtime/sink_reader.h"

enum {
    SOON_MS = 5000,      /* after a failure that passes */
    WAITING_MS = 30000,  /* for an upgrade, an administrator, or the end of Kafka Connect */
    SETTLED_MS = 600000, /* an older web process may create a sink, and a tool may remove rules */
    SENTENCE_MAX = 2000,
};

struct claims {
    VEC_OF(struct acl_rule);
};

struct attempt {
    const struct connect_worker *worker;
    struct admin *own;
    struct arena *arena;
    struct claims missing;
    int pause_ms; /* until the next one */
};

/* ---- what is to be claimed ---- */

static struct acl_rule claim_of(const struct connect_worker *worker, struct arena *arena,
                                enum acl_resource type, const char *name) {
    return (struct acl_rule){.resource = name,
                             .principal =
                                 arena_printf(arena, CLAIM_PRINCIPAL "%s", worker->settings.configs_topic),
                             .host = "*",
                             .type = (int8_t)type,
                             .pattern = type == ACL_TRANSACTIONAL_ID ? ACL_PREFIXED : ACL_LITERAL,
                             .operation = ACL_DESCRIBE,
                             .permission = ACL_ALLOW};
}

/* name NULL: the arena is full, and the next attempt has to do it. */
static void want(struct attempt *attempt, enum acl_resource type, const char *name) {
    if (!name || own_name_find(type, kstr_of(name), NULL)) return;

    struct acl_rule claim = claim_of(attempt->worker, attempt->arena, type, name);
    if (claim.principal) vec_push(&attempt->missing, claim);
}

static void want_sink(struct attempt *attempt, const char *sink) {
    want(attempt, ACL_GROUP, arena_printf(attempt->arena, CONNECT_SINK_GROUP, sink));
}

static struct attempt begin_attempt(const struct connect_worker *worker, struct admin *own,
                                    struct arena *arena) {
    const struct connect_worker_settings *settings = &worker->settings;
    struct attempt attempt = {worker, own, arena, .pause_ms = SETTLED_MS};

    want(&attempt, ACL_TOPIC, settings->configs_topic);
    want(&attempt, ACL_TOPIC, settings->offsets_topic);
    want(&attempt, ACL_TOPIC, settings->statuses_topic);
    want(&attempt, ACL_GROUP, settings->group);
    want(&attempt, ACL_TRANSACTIONAL_ID, arena_printf(arena, "%s-", settings->group));
    return attempt;
}

static void drop_present_claims(struct attempt *attempt) {
    int kept = 0;
    vec_each (claim, &attempt->missing) {
        enum acl_resource type = (enum acl_resource)claim->type;
        if (enforcement_ask_owner(attempt->own, type, kstr_of(claim->resource), NULL) != OWNERSHIP_OWN)
            attempt->missing.at[kept++] = *claim;
    }
    attempt->missing.n = kept;
}

/* ---- what stands in the way ---- */

/* Rule 2. NULL: the login would keep its rights. */
static const char *check_login(struct attempt *attempt) {
    const struct connect_worker_settings *settings = &attempt->worker->settings;
    const char *const topics[] = {settings->configs_topic, settings->offsets_topic, settings->statuses_topic};

    for (size_t i = 0; i < sizeof topics / sizeof *topics; i++) {
        bool survives = false;
        enforcement_ask_owner(attempt->own, ACL_TOPIC, kstr_of(topics[i]), &survives);
        if (!survives)
            return arena_printf(
                       attempt->arena,
                       "a rule for * still covers the topics and groups of the connectors, because their "
                       "own login has no rule that names the topic %s. Run: ottla acl add USER all topic %s",
                       topics[i], topics[i])
                       ?: "";
    }
    return NULL;
}

/* Leaves only the claims that can be added now. Returns a sentence if others are needed too, or NULL.
 * `acl_admin` looks at the ACLs. */
static const char *choose_claims(struct attempt *attempt, struct admin *acl_admin) {
    const char *topic = attempt->worker->settings.configs_topic, *obstacle = NULL;
    if (enforcement_ask_owner(attempt->own, ACL_TOPIC, kstr_of(topic), NULL) == OWNERSHIP_NO_AUTHORIZER) {
        attempt->missing.n = 0;
        return NULL;
    }

    struct enforcement brokers = enforcement_ask(attempt->own);
    if (!enforcement_is_complete(&brokers)) {
        bool has_answers = brokers.older >= 0 || brokers.kafka >= 0;
        attempt->pause_ms = has_answers ? WAITING_MS : SOON_MS;
        attempt->missing.n = 0;
        return enforcement_check_topic(acl_admin, topic);
    }

    drop_present_claims(attempt);
    if (attempt->missing.n) obstacle = check_login(attempt);
    if (obstacle) {
        attempt->pause_ms = WAITING_MS;
        attempt->missing.n = 0;
    }
    return obstacle;
}

/* ---- adding them ---- */

/* A request that is sure to be denied is not sent, because the brokers would log it. */
static bool may_grant(struct admin *admin) {
    struct describe_cluster_request request;
    struct describe_cluster_response response;
    describe_cluster_request_init(&request);
    request.include_cluster_authorized_operations = true;
    return !admin_send(admin, API_DESCRIBE_CLUSTER, &request, &response) &&
           response.cluster_authorized_operations & 1 << ACL_ALTER;
}

static const char *explain_missing(struct attempt *attempt, const struct acl_rule *claim, int16_t code) {
    char text[ACL_TEXT], word[ACL_WORD];
    bool is_denied = code == KERR_CLUSTER_AUTHORIZATION_FAILED;
    attempt->pause_ms = is_denied ? WAITING_MS : SOON_MS;
    return arena_printf(
        attempt->arena,
        "a rule for * still covers the connectors' %s %s, because it cannot be claimed (%s). An "
        "administrator can save any connector again, or run: ottla acl add %s",
        acl_word(acl_resource_name(claim->type), word), claim->resource,
        is_denied ? "that takes Alter on the cluster" : kerr_name(code), acl_text(claim, text));
}

static void log_claim(const struct acl_rule *claim) {
    char text[ACL_TEXT];
    LOG_INFO("connect", "a rule for * no longer covers %s; the ACL that claims it is: %s", claim->resource,
             acl_text(claim, text));
    if (claim->type != ACL_TOPIC) return;

    LOG_INFO("connect",
             "a backup or a link that copies %s needs: ottla acl add USER read,describe-configs topic %s. "
             "Before Kafka Connect's workers take over again with a rule for *, run: ottla acl remove %s",
             claim->resource, claim->resource, claim->principal);
}

static const char *add_claims(struct attempt *attempt, struct admin *granter) {
    vec_each (claim, &attempt->missing) {
        int16_t code = acl_try_create(granter, claim);
        if (code) return explain_missing(attempt, claim, code);
        log_claim(claim);
    }
    return NULL;
}

/* Tasks may have a limited login, while the process has the node's for its registry. */
static const char *add_claims_as_registry(struct attempt *attempt) {
    const struct web_cluster *registry = &attempt->worker->registry;
    struct connect_cluster cluster = {.bootstrap = registry->bootstrap};
    struct strbuf ignored;
    strbuf_init(&ignored, SENTENCE_MAX);
    bool has_login = attempt->worker->settings.has_login &&
                     !client_security_read(&cluster.security, registry->get, registry->from,
                                           attempt->worker->visitors.outside, &ignored);
    strbuf_free(&ignored);
    if (!has_login) return explain_missing(attempt, attempt->missing.at, KERR_CLUSTER_AUTHORIZATION_FAILED);

    struct admin admin;
    connect_cluster_open(&cluster);
    connect_cluster_borrow(&cluster, &admin);
    const char *sentence =
        may_grant(&admin) ? add_claims(attempt, &admin)
                          : explain_missing(attempt, attempt->missing.at, KERR_CLUSTER_AUTHORIZATION_FAILED);
    connect_cluster_return(&cluster, &admin);
    connect_cluster_free(&cluster);
    client_security_free(cluster.security);
    return sentence;
}

/* ---- with a change ---- */

const char *connect_claims_add(const struct connect_worker *worker, struct admin *own, struct admin *creator,
                               const char *sink) {
    struct attempt attempt = begin_attempt(worker, own, &creator->arena);
    if (sink) want_sink(&attempt, sink);

    const char *sentence = choose_claims(&attempt, creator);
    if (attempt.missing.n) sentence = add_claims(&attempt, creator);
    vec_free(&attempt.missing);
    return sentence;
}

void connect_claims_remove(const struct connect_worker *worker, struct admin *remover, const char *sink) {
    const char *group = arena_printf(&remover->arena, CONNECT_SINK_GROUP, sink);
    struct acl_rule claim = claim_of(worker, &remover->arena, ACL_GROUP, group);
    if (!group || !claim.principal) return;
    if (enforcement_ask_owner(remover, ACL_GROUP, kstr_of(group), NULL) != OWNERSHIP_OWN) return;

    char text[ACL_TEXT];
    int16_t code = acl_try_delete(remover, &claim);
    if (code)
        LOG_WARN("connect", "the claim on the group of %s is left (%s). Run: ottla acl remove %s", sink,
                 kerr_name(code), acl_text(&claim, text));
}

/* ---- from time to time ---- */

/* Rule 1. Kafka Connect may also just be down, if all the connectors are of its classes. */
static bool is_taken_over(struct attempt *attempt, int runnable_n, int definitions_n) {
    struct connect_roster roster;
    struct connect_error ignored;
    int err = connect_roster_ask(attempt->worker, attempt->own, attempt->arena, &roster, &ignored);
    if (!err && !roster.is_foreign && (runnable_n || !definitions_n)) return true;

    attempt->pause_ms = err ? SOON_MS : WAITING_MS;
    return false;
}

static const char *renew_claims(struct attempt *attempt) {
    const char *sentence = choose_claims(attempt, attempt->own);
    if (!attempt->missing.n) return sentence;
    return may_grant(attempt->own) ? add_claims(attempt, attempt->own) : add_claims_as_registry(attempt);
}

void connect_claims_renew(struct connect_claims_timer *timer, const struct connect_worker *worker,
                          struct admin *own, const struct connect_definition *definitions, int n) {
    if (clock_mono_ms() < timer->due_ms) return;

    struct attempt attempt = begin_attempt(worker, own, &own->arena);
    int runnable_n = 0;
    for (int i = 0; i < n; i++) {
        const struct connect_plugin *plugin = connect_definition_plugin(&definitions[i]);
        runnable_n += plugin != NULL;
        if (plugin && plugin->kind == CONNECT_SINK) want_sink(&attempt, definitions[i].name);
    }

    const char *sentence = NULL;
    if ((attempt.missing.n || runnable_n) && is_taken_over(&attempt, runnable_n, n))
        sentence = renew_claims(&attempt);
    vec_free(&attempt.missing);

    uint64_t warning = sentence ? hash_bytes(sentence, strlen(sentence), 0) : 0;
    if (sentence && warning != timer->warning) LOG_WARN("connect", "%s", sentence);
    *timer = (struct connect_claims_timer){clock_mono_ms() + attempt.pause_ms, warning};
}
