/* A member of a share group (KIP-932). Several members may have the same partition, so it never has to
 * release one. If a heartbeat asks for share partitions to be initialized, this is done at once, in place of
 * the share coordinator. */
#include <string.h>

#include "api/share_group_heartbeat.h"
#include "group_world.h"
#include "kafka/wire/kerr.h"
#include "node/coordinator/group/share/share_answer.h"

static void on_initialized(void *owner, struct sim_call *c, const void *response) {}

/* Does what the server does after such a response. */
static void initialize(struct actor *a, const struct group_share_states *what) {
    struct sim_call *c = sim_call_begin(&a->w->host, GROUP_API_SHARE_STATES, 0, a->w, on_initialized);
    struct group_share_states *q = arena_memdup(&c->arena, what, sizeof *what);
    q->group = KSTR("g");
    q->topics = arena_memdup(&c->arena, what->topics, (size_t)what->topics_n * sizeof *what->topics);
    for (int32_t i = 0; i < q->topics_n; i++)
        q->topics[i].partitions =
            arena_memdup(&c->arena, q->topics[i].partitions,
                         (size_t)q->topics[i].partitions_n * sizeof *q->topics[i].partitions);
    q->initialized = a->w->calm || sim_chance(actor_sim(a), 800);
    sim_call_send(c, q, CALL_MS);
}

static void listen(struct actor *a, const struct sim_call *c,
                   const struct share_group_heartbeat_response *r) {
    struct part_set goal = {{0}};
    switch (r->error_code) {
    case KERR_NONE:
        if (a->leaving) return;
        if (r->member_epoch < a->epoch)
            sim_violation(actor_sim(a), "epoch-goes-back", "%s is at %d after %d", a->id, r->member_epoch,
                          a->epoch);
        a->epoch = r->member_epoch;
        if (!r->assignment) return;
        for (int32_t i = 0; i < r->assignment->topic_partitions_n; i++) {
            int t = check_topic_of(&r->assignment->topic_partitions[i].topic_id);
            for (int32_t k = 0; t >= 0 && k < r->assignment->topic_partitions[i].partitions_n; k++)
                goal.of[t] |= 1ull << r->assignment->topic_partitions[i].partitions[k];
        }
        a->has = goal;
        actor_told(a, goal, c->served);
        return;
    case KERR_FENCED_MEMBER_EPOCH:
    case KERR_UNKNOWN_MEMBER_ID:
    case KERR_GROUP_ID_NOT_FOUND: actor_forget(a); return;
    case KERR_NOT_COORDINATOR:
    case KERR_COORDINATOR_NOT_AVAILABLE:
    case KERR_COORDINATOR_LOAD_IN_PROGRESS: a->full = true; return;
    default:
        sim_violation(actor_sim(a), "unexpected-answer", "%s: ShareGroupHeartbeat: %s", a->id,
                      kerr_name(r->error_code));
    }
}

static void on_answer(void *owner, struct sim_call *c, const void *response) {
    struct actor *a = owner;
    const struct group_share_heartbeat *h = response;
    a->call = NULL;
    actor_event(a, "heartbeat: %s, epoch %d", h ? kerr_name(h->response.error_code) : "no answer",
                h ? h->response.member_epoch : -1);
    if (h && h->initialize) initialize(a, h->initialize);
    if (h)
        listen(a, c, &h->response);
    else
        a->full = true;
    if (a->leaving) actor_forget(a);
}

static void send(struct actor *a, int32_t epoch) {
    struct sim_call *c = sim_call_begin(&a->w->host, GROUP_API_SHARE_HEARTBEAT, 1, a, on_answer);
    struct share_group_heartbeat_request *q = arena_alloc(&c->arena, sizeof *q);
    share_group_heartbeat_request_init(q);
    q->group_id = KSTR("g");
    q->member_id = kstr_of(arena_strndup(&c->arena, a->id, strlen(a->id)));
    q->member_epoch = epoch;
    if (!epoch || a->full)
        q->subscribed_topic_names = actor_topic_names(a, &c->arena, &q->subscribed_topic_names_n);
    a->full = false;
    c->once = true;
    a->call = c;
    sim_call_send(c, q, CALL_MS);
}

static void act(struct actor *a) { send(a, a->epoch); }
static void leave(struct actor *a) { send(a, -1); }

const struct actor_kind share_actor = {.name = "h", .act = act, .leave = leave};
