/* Used by server/coordinators/share_init, and by share_persist and share_state_call of server/shares. */
#include "node/server/coordination/share_retry.h"

#include "base/io/clock.h"
#include "kafka/wire/kerr.h"
#include "node/cluster/image/image.h"
#include "node/server/control/auto_create.h"
#include "node/server/coordination/coordinators.h"
#include "node/server/node.h"

enum { FIRST_PAUSE_MS = 20 };

struct share_retry share_retry_begin(int64_t longest_pause_ms, int64_t for_ms) {
    return (struct share_retry){
        .pause_ms = FIRST_PAUSE_MS, .longest_ms = longest_pause_ms, .until = clock_mono_ms() + for_ms};
}

bool share_retry_helps(int16_t error) {
    return error == KERR_NOT_COORDINATOR || error == KERR_COORDINATOR_NOT_AVAILABLE ||
           error == KERR_COORDINATOR_LOAD_IN_PROGRESS;
}

bool share_retry_is_over(const struct share_retry *r) { return clock_mono_ms() >= r->until; }

static void make_topic(struct node *n) {
    struct kstr name = coordinators_topic(n->coordinators, COORDINATOR_SHARE);
    struct image *image = node_image(n);
    bool exists = image_topic_by_name(image, name.s, (size_t)name.len);
    image_unref(image);
    if (exists) return;
    struct auto_create *c = auto_create_begin_own(n);
    auto_create_add(c, name);
    auto_create_submit(c);
}

bool share_retry_wanted(const struct share_retry *r, struct node *n, int16_t error) {
    if (!share_retry_helps(error) || share_retry_is_over(r)) return false;
    make_topic(n);
    return true;
}

int64_t share_retry_pause(struct share_retry *r) {
    int64_t pause = r->pause_ms;
    r->pause_ms = pause * 2 < r->longest_ms ? pause * 2 : r->longest_ms;
    return pause;
}
