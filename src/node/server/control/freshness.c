#include "node/server/control/freshness.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "api/metadata.h"
#include "base/assert.h"
#include "base/container_of.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "kafka/config/config.h"
#include "node/cluster/image/image.h"
#include "node/server/control/control.h"
#include "node/server/network/peers.h"
#include "node/server/node.h"

enum {
    ASKED_MAX = 16,         /* brokers in one round */
    LIFETIME_MIN_MS = 2000, /* an idle fetch takes 500 ms */
};

struct question {
    struct peer_call call;
    struct freshness *owner;
};

struct freshness {
    struct control *control;
    int64_t lifetime_ms;                               /* how long any evidence stays valid */
    _Atomic int64_t current_until_ms, listed_until_ms; /* monotonic */
    int64_t awaited_offset;                            /* the leader's high watermark at an earlier fetch */

    bool may_ask;
    struct timer next_round;
    struct peers *peers; /* NULL before the first round */
    struct metadata_request request;
    struct question questions[ASKED_MAX];
    int unanswered;
    bool is_listed, is_omitted; /* by some broker in this round */
};

/* No other node can change the metadata, and there may be none that fetches it. */
static bool is_only_voter(const struct freshness *f) {
    struct kraft_status quorum;
    kraft_look(f->control->kraft, &quorum);
    return quorum.active && quorum.voters == 1;
}

/* ---- asking the other brokers ---- */

static void ask_in(struct freshness *f, int64_t ms) {
    if (f->may_ask && !f->unanswered) loop_timer_set(f->control->loop, &f->next_round, clock_mono_ms() + ms);
}

/* One omission outweighs the rest: those that list this broker may be cut off together with it. */
static void end_round(struct freshness *f) {
    if (f->is_omitted)
        f->listed_until_ms = 0;
    else if (f->is_listed)
        f->listed_until_ms = clock_mono_ms() + f->lifetime_ms;
    ask_in(f, f->lifetime_ms / 4);
}

static void on_answer(struct peer_call *call, int err, const void *response) {
    struct freshness *f = container_of(call, struct question, call)->owner;
    const struct metadata_response *metadata = response;
    ASSERT(f->unanswered > 0);

    if (!err) {
        bool is_listed = false;
        for (int32_t i = 0; i < metadata->brokers_n; i++)
            is_listed |= metadata->brokers[i].node_id == f->control->node->id;
        f->is_listed |= is_listed;
        f->is_omitted |= !is_listed;
    }
    if (!--f->unanswered) end_round(f);
}

static void begin_round(struct timer *timer) {
    struct freshness *f = container_of(timer, struct freshness, next_round);
    struct node *node = f->control->node;
    ASSERT(!f->unanswered);
    if (is_only_voter(f)) return;
    if (!f->peers) f->peers = peers_create(node, f->control->loop);

    int n = 0;
    for (int32_t i = 0; i < image_brokers_n(node->image) && n < ASKED_MAX; i++) {
        const struct broker *other = image_broker_at(node->image, i);
        if (other->id == node->id || other->fenced) continue;

        struct peer_call call = {.broker = other->id,
                                 .key = API_METADATA,
                                 .request = &f->request,
                                 .deadline_ms = clock_mono_ms() + f->lifetime_ms / 4,
                                 .done = on_answer};
        f->questions[n++] = (struct question){call, f};
    }

    f->unanswered = n;
    f->is_listed = !n; /* there is no broker that could have taken over */
    f->is_omitted = false;
    for (int i = 0; i < n; i++) peers_send_here(f->peers, &f->questions[i].call);
    if (!n) end_round(f);
}

/* ---- evidence from the quorum ---- */

/* The first round ends before this evidence expires, so that readiness has no gap. */
static void renew(struct freshness *f) {
    f->current_until_ms = clock_mono_ms() + f->lifetime_ms;
    ask_in(f, f->lifetime_ms / 2);
}

static bool is_successful_fetch(const struct raft_response *response) {
    return response->api == RAFT_FETCH && !response->top_error && !response->error;
}

/* While the metadata keeps changing, a follower is always a little behind. So it only has to reach what the
 * leader had at an earlier fetch. */
void freshness_note_received(struct freshness *f, const struct raft_response *response) {
    if (!is_successful_fetch(response) || kraft_high_watermark(f->control->kraft) < f->awaited_offset) return;

    f->awaited_offset = response->high_watermark;
    renew(f);
}

/* A leader that a majority does not fetch from resigns. */
void freshness_note_sent(struct freshness *f, const struct raft_response *response) {
    if (f->control->active && is_successful_fetch(response)) renew(f);
}

enum metadata_freshness freshness_now(const struct freshness *f) {
    int64_t now_ms = clock_mono_ms();
    if (now_ms < f->current_until_ms || is_only_voter(f)) return METADATA_CURRENT;
    return now_ms < f->listed_until_ms ? METADATA_UNDISPUTED : METADATA_STALE;
}

/* ---- life ---- */

struct freshness *freshness_create(struct control *control) {
    const struct node *node = control->node;
    int64_t session_ms = config_int(node->config, CFG_BROKER_SESSION_TIMEOUT_MS);

    struct freshness *f = xcalloc(1, sizeof *f);
    f->control = control;
    f->lifetime_ms = session_ms > LIFETIME_MIN_MS ? session_ms : LIFETIME_MIN_MS;
    f->may_ask = node->is_broker && *config_http_listeners(node->config);
    f->next_round.on_due = begin_round;
    return f;
}

void freshness_stop(struct freshness *f) {
    if (f->may_ask) loop_timer_cancel(f->control->loop, &f->next_round);
    f->may_ask = false;
    if (!f->peers) return;

    peers_stop(f->peers);
    peers_destroy(f->peers);
    f->peers = NULL;
}

void freshness_destroy(struct freshness *f) {
    freshness_stop(f);
    free(f);
}
