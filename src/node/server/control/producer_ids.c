/* Holds the block in use and the next one, which is requested before the first is used up. One request to the
 * controller is under way at a time; clients' requests that find no id left wait for its answer. */
#include "node/server/control/producer_ids.h"

#include <stdlib.h>

#include "api/allocate_producer_ids.h"
#include "base/container_of.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/thread.h"
#include "base/log.h"
#include "base/mem.h"
#include "kafka/link/state.h"
#include "kafka/wire/kerr.h"
#include "node/cluster/image/delta.h"
#include "node/cluster/image/links.h"
#include "node/server/control/node_dirs.h"
#include "node/server/control/to_controller.h"
#include "node/server/network/request.h"
#include "node/server/node.h"
#include "node/storage/producers/shared_ids.h"

enum {
    SHORT = 100, /* ids that are left when the next block is asked for */
    /* without a controller: waiting requests are answered then, and their clients ask again */
    TIMEOUT_MS = 5000
};

/* A request that waits for a block. */
struct waiting {
    struct waiting *next;
    struct request *request;
    void (*then)(struct request *r, int64_t id); /* one of the two */
    void (*ready)(struct request *r);
    void *state; /* the handler's, put back before `then` */
    bool failed; /* the controller gave none */
};

struct producer_ids {
    struct mutex lock;             /* guards everything but the request to the controller */
    int64_t next, end;             /* the ids that are left in the current block */
    int64_t after_next, after_end; /* the ids of the next block */
    int64_t lowest;                /* ids below it may be another cluster's, too */
    bool asking;
    struct waiting *waiting;
    struct controller_call call;
    struct allocate_producer_ids_request in;
    struct node *node;
    bool has_seen_delta; /* control thread */
};

struct producer_ids *producer_ids_create(struct node *n) {
    struct producer_ids *p = xcalloc(1, sizeof *p);
    mutex_init(&p->lock);
    p->node = n;
    return p;
}

void producer_ids_destroy(struct producer_ids *p) {
    mutex_destroy(&p->lock);
    free(p);
}

/* With the lock held. */
static void add_block(struct producer_ids *p, const struct allocate_producer_ids_response *block) {
    if (block->producer_id_len <= 0 || block->producer_id_start < p->lowest) return;
    int64_t first = block->producer_id_start, end = first + block->producer_id_len;
    if (p->next == p->end) {
        p->next = first;
        p->end = end;
    } else {
        p->after_next = first;
        p->after_end = end;
    }
}

static void on_block(struct request *r);

static void on_answer(struct controller_call *call, int err, const void *response) { /* control thread */
    struct producer_ids *p = container_of(call, struct producer_ids, call);
    const struct allocate_producer_ids_response *out = response;
    bool refused = !err && out->error_code;
    if (err || refused)
        LOG_LIMITED(LOG_WARN, "control", "cannot get producer ids from the controller: %s",
                    refused ? kerr_name(out->error_code) : oerr_text(err));
    mutex_lock(&p->lock);
    if (!err && !refused) add_block(p, out);
    struct waiting *all = p->waiting;
    p->waiting = NULL;
    p->asking = false;
    mutex_unlock(&p->lock);
    for (struct waiting *w = all, *next; w; w = next) {
        next = w->next;
        w->failed = err || refused;
        request_resume(w->request, on_block);
    }
}

/* With the lock held. */
static void request_block(struct producer_ids *p) {
    if (p->asking) return;
    p->asking = true;
    allocate_producer_ids_request_init(&p->in);
    p->in.broker_id = p->node->id;
    p->in.broker_epoch = p->node->broker_epoch;
    p->call = (struct controller_call){.key = API_ALLOCATE_PRODUCER_IDS,
                                       .request = &p->in,
                                       .deadline_ms = clock_mono_ms() + TIMEOUT_MS,
                                       .done = on_answer};
    to_controller_send(p->node, &p->call);
}

