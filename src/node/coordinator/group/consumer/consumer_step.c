/* The parts of a request that both protocols share: find the group, find or create the member, write what has
 * changed. Used by consumer_heartbeat.c (KIP-848) and consumer_classic.c (JoinGroup, SyncGroup, Heartbeat).
 * consumer_target.c computes the target, and consumer_reconcile.c brings a member to it. */
#include "node/coordinator/group/consumer/consumer_step.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/log.h"
#include "kafka/wire/kerr.h"
#include "node/coordinator/group/own.h"
#include "node/coordinator/group/record.h"
#include "records/group.h"

enum { MESSAGE_MAX = 1024 };

void consumer_fail(struct consumer_step *st, int16_t error, const char *format, ...) {
    char text[MESSAGE_MAX];
    va_list args;
    ASSERT(error && !st->error);
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    st->error = error;
    st->message = arena_strndup(st->e->arena, text, strlen(text));
}

void consumer_step_end(struct consumer_step *st) {
    if (st->outside && st->c) consumer_free(st->c);
    st->c = NULL;
}

/* ---- the group ---- */

static void use(struct consumer_step *st, struct consumer *c, bool outside) {
    st->c = c;
    st->outside = outside;
    if (c) st->epoch = c->m.epoch;
}

void consumer_step_open(struct consumer_step *st, struct kstr id, bool create) {
    struct group *g = group_existing(st->s, id);
    ASSERT(!st->c && !st->error);
    if (g && g->type == GROUP_KIND_CONSUMER) {
        use(st, consumer_of(g->modern), false);
    } else if (!create) {
        consumer_fail(st, KERR_GROUP_ID_NOT_FOUND,
                      g ? "Group %.*s is not a consumer group." : "Consumer group %.*s not found.",
                      KSTR_ARG(id));
    } else if (!g) {
        use(st, consumer_create(st->s, id), true);
    } else if (g->classic && g->classic->state == CLASSIC_EMPTY) {
        LOG_INFO("group", "%.*s: an empty classic group becomes a consumer group", KSTR_ARG(id));
        record_group_tombstone(st->s, id);
        use(st, consumer_create(st->s, id), true);
    } else if (g->classic) {
        consumer_from_classic(st, g->classic);
        if (!st->error) use(st, st->c, true);
    } else {
        consumer_fail(st, KERR_GROUP_ID_NOT_FOUND, "Group %.*s is not a consumer group.", KSTR_ARG(id));
    }
}

/* ---- the member ---- */

static bool has_only_assigned(const struct consumer_step *st, const struct assigned *assigned) {
    if (!st->owned_known) return false;
    for (int32_t t = 0; t < assigned_topics(st->owned); t++) {
        const struct assigned_topic *of = assigned_topic(assigned, &st->owned->topics[t].id);
        for (int32_t i = 0; i < st->owned->topics[t].n; i++)
            if (!assigned_topic_get(of, st->owned->topics[t].partitions[i])) return false;
    }
    return true;
}

/* A member may be one epoch behind, when the answer that moved it got lost. */
static void check_epoch(struct consumer_step *st, const struct consumer_member *m, int32_t epoch) {
    if (epoch == EPOCH_JOIN || epoch == m->m.epoch) return;
    if (epoch < m->m.epoch && epoch == m->m.previous_epoch && has_only_assigned(st, m->assigned)) return;
    LOG_INFO("group", "%.*s: member %.*s is fenced: it is at epoch %d, the coordinator knows it at %d",
             KSTR_ARG(st->c->m.id), KSTR_ARG(m->m.id), epoch, m->m.epoch);
    consumer_fail(st, KERR_FENCED_MEMBER_EPOCH,
                  "The consumer group member has a %s member epoch (%d) than the one known by the group "
                  "coordinator (%d). The member must abandon all its partitions and rejoin.",
                  epoch > m->m.epoch ? "greater" : "smaller", epoch, m->m.epoch);
}

static void set_member(struct consumer_step *st, const struct consumer_member *m) { st->old = st->now = *m; }

