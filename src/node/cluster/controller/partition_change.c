/* See partition_change.h.
 *
 * A broker that leaves the in-sync set stays eligible (KIP-966) while that set is smaller than
 * min.insync.replicas. A leader must be in the in-sync set or, if that is empty, eligible; and it must be
 * acceptable: active, with its directory online. If no replica is left, there is no leader, and the last one
 * is remembered. Where the replicas can be asked what they hold, recovery.c chooses the next one. Otherwise
 * the last leader may return, even after a crash. Both count as unclean. The rules are and
 * of src/node/replication.md; comments mark where we are stricter than the reference.
 *
 * Invariants, which check_decision asserts. They follow from the decision alone, whatever the image holds:
 *   1. A leader that the record names is acceptable, and in the in-sync set.
 *   2. An election is unclean only if the caller allows that or names the leader, or if the last leader
 *      returns. The leader is then alone in the in-sync set and recovering, and nobody is eligible.
 *   3. Replicas are eligible only while too few are in sync. None of them is in sync, leads, or has just
 *      returned from a crash. */
#include "node/cluster/controller/partition_change.h"

#include "base/assert.h"
#include "base/id_list.h"
#include "base/log.h"
#include "base/search.h"
#include "base/sort.h"
#include "kafka/features/version.h"

#include <stdlib.h>
#include <string.h>

static bool same_ids(struct broker_ids a, const int32_t *v, int32_t n) {
    return a.n == n && (n == 0 || memcmp(a.v, v, (size_t)n * sizeof *v) == 0);
}

static struct broker_ids alloc_ids(struct arena *a, int32_t n) {
    struct broker_ids l = {arena_alloc(a, (size_t)(n + 1) * sizeof(int32_t)), 0};
    ASSERT(l.v);
    return l;
}

bool broker_ids_have(struct broker_ids l, int32_t id) { return id_list_has(l.v, l.n, id); }

static struct broker_ids filter_ids(struct arena *a, struct broker_ids from, struct broker_ids by,
                                    bool have) {
    struct broker_ids l = alloc_ids(a, from.n);
    for (int32_t i = 0; i < from.n; i++)
        if (broker_ids_have(by, from.v[i]) == have) l.v[l.n++] = from.v[i];
    return l;
}

struct broker_ids broker_ids_without(struct arena *a, struct broker_ids l, struct broker_ids gone) {
    return filter_ids(a, l, gone, false);
}

struct broker_ids broker_ids_within(struct arena *a, struct broker_ids l, struct broker_ids kept) {
    return filter_ids(a, l, kept, true);
}

struct broker_ids broker_ids_one(struct arena *a, int32_t id) {
    struct broker_ids l = alloc_ids(a, 1);
    l.v[l.n++] = id;
    return l;
}

/* ---- the topic's configuration ---- */

/* Partitions of a topic come one after another, so the answer is kept for the next. min.insync.replicas
 * counts as far as the first partition has replicas (getTopicEffectiveMinIsr). */
static void load_topic_rules(struct controller *c, const struct topic *t) {
    if (c->rules.topic == t) return;

    const char *min = topic_config(c, t, "min.insync.replicas");
    const char *unclean = topic_config(c, t, "unclean.leader.election.enable");
    const struct partition *first = topic_partition(t, 0);
    c->rules.topic = t;
    c->rules.min_isr = min ? (int32_t)strtol(min, NULL, 10) : c->config.default_min_isr;
    if (first && first->replicas_n < c->rules.min_isr) c->rules.min_isr = first->replicas_n;
    c->rules.unclean = unclean ? strcmp(unclean, "true") == 0 : c->config.unclean_election;
    c->rules.ranking = ranking_of_topic(c->image, t);
}

bool unclean_election_allowed(struct controller *c, const struct topic *t) {
    load_topic_rules(c, t);
    return c->rules.unclean;
}

int32_t topic_min_isr(struct controller *c, const struct topic *t) {
    load_topic_rules(c, t);
    return c->rules.min_isr;
}

