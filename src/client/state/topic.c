#include "client/state/topic.h"

#include <string.h>

#include "api/describe_cluster.h"
#include "base/assert.h"
#include "client/admin/access/enforcement.h"
#include "client/admin/configs.h"
#include "client/admin/send.h"
#include "kafka/wire/acl.h"
#include "kafka/wire/kerr.h"

#define POLICY "cleanup.policy"
#define MIN_IN_SYNC "min.insync.replicas"
#define FLUSH "flush.messages"
#define UNCLEAN "unclean.leader.election.enable"

enum {
    REPLICAS = 3,
    DYNAMIC_TOPIC_CONFIG = 1, /* ConfigEntry.ConfigSource */
    ALTER_MS = 2000,          /* a change of the state does not wait long for a controller that is down */
};

static bool needs_two_in_sync(const struct state_topic *topic, int32_t replicas) {
    return replicas >= REPLICAS && !topic->prefers_availability;
}

static bool needs_flush(const struct state_topic *topic, int32_t replicas) {
    return replicas < REPLICAS && !topic->is_never_flushed;
}

static bool is_renamed(const struct state_topic *topic) {
    return topic->name && !state_topic_find(kstr_of(topic->name));
}

/* ---- creating ---- */

/* value NULL: the cluster's default. */
static void plan_config(struct state_creation *creation, const char *name, const char *value) {
    if (!value) return;

    ASSERT((size_t)creation->topic.configs_n < sizeof creation->configs / sizeof *creation->configs);
    creation->configs[creation->topic.configs_n++] =
        (struct create_topics_request_creatable_topic_config){kstr_of(name), kstr_of(value)};
}

void state_topic_plan(const struct state_topic *topic, int32_t brokers, struct state_creation *out) {
    int16_t replicas = (int16_t)(brokers < REPLICAS ? brokers : REPLICAS);
    out->topic = (struct create_topics_request_creatable_topic){.name = kstr_of(topic->name),
                                                                .num_partitions = 1,
                                                                .replication_factor = replicas,
                                                                .configs = out->configs};

    plan_config(out, POLICY, "compact");
    plan_config(out, UNCLEAN, "false");
    plan_config(out, MIN_IN_SYNC, needs_two_in_sync(topic, replicas) ? "2" : "1");
    if (needs_flush(topic, replicas)) plan_config(out, FLUSH, "1");

    plan_config(out, "max.message.bytes", topic->max_message_bytes);
    plan_config(out, "segment.bytes", topic->segment_bytes);
    /* A cluster's default could undo the effect of small segments. */
    if (topic->segment_bytes) plan_config(out, "min.compaction.lag.ms", "0");
    if (is_renamed(topic)) plan_config(out, STATE_MARK_KEY, STATE_MARK_VALUE);
}

int16_t state_topic_create(const struct state_topic *topic, struct admin *admin,
                           struct state_message *message) {
    struct describe_cluster_request all_brokers;
    struct describe_cluster_response cluster;
    describe_cluster_request_init(&all_brokers);
    all_brokers.include_fenced_brokers = true;
    if (admin_send(admin, API_DESCRIBE_CLUSTER, &all_brokers, &cluster))
        return state_fail(message, admin, KERR_NETWORK_EXCEPTION, "create", topic->name);

    struct state_creation creation;
    state_topic_plan(topic, cluster.brokers_n, &creation);
    struct create_topics_request request = {
        .topics = &creation.topic, .topics_n = 1, .timeout_ms = admin->timeout_ms};
    struct create_topics_response response;
    if (admin_send(admin, API_CREATE_TOPICS, &request, &response) || response.topics_n != 1)
        return state_fail(message, admin, KERR_NETWORK_EXCEPTION, "create", topic->name);

    int16_t code = response.topics->error_code;
    if (!code || code == KERR_TOPIC_ALREADY_EXISTS) return 0;
    return state_say(message, code, "cannot create the topic %s: %s (%s)", topic->name,
                     admin_error_text(admin, code, response.topics->error_message), kerr_name(code));
}

/* ---- looking at a topic that exists ---- */

struct facts {
    int32_t brokers, partitions;
    int32_t replicas, in_sync; /* the fewest of any partition */
    bool may_alter;
    const struct describe_configs_response_describe_configs_result *configs; /* NULL: they are hidden */
};

/* A configuration that breaks rule 3 or 4. */
struct weakness {
    const char *name, *wanted;
    const char *risk; /* what can lose an acknowledged change */
    bool is_fixable;  /* nobody has chosen it for this topic, and the topic stays writable */
};

