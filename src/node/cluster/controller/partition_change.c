/* See partition_change.h.
 *
 * A broker that leaves the in-sync set stays eligible (KIP-966) while that set is smaller than
 * min.insync.replicas. A leader must be in the in-sync set or, if that is empty, eligible; and it must be
 * acceptable: active, with its directory online. If no replica is left, there is no leader, and the last one
 * is remembered. It may return, even after a crash, as the only choice, which counts as unclean. The rules
 * are of docs/replication.md; comments mark where we are stricter than the
 * reference. */
#include "node/cluster/controller/partition_change.h"

#include "base/assert.h"
#include "base/log.h"
#include "kafka/features/version.h"

#include <stdlib.h>
#include <string.h>

static bool same(struct broker_ids a, const int32_t *v, int32_t n) {
    return a.n == n && (n == 0 || memcmp(a.v, v, (size_t)n * sizeof *v) == 0);
}

static struct broker_ids ids_room(struct arena *a, int32_t n) {
    struct broker_ids l = {arena_alloc(a, (size_t)(n + 1) * sizeof(int32_t)), 0};
    ASSERT(l.v);
    return l;
}

bool broker_ids_have(struct broker_ids l, int32_t id) {
    for (int32_t i = 0; i < l.n; i++)
        if (l.v[i] == id) return true;
    return false;
}

static struct broker_ids pick(struct arena *a, struct broker_ids from, struct broker_ids by, bool have) {
    struct broker_ids l = ids_room(a, from.n);
    for (int32_t i = 0; i < from.n; i++)
        if (broker_ids_have(by, from.v[i]) == have) l.v[l.n++] = from.v[i];
    return l;
}

struct broker_ids broker_ids_without(struct arena *a, struct broker_ids l, struct broker_ids gone) {
    return pick(a, l, gone, false);
}

struct broker_ids broker_ids_within(struct arena *a, struct broker_ids l, struct broker_ids kept) {
    return pick(a, l, kept, true);
}

struct broker_ids broker_ids_one(struct arena *a, int32_t id) {
    struct broker_ids l = ids_room(a, 1);
    l.v[l.n++] = id;
    return l;
}

/* ---- what the topic wants ---- */

/* Partitions of a topic come one after another, so the answer is kept for the next. min.insync.replicas
 * counts as far as the first partition has replicas (getTopicEffectiveMinIsr). */
static void know_rules(struct controller *c, const struct topic *t) {
    if (c->rules.topic == t) return;
    const char *min = topic_config(c, t, "min.insync.replicas");
    const char *unclean = topic_config(c, t, "unclean.leader.election.enable");
    const struct partition *first = topic_partition(t, 0);
    c->rules.topic = t;
    c->rules.min_isr = min ? (int32_t)strtol(min, NULL, 10) : c->config.default_min_isr;
    if (first && first->replicas_n < c->rules.min_isr) c->rules.min_isr = first->replicas_n;
    c->rules.unclean = unclean ? strcmp(unclean, "true") == 0 : c->config.unclean_election;
}

bool unclean_election_allowed(struct controller *c, const struct topic *t) {
    know_rules(c, t);
    return c->rules.unclean;
}

void partition_change_init(struct partition_change *x, struct controller *c, const struct topic *t,
                           int32_t index, struct record_list *records) {
    const struct partition *p = topic_partition(t, index);
    ASSERT(p);
    know_rules(c, t);
    *x = (struct partition_change){.image = c->image,
                                   .topic = t,
                                   .p = p,
                                   .index = index,
                                   .remove = NO_LEADER,
                                   .add = NO_LEADER,
                                   .unclean = NO_LEADER,
                                   .min_isr = c->rules.min_isr,
                                   .elr_on = image_feature(c->image, ELR_VERSION) > 0,
                                   .recovery = p->leader_recovery_state,
                                   .isr = broker_ids_of(p->isr, p->isr_n),
                                   .elr = broker_ids_of(p->elr, p->elr_n),
                                   .replicas = broker_ids_of(p->replicas, p->replicas_n),
                                   .adding = broker_ids_of(p->adding, p->adding_n),
                                   .removing = broker_ids_of(p->removing, p->removing_n),
                                   .moved = NO_LEADER,
                                   .arena = &records->arena};
}

/* ---- who leads ---- */

bool uuids_have(const struct uuid *v, int32_t n, const struct uuid *u) {
    for (int32_t i = 0; i < n; i++)
        if (uuid_equal(&v[i], u)) return true;
    return false;
}

bool directory_online(const struct image *image, const struct partition *p, int32_t id) {
    const struct broker *b = image_broker(image, id);
    for (int32_t i = 0; b && i < p->replicas_n; i++)
        if (p->replicas[i] == id) return broker_has_dir(b, &p->directories[i]);
    return false;
}

/* R-155, **stricter**: if there is no leader, the directory in which the replica appears counts, not the
 * former one. */
static bool acceptable(const struct partition_change *x, int32_t id) {
    if (id == x->remove || id == x->unclean) return false;
    if (id != x->add && !broker_is_active(x->image, id)) return false;
    if (id == x->moved && x->p->leader == NO_LEADER)
        return broker_has_dir(image_broker(x->image, id), &x->moved_to);
    return directory_online(x->image, x->p,
                            id); /* as it is now, also when the replica moves with this change */
}

