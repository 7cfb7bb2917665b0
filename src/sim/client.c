#include "sim/client.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/create_topics.h"
#include "api/fetch.h"
#include "api/find_coordinator.h"
#include "api/init_producer_id.h"
#include "api/list_offsets.h"
#include "api/metadata.h"
#include "api/offset_commit.h"
#include "api/offset_fetch.h"
#include "api/produce.h"
#include "base/assert.h"
#include "base/io/clock.h"
#include "base/io/sim/sim_host.h"
#include "base/log.h"
#include "kafka/wire/kerr.h"
#include "sim/script.h"

enum {
    CONNECT_MS = 3000,
    ANSWER_MS = 6000,
    CONFIGS_MAX = 8,
    MAX_RESPONSE = 64 << 20,
    RETRY_MS = 300,
    NO_ID_MS = 200,
    HELD_MS = 50
};
enum { CONSUMER_ID = -1, DEBUGGING_ID = -2 }; /* replica ids in requests */

static void disconnect(struct sim_client *c) {
    for (int i = 0; i < c->site->members_n; i++) client_connection_close(&c->connections[i]);
    for (int i = 0; i < HISTORY_PARTITIONS; i++) c->leaders[i] = -1;
}

static void *run(void *arg) {
    struct sim_client *c = arg;
    c->run(c);
    disconnect(c);
    if (c->roams) c->cluster->linked->busy--;
    c->cluster->clients--;
    return NULL;
}

void sim_client_start(struct sim_client *c, struct cluster *cluster, const char *kind, int number,
                      void (*run_client)(struct sim_client *c)) {
    *c = (struct sim_client){
        .cluster = cluster, .site = cluster, .number = number, .run = run_client, .topic = CLUSTER_TOPIC};
    snprintf(c->name, sizeof c->name, "%s-%s%d", cluster->name, kind, number);
    random_seed(&c->random, sim_draw(cluster->sim));
    for (int i = 0; i < HISTORY_PARTITIONS; i++) c->leaders[i] = -1;
    for (int i = 0; i < cluster->members_n; i++)
        client_connection_init(&c->connections[i], c->name, MAX_RESPONSE, cluster->secured.client);
    c->roams = cluster->linked && run_client != sim_director && run_client != sim_operator;
    if (c->roams) {
        c->site = cluster->linked->active;
        c->moves = cluster->linked->moves;
        cluster->linked->busy++;
    }
    cluster->clients++;
    c->host = sim_host_add(cluster->sim, c->name, NULL);
    sim_host_start(c->host, kind, run, c);
}

void sim_client_init_actor(struct sim_client *c, struct sim_actor *actor) {
    actor->name = c->name;
    sim_actor_begin(actor, c->cluster->script, random_u64(&c->random));
}

uint64_t sim_client_below(struct sim_client *c, uint64_t n) { return random_below(&c->random, n); }

void sim_client_pause(struct sim_client *c, int most_ms) {
    clock_sleep_ms((int)sim_client_below(c, (uint64_t)most_ms) + 1);
}

void sim_client_go_to(struct sim_client *c, struct cluster *site) {
    if (site != c->site) disconnect(c);
    c->site = site;
}

bool sim_client_rest(struct sim_client *c, int most_ms) {
    struct linked *l = c->roams ? c->cluster->linked : NULL;
    if (l) l->busy--;
    if (most_ms) sim_client_pause(c, most_ms);
    if (!l) return false;

    while (l->held) clock_sleep_ms(HELD_MS);
    l->busy++;
    if (c->moves == l->moves) return false;
    c->moves = l->moves;
    disconnect(c);
    c->site = l->active;
    return true;
}

struct client_connection *sim_client_connect(struct sim_client *c, int member) {
    struct client_connection *k = &c->connections[member];
    struct client_address to = {.port = CLUSTER_PORT};
    if (client_connection_is_open(k)) return k;
    snprintf(to.host, sizeof to.host, "%s", c->site->members[member].name);
    c->opened[member]++;
    if (!client_connection_open(k, &to, clock_mono_ms() + CONNECT_MS)) return k;
    LOG_INFO("sim", "no connection: %s", k->why);
    client_connection_close(k);
    sim_client_pause(c, RETRY_MS);
    return NULL;
}

struct client_connection *sim_client_any(struct sim_client *c) {
    return sim_client_connect(c, (int)sim_client_below(c, (uint64_t)c->cluster->brokers_n));
}

