/* What consumer, share and streams groups have in common (modern.h): the table that brings a record to its
 * kind, subscriptions, targets, and timers of members. shard.c calls this for every record and timer that
 * does not belong to a classic group. */
#include "node/coordinator/group/modern.h"

#include "base/assert.h"
#include "base/bytes.h"
#include "base/container_of.h"
#include "base/err.h"
#include "base/log.h"
#include "kafka/wire/kerr.h"
#include "kafka/wire/text.h"
#include "node/cluster/image/image.h"
#include "node/coordinator/group/consumer/consumer.h"
#include "node/coordinator/group/own.h"
#include "node/coordinator/group/record.h"
#include "node/coordinator/group/share/share_group.h"
#include "node/coordinator/group/streams/streams.h"
#include "node/coordinator/group/uncommitted.h"
#include "records/group.h"

/* ---- kinds and their records ---- */

const struct modern_kind *modern_kind_of(enum group_kind type) {
    switch (type) {
    case GROUP_KIND_CONSUMER: return &consumer_kind;
    case GROUP_KIND_STREAMS: return &streams_kind;
    case GROUP_KIND_SHARE: return &share_kind;
    default: return NULL;
    }
}

enum second { SECOND_NONE, SECOND_MEMBER, SECOND_REGEX };

/* The records of a kind. shown: descriptions of the group depend on it. */
static const struct row {
    enum group_kind kind;
    enum second second;
    bool shown;
    enum { ENDS_NOTHING, ENDS_MEMBER, ENDS_GROUP } ends; /* by its tombstone */
} rows[] = {
    [GROUP_CONSUMER_GROUP_METADATA] = {GROUP_KIND_CONSUMER, SECOND_NONE, true, ENDS_GROUP},
    [GROUP_CONSUMER_GROUP_PARTITION_METADATA] = {GROUP_KIND_CONSUMER, SECOND_NONE, false, ENDS_NOTHING},
    [GROUP_CONSUMER_GROUP_MEMBER_METADATA] = {GROUP_KIND_CONSUMER, SECOND_MEMBER, true, ENDS_MEMBER},
    [GROUP_CONSUMER_GROUP_TARGET_ASSIGNMENT_METADATA] = {GROUP_KIND_CONSUMER, SECOND_NONE, true,
                                                         ENDS_NOTHING},
    [GROUP_CONSUMER_GROUP_TARGET_ASSIGNMENT_MEMBER] = {GROUP_KIND_CONSUMER, SECOND_MEMBER, true,
                                                       ENDS_NOTHING},
    [GROUP_CONSUMER_GROUP_CURRENT_MEMBER_ASSIGNMENT] = {GROUP_KIND_CONSUMER, SECOND_MEMBER, true,
                                                        ENDS_NOTHING},
    [GROUP_CONSUMER_GROUP_REGULAR_EXPRESSION] = {GROUP_KIND_CONSUMER, SECOND_REGEX, false, ENDS_NOTHING},
    [GROUP_STREAMS_GROUP_METADATA] = {GROUP_KIND_STREAMS, SECOND_NONE, true, ENDS_GROUP},
    [GROUP_STREAMS_GROUP_MEMBER_METADATA] = {GROUP_KIND_STREAMS, SECOND_MEMBER, true, ENDS_MEMBER},
    [GROUP_STREAMS_GROUP_TARGET_ASSIGNMENT_METADATA] = {GROUP_KIND_STREAMS, SECOND_NONE, true, ENDS_NOTHING},
    [GROUP_STREAMS_GROUP_TARGET_ASSIGNMENT_MEMBER] = {GROUP_KIND_STREAMS, SECOND_MEMBER, true, ENDS_NOTHING},
    [GROUP_STREAMS_GROUP_CURRENT_MEMBER_ASSIGNMENT] = {GROUP_KIND_STREAMS, SECOND_MEMBER, true, ENDS_NOTHING},
    [GROUP_STREAMS_GROUP_TOPOLOGY] = {GROUP_KIND_STREAMS, SECOND_NONE, true, ENDS_NOTHING},
    [GROUP_SHARE_GROUP_METADATA] = {GROUP_KIND_SHARE, SECOND_NONE, true, ENDS_GROUP},
    [GROUP_SHARE_GROUP_MEMBER_METADATA] = {GROUP_KIND_SHARE, SECOND_MEMBER, true, ENDS_MEMBER},
    [GROUP_SHARE_GROUP_TARGET_ASSIGNMENT_METADATA] = {GROUP_KIND_SHARE, SECOND_NONE, true, ENDS_NOTHING},
    [GROUP_SHARE_GROUP_TARGET_ASSIGNMENT_MEMBER] = {GROUP_KIND_SHARE, SECOND_MEMBER, true, ENDS_NOTHING},
    [GROUP_SHARE_GROUP_CURRENT_MEMBER_ASSIGNMENT] = {GROUP_KIND_SHARE, SECOND_MEMBER, true, ENDS_NOTHING},
    [GROUP_SHARE_GROUP_STATE_PARTITION_METADATA] = {GROUP_KIND_SHARE, SECOND_NONE, false, ENDS_NOTHING},
};

