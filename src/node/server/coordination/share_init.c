/* A job lives on the coordinators' first thread; answers from the others come back to it by mail:
 *   begin (any thread) ──mail──▶ ask the share coordinator for each share partition ──▶ all answered
 *        ▲ one of them was not there: after a while                                       │
 *        └────────────────────────────────────────────────────────────────────────────────┤
 *                       tell the group coordinator: initialized, or (any error) not ◀─────┘ */
#include "node/server/coordination/share_init.h"

#include <stdlib.h>

#include "base/arena.h"
#include "base/assert.h"
#include "base/container_of.h"
#include "base/log.h"
#include "base/mem.h"
#include "kafka/wire/kerr.h"
#include "node/coordinator/group/shard.h"
#include "node/coordinator/group/share/share_answer.h"
#include "node/coordinator/runtime/coord.h"
#include "node/coordinator/share/state.h"
#include "node/server/coordination/coord_asks.h"
#include "node/server/coordination/share_retry.h"
#include "node/server/node.h"

enum { LONGEST_PAUSE_MS = 1000, GIVE_UP_MS = 30000, ARENA_MAX = 64 << 20 };

struct share_inits {
    struct node *node;
    struct loop *loop;
    struct init *waiting; /* to try again */
    int32_t running;      /* jobs, with those that wait */
    bool stopped;
};

struct init {
    struct share_inits *owner;
    struct arena arena; /* holds the fields below, and the responses */
    struct group_share_states what;
    struct share_state_request *asked;
    struct coord_op *ops, note;
    int32_t n, left;
    struct share_retry retry;
    struct mail mail;
    struct timer timer;
    struct init *next, *prev; /* links in the list of those that wait */
};

static void initialize_states(struct init *j);

static void end(struct init *j) {
    j->owner->running--;
    arena_free(&j->arena);
    free(j);
}

static void on_ended(struct mail *m) { end(container_of(m, struct init, mail)); }

static void on_noted(struct coord_op *op) { /* the group's thread */
    struct init *j = op->owner;
    j->mail.deliver = on_ended;
    loop_post(j->owner->loop, &j->mail);
}

static void report_to_group(struct init *j, bool initialized) {
    j->what.initialized = initialized;
    j->note = (struct coord_op){
        .api = GROUP_API_SHARE_STATES, .request = &j->what, .arena = &j->arena, .done = on_noted, .owner = j};
    coord_submit(coordinators_get(j->owner->node->coordinators, COORDINATOR_GROUP), &j->note, 1);
}

/* ---- again ---- */

static void list_out(struct init *j) {
    *(j->prev ? &j->prev->next : &j->owner->waiting) = j->next;
    if (j->next) j->next->prev = j->prev;
}

static void on_again(struct timer *t) {
    struct init *j = container_of(t, struct init, timer);
    list_out(j);
    initialize_states(j);
}

static bool try_again(struct init *j, int16_t error) {
    struct share_inits *x = j->owner;
    if (x->stopped || !share_retry_wanted(&j->retry, x->node, error)) return false;
    j->timer.on_due = on_again;
    j->prev = NULL;
    j->next = x->waiting;
    if (j->next) j->next->prev = j;
    x->waiting = j;
    loop_timer_set(x->loop, &j->timer, loop_now(x->loop) + share_retry_pause(&j->retry));
    return true;
}

/* ---- ask ---- */

static int16_t first_error(const struct init *j) {
    for (int32_t i = 0; i < j->n; i++) {
        const struct share_state_response *r = j->ops[i].response;
        if (!r || r->error) return r ? r->error : KERR_UNKNOWN_SERVER_ERROR;
    }
    return KERR_NONE;
}

static void on_all_answered(struct mail *m) {
    struct init *j = container_of(m, struct init, mail);
    int16_t error = first_error(j);
    if (error && try_again(j, error)) return;
    if (error)
        LOG_WARN("share", "%.*s: the state of its share partitions cannot be initialized: %s",
                 (int)j->what.group.len, j->what.group.s, kerr_name(error));
    report_to_group(j, !error);
}

