/* A member of a group with the classic protocol (JoinGroup, SyncGroup, Heartbeat). A cluster has one such
 * group. The leader assigns the partitions; each member reads its own from the committed offset on, and
 * commits. The members continue until every acknowledged record is committed. An assignment is one byte: a
 * bit for each partition. */
#include <stdio.h>

#include "api/heartbeat.h"
#include "api/join_group.h"
#include "api/leave_group.h"
#include "api/sync_group.h"
#include "base/io/clock.h"
#include "base/log.h"
#include "kafka/wire/kerr.h"
#include "sim/client.h"

enum {
    ANSWER_MS = 4000,
    PAUSE_MS = 150,
    HEARTBEAT_MS = 700,
    SESSION_MS = 6000,
    REBALANCE_MS = 8000,
    LIMIT = 4 << 20,
    MEMBERS_MOST = 16
};
#define GROUP "the-classics"
#define PROTOCOL "dealt"
#define PROTOCOL_TYPE "simulated"

struct classic {
    struct sim_client *c;
    int coordinator;    /* index of the member; -1: unknown */
    char id[128];       /* "": none yet */
    int32_t generation; /* -1: it must join */
    uint8_t has;
    int64_t at[HISTORY_PARTITIONS]; /* the next offset; -1: start at the committed one */
    int64_t heartbeat_at;
};

static struct classic_group *group(const struct classic *m) { return &m->c->cluster->classic; }

static void join_again(struct classic *m) {
    m->generation = -1;
    m->has = 0;
}

/* Reacts to an error code. true: there was no error. */
static bool take_code(struct classic *m, int16_t key, int16_t code) {
    if (!sim_client_code(m->c, key, code)) return true;
    LOG_INFO("sim", "classic %d, generation %d: %s", m->c->number, m->generation,
             code < 0 ? "no answer" : kerr_name(code));
    switch (code) {
    case KERR_UNKNOWN_MEMBER_ID:
        m->id[0] = 0;
        join_again(m);
        break;
    case KERR_ILLEGAL_GENERATION:
    case KERR_REBALANCE_IN_PROGRESS: join_again(m); break;
    default: m->coordinator = -1; /* another node coordinates, or this one is still loading */
    }
    m->heartbeat_at = 0;
    sim_client_pause(m->c, PAUSE_MS);
    return false;
}

static bool call(struct classic *m, int16_t key, int16_t at_most, const void *request, void *response,
                 struct arena *a, int ms) {
    struct client_connection *k = sim_client_connect(m->c, m->coordinator);
    return (k && !sim_client_call(m->c, k, key, at_most, request, response, a, ms)) ||
           take_code(m, key, SIM_NO_ANSWER);
}

/* ---- joining ---- */

static void take_assignment(struct classic *m, struct kbytes b) {
    struct classic_group *g = group(m);
    m->has = b.len == 1 ? b.p[0] : 0;
    m->heartbeat_at = clock_mono_ms() + HEARTBEAT_MS;
    g->assignments++;
    for (int32_t p = 0; p < HISTORY_PARTITIONS; p++) {
        if (!(m->has >> p & 1) || m->generation >= GENERATIONS_MAX) continue;
        int8_t *owner = &g->owners[m->generation][p];
        m->at[p] = -1;
        if (*owner && *owner != m->c->number + 1)
            client_history_broken(&m->c->cluster->history,
                                  "G1: partition %d is member %d's and member %d's in generation %d", p,
                                  *owner - 1, m->c->number, m->generation);
        *owner = (int8_t)(m->c->number + 1);
    }
}

