/* BrokerHeartbeat, and the fencing of silent brokers (BrokerHeartbeatManager, BrokerHeartbeatTracker,
 * ReplicationControlManager.processBrokerHeartbeat; KIP-631, KIP-858, KIP-1066).
 *
 * A broker is in one of these states. Fenced and shutting down are in the log. That a broker waits for the
 * others is not, so after a fail-over it asks for its shutdown again.
 *
 * | from | to | when |
 * | fenced | unfenced | it wants to, and has the metadata up to its registration (R-112) |
 * | fenced | gone | it wants to stop |
 * | unfenced | fenced | it wants to, or has lost all its disks |
 * | unfenced | shutting down | it wants to stop and leads partitions (R-116) |
 * | unfenced | gone | it wants to stop and leads nothing |
 * | shutting down | gone | it leads nothing, and the metadata of all others has reached the changes |
 * | any | fenced | nothing was heard of it for broker.session.timeout.ms and a moment (R-114) |
 *
 * A gone broker is fenced, too, and may end. One that has begun to shut down is not unfenced any more.
 * **Faster** than the reference: the session of a broker ends when it is allowed to stop, or when its process
 * is known to have ended, so its next incarnation registers at once. */
#include "api/broker_heartbeat.h"
#include "base/assert.h"
#include "base/log.h"
#include "base/search.h"
#include "kafka/features/version.h"
#include "node/cluster/controller/state.h"
#include "records/metadata.h"

enum broker_state { FENCED, UNFENCED, CONTROLLED_SHUTDOWN, SHUTDOWN_NOW }; /* BrokerControlState */
enum {
    CHANGE_WITH_DIRS = 2
}; /* the first version of BrokerRegistrationChangeRecord that has log directories */
enum { DOUBT_MS = 100 };
enum {                  /* */
       WAVE_MS = 1000,  /* processes that end within this time of each other belong together */
       WAVE_LEAST = 3,  /* from this one on they are gathered, */
       GATHER_MS = 100, /* until no other has ended for so long, */
       GATHER_MAX_MS = 2000,
       LARGE_BROKER = 1000 /* partitions, from which on it pays to wait for the others of a wave */
};

/* ---- sessions ---- */

static int32_t place_of(const struct controller *c, int32_t broker) {
    return lower_bound(i, c->sessions.n, c->sessions.at[i].broker < broker);
}

struct session *session_find(const struct controller *c, int32_t broker, int64_t epoch) {
    int32_t at = place_of(c, broker);
    struct session *s = at < c->sessions.n ? &c->sessions.at[at] : NULL;
    return s && s->broker == broker && s->epoch == epoch ? s : NULL;
}

/* A session may end after that time. */
static void check_sessions_at(struct controller *c, int64_t ms) {
    if (ms < c->silence_ms) c->silence_ms = ms;
}

static void renew_session(struct controller *c, struct session *s, int64_t now_ms) {
    s->heard_ms = now_ms;
    s->doubted_ms = 0;
    if (!s->own) check_sessions_at(c, now_ms + c->config.session_timeout_ms);
}

struct session *session_begin(struct controller *c, int32_t broker, int64_t epoch, bool own, int64_t now_ms) {
    int32_t at = place_of(c, broker);
    if (at == c->sessions.n || c->sessions.at[at].broker != broker)
        vec_insert(&c->sessions, at, (struct session){0});

    struct session *s = &c->sessions.at[at];
    *s = (struct session){
        .broker = broker, .epoch = epoch, .metadata = -1, .shutdown = -1, .alive = own, .own = own};
    renew_session(c, s, now_ms);
    return s;
}

bool session_valid(const struct controller *c, const struct session *s, int64_t now_ms) {
    return s && s->alive && (s->own || now_ms <= s->heard_ms + c->config.session_timeout_ms);
}

static struct session *session_of(struct controller *c, const struct broker *b, int64_t now_ms) {
    struct session *s = session_find(c, b->id, b->epoch);
    return s ? s : session_begin(c, b->id, b->epoch, false, now_ms);
}

/* ---- the next state ---- */

/* The offset up to which all active brokers have the metadata. */
static int64_t lowest_active_offset(const struct controller *c, int64_t committed) {
    int64_t lowest = INT64_MAX;
    for (int32_t i = 0; i < image_brokers_n(c->image); i++) {
        const struct broker *b = image_broker_at(c->image, i);
        const struct session *s = session_find(c, b->id, b->epoch);
        if (b->fenced || (s && s->shutdown >= 0)) continue;

        int64_t has = -1;
        if (s) has = s->own ? committed : s->metadata;
        if (has < lowest) lowest = has;
    }
    return lowest;
}

