#include "sim/episodes.h"

#include "base/hashmap.h"
#include "base/io/clock.h"
#include "base/io/sim/sim_host.h"
#include "base/log.h"
#include "node/cluster/image/image.h"
#include "node/cluster/log/node.h"
#include "node/server/control/control.h"
#include "node/server/control/node_dirs.h"
#include "node/server/node.h"
#include "node/storage/directory/logdir.h"
#include "sim/harm.h"
#include "sim/script.h"
#include "sim/trouble.h"

enum {
    ROUND_MS = 50,
    ROUNDS_APART = 13, /* on average, between two steps */
    RESTART_MOST_MS = 2500,
    HEAD_START_MS = 7000, /* longer than a broker's session */
    ABSENCE_MS = 6 * EPISODES_DELETE_RETENTION_MS,
    SERVE_MS = 3000,
    ELECT_MS = HEAD_START_MS + 20000,
    HEAL_MS = 60000,
    NOTE_MS = 500,    /* for a new replica's note that it flushes to reach the disk */
    AT_ONCE_MOST = 4, /* harms */
    ENDS_MOST = 3
};

enum ending { ENDING_NONE, ENDING_STOP, ENDING_KILL, ENDING_CUT };

struct episode {
    struct trouble *t;
    struct cluster *c;
    struct member *victim;
    struct member *named; /* by the step */
    struct harm harms[2 * AT_ONCE_MOST];
    int harms_n;
    struct vote_harms vote_harms;
    bool harmed_running; /* the victim's process has not ended since, or it may end by itself */
    int ends;            /* how often it has */
};

static uint64_t below(struct episode *e, uint64_t n) { return random_below(&e->t->random, n); }

static int64_t soon(struct episode *e, int most_ms) {
    return clock_mono_ms() + 1 + (int64_t)below(e, (uint64_t)most_ms);
}

/* ---- keeping the nodes running ---- */

static void restore_identities(struct episode *e) {
    for (int i = e->harms_n - 1; i >= 0; i--) harm_restore_identity(e->victim, &e->harms[i]);
    e->victim->may_refuse = false;
}

/* The process has ended, and this task has not ended it. */
static void judge_end(struct episode *e, struct member *m) {
    if (member_disk_failed(m)) return;
    if (m->may_refuse) {
        restore_identities(e);
        return;
    }
    if (m != e->victim || !e->harmed_running || ++e->ends == ENDS_MOST)
        client_history_broken(&e->c->history, "F1: %s ended by itself with status %d", m->name,
                              sim_host_status(m->host));
}

static void keep_running(struct episode *e, struct member *m) {
    if (sim_host_runs(m->host)) return;
    if (!m->start_at && m->starts) judge_end(e, m);
    if (!m->start_at) m->start_at = soon(e, m->starts ? RESTART_MOST_MS : 1);
    if (m->start_at > clock_mono_ms()) return;

    sim_disk_drop_cache(m->disk);
    m->fault = SIM_NONE;
    m->start_at = 0;
    e->t->counts.starts += m->starts > 0;
    member_start(m);
}

/* For F5: which partitions have got other replicas or directories? */
static void note_placements(struct cluster *c) {
    for (int t = 0; t < WATCH_TOPICS; t++)
        for (int32_t index = 0; index < HISTORY_PARTITIONS; index++) {
            const struct partition *p = cluster_partition(c, watch_topics[t], index);
            if (!p) continue;

            /* A sum, because their order only says which is preferred. */
            uint64_t placement = 0;
            for (int i = 0; i < p->replicas_n; i++)
                placement +=
                    hash_bytes(&partition_directories(p)[i], sizeof(struct uuid), (uint64_t)p->replicas[i]);

            struct watch_partition *known = &c->watch.partitions[t][index];
            if (known->placement != (placement | 1)) known->placed_ms = clock_mono_ms();
            known->placement = placement | 1;
        }
}

