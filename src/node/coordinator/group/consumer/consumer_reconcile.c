/* Brings a member from its current partitions to its target. First it gives up partitions that are no longer
 * its own (and says so); then it gets those that others have given up. It moves to the target's epoch as soon
 * as it has nothing left to give up.
 *
 *            has to give up                      gave up
 *   Stable ─────────────────▶ UnrevokedPartitions ───────▶ Stable, or UnreleasedPartitions
 *      └──── others still have what it should get ────▶ UnreleasedPartitions ──▶ Stable
 *
 * Invariant: a member gets a partition only if no other member has it or must still give it up
 * (consumer_partition_epoch is -1), or if the member itself was about to give it up. Source:
 * CurrentAssignmentBuilder, GroupMetadataManager.maybeReconcile. */
#include "base/assert.h"
#include "kafka/wire/kerr.h"
#include "node/cluster/image/image.h"
#include "node/coordinator/group/consumer/consumer_step.h"

struct reconcile {
    struct consumer_step *st;
    struct consumer_member *m; /* &st->now */
    int32_t target_epoch;
    const struct assigned *target;
};

static bool is_subscribed(const struct reconcile *r, const struct uuid *id) {
    const struct topic *t = r->st->s->image ? image_topic_by_id(r->st->s->image, id) : NULL;
    if (!t) return false;

    struct kstr name = {t->name, t->name_len};
    if (names_has(&r->m->m.topics, name)) return true;
    const struct resolved *regex = consumer_has_regex(r->m) ? consumer_resolved(r->st->c, r->m->regex) : NULL;
    return regex && names_has(&regex->topics, name);
}

/* Does the member still own one of these partitions? If its request does not say, it may. */
static bool still_owns_any(const struct consumer_step *st, const struct assigned *a) {
    if (!st->owned_known) return true;

    for (int32_t t = 0; t < assigned_topics(st->owned); t++) {
        const struct assigned_topic *of = assigned_topic(a, &st->owned->topics[t].id);
        for (int32_t i = 0; of && i < st->owned->topics[t].n; i++)
            if (assigned_topic_get(of, st->owned->topics[t].partitions[i])) return true;
    }
    return false;
}

static void set_member_epoch(struct consumer_member *m, int32_t epoch) {
    m->m.previous_epoch = m->m.epoch;
    m->m.epoch = epoch;
}

static struct assigned *finish_assignment(struct reconcile *r, struct assigned_builder *b) {
    struct assigned *a = assigned_finish(b, false);
    if (b->failed) consumer_fail(r->st, KERR_UNKNOWN_SERVER_ERROR, "The assignment is too large.");
    return a;
}

static int64_t count_partitions(const struct assigned *a) { return a ? a->partitions_n : 0; }

/* Is every partition that the member had either kept or given up? One that is in neither set could go to
 * another member while this one still works on it. */
static bool is_split(const struct assigned_builder *keep, const struct assigned_builder *give, int64_t had) {
    return keep->failed || give->failed || (int64_t)keep->n + give->n == had;
}

/* Revokes the topics that the member has unsubscribed from, without waiting for a new target. For a member
 * that is at the target's epoch, or still has other partitions to give up. */
static void drop_unsubscribed(struct reconcile *r) {
    struct consumer_member *m = r->m;
    struct assigned_builder keep = assigned_begin(&r->st->s->scratch), give = keep;
    bool changed = false;

    assigned_add_all(&give, m->revoking);
    for (int32_t t = 0; t < assigned_topics(m->assigned); t++) {
        const struct assigned_topic *of = &m->assigned->topics[t];
        bool wanted = is_subscribed(r, &of->id);
        changed |= !wanted;
        assigned_add_topic(wanted ? &keep : &give, &of->id, of->partitions, of->n, of->epochs, 0);
    }
    if (!changed) return;
    ASSERT(is_split(&keep, &give, count_partitions(m->assigned) + count_partitions(m->revoking)));

    struct assigned *assigned = finish_assignment(r, &keep), *revoking = finish_assignment(r, &give);
    m->assigned = assigned;
    set_member_epoch(m, m->m.epoch);

    if (!revoking || !still_owns_any(r->st, revoking)) return;
    m->m.state = MEMBER_UNREVOKED;
    m->revoking = revoking;
}

/* Parts of the difference between what a member has and its target. */
struct difference {
    struct assigned_builder keep, give, get;
    bool unreleased; /* some of the target is still with others */
};

/* Sorts the target's partitions that the member lacks: free ones, and those that others still have. */
static void split_target_topic(struct reconcile *r, struct difference *d,
                               const struct assigned_topic *target) {
    const struct assigned_topic *has = assigned_topic(r->m->assigned, &target->id);
    const struct assigned_topic *giving = assigned_topic(r->m->revoking, &target->id);
    if (!is_subscribed(r, &target->id)) return;

    for (int32_t i = 0; i < target->n; i++) {
        int32_t p = target->partitions[i];
        if (assigned_topic_get(has, p)) continue;

        bool has_owner = consumer_partition_epoch(r->st->c, &target->id, p) != -1;
        if (has_owner && !assigned_topic_get(giving, p))
            d->unreleased = true;
        else
            assigned_add(&d->get, &target->id, p, r->target_epoch);
    }
}

