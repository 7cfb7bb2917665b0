/* Why a follower's word is enough: a new leader commits a record only when its followers in sync have fetched
 * it, and they fetch only from a leader that they know of. So if no follower has heard of a later epoch, no
 * later leader has committed anything. The new leader is one of the old one's followers too.
 *
 * That is certain if all followers answer, or if one does and two of three replicas must have a record. One
 * answer counts as a confirmation in any case, or else a single dead broker would stop all readers.
 *
 * A leader that is alone in sync needs no confirmation: its cluster works without the followers, and one of
 * them returns only at the leader's request. They are asked nevertheless, in case that has happened. */
#include "client/fetch/leaders.h"

#include "base/err.h"
#include "base/id_list.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "base/sort.h"
#include "base/vec.h"
#include "client/admin/brokers.h"
#include "client/node_access.h"
#include "client/pipeline.h"
#include "kafka/record/batch.h"
#include "kafka/wire/kerr.h"

enum {
    BRIEF_MS = 1000,     /* for a broker that others can stand in for */
    FULL_WAIT_MS = 3000, /* for one whose answer is needed */
    SURVEY_MS = 5000,    /* for so long, one follower is asked in the place of all */
    DOUBT_MS = 1000,     /* the client stays with a broker for so long, which may only lag a little */
    PAUSE_FIRST_MS = 5,
    PAUSE_DOUBLINGS = 6,
    AT_ONCE_MAX = 16, /* requests to followers */
    MEMORY_MAX = 1 << 30,
    ANY_BROKER = -1,
};

typedef struct metadata_response_metadata_response_topic described_topic;
typedef struct metadata_response_metadata_response_partition described_partition;

/* ---- one partition ---- */

struct leader leader_unknown(struct kstr topic, struct uuid topic_id, int32_t partition) {
    return (struct leader){topic, topic_id, partition, .node = -1, .epoch = NO_LEADER_EPOCH, .witness = -1};
}

static bool has_follower(const struct leader *leader, int32_t broker) {
    return id_list_has(leader->followers, leader->followers_n, broker);
}

static bool lacks_witness(const struct leader *leader) {
    return leader->has_successor && leader->witness < 0;
}

static void take_over(struct leader *leader, const described_topic *topic,
                      const described_partition *partition) {
    leader->topic_id = topic->topic_id;
    leader->partitions_n = topic->partitions_n;
    leader->node = partition->leader_id;
    leader->epoch = partition->leader_epoch;

    leader->followers_n = 0;
    leader->has_successor = false;
    for (int32_t i = 0; i < partition->replica_nodes_n && leader->followers_n < LEADER_FOLLOWERS_MAX; i++) {
        int32_t replica = partition->replica_nodes[i];
        bool is_offline = id_list_has(partition->offline_replicas, partition->offline_replicas_n, replica);
        if (replica == leader->node || is_offline) continue;

        leader->followers[leader->followers_n++] = replica;
        leader->has_successor |= id_list_has(partition->isr_nodes, partition->isr_nodes_n, replica);
    }
    if (!has_follower(leader, leader->witness)) leader->witness = -1;
}

struct leader leader_described(struct kstr name, const described_topic *topic,
                               const described_partition *partition) {
    struct leader leader = leader_unknown(name, topic->topic_id, partition->partition_index);
    take_over(&leader, topic, partition);
    return leader;
}

int16_t leader_call(struct admin *admin, const struct leader *leader, struct client_call call) {
    if (leader->node < 0) return KERR_LEADER_NOT_AVAILABLE;

    call.target = CLIENT_NODE;
    call.node = leader->node;
    return client_do(admin->client, &call) ? KERR_NETWORK_EXCEPTION : 0;
}

/* ---- what one broker knows ---- */

struct view {
    struct arena arena;
    struct metadata_response metadata; /* topics and partitions are sorted */
};

/* Asks about the leaders' topics. The caller frees `topics`. */
static struct metadata_request make_request(const struct leaders *leaders) {
    VEC(struct metadata_request_metadata_request_topic) topics = {0};
    for (int i = 0; i < leaders->n; i++) {
        if (!i || !kstr_equal(leaders->at[i].topic, leaders->at[i - 1].topic))
            vec_push(&topics, (typeof(*topics.at)){.name = leaders->at[i].topic});
    }
    return (struct metadata_request){.topics = topics.at, .topics_n = topics.n};
}

static void sort_view(struct view *view) {
    struct metadata_response *metadata = &view->metadata;
    sort_by(metadata->topics, metadata->topics_n, name);
    for (int32_t i = 0; i < metadata->topics_n; i++)
        sort_by(metadata->topics[i].partitions, metadata->topics[i].partitions_n, partition_index);
}