int sim_client_call(struct sim_client *c, struct client_connection *k, int16_t key, int16_t at_most,
                    const void *request, void *response, struct arena *a, int ms) {
    int version = client_version(k, key, at_most);
    int err = version;
    if (version >= 0)
        err = client_exchange(k, key, (int16_t)version, request, response, a, clock_mono_ms() + ms);
    if (err < 0) {
        LOG_INFO("sim", "call %d: %s", key, k->why);
        client_connection_close(k);
    }
    return err < 0 ? err : 0;
}

int16_t sim_client_code(struct sim_client *c, int16_t key, int16_t code) {
    if (code == KERR_UNKNOWN_SERVER_ERROR)
        client_history_broken(&c->cluster->history, "H13: %s: call %d is answered %s", c->name, key,
                              kerr_name(code));
    return code;
}

/* ---- who leads ---- */

static void keep_leaders(struct sim_client *c, const struct metadata_response *r) {
    if (r->topics_n != 1) return;
    const struct metadata_response_metadata_response_topic *t = &r->topics[0];
    for (int32_t i = 0; i < t->partitions_n; i++) {
        int32_t p = t->partitions[i].partition_index, leader = t->partitions[i].leader_id;
        if (p >= HISTORY_PARTITIONS) continue;
        c->leaders[p] = leader > 0 ? leader - 1 : -1;
        c->epochs[p] = t->partitions[i].leader_epoch;
    }
}

static void ask_leaders(struct sim_client *c) {
    struct client_connection *k = sim_client_any(c);
    struct metadata_request_metadata_request_topic topic;
    struct metadata_request request;
    struct metadata_response response;
    struct arena a;
    if (!k) return;
    arena_init(&a, MAX_RESPONSE);
    metadata_request_metadata_request_topic_init(&topic);
    topic.name = kstr_of(c->topic);
    metadata_request_init(&request);
    request.topics = &topic;
    request.topics_n = 1;
    request.allow_auto_topic_creation = false;
    if (!sim_client_call(c, k, API_METADATA, 9, &request, &response, &a, CONNECT_MS))
        keep_leaders(c, &response);
    arena_free(&a);
}

struct client_connection *sim_client_leader(struct sim_client *c, int32_t partition) {
    if (c->leaders[partition] < 0) ask_leaders(c);
    if (c->leaders[partition] < 0) {
        sim_client_pause(c, RETRY_MS);
        return NULL;
    }
    return sim_client_connect(c, c->leaders[partition]);
}

struct client_connection *sim_client_replica(struct sim_client *c, int32_t partition, bool anywhere,
                                             int *member) {
    struct client_connection *k = sim_client_leader(c, partition);
    *member = c->leaders[partition];
    if (!k || !anywhere || sim_client_below(c, 4)) return k;
    *member = (int)sim_client_below(c, (uint64_t)c->cluster->brokers_n);
    return sim_client_connect(c, *member);
}

void sim_client_forget(struct sim_client *c, int32_t partition) { c->leaders[partition] = -1; }

/* ---- the topic ---- */

static bool create(struct sim_client *c, struct client_connection *k, const char *name, int32_t partitions,
                   const char *const *configs) {
    struct create_topics_request_creatable_topic_config pairs[CONFIGS_MAX];
    struct create_topics_request_creatable_topic topic;
    struct create_topics_request request;
    struct create_topics_response response;
    struct arena a;
    arena_init(&a, MAX_RESPONSE);
    create_topics_request_creatable_topic_init(&topic);
    topic.name = kstr_of(name);
    topic.num_partitions = partitions;
    topic.replication_factor = (int16_t)(c->cluster->brokers_n < 3 ? c->cluster->brokers_n : 3);
    for (topic.configs = pairs; configs && *configs; configs++) {
        const char *sign = strchr(*configs, '=');
        ASSERT(topic.configs_n < CONFIGS_MAX);
        pairs[topic.configs_n].name = (struct kstr){.s = *configs, .len = (int32_t)(sign - *configs)};
        pairs[topic.configs_n++].value = kstr_of(sign + 1);
    }
    create_topics_request_init(&request);
    request.topics = &topic;
    request.topics_n = 1;
    int err = sim_client_call(c, k, API_CREATE_TOPICS, -1, &request, &response, &a, CONNECT_MS);
    bool answered = !err && response.topics_n == 1;
    int16_t code =
        answered ? sim_client_code(c, API_CREATE_TOPICS, response.topics[0].error_code) : SIM_NO_ANSWER;
    arena_free(&a);
    return code == KERR_NONE || code == KERR_TOPIC_ALREADY_EXISTS;
}

