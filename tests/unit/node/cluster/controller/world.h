/* A controller and its image, for stories: runs commands, and shows the image after their records are
 * replayed. */
#ifndef OTTLA_TESTS_CONTROLLER_WORLD_H
#define OTTLA_TESTS_CONTROLLER_WORLD_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include "api/alter_partition.h"
#include "api/broker_heartbeat.h"
#include "api/broker_registration.h"
#include "api/create_topics.h"
#include "api/incremental_alter_configs.h"
#include "base/log.h"
#include "kafka/features/version.h"
#include "kafka/wire/kerr.h"
#include "node/cluster/controller/controller.h"
#include "node/cluster/image/delta.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct world {
    struct controller *c;
    struct image *image;
    struct arena arena;
    struct controller_context x;
    struct record_list records;
};

static inline int16_t validate(void *ctx, enum config_resource type, const char *resource,
                               const struct config_entry *entries, int32_t n, const struct config_set *before,
                               struct arena *a, const char **message) {
    for (int32_t k = 0; k < n; k++) {
        if (strcmp(entries[k].name, "bad") != 0) continue;
        *message = "Unknown topic config name: bad";
        return KERR_INVALID_CONFIG;
    }
    return 0;
}
static inline bool is_list(void *ctx, enum config_resource type, const char *name) {
    return strcmp(name, "cleanup.policy") == 0;
}
static inline const char *default_value(void *ctx, enum config_resource type, const char *name) {
    return "delete";
}
static inline int32_t topic_rows(void *ctx, const struct image *image, const struct config_entry *own,
                                 int32_t n, struct arena *a, struct topic_config_row **rows) {
    *rows = arena_calloc(a, (size_t)n, sizeof **rows);
    for (int32_t k = 0; k < n; k++)
        (*rows)[k] = (struct topic_config_row){.name = own[k].name, .value = own[k].value, .source = 1};
    return n;
}

/* Replays the records of the last command, as the owner does after an append. Returns how many there are. */
static inline int32_t commit(struct world *w) {
    assert_true(record_list_ok(&w->records));
    int32_t n = w->records.n;
    struct image_delta *d = delta_begin(w->image);
    for (int32_t i = 0; i < n; i++)
        assert_int_equal(
            delta_replay(d, w->records.v[i].data, w->records.v[i].len, w->image->offset + 1 + i, 1), 0);
    delta_finish(d, 0);
    image_unref(w->image);
    w->image = image_ref(d->after);
    delta_free(d);
    controller_set_image(w->c, w->image, w->x.now_ms);
    w->x.committed = w->image->offset;
    w->x.next_offset = w->image->offset + 1;
    record_list_free(&w->records);
    record_list_init(&w->records);
    return n;
}

static inline struct uuid dir_id(int32_t broker) { return (struct uuid){{1, [15] = (uint8_t)broker}}; }

/* The request with which broker `id` registers. From the arena. */
static inline struct broker_registration_request registration(struct world *w, int32_t id,
                                                              uint8_t incarnation, int64_t previous_epoch) {
    const struct broker_registration_request_feature f[] = {{KSTR(METADATA_VERSION), 7, MV_LATEST},
                                                            {KSTR(TRANSACTION_VERSION), 0, 2},
                                                            {KSTR(ELR_VERSION), 0, 1},
                                                            {KSTR(GROUP_VERSION), 0, 1},
                                                            {KSTR(SHARE_VERSION), 0, 2},
                                                            {KSTR(STREAMS_VERSION), 0, 1},
                                                            {KSTR(KRAFT_VERSION), 0, 1}};
    const struct broker_registration_request_listener l = {KSTR("PLAINTEXT"), KSTR("localhost"), 9092, 0};
    const struct uuid dir = dir_id(id);
    struct broker_registration_request r;
    broker_registration_request_init(&r);
    r.broker_id = id;
    r.cluster_id = KSTR("cluster");
    r.incarnation_id = (struct uuid){{2, [14] = (uint8_t)id, [15] = incarnation}};
    r.listeners = arena_memdup(&w->arena, &l, sizeof l);
    r.listeners_n = 1;
    r.features = arena_memdup(&w->arena, f, sizeof f);
    r.features_n = sizeof f / sizeof *f;
    r.log_dirs = arena_memdup(&w->arena, &dir, sizeof dir);
    r.log_dirs_n = 1;
    r.previous_broker_epoch = previous_epoch;
    return r;
}

