/* A member of a share group (KIP-932). A cluster has one such group. It acquires records of its partitions,
 * and accepts them, releases them, rejects them, renews their locks, or forgets them until their locks end.
 * The members continue until each acknowledged record was given to one of them.
 *
 * A member has a session with each leader, which lasts as long as their connection. When the session ends,
 * the member loses the records that it has acquired from that leader. */
#include <stdio.h>
#include <string.h>

#include "api/incremental_alter_configs.h"
#include "api/share_acknowledge.h"
#include "api/share_fetch.h"
#include "api/share_group_heartbeat.h"
#include "base/io/clock.h"
#include "base/io/net/socket.h"
#include "base/log.h"
#include "kafka/record/batch.h"
#include "kafka/wire/kerr.h"
#include "node/cluster/image/image.h"
#include "node/coordinator/share/partition.h"
#include "node/server/node.h"
#include "sim/client.h"

enum { ANSWER_MS = 4000, PAUSE_MS = 150, HEARTBEAT_MS = 700, LIMIT = 4 << 20, HELD = 8, MOST_RECORDS = 500 };
#define GROUP "the-sharers"

struct session {
    int32_t epoch, id; /* id 0: not begun */
    int opened;        /* which of the connections to the leader it uses */
};

struct sharer {
    struct sim_client *c;
    int coordinator; /* index of the member; -1: unknown */
    char id[UUID_TEXT];
    int32_t epoch; /* 0: it must join */
    struct uuid topic;
    bool has[HISTORY_PARTITIONS];
    struct session sessions[CLUSTER_MEMBERS]; /* by leader */
    struct shared_delivery held[HELD];
    int holders[HELD]; /* the leader that gave each of them */
    int held_n;
    int64_t heartbeat_at;
    bool ended; /* a request to begin or end a session had no response */
};

/* The member loses the records that it has acquired from this leader. */
static void end_session(struct sharer *m, int node) {
    int n = 0;
    m->sessions[node].id = 0;
    for (int i = 0; i < m->held_n; i++) {
        if (m->holders[i] == node) {
            sharing_let_go(&m->c->cluster->sharing, &m->held[i]);
            continue;
        }
        m->held[n] = m->held[i];
        m->holders[n++] = m->holders[i];
    }
    m->held_n = n;
}

static bool call(struct sharer *m, int node, int16_t key, const void *request, void *response,
                 struct arena *a) {
    struct client_connection *k = &m->c->connections[node];
    if (!sim_client_call(m->c, k, key, -1, request, response, a, ANSWER_MS)) return true;
    end_session(m, node);
    return false;
}

static bool lasts(const struct sharer *m, int node) {
    const struct client_connection *k = &m->c->connections[node];
    const struct session *s = &m->sessions[node];
    return s->id && s->opened == m->c->opened[node] && client_connection_is_open(k) &&
           !socket_peer_ended(k->stream.fd);
}

static bool connect(struct sharer *m, int node) {
    if (!sim_client_connect(m->c, node)) return false;
    if (!lasts(m, node)) end_session(m, node);
    return true;
}

/* ---- the group ---- */

static void take_assignment(struct sharer *m, const struct share_group_heartbeat_response_assignment *a) {
    memset(m->has, 0, sizeof m->has);
    for (int32_t t = 0; t < a->topic_partitions_n; t++) {
        m->topic = a->topic_partitions[t].topic_id;
        for (int32_t i = 0; i < a->topic_partitions[t].partitions_n; i++)
            m->has[a->topic_partitions[t].partitions[i] % HISTORY_PARTITIONS] = true;
    }
}

static void heartbeat(struct sharer *m, int32_t epoch, struct arena *a) {
    struct share_group_heartbeat_request request;
    struct share_group_heartbeat_response response;
    struct kstr topic = KSTR(CLUSTER_TOPIC);
    share_group_heartbeat_request_init(&request);
    request.group_id = KSTR(GROUP);
    request.member_id = kstr_of(m->id);
    request.member_epoch = epoch;
    if (!epoch) {
        request.subscribed_topic_names = &topic;
        request.subscribed_topic_names_n = 1;
    }
    bool ok = call(m, m->coordinator, API_SHARE_GROUP_HEARTBEAT, &request, &response, a);
    int16_t code = ok ? sim_client_code(m->c, API_SHARE_GROUP_HEARTBEAT, response.error_code) : SIM_NO_ANSWER;
    if (code) {
        LOG_INFO("sim", "sharer %s, epoch %d: %s", m->id, m->epoch, ok ? kerr_name(code) : "no answer");
        if (code == KERR_UNKNOWN_MEMBER_ID || code == KERR_FENCED_MEMBER_EPOCH)
            m->epoch = 0;
        else
            m->coordinator = -1;
        sim_client_pause(m->c, PAUSE_MS);
        return;
    }
    m->epoch = response.member_epoch;
    m->heartbeat_at = clock_mono_ms() + HEARTBEAT_MS;
    if (response.assignment) take_assignment(m, response.assignment);
}

