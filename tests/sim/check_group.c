#include "check_group.h"

#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "kafka/wire/reader.h"
#include "records/group.h"

const char *const check_topics[CHECK_TOPICS] = {"t", "u"};

int check_topic_of(const struct uuid *id) {
    for (int i = 0; i < CHECK_TOPICS; i++) {
        struct uuid known = sim_topic_id(check_topics[i]);
        if (uuid_equal(id, &known)) return i;
    }
    return -1;
}

const char *part_set_text(struct part_set a, char to[200]) {
    size_t at = 0;
    to[0] = 0;
    for (int t = 0; t < CHECK_TOPICS; t++)
        for (int p = 0, n = 0; p < CHECK_PARTITIONS && at < 180; p++) {
            if (!(a.of[t] >> p & 1)) continue;
            if (!n++)
                at += (size_t)snprintf(to + at, 200 - at, "%s%s:%d", at ? " " : "", check_topics[t], p);
            else
                at += (size_t)snprintf(to + at, 200 - at, ",%d", p);
        }
    return to;
}

static struct check_member *member(struct check_group *c, const char *id) {
    for (int i = c->members_n - 1; i >= 0; i--)
        if (!strcmp(c->members[i].id, id)) return &c->members[i];
    ASSERT(c->members_n < CHECK_MEMBERS);
    struct check_member *m = &c->members[c->members_n++];
    memset(m, 0, sizeof *m);
    snprintf(m->id, sizeof m->id, "%s", id);
    return m;
}

/* ---- what members say ---- */

static void check_history(struct check_group *c, const struct check_member *m, int32_t epoch, int t, int p) {
    typeof(&c->history[0][0][0]) h = &c->history[t][p][epoch % CHECK_EPOCHS];
    if (h->identity[0] && h->epoch == epoch && strcmp(h->identity, m->identity))
        sim_violation(c->sim, "one-owner-an-epoch", "%s-%d is worked on by %s and by %s in epoch %d",
                      check_topics[t], p, h->identity, m->identity, epoch);
    h->epoch = epoch;
    snprintf(h->identity, sizeof h->identity, "%s", m->identity);
}

static void check_others(struct check_group *c, const struct check_member *m, struct part_set got) {
    char text[200];
    for (int i = 0; i < c->members_n; i++) {
        const struct check_member *o = &c->members[i];
        if (o == m || !o->present || !strcmp(o->identity, m->identity)) continue;
        struct part_set both = part_set_and(part_set_without(o->has, o->stale), got);
        if (!part_set_empty(both))
            sim_violation(c->sim, "given-before-given-up", "%s gets %s, and %s still has it", m->id,
                          part_set_text(both, text), o->id);
    }
}

void check_group_has(struct check_group *c, const char *id, const char *identity, int32_t epoch,
                     struct part_set has, struct part_set now, int64_t served) {
    struct check_member *m = member(c, id);
    struct part_set got = part_set_without(has, m->has);
    snprintf(m->identity, sizeof m->identity, "%s", identity);
    c->gave += !part_set_empty(got);
    m->has = has;
    m->stale = m->present ? part_set_and(part_set_without(m->stale, now), has) : has;
    if (c->shared || served < c->born) return;
    if (m->present) check_others(c, m, got); /* otherwise it does not know yet that it was removed */
    for (int t = 0; t < CHECK_TOPICS; t++)
        for (int p = 0; p < CHECK_PARTITIONS; p++)
            if (now.of[t] >> p & 1) check_history(c, m, epoch, t, p);
}

void check_group_has_nothing(struct check_group *c, const char *id) {
    memset(&member(c, id)->has, 0, sizeof(struct part_set));
}

/* ---- what the log says ---- */

/* The group begins again, with new epochs. */
static void born_again(struct check_group *c) {
    memset(c->history, 0, sizeof c->history);
    c->born = c->sim->now;
    c->epoch = -1;
    for (int i = 0; i < c->members_n; i++) memset(&c->members[i].target, 0, sizeof(struct part_set));
}

static void check_targets(struct check_group *c) {
    struct part_set all = {{0}};
    char text[200];
    for (int i = 0; i < c->members_n && !c->shared; i++) {
        struct part_set twice = part_set_and(all, c->members[i].target);
        if (!part_set_empty(twice))
            sim_violation(c->sim, "target-covers-once", "%s is the target of two, one of them %s",
                          part_set_text(twice, text), c->members[i].id);
        all = part_set_or(all, c->members[i].target);
    }
}

static void see_epoch(struct check_group *c, int32_t epoch) {
    if (epoch < c->epoch)
        sim_violation(c->sim, "epoch-goes-back", "the group is at epoch %d after %d", epoch, c->epoch);
    c->epoch = epoch;
}

static struct part_set consumer_target(struct reader *r, struct arena *a) {
    struct consumer_group_target_assignment_member_value v;
    struct part_set s = {{0}};
    ASSERT(!consumer_group_target_assignment_member_value_decode(&v, r, read_i16(r), a));
    for (int32_t i = 0; i < v.topic_partitions_n; i++) {
        int t = check_topic_of(&v.topic_partitions[i].topic_id);
        for (int32_t k = 0; t >= 0 && k < v.topic_partitions[i].partitions_n; k++)
            s.of[t] |= 1ull << v.topic_partitions[i].partitions[k];
    }
    return s;
}

