/* A consumer of enough partitions to get a watch (node/server/partitions/fetch/fetch_watch.h). It stays at
 * their ends, on any one broker, and pauses some of them now and then.
 *
 * H17: before and after each fetch it asks the same as Kafka's debugging consumer, which gets no watch. Where
 * those two responses agree, the one between them must say the same. */
#include "api/fetch.h"
#include "base/assert.h"
#include "kafka/wire/kerr.h"
#include "node/server/partitions/fetch/fetch_watch.h"
#include "sim/client.h"

enum { ANSWER_MS = 6000, PAUSE_MS = 200, WAIT_MS = 200, LIMIT = 64 << 20, VERSION = 12, ROUNDS = 60 };
enum { CONSUMER_ID = -1, DEBUGGING_ID = -2, NO_SESSION = -1 };
enum { PER_TOPIC = 2, PARTITIONS = WATCH_TOPICS * PER_TOPIC, TOGGLES_EVERY = 20 };
_Static_assert(PARTITIONS >= (int)WATCH_PARTITIONS_MIN, "too few partitions for a watch");

struct seen {
    int16_t code;
    int64_t high_watermark, last_stable, log_start;
};

struct position {
    bool fetched;
    int64_t offset;
};

/* One of the two consumers. */
struct view {
    int32_t replica_id, session_id, session_epoch;
    struct position in_session[PARTITIONS];
    struct seen seen[PARTITIONS];
};

struct wide_reader {
    struct sim_client *client;
    struct client_connection *connection;
    bool read_committed;
    struct position positions[PARTITIONS];
};

static void take_response(struct view *view, const struct fetch_response *response) {
    for (int32_t t = 0; t < response->responses_n; t++) {
        const struct fetch_response_fetchable_topic_response *topic = &response->responses[t];
        int number = 0;
        while (number < WATCH_TOPICS && !kstr_is(topic->topic, watch_topics[number])) number++;

        for (int32_t i = 0; i < topic->partitions_n; i++) {
            const struct fetch_response_partition_data *p = &topic->partitions[i];
            ASSERT(number < WATCH_TOPICS && p->partition_index < PER_TOPIC);
            view->seen[number * PER_TOPIC + p->partition_index] =
                (struct seen){p->error_code, p->high_watermark, p->last_stable_offset, p->log_start_offset};
        }
    }
}

/* False: the connection or the session has ended. */
static bool fetch_into(struct wide_reader *reader, struct view *view, int32_t wait_ms) {
    struct fetch_request_fetch_partition parts[PARTITIONS];
    struct fetch_request_fetch_topic topics[PARTITIONS];
    struct fetch_request_forgotten_topic forgotten[PARTITIONS];
    struct fetch_request request;
    fetch_request_init(&request);
    request.replica_id = view->replica_id;
    request.session_id = view->session_id;
    request.session_epoch = view->session_epoch;
    request.isolation_level = (int8_t)reader->read_committed;
    request.max_wait_ms = wait_ms;
    request.min_bytes = 1;
    request.topics = topics;
    request.forgotten_topics_data = forgotten;

    for (int i = 0; i < PARTITIONS; i++) {
        struct position now = reader->positions[i], known = view->in_session[i];
        struct kstr name = kstr_of(watch_topics[i / PER_TOPIC]);
        fetch_request_fetch_partition_init(&parts[i]);
        parts[i].partition = i % PER_TOPIC;
        parts[i].fetch_offset = now.offset;
        parts[i].partition_max_bytes = 1;

        if (now.fetched && (!known.fetched || known.offset != now.offset))
            topics[request.topics_n++] =
                (struct fetch_request_fetch_topic){.topic = name, .partitions = &parts[i], .partitions_n = 1};
        if (!now.fetched && known.fetched)
            forgotten[request.forgotten_topics_data_n++] = (struct fetch_request_forgotten_topic){
                .topic = name, .partitions = &parts[i].partition, .partitions_n = 1};
        if (view->session_epoch != NO_SESSION) view->in_session[i] = now;
    }

    struct arena arena;
    struct fetch_response response;
    arena_init(&arena, LIMIT);
    int err = sim_client_call(reader->client, reader->connection, API_FETCH, VERSION, &request, &response,
                              &arena, ANSWER_MS);
    bool ok = !err && !sim_client_code(reader->client, API_FETCH, response.error_code) &&
              !response.throttle_time_ms;
    if (ok) take_response(view, &response);
    arena_free(&arena);
    if (!ok || view->session_epoch == NO_SESSION) return ok;

    view->session_id = response.session_id;
    view->session_epoch++;
    return view->session_id != 0;
}

