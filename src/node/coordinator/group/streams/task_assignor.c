/* Tasks are numbered consecutively, the first subtopology's first. A task has one active member and a few
 * standbys at most, so a short list for each task records which processes have it. */
#include "node/coordinator/group/streams/task_assignor.h"

#include <stdlib.h>

#include "base/arena.h"
#include "base/assert.h"
#include "base/hashmap.h"
#include "base/search.h"
#include "base/sort.h"

enum { NOBODY = -1 };

struct process {
    struct kstr id;
    int32_t first, members_n; /* its members' range in by_process */
    int32_t tasks_n;
};

/* A member that has the state of a task: as a standby, or only on its disk. */
struct holder {
    struct task_place *task;
    int32_t member;
    bool is_standby;
    int64_t offset;
};

struct task_place {
    int32_t subtopology, partition;
    int32_t was_active;           /* member or NOBODY */
    const struct holder *holders; /* the best first */
    int32_t holders_n;
    int32_t active;                /* member, NOBODY: not yet */
    int32_t *standbys, standbys_n; /* members */
};

/* How many tasks a member may have before the others get theirs. */
struct share {
    int32_t tasks, members; /* left to be shared, and among how many */
    int32_t each;
};

struct sticky {
    struct task_assign *in;
    struct process *processes;
    int32_t processes_n;
    int32_t *by_process;       /* members, grouped by process */
    int32_t *process_of, *has; /* for each member: its process, and how many tasks it has */
    struct task_place *tasks;
    int32_t tasks_n;
    int32_t *base;          /* number of each subtopology's first task */
    struct holder *holders; /* by task */
    size_t holders_n;
    int32_t *queue, queue_n; /* processes, a heap by load */
    struct share active, all;
};

/* ---- shares ---- */

static void share_again(struct share *s) {
    s->each = s->members ? s->tasks / s->members + (s->tasks % s->members > 0) : 0;
}

/* A member got its n-th task: if that is its share, the others share the rest. */
static void share_taken(struct share *s, int32_t n) {
    if (n != s->each) return;
    ASSERT(s->members > 0 && s->tasks >= n);
    s->members--;
    s->tasks -= n;
    share_again(s);
}

/* ---- processes ---- */

static double load(const struct sticky *s, int32_t process) {
    const struct process *p = &s->processes[process];
    return (double)p->tasks_n / p->members_n;
}

static bool less(const struct sticky *s, int32_t a, int32_t b) {
    double x = load(s, a), y = load(s, b);
    return x < y || (x == y && a < b);
}

static void sink(struct sticky *s, int32_t at) {
    for (;;) {
        int32_t least = at, left = 2 * at + 1;
        for (int32_t child = left; child < left + 2 && child < s->queue_n; child++)
            if (less(s, s->queue[child], s->queue[least])) least = child;
        if (least == at) return;
        int32_t swap = s->queue[at];
        s->queue[at] = s->queue[least];
        s->queue[least] = swap;
        at = least;
    }
}

static void queue_fill(struct sticky *s) {
    s->queue_n = s->processes_n;
    for (int32_t i = 0; i < s->queue_n; i++) s->queue[i] = i;
    for (int32_t i = s->queue_n / 2; i >= 0; i--) sink(s, i);
}

static void queue_put(struct sticky *s, int32_t process) {
    ASSERT(s->queue_n < s->processes_n);
    int32_t at = s->queue_n++;
    for (; at && less(s, process, s->queue[(at - 1) / 2]); at = (at - 1) / 2)
        s->queue[at] = s->queue[(at - 1) / 2];
    s->queue[at] = process;
}

static int32_t queue_take(struct sticky *s) {
    ASSERT(s->queue_n > 0);
    int32_t first = s->queue[0];
    s->queue[0] = s->queue[--s->queue_n];
    sink(s, 0);
    return first;
}

static bool process_has(const struct sticky *s, int32_t process, const struct task_place *t) {
    if (t->active != NOBODY && s->process_of[t->active] == process) return true;
    for (int32_t i = 0; i < t->standbys_n; i++)
        if (s->process_of[t->standbys[i]] == process) return true;
    return false;
}

static int32_t least_loaded_member(const struct sticky *s, int32_t process) {
    const struct process *p = &s->processes[process];
    int32_t least = s->by_process[p->first];
    for (int32_t i = 1; i < p->members_n; i++)
        if (s->has[s->by_process[p->first + i]] < s->has[least]) least = s->by_process[p->first + i];
    return least;
}

