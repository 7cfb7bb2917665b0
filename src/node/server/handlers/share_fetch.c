/* ShareFetch: applies the member's acknowledgements, acquires records for it, and sends them.
 * KafkaApis.handleShareFetchRequest, SharePartitionManager.fetchMessages, DelayedShareFetch.
 *
 * A fetch looks at its share partitions (server/shares/share_take). If there are enough bytes, an error, or
 * no time left, it acquires records. If not, it waits for an append, for records that are given back, or for
 * the end of its time, and looks again. A step that the loop cannot take without waiting is a job.
 *
 * The answer (server/shares/share_reply) leaves when the acknowledgements are written and the fetch is done.
 *
 * Called by server/network/dispatch. server/network/connection sends the slices. */
#include "node/server/handlers/handlers.h"

#include "api/share_fetch.h"
#include "base/container_of.h"
#include "node/cluster/image/image.h"
#include "node/replica/remote/reader.h"
#include "node/replica/replica.h"
#include "node/server/network/connection.h"
#include "node/server/network/fetch_wait.h"
#include "node/server/network/net.h"
#include "node/server/network/security/access.h"
#include "node/server/network/throttle.h"
#include "node/server/partitions/current_leader.h"
#include "node/server/partitions/partitions.h"
#include "node/server/partitions/redirect.h"
#include "node/server/share_fetch/share_ack.h"
#include "node/server/share_fetch/share_reply.h"
#include "node/server/share_fetch/share_sessions.h"
#include "node/server/share_fetch/share_take.h"

enum { FIRST_VERSION_WITH_RENEW = 2, FIRST_VERSION_WITH_MODES = 2 };

struct share_fetching {
    struct share_acks acks; /* first */
    struct request *request;
    const struct share_fetch_request *in;
    struct share_context context;
    struct share_take take;
    struct fetch_wait *wait; /* NULL: not waiting */
    int64_t deadline;
    bool expired;               /* the deadline had passed when the last look began */
    bool fetched, acknowledged; /* both: it can be answered */
    bool gone;                  /* the client */
    struct timer idle;          /* delays the answer if no session could be created */
};

/* ---- answering ---- */

static void drop(struct request *r) {
    struct share_fetching *f = r->state;
    share_take_end(&f->take);
    request_finish_silent(r);
}

static void answer(struct request *r) {
    struct share_fetching *f = r->state;
    struct share_fetch_response *out = request_alloc(r, sizeof *out);
    share_fetch_response_init(out);
    bool ok = share_reply_fill(&(struct share_reply){.request = r,
                                                     .group = f->in->group_id,
                                                     .member = f->in->member_id,
                                                     .session = &f->context,
                                                     .take = &f->take,
                                                     .acks = &f->acks},
                               out);
    if (f->in->share_session_epoch == SHARE_EPOCH_LAST)
        shares_end_session(r->node->shares, f->in->group_id, f->in->member_id, f->context.session);
    share_take_end(&f->take);
    if (ok && throttle_on(r->node)) throttle_share_fetch(r, 4 + share_fetch_response_size(out, r->version));
    if (ok)
        request_finish(r, out);
    else
        request_fail(r, "the request exceeds the memory limit");
}

static void maybe_answer(struct share_fetching *f) {
    struct request *r = f->request;
    bool redirects = false;
    if (!f->fetched || !f->acknowledged) return;
    r->cancel = NULL;
    for (int32_t i = 0; i < f->take.parts_n; i++) redirects |= error_names_leader(f->take.parts[i].error);
    if (f->gone)
        drop(r);
    else if (redirects)
        redirect(r, answer, drop);
    else
        answer(r);
}

/* ---- waiting ---- */

static void end_wait(struct share_fetching *f) {
    if (!f->wait) return;
    for (int32_t i = 0; i < f->take.parts_n; i++) {
        struct share_part *p = &f->take.parts[i];
        if (!p->shared) continue;
        shared_lock(p->shared);
        shared_unwait(p->shared, &p->waiter);
        shared_unlock(p->shared);
    }
    fetch_wait_end(f->wait);
    f->wait = NULL;
}

