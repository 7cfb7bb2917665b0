/* The operator of the cluster: moves partitions to other nodes, and sometimes cancels that; elects preferred
 * replicas; creates a topic, lets it grow, deletes it and creates it again; changes configurations. None of
 * this may break a promise. The operator does not wait: the next operation may begin while the last one is
 * under way. */
#include <stdio.h>
#include <string.h>

#include "api/add_raft_voter.h"
#include "api/alter_partition_reassignments.h"
#include "api/alter_replica_log_dirs.h"
#include "api/create_partitions.h"
#include "api/create_topics.h"
#include "api/delete_topics.h"
#include "api/elect_leaders.h"
#include "api/incremental_alter_configs.h"
#include "api/remove_raft_voter.h"
#include "base/id_list.h"
#include "base/io/clock.h"
#include "base/log.h"
#include "kafka/wire/kerr.h"
#include "node/cluster/image/image.h"
#include "sim/client.h"
#include "sim/script.h"
#include "sim/settings.h"

enum { ANSWER_MS = 8000, ROUND_MS = 50, ROUNDS_APART = 30, LIMIT = 16 << 20, PARTITIONS_MOST = 6 };
#define OWN_TOPIC "the-operators"

struct operator_client {
    struct sim_client *c;
    struct client_connection *k;
    struct arena arena;
    struct random choices;        /* seeded by the present step */
    int32_t partitions;           /* the last requested partition count of its own topic */
    const struct member *removed; /* a voter that must be added again, or NULL */
};

static uint64_t below(struct operator_client *o, uint64_t n) { return random_below(&o->choices, n); }

static int16_t call(struct operator_client *o, int16_t key, int16_t at_most, const void *request,
                    void *response) {
    if (!client_connection_is_open(o->k)) return SIM_NO_ANSWER;
    return sim_client_call(o->c, o->k, key, at_most, request, response, &o->arena, ANSWER_MS) ? SIM_NO_ANSWER
                                                                                              : KERR_NONE;
}

/* The outcome of a request in one word. Checks H13. */
static const char *outcome(struct operator_client *o, int16_t key, int16_t code) {
    return code == SIM_NO_ANSWER ? "no answer" : kerr_name(sim_client_code(o->c, key, code));
}

/* ---- partitions ---- */

/* A partition that clients or coordinators write to. */
static struct kstr some_partition(struct operator_client *o, int32_t *partition) {
    static const char *const topics[] = {CLUSTER_TOPIC,        CLUSTER_TRANSACTIONS,  CLUSTER_TOPIC,
                                         "__consumer_offsets", "__transaction_state", "__share_group_state"};
    *partition = (int32_t)below(o, 2);
    return kstr_of(topics[below(o, sizeof topics / sizeof *topics)]);
}

/* Random brokers in random order. */
static int32_t some_nodes(struct operator_client *o, int32_t least, int32_t nodes[CLUSTER_MEMBERS]) {
    int n = o->c->cluster->brokers_n;
    for (int i = 0; i < n; i++) {
        int at = (int)below(o, (uint64_t)i + 1);
        nodes[i] = nodes[at];
        nodes[at] = i + 1;
    }
    return below(o, 4) ? 3 : least + (int32_t)below(o, (uint64_t)n + 1 - (uint64_t)least);
}

/* count -1: cancels the reassignment that is under way. */
static void reassign(struct operator_client *o, struct kstr name, int32_t partition, int32_t *nodes,
                     int32_t count) {
    struct alter_partition_reassignments_request_reassignable_partition part = {
        .partition_index = partition, .replicas = nodes, .replicas_n = count};
    struct alter_partition_reassignments_request_reassignable_topic topic = {
        .name = name, .partitions = &part, .partitions_n = 1};
    struct alter_partition_reassignments_request request;
    struct alter_partition_reassignments_response response;
    alter_partition_reassignments_request_init(&request);
    request.topics = &topic;
    request.topics_n = 1;
    int16_t code = call(o, API_ALTER_PARTITION_REASSIGNMENTS, -1, &request, &response);
    if (!code) code = response.error_code;
    if (!code && response.responses_n == 1) code = response.responses[0].partitions[0].error_code;
    const char *how = outcome(o, API_ALTER_PARTITION_REASSIGNMENTS, code);
    LOG_INFO("sim", "%s %s-%d: %s", count < 0 ? "cancels the move of" : "moves", name.s, partition, how);
}