/* ---- giving ---- */

static void assign_task(struct sticky *s, int32_t member, struct task_place *t, bool active) {
    ASSERT(active ? t->active == NOBODY : t->standbys_n < s->in->standbys && t->standbys_n < s->processes_n);
    if (active)
        t->active = member;
    else
        t->standbys[t->standbys_n++] = member;
    s->processes[s->process_of[member]].tasks_n++;
    s->has[member]++;
    if (active) share_taken(&s->active, s->has[member]);
    share_taken(&s->all, s->has[member]);
}

/* The best of the members that have the task's state. in_use: not one whose process has the task by now. */
static int32_t best_holder(const struct sticky *s, const struct task_place *t, bool in_use) {
    int32_t best = NOBODY;
    for (int32_t i = 0; i < t->holders_n; i++) {
        int32_t member = t->holders[i].member, process = s->process_of[member];
        if (in_use && process_has(s, process, t)) continue;
        if (best == NOBODY ||
            (load(s, process) < load(s, s->process_of[best]) && s->has[member] < s->has[best]))
            best = member;
    }
    return best;
}

/* Whose turn it is by partition, so that equal partitions of several subtopologies stay together. */
static int by_partition(const void *a, const void *b) {
    const struct task_place *const *x = a, *const *y = b;
    if ((*x)->partition != (*y)->partition) return (*x)->partition < (*y)->partition ? -1 : 1;
    return (*x)->subtopology < (*y)->subtopology ? -1 : (*x)->subtopology > (*y)->subtopology;
}

static struct task_place **tasks_by_partition(struct sticky *s) {
    struct task_place **list = arena_alloc(s->in->arena, (size_t)s->tasks_n * sizeof *list);
    for (int32_t i = 0; list && i < s->tasks_n; i++) list[i] = &s->tasks[i];
    if (list && s->tasks_n) qsort(list, (size_t)s->tasks_n, sizeof *list, by_partition);
    return list;
}

static void assign_active(struct sticky *s, struct task_place **order) {
    for (int32_t i = 0; i < s->tasks_n; i++) {
        int32_t m = order[i]->was_active;
        if (m != NOBODY && s->has[m] < s->active.each) assign_task(s, m, order[i], true);
    }
    for (int32_t i = 0; i < s->tasks_n; i++) {
        int32_t m = order[i]->active == NOBODY ? best_holder(s, order[i], false) : NOBODY;
        if (m != NOBODY && s->has[m] < s->active.each) assign_task(s, m, order[i], true);
    }
    queue_fill(s);
    for (int32_t i = 0; i < s->tasks_n; i++) {
        if (s->tasks[i].active != NOBODY) continue;
        int32_t process = queue_take(s);
        assign_task(s, least_loaded_member(s, process), &s->tasks[i], true);
        queue_put(s, process);
    }
}

/* Gives a replica to members that had the task, as long as their share is not full. */
static bool assign_standby_sticky(struct sticky *s, struct task_place *t) {
    int32_t m = t->was_active;
    if (m != NOBODY && !process_has(s, s->process_of[m], t) && s->has[m] < s->all.each) {
        assign_task(s, m, t, false);
        return true;
    }
    m = best_holder(s, t, true);
    if (m == NOBODY || s->has[m] >= s->all.each) return false;
    ASSERT(!process_has(s, s->process_of[m], t));
    assign_task(s, m, t, false);
    return true;
}

/* false: every process has the task. */
static bool assign_standby_anywhere(struct sticky *s, struct task_place *t, int32_t *aside) {
    int32_t n = 0, process = NOBODY;
    while (s->queue_n && process == NOBODY) {
        int32_t p = queue_take(s);
        if (process_has(s, p, t))
            aside[n++] = p;
        else
            process = p;
    }
    if (process != NOBODY) {
        assign_task(s, least_loaded_member(s, process), t, false);
        queue_put(s, process);
    }
    while (n) queue_put(s, aside[--n]);
    return process != NOBODY;
}

