/* Ready means: the listeners are open and the node is not about to stop; a broker is registered, and not
 * fenced in the metadata that this node has; a controller knows the leader of the quorum; no log directory
 * has failed or hangs.
 *
 * In sync means: ready; a controller is a voter; a broker is in the ISR of its partitions. It never depends
 * on another broker being up, so nodes that start together cannot wait for each other.
 *
 * A node can stop if every partition that counts on it has all replicas in sync, and, if it is a controller,
 * no other controller's broker is fenced.
 *
 * Old metadata proves none of this (control/freshness.h). While only the controllers are unreachable, a
 * broker stays ready, or a load balancer would drop all brokers at once. But it is not in sync, and cannot
 * stop.
 *
 * Replicas that a reassignment is adding count for neither: they may copy for hours, and nothing relies on
 * them yet. */
#include "node/server/observe/endpoints/health.h"

#include <stdio.h>

#include "base/id_list.h"
#include "base/json/json.h"
#include "node/cluster/image/image.h"
#include "node/server/control/control.h"
#include "node/server/control/freshness.h"
#include "node/server/control/node_dirs.h"
#include "node/server/node.h"
#include "node/storage/directory/logdir.h"
#include "node/storage/directory/logdir_watch.h"

struct report {
    struct json checks, causes; /* an open object, an open list */
    bool ready;
    enum metadata_freshness freshness;
};

static void add(struct report *r, const char *check, bool ok, const char *cause) {
    json_bool(&r->checks, check, ok);
    if (ok) return;
    json_text(&r->causes, NULL, cause);
    r->ready = false;
}

static void look_at_metadata(struct report *r, struct node *n) {
    if (n->is_controller && n->controller_id < 0)
        add(r, "quorum", false, "the metadata quorum has no leader");
    else if (n->is_controller)
        add(r, "quorum", r->freshness == METADATA_CURRENT,
            "this controller does not keep up with the quorum");
    if (!n->is_broker) return;
    struct image *image = node_image(n);
    const struct broker *self = image_broker(image, n->id);
    add(r, "metadata", self && self->epoch == n->broker_epoch, "the metadata does not know this broker yet");
    if (!self || self->fenced)
        add(r, "unfenced", false, "the broker is fenced");
    else
        add(r, "unfenced", r->freshness != METADATA_STALE,
            "the broker may be fenced: it gets no new metadata, and the other brokers do not confirm that it "
            "is up");
    image_unref(image);
}

/* Adds "log directory offline: /a, /b", or nothing. The metadata log may have a directory of its own. */
static void name_directories(struct strbuf *cause, struct node *n,
                             bool (*is_in_state)(const struct logdir *d), const char *state) {
    const struct logdir *metadata = kraft_logdir(n->control->kraft);
    bool is_first = true;

    for (int i = 0; i <= n->dirs->logdirs_n; i++) {
        const struct logdir *d = i < n->dirs->logdirs_n ? n->dirs->logdirs[i] : metadata;
        if (d == metadata) metadata = NULL;
        if (!d || !is_in_state(d)) continue;

        if (is_first) strbuf_addf(cause, "%slog directory %s", cause->len ? "; " : "", state);
        strbuf_addf(cause, "%s%s", is_first ? ": " : ", ", logdir_path(d));
        is_first = false;
    }
}

static void look_at_directories(struct report *r, struct node *n) {
    struct strbuf cause;
    strbuf_init(&cause, 64 << 10);
    name_directories(&cause, n, logdir_is_offline, "offline");
    name_directories(&cause, n, logdir_hangs, "hangs");
    add(r, "directories", !cause.len, strbuf_str(&cause));

    /* A node with a full disk stays ready: clients must reach it to read, and to delete something. */
    strbuf_reset(&cause);
    name_directories(&cause, n, logdir_is_full, "full");
    if (cause.len) {
        json_bool(&r->checks, "space", false);
        json_text(&r->causes, NULL, strbuf_str(&cause));
    }
    strbuf_free(&cause);
}

/* ---- rolling restarts ---- */

static bool is_out_of_sync(const struct partition *p, int32_t broker) {
    return id_list_has(p->replicas, p->replicas_n, broker) && !id_list_has(p->isr, p->isr_n, broker) &&
           !id_list_has(partition_adding(p), p->adding_n, broker);
}