static bool may_lead(const struct partition_change *x, int32_t id) {
    bool candidate = broker_ids_have(x->isr, id) || (x->isr.n == 0 && broker_ids_have(x->elr, id));
    return candidate && acceptable(x, id);
}

static int32_t elect(const struct partition_change *x, bool *unclean) {
    const struct partition *p = x->p;
    *unclean = false;
    if (x->election == ELECTION_PREFERRED && x->replicas.n > 0 && may_lead(x, x->replicas.v[0]))
        return x->replicas.v[0];                  /* */
    if (may_lead(x, p->leader)) return p->leader; /* */
    for (int32_t i = 0; i < x->replicas.n; i++)
        if (may_lead(x, x->replicas.v[i])) return x->replicas.v[i];
    *unclean = true;
    if (x->elr_on && x->elr.n == 0 && x->isr.n == 0 && p->last_known_elr_n == 1 &&
        acceptable(x, p->last_known_elr[0]))
        return p->last_known_elr[0];                                               /* */
    for (int32_t i = 0; x->election == ELECTION_UNCLEAN && i < x->replicas.n; i++) /* */
        if (acceptable(x, x->replicas.v[i])) return x->replicas.v[i];
    *unclean = false;
    return NO_LEADER;
}

static int by_id(const void *a, const void *b) {
    int32_t x = *(const int32_t *)a, y = *(const int32_t *)b;
    return (x > y) - (x < y);
}

/* the members that were in sync or eligible, are not in sync any more, and did not crash, while too
 * few are in sync. **Stricter**: the reference also keeps members that are no longer replicas, which R-121
 * forbids. */
static void target_elr(struct partition_change *x) {
    const struct partition *p = x->p;
    if (!x->elr_on) return;
    x->elr = ids_room(x->arena, p->elr_n + p->isr_n);
    if (x->isr.n >= x->min_isr) return;
    for (int32_t i = 0; i < p->elr_n + p->isr_n; i++) {
        int32_t id = i < p->elr_n ? p->elr[i] : p->isr[i - p->elr_n];
        if (!broker_ids_have(x->isr, id) && !broker_ids_have(x->elr, id) && id != x->unclean &&
            broker_ids_have(x->replicas, id))
            x->elr.v[x->elr.n++] = id;
    }
    qsort(x->elr.v, (size_t)x->elr.n, sizeof(int32_t), by_id);
}

/* Sets the leader in the record when it changes. */
static void set_leader(struct partition_change *x, struct partition_change_record *rec) {
    bool unclean;
    int32_t leader = elect(x, &unclean);
    if (leader == x->p->leader) return;
    if (broker_ids_have(x->elr, leader)) {
        x->isr = broker_ids_one(x->arena, leader);
        x->elr = broker_ids_without(x->arena, x->elr, x->isr);
        if (x->min_isr <= 1) x->elr.n = 0; /* it is enough alone, and the others will fall behind */
    }
    rec->leader = leader;
    if (!unclean) return;
    rec->isr = broker_ids_one(x->arena, leader).v;
    rec->isr_n = 1;
    if (x->p->leader_recovery_state != RECOVERING) rec->leader_recovery_state = RECOVERING;
}

/* The last leader is remembered when the partition loses it, and forgotten when there is one again. */
static void set_last_leader(const struct partition_change *x, struct partition_change_record *rec) {
    if (!x->elr_on) return;
    if (rec->leader == NO_LEADER && x->p->leader != NO_LEADER && x->p->last_known_elr_n == 0) {
        rec->last_known_elr = broker_ids_one(x->arena, x->p->leader).v;
        rec->last_known_elr_n = 1;
    } else if (rec->leader >= 0 && x->p->last_known_elr_n > 0) {
        rec->last_known_elr = NULL;
        rec->last_known_elr_n = 0;
    }
}

/* ---- who the replicas are ---- */

static bool all_in(struct broker_ids some, struct broker_ids all) {
    for (int32_t i = 0; i < some.n; i++)
        if (!broker_ids_have(all, some.v[i])) return false;
    return true;
}

/* a reassignment has reached its goal when all added replicas are in sync, at least one replica
 * in sync remains, and, if the number of replicas shrinks, all remaining ones are in sync. **Stricter**: it
 * also waits if the remaining ones in sync would be fewer than min.insync.replicas, and fewer than now
 * (R-143). */
static void end_reassignment(struct partition_change *x) {
    if (x->adding.n == 0 && x->removing.n == 0) return;
    struct broker_ids isr = broker_ids_without(x->arena, x->isr, x->removing);
    struct broker_ids left = broker_ids_without(x->arena, x->replicas, x->removing);
    int32_t enough = x->min_isr < left.n ? x->min_isr : left.n;
    if (x->removing.n > 0 && (isr.n == 0 || left.n == 0)) return;
    if (!all_in(x->adding, isr) || (x->adding.n < x->removing.n && !all_in(left, isr))) return;
    if (isr.n < enough && isr.n < x->isr.n) return;
    x->isr = isr;
    x->replicas = left;
    x->adding.n = x->removing.n = 0;
}

