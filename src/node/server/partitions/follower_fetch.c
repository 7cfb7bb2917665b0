/* The session of a request (server/partitions/follower_session) gathers the partitions that may have news;
 * each is looked at (replica/serve). If there is enough, or an error, the request is answered; otherwise it
 * waits until it is signalled or its time is over.
 *
 * The leader records the request's statement about a partition once, when the offset was found to match
 * . A partition that the follower has named before and does not name now is unchanged: the follower is
 * still alive.
 *
 * Called by server/handlers/fetch. Calls replica/serve; server/network/connection sends the slices. */
#include "node/server/partitions/follower_fetch.h"

#include "api/fetch.h"
#include "node/replica/replicas.h"
#include "node/server/network/fetch_wait.h"
#include "node/server/network/measure.h"
#include "node/server/network/net.h"
#include "node/server/network/request.h"
#include "node/server/network/throttle.h"
#include "node/server/node.h"
#include "node/server/partitions/current_leader.h"
#include "node/server/partitions/follower_session.h"
#include "node/server/partitions/partitions.h"

enum { FIRST_VERSION_WITH_LEADERS = 16, SHORT_WAIT_MS = 10 };

struct follower_request {
    struct request *request;
    struct follower_session *session;
    struct fetch_wait *wait; /* NULL: not waiting */
    int32_t max_bytes, min_bytes;
    int64_t deadline;
    int64_t bytes; /* of the last look */
    bool full;     /* the answer has all partitions */
    bool at_once; /* an error, a diverging epoch, a segment's end, or a high watermark for consumers there: no
                     waiting */
};

/* ---- looking ---- */

static void look_at(struct follower_request *q, struct followed *f, int64_t *left, bool *min_one) {
    int64_t limit = f->max_bytes < *left ? f->max_bytes : *left;
    struct serve_answer *a = &f->found;
    if (!f->replica || a->error) followed_find(f); /* it may be gone, and another there */
    if (f->replica) {
        struct serve_request ask = {.from = {.id = q->session->broker,
                                             .broker_epoch = q->session->broker_epoch,
                                             .offset = f->offset,
                                             .log_start = f->log_start,
                                             .now_ms = loop_now(q->request->net->loop)},
                                    .leader_epoch = f->leader_epoch,
                                    .last_epoch = f->last_epoch,
                                    .max_bytes = limit > 0 ? (uint32_t)limit : 0,
                                    .min_one = *min_one,
                                    .heard = !f->asked,
                                    .wall_ms = loop_wall(q->request->net->loop)};
        log_lock(f->replica->log);
        serve_follower(f->replica, &ask, a);
        log_unlock(f->replica->log);
        f->asked &= a->error || a->diverging_epoch >= 0; /* then it was not heard */
    } else
        a->high_watermark = a->last_stable = a->log_start = -1;
    bool told =
        !q->request->node->partitions->rack_aware || a->high_watermark == f->said_mark || f->said_mark < 0;
    if (a->error || a->diverging_epoch >= 0 || a->slice.segment_ends || !told) q->at_once = true;
    if (!a->slice.len) return;
    *min_one = false;
    *left -= a->slice.len;
    q->bytes += a->slice.len;
}

/* True: there is an answer. */
static bool look(struct follower_request *q) {
    int64_t left = q->max_bytes;
    bool min_one = true;
    q->bytes = 0;
    q->at_once = false;
    struct loop *loop = q->request->net->loop;
    uint32_t away = loop_leave(loop);
    bool hurry = follower_session_gather(q->session);
    for (struct followed *f = q->session->active; f; f = f->next_active) look_at(q, f, &left, &min_one);
    loop_return(loop, away);
    return hurry || q->at_once || q->bytes >= q->min_bytes;
}

/* ---- answering ---- */

static bool says(const struct follower_request *q, const struct followed *f) {
    const struct serve_answer *a = &f->found;
    return q->full || a->slice.len || a->error || a->diverging_epoch >= 0 ||
           a->high_watermark != f->said_mark || a->log_start != f->said_start;
}

static void answer(struct follower_request *q, struct followed *f, struct fetch_response_partition_data *o) {
    struct serve_answer *a = &f->found;
    fetch_response_partition_data_init(o);
    o->partition_index = f->key.partition;
    o->error_code = a->error;
    o->high_watermark = a->high_watermark;
    o->last_stable_offset = a->last_stable;
    o->log_start_offset = a->log_start;
    o->diverging_epoch.epoch = a->diverging_epoch;
    o->diverging_epoch.end_offset = a->diverging_end;
    o->aborted_transactions_n = -1;
    o->records = (struct krecords){0};
    if (a->slice.file)
        o->records = (struct krecords){.len = (int32_t)a->slice.len,
                                       .file = a->slice.file,
                                       .pos = a->slice.position,
                                       .old = a->slice.old};
    a->slice.file = NULL; /* the answer's now */
    if (q->request->net->measures) counter_add(&q->request->net->measures->bytes_replicated, a->slice.len);
    if (q->request->version >= FIRST_VERSION_WITH_LEADERS && error_names_leader(a->error))
        current_leader(q->request, &f->key.topic, KSTR_NULL, f->key.partition, &o->current_leader.leader_id,
                       &o->current_leader.leader_epoch);
}

