/* The lives of generations: they come from a plan, hold a descriptor while they are written, and are
 * forgotten a while after their files have gone. */
#include <errno.h>

#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "services/collect/files/layout.h"

enum {
    NS_PER_MS = 1000000,
    AWAITING_SPARE = 16,                /* generations; not each one that has gone is in an archive */
    GONE_KEPT_MS = 60 * 1000,           /* it may turn up in another family; longer than between two scans */
    MISSING_KEPT_MS = 24 * 3600 * 1000, /* if the family has no file at all, its disk may come back */
};

/* ---- descriptors ---- */

int follower_open(struct follower *f, const char *path, const struct file_identity *identity) {
    int fd = foreign_open(path, identity);
    if (fd < 0 || !f->options.judge) return fd;

    if (!f->refusal) f->refusal = f->options.judge(f->options.judge_context, fd, &f->refusal_text);
    if (!f->refusal) return fd;
    foreign_close(fd);
    errno = EACCES;
    return OE_IO;
}

void generation_close(struct follower *f, struct generation *g) {
    if (f->archive_reader == g) {
        foreign_close(f->archive.fd);
        content_free(&f->archive);
        f->archive_reader = NULL;
    }
    if (g->fd < 0) return;

    int i = 0;
    while (f->held.at[i] != g) i++;
    vec_swap_remove(&f->held, i);
    foreign_close(g->fd);
    g->fd = -1;
}

static bool is_worth_holding(const struct follower *f, const struct generation *g) {
    if (g->is_compressed || g->flags & IS_CLOSED) return false;
    return generation_unread(g) > 0 || f->now_ms - g->moved_ms < HOLD_MS;
}

/* Closes the file that was written longest ago, if that is before g's. One without a name cannot be opened
 * again, and stays. */
static bool make_room_for(struct follower *f, const struct generation *g) {
    if (f->held.n < f->options.descriptors_max) return true;

    struct generation *oldest = NULL;
    vec_each (held, &f->held) {
        if ((*held)->path && (*held)->written_ms < (oldest ? oldest : g)->written_ms) oldest = *held;
    }
    if (oldest) generation_close(f, oldest);
    return oldest != NULL;
}

void generation_hold(struct follower *f, struct generation *g, int fd) {
    if (!is_worth_holding(f, g) || !make_room_for(f, g)) {
        foreign_close(fd);
        return;
    }
    g->fd = fd;
    vec_push(&f->held, g);
}

/* ---- generations ---- */

struct generation *generation_create(struct family *family) {
    struct generation *g = xcalloc(1, sizeof *g);
    g->family = family;
    g->fd = -1;
    return g;
}

void generation_register(struct follower *f, struct generation *g) {
    /* The map borrows its keys, so that of a former owner must go. */
    hashmap_del(&f->owners, &g->stat.identity, sizeof g->stat.identity);
    hashmap_put(&f->owners, &g->stat.identity, sizeof g->stat.identity, g);
}

static void generation_unregister(struct follower *f, struct generation *g) {
    if (hashmap_get(&f->owners, &g->stat.identity, sizeof g->stat.identity) == g)
        hashmap_del(&f->owners, &g->stat.identity, sizeof g->stat.identity);
}

static void clear_marks(struct generation *g) {
    for (int i = 0; i < STREAMS; i++) free(g->marks[i].carry);
    memset(g->marks, 0, sizeof g->marks);
}

static void generation_free(struct follower *f, struct generation *g) {
    clear_marks(g);
    generation_close(f, g);
    generation_unregister(f, g);
    free(g->path);
    free(g);
}

/* A time of the file system on the monotonic clock. */
static int64_t monotonic_of(const struct follower *f, int64_t ns) {
    int64_t age_ms = f->wall_ms - ns / NS_PER_MS;
    return age_ms > 0 ? f->now_ms - age_ms : f->now_ms;
}

