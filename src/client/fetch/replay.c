#include "client/fetch/replay.h"

#include "client/admin/offsets.h"
#include "kafka/wire/kerr.h"

enum { FETCH_BYTES = 1 << 20 };

void replay_aim(struct admin_fetch *fetch, const struct leader *leader) {
    fetch->topic = leader->topic;
    fetch->topic_id = leader->topic_id;
    fetch->partition = leader->partition;
    fetch->leader = leader->node;
    fetch->leader_epoch = leader->epoch;
}

int16_t replay_fetch(struct admin *a, struct admin_fetch *fetch) {
    fetch->withheld = false;
    int16_t code = admin_fetch(a, fetch);
    if (code) return code;
    if (fetch->withheld) return KERR_KAFKA_STORAGE_ERROR;

    bool is_held_back = fetch->throttled && fetch->next == fetch->from && fetch->from < fetch->last_stable;
    return is_held_back ? KERR_THROTTLING_QUOTA_EXCEEDED : 0;
}

static int16_t restart_at_first_offset(struct admin *a, struct replay *replay) {
    struct admin_fetch *fetch = &replay->fetch;
    struct offset_at first = {fetch->topic, fetch->partition, fetch->leader, OFFSET_EARLIEST};
    if (offsets_ask(a, &first, 1, false)) return KERR_NETWORK_EXCEPTION;
    if (first.error) return first.error;
    if (first.offset == fetch->from && fetch->check.verdict == POSITION_SAME)
        return KERR_OFFSET_NOT_AVAILABLE;

    fetch->from = first.offset;
    if (fetch->position) *fetch->position = reader_position_at(first.offset, -1);
    replay->restart(fetch->ctx, first.offset);
    return 0;
}

int16_t replay_to_end(struct admin *a, struct replay *replay) {
    struct admin_fetch *fetch = &replay->fetch;
    fetch->to = INT64_MAX;
    fetch->bytes = FETCH_BYTES;

    /* The first answer fixes the end, so that a busy writer cannot keep the replay from returning. */
    int64_t end = INT64_MAX;
    for (;;) {
        /* They differ only after an answer with damaged offsets. */
        if (fetch->position && fetch->position->offset != fetch->from)
            reader_position_move(fetch->position, fetch->from);

        int16_t code = replay_fetch(a, fetch);
        if (code == KERR_OFFSET_OUT_OF_RANGE) {
            code = restart_at_first_offset(a, replay);
            if (!code) continue;
        }
        if (code) return code;

        if (end == INT64_MAX) end = fetch->last_stable;
        if (!replay->fetched(fetch->ctx, fetch) || fetch->next == fetch->from || fetch->next >= end) return 0;
        fetch->from = fetch->next;
    }
}
