#include "services/rest/v2/visit.h"

#include "base/err.h"
#include "base/io/clock.h"
#include "services/rest/v2/v2.h"

enum { NO_INSTANCE = 40403, BUSY_MS = 15000, SOON_MS = 5, PAUSE_MS = 50 };

static void refuse_missing(struct web_request *q) {
    if (q->forwarded_by)
        web_refuse(q, FORWARD_MISS, 0, "the consumer instance is not here");
    else
        web_refuse(q, 404, NO_INSTANCE, "Consumer instance not found.");
}

void visit_put(struct visit *v) {
    if (v->is_taken) instance_put(v->instance);
    v->is_taken = false;
}

static void end(struct web_request *q) {
    struct visit *v = q->state;
    if (v->done) v->done(q, v);
    visit_put(v);
    instance_leave(v->instance);
    forward_end(v->forward, q->is_delivered);
}

static void pass_on(struct web_request *q) {
    struct visit *v = q->state;
    enum forward_result result = forward_step(v->forward, q, pass_on);
    if (result == FORWARD_NOWHERE) refuse_missing(q);
    if (result == FORWARD_UNSURE)
        web_refuse(q, 503, 50302,
                   "the REST server that may have this consumer instance does not answer; try again");
}

/* false: it is a request like any other. */
static bool answer_peer(struct web_request *q, const char *group, const char *name) {
    bool yields;
    enum forward_purpose purpose = forward_sender(q, &yields);
    if (purpose == FORWARD_REQUEST) return false;
    if (purpose != FORWARD_FOREIGN &&
        instance_contest(q->services->instances, q->user, group, name, yields && purpose == FORWARD_CLAIM))
        q->status = 204;
    else
        refuse_missing(q);
    return true;
}

struct visit *visit_begin(struct web_request *q) {
    const char *group = q->args[0].s, *name = q->args[1].s;
    if (!v2_begin(q) || (q->forwarded_by && answer_peer(q, group, name))) return NULL;
    struct visit *v = q->state = arena_calloc(&q->admin.arena, 1, sizeof *v);
    q->done = end;
    v->began_ms = clock_mono_ms();
    v->instance = instance_find(q->services->instances, q->user, group, name);
    if (v->instance) return v;
    if (q->forwarded_by || q->args[0].len > INSTANCE_NAME_MAX || q->args[1].len > INSTANCE_NAME_MAX) {
        refuse_missing(q);
    } else {
        v->forward = forward_begin(q, FORWARD_REQUEST, group, name);
        pass_on(q);
    }
    return NULL;
}

int visit_take(struct web_request *q) {
    struct visit *v = q->state;
    int err = v->is_taken ? 0 : instance_take(v->instance, q->user, &q->admin);
    v->is_taken = !err;
    if (err == OE_NOTFOUND) refuse_missing(q);
    return err;
}

static void take_and_act(struct web_request *q) {
    struct visit *v = q->state;
    int err = visit_take(q);
    if (!err)
        v->act(q, v->instance);
    else if (err == OE_AGAIN && clock_mono_ms() - v->began_ms < BUSY_MS)
        web_pause(q, take_and_act, &(struct wait){SOON_MS});
    else if (err == OE_AGAIN)
        web_refuse(q, 503, 50302, "the consumer instance is still busy with another request; try again");
    visit_put(v);
}

void visit(struct web_request *q, void (*act)(struct web_request *q, struct instance *in)) {
    struct visit *v = visit_begin(q);
    if (!v) return;
    v->act = act;
    take_and_act(q);
}

bool visit_again(struct web_request *q, enum visit_timeout ms) {
    const struct visit *v = q->state;
    if (clock_mono_ms() - v->began_ms >= ms) return false;
    web_pause(q, take_and_act, &(struct wait){PAUSE_MS});
    return true;
}