/* Sorts the partitions that the member has into those that it keeps and those that it gives up. */
static void split_current_topic(struct reconcile *r, struct difference *d, const struct assigned_topic *has) {
    bool wanted = is_subscribed(r, &has->id);
    const struct assigned_topic *target = wanted ? assigned_topic(r->target, &has->id) : NULL;

    for (int32_t i = 0; i < has->n; i++) {
        struct assigned_builder *to = assigned_topic_get(target, has->partitions[i]) ? &d->keep : &d->give;
        assigned_add(to, &has->id, has->partitions[i], has->epochs[i]);
    }
}

/* member_epoch: the epoch at which the member stays if it must give up partitions first. */
static void step_toward_target(struct reconcile *r, int32_t member_epoch) {
    struct consumer_member *m = r->m;
    struct assigned_builder empty = assigned_begin(&r->st->s->scratch);
    struct difference d = {.keep = empty, .give = empty, .get = empty};

    for (int32_t t = 0; t < assigned_topics(m->assigned); t++)
        split_current_topic(r, &d, &m->assigned->topics[t]);
    ASSERT(is_split(&d.keep, &d.give, count_partitions(m->assigned)));
    for (int32_t t = 0; t < assigned_topics(r->target); t++) split_target_topic(r, &d, &r->target->topics[t]);

    /* It gets nothing new while it still works on a partition that it must give up. */
    struct assigned *give = finish_assignment(r, &d.give);
    if (give && still_owns_any(r->st, give)) {
        m->assigned = finish_assignment(r, &d.keep);
        m->revoking = give;
        m->m.state = MEMBER_UNREVOKED;
        set_member_epoch(m, member_epoch);
        return;
    }

    /* It gets the partitions that are free, and the target's epoch even if others are not free yet. */
    for (uint32_t i = 0; i < d.get.n; i++)
        assigned_add(&d.keep, &d.get.items[i].id, d.get.items[i].partition, d.get.items[i].epoch);
    d.keep.failed |= d.get.failed;
    m->assigned = finish_assignment(r, &d.keep);
    m->revoking = NULL;
    m->m.state = d.unreleased ? MEMBER_UNRELEASED : MEMBER_STABLE;
    set_member_epoch(m, r->target_epoch);
}

static void reconcile_member(struct reconcile *r, bool subscription_changed) {
    struct consumer_member *m = r->m;
    switch (m->m.state) {
    case MEMBER_STABLE:
        if (m->m.epoch != r->target_epoch)
            step_toward_target(r, m->m.epoch);
        else if (subscription_changed)
            drop_unsubscribed(r);
        return;
    case MEMBER_UNREVOKED:
        if (!still_owns_any(r->st, m->revoking))
            step_toward_target(r, m->m.epoch);
        else if (subscription_changed)
            drop_unsubscribed(r);
        return;
    case MEMBER_UNRELEASED: step_toward_target(r, m->m.epoch); return;
    case MEMBER_UNKNOWN: /* a state that a newer coordinator wrote: the member must start over */
        if (r->st->owned_known && !r->st->owned)
            step_toward_target(r, r->target_epoch);
        else
            consumer_fail(r->st, KERR_FENCED_MEMBER_EPOCH,
                          "The consumer group member is in a unknown state. The member must abandon all its "
                          "partitions and rejoin.");
        return;
    }
}

void consumer_step_reconcile(struct consumer_step *st, int32_t target_epoch, const struct assigned *target,
                             bool subscription_changed) {
    struct reconcile r = {.st = st, .m = &st->now, .target_epoch = target_epoch, .target = target};
    if (!subscription_changed && member_reconciled(&st->now.m, target_epoch)) return;

    struct consumer_member before = st->now;
    ASSERT(!st->error);
    reconcile_member(&r, subscription_changed);
    if (st->error || consumer_member_equal(&before, &st->now)) return;

    ASSERT(st->now.m.epoch == before.m.epoch || st->now.m.epoch == target_epoch);
    ASSERT(st->now.m.previous_epoch == before.m.epoch); /* the member may not hear of the new one */
    ASSERT(st->now.m.state != MEMBER_UNREVOKED || st->now.revoking); /* or it is fenced for nothing */
    record_consumer_current(st->s, st->c->m.id, &st->now);

    /* A member is fenced if it does not give up its partitions in time. Classic ones have other timers. */
    if (st->now.classic) return;
    if (st->now.m.state == MEMBER_UNREVOKED)
        modern_timer_set(st->s, st->c->m.id, st->now.m.id, MEMBER_REBALANCE, st->now.rebalance_timeout_ms,
                         st->now.m.epoch);
    else
        modern_timer_cancel(st->s, st->c->m.id, st->now.m.id, MEMBER_REBALANCE);
}
