/* The logs of a directory that have a folder, are about to get one, or have lost it. Checkpoints and the
 * cleaner visit only these, so a partition that was never written costs them nothing.
 *
 * They are kept in small groups. Each group keeps its lines of the high watermark checkpoint, and knows
 * whether those are outdated. That checkpoint is written every few seconds, and visits only the outdated
 * groups.
 *
 *   1. A log is in a group only while it is in the directory's set. The directory's lock protects both.
 *   2. A group lives as long as its directory, so marking it as outdated needs no lock.
 *   3. No group before `first_with_room` has room. */
#include <stdlib.h>

#include "base/assert.h"
#include "base/mem.h"
#include "node/storage/directory/logdir_internal.h"

/* ---- joining and leaving ---- */

static struct log_group *find_room(struct stored_logs *stored) {
    for (; stored->first_with_room < stored->groups.n; stored->first_with_room++) {
        struct log_group *group = stored->groups.at[stored->first_with_room];
        if (group->count < GROUP_LOGS) return group;
    }

    struct log_group *group = xcalloc(1, sizeof *group);
    group->number = stored->groups.n;
    strbuf_init(&group->lines, SIZE_MAX / 2);
    vec_push(&stored->groups, group);
    return group;
}

void stored_logs_add(struct logdir *d, struct log *l) {
    if (logdir_get(d, l->name) != l) return; /* it was given up */

    struct log_group *group = l->group;
    if (!group) {
        l->group = group = find_room(&d->stored);
        group->logs[group->count++] = l;
        d->stored.count++;
    }
    group->is_outdated = group->is_unchecked = true;
}

void logdir_note_stored(struct log *l) {
    struct logdir *d = l->dir;
    mutex_lock(&d->lock);
    stored_logs_add(d, l);
    mutex_unlock(&d->lock);
}

void stored_logs_remove(struct logdir *d, struct log *l) {
    struct log_group *group = atomic_exchange(&l->group, NULL);
    if (!group) return;

    int at = 0;
    while (at < group->count && group->logs[at] != l) at++;
    ASSERT(at < group->count && d->stored.groups.at[group->number] == group);
    group->logs[at] = group->logs[--group->count];
    group->is_outdated = true;

    d->stored.count--;
    if (group->number < d->stored.first_with_room) d->stored.first_with_room = group->number;
}

void stored_logs_free(struct stored_logs *stored) {
    vec_each (group, &stored->groups) {
        strbuf_free(&(*group)->lines);
        free(*group);
    }
    vec_free(&stored->groups);
}

/* ---- visiting ---- */

struct log_group *logdir_group(struct logdir *d, int number) {
    mutex_lock(&d->lock);
    struct log_group *group = number < d->stored.groups.n ? d->stored.groups.at[number] : NULL;
    mutex_unlock(&d->lock);
    return group;
}

static void pin_members(const struct log_group *group, struct pinned *to) {
    for (int i = 0; i < group->count; i++) {
        atomic_fetch_add(&group->logs[i]->pins, 1);
        to->logs[to->count++] = group->logs[i];
    }
}

struct pinned logdir_pin_group(struct logdir *d, const struct log_group *group) {
    struct pinned p = {.logs = xmalloc(sizeof group->logs)};
    mutex_lock(&d->lock);
    pin_members(group, &p);
    mutex_unlock(&d->lock);
    return p;
}

struct pinned logdir_pin_stored(struct logdir *d) {
    mutex_lock(&d->lock);
    struct pinned p = {.logs = xmalloc((d->stored.count + 1) * sizeof *p.logs)};
    vec_each (group, &d->stored.groups) pin_members(*group, &p);
    ASSERT(p.count == d->stored.count);
    mutex_unlock(&d->lock);
    return p;
}

void logdir_each_stored(struct logdir *d, void (*each)(void *to, struct log *l), void *to) {
    struct pinned p = logdir_pin_stored(d);
    for (size_t i = 0; i < p.count; i++) each(to, p.logs[i]);
    logdir_unpin_all(&p);
}
