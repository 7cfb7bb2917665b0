#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "api/offset_commit.h"
#include "api/offset_fetch.h"
#include "base/container_of.h"
#include "group_world.h"
#include "kafka/wire/kerr.h"

enum {
    LINGER_MS = 15000, /* once its last copy has arrived for so long, a request has no effect any more */
    REVOKE_MS = 2500,
    DEAD_MS = 12000,
};

static void on_turn(struct sim_event *e);

void actor_event(struct actor *a, const char *format, ...) {
    char text[SIM_LINE];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    sim_note(actor_sim(a), "%s%d: %s", a->kind->name, a->serial, text);
    if (a->w->events) strbuf_addf(a->w->events, "  %s%d: %s\n", a->kind->name, a->serial, text);
}

void actor_next(struct actor *a, int32_t ms) {
    if (a->w->manual) return;
    a->event.run = on_turn;
    sim_at(actor_sim(a), &a->event, actor_sim(a)->now + 1 + sim_below(actor_sim(a), (uint32_t)ms));
}

void actor_begin(struct actor *a, struct group_world *w, const struct actor_kind *kind, int serial) {
    memset(a, 0, sizeof *a);
    a->w = w;
    a->kind = kind;
    a->serial = serial;
    a->topics = 1;
    a->eager = serial & 2;
    if (serial % 3 == 2 && kind != &streams_actor && kind != &share_actor)
        snprintf(a->instance, sizeof a->instance, "i%d", serial);
    actor_reborn(a);
    actor_next(a, BEAT_MS);
}

void actor_end(struct actor *a) {
    sim_cancel(actor_sim(a), &a->event);
    struct sim_call *calls[] = {a->call, a->commit, a->fetch};
    for (int i = 0; i < 3; i++)
        if (calls[i]) sim_call_forget(calls[i]);
}

void actor_forget(struct actor *a) {
    a->epoch = 0;
    a->joined = a->synced = a->leads = a->leaving = false;
    a->full = true;
    a->revoked_at = 0;
    memset(&a->has, 0, sizeof a->has);
    memset(&a->goal, 0, sizeof a->goal);
    if (a->id[0]) check_group_has_nothing(&a->w->group, a->id);
}

void actor_reborn(struct actor *a) {
    actor_forget(a);
    a->lives++;
    a->id[0] = 0;
    if (a->kind != &classic_actor)
        snprintf(a->id, sizeof a->id, "%s%d-%d", a->kind->name, a->serial, a->lives);
    a->dead = false;
    actor_event(a, "a new process%s%s", a->instance[0] ? " of " : "", a->instance);
}

void actor_die(struct actor *a, int32_t ms) {
    actor_event(a, "dies");
    if (a->call) sim_call_forget(a->call);
    if (a->commit) {
        check_offsets_written(&a->w->offsets, a->key, a->value, false, INT64_MAX);
        sim_call_forget(a->commit);
    }
    if (a->fetch) sim_call_forget(a->fetch);
    a->call = a->commit = a->fetch = NULL;
    actor_forget(a);
    a->dead = true;
    actor_next(a, ms);
}

struct part_set actor_wants(const struct actor *a, uint8_t topics) {
    struct part_set all = {{0}};
    for (int t = 0; t < CHECK_TOPICS; t++)
        if (topics >> t & 1) all.of[t] = (1ull << a->w->partitions[t]) - 1;
    return all;
}

struct kstr *actor_topic_names(struct actor *a, struct arena *arena, int32_t *n) {
    struct kstr *names = arena_calloc(arena, CHECK_TOPICS, sizeof *names);
    *n = 0;
    for (int t = 0; t < CHECK_TOPICS; t++)
        if (a->topics >> t & 1) names[(*n)++] = kstr_of(check_topics[t]);
    return names;
}

/* ---- what it works on ---- */

void actor_claim(struct actor *a) {
    const char *identity = a->instance[0] ? a->instance : a->id;
    check_group_has(&a->w->group, a->id, identity, a->epoch, a->has, part_set_and(a->has, a->goal),
                    a->told_at);
}

static void take(struct actor *a) {
    char text[200];
    a->gave_up = a->revoked_at != 0;
    a->revoked_at = 0;
    a->has = a->goal;
    actor_event(a, "works on %s in epoch %d", part_set_text(a->has, text), a->epoch);
    actor_claim(a);
}

void actor_told(struct actor *a, struct part_set goal, int64_t served) {
    struct part_set lost = part_set_without(a->has, goal);
    char text[200];
    a->goal = goal;
    a->told_at = served;
    actor_event(a, "is to have %s", part_set_text(goal, text));
    if (part_set_empty(lost)) {
        take(a);
        return;
    }
    actor_claim(a); /* reports the partitions that it keeps in the new epoch */
    if (!a->revoked_at) a->revoked_at = actor_sim(a)->now + sim_below(actor_sim(a), REVOKE_MS);
}

/* ---- offsets ---- */

static int key_of(int topic, int partition) { return topic * CHECK_PARTITIONS + partition; }

static bool pick(struct actor *a, int *topic, int32_t *partition) {
    struct part_set set = a->has;
    *topic = (int)sim_below(actor_sim(a), CHECK_TOPICS);
    *partition = (int32_t)sim_below(actor_sim(a), 8);
    return set.of[*topic] >> *partition & 1;
}

static void on_committed(void *owner, struct sim_call *c, const void *response) {
    struct actor *a = owner;
    const struct offset_commit_response *r = response;
    int16_t error = r ? r->topics[0].partitions[0].error_code : KERR_REQUEST_TIMED_OUT;
    int64_t now = actor_sim(a)->now, last = c->last_arrival > now ? c->last_arrival : now;
    check_offsets_written(&a->w->offsets, a->key, a->value, !error, last + LINGER_MS);
    actor_event(a, "commit %lld of %d: %s", (long long)a->value, a->key, kerr_name(error));
    a->commit = NULL;
}

