/* A member of a consumer group (KIP-848). A cluster has one such group. Each member reads its assigned
 * partitions from the committed offset on, and commits what it has read. The members continue until every
 * acknowledged record is committed.
 *
 * H11 and H12 are checked against what a member knew when it sent its request, because a change is in force
 * before the member learns of it from a response. */
#include <string.h>

#include "api/consumer_group_heartbeat.h"
#include "api/offset_fetch.h"
#include "base/io/clock.h"
#include "base/log.h"
#include "kafka/wire/kerr.h"
#include "sim/client.h"

enum { ANSWER_MS = 4000, PAUSE_MS = 150, HEARTBEAT_MS = 700, LIMIT = 4 << 20 };
#define GROUP "the-readers"

struct consumer {
    struct sim_client *c;
    int coordinator; /* index of the member; -1: unknown */
    char id[UUID_TEXT];
    int32_t epoch; /* 0: it must join */
    struct uuid topic;
    bool owns[HISTORY_PARTITIONS], reported; /* reported: the coordinator knows what the member owns */
    int64_t at[HISTORY_PARTITIONS];          /* the next offset; -1: start at the committed one */
    int64_t heartbeat_at;
};

static struct client_connection *coordinator(struct consumer *m) {
    if (m->coordinator < 0) m->coordinator = sim_client_coordinator(m->c, GROUP, false);
    return m->coordinator < 0 ? NULL : sim_client_connect(m->c, m->coordinator);
}

/* It is no longer in the group, so it owns nothing. */
static void join_again(struct consumer *m) {
    m->epoch = 0;
    m->reported = false;
    memset(m->owns, 0, sizeof m->owns);
}

/* Reacts to a coordinator's error code. true: there was no error. */
static bool take_code(struct consumer *m, int16_t key, int16_t code) {
    if (!sim_client_code(m->c, key, code)) return true;
    LOG_INFO("sim", "member %s, epoch %d: %s", m->id, m->epoch, code < 0 ? "no answer" : kerr_name(code));
    if (code == KERR_UNKNOWN_MEMBER_ID || code == KERR_FENCED_MEMBER_EPOCH)
        join_again(m);
    else if (code != KERR_STALE_MEMBER_EPOCH)
        m->coordinator = -1; /* another node coordinates, or this one is still loading */
    m->heartbeat_at = 0;
    sim_client_pause(m->c, PAUSE_MS);
    return false;
}

/* ---- heartbeats ---- */

static void take_assignment(struct consumer *m,
                            const struct consumer_group_heartbeat_response_assignment *a) {
    struct client_history *h = &m->c->cluster->history;
    bool owns[HISTORY_PARTITIONS] = {0};
    for (int32_t t = 0; t < a->topic_partitions_n; t++) {
        m->topic = a->topic_partitions[t].topic_id;
        for (int32_t i = 0; i < a->topic_partitions[t].partitions_n; i++)
            owns[a->topic_partitions[t].partitions[i] % HISTORY_PARTITIONS] = true;
    }
    for (int p = 0; p < HISTORY_PARTITIONS; p++) {
        m->reported &= owns[p] == m->owns[p];
        if (owns[p] != m->owns[p])
            LOG_INFO("sim", "member %s, epoch %d: %s partition %d", m->id, m->epoch,
                     owns[p] ? "has" : "has no", p);
        if (owns[p] && !m->owns[p]) m->at[p] = -1;
        if (owns[p] && !m->owns[p] && m->epoch >= h->owned_in[p]) { /* otherwise the news is old */
            h->owner[p] = m->c->number;
            h->owned_in[p] = m->epoch;
        }
        m->owns[p] = owns[p];
    }
}

static bool heartbeat(struct consumer *m, struct client_connection *k, int32_t epoch, struct arena *a) {
    struct consumer_group_heartbeat_request_topic_partitions owned = {.topic_id = m->topic};
    struct consumer_group_heartbeat_request request;
    struct consumer_group_heartbeat_response response;
    struct kstr topic = KSTR(CLUSTER_TOPIC);
    int32_t partitions[HISTORY_PARTITIONS];
    owned.partitions = partitions;
    for (int32_t p = 0; p < HISTORY_PARTITIONS; p++)
        if (m->owns[p]) partitions[owned.partitions_n++] = p;
    consumer_group_heartbeat_request_init(&request);
    request.group_id = KSTR(GROUP);
    request.member_id = kstr_of(m->id);
    request.member_epoch = epoch;
    if (!epoch) {
        request.rebalance_timeout_ms = 20000;
        request.subscribed_topic_names = &topic;
        request.subscribed_topic_names_n = 1;
    }
    if (!epoch || !m->reported) {
        request.topic_partitions = &owned;
        request.topic_partitions_n = owned.partitions_n > 0;
    }
    if (sim_client_call(m->c, k, API_CONSUMER_GROUP_HEARTBEAT, 1, &request, &response, a, ANSWER_MS))
        return take_code(m, API_CONSUMER_GROUP_HEARTBEAT, SIM_NO_ANSWER);
    if (!take_code(m, API_CONSUMER_GROUP_HEARTBEAT, response.error_code)) return false;
    m->reported = true;
    m->epoch = response.member_epoch;
    m->heartbeat_at = clock_mono_ms() + HEARTBEAT_MS;
    if (response.assignment) take_assignment(m, response.assignment);
    if (!m->reported) m->heartbeat_at = 0; /* to report at once what it has released or taken */
    return true;
}

