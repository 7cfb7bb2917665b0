/* Each story has one fault at a moment that random faults seldom hit. */
#include "api/incremental_alter_configs.h"
#include "api/update_features.h"
#include "base/io/thread.h"
#include "client/fetch/replay.h"
#include "world.h"

enum { TRANSACTION_MS = 60000, RECORDS = 12 };

static struct producer *create_producer(struct client *client, const char *transactional_id) {
    return producer_create(client, &(struct producer_options){transactional_id, TRANSACTION_MS});
}

static void check_topic(struct world *w, const struct ledger *ledger) {
    struct admin a = world_admin(w);
    reading_check(&(struct reading){ledger->topic}, &a, ledger);
}

/* Begins a transaction, and writes in it. Returns the number of its first record. */
static int open_transaction(struct ledger *ledger, struct producer *p) {
    int first = ledger->entries.n;
    int16_t code;
    for (int tries = 0; client_retriable(code = producer_begin(p)) && tries < 10; tries++) continue;
    expect_code(code, 0, "beginning");
    expect_code(ledger_write(ledger, p, RECORDS, -1, SETTLE_MS), 0, "a write");
    return first;
}

static void commit_transaction(struct ledger *ledger, struct producer *p) {
    open_transaction(ledger, p);
    expect_code(producer_commit(p), 0, "a commit");
}

static void an_unknown_host_is_not_waited_for(struct world *w) {
    struct ledger ledger = {"t"};
    struct producer *p = create_producer(world_client(w), NULL);
    world_create_topic(w, "t");

    int64_t began = clock_mono_ms();
    expect_code(ledger_write(&ledger, p, RECORDS, -1, SETTLE_MS), KERR_NETWORK_EXCEPTION, "the write");
    if (clock_mono_ms() - began > CALL_MS)
        fail("it has tried for %lld ms", (long long)(clock_mono_ms() - began));
}

static void a_stale_connection_is_opened_again_without_time_to_retry(struct world *w) {
    struct ledger ledger = {"t"};
    struct producer *p = create_producer(world_client(w), NULL);
    world_create_topic(w, "t");
    expect_code(ledger_write(&ledger, p, 1, -1, 0), 0, "the first write");

    member_stop(&w->cluster.members[0]);
    member_start(&w->cluster.members[0]);
    world_await_sync(w);
    clock_sleep_ms(CALL_MS); /* until it leads again */
    expect_code(ledger_write(&ledger, p, 1, -1, 0), 0, "the write on a connection that is closed");
    check_topic(w, &ledger);
}

static int set_batch_limit(struct admin *a, const char *bytes) {
    enum { TOPIC = 2 };
    struct incremental_alter_configs_request_alterable_config config = {.name = KSTR("max.message.bytes"),
                                                                        .value = kstr_of(bytes)};
    struct incremental_alter_configs_request_alter_configs_resource topic = {TOPIC, KSTR("t"), &config, 1};
    struct incremental_alter_configs_request request = {.resources = &topic, .resources_n = 1};
    struct incremental_alter_configs_response response;
    return admin_ask(a, API_INCREMENTAL_ALTER_CONFIGS, &request, &response);
}

static void *lower_limit_and_heal(void *admin) {
    clock_sleep_ms(CALL_MS / 4);
    set_batch_limit(admin, "300"); /* enough for any one record; its answer is held up too */
    sim_net_heal(sim_running);
    return NULL;
}

/* The batches are stored, but the answer is lost. By the time of the retry they are too large. */
static void a_batch_that_may_be_stored_is_not_split(struct world *w) {
    struct ledger ledger = {"t"};
    struct producer *p = create_producer(world_client(w), NULL);
    struct admin a = world_admin(w);
    world_create_topic(w, "t");

    /* Both connect while answers still arrive. */
    if (set_batch_limit(&a, "100000")) fail("%s", client_why(a.client));
    expect_code(ledger_write(&ledger, p, RECORDS, -1, SETTLE_MS), 0, "the first write");

    struct thread operator;
    sim_net_block(w->cluster.members[0].host, w->host, true);
    if (thread_start(&operator, "operator", 0, lower_limit_and_heal, &a)) fail("no thread");
    int16_t code = ledger_write(&ledger, p, RECORDS, -1, SETTLE_MS);
    thread_join(&operator);

    expect_code(ledger_write(&ledger, p, RECORDS, -1, SETTLE_MS), 0, "the next write");
    check_topic(w, &ledger);
    expect_code(code, KERR_NETWORK_EXCEPTION, "the write whose answer is lost");
}

static void ignore_restart(void *ctx, int64_t offset) {}

static bool stop_replay(void *ctx, const struct admin_fetch *fetch) { return false; }

static void replay_from_beyond_the_end(struct admin *a) {
    for (int32_t i = 0; i < PARTITIONS; i++) {
        struct replay replay = {.fetch = {.topic = KSTR("t"), .partition = i, .leader = 1, .from = 1},
                                .restart = ignore_restart,
                                .fetched = stop_replay};
        expect_code(replay_to_end(a, &replay), 0, "a replay from beyond the end");
        if (replay.fetch.from != 0) fail("it has not begun again");
    }
}

