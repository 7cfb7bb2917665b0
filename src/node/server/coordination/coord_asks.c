/* Called by server/coordinators/verification, server/shares/share_persist, server/shares/share_state_call and
 * server/coordinators/share_init. Calls node/coordinator/runtime/submit.c, or server/coordinators/gather,
 * which reaches the other broker's handlers.
 *
 * An operation always goes to the thread that has its partition, or would have it if this node were the
 * leader. There the newest metadata decides whether it is served, or sent on over that thread's connection.
 * So the questions about one key keep their order. On a node that is alone this costs one comparison. */
#include "node/server/coordination/coord_asks.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/hashmap.h"
#include "base/mem.h"
#include "kafka/config/config.h"
#include "kafka/wire/kerr.h"
#include "node/cluster/image/image.h"
#include "node/coordinator/share/state.h"
#include "node/coordinator/txn/shard.h"
#include "node/server/coordination/coord_asked.h"
#include "node/server/node.h"

enum { AT_ONCE = 1000, NOBODY = -1 };

struct coord_asks {
    struct node *node;
    struct gather *txn, *share[SHARE_STATE_APIS];
};

/* ---- where ---- */

static const struct coord_kind *kind_of(enum coordinator_kind kind) {
    ASSERT(kind == COORDINATOR_TXN || kind == COORDINATOR_SHARE);
    return kind == COORDINATOR_TXN ? &coord_txn_kind : &coord_share_kind;
}

static int32_t leader_of(struct node *n, enum coordinator_kind kind, struct kstr key) {
    struct kstr topic = coordinators_topic(n->coordinators, kind);
    int32_t index = coord_partition_of(coordinators_get(n->coordinators, kind), key);

    struct image *image = node_image(n);
    const struct partition *p = image_partition(image, topic.s, (size_t)topic.len, index);
    int32_t leader = p ? p->leader : NOBODY;
    image_unref(image);
    return leader;
}

static void fail_unavailable(enum coordinator_kind kind, struct coord_op *op) {
    coord_lock_arena(op);
    const void *response = kind_of(kind)->error_response(op, KERR_COORDINATOR_NOT_AVAILABLE);
    coord_unlock_arena(op);
    coord_answer_forwarded(op, response);
}

bool coord_asks_forward(struct coord_asks *x, enum coordinator_kind kind, struct coord_op *op) {
    struct kstr key = kind_of(kind)->key(op);
    int32_t leader = leader_of(x->node, kind, key);
    if (leader == x->node->id) return false;
    if (leader < 0) {
        fail_unavailable(kind, op);
        return true;
    }

    ASSERT(kind != COORDINATOR_TXN || op->api == TXN_API_ADD);
    struct coord_asked *a = xmalloc(sizeof *a);
    *a = (struct coord_asked){.op = op, .key = key};
    gather_add(kind == COORDINATOR_TXN ? x->txn : x->share[op->api], leader, &a->link);
    return true;
}

void coord_ask(struct node *n, enum coordinator_kind kind, struct coord_op *ops, int32_t count) {
    bool has_other_brokers = !coordinators_alone(n->coordinators);
    for (int32_t i = 0; i < count; i++) ops[i].may_be_forwarded = has_other_brokers;
    coord_submit(coordinators_get(n->coordinators, kind), ops, count);
}

/* ---- requests ---- */

static bool same_group(const struct coord_asked *a, const struct coord_asked *b) {
    const struct share_state_request *x = a->op->request, *y = b->op->request;
    return kstr_equal(x->group, y->group);
}

size_t coord_asked_take(struct gather_list *waiting, struct gather_list *taken, bool of_group) {
    struct gather_list left;
    struct hashmap keys;
    size_t n = 0;
    gather_list_init(&left);
    hashmap_init(&keys, 0); /* at most AT_ONCE of them: an attacker gains little from collisions */
    for (struct gathered *g; n < AT_ONCE && (g = gather_list_take(waiting));) {
        struct coord_asked *a = coord_asked_of(g);
        bool fits = !of_group || !n || same_group(coord_asked_of(taken->first), a);
        if (fits && !hashmap_get(&keys, a->key.s, (size_t)a->key.len)) {
            hashmap_put(&keys, a->key.s, (size_t)a->key.len, a);
            gather_list_add(taken, g);
            n++;
        } else {
            gather_list_add(&left, g);
        }
    }
    gather_list_append(&left, waiting);
    gather_list_append(waiting, &left);
    hashmap_free(&keys);
    return n;
}

void coord_asked_done(struct coord_asked *a, const void *response) {
    struct coord_op *op = a->op;
    free(a);
    coord_answer_forwarded(op, response);
}

/* ---- life ---- */

struct coord_asks *coord_asks_create(struct node *n, struct peers *p) {
    struct coord_asks *x = xcalloc(1, sizeof *x);
    int timeout_ms = (int)config_int(n->config, CFG_REQUEST_TIMEOUT_MS);
    *x = (struct coord_asks){.node = n, .txn = gather_create(p, &ask_txn_add, timeout_ms)};
    for (int i = 0; i < SHARE_STATE_APIS; i++)
        x->share[i] = gather_create(p, &ask_share_states[i], timeout_ms);
    return x;
}

bool coord_asks_idle(const struct coord_asks *x) {
    bool idle = gather_is_idle(x->txn);
    for (int i = 0; i < SHARE_STATE_APIS; i++) idle &= gather_is_idle(x->share[i]);
    return idle;
}

void coord_asks_destroy(struct coord_asks *x) {
    if (!x) return;
    gather_destroy(x->txn);
    for (int i = 0; i < SHARE_STATE_APIS; i++) gather_destroy(x->share[i]);
    free(x);
}