static void pass_time(struct episode *e, int64_t ms) {
    int64_t until = clock_mono_ms() + ms;
    do {
        for (int i = 0; i < e->c->members_n; i++) keep_running(e, &e->c->members[i]);
        note_placements(e->c);
        clock_sleep_ms(ROUND_MS);
    } while (clock_mono_ms() < until);
}

static void end_member(struct episode *e, struct member *m, enum ending how) {
    static const char *const texts[] = {
        [ENDING_STOP] = "is stopped", [ENDING_KILL] = "is killed", [ENDING_CUT] = "loses power"};
    if (!sim_host_runs(m->host) && !m->stop) return;
    LOG_INFO("sim", "%s %s", m->name, texts[how]);

    if (how == ENDING_STOP) member_stop(m);
    if (how == ENDING_KILL) sim_host_kill(m->host);
    if (how == ENDING_CUT) member_cut(m);
    e->t->counts.stops += how == ENDING_STOP;
    e->t->counts.kills += how == ENDING_KILL;
    e->t->counts.cuts += how == ENDING_CUT;
    m->start_at = soon(e, RESTART_MOST_MS);
}

static enum ending some_ending(struct episode *e, bool may_cut) {
    return ENDING_STOP + (enum ending)below(e, may_cut ? 3 : 2);
}

/* Some nodes start at once, and the others so late that they have been missed. */
static void end_all(struct episode *e, enum ending how) {
    for (int i = 0; i < e->c->members_n; i++) e->c->members[i].stop = how == ENDING_STOP;
    for (int i = 0; i < e->c->members_n; i++) end_member(e, &e->c->members[i], how);
    for (int i = 0; i < e->c->members_n; i++)
        e->c->members[i].start_at = soon(e, below(e, 2) ? ROUND_MS : HEAD_START_MS);
}

/* ---- faults ---- */

static void harm_one(struct episode *e, bool whole, const char *name) {
    struct member *m = e->victim;
    struct harm *harm = &e->harms[e->harms_n];
    if (!harm_do(m, &e->t->random, whole, name, &e->vote_harms, harm)) return;

    e->harms_n++;
    e->harmed_running |= sim_host_runs(m->host);
    e->t->counts.harms++;
    m->may_refuse |= harm->identity != NULL;
    damage_note_harm(m);

    /* A voter that has lost its directory has forgotten its epochs and votes, too. */
    if (whole) watch_forget_voter(&e->c->watch, m->id);
}

static void harm_victim(struct episode *e, bool whole) {
    for (uint64_t n = below(e, 2) ? 1 : 1 + below(e, AT_ONCE_MOST); n; n--) harm_one(e, whole, NULL);
}

/* A whole directory that is older, or new, cannot tell that it was ever more. So that happens only once the
 * others have gone on without the victim. */
static bool await_replacement(struct episode *e) {
    int64_t until = clock_mono_ms() + HEAD_START_MS;
    e->victim->start_at = INT64_MAX;
    int64_t newest = e->c->watch.newest;
    while (clock_mono_ms() < until && (!cluster_does_without(e->victim) || e->c->watch.newest == newest))
        pass_time(e, 0);

    e->victim->start_at = soon(e, ROUND_MS);
    return clock_mono_ms() < until;
}

/* F5. The leaders must be of the processes that run now. is_settled: the partitions that had had their
 * replicas for a while when the nodes ended. The others may wait (docs/reference/reliability.md).
 * Returns the topic of a partition that has none, with its index in *index; or NULL. */
static const char *find_leaderless(struct cluster *c, bool is_settled[WATCH_TOPICS][HISTORY_PARTITIONS],
                                   int32_t *index) {
    for (int t = 0; t < WATCH_TOPICS; t++)
        for (*index = 0; *index < HISTORY_PARTITIONS; ++*index) {
            const struct partition *p = cluster_partition(c, watch_topics[t], *index);
            if (!p || !is_settled[t][*index] || (p->leader < 0 && p->adding_n)) continue;
            if (p->leader < 0 || !cluster_has_in_isr(c, watch_topics[t], *index, p->leader - 1))
                return watch_topics[t];
        }

    *index = 0;
    return cluster_partition(c, CLUSTER_TOPIC, 0) ? NULL : CLUSTER_TOPIC;
}