/* Where files are harmed, one damaged replica must leave two (damage.h, episodes.h). */
static void move(struct operator_client *o) {
    int32_t nodes[CLUSTER_MEMBERS], partition;
    struct kstr name = some_partition(o, &partition);
    int32_t least = kstr_is(name, CLUSTER_TOPIC) || o->c->cluster->victim ? 3 : 2;
    reassign(o, name, partition, nodes, some_nodes(o, least, nodes));
}

static void cancel(struct operator_client *o) {
    int32_t partition;
    struct kstr name = some_partition(o, &partition);
    reassign(o, name, partition, NULL, -1);
}

static void elect(struct operator_client *o) {
    struct elect_leaders_request request;
    struct elect_leaders_response response;
    elect_leaders_request_init(&request);
    request.topic_partitions_n = -1; /* all topics */
    int16_t code = call(o, API_ELECT_LEADERS, -1, &request, &response);
    const char *how = outcome(o, API_ELECT_LEADERS, code ? code : response.error_code);
    LOG_INFO("sim", "elects preferred leaders: %s", how);
}

/* Makes the victim the preferred replica of the partition, if it has one that is not being moved. */
static void prefer_victim(struct operator_client *o, const char *topic, int32_t index) {
    const struct partition *p = cluster_partition(o->c->cluster, topic, index);
    int32_t nodes[CLUSTER_MEMBERS], victim = o->c->cluster->victim->id;
    if (!p || p->adding_n || p->removing_n || p->replicas[0] == victim) return;
    if (!id_list_has(p->replicas, p->replicas_n, victim)) return;

    for (int32_t i = 0; i < p->replicas_n; i++)
        nodes[i] = p->replicas[i] == victim ? p->replicas[0] : p->replicas[i];
    nodes[0] = victim;
    reassign(o, kstr_of(topic), index, nodes, p->replicas_n);
}

static void let_victim_lead(struct operator_client *o) {
    for (int t = 0; t < WATCH_TOPICS; t++)
        for (int32_t p = 0; p < HISTORY_PARTITIONS; p++)
            if (!below(o, 4)) prefer_victim(o, watch_topics[t], p);
    elect(o);
}

/* ---- topics ---- */

static void create(struct operator_client *o) {
    struct create_topics_request_creatable_topic topic;
    struct create_topics_request request;
    struct create_topics_response response;
    create_topics_request_creatable_topic_init(&topic);
    topic.name = KSTR(OWN_TOPIC);
    topic.num_partitions = o->partitions = 1;
    topic.replication_factor = -1;
    create_topics_request_init(&request);
    request.topics = &topic;
    request.topics_n = 1;
    int16_t code = call(o, API_CREATE_TOPICS, -1, &request, &response);
    if (!code && response.topics_n == 1) code = response.topics[0].error_code;
    const char *how = outcome(o, API_CREATE_TOPICS, code);
    LOG_INFO("sim", "creates " OWN_TOPIC ": %s", how);
}

static void delete (struct operator_client *o) {
    struct delete_topics_request request;
    struct delete_topics_response response;
    struct kstr name = KSTR(OWN_TOPIC);
    delete_topics_request_init(&request);
    request.topic_names = &name;
    request.topic_names_n = 1;
    request.timeout_ms = ANSWER_MS;
    int16_t code = call(o, API_DELETE_TOPICS, 5, &request, &response);
    if (!code && response.responses_n == 1) code = response.responses[0].error_code;
    const char *how = outcome(o, API_DELETE_TOPICS, code);
    LOG_INFO("sim", "deletes " OWN_TOPIC ": %s", how);
    create(o);
}