/* The generation's content has been found in this file. path may be NULL. */
static void set_file(struct follower *f, struct generation *g, const char *path,
                     const struct foreign_stat *stat) {
    /* What the follower sees change has changed now, even if the clock of a file server says otherwise. */
    if (!g->moved_ms) {
        g->written_ms = monotonic_of(f, stat->mtime_ns);
        g->moved_ms = monotonic_of(f, stat->ctime_ns);
    } else if (stat->ctime_ns != g->stat.ctime_ns || stat->size != g->stat.size) {
        if (stat->size != g->stat.size) g->written_ms = f->now_ms;
        g->moved_ms = f->now_ms;
    }

    generation_unregister(f, g);
    g->stat = *stat;
    generation_register(f, g);

    free(g->path);
    g->path = path ? xstrdup(path) : NULL;
    g->end = stat->size;
    g->missing_since = 0;
    g->flags = (g->flags | IS_VERIFIED) & ~(unsigned)(IS_GONE | IS_REPORTED);
}

static void set_member(struct follower *f, struct generation *g, struct member *member) {
    int64_t end = g->end;
    set_file(f, g, member->path, &member->stat);
    g->format = member->parsed.compression;
    g->is_compressed = g->format != NAME_UNCOMPRESSED;
    g->is_dated = member->parsed.suffix == NAME_DATED;
    g->is_in_olddir = member->is_in_olddir;
    g->is_stray = false;
    if (g->is_compressed) g->end = member->end > 0 ? member->end : end;

    /* In app.log.tmp it still counts as live, so that its next move can show the family's layout. */
    if (name_is_base(&member->parsed))
        g->flags |= IS_LIVE | WAS_LIVE;
    else if (!member->parsed.is_temporary || member->parsed.suffix != NAME_BARE)
        g->flags &= ~(unsigned)IS_LIVE;
    if (member->reason) g->flags &= ~(unsigned)IS_VERIFIED;

    /* It has only padding so far, and writes through a memory map cause no events. */
    if (g->flags & IS_LIVE && fingerprint_is_empty(&g->print) && g->stat.size > 0)
        g->family->is_unsettled = true;

    /* It may be deleted before its turn comes. */
    if (g->fd >= 0 || member->reason || !is_worth_holding(f, g) || !make_room_for(f, g)) return;
    int fd = follower_open(f, g->path, &g->stat.identity);
    if (fd == OE_IO) member->reason = errno;
    if (fd >= 0) generation_hold(f, g, fd);
}

/* ---- families ---- */

void family_set_template(struct follower *f, struct family *family, char *template) {
    if (family->template) {
        int i = 0;
        while (f->templated.at[i] != family) i++;
        vec_remove(&f->templated, i);
    }

    free(family->template);
    family->template = template;
    if (template) vec_push(&f->templated, family);
}

void family_free(struct follower *f, struct family *family) {
    family_set_template(f, family, NULL);
    vec_each (g, &family->generations) generation_free(f, *g);
    vec_each (match, &family->matches) {
        free(match->name);
        free(match->path);
    }
    vec_free(&family->generations);
    vec_free(&family->matches);
    free(family->name);
    free(family->path);
    free(family->olddir);
    free(family->problem);
    free(family->saved);
    free(family);
}

void family_wake(struct follower *f, struct family *family) {
    if (family->is_ready || family->is_dormant) return;

    family->is_ready = true;
    if (family->has_missed_turn && f->first_ready) {
        family->next_ready = f->first_ready;
        f->first_ready = family;
        return;
    }

    family->next_ready = NULL;
    if (f->first_ready)
        f->last_ready->next_ready = family;
    else
        f->first_ready = family;
    f->last_ready = family;
}

void family_wake_at(struct follower *f, struct family *family, int64_t due_ms) {
    if (!family->due_ms || due_ms < family->due_ms) family->due_ms = due_ms;
    if (due_ms < f->families_due_ms) f->families_due_ms = due_ms;
}

void family_make_dirty(struct follower *f, struct family *family) {
    family->is_dirty = true;
    family->folder->needs_listing = f->needs_listing = true;
    if (family->plan) family->plan->is_stale = true;
}

void family_note_change(struct follower *f, struct family *family) {
    free(family->saved);
    family->saved = NULL;
    f->has_changed = true;
}

const char *family_match_of(struct family *family, const char *name) {
    vec_each (match, &family->matches) {
        if (!strcmp(match->name, name)) return match->path;
    }
    return NULL;
}

void family_set_problem(struct family *family, const char *path, int reason) {
    char *problem = xasprintf("%s cannot be read: %s", path, strerror(reason));
    if (!family->problem || strcmp(family->problem, problem) != 0) LOG_WARN("collect", "%s", problem);

    free(family->problem);
    family->problem = problem;
    family->is_unsettled = true;
}

