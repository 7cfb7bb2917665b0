/* Moves a copy that follows its source from the leader's session to that of a follower in this node's rack.
 * The rule is that of client/fetch/near_replica.h: a follower may only continue the log. After any trouble
 * the copy begins again, so every check and every conclusion is the leader's.
 *
 * A rack counts for a whole request, and some members must stay. So it is sent in a fetch outside the
 * session, an inquiry. The leader answers that without records. Inquiries continue while a copy reads a
 * follower, because only the leader knows whether the mirror is complete, and where the log starts. Compacted
 * topics stay, because each replica removes tombstones at its own time. */
#include <stdlib.h>

#include "base/container_of.h"
#include "base/id_list.h"
#include "base/mem.h"
#include "client/fetch/near_replica.h"
#include "node/server/links/copy/copying.h"

enum {
    CHECK_MS = 1000,  /* between two searches for members that may move */
    CONFIRM_MS = 400, /* between two inquiries about copies that have; less than a fetch waits */
    STALL_MS = 5000,
    FETCH_WITH_RACKS = 11,
    FETCH_BY_NAME = 12,
    NO_SESSION = -1,
    MEMORY = 256 << 20,
};

struct inquiry {
    struct channel_call call;
    struct session *session;
    int64_t number;
    int64_t sent_ms, sent_wall_ms;
    struct fetch_request fetch;
    struct arena arena;
};

bool copy_reads_follower(const struct copy *c) { return c->near.leader != NULL; }

static bool may_move(const struct copy *c) {
    bool follows =
        c->state == COPY_FETCHES && c->topic->mirror.state == MIRROR_FOLLOWING && c->report.continues;
    return follows && !copy_reads_follower(c) && !c->compacted && c->near.has_replica &&
           loop_now(copy_loop(c)) >= c->near.rests_until_ms;
}

void near_note_leaving(struct copy *c) {
    struct session *leader = c->near.leader;
    if (!leader) return;

    leader->away.at[leader->away.n - 1]->near.away_at = c->near.away_at;
    vec_swap_remove(&leader->away, c->near.away_at);
    session_wake(leader);
    c->near.leader = NULL;
    c->near.rests_until_ms = loop_now(copy_loop(c)) + NEAR_REST_MS;
}

void near_take_isr(struct copy *c, const int32_t *isr, int32_t isr_n) {
    c->near.has_replica = false;
    for (int32_t i = 0; i < isr_n && c->topic->upstream->rack; i++) {
        const struct session *s = upstream_session(c->topic->upstream, isr[i]);
        c->near.has_replica |= s && s->is_in_rack && isr[i] != c->leader;
    }
    if (copy_reads_follower(c) && !id_list_has(isr, isr_n, c->session->broker)) copy_begin(c);
}

/* ---- the leader's answers ---- */

/* The leader has said where its log starts and ends, and has sent no records. */
static void take_extent(struct copy *c, const struct inquiry *q,
                        const struct fetch_response_partition_data *answer) {
    c->near.confirmed_ms = q->sent_wall_ms;
    if (answer->log_start_offset > c->source_start) c->source_start = answer->log_start_offset;
    if (answer->high_watermark > c->source_end) c->source_end = answer->high_watermark;

    /* The follower may be cut off from its leader, or hold damaged records back. */
    if (c->end >= c->source_end || c->end != c->near.end) c->near.moved_ms = q->sent_ms;
    c->near.end = c->end;
    if (q->sent_ms - c->near.moved_ms > STALL_MS)
        copy_begin(c);
    else
        copy_append(c, answer);
}

static void move_to_follower(struct copy *c, struct session *follower) {
    ASSERT(c->offset == c->end && follower != c->session);
    c->near.leader = c->session;
    c->near.away_at = c->session->away.n;
    c->near.end = -1;
    vec_push(&c->session->away, c);
    session_place(follower, c, COPY_FETCHES);
}

static void take_answer(struct copy *c, const struct inquiry *q,
                        const struct fetch_response_partition_data *answer) {
    struct session *s = q->session, *follower = upstream_session(s->upstream, answer->preferred_read_replica);
    bool names_follower = !answer->error_code && follower && follower != s && answer->records.len <= 0 &&
                          answer->log_start_offset <= c->end;

    if (c->session == s && c->first_request <= q->number && may_move(c)) {
        /* A source without a replica selector names nobody, and need not be asked so often. */
        if (names_follower)
            move_to_follower(c, follower);
        else
            c->near.rests_until_ms = loop_now(copy_loop(c)) + NEAR_REST_MS;
    }
    if (c->near.leader != s) return;

    if (names_follower)
        take_extent(c, q, answer);
    else
        copy_begin(c);
}

static void on_answered(struct channel_call *call, int err, struct reader *body) {
    struct inquiry *q = container_of(call, struct inquiry, call);
    struct session *s = q->session;
    struct fetch_response answer;
    bool ok = !err && !s->broken && !fetch_response_decode(&answer, body, call->version, &q->arena);

    for (int32_t t = 0; ok && t < answer.responses_n; t++)
        for (int32_t i = 0; i < answer.responses[t].partitions_n; i++) {
            const struct fetch_response_fetchable_topic_response *topic = &answer.responses[t];
            const struct fetch_response_partition_data *p = &topic->partitions[i];
            struct copy *c = upstream_copy(s->upstream, topic->topic, &topic->topic_id, p->partition_index);
            if (c) take_answer(c, q, p);
        }

    s->inquiry_ms = q->sent_ms + (s->away.n ? CONFIRM_MS : STALL_MS);
    session_wake(s);
    arena_free(&q->arena);
    free(q);
}

/* ---- inquiries ---- */

static struct inquiry *new_inquiry(struct session *s) {
    struct inquiry *q = xcalloc(1, sizeof *q);
    q->session = s;
    q->number = ++s->requests;
    q->sent_ms = loop_now(s->upstream->copier->loop);
    q->sent_wall_ms = loop_wall(s->upstream->copier->loop);
    arena_init(&q->arena, MEMORY);

    fetch_request_init(&q->fetch);
    q->fetch.session_epoch = NO_SESSION;
    q->fetch.max_bytes = 1;
    q->fetch.rack_id = kstr_of(arena_strndup(&q->arena, s->upstream->rack, strlen(s->upstream->rack)));
    q->fetch.topics =
        arena_calloc(&q->arena, (size_t)s->members.n + (size_t)s->away.n, sizeof *q->fetch.topics);
    q->fetch.topics_n = 0;
    ASSERT(q->fetch.topics);
    return q;
}

void near_inquire(struct session *s) {
    int64_t now = loop_now(s->upstream->copier->loop);
    if (!s->upstream->rack || now < s->inquiry_ms || (s->is_in_rack && !s->away.n)) return;

    struct inquiry *q = s->away.n ? new_inquiry(s) : NULL;
    vec_each (c, &s->away) copy_add_to_probe(*c, (*c)->end, &q->fetch, &q->arena);
    vec_each (c, &s->members) {
        if (!may_move(*c)) continue;
        if (!q) q = new_inquiry(s);
        copy_add_to_probe(*c, (*c)->offset, &q->fetch, &q->arena);
    }

    s->inquiry_ms = q ? INT64_MAX : now + CHECK_MS;
    if (!q) return;
    q->call = (struct channel_call){.key = API_FETCH,
                                    .at_most = s->by_id ? -1 : FETCH_BY_NAME,
                                    .at_least = FETCH_WITH_RACKS,
                                    .request = &q->fetch,
                                    .deadline_ms = now + SOURCE_TIMEOUT_MS,
                                    .done = on_answered};
    channel_send(s->channel, &q->call);
}