static inline int16_t try_register(struct world *w, const struct broker_registration_request *r) {
    struct broker_registration_response a;
    struct controller_context x = w->x;
    x.own = r->broker_id == 1; /* the other brokers are in other processes */
    controller_register_broker(w->c, &x, r, &a, &w->records);
    if (a.error_code) {
        assert_int_equal(w->records.n, 0);
        return a.error_code;
    }
    commit(w);
    assert_int_equal(image_broker(w->image, r->broker_id)->epoch, a.broker_epoch);
    return 0;
}

static inline int64_t register_broker(struct world *w, int32_t id, uint8_t incarnation,
                                      int64_t previous_epoch) {
    struct broker_registration_request r = registration(w, id, incarnation, previous_epoch);
    assert_int_equal(try_register(w, &r), 0);
    assert_true(image_broker(w->image, id)->fenced);
    assert_int_equal(w->image->offset, image_broker(w->image, id)->epoch); /* the registration's own offset */
    return w->image->offset;
}

/* Sends a heartbeat of the registered incarnation, whose metadata is up to date; commits. */
enum { WANTS_FENCE = 1, WANTS_SHUTDOWN = 2, IS_BEHIND = 4 };
static inline struct broker_heartbeat_response beat(struct world *w, int32_t id, int wants) {
    struct broker_heartbeat_request q;
    struct broker_heartbeat_response a;
    broker_heartbeat_request_init(&q);
    q.broker_id = id;
    q.broker_epoch = image_broker(w->image, id)->epoch;
    q.current_metadata_offset = wants & IS_BEHIND ? q.broker_epoch - 1 : w->image->offset;
    q.want_fence = wants & WANTS_FENCE;
    q.want_shut_down = wants & WANTS_SHUTDOWN;
    controller_heartbeat(w->c, &w->x, &q, &a, &w->records);
    assert_int_equal(a.error_code, 0);
    commit(w);
    return a;
}

static inline void add_broker(struct world *w, int32_t id) {
    register_broker(w, id, 1, -1);
    assert_false(beat(w, id, 0).is_fenced);
    assert_false(image_broker(w->image, id)->fenced);
}

static inline void add_brokers(struct world *w, int32_t from, int32_t to) {
    for (int32_t id = from; id <= to; id++) add_broker(w, id);
}

static inline void fence(struct world *w, int32_t id) {
    assert_true(beat(w, id, WANTS_FENCE).is_fenced);
    assert_true(image_broker(w->image, id)->fenced);
}

/* Moves time by `ms` and does what is due; returns the number of records. */
static inline int32_t pass(struct world *w, int64_t ms) {
    w->x.mono_ms += ms;
    controller_tick(w->c, &w->x, &w->records);
    return commit(w);
}

/* A topic with one partition on these brokers. */
static inline void topic_on(struct world *w, const char *name, const int32_t *brokers, int32_t n) {
    struct create_topics_request_creatable_replica_assignment a = {0, (int32_t *)(uintptr_t)brokers, n};
    struct create_topics_request_creatable_topic t;
    struct create_topics_request r;
    struct create_topics_response out;
    create_topics_request_creatable_topic_init(&t);
    create_topics_request_init(&r);
    t.name = kstr_of(name);
    t.num_partitions = -1;
    t.replication_factor = -1;
    t.assignments = &a;
    t.assignments_n = 1;
    r.topics = &t;
    r.topics_n = 1;
    controller_create_topics(w->c, &w->x, &r, &out, &w->records);
    assert_int_equal(out.topics[0].error_code, 0);
    commit(w);
}
#define TOPIC_ON(w, ...)                                                                                     \
    topic_on(w, "t", (const int32_t[]){__VA_ARGS__}, sizeof((const int32_t[]){__VA_ARGS__}) / sizeof(int32_t))

static inline const struct partition *p0(struct world *w) {
    const struct partition *p = image_partition(w->image, "t", 1, 0);
    assert_non_null(p);
    return p;
}

static inline void assert_ids(const int32_t *v, int32_t n, const char *wanted) {
    char text[64] = "";
    for (int32_t i = 0; i < n; i++)
        snprintf(text + strlen(text), sizeof text - strlen(text), "%s%d", i ? "," : "", v[i]);
    assert_string_equal(text, wanted);
}

