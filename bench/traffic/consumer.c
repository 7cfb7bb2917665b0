/* The members of the groups. Each has a fixed share of the partitions, and otherwise asks as Java's consumer
 * does: one fetch at a time from each leader, in a session (KIP-227), and a commit every five seconds.
 *
 * A wrong CRC ends the program, and so does a gap or a repetition in the offsets, or in a producer's sequence
 * numbers. */
#include <stdio.h>

#include "api/fetch.h"
#include "api/find_coordinator.h"
#include "api/keys.h"
#include "api/offset_commit.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "base/vec.h"
#include "bench/traffic/traffic.h"
#include "kafka/record/batch.h"
#include "kafka/wire/kerr.h"

/* Java's defaults. */
enum { WAIT_MS = 500, FETCH_BYTES = 50 << 20, PARTITION_BYTES = 1 << 20, COMMIT_MS = 5000 };
enum { FETCH_VERSION = 17, COMMIT_VERSION = 9, START_TRIES = 600 };

/* A member's fetches from one broker. */
struct fetcher {
    struct member *member;
    int broker;
    struct exchange_connection connection;

    int32_t session_id, session_epoch; /* the epoch 0 begins a new session */
    bool *is_in_session;               /* by partition */
    int partitions_n;                  /* in the session */
    int64_t leaders_version;
    VEC(int) moved; /* the partitions whose position the broker has yet to learn */
};

struct member {
    struct traffic *traffic;
    char group[32];
    int first_partition; /* and from there every options.members-th */
    int64_t *positions;  /* by partition */
    int32_t *sequences;  /* the next one, by partition and producer */
    struct fetcher fetchers[BROKERS_MAX];

    int coordinator;
    int64_t next_commit;
    struct exchange_connection commits;
};

#define each_partition(partition, member)                                                                    \
    for (int partition = (member)->first_partition; partition < (member)->traffic->options.partitions;       \
         partition += (member)->traffic->options.members)

/* ---- responses ---- */

static void check_sequence(struct member *member, int partition, const uint8_t *batch) {
    const struct traffic *t = member->traffic;
    int producer = 0;
    while (producer < t->options.producers && t->producer_ids[producer] != batch_producer_id(batch))
        producer++;
    if (producer == t->options.producers) fail("partition %d has records of another producer", partition);

    int32_t *next = &member->sequences[partition * t->options.producers + producer];
    if (batch_base_sequence(batch) != *next)
        fail("partition %d has the sequence number %d at offset %lld, where %d is due", partition,
             batch_base_sequence(batch), (long long)batch_base_offset(batch), *next);
    *next = sequence_add(*next, batch_count(batch));
}

static void consume_batches(struct member *member, int partition, struct krecords records, int64_t now) {
    struct traffic *t = member->traffic;
    int64_t *position = &member->positions[partition];
    const uint8_t *batch = records.p;

    for (int64_t left = records.len, size; left >= BATCH_HEADER; left -= size, batch += size) {
        size = batch_peek(batch, (size_t)left);
        if (size > left) return;
        if (size <= 0 || batch_check(batch, (size_t)size))
            fail("partition %d has a damaged batch after offset %lld", partition, (long long)*position);
        if (batch_last_offset(batch) < *position) continue; /* its former leader has sent it too */
        if (batch_base_offset(batch) != *position)
            fail("partition %d continues at offset %lld, not at %lld", partition,
                 (long long)batch_base_offset(batch), (long long)*position);

        check_sequence(member, partition, batch);
        record_latencies(&t->consumed_latency, batch, now);
        t->consumed += batch_count(batch);
        *position = batch_last_offset(batch) + 1;
    }
}

static void on_fetched(struct exchange_connection *connection, const struct asked *asked, const void *answer,
                       int64_t now) {
    struct fetcher *fetcher = connection->owner;
    const struct fetch_response *response = answer;
    if (response->error_code && !client_retriable(response->error_code))
        fail("Fetch: %s", kerr_name(response->error_code));

    bool has_session = !response->error_code && response->session_id;
    fetcher->session_id = response->session_id;
    fetcher->session_epoch = has_session ? fetcher->session_epoch + 1 : 0;

    for (int i = 0; response->responses_n && i < response->responses->partitions_n; i++) {
        const struct fetch_response_partition_data *found = &response->responses->partitions[i];
        int partition = found->partition_index;
        if (found->error_code && !client_retriable(found->error_code))
            fail("Fetch of partition %d: %s", partition, kerr_name(found->error_code));

        if (found->error_code) {
            leaders_note_error(fetcher->member->traffic, partition, fetcher->broker,
                               found->current_leader.leader_id, found->current_leader.leader_epoch);
        } else if (found->records.len > 0) {
            consume_batches(fetcher->member, partition, found->records, now);
            vec_push(&fetcher->moved, partition);
        }
    }
}

