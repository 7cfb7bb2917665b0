/* A step reads the answer that is due, or sends the next request:
 *
 *   must_join:  revoke -> JoinGroup -> (the leader assigns) -> SyncGroup -> stable
 *   otherwise:  Heartbeat, and now and then Metadata, to notice new topics and partitions
 *
 * Any error closes the connection, and the next step asks for the coordinator again. */
#include "client/consumer/member.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "api/heartbeat.h"
#include "api/leave_group.h"
#include "base/container_of.h"
#include "base/hashmap.h"
#include "base/io/clock.h"
#include "base/io/thread.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/sort.h"
#include "kafka/wire/kerr.h"
#include "client/consumer/assignor.h"

enum {
    BEATS = 10,     /* in a session, at least */
    BEAT_MS = 1000, /* the longest pause: a rebalance waits for the next heartbeat */
    IDLE_BEATS = 4,
    IDLE_BEAT_MS = 3000,
    IDLE_JITTER_PART = 4,
    IDLE_REFRESH_MS = 60000,
    REBALANCE_MS = 60000, /* the coordinator waits for the longest timeout of any member */
    JOIN_MS = 30 * 60000, /* so another member may make it wait for this long */
    SOON_MS = 10,
    RETRY_MS = 100,
    REFUSED_MS = 2000,
    GLANCE_MS = 1000,     /* a member that waits for an answer notices its end within this time */
    METADATA_SHARE = 100, /* at most this part of the time goes into looking for changes */
    MEMORY_MAX = 64 << 20,
};

struct member {
    struct member_options o; /* login: with the lock */
    struct arena memory;     /* holds the copies of the options */
    atomic_int holders;      /* its owner, and its steps */
    atomic_bool is_idle;

    struct mutex lock; /* only the steps write what follows, except for the last two */
    char *id;          /* "": none yet */
    int32_t generation;
    uint64_t serial;
    struct strbuf assignment;
    bool is_stable, is_continued;
    int64_t heard_ms; /* when the last request that the coordinator accepted was sent */
    int16_t group_error, topic_error;
    bool is_leaving, has_left;

    /* used only by the steps */
    struct job job;
    struct waiter waiter;
    struct uplink link;
    int16_t asked; /* the API of the request that is out */
    int64_t asked_ms, refresh_at_ms;
    int32_t joined_generation;
    bool must_join, is_revoked, is_leader;
    uint64_t own_digest, led_digest; /* digests of the topics that it joined with, and that it assigned */
    struct arena led_memory;
    struct kstr *led; /* the latter */
    int32_t led_n;
};

static const char lane; /* The default lane for members, so that other requests cannot hold up heartbeats. */

static void drop(struct member *m) {
    if (atomic_fetch_sub(&m->holders, 1) > 1) return;
    login_release(m->o.login);
    regex_free(m->o.pattern);
    strbuf_free(&m->assignment);
    arena_free(&m->led_memory);
    arena_free(&m->memory);
    mutex_destroy(&m->lock);
    free(m->id);
    free(m);
}

static struct kstr *copy_names(struct arena *a, const struct kstr *names, int32_t n) {
    struct kstr *v = arena_calloc(a, (size_t)n + 1, sizeof *v);
    for (int32_t i = 0; v && i < n; i++) {
        v[i] = (struct kstr){arena_strndup(a, names[i].s, (size_t)names[i].len), names[i].len};
        if (!v[i].s) return NULL;
    }
    return v;
}

/* ---- topics ---- */

static bool is_excluded(const struct member *m, struct kstr topic) {
    for (int32_t i = 0; i < m->o.excluded_n; i++)
        if (kstr_equal(m->o.excluded[i], topic)) return true;
    return false;
}

