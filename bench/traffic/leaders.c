/* A partition has no leader from an error until the next metadata, which comes at most once in
 * retry.backoff.ms. That is all the back-off that the producers and consumers have. */
#include "api/keys.h"
#include "api/metadata.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "bench/traffic/traffic.h"

enum { METADATA_VERSION = 12, BACKOFF_MS = 100, PERIOD_MS = 300000 }; /* as in Java's clients */

static void set_leader(struct leaders *leaders, int partition, int32_t broker) {
    if (broker >= BROKERS_MAX || (broker >= 0 && !leaders->ports[broker])) broker = NO_LEADER;
    if (broker == NO_LEADER) leaders->needs_refresh = true;
    if (leaders->broker[partition] != broker) leaders->version++;
    leaders->broker[partition] = broker;
}

void leaders_note_error(struct traffic *t, int partition, int broker, int32_t leader, int32_t epoch) {
    struct leaders *leaders = &t->leaders;
    leaders->needs_refresh = true;

    if (leader >= 0 && epoch > leaders->epoch[partition]) {
        leaders->epoch[partition] = epoch;
        set_leader(leaders, partition, leader);
    } else if (leaders->broker[partition] == broker) {
        set_leader(leaders, partition, NO_LEADER);
    }
}

void leaders_note_closed(struct traffic *t, int broker) {
    for (int i = 0; i < t->options.partitions; i++) leaders_note_error(t, i, broker, NO_LEADER, -1);
}

static void on_metadata(struct exchange_connection *connection, const struct asked *asked, const void *answer,
                        int64_t now) {
    struct traffic *t = connection->owner;
    struct leaders *leaders = &t->leaders;
    const struct metadata_response *response = answer;

    for (int i = 0; i < response->brokers_n; i++) {
        int32_t id = response->brokers[i].node_id;
        if (id < 0 || id >= BROKERS_MAX) fail("a broker has the id %d; the limit is %d", id, BROKERS_MAX - 1);
        leaders->ports[id] = response->brokers[i].port;
    }
    if (response->topics_n != 1 || response->topics->error_code) return;

    leaders->topic_id = response->topics->topic_id;
    for (int i = 0; i < response->topics->partitions_n; i++) {
        const struct metadata_response_metadata_response_partition *found = &response->topics->partitions[i];
        int index = found->partition_index;
        if (index < 0 || index >= t->options.partitions || found->leader_epoch < leaders->epoch[index])
            continue;

        leaders->epoch[index] = found->leader_epoch;
        set_leader(leaders, index, found->leader_id);
    }

    leaders->needs_refresh = false;
    for (int i = 0; i < t->options.partitions; i++) leaders->needs_refresh |= leaders->broker[i] == NO_LEADER;
}

static void on_close(struct exchange_connection *connection) {
    struct leaders *leaders = &((struct traffic *)connection->owner)->leaders;
    do leaders->source = (leaders->source + 1) % BROKERS_MAX;
    while (!leaders->ports[leaders->source]);
}

void leaders_work(struct traffic *t, int64_t now) {
    struct leaders *leaders = &t->leaders;
    int64_t pause = (leaders->needs_refresh ? BACKOFF_MS : PERIOD_MS) * MILLISECOND;
    if (leaders->connection.in_flight || now - leaders->last_refresh < pause) return;

    /* An attempt to connect may fail at once, or later. Then the next broker is asked without a pause. */
    if (leaders->connection.state == EXCHANGE_CLOSED)
        exchange_connect_to(&t->exchange, &leaders->connection, leaders->ports[leaders->source], t,
                            on_metadata, on_close);
    if (leaders->connection.state != EXCHANGE_OPEN) return;

    struct metadata_request request;
    struct metadata_request_metadata_request_topic topic;
    metadata_request_init(&request);
    metadata_request_metadata_request_topic_init(&topic);
    topic.name = kstr_of(t->options.topic);
    request.topics = &topic;
    request.topics_n = 1;
    request.allow_auto_topic_creation = false;
    leaders->last_refresh = now;
    exchange_send(&leaders->connection, API_METADATA, METADATA_VERSION, &request, now);
}

void leaders_start(struct traffic *t) {
    struct leaders *leaders = &t->leaders;
    size_t n = (size_t)t->options.partitions;
    leaders->broker = xcalloc(n, sizeof *leaders->broker);
    leaders->epoch = xcalloc(n, sizeof *leaders->epoch);
    for (size_t i = 0; i < n; i++) leaders->broker[i] = NO_LEADER;

    leaders->source = t->target.leader[0];
    if (leaders->source >= BROKERS_MAX)
        fail("a broker has the id %d; the limit is %d", leaders->source, BROKERS_MAX - 1);
    leaders->ports[leaders->source] = t->target.port[0];
    for (leaders->needs_refresh = true; leaders->needs_refresh; exchange_serve(&t->exchange, INT64_MAX))
        leaders_work(t, clock_mono_ns());
}