/* Adds partitions to its own topic, or to the one that clients use. These stay empty. */
static void grow(struct operator_client *o) {
    bool own = below(o, 3) || o->c->cluster->linked; /* `reverse` refuses a source that has grown since */
    struct create_partitions_request_create_partitions_topic topic = {
        .name = kstr_of(own ? OWN_TOPIC : CLUSTER_TOPIC), .assignments_n = -1};
    struct create_partitions_request request;
    struct create_partitions_response response;
    topic.count = own ? ++o->partitions : o->c->cluster->partitions + 1 + (int32_t)below(o, 2);
    if (topic.count > PARTITIONS_MOST) return;
    create_partitions_request_init(&request);
    request.topics = &topic;
    request.topics_n = 1;
    request.timeout_ms = ANSWER_MS;
    int16_t code = call(o, API_CREATE_PARTITIONS, -1, &request, &response);
    if (!code && response.results_n == 1) code = response.results[0].error_code;
    const char *how = outcome(o, API_CREATE_PARTITIONS, code);
    LOG_INFO("sim", "%s gets %d partitions: %s", topic.name.s, topic.count, how);
}

/* ---- nodes ---- */

/* Moves a replica to another log directory of its node. */
static void change_directory(struct operator_client *o) {
    struct alter_replica_log_dirs_request_alter_replica_log_dir_topic topic = {.partitions_n = 1};
    struct alter_replica_log_dirs_request_alter_replica_log_dir dir = {.topics = &topic, .topics_n = 1};
    struct alter_replica_log_dirs_request request = {.dirs = &dir, .dirs_n = 1};
    struct alter_replica_log_dirs_response response;
    int32_t partition;
    const char *path = member_dir((int)below(o, (uint64_t)o->c->cluster->dirs_n));
    dir.path = kstr_of(path);
    topic.name = some_partition(o, &partition);
    topic.partitions = &partition;
    int16_t code = call(o, API_ALTER_REPLICA_LOG_DIRS, -1, &request, &response);
    if (!code && response.results_n == 1) code = response.results[0].partitions[0].error_code;
    const char *how = outcome(o, API_ALTER_REPLICA_LOG_DIRS, code);
    LOG_INFO("sim", "%s-%d to %s: %s", topic.name.s, partition, path, how);
}

static void remove_voter(struct operator_client *o) {
    const struct cluster *c = o->c->cluster;
    const struct member *m = &c->members[c->members_n - 1 - (int)below(o, (uint64_t)c->controllers_n)];
    struct remove_raft_voter_request request = {
        .cluster_id = KSTR_NULL, .voter_id = m->id, .voter_directory_id = m->directory};
    struct remove_raft_voter_response response;
    int16_t code = call(o, API_REMOVE_RAFT_VOTER, -1, &request, &response);
    const char *how = outcome(o, API_REMOVE_RAFT_VOTER, code ? code : response.error_code);
    LOG_INFO("sim", "removes voter %d: %s", m->id, how);
    o->removed = m;
}

static void add_voter(struct operator_client *o) {
    const struct member *m = o->removed;
    struct add_raft_voter_request_listener listener = {
        .name = KSTR("CONTROLLER"), .host = kstr_of(m->name), .port = CONTROLLER_PORT};
    struct add_raft_voter_request request = {.cluster_id = KSTR_NULL,
                                             .timeout_ms = ANSWER_MS,
                                             .voter_id = m->id,
                                             .voter_directory_id = m->directory,
                                             .listeners = &listener,
                                             .listeners_n = 1,
                                             .ack_when_committed = below(o, 2)};
    struct add_raft_voter_response response;
    int16_t code = call(o, API_ADD_RAFT_VOTER, -1, &request, &response);
    if (!code) code = response.error_code;
    const char *how = outcome(o, API_ADD_RAFT_VOTER, code);
    LOG_INFO("sim", "adds voter %d: %s", m->id, how);
    if (!code || code == KERR_DUPLICATE_VOTER) o->removed = NULL;
}