static enum broker_state next_state(const struct controller *c, const struct controller_context *x,
                                    const struct broker *b, const struct session *s,
                                    const struct broker_heartbeat_request *q, bool want_fence) {
    if (b->fenced) {
        if (q->want_shut_down) return SHUTDOWN_NOW;
        if (b->in_controlled_shutdown) return FENCED;
        return !want_fence && q->current_metadata_offset >= b->registered ? UNFENCED : FENCED;
    }

    bool leads = isr_index_leads(&c->isrs, b->id) > 0;
    if (s->shutdown >= 0) {
        bool must_wait = leads || s->shutdown > lowest_active_offset(c, x->committed);
        return must_wait ? CONTROLLED_SHUTDOWN : SHUTDOWN_NOW;
    }
    if (want_fence) return q->want_shut_down ? SHUTDOWN_NOW : FENCED;
    if (!q->want_shut_down) return UNFENCED;
    return leads ? CONTROLLED_SHUTDOWN : SHUTDOWN_NOW;
}

/* The table at the top of this file, and R-152. */
static void check_next_state(const struct controller *c, const struct broker *b, enum broker_state next,
                             const struct broker_heartbeat_request *q, bool want_fence, bool lost_dir) {
    bool unfences = b->fenced && next == UNFENCED;
    bool stops_in_order = !b->fenced && !want_fence && next == SHUTDOWN_NOW;

    ASSERT(!unfences ||
           (q->current_metadata_offset >= b->registered && !b->in_controlled_shutdown && !lost_dir));
    ASSERT(next != UNFENCED || (!want_fence && !q->want_shut_down));
    ASSERT(next != CONTROLLED_SHUTDOWN || !b->fenced);
    ASSERT(!stops_in_order || isr_index_leads(&c->isrs, b->id) == 0);
}

static void add_state_records(struct controller *c, const struct broker *b, enum broker_state next,
                              struct record_list *records) {
    int16_t code = 0;
    if (next == UNFENCED)
        code = controller_unfence_broker(c, b->id, b->epoch, records);
    else if (next == CONTROLLED_SHUTDOWN)
        code = controller_begin_shutdown(c, b->id, b->epoch, records);
    else
        code = controller_fence_broker(c, b->id, b->epoch, records);
    ASSERT(code == 0);
}

static void log_next_state(const struct broker *b, const struct session *s, enum broker_state next) {
    if (next == UNFENCED && b->fenced)
        LOG_INFO("control", "broker %d (epoch %lld) is unfenced", b->id, (long long)b->epoch);
    else if (next == CONTROLLED_SHUTDOWN && s->shutdown < 0)
        LOG_INFO("control", "broker %d begins its controlled shutdown", b->id);
    else if (next == SHUTDOWN_NOW)
        LOG_INFO("control", "broker %d may stop now", b->id);
    else if (next == FENCED && !b->fenced)
        LOG_INFO("control", "broker %d is fenced: it asked to be, or none of its log directories works",
                 b->id);
}

/* ---- directories ---- */

/* Those of its directories that it says to be offline (KIP-858). left[0..*left_n): the others. */
static int32_t newly_offline(const struct controller *c, const struct broker *b,
                             const struct broker_heartbeat_request *q, struct uuid *left, int32_t *left_n) {
    *left_n = 0;
    if (c->image->metadata_version < MV_3_7_IV2) return 0;
    for (int32_t i = 0; i < b->dirs_n; i++)
        if (!uuids_have(q->offline_log_dirs, q->offline_log_dirs_n, &b->dirs[i]))
            left[(*left_n)++] = b->dirs[i];
    return b->dirs_n - *left_n;
}

static void add_online_dirs(const struct broker *b, struct uuid *dirs, int32_t n,
                            struct record_list *records) {
    struct broker_registration_change_record rec;
    broker_registration_change_record_init(&rec);
    rec.broker_id = b->id;
    rec.broker_epoch = b->epoch;
    rec.log_dirs = dirs;
    rec.log_dirs_n = n;
    record_add_broker_registration_change(records, CHANGE_WITH_DIRS, &rec);
}

/* ---- the heartbeat ---- */

