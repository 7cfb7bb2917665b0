/* See planner.h. A greedy descent: take the two brokers that differ most in some load, and hand over the
 * replica or the leadership that helps most for the bytes that it costs. If none helps, let two large
 * partitions trade places. A move must pass two tests:
 *
 * - It is needed: it clearly narrows a gap that is wider than half the tolerance. Moves begin only above the
 *   whole tolerance, so a balanced cluster can drift a while before anything moves again.
 * - It helps overall: it lowers the weighted sum of the squares of its goal's loads, and if possible of all
 *   loads. The replicas' sum only falls, and a change of leaders leaves it alone, so the search ends.
 *
 * Both depend on nothing but the layout, and the search ends only when no move passes them: hence promise 4.
 * Gaps are between two brokers, not to the average, because racks can keep a broker from the average forever.
 * The disks within each broker are evened out last. */
#include "client/balance/planner.h"

#include <math.h>

#include "base/mem.h"
#include "base/random.h"
#include "base/vec.h"

enum { CANDIDATES = 48 }; /* the best of this many useful moves is good enough */
enum { LARGE = 32 }; /* a partition is large if fewer than this many make a broker's share of some load */

static const struct {
    double weight;
    double negligible; /* a smaller difference is not worth a move; 0 for counts, which are exact */
} kinds[LOADS] = {
    [LOAD_BYTES] = {2, 4 << 20}, [LOAD_TRAFFIC] = {1, 64 << 10},        [LOAD_REPLICAS] = {0.5, 0},
    [LOAD_LEADERS] = {0.5, 0},   [LOAD_LEADER_TRAFFIC] = {1, 64 << 10},
};

/* The loads that a kind of move is meant to even out: from `first` to before `end`. */
struct goal {
    int first, end;
    bool copies, ignores_leaders;
};
static const struct goal replica_goal = {LOAD_BYTES, LOAD_LEADERS, true, false};
static const struct goal leader_goal = {LOAD_LEADERS, LOADS, false, false};
/* A leader's replica takes the leadership along. In a small cluster, that can speak against every move. */
static const struct goal last_replica_goal = {LOAD_BYTES, LOAD_LEADERS, true, true};

struct broker_state {
    VEC(int32_t) partitions; /* those that may move, shuffled so that neighbours are of different topics */
    int cursor;              /* where the last search among them ended */
    double scale[LOADS];     /* load × scale is its level: 1 at the broker's fair share */
    int32_t *topic_replicas; /* for each topic */
    bool *is_exhausted;      /* for each broker: no move to it was found */
};

struct planner {
    struct layout *layout;
    struct planner_limits limits;
    struct broker_state *brokers;
    bool *is_large;                  /* for each partition */
    int32_t *ranking[LOADS], open_n; /* the open brokers, by rising level */
    double scale[LOADS];             /* converts a load to a level, for an average broker */
    double aim;                      /* the gap that moves between brokers try to get below */
    double overhead;                 /* what any move costs besides its bytes, in bytes */
};

struct pair {
    int32_t from, to;
};

/* ---- loads ---- */

static int64_t load_of(const struct layout_partition *p, int load) {
    if (load == LOAD_BYTES) return p->bytes;
    return load == LOAD_TRAFFIC || load == LOAD_LEADER_TRAFFIC ? p->traffic : 1;
}

static int32_t rank_of(const struct layout_partition *p, int32_t broker) {
    return p->ranks ? p->ranks[broker] : 0;
}

int32_t layout_find_leader(const struct layout_partition *p) {
    int32_t best = 0;
    for (int32_t i = 1; p->ranks && i < p->replicas_n; i++)
        if (rank_of(p, p->replicas[i].broker) < rank_of(p, p->replicas[best].broker)) best = i;
    return best;
}

static bool is_led_by(const struct layout_partition *p, int32_t broker) {
    return p->replicas[layout_find_leader(p)].broker == broker;
}