void consumer_step_dynamic(struct consumer_step *st, struct kstr id, int32_t epoch, bool joins,
                           bool classic) {
    struct consumer_member *m = consumer_member(st->c, id);
    ASSERT(!st->error);
    if (!m && !joins) {
        consumer_fail(st, KERR_UNKNOWN_MEMBER_ID, "Member %.*s is not a member of group %.*s.", KSTR_ARG(id),
                      KSTR_ARG(st->c->m.id));
        return;
    }
    struct consumer_member fresh = consumer_member_new(id);
    set_member(st, m ? m : &fresh);
    if (!classic) check_epoch(st, &st->old, epoch);
    if (!st->error && joins)
        LOG_INFO("group", "%.*s: member %.*s joins with the %s protocol", KSTR_ARG(st->c->m.id), KSTR_ARG(id),
                 classic ? "classic" : "consumer");
}

/* A static member that returns gets a new id and keeps its target and what it had. */
static void replace(struct consumer_step *st, const struct consumer_member *before, struct kstr id) {
    struct consumer_member m = *before;
    m.m.id = id;
    m.m.epoch = m.m.previous_epoch = 0;
    set_member(st, &m);
    /* Under its own id it would lose the timer of its session with the tombstones. */
    if (!kstr_equal(before->m.id, id)) modern_record_member_gone(st->s, &st->c->m, before->m.id);
    record_consumer_member(st->s, st->c->m.id, &m);
    const struct target *t = modern_target(&st->c->m, before->m.id);
    modern_record_target(st->s, &st->c->m, id, t ? t->partitions : NULL);
    record_consumer_current(st->s, st->c->m.id, &m);
}

static void join_static(struct consumer_step *st, struct kstr id, struct kstr instance_id, bool classic) {
    const struct consumer_member *before = consumer_static_member(st->c, instance_id);
    if (!before) {
        const struct consumer_member *m = consumer_member(st->c, id);
        struct consumer_member fresh = consumer_member_new(id);
        set_member(st, m ? m : &fresh);
        LOG_INFO("group", "%.*s: static member %.*s (%.*s) joins with the %s protocol", KSTR_ARG(st->c->m.id),
                 KSTR_ARG(instance_id), KSTR_ARG(id), classic ? "classic" : "consumer");
        return;
    }
    if (!classic && !before->classic && before->m.epoch != EPOCH_LEAVE_STATIC) {
        LOG_INFO("group", "%.*s: static member %.*s cannot join as %.*s: %.*s has the instance id",
                 KSTR_ARG(st->c->m.id), KSTR_ARG(instance_id), KSTR_ARG(id), KSTR_ARG(before->m.id));
        consumer_fail(
            st, KERR_UNRELEASED_INSTANCE_ID,
            "Static member %.*s with instance id %.*s cannot join the group because the instance id is "
            "owned by %.*s member.",
            KSTR_ARG(id), KSTR_ARG(instance_id), KSTR_ARG(before->m.id));
        return;
    }
    LOG_INFO("group", "%.*s: static member %.*s is now %.*s, previously %.*s", KSTR_ARG(st->c->m.id),
             KSTR_ARG(instance_id), KSTR_ARG(id), KSTR_ARG(before->m.id));
    story_returned(st->s, st->c->m.id,
                   (struct story_member){id, st->e->client_id, st->e->client_host, instance_id});
    replace(st, before, id);
}

void consumer_step_static(struct consumer_step *st, struct kstr id, struct kstr instance_id, int32_t epoch,
                          bool joins, bool classic) {
    ASSERT(!st->error && instance_id.len >= 0);
    if (joins) {
        join_static(st, id, instance_id, classic);
        return;
    }
    const struct consumer_member *m = consumer_static_member(st->c, instance_id);
    if (!m) {
        consumer_fail(st, KERR_UNKNOWN_MEMBER_ID, "Instance id %.*s is unknown.", KSTR_ARG(instance_id));
    } else if (!kstr_equal(m->m.id, id)) {
        LOG_INFO("group", "%.*s: member %.*s is fenced: static member %.*s is now %.*s",
                 KSTR_ARG(st->c->m.id), KSTR_ARG(id), KSTR_ARG(instance_id), KSTR_ARG(m->m.id));
        consumer_fail(st, KERR_FENCED_INSTANCE_ID,
                      "Static member %.*s with instance id %.*s was fenced by member %.*s.", KSTR_ARG(id),
                      KSTR_ARG(instance_id), KSTR_ARG(m->m.id));
    } else {
        set_member(st, m);
        if (!classic) check_epoch(st, m, epoch);
    }
}

