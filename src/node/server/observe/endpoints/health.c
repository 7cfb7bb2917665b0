/* Ready means: the listeners are open and the node is not about to stop; a broker is registered, and not
 * fenced in the metadata that this node has; a controller knows the leader of the quorum; no log directory
 * has failed. */
#include "node/server/observe/endpoints/health.h"

#include "base/json/json.h"
#include "node/cluster/image/image.h"
#include "node/server/control/node_dirs.h"
#include "node/server/node.h"
#include "node/storage/logdir.h"

struct report {
    struct json checks, causes; /* an open object, an open list */
    bool ready;
};

static void add(struct report *r, const char *check, bool ok, const char *cause) {
    json_bool(&r->checks, check, ok);
    if (ok) return;
    json_text(&r->causes, NULL, cause);
    r->ready = false;
}

static void look_at_metadata(struct report *r, struct node *n) {
    if (n->is_controller) add(r, "quorum", n->controller_id >= 0, "the metadata quorum has no leader");
    if (!n->is_broker) return;
    struct image *image = node_image(n);
    const struct broker *self = image_broker(image, n->id);
    add(r, "metadata", self && self->epoch == n->broker_epoch, "the metadata does not know this broker yet");
    add(r, "unfenced", self && !self->fenced, "the broker is fenced");
    image_unref(image);
}

static void look_at_directories(struct report *r, struct node *n) {
    struct strbuf cause;
    strbuf_init(&cause, 64 << 10);
    for (int i = 0; i < n->dirs->logdirs_n; i++)
        if (logdir_is_offline(n->dirs->logdirs[i]))
            strbuf_addf(&cause, "%s%s",
                        cause.len ? ", " : "log directory offline: ", logdir_path(n->dirs->logdirs[i]));
    add(r, "directories", !cause.len, strbuf_str(&cause));
    strbuf_free(&cause);
}

bool health_ready(struct node *n, bool leaving, struct strbuf *json) {
    struct report r = {.ready = true};
    json_init(&r.checks);
    json_init(&r.causes);
    json_open(&r.checks, '{');
    json_open(&r.causes, '[');
    add(&r, "listeners", n->endpoints_n > 0, "no listener is open");
    add(&r, "running", !leaving, "the node is stopping");
    look_at_metadata(&r, n);
    look_at_directories(&r, n);
    json_close(&r.checks, '}');
    json_close(&r.causes, ']');

    struct json j = {*json};
    json_open(&j, '{');
    json_text(&j, "status", r.ready ? "ready" : "not ready");
    json_raw(&j, "causes", strbuf_str(&r.causes.out));
    json_raw(&j, "checks", strbuf_str(&r.checks.out));
    json_close(&j, '}');
    *json = j.out;
    strbuf_adds(json, "\n");

    strbuf_free(&r.checks.out);
    strbuf_free(&r.causes.out);
    return r.ready;
}
