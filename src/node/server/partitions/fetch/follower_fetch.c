/* The session of a request (server/partitions/follower_session) gathers the partitions that may have news;
 * each is read (replica/serve). If there is enough, or an error, the request is answered; otherwise it
 * waits until it is signalled or its time is over.
 *
 * The leader records the request's statement about a partition once, when the offset was found to match
 * . A partition that the follower has named before and does not name now is unchanged: the follower is
 * still alive.
 *
 * A follower that can wake its fetches needs no answer just to get its next turn. So its fetch waits
 * beyond maxWaitMs while neither side has anything to say.
 *
 * Called by server/handlers/fetch. Calls replica/serve; server/network/connection sends the slices. */
#include "node/server/partitions/fetch/follower_fetch.h"

#include "api/fetch.h"
#include "base/assert.h"
#include "node/replica/compare.h"
#include "node/replica/read_lock.h"
#include "node/replica/replicas.h"
#include "node/server/network/connection.h"
#include "node/server/network/fetch_wait.h"
#include "node/server/network/measure.h"
#include "node/server/network/net.h"
#include "node/server/network/request.h"
#include "node/server/network/security/login.h"
#include "node/server/network/throttle.h"
#include "node/server/partitions/current_leader.h"
#include "node/server/partitions/fetch/follower_session.h"
#include "node/server/partitions/partitions.h"
#include "node/storage/repair/damage.h"

enum { FIRST_VERSION_WITH_LEADERS = 16, SHORT_WAIT_MS = 10, IDLE_TICKS = 8 };
enum { VERIFICATIONS = 16, SLOW_VERIFICATION_MS = 1000 };

/* What a response still has room for. */
struct room {
    int64_t bytes;
    int64_t catch_up_bytes; /* the part for partitions that are not in sync */
    int verifications;      /* how many more of those partitions may wait for a worker */
    bool min_one;           /* it has no records yet, so it takes one batch of any size */
};

struct follower_request {
    struct request *request;
    struct follower_session *session;
    struct fetch_wait *wait; /* NULL: not waiting */
    int32_t max_bytes, min_bytes;
    int32_t max_wait_ms;
    int64_t began_ms, deadline;
    int64_t idle_until_ms; /* its deadline while there is nothing to say; 0: there is no such deadline */
    bool wakeable, woken;  /* by the follower */
    int64_t bytes;         /* how many the last read has returned */
    int64_t in_sync_bytes; /* those of them that producers wait for */
    bool full;             /* the answer has all partitions */
    bool at_once; /* an error, a diverging epoch, a segment's end, or a high watermark for consumers there: no
                     waiting */
    bool expired; /* its wait is over */

    /* The read that is running. It begins on the loop, and a job continues it if the loop would wait. */
    struct followed *unread;
    struct room room;
    int64_t catch_up_allowed; /* bytes */
    bool in_job;
};

/* ---- reading ---- */

static bool has_room_to_catch_up(const struct room *room) {
    return (room->catch_up_bytes > 0 || room->min_one) && room->verifications > 0;
}

/* With the log's lock, which it releases. */
static void serve_locked(struct followed *f, const struct room *room, struct serve_request *request) {
    f->catches_up = !leading_waits_for(f->replica, request->from.id, request->from.now_ms);

    int64_t limit = f->max_bytes < room->bytes ? f->max_bytes : room->bytes;
    if (f->catches_up && limit > room->catch_up_bytes) limit = room->catch_up_bytes;
    bool has_room = !f->catches_up || has_room_to_catch_up(room);
    request->max_bytes = has_room && limit > 0 ? (uint32_t)limit : 0;
    request->min_one = has_room && room->min_one;
    request->heard = !f->asked;

    serve_follower(f->replica, request, &f->found);
    if (f->catches_up) /* this very fetch may have ended that */
        f->catches_up = !leading_waits_for(f->replica, request->from.id, request->from.now_ms);
    log_unlock(f->replica->log);

    /* The follower's offset matched, so the leader has recorded it. Later reads must not do that again. */
    if (!f->found.error && f->found.diverging_epoch < 0) f->asked = false;
}

