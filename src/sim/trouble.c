/* Works in short rounds. In some of them a fault happens; nodes that have ended are restarted after a while.
 * A fault of a disk strikes at its n-th operation from then on, so it hits the node in the middle of whatever
 * it is doing. */
#include "sim/trouble.h"

#include <string.h>

#include "base/assert.h"
#include "base/io/clock.h"
#include "base/io/sim/sim.h"
#include "base/io/sim/sim_disk.h"
#include "base/io/sim/sim_host.h"
#include "base/io/sim/sim_net.h"
#include "node/cluster/image/image.h"
#include "sim/client.h"
#include "sim/loss.h"
#include "sim/script.h"
#include "sim/settings.h"
#include "sim/store.h"

enum {
    ROUND_MS = 50,
    STORE_ROUNDS_APART = 80,
    LINE_ROUNDS_APART = 250,
    RESTART_MOST_MS = 3000,
    ABSENCE_MOST_MS = 40000,
    BEHIND_MOST_MS = 50 * 60 * 1000,
    SPARE_MOST_MS = 6000,
    FULL_MOST_MS = 12000,
    HEAL_MS = 300000,
    HEAD_START_MS = 8000,
    LAG_LEAST_MS = 2500,
    GOOD_DELAY_NS = 600000
};

static uint64_t below(struct trouble *t, uint64_t n) { return random_below(&t->random, n); }

void trouble_heal_network(struct trouble *t) {
    sim_net_heal(t->sim);
    sim_net_set(t->sim, &(struct sim_net_settings){
                            .delay_ns = GOOD_DELAY_NS, .loss_per_1000 = 1, .odd_per_1000 = 50});
}

/* May the node lose unsynced data, by a power cut or a fault of its disk? If appends do not wait for the
 * disk, only one replica at a time may, and it must have caught up with the others before the next one
 * does. */
static bool may_forget(const struct member *m) {
    const struct cluster *c = m->cluster;
    if (c->flushes) return !damage_looks_torn(m);
    for (int i = 0; i < c->members_n; i++)
        if (c->members[i].fault && c->members[i].fault != SIM_KILL) return false;
    return cluster_in_sync(c);
}

/* ---- what can happen ---- */

/* Do the other nodes have everything that this one has? */
static bool is_spare(struct trouble *t, const struct member *m) {
    return m->cluster->brokers_n > 2 && cluster_in_sync(m->cluster) && below(t, 4);
}

static void kill_it(struct trouble *t, struct member *m) {
    m->spare = m->killed = is_spare(t, m);
    sim_host_kill(m->host);
    t->counts.kills++;
}

static void cut_it(struct trouble *t, struct member *m) {
    if (!may_forget(m)) return;
    m->spare = is_spare(t, m);
    m->killed = false;
    member_cut(m);
    t->counts.cuts++;
}

/* Its disk drops out, and the process ends, but the machine runs on. */
static void unplug_it(struct trouble *t, struct member *m) {
    if (!may_forget(m) || !sim_host_runs(m->host) || m->fault) return;
    m->fault = SIM_UNPLUG;
    sim_disk_fault_at(m->disk, 1, SIM_UNPLUG);
}

static void stop_it(struct trouble *t, struct member *m) {
    if (!sim_host_runs(m->host)) return;
    member_stop(m);
    t->counts.stops++;
}

/* All nodes end at about the same time: all stop cleanly, all lose power, or each is killed or loses
 * power. */
static void end_all(struct trouble *t, struct member *m) {
    struct cluster *c = m->cluster;
    uint64_t how = below(t, 3);
    bool asked = how == 0, blackout = how == 1 && c->flushes;
    for (int i = 0; i < c->members_n; i++) c->members[i].stop = asked;
    for (int i = 0, first = (int)(m - c->members); i < c->members_n; i++) {
        struct member *o = &c->members[(first + i) % c->members_n];
        if (asked)
            stop_it(t, o);
        else if (!blackout && below(t, 2))
            kill_it(t, o);
        else
            cut_it(t, o);
    }
}

static void pause_it(struct trouble *t, struct member *m) {
    sim_host_pause(m->host, (int64_t)(1 + below(t, 12000)) * 1000000);
    t->counts.pauses++;
}

static void jump_it(struct trouble *t, struct member *m) {
    int64_t ms = (int64_t)below(t, 2000000) - 1000000;

    /* A node refuses timestamps that are an hour ahead of its clock (message.timestamp.after.max.ms). */
    if (m->ahead_ms + ms < -BEHIND_MOST_MS) ms = -ms;

    sim_host_jump(m->host, ms);
    m->ahead_ms += ms;
    if (m->ahead_ms > m->cluster->most_ahead_ms) m->cluster->most_ahead_ms = m->ahead_ms;
    t->counts.jumps++;
}

