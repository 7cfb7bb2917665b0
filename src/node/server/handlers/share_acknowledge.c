/* ShareAcknowledge: acknowledges records that the member has acquired, without fetching more.
 * KafkaApis.handleShareAcknowledgeRequest. The final epoch ends the session, and records that are still
 * acquired are given back. */
#include "node/server/handlers/handlers.h"

#include "api/share_acknowledge.h"
#include "node/server/network/security/access.h"
#include "node/server/partitions/current_leader.h"
#include "node/server/partitions/redirect.h"
#include "node/server/share_fetch/share_ack.h"
#include "node/server/share_fetch/share_sessions.h"
#include "node/server/share_fetch/shares.h"

enum { FIRST_VERSION_WITH_RENEW = 2 };

struct acknowledge {
    struct share_acks acks; /* first */
    const struct share_acknowledge_request *in;
    int64_t session;
};

static void answer_partition(struct request *r, const struct share_ack *a, struct leader_nodes *leaders,
                             struct share_acknowledge_response_partition_data *o) {
    share_acknowledge_response_partition_data_init(o);
    o->partition_index = a->index;
    o->error_code = a->error;
    o->error_message = share_ack_message(a);
    if (!error_names_leader(a->error)) return;
    current_leader(r, &a->topic, KSTR_NULL, a->index, &o->current_leader.leader_id,
                   &o->current_leader.leader_epoch);
    leader_nodes_add(r, leaders, o->current_leader.leader_id);
}

static void answer_leaders(struct request *r, const struct leader_nodes *l,
                           struct share_acknowledge_response *out) {
    out->node_endpoints = request_array(r, (size_t)l->n, sizeof *out->node_endpoints);
    for (int32_t i = 0; out->node_endpoints && i < l->n; i++)
        out->node_endpoints[out->node_endpoints_n++] = (struct share_acknowledge_response_node_endpoint){
            .node_id = l->v[i].id, .host = l->v[i].host, .port = l->v[i].port, .rack = l->v[i].rack};
}

static void answer(struct request *r) {
    struct acknowledge *k = r->state;
    const struct share_acknowledge_request *in = k->in;
    struct share_acknowledge_response *out = request_alloc(r, sizeof *out);
    struct leader_nodes leaders = {0};
    share_acknowledge_response_init(out);
    share_acks_measure(&k->acks);
    out->acquisition_lock_timeout_ms = k->acks.settings.limits.lock_duration_ms;
    out->responses = request_array(r, (size_t)in->topics_n, sizeof *out->responses);
    int32_t at = 0;
    for (int32_t t = 0; out->responses && t < in->topics_n; t++) {
        struct share_acknowledge_response_share_acknowledge_topic_response *o =
            &out->responses[out->responses_n];
        share_acknowledge_response_share_acknowledge_topic_response_init(o);
        o->topic_id = in->topics[t].topic_id;
        o->partitions = request_array(r, (size_t)in->topics[t].partitions_n, sizeof *o->partitions);
        for (int32_t i = 0; i < in->topics[t].partitions_n; i++, at++)
            if (o->partitions && share_ack_shown(&k->acks.acks[at]))
                answer_partition(r, &k->acks.acks[at], &leaders, &o->partitions[o->partitions_n++]);
        out->responses_n += o->partitions_n > 0;
    }
    answer_leaders(r, &leaders, out);
    if (in->share_session_epoch == SHARE_EPOCH_LAST)
        shares_end_session(r->node->shares, in->group_id, in->member_id, k->session);
    request_finish(r, out);
}

static void finish(struct request *r) {
    const struct acknowledge *k = r->state;
    bool redirects = false;
    for (int32_t i = 0; i < k->acks.n; i++) redirects |= error_names_leader(k->acks.acks[i].error);
    if (redirects)
        redirect(r, answer, answer);
    else
        answer(r);
}

static bool collect(struct acknowledge *k) {
    const struct share_acknowledge_request *in = k->in;
    size_t n = 0;
    for (int32_t t = 0; t < in->topics_n; t++) n += (size_t)in->topics[t].partitions_n;
    if (!share_acks_reserve(&k->acks, n)) return false;
    for (int32_t t = 0; t < in->topics_n; t++)
        for (int32_t i = 0; i < in->topics[t].partitions_n; i++) {
            const struct share_acknowledge_request_acknowledge_partition *p = &in->topics[t].partitions[i];
            share_acks_add(&k->acks, &in->topics[t].topic_id, p->partition_index,
                           (const struct share_acknowledgement *)p->acknowledgement_batches,
                           p->acknowledgement_batches_n);
        }
    return true;
}

/* 0, or the error for a request that cannot be. */
static int16_t check(struct request *r, const struct share_acknowledge_request *in) {
    if (!share_groups_enabled(request_image(r))) return KERR_UNSUPPORTED_VERSION;
    if (in->group_id.len < 0) return KERR_INVALID_REQUEST;
    if (!access_allowed(r, ACL_READ, ACL_GROUP, in->group_id)) return KERR_GROUP_AUTHORIZATION_FAILED;
    return share_member_id_valid(in->member_id) ? KERR_NONE : KERR_INVALID_REQUEST;
}

void handle_share_acknowledge(struct request *r, const struct share_acknowledge_request *in) {
    int64_t session;
    int16_t error = check(r, in);
    if (!error)
        error = share_sessions_acknowledge(shares_sessions(r->node->shares), in->group_id, in->member_id,
                                           in->share_session_epoch, &session);
    if (error) {
        request_reject(r, error, NULL);
        return;
    }
    struct acknowledge *k = request_alloc(r, sizeof *k);
    k->in = in;
    k->session = session;
    k->acks = (struct share_acks){.request = r,
                                  .group = in->group_id,
                                  .member = in->member_id,
                                  .renew_known = r->version >= FIRST_VERSION_WITH_RENEW,
                                  .renew = in->is_renew_ack};
    share_settings_get(r->node, request_image(r), in->group_id, &k->acks.settings);
    r->state = k;
    if (!collect(k)) {
        request_fail(r, "out of memory");
        return;
    }
    share_acks_begin(&k->acks, NULL, finish);
}
