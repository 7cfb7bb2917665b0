/* AlterShareGroupOffsets: sets where a share group without members starts next.
 * KafkaApis.handleAlterShareGroupOffsets, GroupCoordinatorService.alterShareGroupOffsets.
 *
 * The steps: the group coordinator records that the share partitions are being initialized; the share
 * coordinator creates their new states; the group coordinator records that they are initialized. */
#include "node/server/handlers/handlers.h"

#include "api/alter_share_group_offsets.h"
#include "base/hashmap.h"
#include "node/cluster/image/image.h"
#include "node/coordinator/group/share/share_answer.h"
#include "node/server/network/security/access.h"
#include "node/server/network/security/audited.h"
#include "node/server/share_fetch/letter_guard.h"
#include "node/server/share_fetch/share_settings.h"
#include "node/server/share_fetch/share_state_call.h"

/* Names that the generator makes long. */
#define ASKED_TOPIC struct alter_share_group_offsets_request_alter_share_group_offsets_request_topic
#define ASKED_PARTITION struct alter_share_group_offsets_request_alter_share_group_offsets_request_partition
#define TOPIC struct alter_share_group_offsets_response_alter_share_group_offsets_response_topic
#define PARTITION struct alter_share_group_offsets_response_alter_share_group_offsets_response_partition
#define INIT_TOPIC alter_share_group_offsets_response_alter_share_group_offsets_response_topic_init
#define INIT_PARTITION alter_share_group_offsets_response_alter_share_group_offsets_response_partition_init

struct altering {
    const struct alter_share_group_offsets_request *in;
    struct alter_share_group_offsets_response *out;
    struct letter_guard guard;
    struct group_share_states states; /* the states to create */
    PARTITION **answers;              /* one for each share partition in `states` */
    int64_t *starts;
    int32_t n;
    bool has_asked_epochs;
};

static void reject_request(struct request *r, int16_t error) {
    request_reject(r, error, kerr_message(error));
}

/* ---- the answers of the coordinators, last to first ---- */

static void on_noted(struct request *r) {
    struct coord_call *call = r->state;
    const struct altering *a = call->context;
    request_finish(r, a->out);
}

static void call_states(struct request *r, struct altering *a, enum share_state_api api, int32_t epoch,
                        void (*finish)(struct request *r));
static void on_epochs_known(struct request *r);

static void on_initialized(struct request *r) {
    struct coord_call *call = r->state;
    struct altering *a = call->context;
    bool all = true, is_fenced = false;
    for (int32_t i = 0; i < a->n; i++) {
        const struct share_state_response *s = share_state_call_response(call, i);
        if (!s) {
            request_fail(r, "out of memory");
            return;
        }
        a->answers[i]->error_code = s->error;
        a->answers[i]->error_message = s->error ? kstr_of(s->why) : KSTR_NULL;
        all &= !s->error;
        is_fenced |= s->error == KERR_FENCED_STATE_EPOCH;
    }
    if (is_fenced && !a->has_asked_epochs) {
        a->has_asked_epochs = true;
        call_states(r, a, SHARE_STATE_SUMMARY, -1, on_epochs_known);
        return;
    }
    if (!all) { /* the next attempt begins with what is still being initialized */
        request_finish(r, a->out);
        return;
    }
    a->states.initialized = true;
    coord_call_one(r, COORDINATOR_GROUP, GROUP_API_SHARE_STATES, &a->states, a, on_noted);
}

/* A group that has lost its own records begins again with a lower epoch than its states have kept. */
static void on_epochs_known(struct request *r) {
    struct coord_call *call = r->state;
    struct altering *a = call->context;
    int32_t epoch = a->states.epoch;
    for (int32_t i = 0; i < a->n; i++) {
        const struct share_state_response *s = share_state_call_response(call, i);
        if (s && !s->error && s->state_epoch > epoch) epoch = s->state_epoch;
    }
    call_states(r, a, SHARE_STATE_INITIALIZE, epoch, on_initialized);
}

static void call_states(struct request *r, struct altering *a, enum share_state_api api, int32_t epoch,
                        void (*finish)(struct request *r)) {
    struct coord_call *call = share_state_call_begin(r, api, a->n);
    int32_t at = 0;
    if (!call) return;
    call->context = a;
    for (int32_t t = 0; t < a->states.topics_n; t++)
        for (int32_t i = 0; i < a->states.topics[t].partitions_n; i++, at++) {
            struct share_state_request *s = share_state_call_at(call, at);
            s->group = a->states.group;
            s->topic = a->states.topics[t].id;
            s->partition = a->states.topics[t].partitions[i];
            s->state_epoch = epoch;
            s->start_offset = a->starts[at];
        }
    share_state_call_send_with_retries(call, finish);
}

static void on_altered(struct request *r) {
    struct coord_call *call = r->state;
    struct altering *a = call->context;
    const struct group_share_offsets *o = call->ops[0].response;
    if (!o)
        request_fail(r, "out of memory");
    else if (o->error)
        reject_request(r, o->error);
    else if (!a->n)
        request_finish(r, a->out);
    else {
        a->states.epoch = o->states.epoch;
        call_states(r, a, SHARE_STATE_INITIALIZE, o->states.epoch, on_initialized);
    }
}

static void on_letters_checked(struct request *r, void *context) {
    struct altering *a = context;
    if (a->guard.error)
        request_reject(r, a->guard.error, a->guard.why);
    else
        coord_call_one(r, COORDINATOR_GROUP, GROUP_API_SHARE_ALTER, &a->states, a, on_altered);
}