static void reset_some(struct trouble *t, struct member *m) {
    for (uint64_t n = 1 + below(t, 4); n; n--) t->counts.resets += sim_net_reset_one(t->sim);
}

/* Blocks one or both directions to some of the clients and other nodes. */
static void block_it(struct trouble *t, struct member *m) {
    uint64_t ways = 1 + below(t, 3);
    for (int i = 0; i < t->clients_n; i++) {
        if (t->clients[i].site != m->cluster || t->clients[i].run == sim_director || below(t, 2)) continue;
        if (ways & 1) sim_net_block(t->clients[i].host, m->host, true);
        if (ways & 2) sim_net_block(m->host, t->clients[i].host, true);
    }
    for (int i = 0; i < m->cluster->members_n; i++) {
        struct member *o = &m->cluster->members[i];
        if (o == m || below(t, 2)) continue;
        if (ways & 1) sim_net_block(o->host, m->host, true);
        if (ways & 2) sim_net_block(m->host, o->host, true);
    }
    t->counts.blocks++;
}

static void slow_network(struct trouble *t, struct member *m) {
    sim_net_set(t->sim, &(struct sim_net_settings){.delay_ns = (int64_t)(1 + below(t, 300)) * 1000000,
                                                   .loss_per_1000 = (int)below(t, 100),
                                                   .odd_per_1000 = (int)below(t, 500)});
    t->counts.slow++;
}

static void heal_network(struct trouble *t, struct member *m) { trouble_heal_network(t); }

static void disk_fault(struct trouble *t, struct member *m) {
    static const enum sim_fault kinds[] = {SIM_KILL,  SIM_POWER_CUT,   SIM_KILL,   SIM_POWER_CUT, SIM_EIO,
                                           SIM_NOSPC, SIM_SHORT_WRITE, SIM_UNPLUG, SIM_UNPLUG};
    enum sim_fault fault = kinds[below(t, sizeof kinds / sizeof *kinds)];
    if (!may_forget(m)) fault = SIM_KILL;
    if (!sim_host_runs(m->host) || m->fault) return;
    m->fault = fault;
    sim_disk_fault_at(m->disk, 1 + (int64_t)below(t, below(t, 2) ? 10 : 300), fault);
}

static void slow_disk(struct trouble *t, struct member *m) {
    sim_host_slow_disk(m->host, 5 + (int)below(t, 200), (int64_t)(1 + below(t, 10000)) * 1000000);
    t->counts.slow_disks++;
}

static void fill_disk(struct trouble *t, struct member *m) {
    if (!may_forget(m) || !sim_host_runs(m->host) || m->fault) return;
    m->fault = SIM_NOSPC;
    m->full_until = clock_mono_ms() + 1 + (int64_t)below(t, FULL_MOST_MS);
    sim_disk_fault_at(m->disk, 0, SIM_NONE);
    sim_disk_fill(m->disk, true);
    t->counts.full_disks++;
}

/* Leaves the host very few file descriptors, or lifts that limit again. */
static void few_descriptors(struct trouble *t, struct member *m) {
    m->few_descriptors = !m->few_descriptors;
    sim_host_limit_descriptors(m->host, m->few_descriptors ? 64 + (int)below(t, 100) : 0);
    t->counts.few_descriptors += m->few_descriptors;
}

/* Keeps a copy of its disk, which it may get back later (sim/loss.h). */
static void copy_disk(struct trouble *t, struct member *m) {
    for (int dir = 0; dir < m->cluster->dirs_n; dir++) sim_disk_remember(m->disk, member_dir(dir));
    damage_note_copy(m);
}

static void rot(struct trouble *t, struct member *m) {
    if (may_forget(m)) t->counts.flips += damage_bytes(m, &t->random);
}

/* All nodes are killed or stopped, and some are damaged. One of those comes back before the others. */
static void rot_while_down(struct trouble *t, struct member *m) {
    struct cluster *c = m->cluster;
    bool asked = !below(t, 3);
    if (c->members_n == 1 || !may_forget(m)) return;
    for (int i = 0; i < c->members_n; i++) c->members[i].stop = asked;
    for (int i = 0; i < c->members_n; i++) {
        struct member *o = &c->members[i];
        (asked ? stop_it : kill_it)(t, o);
        o->spare = false;
        o->start_at = clock_mono_ms() + (o == m || i >= c->brokers_n ? 0 : (int64_t)below(t, HEAD_START_MS));
    }

    t->counts.flips += damage_bytes(m, &t->random);
    for (uint64_t more = below(t, 6); more; more--)
        t->counts.flips += damage_bytes(&c->members[below(t, (uint64_t)c->members_n)], &t->random);
}

