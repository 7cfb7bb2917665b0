/* Differences are collected while an image is published, and sent to the controller afterwards. When it has
 * committed them, the next image has no difference left. One request is under way at a time; after a failed
 * one everything is compared again. */
#include "node/server/partitions/assignments.h"

#include <stdlib.h>
#include <string.h>

#include "api/assign_replicas_to_dirs.h"
#include "base/vec.h"
#include "base/arena.h"
#include "base/assert.h"
#include "base/container_of.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/loop.h"
#include "base/log.h"
#include "base/mem.h"
#include "kafka/config/config.h"
#include "kafka/features/version.h"
#include "kafka/wire/kerr.h"
#include "node/cluster/image/delta.h"
#include "node/cluster/image/local.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/server/control/control.h"
#include "node/server/control/node_dirs.h"
#include "node/server/control/to_controller.h"
#include "node/server/node.h"
#include "node/server/partitions/disk_failover.h"
#include "node/server/partitions/partitions.h"
#include "node/storage/log.h"

enum {
    RETRY_MS = 1000,
    GATHER_MS = 10 /* replicas that move come one by one, and each question is a commit */
};

struct assignment {
    struct uuid topic, dir;
    int32_t partition;
};

struct assignments {
    struct node *node;
    struct timer soon, retry;
    struct controller_call call;
    struct assign_replicas_to_dirs_request in;
    struct arena arena;             /* memory for the request */
    bool armed, under_way;          /* armed: soon */
    VEC(struct assignment) waiting; /* those with the same directory and topic are mostly adjacent */
};

static const struct uuid *directory_of(const struct node *n, const struct log *log) {
    for (int i = 0; i < n->dirs->logdirs_n; i++)
        if (n->dirs->logdirs[i] == log_dir(log)) return &n->dirs->directory_ids[i];
    return NULL;
}

static void add_assignment(struct assignments *a, const struct topic *t, int32_t index,
                           const struct uuid *dir) {
    vec_push(&a->waiting, (struct assignment){t->id, *dir, index});
}

static void send_after(struct assignments *a, int64_t ms) {
    if (!a->waiting.n || a->armed || a->under_way) return;
    a->armed = true;
    loop_timer_set(a->node->control->loop, &a->soon, clock_mono_ms() + ms);
}

static void check_partition(struct assignments *a, const struct topic *t, int32_t index,
                            const struct partition *p) {
    enum replica_missing why;
    int32_t place = 0;
    while (p && place < p->replicas_n && p->replicas[place] != a->node->id) place++;
    if (!p || place == p->replicas_n) return;
    struct replica *r = replicas_find_by_id(a->node->partitions->replicas, &t->id, index, &why);
    bool has_made_way = uuid_equal(&partition_directories(p)[place], &directory_lost);

    /* During a move the mover names the directory, but not LOST, nor the way back from there. */
    bool is_ours = r && (!r->moving || r->steps_aside || has_made_way);
    const struct uuid *dir = is_ours ? directory_of(a->node, r->log) : NULL;
    if (dir && r->steps_aside) dir = &directory_lost;
    if (r && disk_failover_is_needed(a->node, r, p, has_made_way)) dir = &directory_lost;
    if (dir && !uuid_is_zero(dir) && !uuid_equal(dir, &partition_directories(p)[place]))
        add_assignment(a, t, index, dir);
}

/* Apache Kafka's controller elects a replica whose directory is back only when it is told so a second
 * time. */
static void repeat_if_leaderless(struct assignments *a, const struct topic *t,
                                 const struct changed_partition *changed) {
    const struct partition *was = changed->before, *is = changed->after;
    if (!was || is->leader != NO_LEADER || was->replicas_n != is->replicas_n) return;
    for (int32_t i = 0; i < is->replicas_n; i++)
        if (is->replicas[i] == a->node->id && uuid_equal(&partition_directories(was)[i], &directory_lost) &&
            !directory_is_reserved(&partition_directories(is)[i]))
            add_assignment(a, t, changed->index, &partition_directories(is)[i]);
}

void assignments_look(struct assignments *a, const struct topic *t, int32_t index) {
    if (a->node->image->metadata_version < MV_3_7_IV2) return;
    check_partition(a, t, index, topic_partition(t, index));
    send_after(a, 0);
}

void assignments_load(struct assignments *a, const struct image *image) {
    if (image->metadata_version < MV_3_7_IV2) return;
    pmap_each (const struct topic, t, &image->topics_by_id)
        topic_each_local (i, t) check_partition(a, t, i, topic_partition(t, i));
    send_after(a, 0);
}