static struct part_set streams_target(struct reader *r, struct arena *a) {
    struct streams_group_target_assignment_member_value v;
    struct part_set s = {{0}};
    ASSERT(!streams_group_target_assignment_member_value_decode(&v, r, read_i16(r), a));
    for (int32_t i = 0; i < v.active_tasks_n; i++)
        for (int32_t k = 0; k < v.active_tasks[i].partitions_n; k++)
            s.of[0] |= 1ull << v.active_tasks[i].partitions[k];
    return s;
}

static struct part_set set_of(const struct consumer_group_current_member_assignment_value_topic_partitions *v,
                              int32_t n) {
    struct part_set s = {{0}};
    for (int32_t i = 0; i < n; i++) {
        int t = check_topic_of(&v[i].topic_id);
        for (int32_t k = 0; t >= 0 && k < v[i].partitions_n; k++) s.of[t] |= 1ull << v[i].partitions[k];
    }
    return s;
}

static void show_current(struct check_group *c, const char *id, struct reader *r, struct arena *a) {
    struct consumer_group_current_member_assignment_value v;
    char has[200], gives[200];
    ASSERT(!consumer_group_current_member_assignment_value_decode(&v, r, read_i16(r), a));
    sim_note(
        c->sim, "log: %s epoch %d, state %d, has %s, gives up %s", id, v.member_epoch, v.state,
        part_set_text(set_of(v.assigned_partitions, v.assigned_partitions_n), has),
        part_set_text(set_of(v.partitions_pending_revocation, v.partitions_pending_revocation_n), gives));
}

static void see_value(struct check_group *c, int16_t type, const char *id, struct reader *r) {
    struct arena a;
    arena_init(&a, 1 << 20);
    switch (type) {
    case GROUP_CONSUMER_GROUP_METADATA: {
        struct consumer_group_metadata_value v;
        ASSERT(!consumer_group_metadata_value_decode(&v, r, read_i16(r), &a));
        see_epoch(c, v.epoch);
        break;
    }
    case GROUP_STREAMS_GROUP_METADATA: {
        struct streams_group_metadata_value v;
        ASSERT(!streams_group_metadata_value_decode(&v, r, read_i16(r), &a));
        see_epoch(c, v.epoch);
        break;
    }
    case GROUP_SHARE_GROUP_METADATA: {
        struct share_group_metadata_value v;
        ASSERT(!share_group_metadata_value_decode(&v, r, read_i16(r), &a));
        see_epoch(c, v.epoch);
        break;
    }
    case GROUP_CONSUMER_GROUP_CURRENT_MEMBER_ASSIGNMENT: show_current(c, id, r, &a); break;
    case GROUP_CONSUMER_GROUP_MEMBER_METADATA:
    case GROUP_STREAMS_GROUP_MEMBER_METADATA: member(c, id)->present = true; break;
    case GROUP_CONSUMER_GROUP_TARGET_ASSIGNMENT_MEMBER: member(c, id)->target = consumer_target(r, &a); break;
    case GROUP_STREAMS_GROUP_TARGET_ASSIGNMENT_MEMBER: member(c, id)->target = streams_target(r, &a); break;
    case GROUP_CONSUMER_GROUP_TARGET_ASSIGNMENT_METADATA:
    case GROUP_STREAMS_GROUP_TARGET_ASSIGNMENT_METADATA: check_targets(c); break;
    default: break;
    }
    arena_free(&a);
}

static void see_tombstone(struct check_group *c, int16_t type, const char *id) {
    switch (type) {
    case GROUP_CONSUMER_GROUP_MEMBER_METADATA:
    case GROUP_STREAMS_GROUP_MEMBER_METADATA:
        member(c, id)->present = false;
        member(c, id)->stale = member(c, id)->has;
        break;
    case GROUP_CONSUMER_GROUP_TARGET_ASSIGNMENT_MEMBER:
    case GROUP_STREAMS_GROUP_TARGET_ASSIGNMENT_MEMBER:
        memset(&member(c, id)->target, 0, sizeof(struct part_set));
        break;
    case GROUP_GROUP_METADATA:
    case GROUP_CONSUMER_GROUP_METADATA:
    case GROUP_STREAMS_GROUP_METADATA: born_again(c); break;
    default: break;
    }
}

static void seen(struct sim_watcher *w, const struct sim_record *rec) {
    struct check_group *c = (struct check_group *)w;
    char id[CHECK_NAME] = "";
    if (rec->marker) return;
    struct reader key = reader_of(rec->key.p, (size_t)rec->key.len);
    int16_t type = read_i16(&key);
    if (type < GROUP_GROUP_METADATA) return; /* an offset */
    struct kstr group = read_string(&key, false, false);
    if (!kstr_is(group, c->group)) return;
    if (key.p < key.end) {
        struct kstr second = read_string(&key, false, false);
        snprintf(id, sizeof id, "%.*s", (int)second.len, second.s);
    }
    struct reader value = reader_of(rec->value.p, rec->value.len < 0 ? 0 : (size_t)rec->value.len);
    if (rec->value.len < 0)
        see_tombstone(c, type, id);
    else
        see_value(c, type, id, &value);
}

void check_group_begin(struct check_group *c, struct sim *s, struct sim_log *log, const char *group) {
    memset(c, 0, sizeof *c);
    c->sim = s;
    c->group = group;
    c->epoch = -1;
    c->watcher.seen = seen;
    sim_log_watch(log, &c->watcher);
}