static int16_t describe_partitions(const struct state_topic *topic, struct admin *admin, struct facts *facts,
                                   bool *may_describe) {
    struct metadata_request_metadata_request_topic name = {.name = kstr_of(topic->name)};
    struct metadata_request request = {
        .topics = &name, .topics_n = 1, .include_topic_authorized_operations = true};
    struct metadata_response response;
    if (admin_send(admin, API_METADATA, &request, &response)) return KERR_NETWORK_EXCEPTION;
    if (response.topics_n != 1) return KERR_UNKNOWN_SERVER_ERROR;
    if (response.topics->error_code) return response.topics->error_code;

    *facts = (struct facts){response.brokers_n, response.topics->partitions_n, INT32_MAX, INT32_MAX};
    for (int32_t i = 0; i < facts->partitions; i++) {
        const struct metadata_response_metadata_response_partition *one = &response.topics->partitions[i];
        if (one->replica_nodes_n < facts->replicas) facts->replicas = one->replica_nodes_n;
        if (one->isr_nodes_n < facts->in_sync) facts->in_sync = one->isr_nodes_n;
    }

    /* A request that is sure to be denied is not sent, because the brokers would log it. INT32_MIN: the
     * broker is too old to report rights. */
    int32_t rights = response.topics->topic_authorized_operations;
    *may_describe = rights == INT32_MIN || rights & 1 << ACL_DESCRIBE_CONFIGS;
    facts->may_alter = rights != INT32_MIN && rights & 1 << ACL_ALTER_CONFIGS;
    return 0;
}

static int16_t gather_facts(const struct state_topic *topic, struct admin *admin, struct facts *facts) {
    bool may_describe;
    int16_t code = describe_partitions(topic, admin, facts, &may_describe);
    if (code || !may_describe) return code;

    struct describe_configs_response response;
    if (config_try(admin, CONFIG_TOPIC, (struct kstr[]){kstr_of(topic->name)}, 1, false, &response))
        return KERR_NETWORK_EXCEPTION;
    if (response.results_n == 1 && !response.results->error_code) facts->configs = response.results;
    return 0;
}

/* Null: it is not known. is_own may be NULL. */
static struct kstr config_value(const struct facts *facts, const char *name, bool *is_own) {
    for (int32_t i = 0; facts->configs && i < facts->configs->configs_n; i++) {
        const typeof(*facts->configs->configs) *config = &facts->configs->configs[i];
        if (!kstr_is(config->name, name)) continue;

        if (is_own) *is_own = config->config_source == DYNAMIC_TOPIC_CONFIG;
        return config->value;
    }
    return KSTR_NULL;
}

/* Returns how many it has found. */
static int find_weaknesses(const struct state_topic *topic, const struct facts *facts,
                           struct weakness out[2]) {
    bool flush_is_own = false, in_sync_is_own = false, unclean_is_own = false;
    struct kstr flush = config_value(facts, FLUSH, &flush_is_own);
    bool is_one_enough = kstr_is(config_value(facts, MIN_IN_SYNC, &in_sync_is_own), "1");
    bool is_unflushed = flush.len > 0 && !kstr_is(flush, "1");
    int n = 0;

    /* A topic that has been given more replicas since its creation is still flushed, which is enough. */
    if (needs_two_in_sync(topic, facts->replicas) && is_one_enough && is_unflushed)
        out[n++] = (struct weakness){MIN_IN_SYNC, "2", "the crash of one broker",
                                     !in_sync_is_own && facts->in_sync >= 2};
    else if (needs_flush(topic, facts->replicas) && is_unflushed)
        out[n++] = (struct weakness){FLUSH, "1", "a power cut", !flush_is_own};

    if (facts->replicas > 1 && kstr_is(config_value(facts, UNCLEAN, &unclean_is_own), "true"))
        out[n++] = (struct weakness){UNCLEAN, "false", "an unclean election", !unclean_is_own};
    return n;
}

static int16_t check_layout(const struct state_topic *topic, const struct facts *facts,
                            struct state_message *message) {
    if (topic->partitions == STATE_PARTITION_ONLY && facts->partitions > 1)
        return state_say(message, KERR_INVALID_PARTITIONS, "the topic %s must have one partition, and has %d",
                         topic->name, facts->partitions);

    struct kstr policy = config_value(facts, POLICY, NULL);
    if (policy.len <= 0 || !memmem(policy.s, (size_t)policy.len, "delete", strlen("delete"))) return 0;
    return state_say(message, KERR_INVALID_CONFIG,
                     "the topic %s has " POLICY "=%.*s, so retention will delete the state that it holds. "
                     "Run: ottla config set topic %s " POLICY "=compact",
                     topic->name, policy.len, policy.s, topic->name);
}