/* Adds the partition to the loads of its brokers and disks (sign 1), or takes it off (-1). */
static void count_partition(struct layout *l, const struct layout_partition *p, int sign) {
    int32_t leader = layout_find_leader(p);
    for (int32_t i = 0; i < p->replicas_n; i++) {
        for (int load = 0; load < (i == leader ? LOADS : LOAD_LEADERS); load++)
            l->brokers[p->replicas[i].broker].load[load] += sign * load_of(p, load);
        l->disks[p->replicas[i].disk].bytes += sign * p->bytes;
    }
}

void layout_count(struct layout *l) {
    for (int32_t i = 0; i < l->brokers_n; i++) memset(l->brokers[i].load, 0, sizeof l->brokers[i].load);
    for (int32_t i = 0; i < l->disks_n; i++) l->disks[i].bytes = 0;
    for (int32_t i = 0; i < l->partitions_n; i++) count_partition(l, &l->partitions[i], 1);
}

int32_t layout_find_replica(const struct layout_partition *p, int32_t broker) {
    for (int32_t i = 0; i < p->replicas_n; i++)
        if (p->replicas[i].broker == broker) return i;
    return -1;
}

bool layout_has_room(const struct layout_disk *d, int64_t bytes, double max_disk) {
    return d->is_open && (double)d->used + (double)bytes <= max_disk * (double)d->capacity;
}

static double capacity_of(const struct layout *l, int32_t broker) {
    const struct layout_broker *b = &l->brokers[broker];
    double capacity = 0;
    for (int32_t i = 0; i < b->disks_n; i++) capacity += (double)l->disks[b->first_disk + i].capacity;
    return capacity;
}

static double level_of(const struct planner *p, int32_t broker, int load) {
    return (double)p->layout->brokers[broker].load[load] * p->brokers[broker].scale[load];
}

static double fill_of(const struct layout_disk *d, int64_t more) {
    return (double)(d->bytes + more) / (double)d->capacity;
}

/* ---- judging a move ---- */

/* Does a move that shifts each side by `shift` narrow a gap that matters? The margin keeps a partition from
 * going back and forth when it is about as large as the gap. */
static bool narrows_gap(double gap, double shift, double tolerance) {
    return shift > 0 && gap > tolerance && gap - shift > tolerance / 2;
}

/* How much of the load leaves the broker with the partition, which may be NULL. */
static double carried_load(const struct layout_partition *part, int32_t broker, int load) {
    if (!part || (load >= LOAD_LEADERS && !is_led_by(part, broker))) return 0;
    return (double)load_of(part, load);
}

/* How much the move lowers the sum of squares; 0 if it fails one of the two tests. back: the partition that
 * goes the other way, or NULL. */
static double gain_of(const struct planner *p, const struct layout_partition *part,
                      const struct layout_partition *back, struct pair pair, struct goal goal) {
    double gain = 0, own_gain = 0, needed = 0, effort = 0;

    for (int load = goal.first; load < (goal.ignores_leaders ? goal.end : LOADS); load++) {
        double given = carried_load(part, pair.from, load), taken = carried_load(back, pair.to, load);
        double gap = level_of(p, pair.from, load) - level_of(p, pair.to, load);
        double shift =
            (given - taken) * (p->brokers[pair.from].scale[load] + p->brokers[pair.to].scale[load]) / 2;
        double weight = kinds[load].weight * p->scale[load];
        double fall = weight * (given - taken) * (gap - shift);

        gain += fall;
        if (load < goal.end) own_gain += fall;
        effort += weight * (given + taken);
        if (load < goal.end && narrows_gap(gap, shift, p->aim)) needed += fall;
    }

    /* A gain that is tiny for the load that moves may be no more than noise in the measurements. */
    double least = effort * p->aim / 4;
    return needed > least && own_gain > least && gain > least ? gain : 0;
}