void partition_change_init(struct partition_change *x, struct controller *c, const struct topic *t,
                           int32_t index, struct record_list *records) {
    const struct partition *p = topic_partition(t, index);
    ASSERT(p && c->isrs.image == c->image);
    load_topic_rules(c, t);

    *x = (struct partition_change){.controller = c,
                                   .image = c->image,
                                   .topic = t,
                                   .p = p,
                                   .index = index,
                                   .remove = NO_LEADER,
                                   .add = NO_LEADER,
                                   .unclean = NO_LEADER,
                                   .min_isr = c->rules.min_isr,
                                   .elr_on = image_feature(c->image, ELR_VERSION) > 0,
                                   .ranking = c->rules.ranking,
                                   .recovery = p->leader_recovery_state,
                                   .isr = broker_ids_of(p->isr, p->isr_n),
                                   .elr = broker_ids_of(partition_elr(p), p->elr_n),
                                   .replicas = broker_ids_of(p->replicas, p->replicas_n),
                                   .adding = broker_ids_of(partition_adding(p), p->adding_n),
                                   .removing = broker_ids_of(partition_removing(p), p->removing_n),
                                   .recovered = NO_LEADER,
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
    int32_t place = b ? id_list_find(p->replicas, p->replicas_n, id) : -1;
    return place >= 0 && broker_has_dir(b, &partition_directories(p)[place]);
}

bool partition_change_loses(const struct partition_change *x, int32_t id) {
    int32_t at = lower_bound(i, x->lost.n, x->lost.v[i] < id);
    return at < x->lost.n && x->lost.v[at] == id;
}

/* Can the broker lead, whatever records it has? */
static bool is_acceptable(const struct partition_change *x, int32_t id) {
    if (id == x->remove || id == x->unclean || partition_change_loses(x, id)) return false;
    /* The image does not show yet that x->add is being unfenced. */
    if (id != x->add && !broker_is_active(x->image, id)) return false;

    /* R-155, **stricter**: without a leader, the directory in which the replica appears counts. Otherwise the
     * present one does, even if the replica moves with this change. */
    if (id == x->moved && x->p->leader == NO_LEADER)
        return broker_has_dir(image_broker(x->image, id), &x->moved_to);
    return directory_online(x->image, x->p, id);
}

static bool asks_replicas(const struct partition_change *x) {
    return recovery_asks_replicas(x->controller, x->p);
}

/* Without ELR, the last member of the ISR stays there even after a crash. The partition is then marked
 * as recovering while it has no leader, which every version of the metadata can say, and which other
 * controllers ignore. */
static void mark_crashed_isr(struct partition_change *x) {
    if (!x->elr_on && x->unclean != NO_LEADER && x->isr.n == 0 && asks_replicas(x)) x->recovery = RECOVERING;
}

static bool has_crashed_isr(const struct partition_change *x) {
    return x->p->leader == NO_LEADER && x->p->leader_recovery_state == RECOVERING && asks_replicas(x);
}

static bool may_lead(const struct partition_change *x, int32_t id) {
    bool candidate =
        x->isr.n > 0 ? broker_ids_have(x->isr, id) && !has_crashed_isr(x) : broker_ids_have(x->elr, id);
    return candidate && is_acceptable(x, id);
}

/* the first of the best among the replicas that may lead, or NO_LEADER. */
static int32_t find_best_candidate(const struct partition_change *x) {
    int32_t best = NO_LEADER, best_rank = INT32_MAX;
    for (int32_t i = 0; i < x->replicas.n && best_rank > 0; i++) {
        int32_t id = x->replicas.v[i], rank = ranking_rank(&x->ranking, id);
        if (rank >= best_rank || !may_lead(x, id)) continue;
        best = id;
        best_rank = rank;
    }
    return best;
}

/* A replica that has every committed record, or NO_LEADER. */
static int32_t elect_clean(const struct partition_change *x) {
    int32_t leader = x->p->leader;
    if (!may_lead(x, leader)) return find_best_candidate(x);
    if (x->election != ELECTION_PREFERRED) return leader; /* */

    /* While the preferred replica is down, a leader does not give way to its equal. */
    int32_t best = find_best_candidate(x);
    if (best == NO_LEADER) return leader;
    bool is_preferred = best == ranking_best(&x->ranking, x->replicas.v, x->replicas.n);
    bool is_better = ranking_rank(&x->ranking, best) < ranking_rank(&x->ranking, leader);
    return is_preferred || is_better ? best : leader;
}

/* A replica that may lack committed records, or NO_LEADER. The ranking has no say here, because
 * `ottla cluster elect --unclean` may have put the replica with the most records first. */
static int32_t elect_unclean(const struct partition_change *x) {
    const struct partition *p = x->p;
    if (asks_replicas(x)) return NO_LEADER; /* not before they have reported */

    /* if nobody is in sync or eligible, the last leader may return, whatever the topic allows. */
    bool none_left = x->elr_on && x->elr.n == 0 && x->isr.n == 0;
    if (none_left && p->last_known_elr_n > 0 && is_acceptable(x, partition_last_known_elr(p)[0]))
        return partition_last_known_elr(p)[0];

    if (x->election != ELECTION_UNCLEAN) return NO_LEADER; /* */
    for (int32_t i = 0; i < x->replicas.n; i++)
        if (is_acceptable(x, x->replicas.v[i])) return x->replicas.v[i];
    return NO_LEADER;
}

/* the members that were in sync or eligible, are not in sync any more, and did not crash, while too
 * few are in sync. **Stricter**: the reference also keeps members that are no longer replicas, which R-121
 * forbids. */
static void compute_elr(struct partition_change *x) {
    const struct partition *p = x->p;
    if (!x->elr_on) return;
    x->elr = alloc_ids(x->arena, p->elr_n + p->isr_n);
    if (x->isr.n >= x->min_isr) return;

    for (int32_t i = 0; i < p->elr_n + p->isr_n; i++) {
        int32_t id = i < p->elr_n ? partition_elr(p)[i] : p->isr[i - p->elr_n];
        if (!broker_ids_have(x->isr, id) && !broker_ids_have(x->elr, id) && id != x->unclean &&
            broker_ids_have(x->replicas, id))
            x->elr.v[x->elr.n++] = id;
    }
    sort_values(x->elr.v, x->elr.n);

    /* Where one replica in sync is enough, only one may be eligible; eligible_keep says why. */
    if (x->lost.n > 0 && x->min_isr <= 1 && broker_ids_have(x->elr, p->leader))
        x->elr = broker_ids_one(x->arena, p->leader);
}

/* Sets the leader in the record if it changes. True: by an unclean election. */
static bool set_leader(struct partition_change *x, struct partition_change_record *rec) {
    bool unclean = x->recovered != NO_LEADER;
    int32_t leader = unclean ? x->recovered : elect_clean(x);
    if (leader == NO_LEADER) {
        leader = elect_unclean(x);
        unclean = leader != NO_LEADER;
    }
    if (leader == x->p->leader) return false;
    rec->leader = leader;

    /* An eligible replica that is elected moves to the in-sync set. */
    if (broker_ids_have(x->elr, leader)) {
        x->isr = broker_ids_one(x->arena, leader);
        x->elr = broker_ids_without(x->arena, x->elr, x->isr);
        if (x->min_isr <= 1) x->elr.n = 0; /* it is enough alone, and the others will fall behind */
    }

    if (unclean) {
        rec->isr = broker_ids_one(x->arena, leader).v;
        rec->isr_n = 1;
        if (x->p->leader_recovery_state != RECOVERING) rec->leader_recovery_state = RECOVERING;
    }
    return unclean;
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
static void complete_reassignment(struct partition_change *x) {
    if (x->adding.n == 0 && x->removing.n == 0) return;

    struct broker_ids isr = broker_ids_without(x->arena, x->isr, x->removing);
    struct broker_ids left = broker_ids_without(x->arena, x->replicas, x->removing);
    int32_t enough = x->min_isr < left.n ? x->min_isr : left.n;

    if (x->removing.n > 0 && (isr.n == 0 || left.n == 0)) return;
    if (!all_in(x->adding, isr)) return;
    if (x->adding.n < x->removing.n && !all_in(left, isr)) return;
    if (isr.n < enough && isr.n < x->isr.n) return;

    x->isr = isr;
    x->replicas = left;
    x->adding.n = x->removing.n = 0;
}

/* A replica keeps its directory unless it moves. A new replica gets its broker's default. */
static struct uuid directory_of(const struct partition_change *x, int32_t id) {
    if (id == x->moved) return x->moved_to;

    int32_t place = id_list_find(x->p->replicas, x->p->replicas_n, id);
    return place >= 0 ? partition_directories(x->p)[place] : broker_default_dir(x->image, id);
}

static void set_directories(const struct partition_change *x, struct partition_change_record *rec) {
    const struct partition *p = x->p;
    if (x->moved == NO_LEADER && same_ids(x->replicas, p->replicas, p->replicas_n)) return;

    struct uuid *dirs = arena_alloc(x->arena, (size_t)(x->replicas.n + 1) * sizeof *dirs);
    ASSERT(dirs);
    bool changed = x->replicas.n != p->replicas_n;
    for (int32_t i = 0; i < x->replicas.n; i++) {
        dirs[i] = directory_of(x, x->replicas.v[i]);
        changed |= i < p->replicas_n && !uuid_equal(&dirs[i], &partition_directories(p)[i]);
    }
    if (!changed) return;

    rec->directories = dirs;
    rec->directories_n = x->replicas.n;
}

static void set_assignment(const struct partition_change *x, struct partition_change_record *rec) {
    const struct partition *p = x->p;
    if (x->replicas.n > 0 && x->image->metadata_version >= MV_3_7_IV2) set_directories(x, rec);
    if (x->replicas.n > 0 && !same_ids(x->replicas, p->replicas, p->replicas_n)) {
        rec->replicas = x->replicas.v;
        rec->replicas_n = x->replicas.n;
    }
    if (!same_ids(x->removing, partition_removing(p), p->removing_n)) {
        rec->removing_replicas = x->removing.v;
        rec->removing_replicas_n = x->removing.n;
    }
    if (!same_ids(x->adding, partition_adding(p), p->adding_n)) {
        rec->adding_replicas = x->adding.v;
        rec->adding_replicas_n = x->adding.n;
    }
}

/* ---- the record ---- */

static bool is_empty_record(const struct partition_change_record *r) {
    return r->isr_n < 0 && r->leader == LEADER_STAYS && r->eligible_leader_replicas_n < 0 &&
           r->last_known_elr_n < 0 && r->leader_recovery_state == -1 && r->replicas_n < 0 &&
           r->adding_replicas_n < 0 && r->removing_replicas_n < 0 && r->directories_n < 0;
}

/* Sets the in-sync and the eligible replicas, once the leader is known. */
static void set_isr(struct partition_change *x, struct partition_change_record *rec, bool unclean) {
    const struct partition *p = x->p;

    /* After an unclean election, the new leader's log counts, and no other replica is known to have it. */
    if (unclean || !x->elr_on) x->elr.n = 0;
    if (!same_ids(x->elr, partition_elr(p), p->elr_n)) {
        rec->eligible_leader_replicas = x->elr.v;
        rec->eligible_leader_replicas_n = x->elr.n;
    }

    /* Without eligible replicas the last one stays in sync. */
    if (!unclean && (x->isr.n > 0 || x->elr_on) && !same_ids(x->isr, p->isr, p->isr_n)) {
        rec->isr = x->isr.v;
        rec->isr_n = x->isr.n;
    }
}

static struct broker_ids isr_after(const struct partition *p, const struct partition_change_record *rec) {
    return rec->isr_n < 0 ? broker_ids_of(p->isr, p->isr_n) : broker_ids_of(rec->isr, rec->isr_n);
}

/* Did the replica have all committed records when it left the ISR and the ELR, and does it still have
 * what a crash has left of them? The caller knows that nothing was committed since. */
static bool is_last_known(const struct partition_change *x, const struct partition_change_record *rec,
                          int32_t id, bool has_leader) {
    const struct partition *p = x->p;
    if (broker_ids_have(isr_after(p, rec), id) || broker_ids_have(x->elr, id)) return false;

    /* It has started over in a new directory, or is about to. */
    if (has_leader && id == x->moved && !directory_online(x->image, p, id)) return false;

    if (id_list_has(partition_last_known_elr(p), p->last_known_elr_n, id)) return true;
    bool was_eligible = id_list_has(p->isr, p->isr_n, id) || id_list_has(partition_elr(p), p->elr_n, id);
    return was_eligible && (id == x->unclean || x->recovered != NO_LEADER);
}

/* The last known ELR. While the partition has no leader, it begins with the last one, which is all that the
 * reference keeps there. Where elections ask the replicas, those that have crashed follow. */
static void set_last_known(const struct partition_change *x, struct partition_change_record *rec) {
    const struct partition *p = x->p;
    bool has_leader = (rec->leader == LEADER_STAYS ? p->leader : rec->leader) != NO_LEADER;
    if (!x->elr_on) return;

    struct broker_ids known = {0};
    if (!has_leader || isr_after(p, rec).n < x->min_isr) known = alloc_ids(x->arena, x->replicas.n + 1);
    if (!has_leader && p->leader != NO_LEADER) known.v[known.n++] = p->leader;
    if (!has_leader && p->leader == NO_LEADER && p->last_known_elr_n > 0)
        known.v[known.n++] = partition_last_known_elr(p)[0];

    /* After a forced election the history is the new leader's, and no other replica is known to have it. */
    bool keeps_crashed = known.v && x->outcome != RECOVERY_FORCED && asks_replicas(x);
    for (int32_t i = 0; keeps_crashed && i < x->replicas.n; i++) {
        int32_t id = x->replicas.v[i];
        if (!broker_ids_have(known, id) && is_last_known(x, rec, id, has_leader)) known.v[known.n++] = id;
    }

    if (same_ids(known, partition_last_known_elr(p), p->last_known_elr_n)) return;
    rec->last_known_elr = known.v;
    rec->last_known_elr_n = known.n;
}

/* a replica that leaves the assignment needs a new leader epoch, even if the leader stays. */
static bool drops_replica(const struct partition_change *x) {
    return !all_in(broker_ids_of(x->p->replicas, x->p->replicas_n), x->replicas);
}

/* before 3.6, so does a smaller in-sync set (KAFKA-15021). */
static bool shrinks_isr_before_3_6(const struct partition_change *x,
                                   const struct partition_change_record *rec) {
    if (x->image->metadata_version >= MV_3_6_IV1 - 1) return false;
    return !all_in(broker_ids_of(x->p->isr, x->p->isr_n), isr_after(x->p, rec));
}

/* The invariants at the top of this file. */
static void check_decision(const struct partition_change *x, const struct partition_change_record *rec,
                           bool unclean) {
    const struct partition *p = x->p;

    ASSERT(rec->leader < 0 ||
           (is_acceptable(x, rec->leader) && broker_ids_have(isr_after(p, rec), rec->leader)));

    if (unclean) {
        bool was_last_leader = p->last_known_elr_n > 0 && rec->leader == partition_last_known_elr(p)[0];
        ASSERT(x->election == ELECTION_UNCLEAN || was_last_leader || rec->leader == x->recovered);
        ASSERT(rec->isr_n == 1 && x->elr.n == 0);
        ASSERT(rec->leader_recovery_state == RECOVERING || p->leader_recovery_state == RECOVERING);
    }

    ASSERT(x->elr.n == 0 || x->isr.n < x->min_isr);
    for (int32_t i = 0; i < x->elr.n; i++) {
        int32_t id = x->elr.v[i];
        ASSERT(broker_ids_have(x->replicas, id) && !broker_ids_have(x->isr, id));
        ASSERT(id != x->unclean && (rec->leader < 0 || id != rec->leader));
    }
}

bool partition_change_add(struct partition_change *x, struct record_list *records) {
    const struct partition *p = x->p;
    struct partition_change_record *rec = &x->record;
    partition_change_record_init(rec);
    rec->topic_id = x->topic->id;
    rec->partition_id = x->index;

    /* Each step needs the result of the one before: the replicas, the eligible ones, the leader, the ISR. */
    if (x->recovered == NO_LEADER) complete_reassignment(x); /* it might remove that replica */
    compute_elr(x);
    mark_crashed_isr(x);
    bool unclean = set_leader(x, rec);
    set_isr(x, rec, unclean);

    /* A record that names a leader raises the leader epoch, even if it is the same one. */
    if (rec->leader == LEADER_STAYS && drops_replica(x)) rec->leader = p->leader;
    check_decision(x, rec, unclean);
    if (rec->leader == LEADER_STAYS && shrinks_isr_before_3_6(x, rec)) rec->leader = p->leader;

    set_last_known(x, rec);
    set_assignment(x, rec);
    if (!unclean && x->recovery != p->leader_recovery_state) rec->leader_recovery_state = x->recovery;
    if (is_empty_record(rec)) return false;

    /* An only replica has all that there is, and recovery.c logs its own elections. */
    if (unclean && x->replicas.n > 1 && x->recovered == NO_LEADER)
        LOG_LIMITED(LOG_WARN, "control", "%s-%d: unclean election of broker %d; records may be lost",
                    x->topic->name, x->index, rec->leader);
    record_add_partition_change(records, mv_partition_version(x->image->metadata_version), rec);
    return true;
}