/* ---- acquiring ---- */

/* Does the response contain every record that it says is acquired? */
static bool has_records(const struct krecords *r, int64_t first, int64_t last) {
    const uint8_t *p = r->p;
    for (int64_t n = r->len, size;
         first <= last && n >= BATCH_HEADER && (size = batch_peek(p, (size_t)n)) > 0 && size <= n;
         p += size, n -= size)
        if (batch_base_offset(p) <= first && batch_last_offset(p) >= first) first = batch_last_offset(p) + 1;
    return first > last;
}

static void handle_acquired(struct sharer *m, int node, const struct share_fetch_response_partition_data *r,
                            struct shared_delivery d) {
    struct cluster *c = m->c->cluster;
    uint64_t lease = sharing_lease(m->c->site, node, d.partition);
    if (lease != d.lease) d.lease = 0;
    for (int32_t i = 0; i < r->acquired_records_n; i++) {
        d.first = r->acquired_records[i].first_offset;
        d.last = r->acquired_records[i].last_offset;
        d.count = r->acquired_records[i].delivery_count;
        LOG_INFO("sim", "sharer %s, session %d: %s, epoch %d: partition %d: %lld to %lld, delivery %d", m->id,
                 d.session, m->c->site->members[node].name, d.epoch, d.partition, (long long)d.first,
                 (long long)d.last, d.count);
        if (!has_records(&r->records, d.first, d.last))
            client_history_broken(&c->history,
                                  "S1: partition %d: %lld to %lld are given without all their records",
                                  d.partition, (long long)d.first, (long long)d.last);

        /* `reverse` rewinds this cluster before the clients have moved, and all is given out again. */
        if (m->c->site->watch.suspended) sharing_move(&c->sharing, d.partition, INT64_MAX);
        sharing_given(c, &d);
        if (m->held_n == HELD) continue; /* no room: the member lets the lock time out */
        m->holders[m->held_n] = node;
        m->held[m->held_n++] = d;
    }
}

static void fetch_from(struct sharer *m, int node, struct arena *a) {
    struct sim_client *c = m->c;
    struct session *s = &m->sessions[node];
    struct share_fetch_request_fetch_partition parts[HISTORY_PARTITIONS];
    struct share_fetch_request_fetch_topic topic = {.topic_id = m->topic, .partitions = parts};
    struct shared_delivery asked[HISTORY_PARTITIONS];
    struct share_fetch_request request;
    struct share_fetch_response response;
    if (!s->id)
        *s =
            (struct session){.id = sharing_begin(&c->cluster->sharing, c->number), .opened = c->opened[node]};
    for (int32_t p = 0; p < c->cluster->partitions; p++) {
        asked[p] = (struct shared_delivery){.partition = p,
                                            .session = s->id,
                                            .lease = sharing_lease(c->site, node, p),
                                            .asked = sharing_now()};
        asked[p].epoch = sharing_epoch(asked[p].lease);
        if (m->has[p] && c->leaders[p] == node)
            parts[topic.partitions_n++] = (struct share_fetch_request_fetch_partition){.partition_index = p};
    }
    share_fetch_request_init(&request);
    request.group_id = KSTR(GROUP);
    request.member_id = kstr_of(m->id);
    request.share_session_epoch = s->epoch++;
    request.max_wait_ms = (int32_t)sim_client_below(c, 500);
    request.min_bytes = 1;
    request.max_bytes = LIMIT / 4;
    request.max_records = 1 + (int32_t)sim_client_below(c, MOST_RECORDS);
    request.batch_size = 1 + (int32_t)sim_client_below(c, MOST_RECORDS);
    request.share_acquire_mode = (int8_t)sim_client_below(c, 2);
    request.topics = &topic;
    request.topics_n = 1;
    if (!call(m, node, API_SHARE_FETCH, &request, &response, a)) {
        m->ended |= !request.share_session_epoch;
        return;
    }
    bool failed = sim_client_code(c, API_SHARE_FETCH, response.error_code);
    for (int32_t t = 0; t < response.responses_n; t++)
        for (int32_t i = 0; i < response.responses[t].partitions_n; i++) {
            const struct share_fetch_response_partition_data *r = &response.responses[t].partitions[i];
            int32_t p = r->partition_index;
            if (sim_client_code(c, API_SHARE_FETCH, r->error_code)) sim_client_forget(c, p);
            failed |= r->error_code != 0;
            asked[p].lock_ms = response.acquisition_lock_timeout_ms;
            handle_acquired(m, node, r, asked[p]);
        }
    if (!failed) return;
    end_session(m, node);
    sim_client_pause(c, PAUSE_MS);
}

