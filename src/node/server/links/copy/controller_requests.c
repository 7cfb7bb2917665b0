/* The copier's requests to the controller. What is wanted stays noted in topics and copies until the metadata
 * shows the change, and is asked for again every second. So no answer is needed, except for the log. Each
 * request names the link's id and the mirror's revision, so that a late one changes nothing. */
#include <stdlib.h>

#include "api/alter_mirrors.h"
#include "base/container_of.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "kafka/link/operations.h"
#include "kafka/wire/kerr.h"
#include "node/server/control/to_controller.h"
#include "node/server/links/copy/copying.h"

enum {
    REPEAT_MS = 1000,
    APART_MS = 20,
    DEADLINE_MS = 5000,
    LOSSES_AT_ONCE = 32, /* per topic: each must still be in the metadata when this broker checks */
};

struct controller_request {
    struct controller_call call;
    struct alter_mirrors_request request;
    struct arena arena;
};

static void free_request(struct controller_request *p) {
    arena_free(&p->arena);
    free(p);
}

static void log_refusal(int16_t error, struct kstr message) {
    bool repeated_later = error == KERR_INVALID_UPDATE_VERSION || error == KERR_THROTTLING_QUOTA_EXCEEDED;
    if (!error || repeated_later) return;
    LOG_LIMITED(LOG_WARN, "link", "the controller refuses to change a mirror: %s: %.*s", kerr_name(error),
                message.len > 0 ? message.len : 0, message.len > 0 ? message.s : "");
}

static void on_answer(struct controller_call *call, int err, const void *response) { /* control thread */
    const struct alter_mirrors_response *r = response;
    if (!err) log_refusal(r->error_code, r->error_message);
    for (int32_t i = 0; !err && i < r->topics_n; i++)
        log_refusal(r->topics[i].error_code, r->topics[i].error_message);

    free_request(container_of(call, struct controller_request, call));
}

static struct kstr copy_text(struct controller_request *p, const char *text) {
    return kstr_of(arena_strndup(&p->arena, text, strlen(text)));
}

static struct controller_request *new_request(const struct upstream *u, enum mirrors_operation operation) {
    struct controller_request *p = xcalloc(1, sizeof *p);
    arena_init(&p->arena, SIZE_MAX / 2);
    alter_mirrors_request_init(&p->request);
    p->request.operation = (int8_t)operation;
    p->request.link = copy_text(p, u->link.name);
    p->request.link_id = u->link.id;
    p->request.topics = arena_calloc(&p->arena, u->by_name.count + 1, sizeof *p->request.topics);
    p->request.topics_n = 0;
    ASSERT(p->request.topics);
    return p;
}

static struct alter_mirrors_request_topic *add_topic(struct controller_request *p,
                                                     const struct copied_topic *t) {
    struct alter_mirrors_request_topic *topic = &p->request.topics[p->request.topics_n++];
    alter_mirrors_request_topic_init(topic);
    topic->name = copy_text(p, t->name);
    topic->topic_id = t->id;
    topic->revision = t->mirror.revision;
    return topic;
}

static void add_stop(struct controller_request *p, const struct copied_topic *t) {
    struct alter_mirrors_request_topic *topic = add_topic(p, t);
    topic->reason = (int8_t)t->stop_reason;
    topic->partition = t->stop_partition;
    topic->offset = t->stop_offset;
}

static void add_epochs(struct controller_request *p, struct copied_topic *t) {
    struct alter_mirrors_request_topic *topic = NULL;
    vec_each (slot, &t->copies) {
        const struct copy *c = *slot;
        if (!c || c->wanted_epoch <= c->epoch) continue;

        if (!topic) {
            topic = add_topic(p, t);
            topic->epochs = arena_calloc(&p->arena, (size_t)t->led_n, sizeof *topic->epochs);
            ASSERT(topic->epochs);
        }
        topic->epochs[topic->epochs_n++] = (struct alter_mirrors_request_epoch){
            .partition_index = c->index, .leader_epoch = c->wanted_epoch};
    }
}

