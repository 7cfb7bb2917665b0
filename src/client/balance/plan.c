#include "client/balance/plan.h"

#include "base/id_list.h"

bool balance_move_adds(const struct balance_move *m, int32_t place) {
    return !id_list_has(m->from, m->to.replicas_n, m->to.replicas[place]);
}

/* False: no memory. */
static bool copy_layout(struct arena *arena, const struct layout *from, struct layout *to) {
    *to = *from;
    to->brokers = arena_memdup(arena, from->brokers, (size_t)from->brokers_n * sizeof *to->brokers);
    to->disks = arena_memdup(arena, from->disks, (size_t)from->disks_n * sizeof *to->disks);
    to->partitions =
        arena_memdup(arena, from->partitions, (size_t)from->partitions_n * sizeof *to->partitions);
    if (!to->brokers || !to->disks || !to->partitions) return false;

    for (int32_t i = 0; i < to->partitions_n; i++) {
        struct layout_partition *p = &to->partitions[i];
        p->replicas = arena_memdup(arena, p->replicas, (size_t)p->replicas_n * sizeof *p->replicas);
        if (!p->replicas) return false;
    }
    return true;
}

/* Adds a move if the partition needs one. False: no memory. */
static bool add_move(struct arena *arena, struct balance_plan *plan, int32_t index) {
    const struct snapshot *s = &plan->before;
    const struct snapshot_partition *now = &s->partitions[index];
    const struct layout_partition *before = &s->layout.partitions[index],
                                  *after = &plan->after.partitions[index];

    struct balance_move m = {
        .to = now->at, .from = now->at.replicas, .bytes = after->bytes, .traffic = after->traffic};
    m.to.replicas = arena_calloc(arena, (size_t)after->replicas_n, sizeof *m.to.replicas);
    m.paths = arena_calloc(arena, (size_t)after->replicas_n, sizeof *m.paths);
    if (!m.to.replicas || !m.paths) return false;

    for (int32_t i = 0; i < after->replicas_n; i++) {
        struct layout_replica replica = after->replicas[i];
        int32_t old = layout_find_replica(before, replica.broker);
        m.to.replicas[i] = s->brokers[replica.broker].id;
        if (old >= 0 && before->replicas[old].disk == replica.disk) continue;
        m.paths[i] = s->paths[replica.disk];
        m.copies++;
    }

    /* The planner counts preferred leaders, so its result holds only once they lead. */
    int32_t place = layout_find_leader(after), leader = m.to.replicas[place];
    bool may_lead = !after->is_pinned && s->layout.brokers[after->replicas[place].broker].is_open;
    bool changes_leader = leader != m.from[place] || (may_lead && leader != now->leader);
    if (m.copies > 0 || changes_leader) plan->moves[plan->moves_n++] = m;
    plan->bytes += m.copies * m.bytes;
    return true;
}

int balance_plan_make(struct admin *a, const struct snapshot *s, struct planner_limits limits,
                      bool repairs_first, struct balance_plan *plan) {
    *plan = (struct balance_plan){.before = *s};
    layout_count(&plan->before.layout);
    plan->moves = arena_calloc(&a->arena, (size_t)s->layout.partitions_n + 1, sizeof *plan->moves);
    if (!plan->moves || !copy_layout(&a->arena, &s->layout, &plan->after))
        return admin_fail(a, "too many partitions");

    struct repairs repairs = plan->repairs = repair_layout(&plan->after, limits.max_disk);
    plan->only_repairs = repairs.replaced > 0 || repairs.left > 0 || (repairs_first && repairs.spread > 0);
    if (!plan->only_repairs) plan->is_even = planner_balance(&plan->after, limits);

    for (int32_t i = 0; i < s->layout.partitions_n; i++)
        if (!add_move(&a->arena, plan, i)) return admin_fail(a, "too many partitions");
    return 0;
}

bool balance_plan_is_current(const struct balance_plan *plan, const struct snapshot *now) {
    const struct snapshot *then = &plan->before;
    if (then->layout.brokers_n != now->layout.brokers_n || then->layout.disks_n != now->layout.disks_n)
        return false;
    if (then->preferences != now->preferences) return false;

    for (int32_t i = 0; i < now->layout.brokers_n; i++)
        if (then->brokers[i].id != now->brokers[i].id ||
            then->layout.brokers[i].is_dead != now->layout.brokers[i].is_dead ||
            !kstr_equal(then->brokers[i].rack, now->brokers[i].rack))
            return false;
    for (int32_t i = 0; i < now->layout.disks_n; i++)
        if (then->layout.disks[i].is_open != now->layout.disks[i].is_open) return false;
    return true;
}