static const struct row *row_of(int16_t type) {
    if (type < 0 || (size_t)type >= sizeof rows / sizeof *rows) return NULL;
    return modern_kind_of(rows[type].kind) ? &rows[type] : NULL;
}

bool modern_replayed(int16_t record_type) { return row_of(record_type) != NULL; }

struct modern *modern_find(const struct group_shard *s, struct kstr id, enum group_kind type) {
    struct group *g = group_existing(s, id);
    return g && g->type == type ? g->modern : NULL;
}

bool modern_shows(enum group_kind kind, int16_t record_type) {
    return rows[record_type].kind == kind && rows[record_type].shown;
}

int16_t modern_shown(enum group_kind kind, int16_t from) {
    for (; from >= 0 && (size_t)from < sizeof rows / sizeof *rows; from++)
        if (modern_shows(kind, from)) return from;
    return -1;
}

bool modern_of_member(int16_t record_type) { return rows[record_type].second == SECOND_MEMBER; }

/* The group as one of the kind; a simple group gives way. NULL: a group of another kind has the id. */
static struct modern *become(struct group_shard *s, struct group *g, int64_t at,
                             const struct modern_kind *kind) {
    if (g->modern && g->modern->kind == kind) return g->modern;
    if (g->type != GROUP_KIND_NONE && !group_is_simple(g)) return NULL;
    ASSERT(!g->modern);
    uncommitted_end_group(s, g, at);
    g->type = kind->type;
    return g->modern = kind->create(s, g->id);
}

int modern_replay(struct group_shard *s, int64_t offset, int16_t record_type, struct reader *key,
                  struct kbytes value) {
    const struct row *row = row_of(record_type);
    ASSERT(row);
    struct kstr id = read_text_shortened(key, &s->decoding, false, false), second = KSTR_NULL;
    if (row->second != SECOND_NONE) second = read_text_shortened(key, &s->decoding, false, false);
    if (key->err) return OE_CORRUPT;
    struct reader r = reader_of(value.p, value.len < 0 ? 0 : (size_t)value.len);
    if (value.len >= 0) {
        struct group *g = group_find_or_add(s, id);
        struct modern *m = become(s, g, offset, modern_kind_of(row->kind));
        if (!m && text_may_be_repaired(id)) {
            LOG_LIMITED(LOG_WARN, "group",
                        "%.*s: a %s group is ignored: its name was not UTF-8, and now equals another group's",
                        KSTR_ARG(id), group_kind_names[row->kind]);
            return 0;
        }
        if (!m) {
            LOG_ERROR("group", "%.*s: a record of a %s group, but the group is of another kind", KSTR_ARG(id),
                      group_kind_names[row->kind]);
            return OE_CORRUPT;
        }
        ASSERT(g->modern == m && m->kind->type == row->kind && kstr_equal(m->id, id));
        if (row->shown) uncommitted_note_record(s, g, offset, record_type, second);
        int32_t epoch = m->epoch;
        int err = m->kind->replay(s, m, record_type, second, &r);
        if (!err) story_replayed(s, g, epoch);
        return err;
    }
    struct modern *m = modern_find(s, id, row->kind);
    if (!m) return 0;
    struct group *g = group_find(s, id);
    if (row->shown) uncommitted_note_record(s, g, offset, record_type, second);
    /* Not before: if the tombstone cannot be written, the member stays. */
    if (row->ends == ENDS_MEMBER) modern_timers_cancel(s, id, second);
    int err = m->kind->replay(s, m, record_type, second, NULL);
    ASSERT(row->ends != ENDS_MEMBER || !modern_member(m, second)); /* nothing would end its session */
    if (!err && row->ends == ENDS_GROUP) group_dissolve(s, g, offset);
    return err;
}