void sim_client_create(struct sim_client *c, const char *name, int32_t partitions,
                       const char *const *configs) {
    for (;;) {
        struct client_connection *k = sim_client_any(c);
        if (k && create(c, k, name, partitions, configs)) return;
        sim_client_pause(c, RETRY_MS);
    }
}

void sim_creator(struct sim_client *c) {
    static const char *const local_sizes[] = {"local.retention.bytes=0", "local.retention.bytes=30000",
                                              "local.retention.bytes=300000"};
    const char *configs[4] = {0}, **next = configs;
    if (c->cluster->tiered.store) {
        *next++ = "remote.storage.enable=true";
        *next++ = local_sizes[sim_client_below(c, 3)];
    }
    if (c->cluster->linked && !c->cluster->flushes) *next = "flush.messages=1000000000";
    sim_client_create(c, CLUSTER_TOPIC, c->cluster->partitions, configs);
    c->cluster->ready = true;
}

int sim_client_coordinator(struct sim_client *c, const char *key, bool transactions) {
    int member = (int)sim_client_below(c, (uint64_t)c->cluster->brokers_n), found = -1;
    struct client_connection *k = sim_client_connect(c, member);
    struct find_coordinator_request request;
    struct find_coordinator_response response;
    struct arena a;
    if (!k) return -1;
    arena_init(&a, MAX_RESPONSE);
    find_coordinator_request_init(&request);
    request.key = kstr_of(key);
    request.key_type = transactions;
    if (!sim_client_call(c, k, API_FIND_COORDINATOR, 3, &request, &response, &a, CONNECT_MS) &&
        !sim_client_code(c, API_FIND_COORDINATOR, response.error_code) && response.node_id > 0)
        found = response.node_id - 1;
    else
        sim_client_pause(c, RETRY_MS);
    arena_free(&a);
    return found;
}

/* ---- records ---- */

bool sim_client_producer_id(struct sim_client *c, int64_t *id) {
    struct client_connection *k = sim_client_any(c);
    struct init_producer_id_request request;
    struct init_producer_id_response response;
    struct arena a;
    if (!k) return false;

    arena_init(&a, MAX_RESPONSE);
    init_producer_id_request_init(&request);
    request.transactional_id = KSTR_NULL;
    int err = sim_client_call(c, k, API_INIT_PRODUCER_ID, -1, &request, &response, &a, ANSWER_MS);
    arena_free(&a);
    if (err || sim_client_code(c, API_INIT_PRODUCER_ID, response.error_code)) {
        sim_client_pause(c, NO_ID_MS);
        return false;
    }
    *id = response.producer_id;
    return true;
}

int16_t sim_client_produce(struct sim_client *c, struct client_connection *k, int32_t partition,
                           uint8_t *batch, size_t size, int64_t *offset) {
    struct produce_request_partition_produce_data part = {.index = partition,
                                                          .records = {.p = batch, .len = (int32_t)size}};
    struct produce_request_topic_produce_data topic = {
        .name = kstr_of(c->topic), .partition_data = &part, .partition_data_n = 1};
    struct produce_request request = {.transactional_id = KSTR_NULL,
                                      .acks = -1,
                                      .timeout_ms = ANSWER_MS,
                                      .topic_data = &topic,
                                      .topic_data_n = 1};
    struct produce_response response;
    struct arena a;
    int16_t code = SIM_NO_ANSWER;

    arena_init(&a, MAX_RESPONSE);
    if (!sim_client_call(c, k, API_PRODUCE, 12, &request, &response, &a, ANSWER_MS) &&
        response.responses_n == 1 && response.responses[0].partition_responses_n == 1) {
        code = sim_client_code(c, API_PRODUCE, response.responses[0].partition_responses->error_code);
        *offset = response.responses[0].partition_responses->base_offset;
    }
    arena_free(&a);
    return code;
}

static int16_t list_offset(struct sim_client *c, struct client_connection *k, int32_t replica_id,
                           int32_t partition, int64_t timestamp, int64_t *offset) {
    struct list_offsets_request_list_offsets_partition part = {
        .partition_index = partition, .current_leader_epoch = c->epochs[partition], .timestamp = timestamp};
    struct list_offsets_request_list_offsets_topic topic = {
        .name = kstr_of(c->topic), .partitions = &part, .partitions_n = 1};
    struct list_offsets_request request = {
        .replica_id = replica_id, .topics = &topic, .topics_n = 1, .timeout_ms = ANSWER_MS / 2};
    struct list_offsets_response response;
    struct arena a;
    int16_t code = SIM_NO_ANSWER;

    arena_init(&a, MAX_RESPONSE);
    if (!sim_client_call(c, k, API_LIST_OFFSETS, 10, &request, &response, &a, ANSWER_MS) &&
        response.topics_n == 1 && response.topics[0].partitions_n == 1) {
        code = sim_client_code(c, API_LIST_OFFSETS, response.topics[0].partitions->error_code);
        *offset = response.topics[0].partitions->offset;
    }
    arena_free(&a);
    return code;
}

