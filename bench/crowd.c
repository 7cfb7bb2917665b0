/* See crowd.h. Each connection has one request in flight, and its answer determines the next. */
#include "bench/crowd.h"

#include <stdio.h>
#include <string.h>

#include "api/alter_partition.h"
#include "api/broker_heartbeat.h"
#include "api/broker_registration.h"
#include "base/container_of.h"
#include "base/id_list.h"
#include "base/io/clock.h"
#include "base/io/net/socket.h"
#include "base/io/sim/sim_host.h"
#include "base/mem.h"
#include "base/vec.h"
#include "bench/figures.h"
#include "client/channel.h"
#include "kafka/record/batch.h"
#include "kafka/wire/kerr.h"
#include "node/cluster/raft/convert.h"
#include "node/server/control/control.h"
#include "node/server/control/registration.h"
#include "node/server/node.h"

enum {
    FIRST_PORT = 10000,
    HEARTBEAT_MS = 2000,
    SOON_MS = 200, /* between the heartbeats of a fenced broker */
    FETCH_WAIT_MS = 500,
    FETCH_BYTES = 1 << 20,
    TIMEOUT_MS = 30000,
    MEMORY = 256 << 20,
};

/* A connection, with the request that is in flight. */
struct line {
    struct channel *channel;
    struct channel_call call;
    struct arena arena; /* holds the request and its response */
};

struct stand_in {
    struct crowd *crowd;
    struct rack *rack;
    int32_t id;
    int64_t epoch; /* -1: none, or it has lost power since */
    bool registered;
    struct line life, metadata, isrs;
    struct timer heartbeat;

    /* Its metadata log, which survives restarts. */
    struct raft_end end, snapshot; /* snapshot: being fetched, or offset -1 */
    int64_t high_watermark, position;

    /* While `asks`, these belong to the request in flight. */
    VEC(struct alter_partition_request_topic_data) topics;
    VEC(struct alter_partition_request_partition_data) partitions;
    struct mail ask;
    bool asks;
};

struct rack {
    struct crowd *crowd;
    struct sim_host *host;
    struct loop *loop; /* NULL: it does not run */
    int starts;
    char name[16];
};

struct crowd {
    struct crowd_options o;
    struct raft_names names;
    struct rack racks[RACKS];
    struct stand_in *brokers; /* the id is the index */
    struct crowd_counts counts;
    int64_t settled_offset; /* the offset of the last image in which no ISR lacked a replica */
};

/* ---- requests ---- */

static void *new_request(struct line *l, size_t size) {
    arena_reset(&l->arena);
    return arena_calloc(&l->arena, 1, size);
}

static void send(struct line *l, int16_t key, const void *request,
                 void (*done)(struct channel_call *call, int err, struct reader *body)) {
    l->call = (struct channel_call){.key = key,
                                    .at_most = -1,
                                    .request = request,
                                    .deadline_ms = clock_mono_ms() + TIMEOUT_MS,
                                    .done = done};
    channel_send(l->channel, &l->call);
}

static const void *response_of(struct line *l, int err, struct reader *body) {
    const struct message *m = api_find(l->call.key)->response;
    void *response = arena_calloc(&l->arena, 1, m->shape->size);
    if (err || m->decode(response, body, l->call.version, &l->arena))
        fail("a request with API key %d got no answer: %s", l->call.key, channel_why(l->channel));
    return response;
}

/* ---- its life ---- */

static bool is_observer(const struct stand_in *b) { return b->id < b->crowd->o.observers; }

static int64_t metadata_offset(const struct stand_in *b) {
    return is_observer(b) ? b->high_watermark - 1 : b->crowd->o.controller->image->offset;
}

static void speak_in(struct stand_in *b, int ms) {
    loop_timer_set(b->rack->loop, &b->heartbeat, clock_mono_ms() + ms);
}

static void on_registered(struct channel_call *call, int err, struct reader *body) {
    struct stand_in *b = container_of(call, struct stand_in, life.call);
    const struct broker_registration_response *p = response_of(&b->life, err, body);
    if (p->error_code && p->error_code != KERR_DUPLICATE_BROKER_REGISTRATION)
        fail("broker %d cannot register: %s", b->id, kerr_name(p->error_code));

    b->registered = !p->error_code;
    if (b->registered) b->epoch = p->broker_epoch;
    speak_in(b, b->registered ? 0 : SOON_MS);
}