static void fetch(struct sharer *m, int32_t p, struct arena *a) {
    if (!sim_client_leader(m->c, p)) return;
    int node = m->c->leaders[p];
    if (connect(m, node)) fetch_from(m, node, a);
}

/* ---- what becomes of records ---- */

/* last: also ends the session, which releases all other acquired records. */
static int16_t acknowledge(struct sharer *m, int node, struct shared_delivery *d, int8_t type, bool last,
                           struct arena *a) {
    struct share_acknowledge_request_acknowledgement_batch batch = {.first_offset = d->first,
                                                                    .last_offset = d->last,
                                                                    .acknowledge_types = &type,
                                                                    .acknowledge_types_n = 1};
    struct share_acknowledge_request_acknowledge_partition part = {
        .partition_index = d->partition, .acknowledgement_batches = &batch, .acknowledgement_batches_n = 1};
    struct share_acknowledge_request_acknowledge_topic topic = {
        .topic_id = m->topic, .partitions = &part, .partitions_n = 1};
    struct share_acknowledge_request request;
    struct share_acknowledge_response response;
    share_acknowledge_request_init(&request);
    request.group_id = KSTR(GROUP);
    request.member_id = kstr_of(m->id);
    request.share_session_epoch = last ? -1 : m->sessions[node].epoch++;
    request.is_renew_ack = type == SHARE_RENEW;
    request.topics = &topic;
    request.topics_n = 1;
    sharing_let_go(&m->c->cluster->sharing, d);
    sharing_sent(&m->c->cluster->sharing, d, type);
    d->asked = sharing_now();
    if (!call(m, node, API_SHARE_ACKNOWLEDGE, &request, &response, a)) {
        m->ended = last;
        return SIM_NO_ANSWER;
    }
    if (response.error_code || last) end_session(m, node);
    if (response.error_code) return sim_client_code(m->c, API_SHARE_ACKNOWLEDGE, response.error_code);
    if (response.responses_n != 1 || response.responses[0].partitions_n != 1) return SIM_NO_ANSWER;
    return sim_client_code(m->c, API_SHARE_ACKNOWLEDGE, response.responses[0].partitions[0].error_code);
}

static void settle(struct sharer *m, struct arena *a) {
    static const int8_t types[] = {SHARE_ACCEPT,  SHARE_ACCEPT, SHARE_ACCEPT, SHARE_ACCEPT,
                                   SHARE_RELEASE, SHARE_REJECT, SHARE_RENEW};
    struct sharing *s = &m->c->cluster->sharing;
    int node = m->holders[0];
    struct shared_delivery d = m->held[0];
    int8_t type = types[sim_client_below(m->c, sizeof types)];
    m->held_n--;
    memmove(m->held, m->held + 1, (size_t)m->held_n * sizeof *m->held);
    memmove(m->holders, m->holders + 1, (size_t)m->held_n * sizeof *m->holders);
    if (!sim_client_below(m->c, 10)) return; /* lets the lock time out */
    if (!lasts(m, node)) {
        end_session(m, node);
        return;
    }
    int16_t code = acknowledge(m, node, &d, type, type != SHARE_RENEW && !sim_client_below(m->c, 10), a);
    LOG_INFO("sim", "sharer %s, session %d: partition %d: %lld to %lld: type %d: %s", m->id, d.session,
             d.partition, (long long)d.first, (long long)d.last, type,
             code < 0 ? "no answer" : kerr_name(code));
    if (code) return;
    if (type == SHARE_ACCEPT) sharing_accepted(s, &d);
    if (type == SHARE_REJECT) sharing_rejected(s, &d);
    /* If the lease is another one, this was an earlier delivery: the node leads again, and has given the
     * member the record once more since. */
    if (type == SHARE_RELEASE && d.lease == sharing_lease(m->c->site, node, d.partition))
        sharing_returned(s, &d);
    if (type == SHARE_RENEW) {
        sharing_renewed(s, &d);
        m->holders[m->held_n] = node;
        m->held[m->held_n++] = d;
    }
}

/* S2, S4: a violation counts only if the member's session was still open. */
static void complain(struct sharer *m) {
    struct cluster *c = m->c->cluster;
    typeof(&c->sharing.wronged[0]) w = &c->sharing.wronged[m->c->number];
    for (int i = 0; i < c->members_n && w->session; i++)
        if (m->sessions[i].id == w->session && lasts(m, i)) client_history_broken(&c->history, "%s", w->how);
    w->session = 0;
}

/* ---- its life ---- */