/* False: that takes a job. */
static bool read_replica(struct follower_request *q, struct followed *f, struct room *room) {
    struct loop *loop = q->request->net->loop;
    int64_t now_ms = loop_now(loop), verifies_since_ms = f->verifies_since_ms ?: now_ms;
    struct serve_request request = {.from = {.id = q->session->broker,
                                             .broker_epoch = q->session->broker_epoch,
                                             .offset = f->offset,
                                             .log_start = f->log_start,
                                             .now_ms = now_ms},
                                    .leader_epoch = f->leader_epoch,
                                    .last_epoch = f->last_epoch,
                                    .last_tag = f->last_tag,
                                    .arena = &q->request->arena,
                                    .caller_verifies = true,
                                    .wall_ms = loop_wall(loop)};
    if (q->in_job)
        replica_lock_to_read(f->replica);
    else if (f->log_start == FOLLOWER_COMPARES || !replica_try_lock_to_read(f->replica))
        return false;
    serve_locked(f, room, &request);

    /* It comes first in a later response. Until then, verifying its batch or looking further is in vain. */
    bool is_too_large =
        f->catches_up && !request.min_one && f->found.slice.first_batch_len > request.max_bytes;
    bool needs_verifying = !is_too_large && !f->found.error && f->found.unverified;
    if (needs_verifying && !q->in_job) return false;

    f->verifies_since_ms = 0;
    if (is_too_large) room->catch_up_bytes = 0;
    if (!needs_verifying) return true;

    /* The follower is catching up. Verifying under the lock would hold up the partition's producers. */
    log_verify_if_cached(f->replica->log, f->found.slice.offset, request.max_bytes);
    request.caller_verifies = false;
    replica_lock_to_read(f->replica);
    serve_locked(f, room, &request);
    if (f->found.error || f->found.slice.len || !f->catches_up) return true;

    /* A worker reads them from the disk. If all partitions began at once, their verifications would expire
     * before their turn. One on a disk that hangs must not stop the others. */
    f->verifies_since_ms = verifies_since_ms;
    if (now_ms - verifies_since_ms < SLOW_VERIFICATION_MS) room->verifications--;
    return true;
}

/* The follower may have newer metadata than this node. When that arrives, waiting fetches read again. */
static bool may_be_behind(int16_t error) {
    return error == KERR_UNKNOWN_LEADER_EPOCH || error == KERR_UNKNOWN_TOPIC_ID ||
           error == KERR_UNKNOWN_TOPIC_OR_PARTITION;
}

/* Has it nothing to say but records for which there is no room? Then it is not even locked. */
static bool awaits_its_turn(const struct followed *f, const struct room *room) {
    const struct serve_answer *a = &f->found;
    bool has_only_records = a->more && !a->error && a->diverging_epoch < 0 && !f->asked;
    return f->catches_up && has_only_records && !has_room_to_catch_up(room);
}

/* False: that takes a job. */
static bool read_partition(struct follower_request *q, struct followed *f, struct room *room) {
    struct serve_answer *a = &f->found;
    if (awaits_its_turn(f, room)) return true;

    if (!f->replica)
        a->high_watermark = a->last_stable = a->log_start = -1;
    else if (!read_replica(q, f, room))
        return false;

    /* Consumers that read from the follower see only what it knows to be committed. */
    bool mark_is_urgent =
        q->request->node->partitions->rack_aware && f->said_mark >= 0 && a->high_watermark != f->said_mark;
    bool error_is_urgent = a->error && !(q->wakeable && may_be_behind(a->error));
    if (error_is_urgent || a->diverging_epoch >= 0 || a->slice.segment_ends || mark_is_urgent)
        q->at_once = true;

    if (a->more && !f->catches_up)
        catch_up_limit_note_writes(&q->session->catch_up, loop_now(q->request->net->loop));

    if (a->slice.len) {
        room->min_one = false;
        room->bytes -= a->slice.len;
        if (f->catches_up)
            room->catch_up_bytes -= a->slice.len;
        else
            q->in_sync_bytes += a->slice.len;
        q->bytes += a->slice.len;
    }
    return true;
}

static void read_unread(struct request *r) {
    struct follower_request *q = r->state;
    while (q->unread && read_partition(q, q->unread, &q->room)) q->unread = q->unread->next_active;
}

static void answer_or_wait(struct request *r);

static void on_job_done(struct request *r) {
    struct follower_request *q = r->state;
    ASSERT(!q->unread);
    if (q->wait) fetch_wait_resume(q->wait);
    answer_or_wait(r);
}

static void read_and_continue(struct follower_request *q) {
    struct request *r = q->request;
    q->catch_up_allowed = catch_up_limit_bytes(&q->session->catch_up, q->max_bytes, loop_now(r->net->loop));
    q->room = (struct room){.bytes = q->max_bytes,
                            .catch_up_bytes = q->catch_up_allowed,
                            .verifications = VERIFICATIONS,
                            .min_one = true};
    q->bytes = q->in_sync_bytes = 0;
    q->at_once = follower_session_gather(q->session);

    /* A replica may be gone, and another in its place. */
    for (struct followed *f = q->session->active; f; f = f->next_active)
        if (!f->replica || f->found.error) followed_find(f);

    q->unread = q->session->active;
    q->in_job = false;
    this_thread.hurries = true;
    read_unread(r);
    this_thread.hurries = false;
    if (!q->unread) {
        answer_or_wait(r);
        return;
    }

    q->in_job = true;
    if (q->wait) fetch_wait_suspend(q->wait);
    request_run_job(r, NULL, read_unread, on_job_done);
}