void modern_init(struct modern *m, const struct modern_kind *kind, struct kstr id, struct group_shard *s) {
    *m = (struct modern){
        .kind = kind, .id = kstr_own(id), .life = ++s->lives, .epoch = 1, .assignment_epoch = 1};
    hashmap_init(&m->members, s->seed);
    hashmap_init(&m->topics, s->seed);
    hashmap_init(&m->targets, s->seed);
}

static void free_target(struct target *t) {
    kstr_disown(&t->member);
    assigned_free(t->partitions);
    free(t);
}

void modern_free_parts(struct modern *m) {
    hashmap_each (struct target, target, &m->targets) free_target(target);
    hashmap_free(&m->targets);
    hashmap_free(&m->members);
    hashmap_free_with_values(&m->topics);
    kstr_disown(&m->id);
}

void modern_member_free_parts(struct modern_member *m) {
    kstr_disown(&m->id);
    kstr_disown(&m->instance_id);
    kstr_disown(&m->rack);
    kstr_disown(&m->client_id);
    kstr_disown(&m->client_host);
    names_free(&m->topics);
}

struct modern_member modern_member_new(struct kstr id, int32_t previous_epoch) {
    return (struct modern_member){.id = id,
                                  .instance_id = KSTR_NULL,
                                  .rack = KSTR_NULL,
                                  .client_id = KSTR(""),
                                  .client_host = KSTR(""),
                                  .previous_epoch = previous_epoch};
}

void modern_member_add(struct modern *m, struct modern_member *member) {
    member->id = kstr_own(member->id);
    member->client_id = kstr_own(member->client_id);
    member->client_host = kstr_own(member->client_host);
    hashmap_put(&m->members, member->id.s, (size_t)member->id.len, member);
}

bool modern_member_equal(const struct modern_member *a, const struct modern_member *b) {
    return a->epoch == b->epoch && a->previous_epoch == b->previous_epoch && a->state == b->state &&
           kstr_equal(a->id, b->id) && kstr_equal(a->instance_id, b->instance_id) &&
           kstr_equal(a->rack, b->rack) && kstr_equal(a->client_id, b->client_id) &&
           kstr_equal(a->client_host, b->client_host) && names_equal(&a->topics, &b->topics);
}

const char *modern_state(const struct modern *m) {
    if (!m->members.count) return "Empty";
    if (m->epoch > m->assignment_epoch) return "Assigning";
    hashmap_each (const struct modern_member, member, &m->members)
        if (!member_reconciled(member, m->assignment_epoch)) return "Reconciling";
    return "Stable";
}

bool modern_is_rebalancing(const struct modern *m) {
    return m->members.count && strcmp(m->kind->state(m), "Stable");
}

bool member_reconciled(const struct modern_member *m, int32_t assignment_epoch) {
    return m->state == MEMBER_STABLE && m->epoch == assignment_epoch;
}

/* ---- subscriptions ---- */

void subscriptions_change(struct hashmap *topics, struct kstr name, int32_t by_name, int32_t by_regex) {
    struct subscription *t = hashmap_get(topics, name.s, (size_t)name.len);
    if (!t) {
        ASSERT(by_name > 0 || by_regex > 0); /* only what was counted is taken away */
        t = xmalloc(sizeof *t + (size_t)name.len);
        *t = (struct subscription){.name = {.s = t->text, .len = name.len}};
        if (name.len) memcpy(t->text, name.s, (size_t)name.len);
        hashmap_put(topics, t->name.s, (size_t)t->name.len, t);
    }
    t->by_name += by_name;
    t->by_regex += by_regex;
    ASSERT(kstr_equal(t->name, name) && t->by_name >= 0 && t->by_regex >= 0);
    if (t->by_name > 0 || t->by_regex > 0) return;
    void *was = hashmap_del(topics, t->name.s, (size_t)t->name.len);
    ASSERT(was == t);
    free(t);
}

void subscriptions_of(struct hashmap *topics, const struct names *names, int32_t by_name) {
    for (int32_t i = 0; i < names->n; i++) subscriptions_change(topics, names->list[i], by_name, 0);
}

