/* Acknowledgements of share consumers (share_ack.h), for share_fetch.c and share_acknowledge.c. Each
 * partition's acknowledgements are checked and applied to the share partition under its lock; the last of the
 * writes that this causes resumes the request. */
#include "node/server/share_fetch/share_ack.h"

#include "api/share_acknowledge.h"
#include "api/share_fetch.h"
#include "base/assert.h"
#include "base/pending.h"
#include "kafka/wire/kerr.h"
#include "node/cluster/image/image.h"
#include "node/server/network/measure.h"
#include "node/server/network/net.h"
#include "node/server/network/security/rights.h"
#include "node/server/share_fetch/shares.h"

enum { LARGE_REQUEST = 256 << 10 }; /* bytes of its arena; checking it would hold up the loop */

struct kstr share_ack_message(const struct share_ack *a) {
    return kstr_of(a->why);
}

/* An empty list of acknowledgements is answered only beside one that is not. */
bool share_ack_shown(const struct share_ack *a) { return a->error || a->batches_n || a->all->asked; }

static void one_less(struct share_acks *a) {
    if (pending_settle(&a->left)) request_resume(a->request, a->finish);
}

static void on_written(void *arg, int16_t error) { /* any thread */
    struct share_ack *ack = arg;
    ack->error = error;
    if (error) ack->why = kerr_message(error);
    one_less(ack->all);
}

static bool valid(const struct share_acks *a, const struct share_acknowledgement *b, int64_t previous_last) {
    int highest = a->renew_known ? SHARE_RENEW : SHARE_REJECT;
    if (b->first > b->last || b->first < previous_last || b->types_n <= 0) return false;
    if (b->types_n > 1 && b->last - b->first != b->types_n - 1) return false;
    for (int32_t i = 0; i < b->types_n; i++)
        if (b->types[i] < 0 || b->types[i] > highest || (b->types[i] == SHARE_RENEW && !a->renew))
            return false;
    return true;
}

static int16_t check(const struct share_acks *a, const struct share_ack *ack, int16_t denied) {
    const struct image *image = request_image(a->request);
    const struct topic *t = image_topic_by_id(image, &ack->topic);
    int64_t last = -1;
    if (!t) return KERR_UNKNOWN_TOPIC_ID;
    for (int32_t i = 0; i < ack->batches_n; last = ack->batches[i++].last)
        if (!valid(a, &ack->batches[i], last)) return KERR_INVALID_REQUEST;
    if (denied) return denied;
    return topic_partition(t, ack->index) ? KERR_NONE : KERR_UNKNOWN_TOPIC_OR_PARTITION;
}

/* A share partition that is not active has no records to acknowledge. */
static int16_t apply(struct share_acks *a, struct share_ack *ack, struct shared_partition *p,
                     struct share_write *w) {
    struct share_settings *s = &a->settings;
    if (p->state != SHARED_ACTIVE) {
        ack->why = "there are no such records in flight";
        return KERR_INVALID_RECORD_STATE;
    }
    shared_configure(p, s);
    return share_partition_acknowledge(p->core, a->member, ack->batches, (size_t)ack->batches_n, &s->limits,
                                       shares_now(), w, &ack->why);
}

/* False: it would hold up the loop, and nothing was done. */
static bool acknowledge(struct share_acks *a, struct share_ack *ack, int16_t denied, bool on_loop) {
    struct share_write w;
    ack->error = check(a, ack, denied);
    if (ack->error || !ack->batches_n) {
        one_less(a);
        return true;
    }

    a->asked = true;
    struct shared_partition *p = shares_get(a->request->node->shares, a->group, &ack->topic, ack->index);
    if (!p) {
        ack->error = KERR_UNKNOWN_TOPIC_OR_PARTITION;
        ack->why = kerr_message(KERR_UNKNOWN_TOPIC_OR_PARTITION);
        one_less(a);
        return true;
    }

    shared_lock(p);
    bool takes_job = on_loop && shared_is_large(p);
    if (!takes_job) ack->error = apply(a, ack, p, &w);
    if (ack->error) {
        one_less(a);
    } else if (!takes_job) {
        shared_arm(p);
        shared_write(p, &w, on_written, ack);
    }
    shared_unlock(p);
    shared_unref(p);
    return !takes_job;
}

static void measure_types(struct measures *m, const struct share_ack *a) {
    for (int32_t i = 0; i < a->batches_n; i++)
        for (int32_t j = 0; j < a->batches[i].types_n; j++) {
            int8_t type = a->batches[i].types[j];
            if (type >= 0 && type < SHARE_ACKNOWLEDGE_TYPES) counter_add(&m->acknowledged_as[type], 1);
        }
}

/* By topics. */
void share_acks_measure(const struct share_acks *a) {
    struct measures *m = a->request->net->measures;
    bool failed = false;
    if (!m) return;
    for (int32_t i = 0; i < a->n; i++) {
        const struct share_ack *ack = &a->acks[i];
        bool last = i + 1 == a->n || !uuid_equal(&ack->topic, &a->acks[i + 1].topic);
        failed |= ack->error != 0;
        if (!ack->error) measure_types(m, ack);
        if (!last) continue;
        counter_add(&m->share_acknowledged, 1);
        counter_add(&m->share_acknowledge_failed, failed);
        failed = false;
    }
}

bool share_acks_reserve(struct share_acks *a, size_t n) {
    a->acks = request_array(a->request, n, sizeof *a->acks);
    return a->acks;
}

#define SAME_FIELDS(batch)                                                                                   \
    _Static_assert(sizeof(struct batch) == sizeof(struct share_acknowledgement) &&                           \
                       offsetof(struct batch, acknowledge_types) ==                                          \
                           offsetof(struct share_acknowledgement, types),                                    \
                   "the same fields")
SAME_FIELDS(share_fetch_request_acknowledgement_batch);
SAME_FIELDS(share_acknowledge_request_acknowledgement_batch);

void share_acks_add(struct share_acks *a, const struct uuid *topic, int32_t index,
                    const struct share_acknowledgement *batches, int32_t n) {
    a->acks[a->n++] =
        (struct share_ack){.topic = *topic, .index = index, .batches = batches, .batches_n = n, .all = a};
}

/* False: the loop has left the rest to a job. */
static bool apply_rest(struct share_acks *a, bool on_loop) {
    int16_t denied = KERR_NONE;
    for (int32_t first = a->next; a->next < a->n; a->next++) {
        struct share_ack *ack = &a->acks[a->next];
        if (a->next == first || !uuid_equal(&ack->topic, &ack[-1].topic))
            denied = rights_on_topic(a->request, ACL_READ, &ack->topic, KSTR_NULL, 1);
        if (!acknowledge(a, ack, denied, on_loop)) return false;
    }
    return true;
}

static void apply_in_job(struct request *r) { apply_rest(r->state, false); }

static void on_applied(struct request *r) {
    struct share_acks *a = r->state;
    one_less(a);
    if (a->applied) a->applied(r);
}

void share_acks_begin(struct share_acks *a, void (*applied)(struct request *r),
                      void (*finish)(struct request *r)) {
    struct request *r = a->request;
    ASSERT(r->state == a);
    a->applied = applied;
    a->finish = finish;
    atomic_init(&a->left, a->n + 1);

    if (r->arena.used < LARGE_REQUEST && apply_rest(a, true))
        on_applied(r);
    else
        request_run_job(r, NULL, apply_in_job, on_applied);
}
