/* Called by handlers. Passes operations to node/coordinator/runtime/submit.c on the coordinators' threads;
 * they come back by request_resume. */
#include "node/server/coordination/coord_call.h"

#include "base/assert.h"
#include "base/io/net/socket.h"
#include "node/coordinator/runtime/kind.h"
#include "node/server/coordination/coord_asks.h"
#include "node/server/coordination/topic_access.h"
#include "node/server/network/security/access.h"

/* As java.net.InetAddress prints it: "/127.0.0.1", "/0:0:0:0:0:0:0:1". */
static struct kstr java_address(struct request *r) {
    char text[48];
    return kstr_of(arena_printf(&r->arena, "/%s", socket_address_java(request_host(r), text)));
}

static void on_done(struct coord_op *op) { /* coordinator's thread */
    struct coord_call *c = op->owner;
    if (--c->left == 0) request_resume(c->request, c->finish);
}

struct coord_call *coord_call_begin(struct request *r, enum coordinator_kind kind, int32_t n) {
    struct coord_call *c = request_array(r, 1, sizeof *c + (size_t)n * sizeof c->ops[0]);
    if (!c) return NULL;
    struct kstr host = java_address(r);
    const struct group_client *client = kind == COORDINATOR_GROUP ? topic_access_of(r) : NULL;
    c->request = r;
    c->kind = kind;
    c->n = c->left = n;
    for (int32_t i = 0; i < n; i++)
        c->ops[i] = (struct coord_op){
            .version = r->version,
            .client_id = r->client_id,
            .client_host = host,
            .client = client,
            .is_from_client = true,
            .arena = &r->arena,
            .done = on_done,
            .owner = c,
        };
    r->state = c;
    r->asks_coordinator = true;
    return c;
}

bool coord_call_may(struct coord_call *c, int32_t i, enum acl_operation op) {
    struct coord_op *o = &c->ops[i];
    if (!access_on(c->request->node)) return true;
    if (access_allowed(c->request, op, ACL_GROUP, coord_group_kind.key(o))) return true;
    o->error = KERR_GROUP_AUTHORIZATION_FAILED;
    o->response = coord_group_kind.error_response(o, o->error);
    o->is_skipped = true;
    c->left--;
    return false;
}

void coord_call_send(struct coord_call *c, void (*finish)(struct request *r)) {
    struct coord *to = coordinators_get(c->request->node->coordinators, c->kind);
    c->finish = finish;
    if (c->kind == COORDINATOR_GROUP && c->n == 1) c->request->group = coord_group_kind.key(c->ops);
    if (c->left)
        coord_submit(to, c->ops, c->n);
    else
        finish(c->request);
}

void coord_call_ask(struct coord_call *c, void (*finish)(struct request *r)) {
    c->finish = finish;
    coord_ask(c->request->node, c->kind, c->ops, c->n);
}

void coord_call_one(struct request *r, enum coordinator_kind kind, int api, const void *in, void *context,
                    void (*finish)(struct request *r)) {
    struct coord_call *c = coord_call_begin(r, kind, 1);
    if (!c) {
        request_fail(r, "out of memory");
        return;
    }
    c->context = context;
    c->ops[0].api = api;
    c->ops[0].request = in;
    coord_call_send(c, finish);
}

void *coord_call_response(struct request *r) {
    struct coord_call *c = r->state;
    ASSERT(c->n == 1);
    if (!c->ops[0].response) request_fail(r, "out of memory");
    return (void *)(uintptr_t)c->ops[0].response;
}

static void finish_simple(struct request *r) {
    const void *out = coord_call_response(r);
    if (out) request_finish(r, out);
}

void group_call_member(struct request *r, enum group_api api, const void *in,
                       void (*finish)(struct request *r)) {
    struct coord_call *c = coord_call_begin(r, COORDINATOR_GROUP, 1);
    if (!c) {
        request_fail(r, "out of memory");
        return;
    }
    c->ops[0].api = (int)api;
    c->ops[0].request = in;
    coord_call_may(c, 0, ACL_READ);
    coord_call_send(c, finish ? finish : finish_simple);
}