/* Some removed voters also come back on their own (controller.quorum.auto.join.enable). */
static void change_voters(struct operator_client *o) {
    if (o->removed && below(o, 3))
        add_voter(o);
    else
        remove_voter(o);
}

/* ---- configurations ---- */

static void configure(struct operator_client *o) {
    static const struct {
        int8_t type;
        const char *resource, *name, *values[3];
    } configs[] = {
        {CONFIG_TOPIC, CLUSTER_TOPIC, "segment.ms", {"500", "3000", "60000"}},
        {CONFIG_TOPIC, CLUSTER_TOPIC, "index.interval.bytes", {"0", "300", "4096"}},
        {CONFIG_TOPIC, CLUSTER_TOPIC, "compression.type", {"producer", "lz4", "zstd"}},
        {CONFIG_TOPIC,
         CLUSTER_TOPIC,
         "message.timestamp.type",
         {"CreateTime", "LogAppendTime", "CreateTime"}},
        {CONFIG_TOPIC, CLUSTER_TOPIC, "min.insync.replicas", {"2", "3", "2"}},
        {CONFIG_TOPIC, CLUSTER_TRANSACTIONS, "min.insync.replicas", {"2", "3", "2"}},
        {CONFIG_BROKER, "", "num.replica.fetchers", {"1", "2", "3"}},
        {CONFIG_BROKER, "", "num.network.threads", {"1", "2", "3"}},
        {CONFIG_BROKER, "", "log.cleaner.threads", {"1", "2", "1"}},
    };
    size_t i = below(o, sizeof configs / sizeof *configs);
    struct incremental_alter_configs_request_alterable_config config = {
        .name = kstr_of(configs[i].name), .value = kstr_of(configs[i].values[below(o, 3)])};
    struct incremental_alter_configs_request_alter_configs_resource resource = {
        .resource_type = configs[i].type,
        .resource_name = kstr_of(configs[i].resource),
        .configs = &config,
        .configs_n = 1};
    struct incremental_alter_configs_request request = {.resources = &resource, .resources_n = 1};
    struct incremental_alter_configs_response response;
    int16_t code = call(o, API_INCREMENTAL_ALTER_CONFIGS, -1, &request, &response);
    if (!code && response.responses_n == 1) code = response.responses[0].error_code;
    const char *how = outcome(o, API_INCREMENTAL_ALTER_CONFIGS, code);
    LOG_INFO("sim", "%s %s=%s: %s", configs[i].resource, config.name.s, config.value.s, how);
}

/* ---- its life ---- */

struct operation {
    struct step_kind kind;
    void (*perform)(struct operator_client *o);
};

void sim_operator(struct sim_client *c) {
    const struct cluster *cluster = c->cluster;
    bool changes_voters = cluster->dynamic_voters && !cluster->victim; /* the victim could be needed */
    const struct operation operations[] = {
        {{"reassign", 5}, move},
        {{"cancel-reassignment", 2}, cancel},
        {{"elect", 1}, elect},
        {{"recreate-topic", 1}, delete},
        {{"add-partitions", 1}, grow},
        {{"configure", 3}, configure},
        {{"change-directory", cluster->dirs_n > 1 ? 4 : 0}, change_directory},
        {{"change-voters", changes_voters ? 5 : 0}, change_voters},
        {{"let-victim-lead", cluster->victim ? 15 : 0}, let_victim_lead},
    };
    struct sim_actor actor = {ACTOR_TABLE(operations), .nodes = cluster->brokers_n, .one_in = ROUNDS_APART};
    struct operator_client o = {.c = c};
    sim_client_init_actor(c, &actor);

    for (; !cluster->finishing; clock_sleep_ms(ROUND_MS)) {
        int broker;
        const struct operation *operation =
            cluster->ready ? sim_actor_poll(&actor, &broker, &o.choices) : NULL;
        o.k = operation ? sim_client_connect(c, broker) : NULL;
        if (!o.k) continue;

        arena_init(&o.arena, LIMIT);
        operation->perform(&o);
        arena_free(&o.arena);
        c->cluster->history.operations++;
    }
}