/* Most syncs are the journal's, so disk_fault seldom hits that of a segment. */
static void fail_segment_sync(struct member *m) {
    if (!sim_host_runs(m->host) || m->fault) return;
    m->fault = SIM_EIO;
    sim_disk_fail_segment_sync(m->disk);
}

/* Like any other error of its disk, this may end the node. It takes a moment when all is committed. */
static void fail_writeback(struct trouble *t, struct member *m) {
    if (m->cluster->members_n == 1) { /* it has no other copy, and leaves nothing to the background */
        fail_segment_sync(m);
        return;
    }

    for (int tries = 0;; tries++) {
        if (tries == 40 || !may_forget(m) || m->fault) return;
        if (damage_writeback(m, &t->random)) break;
        clock_sleep_ms(5);
    }
    m->fault = SIM_EIO;
    t->counts.failed_writes++;
}

static void scrub_it(struct trouble *t, struct member *m) { m->scrubs = true; }

static void fail_store(struct trouble *t, struct member *m) {
    sim_store_cause_fault(m->cluster->tiered.store, &t->random);
    t->counts.store_faults++;
}

/* Blocks or opens the way between the two clusters. ways: 1 from the first to the second, 2 back, 3 both. */
static void set_line(struct trouble *t, uint64_t ways) {
    for (int i = 0; i < t->clusters[0].members_n; i++)
        for (int k = 0; k < t->clusters[1].members_n; k++) {
            struct sim_host *first = t->clusters[0].members[i].host, *second = t->clusters[1].members[k].host;
            sim_net_block(first, second, ways & 1);
            sim_net_block(second, first, ways & 2);
        }
}

static void break_line(struct trouble *t, struct member *m) {
    if (t->line_heals_at) return;

    set_line(t, 1 + below(t, 3));
    t->line_heals_at = clock_mono_ms() + 1 + (int64_t)below(t, below(t, 6) ? RESTART_MOST_MS : FULL_MOST_MS);
    t->counts.broken_lines++;
}

/* ---- which of it happens ---- */

struct fault {
    struct step_kind kind;
    void (*happen)(struct trouble *t, struct member *m);
};

static const struct fault faults[] = {
    {{"kill", 6}, kill_it},
    {{"power-cut", 3}, cut_it},
    {{"stop", 2}, stop_it},
    {{"pause", 2}, pause_it},
    {{"clock-jump", 1}, jump_it},
    {{"reset-connections", 3}, reset_some},
    {{"block", 3}, block_it},
    {{"slow-network", 2}, slow_network},
    {{"heal-network", 4}, heal_network},
    {{"disk-fault", 5}, disk_fault},
    {{"slow-disk", 1}, slow_disk},
    {{"fill-disk", 1}, fill_disk},
    {{"damage", 4}, rot},
    {{"end-all", 1}, end_all},
    {{"snapshot", 2}, copy_disk},
    {{"unplug-disk", 3}, unplug_it},
    {{"few-descriptors", 2}, few_descriptors},
    {{"damage-while-down", 2}, rot_while_down},
    {{"fail-writeback", 3}, fail_writeback},
    {{"scrub", 1}, scrub_it},
};
static const struct fault store_faults[] = {{{"fail", 1}, fail_store}};
static const struct fault line_faults[] = {{{"break", 1}, break_line}};

/* Its steps name the members of all clusters, one cluster after the other. */
static void init_actor(struct trouble *t, struct sim_actor *actor) {
    for (int i = 0; i < t->clusters_n; i++) actor->nodes += t->clusters[i].members_n;
    sim_actor_begin(actor, t->clusters->script, random_u64(&t->random));
}

static void cause_due_fault(struct trouble *t, struct sim_actor *actor) {
    int node;
    const struct fault *fault = sim_actor_poll(actor, &node, &t->random);
    if (!fault) return;

    struct cluster *c = t->clusters;
    for (; node >= c->members_n; c++) node -= c->members_n;
    fault->happen(t, &c->members[node]);
}

/* ---- faults that are aimed at a link ---- */