static void a_replay_waits_for_the_first_offset_as_long_as_for_records(struct world *w) {
    struct admin a = world_admin(w);
    world_create_topic(w, "t");
    a.client = world_client_with_timeout(w, SETTLE_MS);
    a.timeout_ms = SETTLE_MS;

    /* Connects first: the slow network's longest delays exceed the time that a new connection gets. */
    replay_from_beyond_the_end(&a);
    sim_net_set(w->sim, &(struct sim_net_settings){.delay_ns = INT64_C(3000000000)});
    replay_from_beyond_the_end(&a);
}

/* The commit times out, and its retry succeeds. TCP delivers the first one during the next transaction. */
static void a_late_commit_does_not_end_the_next_transaction(struct world *w) {
    struct sim_host *node = w->cluster.members[0].host;
    struct ledger ledger = {"t"};
    struct producer *p = create_producer(world_client(w), "x");
    world_create_topic(w, "t");

    open_transaction(&ledger, p);
    sim_net_block(w->host, node, true);
    expect_code(producer_commit(p), KERR_NETWORK_EXCEPTION, "the commit that is held up");
    sim_net_heal(w->sim);
    expect_code(producer_commit(p), 0, "its retry");

    int first = open_transaction(&ledger, p);
    clock_sleep_ms(5 * CALL_MS);
    int16_t code = producer_abort(p);
    ledger_end_transaction(&ledger, first, FATE_ABSENT);
    check_topic(w, &ledger);
    expect_code(code, 0, "the abort");
}

/* As before Kafka 4.0: a producer that asks for a new epoch during its own transaction is fenced. */
static void downgrade_transactions(struct world *w) {
    enum { SAFE_DOWNGRADE = 2 };
    struct update_features_request_feature_update_key update = {
        .feature = KSTR("transaction.version"), .max_version_level = 1, .upgrade_type = SAFE_DOWNGRADE};
    struct update_features_request request = {
        .timeout_ms = CALL_MS, .feature_updates = &update, .feature_updates_n = 1};
    struct update_features_response response;
    struct admin a = world_admin(w);

    if (admin_ask(&a, API_UPDATE_FEATURES, &request, &response)) fail("%s", client_why(a.client));
    expect_code(response.error_code, 0, "the downgrade");
}

/* is_begun: the coordinator gets AddPartitionsToTxn, and only its answer is lost. */
static void abort_after_lost_beginning(struct world *w, bool is_begun) {
    struct sim_host *node = w->cluster.members[0].host;
    struct ledger ledger = {"t"};
    struct producer *p = create_producer(world_client(w), "x");
    downgrade_transactions(w);
    world_create_topic(w, "t");
    commit_transaction(&ledger, p);
    clock_sleep_ms(CALL_MS); /* for its markers */

    int first = ledger.entries.n;
    expect_code(producer_begin(p), 0, "beginning");
    sim_net_block(is_begun ? node : w->host, is_begun ? w->host : node, true);
    expect_code(ledger_write(&ledger, p, RECORDS, -1, 0), KERR_NETWORK_EXCEPTION, "the write");
    sim_net_heal(w->sim);
    expect_code(producer_abort(p), 0, "the abort");
    ledger_end_transaction(&ledger, first, FATE_ABSENT);

    commit_transaction(&ledger, p);
    check_topic(w, &ledger);
}

static void a_transaction_that_has_begun_unnoticed_is_aborted(struct world *w) {
    abort_after_lost_beginning(w, true);
}

static void a_transaction_that_the_coordinator_does_not_know_is_aborted(struct world *w) {
    abort_after_lost_beginning(w, false);
}

/* A machine without power refuses nothing, so each call spends all of its time on one attempt. */
static void a_silent_coordinator_is_left(struct world *w) {
    struct ledger ledger = {"t"};
    struct client *client = world_client(w);
    struct producer *p = create_producer(client, "x");
    world_create_topic(w, "t");

    open_transaction(&ledger, p);
    world_await_sync(w);
    member_cut(&w->cluster.members[client_coordinator(client) - 1]);

    int16_t code;
    for (int64_t until = clock_mono_ms() + TRANSACTION_MS / 2;
         client_retriable(code = producer_commit(p)) && clock_mono_ms() < until;)
        continue;
    expect_code(code, 0, "the commit");
    check_topic(w, &ledger);
}

#define STORY(play, ...)                                                                                     \
    { #play, play, __VA_ARGS__ }

const struct story stories[] = {
    {"faults", play_faults, 3, 6, "group.min.session.timeout.ms=1000"},
    STORY(an_unknown_host_is_not_waited_for, 1, 1, "advertised.listeners=PLAINTEXT://nowhere:9092"),
    STORY(a_stale_connection_is_opened_again_without_time_to_retry, 1, 1),
    STORY(a_batch_that_may_be_stored_is_not_split, 1, 1),
    STORY(a_replay_waits_for_the_first_offset_as_long_as_for_records, 1, 1),
    STORY(a_late_commit_does_not_end_the_next_transaction, 1, 1),
    STORY(a_transaction_that_has_begun_unnoticed_is_aborted, 1, 1),
    STORY(a_transaction_that_the_coordinator_does_not_know_is_aborted, 1, 1),
    STORY(a_silent_coordinator_is_left, 3, 1),
    {0},
};
