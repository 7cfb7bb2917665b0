/* Registers this node as a controller. control.c calls registration_look after every change of the metadata;
 * the request is repeated, with a growing pause, until the metadata shows this process. */
#include "node/server/control/registration.h"

#include <stdlib.h>

#include "api/controller_registration.h"
#include "base/assert.h"
#include "base/container_of.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/random.h"
#include "kafka/config/leadership.h"
#include "kafka/features/version.h"
#include "kafka/link/state.h"
#include "node/cluster/image/remote_decisions.h"
#include "kafka/wire/acl_host.h"
#include "kafka/wire/kerr.h"
#include "kafka/wire/log_summary.h"
#include "node/server/control/control.h"
#include "node/server/control/to_controller.h"
#include "node/server/node.h"

enum { CALL_MS = 5000, BACKOFF_MS = 100, BACKOFF_MAX_MS = 120000, LISTENERS_MAX = 16 };

struct registration {
    struct node *node;
    struct uuid incarnation;
    struct controller_call call;
    struct controller_registration_request request;
    struct controller_registration_request_listener listeners[LISTENERS_MAX];
    struct controller_registration_request_feature features[NODE_FEATURES_MAX];
    struct timer timer;
    int64_t backoff_ms;
    bool under_way;
    bool shown; /* by the metadata */
};

int32_t node_features(const struct node *n, struct feature_range to[NODE_FEATURES_MAX]) {
    int32_t count = 0;
    ASSERT(features_n + 6 <= NODE_FEATURES_MAX);
    to[count++] = (struct feature_range){METADATA_VERSION, MV_FIRST, node_latest_mv(n)};
    for (int i = 0; i < features_n; i++)
        if (features[i].latest > 0)
            to[count++] = (struct feature_range){features[i].name, 0, features[i].latest};
    to[count++] = (struct feature_range){LINKS_FEATURE, 0, LINKS_LEVEL};
    to[count++] = (struct feature_range){REPORTS_FEATURE, 0, 1};
    to[count++] = (struct feature_range){NETWORKS_FEATURE, 0, 1};
    to[count++] = (struct feature_range){TIERED_MIRRORS_FEATURE, 0, 1};
    to[count++] = (struct feature_range){RANKING_FEATURE, 0, 1};
    return count;
}

static void fill(struct registration *r) {
    const struct node *n = r->node;
    struct feature_range own[NODE_FEATURES_MAX];
    struct controller_registration_request *q = &r->request;
    controller_registration_request_init(q);
    q->controller_id = n->id;
    q->incarnation_id = r->incarnation;
    q->listeners = r->listeners;
    q->features = r->features;
    q->features_n = node_features(n, own);
    for (int32_t i = 0; i < q->features_n; i++)
        r->features[i] =
            (struct controller_registration_request_feature){kstr_of(own[i].name), own[i].min, own[i].max};
    for (int i = 0; i < n->endpoints_n && q->listeners_n < LISTENERS_MAX; i++) {
        const struct node_endpoint *e = &n->endpoints[i];
        if (!e->controller) continue;
        r->listeners[q->listeners_n++] =
            (struct controller_registration_request_listener){.name = kstr_of(e->listener),
                                                              .host = kstr_of(e->host),
                                                              .port = (uint16_t)e->port,
                                                              .security_protocol = e->protocol};
    }
}

static void look_later(struct registration *r) {
    loop_timer_set(r->node->control->loop, &r->timer, clock_mono_ms() + r->backoff_ms);
    r->backoff_ms = r->backoff_ms * 2 < BACKOFF_MAX_MS ? r->backoff_ms * 2 : BACKOFF_MAX_MS;
}

static void answered(struct controller_call *call, int err, const void *response) {
    struct registration *r = container_of(call, struct registration, call);
    const struct controller_registration_response *p = response;
    r->under_way = false;
    if (err == OE_CLOSED || (!err && !p->error_code)) return; /* the metadata will show it */
    LOG_INFO("control", "retrying the registration as a controller: %s",
             err ? oerr_text(err) : kerr_name(p->error_code));
    look_later(r);
}

void registration_look(struct registration *r) {
    const struct image *i = r->node->image;
    const struct controller_node *known = image_controller(i, r->node->id);
    if (r->under_way || heap_has(&r->timer.node) || i->metadata_version < MV_3_7_IV0) return;
    bool shown = known && uuid_equal(&known->incarnation, &r->incarnation);
    bool replaced = known && r->shown && !shown;
    r->shown = shown;
    if (shown) return;
    if (replaced) { /* **Slower** than the reference: the two would fill the metadata log by turns */
        LOG_WARN(
            "control",
            "another process is registered as controller %d now; check whether two nodes have node.id %d",
            r->node->id, r->node->id);
        look_later(r);
        return;
    }
    r->under_way = true;
    fill(r);
    r->call = (struct controller_call){.key = API_CONTROLLER_REGISTRATION,
                                       .request = &r->request,
                                       .deadline_ms = clock_mono_ms() + CALL_MS,
                                       .done = answered};
    to_controller_ask(r->node->control->to, &r->call);
}

static void on_due(struct timer *t) { registration_look(container_of(t, struct registration, timer)); }

struct registration *registration_create(struct node *n) {
    struct registration *r = xcalloc(1, sizeof *r);
    struct random random;
    random_seed(&random, n->seed + 2);
    r->node = n;
    r->incarnation = uuid_random(&random);
    r->backoff_ms = BACKOFF_MS;
    r->timer.on_due = on_due;
    return r;
}

void registration_destroy(struct registration *r) {
    if (!r) return;
    ASSERT(!r->under_way);
    loop_timer_cancel(r->node->control->loop, &r->timer);
    free(r);
}