/* The leader of some partition of CLUSTER_TOPIC, or NULL. */
static struct member *some_leader(struct trouble *t, struct cluster *c) {
    const struct image *image = cluster_image(c);
    int32_t index = (int32_t)below(t, (uint64_t)c->partitions);
    const struct partition *p =
        image ? image_partition(image, CLUSTER_TOPIC, strlen(CLUSTER_TOPIC), index) : NULL;
    return p && p->leader > 0 ? &c->members[p->leader - 1] : NULL;
}

/* Other brokers still reach the source, so they can copy commits and run verbs. */
static void cause_lag(struct trouble *t, struct linked *l) {
    const struct member *m = some_leader(t, l->standby);
    if (!m) return;

    for (int i = 0; i < l->active->members_n; i++) sim_net_block(l->active->members[i].host, m->host, true);
    t->line_heals_at = clock_mono_ms() + LAG_LEAST_MS + (int64_t)below(t, RESTART_MOST_MS);
    t->counts.broken_lines++;
    l->wants_lag = false;
}

/* A rewind takes about a second, and other faults would seldom meet one. */
static void hit_rewind(struct trouble *t, struct linked *l) {
    struct cluster *c = linked_count_mirrors(l->active, MIRROR_REWINDING) ? l->active : l->standby;
    if (!linked_count_mirrors(c, MIRROR_REWINDING)) {
        t->hit_rewind = false;
        return;
    }

    struct member *m = t->hit_rewind || below(t, 12) ? NULL : some_leader(t, c);
    if (!m) return;
    t->hit_rewind = true;
    (below(t, 3) ? stop_it : kill_it)(t, m);
}

static void trouble_link(struct trouble *t, struct linked *l) {
    if (t->line_heals_at && clock_mono_ms() >= t->line_heals_at) {
        set_line(t, 0);
        t->line_heals_at = 0;
    }
    if (l->wants_lag) cause_lag(t, l);
    if (l->parted[0] && !below(t, 160)) linked_rejoin(l);
    hit_rewind(t, l);
}

static void release_markers(struct trouble *t, struct linked *l) {
    if (!l->markers_held_until || (!l->healed && clock_mono_ms() < l->markers_held_until)) return;

    sim_net_hold(t->sim, NULL);
    l->markers_held_until = 0;
}

/* All nodes of the source lose power at once, whatever they have flushed. Lost and damaged files must be
 * healed first, because the only good copies may go. */
static void black_out(struct trouble *t, struct linked *l) {
    struct cluster *c = l->active;
    bool is_damaged = false;
    for (struct member *m = c->members; m < c->members + c->members_n; m++) {
        m->scrubs |= damage_remains(m, -1, 0);
        is_damaged |= damage_remains(m, -1, 0);
    }
    if (is_damaged || !cluster_in_sync(c)) return;

    c->watch.suspended = true;
    for (int i = 0; i < c->members_n; i++) {
        c->members[i].spare = c->members[i].killed = false;
        member_cut(&c->members[i]);
        t->counts.cuts++;
    }
    l->wants_blackout = false;
}

/* ---- after it ---- */

static void make_space(struct member *m) {
    sim_disk_fill(m->disk, false);
    m->full_until = 0;
    if (!member_disk_failed(m)) m->fault = SIM_NONE; /* no operation has failed */
}

/* Handles a fault that the disk has met. After an error the node may refuse to serve, so it is restarted
 * later. */
static void look_at_fault(struct trouble *t, struct member *m) {
    if (m->full_until && clock_mono_ms() >= m->full_until) make_space(m);
    if (!member_disk_failed(m) || m->full_until) return;
    switch (m->fault) {
    case SIM_KILL: t->counts.disk_kills++; break;
    case SIM_POWER_CUT:
    case SIM_UNPLUG:
        t->counts.disk_cuts++;
        client_history_power_cut(&m->cluster->history);
        break;
    default:
        if (sim_host_runs(m->host) && below(t, 40)) return; /* lets it run on for a while */
        t->counts.disk_errors++;
        sim_host_kill(m->host);
        if (!m->cluster->history.replicated)
            client_history_power_cut(&m->cluster->history); /* loses as much */
        break;
    }
    m->fault = SIM_NONE;
}