/* ---- answering ---- */

static bool has_news(const struct follower_request *q, const struct followed *f) {
    const struct serve_answer *a = &f->found;
    return q->full || f->repeats_mark || a->slice.len || a->error || a->diverging_epoch >= 0 ||
           a->high_watermark != f->said_mark || a->log_start != f->said_start;
}

/* purges: room for the leader's purges, which lives as long as the answer. */
static void answer_partition(struct follower_request *q, struct followed *f,
                             struct fetch_response_partition_data *o,
                             struct fetch_response_aborted_transaction *purges) {
    struct serve_answer *a = &f->found;
    fetch_response_partition_data_init(o);
    o->partition_index = f->key.partition;
    o->error_code = a->error;
    o->high_watermark = a->high_watermark;
    o->last_stable_offset = a->last_stable;
    o->log_start_offset = a->log_start;
    o->diverging_epoch.epoch = a->diverging_epoch;
    o->diverging_epoch.end_offset = a->diverging_end;

    if (a->slice.len && a->history.len) o->history = a->history;

    o->aborted_transactions_n = -1;
    if (a->tells_purges && a->slice.len) {
        purges_tell(&a->purges, purges);
        o->aborted_transactions = purges;
        o->aborted_transactions_n = 1;
    }

    o->records = (struct krecords){0};
    if (a->slice.file)
        o->records = (struct krecords){.len = (int32_t)a->slice.len,
                                       .file = a->slice.file,
                                       .pos = a->slice.position,
                                       .old = a->slice.old};
    a->slice.file = NULL; /* the answer has the reference now */

    if (q->request->net->measures) counter_add(&q->request->net->measures->bytes_replicated, a->slice.len);
    if (q->request->version >= FIRST_VERSION_WITH_LEADERS && error_names_leader(a->error))
        current_leader(q->request, &f->key.topic, KSTR_NULL, f->key.partition, &o->current_leader.leader_id,
                       &o->current_leader.leader_epoch);
}

/* False: no memory. */
static bool fill_response(struct follower_request *q, struct fetch_response *out) {
    size_t n = 0;
    for (const struct followed *f = q->session->active; f; f = f->next_active) n += has_news(q, f);

    struct fetch_response_partition_data *answers = request_array(q->request, n, sizeof *answers);
    out->responses = request_array(q->request, n, sizeof *out->responses);
    struct fetch_response_aborted_transaction *purges = request_array(q->request, n, sizeof *purges);
    if (!answers || !out->responses || !purges) return false;

    /* Consecutive partitions of one topic share an entry. */
    const struct uuid *last = NULL;
    for (struct followed *f = q->session->active; f; f = f->next_active) {
        if (!has_news(q, f)) continue;

        if (!last || !uuid_equal(last, &f->key.topic)) {
            struct fetch_response_fetchable_topic_response *t = &out->responses[out->responses_n++];
            fetch_response_fetchable_topic_response_init(t);
            t->topic_id = f->key.topic;
            t->partitions = answers;
        }
        last = &f->key.topic;

        answer_partition(q, f, answers++, purges++);
        out->responses[out->responses_n - 1].partitions_n++;
    }
    return true;
}

static void stop_waiting(struct follower_request *q) {
    if (q->wait) {
        follower_session_wait(q->session, NULL, WAITS_PLAINLY);
        fetch_wait_end(q->wait);
    }
    q->wait = NULL;
}

static void send_response(struct follower_request *q) {
    struct request *r = q->request;
    struct fetch_response *out = request_alloc(r, sizeof *out);
    fetch_response_init(out);

    stop_waiting(q);
    bool ok = fill_response(q, out);
    out->session_id = q->session->n ? q->session->id : 0; /* a session ends with its last partition */
    catch_up_limit_note_response(&q->session->catch_up, q->in_sync_bytes, loop_now(r->net->loop));
    follower_session_settle(q->session, ok);
    follower_session_end(q->session);

    if (ok)
        request_finish(r, out);
    else
        request_fail(r, "the request exceeds the memory limit");
}

/* ---- waiting ---- */

/* When to answer if no records come. The session is settled. */
static int64_t find_deadline(const struct follower_request *q) {
    struct request *r = q->request;
    enum expectation expected = replicas_expect(r->node->partitions->replicas, q->session->broker,
                                                q->wakeable, loop_now(r->net->loop));
    int64_t deadline = q->began_ms + q->max_wait_ms;

    /* A follower with partitions that it has not asked for yet can add them only in its next request. */
    if (expected == EXPECTED_SOON && q->max_wait_ms > SHORT_WAIT_MS) return q->began_ms + SHORT_WAIT_MS;

    bool idle = expected == EXPECTED_NOTHING && !q->session->active;
    return idle && q->idle_until_ms > deadline ? q->idle_until_ms : deadline;
}