static void turn(struct sharer *m) {
    struct arena a;
    complain(m);
    if (m->coordinator < 0) m->coordinator = sim_client_coordinator(m->c, GROUP, false);
    if (m->coordinator < 0) return;
    arena_init(&a, LIMIT);
    if (clock_mono_ms() >= m->heartbeat_at) {
        if (connect(m, m->coordinator))
            heartbeat(m, m->epoch, &a);
        else
            m->coordinator = -1;
    } else if (m->held_n && (m->held_n == HELD || sim_client_below(m->c, 2)))
        settle(m, &a);
    else {
        int32_t p = (int32_t)sim_client_below(m->c, (uint64_t)m->c->cluster->partitions);
        if (m->has[p]) fetch(m, p, &a);
    }
    arena_free(&a);
}

static void leave(struct sharer *m) {
    struct arena a;
    arena_init(&a, LIMIT);
    if (m->epoch > 0 && m->coordinator >= 0 && connect(m, m->coordinator)) heartbeat(m, -1, &a);
    arena_free(&a);
}

/* Makes the group begin with the first record, and allows many deliveries of each. */
static bool configure(struct sim_client *c) {
    char limit[16], backoff[32];
    snprintf(limit, sizeof limit, "%d", SHARING_DELIVERY_LIMIT);
    snprintf(backoff, sizeof backoff, "%d,%d", SHARING_BACKOFF_MS, 2 * SHARING_BACKOFF_MS);

    struct incremental_alter_configs_request_alterable_config configs[] = {
        {.name = KSTR("share.auto.offset.reset"), .value = KSTR("earliest")},
        {.name = KSTR("share.delivery.count.limit"), .value = kstr_of(limit)},
        {.name = KSTR("ottla.share.backoff.ms"), .value = kstr_of(backoff)},
        {.name = KSTR("errors.deadletterqueue.topic.name"), .value = KSTR(SHARING_LETTERS)},
        {.name = KSTR("errors.deadletterqueue.copy.record.enable"), .value = KSTR("true")}};
    struct incremental_alter_configs_request_alter_configs_resource resource = {
        .resource_type = CONFIG_GROUP,
        .resource_name = KSTR(GROUP),
        .configs = configs,
        .configs_n = c->cluster->sharing.is_queue ? 5 : 2};
    struct incremental_alter_configs_request request = {.resources = &resource, .resources_n = 1};
    struct incremental_alter_configs_response response;
    struct client_connection *k =
        sim_client_connect(c, (int)sim_client_below(c, (uint64_t)c->cluster->brokers_n));
    struct arena a;
    if (!k) return false;
    arena_init(&a, LIMIT);
    bool ok = !sim_client_call(c, k, API_INCREMENTAL_ALTER_CONFIGS, -1, &request, &response, &a, ANSWER_MS) &&
              response.responses_n == 1 &&
              !sim_client_code(c, API_INCREMENTAL_ALTER_CONFIGS, response.responses[0].error_code);
    arena_free(&a);
    return ok;
}

/* Every broker must know the group's configuration before the group begins to read. */
static bool all_know(const struct cluster *c) {
    for (int i = 0; i < c->brokers_n; i++) {
        const struct node *n = c->members[i].node;
        if (!n || !n->image || !image_config(n->image, CONFIG_GROUP, GROUP, "share.auto.offset.reset"))
            return false;
    }
    return true;
}

/* A link copies the settings only of a group that has a position, so both clusters get them. */
static void await_configuration(struct sim_client *c, struct cluster *at) {
    while (!all_know(at)) {
        struct cluster *site = c->site;
        sim_client_go_to(c, at);
        if (!c->number) configure(c);
        sim_client_go_to(c, site);
        sim_client_rest(c, PAUSE_MS);
    }
}

void sim_sharer(struct sim_client *c) {
    while (!c->cluster->ready) sim_client_pause(c, PAUSE_MS);
    await_configuration(c, c->cluster);
    if (c->roams) await_configuration(c, c->cluster + 1);

    while (!c->cluster->finishing || !sharing_is_complete(c->cluster)) {
        struct sharer m = {.c = c, .coordinator = -1};
        struct uuid id = uuid_random(&c->random);
        uuid_format(&id, m.id);
        int64_t until = clock_mono_ms() + 5000 + (int64_t)sim_client_below(c, 30000);
        /* If a request to begin or end a session arrives late, it would end the member's next session. So the
         * member is replaced. */
        bool moved = false;
        while (!m.ended && !moved && clock_mono_ms() < until &&
               (!c->cluster->finishing || !sharing_is_complete(c->cluster))) {
            turn(&m);
            moved = sim_client_rest(c, PAUSE_MS);
        }
        if (!moved && sim_client_below(c, 3)) leave(&m); /* otherwise its session times out */
        for (int i = 0; i < c->cluster->members_n; i++) {
            end_session(&m, i);
            if (sim_client_below(c, 2)) client_connection_close(&c->connections[i]);
        }
    }
    c->cluster->sharing.members_ended++;
}