static bool keeps_racks(const struct layout *l, const struct layout_partition *p, struct pair pair) {
    int32_t in_old = 0, in_new = 0;
    for (int32_t i = 0; i < p->replicas_n; i++) {
        if (p->replicas[i].broker == pair.from) continue;
        int32_t rack = l->brokers[p->replicas[i].broker].rack;
        in_old += rack == l->brokers[pair.from].rack;
        in_new += rack == l->brokers[pair.to].rack;
    }
    return in_new <= in_old;
}

int32_t layout_choose_disk(const struct layout *l, int32_t broker, int64_t bytes, double max_disk) {
    const struct layout_broker *b = &l->brokers[broker];
    const struct layout_disk *disks = l->disks;
    int32_t best = -1;

    /* The first disk takes turns, or all empty partitions would land on the same one. */
    for (int32_t i = 0; i < b->disks_n; i++) {
        int32_t d = b->first_disk + (int32_t)((b->load[LOAD_REPLICAS] + i) % b->disks_n);
        if (!layout_has_room(&disks[d], bytes, max_disk)) continue;
        if (best < 0 || fill_of(&disks[d], bytes) < fill_of(&disks[best], bytes)) best = d;
    }
    return best;
}

static int32_t choose_disk(const struct planner *p, int32_t broker, int64_t bytes) {
    return layout_choose_disk(p->layout, broker, bytes, p->limits.max_disk);
}

static bool may_move(const struct planner *p, const struct layout_partition *part, struct pair pair,
                     struct goal goal) {
    if (rank_of(part, pair.to) != rank_of(part, pair.from)) return false;

    bool is_there = layout_find_replica(part, pair.to) >= 0;
    if (!goal.copies) return is_there && is_led_by(part, pair.from);
    return !is_there && keeps_racks(p->layout, part, pair) && choose_disk(p, pair.to, part->bytes) >= 0;
}

/* Ranks a move among the others between these brokers; 0: it is forbidden or useless. */
static double score_move(const struct planner *p, const struct layout_partition *part, struct pair pair,
                         struct goal goal) {
    double gain = may_move(p, part, pair, goal) ? gain_of(p, part, NULL, pair, goal) : 0;
    if (gain <= 0 || !goal.copies) return gain;

    /* A topic's partitions get busy together, so a new broker should get some of each topic. */
    double here = p->brokers[pair.from].topic_replicas[part->topic];
    double there = p->brokers[pair.to].topic_replicas[part->topic];
    double spread = here / (here + there + 1);
    return gain * spread * spread / ((double)part->bytes + p->overhead);
}

/* ---- between brokers ---- */

void layout_move_replica(struct layout *l, struct layout_partition *p, int32_t from,
                         struct layout_replica to) {
    struct layout_replica *replica = &p->replicas[layout_find_replica(p, from)];
    l->disks[replica->disk].used -= p->bytes;
    l->disks[to.disk].used += p->bytes;

    count_partition(l, p, -1);
    *replica = to;
    count_partition(l, p, 1);
}

static void move_leader(struct layout *l, struct layout_partition *p, int32_t to) {
    int32_t place = layout_find_replica(p, to), leader = layout_find_leader(p);
    struct layout_replica old = p->replicas[leader];

    count_partition(l, p, -1);
    p->replicas[leader] = p->replicas[place];
    p->replicas[place] = old;
    count_partition(l, p, 1);
}

static struct layout_partition *partition_at(const struct planner *p, int32_t broker, int place) {
    return &p->layout->partitions[p->brokers[broker].partitions.at[place]];
}

/* Moves the partition at this place of the giver's list. The taker's partitions keep their places. */
static void make_move(struct planner *p, struct pair pair, int place, struct goal goal) {
    struct broker_state *from = &p->brokers[pair.from], *to = &p->brokers[pair.to];
    struct layout_partition *part = partition_at(p, pair.from, place);
    if (!goal.copies) {
        move_leader(p->layout, part, pair.to);
        return;
    }

    layout_move_replica(p->layout, part, pair.from,
                        (struct layout_replica){pair.to, choose_disk(p, pair.to, part->bytes)});
    from->topic_replicas[part->topic]--;
    to->topic_replicas[part->topic]++;
    vec_push(&to->partitions, from->partitions.at[place]);
    vec_swap_remove(&from->partitions, place);
}