/* ---- the request ---- */

static bool add_topic(struct request *r, struct altering *a, const ASKED_TOPIC *asked) {
    const struct topic *t = image_topic_by_name(
        request_image(r), asked->topic_name.s, asked->topic_name.len > 0 ? (size_t)asked->topic_name.len : 0);
    bool may = access_allowed(r, ACL_READ, ACL_TOPIC, asked->topic_name);
    TOPIC *o = &a->out->responses[a->out->responses_n++];
    INIT_TOPIC(o);
    o->topic_name = asked->topic_name;
    if (t) o->topic_id = t->id;
    o->partitions = request_array(r, (size_t)asked->partitions_n, sizeof *o->partitions);
    struct group_share_topic *state = &a->states.topics[a->states.topics_n];
    state->partitions = request_array(r, (size_t)asked->partitions_n, sizeof *state->partitions);
    if (!o->partitions || !state->partitions) return false;
    for (int32_t i = 0; i < asked->partitions_n; i++) {
        const ASKED_PARTITION *p = &asked->partitions[i];
        PARTITION *answer = &o->partitions[o->partitions_n++];
        INIT_PARTITION(answer);
        answer->partition_index = p->partition_index;
        if (!may || !t || p->partition_index >= t->partitions_n) {
            answer->error_code = may ? KERR_UNKNOWN_TOPIC_OR_PARTITION : KERR_TOPIC_AUTHORIZATION_FAILED;
            answer->error_message = kstr_of(kerr_message(answer->error_code));
            continue;
        }
        state->partitions[state->partitions_n++] = p->partition_index;
        a->answers[a->n] = answer;
        a->starts[a->n++] = p->start_offset;
    }
    if (!may || !t) return true;
    state->id = t->id;
    a->states.topics_n++;
    return true;
}

/* The topics of the request; one that is there more than once, once with all its partitions. false: no
 * memory.
 */
static bool merge_topics(struct request *r, const struct alter_share_group_offsets_request *in,
                         ASKED_TOPIC **topics, int32_t *n) {
    size_t partitions = 0, at = 0;
    struct hashmap first;
    *topics = request_array(r, (size_t)in->topics_n, sizeof **topics);
    *n = 0;
    hashmap_init(&first, r->node->seed);
    for (int32_t t = 0; *topics && t < in->topics_n; t++) {
        const ASKED_TOPIC *asked = &in->topics[t];
        ASKED_TOPIC *known = hashmap_get(&first, asked->topic_name.s, (size_t)asked->topic_name.len);
        if (!known) {
            known = &(*topics)[(*n)++];
            *known = (ASKED_TOPIC){.topic_name = asked->topic_name};
            hashmap_put(&first, asked->topic_name.s, (size_t)asked->topic_name.len, known);
        }
        known->partitions_n += asked->partitions_n;
        partitions += (size_t)asked->partitions_n;
    }
    ASKED_PARTITION *all = request_array(r, partitions, sizeof *all);
    for (int32_t t = 0; all && t < *n; t++) {
        (*topics)[t].partitions = &all[at];
        at += (size_t)(*topics)[t].partitions_n;
        (*topics)[t].partitions_n = 0;
    }
    for (int32_t t = 0; *topics && all && t < in->topics_n; t++) {
        const ASKED_TOPIC *asked = &in->topics[t];
        ASKED_TOPIC *known = hashmap_get(&first, asked->topic_name.s, (size_t)asked->topic_name.len);
        for (int32_t i = 0; i < asked->partitions_n; i++)
            known->partitions[known->partitions_n++] = asked->partitions[i];
    }
    hashmap_free(&first);
    return *topics && all;
}

static bool collect_topics(struct request *r, struct altering *a) {
    ASKED_TOPIC *asked;
    int32_t n;
    size_t topics = (size_t)a->in->topics_n, partitions = 0;
    for (int32_t t = 0; t < a->in->topics_n; t++) partitions += (size_t)a->in->topics[t].partitions_n;
    a->states.group = a->in->group_id;
    a->states.topics = request_array(r, topics, sizeof *a->states.topics);
    a->answers = request_array(r, partitions, sizeof(PARTITION *));
    a->starts = request_array(r, partitions, sizeof *a->starts);
    a->out->responses = request_array(r, topics, sizeof *a->out->responses);
    bool ok = a->states.topics && a->answers && a->starts && a->out->responses &&
              merge_topics(r, a->in, &asked, &n);
    for (int32_t t = 0; ok && t < n; t++) ok = add_topic(r, a, &asked[t]);
    return ok;
}

void handle_alter_share_group_offsets(struct request *r, const struct alter_share_group_offsets_request *in) {
    request_audit(r, in);

    if (!share_groups_enabled(request_image(r))) {
        reject_request(r, KERR_UNSUPPORTED_VERSION);
        return;
    }
    if (!access_allowed(r, ACL_READ, ACL_GROUP, in->group_id)) {
        reject_request(r, KERR_GROUP_AUTHORIZATION_FAILED);
        return;
    }
    if (in->group_id.len <= 0) {
        reject_request(r, KERR_INVALID_GROUP_ID);
        return;
    }
    struct altering *a = request_alloc(r, sizeof *a);
    a->in = in;
    a->guard.states = &a->states;
    a->out = request_alloc(r, sizeof *a->out);
    alter_share_group_offsets_response_init(a->out);
    if (collect_topics(r, a))
        letter_guard_ask(r, &a->guard, 1, on_letters_checked, a);
    else
        request_fail(r, "out of memory");
}