static bool assign_standbys(struct sticky *s, struct task_place **order) {
    int32_t *aside = arena_alloc(s->in->arena, (size_t)s->processes_n * sizeof *aside);
    if (!aside) return false;
    for (int32_t i = s->tasks_n - 1; i >= 0; i--) { /* the other way round, away from the active ones */
        struct task_place *t = order[i];
        if (!s->in->subtopologies[t->subtopology].stateful) continue;
        while (t->standbys_n < s->in->standbys && assign_standby_sticky(s, t)) {}
    }
    queue_fill(s);
    for (int32_t i = s->tasks_n - 1; i >= 0; i--) {
        struct task_place *t = &s->tasks[i];
        if (!s->in->subtopologies[t->subtopology].stateful) continue;
        while (t->standbys_n < s->in->standbys && assign_standby_anywhere(s, t, aside)) {}
    }
    return true;
}

/* ---- what is there ---- */

static bool number_processes(struct sticky *s) {
    struct task_assign *in = s->in;
    struct hashmap known;
    size_t n = (size_t)in->members_n;
    s->processes = arena_calloc(in->arena, n, sizeof *s->processes);
    s->queue = arena_calloc(in->arena, n, sizeof *s->queue);
    s->by_process = arena_calloc(in->arena, n, sizeof *s->by_process);
    s->process_of = arena_calloc(in->arena, n, sizeof *s->process_of);
    s->has = arena_calloc(in->arena, n, sizeof *s->has);
    if (!s->processes || !s->queue || !s->by_process || !s->process_of || !s->has) return false;
    hashmap_init(&known, 1);
    for (int32_t m = 0; m < in->members_n; m++) {
        struct kstr id = in->members[m].process;
        if (!hashmap_put(&known, id.s, (size_t)id.len, s)) s->processes[s->processes_n++].id = id;
    }
    sort_by(s->processes, s->processes_n, id);
    for (int32_t p = 0; p < s->processes_n; p++)
        hashmap_put(&known, s->processes[p].id.s, (size_t)s->processes[p].id.len, &s->processes[p]);
    for (int32_t m = 0; m < in->members_n; m++) {
        struct process *p = hashmap_get(&known, in->members[m].process.s, (size_t)in->members[m].process.len);
        s->process_of[m] = (int32_t)(p - s->processes);
        p->members_n++;
    }
    hashmap_free(&known);
    for (int32_t p = 1; p < s->processes_n; p++)
        s->processes[p].first = s->processes[p - 1].first + s->processes[p - 1].members_n;
    for (int32_t p = 0; p < s->processes_n; p++) s->processes[p].members_n = 0;
    for (int32_t m = 0; m < in->members_n; m++) {
        struct process *p = &s->processes[s->process_of[m]];
        ASSERT(p->first + p->members_n < in->members_n);
        s->by_process[p->first + p->members_n++] = m;
    }
    return true;
}

static bool number_tasks(struct sticky *s) {
    struct task_assign *in = s->in;
    int64_t n = 0, all = 0;
    for (int32_t i = 0; i < in->subtopologies_n; i++) {
        n += in->subtopologies[i].tasks_n;
        all +=
            in->subtopologies[i].tasks_n * (1 + (int64_t)(in->subtopologies[i].stateful ? in->standbys : 0));
        if (all > INT32_MAX) return false;
    }
    s->active.tasks = (int32_t)n;
    s->all.tasks = (int32_t)all;
    s->base = arena_calloc(in->arena, (size_t)in->subtopologies_n, sizeof *s->base);
    s->tasks = arena_calloc(in->arena, (size_t)n, sizeof *s->tasks);
    if (!s->base || !s->tasks) return false;
    for (int32_t i = 0; i < in->subtopologies_n; i++) {
        const struct configured_subtopology *sub = &in->subtopologies[i];
        s->base[i] = s->tasks_n;
        for (int32_t p = 0; p < sub->tasks_n; p++, s->tasks_n++) {
            struct task_place *t = &s->tasks[s->tasks_n];
            *t =
                (struct task_place){.subtopology = i, .partition = p, .was_active = NOBODY, .active = NOBODY};
            if (!sub->stateful || !in->standbys) continue;
            int32_t most = in->standbys < s->processes_n ? in->standbys : s->processes_n;
            t->standbys = arena_alloc(in->arena, (size_t)most * sizeof *t->standbys);
            if (!t->standbys) return false;
        }
    }
    return true;
}

/* The task of that name, if it still exists. */
static struct task_place *place_of(struct sticky *s, const struct task *t) {
    int32_t at =
        binary_search(i, s->in->subtopologies_n, kstr_compare(s->in->subtopologies[i].id, t->subtopology));
    if (at < 0 || t->partition < 0 || t->partition >= s->in->subtopologies[at].tasks_n) return NULL;
    return &s->tasks[s->base[at] + t->partition];
}