int16_t sim_client_list_offset(struct sim_client *c, struct client_connection *k, int32_t partition,
                               int64_t timestamp, int64_t *offset) {
    return list_offset(c, k, CONSUMER_ID, partition, timestamp, offset);
}

int16_t sim_client_list_offset_of_replica(struct sim_client *c, struct client_connection *k,
                                          int32_t partition, int64_t timestamp, int64_t *offset) {
    return list_offset(c, k, DEBUGGING_ID, partition, timestamp, offset);
}

const struct fetch_response_partition_data *sim_client_fetch_committed(struct sim_client *c,
                                                                       struct client_connection *k,
                                                                       int32_t partition, int64_t offset,
                                                                       struct arena *a) {
    struct fetch_request_fetch_partition part;
    fetch_request_fetch_partition_init(&part);
    part.partition = partition;
    part.fetch_offset = offset;
    part.partition_max_bytes = 4096;

    struct fetch_request_fetch_topic topic = {
        .topic = kstr_of(c->topic), .partitions = &part, .partitions_n = 1};
    struct fetch_request request;
    fetch_request_init(&request);
    request.isolation_level = 1;
    request.topics = &topic;
    request.topics_n = 1;

    struct fetch_response response;
    if (!k || sim_client_call(c, k, API_FETCH, 12, &request, &response, a, ANSWER_MS) ||
        sim_client_code(c, API_FETCH, response.error_code) || response.responses_n != 1)
        return NULL;
    const struct fetch_response_partition_data *r = response.responses[0].partitions;
    return sim_client_code(c, API_FETCH, r->error_code) ? NULL : r;
}

/* ---- offsets ---- */

int16_t sim_client_commit(struct sim_client *c, struct client_connection *k, const struct sim_member *m,
                          int32_t partition, int64_t offset, int ms) {
    struct offset_commit_request_offset_commit_request_partition part;
    struct offset_commit_request_offset_commit_request_topic topic;
    struct offset_commit_request request;
    struct offset_commit_response response;
    struct arena a;
    int16_t code = SIM_NO_ANSWER;
    offset_commit_request_offset_commit_request_partition_init(&part);
    part.partition_index = partition;
    part.committed_offset = offset;
    part.committed_metadata = KSTR("");
    offset_commit_request_offset_commit_request_topic_init(&topic);
    topic.name = KSTR(CLUSTER_TOPIC);
    topic.partitions = &part;
    topic.partitions_n = 1;
    offset_commit_request_init(&request);
    request.group_id = kstr_of(m->group);
    request.generation_id_or_member_epoch = m->epoch;
    request.member_id = kstr_of(m->id);
    request.topics = &topic;
    request.topics_n = 1;
    arena_init(&a, MAX_RESPONSE);
    if (k && !sim_client_call(c, k, API_OFFSET_COMMIT, 9, &request, &response, &a, ms) &&
        response.topics_n == 1 && response.topics[0].partitions_n == 1)
        code = response.topics[0].partitions[0].error_code;
    arena_free(&a);
    return code;
}

int16_t sim_client_committed(struct sim_client *c, struct client_connection *k, const char *group,
                             int32_t partition, int64_t *offset, int ms) {
    struct offset_fetch_request_offset_fetch_request_topic topic;
    struct offset_fetch_request request;
    struct offset_fetch_response response;
    struct arena a;
    int16_t code = SIM_NO_ANSWER;
    offset_fetch_request_offset_fetch_request_topic_init(&topic);
    topic.name = KSTR(CLUSTER_TOPIC);
    topic.partition_indexes = &partition;
    topic.partition_indexes_n = 1;
    offset_fetch_request_init(&request);
    request.group_id = kstr_of(group);
    request.topics = &topic;
    request.topics_n = 1;
    request.require_stable = true;
    arena_init(&a, MAX_RESPONSE);
    bool answered = k && !sim_client_call(c, k, API_OFFSET_FETCH, 7, &request, &response, &a, ms);
    if (answered && response.error_code)
        code = response.error_code;
    else if (answered && response.topics_n == 1 && response.topics[0].partitions_n == 1) {
        code = response.topics[0].partitions[0].error_code;
        *offset = response.topics[0].partitions[0].committed_offset;
    }
    arena_free(&a);
    return code;
}