static void send_commit(struct actor *a, int topic, int32_t partition) {
    struct sim_call *c = sim_call_begin(&a->w->host, GROUP_API_OFFSET_COMMIT, 9, a, on_committed);
    struct offset_commit_request *q = arena_calloc(&c->arena, 1, sizeof *q);
    struct offset_commit_request_offset_commit_request_topic *t = arena_calloc(&c->arena, 1, sizeof *t);
    struct offset_commit_request_offset_commit_request_partition *p = arena_calloc(&c->arena, 1, sizeof *p);
    a->key = key_of(topic, partition);
    a->value = check_offsets_new(&a->w->offsets, a->key);
    *p = (struct offset_commit_request_offset_commit_request_partition){
        .partition_index = partition, .committed_offset = a->value, .committed_leader_epoch = -1};
    *t = (struct offset_commit_request_offset_commit_request_topic){.name = kstr_of(check_topics[topic]),
                                                                    .topic_id =
                                                                        sim_topic_id(check_topics[topic]),
                                                                    .partitions = p,
                                                                    .partitions_n = 1};
    *q =
        (struct offset_commit_request){.group_id = KSTR("g"),
                                       .generation_id_or_member_epoch = a->epoch,
                                       .member_id = kstr_of(arena_strndup(&c->arena, a->id, strlen(a->id))),
                                       .group_instance_id = a->instance[0] ? kstr_of(a->instance) : KSTR_NULL,
                                       .retention_time_ms = -1,
                                       .topics = t,
                                       .topics_n = 1};
    a->commit = c;
    sim_call_send(c, q, CALL_MS);
}

static void on_fetched(void *owner, struct sim_call *c, const void *response) {
    struct actor *a = owner;
    const struct offset_fetch_response_offset_fetch_response_group *r = response;
    a->fetch = NULL;
    if (!r || r->error_code || r->topics[0].partitions[0].error_code) return;

    /* The manual promises 0 instead of no offset in a partition that was added. No actor commits 0. */
    int64_t offset = r->topics[0].partitions[0].committed_offset;
    if (offset == 0 && r->topics[0].partitions[0].partition_index >= FIRST_PARTITIONS) offset = OFFSET_NONE;
    check_offsets_read(&a->w->offsets, a->key, offset, a->asked_at);
}

static void send_fetch(struct actor *a, int topic, int32_t partition) {
    struct sim_call *c = sim_call_begin(&a->w->host, GROUP_API_OFFSET_FETCH, 9, a, on_fetched);
    struct group_offset_fetch *q = arena_calloc(&c->arena, 1, sizeof *q);
    struct offset_fetch_request_offset_fetch_request_group *g = arena_calloc(&c->arena, 1, sizeof *g);
    struct offset_fetch_request_offset_fetch_request_topics *t = arena_calloc(&c->arena, 1, sizeof *t);
    int32_t *p = arena_memdup(&c->arena, &partition, sizeof partition);
    *t = (struct offset_fetch_request_offset_fetch_request_topics){
        .name = kstr_of(check_topics[topic]), .partition_indexes = p, .partition_indexes_n = 1};
    *g = (struct offset_fetch_request_offset_fetch_request_group){
        .group_id = KSTR("g"), .member_id = KSTR_NULL, .member_epoch = -1, .topics = t, .topics_n = 1};
    *q = (struct group_offset_fetch){.group = g, .require_stable = true};
    a->key = key_of(topic, partition);
    a->asked_at = actor_sim(a)->now;
    a->fetch = c;
    sim_call_send(c, q, CALL_MS);
}

void actor_commit(struct actor *a) {
    int topic;
    int32_t partition;
    if (a->commit || a->fetch || a->epoch <= 0 || !pick(a, &topic, &partition)) return;
    if (sim_chance(actor_sim(a), 600))
        send_commit(a, topic, partition);
    else
        send_fetch(a, topic, partition);
}

/* ---- turns ---- */

static bool misbehaves(struct actor *a) {
    struct sim *s = actor_sim(a);
    if (a->w->calm) return false;
    if (sim_chance(s, 8)) {
        actor_die(a, DEAD_MS);
        return true;
    }
    if (sim_chance(s, 6)) { /* it hangs, and later continues as if nothing had happened */
        sim_note(s, "%s: hangs", a->id);
        actor_next(a, 2 * SESSION_MS);
        return true;
    }
    if (a->w->play != PLAY_STREAMS && sim_chance(s, 8)) {
        a->topics = (uint8_t)(1 + sim_below(s, 3));
        a->full = true;
    }
    if (a->epoch > 0 && !a->call && sim_chance(s, 8)) {
        a->leaving = true;
        a->kind->leave(a);
    }
    return false;
}

void actor_turn(struct actor *a) {
    if (a->dead) actor_reborn(a);
    if (a->revoked_at) take(a);
    if (!a->call) a->kind->act(a);
}

static void on_turn(struct sim_event *e) {
    struct actor *a = container_of(e, struct actor, event);
    struct sim *s = actor_sim(a);
    if (a->dead) actor_reborn(a);
    if (misbehaves(a)) return;
    if (a->revoked_at && a->revoked_at <= s->now) take(a);
    if (!a->call && !a->leaving) a->kind->act(a);
    if (a->w->play != PLAY_SHARE) actor_commit(a);
    actor_next(a, BEAT_MS / 2);
}