static void keep_running(struct trouble *t, struct member *m, bool at_once) {
    if (!sim_host_runs(m->host) && !m->start_at && sim_host_status(m->host) > 0 && !member_disk_failed(m))
        client_history_broken(&m->cluster->history, "%s ended by itself with status %d", m->name,
                              sim_host_status(m->host));
    m->forgot |= m->fault && m->fault != SIM_KILL;
    look_at_fault(t, m);
    if (sim_host_runs(m->host)) return;
    if (!m->full_until) m->fault = SIM_NONE;
    int64_t now = clock_mono_ms();
    if (!m->start_at) /* sometimes so late that the others have moved on */
        m->start_at = now + (int64_t)below(t, below(t, 12) ? RESTART_MOST_MS : ABSENCE_MOST_MS);
    if (!at_once && m->start_at > now) return;
    if (m->spare && cluster_does_without(m)) {
        t->counts.lost += loss_do(m, &t->random);
        m->forgot = true;
    } else if (m->spare && !at_once && now < m->start_at + SPARE_MOST_MS) {
        return;
    }
    m->spare = false;
    m->start_at = 0;
    if (m->starts) t->counts.starts++;
    member_start(m);
    if (!t->calm && !at_once && !below(t, 4)) disk_fault(t, m); /* strikes in the middle of its start */
}

static void round_of(struct trouble *t, bool at_once) {
    for (int i = 0; i < t->clusters_n; i++)
        for (int k = 0; k < t->clusters[i].members_n; k++)
            keep_running(t, &t->clusters[i].members[k], at_once);
}

static void await_repairs(struct trouble *t, struct member *m) {
    int64_t until = clock_mono_ms() + HEAL_MS;
    while (damage_remains(m, -1, 0) && clock_mono_ms() < until) {
        m->scrubs = true;
        clock_sleep_ms(ROUND_MS);
        round_of(t, true);
    }
    if (damage_remains(m, -1, 0))
        client_history_broken(&m->cluster->history, "D2: %s is still damaged after %d s without trouble",
                              m->name, HEAL_MS / 1000);
}

static void heal_stores(struct trouble *t, bool all) {
    for (struct cluster *c = t->clusters; c < t->clusters + t->clusters_n; c++)
        if (c->tiered.store) sim_store_heal(c->tiered.store, all);
}

/* Clears all faults, and restarts what has failed. */
static void heal(struct trouble *t) {
    trouble_heal_network(t);
    heal_stores(t, true);
    for (int i = 0; i < t->clusters_n; i++)
        for (int k = 0; k < t->clusters[i].members_n; k++) {
            struct member *m = &t->clusters[i].members[k];
            if (m->full_until) make_space(m);
            sim_host_slow_disk(m->host, 1, 0);
            sim_host_set_slowness(m->host, (struct sim_slowness){0});
            sim_host_limit_descriptors(m->host, 0);
            m->few_descriptors = false;
            bool failed = member_disk_failed(m);
            look_at_fault(t, m);
            if (failed) {
                sim_host_kill(m->host);
                m->start_at = 1; /* restart it at once, even if it has ended by itself */
            }
            sim_disk_fault_at(m->disk, 0, SIM_NONE);
            m->fault = SIM_NONE;
        }
    round_of(t, true);
    for (int i = 0; i < t->clusters_n; i++)
        for (int k = 0; k < t->clusters[i].members_n; k++) await_repairs(t, &t->clusters[i].members[k]);
}

void trouble_until(struct trouble *t, int64_t ms) {
    struct linked *linked = t->clusters->linked;
    struct sim_actor of_nodes = {.name = "trouble", ACTOR_TABLE(faults), .one_in = t->rounds_apart};
    struct sim_actor of_store = {.name = "store", ACTOR_TABLE(store_faults), .one_in = STORE_ROUNDS_APART};
    struct sim_actor of_line = {.name = "line", ACTOR_TABLE(line_faults), .one_in = LINE_ROUNDS_APART};
    init_actor(t, &of_nodes);
    if (t->clusters->tiered.store) init_actor(t, &of_store);
    if (linked) init_actor(t, &of_line);

    trouble_heal_network(t);
    round_of(t, true);
    while (clock_mono_ms() < ms) {
        clock_sleep_ms(ROUND_MS);
        round_of(t, false);
        heal_stores(t, false);
        if (!t->calm) cause_due_fault(t, &of_nodes);
        if (!t->calm && t->clusters->tiered.store) cause_due_fault(t, &of_store);
        if (!t->calm && linked) cause_due_fault(t, &of_line);
        if (!t->calm && linked) trouble_link(t, linked);
        if (linked) release_markers(t, linked);
        if (linked && linked->wants_blackout) black_out(t, linked);
    }

    if (linked) linked->healed = true; /* before heal(), which may take long while the clients continue */
    if (linked) release_markers(t, linked);
    heal(t);
}