/* Without a leader there is nothing to catch up with. */
static bool must_catch_up(const struct partition *p, int32_t self) {
    return p->leader != NO_LEADER && is_out_of_sync(p, self);
}

static bool lacks_another_replica(const struct partition *p, int32_t self) {
    if (!id_list_has(p->isr, p->isr_n, self)) return false;

    for (int32_t i = 0; i < p->replicas_n; i++)
        if (is_out_of_sync(p, p->replicas[i])) return true;
    return false;
}

/* Adds the check "replicas", which fails with the first partition that has the problem. */
static void look_at_partitions(struct report *r, struct node *n,
                               bool (*has_problem)(const struct partition *p, int32_t self),
                               const char *problem) {
    char cause[512] = "";
    struct image *image = node_image(n);

    struct pmap_iter topics;
    pmap_iterate(&image->topics_by_id, &topics);
    for (const struct topic *t; !*cause && (t = pmap_next(&topics));)
        for (int32_t i = 0; i < t->partitions_n && !*cause; i++) {
            const struct partition *p = topic_partition(t, i);
            if (p && has_problem(p, n->id)) snprintf(cause, sizeof cause, "%s:%d: %s", t->name, i, problem);
        }

    image_unref(image);
    add(r, "replicas", !*cause, cause);
}

static void look_at_own_vote(struct report *r, struct node *n) {
    struct kraft_status quorum;
    kraft_look(n->control->kraft, &quorum);
    const char *cause = quorum.abstains
                            ? "this controller does not vote until it has fetched the metadata again"
                            : "this controller is not a voter yet";
    add(r, "voter", quorum.voter && !quorum.abstains, cause);
}

/* Only the quorum's leader knows which voters fetch. The metadata shows it for those that are brokers,
 * too. */
static void look_at_other_controllers(struct report *r, struct node *n) {
    char cause[64] = "";
    struct image *image = node_image(n);

    for (int32_t i = 0; i < image_controllers_n(image); i++) {
        const struct broker *other = image_broker(image, image_controller_at(image, i)->id);
        if (other && other->id != n->id && (other->fenced || other->in_controlled_shutdown))
            snprintf(cause, sizeof cause, "controller %d is down", other->id);
    }

    image_unref(image);
    add(r, "controllers", !*cause, cause);
}

/* Has this run of the broker not been registered yet? Then it serves nobody, and its metadata may be old. */
static bool is_starting(struct node *n) {
    struct image *image = node_image(n);
    const struct broker *self = image_broker(image, n->id);
    bool is_registered = self && self->epoch == n->broker_epoch;
    image_unref(image);
    return n->is_broker && !is_registered;
}

/* ---- the answer ---- */

static void add_checks(struct report *r, struct node *n, enum health_question question, bool leaving) {
    if (question == HEALTH_CAN_STOP) {
        if (is_starting(n)) return;
        if (r->freshness == METADATA_UNDISPUTED)
            add(r, "quorum", false, "no controller answers, so no other broker could take over");
        if (n->is_controller) look_at_other_controllers(r, n);
        look_at_partitions(r, n, lacks_another_replica, "another replica is not in sync");
        return;
    }

    add(r, "listeners", n->endpoints_n > 0, "no listener is open");
    add(r, "running", !leaving, "the node is stopping");
    look_at_metadata(r, n);
    look_at_directories(r, n);
    if (question == HEALTH_READY) return;

    if (n->is_controller) look_at_own_vote(r, n);
    if (n->is_broker && r->freshness != METADATA_CURRENT)
        add(r, "replicas", false, "the broker gets no new metadata, so it cannot tell whether it is in sync");
    else
        look_at_partitions(r, n, must_catch_up, "this broker's replica is not in sync");
}

bool health_answer(struct node *n, enum health_question question, bool leaving, struct strbuf *json) {
    struct report r = {.ready = true, .freshness = freshness_now(n->control->freshness)};
    json_init(&r.checks);
    json_init(&r.causes);
    json_open(&r.checks, '{');
    json_open(&r.causes, '[');
    add_checks(&r, n, question, leaving);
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