/* False: there is none. */
static bool make_best_move(struct planner *p, struct pair pair, struct goal goal) {
    struct broker_state *from = &p->brokers[pair.from];
    int best = -1, found = 0;
    double best_score = 0;

    for (int i = 0; i < from->partitions.n && found < CANDIDATES; i++) {
        /* Two brokers share few partitions, so a long search for leaders settles for what it has. */
        if (found > 0 && i > 4 * CANDIDATES) break;
        if (++from->cursor >= from->partitions.n) from->cursor = 0;

        double score = score_move(p, partition_at(p, pair.from, from->cursor), pair, goal);
        found += score > 0;
        if (score <= best_score) continue;
        best_score = score;
        best = from->cursor;
    }

    if (best >= 0) make_move(p, pair, best, goal);
    return best >= 0;
}

static bool is_large(const struct planner *p, const struct layout_partition *part) {
    for (int load = 0; load < LOADS; load++)
        if ((double)load_of(part, load) * p->scale[load] * LARGE > 1) return true;
    return false;
}

/* A large partition that moves alone upsets the other loads too much: a busy one must trade places with an
 * idle one of its size. False: no trade helps. */
static bool make_best_swap(struct planner *p, struct pair pair, struct goal goal) {
    struct pair reverse = {pair.to, pair.from};
    int best = -1, best_back = -1;
    double best_score = 0;

    for (int i = 0; i < p->brokers[pair.from].partitions.n; i++) {
        const struct layout_partition *part = partition_at(p, pair.from, i);
        if (!p->is_large[p->brokers[pair.from].partitions.at[i]] || !may_move(p, part, pair, goal)) continue;

        for (int k = 0; k < p->brokers[pair.to].partitions.n; k++) {
            const struct layout_partition *back = partition_at(p, pair.to, k);
            if (!p->is_large[p->brokers[pair.to].partitions.at[k]] || !may_move(p, back, reverse, goal))
                continue;

            double cost = goal.copies ? (double)(part->bytes + back->bytes) + p->overhead : 1;
            double score = gain_of(p, part, back, pair, goal) / cost;
            if (score <= best_score) continue;
            best_score = score;
            best = i;
            best_back = k;
        }
    }
    if (best < 0) return false;

    make_move(p, pair, best, goal);
    make_move(p, reverse, best_back, goal);
    return true;
}

/* An insertion sort, because a move displaces only two brokers. */
static const int32_t *rank_brokers(struct planner *p, int load) {
    int32_t *ranking = p->ranking[load];
    for (int32_t i = 1; i < p->open_n; i++) {
        int32_t broker = ranking[i], k = i;
        for (; k > 0 && level_of(p, ranking[k - 1], load) > level_of(p, broker, load); k--)
            ranking[k] = ranking[k - 1];
        ranking[k] = broker;
    }
    return ranking;
}

/* False: all pairs are close enough, or exhausted. */
static bool find_widest_gap(struct planner *p, struct goal goal, struct pair *pair) {
    double widest = p->aim;
    for (int load = goal.first; load < goal.end; load++) {
        const int32_t *ranking = rank_brokers(p, load);
        for (int32_t high = p->open_n - 1; high > 0; high--) {
            int32_t low = 0;
            while (low < high && p->brokers[ranking[high]].is_exhausted[ranking[low]]) low++;

            double gap = level_of(p, ranking[high], load) - level_of(p, ranking[low], load);
            if (gap <= widest) continue;
            widest = gap;
            *pair = (struct pair){ranking[high], ranking[low]};
        }
    }
    return widest > p->aim;
}