/* The leader assigns the partitions. */
static void synchronize(struct classic *m, const struct join_group_response *joined, struct arena *a) {
    struct sync_group_request_sync_group_request_assignment to[MEMBERS_MOST];
    uint8_t dealt[MEMBERS_MOST] = {0};
    struct sync_group_request request;
    struct sync_group_response response;
    int32_t n = joined->members_n < MEMBERS_MOST ? joined->members_n : MEMBERS_MOST;
    for (int32_t p = 0; n && p < m->c->cluster->partitions; p++)
        dealt[(p + m->generation) % n] |= (uint8_t)(1 << p);
    for (int32_t i = 0; i < n; i++)
        to[i] = (struct sync_group_request_sync_group_request_assignment){
            .member_id = joined->members[i].member_id, .assignment = {&dealt[i], 1}};
    sync_group_request_init(&request);
    request.group_id = KSTR(GROUP);
    request.generation_id = m->generation;
    request.member_id = kstr_of(m->id);
    request.protocol_type = KSTR(PROTOCOL_TYPE);
    request.protocol_name = KSTR(PROTOCOL);
    request.assignments = to;
    request.assignments_n = n;
    if (call(m, API_SYNC_GROUP, -1, &request, &response, a, REBALANCE_MS + ANSWER_MS) &&
        take_code(m, API_SYNC_GROUP, response.error_code))
        take_assignment(m, response.assignment);
    else
        join_again(m);
}

static void join(struct classic *m, struct arena *a) {
    struct join_group_request_join_group_request_protocol protocol = {.name = KSTR(PROTOCOL),
                                                                      .metadata = {(const uint8_t *)"", 0}};
    struct join_group_request request;
    struct join_group_response response;
    join_group_request_init(&request);
    request.group_id = KSTR(GROUP);
    request.session_timeout_ms = SESSION_MS;
    request.rebalance_timeout_ms = REBALANCE_MS;
    request.member_id = kstr_of(m->id);
    request.protocol_type = KSTR(PROTOCOL_TYPE);
    request.protocols = &protocol;
    request.protocols_n = 1;
    if (!call(m, API_JOIN_GROUP, -1, &request, &response, a, REBALANCE_MS + ANSWER_MS)) return;
    if (response.error_code == KERR_MEMBER_ID_REQUIRED || !response.error_code)
        snprintf(m->id, sizeof m->id, "%.*s", (int)response.member_id.len, response.member_id.s);
    if (response.error_code == KERR_MEMBER_ID_REQUIRED || !take_code(m, API_JOIN_GROUP, response.error_code))
        return;
    m->generation = response.generation_id;
    LOG_INFO("sim", "classic %d is %s in generation %d", m->c->number, m->id, m->generation);
    synchronize(m, &response, a);
}

static void heartbeat(struct classic *m, struct arena *a) {
    struct heartbeat_request request;
    struct heartbeat_response response;
    heartbeat_request_init(&request);
    request.group_id = KSTR(GROUP);
    request.generation_id = m->generation;
    request.member_id = kstr_of(m->id);
    if (call(m, API_HEARTBEAT, -1, &request, &response, a, ANSWER_MS) &&
        take_code(m, API_HEARTBEAT, response.error_code))
        m->heartbeat_at = clock_mono_ms() + HEARTBEAT_MS;
}

static void leave(struct classic *m) {
    struct leave_group_request_member_identity member = {
        .member_id = kstr_of(m->id), .group_instance_id = KSTR_NULL, .reason = KSTR_NULL};
    struct leave_group_request request;
    struct leave_group_response response;
    struct arena a;
    if (!m->id[0] || m->coordinator < 0) return;
    leave_group_request_init(&request);
    request.group_id = KSTR(GROUP);
    request.members = &member;
    request.members_n = 1;
    arena_init(&a, LIMIT);
    call(m, API_LEAVE_GROUP, -1, &request, &response, &a, ANSWER_MS);
    arena_free(&a);
}

/* ---- offsets ---- */

/* The offset from which this generation must continue: the committed one, or a lower one that may have
 * replaced it; -1: none. Commits of later generations do not count. */
static int64_t known_to(const struct classic_group *g, int32_t p, int32_t generation) {
    if (!g->committed[p] || g->committed_in[p] > generation) return -1;
    bool unsure = g->unsure_in[p] == g->committed_in[p] && g->unsure[p] < g->committed[p];
    return unsure ? g->unsure[p] : g->committed[p];
}

