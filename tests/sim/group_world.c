#include "group_world.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/consumer_group_describe.h"
#include "api/describe_groups.h"
#include "api/share_group_describe.h"
#include "api/streams_group_describe.h"
#include "base/container_of.h"
#include "base/mem.h"
#include "kafka/wire/kerr.h"

enum { CALM_MS = 90000, CHANGE_MS = 20000, MOST_PARTITIONS = 8, HOUR_MS = 3600000 };

static const struct group_setting session = {SESSION_MS, SESSION_MS, SESSION_MS};
static const struct group_setting interval = {BEAT_MS, BEAT_MS, BEAT_MS};
static const struct group_setting at_once = {0, 0, 15000};

static struct group_config config_of(void) {
    return (struct group_config){
        .classic.initial_rebalance_delay_ms = 1000,
        .classic.min_session_timeout_ms = SESSION_MS,
        .classic.max_session_timeout_ms = HOUR_MS,
        .classic.max_size = INT32_MAX,
        .offsets.metadata_max_bytes = 4096,
        .offsets.retention_ms = 24ll * HOUR_MS,
        .offsets.retention_check_interval_ms = HOUR_MS,
        .consumer = {.session_timeout = session,
                     .heartbeat_interval = interval,
                     .assignment_interval = at_once,
                     .max_size = INT32_MAX,
                     .regex_refresh_interval_ms = HOUR_MS},
        .migration = MIGRATION_BIDIRECTIONAL,
        .assignors = {ASSIGNOR_UNIFORM, ASSIGNOR_RANGE},
        .assignors_n = 2,
        .streams = {.session_timeout = session,
                    .heartbeat_interval = interval,
                    .assignment_interval = at_once,
                    .initial_delay = at_once,
                    .standbys = {0, 0, 2},
                    .max_size = INT32_MAX},
        .share = {.session_timeout = session,
                  .heartbeat_interval = interval,
                  .assignment_interval = at_once,
                  .max_size = INT32_MAX,
                  .initialize_retry_interval_ms = 10000},
    };
}

static const struct actor_kind *kind_of(enum group_play play, int i) {
    switch (play) {
    case PLAY_CLASSIC: return &classic_actor;
    case PLAY_MIXED: return i % 2 ? &classic_actor : &consumer_actor;
    case PLAY_STREAMS: return &streams_actor;
    case PLAY_SHARE: return &share_actor;
    default: return &consumer_actor;
    }
}

/* A topic grows. */
static void on_change(struct sim_event *e) {
    struct group_world *w = container_of(e, struct group_world, change);
    int t = (int)sim_below(&w->sim, CHECK_TOPICS);
    if (w->partitions[t] < MOST_PARTITIONS) {
        sim_host_topic(&w->host, check_topics[t], ++w->partitions[t]);
        sim_note(&w->sim, "topic %s has %d partitions", check_topics[t], w->partitions[t]);
    }
    sim_at(&w->sim, e, w->sim.now + 1 + sim_below(&w->sim, CHANGE_MS));
}

struct group_world *group_world_create(uint64_t seed, enum group_play play, int actors) {
    struct group_world *w = xcalloc(1, sizeof *w);
    sim_begin(&w->sim, seed);
    w->config = config_of();
    w->play = play;
    w->migrates = play == PLAY_MIXED;
    w->sim.faults = (struct sim_faults){.delay_ms = 20, .commit_ms = 10};
    sim_host_begin(&w->host, &w->sim, &coord_group_kind, &w->config, NULL, true);
    check_group_begin(&w->group, &w->sim, &w->host.log, "g");
    w->group.shared = play == PLAY_SHARE;
    check_offsets_begin(&w->offsets, &w->sim);
    for (int t = 0; t < CHECK_TOPICS; t++) {
        w->partitions[t] = FIRST_PARTITIONS;
        sim_host_topic(&w->host, check_topics[t], w->partitions[t]);
    }
    w->actors_n = actors;
    for (int i = 0; i < actors; i++) actor_begin(&w->actors[i], w, kind_of(play, i), i);
    return w;
}

void group_world_faults(struct group_world *w) {
    struct sim *s = &w->sim;
    w->sim.faults = (struct sim_faults){
        .lose_request = (int)sim_below(s, 40),
        .lose_answer = (int)sim_below(s, 40),
        .repeat = (int)sim_below(s, 40),
        .late = (int)sim_below(s, 30),
        .delay_ms = 20 + (int32_t)sim_below(s, 300),
        .late_ms = 8000,
        .append_fails = (int)sim_below(s, 40),
        .slow_commit = (int)sim_below(s, 40),
        .commit_ms = 5 + (int32_t)sim_below(s, 60),
        .slow_commit_ms = 7000,
        .crash_every_ms = 4000 + (int32_t)sim_below(s, 20000),
        .resign = true,
        .compact = true,
        .down_ms = (int32_t)sim_below(s, 3000),
    };
    sim_host_faults(&w->host);
    w->change.run = on_change;
    sim_at(s, &w->change, s->now + CHANGE_MS);
}