static bool fill(struct follower_request *q, struct fetch_response *out) {
    size_t n = 0;
    const struct uuid *last = NULL;
    for (const struct followed *f = q->session->active; f; f = f->next_active) n += says(q, f);
    struct fetch_response_partition_data *answers = request_array(q->request, n, sizeof *answers);
    out->responses = request_array(q->request, n, sizeof *out->responses);
    if (!answers || !out->responses) return false;
    for (struct followed *f = q->session->active; f; f = f->next_active) {
        if (!says(q, f)) continue;
        if (!last || !uuid_equal(last, &f->key.topic)) {
            struct fetch_response_fetchable_topic_response *t = &out->responses[out->responses_n++];
            fetch_response_fetchable_topic_response_init(t);
            t->topic_id = f->key.topic;
            t->partitions = answers;
        }
        last = &f->key.topic;
        answer(q, f, answers++);
        out->responses[out->responses_n - 1].partitions_n++;
    }
    return true;
}

static void end(struct follower_request *q) {
    if (q->wait) {
        follower_session_wait(q->session, NULL);
        fetch_wait_end(q->wait);
    }
    q->wait = NULL;
}

static void finish(struct follower_request *q) {
    struct request *r = q->request;
    struct fetch_response *out = request_alloc(r, sizeof *out);
    fetch_response_init(out);
    end(q);
    bool ok = fill(q, out);
    out->session_id = q->session->id;
    follower_session_settle(q->session, ok);
    follower_session_end(q->session);
    if (ok)
        request_finish(r, out);
    else
        request_fail(r, "the request is too large for its memory");
}

/* ---- waiting ---- */

static void on_look(struct request *r, bool expired) {
    struct follower_request *q = r->state;
    if (look(q) || expired)
        finish(q);
    else
        follower_session_settle(q->session, false);
}

static void on_cancel(struct request *r) { /* the follower has gone */
    struct follower_request *q = r->state;
    end(q);
    follower_session_settle(q->session, false);
    follower_session_end(q->session);
    request_finish_silent(r);
}

static void wait(struct follower_request *q) {
    struct request *r = q->request;
    follower_session_settle(q->session, false);
    r->cancel = on_cancel;
    q->wait = fetch_wait_begin(r, NULL, 0, true, q->deadline, on_look);
    /* What came between looking and waiting. */
    if (follower_session_wait(q->session, q->wait)) fetch_wait_signal(q->wait);
}

static void refuse(struct request *r, int16_t error) {
    struct fetch_response *out = request_alloc(r, sizeof *out);
    fetch_response_init(out);
    out->error_code = error;
    request_finish(r, out);
}

void follower_fetch(struct request *r, const struct fetch_request *in) {
    struct follower_request *q = request_alloc(r, sizeof *q);
    int64_t now = loop_now(r->net->loop);
    int32_t broker = in->replica_state.replica_id;
    int16_t error;
    r->state = q;
    q->request = r;
    if (throttle_on(r->node)) r->charged = true; /* clients' quotas are not followers' */
    q->max_bytes = in->max_bytes < r->node->partitions->fetch_max_bytes
                       ? in->max_bytes
                       : r->node->partitions->fetch_max_bytes;
    q->min_bytes = in->min_bytes < q->max_bytes ? in->min_bytes : q->max_bytes;
    int32_t wait_ms = in->max_wait_ms;
    if (wait_ms > SHORT_WAIT_MS && replicas_expect(r->node->partitions->replicas, broker, now))
        wait_ms = SHORT_WAIT_MS;
    q->deadline = now + (wait_ms > 0 ? wait_ms : 0);
    replicas_broker_fetches(r->node->partitions->replicas, broker, now);
    uint32_t left = loop_leave(r->net->loop); /* it locks the logs of partitions that are new to it */
    q->session = follower_session_begin(r->node->partitions->follower_sessions, in, broker,
                                        in->replica_state.replica_epoch, now, &q->full, &error);
    loop_return(r->net->loop, left);
    if (!q->session)
        refuse(r, error);
    else if (look(q) || in->max_wait_ms <= 0 || !q->session->n)
        finish(q);
    else
        wait(q);
}
