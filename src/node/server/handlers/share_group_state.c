/* The five APIs of share state: initialize, read, write, delete, summary. Requests and answers have one
 * shape, of which each API uses some fields. KafkaApis.handle…ShareGroupStateRequest,
 * ShareCoordinatorService.
 *
 * A request without a group or without share partitions gets an empty answer, and so does one with a topic
 * that names no partition. Only Initialize skips such a topic. */
#include "node/server/handlers/handlers.h"

#include "api/share_group_state.h"
#include "node/server/network/refusal.h"
#include "node/server/network/security/access.h"
#include "node/server/share_fetch/share_state_call.h"

static enum share_state_api api_of(const struct request *r) {
    switch (r->handler->key) {
    case API_INITIALIZE_SHARE_GROUP_STATE: return SHARE_STATE_INITIALIZE;
    case API_READ_SHARE_GROUP_STATE: return SHARE_STATE_READ;
    case API_WRITE_SHARE_GROUP_STATE: return SHARE_STATE_WRITE;
    case API_DELETE_SHARE_GROUP_STATE: return SHARE_STATE_DELETE;
    default: return SHARE_STATE_SUMMARY;
    }
}

/* ---- the answer ---- */

static bool give_batches(struct request *r, const struct share_state_response *from,
                         struct share_group_state_response_partition_result *to) {
    to->state_batches = request_array(r, from->batches_n, sizeof *to->state_batches);
    for (size_t i = 0; to->state_batches && i < from->batches_n; i++) {
        to->state_batches[to->state_batches_n++] = (struct share_group_state_response_state_batch){
            .first_offset = from->batches[i].first,
            .last_offset = from->batches[i].last,
            .delivery_state = from->batches[i].state,
            .delivery_count = from->batches[i].delivery_count,
        };
    }
    return to->state_batches;
}

static bool fill_partition_result(struct request *r, const struct share_state_answer *a,
                                  struct share_group_state_response_partition_result *p) {
    const struct share_state_response *s = a->got;
    share_group_state_response_partition_result_init(p);
    p->partition = a->asked->partition;
    p->error_code = s->error;
    p->error_message = s->error ? kstr_of(s->why) : KSTR_NULL;
    if (s->error && api_of(r) == SHARE_STATE_SUMMARY) return true;
    p->state_epoch = s->state_epoch;
    p->leader_epoch = s->leader_epoch;
    p->start_offset = s->start_offset;
    p->delivery_complete_count = s->delivery_complete;
    p->log_position = s->log_position;
    return give_batches(r, s, p);
}

static void finish(struct request *r) {
    struct share_group_state_response *out = request_alloc(r, sizeof *out);
    struct share_group_state_response_state_result *o = NULL;
    int32_t n;
    const struct share_state_answer *answers = share_state_call_answers(r->state, &n);
    struct share_group_state_response_partition_result *partitions =
        request_array(r, (size_t)n, sizeof *partitions);
    share_group_state_response_init(out);
    out->results = request_array(r, (size_t)n, sizeof *out->results);
    bool fits = answers && partitions && out->results;
    for (int32_t i = 0; fits && i < n; i++) {
        if (answers[i].new_topic) {
            o = &out->results[out->results_n++];
            share_group_state_response_state_result_init(o);
            o->topic_id = answers[i].asked->topic;
            o->partitions = &partitions[i];
        }
        o->partitions_n++;
        fits = fill_partition_result(r, &answers[i], &partitions[i]);
    }
    if (fits)
        request_finish(r, out);
    else
        request_fail(r, "out of memory");
}

/* ---- the request ---- */

static int32_t count(const struct share_group_state_request *in, enum share_state_api api) {
    int32_t n = 0;
    for (int32_t t = 0; t < in->topics_n; t++) {
        if (!in->topics[t].partitions_n && api != SHARE_STATE_INITIALIZE) return 0;
        n += in->topics[t].partitions_n;
    }
    return in->group_id.len > 0 ? n : 0;
}

static bool take_batches(struct request *r, const struct share_group_state_request_partition_data *from,
                         struct share_state_request *to) {
    struct state_batch *b = request_array(r, (size_t)from->state_batches_n, sizeof *b);
    for (int32_t i = 0; b && i < from->state_batches_n; i++)
        b[i] = (struct state_batch){
            .first = from->state_batches[i].first_offset,
            .last = from->state_batches[i].last_offset,
            .delivery_count = from->state_batches[i].delivery_count,
            .state = from->state_batches[i].delivery_state,
        };
    to->batches = b;
    to->batches_n = (size_t)from->state_batches_n;
    return b;
}

static void deny_request(struct request *r, const struct share_group_state_request *in) {
    struct share_group_state_response *out =
        refusal(r->handler->key, in, KERR_CLUSTER_AUTHORIZATION_FAILED, NULL, &r->arena);
    for (int32_t t = 0; out && t < out->results_n; t++)
        for (int32_t i = 0; i < out->results[t].partitions_n; i++)
            out->results[t].partitions[i].leader_epoch = 0; /* not the request's */
    request_finish_or_fail(r, out, "out of memory");
}

void handle_share_group_state(struct request *r, const struct share_group_state_request *in) {
    enum share_state_api api = api_of(r);
    int32_t n = count(in, api), at = 0;
    if (!access_cluster(r, ACL_CLUSTER_ACTION)) {
        deny_request(r, in);
        return;
    }
    if (!n) {
        struct share_group_state_response *out = request_alloc(r, sizeof *out);
        share_group_state_response_init(out);
        request_finish(r, out);
        return;
    }
    struct coord_call *call = share_state_call_begin(r, api, n);
    if (!call) return;
    for (int32_t t = 0; t < in->topics_n; t++)
        for (int32_t i = 0; i < in->topics[t].partitions_n; i++) {
            const struct share_group_state_request_partition_data *p = &in->topics[t].partitions[i];
            struct share_state_request *s = share_state_call_at(call, at++);
            s->group = in->group_id;
            s->topic = in->topics[t].topic_id;
            s->partition = p->partition;
            s->state_epoch = p->state_epoch;
            s->leader_epoch = p->leader_epoch;
            s->start_offset = p->start_offset;
            s->delivery_complete = p->delivery_complete_count;
            s->log_position = p->log_position;
            s->is_truncated = api == SHARE_STATE_WRITE && p->truncated_at >= 0;
            s->truncated_at = p->truncated_at;
            s->keeps_existing = p->keeps_existing;
            if (!take_batches(r, p, s)) {
                request_fail(r, "out of memory");
                return;
            }
        }
    share_state_call_send(call, finish);
}