static void remember_member(struct sticky *s, int32_t member) {
    const struct task_member *m = &s->in->members[member];
    const struct tasks before = m->before ? *m->before : (struct tasks){0};
    const struct task_list *active = &before.of[TASK_ACTIVE], *standby = &before.of[TASK_STANDBY];
    struct task_place *t;

    for (int32_t i = 0; i < active->n; i++)
        if ((t = place_of(s, &active->list[i]))) t->was_active = member;

    for (int32_t i = 0; i < standby->n; i++)
        if ((t = place_of(s, &standby->list[i])))
            s->holders[s->holders_n++] =
                (struct holder){t, member, true, task_offsets_find(&m->offsets, &standby->list[i])};

    for (int32_t i = 0; i < m->offsets.n; i++) {
        const struct task_offset *state = &m->offsets.list[i];
        if (task_list_find(standby, state->subtopology, state->partition)) continue;
        if ((t = place_of(s, &(struct task){state->subtopology, state->partition, 0})))
            s->holders[s->holders_n++] = (struct holder){t, member, false, state->offset};
    }
}

static int by_task_and_merit(const void *a, const void *b) {
    const struct holder *x = a, *y = b;
    if (x->task != y->task) return x->task < y->task ? -1 : 1;
    if (x->is_standby != y->is_standby) return x->is_standby ? -1 : 1;
    if (x->offset != y->offset) return x->offset > y->offset ? -1 : 1;
    return x->member - y->member;
}

static bool remember(struct sticky *s) {
    struct task_assign *in = s->in;
    size_t most = 0;
    for (int32_t i = 0; i < in->members_n; i++) {
        const struct task_member *m = &in->members[i];
        most += (size_t)m->offsets.n + (m->before ? (size_t)m->before->of[TASK_STANDBY].n : 0);
    }
    s->holders = arena_calloc(in->arena, most, sizeof *s->holders);
    if (!s->holders) return false;

    for (int32_t i = 0; i < in->members_n; i++) remember_member(s, i);
    ASSERT(s->holders_n <= most);
    qsort(s->holders, s->holders_n, sizeof *s->holders, by_task_and_merit);
    for (size_t i = 0; i < s->holders_n; i++) {
        struct task_place *t = s->holders[i].task;
        if (!t->holders_n++) t->holders = &s->holders[i];
    }
    return true;
}

/* ---- the result ---- */

static void add(struct sticky *s, int32_t member, enum task_role role, const struct task_place *t) {
    struct task_list *l = &s->in->members[member].after.of[role];
    ASSERT(l->n < s->has[member]); /* there is room for as many */
    l->list[l->n++] =
        (struct task){.subtopology = s->in->subtopologies[t->subtopology].id, .partition = t->partition};
}

static bool write_result(struct sticky *s) {
    for (int32_t m = 0; m < s->in->members_n; m++) {
        struct tasks *after = &s->in->members[m].after;
        *after = (struct tasks){0};
        after->of[TASK_ACTIVE] = task_list_room(s->in->arena, s->has[m]);
        after->of[TASK_STANDBY] = task_list_room(s->in->arena, s->has[m]);
        if (!after->of[TASK_ACTIVE].list || !after->of[TASK_STANDBY].list) return false;
    }
    for (int32_t i = 0; i < s->tasks_n; i++) { /* they are in order */
        ASSERT(s->tasks[i].active != NOBODY);
        add(s, s->tasks[i].active, TASK_ACTIVE, &s->tasks[i]);
        for (int32_t k = 0; k < s->tasks[i].standbys_n; k++)
            add(s, s->tasks[i].standbys[k], TASK_STANDBY, &s->tasks[i]);
    }
    return true;
}

bool task_assign_sticky(struct task_assign *in) {
    struct sticky s = {.in = in, .active.members = in->members_n, .all.members = in->members_n};
    ASSERT(in->members_n > 0);
    if (!number_processes(&s) || !number_tasks(&s) || !remember(&s)) return false;
    share_again(&s.active);
    share_again(&s.all);
    struct task_place **order = tasks_by_partition(&s);
    if (!order) return false;
    assign_active(&s, order);
    if (in->standbys && !assign_standbys(&s, order)) return false;
    return write_result(&s);
}
