/* A consumer of the classic protocol: JoinGroup, SyncGroup, Heartbeat, LeaveGroup. Eager ones release
 * everything before they rejoin. Cooperative ones report what they have, and rejoin after they have released
 * what the new generation took from them. The leader assigns partitions, but none that another member still
 * has.
 *
 * As in consumer_actor.c, a JoinGroup is never repeated or late, because it contains what the member has. */
#include <stdio.h>
#include <string.h>

#include "api/heartbeat.h"
#include "api/join_group.h"
#include "api/leave_group.h"
#include "api/sync_group.h"
#include "base/bytes.h"
#include "kafka/wire/kerr.h"
#include "group_world.h"
#include "kafka/wire/reader.h"

enum { VERSION_JOIN = 9, VERSION_SYNC = 5, SUBSCRIPTION = 3, BYTES = 2048 };

/* ---- what the protocol "consumer" embeds ---- */

static uint8_t *put_string(uint8_t *p, const char *s) {
    put_i16(p, (int16_t)strlen(s));
    memcpy(p + 2, s, strlen(s));
    return p + 2 + strlen(s);
}

static uint8_t *put_parts(uint8_t *p, struct part_set s) {
    int topics = 0;
    uint8_t *at = p;
    p += 4;
    for (int t = 0; t < CHECK_TOPICS; t++) {
        if (!s.of[t]) continue;
        topics++;
        p = put_string(p, check_topics[t]);
        put_i32(p, __builtin_popcountll(s.of[t]));
        p += 4;
        for (int i = 0; i < CHECK_PARTITIONS; i++)
            if (s.of[t] >> i & 1) {
                put_i32(p, i);
                p += 4;
            }
    }
    put_i32(at, topics);
    return p;
}

static struct part_set read_parts(struct reader *r) {
    struct part_set s = {{0}};
    for (int32_t n = read_i32(r); n > 0 && !r->err; n--) {
        struct kstr name = read_string(r, false, false);
        for (int32_t k = read_i32(r); k > 0 && !r->err; k--) {
            int32_t p = read_i32(r);
            for (int t = 0; t < CHECK_TOPICS; t++)
                if (kstr_is(name, check_topics[t]) && p >= 0 && p < CHECK_PARTITIONS) s.of[t] |= 1ull << p;
        }
    }
    return s;
}

static struct kbytes subscription(struct actor *a, struct arena *arena) {
    uint8_t *b = arena_alloc(arena, BYTES), *p = b + 6;
    int32_t n = 0;
    put_i16(b, SUBSCRIPTION);
    for (int t = 0; t < CHECK_TOPICS; t++)
        if (a->topics >> t & 1) {
            p = put_string(p, check_topics[t]);
            n++;
        }
    put_i32(b + 2, n);
    put_i32(p, -1); /* user data */
    p = put_parts(p + 4, a->w->selfish ? a->goal : a->has);
    put_i32(p, part_set_empty(a->has) ? -1 : a->epoch);
    put_i16(p + 4, -1); /* rack */
    return (struct kbytes){b, (int32_t)(p + 6 - b)};
}

static uint8_t read_subscription(struct kbytes b, struct part_set *had, int32_t *generation) {
    struct reader r = reader_of(b.p, (size_t)b.len);
    uint8_t topics = 0;
    read_i16(&r);
    for (int32_t n = read_i32(&r); n > 0 && !r.err; n--) {
        struct kstr name = read_string(&r, false, false);
        for (int t = 0; t < CHECK_TOPICS; t++)
            if (kstr_is(name, check_topics[t])) topics |= (uint8_t)(1 << t);
    }
    for (int32_t skip = read_i32(&r); skip > 0 && !r.err; skip--) read_i8(&r);
    *had = read_parts(&r);
    *generation = read_i32(&r);
    return topics;
}

static struct kbytes assignment(struct arena *arena, struct part_set s) {
    uint8_t *b = arena_alloc(arena, BYTES), *p;
    put_i16(b, SUBSCRIPTION);
    p = put_parts(b + 2, s);
    put_i32(p, -1);
    return (struct kbytes){b, (int32_t)(p + 4 - b)};
}

static struct part_set read_assignment(struct kbytes b) {
    struct reader r = reader_of(b.p, b.len < 0 ? 0 : (size_t)b.len);
    struct part_set none = {{0}};
    if (b.len <= 0) return none;
    read_i16(&r);
    return read_parts(&r);
}

/* ---- the leader ---- */

static int least(const struct actor *a, int t, const int *load) {
    int best = -1;
    for (int i = 0; i < a->ids_n; i++)
        if (a->wants[i] >> t & 1 && (best < 0 || load[i] < load[best])) best = i;
    return best;
}

static int owner(const struct actor *a, int t, int p) {
    for (int i = 0; i < a->ids_n; i++)
        if (a->had[i].of[t] >> p & 1) return i;
    return -1;
}