/* G2. A deposed coordinator answers with old offsets until it learns of its successor. */
static bool begin_at_committed(struct classic *m, int32_t p) {
    struct client_history *h = &m->c->cluster->history;
    int64_t offset, known = known_to(group(m), p, m->generation);
    struct client_connection *k = sim_client_connect(m->c, m->coordinator);
    int16_t code = sim_client_committed(m->c, k, GROUP, p, &offset, ANSWER_MS);
    if (!take_code(m, API_OFFSET_FETCH, code)) return false;
    bool is_rewound = m->c->site->watch.suspended; /* by `reverse`, before the clients have moved */
    if (offset < known && !is_rewound && cluster_is_aware(m->c->site, m->coordinator, "__consumer_offsets"))
        client_history_broken(
            h, "G2: generation %d of " GROUP " begins partition %d at %lld, and %lld was committed",
            m->generation, p, (long long)offset, (long long)known);
    m->at[p] = offset < 0 ? 0 : offset;
    if (!h->replicated && offset > h->partitions[p].end)
        m->at[p] = h->partitions[p].end; /* a power cut has taken the records */
    client_history_group_begins(h, GROUP, p, m->at[p]);
    return true;
}

/* A commit without an answer may take effect after the next commit of its generation. */
static void note_unsure(struct classic_group *g, int32_t p, int64_t offset, int32_t generation) {
    if (generation < g->unsure_in[p] || (generation == g->unsure_in[p] && offset > g->unsure[p])) return;
    g->unsure[p] = offset;
    g->unsure_in[p] = generation;
}

static void commit(struct classic *m, int32_t p) {
    const struct sim_member self = {.group = GROUP, .id = m->id, .epoch = m->generation};
    struct client_connection *k = sim_client_connect(m->c, m->coordinator);
    struct classic_group *g = group(m);
    int64_t offset = m->at[p];
    int16_t code = sim_client_commit(m->c, k, &self, p, offset, ANSWER_MS);
    if (!take_code(m, API_OFFSET_COMMIT, code)) {
        if (code == SIM_NO_ANSWER) note_unsure(g, p, offset, self.epoch);
        return;
    }
    if (offset > g->committed[p]) {
        g->committed[p] = offset;
        g->committed_in[p] = m->generation;
    }
    m->c->cluster->history.commits++;
}

/* ---- its life ---- */

static void turn(struct classic *m) {
    struct arena a;
    if (m->coordinator < 0) m->coordinator = sim_client_coordinator(m->c, GROUP, false);
    if (m->coordinator < 0) return;
    arena_init(&a, LIMIT);
    int32_t p = (int32_t)sim_client_below(m->c, (uint64_t)m->c->cluster->partitions);
    if (m->generation < 0)
        join(m, &a);
    else if (clock_mono_ms() >= m->heartbeat_at)
        heartbeat(m, &a);
    else if (m->has >> p & 1 && (m->at[p] >= 0 || begin_at_committed(m, p))) {
        if (!sim_read_for_group(m->c, p, &m->at[p]))
            m->at[p] = -1;
        else if (m->at[p] > group(m)->committed[p])
            commit(m, p);
    }
    arena_free(&a);
}

static bool all_is_committed(const struct cluster *c) {
    for (int p = 0; p < c->partitions; p++)
        if (c->classic.committed[p] < c->history.partitions[p].end) return false;
    return true;
}

void sim_classic(struct sim_client *c) {
    const struct cluster *k = c->cluster;
    while (!k->ready) sim_client_pause(c, PAUSE_MS);
    while (!k->finishing || !all_is_committed(k)) {
        struct classic m = {.c = c, .coordinator = -1, .generation = -1};
        int64_t until = clock_mono_ms() + 5000 + (int64_t)sim_client_below(c, 30000);
        bool moved = false;
        while (!moved && clock_mono_ms() < until && (!k->finishing || !all_is_committed(k))) {
            turn(&m);
            moved = sim_client_rest(c, PAUSE_MS);
        }
        if (!moved && sim_client_below(c, 3)) leave(&m); /* otherwise its session times out */
    }
}