/* ---- applying a plan ---- */

/* Is a file left that may turn out to have a lost generation? */
static bool has_unknown_files(struct plan *plan) {
    vec_each (member, &plan->members) {
        if (member->role == MEMBER_HIDDEN || (member->role == MEMBER_UNDECIDED && member->reason))
            return true;
    }
    return plan->members.n == 0;
}

/* While the follower runs, it sees each file that leaves. Otherwise it finds only the one that it knew. */
static void tell_of_unknown_name(const struct generation *g, const char *path) {
    const struct family *family = g->family;
    if (g->moved_ms || !(g->flags & IS_LIVE) || layout_find_family(family->folder, strrchr(path, '/') + 1))
        return;

    LOG_WARN("collect",
             "%s was renamed to %s, which is read to its end. If it was rotated again to such a name, those "
             "lines are lost; a pattern that matches these names prevents that",
             family->path, path);
}

/* Nothing is known of a log that was empty when the follower stopped. This says why lines that it got
 * meanwhile may have been rotated out of reach; NULL: there is no reason to think so. */
static const char *doubt_about_empty_log(struct plan *plan, const struct fate *empty) {
    const struct foreign_stat *before = &empty->generation->stat;
    const struct member *same = NULL;
    bool had_rotated = false, keeps_rotated = false;

    vec_each (member, &plan->members) {
        if (member->obstacle && member->stat.mtime_ns > before->mtime_ns)
            return "a newer rotated file cannot be decompressed";
        if (file_identity_equal(&member->stat.identity, &before->identity)) same = member;
    }
    if (same && (!name_is_base(&same->parsed) || same->stat.mtime_ns == before->mtime_ns)) return NULL;

    /* A rotated file that is still there shows where newer ones would be, and that none is deleted. */
    vec_each (fate, &plan->fates) {
        if (fate == empty || fate->generation->flags & IS_GONE) continue;
        had_rotated = true;
        keeps_rotated |= fate->member || fate->is_replaced;
    }
    if (plan_has_new_rotated_file(plan))
        return had_rotated && !keeps_rotated ? "rotation has deleted all files that were known" : NULL;

    if (!same) return NULL; /* it is reported like any file that has gone */
    if (same->stat.size == 0) return "it is empty again, without a new rotated file";
    return keeps_rotated ? NULL : "it is not known where its rotated files go";
}

static void tell_of_empty_log(struct plan *plan) {
    if (name_is_lock(plan->family->base)) return;

    vec_each (fate, &plan->fates) {
        const struct generation *g = fate->generation;
        bool was_live = (g->flags & (IS_LIVE | IS_GONE)) == IS_LIVE;
        if (!was_live || g->moved_ms || !fingerprint_is_empty(&g->print)) continue;

        const char *doubt = doubt_about_empty_log(plan, fate);
        if (doubt)
            LOG_WARN("collect",
                     "%s was empty at the last stop and has changed since, and %s: lines that were rotated "
                     "out of it meanwhile may be lost",
                     plan->family->path, doubt);
    }
}

/* Has the generation moved to another file, while the one that was being written still has the base name? */
static bool is_left_in_copy(struct plan *plan, const struct fate *fate) {
    const struct generation *g = fate->generation;
    if (!(g->flags & IS_LIVE)) return false;

    vec_each (member, &plan->members) {
        if (file_identity_equal(&member->stat.identity, &g->stat.identity))
            return member != fate->member && name_is_base(&member->parsed);
    }
    return false;
}

/* Nothing shows whether a line was written in that gap, so this reports the method, once in each run. */
static void tell_of_copytruncate(struct family *family) {
    if (family->has_warned_of_copytruncate) return;

    family->has_warned_of_copytruncate = true;
    LOG_WARN("collect",
             "%s is rotated with copytruncate, which drops the lines that are written between the copy and "
             "the truncation. Rotate it by renaming",
             family->path);
}

static void move_to_copy(struct follower *f, const struct fate *fate) {
    struct generation *g = fate->generation;
    generation_close(f, g);

    if (fate->print.position != g->print.position) clear_marks(g);
    g->padded_size = 0;
    g->print = fate->print;
    g->flags &= ~(unsigned)(WAS_COPIED | IS_SEALED);
    if (!name_is_base(&fate->member->parsed)) g->flags |= IS_SEALED;
}

