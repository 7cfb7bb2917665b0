/* A member of a streams group (KIP-1071): one subtopology that reads topic t, so task i is partition i. Only
 * active tasks are checked. */
#include <string.h>

#include "api/streams_group_heartbeat.h"
#include "group_world.h"
#include "kafka/wire/kerr.h"
#include "node/coordinator/group/streams/streams_result.h"

static struct part_set tasks_of(const struct streams_group_heartbeat_response_task_ids *ids, int32_t n) {
    struct part_set s = {{0}};
    for (int32_t i = 0; i < n; i++)
        for (int32_t k = 0; k < ids[i].partitions_n; k++) s.of[0] |= 1ull << ids[i].partitions[k];
    return s;
}

static void listen(struct actor *a, const struct sim_call *c,
                   const struct streams_group_heartbeat_response *r) {
    switch (r->error_code) {
    case KERR_NONE:
        if (a->leaving) return;
        a->epoch = r->member_epoch;
        if (r->active_tasks_n >= 0) {
            actor_told(a, tasks_of(r->active_tasks, r->active_tasks_n), c->served);
        } else {
            a->told_at = c->served;
            actor_claim(a);
        }
        return;
    case KERR_FENCED_MEMBER_EPOCH:
    case KERR_UNKNOWN_MEMBER_ID:
    case KERR_GROUP_ID_NOT_FOUND: actor_forget(a); return;
    case KERR_NOT_COORDINATOR:
    case KERR_COORDINATOR_NOT_AVAILABLE:
    case KERR_COORDINATOR_LOAD_IN_PROGRESS: a->full = true; return;
    default:
        sim_violation(actor_sim(a), "unexpected-answer", "%s: StreamsGroupHeartbeat: %s: %.*s", a->id,
                      kerr_name(r->error_code), r->error_message.len < 0 ? 0 : (int)r->error_message.len,
                      r->error_message.s);
    }
}

static void on_answer(void *owner, struct sim_call *c, const void *response) {
    struct actor *a = owner;
    const struct streams_group_heartbeat_response *r =
        response ? &((const struct streams_heartbeat_result *)response)->response : NULL;
    a->call = NULL;
    actor_event(a, "heartbeat: %s, epoch %d", r ? kerr_name(r->error_code) : "no answer",
                r ? r->member_epoch : -1);
    if (r)
        listen(a, c, r);
    else
        a->full = true;
    if (a->leaving) actor_forget(a);
}

static struct streams_group_heartbeat_request_task_ids *list(struct arena *arena, struct part_set s,
                                                             int32_t *n) {
    struct streams_group_heartbeat_request_task_ids *ids = arena_calloc(arena, 1, sizeof *ids);
    ids->subtopology_id = KSTR("0");
    ids->partitions = arena_calloc(arena, CHECK_PARTITIONS, sizeof *ids->partitions);
    for (int p = 0; p < CHECK_PARTITIONS; p++)
        if (s.of[0] >> p & 1) ids->partitions[ids->partitions_n++] = p;
    *n = ids->partitions_n > 0;
    return ids;
}

static void add_topology(struct arena *arena, struct streams_group_heartbeat_request *q) {
    struct streams_group_heartbeat_request_subtopology *sub = arena_alloc(arena, sizeof *sub);
    struct streams_group_heartbeat_request_topology *t = arena_calloc(arena, 1, sizeof *t);
    struct kstr *source = arena_alloc(arena, sizeof *source);
    streams_group_heartbeat_request_subtopology_init(sub);
    *source = kstr_of(check_topics[0]);
    sub->subtopology_id = KSTR("0");
    sub->source_topics = source;
    sub->source_topics_n = 1;
    t->subtopologies = sub;
    t->subtopologies_n = 1;
    q->topology = t;
}

static void send(struct actor *a, int32_t epoch) {
    struct sim_call *c = sim_call_begin(&a->w->host, GROUP_API_STREAMS_HEARTBEAT, 0, a, on_answer);
    struct streams_group_heartbeat_request *q = arena_alloc(&c->arena, sizeof *q);
    streams_group_heartbeat_request_init(q);
    q->group_id = KSTR("g");
    q->member_id = kstr_of(arena_strndup(&c->arena, a->id, strlen(a->id)));
    q->member_epoch = epoch;
    if (!epoch) {
        add_topology(&c->arena, q);
        q->process_id = q->member_id;
    }
    if (a->full || !epoch) q->rebalance_timeout_ms = REBALANCE_MS;
    bool says = epoch >= 0 && (!epoch || a->full || a->revoked_at || sim_chance(actor_sim(a), 500));
    if (says) {
        struct part_set none = {{0}};
        int32_t n;
        q->active_tasks = list(&c->arena, a->w->selfish ? a->goal : a->has, &q->active_tasks_n);
        q->standby_tasks = list(&c->arena, none, &n);
        q->warmup_tasks = q->standby_tasks;
        q->standby_tasks_n = q->warmup_tasks_n = 0;
    }
    a->full = false;
    c->once = true;
    a->call = c;
    sim_call_send(c, q, CALL_MS);
}

static void act(struct actor *a) { send(a, a->epoch); }
static void leave(struct actor *a) {
    struct part_set none = {{0}};
    a->has = a->goal = none;
    a->revoked_at = 0;
    check_group_has_nothing(&a->w->group, a->id);
    send(a, -1);
}

const struct actor_kind streams_actor = {.name = "s", .act = act, .leave = leave};
