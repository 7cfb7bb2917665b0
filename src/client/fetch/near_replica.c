#include "client/fetch/near_replica.h"

#include <stdio.h>

#include "base/assert.h"
#include "base/io/clock.h"

enum {
    RACK_MAX = 256,
    LEASE_MS = 60000, /* a follower that has fallen out of sync does not say so */
    WAIT_MS = 200,    /* it learns a moment after its leader that records are committed */
    ANSWER_MS = 5000,
};

static char own_rack[RACK_MAX];

/* A follower has not answered. Without this, each short-lived reader would wait for it in turn. */
static _Atomic int64_t all_rest_until_ms;

void near_set_rack(const char *rack) {
    if (!rack) rack = "";
    if (strcmp(own_rack, rack) != 0) snprintf(own_rack, sizeof own_rack, "%s", rack);
}

struct kstr near_rack(void) {
    return kstr_of(own_rack);
}

bool near_is_wanted(const struct near_replica *near) {
    if (!*own_rack) return false;

    int64_t now_ms = clock_mono_ms();
    return now_ms >= near->rests_until_ms && now_ms >= all_rest_until_ms;
}

void near_adopt(struct near_replica *near, int32_t node) {
    *near = (struct near_replica){.node = node, .until_ms = clock_mono_ms() + LEASE_MS};
}

void near_drop(struct near_replica *near) {
    *near = (struct near_replica){.rests_until_ms = clock_mono_ms() + NEAR_REST_MS};
}

bool near_is_plain(const struct fetch_response_partition_data *answer) {
    return !answer->error_code && answer->diverging_epoch.epoch < 0 && answer->preferred_read_replica < 0;
}

/* ---- one fetch ---- */

/* NULL: the response has none. */
static const struct fetch_response_partition_data *answer_in(const struct fetch_response *r) {
    bool has_one = !r->error_code && r->responses_n == 1 && r->responses->partitions_n == 1;
    return has_one ? r->responses->partitions : NULL;
}

/* False: the leader must be asked instead. */
static bool ask_follower(struct admin *admin, int32_t node, struct client_call call) {
    struct fetch_request request = *(const struct fetch_request *)call.request;
    if (request.max_wait_ms < WAIT_MS) request.max_wait_ms = WAIT_MS;
    call.request = &request;
    call.node = node;
    call.timeout_ms = request.max_wait_ms + ANSWER_MS;
    if (client_do(admin->client, &call)) {
        all_rest_until_ms = clock_mono_ms() + NEAR_REST_MS;
        return false;
    }

    const struct fetch_response_partition_data *answer = answer_in(call.response);
    return answer && near_is_plain(answer) && answer->records.len > 0;
}

int near_fetch(struct admin *admin, struct near_replica *near, struct client_call call) {
    ASSERT(call.key == API_FETCH && call.target == CLIENT_NODE);
    if (!near || !near_is_wanted(near)) {
        if (near) near->until_ms = 0;
        return client_do(admin->client, &call);
    }

    if (clock_mono_ms() >= near->until_ms || near->node == call.node) {
        struct fetch_request request = *(const struct fetch_request *)call.request;
        struct client_call with_rack = call;
        request.rack_id = near_rack();
        with_rack.request = &request;
        near->until_ms = 0;

        int err = client_do(admin->client, &with_rack);
        const struct fetch_response_partition_data *answer = err ? NULL : answer_in(call.response);
        if (!answer || answer->error_code || answer->preferred_read_replica < 0) return err;
        near_adopt(near, answer->preferred_read_replica);
    }
    if (ask_follower(admin, near->node, call)) return 0;

    near_drop(near);
    return client_do(admin->client, &call);
}