static void send_registration(struct stand_in *b) {
    struct {
        struct broker_registration_request request;
        struct broker_registration_request_listener listener;
        struct broker_registration_request_feature features[NODE_FEATURES_MAX];
        struct uuid directory;
    } *x = new_request(&b->life, sizeof *x);
    struct broker_registration_request *q = &x->request;

    broker_registration_request_init(q);
    q->broker_id = b->id;
    q->cluster_id = kstr_of(b->crowd->names.cluster_id);
    q->rack = kstr_of(b->rack->name);
    q->previous_broker_epoch = b->epoch;
    q->incarnation_id = (struct uuid){{1, (uint8_t)b->rack->starts}};

    x->directory = (struct uuid){{1, (uint8_t)(b->id >> 8), (uint8_t)b->id}};
    q->log_dirs = &x->directory;
    x->listener = (struct broker_registration_request_listener){
        .name = KSTR("PLAINTEXT"), .host = kstr_of(b->rack->name), .port = (uint16_t)(FIRST_PORT + b->id)};
    q->listeners = &x->listener;
    q->log_dirs_n = q->listeners_n = 1;

    struct feature_range own[NODE_FEATURES_MAX];
    q->features = x->features;
    q->features_n = node_features(b->crowd->o.controller, own);
    for (int32_t i = 0; i < q->features_n; i++)
        x->features[i] =
            (struct broker_registration_request_feature){kstr_of(own[i].name), own[i].min, own[i].max};
    send(&b->life, API_BROKER_REGISTRATION, q, on_registered);
}

static void on_heartbeat(struct channel_call *call, int err, struct reader *body) {
    struct stand_in *b = container_of(call, struct stand_in, life.call);
    const struct broker_heartbeat_response *p = response_of(&b->life, err, body);
    if (p->error_code) fail("a heartbeat of broker %d: %s", b->id, kerr_name(p->error_code));

    b->crowd->counts.heartbeats++;
    speak_in(b, p->is_fenced ? SOON_MS : HEARTBEAT_MS);
}

static void speak(struct timer *t) {
    struct stand_in *b = container_of(t, struct stand_in, heartbeat);
    if (!b->registered) {
        send_registration(b);
        return;
    }

    struct broker_heartbeat_request *q = new_request(&b->life, sizeof *q);
    broker_heartbeat_request_init(q);
    q->broker_id = b->id;
    q->broker_epoch = b->epoch;
    q->current_metadata_offset = metadata_offset(b);
    send(&b->life, API_BROKER_HEARTBEAT, q, on_heartbeat);
}

/* ---- the metadata log ---- */

static void send_fetch(struct stand_in *b);

static void take_records(struct stand_in *b, const struct raft_response *p) {
    for (size_t at = 0; at < p->len; at += (size_t)batch_peek(p->bytes + at, p->len - at))
        b->end = (struct raft_end){batch_last_offset(p->bytes + at) + 1, batch_leader_epoch(p->bytes + at)};

    int64_t committed = p->high_watermark < b->end.offset ? p->high_watermark : b->end.offset;
    if (committed > b->high_watermark) b->high_watermark = committed;
    b->snapshot = p->snapshot;
    b->position = 0;
}

static void take_piece(struct stand_in *b, const struct raft_response *p) {
    b->position += (int64_t)p->len;
    if (!p->error && b->position < p->size) return;

    if (!p->error) b->end = b->snapshot;
    b->snapshot.offset = RAFT_NO_OFFSET;
}

static void on_fetched(struct channel_call *call, int err, struct reader *body) {
    struct stand_in *b = container_of(call, struct stand_in, metadata.call);
    enum raft_api api = call->key == API_FETCH ? RAFT_FETCH : RAFT_FETCH_SNAPSHOT;
    struct voter_endpoints leader_at;
    struct raft_response p;
    raft_response_in(api, call->version, response_of(&b->metadata, err, body), &b->crowd->names, &leader_at,
                     &p);
    if (p.top_error || (p.error && p.error != KERR_SNAPSHOT_NOT_FOUND))
        fail("a fetch of broker %d: %s", b->id, kerr_name(p.top_error ? p.top_error : p.error));

    b->crowd->counts.fetches++;
    b->crowd->counts.fetched_bytes += (int64_t)p.len;
    if (api == RAFT_FETCH)
        take_records(b, &p);
    else
        take_piece(b, &p);
    send_fetch(b);
}

