#include "client/balance/repair.h"

#include "base/assert.h"

/* The replicas of the partition in that rack, without the one that is to move. */
static int32_t count_in_rack(const struct layout *l, const struct layout_partition *p, int32_t rack,
                             int32_t leaving) {
    int32_t n = 0;
    for (int32_t i = 0; i < p->replicas_n; i++)
        n += p->replicas[i].broker != leaving && l->brokers[p->replicas[i].broker].rack == rack;
    return n;
}

struct target {
    struct layout_replica replica; /* broker -1: there is none */
    int32_t in_rack, rank;
    double fill;
};

/* First the spread over racks, then the topic's preferred racks, then the load. */
static bool is_better(const struct layout *l, const struct target *a, const struct target *b) {
    if (b->replica.broker < 0) return true;
    if (a->in_rack != b->in_rack) return a->in_rack < b->in_rack;
    if (a->rank != b->rank) return a->rank < b->rank;
    if (a->fill != b->fill) return a->fill < b->fill;
    return l->brokers[a->replica.broker].load[LOAD_REPLICAS] <
           l->brokers[b->replica.broker].load[LOAD_REPLICAS];
}

static struct target find_target(const struct layout *l, const struct layout_partition *p, int32_t from,
                                 double max_disk) {
    struct target best = {.replica.broker = -1};
    for (int32_t broker = 0; broker < l->brokers_n; broker++) {
        const struct layout_broker *b = &l->brokers[broker];
        if (!b->is_open || layout_find_replica(p, broker) >= 0) continue;

        /* A broker without a rack counts as one of its own, but nothing says that it is in another zone. */
        if (b->lacks_rack && !l->brokers[from].is_dead) continue;
        int32_t disk = layout_choose_disk(l, broker, p->bytes, max_disk);
        if (disk < 0) continue;

        /* Empty partitions go by the number of replicas, or they would all land on the emptiest disk. */
        double fill = p->bytes ? (double)l->disks[disk].bytes / (double)l->disks[disk].capacity : 0;
        struct target t = {
            {broker, disk}, count_in_rack(l, p, b->rack, from), p->ranks ? p->ranks[broker] : 0, fill};
        if (is_better(l, &t, &best)) best = t;
    }
    return best;
}

static void replace_dead(struct layout *l, struct layout_partition *p, double max_disk,
                         struct repairs *done) {
    for (int32_t i = 0; i < p->replicas_n; i++) {
        int32_t from = p->replicas[i].broker;
        if (!l->brokers[from].is_dead) continue;

        struct target to = find_target(l, p, from, max_disk);
        bool loses_rack = to.in_rack > count_in_rack(l, p, l->brokers[from].rack, from);
        if (p->is_pinned || to.replica.broker < 0 || loses_rack) {
            done->left++;
            continue;
        }
        layout_move_replica(l, p, from, to.replica);
        done->replaced++;
    }
}

/* False: no move improves the spread. The last replica moves first, because the first one usually leads. */
static bool spread_once(struct layout *l, struct layout_partition *p, double max_disk) {
    for (int32_t i = p->replicas_n - 1; i >= 0; i--) {
        int32_t from = p->replicas[i].broker, beside = count_in_rack(l, p, l->brokers[from].rack, from);
        if (beside == 0 || !l->brokers[from].is_open) continue;

        struct target to = find_target(l, p, from, max_disk);
        if (to.replica.broker < 0 || to.in_rack >= beside) continue;

        ASSERT(l->brokers[to.replica.broker].rack != l->brokers[from].rack);
        layout_move_replica(l, p, from, to.replica);
        return true;
    }
    return false;
}

struct repairs repair_layout(struct layout *l, double max_disk) {
    struct repairs done = {0};
    layout_count(l);
    for (int32_t i = 0; i < l->partitions_n; i++) replace_dead(l, &l->partitions[i], max_disk, &done);
    if (done.replaced > 0 || done.left > 0)
        return done; /* a missing copy is more urgent than a misplaced one */

    /* A move frees room on a disk, which may allow another. */
    for (int32_t before = -1; before < done.spread;) {
        before = done.spread;
        for (struct layout_partition *p = l->partitions; p < l->partitions + l->partitions_n; p++)
            while (!p->is_pinned && spread_once(l, p, max_disk)) done.spread++;
    }
    return done;
}