/* The leader of the partition of "t" asks for this ISR. Returns the response; commits. */
static inline struct alter_partition_response_partition_data ask_isr(struct world *w, const int32_t *isr,
                                                                     int32_t n, int8_t recovery) {
    const struct partition *p = p0(w);
    struct alter_partition_request_broker_state *proposed =
        arena_calloc(&w->arena, (size_t)n, sizeof *proposed);
    for (int32_t i = 0; i < n; i++) {
        const struct broker *b = image_broker(w->image, isr[i]);
        proposed[i] = (struct alter_partition_request_broker_state){isr[i], b ? b->epoch : -1};
    }
    struct alter_partition_request_partition_data q = {.leader_epoch = p->leader_epoch,
                                                       .new_isr_with_epochs = proposed,
                                                       .new_isr_with_epochs_n = n,
                                                       .leader_recovery_state = recovery,
                                                       .partition_epoch = p->partition_epoch};
    struct alter_partition_request_topic_data t = {image_topic_by_name(w->image, "t", 1)->id, &q, 1};
    struct alter_partition_request r = {p->leader, image_broker(w->image, p->leader)->epoch, &t, 1};
    struct alter_partition_response a;
    controller_alter_partition(w->c, &w->x, 3, &r, &a, &w->records);
    assert_int_equal(a.error_code, 0);
    commit(w);
    return a.topics[0].partitions[0];
}
#define ASK_ISR(w, ...)                                                                                      \
    ask_isr(w, (const int32_t[]){__VA_ARGS__}, sizeof((const int32_t[]){__VA_ARGS__}) / sizeof(int32_t), 0)

/* Sets (or, with NULL, removes) one configuration. */
static inline void configure(struct world *w, int8_t type, const char *resource, const char *key,
                             const char *value) {
    struct incremental_alter_configs_request_alterable_config one = {kstr_of(key), value ? 0 : 1,
                                                                     kstr_of(value)};
    struct incremental_alter_configs_request_alter_configs_resource r = {type, kstr_of(resource), &one, 1};
    struct incremental_alter_configs_request q = {.resources = &r, .resources_n = 1};
    struct incremental_alter_configs_response a;
    controller_incremental_alter_configs(w->c, &w->x, &q, &a, &w->records);
    assert_int_equal(a.responses[0].error_code, 0);
    commit(w);
}

/* Checks the partition of "t": its leader, ISR and eligible replicas. */
static inline void assert_partition(struct world *w, int32_t leader, const char *isr, const char *elr) {
    assert_int_equal(p0(w)->leader, leader);
    assert_ids(p0(w)->isr, p0(w)->isr_n, isr);
    assert_ids(partition_elr(p0(w)), p0(w)->elr_n, elr);
}

enum { WORLD_LIFETIME_MS = 1000, WORLD_RENEWAL_MS = 100, WORLD_CHECK_MS = 60000 }; /* for delegation tokens */

static inline struct controller_config world_config(void) {
    return (struct controller_config){.cluster_id = "cluster",
                                      .node_id = 1,
                                      .default_partitions = 2,
                                      .default_replication = 1,
                                      .default_min_isr = 1,
                                      .delete_topic_enable = true,
                                      .token_secret = "secret",
                                      .token_lifetime_ms = WORLD_LIFETIME_MS,
                                      .token_renewal_ms = WORLD_RENEWAL_MS,
                                      .token_check_ms = WORLD_CHECK_MS,
                                      .seed = 5,
                                      .hooks = {.validate = validate,
                                                .is_list = is_list,
                                                .default_value = default_value,
                                                .topic_rows = topic_rows}};
}

/* A cluster of one: bootstrapped, broker 1 registered and unfenced. */
static inline int setup(void **state) {
    struct world *w = calloc(1, sizeof *w);
    struct controller_config config = world_config();
    log_set_level(LOG_FATAL);
    w->image = image_empty();
    w->c = controller_new(&config);
    arena_init(&w->arena, 64 << 20);
    w->x = (struct controller_context){.arena = &w->arena, .mono_ms = 1000, .committed = -1};
    record_list_init(&w->records);
    struct record_list bootstrap;
    record_list_init(&bootstrap);
    record_add_feature_level(&bootstrap, 0,
                             &(struct feature_level_record){KSTR(METADATA_VERSION), MV_LATEST});
    record_add_feature_level(&bootstrap, 0, &(struct feature_level_record){KSTR(ELR_VERSION), 1});
    assert_null(controller_image(w->c));
    controller_claim(w->c, &w->x, w->image, false, &bootstrap, &w->records);
    assert_int_equal(w->records.n, 5); /* begin, two features, min.insync.replicas, end */
    commit(w);
    controller_claim(w->c, &w->x, w->image, false, &bootstrap, &w->records);
    assert_int_equal(w->records.n, 0); /* not again */
    record_list_free(&bootstrap);
    assert_string_equal(image_config(w->image, CONFIG_BROKER, "", "min.insync.replicas"), "1");
    add_broker(w, 1);
    *state = w;
    return 0;
}

static inline int teardown(void **state) {
    struct world *w = *state;
    controller_free(w->c);
    image_unref(w->image);
    record_list_free(&w->records);
    arena_free(&w->arena);
    free(w);
    return 0;
}

#define STORY(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

#endif