static void send_fetch(struct stand_in *b) {
    struct raft_request q = {.api = b->snapshot.offset < 0 ? RAFT_FETCH : RAFT_FETCH_SNAPSHOT,
                             .epoch = kraft_epoch(b->crowd->o.controller->control->kraft),
                             .from = {.id = b->id},
                             .last = b->end,
                             .high_watermark = b->high_watermark,
                             .snapshot = b->snapshot,
                             .position = b->position,
                             .max_wait_ms = FETCH_WAIT_MS,
                             .max_bytes = FETCH_BYTES};
    arena_reset(&b->metadata.arena);
    send(&b->metadata, raft_api_key(q.api), raft_request_out(&q, &b->crowd->names, &b->metadata.arena),
         on_fetched);
}

/* ---- ISRs ---- */

static void forget_isr_changes(struct stand_in *b) {
    b->topics.n = b->partitions.n = 0;
    b->asks = false;
    arena_reset(&b->isrs.arena);
}

/* Whatever was refused is found again in a later image. */
static void on_isrs_changed(struct channel_call *call, int err, struct reader *body) {
    struct stand_in *b = container_of(call, struct stand_in, isrs.call);
    response_of(&b->isrs, err, body);
    b->crowd->counts.isr_changes++;
    forget_isr_changes(b);
}

static void send_isr_changes(struct mail *m) {
    struct stand_in *b = container_of(m, struct stand_in, ask);
    struct alter_partition_request_partition_data *partitions = b->partitions.at;
    vec_each (t, &b->topics) {
        t->partitions = partitions;
        partitions += t->partitions_n;
    }

    struct alter_partition_request *q = arena_calloc(&b->isrs.arena, 1, sizeof *q);
    *q = (struct alter_partition_request){b->id, b->epoch, b->topics.at, b->topics.n};
    send(&b->isrs, API_ALTER_PARTITION, q, on_isrs_changed);
}

static void add_isr_change(struct stand_in *b, const struct topic *t, int32_t index, int32_t joining) {
    const struct partition *p = topic_partition(t, index);
    struct alter_partition_request_broker_state *isr =
        arena_calloc(&b->isrs.arena, (size_t)p->isr_n + 1, sizeof *isr);
    for (int32_t i = 0; i <= p->isr_n; i++) {
        int32_t id = i < p->isr_n ? p->isr[i] : joining;
        isr[i] = (struct alter_partition_request_broker_state){id, b->crowd->brokers[id].epoch};
    }

    if (!b->topics.n || !uuid_equal(&b->topics.at[b->topics.n - 1].topic_id, &t->id))
        vec_push(&b->topics, (struct alter_partition_request_topic_data){.topic_id = t->id});
    b->topics.at[b->topics.n - 1].partitions_n++;
    vec_push(&b->partitions,
             (struct alter_partition_request_partition_data){.partition_index = index,
                                                             .leader_epoch = p->leader_epoch,
                                                             .partition_epoch = p->partition_epoch,
                                                             .new_isr_with_epochs = isr,
                                                             .new_isr_with_epochs_n = p->isr_n + 1});
}

static bool serves(const struct stand_in *b, const struct image *image) {
    const struct broker *known = b->registered ? image_broker(image, b->id) : NULL;
    return known && known->epoch == b->epoch && !known->fenced;
}

/* False: a replica on a serving broker is missing from the ISR. */
static bool check_isr(struct crowd *c, const struct image *image, const struct topic *t, int32_t index) {
    const struct partition *p = topic_partition(t, index);
    for (int32_t i = 0; i < p->replicas_n && p->isr_n < p->replicas_n; i++) {
        int32_t id = p->replicas[i];
        if (id_list_has(p->isr, p->isr_n, id) || !serves(&c->brokers[id], image)) continue;

        struct stand_in *leader = p->leader == NO_LEADER ? NULL : &c->brokers[p->leader];
        if (leader && !leader->asks && serves(leader, image)) add_isr_change(leader, t, index, id);
        return false;
    }
    return true;
}

