/* Sends the five APIs of share state to the share coordinator on another broker. One request for each share
 * group has all its share partitions that are waiting at that time. Source: PersisterStateManager. */
#include <stdlib.h>

#include "api/share_group_state.h"
#include "base/arena.h"
#include "base/hashmap.h"
#include "base/mem.h"
#include "kafka/wire/api.h"
#include "kafka/wire/kerr.h"
#include "node/coordinator/share/state.h"
#include "node/server/coordination/coord_asked.h"

static const struct share_state_request *asked_of(struct gathered *g) {
    return coord_asked_of(g)->op->request;
}

/* ---- requests ---- */

static bool give_batches(const struct share_state_request *s,
                         struct share_group_state_request_partition_data *p, struct arena *a) {
    p->state_batches = arena_calloc(a, s->batches_n, sizeof *p->state_batches);
    for (size_t i = 0; p->state_batches && i < s->batches_n; i++)
        p->state_batches[p->state_batches_n++] = (struct share_group_state_request_state_batch){
            .first_offset = s->batches[i].first,
            .last_offset = s->batches[i].last,
            .delivery_state = s->batches[i].state,
            .delivery_count = s->batches[i].delivery_count,
        };
    return p->state_batches;
}

/* A request with a topic for each run of share partitions of one topic. */
static const void *build(struct gather_list *waiting, struct gather_list *taken, struct arena *a) {
    size_t n = coord_asked_take(waiting, taken, true);
    struct share_group_state_request *q = arena_calloc(a, 1, sizeof *q);
    struct share_group_state_request_state_data *t = arena_calloc(a, n, sizeof *t);
    struct share_group_state_request_partition_data *p = arena_calloc(a, n, sizeof *p);
    if (!q || !t || !p) return NULL;
    q->group_id = asked_of(taken->first)->group;
    q->topics = t--;
    for (struct gathered *g = taken->first; g; g = g->next, p++) {
        const struct share_state_request *s = asked_of(g);
        if (!q->topics_n || !uuid_equal(&t->topic_id, &s->topic)) {
            *++t = (struct share_group_state_request_state_data){.topic_id = s->topic, .partitions = p};
            q->topics_n++;
        }
        t->partitions_n++;
        p->partition = s->partition;
        p->state_epoch = s->state_epoch;
        p->leader_epoch = s->leader_epoch;
        p->start_offset = s->start_offset;
        p->delivery_complete_count = s->delivery_complete;
        p->log_position = s->log_position;
        p->keeps_existing = s->keeps_existing;
        p->truncated_at = s->is_truncated ? s->truncated_at : -1;
        if (!give_batches(s, p, a)) return NULL;
    }
    return q;
}

/* ---- responses ---- */

/* What an answer names a share partition by. */
struct place {
    struct uuid topic;
    int32_t partition;
};

struct place_asked {
    struct place place;
    struct coord_asked *asked;
};

/* All of them by place; the array is the caller's to free. */
static struct hashmap places_of(struct gathered *taken, struct place_asked **all) {
    struct hashmap places;
    size_t n = 0;
    hashmap_init(&places, 0); /* as many as were asked for */
    for (struct gathered *g = taken; g; g = g->next) n++;
    *all = xcalloc(n, sizeof **all);
    n = 0;
    for (struct gathered *g = taken; g; g = g->next) {
        struct place_asked *p = &(*all)[n++];
        *p = (struct place_asked){{asked_of(g)->topic, asked_of(g)->partition}, coord_asked_of(g)};
        hashmap_put(&places, &p->place, sizeof p->place, p);
    }
    return places;
}

/* Those without an answer: the broker could not be asked, or says nothing of them. */
static void end(struct gathered *taken) {
    for (struct gathered *g = taken, *next; g; g = next) {
        struct coord_asked *a = coord_asked_of(g);
        const struct share_state_response *out = a->op->response;
        int16_t error = KERR_COORDINATOR_NOT_AVAILABLE;
        next = g->next;

        coord_lock_arena(a->op);
        if (!out) out = share_state_error(error, kerr_message(error), a->op->arena);
        coord_unlock_arena(a->op);
        coord_asked_done(a, out);
    }
}