int16_t member_topics(struct member *m, struct admin *a, struct kstr **topics, int32_t *n) {
    struct metadata_response r;
    *topics = (struct kstr *)m->o.topics;
    *n = m->o.topics_n;
    if (!m->o.pattern) return 0;
    int16_t code = ask_topics(a, NULL, -1, &r);
    if (code) return code;
    if (!(*topics = arena_calloc(&a->arena, (size_t)r.topics_n + 1, sizeof **topics)))
        return KERR_UNKNOWN_SERVER_ERROR;
    for (int32_t i = 0; i < r.topics_n; i++)
        if (!r.topics[i].is_internal && !is_excluded(m, r.topics[i].name) &&
            regex_matches(m->o.pattern, r.topics[i].name.s, (size_t)r.topics[i].name.len))
            (*topics)[(*n)++] = r.topics[i].name;
    *n = topic_names_sort(*topics, *n);
    return 0;
}

/* The digest changes with the topics and their numbers of partitions. */
static int16_t describe(struct admin *a, const struct kstr *names, int32_t n, struct metadata_response *r,
                        uint64_t *digest) {
    metadata_response_init(r);
    int16_t code = n ? ask_topics(a, names, n, r) : 0;
    *digest = 0;
    if (code) return code;
    sort_by(r->topics, r->topics_n, name);
    for (int32_t i = 0; i < r->topics_n; i++)
        if (r->topics[i].partitions_n > 0)
            *digest = hash_bytes(r->topics[i].name.s, (size_t)r->topics[i].name.len,
                                 *digest + (uint64_t)r->topics[i].partitions_n);
    return 0;
}

/* Its own topics, and whether it may read them. */
static int16_t look_at_topics(struct member *m, struct admin *a, struct kstr **topics, int32_t *n,
                              uint64_t *digest) {
    struct metadata_response r;
    int16_t code = member_topics(m, a, topics, n), refusal = 0;
    if (!code) code = describe(a, *topics, *n, &r, digest);
    if (code) return code;
    for (int32_t i = 0; i < r.topics_n; i++)
        if (r.topics[i].error_code && !client_retriable(r.topics[i].error_code))
            refusal = r.topics[i].error_code;
    mutex_lock(&m->lock);
    m->topic_error = refusal;
    mutex_unlock(&m->lock);
    return 0;
}

static bool topics_have_changed(struct member *m, struct admin *a) {
    struct metadata_response r;
    struct kstr *topics;
    uint64_t digest;
    int32_t n;
    int64_t began = clock_mono_ms();
    if (began < m->refresh_at_ms + (m->is_idle && !m->is_leader ? IDLE_REFRESH_MS : 0)) return false;
    int16_t code = look_at_topics(m, a, &topics, &n, &digest);
    bool has_changed = !code && digest != m->own_digest;
    if (!code && !has_changed && m->led_n)
        has_changed = !describe(a, m->led, m->led_n, &r, &digest) && digest != m->led_digest;
    int64_t took = code ? 0 : clock_mono_ms() - began, pause = took * METADATA_SHARE;
    m->refresh_at_ms = clock_mono_ms() + m->o.refresh_ms + (pause < REBALANCE_MS ? pause : REBALANCE_MS);
    return has_changed;
}

/* ---- requests; each function returns the pause before the next step, in ms ---- */

static int64_t ask(struct member *m, int16_t key, const void *request, int64_t late_ms) {
    m->asked = key;
    m->asked_ms = clock_mono_ms();
    return uplink_send(&m->link, key, -1, request, late_ms) ? GLANCE_MS : RETRY_MS;
}

static void set_id(struct member *m, struct kstr id) {
    char *copy = xcalloc(1, id.len > 0 ? (size_t)id.len + 1 : 1);
    if (id.len > 0) memcpy(copy, id.s, (size_t)id.len);
    mutex_lock(&m->lock);
    free(m->id);
    m->id = copy;
    mutex_unlock(&m->lock);
}

/* generation -1: it has lost its partitions. */
static void publish(struct member *m, int32_t generation, struct kbytes assignment) {
    mutex_lock(&m->lock);
    m->is_continued = m->generation >= 0 && generation >= m->generation && generation <= m->generation + 1;
    m->generation = generation;
    m->serial++;
    m->is_stable = generation >= 0;
    m->heard_ms = clock_mono_ms();
    m->group_error = 0;
    strbuf_reset(&m->assignment);
    if (assignment.len > 0) strbuf_add(&m->assignment, assignment.p, (size_t)assignment.len);
    mutex_unlock(&m->lock);
}