static void on_fetched(struct request *r) {
    struct share_fetching *f = r->state;
    f->fetched = true;
    maybe_answer(f);
}

static void acquire_in_job(struct request *r) {
    share_take_acquire(&((struct share_fetching *)r->state)->take);
}
static void look_in_job(struct request *r) { share_take_look(&((struct share_fetching *)r->state)->take); }

static void finish_fetch(struct share_fetching *f) {
    end_wait(f);
    if (share_take_try_acquire(&f->take))
        on_fetched(f->request);
    else
        request_run_job(f->request, f->take.lane, acquire_in_job, on_fetched);
}

static void finish_or_wait_on(struct share_fetching *f) {
    if (f->expired || share_take_is_enough(&f->take))
        finish_fetch(f);
    else
        share_take_drop(&f->take);
}

static void on_looked_again(struct request *r) {
    struct share_fetching *f = r->state;
    fetch_wait_resume(f->wait);
    finish_or_wait_on(f);
}

static void on_look(struct request *r, bool expired) {
    struct share_fetching *f = r->state;
    f->expired = expired;
    if (share_take_try_look(&f->take)) {
        finish_or_wait_on(f);
        return;
    }

    fetch_wait_suspend(f->wait);
    request_run_job(r, f->take.lane, look_in_job, on_looked_again);
}

static void on_cancel(struct request *r) { /* the client has gone: what it would acquire, it would lose */
    struct share_fetching *f = r->state;
    f->gone = true;
    if (f->fetched) return; /* the acknowledgements continue */
    end_wait(f);
    f->fetched = true;
    maybe_answer(f);
}

static bool wait(struct share_fetching *f) {
    struct request *r = f->request;
    struct share_part *parts = f->take.parts;
    struct replica **replicas = request_array(r, (size_t)f->take.parts_n, sizeof(struct replica *));
    int n = 0;
    if (!replicas) return false;
    for (int32_t i = 0; i < f->take.parts_n; i++)
        if (parts[i].shared) replicas[n++] = parts[i].shared->replica;
    share_take_drop(&f->take);
    f->wait = fetch_wait_begin(r, replicas, n, false, f->deadline, on_look);
    for (int32_t i = 0; i < f->take.parts_n; i++) {
        if (!parts[i].shared) continue;
        parts[i].waiter.wait = f->wait;
        shared_lock(parts[i].shared);
        shared_wait(parts[i].shared, &parts[i].waiter);
        shared_unlock(parts[i].shared);
    }
    return true;
}

/* ---- the request ---- */

/* In the session's order, another one first each time. */
static bool list_parts(struct share_fetching *f) {
    int32_t n = f->context.items_n, epoch = f->in->share_session_epoch;
    struct share_part *parts = request_array(f->request, (size_t)n, sizeof *parts);
    if (!parts) return false;
    int32_t first = n > 1 && epoch > 0 ? epoch % n : 0;
    for (int32_t i = 0; i < n; i++) parts[i].item = f->context.items[(first + i) % n];
    f->take.parts = parts;
    f->take.parts_n = n;
    return true;
}

static void set_limits(struct share_fetching *f) {
    struct request *r = f->request;
    const struct share_fetch_request *in = f->in;
    struct share_take *t = &f->take;
    int32_t most = throttle_on(r->node) ? throttle_fetch_most(r) : INT32_MAX;
    t->request = r;
    t->group = in->group_id;
    t->member = in->member_id;
    t->settings = &f->acks.settings;
    t->mode = r->version >= FIRST_VERSION_WITH_MODES && in->share_acquire_mode == SHARE_RECORD_LIMIT
                  ? SHARE_RECORD_LIMIT
                  : SHARE_BATCH_OPTIMIZED;
    t->batch_size = in->batch_size;
    t->max_records = in->max_records;
    t->max_bytes = in->max_bytes < r->node->partitions->fetch_max_bytes
                       ? in->max_bytes
                       : r->node->partitions->fetch_max_bytes;
    if (t->max_bytes > most) t->max_bytes = most > 0 ? most : 1; /* one batch there always is */
    t->min_bytes = in->min_bytes < t->max_bytes ? in->min_bytes : t->max_bytes;
}