void controller_heartbeat(struct controller *c, const struct controller_context *x,
                          const struct broker_heartbeat_request *request,
                          struct broker_heartbeat_response *response, struct record_list *records) {
    broker_heartbeat_response_init(response);
    response->error_code = broker_check_epoch(c->image, request->broker_id, request->broker_epoch);
    if (response->error_code) return;

    const struct broker *b = image_broker(c->image, request->broker_id);
    struct uuid *left = arena_alloc(&records->arena, (size_t)(b->dirs_n + 1) * sizeof *left);
    ASSERT(left);
    int32_t left_n, offline = newly_offline(c, b, request, left, &left_n);
    struct session *s = session_of(c, b, x->mono_ms);
    bool no_disk = offline > 0 && left_n == 0;
    /* One that was taken for lost may be out of some partitions, and only its unfencing elects it again. */
    bool want_fence = request->want_fence || no_disk || s->lost;

    /* it would hand its partitions to brokers that have ended and are not fenced yet. It asks
     * again. */
    if (request->want_shut_down && !want_fence && !b->fenced && c->ended.fence_ms != INT64_MAX) {
        renew_session(c, s, x->mono_ms);
        response->is_caught_up = true;
        response->is_fenced = false;
        return;
    }

    enum broker_state next = next_state(c, x, b, s, request, want_fence);
    /* R-152, **stricter**: a fenced broker that has just lost a directory is not unfenced with the same
     * records that say so, for it could be elected for what it has lost. It asks again. */
    if (offline > 0 && b->fenced && next == UNFENCED) next = FENCED;
    check_next_state(c, b, next, request, want_fence, offline > 0);
    log_next_state(b, s, next);

    records->atomic = false;
    add_state_records(c, b, next, records);
    if (offline > 0 && !no_disk) {
        /* In the other states it leaves everything anyway. */
        if (next == UNFENCED)
            elections_add_offline(c, b->id, request->offline_log_dirs, request->offline_log_dirs_n, records);
        add_online_dirs(b, left, left_n, records);
        LOG_WARN("control", "broker %d has lost %d of its log directories", b->id, offline);
    }
    if (request->cordoned_log_dirs_n >= 0)
        controller_cordon(c, b->id, b->epoch, request->cordoned_log_dirs, request->cordoned_log_dirs_n,
                          records);

    renew_session(c, s, x->mono_ms);
    s->cut = s->lost = false;
    s->has_no_disk = no_disk;
    s->alive = next != SHUTDOWN_NOW;
    s->metadata = request->current_metadata_offset;
    if (next != CONTROLLED_SHUTDOWN)
        s->shutdown = -1;
    else if (s->shutdown < 0)
        s->shutdown = x->next_offset + records->n - 1;

    response->is_caught_up = request->current_metadata_offset >= b->registered;
    response->is_fenced = next == FENCED || next == SHUTDOWN_NOW;
    response->should_shut_down = next == SHUTDOWN_NOW;
}

/* ---- silence ---- */

/* Fencing them one by one would elect leaders that have ended, too, and change each partition once for every
 * replica. A single loss, which is the common case, waits for nothing. */
static void plan_fencing(struct ended_brokers *l, int64_t now_ms) {
    l->count = now_ms - l->last_ms <= WAVE_MS ? l->count + 1 : 1;
    l->last_ms = now_ms;
    if (l->fence_ms == INT64_MAX) l->latest_ms = now_ms + GATHER_MAX_MS;

    l->fence_ms = l->count < WAVE_LEAST ? now_ms : now_ms + GATHER_MS;
    if (l->fence_ms > l->latest_ms) l->fence_ms = l->latest_ms;
}

/* The unfenced brokers whose connections have ended, and how many of them are not known to be lost yet. */
static int32_t count_cut(const struct controller *c, int32_t *unresolved) {
    int32_t cut = 0;
    *unresolved = 0;
    for (const struct session *s = c->sessions.at; s < c->sessions.at + c->sessions.n; s++) {
        if (!s->cut || s->own || broker_check_epoch(c->image, s->broker, s->epoch)) continue;
        if (image_broker(c->image, s->broker)->fenced) continue;

        cut++;
        *unresolved += !s->lost;
    }
    return cut;
}

/* Processes that are started again at once take their ports back before they are probed. Their end
 * then shows only by silence or by a new registration. The ended connections show that more will follow. */
bool session_awaits_wave(struct controller *c, const struct broker *b, int64_t now_ms) {
    struct ended_brokers *wave = &c->ended;
    struct session *s = session_find(c, b->id, b->epoch);
    if (b->fenced || !s || !s->cut || s->own || isr_index_members(&c->isrs, b->id) < LARGE_BROKER)
        return false;

    if (!s->lost) {
        int32_t unresolved;
        if (count_cut(c, &unresolved) < WAVE_LEAST) return false;

        s->lost = true;
        s->alive = false;
        if (wave->fence_ms == INT64_MAX) wave->latest_ms = now_ms + GATHER_MAX_MS;
        wave->fence_ms = unresolved > 1 || wave->latest_ms < now_ms ? wave->latest_ms : now_ms;
    }

    /* A broker that is refused for long gives up, so it does not wait for a fencing that drags on. */
    ASSERT(wave->fence_ms != INT64_MAX);
    return now_ms <= wave->latest_ms + GATHER_MAX_MS;
}