static int64_t on_error(struct member *m, int16_t code) {
    switch (code) {
    case KERR_UNKNOWN_MEMBER_ID:
    case KERR_FENCED_MEMBER_EPOCH:
    case KERR_ILLEGAL_GENERATION:
        publish(m, -1, KBYTES_NULL);
        if (code != KERR_ILLEGAL_GENERATION) set_id(m, KSTR(""));
        m->must_join = true;
        return 0;
    case KERR_REBALANCE_IN_PROGRESS: m->must_join = true; return 0;
    default:
        uplink_close(&m->link);
        if (client_retriable(code)) return RETRY_MS;
        LOG_LIMITED(LOG_INFO, m->o.log_area, "a member of the group %s is refused: %s", m->o.group,
                    kerr_name(code));
        mutex_lock(&m->lock);
        m->group_error = code;
        mutex_unlock(&m->lock);
        return REFUSED_MS;
    }
}

static int64_t join(struct member *m, struct admin *a) {
    struct join_group_request_join_group_request_protocol protocols[ASSIGNORS];
    struct join_group_request request;
    struct kstr *topics;
    int32_t n;
    if (look_at_topics(m, a, &topics, &n, &m->own_digest)) return RETRY_MS;
    struct kbytes subscription = subscription_encode(&a->arena, topics, n);
    for (int i = 0; i < ASSIGNORS; i++)
        protocols[i] =
            (struct join_group_request_join_group_request_protocol){kstr_of(assignor_name(i)), subscription};
    if (m->o.only_assignor) protocols[0].name = kstr_of(m->o.only_assignor);
    join_group_request_init(&request);
    request.group_id = kstr_of(m->o.group);
    request.session_timeout_ms = m->o.session_ms;
    request.rebalance_timeout_ms = REBALANCE_MS;
    request.member_id = kstr_of(m->id);
    request.protocol_type = kstr_of(m->o.protocol_type);
    request.protocols = protocols;
    request.protocols_n = m->o.only_assignor ? 1 : ASSIGNORS;
    m->refresh_at_ms = clock_mono_ms() + m->o.refresh_ms;
    return ask(m, API_JOIN_GROUP, &request, JOIN_MS);
}

static bool lead(struct member *m, struct admin *a, const struct join_group_response *r,
                 struct sync_group_request *to) {
    struct metadata_response topics;
    struct assigning s;
    if (!assigning_begin(&s, &a->arena, r) || describe(a, s.topics, s.topics_n, &topics, &m->led_digest))
        return false;
    m->led = copy_names(&m->led_memory, s.topics, s.topics_n);
    m->led_n = m->led ? s.topics_n : 0;
    return assigning_finish(&s, &topics, to);
}

static int64_t on_joined(struct member *m, struct admin *a) {
    struct join_group_response r;
    struct sync_group_request request;
    if (!uplink_receive(&m->link, &r, &a->arena)) return RETRY_MS;
    if (!r.error_code || r.error_code == KERR_MEMBER_ID_REQUIRED) set_id(m, r.member_id);
    if (r.error_code) return r.error_code == KERR_MEMBER_ID_REQUIRED ? 0 : on_error(m, r.error_code);
    sync_group_request_init(&request);
    request.group_id = kstr_of(m->o.group);
    request.generation_id = m->joined_generation = r.generation_id;
    request.member_id = r.member_id;
    request.protocol_type = kstr_of(m->o.protocol_type);
    request.protocol_name = r.protocol_name;
    arena_reset(&m->led_memory);
    m->led_n = 0;
    m->is_leader = kstr_equal(r.leader, r.member_id);
    if (m->is_leader && !lead(m, a, &r, &request)) return RETRY_MS;
    return ask(m, API_SYNC_GROUP, &request, JOIN_MS);
}