static void on_fetcher_closed(struct exchange_connection *connection) {
    struct fetcher *fetcher = connection->owner;
    fetcher->session_epoch = 0;
    leaders_note_closed(fetcher->member->traffic, fetcher->broker);
}

/* ---- fetches ---- */

struct partitions {
    VEC_OF(int32_t);
};

/* Brings the session in line with the leaders. What is new to it joins `moved`. */
static void update_session(struct fetcher *fetcher, struct partitions *forgotten) {
    struct member *member = fetcher->member;
    const struct leaders *leaders = &member->traffic->leaders;
    bool is_new = fetcher->session_epoch == 0;
    if (is_new) fetcher->moved.n = 0;

    fetcher->leaders_version = leaders->version;
    fetcher->partitions_n = 0;
    each_partition(partition, member) {
        bool was_in = !is_new && fetcher->is_in_session[partition];
        bool is_in = leaders->broker[partition] == fetcher->broker;
        if (is_in && !was_in) vec_push(&fetcher->moved, partition);
        if (was_in && !is_in) vec_push(forgotten, partition);
        fetcher->is_in_session[partition] = is_in;
        fetcher->partitions_n += is_in;
    }
}

static void send_fetch(struct fetcher *fetcher, const struct partitions *forgotten, int64_t now) {
    struct traffic *t = fetcher->member->traffic;
    struct fetch_request_fetch_topic topic = {.topic_id = t->leaders.topic_id};
    topic.partitions = xmalloc(((size_t)fetcher->moved.n + 1) * sizeof *topic.partitions);
    vec_each (partition, &fetcher->moved) {
        if (!fetcher->is_in_session[*partition]) continue;

        struct fetch_request_fetch_partition *asked = &topic.partitions[topic.partitions_n++];
        fetch_request_fetch_partition_init(asked);
        asked->partition = *partition;
        asked->fetch_offset = fetcher->member->positions[*partition];
        asked->partition_max_bytes = PARTITION_BYTES;
    }
    fetcher->moved.n = 0;

    struct fetch_request request;
    struct fetch_request_forgotten_topic gone = {
        .topic_id = t->leaders.topic_id, .partitions = forgotten->at, .partitions_n = forgotten->n};
    fetch_request_init(&request);
    request.max_wait_ms = WAIT_MS;
    request.min_bytes = 1;
    request.max_bytes = FETCH_BYTES;
    request.session_id = fetcher->session_id;
    request.session_epoch = fetcher->session_epoch;
    request.topics = &topic;
    request.topics_n = topic.partitions_n > 0;
    request.forgotten_topics_data = &gone;
    request.forgotten_topics_data_n = forgotten->n > 0;
    exchange_send(&fetcher->connection, API_FETCH, FETCH_VERSION, &request, now);
    free(topic.partitions);
}

static void fetch_if_idle(struct fetcher *fetcher, int64_t now) {
    struct traffic *t = fetcher->member->traffic;
    bool is_current = fetcher->leaders_version == t->leaders.version;
    if (fetcher->connection.in_flight || (is_current && !fetcher->partitions_n)) return;

    struct partitions forgotten = {0};
    if (!is_current || fetcher->session_epoch == 0) update_session(fetcher, &forgotten);
    if (fetcher->partitions_n && fetcher->connection.state == EXCHANGE_CLOSED)
        exchange_connect_to(&t->exchange, &fetcher->connection, t->leaders.ports[fetcher->broker], fetcher,
                            on_fetched, on_fetcher_closed);

    if (fetcher->partitions_n && fetcher->connection.state != EXCHANGE_CLOSED)
        send_fetch(fetcher, &forgotten, now);
    else
        fetcher->session_epoch = 0;
    vec_free(&forgotten);
}

/* ---- commits ---- */

/* The next commit tries the next broker. */
static void on_coordinator_lost(struct exchange_connection *connection) {
    struct member *member = connection->owner;
    do member->coordinator = (member->coordinator + 1) % BROKERS_MAX;
    while (!member->traffic->leaders.ports[member->coordinator]);
}