static void on_answer(struct coord_op *op) { /* the share partition's thread */
    struct init *j = op->owner;
    if (--j->left) return;
    j->mail.deliver = on_all_answered;
    loop_post(j->owner->loop, &j->mail);
}

static void initialize_states(struct init *j) {
    j->left = j->n;
    for (int32_t i = 0; i < j->n; i++)
        j->ops[i] = (struct coord_op){.api = SHARE_STATE_INITIALIZE,
                                      .request = &j->asked[i],
                                      .arena = &j->arena,
                                      .done = on_answer,
                                      .owner = j};
    coord_ask(j->owner->node, COORDINATOR_SHARE, j->ops, j->n);
}

static void on_begin(struct mail *m) {
    struct init *j = container_of(m, struct init, mail);
    j->owner->running++;
    if (j->owner->stopped)
        end(j);
    else
        initialize_states(j);
}

static bool copy_topics(struct init *j, const struct group_share_states *what) {
    j->what.topics = arena_calloc(&j->arena, (size_t)what->topics_n, sizeof *j->what.topics);
    for (; j->what.topics && j->what.topics_n < what->topics_n; j->what.topics_n++) {
        struct group_share_topic *to = &j->what.topics[j->what.topics_n];
        *to = what->topics[j->what.topics_n];
        to->partitions =
            arena_memdup(&j->arena, to->partitions, (size_t)to->partitions_n * sizeof *to->partitions);
        if (!to->partitions) return false;
        j->n += to->partitions_n;
    }
    return j->what.topics;
}

static bool fill(struct init *j, const struct group_share_states *what) {
    int32_t at = 0;
    j->what.group =
        (struct kstr){arena_memdup(&j->arena, what->group.s, (size_t)what->group.len), what->group.len};
    j->what.epoch = what->epoch;
    if (!j->what.group.s || !copy_topics(j, what)) return false;
    j->asked = arena_calloc(&j->arena, (size_t)j->n, sizeof *j->asked);
    j->ops = arena_calloc(&j->arena, (size_t)j->n, sizeof *j->ops);
    if (!j->asked || !j->ops) return false;
    for (int32_t t = 0; t < j->what.topics_n; t++)
        for (int32_t i = 0; i < j->what.topics[t].partitions_n; i++) {
            struct share_state_request *q = &j->asked[at++];
            *q = (struct share_state_request){.group = j->what.group,
                                              .topic = j->what.topics[t].id,
                                              .partition = j->what.topics[t].partitions[i],
                                              .state_epoch = what->epoch,
                                              .start_offset = j->what.topics[t].are_added ? 0 : -1,
                                              .keeps_existing = true};
            q->key = share_state_key(q->group, &q->topic, q->partition, &j->arena);
            if (q->key.len < 0) return false;
        }
    return j->n > 0;
}

void share_inits_begin(struct share_inits *x, const struct group_share_states *what) {
    struct init *j = xcalloc(1, sizeof *j);
    j->owner = x;
    j->retry = share_retry_begin(LONGEST_PAUSE_MS, GIVE_UP_MS);
    j->mail.deliver = on_begin;
    arena_init(&j->arena, ARENA_MAX);
    if (fill(j, what)) {
        loop_post(x->loop, &j->mail);
        return;
    }
    LOG_WARN("share", "%.*s: too many share partitions to initialize at once", (int)what->group.len,
             what->group.s);
    arena_free(&j->arena);
    free(j);
}

/* ---- life ---- */

struct share_inits *share_inits_create(struct node *n, struct loop *loop) {
    struct share_inits *x = xcalloc(1, sizeof *x);
    *x = (struct share_inits){.node = n, .loop = loop};
    return x;
}

bool share_inits_stop(struct share_inits *x) {
    x->stopped = true;
    while (x->waiting) {
        struct init *j = x->waiting;
        x->waiting = j->next;
        if (x->waiting) x->waiting->prev = NULL;
        loop_timer_cancel(x->loop, &j->timer);
        end(j);
    }
    return x->running == 0;
}

void share_inits_destroy(struct share_inits *x) {
    ASSERT(share_inits_stop(x));
    free(x);
}