/* ---- offsets ---- */

/* H11. */
static bool begin_at_committed(struct consumer *m, struct client_connection *k, int32_t p, struct arena *a) {
    struct offset_fetch_request_offset_fetch_request_topics topic;
    struct offset_fetch_request_offset_fetch_request_group group;
    struct offset_fetch_request request;
    struct offset_fetch_response response;
    struct client_history *h = &m->c->cluster->history;
    offset_fetch_request_offset_fetch_request_topics_init(&topic);
    topic.name = KSTR(CLUSTER_TOPIC);
    topic.partition_indexes = &p;
    topic.partition_indexes_n = 1;
    offset_fetch_request_offset_fetch_request_group_init(&group);
    group.group_id = KSTR(GROUP);
    group.member_id = kstr_of(m->id);
    group.member_epoch = m->epoch;
    group.topics = &topic;
    group.topics_n = 1;
    offset_fetch_request_init(&request);
    request.groups = &group;
    request.groups_n = 1;
    if (sim_client_call(m->c, k, API_OFFSET_FETCH, 9, &request, &response, a, ANSWER_MS) ||
        response.groups_n != 1)
        return take_code(m, API_OFFSET_FETCH, SIM_NO_ANSWER);
    if (!take_code(m, API_OFFSET_FETCH, response.groups[0].error_code)) return false;
    if (response.groups[0].topics_n != 1 || response.groups[0].topics[0].partitions_n != 1)
        return take_code(m, API_OFFSET_FETCH, SIM_NO_ANSWER);
    int64_t offset = response.groups[0].topics[0].partitions[0].committed_offset;
    if (!take_code(m, API_OFFSET_FETCH, response.groups[0].topics[0].partitions[0].error_code)) return false;
    m->at[p] = offset < 0 ? 0 : offset;
    if (!h->replicated && offset > h->partitions[p].end)
        m->at[p] = h->partitions[p].end; /* a power cut has taken the records */
    LOG_INFO("sim", "member %s begins partition %d at %lld", m->id, p, (long long)m->at[p]);
    client_history_group_begins(h, GROUP, p, m->at[p]);
    return true;
}

/* H12. */
static bool commit(struct consumer *m, struct client_connection *k, int32_t p) {
    const struct sim_member self = {.group = GROUP, .id = m->id, .epoch = m->epoch};
    struct client_history *h = &m->c->cluster->history;
    int owner = h->owner[p];
    int16_t code = sim_client_commit(m->c, k, &self, p, m->at[p], ANSWER_MS);
    if (!take_code(m, API_OFFSET_COMMIT, code)) return false;
    if (owner != m->c->number)
        client_history_broken(h, "H12: %s commits an offset of partition %d, which consumer %d has",
                              m->c->name, p, owner);
    if (m->at[p] > h->covered[p]) h->covered[p] = m->at[p];
    h->commits++;
    return true;
}

static void read_some(struct consumer *m, struct client_connection *k, int32_t p, struct arena *a) {
    struct client_history *h = &m->c->cluster->history;
    if (m->at[p] < 0 && !begin_at_committed(m, k, p, a)) return;
    if (!sim_read_for_group(m->c, p, &m->at[p])) {
        m->at[p] = -1;
        return;
    }
    if (m->at[p] > h->covered[p]) commit(m, k, p);
}

/* ---- its life ---- */

static void turn(struct consumer *m) {
    struct client_connection *k = coordinator(m);
    struct arena a;
    if (!k) {
        m->coordinator = -1;
        return;
    }
    arena_init(&a, LIMIT);
    if (clock_mono_ms() >= m->heartbeat_at)
        heartbeat(m, k, m->epoch, &a);
    else {
        int32_t p = (int32_t)sim_client_below(m->c, (uint64_t)m->c->cluster->partitions);
        if (m->owns[p]) read_some(m, k, p, &a);
    }
    arena_free(&a);
}

static void leave(struct consumer *m) {
    struct client_connection *k = coordinator(m);
    struct arena a;
    arena_init(&a, LIMIT);
    if (k && m->epoch > 0) heartbeat(m, k, -1, &a);
    arena_free(&a);
}

static bool all_is_covered(const struct consumer *m) {
    const struct client_history *h = &m->c->cluster->history;
    for (int p = 0; p < m->c->cluster->partitions; p++)
        if (h->covered[p] < h->partitions[p].end) return false;
    return true;
}

void sim_consumer(struct sim_client *c) {
    while (!c->cluster->ready) sim_client_pause(c, PAUSE_MS);
    while (!c->cluster->finishing || !all_is_covered(&(struct consumer){.c = c})) {
        struct consumer m = {.c = c, .coordinator = -1};
        struct uuid id = uuid_random(&c->random);
        uuid_format(&id, m.id);
        int64_t until = clock_mono_ms() + 5000 + (int64_t)sim_client_below(c, 30000);
        bool moved = false;
        while (!moved && clock_mono_ms() < until && (!c->cluster->finishing || !all_is_covered(&m))) {
            turn(&m);
            moved = sim_client_rest(c, PAUSE_MS);
        }
        if (!moved && sim_client_below(c, 3)) leave(&m); /* otherwise its session times out */
    }
}