static void add_losses(struct controller_request *p, struct copied_topic *t) {
    struct alter_mirrors_request_topic *topic = NULL;
    vec_each (slot, &t->copies) {
        const struct copy *c = *slot;
        if (!c || c->lost_to <= c->counted_to) continue;

        if (!topic) {
            topic = add_topic(p, t);
            topic->losses = arena_calloc(&p->arena, LOSSES_AT_ONCE, sizeof *topic->losses);
            ASSERT(topic->losses);
        }
        topic->losses[topic->losses_n++] = (struct alter_mirrors_request_loss){
            .partition_index = c->index, .from_offset = c->lost_from, .to_offset = c->lost_to};
        if (topic->losses_n == LOSSES_AT_ONCE) return;
    }
}

/* Takes the request. False: it asks for nothing. */
static bool send_request(struct upstream *u, struct controller_request *p) {
    if (!p->request.topics_n) {
        free_request(p);
        return false;
    }

    p->call = (struct controller_call){.key = API_ALTER_MIRRORS,
                                       .request = &p->request,
                                       .deadline_ms = loop_now(u->copier->loop) + DEADLINE_MS,
                                       .done = on_answer};
    to_controller_send(u->copier->node, &p->call);
    return true;
}

void controller_requests_due(struct timer *timer) {
    struct upstream *u = container_of(timer, struct upstream, controller_timer);
    struct controller_request *stops = new_request(u, MIRRORS_STOP),
                              *epochs = new_request(u, MIRRORS_RAISE_EPOCHS);
    struct controller_request *losses = new_request(u, MIRRORS_COUNT_LOSSES);

    hashmap_each (struct copied_topic, t, &u->by_name) {
        add_losses(losses, t);
        if (t->stop_reason)
            add_stop(stops, t);
        else if (topic_is_copied(t))
            add_epochs(epochs, t);
    }

    bool sent = send_request(u, losses);
    sent |= send_request(u, stops);
    sent |= send_request(u, epochs);
    u->controller_asked_ms = loop_now(u->copier->loop);
    if (sent) loop_timer_set(u->copier->loop, timer, u->controller_asked_ms + REPEAT_MS);
}

static void send_soon(struct upstream *u) {
    loop_timer_set(u->copier->loop, &u->controller_timer, u->controller_asked_ms + APART_MS);
}

void controller_request_stop(struct copied_topic *t, enum mirror_reason reason, int32_t partition,
                             int64_t offset) {
    if (t->stop_reason) return;
    LOG_WARN("link", "link %s stops its mirror %s and keeps it: %s", t->upstream->link.name, t->name,
             mirror_reason_text(reason));

    t->stop_reason = reason;
    t->stop_partition = partition;
    t->stop_offset = offset;
    vec_each (c, &t->copies)
        if (*c) copy_begin(*c); /* it becomes idle */
    send_soon(t->upstream);
}

void controller_request_epoch(struct copy *c, int32_t source_epoch) {
    if (era_of(source_epoch) == ERA_LAST) {
        controller_request_stop(c->topic, MIRROR_EPOCH_TOO_HIGH, c->index, -1);
        return;
    }

    if (source_epoch > c->wanted_epoch) c->wanted_epoch = source_epoch;
    send_soon(c->topic->upstream);
}

bool controller_request_loss(struct copy *c, int64_t source_start) {
    bool earlier_one_waits = c->lost_to > c->counted_to && c->lost_to <= c->end;
    if (!earlier_one_waits) {
        c->lost_from = c->end;
        c->lost_to = source_start;
    }
    if (c->lost_to > c->counted_to) send_soon(c->topic->upstream);

    /* A part is enough, and the rest follows: the source's start may move faster than the controller. */
    return c->counted_to > c->end;
}