bool consumer_step_member(struct consumer_step *st) {
    ASSERT(!st->error && kstr_equal(st->old.m.id, st->now.m.id));
    if (consumer_member_equal(&st->old, &st->now)) return false;
    record_consumer_member(st->s, st->c->m.id, &st->now);
    bool is_new =
        !consumer_member(st->c, st->now.m.id) && !consumer_static_member(st->c, st->now.m.instance_id);
    bool topics = !names_equal(&st->old.m.topics, &st->now.m.topics);
    if (is_new)
        story_came(st->s, st->c->m.id, STORY_MEMBER(&st->now.m));
    else if (topics)
        story_asked(st->s, st->c->m.id, STORY_MEMBER(&st->now.m), "changed its subscription", KSTR_NULL);
    return topics;
}

/* ---- subscriptions ---- */

static bool by_regex_only(const struct hashmap *topics) {
    hashmap_each (const struct subscription, t, topics)
        if (t->by_regex != 1 || t->by_name > 0) return false;
    return true;
}

/* Whether all members have the same subscription, given these counts. */
static bool homogeneous(const struct consumer *c, const struct consumer_member *old,
                        const struct consumer_member *now, const struct hashmap *topics, size_t members) {
    struct kstr before = consumer_has_regex(old) ? old->regex : KSTR_NULL;
    struct kstr after = consumer_has_regex(now) ? now->regex : KSTR_NULL;
    size_t different = c->regexes.count;
    bool changed = !kstr_equal(before, after);
    if (changed && before.len >= 0) different -= said_count(&c->regexes, before) == 1;
    if (changed && after.len >= 0) different += said_count(&c->regexes, after) == 0;
    if (!different) return subscriptions_shared_by(topics, members);
    if (different > 1) return false;

    size_t with = 0;
    hashmap_each (const struct said, regex, &c->regexes) with += (size_t)regex->n;
    if (changed) with = with + (after.len >= 0) - (before.len >= 0);
    return with == members && by_regex_only(topics);
}

static bool is_last_with(const struct consumer *c, struct kstr regex) {
    return said_count(&c->regexes, regex) == 1 && consumer_resolved(c, regex);
}

static bool drops_regex(const struct consumer_step *st) {
    return consumer_has_regex(&st->old) && !kstr_equal(st->old.regex, st->now.regex) &&
           is_last_with(st->c, st->old.regex);
}

/* Whether the changed member changes the counts of the group's topics. */
static bool changes_topics(const struct consumer_step *st) {
    return !names_equal(&st->old.m.topics, &st->now.m.topics) || drops_regex(st);
}

/* Whether the group keeps the same topics when one member's names change. Then its hash stays, too, which
 * takes long to compute where an expression matches very many topics. */
static bool keeps_topics(const struct consumer *c, const struct names *before, const struct names *after) {
    for (int32_t i = 0; i < after->n; i++)
        if (!modern_subscribed(&c->m, after->list[i])) return false;
    for (int32_t i = 0; i < before->n; i++) {
        const struct subscription *t =
            hashmap_get(&c->m.topics, before->list[i].s, (size_t)before->list[i].len);
        if (t && t->by_name + t->by_regex == 1 && !names_has(after, t->name)) return false;
    }
    return true;
}

/* The group's subscriptions with the changed member instead of the old one. */
static struct hashmap changed_topics(const struct consumer_step *st) {
    struct hashmap topics = subscriptions_copy(&st->c->m.topics);
    subscriptions_of(&topics, &st->old.m.topics, -1);
    subscriptions_of(&topics, &st->now.m.topics, 1);
    if (!consumer_has_regex(&st->old) || kstr_equal(st->old.regex, st->now.regex)) return topics;
    const struct resolved *r = consumer_resolved(st->c, st->old.regex);
    if (said_count(&st->c->regexes, st->old.regex) != 1) return topics;
    for (int32_t i = 0; r && i < r->topics.n; i++) subscriptions_change(&topics, r->topics.list[i], 0, -1);
    return topics;
}

bool consumer_step_homogeneous(const struct consumer_step *st) {
    const struct consumer *c = st->c;
    bool is_new = !consumer_member(c, st->now.m.id) && !consumer_static_member(c, st->now.m.instance_id);
    size_t members = c->m.members.count + is_new;
    if (!changes_topics(st)) return homogeneous(c, &st->old, &st->now, &c->m.topics, members);
    struct hashmap topics = changed_topics(st);
    bool same = homogeneous(c, &st->old, &st->now, &topics, members);
    hashmap_free_with_values(&topics);
    return same;
}