void group_world_calm(struct group_world *w) {
    sim_note(&w->sim, "---- calm");
    w->calm = true;
    w->sim.faults = (struct sim_faults){.delay_ms = 20, .commit_ms = 10};
    sim_cancel(&w->sim, &w->host.fault);
    sim_cancel(&w->sim, &w->change);
}

void group_world_free(struct group_world *w) {
    sim_cancel(&w->sim, &w->change);
    for (int i = 0; i < w->actors_n; i++) actor_end(&w->actors[i]);
    w->calm = true;
    sim_host_end(&w->host);
    sim_drain(&w->sim);
    check_offsets_end(&w->offsets);
    sim_end(&w->sim);
    free(w);
}

/* ---- the end ---- */

static void on_described(void *owner, struct sim_call *c, const void *response) {
    struct group_world *w = owner;
    struct kstr state = KSTR("no answer");
    if (response && c->api == GROUP_API_DESCRIBE)
        state = ((const struct describe_groups_response_described_group *)response)->group_state;
    else if (response && c->api == GROUP_API_CONSUMER_DESCRIBE)
        state = ((const struct group_describe_response_described_group *)response)->group_state;
    else if (response && c->api == GROUP_API_STREAMS_DESCRIBE)
        state = ((const struct group_describe_response_described_group *)response)->group_state;
    else if (response)
        state = ((const struct group_describe_response_described_group *)response)->group_state;
    if (!kstr_is(state, "Stable"))
        sim_violation(&w->sim, "not-stable", "the group is %.*s after the calm", (int)state.len, state.s);
}

/* The protocol of the group, which a migration may have changed. */
static enum group_api api_of(const struct group_world *w) {
    if (w->play == PLAY_STREAMS) return GROUP_API_STREAMS_DESCRIBE;
    if (w->play == PLAY_SHARE) return GROUP_API_SHARE_DESCRIBE;
    for (int i = 0; i < w->actors_n; i++)
        if (w->actors[i].kind == &consumer_actor) return GROUP_API_CONSUMER_DESCRIBE;
    return GROUP_API_DESCRIBE;
}

static void describe(struct group_world *w) {
    struct sim_call *c = sim_call_begin(&w->host, (int)api_of(w), 1, w, on_described);
    struct kstr *id = arena_alloc(&c->arena, sizeof *id);
    *id = KSTR("g");
    sim_call_send(c, id, CALL_MS);
    sim_run_until(&w->sim, w->sim.now + CALL_MS);
}

static void check_end(struct group_world *w) {
    struct part_set all = {{0}}, wanted = {{0}};
    char text[200];
    for (int i = 0; i < w->actors_n; i++) {
        struct actor *a = &w->actors[i];
        if (a->epoch <= 0) sim_violation(&w->sim, "not-stable", "%s%d is not in the group", a->kind->name, i);
        all = part_set_or(all, a->has);
        wanted = part_set_or(wanted, actor_wants(a, a->topics));
    }
    struct part_set missing = part_set_without(wanted, all);
    if (!part_set_empty(missing))
        sim_violation(&w->sim, "not-assigned", "nobody has %s", part_set_text(missing, text));
    if (!w->group.gave) sim_violation(&w->sim, "nothing-happened", "nobody was given anything");
    if (w->play != PLAY_SHARE && (!w->offsets.acked || !w->offsets.read))
        sim_violation(&w->sim, "nothing-happened", "%llu commits, %llu fetches",
                      (unsigned long long)w->offsets.acked, (unsigned long long)w->offsets.read);
}

void group_world_settle(struct group_world *w) {
    group_world_calm(w);
    bool begins = w->manual;
    w->manual = false;
    for (int i = 0; begins && i < w->actors_n; i++) actor_next(&w->actors[i], BEAT_MS);
    sim_run_until(&w->sim, w->sim.now + CALM_MS);
    if (!w->sim.rule) describe(w);
    if (!w->sim.rule) check_end(w);
}

struct group_world *group_world_play(struct group_world *w, int32_t ms, bool faults) {
    if (faults) group_world_faults(w);
    sim_run_until(&w->sim, w->sim.now + ms);
    group_world_settle(w);
    return w;
}