static void apply_fate(struct follower *f, struct plan *plan, const struct fate *fate) {
    struct generation *g = fate->generation;
    if (fate->was_cut || fate->has_new_copy) g->flags |= WAS_COPIED;
    if (fate->member) {
        if (is_left_in_copy(plan, fate)) tell_of_copytruncate(plan->family);
        if (fate->has_moved) move_to_copy(f, fate);
        set_member(f, g, fate->member);
        return;
    }

    if (fate->stray_path) tell_of_unknown_name(g, fate->stray_path);
    g->is_stray = fate->stray_path != NULL;
    if (fate->is_held || fate->stray_path) {
        g->print = fate->print;
        set_file(f, g, fate->stray_path, &fate->stat);
        if (fate->stray_path || fate->has_new_copy) g->flags &= ~(unsigned)IS_LIVE;
        return;
    }

    generation_close(f, g);
    free(g->path);
    g->path = NULL;
    if (fate->is_overwritten) {
        generation_unregister(f, g);
        g->stat.identity = (struct file_identity){0};
    }
    if (!g->missing_since) {
        /* Without a base, the newest file is the one that was being written. Its loss is reported alike. */
        bool is_newest = fate == &plan->fates.at[plan->fates.n - 1];
        if (!g->family->has_base && is_newest && !(g->flags & IS_CLOSED)) g->flags |= IS_LIVE;
        g->missing_since = f->wall_ms;
    }
    if (!has_unknown_files(plan) || fingerprint_is_empty(&g->print)) g->flags |= IS_GONE;

    /* An empty file may have got lines while the follower did not run. */
    if (fingerprint_is_empty(&g->print) &&
        (g->moved_ms || plan_has_new_rotated_file(plan) || name_is_lock(g->family->base)))
        g->flags |= IS_REPORTED;
}

/* Takes a generation out of the family that its file was renamed from. */
static void adopt(struct follower *f, struct family *family, struct generation *g) {
    struct family *former = g->family;
    int i = 0;
    while (former->generations.at[i] != g) i++;
    vec_remove(&former->generations, i);

    family_note_change(f, former);
    if (former->plan) former->plan->is_stale = true;
    g->family = family;
    g->flags &= ~(unsigned)WAS_LIVE;
}

void family_absorb(struct follower *f, struct family *family, struct family *other) {
    while (other->generations.n > 0) {
        struct generation *g = other->generations.at[0];
        adopt(f, family, g);
        g->flags &= ~(unsigned)IS_LIVE;

        int at = 0;
        for (; at < family->generations.n; at++) {
            const struct generation *next = family->generations.at[at];
            if (next->flags & IS_LIVE || next->stat.mtime_ns > g->stat.mtime_ns) break;
        }
        vec_insert(&family->generations, at, g);
    }
}

/* The generation of another family that has this very file; or NULL. */
static struct generation *find_owner(struct follower *f, struct plan *plan, struct member *member) {
    struct generation *owner = hashmap_get(&f->owners, &member->stat.identity, sizeof member->stat.identity);
    if (!owner || owner->family == plan->family || fingerprint_is_empty(&owner->print)) return NULL;

    bool has_same_time =
        owner->stat.mtime_ns == member->stat.mtime_ns && owner->stat.size == member->stat.size;
    return has_same_time || plan_member_matches(plan, member, &owner->print) ? owner : NULL;
}

/* NULL: the member gets none. */
static struct generation *generation_for_new(struct follower *f, struct plan *plan, struct member *member) {
    struct generation *g = find_owner(f, plan, member);
    if (g) {
        bool has_own_name = (g->path && !g->is_stray) || g->family->is_dirty;
        if (member->stat.links > 1 && has_own_name && !g->family->is_dormant) {
            plan->family->is_unsettled = true; /* a hard link: it is read under its other name */
            return NULL;
        }
        adopt(f, plan->family, g);
    } else {
        g = generation_create(plan->family);
        g->print = member->print;
        g->serial = member->serial;
        g->original = member->original;
        if (member->role != MEMBER_NEW) g->flags = IS_CLOSED;
        if (member->was_live) g->flags |= WAS_LIVE;
    }