static bool is_known_silent(const struct leaders *leaders, int32_t broker) {
    return leaders->is_silent && leaders->is_silent(leaders->ctx, broker);
}

static int cap_timeout(const struct leaders *leaders, int timeout_ms) {
    int most_ms = leaders->admin->timeout_ms;
    return most_ms && most_ms < timeout_ms ? most_ms : timeout_ms;
}

/* timeout_ms 0: the client's. Free the view's arena in any case. false: the broker has not answered. */
static bool ask_broker(const struct leaders *leaders, int32_t broker, int timeout_ms, struct view *view) {
    struct client *client = leaders->admin->client;
    arena_init(&view->arena, MEMORY_MAX);
    timeout_ms = cap_timeout(leaders, timeout_ms);

    if (broker != ANY_BROKER) {
        if (is_known_silent(leaders, broker)) return false;
        /* client_do would try for the whole time to reach a broker that refuses the connection. */
        if (client_connect_node(client, broker, clock_mono_ms() + timeout_ms)) return false;
    }

    struct metadata_request request = make_request(leaders);
    int err =
        client_do(client, &(struct client_call){.key = API_METADATA,
                                                .target = broker == ANY_BROKER ? CLIENT_ANY : CLIENT_NODE,
                                                .node = broker,
                                                .request = &request,
                                                .response = &view->metadata,
                                                .timeout_ms = timeout_ms,
                                                .arena = &view->arena});
    free(request.topics);
    if (!err) sort_view(view);
    return !err;
}

/* 0, or Kafka's error code. A topic with another id counts as unknown. */
static int16_t find_partition(const struct view *view, const struct leader *leader,
                              const described_topic **topic, const described_partition **partition) {
    const struct metadata_response *metadata = &view->metadata;
    if (metadata->topics_n <= 0) return KERR_UNKNOWN_SERVER_ERROR;
    const described_topic *found = sorted_find(metadata->topics, metadata->topics_n, name, leader->topic);
    if (!found) return KERR_UNKNOWN_SERVER_ERROR;
    if (found->error_code) return found->error_code;

    bool is_same = uuid_is_zero(&leader->topic_id) || uuid_equal(&leader->topic_id, &found->topic_id);
    if (!is_same || leader->partition >= found->partitions_n) return KERR_UNKNOWN_TOPIC_OR_PARTITION;

    *topic = found;
    *partition = &found->partitions[leader->partition];
    return (*partition)->partition_index == leader->partition ? 0 : KERR_UNKNOWN_SERVER_ERROR;
}

static void prefer_broker(struct admin *admin, int32_t broker) {
    client_prefer_node(admin->client, broker);
    /* This also renews the client's list of brokers, which may name one that the cluster has fenced. */
    client_connect_node(admin->client, broker, clock_mono_ms() + FULL_WAIT_MS);
}

/* ---- confirming ---- */

struct survey {
    struct leaders *leaders;
    VEC(int32_t) asked;
    int32_t best_informed; /* the last broker that knew more than the leaders said; -1: none */
};

static void take_answer(struct survey *survey, int32_t broker, const struct view *view) {
    struct leaders *leaders = survey->leaders;
    for (int i = 0; i < leaders->n; i++) {
        struct leader *leader = &leaders->at[i];
        const described_topic *topic;
        const described_partition *partition;
        bool knows_partition = !find_partition(view, leader, &topic, &partition);

        if (knows_partition && partition->leader_epoch > leader->epoch) {
            take_over(leader, topic, partition);
            survey->best_informed = broker;
        } else if (knows_partition && topic->partitions_n > leader->partitions_n) {
            leader->partitions_n = topic->partitions_n;
            survey->best_informed = broker;
        }

        /* A follower may not have heard of a new topic yet. But if it takes the leader for fenced, then it is
         * the leader that has missed the topic's deletion. */
        bool agrees = knows_partition || broker_is_listed(&view->metadata, leader->node);
        if (agrees && has_follower(leader, broker)) leader->witness = broker;
    }
}

static void ask_follower(struct survey *survey, int32_t broker, int timeout_ms) {
    struct view view;
    vec_push(&survey->asked, broker);
    if (ask_broker(survey->leaders, broker, timeout_ms, &view)) take_answer(survey, broker, &view);
    arena_free(&view.arena);
}