static int all_partitions(const struct actor *a) {
    int n = 0;
    for (int t = 0; t < CHECK_TOPICS; t++) n += a->w->partitions[t];
    return n;
}

/* Members keep their partitions, except for a few, which nobody gets before the next generation. */
static void assign(struct actor *a, struct part_set *to) {
    int load[ACTORS] = {0};
    a->assigned_n = all_partitions(a);
    for (int kept = 1; kept >= 0; kept--) /* first the kept ones, then the free ones */
        for (int t = 0; t < CHECK_TOPICS; t++)
            for (int p = 0; p < a->w->partitions[t]; p++) {
                int has = owner(a, t, p);
                int get = has >= 0 ? has : least(a, t, load);
                if ((has >= 0) != kept || get < 0 || !(a->wants[get] >> t & 1)) continue;
                if (kept && !a->w->calm && sim_chance(actor_sim(a), 100)) continue;
                to[get].of[t] |= 1ull << p;
                load[get]++;
            }
}

static void learn_members(struct actor *a, const struct join_group_response *r) {
    int32_t newest = -1, generations[ACTORS];
    a->ids_n = 0;
    for (int32_t i = 0; i < r->members_n && i < ACTORS; i++) {
        snprintf(a->ids[i], CHECK_NAME, "%.*s", (int)r->members[i].member_id.len, r->members[i].member_id.s);
        a->wants[i] = read_subscription(r->members[i].metadata, &a->had[i], &generations[i]);
        if (generations[i] > newest) newest = generations[i];
        a->ids_n++;
    }
    for (int i = 0; i < a->ids_n; i++) /* if two members claim a partition, the newer generation counts */
        for (int k = 0; k < a->ids_n; k++)
            if (generations[k] > generations[i]) a->had[i] = part_set_without(a->had[i], a->had[k]);
}

/* ---- answers ---- */

static void rejoin(struct actor *a) {
    a->joined = a->synced = a->leads = false;
    actor_event(a, "rejoins%s", a->eager ? " with nothing" : "");
    if (!a->eager) return;
    struct part_set none = {{0}};
    a->has = a->goal = none;
    a->revoked_at = 0;
    check_group_has_nothing(&a->w->group, a->id);
}

/* true: there was no error. */
static bool handle(struct actor *a, const char *what, int16_t error) {
    actor_event(a, "%s: %s", what, kerr_name(error));
    switch (error) {
    case KERR_NONE: return true;
    case KERR_REBALANCE_IN_PROGRESS: rejoin(a); return false;
    case KERR_ILLEGAL_GENERATION: actor_forget(a); return false;
    case KERR_UNKNOWN_MEMBER_ID:
        actor_forget(a);
        a->id[0] = 0;
        return false;
    case KERR_FENCED_INSTANCE_ID: actor_die(a, SESSION_MS); return false;
    case KERR_NOT_COORDINATOR:
    case KERR_COORDINATOR_NOT_AVAILABLE:
    case KERR_COORDINATOR_LOAD_IN_PROGRESS:
    case KERR_REQUEST_TIMED_OUT: return false;
    case KERR_INCONSISTENT_GROUP_PROTOCOL:
        if (a->w->migrates) return false; /* a group that is being migrated may return this error */
        break;
    default: break;
    }
    sim_violation(actor_sim(a), "unexpected-answer", "%s: %s: %s", a->id, what, kerr_name(error));
    return false;
}

static void on_join(void *owner_, struct sim_call *c, const void *response) {
    struct actor *a = owner_;
    const struct join_group_response *r = response;
    a->call = NULL;
    if (r && r->error_code == KERR_MEMBER_ID_REQUIRED) {
        snprintf(a->id, sizeof a->id, "%.*s", (int)r->member_id.len, r->member_id.s);
        return;
    }
    if (!handle(a, "JoinGroup", r ? r->error_code : KERR_REQUEST_TIMED_OUT)) return;
    snprintf(a->id, sizeof a->id, "%.*s", (int)r->member_id.len, r->member_id.s);
    a->epoch = r->generation_id;
    a->joined = true;
    a->leads = kstr_equal(r->leader, r->member_id);
    a->skips = r->skip_assignment;
    if (a->skips) a->assigned_n = -1; /* its previous process has made the assignment */
    if (a->leads && !a->skips) learn_members(a, r);
}

static void on_sync(void *owner_, struct sim_call *c, const void *response) {
    struct actor *a = owner_;
    const struct sync_group_response *r = response;
    a->call = NULL;
    if (!handle(a, "SyncGroup", r ? r->error_code : KERR_REQUEST_TIMED_OUT)) return;
    a->synced = true;
    actor_told(a, read_assignment(r->assignment), c->served);
}

static void on_heartbeat(void *owner_, struct sim_call *c, const void *response) {
    struct actor *a = owner_;
    const struct heartbeat_response *r = response;
    a->call = NULL;
    handle(a, "Heartbeat", r ? r->error_code : KERR_REQUEST_TIMED_OUT);
}