bool crowd_settle(struct crowd *c) {
    const struct image *image = c->o.controller->image;
    bool settled = true;
    if (image->offset != c->settled_offset)
        pmap_each (const struct topic, t, &image->topics_by_id)
            for (int32_t i = 0; i < t->partitions_n; i++) settled &= check_isr(c, image, t, i);
    if (settled) c->settled_offset = image->offset;

    for (struct stand_in *b = c->brokers; b < c->brokers + c->o.brokers; b++) {
        if (b->partitions.n && !b->asks) {
            b->asks = true;
            loop_post(b->rack->loop, &b->ask);
        }

        const struct broker *known = image_broker(image, b->id);
        if (sim_host_runs(b->rack->host))
            settled &= serves(b, image) && metadata_offset(b) >= image->offset - 1; /* all but a no-op */
        else
            settled &= !known || known->fenced;
    }
    return settled;
}

/* ---- racks ---- */

static void start_stand_in(struct stand_in *b) {
    int port = FIRST_PORT + b->id;
    const char *why;
    if (socket_listen("", &port, 64, &why) < 0) fail("port %d: %s", port, why); /* controllers knock there */

    struct channel_options o = {.loop = b->rack->loop,
                                .client_id = "stand-in",
                                .max_response = MEMORY,
                                .connect_ms = TIMEOUT_MS,
                                .backoff_ms = SOON_MS,
                                .backoff_max_ms = SOON_MS};
    b->life.channel = channel_create(&o, &b->crowd->o.address);
    b->metadata.channel = channel_create(&o, &b->crowd->o.address);
    b->isrs.channel = channel_create(&o, &b->crowd->o.address);

    b->heartbeat = (struct timer){.on_due = speak};
    speak_in(b, b->id % HEARTBEAT_MS); /* processes do not start in the same millisecond */
    if (is_observer(b)) send_fetch(b);
}

static void *run_rack(void *arg) {
    struct rack *r = arg;
    r->loop = loop_create();
    for (int id = 0; id < r->crowd->o.brokers; id++)
        if (r->crowd->brokers[id].rack == r) start_stand_in(&r->crowd->brokers[id]);
    loop_run(r->loop);
    return NULL;
}

void crowd_start_rack(struct crowd *c, int rack) {
    struct rack *r = &c->racks[rack];
    r->starts++;
    sim_host_power_on(r->host);
    sim_host_start(r->host, "main", run_rack, r);
}

void crowd_kill_rack(struct crowd *c, int rack) {
    sim_host_kill(c->racks[rack].host);
    c->racks[rack].loop = NULL;
    for (int id = rack; id < c->o.brokers; id += RACKS) {
        c->brokers[id].registered = false;
        forget_isr_changes(&c->brokers[id]);
    }
}

void crowd_cut_rack(struct crowd *c, int rack) {
    sim_host_power_off(c->racks[rack].host);
    crowd_kill_rack(c, rack);
    for (int id = rack; id < c->o.brokers; id += RACKS) c->brokers[id].epoch = -1;
}

struct crowd *crowd_create(struct sim *s, const struct crowd_options *o) {
    struct crowd *c = xcalloc(1, sizeof *c);
    c->o = *o;
    c->names = (struct raft_names){o->controller->cluster_id, "CONTROLLER"};
    for (int i = 0; i < RACKS; i++) {
        struct rack *r = &c->racks[i];
        snprintf(r->name, sizeof r->name, "rack-%d", i);
        r->crowd = c;
        r->host = sim_host_add(s, r->name, NULL);
    }

    c->brokers = xcalloc((size_t)o->brokers, sizeof *c->brokers);
    for (int id = 0; id < o->brokers; id++) {
        struct stand_in *b = &c->brokers[id];
        *b = (struct stand_in){.crowd = c,
                               .rack = &c->racks[id % RACKS],
                               .id = id,
                               .epoch = -1,
                               .snapshot.offset = RAFT_NO_OFFSET,
                               .ask.deliver = send_isr_changes};
        arena_init(&b->life.arena, MEMORY);
        arena_init(&b->metadata.arena, MEMORY);
        arena_init(&b->isrs.arena, MEMORY);
    }
    return c;
}

struct crowd_counts crowd_counts(const struct crowd *c) {
    return c->counts;
}