/* A client that is kept between requests has these connections, so the check costs it one round trip. */
static void ask_connected_followers_at_once(struct survey *survey) {
    const struct leaders *leaders = survey->leaders;
    struct client *client = leaders->admin->client;
    int32_t brokers[AT_ONCE_MAX];
    int n = 0;
    for (const struct leader *leader = leaders->at; leader < leaders->at + leaders->n; leader++) {
        for (int i = 0; i < leader->followers_n && n < AT_ONCE_MAX; i++) {
            int32_t broker = leader->followers[i];
            if (id_list_has(brokers, n, broker) || !client_node_connection(client, broker)) continue;
            if (!is_known_silent(leaders, broker)) brokers[n++] = broker;
        }
    }
    if (n < 2) return;

    struct view views[AT_ONCE_MAX];
    struct pipeline pipelines[AT_ONCE_MAX];
    struct metadata_request request = make_request(leaders);
    for (int i = 0; i < n; i++) {
        arena_init(&views[i].arena, MEMORY_MAX);
        pipelines[i] = (struct pipeline){client, brokers[i], cap_timeout(leaders, BRIEF_MS), &views[i].arena};
        pipeline_send(&pipelines[i], API_METADATA, -1, &request, &views[i].metadata);
    }
    free(request.topics);

    for (int i = 0; i < n; i++) {
        pipeline_finish(&pipelines[i]);
        int err = pipelines[i].err;
        /* After a connection has broken, a new one is worth a try. */
        if (!err || err == OE_TIMEOUT) vec_push(&survey->asked, brokers[i]);
        if (!err) {
            sort_view(&views[i]);
            take_answer(survey, brokers[i], &views[i]);
        }
        arena_free(&views[i].arena);
    }
}

/* Asks each follower that has not been asked, also those of new leaders. */
static void ask_followers(struct survey *survey, bool only_if_needed, int timeout_ms) {
    struct leaders *leaders = survey->leaders;
    for (int asked_before = -1; asked_before < survey->asked.n;) {
        asked_before = survey->asked.n;
        for (const struct leader *leader = leaders->at; leader < leaders->at + leaders->n; leader++) {
            for (int i = 0; i < leader->followers_n && (!only_if_needed || lacks_witness(leader)); i++) {
                if (!id_list_has(survey->asked.at, survey->asked.n, leader->followers[i]))
                    ask_follower(survey, leader->followers[i], timeout_ms);
            }
        }
    }
}

bool leaders_confirm(struct leaders *leaders) {
    struct survey survey = {leaders, .best_informed = -1};
    for (int i = 0; i < leaders->n; i++) leaders->at[i].witness = -1;

    ask_connected_followers_at_once(&survey);
    ask_followers(&survey, false, BRIEF_MS);

    /* Where nobody has answered, they get a second chance. */
    survey.asked.n = 0;
    if (!leaders->is_hasty && leaders->admin->timeout_ms > BRIEF_MS)
        ask_followers(&survey, true, FULL_WAIT_MS);
    vec_free(&survey.asked);

    int64_t now = clock_mono_ms();
    for (struct leader *leader = leaders->at; leader < leaders->at + leaders->n; leader++) {
        leader->is_unconfirmed = leader->node >= 0 && lacks_witness(leader);
        leader->surveyed_ms = now;
    }

    if (survey.best_informed < 0) return false;
    prefer_broker(leaders->admin, survey.best_informed);
    return true;
}

const struct leader *leaders_first_unconfirmed(const struct leaders *leaders) {
    for (int i = 0; i < leaders->n; i++)
        if (leaders->at[i].is_unconfirmed) return &leaders->at[i];
    return NULL;
}

/* Do the followers that confirmed the leaders a moment ago still do so? */
static bool do_witnesses_agree(struct leaders *leaders) {
    VEC(int32_t) witnesses = {0};
    int64_t now = clock_mono_ms();
    bool agree = true;
    for (struct leader *leader = leaders->at; agree && leader < leaders->at + leaders->n; leader++) {
        bool is_recent = leader->surveyed_ms && now <= leader->surveyed_ms + SURVEY_MS;
        agree = is_recent && leader->node >= 0 && !leader->is_unconfirmed;
        if (leader->witness >= 0 && !id_list_has(witnesses.at, witnesses.n, leader->witness))
            vec_push(&witnesses, leader->witness);
        leader->witness = -1;
    }

    struct survey survey = {leaders, .best_informed = -1};
    for (int i = 0; agree && i < witnesses.n; i++) ask_follower(&survey, witnesses.at[i], BRIEF_MS);
    for (int i = 0; i < leaders->n; i++) agree &= !lacks_witness(&leaders->at[i]);

    vec_free(&survey.asked);
    vec_free(&witnesses);
    return agree && survey.best_informed < 0;
}

