#include "node/server/observe/clients/disconnects.h"

#include <stdio.h>

#include "node/server/network/accept/acceptor.h"
#include "node/server/network/connection.h"
#include "node/server/network/net.h"
#include "node/server/network/security/principal.h"
#include "node/server/node.h"
#include "node/server/observe/clients/complaints.h"
#include "node/server/observe/clients/experience.h"
#include "node/server/observe/events/symptoms.h"

enum {
    AT_WORK_MS = 5000, /* an error on a younger connection may be a stray request */
    LEAVES_MS = 5000,  /* that an application takes to exit after an error */
    SHORT_LIFE_MS = 65000,
    WAITED_MS = 50,
};

static bool has_left_after_error(const struct connection *c, int64_t now_ms) {
    return c->refusal_symptom && c->refused_ms - c->served_since_ms >= AT_WORK_MS &&
           now_ms - c->refused_ms < LEAVES_MS;
}

/* The request whose answer the client was waiting for, or NULL. */
static const struct request *awaited_request(const struct connection *c, int64_t now_ms) {
    const struct request *r = c->first;
    return r && !r->done && !r->silent && experience_activity(r) && now_ms - r->began_ms >= WAITED_MS ? r
                                                                                                      : NULL;
}

/* Returns the cause, or NULL if there is no symptom. */
static const char *describe_end(const struct connection *c, const char *why, int64_t now_ms,
                                char text[SYMPTOM_DETAIL]) {
    const char *listener = acceptor_name(c->acceptor);
    if (why) {
        snprintf(text, SYMPTOM_DETAIL, "was disconnected from listener %s by the broker: %s", listener, why);
        return "closed-by-broker";
    }

    /* Consumers also leave in the middle of a fetch or a rebalance when all is well. */
    const struct request *r = awaited_request(c, now_ms);
    if (r && (r->handler->key == API_PRODUCE || r->handler->key == API_OFFSET_COMMIT ||
              experience_activity(r) == ACTIVITY_TRANSACTION)) {
        snprintf(text, SYMPTOM_DETAIL, "disconnected after waiting %lld ms for the answer to %s",
                 (long long)(now_ms - r->began_ms), r->handler->name);
        return "gave-up";
    }

    if (!symptoms_count_connection(c->net->node->symptoms, kstr_of(c->peer.host), kstr_of(c->client_id ?: ""),
                                   c->first_correlation_id, c->served_since_ms, now_ms))
        return NULL;

    snprintf(text, SYMPTOM_DETAIL,
             "kept reconnecting to listener %s; the client or something in between ended the last connection "
             "after %.1f s%s%s",
             listener, (double)(now_ms - c->served_since_ms) / 1000, r ? ", before the answer to " : "",
             r ? r->handler->name : "");
    return "reconnecting";
}

void disconnects_note(struct connection *c, const char *why) {
    if (!c->is_remembered || c->is_end_noted) return;
    c->is_end_noted = true;

    struct symptoms *symptoms = c->net->node->symptoms;
    int64_t now_ms = loop_now(c->net->loop);
    if (!why && has_left_after_error(c, now_ms)) symptoms_note_departure(symptoms, c->refusal_symptom);

    /* A coordinator may answer much later or never, but its client has waited until now. */
    const struct request *r = awaited_request(c, now_ms);
    enum client_activity activity = r && experience_delay(r) ? experience_activity(r) : ACTIVITY_NONE;
    if (activity == ACTIVITY_GROUP || activity == ACTIVITY_TRANSACTION) complain_of_waiting(r, KSTR(""), -1);

    /* Nodes and services have rules of their own, and a throttle is a symptom already. */
    bool is_own = c->follower_session || (c->client_id && !strncmp(c->client_id, "ottla", strlen("ottla")));
    if (is_own || c->throttled || !c->has_arrived || now_ms - c->served_since_ms > SHORT_LIFE_MS) return;

    char text[SYMPTOM_DETAIL];
    const char *cause = describe_end(c, why, now_ms, text);
    if (!cause) return;

    struct event e = event_new(EVENTS_CONNECTION, cause);
    e.host = kstr_of(c->peer.host);
    e.client = kstr_of(c->client_id ?: "");
    e.detail = kstr_of(text);
    if (c->who) e.user = (struct kstr){c->who->name, c->who->len};
    symptoms_note(symptoms, &(struct occurrence){SYMPTOM_REFUSED, ACTIVITY_STAY_CONNECTED, e, now_ms});
}