static void on_leave(void *owner_, struct sim_call *c, const void *response) {
    struct actor *a = owner_;
    a->call = NULL;
    actor_die(a, BEAT_MS);
}

/* ---- requests ---- */

static struct kstr id_of(struct actor *a, struct arena *arena) {
    return kstr_of(arena_strndup(arena, a->id, strlen(a->id)));
}
static struct kstr instance_of(const struct actor *a) {
    return a->instance[0] ? kstr_of(a->instance) : KSTR_NULL;
}

static void send_join(struct actor *a) {
    struct sim_call *c = sim_call_begin(&a->w->host, GROUP_API_JOIN, VERSION_JOIN, a, on_join);
    struct join_group_request *q = arena_alloc(&c->arena, sizeof *q);
    join_group_request_init(q);
    q->group_id = KSTR("g");
    q->member_id = id_of(a, &c->arena);
    q->group_instance_id = instance_of(a);
    q->protocol_type = KSTR("consumer");
    q->session_timeout_ms = SESSION_MS;
    q->rebalance_timeout_ms = REBALANCE_MS;
    q->protocols = arena_calloc(&c->arena, 1, sizeof *q->protocols);
    q->protocols_n = 1;
    q->protocols[0].name = KSTR("range");
    q->protocols[0].metadata = subscription(a, &c->arena);
    a->full = false;
    c->once = true;
    a->call = c;
    sim_call_send(c, q, REBALANCE_MS + 2 * CALL_MS);
}

static void send_sync(struct actor *a) {
    struct sim_call *c = sim_call_begin(&a->w->host, GROUP_API_SYNC, VERSION_SYNC, a, on_sync);
    struct sync_group_request *q = arena_alloc(&c->arena, sizeof *q);
    sync_group_request_init(q);
    q->group_id = KSTR("g");
    q->member_id = id_of(a, &c->arena);
    q->group_instance_id = instance_of(a);
    q->generation_id = a->epoch;
    q->protocol_type = KSTR("consumer");
    q->protocol_name = KSTR("range");
    if (a->leads && !a->skips) {
        struct part_set *to = arena_calloc(&c->arena, ACTORS, sizeof *to);
        assign(a, to);
        q->assignments = arena_calloc(&c->arena, (size_t)a->ids_n, sizeof *q->assignments);
        for (; q->assignments_n < a->ids_n; q->assignments_n++) {
            const char *id = a->ids[q->assignments_n];
            q->assignments[q->assignments_n].member_id = kstr_of(arena_strndup(&c->arena, id, strlen(id)));
            q->assignments[q->assignments_n].assignment = assignment(&c->arena, to[q->assignments_n]);
        }
    }
    a->call = c;
    sim_call_send(c, q, REBALANCE_MS + 2 * CALL_MS);
}

static void send_heartbeat(struct actor *a) {
    struct sim_call *c = sim_call_begin(&a->w->host, GROUP_API_HEARTBEAT, 4, a, on_heartbeat);
    struct heartbeat_request *q = arena_calloc(&c->arena, 1, sizeof *q);
    *q = (struct heartbeat_request){.group_id = KSTR("g"),
                                    .generation_id = a->epoch,
                                    .member_id = id_of(a, &c->arena),
                                    .group_instance_id = instance_of(a)};
    a->call = c;
    sim_call_send(c, q, CALL_MS);
}

static void act(struct actor *a) {
    if (!a->joined) {
        if (a->revoked_at) return; /* it must first release partitions */
        send_join(a);
    } else if (!a->synced) {
        send_sync(a);
    } else {
        /* Join again if the subscription has changed, so that released partitions become free, or if the
         * leader sees additional partitions. */
        bool again = a->full || a->gave_up || (a->leads && a->assigned_n != all_partitions(a));
        if (again && !a->revoked_at) {
            a->full = a->gave_up = false;
            rejoin(a);
        } else {
            send_heartbeat(a);
        }
    }
}

static void leave(struct actor *a) {
    if (!a->id[0] || a->instance[0]) { /* static members do not leave */
        actor_die(a, BEAT_MS);
        return;
    }
    struct part_set none = {{0}};
    a->has = a->goal = none;
    a->revoked_at = 0;
    check_group_has_nothing(&a->w->group, a->id);
    struct sim_call *c = sim_call_begin(&a->w->host, GROUP_API_LEAVE, 5, a, on_leave);
    struct leave_group_request *q = arena_calloc(&c->arena, 1, sizeof *q);
    struct leave_group_request_member_identity *m = arena_calloc(&c->arena, 1, sizeof *m);
    *m = (struct leave_group_request_member_identity){
        .member_id = id_of(a, &c->arena), .group_instance_id = KSTR_NULL, .reason = KSTR_NULL};
    *q = (struct leave_group_request){.group_id = KSTR("g"), .members = m, .members_n = 1};
    c->once = true;
    a->call = c;
    sim_call_send(c, q, CALL_MS);
}

const struct actor_kind classic_actor = {.name = "c", .act = act, .leave = leave};