static void leave_one_down(struct episode *e) {
    struct member *m = e->named;
    bool is_settled[WATCH_TOPICS][HISTORY_PARTITIONS];
    note_placements(e->c);
    for (int t = 0; t < WATCH_TOPICS; t++)
        for (int i = 0; i < HISTORY_PARTITIONS; i++) {
            const struct watch_partition *known = &e->c->watch.partitions[t][i];
            is_settled[t][i] = known->placement && clock_mono_ms() - known->placed_ms >= NOTE_MS;
        }

    end_all(e, some_ending(e, e->c->flushes));
    LOG_INFO("sim", "%s stays down", m->name);

    m->start_at = INT64_MAX;
    int64_t until = clock_mono_ms() + ELECT_MS;
    int32_t index;
    for (const char *topic; (topic = find_leaderless(e->c, is_settled, &index)); pass_time(e, 0))
        if (clock_mono_ms() > until)
            client_history_broken(&e->c->history, "F5: %s-%d has no leader while %s is down", topic, index,
                                  m->name);
    m->start_at = soon(e, RESTART_MOST_MS);
}

static void harm_running(struct episode *e) { harm_victim(e, false); }

static void harm_records(struct episode *e) { harm_one(e, false, CLUSTER_TOPIC "-0"); }

static void end_and_harm(struct episode *e) {
    end_member(e, e->victim, some_ending(e, true));
    harm_victim(e, !below(e, 3) && await_replacement(e));
}

static void end_all_and_harm(struct episode *e) {
    end_all(e, some_ending(e, e->c->flushes));
    harm_victim(e, false);
}

static void keep_away(struct episode *e) {
    end_member(e, e->victim, some_ending(e, true));
    e->victim->start_at += ABSENCE_MS;
    e->t->counts.absences++;
}

/* Strikes soon after the victim has started, which is when it recovers, repairs and catches up. */
static void second_fault(struct episode *e) {
    struct member *m = e->victim, *other = &e->c->members[below(e, (uint64_t)e->c->members_n)];
    while (!sim_host_runs(m->host)) pass_time(e, 0);
    pass_time(e, (int64_t)below(e, below(e, 2) ? 200 : 2000));

    uint64_t kind = below(e, 4);
    if (kind == 0) {
        end_member(e, other, some_ending(e, e->c->flushes || other == m));
    } else if (kind == 1) {
        end_member(e, m, some_ending(e, true));
        harm_victim(e, false);
    } else if (sim_host_runs(m->host)) {
        m->fault = kind == 2 ? SIM_KILL : SIM_POWER_CUT;
        sim_disk_fault_at(m->disk, 1 + (int64_t)below(e, 60), m->fault);
    }
}

/* ---- healing ---- */

static bool is_up(const struct member *m) {
    return sim_host_runs(m->host) && m->node && m->node_from == m->starts;
}

static bool has_offline_directory(const struct member *m) {
    for (int i = 0; is_up(m) && i < m->node->dirs->logdirs_n; i++)
        if (logdir_is_offline(m->node->dirs->logdirs[i])) return true;
    return false;
}

/* Has every node heard of this offset of the metadata, and does it take part in the quorum? */
static bool quorum_is_complete(const struct cluster *c, int64_t offset) {
    for (const struct member *m = c->members; m < c->members + c->members_n; m++)
        if (!is_up(m) || !m->node->image || m->node->image->offset < offset || m->abstains) return false;
    return true;
}

static bool is_in_sync(struct episode *e, int64_t offset) {
    return quorum_is_complete(e->c, offset) && cluster_in_sync(e->c);
}