bool subscriptions_shared_by(const struct hashmap *topics, size_t members) {
    hashmap_each (const struct subscription, t, topics)
        if ((size_t)t->by_name != members) return false;
    return true;
}

struct hashmap subscriptions_copy(const struct hashmap *topics) {
    struct hashmap copy;
    hashmap_init(&copy, topics->seed);
    hashmap_each (const struct subscription, t, topics)
        subscriptions_change(&copy, t->name, t->by_name, t->by_regex);
    return copy;
}

/* ---- target assignment ---- */

const struct target *modern_target(const struct modern *m, struct kstr member) {
    return member.len >= 0 ? hashmap_get(&m->targets, member.s, (size_t)member.len) : NULL;
}

void modern_target_set(struct modern *m, struct kstr member, struct assigned *partitions) {
    struct target *t = hashmap_get(&m->targets, member.s, (size_t)member.len);
    if (!t) {
        t = xcalloc(1, sizeof *t);
        t->member = kstr_own(member);
        hashmap_put(&m->targets, t->member.s, (size_t)t->member.len, t);
    }
    ASSERT(!partitions || (partitions->owned && partitions != t->partitions));
    assigned_free(t->partitions);
    t->partitions = partitions;
}

void modern_target_drop(struct modern *m, struct kstr member) {
    struct target *t = hashmap_del(&m->targets, member.s, (size_t)member.len);
    if (t) free_target(t);
}

bool modern_may_assign(const struct group_shard *s, const struct modern *m, const char *key,
                       const struct group_setting *interval) {
    int32_t ms = modern_setting(s, m->id, key, interval);
    return m->assignment_ms == 0 || ms == 0 || group_elapsed(s->now, m->assignment_ms, ms);
}

/* ---- timers ---- */

/* All timers of one member. */
struct member_timers {
    struct group_timer timers[MEMBER_TIMERS];
    int32_t epochs[MEMBER_TIMERS];
    int32_t group_len;
    uint32_t key_len;
    uint8_t key[]; /* length of the group's id, it, the member's id */
};

enum { RETRY_MS = 500 };

static const enum group_timer_kind timer_kinds[MEMBER_TIMERS] = {
    [MEMBER_SESSION] = TIMER_MEMBER_SESSION,
    [MEMBER_REBALANCE] = TIMER_MEMBER_REBALANCE,
    [MEMBER_JOIN] = TIMER_MEMBER_JOIN,
    [MEMBER_SYNC] = TIMER_MEMBER_SYNC,
};

static struct member_timers *timers_of(struct group_shard *s, struct kstr group, struct kstr member,
                                       bool add) {
    ASSERT(group.len >= 0 && member.len >= 0);
    size_t len = 4 + (size_t)group.len + (size_t)member.len;
    uint8_t *key = xmalloc(len);
    put_i32(key, group.len);
    if (group.len) memcpy(key + 4, group.s, (size_t)group.len);
    if (member.len) memcpy(key + 4 + group.len, member.s, (size_t)member.len);
    struct member_timers *t = hashmap_get(&s->member_timers, key, len);
    if (!t && add) {
        t = xcalloc(1, sizeof *t + len);
        t->group_len = group.len;
        t->key_len = (uint32_t)len;
        memcpy(t->key, key, len);
        hashmap_put(&s->member_timers, t->key, len, t);
    }
    free(key);
    return t;
}

static void forget_if_idle(struct group_shard *s, struct member_timers *t) {
    for (int i = 0; i < MEMBER_TIMERS; i++)
        if (heap_has(&t->timers[i].node)) return;
    void *was = hashmap_del(&s->member_timers, t->key, t->key_len);
    ASSERT(was == t);
    free(t);
}

void modern_timer_set(struct group_shard *s, struct kstr group, struct kstr member, enum member_timer which,
                      int64_t ms, int32_t epoch) {
    struct member_timers *t = timers_of(s, group, member, true);
    t->epochs[which] = epoch;
    group_timer_set(s, &t->timers[which], timer_kinds[which], s->now.mono + ms);
}