    set_member(f, g, member);
    return g;
}

/* Adds the generations without a member that follow this index of the fates, up to the next with one. */
static void add_memberless(struct family *family, const struct plan *plan, int index) {
    for (int i = index; i < plan->fates.n && !plan->fates.at[i].member; i++)
        if (!plan->fates.at[i].is_replaced) vec_push(&family->generations, plan->fates.at[i].generation);
}

/* Keeps the positions of the generations that may be in archives which cannot be read yet. Those archives
 * would otherwise be sent from their beginnings once their library is installed. */
static void mark_awaiting(struct family *family, struct plan *plan) {
    int room = 0;
    vec_each (member, &plan->members)
        room +=
            decompressor_needs_library(member->parsed.compression) && (member->obstacle || member->reason);
    if (room > 0) room += AWAITING_SPARE;

    for (int i = family->generations.n - 1; i >= 0; i--) {
        struct generation *g = family->generations.at[i];
        g->flags &= ~(unsigned)AWAITS_LIBRARY;
        if (!g->path && !fingerprint_is_empty(&g->print) && room-- > 0) g->flags |= AWAITS_LIBRARY;
    }
}

static void note_problems(struct family *family, struct plan *plan) {
    vec_each (member, &plan->members) {
        if (!member->reason) continue;
        family_set_problem(family, member->path, member->reason);
        return;
    }
    free(family->problem);
    family->problem = NULL;
}

void family_apply(struct follower *f, struct family *family, struct plan *plan) {
    plan->is_applied = true;
    tell_of_empty_log(plan);
    family->is_unsettled = false;
    family->reversed = plan->reversed;
    family->is_series = plan->is_series;
    family->is_upgraded = false;
    vec_each (fate, &plan->fates) {
        if (fate->is_replaced)
            generation_free(f, fate->generation);
        else
            apply_fate(f, plan, fate);
    }

    family->generations.n = 0;
    add_memberless(family, plan, 0);
    vec_each (member, &plan->members) {
        if (member->role == MEMBER_KNOWN) {
            vec_push(&family->generations, member->fate->generation);
            add_memberless(family, plan, (int)(member->fate - plan->fates.at) + 1);
        } else if (member->role > MEMBER_KNOWN) {
            struct generation *g = generation_for_new(f, plan, member);
            if (g) vec_push(&family->generations, g);
        }
    }

    mark_awaiting(family, plan);
    note_problems(family, plan);
    family->is_new &= family->generations.n == 0 && family->problem;
    family->is_dirty = false;
    family->measured_ms = f->now_ms;
    family_note_change(f, family);
    family_wake(f, family);
}

/* ---- tidying ---- */

static void tell_of_loss(struct follower *f, struct family *family, struct generation *g) {
    int64_t unread = g->flags & IS_CLOSED ? 0 : g->end - g->print.position;
    g->flags |= IS_REPORTED;
    family_note_change(f, family);

    if (unread > 0 && !fingerprint_is_empty(&g->print)) {
        family->lost += unread;
        LOG_WARN("collect",
                 "%s: %lld bytes are lost: their file was truncated or deleted before they were read",
                 family->path, (long long)unread);
    } else if (g->flags & IS_LIVE) {
        LOG_WARN(
            "collect",
            "%s was truncated or replaced, and no rotated file has its content: if it had more than %lld "
            "bytes, the rest is lost",
            family->path, (long long)g->print.position);
    }
}

void family_tidy(struct follower *f, struct family *family) {
    for (int i = family->generations.n - 1; i >= 0; i--) {
        struct generation *g = family->generations.at[i];
        if (g->fd >= 0 && g->path && !is_worth_holding(f, g)) generation_close(f, g);
        if (!g->missing_since) continue;

        int64_t kept_ms = g->flags & IS_GONE ? GONE_KEPT_MS : MISSING_KEPT_MS;
        bool is_over = f->wall_ms - g->missing_since > kept_ms;
        if ((g->flags & IS_GONE || is_over) && !(g->flags & IS_REPORTED)) tell_of_loss(f, family, g);
        if (!is_over || g->flags & AWAITS_LIBRARY) continue;

        vec_remove(&family->generations, i);
        generation_free(f, g);
        family_note_change(f, family);
    }
}