static int64_t changed_hash(struct consumer_step *st) {
    if (!drops_regex(st) && keeps_topics(st->c, &st->old.m.topics, &st->now.m.topics))
        return modern_metadata_hash(st->s, &st->c->m);
    struct hashmap topics = changed_topics(st);
    int64_t hash = metadata_hash(st->s, &topics);
    hashmap_free_with_values(&topics);
    return hash;
}

void consumer_step_metadata(struct consumer_step *st, bool bump, const char *why) {
    int64_t hash = changed_hash(st);
    ASSERT(!st->error && st->epoch == st->c->m.epoch); /* one epoch a step */
    if (hash != st->c->m.metadata_hash && !bump) {
        why = "the topics' metadata changed";
        story_topics_changed(st->s, st->c->m.id);
    }
    if (hash != st->c->m.metadata_hash) bump = true;
    if (bump) {
        st->epoch++;
        record_consumer_epoch(st->s, st->c->m.id, st->epoch, hash);
        group_count(st->s, GROUP_COUNT_CONSUMER, 1);
        LOG_INFO("group", "%.*s: epoch %d (%s)", KSTR_ARG(st->c->m.id), st->epoch, why);
    }
    modern_metadata_checked(st->s, &st->c->m, st->epoch);
    if (st->c->has_partition_metadata)
        record_tombstone(st->s, GROUP_CONSUMER_GROUP_PARTITION_METADATA, st->c->m.id, KSTR_NULL);
}

/* ---- leaving ---- */

/* Whether the member is the last one to leave with its regular expression. gone: those of the members so far.
 */
static bool takes_regex(const struct consumer *c, const struct consumer_member *m, struct hashmap *gone) {
    if (!consumer_has_regex(m)) return false;
    said_add(gone, m->regex, 1);
    int32_t left = said_count(&c->regexes, m->regex) - said_count(gone, m->regex);
    ASSERT(left >= 0); /* nobody leaves twice */
    return !left;
}

/* The hash of the remaining topics; forgets expressions that no member uses any more. */
static int64_t hash_without(struct group_shard *s, struct consumer *c, struct consumer_member *const *members,
                            int32_t n) {
    struct hashmap topics = {0}, gone;
    bool copied = false;
    hashmap_init(&gone, s->seed);
    for (int32_t i = 0; i < n; i++) {
        const struct names *names = &members[i]->m.topics;
        const struct resolved *r = NULL;
        if (takes_regex(c, members[i], &gone)) {
            record_tombstone(s, GROUP_CONSUMER_GROUP_REGULAR_EXPRESSION, c->m.id, members[i]->regex);
            r = consumer_resolved(c, members[i]->regex);
        }
        if (n == 1 && !r && keeps_topics(c, names, &(struct names){0})) break;
        if (!copied && (names->n || r)) {
            topics = subscriptions_copy(&c->m.topics);
            copied = true;
        }
        if (names->n) subscriptions_of(&topics, names, -1);
        for (int32_t k = 0; r && k < r->topics.n; k++)
            subscriptions_change(&topics, r->topics.list[k], 0, -1);
    }
    said_free(&gone);
    if (!copied) return modern_metadata_hash(s, &c->m);
    int64_t hash = metadata_hash(s, &topics);
    hashmap_free_with_values(&topics);
    return hash;
}

void consumer_fence(struct group_shard *s, struct consumer *c, struct consumer_member *const *members,
                    int32_t n) {
    if (!n) return;
    if (consumer_downgrades_without(s, c, members, n)) {
        consumer_to_classic(s, c, members, n, NULL, "the last member of the consumer protocol left");
        return;
    }
    ASSERT((size_t)n <= c->m.members.count);
    for (int32_t i = 0; i < n; i++) {
        ASSERT(consumer_member(c, members[i]->m.id) == members[i]);
        modern_record_member_gone(s, &c->m, members[i]->m.id);
    }
    record_consumer_epoch(s, c->m.id, c->m.epoch + 1, hash_without(s, c, members, n));
    modern_record_if_emptied(s, &c->m, n);
    LOG_INFO("group", "%.*s: epoch %d (%d members are gone)", KSTR_ARG(c->m.id), c->m.epoch + 1, n);
}