/* The directory of each replica: as it was, or the default of the new one. */
static void set_directories(const struct partition_change *x, struct partition_change_record *rec) {
    const struct partition *p = x->p;
    if (x->moved == NO_LEADER && same(x->replicas, p->replicas, p->replicas_n)) return;
    struct uuid *dirs = arena_alloc(x->arena, (size_t)(x->replicas.n + 1) * sizeof *dirs);
    ASSERT(dirs);
    bool changed = x->replicas.n != p->replicas_n;
    for (int32_t i = 0; i < x->replicas.n; i++) {
        int32_t was = 0, id = x->replicas.v[i];
        while (was < p->replicas_n && p->replicas[was] != id) was++;
        dirs[i] = id == x->moved        ? x->moved_to
                  : was < p->replicas_n ? p->directories[was]
                                        : broker_default_dir(x->image, id);
        changed |= i < p->replicas_n && !uuid_equal(&dirs[i], &p->directories[i]);
    }
    if (!changed) return;
    rec->directories = dirs;
    rec->directories_n = x->replicas.n;
}

static void set_assignment(const struct partition_change *x, struct partition_change_record *rec) {
    const struct partition *p = x->p;
    if (x->replicas.n > 0 && x->image->metadata_version >= MV_3_7_IV2) set_directories(x, rec);
    if (x->replicas.n > 0 && !same(x->replicas, p->replicas, p->replicas_n)) {
        rec->replicas = x->replicas.v;
        rec->replicas_n = x->replicas.n;
    }
    if (!same(x->removing, p->removing, p->removing_n)) {
        rec->removing_replicas = x->removing.v;
        rec->removing_replicas_n = x->removing.n;
    }
    if (!same(x->adding, p->adding, p->adding_n)) {
        rec->adding_replicas = x->adding.v;
        rec->adding_replicas_n = x->adding.n;
    }
}

/* ---- all of it ---- */

static bool nothing_in(const struct partition_change_record *r) {
    return r->isr_n < 0 && r->leader == LEADER_STAYS && r->eligible_leader_replicas_n < 0 &&
           r->last_known_elr_n < 0 && r->leader_recovery_state == -1 && r->replicas_n < 0 &&
           r->adding_replicas_n < 0 && r->removing_replicas_n < 0 && r->directories_n < 0;
}

/* Both sets, once the leader is known. */
static void set_isr(struct partition_change *x, struct partition_change_record *rec) {
    const struct partition *p = x->p;
    bool clean = rec->isr_n < 0;
    if (!clean || !x->elr_on) x->elr.n = 0;
    if (!same(x->elr, p->elr, p->elr_n)) {
        rec->eligible_leader_replicas = x->elr.v;
        rec->eligible_leader_replicas_n = x->elr.n;
    }
    /* Without eligible replicas the last one stays in sync. */
    if (clean && (x->isr.n > 0 || x->elr_on) && !same(x->isr, p->isr, p->isr_n)) {
        rec->isr = x->isr.v;
        rec->isr_n = x->isr.n;
    }
    struct broker_ids now =
        rec->isr_n < 0 ? broker_ids_of(p->isr, p->isr_n) : broker_ids_of(rec->isr, rec->isr_n);
    ASSERT(rec->leader < 0 || (broker_ids_have(now, rec->leader) && !broker_ids_have(x->elr, rec->leader)));
}

bool partition_change_add(struct partition_change *x, struct record_list *records) {
    const struct partition *p = x->p;
    struct partition_change_record *rec = &x->record;
    partition_change_record_init(rec);
    rec->topic_id = x->topic->id;
    rec->partition_id = x->index;
    end_reassignment(x);
    target_elr(x);
    set_leader(x, rec);
    bool unclean = rec->isr_n >= 0;
    /* a replica that leaves the assignment, and before 3.6 a smaller in-sync set (KAFKA-15021), need a
     * new leader epoch, too. */
    if (rec->leader == LEADER_STAYS && !all_in(broker_ids_of(p->replicas, p->replicas_n), x->replicas))
        rec->leader = p->leader;
    set_isr(x, rec);
    if (x->image->metadata_version < MV_3_6_IV1 - 1 && rec->leader == LEADER_STAYS && rec->isr_n >= 0 &&
        !all_in(broker_ids_of(p->isr, p->isr_n), broker_ids_of(rec->isr, rec->isr_n)))
        rec->leader = p->leader;
    set_last_leader(x, rec);
    set_assignment(x, rec);
    if (!unclean && x->recovery != p->leader_recovery_state) rec->leader_recovery_state = x->recovery;
    if (nothing_in(rec)) return false;
    if (unclean && x->replicas.n > 1) /* an only replica has all that there is */
        LOG_LIMITED(LOG_WARN, "control", "%s-%d: unclean election of broker %d; records may be lost",
                    x->topic->name, x->index, rec->leader);
    record_add_partition_change(records, mv_partition_version(x->image->metadata_version), rec);
    return true;
}