static bool try_fix(const struct state_topic *topic, struct admin *admin, const struct weakness *weakness) {
    config_change change = {kstr_of(weakness->name), CONFIG_SET, kstr_of(weakness->wanted)};
    config_resource resource = {CONFIG_TOPIC, kstr_of(topic->name), &change, 1};
    struct incremental_alter_configs_request request = {.resources = &resource, .resources_n = 1};
    struct incremental_alter_configs_response response;

    return !admin_send_within(admin, ALTER_MS, API_INCREMENTAL_ALTER_CONFIGS, &request, &response) &&
           response.responses_n == 1 && !response.responses->error_code;
}

/* Nobody has asked for the change, and it can make writes slower or refuse them. So the user hears of it,
 * before whatever the message holds. */
static void report_fixed(const struct state_topic *topic, const struct weakness *weakness,
                         struct state_message *message) {
    struct state_message rest = *message;
    state_say(message, 0, "the topic %s has been given %s=%s, so that %s loses no acknowledged change%s%s",
              topic->name, weakness->name, weakness->wanted, weakness->risk, *rest.text ? "; also, " : "",
              rest.text);
}

/* Puts the worst that is left into the message. The next check names the next one. */
static void check_durability(const struct state_topic *topic, struct admin *admin, const struct facts *facts,
                             bool may_fix, struct state_message *message) {
    struct weakness weaknesses[2];
    bool is_fixed[2];
    int n = find_weaknesses(topic, facts, weaknesses);
    for (int i = n; i--;) {
        const struct weakness *weakness = &weaknesses[i];
        is_fixed[i] = may_fix && weakness->is_fixable && facts->may_alter && try_fix(topic, admin, weakness);
        if (is_fixed[i]) continue;

        state_say(message, 0,
                  "%s can lose acknowledged changes of the topic %s. Run: ottla config set topic %s %s=%s",
                  weakness->risk, topic->name, topic->name, weakness->name, weakness->wanted);
    }

    /* New replicas copy data, so that is left to the operator. */
    int32_t wanted = facts->brokers < REPLICAS ? facts->brokers : REPLICAS;
    if (facts->replicas < wanted)
        state_say(message, 0,
                  "the topic %s has only %d of %d replicas, so a broker that fails can take its state away. "
                  "Run: ottla reassign apply $(ottla reassign propose -r %d %s)",
                  topic->name, facts->replicas, wanted, wanted, topic->name);

    for (int i = n; i--;)
        if (is_fixed[i]) report_fixed(topic, &weaknesses[i], message);
}

int16_t state_topic_mark(const struct state_topic *topic, struct admin *admin,
                         struct state_message *message) {
    *message->text = 0;
    if (!is_renamed(topic)) return 0;

    struct facts facts;
    int16_t code = gather_facts(topic, admin, &facts);
    if (code == KERR_UNKNOWN_TOPIC_OR_PARTITION) return 0;
    if (code) return state_fail(message, admin, code, "check", topic->name);
    if (kstr_is(config_value(&facts, STATE_MARK_KEY, NULL), STATE_MARK_VALUE)) return 0;

    if (facts.may_alter && try_fix(topic, admin, &(struct weakness){STATE_MARK_KEY, STATE_MARK_VALUE}))
        return state_say(message, 0,
                         "the topic %s has been given " STATE_MARK_KEY "=" STATE_MARK_VALUE
                         ", which tells backups and links that it holds the state of connectors",
                         topic->name);
    return state_say(message, KERR_INVALID_CONFIG,
                     "backups and links may take %s for an ordinary topic, and copy any passwords in it. "
                     "To mark it, %srun: ottla config set topic %s " STATE_MARK_KEY "=" STATE_MARK_VALUE,
                     topic->name,
                     facts.configs ? "" : "grant the connectors' login DescribeConfigs on it, and ",
                     topic->name);
}

int16_t state_topic_inspect(const struct state_topic *topic, struct admin *admin,
                            struct state_message *message) {
    struct facts facts;
    *message->text = 0;
    int16_t code = gather_facts(topic, admin, &facts);
    if (code) return state_fail(message, admin, code, "check", topic->name);

    code = check_layout(topic, &facts, message);
    if (!code) check_durability(topic, admin, &facts, false, message);
    return code;
}

int16_t state_topic_prepare(const struct state_topic *topic, struct admin *admin,
                            struct state_message *message) {
    struct facts facts;
    *message->text = 0;
    int16_t code = gather_facts(topic, admin, &facts);
    if (code == KERR_UNKNOWN_TOPIC_OR_PARTITION) {
        code = state_topic_create(topic, admin, message);
        const char *exposure = code ? NULL : enforcement_check_topic(admin, topic->name);
        if (exposure) state_say(message, 0, "%s", exposure);
        return code;
    }
    if (code) return state_fail(message, admin, code, "check", topic->name);

    code = check_layout(topic, &facts, message);
    if (!code) check_durability(topic, admin, &facts, true, message);
    return code == KERR_INVALID_CONFIG && topic->survives_retention ? 0 : code;
}