/* ---- looking up ---- */

/* Fills in the leaders that are still unknown according to `codes`. Returns how many stay so. */
static int take_over_unknown(struct leaders *leaders, const struct view *view, int16_t *codes) {
    int unknown = 0;
    for (int i = 0; i < leaders->n; i++) {
        if (codes[i] != KERR_UNKNOWN_TOPIC_OR_PARTITION) continue;

        const described_topic *topic;
        const described_partition *partition;
        codes[i] = find_partition(view, &leaders->at[i], &topic, &partition);
        if (!codes[i]) take_over(&leaders->at[i], topic, partition);
        unknown += codes[i] == KERR_UNKNOWN_TOPIC_OR_PARTITION;
    }
    return unknown;
}

/* A topic is missing only if no broker has it, because one may lag behind. A topic that has been seen before
 * is not given up while a broker is silent. */
static int16_t look_up(struct leaders *leaders, const struct view *first) {
    int16_t *codes = xcalloc((size_t)leaders->n, sizeof *codes);
    for (int i = 0; i < leaders->n; i++) codes[i] = KERR_UNKNOWN_TOPIC_OR_PARTITION;
    bool was_seen = !uuid_is_zero(&leaders->at->topic_id), is_one_silent = false;
    int unknown = take_over_unknown(leaders, first, codes);

    const struct metadata_response *metadata = &first->metadata;
    for (int32_t i = 0; unknown && metadata->brokers_n > 1 && i < metadata->brokers_n; i++) {
        struct view other;
        if (ask_broker(leaders, metadata->brokers[i].node_id, was_seen ? FULL_WAIT_MS : BRIEF_MS, &other))
            unknown = take_over_unknown(leaders, &other, codes);
        else
            is_one_silent = true;
        arena_free(&other.arena);
    }

    int16_t code = 0;
    for (int i = leaders->n - 1; i >= 0; i--) {
        struct leader *leader = &leaders->at[i];
        if (codes[i]) code = codes[i];
        /* Some requests name a topic only by its name, which another one may have by now. */
        if (codes[i] == KERR_UNKNOWN_TOPIC_OR_PARTITION)
            *leader = leader_unknown(leader->topic, leader->topic_id, leader->partition);
    }
    free(codes);

    bool is_uncertain = code == KERR_UNKNOWN_TOPIC_OR_PARTITION && was_seen && is_one_silent;
    return is_uncertain ? KERR_NETWORK_EXCEPTION : code;
}

int16_t leaders_find(struct leaders *leaders) {
    if (!leaders->n) return 0;

    /* Between two attempts, a silent broker must not use up the time that is left. */
    struct view view;
    if (!ask_broker(leaders, ANY_BROKER, leaders->attempts ? FULL_WAIT_MS : 0, &view)) {
        arena_free(&view.arena);
        return KERR_NETWORK_EXCEPTION;
    }

    size_t size = (size_t)leaders->n * sizeof *leaders->at;
    struct leader *before = memcpy(xmalloc(size), leaders->at, size);
    int16_t code = look_up(leaders, &view);
    arena_free(&view.arena);
    leaders_confirm(leaders);

    /* An earlier leader lacks some of what the caller has read. */
    for (int i = 0; i < leaders->n; i++) {
        struct leader *leader = &leaders->at[i];
        bool has_only_silent_followers = leader->node >= 0 && leader->followers_n && leader->witness < 0;
        if (!has_only_silent_followers || leader->epoch >= before[i].epoch) continue;

        *leader = before[i];
        leader->is_unconfirmed = true;
    }
    free(before);
    return code;
}

int16_t leaders_recheck(struct leaders *leaders) {
    if (do_witnesses_agree(leaders)) return 0;

    int16_t code = leaders_find(leaders);
    for (int i = 0; code && i < leaders->n; i++) leaders->at[i].surveyed_ms = 0;
    return code;
}

void leaders_avoid_cut_off_broker(struct admin *admin) {
    struct leaders none = {admin};
    struct view first;
    int32_t n = ask_broker(&none, ANY_BROKER, 0, &first) ? first.metadata.brokers_n : 0;
    struct standing {
        bool has_answered, is_fenced;
    } *standings = xcalloc((size_t)n + 1, sizeof *standings);

    bool is_one_fenced = false;
    for (int32_t i = 0; n > 1 && i < n; i++) {
        struct view other;
        standings[i].has_answered =
            ask_broker(&none, first.metadata.brokers[i].node_id, FULL_WAIT_MS, &other);
        for (int32_t k = 0; standings[i].has_answered && k < n; k++) {
            if (!broker_is_listed(&other.metadata, first.metadata.brokers[k].node_id))
                standings[k].is_fenced = is_one_fenced = true;
        }
        arena_free(&other.arena);
    }

    int32_t good = 0;
    while (good < n && (!standings[good].has_answered || standings[good].is_fenced)) good++;
    if (is_one_fenced && good < n) prefer_broker(admin, first.metadata.brokers[good].node_id);
    free(standings);
    arena_free(&first.arena);
}