static bool is_goal_met(struct planner *p, struct goal goal) {
    for (int load = goal.first; load < goal.end && p->open_n > 0; load++) {
        const int32_t *ranking = rank_brokers(p, load);
        double gap = level_of(p, ranking[p->open_n - 1], load) - level_of(p, ranking[0], load);
        bool differs_by_one = gap < 1.5 * p->scale[load]; /* a count cannot do better */
        if (gap > p->limits.tolerance && !differs_by_one) return false;
    }
    return true;
}

/* Returns whether anything has moved. */
static bool balance_brokers(struct planner *p, struct goal goal) {
    if (is_goal_met(p, goal)) return false;

    for (int32_t i = 0; i < p->layout->brokers_n; i++)
        memset(p->brokers[i].is_exhausted, 0, (size_t)p->layout->brokers_n * sizeof(bool));

    bool has_moved = false;
    struct pair pair = {0};
    while (find_widest_gap(p, goal, &pair)) {
        if (make_best_move(p, pair, goal) || make_best_swap(p, pair, goal))
            has_moved = true;
        else
            p->brokers[pair.from].is_exhausted[pair.to] = true;
    }
    return has_moved;
}

/* ---- between the disks of a broker ---- */

/* By how much their fill may differ. */
static double disk_tolerance(const struct planner *p, int32_t broker) {
    const struct layout_broker *b = &p->layout->brokers[broker];
    double bytes =
        fmax(p->limits.tolerance * (double)b->load[LOAD_BYTES], kinds[LOAD_BYTES].negligible * b->disks_n);
    return bytes / capacity_of(p->layout, broker);
}

/* False: there is none. */
static bool make_best_disk_move(struct planner *p, int32_t broker) {
    struct layout *l = p->layout;
    struct layout_partition *best = NULL;
    double tolerance = disk_tolerance(p, broker), best_score = 0;

    vec_each (index, &p->brokers[broker].partitions) {
        struct layout_partition *part = &l->partitions[*index];
        const struct layout_disk *from = &l->disks[part->replicas[layout_find_replica(part, broker)].disk];
        int32_t disk = choose_disk(p, broker, part->bytes);
        if (disk < 0 || !from->is_open) continue;

        const struct layout_disk *to = &l->disks[disk];
        double bytes = (double)part->bytes, gap = fill_of(from, 0) - fill_of(to, 0);
        double shift = (bytes / (double)from->capacity + bytes / (double)to->capacity) / 2;
        double score = bytes * (gap - shift) / (bytes + p->overhead);
        bool is_too_small = bytes < p->overhead / 16; /* many such moves would change next to nothing */
        if (is_too_small || !narrows_gap(gap, shift, tolerance) || score <= best_score) continue;
        best_score = score;
        best = part;
    }

    if (best)
        layout_move_replica(l, best, broker,
                            (struct layout_replica){broker, choose_disk(p, broker, best->bytes)});
    return best != NULL;
}

/* Returns whether anything has moved. */
static bool balance_disks(struct planner *p) {
    bool has_moved = false;
    for (int32_t i = 0; i < p->layout->brokers_n; i++) {
        if (!p->layout->brokers[i].is_open || p->layout->brokers[i].disks_n < 2) continue;
        while (make_best_disk_move(p, i)) has_moved = true;
    }
    return has_moved;
}

/* ---- the whole ---- */

static bool are_disks_even(const struct planner *p, int32_t broker) {
    const struct layout_broker *b = &p->layout->brokers[broker];
    double least = INFINITY, most = 0;
    for (int32_t i = 0; i < b->disks_n; i++) {
        const struct layout_disk *disk = &p->layout->disks[b->first_disk + i];
        if (!disk->is_open) continue;
        least = fmin(least, fill_of(disk, 0));
        most = fmax(most, fill_of(disk, 0));
    }
    return most - least <= disk_tolerance(p, broker);
}