void assignments_apply(struct assignments *a, const struct image_delta *delta) {
    if (delta->after->metadata_version < MV_3_7_IV2) return;
    for (int32_t i = 0; i < delta->topics_n; i++) {
        struct topic_change *c = &delta->topics[i];
        vec_each (changed, &c->partitions) {
            check_partition(a, c->after, changed->index, changed->after);
            repeat_if_leaderless(a, c->after, changed);
        }
    }
    send_after(a, 0);
}

void assignments_tell(struct assignments *a, const struct topic *t, int32_t index, const struct uuid *dir) {
    add_assignment(a, t, index, dir);
    send_after(a, GATHER_MS);
}

/* ---- the question ---- */

static int by_place(const void *x, const void *y) {
    const struct assignment *a = x, *b = y;
    int c = memcmp(&a->dir, &b->dir, sizeof a->dir);
    if (!c) c = memcmp(&a->topic, &b->topic, sizeof a->topic);
    return c ? c : (a->partition > b->partition) - (a->partition < b->partition);
}

/* The request: directories, in them topics, in them partitions, of which each kind is one piece. */
static void fill_request(struct assignments *a) {
    struct arena *m = &a->arena;
    struct assign_replicas_to_dirs_request *r = &a->in;
    struct assign_replicas_to_dirs_request_directory_data *d = NULL;
    struct assign_replicas_to_dirs_request_topic_data *topics = arena_calloc(m, (size_t)a->waiting.n,
                                                                             sizeof *topics),
                                                      *t = NULL;
    struct assign_replicas_to_dirs_request_partition_data *partitions =
        arena_calloc(m, (size_t)a->waiting.n, sizeof *partitions);
    assign_replicas_to_dirs_request_init(r);
    r->broker_id = a->node->id;
    r->broker_epoch = a->node->broker_epoch;
    r->directories = arena_calloc(m, (size_t)a->node->dirs->logdirs_n + 1, sizeof *r->directories); /* LOST */
    qsort(a->waiting.at, (size_t)a->waiting.n, sizeof *a->waiting.at, by_place);
    for (int i = 0; i < a->waiting.n; i++) {
        const struct assignment *x = &a->waiting.at[i];
        if (i && !by_place(x - 1, x)) continue; /* it was reported again */
        bool other = !d || !uuid_equal(&d->id, &x->dir);
        if (other) {
            d = &r->directories[r->directories_n++];
            d->id = x->dir;
            d->topics = topics;
        }
        if (other || !uuid_equal(&t->topic_id, &x->topic)) {
            t = topics++;
            t->topic_id = x->topic;
            t->partitions = partitions;
            d->topics_n++;
        }
        partitions++->partition_index = x->partition;
        t->partitions_n++;
    }
}

static void send_request(struct assignments *a);

static void answered(struct controller_call *call, int err, const void *response) {
    struct assignments *a = container_of(call, struct assignments, call);
    const struct assign_replicas_to_dirs_response *p = response;
    a->under_way = false;
    if (err == OE_CLOSED) return;
    if (err || p->error_code) {
        LOG_LIMITED(LOG_WARN, "control",
                    "cannot report to the controller yet which directories hold replicas: %s",
                    err ? oerr_text(err) : kerr_name(p->error_code));
        loop_timer_set(a->node->control->loop, &a->retry, clock_mono_ms() + RETRY_MS);
    } else if (a->waiting.n)
        send_request(a);
}

static void send_request(struct assignments *a) {
    arena_reset(&a->arena);
    fill_request(a);
    a->waiting.n = 0;
    a->under_way = true;
    int64_t timeout_ms = config_int(a->node->config, CFG_REQUEST_TIMEOUT_MS);
    a->call = (struct controller_call){.key = API_ASSIGN_REPLICAS_TO_DIRS,
                                       .request = &a->in,
                                       .deadline_ms = clock_mono_ms() + timeout_ms,
                                       .done = answered};
    to_controller_ask(a->node->control->to, &a->call);
}

static void on_soon(struct timer *t) {
    struct assignments *a = container_of(t, struct assignments, soon);
    a->armed = false;
    if (a->waiting.n && !a->under_way) send_request(a);
}

static void on_retry(struct timer *t) {
    struct assignments *a = container_of(t, struct assignments, retry);
    if (a->under_way) { /* what the one before it had asked is still to be reported */
        loop_timer_set(a->node->control->loop, t, clock_mono_ms() + RETRY_MS);
        return;
    }
    a->waiting.n = 0;
    assignments_load(a, a->node->image);
}

struct assignments *assignments_create(struct node *n) {
    struct assignments *a = xcalloc(1, sizeof *a);
    a->node = n;
    a->soon.on_due = on_soon;
    a->retry.on_due = on_retry;
    arena_init(&a->arena, SIZE_MAX / 2);
    return a;
}

void assignments_destroy(struct assignments *a) {
    if (!a) return;
    ASSERT(!a->under_way);
    arena_free(&a->arena);
    vec_free(&a->waiting);
    free(a);
}