/* ---- retrying ---- */

void leaders_doubt(struct leaders *leaders) {
    int64_t now = clock_mono_ms();
    for (int i = 0; i < leaders->n; i++) leaders->at[i].surveyed_ms = 0;
    if (!leaders->n || (leaders->at->doubted_ms && now < leaders->at->doubted_ms + DOUBT_MS)) return;

    leaders->at->doubted_ms = now;
    client_move_on(leaders->admin->client);
}

int16_t leaders_retry(struct leaders *leaders, int16_t code) {
    int64_t now = clock_mono_ms();
    if (!leaders->attempts) leaders->deadline_ms = now + leaders->retry_ms;

    /* Kafka calls CORRUPT_MESSAGE retriable for producers. A reader would get the same bytes again. */
    if (!client_retriable(code) || code == KERR_CORRUPT_MESSAGE || now >= leaders->deadline_ms) return code;
    if (leaders->gives_up && leaders->gives_up(leaders->ctx, leaders)) return code;

    /* Mostly the leader has just moved, so the first retry comes at once. */
    int doublings = leaders->attempts < PAUSE_DOUBLINGS ? leaders->attempts : PAUSE_DOUBLINGS;
    if (doublings && !leaders->caller_pauses) clock_sleep_ms(PAUSE_FIRST_MS << doublings);
    if (doublings == PAUSE_DOUBLINGS || leaders->lookup_error == KERR_NETWORK_EXCEPTION)
        leaders_doubt(leaders);

    leaders->attempts++;
    leaders->lookup_error = leaders_find(leaders);
    return 0;
}

/* ---- offsets ---- */

/* Asks again where a query has an error. Returns the error that decides about a retry. */
static int16_t ask_for_missing_offsets(struct leaders *leaders, struct offset_at *queries, bool committed,
                                       int timeout_ms) {
    VEC(struct offset_at) asked = {0};
    for (int i = 0; i < leaders->n; i++) {
        queries[i].leader = leaders->at[i].node;
        if (queries[i].error) vec_push(&asked, queries[i]);
    }

    struct admin own = *leaders->admin;
    arena_init(&own.arena, MEMORY_MAX);
    offsets_try_within(&own, asked.at, asked.n, committed, timeout_ms);
    arena_free(&own.arena);

    int16_t code = 0;
    for (int i = 0, answers = 0; i < leaders->n; i++) {
        struct offset_at *query = &queries[i];
        if (!query->error) continue;

        *query = asked.at[answers++];
        /* Only a time may have no offset. */
        if (!query->error && query->offset < 0 && query->timestamp < 0)
            query->error = KERR_OFFSET_NOT_AVAILABLE;
        if (!query->error || (code && !client_retriable(code))) continue;
        code = query->error;
        leaders->failed = i;
    }
    vec_free(&asked);
    return code;
}

int16_t leaders_ask_offsets(struct leaders *leaders, struct offset_at *queries, bool committed) {
    for (int i = 0; i < leaders->n; i++) {
        const struct leader *leader = &leaders->at[i];
        queries[i] =
            (struct offset_at){leader->topic,        leader->partition, leader->node,
                               queries[i].timestamp, .offset = -1,      .error = KERR_LEADER_NOT_AVAILABLE};
    }

    /* A silent leader is left soon, to look for its successor. A slow one gets more time in each try. */
    int most_ms = leaders->admin->timeout_ms;
    int timeout_ms = leaders->retry_ms && FULL_WAIT_MS < most_ms ? FULL_WAIT_MS : most_ms;
    for (leaders->attempts = 0;;) {
        int64_t began_ms = clock_mono_ms();
        int16_t code = ask_for_missing_offsets(leaders, queries, committed, timeout_ms);
        if (!code) return 0;

        if (clock_mono_ms() - began_ms >= timeout_ms)
            timeout_ms = timeout_ms < most_ms / 2 ? 2 * timeout_ms : most_ms;
        if (leaders_retry(leaders, code)) return code;
    }
}
