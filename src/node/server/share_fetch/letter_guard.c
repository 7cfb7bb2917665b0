/* For one group after the other, the group coordinator lists the share partitions, and the share coordinator
 * reads their states. No partition's leader is needed. */
#include "node/server/share_fetch/letter_guard.h"

#include "kafka/wire/kerr.h"
#include "node/server/coordination/kept_letters.h"
#include "node/server/share_fetch/share_state_call.h"

struct inquiry {
    struct letter_guard *guard, *end; /* the group that is being checked, and the end of the list */
    void (*finish)(struct request *r, void *context);
    void *context;
};

static void check_next_group(struct request *r, struct inquiry *inquiry);

static void end_group(struct request *r, struct inquiry *inquiry, int16_t error) {
    struct letter_guard *guard = inquiry->guard++;
    guard->error = error;
    if (error) guard->why = error == KERR_POLICY_VIOLATION ? SHARE_LETTERS_WAIT : kerr_message(error);
    check_next_group(r, inquiry);
}

static int16_t check_state(const struct share_state_response *state) {
    if (!state) return KERR_UNKNOWN_SERVER_ERROR;

    /* The state or its topic is gone, so nothing can wait. */
    if (state->error == KERR_INVALID_REQUEST || state->error == KERR_UNKNOWN_TOPIC_OR_PARTITION) return 0;
    if (state->error) return state->error;
    return state_batches_have_letters(state->batches, state->batches_n) ? KERR_POLICY_VIOLATION : 0;
}

static void on_states_read(struct request *r) {
    const struct coord_call *call = r->state;
    int16_t error = 0;
    for (int32_t i = 0; i < call->n && !error; i++) error = check_state(share_state_call_response(call, i));
    end_group(r, call->context, error);
}

/* The partitions to read for a topic that has states. NULL: the request leaves the topic alone. */
static const struct group_share_topic *find_affected(const struct group_share_states *asked,
                                                     const struct group_share_topic *listed) {
    if (!asked->topics) return listed;

    for (int32_t i = 0; i < asked->topics_n; i++)
        if (uuid_equal(&asked->topics[i].id, &listed->id)) return &asked->topics[i];
    return NULL;
}

static void on_partitions_listed(struct request *r) {
    struct inquiry *inquiry = ((struct coord_call *)r->state)->context;
    const struct group_share_states *asked = inquiry->guard->states;
    struct group_share_offsets *listed = coord_call_response(r);
    if (!listed) return;

    struct group_share_topic *topics = listed->states.topics;
    int32_t topics_n = 0, partitions_n = 0;
    for (int32_t t = 0; !listed->error && t < listed->states.topics_n; t++) {
        const struct group_share_topic *topic = find_affected(asked, &topics[t]);
        if (!topic || !share_letters_are_kept(request_image(r), asked->group, &topic->id)) continue;

        partitions_n += topic->partitions_n;
        topics[topics_n++] = *topic;
    }
    if (!partitions_n) {
        end_group(r, inquiry, listed->error);
        return;
    }

    struct coord_call *call = share_state_call_begin(r, SHARE_STATE_READ, partitions_n);
    if (!call) return;
    call->context = inquiry;
    for (int32_t t = 0, at = 0; t < topics_n; t++)
        for (int32_t i = 0; i < topics[t].partitions_n; i++)
            *share_state_call_at(call, at++) =
                (struct share_state_request){.group = asked->group,
                                             .topic = topics[t].id,
                                             .partition = topics[t].partitions[i],
                                             .leader_epoch = -1};
    share_state_call_send_with_retries(call, on_states_read);
}

static void check_next_group(struct request *r, struct inquiry *inquiry) {
    for (; inquiry->guard < inquiry->end; inquiry->guard++) {
        const struct group_share_states *asked = inquiry->guard->states;
        if (!asked || !share_letters_are_kept(request_image(r), asked->group, NULL)) continue;

        coord_call_one(r, COORDINATOR_GROUP, GROUP_API_SHARE_OFFSETS, asked, inquiry, on_partitions_listed);
        return;
    }
    inquiry->finish(r, inquiry->context);
}

void letter_guard_ask(struct request *r, struct letter_guard *guards, int32_t n,
                      void (*finish)(struct request *r, void *context), void *context) {
    struct inquiry *inquiry = request_array(r, 1, sizeof *inquiry);
    if (!inquiry) {
        request_fail(r, "out of memory");
        return;
    }

    *inquiry = (struct inquiry){guards, guards + n, finish, context};
    check_next_group(r, inquiry);
}