void controller_lost(struct controller *c, const struct controller_context *x, int32_t broker, int64_t epoch,
                     struct record_list *records) {
    struct session *s = session_find(c, broker, epoch);
    if (broker_check_epoch(c->image, broker, epoch) || (s && !s->cut)) return;
    if (s) s->alive = false;

    const struct broker *b = image_broker(c->image, broker);
    if (b->fenced || (s && s->lost)) return;
    session_of(c, b, x->mono_ms)->lost = true;
    plan_fencing(&c->ended, x->mono_ms);
    sessions_fence_lost(c, x, records);
}

bool sessions_fence_lost(struct controller *c, const struct controller_context *x,
                         struct record_list *records) {
    if (x->mono_ms < c->ended.fence_ms) return false;

    VEC(int32_t) lost = {0};
    vec_each (s, &c->sessions) {
        s->lost = s->lost && !broker_check_epoch(c->image, s->broker, s->epoch) &&
                  !image_broker(c->image, s->broker)->fenced;
        if (s->lost) vec_push(&lost, s->broker);
    }

    records->atomic = false;
    int32_t done = elections_add_lost(c, lost.at, lost.n, records);
    for (int32_t i = 0; i < done; i++) {
        const struct broker *b = image_broker(c->image, lost.at[i]);
        LOG_INFO("control", "broker %d is fenced: its process has ended", b->id);
        broker_add_fence(b, records);
        session_find(c, b->id, b->epoch)->lost = false;
    }

    if (done == lost.n) c->ended.fence_ms = INT64_MAX;
    vec_free(&lost);
    return done > 0;
}

void controller_heard(struct controller *c, int32_t broker, int64_t epoch, int64_t now_ms) {
    struct session *s = session_find(c, broker, epoch);
    if (s) renew_session(c, s, now_ms);
}

void controller_stalled(struct controller *c, int64_t ms, int64_t now_ms) {
    vec_each (s, &c->sessions) {
        s->heard_ms = s->heard_ms + ms < now_ms ? s->heard_ms + ms : now_ms;
        if (now_ms <= s->heard_ms + c->config.session_timeout_ms) s->doubted_ms = 0;
    }
}

void controller_cut(struct controller *c, int32_t broker, int64_t epoch) {
    struct session *s = session_find(c, broker, epoch);
    if (s) s->cut = true;
}

/* A silent broker is checked twice. If this process itself was paused for a while, it reads in between what
 * brokers have sent. */
static bool has_expired(struct controller *c, struct session *s, int64_t now_ms) {
    int64_t end = s->heard_ms + c->config.session_timeout_ms;
    if (s->own) return false;
    if (now_ms > end && !s->doubted_ms) s->doubted_ms = now_ms;
    if (s->doubted_ms) end = s->doubted_ms + DOUBT_MS;
    if (now_ms <= end) check_sessions_at(c, end);
    return now_ms > end;
}

bool sessions_fence_silent(struct controller *c, const struct controller_context *x,
                           struct record_list *records) {
    const struct broker *silent = NULL;
    if (x->mono_ms <= c->silence_ms) return false;
    c->silence_ms = INT64_MAX;
    for (int32_t i = 0; i < image_brokers_n(c->image); i++) {
        const struct broker *b = image_broker_at(c->image, i);
        if (b->fenced) continue;
        if (!has_expired(c, session_of(c, b, x->mono_ms), x->mono_ms)) continue;
        if (session_awaits_wave(c, b, x->mono_ms)) continue;
        if (silent)
            check_sessions_at(c, x->mono_ms - 1); /* one at a time, so that the next sees what became of it */
        else
            silent = b;
    }
    if (!silent) return false;

    struct session *s = session_find(c, silent->id, silent->epoch);
    ASSERT(s && !s->own); /* a broker in this process sends no heartbeats */
    LOG_WARN("control", "broker %d is fenced: it has sent no heartbeat for %lld ms", silent->id,
             (long long)(x->mono_ms - s->heard_ms));
    s->alive = false;
    controller_fence_broker(c, silent->id, silent->epoch, records);
    return true;
}
