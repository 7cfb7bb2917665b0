/* A consumer of KIP-848, as the reference's client is (AbstractMembershipManager): it continues to send
 * heartbeats while it releases partitions, takes new ones after that, and reports what it has when that has
 * changed or a response was lost.
 *
 * The network never repeats a heartbeat, or delivers it after the member has given it up, because heartbeats
 * have no numbers, and the protocol could not tell it from a new one. (In reality, it is lost with its
 * connection.) But its response may be lost. Then the coordinator has moved the member on, and the next
 * heartbeat, which contains everything, finds that out. */
#include <stdio.h>
#include <string.h>

#include "api/consumer_group_heartbeat.h"
#include "kafka/wire/kerr.h"
#include "group_world.h"

static void read_goal(const struct consumer_group_heartbeat_response_assignment *from, struct part_set *to) {
    memset(to, 0, sizeof *to);
    for (int32_t i = 0; i < from->topic_partitions_n; i++) {
        int t = check_topic_of(&from->topic_partitions[i].topic_id);
        for (int32_t k = 0; t >= 0 && k < from->topic_partitions[i].partitions_n; k++)
            to->of[t] |= 1ull << from->topic_partitions[i].partitions[k];
    }
}

static void listen(struct actor *a, const struct sim_call *c,
                   const struct consumer_group_heartbeat_response *r) {
    switch (r->error_code) {
    case KERR_NONE:
        if (a->leaving) return;
        a->epoch = r->member_epoch;
        if (r->assignment) {
            struct part_set goal;
            read_goal(r->assignment, &goal);
            actor_told(a, goal, c->served);
        } else {
            a->told_at = c->served;
            actor_claim(a);
        }
        return;
    case KERR_FENCED_MEMBER_EPOCH:
    case KERR_UNKNOWN_MEMBER_ID:
    case KERR_GROUP_ID_NOT_FOUND:
    case KERR_UNRELEASED_INSTANCE_ID: actor_forget(a); return;
    case KERR_FENCED_INSTANCE_ID: actor_die(a, SESSION_MS); return;
    case KERR_NOT_COORDINATOR:
    case KERR_COORDINATOR_NOT_AVAILABLE:
    case KERR_COORDINATOR_LOAD_IN_PROGRESS: a->full = true; return;
    case KERR_UNKNOWN_SERVER_ERROR: /* a classic group that has not rebalanced yet cannot be converted */
        if (a->w->migrates && !a->epoch) return;
        /* fall through */
    default:
        sim_violation(actor_sim(a), "unexpected-answer", "%s: ConsumerGroupHeartbeat: %s: %.*s", a->id,
                      kerr_name(r->error_code), r->error_message.len < 0 ? 0 : (int)r->error_message.len,
                      r->error_message.s);
    }
}

static void on_answer(void *owner, struct sim_call *c, const void *response) {
    struct actor *a = owner;
    const struct consumer_group_heartbeat_response *r = response;
    a->call = NULL;
    actor_event(a, "heartbeat: %s, epoch %d%s", r ? kerr_name(r->error_code) : "no answer",
                r ? r->member_epoch : -1, r && r->assignment ? ", assignment" : "");
    if (r)
        listen(a, c, r);
    else
        a->full = true;
    if (!a->leaving) return;
    if (a->instance[0] && a->serial & 1) /* its process ends, and will be back */
        actor_die(a, BEAT_MS);
    else
        actor_forget(a);
}

static void add_owned(struct actor *a, struct arena *arena, struct consumer_group_heartbeat_request *q) {
    /* Planted: claims to have released partitions that it still has. */
    struct part_set said = a->w->selfish ? a->goal : a->has;
    q->topic_partitions = arena_calloc(arena, CHECK_TOPICS, sizeof *q->topic_partitions);
    q->topic_partitions_n = 0;
    for (int t = 0; t < CHECK_TOPICS; t++) {
        if (!said.of[t]) continue;
        struct consumer_group_heartbeat_request_topic_partitions *to =
            &q->topic_partitions[q->topic_partitions_n++];
        to->topic_id = sim_topic_id(check_topics[t]);
        to->partitions = arena_calloc(arena, CHECK_PARTITIONS, sizeof *to->partitions);
        for (int p = 0; p < CHECK_PARTITIONS; p++)
            if (said.of[t] >> p & 1) to->partitions[to->partitions_n++] = p;
    }
}

static void send(struct actor *a, int32_t epoch) {
    struct sim_call *c = sim_call_begin(&a->w->host, GROUP_API_CONSUMER_HEARTBEAT, 1, a, on_answer);
    struct consumer_group_heartbeat_request *q = arena_alloc(&c->arena, sizeof *q);
    bool full = a->full || epoch == 0;
    consumer_group_heartbeat_request_init(q);
    q->group_id = KSTR("g");
    q->member_id = kstr_of(arena_strndup(&c->arena, a->id, strlen(a->id)));
    q->member_epoch = epoch;
    if (a->instance[0]) q->instance_id = kstr_of(a->instance);
    if (full && epoch >= 0) {
        q->rebalance_timeout_ms = REBALANCE_MS;
        if (a->serial % 5 == 4) { /* an expression, which the coordinator resolves */
            q->subscribed_topic_regex = a->topics == 1   ? KSTR("t")
                                        : a->topics == 2 ? KSTR("u")
                                                         : KSTR("[tu]");
        } else {
            q->subscribed_topic_names = actor_topic_names(a, &c->arena, &q->subscribed_topic_names_n);
        }
    }
    bool says = epoch == 0 || full || a->revoked_at || sim_chance(actor_sim(a), 500);
    if (says && epoch >= 0) add_owned(a, &c->arena, q);
    if (says) {
        char text[200];
        sim_note(actor_sim(a), "%s: says in epoch %d that it has %s%s", a->id, epoch,
                 part_set_text(a->has, text), full ? ", and all else" : "");
    }
    a->full = false;
    c->once = true;
    a->call = c;
    sim_call_send(c, q, CALL_MS);
}

static void act(struct actor *a) { send(a, a->epoch); }
static void leave(struct actor *a) {
    bool back = a->instance[0] && a->serial & 1; /* a static member that will be back */
    struct part_set none = {{0}};
    a->has = a->goal = none;
    a->revoked_at = 0;
    check_group_has_nothing(&a->w->group, a->id);
    send(a, back ? -2 : -1);
}

const struct actor_kind consumer_actor = {.name = "m", .act = act, .leave = leave};