static void on_committed(struct exchange_connection *connection, const struct asked *asked,
                         const void *answer, int64_t now) {
    struct member *member = connection->owner;
    const struct offset_commit_response *response = answer;
    if (response->topics_n != 1 || !response->topics->partitions_n) fail("an OffsetCommit response is empty");

    int16_t error = response->topics->partitions->error_code;
    if (error && !client_retriable(error)) fail("OffsetCommit: %s", kerr_name(error));
    if (!error) member->traffic->commits++;
    if (error != KERR_NOT_COORDINATOR) return;
    exchange_disconnect(connection);
    on_coordinator_lost(connection);
}

static void commit_if_due(struct member *member, int64_t now) {
    struct traffic *t = member->traffic;
    if (now < member->next_commit || member->commits.in_flight) return;

    member->next_commit = now + COMMIT_MS * MILLISECOND;
    if (member->commits.state == EXCHANGE_CLOSED)
        exchange_connect_to(&t->exchange, &member->commits, t->leaders.ports[member->coordinator], member,
                            on_committed, on_coordinator_lost);
    if (member->commits.state == EXCHANGE_CLOSED) return;

    struct offset_commit_request_offset_commit_request_topic topic = {.name = kstr_of(t->options.topic)};
    topic.partitions = xcalloc((size_t)t->options.partitions, sizeof *topic.partitions);
    each_partition(partition, member) {
        struct offset_commit_request_offset_commit_request_partition *commit =
            &topic.partitions[topic.partitions_n++];
        offset_commit_request_offset_commit_request_partition_init(commit);
        commit->partition_index = partition;
        commit->committed_offset = member->positions[partition];
    }

    struct offset_commit_request request;
    offset_commit_request_init(&request);
    request.group_id = kstr_of(member->group);
    request.topics = &topic;
    request.topics_n = 1;
    exchange_send(&member->commits, API_OFFSET_COMMIT, COMMIT_VERSION, &request, now);
    free(topic.partitions);
}

void consumers_work(struct traffic *t, int64_t now) {
    for (int i = 0; i < t->options.groups * t->options.members; i++) {
        struct member *member = &t->members[i];
        for (int broker = 0; broker < BROKERS_MAX; broker++)
            if (t->leaders.ports[broker]) fetch_if_idle(&member->fetchers[broker], now);
        commit_if_due(member, now);
    }
}

/* ---- the start ---- */

static int find_coordinator(struct traffic *t, const char *group) {
    struct find_coordinator_request request;
    struct find_coordinator_response response;
    struct kstr key = kstr_of(group);
    struct arena arena;
    find_coordinator_request_init(&request);
    request.coordinator_keys = &key;
    request.coordinator_keys_n = 1;
    arena_init(&arena, PARTITION_BYTES);

    struct client_call call = {.key = API_FIND_COORDINATOR,
                               .target = CLIENT_ANY,
                               .request = &request,
                               .response = &response,
                               .arena = &arena};
    int broker = NO_LEADER;
    for (int tries = 0; broker == NO_LEADER; tries++) {
        if (tries == START_TRIES) fail("the group %s has no coordinator", group);
        if (tries) clock_sleep_ms(100);
        if (client_do(t->target.client, &call)) fail("FindCoordinator: %s", client_why(t->target.client));
        if (response.coordinators_n == 1 && !response.coordinators->error_code)
            broker = response.coordinators->node_id;
    }
    arena_free(&arena);
    return broker;
}

void consumers_start(struct traffic *t) {
    int members_n = t->options.groups * t->options.members;
    size_t partitions = (size_t)t->options.partitions;
    t->members = xcalloc((size_t)members_n, sizeof *t->members);

    for (int i = 0; i < members_n; i++) {
        struct member *member = &t->members[i];
        member->traffic = t;
        snprintf(member->group, sizeof member->group, "traffic-%d", i / t->options.members);
        member->first_partition = i % t->options.members;
        member->coordinator = find_coordinator(t, member->group);
        member->next_commit = clock_mono_ns() + COMMIT_MS * MILLISECOND * i / members_n;

        member->positions = xcalloc(partitions, sizeof *member->positions);
        memcpy(member->positions, t->target.end, partitions * sizeof *member->positions);
        member->sequences = xcalloc(partitions * (size_t)t->options.producers, sizeof *member->sequences);
        for (int broker = 0; broker < BROKERS_MAX; broker++)
            member->fetchers[broker] = (struct fetcher){
                .member = member, .broker = broker, .is_in_session = xcalloc(partitions, sizeof(bool))};
    }
}