void modern_timer_set_if_absent(struct group_shard *s, struct kstr group, struct kstr member,
                                enum member_timer which, int64_t ms) {
    struct member_timers *t = timers_of(s, group, member, true);
    if (!heap_has(&t->timers[which].node))
        group_timer_set(s, &t->timers[which], timer_kinds[which], s->now.mono + ms);
}

bool modern_timer_is_set(struct group_shard *s, struct kstr group, struct kstr member,
                         enum member_timer which) {
    const struct member_timers *t = timers_of(s, group, member, false);
    return t && heap_has(&t->timers[which].node);
}

int64_t modern_session_end(struct group_shard *s, struct kstr group, struct kstr member) {
    const struct member_timers *t = timers_of(s, group, member, false);
    return t ? t->timers[MEMBER_SESSION].node.key : s->now.mono;
}

void modern_timer_cancel(struct group_shard *s, struct kstr group, struct kstr member,
                         enum member_timer which) {
    struct member_timers *t = timers_of(s, group, member, false);
    if (!t) return;
    group_timer_cancel(s, &t->timers[which]);
    forget_if_idle(s, t);
}

void modern_timers_cancel(struct group_shard *s, struct kstr group, struct kstr member) {
    struct member_timers *t = timers_of(s, group, member, false);
    if (!t) return;
    for (int i = 0; i < MEMBER_TIMERS; i++) group_timer_cancel(s, &t->timers[i]);
    forget_if_idle(s, t);
}

static void keep_timer(struct group_shard *s, struct kstr group, struct kstr member, enum member_timer which,
                       int32_t epoch) {
    struct group_after *a = xcalloc(1, sizeof *a);
    ASSERT(!s->result->after);
    *a = (struct group_after){
        .kind = AFTER_MEMBER_TIMER,
        .group_id = kstr_own(group),
        .member_id = kstr_own(member),
        .old_member_id = KSTR_NULL,
        .instance_id = KSTR_NULL,
        .old_leader_id = KSTR_NULL,
        .generation = epoch,
        .timer = (int)which,
    };
    s->result->after = a;
}

/* What is only not committed in time is in the log and was replayed: the timer has done its work. */
void modern_timer_written(struct group_shard *s, const struct group_after *a, int16_t error) {
    if (error && error != KERR_REQUEST_TIMED_OUT)
        modern_timer_set(s, a->group_id, a->member_id, (enum member_timer)a->timer, RETRY_MS, a->generation);
}

void modern_timer_due(struct group_shard *s, struct group_timer *timer) {
    enum member_timer which = MEMBER_SESSION;
    while (timer_kinds[which] != timer->kind) which++;
    ASSERT(which < MEMBER_TIMERS);
    struct member_timers *t = container_of(timer - which, struct member_timers, timers[0]);
    uint8_t *ids = xmalloc(t->key_len); /* `due` may free t */
    memcpy(ids, t->key, t->key_len);
    struct kstr group = {.s = (char *)ids + 4, .len = t->group_len};
    struct kstr member = {.s = group.s + group.len, .len = (int32_t)t->key_len - 4 - group.len};
    int32_t epoch = t->epochs[which];
    forget_if_idle(s, t);
    struct group *g = group_existing(s, group);
    if (g && g->modern) g->modern->kind->due(s, g->modern, member, which, epoch);
    if (s->result->records_n) keep_timer(s, group, member, which, epoch);
    free(ids);
}

void modern_timers_free(struct group_shard *s) {
    hashmap_each (struct member_timers, t, &s->member_timers) {
        for (int k = 0; k < MEMBER_TIMERS; k++) group_timer_cancel(s, &t->timers[k]);
        free(t);
    }
    hashmap_free(&s->member_timers);
}

/* ---- configuration ---- */

const char *modern_setting_text(const struct group_shard *s, struct kstr group, const char *key) {
    const struct config_set *set =
        s->image && group.len > 0 ? image_configs(s->image, CONFIG_GROUP, group.s, (size_t)group.len) : NULL;
    return set ? config_set_get(set, key) : NULL;
}

int32_t modern_setting(const struct group_shard *s, struct kstr group, const char *key,
                       const struct group_setting *broker) {
    const char *text = modern_setting_text(s, group, key);
    if (!text) return broker->value;
    long long v = strtoll(text, NULL, 10); /* checked when it was set; the limits may have changed since */
    return (int32_t)(v < broker->min ? broker->min : v > broker->max ? broker->max : v);
}