static bool is_even(struct planner *p) {
    if (!is_goal_met(p, replica_goal) || !is_goal_met(p, leader_goal)) return false;

    for (int32_t i = 0; i < p->open_n; i++)
        if (!are_disks_even(p, p->ranking[0][i])) return false;
    return true;
}

/* Works out each open broker's fair share: of bytes by its capacity, of the other loads an equal one. */
static void set_scales(struct planner *p) {
    const struct layout *l = p->layout;
    double total[LOADS] = {0}, capacity = 0;
    for (int32_t i = 0; i < l->brokers_n; i++) {
        if (!l->brokers[i].is_open) continue;
        for (int load = 0; load < LOADS; load++) {
            total[load] += (double)l->brokers[i].load[load];
            p->ranking[load][p->open_n] = i;
        }
        capacity += capacity_of(l, i);
        p->open_n++;
    }
    if (p->open_n == 0) return;

    for (int load = 0; load < LOADS; load++) {
        double least = fmax(1, kinds[load].negligible / p->limits.tolerance);
        p->scale[load] = 1 / fmax(total[load] / p->open_n, least);
    }
    p->overhead = fmax(1 << 20, total[LOAD_BYTES] / (total[LOAD_REPLICAS] + 1));

    for (int32_t i = 0; i < l->brokers_n; i++) {
        if (!l->brokers[i].is_open) continue;
        memcpy(p->brokers[i].scale, p->scale, sizeof p->scale);
        p->brokers[i].scale[LOAD_BYTES] *= capacity / p->open_n / capacity_of(l, i);
    }
}

static void index_partitions(struct planner *p) {
    struct random random;
    random_seed(&random, 1);

    for (int32_t i = 0; i < p->layout->partitions_n; i++) {
        const struct layout_partition *part = &p->layout->partitions[i];
        p->is_large[i] = is_large(p, part);
        for (int32_t k = 0; k < part->replicas_n; k++) {
            struct broker_state *b = &p->brokers[part->replicas[k].broker];
            b->topic_replicas[part->topic]++;
            if (part->is_pinned) continue;

            vec_push(&b->partitions, i);
            uint64_t place = random_below(&random, (uint64_t)b->partitions.n);
            b->partitions.at[b->partitions.n - 1] = b->partitions.at[place];
            b->partitions.at[place] = i;
        }
    }
}

bool planner_balance(struct layout *l, struct planner_limits limits) {
    size_t room = (size_t)l->brokers_n + 1;
    struct planner p = {.layout = l, .limits = limits, .brokers = xcalloc(room, sizeof *p.brokers)};
    p.aim = limits.tolerance / 2;
    p.is_large = xcalloc((size_t)l->partitions_n + 1, sizeof(bool));
    for (int load = 0; load < LOADS; load++) p.ranking[load] = xcalloc(room, sizeof(int32_t));
    for (int32_t i = 0; i < l->brokers_n; i++) {
        p.brokers[i].topic_replicas = xcalloc((size_t)l->topics_n + 1, sizeof(int32_t));
        p.brokers[i].is_exhausted = xcalloc(room, sizeof(bool));
    }

    layout_count(l);
    set_scales(&p);
    index_partitions(&p);

    /* Leaders first, because they move for free. Each kind of move can open the way for the others. */
    for (bool has_moved = true; has_moved;) {
        has_moved = balance_brokers(&p, leader_goal);
        has_moved |= balance_brokers(&p, replica_goal);
        if (!has_moved) has_moved = balance_brokers(&p, last_replica_goal);
        if (!has_moved) has_moved = balance_disks(&p);
    }
    bool even = is_even(&p);

    for (int32_t i = 0; i < l->brokers_n; i++) {
        vec_free(&p.brokers[i].partitions);
        free(p.brokers[i].topic_replicas);
        free(p.brokers[i].is_exhausted);
    }
    for (int load = 0; load < LOADS; load++) free(p.ranking[load]);
    free(p.is_large);
    free(p.brokers);
    return even;
}