/* The members of a group begin in step. Idle ones are many, so they drift apart and spare the coordinator
 * bursts. */
static int64_t between_beats(const struct member *m) {
    bool is_idle = m->is_idle;
    int64_t ms = m->o.session_ms / (is_idle ? IDLE_BEATS : BEATS), most = is_idle ? IDLE_BEAT_MS : BEAT_MS;
    if (ms > most) ms = most;
    return is_idle ? ms - (int64_t)(clock_entropy() % (uint64_t)(ms / IDLE_JITTER_PART + 1)) : ms;
}

static int64_t on_synced(struct member *m, struct admin *a) {
    struct sync_group_response r;
    if (!uplink_receive(&m->link, &r, &a->arena)) return RETRY_MS;
    if (r.error_code) return on_error(m, r.error_code);
    m->must_join = m->is_revoked = false;
    publish(m, m->joined_generation, r.assignment);
    return between_beats(m);
}

static int64_t beat(struct member *m) {
    struct heartbeat_request request;
    heartbeat_request_init(&request);
    request.group_id = kstr_of(m->o.group);
    request.generation_id = m->generation;
    request.member_id = kstr_of(m->id);
    int64_t pause = ask(m, API_HEARTBEAT, &request, 0);
    m->link.until_ms = m->asked_ms + m->o.session_ms / 3; /* leaves time to try the next coordinator */
    return pause;
}

static int64_t on_beaten(struct member *m, struct admin *a) {
    struct heartbeat_response r;
    if (!uplink_receive(&m->link, &r, &a->arena)) return RETRY_MS;
    if (r.error_code) return on_error(m, r.error_code);
    mutex_lock(&m->lock);
    m->heard_ms = m->asked_ms;
    m->group_error = 0;
    mutex_unlock(&m->lock);
    return between_beats(m);
}

static int16_t leave_error(const void *r) { return ((const struct leave_group_response *)r)->error_code; }

void member_remove(struct admin *a, const char *group, struct kstr id) {
    struct leave_group_request_member_identity who;
    struct leave_group_request request;
    struct leave_group_response r;
    leave_group_request_init(&request);
    leave_group_request_member_identity_init(&who);
    request.group_id = kstr_of(group);
    request.member_id = who.member_id = id;
    request.members = &who;
    request.members_n = 1;
    ask_briefly(a, &(struct client_call){.key = API_LEAVE_GROUP,
                                         .target = CLIENT_GROUP,
                                         .name = group,
                                         .request = &request,
                                         .response = &r,
                                         .error = leave_error});
}

/* ---- steps ---- */

static int64_t step(struct member *m, struct login who, struct admin *a) {
    if (uplink_is_busy(&m->link)) {
        if (!uplink_is_due(&m->link)) return GLANCE_MS;
        return m->asked == API_JOIN_GROUP   ? on_joined(m, a)
               : m->asked == API_SYNC_GROUP ? on_synced(m, a)
                                            : on_beaten(m, a);
    }
    if (!m->must_join) m->must_join = topics_have_changed(m, a);
    if (m->must_join && !m->is_revoked) {
        mutex_lock(&m->lock);
        m->is_stable = false;
        mutex_unlock(&m->lock);
        m->is_revoked = !m->o.revoke || m->o.revoke(m->o.owner, m, a);
        if (!m->is_revoked) return SOON_MS;
    }
    if (!uplink_is_open(&m->link)) {
        struct kstr host;
        int32_t port;
        int16_t code = ask_coordinator(a, m->o.group, &host, &port);
        if (code) return on_error(m, code);
        if (!uplink_open(&m->link, who, m->o.client_id, host, port)) return RETRY_MS;
    }
    return m->must_join ? join(m, a) : beat(m);
}

static void end_steps(struct member *m) {
    uplink_close(&m->link);
    if (m->o.ended) m->o.ended(m->o.owner);
    drop(m);
}