/* A session does not report a change of the last stable offset alone. */
static bool is_same(struct seen a, struct seen b, bool in_session) {
    return a.code == b.code && a.high_watermark == b.high_watermark && a.log_start == b.log_start &&
           (in_session || a.last_stable == b.last_stable);
}

static void check_partition(struct wide_reader *reader, int i, const struct view *watched,
                            struct seen plain) {
    struct seen seen = watched->seen[i];

    /* An error may have lasted only a moment. A failed disk or a lost file shows only in the partition's
     * regular turn. */
    if (seen.code || plain.code == KERR_KAFKA_STORAGE_ERROR || plain.code == KERR_NOT_LEADER_OR_FOLLOWER)
        return;
    if (is_same(seen, plain, watched->session_id != 0)) return;

    client_history_broken(
        &reader->client->cluster->history,
        "H17: %s-%d has start, stable offset and high watermark %lld, %lld, %lld with a watch, "
        "but %lld, %lld, %lld (%s) without",
        watch_topics[i / PER_TOPIC], i % PER_TOPIC, (long long)seen.log_start, (long long)seen.last_stable,
        (long long)seen.high_watermark, (long long)plain.log_start, (long long)plain.last_stable,
        (long long)plain.high_watermark, kerr_name(plain.code));
}

/* Most errors end a fetch at once, so such a partition is paused. */
static void move_position(struct wide_reader *reader, struct position *position, struct seen seen) {
    if (!seen.code)
        position->offset = reader->read_committed ? seen.last_stable : seen.high_watermark;
    else if (seen.code != KERR_UNKNOWN_TOPIC_OR_PARTITION)
        *position = (struct position){0};
}

static bool play_round(struct wide_reader *reader, struct view *watched) {
    struct view before = {.replica_id = DEBUGGING_ID, .session_epoch = NO_SESSION}, after = before;
    int32_t wait_ms = (int32_t)sim_client_below(reader->client, WAIT_MS);
    if (!fetch_into(reader, &before, 0) || !fetch_into(reader, watched, wait_ms) ||
        !fetch_into(reader, &after, 0))
        return false;

    for (int i = 0; i < PARTITIONS; i++) {
        struct position *position = &reader->positions[i];
        if (position->fetched) {
            if (is_same(before.seen[i], after.seen[i], false))
                check_partition(reader, i, watched, after.seen[i]);
            move_position(reader, position, after.seen[i]);
        }
        if (!sim_client_below(reader->client, position->fetched ? TOGGLES_EVERY : 3))
            position->fetched = !position->fetched;
    }
    return true;
}

/* The connection stays open afterwards, so nodes also have watches that nobody uses. */
static void read_from_one_broker(struct sim_client *c) {
    struct wide_reader reader = {.client = c, .connection = sim_client_any(c)};
    if (!reader.connection) return;
    reader.read_committed = sim_client_below(c, 2);
    for (int i = 0; i < PARTITIONS; i++) reader.positions[i].fetched = true;

    struct view watched = {.replica_id = CONSUMER_ID,
                           .session_epoch = sim_client_below(c, 2) ? 0 : NO_SESSION};
    for (int round = 0; round < ROUNDS && !c->cluster->finishing; round++)
        if (!play_round(&reader, &watched) || sim_client_rest(c, PAUSE_MS)) return;
}

void sim_wide_reader(struct sim_client *c) {
    while (!c->cluster->finishing) {
        if (c->cluster->ready) read_from_one_broker(c);
        sim_client_rest(c, PAUSE_MS);
    }
}