static void no_memory(struct share_state_response *out) {
    out->error = KERR_UNKNOWN_SERVER_ERROR;
    out->why = kerr_message(out->error);
}

static bool read_partition_result(const struct share_group_state_response_partition_result *p,
                                  struct share_state_response *out, struct arena *a) {
    struct state_batch *b = arena_calloc(a, (size_t)p->state_batches_n, sizeof *b);
    out->state_epoch = p->state_epoch;
    out->leader_epoch = p->leader_epoch;
    out->start_offset = p->start_offset;
    out->delivery_complete = p->delivery_complete_count;
    for (int32_t i = 0; b && i < p->state_batches_n; i++)
        b[i] = (struct state_batch){.first = p->state_batches[i].first_offset,
                                    .last = p->state_batches[i].last_offset,
                                    .delivery_count = p->state_batches[i].delivery_count,
                                    .state = p->state_batches[i].delivery_state};
    out->batches = b;
    out->batches_n = (size_t)p->state_batches_n;
    if (p->log_position.len <= 0) return b;

    out->log_position = kstr_of(arena_strndup(a, p->log_position.s, (size_t)p->log_position.len));
    return b && out->log_position.s;
}

/* NULL: no memory. */
static struct share_state_response *read_response(const struct share_group_state_response_partition_result *p,
                                                  struct arena *a) {
    struct share_state_response *out = arena_calloc(a, 1, sizeof *out);
    if (!out) return NULL;

    struct kstr why = p->error_message;
    out->error = p->error_code;
    if (out->error)
        out->why = why.len > 0 ? arena_strndup(a, why.s, (size_t)why.len) : kerr_message(out->error);
    if (!read_partition_result(p, out, a)) no_memory(out);
    return out;
}

/* Ignores a share partition that was not requested, or is answered already. */
static void take_result(const struct hashmap *places, const struct uuid *topic,
                        const struct share_group_state_response_partition_result *p) {
    struct place place = {*topic, p->partition};
    const struct place_asked *found = hashmap_get(places, &place, sizeof place);
    struct coord_op *op = found ? found->asked->op : NULL;
    if (!op || op->response) return;

    coord_lock_arena(op);
    op->response = read_response(p, op->arena);
    coord_unlock_arena(op);
}

static void answered(struct gathered *taken, int err, const void *in) {
    const struct share_group_state_response *r = in;
    struct place_asked *all;
    struct hashmap places = places_of(taken, &all);
    for (struct gathered *g = taken; g; g = g->next) coord_asked_of(g)->op->response = NULL;
    for (int32_t t = 0; !err && t < r->results_n; t++)
        for (int32_t i = 0; i < r->results[t].partitions_n; i++)
            take_result(&places, &r->results[t].topic_id, &r->results[t].partitions[i]);
    hashmap_free(&places);
    free(all);
    end(taken);
}

#define KIND(KEY)                                                                                            \
    { .key = KEY, .build = build, .answered = answered }

const struct gather_kind ask_share_states[SHARE_STATE_APIS] = {
    [SHARE_STATE_INITIALIZE] = KIND(API_INITIALIZE_SHARE_GROUP_STATE),
    [SHARE_STATE_READ] = KIND(API_READ_SHARE_GROUP_STATE),
    [SHARE_STATE_WRITE] = KIND(API_WRITE_SHARE_GROUP_STATE),
    [SHARE_STATE_DELETE] = KIND(API_DELETE_SHARE_GROUP_STATE),
    [SHARE_STATE_SUMMARY] = KIND(API_READ_SHARE_GROUP_STATE_SUMMARY),
};