static void work(struct job *j) {
    struct member *m = container_of(j, struct member, job);
    struct admin a;
    mutex_lock(&m->lock);
    struct login who = login_hold(m->o.login);
    bool is_leaving = m->is_leaving, has_left = m->has_left;
    mutex_unlock(&m->lock);
    login_borrow(who, &a);
    int64_t pause = is_leaving ? 0 : step(m, who, &a);
    struct wait wait = {pause, &m->link.connection.stream.fd, uplink_is_busy(&m->link)};
    /* a step that was under way may have joined again */
    if (is_leaving && *m->id && (!has_left || m->must_join)) member_remove(&a, m->o.group, kstr_of(m->id));
    login_return(who, &a);
    login_release(who);
    if (is_leaving || !waiting_add(m->o.waiting, &m->waiter, &wait)) end_steps(m);
}

static void on_due(struct waiter *w, bool at_end) {
    struct member *m = container_of(w, struct member, waiter);
    if (at_end)
        end_steps(m);
    else
        workers_submit(m->o.workers, &m->job);
}

/* ---- for its owner ---- */

struct member *member_begin(const struct member_options *o) {
    struct member *m = xcalloc(1, sizeof *m);
    m->o = *o;
    arena_init(&m->memory, MEMORY_MAX);
    arena_init(&m->led_memory, MEMORY_MAX);
    m->memory.meter = m->led_memory.meter = o->meter;
    m->o.group = arena_printf(&m->memory, "%s", o->group);
    m->o.client_id = arena_printf(&m->memory, "%s", o->client_id);
    m->o.topics = copy_names(&m->memory, o->topics, o->topics_n);
    m->o.excluded = copy_names(&m->memory, o->excluded, o->excluded_n);
    if (!m->o.group || !m->o.client_id || !m->o.topics || !m->o.excluded) {
        arena_free(&m->memory);
        regex_free(o->pattern);
        free(m);
        return NULL;
    }
    login_hold(o->login);
    mutex_init(&m->lock);
    strbuf_init(&m->assignment, MEMORY_MAX);
    m->holders = 2;
    m->id = xstrdup("");
    m->generation = -1;
    m->serial = 1;
    m->must_join = m->is_revoked = true;
    m->job = (struct job){.work = work, .lane = o->lane ? o->lane : &lane};
    m->waiter.due = on_due;
    if (waiting_add(o->waiting, &m->waiter, &(struct wait){0})) return m;
    m->holders = 1; /* the process is ending: there will be no steps */
    if (o->ended) o->ended(o->owner);
    return m;
}

void member_leave(struct member *m, struct admin *a) {
    mutex_lock(&m->lock);
    char *id = xstrdup(m->id);
    m->is_leaving = true;
    m->has_left = a && *id;
    mutex_unlock(&m->lock);
    if (a && *id) member_remove(a, m->o.group, kstr_of(id));
    free(id);
    drop(m);
}

void member_set_login(struct member *m, struct login who) {
    login_hold(who);
    mutex_lock(&m->lock);
    struct login old = m->o.login;
    m->o.login = who;
    mutex_unlock(&m->lock);
    login_release(old);
}

void member_set_idle(struct member *m, bool is_idle) { m->is_idle = is_idle; }

void member_look(struct member *m, uint64_t known_serial, struct arena *a, struct member_view *v) {
    mutex_lock(&m->lock);
    /* after a session without an answer, the coordinator may have given its partitions to others */
    *v = (struct member_view){.serial = m->serial,
                              .is_stable = m->is_stable && clock_mono_ms() - m->heard_ms < m->o.session_ms,
                              .error = m->group_error ? m->group_error : m->topic_error,
                              .generation = m->generation,
                              .is_continued = m->is_continued && known_serial + 1 == m->serial};
    if (m->serial != known_serial) {
        v->assignment =
            (struct kbytes){(const uint8_t *)arena_strndup(a, strbuf_str(&m->assignment), m->assignment.len),
                            (int32_t)m->assignment.len};
        v->id = v->assignment.p ? arena_printf(a, "%s", m->id) : NULL;
    }
    mutex_unlock(&m->lock);
}