static bool is_scrubbed(struct episode *e, int64_t offset) {
    e->victim->scrubs = damage_remains(e->victim, -1, 0);
    return !e->victim->scrubs;
}

static void await(struct episode *e, bool (*is_done)(struct episode *e, int64_t offset),
                  const char *failure) {
    int64_t offset = e->c->watch.newest;
    for (int64_t until = clock_mono_ms() + HEAL_MS; !is_done(e, offset); pass_time(e, 0)) {
        /* A directory that has failed under a running node stays offline until the next start. */
        if (e->harmed_running && has_offline_directory(e->victim) && ++e->ends < ENDS_MOST)
            end_member(e, e->victim, ENDING_STOP);
        if (clock_mono_ms() > until)
            client_history_broken(&e->c->history, "F1: %s after %d s; the victim is %s", failure,
                                  HEAL_MS / 1000, e->victim->name);
    }
}

static void serve_and_scrub(struct episode *e) {
    await(e, is_in_sync, "the nodes are not in sync");
    pass_time(e, (int64_t)below(e, SERVE_MS));
    await(e, is_scrubbed, "damage remains");
    await(e, is_in_sync, "the nodes are not in sync");
}

static void heal(struct episode *e) {
    if (!e->harmed_running || below(e, 2)) serve_and_scrub(e);

    /* Much of what a running node has lost shows only when it starts. */
    if (e->harmed_running) {
        pass_time(e, (int64_t)below(e, SERVE_MS));
        end_member(e, e->victim, some_ending(e, true));
        keep_running(e, e->victim); /* it may just have ended by itself */
        damage_note_harm(e->victim);
        e->harmed_running = false;
        serve_and_scrub(e);
    }

    /* Until a fault that was set has struck, the next episode cannot know who is up. */
    if (e->victim->fault) sim_disk_fault_at(e->victim->disk, 0, SIM_NONE);
    e->victim->fault = SIM_NONE;
    for (int i = 0; i < e->harms_n; i++) harm_forget(&e->harms[i]);
    e->victim->may_refuse = false;
    e->c->damage.spots_n = 0;
}

/* ---- one after the other ---- */

static const struct first_fault {
    struct step_kind kind;
    void (*happen)(struct episode *e); /* NULL: the victim's disk only gets a snapshot, for later harms */
} first_faults[] = {
    {{"harm", 3}, harm_running},
    {{"end-and-harm", 4}, end_and_harm},
    {{"end-all-and-harm", 6}, end_all_and_harm},
    {{"leave-one-down", 1}, leave_one_down},
    {{"absence", 2}, keep_away},
    {{"snapshot", 10}, NULL},
    {{"harm-records", 1}, harm_records}, /* the folder with the most segments */
};

static void play_episode(struct episode *e, const struct first_fault *fault) {
    await(e, is_in_sync, "the nodes are not in sync");
    fault->happen(e);
    if (!below(e, 3)) second_fault(e);
    heal(e);
}

void episodes_until(struct trouble *t, int64_t ms) {
    struct cluster *c = t->clusters;
    struct episode e = {.t = t, .c = c, .victim = c->victim};
    struct sim_actor actor = {
        .name = "episodes", ACTOR_TABLE(first_faults), .nodes = c->members_n, .one_in = ROUNDS_APART};
    sim_actor_begin(&actor, c->script, random_u64(&t->random));
    trouble_heal_network(t);
    await(&e, is_in_sync, "the nodes are not in sync");

    while (clock_mono_ms() < ms) {
        e = (struct episode){.t = t, .c = c, .victim = c->victim};
        pass_time(&e, 0);

        int node;
        const struct first_fault *fault = t->calm ? NULL : sim_actor_poll(&actor, &node, &t->random);
        if (!fault) continue;
        e.named = &c->members[node];
        if (fault->happen)
            play_episode(&e, fault);
        else
            harm_remember(e.victim);
    }
}