static void on_first_look(struct request *r) {
    struct share_fetching *f = r->state;

    /* As a Fetch, it gives remote storage its time while there is nothing else to send. */
    int64_t now = loop_now(r->net->loop), store_ms = remote_fetch_wait_ms(r->node->partitions->remote);
    bool waits_for_store = f->take.loading && !f->take.bytes;
    if (waits_for_store && f->deadline < now + store_ms) f->deadline = now + store_ms;

    bool may_wait = f->in->max_wait_ms > 0 || waits_for_store;
    if (share_take_is_enough(&f->take) || !may_wait || !wait(f)) finish_fetch(f);
}

/* The acknowledgements come first, because they make room for more records. */
static void begin_fetch(struct request *r) {
    struct share_fetching *f = r->state;
    const struct share_fetch_request *in = f->in;
    set_limits(f);
    f->deadline = loop_now(r->net->loop) + fetch_wait_bounded_ms(in->max_wait_ms);

    bool renews = r->version >= FIRST_VERSION_WITH_RENEW && in->is_renew_ack;
    if (renews) f->take.parts_n = 0; /* the answer must be quick */

    if (renews || !share_take_open(&f->take))
        on_fetched(r);
    else if (share_take_try_look(&f->take))
        on_first_look(r);
    else
        request_run_job(r, f->take.lane, look_in_job, on_first_look);
}

static void on_acknowledged(struct request *r) {
    struct share_fetching *f = r->state;
    f->acknowledged = true;
    share_acks_measure(&f->acks);
    maybe_answer(f);
}

static bool has_acks(const struct share_fetch_request *in) {
    for (int32_t t = 0; t < in->topics_n; t++)
        for (int32_t i = 0; i < in->topics[t].partitions_n; i++)
            if (in->topics[t].partitions[i].acknowledgement_batches_n > 0) return true;
    return false;
}

static bool collect_acks(struct share_fetching *f) {
    const struct share_fetch_request *in = f->in;
    size_t n = 0;
    for (int32_t t = 0; t < in->topics_n; t++) n += (size_t)in->topics[t].partitions_n;
    if (!share_acks_reserve(&f->acks, n)) return false;
    for (int32_t t = 0; t < in->topics_n; t++)
        for (int32_t i = 0; i < in->topics[t].partitions_n; i++) {
            const struct share_fetch_request_fetch_partition *p = &in->topics[t].partitions[i];
            share_acks_add(&f->acks, &in->topics[t].topic_id, p->partition_index,
                           (const struct share_acknowledgement *)p->acknowledgement_batches,
                           p->acknowledgement_batches_n);
        }
    return true;
}

/* ---- the session ---- */

static int32_t list_items(const struct share_fetch_request *in, const struct image *image,
                          struct share_item *items) {
    int32_t n = 0;
    for (int32_t t = 0; t < in->topics_n; t++) {
        const struct uuid *id = &in->topics[t].topic_id;
        bool named = items && image_topic_by_id(image, id);
        for (int32_t i = 0; i < in->topics[t].partitions_n; i++, n++)
            if (items)
                items[n] = (struct share_item){*id, in->topics[t].partitions[i].partition_index, named};
    }
    return n;
}

static int32_t list_forgotten(const struct share_fetch_request *in, struct share_item *items) {
    int32_t n = 0;
    for (int32_t t = 0; t < in->forgotten_topics_data_n; t++)
        for (int32_t i = 0; i < in->forgotten_topics_data[t].partitions_n; i++, n++)
            if (items)
                items[n] = (struct share_item){in->forgotten_topics_data[t].topic_id,
                                               in->forgotten_topics_data[t].partitions[i]};
    return n;
}