static void on_signal(struct request *r, bool expired) {
    struct follower_request *q = r->state;
    q->expired = expired;
    read_and_continue(q);
}

static void keep_waiting(struct follower_request *q) {
    follower_session_settle(q->session, false);
    int64_t deadline = q->wakeable ? find_deadline(q) : q->deadline;
    if (deadline < q->deadline) {
        q->deadline = deadline;
        fetch_wait_until(q->wait, deadline);
    }
}

static void on_interrupt(struct request *r) {
    struct follower_request *q = r->state;
    q->woken = true;
    if (q->wait) fetch_wait_signal(q->wait);
}

static void on_cancel(struct request *r) { /* the follower has gone */
    struct follower_request *q = r->state;
    stop_waiting(q);
    follower_session_settle(q->session, false);
    follower_session_end(q->session);
    request_finish_silent(r);
}

static void wait_for_records(struct follower_request *q) {
    struct request *r = q->request;
    ASSERT(!q->wait);
    follower_session_settle(q->session, false);

    q->deadline = find_deadline(q);
    enum follower_wait how = q->wakeable ? WAITS_WAKEABLE : WAITS_PLAINLY;
    if (q->deadline == q->idle_until_ms) how = WAITS_IDLE;

    /* The session is registered with the replicas, so the wait needs none of its own. */
    r->cancel = on_cancel;
    if (q->wakeable) r->interrupt = on_interrupt;
    q->wait = fetch_wait_begin(r, NULL, 0, true, q->deadline, on_signal);

    /* Records may have come since the partitions were read. */
    if (follower_session_wait(q->session, q->wait, how)) fetch_wait_signal(q->wait);
}

/* All partitions have been read. */
static void answer_or_wait(struct request *r) {
    struct follower_request *q = r->state;

    /* However many bytes the follower waits for, it would get no more. */
    bool is_limited = q->room.catch_up_bytes < q->catch_up_allowed && !has_room_to_catch_up(&q->room);
    bool has_enough = q->at_once || q->bytes >= q->min_bytes || is_limited;
    bool is_over = q->expired || q->woken || q->max_wait_ms <= 0 || !q->session->n;

    if (has_enough || is_over)
        send_response(q);
    else if (q->wait)
        keep_waiting(q);
    else
        wait_for_records(q);
}

void fetch_reject_whole(struct request *r, int16_t error) {
    struct fetch_response *out = request_alloc(r, sizeof *out);
    fetch_response_init(out);
    out->error_code = error;
    request_finish(r, out);
}

/* A follower that has just got records names their partitions. Its fetch is not idle: the high watermark will
 * move, and the usual wait gathers such news at no cost. */
static int64_t find_idle_until(const struct follower_request *q, const struct fetch_request *in) {
    const struct connection *c = q->request->conn;
    if (!q->wakeable || in->topics_n) return 0;

    /* Idle waits end on a coarse grid. Waking a thread costs more than the answer, so several share one. */
    int64_t until = q->began_ms + c->idle_wait_ms, tick_ms = c->idle_wait_ms / IDLE_TICKS;
    if (tick_ms > 0) until -= until % tick_ms;

    int64_t renews = login_renews_ms(c);
    return until < renews ? until : renews;
}

void follower_fetch(struct request *r, const struct fetch_request *in) {
    struct partitions *partitions = r->node->partitions;
    int64_t now = loop_now(r->net->loop);
    int32_t broker = in->replica_state.replica_id;
    ASSERT(broker >= 0); /* handle_fetch keeps those of consumers */

    struct follower_request *q = request_alloc(r, sizeof *q);
    r->state = q;
    q->request = r;
    q->max_bytes = in->max_bytes < partitions->fetch_max_bytes ? in->max_bytes : partitions->fetch_max_bytes;
    q->min_bytes = in->min_bytes < q->max_bytes ? in->min_bytes : q->max_bytes;
    if (throttle_on(r->node)) r->charged = true; /* client quotas do not apply to followers */

    q->began_ms = now;
    q->max_wait_ms = in->max_wait_ms;
    q->wakeable = r->conn && r->conn->wakes_fetches;
    q->idle_until_ms = find_idle_until(q, in);
    replicas_broker_fetches(partitions->replicas, broker, now);

    int16_t error;
    q->session = follower_session_begin(partitions->follower_sessions, &r->conn->follower_session, in, broker,
                                        in->replica_state.replica_epoch, now, &q->full, &error);
    if (!q->session) {
        fetch_reject_whole(r, error);
        return;
    }

    catch_up_limit_note_request(&q->session->catch_up, now);
    read_and_continue(q);
}