/* With the lock held. −1: there is none. */
static int64_t take_next_id(struct producer_ids *p) {
    if (p->next == p->end) {
        p->next = p->after_next;
        p->end = p->after_end;
        p->after_next = p->after_end = 0;
    }
    int64_t id = p->next < p->end ? p->next++ : -1;
    if (p->end - p->next < SHORT && p->after_next == p->after_end) request_block(p);
    return id;
}

int64_t producer_ids_take(struct node *n) {
    struct producer_ids *p = n->producer_ids;
    mutex_lock(&p->lock);
    int64_t id = take_next_id(p);
    mutex_unlock(&p->lock);
    return id;
}

/* With the lock held. */
static void wait_for_block(struct producer_ids *p, struct request *r, const struct waiting *how) {
    struct waiting *w = request_alloc(r, sizeof *w);
    *w = *how;
    w->request = r;
    w->state = r->state;
    w->next = p->waiting;
    r->state = w;
    p->waiting = w;
    request_block(p);
}

/* The block has come, or none does. More may have waited than it has ids. */
static void on_block(struct request *r) {
    const struct waiting *w = r->state;
    r->state = w->state;
    if (w->ready)
        w->ready(r);
    else if (w->failed)
        w->then(r, -1);
    else
        producer_ids_next(r, w->then);
}

void producer_ids_next(struct request *r, void (*then)(struct request *r, int64_t id)) {
    struct producer_ids *p = r->node->producer_ids;
    mutex_lock(&p->lock);
    int64_t id = take_next_id(p);
    if (id < 0) wait_for_block(p, r, &(struct waiting){.then = then});
    mutex_unlock(&p->lock);
    if (id >= 0) then(r, id);
}

void producer_ids_ensure(struct request *r, void (*then)(struct request *r)) {
    struct producer_ids *p = r->node->producer_ids;
    mutex_lock(&p->lock);
    bool any = p->next < p->end || p->after_next < p->after_end;
    if (!any) wait_for_block(p, r, &(struct waiting){.ready = then});
    mutex_unlock(&p->lock);
    if (any) then(r);
}

static bool is_mirror(const struct image *image, const char *topic) {
    const char *value = image_config(image, CONFIG_TOPIC, topic, MIRROR_KEY);
    return value && mirror_state_is_mirror(mirror_config_parse(value).state);
}

static bool ends_a_mirror(const struct image_delta *delta) {
    for (int32_t i = 0; i < delta->configs_n; i++) {
        const struct config_change *c = &delta->configs[i];
        if (c->type != CONFIG_TOPIC) continue;
        if (is_mirror(delta->before, c->resource) && !is_mirror(delta->after, c->resource)) return true;
    }
    return false;
}

static bool was_mirror(const struct topic *t) {
    const struct partition *first = t ? topic_partition(t, 0) : NULL;
    return first && era_of(first->leader_epoch);
}

/* is_first: what the node has loaded at its start was in no delta. */
static bool shows_another_cluster(const struct image_delta *delta, bool is_first) {
    for (int32_t i = 0; i < delta->topics_n; i++)
        if (was_mirror(delta->topics[i].after)) return true;
    if (is_first)
        pmap_each (const struct topic, t, &delta->after->topics_by_id)
            if (was_mirror(t)) return true;

    int32_t links;
    image_link_entries(delta->after, &links);
    return links > 0;
}

/* A block that is on its way may have been allocated before the end, so add_block checks it, too. */
void producer_ids_apply(struct producer_ids *p, const struct image_delta *delta) {
    const struct node_dirs *dirs = p->node->dirs;
    if (shows_another_cluster(delta, !p->has_seen_delta))
        for (int i = 0; i < dirs->logdirs_n; i++) logdir_expect_shared_ids(dirs->logdirs[i]);
    p->has_seen_delta = true;
    if (!ends_a_mirror(delta)) return;

    mutex_lock(&p->lock);
    p->lowest = delta->after->next_producer_id;
    if (p->next < p->lowest) p->next = p->end;
    if (p->after_next < p->lowest) p->after_next = p->after_end;
    mutex_unlock(&p->lock);
}