static bool begin_session(struct share_fetching *f, bool acknowledges) {
    struct request *r = f->request;
    const struct share_fetch_request *in = f->in;
    int32_t n = list_items(in, NULL, NULL), forgotten_n = list_forgotten(in, NULL);
    struct share_item *items = request_array(r, (size_t)n, sizeof *items);
    struct share_item *forgotten = request_array(r, (size_t)forgotten_n, sizeof *forgotten);
    if (!items || !forgotten) return false;
    list_items(in, request_image(r), items);
    list_forgotten(in, forgotten);
    return share_sessions_fetch(shares_sessions(r->node->shares), in->group_id, in->member_id,
                                in->share_session_epoch, acknowledges, items, n, forgotten, forgotten_n,
                                &r->conn->share, &r->arena, &f->context);
}

static struct share_fetching *of_idle(struct timer *t) {
    return container_of(t, struct share_fetching, idle);
}

static void on_idle(struct timer *t) {
    struct request *r = of_idle(t)->request;
    r->cancel = NULL;
    request_reject(r, KERR_SHARE_SESSION_LIMIT_REACHED, NULL);
}

static void on_idle_cancel(struct request *r) {
    struct share_fetching *f = r->state;
    loop_timer_cancel(r->net->loop, &f->idle);
    request_finish_silent(r);
}

/* So that a client which has no session does not ask again at once. */
static void refuse_later(struct share_fetching *f) {
    struct request *r = f->request;
    r->cancel = on_idle_cancel;
    f->idle.on_due = on_idle;
    int32_t wait_ms = f->in->max_wait_ms > 0 ? f->in->max_wait_ms : 0;
    loop_timer_set(r->net->loop, &f->idle, loop_now(r->net->loop) + wait_ms);
}

/* 0, or the error for a request that cannot be. */
static int16_t check(struct request *r, const struct share_fetch_request *in) {
    if (!share_groups_enabled(request_image(r))) return KERR_UNSUPPORTED_VERSION;
    if (in->group_id.len < 0) return KERR_INVALID_REQUEST;
    if (!access_allowed(r, ACL_READ, ACL_GROUP, in->group_id)) return KERR_GROUP_AUTHORIZATION_FAILED;
    if (!share_member_id_valid(in->member_id)) return KERR_INVALID_REQUEST;
    bool renews = r->version >= FIRST_VERSION_WITH_RENEW && in->is_renew_ack;
    if (renews && (in->max_bytes || in->min_bytes || in->max_records || in->max_wait_ms))
        return KERR_INVALID_REQUEST;
    return 0;
}

void handle_share_fetch(struct request *r, const struct share_fetch_request *in) {
    int16_t error = check(r, in);
    if (error) {
        request_reject(r, error, NULL);
        return;
    }
    struct share_fetching *f = request_alloc(r, sizeof *f);
    bool acknowledges = has_acks(in);
    *f = (struct share_fetching){.request = r, .in = in, .acknowledged = !acknowledges};
    r->state = f;
    f->acks.request = r;
    f->acks.group = in->group_id;
    f->acks.member = in->member_id;
    f->acks.renew_known = r->version >= FIRST_VERSION_WITH_RENEW;
    f->acks.renew = in->is_renew_ack;
    share_settings_get(r->node, request_image(r), in->group_id, &f->acks.settings);
    if (!begin_session(f, acknowledges)) {
        request_fail(r, "the request exceeds the memory limit");
        return;
    }
    if (f->context.limited) {
        refuse_later(f);
        return;
    }
    if (f->context.error) {
        request_reject(r, f->context.error, NULL);
        return;
    }
    if (!list_parts(f) || (acknowledges && !collect_acks(f))) {
        request_fail(r, "the request exceeds the memory limit");
        return;
    }
    r->cancel = on_cancel;
    if (acknowledges)
        share_acks_begin(&f->acks, begin_fetch, on_acknowledged);
    else
        begin_fetch(r);
}
